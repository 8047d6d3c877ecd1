"""Judges the shared model between two rounds, and calls the `OwnLearner` of the cluster's rows."""

import math
from collections.abc import Sequence
from functools import partial
from typing import Final

import trio

from gossipfl.answers.local.definition import is_table
from gossipfl.answers.own_models import cluster_decay
from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Vector
from gossipfl.common.recycling import copy_vector
from gossipfl.common.systems.memory import return_freed
from gossipfl.data.transforms.statistics import Moments
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.answering.learner import OwnLearner, SharedModel
from gossipfl.jobs.answering.model import AnsweringModel
from gossipfl.jobs.answering.others import Others
from gossipfl.jobs.answering.snapshot import FixedModel
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.local_training import rows_of
from gossipfl.jobs.training.rehearsing import Rehearsing
from gossipfl.learning.evaluation import with_errors
from gossipfl.learning.learner import Evaluation
from gossipfl.learning.own.own_model import OwnModel
from gossipfl.learning.own.training import FIRST_ROUND, Moment
from gossipfl.learning.trainer import execution
from gossipfl.learning.trainer.offsets import with_offsets
from gossipfl.learning.trainer.training import Trainer
from gossipfl.runtime.environment import has_threads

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
        self._returned_s = -math.inf
        self._context = context
        self._others = Others(context, model, rehearsing)
        self._learner: OwnLearner | None = None
        self._follow_rows_in_use()
        answering.on_switch = self._follow_rows_in_use

    def _follow_rows_in_use(self) -> None:
        """The cluster's rows teach the own model unless there are local ones."""
        answering = self._answering
        if self._learner is not None:
            self._learner.close()
        self._learner = None
        if not answering.has_local_rows:
            self._learner = OwnLearner(
                self._context,
                rows_of(self._training),
                answering,
                self._others,
                model=self._model,
                own=None if answering.is_separate else answering.own,
                grown_model=self._grown_model,
            )

    def _grown_model(self) -> Vector | None:
        return self._model.to_predict_with(None)[0] if self._model.rounds >= FIRST_ROUND else None

    async def measure(self, *, may_train: bool, is_starting: bool = False) -> None:
        """See `Judge`."""
        may_train &= not (is_starting and self._can_postpone_fits())
        async with self._answering.switching:
            await self._measure(may_train=may_train, is_starting=is_starting)
        self._return_memory()

    def _can_postpone_fits(self) -> bool:
        """A device with a table must not answer with what a neighbour has just made of it."""
        answering = self._answering
        is_usable = answering.is_former and not answering.is_outdated
        has_own = is_usable and answering.fixed and answering.fixed.own
        adapts = answering.own is not None and answering.own.adapts
        return bool(has_own) or not (adapts and is_table(self._context.agreement))

    async def _measure(self, *, may_train: bool, is_starting: bool) -> None:
        training = self._training
        progress = self._progress
        average = copy_vector(self._mixer.replica.average)
        may_decay = self._rehearsing is None or self._rehearsing.may_decay
        judge = partial(self._judge, average, training.moments.entries() if may_decay else ())
        now = Moment(
            rounds=self._mixer.replica.rounds,
            edition=training.inputs.edition,
            may_train=may_train,
            is_starting=is_starting,
            spared_rounds=progress.spared_rounds,
        )

        def note(shared: SharedModel) -> None:
            progress.offsets = shared.offsets
            training.best.note(shared.evaluation, shared.whole, now.rounds, training.inputs.edition)

        if self._learner is None:
            shared = await self._run_blocking(judge)
            note(shared)
            progress.temperature = shared.evaluation.temperature
        else:
            fix = partial(self._fix, average)
            await self._learner.update(now, find_shared=judge, fix=fix, note_shared=note)

    def _fix(self, average: Vector, own: OwnModel) -> FixedModel:
        """The own model with the averaged model f32[d] on which it was fitted."""
        rows = rows_of(self._training)
        assert self._manifest is not None
        assert rows is not None
        return FixedModel(TrainedModel(self._manifest, average, rows.scale), own)

    def _return_memory(self) -> None:
        """Fits and saves leave megabytes free. Many nodes in one process use them in turn."""
        now_s = trio.current_time()
        is_due = now_s - self._returned_s >= RETURN_S
        if is_due and self._answering.own is not None and has_threads(self._run_blocking):
            self._returned_s = now_s
            return_freed()

    def _follow_rows(self, statistics: Sequence[Moments]) -> None:
        """Regularise the shared model for the rows that these statistics count."""
        manifest = self._manifest
        learner = self._training.learner
        own = self._answering.own
        if own is not None and manifest is not None and isinstance(learner, Trainer):
            learner.add_decay(cluster_decay(manifest, statistics, own.noise))

    def _judge(self, average: Vector, statistics: Sequence[Moments]) -> SharedModel:
        """Adapt the averaged model f32[d] to the device, and evaluate it. It can block."""
        training = self._training
        self._follow_rows(statistics)
        offsets = self._answering.find_offsets(average)
        adapted = with_offsets(average, offsets) if len(offsets) else average
        evaluation = training.learner.evaluate(adapted)
        whole = training.learner.complete(adapted)
        return SharedModel(whole, self._as_logged(evaluation, whole), offsets)

    def _as_logged(self, evaluation: Evaluation, whole: Vector) -> Evaluation:
        """The learner has limited values, which would hide the largest errors of this model."""
        rows = rows_of(self._training)
        if rows is None or rows.logged_values is None or evaluation.error is None:
            return evaluation
        assert self._manifest is not None
        assert rows.held_back is not None
        answers = execution.predict(self._manifest.model(), whole, rows.held_back.features)
        return with_errors(evaluation, answers, rows.logged_values)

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
