"""Keeps a device's own model and its lone twin up to date, within a share of its rounds' work.

Both are fitted after the first rounds, and again when the rows or their scale have changed. They
are also fitted again when the shared model has aged or moved far, the twin only if it then gets
more steps. After each fit, the next one waits until the rounds have paid for it.
Meanwhile the own model follows the shared one, as long as the rows stay the same.
"""

from collections.abc import Callable, Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, IndexArray, Vector
from gossipfl.learning.calibration import Claims, find_temperature
from gossipfl.learning.learner import Evaluation
from gossipfl.learning.own.disturbance import find_disturbances, is_sorted_last
from gossipfl.learning.own.ensemble import Change, Ensemble, Evidence, LoneNetworks, fit_ensemble
from gossipfl.learning.own.held import Judgement, answer_in_turn
from gossipfl.learning.own.history import ROWS_MIN, History
from gossipfl.learning.own.networks import training_operations
from gossipfl.learning.own.noise import noise_of
from gossipfl.learning.own.own_model import OwnModel, Validated, can_join
from gossipfl.learning.own.pruning import prune
from gossipfl.learning.own.recipe import Recipe
from gossipfl.learning.own.twin import Twin, fit_twin, is_base, twin_steps
from gossipfl.learning.own.unmet.keeping import Elsewhere, Teacher
from gossipfl.learning.own.unmet.news import has_learnt
from gossipfl.learning.own.weights import Kind, Weights
from gossipfl.learning.trainer import execution
from gossipfl.learning.trainer.model_rows import ModelRows

# Before this round, the shared model has too little to build on. Tables build on their twin.
FIRST_ROUND: Final = 32
# An own model is outdated when the rounds have grown by this share, within these limits.
AGE_SHARE: Final = 0.5
AGE_MIN: Final = 8
AGE_MAX: Final = 512
# The same share for `_rebuild`. It is larger, because a rebuild is outside the budget for fits.
REBUILD_SHARE: Final = 1.0
# An own model is also outdated when the shared model has moved by this share of its length, as
# after a device has joined. A quiet node would take hours for the rounds above.
MOVED_SHARE: Final = 0.1
# The distance is measured after this many rounds, since some shared models never stand still.
MOVED_ROUNDS: Final = 32
# In this number of rounds, at most one fit comes before its turn for a new class or range.
NEWS_ROUNDS: Final = 32
# The mix is outdated when this share of its weight has moved. At the second share, the fit does not
# wait until it is paid for.
WEIGHT_MOVED: Final = 0.25
WEIGHT_JUMPED: Final = 0.6
# With this many times the rows, the candidates are other models than those that earned the weights.
RENEWED: Final = 2
# Squares of larger inputs overflow in float32. Only inputs that are not standardised can reach it.
INPUT_MAX: Final = 1e12
# The following numbers are multiply-adds, of which one core makes about 1e10 a second.
# What each round pays for fits, beside half of its own training.
ROUND_OPERATIONS: Final = 1.5e7
# Quiet rounds save at most this much, so that a change of the rows seldom has to wait.
SAVED_OPERATIONS: Final = 4e9
# One network may always take this much. A large model gets more as its rounds go on.
NETWORK_OPERATIONS: Final = 5e9
# The most networks of one fit: own model and twin, each with and without the held-out rows.
NETWORKS: Final = 4


@attrs.frozen(kw_only=True)
class Terms:
    """What does not change while a node runs.

    adapts: whether the device answers with its own model. Otherwise only the twin is fitted.
    holds_out: whether the device holds out a share of its rows. With few, that can be none yet.
    first_round: that of the first fit. A device with `Recipe.has_base` does not wait for it.
    """

    recipe: Recipe
    adapts: bool = True
    holds_out: bool = True
    first_round: int = FIRST_ROUND


@attrs.frozen(kw_only=True)
class Moment:
    """The state of a node at an update.

    edition: changes with the rows and their scale.
    release: number of the release that the shared model has adopted, or 0.
    may_train: False while the device has to save power.
    is_starting: whether the shared model changes so quickly that a fit would soon be outdated.
        Only urgent fits and those for a new class or range are made then.
    spared_rounds: those that a quiet node has left out since its start. They pay for fits too.
    has_new_rows, change: see `Evidence`.  order: returns that of `History`.
    judges_held: whether `OwnTraining.held_outputs` are needed.
    has_company: whether the node has learnt from others. A lone node needs no twin, and
        for a table it prefers its lone networks and its line to its shared model.
    has_gaps: see `Elsewhere`.
    has_shared: False if no shared model is of use. The vector then has only zeros, and the own
        model is the twin. A model that is too deep or large for `can_join` then has neither.
    """

    rounds: int
    edition: bytes = b""
    release: int = 0
    may_train: bool = True
    is_starting: bool = False
    spared_rounds: float = 0.0
    has_new_rows: bool = False
    change: Change | None = None
    order: Callable[[], IndexArray | None] = lambda: None
    judges_held: bool = True
    has_company: bool = True
    has_gaps: bool = False
    has_shared: bool = True

    @property
    def usual_rounds(self) -> float:
        """The rounds that the node has made or left out."""
        return self.rounds + self.spared_rounds


class OwnTraining:
    """The own model and the twin of one device. One call at a time, from any thread.

    model: the mix of `ensemble`. None while the device answers with the shared model.
    weights, twin_weights: of the candidates of both. The caller updates them with each new row.
        With company, the held-out rows set `weights` first, see held.py.
    twin: fitted on the same rows. None without company, or if it could not finish its training.
    held_outputs: f32[n, outputs] for the held-out rows, together and alone. They come from fits
        without these rows. `model` and `twin` have learnt them, since the newest rows matter most.
    evaluation: of the first of these outputs, if they are those of an own model.
    is_held_lone: `is_lone` for that own model. Without the held-out rows, a fit can differ in this.
    fits: counts how often all these were renewed.
    """

    def __init__(
        self,
        rows: Callable[[], tuple[ModelRows, ModelRows | None]],
        terms: Terms,
        drawn: Callable[[], ModelRows | None] = lambda: None,
        teachers: Callable[[], Sequence[Teacher]] = tuple,
    ) -> None:
        """rows: returns the present training rows and held-out rows.

        drawn, teachers: return the rows and the former models of `Elsewhere`.
        """
        self.rows = rows
        self._drawn = drawn
        self._teachers = teachers
        self._now = Moment(rounds=0)
        self.model: OwnModel | None = None
        self.ensemble: Ensemble | None = None
        self.twin: Twin | None = None
        spec = rows()[0].spec
        self.weights = Weights.first(spec)
        self.twin_weights = Weights.first(spec)
        self.held_outputs: tuple[Float32Array, Float32Array | None] | None = None
        self.evaluation: Evaluation | None = None
        self.is_held_lone = False
        self.fits = 0
        self._terms = terms
        self._fitted: Moment | None = None
        self._fitted_rows = 0
        self._fitted_weights = self.weights.of_kinds
        self._fitted_shared: Vector = np.empty(0, np.float32)
        self._built_at = 0  # the round of the shared model in the own one
        self._compared_at = 0.0  # the latest round of `_lacks_news`
        self._twin_steps = 0
        self._held_twin: Twin | None = None  # fitted without the held-out rows
        # Of the fits for the present rows, by the kind of model and the number of its rows.
        self._former: dict[tuple[str, int], LoneNetworks] = {}
        self._release: int | None = None
        self._paid_at = 0.0  # the round that pays for the latest fit
        self._spent = 0
        self._noise: tuple[tuple[int, int], float] | None = None

    @property
    def is_lone(self) -> bool:
        """Whether `model` could beat the twin without any cluster; see `without_shared`."""
        return self.model is not None and self._is_lone(self.model)

    def _is_lone(self, own: OwnModel) -> bool:
        """For a table, an own model that owes nothing to the shared one is the twin itself."""
        return not (own.uses_shared or is_base(own.spec, self._terms.recipe))

    @property
    def validated(self) -> Validated | None:
        """A cross-validation of the rows. The twin's is not flattered by a shared model."""
        has_twin = self.twin is not None and is_base(self.twin.model.spec, self._terms.recipe)
        ensemble = self.twin.ensemble if self.twin and has_twin else self.ensemble
        return None if ensemble is None else ensemble.models[Kind.OWN].validated

    def noise(self) -> float:
        """See `noise_of`. It is estimated again after each fit, and when the rows have doubled."""
        rows, _ = self.rows()
        state = self.fits, len(rows).bit_length()
        if self._noise is None or self._noise[0] != state:
            self._noise = state, noise_of(rows, self._terms.recipe)
        return self._noise[1]

    def count_changed(self, order: IndexArray | None) -> int:
        """The rows since a recent disturbance began, or 0.  order: that of `History`."""
        history = History(*self.rows(), order)
        disturbances = find_disturbances(history, self._terms.recipe) if history.rows else []
        # Most real logs have a short one somewhere, which is not worth further fits.
        for stretch in reversed(disturbances):
            if stretch.stop - stretch.start > len(history) - stretch.stop:
                changed = len(history) - int(stretch.start)
                return 0 if is_sorted_last(history, self._terms.recipe, changed) else changed
        return 0

    def update(self, shared: Vector, now: Moment) -> None:
        """Fit what is due, on the whole shared model f32[d]."""
        if not (self._prepare(shared, now) and now.may_train):
            return
        if self._is_urgent(now):
            self._fit(shared, now)
        elif not now.is_starting:
            self._refresh(shared, now)
        if self._lacks_news(shared, now):
            self._fit(shared, now)

    def calibrate(self, later: Claims | None) -> None:
        """Set the temperature of `model`.  later: its answers to new rows, if there are enough."""
        if self.model is None or self.ensemble is None:
            return
        validated = self.ensemble.models[Kind.OWN].claims
        if validated is None and later is None and self.evaluation is not None:
            later = self.evaluation.claims  # a cross-validation would have these rows too
        temperature = find_temperature(later, validated)
        if temperature != self.model.temperature:
            self.model = attrs.evolve(self.model, temperature=temperature)

    def expire(self) -> None:
        """Let the next `update` fit, whatever that costs. The present model answers until then."""
        self._fitted = None

    def finish(self, shared: Vector, now: Moment) -> None:
        """Like `update`, but without delay, as a simulation needs it."""
        if self._prepare(shared, now):
            self._fit(shared, now)

    def recall(
        self, rows: ModelRows, held: ModelRows | None, shared: Vector, now: Moment
    ) -> OwnTraining:
        """The candidates that the device had with these rows. They share the present weights."""
        past = OwnTraining(lambda: (rows, held), self._terms, self._drawn, self._teachers)
        past.weights = self.weights
        past.twin_weights = self.twin_weights
        past.finish(shared, now)
        return past

    @property
    def adapts(self) -> bool:
        """Whether the settings allow an own model."""
        return self._terms.adapts and self._terms.holds_out

    def _prepare(self, shared: Vector, now: Moment) -> bool:
        """Drop what has become useless. Returns whether there is anything to build on."""
        # A release replaces what the cluster has learnt, so no own model may keep that alive.
        is_replaced = self._release not in (None, now.release)
        self._release = now.release
        self._now = now
        rows, _ = self.rows()
        has_rows = len(rows) >= ROWS_MIN and self._terms.holds_out
        is_usable = bool(np.isfinite(shared).all()) if now.has_shared else can_join(rows.spec)
        can_build = has_rows and is_usable
        if is_replaced or not can_build:
            self._drop()
        has_waited = now.rounds >= self._terms.first_round
        return can_build and (has_waited or self._terms.recipe.has_base(rows.spec))

    def _drop(self) -> None:
        self.model = self.ensemble = self.twin = self.held_outputs = self.evaluation = None
        self._fitted = self._held_twin = None

    def _moved_weight(self) -> float:
        """The share of the mix that has gone to other candidates since the latest fit."""
        return float(np.abs(self.weights.of_kinds - self._fitted_weights).sum() / 2)

    def _is_urgent(self, now: Moment) -> bool:
        """Whether a fit cannot wait until it is paid for."""
        last = self._fitted
        if last is None or self._moved_weight() > WEIGHT_JUMPED:
            return True
        if now.change and (last.change is None or last.change.number != now.change.number):
            return True
        return _sources(now) != _sources(last) or self._count() >= RENEWED * self._fitted_rows

    def _refresh(self, shared: Vector, now: Moment) -> None:
        if self._is_due(shared, now):
            self._fit(shared, now)
        elif now.has_shared and _has_aged(self._built_at, now, REBUILD_SHARE):
            self._rebuild(shared, now)

    def _is_due(self, shared: Vector, now: Moment) -> bool:
        last = self._fitted
        if last is None or now.usual_rounds < self._paid_at:
            return False
        if _needs(last) != _needs(now) or self._moved_weight() > WEIGHT_MOVED:
            return True
        if now.has_shared and _has_aged(last.rounds, now):
            return True
        has_waited = now.usual_rounds - last.usual_rounds >= MOVED_ROUNDS
        return has_waited and _has_moved(self._fitted_shared, shared)

    def _lacks_news(self, shared: Vector, now: Moment) -> bool:
        """Whether the cluster has learnt a class or a range since the own model was built."""
        if now.usual_rounds < self._compared_at + NEWS_ROUNDS:
            return False
        self._compared_at = now.usual_rounds
        drawn = self._drawn()
        former = None if self.ensemble is None else self.ensemble.models.get(Kind.SHARED)
        if not drawn or former is None or self._built_at == now.rounds:
            return False
        return has_learnt(former.vector, shared, drawn)

    def _count(self) -> int:
        return sum(len(rows) for rows in self.rows() if rows)

    def _has_same_rows(self, now: Moment) -> bool:
        last = self._fitted
        count = self._count()
        return last is not None and _needs(last) == _needs(now) and self._fitted_rows == count

    def _rebuild(self, shared: Vector, now: Moment) -> None:
        """Put the own model on the newer shared one. That is cheap with the same lone networks.

        Not with other rows, which the own model would then know before its twin.
        The held-out rows are judged again, or the shown error would be that of a younger model.
        """
        former = self.model
        rows, held = self.rows()
        has_lone = self.ensemble is not None and self.ensemble.models[Kind.OWN].lone
        if former is None or not has_lone or not self._has_same_rows(now):
            return
        self._built_at = now.rounds
        history = History(rows, held, now.order(), self._terms.recipe.newest)
        if not _is_finite(rows, shared):
            return
        if held and self.held_outputs is not None:
            self._judge(history, held, shared, 0)
        if own := self._mix(history, shared, 0, now):
            self.model = attrs.evolve(own, temperature=former.temperature)

    def _fit(self, shared: Vector, now: Moment) -> None:
        rows, held = self.rows()
        if not all(_is_finite(some, shared) for some in (rows, held) if some):
            self._drop()
            return
        recipe = self._terms.recipe
        history = History(rows, held, now.order(), recipe.newest)
        examples = recipe.settings.local_steps * recipe.settings.batch_size
        income = ROUND_OPERATIONS + training_operations(rows.spec.operations, examples) / 2
        limit = max(NETWORK_OPERATIONS, income * now.rounds / NETWORKS)
        has_same_rows = self._has_same_rows(now)
        if not has_same_rows:
            self._former.clear()
        if self._fitted_rows and len(history) > RENEWED * self._fitted_rows:
            self.weights = Weights.first(rows.spec)
            self.twin_weights = Weights.first(rows.spec)
        steps = 0 if is_base(rows.spec, recipe) else twin_steps(len(history), recipe, now.rounds)
        # The twin does not depend on the shared model.
        keeps_twin = has_same_rows and steps == self._twin_steps and self.twin is not None
        self._twin_steps = steps
        self._spent = 0
        is_twin = self._terms.adapts and not now.has_shared
        if is_twin:
            self.twin = None
        elif not keeps_twin:
            evidence = _evidence(self.twin_weights, now)
            twin = self._fit_twin(history, limit, evidence) if now.has_company else None
            self.twin = None if twin is None or twin.is_cut_short else twin
        if is_twin or not keeps_twin:
            self._held_twin = None
        if held and now.judges_held:
            self._judge(history, held, shared, limit)
        else:
            self.held_outputs = self.evaluation = None
        self.model = self._mix(history, shared, limit, now)
        self.calibrate(None)
        if is_twin and self.ensemble is not None and self.model is not None:
            self.twin = Twin.of(self.ensemble, self.model)
            self.held_outputs = self.held_outputs and (self.held_outputs[0],) * 2
        self.fits += 1
        self._fitted = now
        self._built_at = now.rounds
        self._fitted_rows = len(history)
        self._fitted_shared = shared.copy()
        saved_since = now.usual_rounds - SAVED_OPERATIONS / income
        self._paid_at = max(self._paid_at, saved_since) + self._spent / income

    def _judge(self, history: History, held: ModelRows, shared: Vector, limit: float) -> None:
        """Answer the held-out rows with fits on the others, and let them weigh the candidates."""
        learnt = history.without_held()
        if self._held_twin is None and self.twin is not None:
            self._held_twin = self._fit_twin(learnt, limit, Evidence())
        twin = self._held_twin
        alone = None if twin is None else twin.outputs(held)
        ensemble = self._fit_ensemble(learnt, shared, limit, Evidence(), twin)
        if ensemble is None:
            self.held_outputs = execution.forward(held.spec, shared, held.features), alone
            self.evaluation = None
            self.is_held_lone = False
            return
        if alone is None:  # a lone node stays what a twin stands for
            outputs = ensemble.models[Kind.OWN].outputs(held)
            judgement = Judgement(outputs, Weights.first(held.spec))
        else:
            judgement = answer_in_turn(ensemble, held, history.held_order)
        self.weights.replace_held(judgement.weights.of_experts)
        self.held_outputs = judgement.outputs, alone
        self.evaluation = held.judge_outputs(judgement.outputs)
        self.is_held_lone = self._is_lone(ensemble.mix(judgement.weights))

    def _mix(self, history: History, shared: Vector, limit: float, now: Moment) -> OwnModel | None:
        evidence = _evidence(self.weights, now)
        self.ensemble = self._fit_ensemble(history, shared, limit, evidence, self.twin)
        self._fitted_weights = self.weights.of_kinds
        if self.ensemble is None:
            return None
        return prune(self.ensemble.mix(self.weights), history, self._terms.recipe, self._drawn())

    def _fit_ensemble(
        self,
        history: History,
        shared: Vector,
        limit: float,
        evidence: Evidence,
        twin: Twin | None = None,
    ) -> Ensemble | None:
        if not self._terms.adapts:
            return None
        recipe = self._terms.recipe
        now = self._now
        is_taught = now.has_company or bool(now.release) or recipe.start is not None
        key = "twin" if is_base(history.spec, recipe) else "own", len(history)
        ensemble = fit_ensemble(
            history,
            shared,
            recipe,
            evidence,
            operations=limit,
            former=self._former.get(key),
            elsewhere=Elsewhere(self._drawn(), now.has_gaps, self._teachers(), is_taught),
            twin=None if twin is None else twin.as_candidate(history, recipe),
        )
        self._former[key] = ensemble.lone
        self._spent += ensemble.operations
        return ensemble

    def _fit_twin(self, history: History, limit: float, evidence: Evidence) -> Twin:
        key = "twin", len(history)
        former = self._former.get(key)
        recipe = self._terms.recipe
        twin = fit_twin(history, recipe, limit, self._twin_steps, evidence=evidence, former=former)
        self._former[key] = twin.ensemble.lone
        self._spent += twin.operations
        return twin


def _evidence(weights: Weights, now: Moment) -> Evidence:
    return Evidence(weights=weights, has_rows=now.has_new_rows, change=now.change)


def _has_aged(rounds: int, now: Moment, share: float = AGE_SHARE) -> bool:
    return now.rounds - rounds >= min(max(share * rounds, AGE_MIN), AGE_MAX)


def _has_moved(former: Vector, shared: Vector) -> bool:
    with np.errstate(over="ignore"):  # a model that diverges
        return bool(np.linalg.norm(shared - former) > MOVED_SHARE * np.linalg.norm(former))


def _needs(now: Moment) -> tuple[object, ...]:
    """What a fit depends on, apart from the shared model."""
    return now.edition, now.change, now.judges_held, now.has_shared


def _sources(now: Moment) -> tuple[bool, bool]:
    """What the device can learn from. A change of this is rare, and does not wait."""
    return now.has_shared, now.has_company


def _is_finite(rows: ModelRows, shared: Vector) -> bool:
    """Whether no sum overflows. If the shared model has diverged, the node restores it soon."""
    features = rows.features
    if max(features.max(initial=0), -features.min(initial=0)) > INPUT_MAX:
        return False
    outputs = execution.forward(rows.spec, shared, features[-ROWS_MIN:])
    return bool((np.abs(outputs) < INPUT_MAX).all())
