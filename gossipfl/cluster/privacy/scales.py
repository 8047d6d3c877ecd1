"""The mean and the deviation of columns whose ranges are unknown, by Gaussian mechanisms.

Histograms find the magnitude of a column, its spread and its place (Karwa and Vadhan 2017,
arXiv:1711.03908). Sums of clipped readings then refine these. A unit changes each mechanism by a
vector of length 1 at most. In doubt a scale comes out too wide, which loses no reading.
"""

import math
from typing import Final

import numpy as np

from gossipfl.cluster.privacy.noise import RandomBytes, blurred
from gossipfl.cluster.privacy.units import Units
from gossipfl.common.arrays import Float64Array, IndexArray

# Of each column. All have the same noise.
MECHANISMS: Final = 5
# The least ratio of the rows to that noise.
SIGNAL_MIN: Final = 9.0
# More rows still spend this share of their budget, and get finer scales.
SHARE_MIN: Final = 0.25
# Magnitudes are powers of BASE with these exponents. Spreads can be this many powers smaller.
BASE: Final = 8.0
EXPONENTS: Final = np.arange(-8, 14)
NARROWER_MAX: Final = 5
# A count stands out from this multiple of the noise. An unusual bin needs more for each power.
THRESHOLD: Final = 2.5
PER_POWER: Final = 0.3
# Units whose numbers differ by this power of two show the spread.
PAIRED: Final = 4
# Readings are clipped at this many of the deviations that are known so far.
REACH: Final = 2.0
# The deviation of a normal distribution, for a mean absolute deviation of 1.
NORMAL: Final = math.sqrt(math.pi / 2)


def cost_of_scales(rows: int, columns: int, budget: float) -> float:
    """What `noised_scales` needs of each row, as mu squared. Few rows need more than the budget."""
    return max(SHARE_MIN * budget, MECHANISMS * columns * (SIGNAL_MIN / rows) ** 2)


def noised_scales(
    readings: Float64Array, cost: float, random_bytes: RandomBytes, units: Units | None = None
) -> list[tuple[float, float]]:
    """The mean and the deviation of each column of f64[n, columns]. NaN is a missing reading.

    units: of successive numbers, such as days. Without them, each row is one.
    """
    sigma = math.sqrt(MECHANISMS * readings.shape[1] / cost)
    pairs = _pair_rows(len(readings)) if units is None else _pair_units(units)
    units = units or Units.rows(len(readings))
    return [_Column(column, units, pairs, sigma, random_bytes).scale() for column in readings.T]


def _pair_rows(count: int) -> IndexArray:
    """i64[2, pairs]. Neighbours in time are too much alike to show a spread."""
    order = np.random.default_rng(0).permutation(count)
    return order[: count - count % 2].reshape(2, -1)


def _pair_units(units: Units) -> IndexArray:
    """One row of each. Their numbers decide the pairs, so a blank unit changes only its own."""
    chosen = {}
    for places in units.members:
        number = int(units.of_rows[places[0]])
        chosen[number] = np.random.default_rng(abs(number)).choice(places)
    firsts = [number for number in chosen if not number & PAIRED and number + PAIRED in chosen]
    pairs = [(chosen[number], chosen[number + PAIRED]) for number in firsts]
    return np.array(pairs, np.int64).reshape(-1, 2).T


class _Column:
    """Only `_histogram` and `_refine` turn readings into results, each by one mechanism."""

    def __init__(
        self,
        readings: Float64Array,
        units: Units,
        pairs: IndexArray,
        sigma: float,
        random_bytes: RandomBytes,
    ) -> None:
        self._readings = readings
        self._units = units
        self._pairs = pairs
        self._sigma = sigma
        self._random_bytes = random_bytes
        self._left = MECHANISMS

    def scale(self) -> tuple[float, float]:
        bound = self._find_bound()
        mean = 0.0
        deviation = bound / REACH
        spread = self._find_spread(bound)
        if spread is not None and (place := self._find_place(bound, spread)) is not None:
            mean = place
            deviation = spread
        while self._left:
            mean, deviation = self._refine(mean, deviation)
        return mean, deviation * (1 + THRESHOLD * self._sigma / self._units.count)

    def _blur(self, sums: Float64Array) -> Float64Array:
        self._left -= 1
        return blurred(sums, self._sigma, self._random_bytes)

    def _histogram(
        self, numbers: Float64Array, weights: Float64Array, edges: Float64Array
    ) -> Float64Array:
        """The counts, in multiples of their noise."""
        is_present = np.isfinite(numbers)
        counts, _ = np.histogram(numbers[is_present], edges, weights=weights[is_present])
        return self._blur(counts.astype(np.float64)) / self._sigma

    def _find_bound(self) -> float:
        """A power above the usual magnitude. Zeros have none."""
        edges = np.power(BASE, EXPONENTS)
        counts = self._histogram(np.abs(self._readings), self._units.weights, edges)
        upper = EXPONENTS[1:]
        scores = counts - PER_POWER * np.abs(upper - 2)
        return float(BASE ** upper[_highest(scores)]) if scores.max() > THRESHOLD else BASE

    def _find_spread(self, bound: float) -> float | None:
        """A power above the usual difference of two rows, if it is clearly below the bound."""
        first, second = self._readings[self._pairs]
        differences = np.abs(first - second)
        powers = np.arange(-NARROWER_MAX - 1, 2)
        edges = bound * np.power(BASE, powers)
        counts = self._histogram(differences, np.ones(len(differences)), edges)
        scores = counts + PER_POWER * powers[1:]
        power = powers[1 + _highest(scores)]
        return float(bound * BASE**power) if power < 0 and scores.max() > THRESHOLD / 2 else None

    def _find_place(self, bound: float, spread: float) -> float | None:
        """The middle of the bin with most readings, if it has about half of them."""
        edges = np.arange(-bound - 2 * spread, bound + 6 * spread, 4 * spread)
        counts = self._histogram(self._readings, self._units.weights, edges)
        by_chance = math.sqrt(2 * math.log(len(counts))) + 1
        if counts.max() < max(by_chance, 0.4 * self._units.count / self._sigma):
            return None
        return float(edges[counts.argmax()] + 2 * spread)

    def _refine(self, mean: float, deviation: float) -> tuple[float, float]:
        reach = REACH * deviation
        is_present = np.isfinite(self._readings)
        scores = np.clip((self._readings[is_present] - mean) / reach, -1, 1)
        # Both terms are from -1 to 1. A missing reading adds 0 to each.
        terms = np.stack([scores, 2 * np.abs(scores) - 1])
        sums = terms @ self._units.weights[is_present] / math.sqrt(2)
        shift, excess = self._blur(sums) * math.sqrt(2) / self._units.count
        noise = self._sigma / self._units.count
        distance = max((excess + 1) / 2, 2 * noise)
        # The shift explains a part of the distance, unless clipping has hidden how large it is.
        explained = min(shift**2, 0.75 * distance**2) * max(0, 1 - distance**2)
        rest = math.sqrt(distance**2 - explained)
        return float(mean + reach * shift), float(reach * NORMAL * rest)


def _highest(scores: Float64Array) -> int:
    """The last bin that clearly has readings, or else the best one."""
    return int(np.flatnonzero(scores >= min(THRESHOLD + 1, scores.max()))[-1])
