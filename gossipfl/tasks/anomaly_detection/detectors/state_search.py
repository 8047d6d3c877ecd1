"""Finds the states of a machine in its normal rows, and the limits in each.

The rows are split like a decision tree, at a switch or at a level of one reading, as long as two
normal distributions describe them much better than one.
"""

import math
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.tasks.anomaly_detection.columns import SWINGS_MIN, count_swings
from gossipfl.tasks.anomaly_detection.detectors.averages import (
    AMPLITUDES,
    KINDS,
    LONG,
    SPREADS,
    averaged,
    noise_of,
)
from gossipfl.tasks.anomaly_detection.detectors.detector import UNLIMITED
from gossipfl.tasks.anomaly_detection.detectors.scores import (
    BLOCKS,
    STEPS,
    quantiles,
    resolution,
    tail_threshold,
)
from gossipfl.tasks.anomaly_detection.detectors.states import (
    PATIENCE,
    PEAK_RATIO,
    State,
    States,
    lasting,
    streaks,
)

# The search finds at most FOUND_MAX states. STATES_MAX includes the rare ones.
FOUND_MAX: Final = 12
STATES_MAX: Final = 18
# Numbers in the correlations of all states. It limits model files and C headers.
NUMBERS_MAX: Final = 65_536
# Further columns are left to the other detectors.
COLUMNS_MAX: Final = 128
# Rows from which the states are found. More would hardly change them.
SEARCHED_MAX: Final = 20_000
# Rows of a state that only shows in the readings. Half as many are enough if a switch shows it.
ROWS_MIN: Final = 40
# Splits that are tried in each step, the most promising ones.
TRIED: Final = 4
# Nats that a split has to gain for each row. Halving a sine wave gains 0.14.
GAIN_MIN: Final = 0.5
# A state that only shows in the readings has to come back, or a fault would become a state: this
# number of times, or once if it has this share of the rows.
VISITS_MIN: Final = 9
FREQUENT_SHARE: Final = 0.1
# Correlations shrink by this share, so that no column follows exactly from others.
SHRINK: Final = 0.002
# The smallest deviation, as a share of the deviation in all states together, of the size of the
# readings (no sensor is more exact), and of their resolution.
FLOOR: Final = 0.01
SIZE_FLOOR: Final = 0.001
RESOLUTION_FLOOR: Final = 0.5
# Rows beyond this number of robust deviations count less for the distribution of a state.
OUTLYING: Final = 5.0
# Limits are this multiple of what normal rows reach, and at least this number of deviations.
MARGIN: Final = 2.0
LIMIT_MIN: Final = 2.5
# The same for a single row.
PEAK_MIN: Final = 10.0
# The smallest limits of the averages of `row_statistics`. They grow below SLOW_ROWS.
AVERAGES_MIN: Final = np.array([[1.2], [0.45], [0.12], [0.45], [0.28], [0.28]])
SLOW_ROWS: Final = 800
# A state with less than this share of the rows has not shown how its spread varies.
SPREAD_SHARE: Final = 0.2
# A column oscillates if its noise is below this share of its deviation. Otherwise its noise shows
# its amplitude, and is not misled by a shift.
SMOOTH: Final = 0.8
# Noise below this share of the readings can come from a logger that rounds to three digits.
ROUNDING: Final = 0.002
# With fewer rows than this, limits grow like the uncertainty of a mean.
ENOUGH_ROWS: Final = 400
# Readings that have shifted between tenths of a state's rows will shift again. Limits grow by this
# multiple of these shifts.
UNSURE: Final = 6.0
TENTHS: Final = 10
# A series drifts if the means of successive fortieths correlate more than this, and swing seldom.
DRIFT: Final = 0.65
# It does not if it crosses this share of its range at once, as between two runs of a machine.
JUMP: Final = 0.6
# Nor if it goes from one end of its range to the other this often, as a daily rhythm does in two
# and a half days. An end is this share of the range.
CROSSINGS_MIN: Final = 4
END: Final = 0.1
DRIFT_MARGIN: Final = 3.0
# The other columns explain a column if they leave less than this share of its deviation.
EXPLAINED: Final = 0.3
# A state has a fixed time if its rows cover at most this share of the range of a clock's sine or
# cosine. It may then be early or late by this share, which is over an hour of a day.
PUNCTUAL: Final = 0.35
LATE: Final = 0.15
# The range of a sine that has gone through its whole cycle, at least.
CYCLE: Final = 1.9
# The place of a switch, for a cut at the level of a reading.
NO_SWITCH: Final = -1


class _Cut(NamedTuple):
    """A possible split of some rows.

    switch: the place of the switch at which they are cut, or NO_SWITCH.
    level: the value at which they are cut.
    is_above: bool[n], the rows above that level.
    """

    switch: int
    level: float
    is_above: Mask


@attrs.frozen(eq=False)
class _Part:
    """The rows of one state.  rows: their places.  low, high, is_rare: see `State`."""

    rows: IndexArray
    low: Float64Array
    high: Float64Array
    is_rare: bool = False


def find_states(
    readings: Float32Array,
    columns: int,
    scored: int,
    spacing: float,
    rare: Sequence[IndexArray] = (),
) -> tuple[States, Mask]:
    """The states in normal rows f32[n, w], in the order of time, and which columns drift bool[c].

    columns: number of columns that are forecast. The others are switches.
    scored: number of columns before those of modes and clocks.
    spacing: number of rows for which each of these stands, if they are a sample.
    rare: the rows of states that are too rare for the search, see `rare.py`.
    """
    count = min(columns, COLUMNS_MAX)
    rows = _searched_rows(len(readings), rare)
    rare_flags = [np.isin(rows, rare_rows) for rare_rows in rare]
    is_usual = np.ones(len(rows), np.bool_)
    for is_rare in rare_flags:
        is_usual &= ~is_rare
    switches = readings[rows, columns:]
    sample = np.concatenate([readings[rows, :count], switches], axis=1)
    values = sample[:, :count].astype(np.float64)

    floor = np.array([_floor(column, is_usual) for column in values.T])
    filled = np.where(np.isnan(values), quantiles(values), values)
    parts = _split_all(filled, np.nan_to_num(switches), floor, rare_flags)
    parts = _at_their_times(parts, switches, scored - columns)
    noise = noise_of(sample[:, :count])
    states = [_state(values, noise, part, floor) for part in parts]

    # Each column has two distances: from its mean, and from what the other columns imply.
    distances = States(tuple(states)).place(sample).distances
    drifts_alone, drifts_unexplained = drifting(distances.reshape(len(rows), -1)).reshape(2, -1)
    del values, filled, noise, distances  # the limits need much memory
    states = _without_loose_relations(states, drifts_unexplained)
    drifts = drifts_alone | drifts_unexplained
    margins = MARGIN * np.where([drifts, drifts_unexplained], DRIFT_MARGIN, 1)
    margins *= max(1.0, ENOUGH_ROWS / len(rows)) ** 0.5
    limited = _with_limits(States(tuple(states)), sample, margins, spacing)
    return limited, np.append(drifts, np.zeros(columns - count, np.bool_))


def _searched_rows(count: int, rare: Sequence[IndexArray]) -> IndexArray:
    """A sample of this number of rows, with enough of each rare state, which it could miss."""
    rows = _stretches(count)
    for rare_rows in rare:
        step = math.ceil(len(rare_rows) / ENOUGH_ROWS)
        rows = np.union1d(rows, rare_rows[::step])
    return rows


def _without_loose_relations(states: list[State], drifts: Mask) -> list[State]:
    """Remove the correlations of columns that drift bool[c], and that no other column explains.

    Such a drift would spoil what the column implies for the others.
    """
    unexplained_share = np.mean([state.units[1] / state.units[0] for state in states], axis=0)
    is_loose = drifts & (unexplained_share > EXPLAINED)
    has_loose = is_loose[:, None] | is_loose
    is_related = ~has_loose | np.eye(len(drifts), dtype=np.bool_)
    return [attrs.evolve(state, correlation=state.correlation * is_related) for state in states]


def drifting(series: Float64Array) -> Mask:
    """Which series of deviations f64[n, k] move too slowly to show their range, as bool[k]."""
    clipped = np.clip(series, -OUTLYING, OUTLYING)
    blocks = np.array_split(clipped, min(BLOCKS, len(series)))
    means = np.array([block.mean(axis=0) for block in blocks])
    means -= means.mean(axis=0)
    lagged_products = (means[1:] * means[:-1]).sum(axis=0)
    is_correlated = lagged_products > DRIFT * np.square(means).sum(axis=0)
    largest_jump = np.abs(means[2:] - means[:-2]).max(axis=0)
    is_gradual = largest_jump < JUMP * np.ptp(means, axis=0)
    crosses_seldom = [_crossings(column) < CROSSINGS_MIN for column in means.T]
    swings_seldom = [count_swings(column) < SWINGS_MIN for column in means.T]
    return np.asarray(is_correlated & is_gradual & crosses_seldom & swings_seldom)


def _crossings(values: Float64Array) -> int:
    """How often values go from one end of their range to the other."""
    end_width = END * np.ptp(values)
    is_high = values >= values.max() - end_width
    is_low = values <= values.min() + end_width
    sides = is_high.astype(np.int64) - is_low
    return int(np.count_nonzero(np.diff(sides[sides != 0])))


def _stretches(count: int) -> IndexArray:
    """At most SEARCHED_MAX of this number of rows, in stretches from all parts."""
    length = 100
    if count <= SEARCHED_MAX:
        return np.arange(count)
    starts = np.linspace(0, count - length, SEARCHED_MAX // length).astype(np.int64)
    return (starts[:, None] + np.arange(length)).reshape(-1)


def _floor(column: Float64Array, is_usual: Mask) -> float:
    """The smallest deviation of a column. A machine that is off can always report exactly 0."""
    step = resolution(column)
    if not step:  # left to the limits
        return float(UNLIMITED**0.5)
    is_used = ~np.isnan(column)
    if resolution(column[is_usual]):  # rare states must not blunt the others
        is_used &= is_usual
    values = column[is_used]
    floors = (FLOOR * values.std(), SIZE_FLOOR * abs(values.mean()), RESOLUTION_FLOOR * step)
    return float(max(floors))


def _split_all(
    values: Float64Array, switches: Float32Array, floor: Float64Array, rare: list[Mask]
) -> list[_Part]:
    """Split the rows into parts: first the rare states, then always with the highest gain.

    rare: bool[n] for each rare state.
    """
    bounds = np.full(switches.shape[1], UNLIMITED)
    parts = [_Part(np.arange(len(values)), -bounds, bounds)]
    parts_max = min(STATES_MAX, NUMBERS_MAX // values.shape[1] ** 2)
    rare_max = min(parts_max // 2, STATES_MAX - FOUND_MAX)
    largest_first = sorted(rare, key=np.sum, reverse=True)
    for is_rare in largest_first[:rare_max]:
        place = int(np.argmax([is_rare[part.rows].sum() for part in parts]))
        parts[place : place + 1] = _set_apart(parts[place], is_rare, switches)

    rare_parts = len(parts) - 1
    parts_max = min(parts_max, FOUND_MAX + rare_parts)
    splits = [_best_split(values, switches, floor, part) for part in parts]
    while len(parts) < parts_max:
        place = int(np.argmax([gain for gain, _ in splits]))
        _, halves = splits[place]
        if not halves:
            break
        parts[place : place + 1] = halves
        splits[place : place + 1] = [_best_split(values, switches, floor, half) for half in halves]
    return parts


def _at_their_times(parts: list[_Part], switches: Float32Array, first: int) -> list[_Part]:
    """Allow parts that always come at the same time only at that time.

    first: place of the first switch that can be a clock.
    """
    spans = np.fmax.reduce(switches, axis=0) - np.fmin.reduce(switches, axis=0)
    is_clock = (np.arange(len(spans)) >= first) & (spans >= CYCLE)
    slack = LATE * spans
    timed = list(parts)
    for place in np.argsort([len(part.rows) for part in parts]):
        part = parts[place]
        visits = 1 + np.count_nonzero(np.diff(part.rows) > PATIENCE)
        # Another state has to remain for the other times.
        others = timed[:place] + timed[place + 1 :]
        is_covered = any(_covers(other, part) for other in others)
        if visits < VISITS_MIN or not is_covered:
            continue
        start = switches[part.rows].min(axis=0)
        end = switches[part.rows].max(axis=0)
        is_fixed = is_clock & (end - start <= PUNCTUAL * spans)
        timed[place] = attrs.evolve(
            part,
            low=np.where(is_fixed, np.maximum(part.low, start - slack), part.low),
            high=np.where(is_fixed, np.minimum(part.high, end + slack), part.high),
        )
    return timed


def _covers(outer: _Part, inner: _Part) -> bool:
    """Whether `outer` is allowed at all positions of the switches at which `inner` is."""
    return bool(((outer.low <= inner.low) & (outer.high >= inner.high)).all())


def _best_split(
    values: Float64Array, switches: Float32Array, floor: Float64Array, part: _Part
) -> tuple[float, list[_Part]]:
    """The gain in nats and both halves, or no halves if no split is worth it."""
    rows = values[part.rows]
    cuts = list(_cuts(rows, switches[part.rows]))
    # Without correlations the gain is quick to compute, so it selects the cuts to try.
    cuts.sort(key=lambda cut: -_gain(rows, floor, cut, related=False))
    best_gain = 0.0
    best_halves: list[_Part] = []
    for cut in cuts[:TRIED]:
        row_gain = _gain(rows, floor, cut, related=True)
        gain = row_gain * len(rows)
        if row_gain > GAIN_MIN and gain > best_gain:
            best_gain = gain
            best_halves = _halves(part, cut)
    return best_gain, best_halves


def _halves(part: _Part, cut: _Cut) -> list[_Part]:
    """The rows of a part below a cut, and those above it."""
    is_cut = np.arange(len(part.low)) == cut.switch
    high = np.where(is_cut, cut.level, part.high)
    low = np.where(is_cut, cut.level, part.low)
    lower = attrs.evolve(part, rows=part.rows[~cut.is_above], high=high)
    upper = attrs.evolve(part, rows=part.rows[cut.is_above], low=low)
    return [lower, upper]


def _set_apart(part: _Part, rare_flags: Mask, switches: Float32Array) -> list[_Part]:
    """Split the rows of a rare state bool[n] from a part: at its switch, if it has one."""
    is_rare = rare_flags[part.rows]
    if part.is_rare or is_rare.all():  # another column has shown it
        return [part]
    halves = _halves(part, _Cut(NO_SWITCH, 0, is_rare))
    no_readings = np.empty((len(is_rare), 0))
    for cut in _cuts(no_readings, switches[part.rows]):
        # The state can be on either side of the cut.
        misplaced = min((cut.is_above != is_rare).sum(), (cut.is_above == is_rare).sum())
        if misplaced < is_rare.sum() / 2:
            halves = _halves(part, cut)
    usual, rare = sorted(halves, key=lambda half: rare_flags[half.rows].mean())
    return [usual, attrs.evolve(rare, is_rare=True)]


def _cuts(values: Float64Array, switches: Float32Array) -> Iterator[_Cut]:
    """The best cut at each switch, and at each reading whose two levels come back."""
    for place, column in enumerate(switches.T):
        level = divide(column.astype(np.float64), ROWS_MIN // 2)
        if level is not None:
            yield _Cut(place, level, column > level)
    for column in values.T:
        level = divide(column.astype(np.float64), ROWS_MIN)
        if level is None:
            continue
        is_above = column > level
        visits = np.count_nonzero(np.diff(is_above)) / 2
        is_frequent = FREQUENT_SHARE <= is_above.mean() <= 1 - FREQUENT_SHARE
        visits_min = 1.5 if is_frequent else VISITS_MIN  # 1.5: it has come back once
        if visits >= visits_min:
            yield _Cut(NO_SWITCH, level, is_above)


def divide(column: Float64Array, least: int) -> float | None:
    """The level between the two groups that differ most (Otsu), of `least` rows or more."""
    ordered = np.sort(column)
    rows_below = np.arange(1, len(column))
    rows_above = len(column) - rows_below
    sums_below = np.cumsum(ordered - ordered.mean())[:-1]
    variance_between = np.square(sums_below) / (rows_below * rows_above)
    is_tie = np.diff(ordered) == 0
    is_small = np.minimum(rows_below, rows_above) < least
    variance_between[is_tie | is_small] = 0
    if not variance_between.any():
        return None
    place = int(variance_between.argmax())
    return float(ordered[place : place + 2].mean())


def _gain(values: Float64Array, floor: Float64Array, cut: _Cut, *, related: bool) -> float:
    """Nats for each row by which two normal distributions fit better than one.

    related: whether the distributions have correlations between the columns.
    """

    def cost(rows: Float64Array) -> float:
        if not related:
            variances = rows.var(axis=0) + floor**2
            return float(np.log(variances).sum()) / 2
        covariance = _covariance(rows, floor)
        shrunk = covariance + _shrink(rows) * np.diag(np.diag(covariance))
        _, log_determinant = np.linalg.slogdet(shrunk)
        return float(log_determinant) / 2

    share_above = cut.is_above.mean()
    shares = np.array([1 - share_above, share_above])
    costs = [cost(values[~cut.is_above]), cost(values[cut.is_above])]
    gain = cost(values) - float(shares @ costs)
    # A switch says which half a row is in. Otherwise, that costs the entropy of the shares.
    if cut.switch == NO_SWITCH:
        gain += float(shares @ np.log(shares))
    return gain


def _shrink(rows: Float64Array) -> float:
    """The share by which correlations shrink. With few rows, chance makes columns look related."""
    return min(1.0, SHRINK + float(rows.shape[1] / len(rows)) ** 2)


def _covariance(rows: Float64Array, floor: Float64Array) -> Float64Array:
    centred = rows - rows.mean(axis=0)
    covariance: Float64Array = centred.T @ centred / len(rows) + np.diag(floor**2)
    return covariance


def _state(readings: Float64Array, noise: Float64Array, part: _Part, floor: Float64Array) -> State:
    """The distribution of a part of the readings f64[n, c], without its limits."""
    values = readings[part.rows]
    middle = quantiles(values)
    offsets = _typical_offsets(values, middle, floor)
    covariance = _covariance(offsets, floor)
    deviation = np.sqrt(np.diag(covariance))
    shrink = _shrink(offsets)
    correlation = covariance / np.outer(deviation, deviation)
    # This quantile of the size of normally distributed noise is its deviation.
    noises = quantiles(noise[part.rows], 0.68), floor, ROUNDING * np.abs(middle)
    return State(
        low=part.low,
        high=part.high,
        mean=middle + offsets.mean(axis=0),
        deviation=deviation,
        correlation=(1 - shrink) * correlation + shrink * np.eye(len(middle)),
        limits=np.ones((2, len(middle))),
        peaks=np.ones(len(middle)),
        noise=np.max(noises, axis=0),
        averages=np.ones((KINDS, len(middle))),
        share=len(values) / len(readings),
        is_rare=part.is_rare,
    )


def _typical_offsets(
    values: Float64Array, middle: Float64Array, floor: Float64Array
) -> Float64Array:
    """The rows f64[n, c] minus `middle`, without outlying and incomplete ones if enough remain."""
    offsets: Float64Array = np.nan_to_num(values - middle)
    sizes = np.abs(offsets)
    # Nine tenths of a normal distribution are within 1.645 deviations.
    spread = np.maximum(np.quantile(sizes, 0.9, axis=0) / 1.645, floor)
    # Whole rows are left out, so that the relations between the columns remain.
    is_inlier = (sizes <= OUTLYING * spread).all(axis=1)
    is_complete = ~np.isnan(values).any(axis=1)
    choices = (is_inlier & is_complete, is_inlier)
    is_kept = next((flags for flags in choices if flags.mean() >= 0.25), np.ones_like(is_inlier))
    kept: Float64Array = offsets[is_kept]
    return kept


def _with_limits(
    states: States, readings: Float32Array, margins: Float64Array, spacing: float
) -> States:
    """Give each state limits that its normal rows hardly reach.  margins: f64[2, c].

    Of each pair of distances and limits, the first is for a column alone. The second is for what
    the other columns do not explain.
    """
    placed = states.place(readings)
    brief = zip(states.known, _brief(placed.states, len(states.known)), strict=True)
    states = States(tuple(attrs.evolve(state, is_brief=is_brief) for state, is_brief in brief))
    averages, main_states = states.statistics(placed, readings, np.ones(len(readings), np.bool_))
    averages = averaged(averages, main_states)
    lasting_distances = lasting(placed.distances, readings)
    steps = np.array([resolution(column) for column in readings.T[: states.columns]])
    # Of all states, because a row between two of them can be nearer to either.
    highest = np.abs(placed.distances[:, 1]).max(axis=0)
    peaks_min = np.maximum(MARGIN * highest, PEAK_MIN)
    limited = []
    for place, state in enumerate(states.known):
        is_own = placed.states == place
        distances = placed.distances[is_own]
        shifts = UNSURE * _shifts(distances)
        reached = np.maximum(_reached(lasting_distances[is_own]), LIMIT_MIN / MARGIN)
        limits = margins * reached + shifts
        peaks = np.maximum(peaks_min, PEAK_RATIO * limits[1])

        # Noise and switching come in bursts, so their highest averages count.
        own_averages = averages[main_states == place]
        averages_reached = own_averages.max(axis=0, initial=0)
        averages_reached[0] = _reached(own_averages[:, 0])
        average_limits = np.maximum(MARGIN * averages_reached, AVERAGES_MIN)
        # Rows of a sample are less alike than successive ones, so their mean is smaller.
        mean_limit = average_limits[0] * margins[1] / MARGIN * spacing**0.5 + shifts[1] / 2
        average_limits[0] = np.maximum(mean_limit, STEPS * steps / state.units[1])
        average_limits[AMPLITUDES.start] += shifts[0] / 2
        # A spread says nothing if it varies in normal rows, or if these are not successive.
        is_steady = averages_reached < AVERAGES_MIN
        is_resolved = (state.deviation > steps) & (steps > 0)
        has_rows = state.share >= SPREAD_SHARE and spacing <= 1
        is_known = is_steady & is_resolved & has_rows
        is_known[AMPLITUDES] &= _oscillates(state, distances[:, 0])
        average_limits[SPREADS] = np.where(is_known, average_limits, UNLIMITED**0.5)[SPREADS]
        average_limits *= max(1.0, SLOW_ROWS / len(readings)) ** 0.5
        limited.append(attrs.evolve(state, limits=limits, peaks=peaks, averages=average_limits))
    return States(tuple(limited))


def _oscillates(state: State, alone: Float64Array) -> Mask:
    """Which columns of a state's rows f64[n, c] swing smoothly within each average, as bool[c]."""
    swings = np.array([count_swings(column) if len(column) else 0 for column in alone.T])
    is_smooth = state.noise < SMOOTH * state.deviation
    is_fast = LONG * swings >= len(alone)
    return np.asarray(is_smooth & is_fast)


def _reached(scores: Float64Array) -> Float64Array:
    """What successive normal scores f64[n, ...] seldom exceed."""
    return np.apply_along_axis(tail_threshold, 0, scores) if len(scores) else scores.sum(axis=0)


def _shifts(distances: Float64Array) -> Float64Array:
    """The deviation f64[2, c] of the means of successive parts of these rows f64[n, 2, c]."""
    if len(distances) < TENTHS:
        return np.ones(distances.shape[1:])
    parts = np.array_split(np.clip(distances, -OUTLYING, OUTLYING), TENTHS)
    deviations: Float64Array = np.std([part.mean(axis=0) for part in parts], axis=0)
    return deviations


def _brief(places: IndexArray, count: int) -> Mask:
    """Which of `count` states the rows i64[n] never stay in for long, also all of them together."""
    is_brief = np.zeros(count, np.bool_)
    rarest_first = np.argsort(np.bincount(places, minlength=count))
    for place in rarest_first:
        is_brief[place] = True  # on trial, together with the brief ones so far
        longest_stay = streaks(is_brief[places]).max()
        is_brief[place] = longest_stay <= PATIENCE / 2
    return is_brief
