"""Gives an own model the classes that a teacher is sure of, at rehearsed rows and probes.

A further head on the teacher's hidden units minimises a squared hinge loss: drawn rows gain a
lead for their class, and the own rows keep the lead of their answer.
"""

import math
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray, solve_ridge
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.own.unmet.probes import are_apart
from gossipfl.learning.own.unmet.rare import LOST_SHARE
from gossipfl.learning.report import probabilities
from gossipfl.learning.trainer.model_rows import ModelRows

# Where classes overlap, their frequencies on the device decide. So a drawn row counts only if
# the shared model is this sure of it, and if it lies apart from the own rows.
# Weight decay keeps a small cluster below 0.9 even where it is always right.
SURE: Final = 0.75
# In logits.
LEAD: Final = 1.0
# Of all own rows, where all drawn ones have 1.
OWN_WEIGHT: Final = 4.0
PENALTY: Final = 1e-3
PASSES: Final = 30


def distil_classes(own: Term, shared: Term, sample: ModelRows, drawn: ModelRows) -> Term:
    """Distil the shared model's confident classes into an extra output layer of the own model.

    Returns `own` if that is not needed. The shared model must have a hidden layer.
    """
    drawn = drawn.take(np.flatnonzero(are_apart(drawn.features, sample.features)))
    if not drawn:
        return own
    classes = drawn.targets[:, 0].astype(np.int64)
    beliefs = probabilities(shared.outputs(drawn.features).astype(np.float32))
    is_known = beliefs[np.arange(len(classes)), classes] > SURE
    at_drawn = own.outputs(drawn.features)
    is_lost = is_known & (at_drawn.argmax(1) != classes)
    if (np.bincount(classes, is_lost) <= LOST_SHARE * np.bincount(classes)).all():
        return own

    at_own = own.outputs(sample.features)
    outputs = np.concatenate([at_own, at_drawn[is_known]])
    answers = np.concatenate([at_own.argmax(1), classes[is_known]])
    wanted, _ = _find_leads(outputs, answers)
    wanted[len(sample) :] = LEAD
    weights = np.full(len(outputs), 1 / len(drawn))
    weights[: len(sample)] = OWN_WEIGHT / len(sample)
    parts = sample.features, drawn.features[is_known]
    units = np.concatenate([*map(shared.hidden, parts)], dtype=np.float64)
    heads, offsets = _fit_head(units, outputs, answers, wanted, weights)
    return Term.sum([own, attrs.evolve(shared, heads=heads, offsets=offsets)])


def _fit_head(
    units: Float64Array,
    outputs: Float64Array,
    answers: IndexArray,
    wanted: Float64Array,
    weights: Float64Array,
) -> tuple[Float64Array, Float64Array]:
    """Heads f64[classes, units] and offsets f64[classes] that give each answer its wanted lead.

    Each pass raises the leads that fall short, and fits the result by least squares.
    """
    middle = units.mean(0)
    spread = math.sqrt(units.var(0).mean()) or 1.0
    values = np.column_stack([(units - middle) / spread, np.ones(len(units))])
    weighted = values.T * weights
    projection = solve_ridge(weighted @ values, weighted, PENALTY)
    rows = np.arange(len(units))
    coefficients = np.zeros((len(weighted), outputs.shape[1]))
    for _ in range(PASSES):
        added = values @ coefficients
        leads, rivals = _find_leads(outputs + added, answers)
        deficits = np.maximum(wanted - leads, 0)
        added[rows, answers] += deficits / 2
        added[rows, rivals] -= deficits / 2
        coefficients = projection @ added
    heads = coefficients[:-1].T / spread
    return heads, coefficients[-1] - heads @ middle


def _find_leads(outputs: Float64Array, answers: IndexArray) -> tuple[Float64Array, IndexArray]:
    """The lead f64[n] of each answer over the strongest other class, and that class."""
    rows = np.arange(len(outputs))
    others = outputs.copy()
    others[rows, answers] = -np.inf
    rivals = others.argmax(1)
    return outputs[rows, answers] - outputs[rows, rivals], rivals
