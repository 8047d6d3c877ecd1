"""Answers a node's new rows before it learns from them, and keeps its own model up to date."""

import math
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, Final

import attrs
import numpy as np

from gossipfl.answers.assessing.measuring import within_limits
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, Mask, Vector
from gossipfl.data.dataset import Dataset, is_time, moments_of_rows
from gossipfl.data.sampling.block import is_newest_block
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.basis import ExampleScale
from gossipfl.data.transforms.statistics import Scale
from gossipfl.fleet.gain import describe_gain, describe_growth
from gossipfl.jobs.answering import matching
from gossipfl.jobs.answering.lone import LoneModel
from gossipfl.jobs.answering.model import AnsweringModel
from gossipfl.jobs.answering.snapshot import FixedModel
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.learning.answers.record import Figures, Record
from gossipfl.learning.answers.scoring import Scorer
from gossipfl.learning.evaluation import with_errors
from gossipfl.learning.learner import Evaluation
from gossipfl.learning.own.training import FIRST_ROUND, Moment, OwnTraining
from gossipfl.learning.own.weights import Kind, Weights
from gossipfl.learning.quality import ROWS_MIN, Basis
from gossipfl.learning.rehearsal.claims import Claim
from gossipfl.learning.trainer import execution
from gossipfl.learning.trainer.model_rows import ModelRows
from gossipfl.learning.verdicts import Gain
from gossipfl.runtime.state.saved import Kept

# Name under which the store keeps the record.
ANSWERS: Final = "answers"
# When the scale moves by this many deviations, the cluster has met other readings. The own model
# is then fitted before its turn, at most once in this number of rounds.
MOVED: Final = 0.1
EARLY_FIT_ROUNDS: Final = 16


class RowExaminer:
    """Measures the answers of a node with labelled rows. Its methods run between two fits."""

    def __init__(
        self,
        context: JobContext,
        inputs: TrainingData,
        answering: AnsweringModel,
        own: OwnTraining,
        grown_model: Callable[[], Vector | None],
    ) -> None:
        """grown_model: returns the whole shared model f32[d], or None while it is too young."""
        manifest = context.job.manifest
        assert manifest is not None
        self._answering = answering
        self._context = context
        self._manifest = manifest
        self._schema = manifest.schema
        self._inputs = inputs
        self._own = own
        self._grown_model = grown_model
        # Answers outlast a new definition, if its outputs mean the same or it adds classes.
        self._outputs = self._schema.target, self._schema.classes, self._schema.units
        self._stored_rounds = context.saved.model.rounds if context.saved.model else 0
        outputs, self._had_company, self._learnt_moment, stored, known = _read(context.saved.kept)
        self._features = _features_of(self._schema)
        self._added = {*self._features} - {*(self._features if known is None else known)}
        self._former_classes = _find_former_classes(outputs, self._schema)
        is_continued = outputs == self._outputs or self._former_classes
        stored = stored if is_continued else None
        self._record = Record(scorer_of(manifest), stored, self._former_classes)
        self._corrected = -1  # the change whose sensor was reported
        match stored and context.saved.kept[ANSWERS][5:]:
            case (weights, twin_weights, int(corrected)):
                own.weights = Weights.decode(weights, manifest.model())
                own.twin_weights = Weights.decode(twin_weights, manifest.model())
                self._corrected = corrected
        self._is_saved = not (self._added or self._former_classes)
        self._removed: int | None = None
        self._figures = self._record.figures()
        self._basis: Basis = "validation"
        self._now: Moment | None = None
        self._verdict = ""
        self._fits = own.fits
        self._held_outputs = own.held_outputs
        self._early_fit_round = 0
        self._fitted_scale: Scale | None = None
        inputs.before_learning = self._look

    async def _look(self) -> None:
        """Exchanges change the model meanwhile, so the thread gets a copy."""
        models = self._grown_model(), self._answering.fixed
        await self._context.run_blocking(self._answer_new_rows, *models)

    def _answer_new_rows(self, shared: Vector | None, fixed: FixedModel | None) -> None:
        record = self._record
        is_start = self._removed is None
        before = record.answers
        if self._removed != self._inputs.removed:  # also at the start
            record.forget(matching.find_outdated(self._inputs, record.answers, is_start=is_start))
            self._removed = self._inputs.removed
        if is_start and matching.has_added_readings(self._inputs, self._schema, self._added):
            # The model could not read these rows so far.
            record.forget(np.ones(len(record.answers), np.bool_))
            shared = None
        for rows, count in self._inputs.take_unanswered():
            # A model that has only just begun says nothing about later ones.
            if shared is not None and (new := self._unlearnt(rows) if is_start else rows):
                self._answer(new, count * len(new) // len(rows), shared, fixed, is_start=is_start)
        newest = [float(moments_of_rows(rows).max()) for rows in self._inputs.kept()]
        if newest and max(newest) > 0 and max(newest) != self._learnt_moment:
            self._learnt_moment = max(newest)
            self._is_saved = False
        if record.answers is not before:
            are_held_out = self._figures is not None and self._figures.evaluation is None
            self._figures = record.figures() or (self._figures if are_held_out else None)
            self._is_saved = False

    def _unlearnt(self, rows: Dataset) -> Dataset | None:
        """Old rows look new at a start if their cells have changed, or the model's columns."""
        moments = moments_of_rows(rows)
        is_new = ~is_time(moments) | (moments > self._learnt_moment)
        if self._former_classes:  # the model could not name the others so far
            is_new &= np.isin(rows.targets, self._former_classes)
        places = np.flatnonzero(is_new)
        return rows.take(places) if places.size else None

    def _answer(
        self, raw: Dataset, count: int, shared: Vector, fixed: FixedModel | None, *, is_start: bool
    ) -> None:
        """With the scale from before these rows. They have already moved the present one."""
        own = self._own
        scale = self._inputs.scale
        if is_start and self._inputs.stored_scale is not None:
            scale = self._inputs.stored_scale
        scorer = self._record.scorer
        targets = raw.targets.reshape(len(raw), -1).astype(np.float32)

        if fixed is not None:
            together = fixed.outputs(raw.features)
        else:
            features = self._inputs.features_of(raw, scale)
            together = scorer.in_unit(execution.forward(scorer.spec, shared, features))
        fitted = self._recall(raw, shared) if is_start else own
        fitted_scale = self._fitted_scale or self._inputs.scale
        rows = ModelRows(scorer.spec, self._inputs.features_of(raw, fitted_scale), targets)
        twin = fitted.twin
        alone = np.full_like(together, np.nan) if twin is None else twin.outputs(rows)
        answers = self._limited(together, scorer.in_unit(alone))
        new = moments_of_rows(raw), targets, *answers
        is_untaught = self._find_untaught(raw, together)
        self._record.add(*new, count, is_lone=fitted.is_lone, is_left_out=is_untaught)
        if fitted.ensemble is not None:
            self._record.weigh(own.weights, targets, fitted.ensemble.outputs(rows))
        if twin is not None:
            self._record.weigh(own.twin_weights, targets, twin.candidate_outputs(rows))

    def _find_untaught(self, new: Dataset, outputs: Float32Array) -> Mask:
        """The rows of each class that the device has hardly had, if most of them are missed.

        The node learns the class from these very rows, so they say nothing about its later answers.
        """
        if self._record.scorer.spec.loss != "cross-entropy":
            return np.zeros(len(new), np.bool_)
        count = partial(np.bincount, minlength=outputs.shape[1])
        added = count(new.targets)
        is_untaught = 2 * count(new.targets[outputs.argmax(1) != new.targets]) > added
        if is_untaught.any():
            first = moments_of_rows(new).min()
            kept = self._inputs.kept_once()
            earlier = sum(count(rows.targets[moments_of_rows(rows) < first]) for rows in kept)
            # Single further cases of a rare class count, or only its hits would remain.
            is_untaught &= earlier < np.minimum(added, ROWS_MIN)
        return is_untaught[new.targets.astype(np.int64)]

    def _limited(
        self, together: Float32Array, alone: Float32Array
    ) -> tuple[Float32Array, Float32Array]:
        """Both outputs f32[n, outputs] as `ask` would give them, such as no power below 0."""
        experience = self._answering.experience
        met = self._answering.own_met
        if experience is not None and experience.limits is not None:
            together = together.clip(*experience.limits)
            if not met:  # at a start, only the stored limits are known
                alone = alone.clip(*experience.limits)
        return together, within_limits(self._manifest, met, alone)

    def _recall(self, new: Dataset, shared: Vector) -> OwnTraining:
        """Candidates are not stored. So rows that arrived while the node was stopped need a fit.

        The learner has these rows already.
        """
        inputs = self._inputs
        first = moments_of_rows(new).min()
        pairs = zip(self._own.rows(), (inputs.train, inputs.held_back), strict=True)
        parts = [(rows, moments_of_rows(raw)) for rows, raw in pairs if rows and raw]
        earlier = [(rows.where(at < first), at[at < first]) for rows, at in parts]
        if not earlier or self._own.fits:
            return self._own
        (train, *held), moments = zip(*earlier, strict=True)
        recent = matching.count_recent(inputs, self._record, moments, unanswered=len(new))
        then = Moment(
            rounds=max(self._stored_rounds, FIRST_ROUND),
            has_new_rows=self._record.count > 0,
            change=self._record.change(recent),
            order=lambda: np.argsort(np.concatenate(moments), kind="stable"),
            judges_held=False,
            has_company=self._had_company,
            has_shared=bool(shared.any()),
        )
        return self._own.recall(train, next(filter(None, held), None), shared, then)

    def examine(self, shared: Vector, now: Moment, of_shared: Evaluation) -> Evaluation:
        """Update the own model, and return the quality of the node's answers. It can block."""
        own = self._own
        record = self._record
        if now.may_train and now.rounds >= self._early_fit_round and self._has_scale_moved():
            self._early_fit_round = now.rounds + EARLY_FIT_ROUNDS
            own.finish(shared, self._completed(now))
        else:
            own.update(shared, self._completed(now))
        if own.fits != self._fits or own.held_outputs is not self._held_outputs:
            self._fits = own.fits
            self._held_outputs = own.held_outputs
            self._note_fit()
        if not record.decides and own.held_outputs is None:
            self._figures = None
        evaluation = None if self._figures is None else self._figures.evaluation
        if evaluation is None:
            return own.evaluation or of_shared
        own.calibrate(evaluation.claims)
        # The loss decides whether a model is useless. It is not if it has learnt since it answered.
        loss = min(evaluation.loss, of_shared.loss) if of_shared.samples else evaluation.loss
        return attrs.evolve(evaluation, loss=loss)

    def _has_scale_moved(self) -> bool:
        """Since the latest fit of the own model, as when a device with other readings joins."""
        old = self._fitted_scale
        new = self._inputs.scale
        if self._own.model is None or old is None or new is None or old is new:
            return False
        shift = np.abs(new.mean - old.mean) * new.inverse_deviation
        stretch = np.abs(new.inverse_deviation - old.inverse_deviation)
        return bool(((shift > MOVED) | (stretch > MOVED * old.inverse_deviation)).any())

    def _completed(self, now: Moment) -> Moment:
        """The moment, with what the record and the stamps of the rows say."""
        inputs = self._inputs
        record = self._record
        edition = now.edition + record.edition.to_bytes(8, "big")
        change = self._now.change if self._now else None
        if self._now is None or self._now.edition != edition:
            moments = matching.learner_moments(inputs)
            is_block = is_newest_block(inputs.train, inputs.held_back, later=record.count)
            self._basis = "newest" if is_block else "validation"
            if is_block and not record.count:
                recent = self._own.count_changed(matching.learner_order(inputs))
                record.note_earlier_change(matching.count_seen(inputs, moments, recent))
            change = record.change(matching.count_recent(inputs, record, moments))
        self._now = attrs.evolve(
            now,
            edition=edition,
            has_new_rows=record.count > 0,
            change=change,
            order=lambda: matching.learner_order(inputs),
            judges_held=not record.decides,
            has_company=now.has_company or self._had_company,
        )
        return self._now

    def _note_fit(self) -> None:
        inputs = self._inputs
        record = self._record
        self._fitted_scale = inputs.scale
        _, held = self._own.rows()
        if record.decides or self._own.held_outputs is None or not held or not inputs.held_back:
            return
        moments = moments_of_rows(inputs.held_back)
        outputs = self._own.held_outputs
        is_lone = self._own.is_held_lone
        answers = record.scorer.held_answers(held, moments, *outputs, is_lone=is_lone)
        together, alone = self._limited(answers.together, answers.alone)
        answers = attrs.evolve(answers, together=together, alone=alone)
        if (logged := inputs.logged_values) is not None:
            answers = attrs.evolve(answers, targets=logged)
            if self._own.evaluation is not None:
                self._own.evaluation = with_errors(self._own.evaluation, answers.together, logged)
        self._figures = record.note_held_out(answers, is_newest=self._basis == "newest")
        self._is_saved = False

    @property
    def lone(self) -> LoneModel | None:
        """The twin of the latest fit. None for a device that has never had a neighbour."""
        twin = self._own.twin if self._now and self._now.has_company else None
        scale = self._fitted_scale or self._inputs.scale
        met = self._answering.own_met
        return None if twin is None else LoneModel(self._manifest, twin, scale, met)

    @property
    def has_rival(self) -> bool:
        """Whether `report` has a gain to show."""
        definitions = self._context.definitions
        if definitions is not None and definitions.draft and definitions.newest is None:
            return False  # there is no shared model
        has_compared = self._figures is not None and bool(self._figures.gain.rows)
        return has_compared or self._own.twin is not None

    def report(self, known: Sequence[Claim], *, has_company: bool) -> None:
        """Write the other results into the node's `Progress`, its events and its store.

        known: what the model that answers has shown to know from other devices.
        """
        progress = self._context.progress
        figures = self._figures
        progress.basis = self._basis if figures is None else figures.basis
        progress.answers = None if figures is None else figures.answers
        self._had_company = self._had_company or has_company
        gain = Gain(verdict="too few rows") if figures is None else figures.gain
        classes = tuple(claim.subject for claim in known if claim.is_class)
        ranges = tuple(claim.subject for claim in known if not claim.is_class)
        gain = attrs.evolve(
            gain,
            classes_from_others=classes,
            classes_from_others_count=len(classes),
            ranges_from_others=ranges,
            ranges_from_others_count=len(ranges),
        )
        progress.gain = gain if self.has_rival else None
        if progress.gain is not None and gain.rows and gain.verdict != self._verdict:
            self._verdict = gain.verdict
            sentence = describe_gain(progress.gain)
            self._context.observer.emit("gain.changed", verdict=gain.verdict, gain=sentence)
        self._report_growth(figures)
        self._report_sensor()
        if not self._is_saved:
            stored = self._outputs, self._had_company, self._learnt_moment, self._record.encode()
            weights = self._own.weights.encode(), self._own.twin_weights.encode()
            values = *stored, self._features, *weights, self._corrected
            self._context.journal.put(Kept(ANSWERS, values, can_wait=True))
            self._context.saved.kept[ANSWERS] = values  # for the examiner of other rows
            self._is_saved = True

    def _report_sensor(self) -> None:
        """Once for a change, when the candidate with a corrected column has entered the mix."""
        own = self._own
        ensemble = own.ensemble
        if ensemble is None or ensemble.offset is None or own.weights.tried == self._corrected:
            return
        if Kind.SENSOR not in ensemble.shares(own.weights):
            return
        self._corrected = own.weights.tried
        self._is_saved = False
        place = ensemble.offset.place
        risen = ensemble.offset.size
        if self._fitted_scale is not None:
            inverses = self._fitted_scale.inverse_deviation
            risen /= float(inverses[place % len(inverses)])
        elif self._schema.input_scale:
            _, deviation = self._schema.input_scale[place]
            risen *= deviation / ExampleScale.factor(self._schema.inputs)
        column = self._schema.row_names[place]
        self._context.observer.emit("data.corrected", column=column, risen=round(risen, 4))

    def _report_growth(self, figures: Figures | None) -> None:
        progress = self._context.progress
        observer = self._context.observer
        former = progress.growth
        growth = progress.growth = None if figures is None else figures.growth
        if growth is not None and former is None:
            progress.announce("the error has grown")
            problem = describe_growth(growth)
            observer.emit("error.grown", before=growth.before, now=growth.now, problem=problem)
        elif growth is None and former is not None:
            observer.emit("error.usual")


def _features_of(schema: Schema) -> tuple[str, ...]:
    """Their names. Switches are left out, so that they are new once they have become numbers."""
    rules = schema.named_rules if schema.has_readings_as_inputs else {}
    names = (x for name, rule in rules.items() if rule.kind != "flag" for x in rule.names(name))
    return *names, *(schema.row_names[schema.present_width :] if schema.history_s else ())


def _find_former_classes(outputs: Any, schema: Schema) -> tuple[int, ...]:
    """The present code of each class of the stored outputs. Empty unless classes were added."""
    match outputs:
        case (schema.target, [*classes], schema.units) if len(classes) < len(schema.classes):
            if all(name in schema.classes for name in classes):
                return tuple(map(schema.classes.index, classes))
    return ()


def _read(kept: Mapping[str, Any]) -> tuple[Any, bool, float, Any, Any]:
    """What `report` has stored. The moment is the Unix time of the newest row, or 0."""
    match kept.get(ANSWERS):
        case (outputs, bool(had_company), float(moment), record, *more) if math.isfinite(moment):
            return outputs, had_company, moment, record, next(iter(more), None)
    return None, False, 0.0, None, None


def scorer_of(manifest: Manifest) -> Scorer:
    """Values with several units have none in common."""
    units = set(manifest.schema.units)
    has_unit = len(units) == 1 and not manifest.claims_probabilities
    return Scorer(manifest.model(), units.pop() if has_unit else "")
