"""Scores readings by what is normal in the state that the machine is in.

In each state, the readings are taken as normally distributed. A reading can be far from its mean
(it is off *alone*), or far from what the other readings of its row imply (it is off *among* them).
The second is the reconstruction-based contribution of Alcala and Qin, Automatica 45(7), 2009.

A row belongs to the most likely state that its switches allow. Each reading is then compared with
its mean, and with what the other readings imply for it. A missing reading is marginalised out. The
last five rows are averaged with a winsorised mean, which ignores an inrush current. A single row
counts if it is twice as far from what the others imply as any normal row, and at least ten
deviations. States through which the machine only passes explain at most 20 successive rows.
"""

from collections.abc import Iterable, Iterator
from functools import cached_property
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.tasks.anomaly_detection.detectors.averages import (
    CELLS_MAX,
    KINDS,
    NOISE_MAX,
    averaged,
    noise_of,
    row_statistics,
)
from gossipfl.tasks.anomaly_detection.detectors.detector import (
    ACCEPTED_SCORE,
    SPOILS,
    UNLIMITED,
    Observed,
    Scores,
    vector,
)
from gossipfl.tasks.anomaly_detection.detectors.scores import SPAN
from gossipfl.tasks.anomaly_detection.readings import lasts

# Deviations at which distances end, so that their squares stay within float32.
DISTANCE_MAX: Final = 1e6
# In the mean of the last rows, each counts as at most this number of deviations from their median.
TRIM: Final = 4.0
# This mean counts as at most this number of deviations more than the newest row.
LAG: Final = 3.0
# A single row needs at least this multiple of the deviation that several rows need.
PEAK_RATIO: Final = 1.5
# Rows for which a machine may be in brief states. Later, they no longer explain its readings.
PATIENCE: Final = 20
# A brief state with less than this share of the rows is only a passage between others.
PASSAGE_SHARE: Final = 0.1
# Columns with this share of the largest deviation are suspects, too. If two columns that belong
# together disagree, one row cannot tell which is wrong.
ALIKE: Final = 0.75
# An accepted event can recur in a state if its other columns are within this multiple of that
# state's limits. They vary, as a temperature does with the day.
REACH: Final = 3.0


@attrs.frozen(kw_only=True, eq=False, slots=False)
class State:
    """One way in which a machine normally works.

    low, high: f32[w - c]. Switches and modes are above the first and up to the second.
    mean, deviation: f32[c].  correlation: f32[c, c].
    limits: f32[2, c], deviations from which a reading is anomalous, alone and among the others.
    peaks: f32[c], deviations among the others from which a single row is anomalous.
    noise: f32[c], the usual size of `noise_of`.
    averages: f32[KINDS, c], the results of `averaged` from which a reading is anomalous.
    share: of the normal rows.
    is_brief: whether a machine only passes through it, as when it starts.
    is_rare: whether it is too rare, and too far from the others, for a model to forecast.
    """

    low: Float32Array = attrs.field(converter=vector)
    high: Float32Array = attrs.field(converter=vector)
    mean: Float32Array = attrs.field(converter=vector)
    deviation: Float32Array = attrs.field(converter=vector)
    correlation: Float32Array = attrs.field(converter=vector)
    limits: Float32Array = attrs.field(converter=vector)
    peaks: Float32Array = attrs.field(converter=vector)
    noise: Float32Array = attrs.field(converter=vector)
    averages: Float32Array = attrs.field(converter=vector)
    share: float = attrs.field(converter=float)
    is_brief: bool = attrs.field(default=False, converter=bool)
    is_rare: bool = attrs.field(default=False, converter=bool)

    def __attrs_post_init__(self) -> None:
        count = self.mean.size
        vectors = self.mean, self.deviation, self.peaks, self.noise
        shapes = *vectors, self.limits, self.averages, self.correlation, self.low, self.high
        wanted = (
            [(count,)] * 4 + [(2, count), (KINDS, count), (count, count)] + [(self.low.size,)] * 2
        )
        if [each.shape for each in shapes] != wanted:
            raise ValueError("the parts of a state do not fit together")
        sizes = self.deviation, self.limits, self.peaks, self.noise, self.averages
        if not (all((each > 0).all() for each in sizes) and 0 <= self.share <= 1):
            raise ValueError("deviations and limits are above 0")
        np.linalg.cholesky(self.correlation.astype(np.float64))  # LinAlgError is a ValueError

    @cached_property
    def precision(self) -> Float64Array:
        """f64[c, c], the inverse of the correlation."""
        return np.linalg.inv(self.correlation.astype(np.float64))

    @cached_property
    def cost(self) -> float:
        """Added to squared distances, so that a wide, rare state does not attract all rows."""
        size = 2 * np.log(self.deviation).sum() - np.linalg.slogdet(self.precision)[1]
        return float(size - 2 * np.log(max(self.share, 1e-6)))

    @property
    def is_passage(self) -> bool:
        """Whether it is brief and rare, unlike the short runs of a compressor."""
        return self.is_brief and self.share < PASSAGE_SHARE

    @property
    def units(self) -> Float64Array:
        """f64[2, c]: one deviation alone and among the others, in the unit of each column."""
        return np.stack([self.deviation, self.deviation / np.sqrt(np.diag(self.precision))])

    def allows(self, readings: Float32Array) -> Mask:
        """bool[n]: whether the switches of rows f32[n, w] fit. Missing ones do."""
        switches = readings[:, readings.shape[1] - len(self.low) :]
        return np.asarray(~((switches <= self.low) | (switches > self.high)).any(axis=1))

    def distances(self, readings: Float32Array) -> tuple[Float64Array, Float64Array]:
        """f64[n, 2, c]: signed deviations alone and among the others, and 0 for missing readings.
        f64[n]: the squared Mahalanobis distance of each row.
        """
        alone, among, pulls = standardised(
            readings, self.mean, self.deviation, self.correlation, self.precision
        )
        return np.stack([alone, among], axis=1), np.einsum("ij,ij->i", alone, pulls)

    def scaled(self, factors: Float64Array) -> State:
        """With limits that are higher by these factors f64[c]."""
        limits, peaks, averages = (
            np.minimum(each * factors, UNLIMITED)
            for each in (self.limits, self.peaks, self.averages)
        )
        return attrs.evolve(self, limits=limits, peaks=peaks, averages=averages)


def standardised(
    readings: Float32Array,
    mean: Float32Array,
    deviation: Float32Array,
    correlation: Float32Array,
    precision: Float64Array,
) -> tuple[Float64Array, Float64Array, Float64Array]:
    """Each f64[n, c], with 0 for missing readings: the deviations of rows f32[n, w] alone and among
    the others, and the former multiplied by the precision.
    """
    alone = (readings[:, : len(mean)].astype(np.float64) - mean) / deviation
    missing = np.isnan(alone)
    alone[missing] = 0
    alone.clip(-DISTANCE_MAX, DISTANCE_MAX, out=alone)
    pulls = alone @ precision
    among = pulls / np.sqrt(np.diag(precision))
    for own, known in _gaps(missing):
        # The readings that are there are scored as if the others had no sensors.
        inverse = np.linalg.inv(correlation[np.ix_(known, known)].astype(np.float64))
        cells = np.ix_(own, known)
        pulls[own] = among[own] = 0
        pulls[cells] = alone[cells] @ inverse
        among[cells] = pulls[cells] / np.sqrt(np.diag(inverse))
    return alone, among, pulls


def _gaps(missing: Mask) -> Iterator[tuple[IndexArray, IndexArray]]:
    """The rows that lack the same readings, and the columns that they have.  missing: bool[n, c]"""
    if not missing.any():
        return
    rows = np.flatnonzero(missing.any(axis=1))
    patterns, groups = np.unique(missing[rows], axis=0, return_inverse=True)
    for number, pattern in enumerate(patterns):
        yield rows[groups.reshape(-1) == number], np.flatnonzero(~pattern)


@attrs.frozen(eq=False)
class Placed:
    """states: i64[n], the state of each row.  distances: f64[n, 2, c], see `State.distances`.

    excused: bool[n], see `Observed`.
    """

    states: IndexArray
    distances: Float64Array
    excused: Mask


@attrs.frozen(eq=False)
class States:
    """The states of a machine. Those that only show in the readings allow the same switches.

    accepted: (column, 1 or -1) for each column that the owner allows to be higher or lower.
    """

    known: tuple[State, ...]
    accepted: tuple[tuple[int, int], ...] = ()

    def __attrs_post_init__(self) -> None:
        if len({(each.mean.shape, each.low.shape) for each in self.known}) != 1:
            raise ValueError("states have the same columns")
        if not all(0 <= place < self.columns and abs(sign) == 1 for place, sign in self.accepted):
            raise ValueError("accepted columns are those of the states")

    @property
    def directions(self) -> Mask:
        """bool[2, c]: `accepted` for lower and for higher readings."""
        places = range(self.columns)
        return np.array([[(place, sign) in self.accepted for place in places] for sign in (-1, 1)])

    @property
    def columns(self) -> int:
        """Number of columns that are scored."""
        return len(self.known[0].mean)

    def scaled(self, factors: Float64Array) -> States:
        """With limits that are higher by these factors f64[k]."""
        known = tuple(each.scaled(factors[: self.columns]) for each in self.known)
        return States(known, self.accepted)

    def place(self, readings: Float32Array) -> Placed:
        """Put each row f32[n, w] into the most likely state that its switches allow.

        If a row is off as the owner has accepted, its other columns are scored on their own.
        """
        places, found = self._nearest(readings)
        if not self.accepted:
            return Placed(places, found, np.zeros(len(places), np.bool_))
        lower, higher = self.directions
        is_accepted = lower | higher
        own, others, whole = self._without(readings, is_accepted)
        signed = _further(whole, whole)
        least = np.maximum(ALIKE * np.abs(signed).max(axis=1, keepdims=True), SPOILS)
        excused = np.asarray(
            (np.where(signed > 0, higher, lower) & (abs(signed) > least)).any(axis=1)
        )
        places[excused] = own[excused]
        found[excused] = np.where(is_accepted, whole, others)[excused]
        return Placed(places, found, excused)

    def spoils(self, readings: Float32Array, window: int, placed: Placed | None = None) -> Mask:
        """bool[n]: whether a row f32[n, w], or the window before it, is in a rare state.

        placed: the result of `place`, if the caller has it.
        """
        is_rare = np.array([each.is_rare for each in self.known])
        if not is_rare.any():
            return np.zeros(len(readings), np.bool_)
        return lasts(is_rare[(placed or self.place(readings)).states], window)

    def _nearest(self, readings: Float32Array) -> tuple[IndexArray, Float64Array]:
        places, found = self._among(readings, range(len(self.known)))
        is_brief = np.array([each.is_brief for each in self.known])
        late = np.flatnonzero(streaks(is_brief[places]) > PATIENCE)
        if len(late):
            other, distances = self._among(readings[late], np.flatnonzero(~is_brief).tolist())
            places[late[other >= 0]] = other[other >= 0]
            found[late[other >= 0]] = distances[other >= 0]
        return np.maximum(places, 0), found

    def _among(
        self, readings: Float32Array, states: Iterable[int]
    ) -> tuple[IndexArray, Float64Array]:
        """The nearest of these states, or -1 if none is allowed, and the distances in it."""
        places = np.full(len(readings), -1)
        least = np.full(len(readings), np.inf)
        found = np.zeros((len(readings), 2, self.columns))
        for place in states:
            state = self.known[place]
            allowed = np.flatnonzero(state.allows(readings))
            for rows in np.array_split(allowed, 1 + len(allowed) * self.columns // CELLS_MAX):
                distances, squares = state.distances(readings[rows])
                squares += state.cost
                is_nearer = squares < least[rows]
                own = rows[is_nearer]
                places[own], least[own], found[own] = (
                    place,
                    squares[is_nearer],
                    distances[is_nearer],
                )
        return places, found

    def _without(
        self, readings: Float32Array, columns: Mask
    ) -> tuple[IndexArray, Float64Array, Float64Array]:
        """The nearest states without these columns, and the distances without and with them."""
        others = readings.copy()
        others[:, np.flatnonzero(columns)] = np.nan
        places, found = self._nearest(others)
        whole = np.zeros_like(found)
        for place in np.unique(places):
            whole[places == place] = self.known[place].distances(readings[places == place])[0]
        return places, found, whole

    def statistics(
        self, placed: Placed, readings: Float32Array, whole: Mask
    ) -> tuple[Float64Array, IndexArray]:
        """The `row_statistics` of successive rows f32[n, w], and the state for which each counts.

        That is the last one that is no passage, because noisy rows can resemble a start.
        whole: see `Observed`. Rows that are further apart than usual would look noisy.
        """
        own = readings[:, : self.columns]
        sizes = np.stack([each.noise for each in self.known])
        passes = np.array([each.is_passage for each in self.known])[placed.states]
        main = placed.states[np.maximum(np.arange(len(own)) - streaks(passes), 0)]
        distances = np.where(np.isnan(own)[:, None], np.nan, placed.distances)
        noise = np.where(whole[:, None], noise_of(own) / sizes[main], np.nan)
        return row_statistics(distances, noise, main), main

    def scores(self, rows: Observed, placed: Placed | None = None) -> Scores:
        placed = placed or self.place(rows.readings)
        apart = lasting(placed.distances, rows.readings)
        limits = np.stack([each.limits for each in self.known])
        among = np.abs(placed.distances[:, 1])
        sudden = among / np.stack([each.peaks for each in self.known])[placed.states]
        columns = np.maximum((apart / limits[placed.states]).max(axis=1), sudden)
        statistics, main = self.statistics(placed, rows.readings, rows.whole)
        averages = averaged(statistics, main)
        for place, state in enumerate(self.known):
            np.divide(averages, state.averages, out=averages, where=(main == place)[:, None, None])
        is_known = ~np.isnan(rows.readings[:, : self.columns])
        columns = np.maximum(columns, averages.max(axis=1) * is_known)
        found = Scores.of_columns(columns)
        # A faulty reading also moves what is implied for the others, but by fewer deviations.
        furthest = np.maximum(apart.max(axis=1), among * (sudden >= 1).any(axis=1, keepdims=True))
        worst = np.where(columns >= 1, furthest, -1)
        blamed = np.where(found.is_anomaly, worst.argmax(axis=1), found.column)
        suspects = found.is_anomaly[:, None] & (
            furthest >= ALIKE * worst.max(axis=1, keepdims=True)
        )
        # A faulty row can resemble a start, in which other columns are off.
        suspects[
            found.is_anomaly & np.array([each.is_brief for each in self.known])[placed.states]
        ] = True
        return attrs.evolve(found, column=blamed, suspects=suspects)

    def single(self, readings: Float32Array) -> Scores:
        """The scores of rows f32[n, w] that are not successive."""
        places, distances = self._among(readings, range(len(self.known)))
        peaks = np.stack([each.peaks for each in self.known])[places]
        among = np.abs(distances[:, 1])
        is_excused = np.where(distances[:, 1] > 0, *self.directions[::-1]) & (among > SPOILS)
        # An accepted deviation spoils what is implied for the other columns.
        among[is_excused.any(axis=1, keepdims=True) & ~is_excused] = 0
        return Scores.of_columns(among / peaks)

    def offsets(self, readings: Float32Array) -> Float64Array:
        """f64[n, c]: measured minus expected readings, alone or among the others."""
        placed = self.place(readings)
        offsets = placed.distances * np.stack([each.units for each in self.known])[placed.states]
        return _further(offsets, placed.distances)

    def including(self, rows: Observed, cause: int) -> States:
        """With wider limits for the columns that make the last of these rows anomalous.

        cause: the column that was blamed for them. It comes first, if it is off.
        """
        found = self
        widened = np.zeros(self.columns, np.bool_)
        for step in range(self.columns if len(rows) else 0):
            last = found.scores(rows).take(slice(-1, None))
            if last.score[0] <= ACCEPTED_SCORE * 1.01:
                break
            is_off = 0 <= cause < self.columns and last.columns[0, cause] >= ALIKE * ACCEPTED_SCORE
            column = cause if is_off and not step else int(last.column[0])
            found = found._widened(column, rows.readings)
            widened[column] = True
        if widened.sum() > 1:
            found = found._wherever_placed(widened, rows.readings)
        return found._with_averages(rows, cause) if len(rows) else found

    def _wherever_placed(self, columns: Mask, readings: Float32Array) -> States:
        """With limits for these columns that fit the rows in each state that they can be put in.

        If several columns are accepted, those that are left hardly show the state. Equal rows
        then get another one by chance, in which they are further off.
        """
        others = readings.copy()
        others[:, np.flatnonzero(self.directions.any(axis=0) | columns)] = np.nan
        known = list(self.known)
        for place, state in enumerate(known):
            fits = (np.abs(state.distances(others)[0]) < REACH * state.limits).all(axis=(1, 2))
            if len(own := readings[fits & state.allows(readings)]):
                most = columns * np.abs(state.distances(own)[0]).max(axis=0)
                # So far from a state, its relations are less exact than a few rows can show.
                most[1] = np.maximum(most[1], most[0] / 2)
                limits = np.maximum(state.limits, most / ACCEPTED_SCORE)
                peaks = np.maximum(state.peaks, columns * PEAK_RATIO * limits[1])
                # Averages of rows that are this far off reach their bounds.
                averages = np.maximum(state.averages, (most.max(axis=0) > SPOILS) * NOISE_MAX)
                known[place] = attrs.evolve(state, limits=limits, peaks=peaks, averages=averages)
        return States(tuple(known), self.accepted)

    def _with_averages(self, rows: Observed, cause: int) -> States:
        """With higher limits for the cause, and for columns that reach theirs in these rows."""
        statistics, main = self.statistics(self.place(rows.readings), rows.readings, rows.whole)
        means = np.nansum(statistics, axis=0) / np.maximum((~np.isnan(statistics)).sum(axis=0), 1)
        means[0] = np.abs(means[0])
        known = list(self.known)
        for place, state in enumerate(known):
            is_off = (means >= state.averages) & (place in main)
            is_off[:, np.arange(self.columns) == cause] = state.allows(rows.readings).any()
            # These few rows can be calmer than those that have raised the alarm.
            needed = np.maximum(means, state.averages) / ACCEPTED_SCORE
            known[place] = attrs.evolve(state, averages=np.where(is_off, needed, state.averages))
        return States(tuple(known), self.accepted)

    def _widened(self, column: int, readings: Float32Array) -> States:
        """By the same amount in each state that the switches of these rows allow."""
        left_out = self.directions.any(axis=0) | (np.arange(self.columns) == column)
        places, _, whole = self._without(readings, left_out)
        units = np.stack([each.units[:, column] for each in self.known])
        most = (np.abs(whole[:, :, column]) * units[places]).max(axis=0)
        known = []
        for state, unit in zip(self.known, units, strict=True):
            limits = state.limits.copy()
            peaks = state.peaks.copy()
            if state.allows(readings).any():
                limits[:, column] = np.maximum(limits[:, column], most / unit / ACCEPTED_SCORE)
                peaks[column] = max(peaks[column], PEAK_RATIO * limits[1, column])
            known.append(attrs.evolve(state, limits=limits, peaks=peaks))
        signed = _further(whole, whole)[:, column]
        signs = {(column, 1 if each > 0 else -1) for each in signed if abs(each) > SPOILS}
        return States(tuple(known), tuple(sorted({*self.accepted, *signs})))


def _further(values: Float64Array, distances: Float64Array) -> Float64Array:
    """f64[n, c]: of values f64[n, 2, c], those in which each reading is further off."""
    is_alone = np.abs(distances[:, 0]) >= np.abs(distances[:, 1])
    return np.where(is_alone, values[:, 0], values[:, 1])


def streaks(flags: Mask) -> IndexArray:
    """i64[n]: the number of successive rows that are set, up to each one."""
    places = np.arange(len(flags))
    found: IndexArray = places - np.maximum.accumulate(np.where(flags, -1, places))
    return found


def lasting(distances: Float64Array, readings: Float32Array) -> Float64Array:
    """The size of the winsorised mean of the last SPAN rows, with zeros before the first one.

    Unlike a plain mean, it hardly sees the two rows in which a machine starts or stops. It is
    never much above the newest row, so that an alarm ends with its fault. A missing reading counts
    as half of the newest one, because some sensors only report in every few rows.
    """
    if not distances.size:
        return distances
    # The windows are many copies.
    found = np.empty_like(distances)
    step = max(10 * SPAN, CELLS_MAX // SPAN // distances[0].size)
    for first in range(0, len(found), step):
        part = slice(max(0, first - SPAN), first + step)
        found[first : first + step] = _lasting(distances[part], readings[part])[
            first - part.start :
        ]
    return found


def _median(windows: Float64Array) -> Float64Array:
    """Along the first axis, of odd length. Sorting so many short runs would be slower."""
    highest = list(np.full_like(windows[: len(windows) // 2 + 1], -np.inf))
    for values in windows:
        for rank, kept in enumerate(highest):
            highest[rank] = np.maximum(kept, values)
            values = np.minimum(kept, values)
    return np.asarray(highest[-1])


def _lasting(distances: Float64Array, readings: Float32Array) -> Float64Array:
    known = np.where(np.isnan(readings[:, None, : distances.shape[2]]), np.nan, distances)
    padded = np.concatenate([np.zeros((SPAN - 1, *distances.shape[1:])), known])
    windows = np.stack([padded[first : first + len(known)] for first in range(SPAN)])
    np.copyto(windows, distances / 2, where=np.isnan(windows))
    middle = _median(windows)
    mean = np.clip(windows, middle - TRIM, middle + TRIM).mean(axis=0)
    found: Float64Array = np.nan_to_num(np.minimum(np.abs(mean), np.abs(known) + LAG))
    return found
