"""Several models as one, whose outputs are the means of theirs.

Models that were trained from different random numbers make different mistakes, which their mean
reduces. Side by side, their hidden layers are one wider layer, so the result is an ordinary model.
"""

from collections.abc import Sequence

import attrs
import numpy as np

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float64Array
from gossipfl.learning.models.layers import Dense, ReLU
from gossipfl.learning.models.sequential import perceptron


def can_combine(manifest: Manifest) -> bool:
    """Whether the model is a perceptron with one hidden layer."""
    match manifest.layers:
        case (Dense(each=False), ReLU()):
            return manifest.quantise == "none"
    return False


def combine(models: Sequence[TrainedModel]) -> TrainedModel:
    """One model for several ones with equal manifests.

    Each of them gets one more hidden unit, which is always 1 and has its output biases. So
    `first_of` finds them again.
    """
    if len(models) == 1:
        return models[0]
    hidden = []
    results = []
    for model in models:
        weights, biases, heads, offsets = _tensors(model)
        first = np.column_stack([weights, biases])
        always = np.zeros(first.shape[1])
        always[-1] = 1
        hidden += [first, always[None]]
        results += [heads, offsets[:, None]]
    units = np.concatenate(hidden)
    parts = units[:, :-1], units[:, -1], np.hstack(results) / len(models), np.zeros(len(offsets))
    return _with(models[0], len(units), parts)


def first_of(model: TrainedModel) -> TrainedModel:
    """The model from which a cluster can go on: the shared one of an own model, the first of those
    that were combined, or else the model itself.
    """
    if model.shared is not None or model.is_local:
        return model.as_shared()
    if not can_combine(model.manifest):
        return model
    weights, biases, heads, offsets = _tensors(model)
    (always,) = np.nonzero(~weights.any(1) & (biases == 1))
    count = len(always)
    if count < 2 or offsets.any() or len(biases) % count:
        return model
    size = len(biases) // count
    if not np.array_equal(always, np.arange(size, len(biases) + 1, size) - 1):
        return model
    last = size - 1
    parts = weights[:last], biases[:last], count * heads[:, :last], count * heads[:, last]
    return _with(model, last, parts)


def _tensors(model: TrainedModel) -> tuple[Float64Array, ...]:
    """Weights [hidden, inputs], biases, weights [outputs, hidden], biases."""
    spec = model.manifest.model()
    found = [model.parameters[start:stop].astype(np.float64) for _, start, stop in spec.tensors]
    weights, biases, heads, offsets = found
    return weights.reshape(len(biases), -1), biases, heads.reshape(len(offsets), -1), offsets


def _with(model: TrainedModel, hidden: int, parts: Sequence[Float64Array]) -> TrainedModel:
    vector = np.concatenate([part.ravel() for part in parts]).astype(np.float32)
    manifest = attrs.evolve(model.manifest, layers=perceptron((hidden,)))
    return TrainedModel(manifest, vector, model.scale, model.known)
