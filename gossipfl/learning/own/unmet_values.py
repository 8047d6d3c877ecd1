"""Gives an own model the cluster's curve at the rehearsed rows, at the device's own level.

A ridge regression on the inputs, the hidden units and some hinges adds what is missing there, and
hardly changes the answers to the own rows.
"""

from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Exact, Floats
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.own.regression import ROWS_AT_ONCE, regress
from gossipfl.learning.trainer.model_rows import ModelRows

# If the shared model varies less on the own rows than by this share of its way to the drawn ones,
# these rows cannot judge it. A heating that has been off must still learn the winter.
TELLING_SHARE: Final = 0.1
PENALTY: Final = 1e-4
# A hinge begins two deviations beyond this number of extreme readings, so it discloses no row.
BORDER_ROWS: Final = 10
HINGES_MAX: Final = 8


def keep_values(own: Term, shared: Term, sample: ModelRows, drawn: ModelRows) -> Term:
    """The own model, moved at each drawn row as far as its value and the shared model both ask.

    A summary is only a line, and the shared model can have learnt the level of another device.
    """
    answers = own.outputs(sample.features)
    noise = np.square(answers - sample.targets).mean(0)
    expected = _calibrate(
        shared.outputs(drawn.features), shared.outputs(sample.features), answers, noise
    )
    present = own.outputs(drawn.features)
    lowest = np.minimum(expected, drawn.targets)
    highest = np.maximum(expected, drawn.targets)
    gaps = np.clip(present, lowest, highest) - present
    gap = np.square(gaps).mean()
    if not gap > noise.mean() > 0:
        return own
    return _close(gaps, gap / noise.mean(), own, shared, sample, drawn.features)


def _calibrate(at_drawn: Exact, at_own: Exact, answers: Exact, noise: Exact) -> Exact:
    """The shared model's values f64[m, k] for the drawn rows, with the device's level and size.

    at_own, answers: f64[n, k], its values and the own model's for the own rows.
    noise: f64[k], a variance. The size is 1 unless the shared model varies by more than that.
    """
    middle = at_own.mean(0)
    changes = at_drawn - middle
    prior = noise + np.square(TELLING_SHARE * changes).mean(0) + np.finfo(np.float32).tiny
    covariance = ((at_own - middle) * answers).mean(0)
    size = (covariance + prior) / (at_own.var(0) + prior)
    return np.asarray(answers.mean(0) + np.maximum(size, 0) * changes)


def _close(
    gaps: Exact, weight: float, own: Term, shared: Term, sample: ModelRows, drawn: Floats
) -> Term:
    """Add the gaps f64[n, outputs] at the drawn rows f32[n, inputs].

    weight: of all own rows, where all drawn ones have 1.
    """
    hinges = [_hinges(sample, drawn)] if len(sample.spec.layers) > 1 else []
    units = Term.sum([own, shared, *hinges])
    values = _functions(units, [sample.features, drawn])
    wanted = np.concatenate([np.zeros((len(sample), gaps.shape[1])), gaps])
    counts = [len(sample), len(drawn)]
    weights = np.repeat(np.divide([weight, 1], counts), counts)
    regression = regress(values, wanted, weights, np.zeros(len(values), np.bool_), [PENALTY])
    slopes, heads = np.hsplit(regression.coefficients[0].T, [drawn.shape[1]])
    of_own = own.heads[:, own.heads.any(0)]
    heads[:, : of_own.shape[1]] += of_own
    offsets = own.offsets + regression.offsets[0]
    return attrs.evolve(units, heads=heads, slopes=own.slopes + slopes, offsets=offsets)


def _functions(units: Term, parts: list[Floats]) -> Floats:
    """f32[n, inputs + units] for the rows of all parts. Copies would raise the peak memory."""
    count, inputs = units.weights.shape
    values = np.empty((sum(map(len, parts)), inputs + count), np.float32)
    np.concatenate(parts, out=values[:, :inputs])
    for first in range(0, len(values), ROWS_AT_ONCE):
        rows = values[first : first + ROWS_AT_ONCE]
        rows[:, inputs:] = units.hidden(rows[:, :inputs])
    return values


def _hinges(sample: ModelRows, drawn: Floats) -> Term:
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
