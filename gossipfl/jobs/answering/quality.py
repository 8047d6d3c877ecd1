"""Judges a node's model on its validation rows, and lets the examiner judge its answers."""

import math
from collections.abc import Sequence
from typing import Final

import trio

from gossipfl.cluster.assessing.measuring import can_have_experience
from gossipfl.cluster.own_models import cluster_decay
from gossipfl.common.arrays import Vector
from gossipfl.common.recycling import copy_vector
from gossipfl.common.systems.memory import return_freed
from gossipfl.data.transforms.statistics import Moments
from gossipfl.errors import StateError
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.answering.examiner import RowExaminer
from gossipfl.jobs.answering.experience import ExperienceKeeper
from gossipfl.jobs.answering.model import AnsweringModel
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.local_training import rows_of
from gossipfl.jobs.training.rehearsing import Rehearsing
from gossipfl.learning.evaluation import with_errors
from gossipfl.learning.learner import Evaluation
from gossipfl.learning.own.training import Moment
from gossipfl.learning.rehearsal.claims import Claim
from gossipfl.learning.trainer import execution
from gossipfl.learning.trainer.offsets import with_offsets
from gossipfl.learning.trainer.training import Trainer
from gossipfl.runtime.environment import has_threads
from gossipfl.tasks.registry import has_plain_outputs

# Least seconds between two returns of free memory to the system.
RETURN_S: Final = 5.0


class Quality:
    """The `Judge` of one job."""

    def __init__(
        self,
        context: JobContext,
        model: NodeModel,
        answering: AnsweringModel,
        rehearsing: Rehearsing | None,
    ) -> None:
        self._rehearsing = rehearsing
        self._manifest = context.job.manifest
        self._observer = context.observer
        self._progress = context.progress
        self._run_blocking = context.run_blocking
        self._answering = answering
        self._model = model
        self._training = model.training
        self._mixer = model.mixer
        self._tested: tuple[object, ...] = ()
        self._known: list[Claim] = []
        self._returned_s = -math.inf
        self._examiner = None
        rows = rows_of(model.training)
        if rows is not None and answering.own is not None:
            self._examiner = RowExaminer(context, rows, answering, model)
        self._keeper = None
        manifest = self._manifest
        is_assessed = (
            manifest and has_plain_outputs(manifest.schema) and can_have_experience(manifest)
        )
        if rows is not None and is_assessed:
            self._keeper = ExperienceKeeper(context, rows, answering, model)

    async def measure(self, *, may_train: bool) -> None:
        """See `Judge`."""
        training = self._training
        progress = self._progress
        average = copy_vector(self._mixer.replica.average)
        may_decay = self._rehearsing is None or self._rehearsing.may_decay
        statistics = training.moments.entries() if may_decay else ()
        now = self._moment(may_train=may_train)
        examiner = self._examiner

        def judge() -> tuple[Vector, Vector, Evaluation, Evaluation]:
            offsets, shared, of_shared = self._judge(average, statistics)
            of_answers = of_shared if examiner is None else examiner.examine(shared, now, of_shared)
            return offsets, shared, of_shared, of_answers

        progress.offsets, shared, of_shared, evaluation = await self._run_blocking(judge)
        training.best.note(of_shared, shared, now.rounds, training.inputs.edition)
        temperature = of_shared.temperature
        await self._answering.review(average)
        if examiner is not None:
            known = await self._test_claims() if examiner.has_rival else []
            examiner.report(known, has_company=now.has_company)
            if self._answering.fixed is None:  # the answers are those of the shared model
                temperature = evaluation.temperature
        progress.temperature = temperature
        self._note(evaluation)
        if self._keeper is not None:
            await self._keeper.update(self._rehearsing)
        self._return_memory()

    def _return_memory(self) -> None:
        """Fits and saves leave megabytes free. Many nodes in one process use them in turn."""
        now_s = trio.current_time()
        is_due = now_s - self._returned_s >= RETURN_S
        if is_due and self._examiner is not None and has_threads(self._run_blocking):
            self._returned_s = now_s
            return_freed()

    async def _test_claims(self) -> list[Claim]:
        """Those that hold for the model that answers."""
        claims = () if self._rehearsing is None else self._rehearsing.claims
        if not claims or self._manifest is None:
            return []
        fixed = self._answering.fixed_in_use
        # The base of a fixed model is replaced with each fit, and no temperature changes an answer.
        base = None if fixed is None else fixed.base
        if base is not None and self._tested == (base, claims):
            return self._known
        try:
            model = self._answering.snapshot().answering(self._manifest)
        except StateError:  # training has diverged
            return []
        spec = self._manifest.model()

        def test() -> list[Claim]:
            return [
                claim for claim in claims if claim.holds(spec, model.outputs(claim.rows.features))
            ]

        self._known = await self._run_blocking(test)
        self._tested = base, claims
        return self._known

    def _moment(self, *, may_train: bool) -> Moment:
        training = self._training
        return Moment(
            rounds=self._mixer.replica.rounds,
            edition=training.inputs.edition,
            release=self._progress.release,
            may_train=may_train,
            spared_rounds=self._progress.spared_rounds,
            has_company=self._model.has_company,
            has_gaps=self._rehearsing is None or self._rehearsing.has_gaps,
        )

    def _follow_rows(self, statistics: Sequence[Moments]) -> None:
        """Regularise the shared model for the rows that these statistics count."""
        manifest = self._manifest
        learner = self._training.learner
        own = self._answering.own
        if own is not None and manifest is not None and isinstance(learner, Trainer):
            learner.add_decay(cluster_decay(manifest, statistics, own.noise))

    def _judge(
        self, average: Vector, statistics: Sequence[Moments]
    ) -> tuple[Vector, Vector, Evaluation]:
        """The offsets for the averaged model f32[d], the whole model with them, and its evaluation.

        It can block.
        """
        training = self._training
        self._follow_rows(statistics)
        offsets = self._answering.find_offsets(average)
        adapted = with_offsets(average, offsets) if len(offsets) else average
        evaluation = training.learner.evaluate(adapted)
        whole = training.learner.complete(adapted)
        return offsets, whole, self._as_logged(evaluation, whole)

    def _as_logged(self, evaluation: Evaluation, whole: Vector) -> Evaluation:
        """The learner has limited values, which would hide the largest errors of this model."""
        rows = rows_of(self._training)
        if rows is None or rows.logged_values is None or evaluation.error is None:
            return evaluation
        assert self._manifest is not None
        assert rows.held_back is not None
        answers = execution.predict(self._manifest.model(), whole, rows.held_back.features)
        return with_errors(evaluation, answers, rows.logged_values)

    def _note(self, evaluation: Evaluation) -> None:
        progress = self._progress
        progress.validation_loss = evaluation.loss if evaluation.samples else None
        progress.validation_rows = evaluation.samples
        progress.accuracy = evaluation.accuracy
        progress.hits = evaluation.hits
        progress.metrics = evaluation.metrics
        progress.metrics_left_out = evaluation.metrics_left_out
        is_from_chip = evaluation.naive_error is not None
        if self._training.has_units or is_from_chip:
            progress.error = evaluation.error
            progress.errors = evaluation.errors
            progress.naive_error = evaluation.naive_error

    def report_round(self, *, neighbours: int) -> None:
        """See `Judge`."""
        replica = self._mixer.replica
        progress = self._progress
        metrics = {name: metric.value for name, metric in progress.metrics.items()}
        observer = self._observer.adding(metrics=metrics) if metrics else self._observer
        observer.emit(
            "round",
            round=replica.rounds,
            loss=None if math.isnan(progress.loss) else round(progress.loss, 5),
            validation_loss=progress.validation_loss,
            accuracy=progress.accuracy,
            error=progress.error,
            drift=progress.drift,
            drift_feature=progress.drift_feature,
            residual=round(replica.guard.residual, 5),
            neighbours=neighbours,
            exchanges=self._mixer.applied,
        )
