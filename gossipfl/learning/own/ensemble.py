"""The candidates for a device's answers, and their mix, which is one ordinary model.

    OWN      fitted on all rows, see fitting.py
    SHARED   the cluster's model
    TWIN     the lone twin
    RECENT   for values: prefers the newest rows, and so follows a slow drift
    CHANGED  prefers the rows since the error has grown
    SENSOR   PASSED or else the own model, with an offset taken off one column
    PASSED   for values: fitted without the disturbances, in case the former law returns

All of them answer each held-out or new row, and weights.py weighs them. Each keeps the
cluster's answers in conditions that the device has not met, because its rows say nothing about
those.

A candidate for a change cannot have answered the rows that showed it. A cross-validation on these
gives it its first weight. No candidate prefers rows that are the newest because of their targets.
"""

import math
from collections.abc import Mapping, Sequence
from typing import Final

import attrs
import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Float64Array, Mask, Vector
from gossipfl.data.transforms.pieces import Pieces
from gossipfl.learning.independence import independence_of
from gossipfl.learning.models.sequential import VALUE_LOSSES
from gossipfl.learning.own.choice import wrong_classes
from gossipfl.learning.own.disturbance import find_disturbances, is_sorted_last
from gossipfl.learning.own.fitting import RELIANCE_MIN, WRONG_ANSWERS_MIN, fit_own
from gossipfl.learning.own.history import OLD_ROWS, History
from gossipfl.learning.own.lone import CONSTANT, translate_inputs
from gossipfl.learning.own.own_model import OwnModel, Term, can_join
from gossipfl.learning.own.recipe import Recipe
from gossipfl.learning.own.unmet.keeping import NOWHERE, Elsewhere, is_taught, keep_unmet
from gossipfl.learning.own.weights import Kind, Weights
from gossipfl.learning.trainer.model_rows import ModelRows

RECENT_SHARE: Final = 0.25
# The most independent rows that count in a trial. Only later rows can show that a change lasts.
# With this number, a candidate has to halve the error to get half of the weight.
TRIAL_ROWS: Final = 6

LoneNetworks = Mapping[Kind, Sequence[Term]]

# For `find_offset`.
# The column's own mean has to move by this many deviations.
SIZE_MIN: Final = 0.5
# The offset has to explain this share of the change's squared Mahalanobis distance.
EXPLAINED: Final = 0.7
# An offset moves all readings alike. With this much more of them equal, the sensor is stuck.
STUCK_SHARE: Final = 0.5
# Added to the correlations, because columns can be equal or constant.
RIDGE: Final = 0.01


@frozen
class _Offset:
    """The readings at this place have risen by `size`, at the scale of the model's inputs."""

    place: int
    size: float

    def added(self, features: Float32Array, pieces: Pieces) -> Float32Array:
        """The inputs f32[n, inputs] that the new sensor would have given."""
        readings = features[:, : features.shape[1] - len(pieces.columns)].copy()
        readings[:, self.place] += self.size
        return pieces.transform(readings)


def find_offset(sample: ModelRows, is_old: Mask, readings: int) -> _Offset | None:
    """Finds the column whose offset best explains a change, as after the replacement of a sensor.

    Weather and faults move several columns, or the targets as well. So the change of all means is
    compared with their covariance. The result is only a candidate, which later rows can reject.

    is_old: bool[n], rows from before the change.  readings: see `Recipe`.
    """
    values = _values(sample, is_old, readings)
    old = values[is_old]
    deviations = np.maximum(old.std(0), CONSTANT)
    change = (values[~is_old].mean(0) - old.mean(0)) / deviations
    standardised = (old - old.mean(0)) / deviations
    correlations = standardised.T @ standardised / len(old)
    precision = np.linalg.inv(correlations + RIDGE * np.eye(len(change)))
    pulls = precision @ change
    sizes = pulls / precision.diagonal()
    explained = pulls * sizes
    place = int(explained.argmax())
    has_moved = change[place] * np.sign(sizes[place]) > SIZE_MIN
    if place >= readings or not has_moved or explained[place] < EXPLAINED * (pulls @ change):
        return None
    column = sample.features[:, place]
    if _equal_share(column[~is_old]) > _equal_share(column[is_old]) + STUCK_SHARE:
        return None
    return _Offset(place, float(sizes[place] * deviations[place]))


def _equal_share(readings: Float32Array) -> float:
    return float(np.mean(readings == np.median(readings)))


def _values(sample: ModelRows, is_old: Mask, readings: int) -> Float64Array:
    """f64[n, k]: readings and targets. For classes, readings less the old mean of their class."""
    values = sample.features[:, :readings].astype(np.float64)
    if sample.spec.loss != "cross-entropy":
        return np.hstack([values, sample.targets])
    for code in range(sample.spec.outputs):
        is_class = sample.targets[:, 0] == code
        known = values[is_class & is_old]
        values[is_class] = values[is_class] - known.mean(0) if len(known) else 0
    return values


@attrs.frozen
class Change:
    """The latest growth of the error.

    number: differs from that of other changes.  rows: number of the newest rows that follow it.
    loss: the mean one of their recorded answers, at the scale of the model's outputs.
    """

    number: int
    rows: int
    loss: float = 0.0


@attrs.frozen(eq=False)
class Ensemble:
    """models: the own one stands in for each kind that is missing.  offset: that of SENSOR."""

    models: Mapping[Kind, OwnModel]
    offset: _Offset | None = None

    @property
    def operations(self) -> int:
        return sum(model.operations for model in self.models.values())

    @property
    def lone(self) -> LoneNetworks:
        return {kind: model.lone for kind, model in self.models.items()}

    def outputs(self, rows: ModelRows) -> Float32Array:
        """f32[kinds, n, outputs], see `OwnModel.outputs`."""
        outputs = {kind: model.outputs(rows) for kind, model in self.models.items()}
        return np.stack([outputs.get(kind, outputs[Kind.OWN]) for kind in Kind])

    def shares(self, weights: Weights) -> dict[Kind, float]:
        """Those of the candidates in the mix."""
        shares: dict[Kind, float] = {}
        for kind, share in zip(Kind, weights.of_kinds.tolist(), strict=True):
            if share:
                present = kind if kind in self.models else Kind.OWN
                shares[present] = shares.get(present, 0.0) + share
        return shares

    def effective(self, shares: Float64Array) -> Float64Array:
        """f64[n, kinds]: what `mix` makes of each of these `Weights.of_kinds`."""
        kinds = np.eye(len(Kind))
        present = shares @ kinds[[kind if kind in self.models else Kind.OWN for kind in Kind]]
        return present if self.models[Kind.OWN].term else kinds[present.argmax(1)]

    def mix(self, weights: Weights) -> OwnModel:
        """The weighted sum. Of models that cannot be joined, the best one answers alone."""
        shares = {self.models[kind]: share for kind, share in self.shares(weights).items()}
        best = max(shares, key=shares.__getitem__)
        terms = [model.term.times(share) for model, share in shares.items() if model.term]
        if len(terms) < 2:
            return best
        reliance = sum(share for model, share in shares.items() if model.uses_shared)
        uses_shared = reliance > RELIANCE_MIN
        term = Term.sum(terms).merged()
        vector = term.parameters(best.spec)
        return OwnModel(best.spec, vector, best.temperature, uses_shared=uses_shared, term=term)


@attrs.frozen(kw_only=True)
class Evidence:
    """What held-out and new rows have shown.  has_rows: whether new ones have arrived."""

    weights: Weights = attrs.Factory(Weights)
    has_rows: bool = False
    change: Change | None = None


def fit_ensemble(
    history: History,
    shared: Vector,
    recipe: Recipe,
    evidence: Evidence,
    *,
    operations: float = math.inf,
    former: LoneNetworks | None = None,
    elsewhere: Elsewhere = NOWHERE,
    twin: Term | None = None,
) -> Ensemble:
    """Fit all candidates, and give those for a new change their first weights. See `fit_own`.

    former: of an earlier result for the same rows. They are used again.
    twin: for the inputs of the shared model.
    """
    spec = history.spec
    lone = dict(former or {})

    def fit(rows: History, lone_of: Kind) -> OwnModel:
        model = fit_own(
            rows, shared, recipe, operations, lone.get(lone_of, ()), elsewhere=elsewhere
        )
        lone[lone_of] = model.lone
        return model

    recent = int(RECENT_SHARE * len(history))
    has_values = spec.loss in VALUE_LOSSES
    is_sorted = has_values and not history.recent and is_sorted_last(history, recipe, recent)
    own = fit(history.shuffled() if is_sorted else history, Kind.OWN)
    common = Term.of(spec, shared.copy()) if can_join(spec) else None
    models = {Kind.OWN: own}
    if shared.any():
        models[Kind.SHARED] = OwnModel(spec, shared.copy(), term=common)
    if twin is not None and common is not None:
        # The own model has the cluster's values at the device's level already.
        teacher = own.term if has_values and own.term is not None else common
        kept = keep_unmet(twin, teacher, history, recipe, elsewhere, is_trusted=own.trusts_shared)
        uses_shared = is_taught(twin, kept, history, elsewhere)
        models[Kind.TWIN] = OwnModel(
            spec, kept.parameters(spec), uses_shared=uses_shared, term=kept
        )
    if evidence.has_rows and has_values and common and recent >= OLD_ROWS and not is_sorted:
        models[Kind.RECENT] = fit(attrs.evolve(history, recent=recent), Kind.OWN)
    offset = None
    change = evidence.change
    has_changed = change is not None and 0 < change.rows < len(history)
    if change and has_changed and not is_sorted_last(history, recipe, change.rows):
        changed = attrs.evolve(history, recent=change.rows)
        models[Kind.CHANGED] = fit(changed, Kind.CHANGED)
        if disturbances := find_disturbances(history, recipe, change.rows):
            models[Kind.PASSED] = fit(history.without(disturbances), Kind.PASSED)
        if corrected := _correct_sensor(models.get(Kind.PASSED, own), changed, recipe):
            models[Kind.SENSOR], offset = corrected
        if evidence.weights.tried != change.number:
            evidence.weights.admit(change.number, _try_out(models, changed, change.loss))
    finite = {kind: model for kind, model in models.items() if np.isfinite(model.vector).all()}
    stand_in = OwnModel(spec, shared.copy(), term=common)
    return Ensemble({Kind.OWN: stand_in} | finite, offset)


def _correct_sensor(
    own: OwnModel, history: History, recipe: Recipe
) -> tuple[OwnModel, _Offset] | None:
    if own.term is None or recipe.table is None:
        return None
    places, _ = history.sample()
    sample = history.take(places)
    is_old = history.is_old[places]
    offset = find_offset(sample, is_old, recipe.readings(own.spec.inputs) - recipe.history)
    if offset is None:
        return None
    old = sample.take(np.flatnonzero(is_old))
    moved = attrs.evolve(old, features=offset.added(old.features, recipe.table))
    term = translate_inputs(own.term, old.features, moved, recipe)
    vector = term.parameters(own.spec)
    return OwnModel(own.spec, vector, uses_shared=own.uses_shared, term=term), offset


def _try_out(models: Mapping[Kind, OwnModel], history: History, loss: float) -> dict[Kind, float]:
    """The likelihoods for `Weights.admit`, from the rows since the change.

    The new candidates could not answer these rows in time. A cross-validation stands in for that,
    so that a monthly export need not wait for the next one.
    """
    places, _ = history.sample()
    new = history.take(places[~history.is_old[places]])
    has_values = new.spec.loss in VALUE_LOSSES
    least = 1e-12 if has_values else WRONG_ANSWERS_MIN / len(new)

    def mean_loss(outputs: Float64Array | Float32Array) -> float:
        if has_values:
            return float(np.square(outputs - new.targets, dtype=np.float64).mean())
        return float(wrong_classes(new, outputs).mean())

    unadapted = max(loss, mean_loss(models[Kind.OWN].outputs(new)))
    likelihoods = {}
    for kind in models.keys() & {Kind.CHANGED, Kind.SENSOR}:
        model = models[kind]
        outputs = model.outputs(new) if model.validated is None else model.validated.outputs
        if not np.isfinite(outputs).all():
            continue
        rows = float(len(new))
        if has_values and len(new) > 1:
            rows *= independence_of(outputs - new.targets)
        ratio = (unadapted + least) / (mean_loss(outputs) + least)
        likelihoods[kind] = ratio ** (min(rows, TRIAL_ROWS) / 2)
    return likelihoods
