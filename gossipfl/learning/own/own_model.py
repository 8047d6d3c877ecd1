"""The model with which a device answers, and how the terms of its sum become one ordinary model.

Linear models are added. Hidden layers of perceptrons stand side by side as one wider layer. So the
usual kernels compute an own model, and every export can write it.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple, Self

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, Vector
from gossipfl.learning.calibration import Claims
from gossipfl.learning.models.layers import Dense, Layer, ReLU
from gossipfl.learning.models.sequential import Sequential, perceptron
from gossipfl.learning.trainer import execution
from gossipfl.learning.trainer.model_rows import ModelRows

# A larger model is not widened. Its terms side by side would take too much memory.
WIDENED_PARAMETERS_MAX: Final = 50_000


def can_join(spec: Sequential) -> bool:
    """Whether the sum of several such models is one model."""
    match spec.layers:
        case (Dense(each=False),):
            return True
        case (Dense(each=False), ReLU(), Dense(each=False)):
            return spec.parameters <= WIDENED_PARAMETERS_MAX
    return False


def is_linear(spec: Sequential) -> bool:
    """Whether the model has no hidden units. Its own model then has none either."""
    return len(spec.layers) == 1


def layers_for(spec: Sequential, parameters: int) -> tuple[Layer, ...]:
    """The layers before the last one of a model like `spec`, but with this many parameters.

    Raises ValueError if no width of its hidden layer has them.
    """
    if parameters == spec.parameters:
        return spec.layers[:-1]
    units, rest = divmod(parameters - spec.outputs, spec.inputs + 1 + spec.outputs)
    match spec.layers:
        case (Dense(each=False),) | (Dense(each=False), ReLU(), Dense(each=False)):
            if units > 0 and not rest:
                return perceptron((units,))
    raise ValueError("the parameters do not suit the layers")


def with_layers(spec: Sequential, layers: Sequence[Layer]) -> Sequential:
    """The model with other layers before its last one."""
    return Sequential(
        *layers, spec.layers[-1], shape=spec.shape, loss=spec.loss, target_scale=spec.target_scale
    )


class Validated(NamedTuple):
    """outputs: f32[n, outputs] by fits that have left each row out.  targets: of these rows."""

    outputs: Float32Array
    targets: Float32Array


@attrs.frozen(eq=False)
class OwnModel:
    """A whole model, which contains the shared one as it was at the fit.

    spec: that of the shared model. The vector can have a hidden layer, or a wider one.
    temperature: see learning/calibration.py.  claims: of its cross-validation, for classes.
    operations: the multiply-adds that the fit took.
    uses_shared: False if it mostly consists of terms that owe nothing to the shared model.
    trusts_shared: whether the shared model may teach other candidates on the same rows.
    lone: its lone networks, if it was fitted with any. Another fit on the same rows can reuse them.
    term: the same function, if it can be joined with others.
    validated: the cross-validation of the sampled rows. After a change, of those since then.
    """

    spec: Sequential
    vector: Vector
    temperature: float = 1.0
    operations: int = 0
    uses_shared: bool = True
    lone: Sequence[Term] = ()
    term: Term | None = None
    validated: Validated | None = None
    trusts_shared: bool = True
    claims: Claims | None = None

    def outputs(self, rows: ModelRows) -> Float32Array:
        """f32[n, outputs]: logits before the temperature, or values at their learnt scale."""
        return execution.forward(self._widened(), self.vector, rows.features)

    def parameters(self) -> Vector:
        """A copy of the vector with the temperature in its last layer. See `layers_for`."""
        parameters = self.vector.copy()
        (_, last_layer, _), _ = self._widened().tensors[-2:]
        parameters[last_layer:] /= np.float32(self.temperature)
        return parameters

    def _widened(self) -> Sequential:
        if len(self.vector) == self.spec.parameters:
            return self.spec
        return with_layers(self.spec, layers_for(self.spec, len(self.vector)))


@attrs.frozen(eq=False, kw_only=True)
class Term:
    """The function heads @ relu(weights @ x + biases) + slopes @ x + offsets.

    weights: [units, inputs].  biases: [units].  heads: [outputs, units].
    slopes: [outputs, inputs].  offsets: [outputs].
    """

    weights: Float32Array
    biases: Float32Array
    heads: Float64Array
    slopes: Float64Array
    offsets: Float64Array

    @classmethod
    def of(cls, spec: Sequential, parameters: Vector) -> Self:
        """For a model f32[d] that `can_join`."""
        tensors = spec.layer_tensors(parameters)
        last, offsets = (tensor.astype(np.float64) for tensor in tensors[-1])
        if len(tensors) > 1:
            weights, biases = tensors[0]
            slopes = np.zeros((spec.outputs, spec.inputs))
            return cls(weights=weights, biases=biases, heads=last, slopes=slopes, offsets=offsets)
        return cls.linear(last, offsets)

    @classmethod
    def linear(cls, slopes: Float64Array, offsets: Float64Array) -> Self:
        """The term without units."""
        outputs, inputs = slopes.shape
        return cls(
            weights=np.zeros((0, inputs), np.float32),
            biases=np.zeros(0, np.float32),
            heads=np.zeros((outputs, 0)),
            slopes=slopes,
            offsets=offsets,
        )

    @classmethod
    def sum(cls, terms: Sequence[Term]) -> Self:
        """Their sum, without the units that no output uses."""
        heads = np.hstack([term.heads for term in terms])
        is_used = heads.any(0)
        return cls(
            weights=np.concatenate([term.weights for term in terms])[is_used],
            biases=np.concatenate([term.biases for term in terms])[is_used],
            heads=heads[:, is_used],
            slopes=np.sum([term.slopes for term in terms], axis=0),
            offsets=np.sum([term.offsets for term in terms], axis=0),
        )

    def merged(self) -> Self:
        """The same function with each unit once. Several terms can contain the shared model."""
        if not len(self.biases):
            return self
        units = np.column_stack([self.weights, self.biases])
        firsts: dict[bytes, int] = {}
        places = [firsts.setdefault(unit.tobytes(), place) for place, unit in enumerate(units)]
        heads = np.array([np.bincount(places, head, len(units)) for head in self.heads])
        return self.sum([attrs.evolve(self, heads=heads)])

    def hidden(self, features: Float32Array) -> Float32Array:
        """f32[n, units] for f32[n, inputs]."""
        hidden: Float32Array = features @ self.weights.T
        hidden += self.biases
        np.maximum(hidden, 0, out=hidden)
        return hidden

    def outputs(self, features: Float32Array) -> Float64Array:
        """f64[n, outputs] for f32[n, inputs]."""
        curves = self.hidden(features) @ self.heads.T.astype(np.float32)
        outputs: Float64Array = curves + features @ self.slopes.T.astype(np.float32) + self.offsets
        return outputs

    def times(self, factor: float | Float64Array) -> Self:
        """The term whose outputs are multiplied by a number, or by a matrix from the left."""
        return attrs.evolve(
            self,
            heads=np.dot(factor, self.heads),
            slopes=np.dot(factor, self.slopes),
            offsets=np.dot(factor, self.offsets),
        )

    def plus(self, offsets: Float64Array) -> Self:
        return attrs.evolve(self, offsets=self.offsets + offsets)

    def parameters(self, spec: Sequential) -> Vector:
        """The term as a model like `spec`; see `layers_for`."""
        parts = [self.slopes, self.offsets]
        if len(spec.layers) > 1 or len(self.biases):
            # A slope takes two units, since x = relu(x) - relu(-x).
            ones = np.eye(spec.outputs)
            weights = np.concatenate([self.weights, self.slopes, -self.slopes])
            biases = np.concatenate([self.biases, np.zeros(2 * spec.outputs)])
            parts = [weights, biases, np.hstack([self.heads, ones, -ones]), self.offsets]
        return np.concatenate([part.ravel() for part in parts], dtype=np.float32)
