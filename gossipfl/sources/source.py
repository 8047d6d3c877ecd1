"""The interface through which a node gets all rows of a machine."""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

import numpy as np
from attrs import evolve

from gossipfl.common.arrays import Float64Array
from gossipfl.data.cells.opaque_texts import is_opaque
from gossipfl.data.cells.words import Names, clean_text
from gossipfl.data.cleaning.codes import listed_codes
from gossipfl.data.cursors.files import newest_files
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.known_format import NAMES_MAX, KnownFormat
from gossipfl.data.matching import read_matched
from gossipfl.data.readers.endings import is_npz
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.sampling.origin import Arrival
from gossipfl.data.schema import Schema
from gossipfl.data.store.recent import IsEnough, Recent, examples_of, read_recent
from gossipfl.data.table import Table
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import DataError, TooFewRows
from gossipfl.fleet.view import Silence
from gossipfl.sources.folder import Folder
from gossipfl.sources.taught import Taught

if TYPE_CHECKING:
    from gossipfl.data.results.matching import Result
    from gossipfl.data.results.reader import ResultFile
    from gossipfl.data.store.ends import Ends
    from gossipfl.data.store.readings import Tailing
    from gossipfl.data.streaming.signals import Measure

# See `ResultStore.read_parts`.
ReadNewest = Callable[[int], Iterable[Sequence["Result"]]]


class Source(Folder):
    """Follows a recording: a file or folder to which rows are added.

    Training gets new examples by `fresh` and `read`. Predictors get the recent rows by `stamps`,
    `recent`, `ends` and `whole`. Alarms get each reading by `tail`. These can raise DataError.

    This class reads what another program records, `LiveSource` what the node records, and
    `WindowSource` fast signals.
    """

    # Whether the node itself records. Then it starts without rows, and waits for them.
    is_live: ClassVar[bool] = False
    # Whether it has other rows than the lessons of programs.
    has_log: ClassVar[bool] = True

    def __init__(
        self, recording: Path, schema: Schema, given: FileFormat = PLAIN, machine: str = ""
    ) -> None:
        """machine: its name, which the names of its columns can have."""
        self.recording = recording
        self._name = machine
        # Where the owner finds the rows.
        self.address = recording
        # The name of the only file. None for a folder.
        self.single = None if self.recording.is_dir() else self.recording.name
        self.can_grow = self.single is None or not is_npz(self.recording)
        folder = self.recording if self.single is None else self.recording.parent
        super().__init__(folder, schema, given, only=self.single)
        self._has_read = False
        self.taught = Taught()
        # Each file that has targets and no readings, by its name.
        self.result_files: dict[str, ResultFile] = {}

    @cached_property
    def _ends(self) -> "Ends":
        from gossipfl.data.store.ends import Ends

        return Ends()

    @property
    def own_names(self) -> Mapping[str, str]:
        """The cluster's name of a column -> its name on this device, if they differ."""
        return self.format.own_names(self.schema)

    @property
    def own_targets(self) -> tuple[str, ...]:
        """The names of the targets on this device, also if its files lack them."""
        own = self.format.own_names(self.schema) | dict(self.own_names)
        return tuple(own.get(name) or name for name in self.schema.target)

    @property
    def own_format(self) -> FileFormat:
        """The format with `own_names` and `own_targets`."""
        targets = dict(zip(self.schema.target, self.own_targets, strict=True))
        names = self.format.own_names(self.schema) | dict(self.own_names) | targets
        return evolve(self.format, columns=tuple(x for x in names.items() if x[0] != x[1]))

    @property
    def written_targets(self) -> tuple[str, ...]:
        """`own_targets` with the units of this device's files, which its results have too."""
        given = self.own_format
        written = given.written_names(self.schema)
        return tuple(given.without_foreign_unit(written[name]) for name in self.schema.target)

    @property
    def takes_results(self) -> bool:
        """Whether the model has named columns, and targets that can come after their rows."""
        schema = self.schema
        has_table = self.has_rows_in_files and self.can_grow and bool(schema.row_columns)
        can_be_late = self._is_supervised and not schema.has_measured_target
        return has_table and can_be_late and not schema.is_signal

    @property
    def unknown(self) -> Counter[str]:
        """With the labels of lessons."""
        return super().unknown + self.taught.unknown

    def follow_format(self, given: FileFormat) -> None:
        """Read the files with these settings, and with what earlier runs have found."""
        self.format = evolve(given, is_of_folder=self.single is None and not self.is_live)

    def note_texts(self, lessons: Iterable["Result"]) -> None:
        """Remember the texts of lessons that the model has under opaque names."""
        rules = [rule for rule in self.schema.recipe if any(map(is_opaque, rule.values))]
        if rules:
            rows = (row for lesson in lessons for row in lesson.readings)
            texts = {cell for row in rows for cell in row.values() if isinstance(cell, str)}
            given = self.format.with_texts(sorted(map(clean_text, texts)), rules)
            if given is not self.format:
                self.follow_format(given)

    def note_codes(self, lessons: Iterable["Result"]) -> None:
        """Remember the well-known codes in the readings of lessons, which exports need."""
        if self.schema.independent:  # an export of a private model must not depend on single rows
            return
        found = dict.fromkeys(listed_codes(row for lesson in lessons for row in lesson.readings))
        if not found:
            return
        shared_names = {own: name for name, own in self.own_format.own_names(self.schema).items()}
        find_own = Names(shared_names).find
        pairs = tuple((shared_names.get(find_own(key) or key, key), code) for key, code in found)
        if not {*pairs} <= {*self.format.known.lesson_codes}:
            self.follow_format(self.format.after(KnownFormat(lesson_codes=pairs[:NAMES_MAX])))

    def note_lessons(self, changed: Sequence["Result"], read_newest: ReadNewest) -> None:
        """Lessons were read from the disk, or these have just been stored. It can block."""

    def _take_results(self, name: str) -> bool:
        if self.single is not None or not self.takes_results:
            return False
        from gossipfl.sources.result_finding import open_result_file  # few folders have any

        with suppress(DataError):  # the error of the log's reader is reported
            file = open_result_file(self.path / name, self, self.own_targets, self.own_format)
            if file is not None:
                self.result_files[name] = file
                return True
            self.result_files.pop(name, None)
        return False

    def _forget(self, name: str) -> None:
        self.result_files.pop(name, None)
        super()._forget(name)

    def read(self, name: str) -> Arrival | None:
        """See `Folder.read`. Columns also match with the name of a machine in them."""
        if self.is_live or self._has_read:
            return super().read(name)

        def read_as(given: FileFormat) -> Arrival | None:
            self.format = given
            return Folder.read(self, name)

        arrival = read_matched(read_as, self.path / name, self.schema, self.format, self._name)
        self._has_read = arrival is not None
        return arrival

    def obstacle(self) -> str:
        """Why no rows of this device can be used, with the remedy, or ""."""
        return ""

    @property
    def location(self) -> str:
        """For messages."""
        return str(self.address.resolve())

    def rows_max(self, wanted: int) -> int:
        """The number of examples to keep for training."""
        return wanted

    def silences(
        self, found: tuple[Silence, ...], before: tuple[Silence, ...], since_s: float
    ) -> tuple[Silence, ...]:
        """What is silent, with the faults that only the source knows.

        found: by the rhythm of the rows.  before: the former result.
        since_s: Unix time since which a fault must have lasted.
        """
        return found

    def close(self) -> None:
        """Stop reading."""

    def stamps(self) -> dict[str, object]:
        """The files of the last day, the newest last, each with a value that changes with it."""
        files = newest_files(self.recording, self.result_files)
        return {path.name: stamp for path, stamp in files}

    def recent(self, name: str, scale: Scale | None, is_enough: IsEnough, most: int) -> Recent:
        """The last examples of one of these files; see `read_recent`."""
        path = self.path / name
        ends = self._ends if self.can_grow else None
        return read_recent(path, self._builder, self.format, scale, ends, is_enough, most)

    def history(self, scale: Scale | None, span_s: float) -> Recent:
        """The examples of the last seconds in all files, or as many as memory allows."""
        for table in self.ends(span_s):
            with suppress(TooFewRows):
                found = examples_of(table, self._builder, self.format, scale)
                times = found.times
                if times is None or len(times) < len(table) / 2 or _covers(times, span_s):
                    return found
                del found  # before the next, larger one is made
            del table
        return examples_of(self.whole(), self._builder, self.format, scale)

    def ends(self, span_s: float = 0) -> Iterator[Table]:
        """Ever longer ends of the recording, as long as they save reading all of it.

        span_s: ends that are known to be shorter can be left out.
        """
        with file_errors(self.recording):
            yield from self._ends.read(self.recording, self._builder, self.format)

    def whole(self) -> Table:
        """All rows of the recording."""
        with file_errors(self.recording):
            return self._builder.load_inputs(self.recording, self.format)

    def tail(
        self, names: Collection[str], stored: Any = None, **kinds: Collection[str]
    ) -> "Tailing":
        """A reader of each new reading of these columns; see `Tail` and `SignalReader`."""
        from gossipfl.data.store.readings import Tail
        from gossipfl.data.streaming.signals import SignalReader

        columns = SignalReader(self._builder, names, **kinds)
        tail = Tail(self.recording, columns, lambda: self.format, stored)
        tail.stores_rows = self.has_log  # a withdrawn lesson must not stay in the node's database
        return tail

    def measures(self) -> dict[str, "Measure"]:
        """The columns that can have an alarm, also those that the model does not read."""
        from gossipfl.data.store.readings import find_measures

        return find_measures(self.recording, self._builder, self.format)

    def written_s(self) -> float | None:
        """Unix time of the last change, or None if the recording is missing."""
        try:
            return self.recording.stat().st_mtime
        except OSError:
            return None


def _covers(times: Float64Array, span_s: float) -> bool:
    """Whether ascending times last this long, without the leap to a row with a wrong date."""
    steps = np.diff(times)
    return bool(steps[steps <= span_s].sum() >= span_s)
