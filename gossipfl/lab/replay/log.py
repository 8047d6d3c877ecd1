"""A finished log that shows only its rows up to a time, as if it were still being written."""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

import numpy as np
from attrs import evolve, frozen

from gossipfl.common.arrays import Float64Array
from gossipfl.common.time_units import DAY_S
from gossipfl.config import NodeConfig
from gossipfl.data.builder import CONTEXT_ROWS
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.known_format import doubts
from gossipfl.data.matching import read_matched
from gossipfl.data.readers.device_formats import MachineFiles, NodeFormat, beside_node
from gossipfl.data.readers.endings import PACKED
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.selection import Selection
from gossipfl.data.sampling.origin import Arrival, arrival_of
from gossipfl.data.schema import Schema
from gossipfl.data.sources import load, row_times
from gossipfl.data.store.recent import IsEnough, Recent, examples_of
from gossipfl.data.streaming.curves import Curves, curves_of, wanted_columns
from gossipfl.data.table import Table
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import ConfigError, DataError, TooFewRows
from gossipfl.lab.replay.zones import zone_of
from gossipfl.node.saved_settings.device_files import describes_device, machines_at, saved_machines
from gossipfl.sources.machine_files import REPEATED
from gossipfl.tasks.anomaly_detection.columns import ROWS_MIN
from gossipfl.tasks.registry import task_of


@frozen
class LogFile:
    """The file or folder of one machine.  history_days: it has these when its node starts."""

    machine: str
    path: Path
    history_days: float
    format: FileFormat = PLAIN

    def start_s(self, times: Float64Array) -> float:
        """Unix time at which the node starts.  times: of all rows, ascending. Raises DataError."""
        start_s = float(times[0]) + max(self.history_days * DAY_S, 1.0)  # with its first row
        if start_s > times[-1]:
            raise DataError(
                f"{self.path}: its rows cover {np.ptp(times) / DAY_S:.2g} days, so none is left to "
                f"judge after a history of {self.history_days:g}; lower --history-days"
            )
        return start_s

    def history_format(self) -> FileFormat:
        """The format that reads only the history. Raises DataError."""
        given = self.format
        with file_errors(self.path):
            table, _ = load(self.path, Selection(is_new=True), given, None)
        _, times = _by_time(table, given)
        # Fewer rows define no cluster, and a node judges none of them.
        enough_s = float(times[ROWS_MIN]) if len(times) > ROWS_MIN else np.inf
        return evolve(given, before_s=max(self.start_s(times), enough_s))


def find_logs(paths: Sequence[Path], given: FileFormat, state: Path | None) -> list[MachineFiles]:
    """The machines at these paths; see `machines_at`. Raises ConfigError and DataError.

    state: of a node whose saved settings apply to all plain logs.
    """
    saved = () if state is None else saved_machines(state)
    if state is not None and not saved:
        raise ConfigError(f"{state} has no saved settings: run its node with --save, or omit it")
    of_node = beside_node(given, saved)
    logs = []
    for name, path in name_machines(paths).items():
        own = given
        if isinstance(of_node, NodeFormat) and not describes_device(path):
            own = of_node.as_node(path, None)
        machines = machines_at(path, own, state or NodeConfig().state)
        for machine in machines:
            is_only = len(machines) == 1
            logs.append(evolve(machine, name=name if is_only else f"{name}/{machine.name}"))
    return logs


def name_machines(paths: Sequence[Path]) -> dict[str, Path]:
    """Each log by its name without endings, or by its path if names repeat. Raises ConfigError."""
    whole = [path.resolve() for path in paths]
    for path, resolved in zip(paths, whole, strict=True):
        if whole.count(resolved) > 1:
            raise ConfigError(f"{path} is given twice: name the log of each machine once")
    unpacked = (path.with_suffix("") if path.suffix in PACKED else path for path in paths)
    names = [path.stem for path in unpacked]
    if len({*names} - {""}) < len(names):
        names = [*map(str, paths)]
    return dict(zip(names, paths, strict=True))


class GrowingLog:
    """The `RecentRows` of a replayed machine. The file is read once.

    times: f64[n], Unix times of all rows, ascending.  count: the rows that have arrived.
    start_s: see `LogFile`.  doubts: guesses about the format of the file.  zone: of its times.
    """

    def __init__(self, file: LogFile, schema: Schema, given: FileFormat) -> None:
        """Raises DataError."""
        self._builder = task_of(schema).builder

        def read(matched: FileFormat) -> tuple[Table, FileFormat]:
            return self._builder.load_inputs(file.path, matched), matched

        with file_errors(file.path):
            table, matched = read_matched(read, file.path, schema, given)
        self.format = matched.after(table.known)
        self._table, self.times = _by_time(table, self.format)
        self.start_s = file.start_s(self.times)
        self.zone = zone_of(table, self.format, float(self.times[-1]))
        self.count = 0
        self.doubts = doubts(table.notes)

    def rows_before(self, time_s: float) -> int:
        return int(self.times.searchsorted(time_s))

    def examples_before(self, time_s: float) -> Arrival | None:
        """The training examples that arrive from now until this Unix time. Raises DataError."""
        end = self.rows_before(time_s)
        if end <= self.count:
            return None
        first = max(0, self.count - CONTEXT_ROWS)
        table = self._table.take(np.arange(first, end))
        try:
            timeline = self._builder.arranged(table, self.format)
            examples = self._builder.examples(timeline, self.format)
        except TooFewRows:
            return None
        is_new = examples.timeline.table.lines >= self._table.lines[self.count]
        # As a new file, a few appended rows would be split so that no window is left.
        start = first if self.count else None
        return arrival_of(examples, self._builder.schema.windowing, is_new, start).fresh()

    def times_of(self, arrival: Arrival) -> Float64Array:
        """f64[n]: Unix time of the row that each of these examples forecasts."""
        assert arrival.origin is not None
        lines = arrival.origin.lines[arrival.origin.lasts]
        return self.times[self._table.lines.searchsorted(lines)]

    def curves(self) -> Curves:
        """The readings that have arrived."""
        wanted = wanted_columns(self._builder.schema, self.format)
        return curves_of(self.whole(), wanted, self.format)

    def stamps(self) -> Mapping[str, object]:
        return {self._table.source: self.count}

    def recent(self, name: str, scale: Scale | None, is_enough: IsEnough, most: int) -> Recent:
        rows = CONTEXT_ROWS
        while True:
            first = max(0, self.count - rows)
            # The times of the rows are known without work. There can be fewer examples.
            if not first or is_enough(self.times[first : self.count]):
                recent = self._examples_from(first, scale)
                if not first or recent.times is None or is_enough(recent.times):
                    return recent
            rows *= 2

    def history(self, scale: Scale | None, span_s: float) -> Recent:
        """Days without rows do not count, as in `DatedRows.before`."""
        days = np.unique(self.times[: self.count] // DAY_S)
        wanted = days[-int(span_s // DAY_S) - 2 :]
        return self._examples_from(self.rows_before(wanted[0] * DAY_S), scale)

    def ends(self, span_s: float = 0) -> Iterator[Table]:
        return iter(())

    def whole(self) -> Table:
        return self._table.take(np.arange(self.count))

    def _examples_from(self, first: int, scale: Scale | None) -> Recent:
        # A copy, because making features replaces missing readings in the table's own arrays.
        table = self._table.take(np.arange(first, self.count))
        return examples_of(table, self._builder, self.format, scale)


def _by_time(table: Table, given: FileFormat) -> tuple[Table, Float64Array]:
    """The dated rows as a logger would have written them, and their Unix times."""
    times = row_times(table, given)
    places = np.argsort(times, kind="stable")[: np.count_nonzero(~np.isnan(times))]
    if not len(places):
        raise DataError(
            f"{table.source}: a replay needs rows with date and time; for other rows, use "
            "`gossipfl train --anomalies` and `gossipfl predict`"
        )
    if len(np.unique(times[places])) <= (1 - REPEATED) * len(places):
        raise DataError(
            f"{table.source}: many rows have the same time, as if they were of several machines; "
            "name the file of each machine, or choose one with --where COLUMN=NAME"
        )
    ordered = table.take(places)
    if (np.diff(ordered.lines) <= 0).any():  # a predictor takes the last line for the newest row
        ordered = evolve(ordered, lines=np.arange(len(places)) + 1)
    return ordered, times[places]
