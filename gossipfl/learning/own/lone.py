"""Small networks that learn only the device's rows, in case the shared model does not suit it.

The cluster scales inputs and values for all devices. The rows of one device then often lie in a
narrow range far from 0, where gradient steps learn slowly. So these networks train at the device's
own scale. That change is linear, so their first and last layers can take it over afterwards.
"""

from collections.abc import Sequence
from functools import partial
from typing import Final, Self, cast

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask, Vector
from gossipfl.learning.explained import explained_shares
from gossipfl.learning.models.sequential import VALUE_LOSSES, Sequential, perceptron
from gossipfl.learning.own.history import PARTS, History
from gossipfl.learning.own.networks import PATIENCE, train_network
from gossipfl.learning.own.own_model import Term, with_layers
from gossipfl.learning.own.recipe import Recipe
from gossipfl.learning.own.regression import regress
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.trainer import execution
from gossipfl.learning.trainer.model_rows import ModelRows

UNITS: Final = 24
SETTINGS: Final = TrainingSettings(
    optimizer="adam", learning_rate=0.02, batch_size=32, clip_norm=1.0
)
DECAY_ROWS: Final = 0.1  # the weight decay is this number divided by the rows
FIRST_SCALE: Final = 0.5
PASSES: Final = 4
# The errors of a line begin with a plateau, so a network waits this many epochs for progress.
PATIENT_EPOCHS: Final = 10
# Pieces count less than their columns, which prefers smooth laws.
PIECES_FACTOR: Final = 0.5
# Beside a line, they count this share of that.
RESIDUAL_SHARE: Final = 0.5
# Deviations at the cluster's scale. Below the first, an input has never changed. The second is the
# least that is assumed outside of tables, where a pixel that is seldom lit must not become large.
CONSTANT: Final = 1e-4
DEVIATION_MIN: Final = 0.1
# A column with a smaller deviation is used only if it explains the targets. Otherwise its magnified
# noise gets a weight, which decides every answer once the column moves as on other devices.
NARROW: Final = 0.03
# The least share of the targets' variance that it has to explain, times the number of rows. Noise
# gives about 5, and reaches this limit in one of a thousand columns.
EXPLAINED_ROWS: Final = 20.0
# A slow drift also seems to explain classes that last for many rows. So this part of the explained
# variance has to remain after a regression on the other columns.
OWN_SHARE: Final = 0.5
# Of a translation, for each row. With less, a piece that few rows touch spoils answers beyond them.
PIECES_PENALTY: Final = 1e-3
LINEAR_PENALTY: Final = 1e-5


def train_lone_networks(
    history: History, sample: ModelRows, recipe: Recipe, lines: Sequence[Term] = ()
) -> tuple[list[Term], int]:
    """A network for each part of the rows, which leaves that part out; and their multiply-adds.

    lines: for values, one for each part. Its network learns only its errors, and then contains it.
        So the result is straight where few rows show no bend, and beyond all rows.
    """
    if lines:
        frame = Frame.beside(lines[0], sample, recipe)
        histories = [history.encoded(partial(_less, line)) for line in lines]
        trained = len(history) * (PARTS - 1) // PARTS
        patience = max(PATIENCE, PATIENT_EPOCHS * trained // SETTINGS.batch_size)
    else:
        frame = Frame.measure(sample, recipe)
        histories = [history] * PARTS
        patience = PATIENCE
    spec = frame.spec
    rate = SETTINGS.learning_rate
    settings = attrs.evolve(SETTINGS, weight_decay=min(DECAY_ROWS / len(history), rate))
    networks = [
        train_network(
            histories[part].encoded(frame.standardise),
            spec.initial(part, FIRST_SCALE),
            settings,
            is_left_out=history.parts == part,
            seed=part,
            passes=PASSES,
            patience=patience,
            loss_of=_absolute_error if lines else ModelRows.loss,
        )
        for part in range(PARTS)
    ]
    terms = [frame.leave(Term.of(spec, network.parameters)) for network in networks]
    if lines:
        terms = [Term.sum(pair) for pair in zip(terms, lines, strict=True)]
    return terms, sum(network.operations for network in networks)


def left_out_outputs(fits: Sequence[Term], sample: ModelRows, parts: IndexArray) -> Float64Array:
    """f64[n, outputs], for each row by the fit that has left its part out."""
    outputs = np.stack([fit.outputs(sample.features) for fit in fits])
    return outputs[parts, np.arange(len(sample))]


def _absolute_error(rows: ModelRows, parameters: Vector) -> float:
    """With squares, the few rows of a new habit would stop a network before it has learnt any."""
    errors = execution.forward(rows.spec, parameters, rows.features) - rows.targets
    return float(np.abs(errors).mean())


def _less(line: Term, rows: ModelRows) -> ModelRows:
    errors = rows.targets - line.outputs(rows.features)
    return attrs.evolve(rows, targets=errors.astype(np.float32))


def _find_needed(readings: Float32Array, is_narrow: Mask, targets: Float64Array) -> Mask:
    """For each narrow column, whether it explains more than chance and the other columns do."""
    narrow = readings[:, is_narrow].astype(np.float64)
    order = narrow.argsort(0)
    explained = partial(explained_shares, np.take_along_axis(narrow, order, 0), order)
    others = np.column_stack([readings[:, ~is_narrow], np.ones(len(readings))])
    errors = targets - others @ np.linalg.lstsq(others, targets)[0]
    is_needed = np.zeros(narrow.shape[1], np.bool_)
    # Each output is judged alone, because a rare class adds little to the variance of all.
    for target, error in zip(targets.T, errors.T, strict=True):
        shares = explained(target[:, None])
        is_own = explained(error[:, None]) * error.var() > OWN_SHARE * shares * target.var()
        is_needed |= is_own & (shares * len(readings) > EXPLAINED_ROWS)
    return is_needed


def translate_inputs(term: Term, inputs: Float32Array, rows: ModelRows, recipe: Recipe) -> Term:
    """A term that answers these rows as `term` answers their other encoding f32[n, k].

    Pieces with other knots are nearly linear in each other. So a regression gives the first layer.
    """
    frame = Frame.measure(rows, recipe)
    values = (rows.features - frame.means) * frame.factors
    sums = inputs @ np.concatenate([term.weights, term.slopes]).T
    is_old = np.zeros(len(rows), np.bool_)
    weights = np.full(len(rows), 1 / len(rows))
    penalty = PIECES_PENALTY if recipe.pieces else LINEAR_PENALTY
    regression = regress(values, sums, weights, is_old, [penalty])
    lines = regression.coefficients[0].T * frame.factors
    levels = regression.offsets[0] - lines @ frame.means
    units = len(term.biases)
    return Term(
        weights=lines[:units].astype(np.float32),
        biases=(term.biases + levels[:units]).astype(np.float32),
        heads=term.heads,
        slopes=lines[units:].copy(),
        offsets=term.offsets + levels[units:],
    )


@attrs.frozen(eq=False, kw_only=True)
class Frame:
    """The device's own scale, relative to the cluster's.

    spec: of a lone network.
    means, factors: f32[inputs]. An input is its distance from the mean, times the factor.
    levels, deviations: f64[outputs] of the values. 0 and 1 for logits.
    """

    spec: Sequential
    means: Float32Array
    factors: Float32Array
    levels: Float64Array
    deviations: Float64Array

    @classmethod
    def measure(cls, rows: ModelRows, recipe: Recipe) -> Self:
        spec = rows.spec
        spread = rows.features.std(0)
        factors = 1 / np.maximum(spread, CONSTANT if recipe.pieces else DEVIATION_MIN)
        factors[recipe.readings(spec.inputs) :] = PIECES_FACTOR / recipe.size
        factors[spread < CONSTANT] = 0  # no row would correct their random weights
        readings = slice(recipe.readings(spec.inputs))
        is_narrow = spread[readings] < NARROW * recipe.size
        if recipe.pieces and factors[readings][is_narrow].any():
            is_needed = _find_needed(rows.features[:, readings], is_narrow, rows.wanted())
            factors[readings][is_narrow] *= is_needed
        levels = np.zeros(spec.outputs)
        deviations = np.ones(spec.outputs)
        if spec.loss in VALUE_LOSSES:
            levels = rows.targets.mean(0, dtype=np.float64)
            deviations = np.maximum(rows.targets.std(0, dtype=np.float64), CONSTANT**2)
        return cls(
            spec=with_layers(spec, perceptron((UNITS,))),
            means=rows.features.mean(0),
            factors=cast(Float32Array, factors),  # NumPy's stubs take a Python float for float64
            levels=levels,
            deviations=deviations,
        )

    @classmethod
    def beside(cls, line: Term, rows: ModelRows, recipe: Recipe) -> Self:
        """For the errors of a line.

        A column that hardly moves while the values do is not magnified. Its noise would otherwise
        spoil the answers as soon as it moves as far as on other devices.
        """
        frame = cls.measure(_less(line, rows), recipe)
        size = float(np.clip(rows.targets.std(0).max(), CONSTANT, 1))
        readings = recipe.readings(rows.spec.inputs)
        factors = frame.factors
        factors[:readings] = np.minimum(
            factors[:readings], 1 / (DEVIATION_MIN * size * recipe.size)
        )
        factors[readings:] *= RESIDUAL_SHARE
        return frame

    def standardise(self, rows: ModelRows) -> ModelRows:
        """Change these rows, which must be a copy, to the device's scale."""
        np.subtract(rows.features, self.means, out=rows.features)
        np.multiply(rows.features, self.factors, out=rows.features)
        if self.spec.loss in VALUE_LOSSES:
            rows.targets[:] = (rows.targets - self.levels) / self.deviations
        return attrs.evolve(rows, spec=self.spec)

    def leave(self, network: Term) -> Term:
        """The network that gives the same answers at the cluster's scale."""
        weights = network.weights * self.factors
        biases = (network.biases - weights @ self.means).astype(np.float32)
        moved = attrs.evolve(network, weights=weights, biases=biases)
        return moved.times(np.diag(self.deviations)).plus(self.levels)
