"""Keeps the answers of a device up to date with one set of rows: the cluster's, or local ones."""

from collections.abc import Callable, Sequence

from gossipfl.answers.assessing.measuring import can_have_experience
from gossipfl.common.arrays import Vector
from gossipfl.errors import StateError
from gossipfl.jobs.answering.examiner import RowExaminer
from gossipfl.jobs.answering.experience import ExperienceKeeper
from gossipfl.jobs.answering.model import AnsweringModel
from gossipfl.jobs.answering.others import Others
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.learning.learner import Evaluation
from gossipfl.learning.own.training import Moment, OwnTraining
from gossipfl.learning.rehearsal.claims import Claim
from gossipfl.runtime.progress import Progress
from gossipfl.tasks.registry import has_plain_outputs


class OwnLearner:
    """Each update calls `examine`, then `AnsweringModel.review`, and then `conclude`."""

    def __init__(
        self,
        context: JobContext,
        inputs: TrainingData,
        answering: AnsweringModel,
        others: Others,
        *,
        own: OwnTraining | None,
        grown_model: Callable[[], Vector | None],
    ) -> None:
        """context: its job has the manifest of the rows.  own: None if no own model is fitted.

        grown_model: see `RowExaminer`.
        """
        manifest = context.job.manifest
        assert manifest is not None
        self._manifest = manifest
        self._run_blocking = context.run_blocking
        self._inputs = inputs
        self._answering = answering
        self._others = others
        self._tested: tuple[object, ...] = ()
        self._known: list[Claim] = []
        self._examiner = None
        if own is not None:
            self._examiner = RowExaminer(context, inputs, answering, own, grown_model)
        self._keeper = None
        if has_plain_outputs(manifest.schema) and can_have_experience(manifest):
            self._keeper = ExperienceKeeper(context, inputs, answering, others)

    def examine(self, shared: Vector, now: Moment, of_shared: Evaluation) -> Evaluation:
        """See `RowExaminer.examine`."""
        if self._examiner is None:
            return of_shared
        return self._examiner.examine(shared, now, of_shared)

    async def conclude(self, now: Moment) -> None:
        """Report the gain, and measure the experience of the model that answers now."""
        if self._examiner is not None:
            self._answering.lone = self._examiner.lone
            known = await self._test_claims() if self._examiner.has_rival else []
            self._examiner.report(known, has_company=now.has_company)
        if self._keeper is not None:
            await self._keeper.update()

    def close(self) -> None:
        """Another learner takes over."""
        if self._examiner is not None:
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
        if model.manifest.schema.names != self._manifest.schema.names:  # a release is on trial
            return self._known
        spec = self._manifest.model()
        lone = self._answering.lone
        alone = None if lone is None else lone.outputs

        def test() -> list[Claim]:
            return [claim for claim in claims if claim.is_learnt(spec, model.outputs, alone)]

        self._known = await self._run_blocking(test)
        self._tested = base, claims
        return self._known


def note_quality(progress: Progress, evaluation: Evaluation, *, has_units: bool) -> None:
    """Let the status show this evaluation of the node's answers."""
    progress.validation_loss = evaluation.loss if evaluation.samples else None
    progress.validation_rows = evaluation.samples
    progress.accuracy = evaluation.accuracy
    progress.hits = evaluation.hits
    progress.metrics = evaluation.metrics
    progress.metrics_left_out = evaluation.metrics_left_out
    is_from_chip = evaluation.naive_error is not None
    if has_units or is_from_chip:
        progress.error = evaluation.error
        progress.errors = evaluation.errors
        progress.naive_error = evaluation.naive_error
