"""Drives the own model of a device on one set of rows: the cluster's, or local ones.

Its callers only decide when an update is due, and supply the shared model. `quality.py` does that
between two rounds, and `jobs/local/learner.py` on its own clock.
"""

from collections.abc import Callable, Sequence

from attrs import evolve, frozen

from gossipfl.answers.assessing.measuring import can_have_experience
from gossipfl.common.arrays import Vector
from gossipfl.errors import StateError
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.answering.examiner import RowExaminer
from gossipfl.jobs.answering.experience import ExperienceKeeper
from gossipfl.jobs.answering.model import AnsweringModel
from gossipfl.jobs.answering.others import Others
from gossipfl.jobs.answering.snapshot import FixedModel
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.learning.learner import NO_OFFSETS, NOT_JUDGED, Evaluation
from gossipfl.learning.own.own_model import OwnModel
from gossipfl.learning.own.training import Moment, OwnTraining
from gossipfl.learning.rehearsal.claims import Claim
from gossipfl.tasks.registry import has_plain_outputs


@frozen(eq=False)
class SharedModel:
    """The shared model f32[d], with its offsets in it. On local rows it has no evaluation."""

    whole: Vector
    evaluation: Evaluation = NOT_JUDGED
    offsets: Vector = NO_OFFSETS


class OwnLearner:
    """Fits and judges the own model, offers it to the `AnsweringModel`, and reports the results."""

    def __init__(
        self,
        context: JobContext,
        inputs: TrainingData | None,
        answering: AnsweringModel,
        others: Others,
        *,
        model: NodeModel,
        own: OwnTraining | None,
        grown_model: Callable[[], Vector | None],
    ) -> None:
        """The job of `context` has the manifest of the rows.

        inputs: None for a job without sources.  own: None if no own model is fitted.
        grown_model: see `RowExaminer`.
        """
        self._context = context
        self._inputs = inputs
        self._answering = answering
        self._others = others
        self._model = model
        self._own = own
        self._fitted: FixedModel | None = None
        self._tested: tuple[object, ...] = ()
        self._known: list[Claim] = []
        self._examiner: RowExaminer | None = None
        self._keeper: ExperienceKeeper | None = None
        manifest = context.job.manifest
        if inputs is None or manifest is None:
            return
        if own is not None:
            self._examiner = RowExaminer(context, inputs, answering, own, grown_model)
        if has_plain_outputs(manifest.schema) and can_have_experience(manifest):
            self._keeper = ExperienceKeeper(context, inputs, answering, others)

    async def update(
        self,
        now: Moment,
        *,
        find_shared: Callable[[], SharedModel],
        fix: Callable[[OwnModel], FixedModel],
        note_shared: Callable[[SharedModel], None] = lambda _: None,
        waited_rounds: float = 0.0,
    ) -> None:
        """Fit the own model if that is due, and choose again which model answers.

        now: needs no `release`, `has_company` and `has_gaps`.
        find_shared: can block, and shares a thread with the fit. `note_shared` gets its result.
        fix: gives a newly fitted model its manifest and scale.
        waited_rounds: count for the handover if the cluster has made fewer.
        """
        now = evolve(
            now,
            release=self._context.progress.release,
            has_company=now.has_shared and self._model.has_company,
            has_gaps=self._others.has_gaps,
        )
        shared, evaluation = await self._context.run_blocking(self._examine, find_shared, now)
        note_shared(shared)
        self._fitted = self._follow_fit(fix)
        await self._answering.review(self._fitted, max(self._model.rounds, waited_rounds))
        self._note_quality(evaluation, shared.evaluation)
        if self._examiner is not None:
            self._answering.lone = self._examiner.lone
            known = await self._test_claims() if self._examiner.has_rival else []
            self._examiner.report(known, has_company=now.has_company)
        if self._keeper is not None:
            await self._keeper.update(None if self._own is None else self._own.validated)

    def _examine(
        self, find_shared: Callable[[], SharedModel], now: Moment
    ) -> tuple[SharedModel, Evaluation]:
        """The shared model, and the quality of the node's answers. It can block."""
        shared = find_shared()
        if self._examiner is None:
            return shared, shared.evaluation
        return shared, self._examiner.examine(shared.whole, now, shared.evaluation)

    def _follow_fit(self, fix: Callable[[OwnModel], FixedModel]) -> FixedModel | None:
        """Only a new fit gets a new base, because each base is stored and measured again."""
        own = None if self._own is None else self._own.model
        fitted = self._fitted
        if own is None:
            return None
        if fitted is None or fitted.own is None or fitted.own.vector is not own.vector:
            return fix(own)
        if fitted.own.temperature == own.temperature:
            return fitted
        return evolve(fitted, own=evolve(fitted.own, temperature=own.temperature))

    def _note_quality(self, evaluation: Evaluation, of_shared: Evaluation) -> None:
        """Let the status show this evaluation of the node's answers."""
        progress = self._context.progress
        is_local = self._answering.has_local_rows
        if not is_local:
            # Without a fixed model, the answers are those of the shared one.
            is_shared = self._answering.fixed is None
            progress.temperature = (evaluation if is_shared else of_shared).temperature
        elif self._own is not None:  # the rounds know only the constant loss of the cluster's rows
            _, held = self._own.rows()
            progress.constant_loss = held.constant_loss() if held else None
        progress.validation_loss = evaluation.loss if evaluation.samples else None
        progress.validation_rows = evaluation.samples
        progress.accuracy = evaluation.accuracy
        progress.hits = evaluation.hits
        progress.metrics = evaluation.metrics
        progress.metrics_left_out = evaluation.metrics_left_out
        is_from_chip = evaluation.naive_error is not None
        if is_local or self._model.training.has_units or is_from_chip:
            progress.error = evaluation.error
            progress.errors = evaluation.errors
            progress.naive_error = evaluation.naive_error

    def close(self) -> None:
        """Another learner takes over."""
        if self._examiner is not None and self._inputs is not None:
            self._inputs.before_learning = None
            self._answering.lone = None

    async def _test_claims(self) -> list[Claim]:
        """Those that hold for the model that answers, and would not alone."""
        claims: Sequence[Claim] = self._others.claims()
        if not claims:
            return []
        fixed = self._answering.fixed_in_use
        # The base of a fixed model is replaced with each fit, and no temperature changes an answer.
        base = None if fixed is None else fixed.base
        if base is not None and self._tested == (base, claims):
            return self._known
        try:
            model = self._answering.model(is_corrected=False)
        except StateError:  # training has diverged
            return []
        manifest = self._context.job.manifest
        assert manifest is not None
        if model.manifest.schema.names != manifest.schema.names:  # a release is on trial
            return self._known
        spec = manifest.model()
        lone = self._answering.lone
        alone = None if lone is None else lone.outputs

        def test() -> list[Claim]:
            return [claim for claim in claims if claim.is_learnt(spec, model.outputs, alone)]

        known: list[Claim] = await self._context.run_blocking(test)
        self._known = known
        self._tested = base, claims
        return known
