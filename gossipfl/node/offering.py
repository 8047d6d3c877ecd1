"""Outlines this device's recording or file, for the operator's next definition.

Columns that the owner leaves out are removed as the rows are read, so nothing here has them.
"""

import math
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING

import numpy as np
import trio
from attrs import evolve

from gossipfl.cluster.hiding import Hiding
from gossipfl.cluster.offer import NAME_MAX, SHARES_MAX, encode_offer
from gossipfl.cluster.protection import Protection
from gossipfl.common.machine_names import ONLY, own_name
from gossipfl.common.time_units import DAY_S
from gossipfl.config import NodeConfig
from gossipfl.data.cells.machines import is_of_sibling, without_machine
from gossipfl.data.cells.positions import name_at
from gossipfl.data.cells.units import conversion, find_unit, stated_unit, unit_of_name
from gossipfl.data.cells.words import Names, find_name
from gossipfl.data.cleaning.identifiers import is_personal
from gossipfl.data.cleaning.left_out import as_chosen
from gossipfl.data.cleaning.survey import Finding, survey
from gossipfl.data.cleaning.timeline import Timeline, order
from gossipfl.data.cursors.files import data_files
from gossipfl.data.format import PLAIN, FileFormat, factor_in
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.known_format import KnownFormat
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.layout import Layout
from gossipfl.data.readers.recorded import is_recorded, with_all_columns
from gossipfl.data.readers.selection import Selection
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.opening import header_columns, open_file
from gossipfl.data.schema_inference.outline import (
    WORD_MAX,
    ColumnOutline,
    Outline,
    bare,
    is_word,
    name_and_unit,
    outline_of,
    with_names,
)
from gossipfl.data.sources import load_files
from gossipfl.data.table import Column, Table, joined, number_column
from gossipfl.errors import DataError, UnclearResults
from gossipfl.node.lesson_columns import LessonColumns, with_lessons
from gossipfl.node.timed_results import TimedResults
from gossipfl.protocol.groups.ranges import Series, state_bytes
from gossipfl.runtime.environment import RunBlocking
from gossipfl.runtime.state.format_file import FormatFile
from gossipfl.runtime.state.home import FORMAT_FILE

if TYPE_CHECKING:
    from gossipfl.sources.live.recorder import Recorder

# Of a recording, the newest files are read: at least two, and more within these limits.
FILES_MAX = 14
BYTES_MAX = 2_000_000
# Of the logs that the owner has put beside them, the newest ones up to this size are read.
LOGS_BYTES_MAX = 8_000_000
# An outline is made again when the rows have grown by this factor, or after this time.
GROWTH = 1.02
FRESH_S = 1800.0
NOTES_MAX = 100
UNPROTECTED = Protection()


class Offering:
    """Outlines all machines of a device."""

    def __init__(
        self,
        config: NodeConfig,
        recorders: Mapping[str, "Recorder"],
        *,
        targets: Callable[[], Collection[str]] = tuple,
        schemas: Callable[[], Collection[Schema]] = tuple,
        taught: Callable[[], Collection[Sequence[str]]] = tuple,
        warn: Callable[[str], None] = lambda _: None,
    ) -> None:
        """targets: the columns that the cluster predicts. Their labels leave, even if names.

        schemas: of the cluster's models. With one, a folder has the columns of its newest files.
        taught: see `Definitions.targets`.
        warn: gets each note for the owner once.
        """
        machines = config.machines.items()
        self._machines = {
            name: _Machine(name, own, recorders.get(name), schemas, taught)
            for name, own in machines
        }
        self._without = config.without
        self._targets = targets
        self._schemas = schemas
        self._warn = warn
        self._told: set[str] = set()

    async def encoded(
        self,
        run_blocking: RunBlocking,
        text_key: str,
        protection: Protection = UNPROTECTED,
        targets: Collection[str] = (),
        scale: bytes = b"",
    ) -> bytes:
        """What may leave a device with this protection.

        targets: further columns that the operator wants to predict, whose texts are classes.
        scale: from `pack_scale`. It leaves only without a protection.
        """
        found = await self.with_lessons(run_blocking)
        if protection.privacy:
            return encode_offer(await run_blocking(self._headers, protection.privacy.has_days))
        if not protection.is_plain("outlines"):
            return encode_offer(bare(found))
        return encode_offer(Hiding(text_key, self._schemas(), targets).outline(found), shares=scale)

    def _headers(self, has_days: bool) -> Outline:
        """The offer of a private device. It blocks."""
        offers = {name: machine.header(has_days) for name, machine in self._machines.items()}
        step_s = max(offer.step_s for offer in offers.values())
        return offers.get(ONLY) or Outline(step_s=step_s, machines=offers, is_bare=True)

    async def outline(self, run_blocking: RunBlocking, *, anew: bool = False) -> Outline:
        """With several machines, its figures are those of the one with the most rows.

        anew: read the files even if the last outline is recent, because they have changed. The next
            `read_table` takes the same rows, unless several machines would fill the memory.
        """
        targets = tuple(self._targets())
        keeps_table = anew and len(self._machines) == 1
        found = {
            name: await each.outline(run_blocking, targets, anew=anew, keeps_table=keeps_table)
            for name, each in self._machines.items()
        }
        for note in self._notes():
            if note not in self._told and len(self._told) < NOTES_MAX:
                self._told.add(note)
                self._warn(note)
        fullest = max(found.values(), key=lambda each: each.rows)
        return fullest if ONLY in found else evolve(fullest, columns=(), machines=found)

    async def with_lessons(self, run_blocking: RunBlocking) -> Outline:
        """The `outline`, with what programs have taught beside the rows."""
        outline = await self.outline(run_blocking)
        machines = (outline.machines or {ONLY: outline}).items()
        found = {name: with_lessons(own, self._machines[name].taught) for name, own in machines}
        return found[ONLY] if ONLY in found else evolve(outline, machines=found)

    def has_lessons(self) -> bool:
        """It blocks."""
        return any(each.lessons.count_changes() for each in self._machines.values())

    def has_results(self) -> bool:
        """Whether there are results for times. It blocks."""
        return any(each.timed.count_changes() for each in self._machines.values())

    def has_only_results(self, machine: str) -> bool:
        """Whether results for times gave all labels of the rows that were read last."""
        return self._machines[machine].timed.gives_all_labels

    def gives_values(self) -> bool:
        """See `TimedResults.gives_values`. It is as old as the rows that were read last."""
        return any(each.timed.gives_values for each in self._machines.values())

    def read_lessons(self, machine: str) -> tuple[Table, Outline] | None:
        """Those beside the rows, as of the last `outline`. It blocks."""
        own = self._machines[machine]
        table = own.lessons.read() if own.taught.rows else None
        return None if table is None else (table, own.taught)

    def _notes(self) -> Iterator[str]:
        machines = [each for each in self._machines.values() if each.has_rows]
        for name in (name for each in machines for name in each.withheld):
            yield describe_withheld(name)
        for name in self._without if machines else ():
            if all(name in each.unmatched for each in machines):
                yield f"--without {quote(name)} matches no column so far; check its spelling"
        yield from (each.question for each in self._machines.values() if each.question)

    def read_table(self, machine: str) -> Table | None:
        """The rows that are outlined, or None if they cannot be read. It blocks.

        They have all texts. Only the `words` of the outline may leave the device, see `Hiding`.
        """
        return self._machines[machine].take_table()

    def read_private(self, machine: str, *, is_whole: bool = False) -> Timeline | None:
        """The rows, not cleaned by comparing them, with a column for each sensor. It blocks.

        is_whole: otherwise, a long log gives a sample in which only the place of a row counts.
        """
        return self._machines[machine].read_private(is_whole=is_whole)

    def reported_kind(self, name: str) -> ColumnKind | None:
        """What the protocol of a sensor says about it."""
        kinds = {own: kind for x in self._machines.values() for own, kind in x.reported().items()}
        return kinds.get(find_name(name, kinds) or "")

    @property
    def row_s(self) -> float:
        """The step at which sensors are recorded, or 0 without any."""
        return max(machine.row_s for machine in self._machines.values())

    def read_all(self, machine: str) -> tuple[Table | None, Table | None]:
        """The rows and the lessons of a machine, without an outline. It blocks."""
        return self._machines[machine].read_all()

    def marks(self) -> dict[str, tuple[str, float]]:
        """Unit and highest `Series.mark` of as many columns of numbers as fit into an offer."""
        found: dict[str, tuple[str, float]] = {}
        room = SHARES_MAX - state_bytes()
        for machine in self._machines.values():
            find = Names(found).find
            for name, (unit, mark) in machine.marks.items():
                if (known := find(name)) is not None:
                    found[known] = found[known][0] or unit, max(found[known][1], mark)
                elif (room := room - state_bytes(name)) >= 0:
                    found[name] = unit, mark
        return found

    def read_series(self) -> dict[str, list[Series]]:
        """The readings of these columns, of each machine that has them. It blocks."""
        found: dict[str, list[Series]] = {name: [] for name in self.marks()}
        find = Names(found).find
        for machine in self._machines.values():
            for name, series in machine.read_series().items():
                found.get(find(name) or "", []).append(series)
        return found


def describe_withheld(name: str) -> str:
    """The note for the owner of a column whose texts look like names."""
    return (
        f"{name} seems to name people or things, so its texts stay on this device. "
        f"--columns {quote(f'{name}={name}')} lets all members get them, and "
        f"--without {quote(name)} also keeps its name here"
    )


class _Machine:
    """Keeps the newest outline, because viewers ask for it regularly."""

    def __init__(
        self,
        name: str,
        config: NodeConfig,
        recorder: "Recorder | None",
        schemas: Callable[[], Collection[Schema]],
        taught: Callable[[], Collection[Sequence[str]]],
    ) -> None:
        self.lessons = LessonColumns(config, name, taught)
        self.timed = TimedResults(config, name, taught, schemas)
        self._taught_targets = taught
        self.taught = Outline()  # of the lessons, unless these are all rows
        self._lesson_changes = 0
        self._config = config
        self._format_path = config.state / own_name(FORMAT_FILE, name)
        self._schemas = schemas
        self._recorder = recorder
        self._outline = Outline()
        self._table: Table | None = None
        self._header: list[ColumnOutline] | None = None  # as old as the outline
        self._until_s = -math.inf
        self._rows = 0
        self._columns = object()
        self._lock = trio.Lock()
        self._renamed = config.format.columns
        self._targets: tuple[str, ...] = ()
        self.marks: dict[str, tuple[str, float]] = {}
        self.question = ""  # about a file of results
        self.withheld: list[str] = []  # columns whose texts look like names
        # Names that no column has had so far. Lessons are stored without them.
        self.unmatched = [] if config.has_only_calls else [*config.without]

    @property
    def has_rows(self) -> bool:
        return bool(self._outline.rows)

    async def outline(
        self, run_blocking: RunBlocking, targets: tuple[str, ...], *, anew: bool, keeps_table: bool
    ) -> Outline:
        """The columns under the cluster's names. It is empty while rows cannot be read."""
        async with self._lock:
            self._table = None
            recorder = self._recorder
            rows, columns = (recorder.rows, recorder.columns) if recorder else (0, ())
            is_old = trio.current_time() >= self._until_s or not self._outline.rows
            is_old |= anew and recorder is None  # a recorder reports its changes
            is_old |= targets != self._targets
            self._targets = targets
            changes = await run_blocking(self._count_changes)
            known = self._lesson_changes
            if not known <= changes <= (1 if anew else GROWTH) * known:
                self._lesson_changes = changes
                is_old = True
            if is_old or rows > GROWTH * self._rows or columns != self._columns:
                self._renamed = recorder.renamed if recorder else self._renamed
                found = await run_blocking(self._read_outline, self.reported(), keeps_table)
                self._outline = self._with_recorder(found)
                self._header = None
                self._rows, self._columns = rows, columns
                self._until_s = trio.current_time() + FRESH_S
            return self._outline

    def read_all(self) -> tuple[Table | None, Table | None]:
        """See `Offering.read_all`."""
        self._renamed = self._recorder.renamed if self._recorder else self._renamed
        return None if self._config.has_only_calls else self.take_table(), self.lessons.read()

    @property
    def row_s(self) -> float:
        return self._recorder.row_s if self._recorder else 0.0

    def header(self, has_days: bool) -> Outline:
        """Names and units that no row decides. Call `outline` first. It blocks."""
        header = self._header
        if header is None:
            header = self._header = self._read_header()
        step_s = self.row_s if has_days else self._outline.step_s
        offer = bare(Outline(columns=tuple(header), step_s=step_s))
        # With days, it is a secret whether there are lessons beside the rows.
        is_taught = self._config.has_only_calls or bool(self._lesson_changes and not has_days)
        if not is_taught:
            return with_names(offer, self._targets) if has_days else offer
        known = [name for name, own in self._config.columns if own]
        known += [name for schema in self._schemas() for name in schema.required_columns]
        return evolve(with_names(offer, [*self._targets, *known]), hides_keys=True)

    def _read_header(self) -> list[ColumnOutline]:
        if self._recorder is not None:
            named = [*self._sensors().items()]
        elif not self._config.has_only_calls and (timeline := self.read_private()) is not None:
            named = [*map(name_and_unit, header_columns(timeline.table))]
        else:
            named = []
        recorded = {x.name: x.unit for x in self._outline.columns if self._recorder}
        return [ColumnOutline(name=name, unit=recorded.get(name, unit)) for name, unit in named]

    def _sensors(self) -> dict[str, str]:
        """The unit of each sensor that is not left out, also if it has had no reading."""
        sensors = self._recorder.columns if self._recorder else ()
        kept = (sensor for sensor in sensors if not self._is_left_out(sensor.name))
        return {self._name(sensor.name): find_unit(sensor.unit) for sensor in kept}

    def _count_changes(self) -> int:
        return self.lessons.count_changes() + self.timed.count_changes()

    def take_table(self) -> Table | None:
        """The rows that the last outline has kept, or else those of the files. It blocks."""
        table = self._table
        self._table = None
        if table is None and (timeline := self.read()) is not None:
            table = timeline.table
        if table is None or not _may_hide_labels(table, self._schemas()):
            return table
        timeline = self.read(has_labels_as_words=True)
        return None if timeline is None else timeline.table

    def read(self, *, has_labels_as_words: bool = False) -> Timeline | None:
        """The rows that are outlined, or None. It blocks."""
        if self._config.has_only_calls:
            return self._read_lessons()
        given = evolve(self._config.format, columns=self._renamed, sample="rare")
        return self._read(
            given, _label_columns(self._schemas(), given) if has_labels_as_words else ()
        )

    def read_private(self, *, is_whole: bool = False) -> Timeline | None:
        """See `Offering.read_private`."""
        self._renamed = self._recorder.renamed if self._recorder else self._renamed
        given = evolve(
            self._config.format, columns=self._renamed, sample="" if is_whole else "blind"
        )
        timeline = self._read(given, (), is_private=True)
        if timeline is None or self._recorder is None:
            return timeline
        table = timeline.table
        blank = np.full(len(table), np.nan)
        columns = [table.find(x) or number_column(x, blank) for x in sorted(self._sensors())]
        targets = (table.find(name) for task in self._taught_targets() for name in task)
        columns += [column for column in targets if column and column not in columns]
        return evolve(timeline, table=table.replaced(columns))

    def _read(
        self, given: FileFormat, words: tuple[str, ...], *, is_private: bool = False
    ) -> Timeline | None:
        data = self._config.data
        names = (name for task in self._taught_targets() for name in task)
        targets = tuple(dict(given.columns).get(name) or name for name in names)
        read_file = partial(open_file, words=words, targets=targets, independent=is_private)
        try:
            if self._recorder is not None:
                recording = _read_recording(self._recorder.folder, words, is_private)
                table = _with_logs(recording, self._recorder, given, read_file, is_private)
            elif isinstance(data, Path):
                # A log that was emptied goes on without its header, which training has stored.
                headers = FormatFile(self._format_path, data).load().headers
                given = given.after(KnownFormat(headers=headers))
                table = read_file(data, given, layout=_layout(self._schemas(), given))
            else:
                table = None
        except UnclearResults as error:
            self.question = str(error)
            return None
        except DataError:  # the file or the first row is still to come
            return None
        if table is None:
            return None
        written = [*table.names, *table.header]  # a folder has the header of its first file
        # The owner can name a column with its machine, or without it.
        table = as_chosen(table, given)
        if self._recorder is None and (machines := self._config.machine_names):
            table = _of_machine(table, machines[0], [own for _, own in given.columns])
            written += table.names
            table = as_chosen(table, given)
        self.unmatched = [
            name
            for name in self.unmatched
            if not self._find_column(name, written) and not name_at(name, table.header)
        ]
        table = self.timed.label(table, is_private=is_private)
        return order(_with_disclosed(with_own_settings(table, given), self._targets))

    def _read_lessons(self) -> Timeline | None:
        table = self.lessons.read()
        return None if table is None else Timeline(table, None, False, np.zeros(1, np.int64))

    def _find_column(self, name: str, names: Sequence[str]) -> str | None:
        if self._recorder is None:
            return find_name(name, names)
        return self._recorder.find_sensor(name)

    def _read_outline(self, kinds: dict[str, ColumnKind], keeps_table: bool) -> Outline:
        if not self._config.has_only_calls and (lessons := self._read_lessons()) is not None:
            self.taught = outline_of(lessons, {})
        timeline = self.read()
        if timeline is None:
            return Outline()
        find = Names(timeline.table.names).find
        found = outline_of(timeline, {find(name) or name: kind for name, kind in kinds.items()})
        columns = (each for each in found.columns if not self._only_names_machine(each.name))
        found = evolve(found, columns=tuple(map(self._with_meant_labels, columns)))
        self.withheld = [
            each.name for each in survey(timeline.table, ()) if _is_withheld_input(each)
        ]
        numbers = (x for x in found.columns if x.form == "number" and is_word(x.name, NAME_MAX))
        names = [x.name for x in sorted(numbers, key=lambda x: (x.kind == "diagnostic", x.name))]
        self.marks = {name: (x.unit, x.mark) for name, x in _series(timeline, names)}
        if keeps_table and found.rows:
            self._table = timeline.table
        return found

    def _only_names_machine(self, column: str) -> bool:
        """Calls name their machine otherwise, so such a column must not become an input."""
        config = self._config
        named = [name for name, text in config.where if any(x in text for x in config.machine)]
        inputs = [name for schema in self._schemas() for name in schema.row_columns]
        return bool(find_name(column, named)) and not find_name(column, inputs)

    def _with_meant_labels(self, column: ColumnOutline) -> ColumnOutline:
        """The labels of a target as --labels names them, without those that it leaves out."""
        meant = dict(self._config.labels)
        if not (meant and column.words and find_name(column.name, self._targets)):
            return column
        words = {meant.get(word, word) for word in column.words}
        kept = tuple(sorted(word for word in words if is_word(word, WORD_MAX)))
        return evolve(column, words=kept, form="words" if kept else "empty")

    def read_series(self) -> dict[str, Series]:
        timeline = self.read()
        return {} if timeline is None else dict(_series(timeline, [*self.marks]))

    def reported(self) -> dict[str, ColumnKind]:
        columns = self._recorder.columns if self._recorder else ()
        return {self._name(each.name): each.kind for each in columns if each.kind}

    def _name(self, own: str) -> str:
        return next((name for name, key in self._renamed if find_name(key, [own])), own)

    def _is_left_out(self, own: str) -> bool:
        is_named = any(key and find_name(key, [own]) for _, key in self._renamed)
        return not is_named and any(find_name(x, [own]) for x, key in self._renamed if not key)

    def _with_recorder(self, found: Outline) -> Outline:
        """With the sensors that have no readings, and without those of former addresses."""
        recorder = self._recorder
        if recorder is None:
            return found
        if not any(each.has_readings for each in recorder.columns):  # its first row is to come
            found = Outline()
        known = Names(each.name for each in found.columns)
        sensors = [each for each in recorder.columns if not self._is_left_out(each.name)]
        announced = {
            name: ColumnOutline(name=name, unit=find_unit(each.unit), form="empty", share=0.0)
            for each in sensors
            if known.find(name := self._name(each.name)) is None
        }
        targets = (name for task in self._taught_targets() for name in task)
        labelled = [*targets] if self.timed.has_labelled else []
        present = Names([*(self._name(each.name) for each in sensors), *labelled])
        return evolve(
            found,
            columns=(
                *(each for each in found.columns if present.find(each.name)),
                *announced.values(),
            ),
            step_s=recorder.row_s,
            span_s=max(found.span_s, (recorder.last_s or 0.0) - (recorder.first_s or 0.0)),
        )


def _layout(schemas: Collection[Schema], given: FileFormat) -> Layout | None:
    """A first model needs all its columns in each file. Later ones can do without some."""
    inputs = (name for each in schemas for name in given.own(each.row_columns, each))
    targets = (name for each in schemas for name in given.own(each.target, each))
    return Layout((*filter(None, inputs),), (*filter(None, targets),)) if schemas else None


def _label_columns(schemas: Collection[Schema], given: FileFormat) -> tuple[str, ...]:
    """The machine's names of the targets that have classes."""
    names = (name for each in schemas if each.classes for name in given.own(each.target, each))
    return (*filter(None, names),)


def _may_hide_labels(table: Table, schemas: Collection[Schema]) -> bool:
    """A few words in a column of numbers are read as gaps, but training takes them for labels."""
    columns = (table.find(each.target[0]) for each in schemas if each.classes)
    return any(x is not None and x.kind == "numbers" and x.missing.any() for x in columns)


def _with_disclosed(table: Table, targets: Collection[str]) -> Table:
    names = {*map(Names(table.names).find, targets)}
    return table.replaced(
        evolve(each, is_disclosed=True) if each.name in names else each for each in table.columns
    )


def _is_withheld_input(finding: Finding) -> bool:
    """Whether a model could learn from the column, if its texts were allowed to leave."""
    return finding.kind in ("category", "identifier") and is_personal(finding.column)


def _series(timeline: Timeline, names: Sequence[str]) -> Iterator[tuple[str, Series]]:
    """Those of these columns that have numbers."""
    table = timeline.table
    times = timeline.times if timeline.identifies_rows else None
    places = np.arange(len(table), dtype=np.float64) if times is None else times
    columns = {name_and_unit(each)[0]: each for each in table.columns if each.kind != "words"}
    for name in filter(columns.__contains__, names):
        column = columns[name]
        if (present := np.flatnonzero(~column.missing)).size:
            gaps = int(len(table) - present[0] - present.size)
            values = column.numbers()[present]
            own = np.sort(places[present])
            yield name, Series(name_and_unit(column)[1], values, own, gaps)


def _of_machine(table: Table, machine: str, renamed: list[str]) -> Table:
    """Without the name of the machine, and without the columns of its siblings."""
    own = [each for each in table.columns if not is_of_sibling(each.name, machine)]
    names = [x.name if x.name in renamed else without_machine(x.name, machine) for x in own]
    pairs = zip(own, names, strict=True)
    return table.replaced(
        evolve(x, name=name) if names.count(name) == 1 else x for x, name in pairs
    )


def with_own_settings(table: Table, given: FileFormat) -> Table:
    """The columns with the names of --columns and the units and factors of --unit."""
    names = {find_name(own, table.names): name for name, own in given.columns if own}
    columns = []
    for column in table.columns:
        name = names.get(column.name, column.name)
        find = Names((name, column.name)).find
        setting = next((text for key, text in given.unit if find(key)), "")
        column = evolve(
            column, name=name, unit="" if column.kind == "times" else column.measured_in
        )
        if column.kind == "numbers":
            column = _with_unit(column, setting)
        columns.append(column)
    return table.replaced(columns)


def _with_unit(column: Column, setting: str) -> Column:
    """A pair of units or a factor converts the numbers, so the cluster sees no difference."""
    here, is_pair, there = setting.partition(":")
    change = factor_in(setting) or 1.0, 0.0
    unit = column.unit or find_unit(here)
    if is_pair and (found := conversion(column.unit or stated_unit(here), stated_unit(there))):
        change = found
        unit = unit_of_name(column.name) and find_unit(there)
    if change == (1.0, 0.0):
        return evolve(column, unit=unit)
    factor, shift = change
    values = column.values * factor + shift
    return evolve(column, values=values, offset=column.offset * factor, unit=unit)


def _read_recording(folder: Path, words: tuple[str, ...], has_all_days: bool) -> Table | None:
    """The newest days, or all. Raises DataError.  words: see `Selection`."""
    files = list[Path]()
    size = 0
    with file_errors(folder):
        recorded = (each for each in folder.iterdir() if is_recorded(each.name))
        for path in sorted(recorded, reverse=True):
            size += path.stat().st_size
            is_full = len(files) == FILES_MAX or (size > BYTES_MAX and len(files) > 1)
            if is_full and not has_all_days:
                break
            files.insert(0, path)
        return load_files(folder, files, Selection(words=words), PLAIN) if files else None


def _with_logs(
    table: Table | None,
    recorder: "Recorder",
    given: FileFormat,
    read_file: Callable[[Path, FileFormat], Table],
    has_all_days: bool,
) -> Table | None:
    """With the owner's logs, while they can tell more than the recording. Raises DataError."""
    is_long = (recorder.last_s or 0) - (recorder.first_s or 0) >= FILES_MAX * DAY_S
    if table is None or (is_long and not has_all_days):
        return table
    tables = [table]
    size = 0
    for path, stamp in reversed(data_files(recorder.folder)):
        if not is_recorded(path.name) and (has_all_days or size + stamp.size <= LOGS_BYTES_MAX):
            with suppress(DataError):  # training reports it
                log = read_file(path, given)
                both = with_all_columns([log, *tables], given.zone)
                joined(table.source, both)
                tables = both
                size = size + stamp.size
    return joined(table.source, tables)
