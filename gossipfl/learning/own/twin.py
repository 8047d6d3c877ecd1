"""The lone twin: what a device would answer if it had never had a neighbour.

For a table, it is the own model without a shared one, and the own model builds on its networks.
Otherwise it is the same method in a cluster of one: it measures its own scales and knots, trains
its own shared model with the cluster's settings, and fits an own model on that. Either way, a gain
over the twin is the work of other devices, and not of a better method.
"""

import math
from typing import Final, Self

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Vector
from gossipfl.data.transforms.pieces import Pieces, measure_knots, usual_pieces
from gossipfl.data.transforms.statistics import Scale, apply
from gossipfl.learning.models.sequential import VALUE_LOSSES, Sequential
from gossipfl.learning.own.ensemble import Ensemble, Evidence, LoneNetworks, fit_ensemble
from gossipfl.learning.own.history import History
from gossipfl.learning.own.lone import translate_inputs
from gossipfl.learning.own.networks import CALL_OPERATIONS, STEPS, Network, train_network
from gossipfl.learning.own.noise import NEWEST_ROWS, noise_of
from gossipfl.learning.own.own_model import OwnModel, Term
from gossipfl.learning.own.recipe import Recipe
from gossipfl.learning.trainer.model_rows import ModelRows
from gossipfl.learning.trainer.prior import prior_decay, with_decay
from gossipfl.learning.trainer.ridge import solve

# At the cluster's scale, a smaller deviation is the rounding of a constant.
CONSTANT: Final = 1e-5
# Limits of the training of the twin's shared model beyond STEPS. More seldom improves it.
STEPS_MAX: Final = 8000
PASSES_MAX: Final = 100


@attrs.frozen(eq=False, kw_only=True)
class Encoding:
    """Turns rows as the cluster encodes them into those that the device would have alone.

    Standardising is linear, so doing it again removes the cluster's scale.
    spec: of the twin's shared model.
    readings: number of the first inputs, which are no pieces.
    levels, deviations: f32[outputs] of the values. 0 and 1 for logits.
    """

    spec: Sequential
    readings: int
    scale: Scale | None
    pieces: Pieces | None
    levels: Float32Array
    deviations: Float32Array

    @classmethod
    def measure(cls, sample: ModelRows, recipe: Recipe) -> Self:
        spec = sample.spec
        readings = recipe.readings(spec.inputs)
        features = sample.features[:, :readings]
        scale = pieces = None
        levels = np.zeros(spec.outputs, np.float32)
        deviations = np.ones(spec.outputs, np.float32)
        if recipe.start is None:  # its layers need the scales with which they were trained
            if recipe.groups:
                mean, deviation = _moments(features.reshape(-1, recipe.groups))
                scale = Scale(mean=mean, inverse_deviation=np.reciprocal(deviation))
            if spec.loss in VALUE_LOSSES:
                levels, deviations = _moments(sample.targets)
            if recipe.pieces:
                pieces = Pieces(measure_knots(features, usual_pieces(readings)))
                spec = Sequential(*spec.layers, shape=pieces.shape((readings,)), loss=spec.loss)
        return cls(
            spec=spec,
            readings=spec.inputs if pieces is None else readings,
            scale=scale,
            pieces=pieces,
            levels=levels,
            deviations=deviations,
        )

    @classmethod
    def identity(cls, spec: Sequential) -> Self:
        """The encoding that changes nothing."""
        return cls(
            spec=spec,
            readings=spec.inputs,
            scale=None,
            pieces=None,
            levels=np.zeros(spec.outputs, np.float32),
            deviations=np.ones(spec.outputs, np.float32),
        )

    def features(self, features: Float32Array) -> Float32Array:
        features = np.ascontiguousarray(features[:, : self.readings])
        if self.scale is not None:
            features = apply(self.scale, features)
        return features if self.pieces is None else self.pieces.transform(features)

    def rows(self, rows: ModelRows) -> ModelRows:
        targets = rows.targets
        if self.spec.loss in VALUE_LOSSES:
            targets = (targets - self.levels) / self.deviations
        return ModelRows(self.spec, self.features(rows.features), targets, rows.weighted)


@attrs.frozen(eq=False, kw_only=True)
class Twin:
    """model: the mix of the ensemble.  operations: the multiply-adds that the fit took.

    is_cut_short: whether their limit has stopped its training. It would then flatter the cluster.
    """

    encoding: Encoding
    ensemble: Ensemble
    model: OwnModel
    operations: int
    is_cut_short: bool

    @classmethod
    def of(cls, ensemble: Ensemble, model: OwnModel) -> Self:
        """For candidates without a shared model that read the rows as they are, and their mix."""
        encoding = Encoding.identity(model.spec)
        return cls(
            encoding=encoding,
            ensemble=ensemble,
            model=model,
            operations=ensemble.operations,
            is_cut_short=False,
        )

    def outputs(self, rows: ModelRows) -> Float32Array:
        """As `OwnModel.outputs`, for rows at the scale that the cluster had at the fit."""
        return self._answer(self.model, rows)

    def candidate_outputs(self, rows: ModelRows) -> Float32Array:
        """Likewise `Ensemble.outputs`."""
        return self._answer(self.ensemble, rows)

    def _answer(self, model: OwnModel | Ensemble, rows: ModelRows) -> Float32Array:
        encoding = self.encoding
        encoded = attrs.evolve(rows, features=encoding.features(rows.features))
        return model.outputs(encoded) * encoding.deviations + encoding.levels

    def as_candidate(self, history: History, recipe: Recipe) -> Term | None:
        """Nearly the same function at the cluster's scales, or None if it cannot be joined."""
        term = self.model.term
        if term is None:
            return None
        encoding = self.encoding
        if encoding.scale is not None or encoding.pieces is not None:
            places, _ = history.sample()
            sample = history.take(places)
            term = translate_inputs(term, encoding.features(sample.features), sample, recipe)
        deviations = encoding.deviations.astype(np.float64)
        return term.times(np.diag(deviations)).plus(encoding.levels.astype(np.float64))


def is_base(spec: Sequential, recipe: Recipe) -> bool:
    """Whether the twin has no shared model. Its lone networks are then those of the own model."""
    return recipe.has_base(spec) and recipe.start is None


def twin_steps(rows: int, recipe: Recipe, rounds: int) -> int:
    """The twin trains as long as its node has. Otherwise more training would count as a gain."""
    settings = recipe.settings
    useful = min(STEPS_MAX, PASSES_MAX * rows // settings.batch_size)
    return max(STEPS, min(rounds * settings.local_steps, useful))


def fit_twin(
    history: History,
    recipe: Recipe,
    operations: float = math.inf,
    steps: int = STEPS,
    *,
    evidence: Evidence | None = None,
    former: LoneNetworks | None = None,
) -> Twin:
    """See `fit_ensemble`.  operations, steps: about the most for the twin's shared model."""
    evidence = evidence or Evidence()
    if is_base(history.spec, recipe):
        nothing = np.zeros(history.spec.parameters, np.float32)
        ensemble = fit_ensemble(history, nothing, recipe, evidence, former=former)
        return Twin.of(ensemble, ensemble.mix(evidence.weights))
    places, _ = history.sample()
    encoding = Encoding.measure(history.take(places), recipe)
    if encoding.pieces is not None:
        columns = tuple(encoding.pieces.columns.tolist())
        recipe = attrs.evolve(recipe, pieces=columns, table=recipe.table and encoding.pieces)
    if (change := evidence.change) is not None:
        loss = change.loss / float(np.square(encoding.deviations).mean())
        evidence = attrs.evolve(evidence, change=attrs.evolve(change, loss=loss))
    encoded = history.encoded(encoding.rows)
    shared = _train_shared(encoded, recipe, operations, steps)
    # The twin's shared model has learnt the held-out rows too.
    learnt = attrs.evolve(encoded, is_learnt=True)
    ensemble = fit_ensemble(
        learnt, shared.parameters, recipe, evidence, operations=operations, former=former
    )
    return Twin(
        encoding=encoding,
        ensemble=ensemble,
        model=ensemble.mix(evidence.weights),
        operations=shared.operations + ensemble.operations,
        is_cut_short=shared.is_cut_short,
    )


def _train_shared(history: History, recipe: Recipe, operations: float, steps: int) -> Network:
    spec = history.spec
    if recipe.settings.is_implicit:
        places, _ = history.sample()
        size = min(len(places), spec.inputs)
        solved: Vector = solve(history.take(places))
        return Network(solved, 10 * (size * len(places) * spec.inputs + CALL_OPERATIONS))
    start = spec.initial(0, recipe.first_scale) if recipe.start is None else recipe.start
    settings = recipe.settings
    if recipe.has_prior:
        newest = history.take(np.arange(len(history))[-NEWEST_ROWS:])
        decay = prior_decay(spec, len(history), lambda: noise_of(newest, recipe))
        settings = with_decay(settings, decay)
    return train_network(history, start, settings, operations=operations, steps_max=steps)


def _moments(values: Float32Array) -> tuple[Float32Array, Float32Array]:
    """The means and deviations f32[k] of f32[n, k]. A constant keeps the scale that it has."""
    deviations = values.std(0, dtype=np.float64).astype(np.float32)
    deviations[deviations < CONSTANT] = 1
    return values.mean(0, dtype=np.float64).astype(np.float32), deviations
