"""The predictions of the last day for one target, in few numbers."""

import math
from collections.abc import Iterable
from itertools import pairwise
from typing import Any, Final

import numpy as np
from attrs import define

from gossipfl.common.arrays import Float64Array
from gossipfl.tasks.live.predictions import DAY_STEPS, STEP_S

# Each row of a class earns a point for its run, up to this number, and each other row costs two.
# So one or two odd rows do not end a run, but frequent ones do.
POINTS_MAX: Final = 5
ODD_COSTS: Final = 2
# Points of a run that is no accident.
SETTLED: Final = 3
# A row counts for this multiple of the usual distance between two rows, at most.
HELD: Final = 1.5


@define
class Run:
    """Rows of one class, with few others between them.  since_s: Unix time of the first."""

    since_s: float
    points: int


class History:
    """Rows are added in the order of their times, with a code each: see `Targets.read`."""

    def __init__(self, classes: int, notable: int | None = None) -> None:
        """classes: their number, or 0 for values.  notable: see `Targets`."""
        self._classes = classes
        self._notable = notable
        self._steps: dict[int, float] = {}  # in ascending order, with their number since 1970
        self._sums = np.zeros(classes or 2)  # of the newest step: rows by class, or sum and rows
        self._runs: dict[int, Run] = {}
        self._distance_s = 0.0  # of two rows, usually
        self._first_s = self.newest_s = -math.inf

    def add(self, times: Float64Array, codes: Float64Array) -> None:
        """Add rows f64[n] with ascending Unix times."""
        known = np.isfinite(codes)
        times = times[known]
        codes = codes[known]
        if not len(codes):
            return
        if times[0] < self.newest_s - STEP_S:  # the clock was wrong and has been set back
            self._steps, self._runs, self._first_s = {}, {}, -math.inf
            self.newest_s = -math.inf
        if self._first_s == -math.inf:
            self._first_s = float(times[0])
        else:
            usual_s = self._distance_s
            distance_s = float(times[0]) - self.newest_s
            # One pause is not usual.
            changed_s = min((usual_s + distance_s) / 2, 1.25 * usual_s)
            self._distance_s = changed_s if usual_s else distance_s
        if len(times) > 2:
            self._distance_s = float(np.median(np.diff(times)))
        self.newest_s = max(self.newest_s, float(times[-1]))
        if self._classes:
            for start, end in _stretches(codes):
                self._extend_runs(int(codes[start]), float(times[start]), end - start)
        steps = np.floor(times / STEP_S)
        for start, end in _stretches(steps):
            if steps[start] > steps[-1] - DAY_STEPS:
                self._add_to_step(int(steps[start]), codes[start:end])

    def _add_to_step(self, step: int, codes: Float64Array) -> None:
        if step not in self._steps:
            self._sums[:] = 0
        if self._classes:
            self._sums += np.bincount(codes.astype(np.int64), minlength=self._classes)
            self._steps[step] = float(self._sums.argmax())
            if self._notable is not None and self._sums[self._notable]:
                self._steps[step] = float(self._notable)
        else:
            self._sums += codes.sum(), len(codes)
            self._steps[step] = float(self._sums[0] / self._sums[1])
        while len(self._steps) > DAY_STEPS:
            del self._steps[next(iter(self._steps))]

    def _extend_runs(self, code: int, since_s: float, rows: int) -> None:
        for other in [each for each in self._runs if each != code]:
            self._runs[other].points -= ODD_COSTS * rows
            if self._runs[other].points < 0:
                del self._runs[other]
        run = self._runs.setdefault(code, Run(since_s, 0))
        run.points = min(POINTS_MAX, run.points + rows)

    def is_settled(self, code: float) -> bool:
        """Whether several rows in succession had this class."""
        run = self._find_run(code)
        return run is not None and run.points >= SETTLED

    def since_s(self, code: float) -> float | None:
        """Unix time of the first row in the present run of a class."""
        run = self._find_run(code)
        return None if run is None else run.since_s

    def _find_run(self, code: float) -> Run | None:
        return self._runs.get(int(code)) if math.isfinite(code) else None

    def day(self, now_s: float, newest: float) -> tuple[float, ...]:
        """The code of each step of the last day, or NaN for steps without rows.

        If rows are usually further apart than steps, each row also counts for the steps after it.
        The day ends now, or with the newest row if that is older than a day. The newest step has
        the class `newest`, so that a change is visible at once.
        """
        if not self._steps:
            return ()
        last = max(self._steps)
        end = math.floor(now_s / STEP_S)
        end = last if end - last >= DAY_STEPS else max(end, last)
        steps = self._steps | ({last: newest} if self._classes else {})
        codes = []
        code = math.nan
        since = 0
        for step in range(end - DAY_STEPS + 1, end + 1):
            if step in steps:
                code = steps[step]
                since = step
            elif (step - since) * STEP_S > HELD * self._distance_s:
                code = math.nan
            codes.append(code)
        return tuple(codes)

    def continue_from(self, former: History) -> None:
        """Adopt what is known about the time before the first row."""
        has_rows = math.isfinite(self._first_s)
        first = math.floor(self._first_s / STEP_S) if has_rows else math.inf
        earlier = {step: code for step, code in former._steps.items() if step < first}
        self._steps = dict(list((earlier | self._steps).items())[-DAY_STEPS:])
        if former.newest_s < self._first_s:
            return
        for code, run in self._runs.items():
            known = former._runs.get(code)
            if known is not None and run.since_s <= self._first_s:
                run.since_s = min(run.since_s, known.since_s)

    def encode(self) -> tuple[Any, ...]:
        """Plain values for `restore`."""
        runs = [(code, run.since_s, run.points) for code, run in self._runs.items()]
        return self._first_s, self.newest_s, self._distance_s, list(self._steps.items()), runs

    def restore(self, stored: tuple[Any, ...]) -> None:
        """Continue with what `encode` returned. Raises ValueError or TypeError for other values."""
        first_s, newest_s, distance_s, steps, runs = stored
        self._steps = {int(step): float(code) for step, code in steps}
        self._runs = {int(code): Run(float(since), int(points)) for code, since, points in runs}
        self._first_s, self.newest_s = float(first_s), float(newest_s)
        self._distance_s = float(distance_s)


def _stretches(values: Float64Array) -> Iterable[tuple[int, int]]:
    """(start, end) of each stretch of equal values."""
    changes = np.flatnonzero(np.diff(values)) + 1
    return pairwise((0, *changes.tolist(), len(values)))
