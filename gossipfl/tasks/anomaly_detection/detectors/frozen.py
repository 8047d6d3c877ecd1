"""Finds readings that stay the same for much longer than in normal operation."""

from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask, runs
from gossipfl.tasks.anomaly_detection.detectors.detector import UNLIMITED, Observed, Scores, vector

# A frozen reading lasts these multiples of the three longest normal runs, and at least ROWS_MIN
# rows. The longest ones count less, because they can be the start of a fault.
MULTIPLES: Final = (1.5, 2.0, 3.0)
# A reading is a rest if it repeats for this multiple of the runs of all others.
LONGER: Final = 4
ROWS_MIN: Final = 20
# A column with fewer changes is a setting, which can stay as it is for any time.
CHANGES_MIN: Final = 50
# Readings at which a column may rest: 0, both ends of its range, and one such as standby power.
RESTS: Final = 4
# It has done so for this number of normal rows. Otherwise, a counter that stops would rest at 0.
REST_MIN: Final = 10
# Another logger can round more coarsely, and then repeats for longer. So runs are also measured at
# this number of powers of ten, from this multiple of the resolution on. Finer steps are left out,
# because too many readings are that round by chance.
ROUNDINGS: Final = 4
COARSER: Final = 1000
# Relative error of a reading that is divided by a step in float32.
ROUND_ERROR: Final = 2.5e-7


@attrs.frozen(eq=False)
class Frozen:
    """For how many rows each column may repeat a reading.

    rows: f32[c, 1 + ROUNDINGS], number of repeats from which a reading is frozen: any reading,
        and the multiples of each step.
    steps: f32[c, ROUNDINGS], the powers of ten to which another logger could round.
    rests: f32[c, RESTS], readings that may repeat for any time.
    """

    rows: Float32Array = attrs.field(converter=vector)
    steps: Float32Array = attrs.field(converter=vector)
    rests: Float32Array = attrs.field(converter=vector)

    def __attrs_post_init__(self) -> None:
        widths = (self.rows, 1 + ROUNDINGS), (self.steps, ROUNDINGS), (self.rests, RESTS)
        if any(part.shape != (len(self.rows), width) for part, width in widths):
            raise ValueError("runs, steps and rests for each column")
        if not ((self.rows > 0).all() and (self.steps > 0).all()):
            raise ValueError("runs and steps are above 0")

    def scores(self, rows: Observed) -> Scores:
        columns = len(self.rows)
        readings = rows.readings[:, :columns, None]
        with np.errstate(over="ignore", invalid="ignore"):
            multiples = readings / self.steps
            errors = np.abs(multiples - np.rint(multiples))
            is_round = errors < ROUND_ERROR * np.abs(multiples)
        round_limits = (is_round * self.rows[:, 1:]).max(axis=2)
        limits = np.maximum(self.rows[:, 0], round_limits)
        is_rest = (readings == self.rests).any(axis=2)
        repeats = np.where(is_rest, 0, rows.repeats[:, :columns])
        return Scores.of_columns(repeats / limits)

    def may_rest(self, readings: Float32Array) -> Mask:
        """Whether each reading of a row f32[w] may repeat for any time, as bool[c]."""
        is_rest = (readings[: len(self.rows), None] == self.rests).any(axis=1)
        is_setting = self.rows[:, 0] >= UNLIMITED
        return np.asarray(is_rest | is_setting)

    def scaled(self, factors: Float64Array) -> Frozen:
        """Return a copy that allows runs longer by these factors f64[k]."""
        rows = self.rows * factors[: len(self.rows), None]
        return attrs.evolve(self, rows=np.minimum(rows, UNLIMITED))

    def including(self, rows: Observed) -> Frozen:
        """Return a copy that ignores the columns frozen in these rows: they can evidently rest."""
        is_frozen = np.asarray((self.scores(rows).columns >= 1).any(axis=0))
        return attrs.evolve(self, rows=np.where(is_frozen[:, None], UNLIMITED, self.rows))


class Repeats:
    """Counts how often readings repeat. Successive calls continue each other."""

    def __init__(self, columns: int) -> None:
        self._last = np.full(columns, np.nan, np.float32)
        self._counts = np.zeros(columns, np.int64)

    def count(self, readings: Float32Array) -> IndexArray:
        """`Observed.repeats` for readings f32[n, c]. Missing ones neither count nor end a run."""
        repeats = np.zeros(readings.shape, np.int64)
        for place, column in enumerate(readings.T):
            read_rows = np.flatnonzero(~np.isnan(column))
            if not len(read_rows):
                continue
            values = column[read_rows]
            previous = np.append(self._last[place], values[:-1])
            positions = np.arange(len(values))
            # The run that the last call ended with has begun before position 0.
            earlier_start = -1 - self._counts[place]
            starts = np.where(values != previous, positions, earlier_start)
            counts = positions - np.maximum.accumulate(starts)
            repeats[read_rows, place] = counts
            self._last[place] = values[-1]
            self._counts[place] = counts[-1]
        return repeats


def measure_frozen(readings: Float32Array, changing: Mask, spacing: float = 1.0) -> Frozen:
    """Measure how long normal readings f32[n, c] repeat.

    changing: bool[c], the columns that hold changes from row to row, where 0 is no rest.
    spacing: number of rows for which each of these stands, if they are a sample.
    """
    limits = []
    all_steps = []
    all_rests = []
    for column, is_changing in zip(readings.T, changing, strict=True):
        values = column[~np.isnan(column)]
        may_rest = len(values) > 0 and not is_changing
        rests = _rests(values) if may_rest else [UNLIMITED] * RESTS
        steps = _rounding_steps(values)
        moving = np.where(np.isin(values, rests), np.nan, values)
        rounded_limits = [too_long(np.rint(moving / step)) for step in steps]
        limits.append([too_long(moving), *rounded_limits])
        all_steps.append(steps)
        all_rests.append(rests)
    rows = np.clip(spacing * np.array(limits), ROWS_MIN, UNLIMITED)
    return Frozen(rows, all_steps, all_rests)


def _rounding_steps(values: Float32Array) -> Float64Array:
    """ROUNDINGS powers of ten, from COARSER times the resolution of these readings on."""
    gaps = np.diff(np.unique(values))
    # A constant column has no gaps. It gets steps that no reading reaches, and that fit a float32.
    resolution = float(gaps.min(initial=1 / COARSER * UNLIMITED**0.5))
    # In float32 a resolution such as 0.1 can be slightly too large. That must not add a power.
    power: float = np.ceil(np.log10(COARSER * resolution) - 0.01)
    power = max(power, -30)  # float32 holds the step
    steps: Float64Array = 10.0 ** (power + np.arange(ROUNDINGS))
    return steps


def repeated_readings(column: Float32Array) -> tuple[Float32Array, IndexArray]:
    """The reading and the length of each run. NaN ends one, and is none itself."""
    starts, lengths = runs(column)
    values = column[starts]
    is_run = ~np.isnan(values)
    return values[is_run], lengths[is_run]


def too_long(column: Float32Array) -> float:
    """The number of repeats from which a reading of this column is frozen."""
    _, lengths = repeated_readings(column)
    if len(lengths) < CHANGES_MIN:
        return UNLIMITED
    longest = np.sort(lengths)[::-1][: len(MULTIPLES)]
    return float((longest * MULTIPLES).max())


def _rests(column: Float32Array) -> list[float]:
    """The RESTS readings at which a normal column rests, with UNLIMITED for each that it lacks.

    They are 0, both ends of its range, and the other reading that repeats for longest.
    """
    values, lengths = repeated_readings(column)
    ends = [0.0, float(column.min()), float(column.max())]
    rests = []
    for end in ends:
        has_rested = (lengths[values == end] >= REST_MIN).any()
        rests.append(end if has_rested else UNLIMITED)
    inner_lengths = np.where(np.isin(values, ends), 0, lengths)
    stillest = values[inner_lengths.argmax()]
    longest_other = inner_lengths[values != stillest].max(initial=1)
    stands_out = inner_lengths.max() > max(LONGER * longest_other, ROWS_MIN)
    rests.append(float(stillest) if stands_out else UNLIMITED)
    return rests
