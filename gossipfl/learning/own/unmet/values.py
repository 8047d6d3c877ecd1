"""Gives an own model the cluster's curve at rehearsed rows and probes, at the device's level.

A ridge regression on the inputs, the hidden units and some hinges adds what is missing there, and
hardly changes the answers to the own rows.
"""

from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, squared_distances
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.own.regression import ROWS_AT_ONCE, regress
from gossipfl.learning.trainer.model_rows import ModelRows

# If the shared model varies less on the own rows than by this share of its way to the drawn ones,
# these rows cannot judge it. A heating that has been off must still learn the winter.
TELLING_SHARE: Final = 0.1
# The share grows by up to this much if the shared model follows the own rows. Its imprecision in
# calm conditions would otherwise look like a smaller machine.
TRUSTED_SHARE: Final = 0.3
# In deviations of the own values. Further from their level, an own answer is only a guess.
REACH: Final = 4.0
PENALTY: Final = 1e-4
# A window has about as many inputs as there are probes, and these show only its level.
WINDOW_PENALTY: Final = 1e-1
# A hinge begins two deviations beyond this number of extreme readings, so it discloses no row.
BORDER_ROWS: Final = 10
HINGES_MAX: Final = 8
# The teacher's curve applies fully if it misses the own answers and the drawn values by less than
# these shares of their joint deviation, and not at all from twice as much on. Machines that differ
# from each other cannot all confirm one curve.
ALIKE_SHARE: Final = 0.3
CONFIRMED_SHARE: Final = 0.08
# The share of the own rows that lie nearest to the drawn ones, and their least number.
NEAR_SHARE: Final = 0.25
NEAR_ROWS: Final = 5


def keep_values(
    own: Term,
    shared: Term,
    sample: ModelRows,
    drawn: ModelRows,
    probes: Float32Array,
    *,
    can_bend: bool,
    between: Float32Array | None = None,
    is_window: bool = False,
) -> Term:
    """The own model, moved at each row as far as two estimates both ask.

    One is the shared model at the device's level and size. The other is the value of a drawn row,
    or for probes f32[m, inputs] the shared model at the device's level alone. No summary confirms
    a probe, so it also has the tolerance by which that model misses the own answers.
    A device that is like the others gets their curve at the drawn rows, without a tolerance.
    can_bend: whether the result may have hidden units.
    between: f32[n, inputs] among the own rows, which the shared model cannot know by heart. Both
        models are then compared there, and drawn rows have the tolerance too. The answers stay
        there as well, because a few rows leave a regression room for waves between them.
    """
    features = np.concatenate([drawn.features, probes])
    if not len(features):
        return own
    noise = np.square(own.outputs(sample.features) - sample.targets).mean(0)
    compared = sample.features if between is None else between
    answers = own.outputs(compared)
    at_own = shared.outputs(compared)
    changes = shared.outputs(features) - at_own.mean(0)
    level = answers.mean(0)
    expected = level + changes * _find_size(changes, at_own, answers, noise)
    second = np.concatenate([drawn.targets, level + changes[len(drawn) :]])
    misses = answers - at_own * _find_size(at_own - at_own.mean(0), at_own, answers, noise)
    present = own.outputs(features)
    # A model that misses how the own values change will also miss how that goes on.
    missed = np.minimum(misses.var(0) / (answers.var(0) + noise + np.finfo(np.float32).tiny), 1)
    distances = np.abs(present - level)
    distances[: len(drawn)] = np.minimum(distances[: len(drawn)], REACH * sample.targets.std(0))
    tolerance = misses.std(0) + missed * distances
    if between is None:
        tolerance[: len(drawn)] = 0
    lowest = np.minimum(expected, second) - tolerance
    highest = np.maximum(expected, second) + tolerance
    gaps = np.clip(present, lowest, highest) - present
    if between is not None and drawn:
        curve, likeness = _curve_of_others(shared, drawn, between, answers)
        of_drawn = slice(len(drawn))
        gaps[of_drawn] += likeness * (curve - present[of_drawn] - gaps[of_drawn])
    gap = np.square(gaps).mean()
    if not gap > noise.mean() > 0:
        return own
    further = Term.sum([shared, _hinges(sample, features)]) if can_bend else shared
    kept = [sample.features] if between is None else [sample.features, between]
    penalty = WINDOW_PENALTY if is_window else PENALTY
    return _close(gaps, gap / noise.mean(), own, further, kept, features, penalty)


def _curve_of_others(
    shared: Term, drawn: ModelRows, between: Float32Array, answers: Float64Array
) -> tuple[Float64Array, Float64Array]:
    """The teacher's values f64[m, k] at the level of the drawn rows, and how far they apply.

    That share f64[k] is 1 if the drawn values confirm them, and nothing shows that the device
    differs. The teacher knows the range of a small device worst. So a difference of level counts
    only next to the drawn rows.
    answers: f64[n, k] of the own model for the rows f32[n, inputs] of `between`.
    """
    curve = shared.outputs(drawn.features)
    shift = (drawn.targets - curve).mean(0)
    curve += shift
    misses = answers - shared.outputs(between) - shift
    distances = squared_distances(between.astype(np.float64), drawn.features.astype(np.float64))
    near = np.argsort(distances.min(1))[: max(NEAR_ROWS, int(NEAR_SHARE * len(between)))]
    at_own = np.sqrt(np.square(misses[near].mean(0)) + misses.var(0)) / ALIKE_SHARE
    at_drawn = (drawn.targets - curve).std(0) / CONFIRMED_SHARE
    spread = np.sqrt(drawn.targets.var(0) + answers.var(0)) + np.finfo(np.float32).tiny
    return curve, np.clip(2 - np.maximum(at_own, at_drawn) / spread, 0, 1)


def _find_size(
    changes: Float64Array, at_own: Float64Array, answers: Float64Array, noise: Float64Array
) -> Float64Array:
    """The device's factor f64[k] for the changes f64[m, k] that the shared model expects.

    at_own, answers: f64[n, k], its values and the own model's for the own rows.
    noise: f64[k], a variance. The size is 1 unless the shared model varies by more than that.
    """
    tiny = np.finfo(np.float32).tiny
    covariance = ((at_own - at_own.mean(0)) * (answers - answers.mean(0))).mean(0)
    variances = at_own.var(0) * (answers.var(0) + noise) + tiny
    explained = np.square(np.maximum(covariance, 0)) / variances
    share = TELLING_SHARE + TRUSTED_SHARE * explained
    prior = noise + np.square(share * changes).mean(0) + tiny
    return np.asarray(np.maximum((covariance + prior) / (at_own.var(0) + prior), 0))


def _close(
    gaps: Float64Array,
    weight: float,
    own: Term,
    further: Term,
    kept: list[Float32Array],
    drawn: Float32Array,
    penalty: float,
) -> Term:
    """Add the gaps f64[n, outputs] at the drawn rows f32[n, inputs], and nothing at the kept ones.

    weight: of all kept rows, where all drawn ones have 1.  further: has more units to use.
    """
    units = Term.sum([own, further])
    values = _functions(units, [*kept, drawn])
    counts = [len(values) - len(drawn), len(drawn)]
    wanted = np.concatenate([np.zeros((counts[0], gaps.shape[1])), gaps])
    weights = np.repeat(np.divide([weight, 1], counts), counts)
    regression = regress(values, wanted, weights, np.zeros(len(values), np.bool_), [penalty])
    slopes, heads = np.hsplit(regression.coefficients[0].T, [drawn.shape[1]])
    of_own = own.heads[:, own.heads.any(0)]
    heads[:, : of_own.shape[1]] += of_own
    offsets = own.offsets + regression.offsets[0]
    return attrs.evolve(units, heads=heads, slopes=own.slopes + slopes, offsets=offsets)


def _functions(units: Term, parts: list[Float32Array]) -> Float32Array:
    """f32[n, inputs + units] for the rows of all parts. Copies would raise the peak memory."""
    count, inputs = units.weights.shape
    values = np.empty((sum(map(len, parts)), inputs + count), np.float32)
    np.concatenate(parts, out=values[:, :inputs])
    for first in range(0, len(values), ROWS_AT_ONCE):
        rows = values[first : first + ROWS_AT_ONCE]
        rows[:, inputs:] = units.hidden(rows[:, :inputs])
    return values


def _hinges(sample: ModelRows, drawn: Float32Array) -> Term:
    """Units that are 0 within the device's range, for the inputs in which drawn rows leave it."""
    inputs = drawn.shape[1]
    ordered = np.sort(sample.features, axis=0)
    extremes = np.hstack([ordered[-BORDER_ROWS:], -ordered[:BORDER_ROWS]])
    borders = extremes.mean(0) + 2 * extremes.std(0)
    excess = np.maximum(np.hstack([drawn, -drawn]) - borders, 0).mean(0)
    chosen = np.argsort(excess)[-HINGES_MAX:]
    weights = np.zeros((len(chosen), inputs), np.float32)
    weights[np.arange(len(chosen)), chosen % inputs] = np.where(chosen < inputs, 1, -1)
    outputs = sample.spec.outputs
    return Term(
        weights=weights,
        biases=-borders[chosen],
        heads=np.ones((outputs, len(chosen))),
        slopes=np.zeros((outputs, inputs)),
        offsets=np.zeros(outputs),
    )
