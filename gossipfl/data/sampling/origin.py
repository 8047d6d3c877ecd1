"""Identifies the rows of examples, so that a row is recognised in every file that contains it."""

from collections.abc import Sequence
from typing import Final, Literal
from zoneinfo import ZoneInfo

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.cells.wallclock import Times
from gossipfl.data.cells.zones import local_offsets
from gossipfl.data.dataset import Dataset
from gossipfl.data.preprocessing.examples import Examples
from gossipfl.data.row_keys import Keys, row_keys, unique_keys
from gossipfl.data.windows import Windowing

Places = NDArray[np.int64]
# How a known file has changed, if not by appended rows. It was "edited" if it still has rows that
# were read before. Otherwise it was "replaced": by a correction, or by the next log.
Rewrite = Literal["edited", "replaced"]
# Earlier times are seconds since some start, or from a clock that was not set.
DATED_FROM_S: Final = 10**8


@attrs.frozen(kw_only=True, eq=False)
class Origin:
    """The m rows from which n examples were made.

    ends: i64[n], the last row of each example's window.
    lines: i64[m], line numbers in the file.
    keys: u64[m], equal for equal rows of all files. None if rows have no times, because then equal
        rows can be different readings.
    fresh: bool[m], which rows are new. The others are context for windows.
    start: position of the first row in a series that continues over several reads. None if the
        file is read as a whole.
    times: f64[m], as in the file. None if rows have no dates.  utc: whether they are not local.
    is_counted: whether they count from a start, however large they are.
    """

    ends: Places
    windowing: Windowing
    lines: Places
    keys: Keys | None
    fresh: Mask
    start: int | None = None
    times: Times | None = None
    utc: bool = False
    is_counted: bool = False

    @property
    def firsts(self) -> Places:
        """i64[n]: the first row of each example."""
        return self.ends - (self.windowing.length - 1)

    @property
    def lasts(self) -> Places:
        """i64[n]: the last row of each example, including the row of a forecast's target."""
        return self.ends + self.windowing.horizon

    def share(self, rows: Mask) -> NDArray[np.int64]:
        """i64[n]: how many of these rows each example contains."""
        before = np.concatenate([[0], np.cumsum(rows)])
        found: NDArray[np.int64] = before[self.lasts + 1] - before[self.firsts]
        return found

    def cover(self, examples: Places) -> Mask:
        """bool[m]: the rows that are part of any of these examples."""
        edges = np.zeros(len(self.lines) + 1, np.int64)
        np.add.at(edges, self.firsts[examples], 1)
        np.add.at(edges, self.lasts[examples] + 1, -1)
        return np.cumsum(edges[:-1]) > 0


@attrs.frozen(eq=False)
class Arrival:
    """New examples.  origin: None for files that contain examples instead of rows.

    whole: a random number of 64 bits for the recording that they are part of. All its examples are
        for training, or all for validation.
    rewrite: set if these are all examples of a file that was read before.
    lesson_times: f64[n], the `lesson_time` of lessons. Their other times are arrivals.
    budget_times: f64[n], their `Result.time_s` or arrival. It names the day whose privacy budget
        they spend, which must never change. A setting could change their `lesson_time`.
    """

    dataset: Dataset
    origin: Origin | None = None
    whole: int | None = None
    rewrite: Rewrite | None = None
    lesson_times: Times | None = None
    budget_times: Times | None = None

    def __len__(self) -> int:
        return len(self.dataset)

    @property
    def is_timed(self) -> bool:
        """Whether rows have times, so that they are recognised when they arrive again."""
        return self.origin is not None and self.origin.keys is not None

    @property
    def has_dates(self) -> bool:
        return bool(self.origin and not self.origin.is_counted and np.isfinite(self.spans).any())

    @property
    def times(self) -> Times | None:
        """f64[n]: of the newest row of each example."""
        if self.origin is None or self.origin.times is None:
            return None
        return self.origin.times[self.origin.ends]

    def unix_times(self, zone: ZoneInfo | None) -> Times | None:
        """Like `times`, but None unless all are dates.  zone: None for the system's."""
        times = self.times
        if self.origin is None or times is None or not (times >= DATED_FROM_S).all():
            return None
        return times if self.origin.utc else times - local_offsets(times, zone)

    @property
    def spans(self) -> Float64Array:
        """See `Dataset`."""
        origin = self.origin
        unknown = np.tile((-np.inf, np.inf), (len(self), 1))
        if origin is None or origin.times is None:
            return unknown
        spans = np.stack([origin.times[origin.firsts], origin.times[origin.lasts]], 1)
        is_dated = (spans[:, :1] >= DATED_FROM_S) & (spans[:, :1] <= spans[:, 1:])
        return np.where(is_dated, spans, unknown)

    def fresh(self) -> Arrival | None:
        """The examples with at least one new row, or None."""
        assert self.origin is not None
        return self._take(np.flatnonzero(self.origin.share(self.origin.fresh)))

    def without(
        self, stretches: Sequence[tuple[float, float]], zone: ZoneInfo | None
    ) -> Arrival | None:
        """The examples that have no row between these Unix times, or None.

        stretches: ascending, without overlaps.  zone: of local times; None for the system's.
        """
        if self.origin is None or (times := self.origin.times) is None or not stretches:
            return self
        if self.lesson_times is None:
            times = times if self.origin.utc else times - local_offsets(times, zone)
            is_gone = self.origin.share(_are_inside(times, stretches)) > 0
        else:
            is_gone = _are_inside(self.lesson_times, stretches)
        return self._take(np.flatnonzero(~is_gone)) if is_gone.any() else self

    def _take(self, new: Places) -> Arrival | None:
        assert self.origin is not None
        if not new.size:
            return None
        origin = attrs.evolve(self.origin, ends=self.origin.ends[new])
        return attrs.evolve(
            self,
            dataset=self.dataset.take(new),
            origin=origin,
            lesson_times=None if self.lesson_times is None else self.lesson_times[new],
            budget_times=None if self.budget_times is None else self.budget_times[new],
        )


def _are_inside(times: Times, stretches: Sequence[tuple[float, float]]) -> Mask:
    return np.asarray(np.searchsorted(np.ravel(stretches), times, side="right") % 2 == 1)


def arrival_of(
    examples: Examples, windowing: Windowing, fresh: Mask | None = None, start: int | None = None
) -> Arrival:
    """Examples with their origin.  fresh: default: all rows."""
    timeline = examples.timeline
    table = timeline.table
    times = timeline.written_times if timeline.identifies_rows else None
    origin = Origin(
        ends=examples.rows,
        windowing=windowing.scaled(timeline.speed),
        lines=table.lines,
        keys=None if times is None else unique_keys(row_keys(table, times)),
        fresh=np.ones(len(table), np.bool_) if fresh is None else fresh,
        start=start,
        times=times,
        utc=timeline.utc,
        is_counted=timeline.is_counted,
    )
    return Arrival(examples.dataset, origin)
