"""The recording of a node as its `Source`."""

import os
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar, Final

from attrs import evolve

from gossipfl.common.listing import join_names
from gossipfl.common.time_units import DAY_S
from gossipfl.config import NodeConfig
from gossipfl.data.cells.machines import match_columns
from gossipfl.data.cells.words import Names, find_name
from gossipfl.data.cleaning.everyday import has_usual_range
from gossipfl.data.cursors.files import Mark, Stamp, data_files
from gossipfl.data.preprocessing.examples import STEP_RATIO
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.recorded import is_recorded
from gossipfl.data.readers.text.appended import HEADER_BYTES_MAX, read_header
from gossipfl.data.sampling.origin import Arrival
from gossipfl.data.schema import Schema
from gossipfl.data.sources import load_files, merged
from gossipfl.data.store.recent import IsEnough, Recent, read_recent
from gossipfl.data.table import Table
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import ConfigError, DataError, TooFewRows
from gossipfl.sources.folder import REFUSED_MAX
from gossipfl.sources.live.columns import COLUMNS, Columns, RecordedColumn
from gossipfl.sources.live.day import (
    Day,
    day_name,
    last_step_s,
    rows_under,
    split_heading,
    whole_lines,
)
from gossipfl.sources.live.names import find_sensor, lacking_front_end
from gossipfl.sources.live.recording import (
    RECORDING,
    find_place,
    read_note,
    read_thinned,
    readable_folder,
)
from gossipfl.sources.live.series import DaySeries
from gossipfl.sources.source import Source
from gossipfl.tasks.registry import task_of

if TYPE_CHECKING:
    from gossipfl.sources.live.recorder import Recorder

# A hidden file with the rows of the two newest ones, so that windows reach across midnight.
RECENT: Final = ".joined/recent.csv"
# The end of a day that shows the distance of its rows.
END_BYTES: Final = 2**15


class LiveSource(Source):
    """Finds the cluster's columns among the recorded ones, whenever these change.

    Training also reads the files that the owner has put into the recording.
    """

    is_live: ClassVar[bool] = True

    def __init__(
        self, config: NodeConfig, schema: Schema, recorder: "Recorder | None", machine: str
    ) -> None:
        """Raises ConfigError."""
        if isinstance(schema.columns, int):
            raise ConfigError(
                "the columns of this cluster have no names, so no sensor fits: give --data FILE"
            )
        schema.check_weights()
        place = find_place(config.state, next(iter(config.machine_names), ""), is_only=not machine)
        folder = readable_folder(config.state, place) if recorder is None else recorder.folder
        super().__init__(folder, schema, config.format)
        self.single, self.can_grow, self.path, self._only = None, True, folder, None
        self.address, self._recorder = config.state / RECORDING / place, recorder
        self._machine = machine
        self._given = config.format.own_names(schema)
        self._missing = config.missing
        self._stored = Columns(read_note(COLUMNS, folder, self.address)).present
        self._newest_columns = _columns_of_newest_day(folder)
        self._inputs = [name for name, rule in schema.named_rules.items() if rule.kind != "clock"]
        self._matched: tuple[tuple[RecordedColumn, ...] | None, dict[str, str]] = None, {}
        self._read_with: dict[str, str] = {}
        self._joined: tuple[object, Mark] | None = None
        self._sizes: dict[str, int] = {}
        self._series = DaySeries(folder, self._builder, self.runs)

    @property
    def own_names(self) -> dict[str, str]:
        """Those that have been found. Columns that the owner has left out are ""."""
        columns = self._stored if self._recorder is None else self._recorder.columns
        if not any(each.has_readings for each in columns):  # until the first row of new addresses
            columns = self._newest_columns
        if self._matched[0] is not columns:
            own = [each.heading for each in columns if each.has_readings]
            machines = [self._recorder.listener.machine if self._recorder else None]
            wanted = dict.fromkeys([*self._inputs, *self.schema.target])
            given = {
                name: each and find_sensor(each, own, machines)
                for name, each in self._given.items()
            }
            rest = [each for each in own if each not in given.values()]
            found = match_columns([name for name in wanted if name not in given], rest).found
            names = {each.heading: each.name for each in columns} | {"": ""}
            found |= {name: each for name, each in given.items() if each is not None}
            self._matched = columns, {name: names[each] for name, each in found.items()}
        return self._matched[1]

    def obstacle(self) -> str:
        own = self.own_names
        columns = self._matched[0] or ()
        missing = [name for name in self.schema.required_columns if name not in own]
        recorded = [each.name for each in columns if each.has_readings]
        if not missing or not recorded:
            return ""
        merged = self._recorder.replacements.merged if self._recorder else {}
        for name in missing:
            if sensor := find_name(self._given.get(name, name), merged):
                return (
                    f"{name} now continues {merged[sensor]}, but the model has both as columns, so "
                    "the live rows are not used until the cluster's next definition"
                )
        free = [name for name in recorded if name not in own.values()]
        has = f"It also has {join_names(free)}. " if free else ""
        key = f"{self._machine}:{missing[0]}" if self._machine else missing[0]
        remedy = lacking_front_end(missing, recorded) or (
            f'name the sensor with --columns "{key}=NAME", or do without it with --columns "{key}="'
        )
        return (
            f"No sensor has had readings for the cluster's {join_names(missing)}, so the live rows "
            f"are not used. {has}{remedy[0].upper()}{remedy[1:]}"
        )

    def _use(self, own: dict[str, str], *, is_recorded: bool = True) -> None:
        # The rules for files would take an export of 999 W for a code, which has passed as none.
        columns = (self._matched[0] or ()) if is_recorded else ()
        judged = [(each.name, "") for each in columns if has_usual_range(each.unit)]
        names = [each.name for each in columns]
        given = [(find_sensor(name, names) or name, code) for name, code in self._missing]
        self.format = evolve(self.format, columns=tuple(own.items()), missing=(*judged, *given))

    def _used(self, name: str) -> tuple[str, ...] | None:
        """The cluster's columns in a recorded file, or None if it lacks an input.

        So do the days before a sensor was added.
        """
        own = self.own_names
        try:
            known = Names(_headings(self.path / name))
        except OSError:
            return None
        except ValueError:  # the owner has edited it
            return ()
        found = tuple(key for key, each in own.items() if not each or known.find(each))
        return found if {*self.schema.required_columns} <= {*found} else None

    def _has_former_step(self, name: str) -> bool:
        """Whether a file is from before a change of `--row-s`, and unfit for the present model."""
        step_s = self.schema.step_s
        if self._recorder is None or self._recorder.row_s != step_s:
            return False
        if not task_of(self.schema).answers_each_row:  # it resamples all rows
            return False
        with file_errors(self.path / name), (self.path / name).open("rb") as file:
            file.seek(max(0, file.seek(0, os.SEEK_END) - END_BYTES))
            own_s = last_step_s(file.read())
        return own_s is not None and not 1 / STEP_RATIO <= own_s / step_s <= STEP_RATIO

    def _scan(self) -> dict[str, Stamp]:
        """The owner's files. The others are read as one series."""
        found = super()._scan()
        self._sizes = {name: each.size for name, each in found.items() if is_recorded(name)}
        return {name: each for name, each in found.items() if name not in self._sizes}

    def fresh(self) -> list[str]:
        if self._read_with != self.own_names:  # days that were left out can be used now
            self._read_with = self.own_names
            self._series = DaySeries(self.path, self._builder, self.runs)
        self._use(self._given | self._read_with)
        if not self.path.is_dir():
            return []
        before = self._sizes
        names = super().fresh()
        if shrunk := {x: size for x, size in self._sizes.items() if size < before.get(x, 0)}:
            self._series.pass_over(dict(shrunk.items() & read_thinned(self.address).items()))
        return [*names, *self._series.due(self._sizes)]

    def read(self, name: str) -> Arrival | None:
        if not is_recorded(name):
            return self._read_foreign(name)
        if (used := self._used(name)) is None or self._has_former_step(name):
            self._series.skip(name)
            return None
        arrival, self.format = self._series.read(
            name, self.format, used, lambda later: not self._has_former_step(later)
        )
        return arrival

    @property
    def unknown(self) -> Counter[str]:
        return sum(self._series.unknown.values(), super().unknown)

    @property
    def refused(self) -> list[str]:
        return [*super().refused, *sorted(self._series.refused)][:REFUSED_MAX]

    @property
    def oldest_s(self) -> float | None:
        return min(filter(None, (super().oldest_s, self._series.oldest_s)), default=None)

    @property
    def newest_s(self) -> float | None:
        times = super().newest_s, self._series.newest_s, self.written_s()
        return max(filter(None, times), default=None)

    def _read_foreign(self, name: str) -> Arrival | None:
        """An earlier log can have the names of the sensors, or those of the cluster."""
        with file_errors(self.path / name), (self.path / name).open("rb") as file:
            head = file.read(HEADER_BYTES_MAX)
        names = self._given | self._read_with
        present = {key: own for key, own in names.items() if own.encode() in head}
        self._use(present, is_recorded=False)
        try:
            return super().read(name)
        finally:
            self._use(names)

    def _by_name(self) -> list[tuple[Path, Stamp]]:
        """History changes old files, so the times of changes say nothing. Raises DataError."""
        return sorted(data_files(self.path), key=lambda each: each[0].name)

    def _newest(self) -> list[tuple[Path, Stamp]]:
        """The last two files that the node has written. Raises DataError."""
        files = [each for each in self._by_name() if is_recorded(each[0].name)]
        if self._recorder is not None and (last_s := self._recorder.last_s):
            files = [each for each in files if each[0].name <= day_name(last_s, is_part=True)]
        if not files or self._used(files[-1][0].name) is None:
            raise TooFewRows(f"{self.address}: no rows with all columns have been recorded yet")
        return files[-2:]

    def stamps(self) -> dict[str, object]:
        return {RECENT: (self._newest(), self.own_names)}

    def recent(self, name: str, scale: Scale | None, is_enough: IsEnough, most: int) -> Recent:
        files = self._newest()
        path = self.path / RECENT
        with file_errors(self.address):
            self._join(files, path)
        given = evolve(self.format, columns=tuple((self._given | self.own_names).items()))
        return read_recent(path, self._builder, given, scale, self._ends, is_enough, most)

    def _join(self, files: list[tuple[Path, Stamp]], path: Path) -> None:
        """Bring RECENT up to date. Usually it only has to get the new rows."""
        *earlier, (last, _) = files
        known = self._joined
        self._joined = None
        with last.open("rb") as file:
            header = file.readline(HEADER_BYTES_MAX)
            # Every change but an appended row replaces the file.
            now = earlier, last, header, os.fstat(file.fileno()).st_ino
            if known and known[0] == now and known[1].is_at(last) and path.exists():
                file.seek(known[1].size)
            else:
                path.parent.mkdir(exist_ok=True)
                rows = (rows_under(header, each.read_bytes()) for each, _ in earlier)
                path.write_bytes(b"".join([header, *rows]))
            start = file.tell()
            new = whole_lines(file.read())
        with path.open("ab") as joined:
            joined.write(new)
        self._joined = now, Mark.of(last, start + len(new))

    def ends(self, span_s: float = 0) -> Iterator[Table]:
        recorded = [path for path, _ in self._by_name() if is_recorded(path.name)]
        count = max(16, int(span_s / DAY_S) + 2)
        while count < len(recorded):
            yield self._load(recorded[-count:])
            count *= 4

    def whole(self) -> Table:
        paths = [path for path, _ in self._by_name()]
        foreign = [each for each in paths if not is_recorded(each.name)]
        recorded = [each for each in paths if is_recorded(each.name)]
        usable = [each for each in foreign if each.name not in (*self.refused, *self.result_files)]
        with suppress(DataError):
            return self._load([*usable, *recorded])
        return self._load(recorded)

    def _load(self, paths: list[Path]) -> Table:
        self._newest()
        given = evolve(self.format, columns=tuple((self._given | self.own_names).items()))
        selection = self._builder.input_selection(given)
        with file_errors(self.address):
            table = load_files(self.address, paths, selection, given)
            return merged(table, selection, self.schema.grid)[0]

    def written_s(self) -> float | None:
        return None if self._recorder is None else self._recorder.last_s


def _headings(path: Path) -> list[str]:
    return Day.decode(read_header(path)).headings


def _columns_of_newest_day(folder: Path) -> tuple[RecordedColumn, ...]:
    with suppress(OSError, ValueError):  # there is none, or the owner has edited it
        parts = map(split_heading, _headings(folder / max(filter(is_recorded, os.listdir(folder)))))
        return tuple(RecordedColumn(name=a, unit=b, has_readings=True) for a, b in parts)
    return ()
