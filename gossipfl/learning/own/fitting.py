"""Fits a device's own model:

    own = a * shared model + b * lone networks + c * line + correction

The correction is a ridge regression at the device's own scale (basis.py). A cross-validation on
stretches of the rows chooses the factors (choice.py). Without a shared model, a is 0, and for a
table the result is then the lone twin. The classes of a table use this sum only without the shared
model, and tied.py with it.

The result follows from the shared model and the rows, so a simulation can build it once, at its
end. Nothing here changes the shared model or leaves the device.
"""

import math
from collections.abc import Sequence
from functools import cached_property, partial
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Vector
from gossipfl.learning.calibration import Claims, find_temperature
from gossipfl.learning.independence import independence_of
from gossipfl.learning.models.sequential import VALUE_LOSSES
from gossipfl.learning.own.basis import Basis
from gossipfl.learning.own.choice import candidates_for, wrong_classes
from gossipfl.learning.own.disturbance import has_all_classes
from gossipfl.learning.own.history import PARTS, History
from gossipfl.learning.own.line import fit_lines
from gossipfl.learning.own.lone import train_lone_networks
from gossipfl.learning.own.networks import CALL_OPERATIONS, train_network
from gossipfl.learning.own.own_model import OwnModel, Term, Validated, can_join, is_linear
from gossipfl.learning.own.recipe import Recipe
from gossipfl.learning.own.regression import Regression, regress, robust_weights
from gossipfl.learning.own.small_classes import (
    CLASS_OPERATIONS,
    Candidate,
    can_refit,
    find_small,
    refit_small,
)
from gossipfl.learning.own.tied import Tied, misleads, prefer_used
from gossipfl.learning.own.unmet.credible import explains, is_credible
from gossipfl.learning.own.unmet.keeping import NOWHERE, Elsewhere, is_taught, keep_unmet
from gossipfl.learning.own.unmet.rare import find_rare, keep_rare, raise_small_classes
from gossipfl.learning.own.unmet.start_up import without_start_up
from gossipfl.learning.trainer.model_rows import ModelRows

# The logit with which a correction votes for a class of which it is sure.
VOTE: Final = 4.0
# Wrong answers that each candidate gets, so that one or two real ones decide nothing.
WRONG_ANSWERS_MIN: Final = 2.0
# See `OwnModel.uses_shared`. The mix of equal parts has a reliance of 0.5, and still counts.
RELIANCE_MIN: Final = 0.45
LEVEL_PENALTY: Final = 0.3  # of the regression that measures a change of the level
# Above this share of wrong classes since a change, a second fit leaves the shared model out. It
# replaces the first fit if it halves the wrong answers.
CONTRADICTED: Final = 0.2
# In the second fit, all older rows together count as this number of new ones.
CONTRADICTED_ROWS: Final = 5
# See `Candidate`. With company, the shared model has learnt further cases than the device's own.
SHARED_TRUST: Final = 0.5
# Multiply-adds that take as long as the lines, the robust weights and the teaching of a table.
TABLE_OPERATIONS: Final = 150_000_000


def fit_own(
    history: History,
    shared: Vector,
    recipe: Recipe,
    operations: float = math.inf,
    lone: Sequence[Term] = (),
    *,
    elsewhere: Elsewhere = NOWHERE,
) -> OwnModel:
    """The own model on the shared one f32[d]. The result depends only on the arguments.

    history: at least ROWS_MIN rows.
    shared: all zeros if there is none. The model then has to be one that `can_join`.
    operations: about the most multiply-adds for a model that cannot be joined with a correction.
    lone: that of an earlier result for the same rows, which saves most of the time.
    """
    spec = history.spec
    if not can_join(spec):
        return _fine_tune(history, shared, recipe, operations)
    common = Term.of(spec, shared)
    if history.is_old.any() and spec.loss in VALUE_LOSSES:
        history = history.shifted(_change_of_level(history, common, recipe))
    fit = _Fit(history, common, recipe, lone, has_company=elsewhere.has_company)
    own = fit.solve(elsewhere.drawn)
    trusts_shared = fit.trusts_shared
    # New rows that lack a class could not teach it.
    has_all_anew = history.is_old.any() and has_all_classes(history, history.recent)
    if has_all_anew and fit.new_errors.mean() > CONTRADICTED:
        newer = attrs.evolve(history, old_rows=CONTRADICTED_ROWS)
        fresh = _Fit(newer, common.times(0.0), recipe, lone)
        of_fresh = fresh.solve()
        fit.operations += fresh.operations
        fresh.operations = fit.operations
        if fresh.new_errors.sum() + WRONG_ANSWERS_MIN < fit.new_errors.sum() / 2:
            fit = fresh
            own = of_fresh
    taught = keep_unmet(own, common, history, recipe, elsewhere, is_trusted=trusts_shared).merged()
    has_rare = bool(find_rare(spec, history.targets).any())
    is_helped = fit.uses_shared or has_rare or is_taught(own, taught, history, elsewhere)
    return OwnModel(
        spec,
        taught.parameters(spec),
        temperature=find_temperature(None, fit.claims),
        operations=fit.operations,
        uses_shared=trusts_shared and is_helped,
        lone=fit.lone,
        term=taught,
        validated=fit.validated,
        trusts_shared=trusts_shared,
        claims=fit.claims,
    )


def _fine_tune(history: History, shared: Vector, recipe: Recipe, operations: float) -> OwnModel:
    """The shared model, trained on for as long as that helps rows that are left out."""
    spec = history.spec
    if find_rare(spec, history.targets).any():  # training would forget these classes
        return OwnModel(spec, shared.copy())
    is_left_out = history.parts == PARTS - 1
    network = train_network(
        history, shared.copy(), recipe.settings, is_left_out=is_left_out, operations=operations
    )
    return OwnModel(spec, network.parameters, operations=network.operations)


def _change_of_level(history: History, shared: Term, recipe: Recipe) -> Float32Array:
    """f32[outputs]: how much higher the values lie since the change, at the same readings.

    The shared model has learnt a part of the change by heart, so its mean errors show too little.
    A regression of these errors can take its outputs back.
    """
    places, _ = history.sample()
    sample = history.take(places)
    is_old = history.is_old[places]
    wanted = _wanted(sample)
    basis = Basis.measure(sample.features, wanted, recipe)
    of_shared = shared.outputs(sample.features)
    errors = wanted - of_shared
    functions = basis.values(sample.features), shared.hidden(sample.features), of_shared
    values = np.hstack(functions, dtype=np.float32)
    regression = regress(values, errors, np.ones(len(places)), is_old, [LEVEL_PENALTY])
    (at_new_level,) = regression.outputs(values[is_old])
    change: Float32Array = (at_new_level - errors[is_old]).mean(0).astype(np.float32)
    return change


class _Fit:
    """The terms for a sample of the rows.

    claims: of the cross-validated outputs, after `solve`.
    uses_shared, trusts_shared: see `OwnModel`.
    new_errors: the cross-validation's wrong classes in each row since a change. 0 for values.
    validated: see `OwnModel`.
    """

    def __init__(
        self,
        history: History,
        shared: Term,
        recipe: Recipe,
        lone: Sequence[Term],
        *,
        has_company: bool = True,
    ) -> None:
        spec = history.spec
        places, weights = history.sample()
        self.sample = history.take(places)
        self._history = history
        self.claims: Claims | None = None
        self.uses_shared = True
        self.validated: Validated | None = None
        self._parts: IndexArray = history.parts[places]
        self._is_old = history.is_old[places]
        self.new_errors: IndexArray = np.zeros((~self._is_old).sum(), np.int64)
        self._sampled_weights = weights
        self._is_held = history.is_held[places]
        self._weights = weights * self.sample.targets[:, 1] if self.sample.weighted else weights
        self._has_values = spec.loss in VALUE_LOSSES
        self._wanted = _wanted(self.sample)
        self._shared = shared
        self._of_shared = shared.outputs(self.sample.features)
        self.trusts_shared = bool(self._of_shared.any())
        self._has_base = recipe.has_base(spec)
        self._can_tie = self._has_base and has_company and not self._has_values
        self._shared_trust = SHARED_TRUST if has_company else 0.0
        self._is_small = np.zeros(spec.outputs, np.bool_)
        if can_refit(spec, recipe):
            self._is_small = find_small(history)
        self._recipe = recipe
        self.operations = TABLE_OPERATIONS if self._has_base else 0
        self._candidates = candidates_for(
            spec, recipe, rows=len(history), has_shared=self.trusts_shared, has_company=has_company
        )
        self._basis = Basis.measure(
            self.sample.features, self._wanted, recipe, extrapolates=self._has_values
        )
        self._values = self._basis.values(self.sample.features)
        if self._has_values:
            self._weights = self._robust_weights(has_habits=recipe.table is not None)
        self.lone = lone
        if is_linear(spec):
            self.lone = [shared.times(0.0)] * PARTS
        elif not lone:
            lines = self._lines if self._has_values and self._has_base else ()
            self.lone, operations = train_lone_networks(history, self.sample, recipe, lines)
            self.operations += operations

    def solve(self, drawn: ModelRows | None = None) -> Term:
        """The own model, before the teachers of `keep_unmet`.  drawn: see `Elsewhere`."""
        has_classes = self.sample.spec.loss == "cross-entropy"
        if self.trusts_shared and self._has_base and has_classes:
            self.trusts_shared = is_credible(self._shared, lambda: self._outputs[0, 0], self.sample)
        lone = Term.sum(self.lone).times(1 / PARTS)
        if (tied := self._tie()) is not None:
            own, validated = tied
        else:
            probabilities, validated = self._choice
            reliance = self._candidates.reliance(probabilities)
            self.uses_shared = reliance > RELIANCE_MIN and self.trusts_shared
            own = self._sum(probabilities, lone)
        if self._is_small.any():
            is_lone = self._has_base and tied is None
            candidate = Candidate(own, validated, trust=1.0 if is_lone else self._shared_trust)
            own, validated = self._refit_small(candidate, drawn)
        self._record(validated.astype(np.float32))
        if drawn and self._recipe.history and self._has_values and self._has_base:
            rows = len(self._history)
            return without_start_up(own, self._shared, self.sample, drawn, self._recipe, rows)
        return self._with_rare(own, lone) if self._has_base and has_classes else own

    @cached_property
    def _lines(self) -> Sequence[Term]:
        if not any(mix.line for mix in self._candidates.mixes):
            return [Term.sum([self._shared.times(0.0)])] * PARTS
        return fit_lines(self.sample, self._parts, self._weights, self._is_old, self._recipe)

    @cached_property
    def _choice(self) -> tuple[Float64Array, Float64Array]:
        """The probabilities of the candidates, and their mean `_outputs` f64[n, outputs].

        A tied model that is nearly always right needs neither.
        """
        outputs = self._outputs
        if self.trusts_shared and self._has_base and self._has_values:
            outputs = self._drop_if_incredible(outputs)
        probabilities = self._weigh(outputs)
        return probabilities, np.tensordot(probabilities, outputs, 2)

    def _sum(self, probabilities: Float64Array, lone: Term) -> Term:
        """The sum of the terms, with the mean factors of the candidates."""
        line = Term.sum(self._lines).times(1 / PARTS)
        corrections = self._correct(self._mixed(lone, line), self._weights)
        shape = (*probabilities.shape, self.sample.spec.outputs)
        coefficients = np.moveaxis(corrections.coefficients, 1, 0).reshape(-1, *shape)
        correction = self._basis.term(np.einsum("pm,fpmk->fk", probabilities, coefficients))
        offsets = np.tensordot(probabilities, corrections.offsets.reshape(shape), 2)
        of_shared, of_lone, of_line, _ = probabilities.sum(0) @ self._candidates.factors
        terms = self._shared.times(of_shared), lone.times(of_lone), line.times(of_line)
        return Term.sum([*terms, correction.plus(offsets)])

    def _tie(self) -> tuple[Term, Float64Array] | None:
        """The model of tied.py and its cross-validated outputs. None if it is better alone."""
        table = self._recipe.table
        if table is None or not (self._can_tie and self.trusts_shared):
            return None
        basis = self._basis
        if not self._recipe.is_private:
            columns = self._recipe.columns(self.sample.spec.inputs)
            basis = prefer_used(basis, self._shared, self.sample.features, columns)
        tied = Tied(
            self._shared, self.sample, table, basis=basis, wanted=self._wanted, is_old=self._is_old
        )
        own, validated = tied.fit(self._weights, self._parts)
        self.operations += tied.operations
        wrong = self._count_wrong(validated)
        can_lose = misleads(wrong, wrong_alone=0.0)
        is_misled = can_lose and misleads(wrong, self._count_wrong(self._choice[1]))
        return None if is_misled else (own, validated)

    def _record(self, validated: Float32Array) -> None:
        """Keep what the cross-validated outputs f32[n, outputs] of the result show."""
        self.validated = Validated(validated[~self._is_old], self.sample.targets[~self._is_old])
        if not self._has_values:
            claims = self.sample.judge_outputs(validated).claims
            self.claims = claims and attrs.evolve(claims, weights=self._sampled_weights)
            self.new_errors = wrong_classes(self.sample, validated)[~self._is_old]

    def _refit_small(self, own: Candidate, drawn: ModelRows | None) -> tuple[Term, Float64Array]:
        """The model with new outputs for its small classes, and its cross-validated outputs."""
        candidates = [own]
        if self.trusts_shared:
            candidates.append(Candidate(self._shared, self._of_shared, self._shared_trust))
        refit = refit_small(candidates, self.lone, self._history, self._recipe, drawn)
        self.operations += CLASS_OPERATIONS * int(self._is_small.sum())
        return refit.term(candidates), refit.outputs

    def _with_rare(self, own: Term, lone: Term) -> Term:
        """With too few cases for a refit, the lone networks decide, until a teacher does."""
        is_rare = find_rare(self.sample.spec, self.sample.targets)
        is_known = is_rare & ~self._is_small & (self.sample.class_counts() > 0)
        return keep_rare(own, lone, self.sample, is_rare, is_known) if is_known.any() else own

    def _robust_weights(self, *, has_habits: bool) -> Float64Array:
        """Beside rows that the shared model knows by heart, all others would look like outliers."""
        weigh = partial(
            robust_weights,
            self._values,
            self._wanted,
            weights=self._weights,
            is_old=self._is_old,
            has_habits=has_habits,
        )
        weights = weigh(self._of_shared)
        if self._has_base and self.trusts_shared and (weights < self._weights).any():
            return np.maximum(weights, weigh(np.zeros_like(self._of_shared)))
        return weights

    @cached_property
    def _outputs(self) -> Float64Array:
        """f64[penalties, mixes, n, outputs], by terms that have left the row's part out.

        The shared model is the exception: it has learnt all rows but the held-out ones.
        """
        candidates = self._candidates
        shape = len(candidates.penalties), len(candidates.mixes), *self._wanted.shape
        outputs = np.empty(shape)
        for part, lone in enumerate(self.lone):
            is_judged = self._parts == part
            mixed = self._mixed(lone, self._lines[part])
            corrections = self._correct(mixed, self._weights * ~is_judged)
            added = corrections.outputs(self._values[is_judged])
            added = added.reshape(shape[0], -1, shape[1], shape[3]).swapaxes(1, 2)
            outputs[:, :, is_judged] = mixed[:, is_judged] + added
        return outputs

    def _drop_if_incredible(self, outputs: Float64Array) -> Float64Array:
        """The `_outputs` of the candidates for values that remain."""
        of_lone = outputs[:, self._candidates.factors[:, 0] == 0]
        # It can still teach, because rows in calm conditions cannot judge it.
        if explains(self._of_shared, of_lone.mean((0, 1)), self.sample):
            return outputs
        self._candidates = self._candidates.with_odds(0.0)
        return of_lone

    def _count_wrong(self, outputs: Float64Array) -> float:
        return float(wrong_classes(self.sample, outputs) @ self._weights)

    def _mixed(self, lone: Term, line: Term) -> Float64Array:
        """f64[mixes, n, outputs]: each mix without its correction."""
        features = self.sample.features
        outputs = np.stack([self._of_shared, lone.outputs(features), line.outputs(features)])
        mixed: Float64Array = np.tensordot(self._candidates.factors[:, :-1], outputs, 1)
        return mixed

    def _correct(self, mixed: Float64Array, weights: Float64Array) -> Regression:
        """The corrections of all mixes. Their outputs stand side by side."""
        factors = self._candidates.factors[:, -1, None, None]
        targets = factors * self._wanted
        if not self._candidates.votes:
            errors = self._wanted - mixed
            # Even half a correction has the whole level, which outliers have moved in the networks.
            levels = self._mean_of_new(errors, weights)
            targets = np.where(factors > 0, levels + factors * (errors - levels), 0)
        elif self.sample.spec.loss == "cross-entropy":
            weights = raise_small_classes(self._wanted.argmax(1), weights)
        penalties = [*self._candidates.penalties]
        rows, functions = self._values.shape
        size = min(rows, functions)
        self.operations += size * (rows * functions + len(penalties) * size**2) + CALL_OPERATIONS
        return regress(self._values, np.hstack(list(targets)), weights, self._is_old, penalties)

    def _mean_of_new(self, errors: Float64Array, weights: Float64Array) -> Float64Array:
        """f64[mixes, 1, outputs] of f64[mixes, n, outputs], without rows from before a change."""
        counted = weights * ~self._is_old
        shares = counted / (counted.sum() or 1)
        return np.asarray(shares[None] @ errors)

    def _weigh(self, outputs: Float64Array) -> Float64Array:
        """The probabilities f64[penalties, mixes] for `_outputs`."""
        if self._has_values:
            errors = outputs - self._wanted
            # Each value counts alike, whatever its size on this device.
            errors /= np.sqrt(np.square(errors).mean((0, 1, 2))) + np.finfo(np.float32).tiny
            losses = np.square(errors).mean(3) * self._weights
            rows = independence_of(self._values)
            return self._candidates.weigh(losses, 1e-12, rows, self._is_held)
        losses = wrong_classes(self.sample, outputs) * self._weights
        return self._candidates.weigh(losses, WRONG_ANSWERS_MIN, 1, self._is_held)


def _wanted(rows: ModelRows) -> Float64Array:
    """f64[n, outputs]: the values, or the votes for the right answers."""
    targets = rows.wanted()
    if rows.spec.loss == "cross-entropy":
        return VOTE * targets
    return targets if rows.spec.loss in VALUE_LOSSES else VOTE * (2 * targets - 1)
