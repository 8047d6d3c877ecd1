"""Reads the earlier readings of a machine, and keeps those of the last month in memory."""

import math
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

import trio
from attrs import evolve, frozen

from gossipfl.common.time_units import DAY_S
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cursors.files import Mark, Stamp, data_files
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.one_file import load_one
from gossipfl.data.readers.recorded import is_recorded
from gossipfl.data.readers.selection import Selection
from gossipfl.data.sources import load, merged
from gossipfl.data.store.ends import Ends
from gossipfl.data.streaming.curves import Curves, Wanted, curves_of, wanted_columns
from gossipfl.data.table import Table
from gossipfl.errors import DataError
from gossipfl.runtime.environment import Environment
from gossipfl.sources.source import Source
from gossipfl.tasks.registry import task_of

if TYPE_CHECKING:
    from gossipfl.sources.live.recorder import Recorder

KEPT_S: Final = 35 * DAY_S
# Readings in one `Curves`, 8 MB: 40 columns a minute for KEPT_S. Older rows are left out.
CELLS_MAX: Final = 2_000_000
# Seconds after which a file that could not be read is tried again, also without a change.
RETRY_S: Final = 60.0
_ALL: Final = Selection(every_row=True)
_NO_OLDER: Final = (math.inf, -math.inf), Curves()


@frozen
class _Plan:
    """How to read the files.  builder: None for a recording without a model.

    is_copy: whether the file is a copy of lessons. Rows that it loses were withdrawn, not rotated.
    """

    path: Path
    wanted: dict[str, Wanted]
    given: FileFormat
    builder: ExampleBuilder | None
    is_copy: bool = False

    def curves(self, table: Table) -> Curves:
        """Until its first row, a recording knows no columns. An earlier log then gives its own."""
        numbers = (each.name for each in table.columns if each.kind == "numbers")
        wanted = self.wanted or {name: Wanted(name, "level") for name in numbers}
        return curves_of(table, wanted, self.given)


class Past:
    """It reads nothing until it is asked, and then only the files and lines that have changed.

    sources: of each job. The one with the most columns is read.
    recorder: gives the columns as long as there is no job.
    """

    def __init__(
        self, sources: Sequence[Source], recorder: "Recorder | None", environment: Environment
    ) -> None:
        self._sources = sources
        self._recorder = recorder
        self._environment = environment
        self._lock = trio.Lock()
        self._wanted: dict[str, Wanted] = {}
        self._forget()

    def _forget(self) -> None:
        self._ends = Ends()
        self._stamps: dict[Path, Stamp] = {}
        self._marks: dict[Path, Mark] = {}
        self._spans: dict[Path, tuple[float, float]] = {}  # of the files that were read whole
        self._newest: dict[Path, float] = {}
        self._failed_s: dict[Path, float] = {}
        self._recent = Curves()
        self._kept_since_s = -math.inf
        self._older = _NO_OLDER

    async def read(self, since_s: float | None = None, until_s: float = math.inf) -> Curves:
        """The readings between two Unix times. Empty without dated rows.

        Without a start, those in memory: KEPT_S before the newest row. Earlier ones take longer.
        """
        async with self._lock:
            curves: Curves = await self._environment.run_blocking(
                self._read, since_s, until_s, self._environment.wall_clock()
            )
        return curves

    def _read(self, since_s: float | None, until_s: float, now_s: float) -> Curves:
        plan = self._plan()
        if plan is None or (plan.builder is not None and not plan.wanted):
            return Curves()
        has_new_copy = plan.is_copy and dict(self._files(plan)) != self._stamps
        if plan.wanted != self._wanted or has_new_copy:
            self._wanted = plan.wanted
            self._forget()
        self._update(plan, now_s)
        if since_s is None or since_s >= self._kept_since_s:
            return self._recent.between(-math.inf if since_s is None else since_s, until_s)
        (first_s, last_s) = self._older[0]
        end_s = min(until_s, self._kept_since_s)
        if not first_s <= since_s <= end_s <= last_s + DAY_S:  # `_recent` has moved on meanwhile
            self._older = (since_s, end_s), self._read_older(plan, since_s, end_s + DAY_S, now_s)
        return _bounded(self._older[1].updated(self._recent).between(since_s, until_s))

    def _plan(self) -> _Plan | None:
        plans = []
        for source in (each for each in self._sources if each.has_rows_in_files):
            given = evolve(source.format, columns=tuple(source.own_names.items()))
            wanted = wanted_columns(source.schema, given)
            builder = task_of(source.schema).builder
            plans.append(_Plan(source.recording, wanted, given, builder, not source.has_log))
        if not plans and self._recorder is not None:
            columns = [each for each in self._recorder.columns if each.has_readings]
            wanted = {each.heading: Wanted(each.name, each.kind or "level") for each in columns}
            plans.append(_Plan(self._recorder.folder, wanted, PLAIN, None))
        return max(plans, key=lambda plan: len(plan.wanted), default=None)

    def _files(self, plan: _Plan) -> list[tuple[Path, Stamp]]:
        """The newest first. History changes old days of a recording, so their names count."""
        with suppress(DataError):  # reported by the folder watcher
            files = [x for x in data_files(plan.path) if plan.wanted or not is_recorded(x[0].name)]
            files.sort(key=lambda each: each[0].name if is_recorded(each[0].name) else "")
            return files[::-1]
        return []

    def _update(self, plan: _Plan, now_s: float) -> None:
        has_older = False
        for path, stamp in self._files(plan):
            is_changed = self._stamps.get(path) != stamp
            self._stamps[path] = stamp
            if not is_changed and abs(now_s - self._failed_s.get(path, now_s)) < RETRY_S:
                continue
            if self._failed_s.pop(path, None) is not None:
                self._older = _NO_OLDER  # it can lack the rows of this file
            self._spans.pop(path, None)
            found = Curves()
            if not (has_older and is_recorded(path.name)):
                with self._retrying(path, now_s):
                    found = self._read_rotated(plan, path, now_s)
                    found = found.updated(self._read_end(plan, path, now_s))
                    if not is_recorded(path.name):
                        self._marks[path] = Mark.of(path, stamp.size)
            # Without rows, it is unknown what has changed.
            if not len(found.times) or found.times[0] <= self._older[0][1] + DAY_S:
                self._older = _NO_OLDER
            if len(found.times):
                self._newest[path] = float(found.times[-1])
                self._keep(found, now_s)
                has_older |= is_recorded(path.name) and found.times[-1] < self._kept_since_s

    @contextmanager
    def _retrying(self, path: Path, now_s: float) -> Iterator[None]:
        try:
            with file_errors(path):
                yield
        except DataError:  # reported by the folder watcher
            self._failed_s[path] = now_s

    def _keep(self, found: Curves, now_s: float) -> None:
        joined = _without_future(self._recent.updated(found), now_s)
        self._recent = _bounded(joined.between(joined.times[-1] - KEPT_S, math.inf))
        if len(self._recent.times) < len(joined.times):
            self._kept_since_s = float(self._recent.times[0])
            self._recent = evolve(
                self._recent, times=self._recent.times.copy(), values=self._recent.values.copy()
            )

    def _read_rotated(self, plan: _Plan, path: Path, now_s: float) -> Curves:
        """The last rows of the file that had this name when it was read."""
        mark = self._marks.get(path)
        if mark and not mark.fits(path) and (moved := mark.find_moved(path)):
            with suppress(DataError):
                return self._read_end(plan, moved, now_s)
        return Curves()

    def _read_end(self, plan: _Plan, path: Path, now_s: float) -> Curves:
        """At least the rows of a file that are new and belong in memory."""
        for table, is_whole in self._tables(plan, path):
            found = _without_future(plan.curves(table), now_s)
            if not len(found.times):
                continue
            first_s = float(found.times[0])
            last_s = float(found.times[-1])
            if is_whole:
                self._spans[path] = first_s, last_s
                return found
            if first_s < self._newest.get(path, -math.inf):
                return found
            if first_s < last_s - KEPT_S or found.values.size > CELLS_MAX:
                return found
        return Curves()

    def _tables(self, plan: _Plan, path: Path) -> Iterator[tuple[Table, bool]]:
        """Ever longer ends of a file, and whether each is all of it."""
        if plan.builder is not None and not is_recorded(path.name):
            for table in self._ends.read(path, plan.builder, plan.given):
                yield table, False
        yield self._load(plan, path), True

    def _read_older(self, plan: _Plan, since_s: float, until_s: float, now_s: float) -> Curves:
        found = Curves()
        for path, _ in self._files(plan):
            first_s, last_s = self._spans.get(path, (-math.inf, math.inf))
            if last_s < since_s or first_s > until_s:
                continue
            with self._retrying(path, now_s):
                own = plan.curves(self._load(plan, path))
                if len(own.times):
                    self._spans[path] = float(own.times[0]), float(own.times[-1])
                found = _bounded(found.updated(own.between(since_s, until_s)))
        return evolve(found, times=found.times.copy(), values=found.values.copy())

    def _load(self, plan: _Plan, path: Path) -> Table:
        if is_recorded(path.name):  # a day can lack a later sensor
            return merged(load_one(path, _ALL, plan.given), _ALL, None)[0]
        if plan.builder is None:
            return load(path, _ALL, plan.given, None)[0]
        return plan.builder.load_inputs(path, plan.given)


def _without_future(curves: Curves, now_s: float) -> Curves:
    """Rows of a wrong clock must not push the others out. They stay if there are no others."""
    has_past = len(curves.times) and curves.times[0] <= now_s
    return curves.between(-math.inf, now_s + DAY_S) if has_past else curves


def _bounded(curves: Curves) -> Curves:
    rows = CELLS_MAX // max(1, len(curves.names))
    return evolve(curves, times=curves.times[-rows:], values=curves.values[-rows:])
