"""Describes a group of rows by a normal distribution, without disclosing any of them."""

import math
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Float64Array, solve_ridge
from gossipfl.data.transforms.coarse import FLOAT32_MAX, round_moments

# The least number of distinct rows in a summary.
ROWS_MIN: Final = 10
# The label of a summary of values.
NO_CLASS: Final = -1
# At each end of each column, this number of readings and this share more are clipped. Mean and
# deviation would otherwise disclose an outlier, above all in a constant column.
CLIPPED_ROWS: Final = 2
CLIPPED_SHARE: Final = 0.01
# Each row gets a secret weight from this range. The difference of two versions then consists of all
# rows, and not of those that were added or corrected.
WEIGHTS: Final = 0.25, 1.75
# Each factor needs ROWS_MIN further rows, so that the factors never span the rows.
FACTORS_MAX: Final = 4
# Limits the bytes of wide rows.
LOADINGS_MAX: Final = 256
# Of the search for a factor: its steps, and the variance below which only rounding errors are left.
POWER_STEPS: Final = 16
VARIANCE_MIN: Final = 1e-6
# The least share of an input's variance that a distance leaves unexplained. Loadings are rounded.
UNEXPLAINED_MIN: Final = 0.05
# Of the regression of the slopes, in rows.
PENALTY: Final = 2.0


@frozen(kw_only=True, eq=False)
class Summary:
    """A factor model of the inputs, in their own units, and a linear model of the values.

    label: the class of all its rows, or NO_CLASS.
    count: their number, rounded down to a power of two.
    mean, variance: f32[inputs]. The mean is NaN for an input that is newer than the summary.
    loadings: f32[factors, inputs], the correlation of each input with each factor.
    level: f32[values] at the mean.  slopes: f32[values, inputs], for a deviation of each input.
    """

    label: int
    count: int
    mean: Float32Array
    variance: Float32Array
    loadings: Float32Array
    level: Float32Array
    slopes: Float32Array

    @property
    def deviation(self) -> Float32Array:
        return np.sqrt(self.variance)

    def values_at(self, features: Float32Array) -> Float32Array:
        """f32[n, values] for f32[n, inputs]."""
        scores = _scores(features, self.mean, self.variance)
        values = self.level + scores @ self.slopes.T
        return np.asarray(np.clip(values, -FLOAT32_MAX, FLOAT32_MAX), np.float32)

    def squared_distances(self, features: Float32Array, blur: Float64Array) -> Float64Array:
        """The squared Mahalanobis distances f64[n] of the readings f32[n, inputs].

        blur: f64[inputs], a deviation that is added to each. Unknown and constant inputs count 0.
        """
        shares = np.maximum(1 - np.square(self.loadings).sum(0), UNEXPLAINED_MIN)
        rest = np.sqrt(shares * self.variance + np.square(blur))
        is_counted = (rest > 0) & ~np.isnan(self.mean)
        scores = (features - self.mean.astype(np.float64))[:, is_counted] / rest[is_counted]
        factors = (self.loadings * self.deviation)[:, is_counted] / rest[is_counted]
        # The identity of Woodbury needs only an equation for each factor.
        along = scores @ factors.T
        inverse = np.linalg.inv(np.eye(len(factors)) + factors @ factors.T)
        return np.asarray(np.square(scores).sum(1) - (along @ inverse * along).sum(1))


def summarise(
    features: Float32Array, values: Float32Array, label: int, count: int, rng: np.random.Generator
) -> Summary | None:
    """The summary of f32[n, inputs] and f32[n, values]. None for too few distinct rows.

    count: the number of rows of which these are a sample.  rng: has to be secret.
    """
    inputs = features.shape[1]
    rows = _distinct_rows(np.hstack([features, values]))
    if len(rows) < ROWS_MIN:
        return None
    rows = _clipped(rows)
    if len(_distinct_rows(rows)) < ROWS_MIN - 2 * CLIPPED_ROWS:  # only extremes have differed
        return None
    features, values = np.hsplit(rows, [inputs])
    weights = rng.uniform(*WEIGHTS, len(rows))
    weights /= weights.sum()
    exact_mean = weights @ features
    exact_variance = np.minimum(weights @ np.square(features - exact_mean), FLOAT32_MAX)
    mean, variance = round_moments(exact_mean.astype(np.float32), exact_variance.astype(np.float32))

    scores = _scores(features, mean, variance)
    centre = weights @ scores
    roots = np.sqrt(weights)[:, None]
    centred = (scores - centre) * roots
    level = weights @ values
    slopes = _slopes(centred, (values - level) * roots)
    return Summary(
        label=label,
        count=1 << (count.bit_length() - 1),
        mean=mean,
        variance=variance,
        loadings=_loadings(centred),
        level=(level - slopes @ centre).astype(np.float32),
        slopes=slopes.astype(np.float32),
    )


def distance(first: Summary, second: Summary) -> float:
    """The largest difference between the means of an input, in deviations of both together."""
    differences = np.abs(first.mean.astype(np.float64) - second.mean)
    spread = np.hypot(first.deviation, second.deviation, dtype=np.float64)
    return float(np.nan_to_num(differences / (spread + np.finfo(np.float32).tiny)).max())


def _distinct_rows(rows: Float32Array) -> Float32Array:
    """A row that a logger repeats would dominate its group."""
    places = {row.tobytes(): place for place, row in enumerate(rows)}
    return rows[list(places.values())]


def _clipped(rows: Float32Array) -> Float32Array:
    ordered = np.sort(rows, axis=0)
    clipped = CLIPPED_ROWS + int(CLIPPED_SHARE * len(rows))
    return np.asarray(np.clip(rows, ordered[clipped], ordered[-1 - clipped]))


def _scores(features: Float32Array, mean: Float32Array, variance: Float32Array) -> Float64Array:
    """f64[n, inputs]: distances from the mean in deviations. 0 for constant and unknown inputs."""
    distances = features - mean.astype(np.float64)
    scores = np.zeros(features.shape)
    np.divide(distances, np.sqrt(variance), out=scores, where=variance > 0)
    return scores


def _slopes(centred: Float64Array, values: Float64Array) -> Float64Array:
    """f64[values, inputs] by ridge regression."""
    rows, inputs = centred.shape
    penalty = PENALTY / rows
    if not values.size:
        return np.zeros((0, inputs))
    if rows < inputs:  # the dual form has fewer equations
        return solve_ridge(centred @ centred.T, values, penalty).T @ centred
    return solve_ridge(centred.T @ centred, centred.T @ values, penalty).T


def _loadings(centred: Float64Array) -> Float32Array:
    rows, inputs = centred.shape
    if not _count_factors(rows, inputs):
        return np.zeros((0, inputs), np.float32)
    lengths = np.linalg.norm(centred, axis=0)
    unit = centred / np.where(lengths > 0, lengths, 1)
    return find_loadings(unit.T @ unit, rows)


def _count_factors(rows: int, inputs: int) -> int:
    return min(FACTORS_MAX, rows // ROWS_MIN - 1, LOADINGS_MAX // inputs, inputs)


def find_loadings(correlations: Float64Array, rows: int) -> Float32Array:
    """f32[factors, inputs], the principal components of the correlations in this many rows."""
    inputs = len(correlations)
    factors = _count_factors(rows, inputs)
    rest = correlations.copy()
    loadings = np.zeros((factors, inputs), np.float32)
    for factor in range(factors):
        if rest.trace() < VARIANCE_MIN:
            break
        component = _first_component(rest)
        rest -= np.outer(component, component)
        loadings[factor] = component
    return loadings


def _first_component(covariances: Float64Array) -> Float64Array:
    """Its loadings f64[inputs], by power iteration. `eigh` would load 0.6 MB of code.

    Even before it has converged, it explains no more than the covariances contain.
    """
    image: Float64Array = covariances[np.square(covariances).sum(1).argmax()]
    for _ in range(POWER_STEPS):
        direction = image / math.sqrt(image @ image)
        image = covariances @ direction
    return image / math.sqrt(direction @ image)
