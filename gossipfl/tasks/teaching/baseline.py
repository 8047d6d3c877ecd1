"""What is normal for one machine, and how far a window departs from it.

A value between the machine's usual modes, such as 1,100 W between a compressor's 900 W and a
heater's 2,000 W, counts more. A trait that drifts through the history counts less.
"""

import warnings
from collections.abc import Iterable
from functools import cached_property
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.data.cells.machines import sway_of
from gossipfl.data.streaming.curves import Curves
from gossipfl.tasks.teaching.states import SAMPLE_MAX, States
from gossipfl.tasks.teaching.stuck import Repeats
from gossipfl.tasks.teaching.usual import PARTS, usual_size
from gossipfl.tasks.teaching.windows import (
    BLOCKS,
    CELLS_MAX,
    LEVELS,
    RESIDUAL,
    ROUGHNESS,
    SPANS_S,
    STUCK,
    WIDTHS,
    Flags,
    Floats,
    describe,
)

Stretch = tuple[float, float]
"""The Unix times of a start and an end."""
COLUMNS_MAX: Final = 56
HISTORY_ROWS_MIN: Final = 200
HISTORY_ROWS_MAX: Final = 50_000
HISTORY_BLOCKS_MAX: Final = 12_000
# The normal history must be this number of windows long.
WINDOWS_MIN: Final = 10
# Departures are proportional up to KNEE usual deviations, and logarithmic beyond. So a pattern
# keeps its shape when the fault is weaker or stronger.
KNEE: Final = 3.0
DEPARTURE_MAX: Final = 12.0
# A history of less than a day has not seen all that is normal. Its limits are this much wider.
DOUBT: Final = 1.5
# Rows count as normal for recognising faults when they are this old; see `Baseline.settled`.
SETTLE_S: Final = 7 * 86_400
# A scale is fitted to a sample of about this number of windows at most.
FITTED_MAX: Final = 3000
# The quantiles that `Scale.marks` holds.
_MARKS: Final = np.linspace(0.01, 0.99, 33)


def overlaps(ends: Floats, span_s: float, stretches: Iterable[Stretch]) -> Flags:
    """Which windows of this length, with these ascending ends, overlap any of the stretches."""
    is_inside = np.zeros(len(ends), np.bool_)
    for since_s, until_s in stretches:
        first = ends.searchsorted(since_s)
        end = ends.searchsorted(until_s + span_s, "right")
        is_inside[first:end] = True
    return is_inside


def select(curves: Curves, names: tuple[str, ...]) -> Curves:
    """The rows with these columns, in this order. A missing one is NaN."""
    if curves.names == names:
        return curves
    values = np.full((len(curves.times), len(names)), np.nan, np.float32)
    for place, name in enumerate(names):
        if name in curves.names:
            values[:, place] = curves.values[:, curves.names.index(name)]
    return Curves(names=names, times=curves.times, values=values)


@frozen(eq=False)
class Scale:
    """Turns the traits of windows into departures: numbers without a unit, near 0 if normal.

    offsets: f64[columns, WIDTHS], added before the logarithm, so that a width can be 0.
    centre, unit: f64[columns, TRAITS]. NaN for a column without readings.
    marks, fine: quantiles of the normal traits, and their usual distance. A compressor draws
        60 W or 900 W, and a heater 2,000 W. Then 1,100 W is near the centre, but far from any mark.
    """

    offsets: Floats
    centre: Floats
    unit: Floats
    marks: Floats
    fine: Floats

    @classmethod
    def fit(cls, traits: Floats, sways: Floats) -> Scale:
        """Fit the scale to the traits of normal windows.  sways: f64[columns, 1], see `sway_of`."""
        step = 1 + len(traits) // FITTED_MAX
        traits = traits[::step].astype(np.float64)
        traits[..., WIDTHS] = traits[..., WIDTHS].clip(0)
        with warnings.catch_warnings(action="ignore", category=RuntimeWarning):  # empty columns
            # This gives a unit to a column that never changes.
            width_min = 1e-4 * np.abs(np.nanmedian(traits[..., :1], axis=0)) + 1e-9
            widths = usual_size(traits[..., WIDTHS]) + width_min
            offsets = widths / 10 + 2 * sways
            logged = _with_logarithms(traits, offsets)
            marks_by_part = [_quantiles(part, _MARKS) for part in np.array_split(logged, PARTS)]
            (marks,) = _quantiles(np.array(marks_by_part), np.array([0.5]))
            centre = marks[len(marks) // 2]
            unit = usual_size(logged - centre)
            drift = _drift(logged)
        # Each kind of trait has a smallest unit.
        level_unit_min = widths.max(axis=1, keepdims=True) / 20
        unit[:, :RESIDUAL] = np.hypot(unit[:, :RESIDUAL], level_unit_min)
        unit[:, RESIDUAL] = np.hypot(unit[:, RESIDUAL], 0.2)
        unit[:, WIDTHS] = np.hypot(unit[:, WIDTHS], 0.1)
        # For a bell curve, this is about its standard deviation.
        usual_gap = np.median(np.diff(marks, axis=0), axis=0)
        fine = np.fmax(len(marks) / 3 * usual_gap, unit / 10)
        # Weather looks like a drift, but stays within the sway. So all cameras get similar units.
        drift = np.where(sways > 0, 1, drift)
        unit[:, :RESIDUAL] = np.hypot(unit[:, :RESIDUAL], sways)
        fine[:, :RESIDUAL] = np.hypot(fine[:, :RESIDUAL], sways)
        return cls(offsets, centre, unit * drift, marks, fine * drift)

    def departures(self, traits: Floats) -> Floats:
        """The departures of windows, f32[n, columns * TRAITS].

        A missing reading does not depart, and a stuck one departs most.
        """
        departures = np.zeros(traits.shape, np.float32)
        count = max(1, CELLS_MAX // self.centre.size)
        for first in range(0, len(traits), count):
            part = slice(first, first + count)
            logged = _with_logarithms(traits[part], self.offsets)
            to_nearest_mark = np.full_like(logged, np.inf)
            for mark in self.marks:
                np.minimum(to_nearest_mark, np.abs(logged - mark), out=to_nearest_mark)
            deviations = (logged - self.centre) / self.unit
            beyond_marks = np.maximum(to_nearest_mark / self.fine - 1, 0)
            deviations += np.sign(deviations) * beyond_marks
            departures[part] = np.nan_to_num(KNEE * np.arcsinh(deviations / KNEE))
        is_stuck = traits[..., ROUGHNESS] == STUCK
        departures[is_stuck, ROUGHNESS] = -DEPARTURE_MAX
        departures.clip(-DEPARTURE_MAX, DEPARTURE_MAX, out=departures)
        return departures.reshape(len(departures), self.centre.size)


def _drift(traits: Floats) -> Floats:
    """The factor by which each trait's unit grows, because it drifts through these windows.

    Such a trait will go on drifting, so it counts less. The ratio is von Neumann's, inverted: 0.5
    for noise, and 21 for a straight line.
    """
    means = [np.nanmean(part, axis=0) for part in np.array_split(traits, 2 * PARTS)]
    squared_steps = np.nanmean(np.diff(means, axis=0) ** 2, axis=0)
    ratio = np.nanvar(means, axis=0) / (squared_steps + 1e-30)
    return np.asarray(np.fmax(1, ratio) ** 2)


def _quantiles(cells: Floats, shares: Floats) -> Floats:
    """The quantiles along the first axis, without NaN.

    Each is one of the cells, so none lies between two modes.
    """
    last = np.maximum(np.isfinite(cells).sum(axis=0) - 1, 0)
    places = np.round(np.multiply.outer(shares, last)).astype(int)
    return np.take_along_axis(np.sort(cells, axis=0), places, axis=0)


def _with_logarithms(traits: Floats, offsets: Floats) -> Floats:
    widths = np.log(traits[..., WIDTHS].clip(0) + offsets)
    return np.concatenate([traits[..., LEVELS], widths], axis=-1)


@frozen(eq=False)
class Gauge:
    """Measures the departures of a machine in windows of one length."""

    span_s: int
    step_s: float
    readings_min: Floats
    states: States
    repeats: Repeats
    scale: Scale

    @property
    def is_known(self) -> Flags:
        """For each departure, whether the machine has readings of its column."""
        return np.isfinite(self.scale.unit).ravel()

    @property
    def lead_s(self) -> float:
        """For how long before a window the rows matter, because they show a stuck reading."""
        return self.repeats.rows_max * self.step_s

    def read(self, curves: Curves, *, in_hindsight: bool = False) -> tuple[Floats, Floats]:
        """The ends of all windows, and their departures.

        curves: from `select`.  in_hindsight: as in `Repeats.stuck`.
        """
        is_stuck = self.repeats.stuck(curves.values, in_hindsight=in_hindsight)
        residuals = self.states.residuals(curves.values, is_stuck)
        ends, traits = describe(curves, residuals, is_stuck, self.span_s, self.readings_min)
        return ends, self.scale.departures(traits)


@frozen(eq=False)
class Normal:
    """The normal windows of one length.

    usual: f32[n, traits], their departures.  accepted: those of stretches labelled as normal.
    doubt: 1, or DOUBT.
    """

    gauge: Gauge
    usual: Floats
    accepted: Floats
    doubt: float
    block_rows: float


class Baseline:
    """The history of one machine. Making one costs little; `normal` does the work.

    without: stretches that are not normal: episodes and labelled faults. An end can be infinite.
    accepted: stretches labelled as normal. They count even where `without` has them.
    """

    def __init__(
        self, curves: Curves, without: Iterable[Stretch] = (), accepted: Iterable[Stretch] = ()
    ) -> None:
        kinds = curves.kinds or ("level",) * len(curves.names)
        # The mean of directions means nothing, and a logger's battery is no part of the machine.
        self.names = tuple(
            name
            for name, kind in zip(curves.names, kinds, strict=True)
            if kind not in ("angle", "diagnostic")
        )[:COLUMNS_MAX]
        self._sways = np.array([*map(sway_of, self.names)])
        self._curves = curves
        self._without = tuple(without)
        self._accepted = tuple(accepted)
        normal_times = curves.times[self._is_normal(curves.times, 0)]
        self._times = normal_times[-HISTORY_ROWS_MAX:]
        steps_s = np.diff(self._times)
        self._step_s = float(np.median(steps_s)) if len(steps_s) else np.inf

    @property
    def spans_s(self) -> list[int]:
        """The lengths of windows for which there are enough rows, the shortest first."""
        if len(self._times) < HISTORY_ROWS_MIN or not self.names:
            return []
        shortest_s = 0.9 * BLOCKS * self._step_s  # about one row in each block
        longest_s = len(self._times) * self._step_s / WINDOWS_MIN
        return [span_s for span_s in SPANS_S if shortest_s <= span_s <= longest_s]

    @property
    def doubt(self) -> float:
        """DOUBT for a history of less than a day, and otherwise 1.

        The sways of a camera already allow for what it has not seen.
        """
        is_short = len(self._times) < 86_400 / self._step_s
        return DOUBT if is_short and not self._sways.all() else 1.0

    def without(self, *stretches: Stretch) -> Baseline:
        """The same history without these stretches, unless too little of it would be left."""
        if not overlaps(self._times, 0, stretches).any():
            return self
        rest = Baseline(self._curves, (*self._without, *stretches), self._accepted)
        keeps_half = 2 * len(rest._times) >= len(self._times)
        return rest if rest.spans_s and keeps_half else self

    def settled(self) -> Baseline:
        """The same history without its newest week, as far as a week remains.

        Otherwise a fault that grows over days would become normal before it shows.
        """
        week_rows = SETTLE_S / self._step_s
        if not 0 < week_rows < len(self._times) - 1:
            return self
        since_s = max(self._times[int(week_rows)], self._curves.times[-1] - SETTLE_S)
        return Baseline(self._curves, (*self._without, (since_s, np.inf)), self._accepted)

    def normal(self, span_s: int) -> Normal | None:
        """Measure the normal windows of a length from `spans_s`. None if too few are normal."""
        block_rows = span_s / BLOCKS / self._step_s
        times = self._times[-int(HISTORY_BLOCKS_MAX * block_rows) :]
        curves = self._between(times[0], times[-1])
        # A block needs half of the readings that its column usually has.
        read_shares = np.isfinite(curves.values).mean(axis=0)
        readings_min = np.maximum(1, block_rows / 2 * read_shares)
        is_stuck = self._repeats.stuck(curves.values)
        residuals = self._states.residuals(curves.values, is_stuck)
        ends, traits = describe(curves, residuals, is_stuck, span_s, readings_min)
        has_readings = np.isfinite(traits).any(axis=(1, 2))
        traits = traits[self._is_normal(ends, span_s) & has_readings]
        if len(traits) < 2 * WINDOWS_MIN:
            return None
        scale = Scale.fit(traits, self._sways[:, None])
        gauge = Gauge(span_s, self._step_s, readings_min, self._states, self._repeats, scale)
        usual = scale.departures(traits)
        # Accepted stretches are read apart, because they can be older than the rows above.
        accepted = [usual[:0]]
        for since_s, until_s in self._accepted:
            around = self._between(since_s - span_s, until_s + span_s)
            _, departures = gauge.read(around, in_hindsight=True)
            accepted.append(departures)
        return Normal(gauge, usual, np.concatenate(accepted), self.doubt, block_rows)

    @cached_property
    def _states(self) -> States:
        # The golden ratio spreads the sample evenly, and never in step with a machine's cycle.
        shares = np.arange(SAMPLE_MAX) * 0.6180339887 % 1
        places = np.unique((shares * len(self._times)).astype(int))
        times = self._times[places]
        # Only light links the zones of a picture. A change in one would show in all residuals,
        # with other signs on each camera.
        rows = np.where(self._sways > 0, np.nan, self._rows_at(times))
        return States.fit(rows, len(self._times) * self._step_s)

    @cached_property
    def _repeats(self) -> Repeats:
        return Repeats.fit(self._rows_at(self._times))

    def _rows_at(self, times: Floats) -> Floats:
        rows = np.searchsorted(self._curves.times, times)
        columns = [self._curves.names.index(name) for name in self.names]
        return self._curves.values[rows[:, None], columns]

    def _between(self, since_s: float, until_s: float) -> Curves:
        return select(self._curves.between(since_s, until_s), self.names)

    def _is_normal(self, ends: Floats, span_s: float) -> Flags:
        return ~overlaps(ends, span_s, self._without) | overlaps(ends, 0, self._accepted)
