"""Releases of models: first used for predictions only, then merged into the trained model."""

from collections import deque
from collections.abc import Mapping
from functools import partial
from typing import Any, Final

import numpy as np
import trio

from gossipfl.cluster.privacy.ledger import Budget
from gossipfl.cluster.releases.bounds import ModelBounds
from gossipfl.cluster.releases.comparison import Comparison, compare
from gossipfl.cluster.releases.private_reports import (
    REPORTS_MAX,
    compare_privately,
    open_report_budget,
)
from gossipfl.cluster.releases.rollout import Step
from gossipfl.common.arrays import Vector, pack_floats, unpack_floats
from gossipfl.errors import StateError, TrainingFailed
from gossipfl.gossip.links.mesh import Mesh, Neighbour
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.rollouts.release_track import Track
from gossipfl.learning.learner import Evaluation
from gossipfl.runtime.state.saved import Kept

# Maximum time to wait for open exchanges before the model jumps.
LEAVING_MAX_S: Final = 15.0
# Name in the store: for the last adoptions, the number of the release and the model before each.
BEFORE: Final = "release-before"
BEFORE_MAX: Final = 4  # each takes as much memory as the model
# Likewise the number of reports, if the cluster hides rows but has no ledger.
REPORTED: Final = "release-reports"


class ModelTrack(Track[Vector]):
    """The releases of models in one node."""

    subject = "release"

    def __init__(self, context: JobContext, mesh: Mesh, model: NodeModel) -> None:
        agreement = context.agreement
        super().__init__(ModelBounds(agreement.id, agreement.parameters), context, mesh, model)
        self._forms = agreement.protection.rules("verdicts").keys()
        self._reports = _report_budget(context)
        self._reports_made: int = context.saved.kept.get(REPORTED, 0)
        self._random_bytes = context.environment.random_bytes
        self._mixer = model.mixer
        self._checkpoints = model.checkpoints
        self._evaluate = partial(context.job.task.judge_release, model.training.learner)
        self._run_blocking = context.run_blocking
        before = _stored_models(context.saved.kept, model.mixer.replica.parameters)
        self._before = deque(before, BEFORE_MAX)
        self._leaving_s: float | None = None
        self._progress.release = self._rollout.adopted

    def keeps_from(self, neighbour: Neighbour) -> bool:
        """Whether not to mix with this neighbour: its model or ours is about to jump."""
        if self._leaving_s is not None and self.moves:
            return True
        self._leaving_s = None  # the release can fail or be withdrawn during the wait
        return self._distribution.is_apart(neighbour.id, trio.current_time())

    @property
    def moves(self) -> bool:
        """Whether the model is about to jump."""
        return self._rollout.step(trio.current_time()) in ("adopt", "undo")

    @property
    def in_use(self) -> Vector | None:
        """The released model f32[d] while it is tried: predictions use it."""
        return self._rollout.in_use

    async def _judge(self) -> None:
        release = self._rollout.release
        model = self._rollout.value()
        assert release is not None
        is_early = not self._rollout.is_trial_over(trio.current_time())
        is_noised = self._forms == {"noised"} and not is_early and not self._is_spent
        if "plain" not in self._forms and not is_noised:
            self._report(None)  # each report costs a part of the budget, so there is only one
            return
        try:
            after = await self._run_blocking(self._evaluate, model)
            # Last: some learners adapt to the model that they evaluate, which should be the mesh's.
            average = self._mixer.replica.average.copy()
            before = await self._run_blocking(self._evaluate, average)
        except TrainingFailed as error:
            self._observer.emit("evaluation.failed", error=str(error))
            return
        comparison = await self._compare(before, after, release.tolerance)
        if self._rollout.release is release and self._rollout.phase == "trying":
            self._report(comparison)

    async def _compare(
        self, before: Evaluation, after: Evaluation, tolerance: int
    ) -> Comparison | None:
        if "plain" in self._forms or not self._rollout.is_judge:  # then it stays on the device
            return compare(before, after, tolerance)
        if not after.samples or after.accuracy is None:
            return None
        try:
            await self._spend()
        except StateError as error:
            self._observer.emit("evaluation.failed", error=str(error))
            return None
        found = compare_privately(before, after, tolerance, self._random_bytes)
        # The change is a multiple of 1 / rows, so it would show their number.
        return found if self._shows_count else Comparison(found.worse, 0.0)

    @property
    def _is_spent(self) -> bool:
        return self._reports.is_spent if self._reports else self._reports_made >= REPORTS_MAX

    async def _spend(self) -> None:
        """Count a report on the disk, before it leaves. Raises StateError."""
        if self._reports is not None:
            await self._run_blocking(self._reports.take)
        else:
            self._reports_made += 1
            self._journal.put(Kept(REPORTED, self._reports_made))
            if not await self._journal.save():
                raise StateError("the disk refuses to count the report on the release")

    def _is_quiet(self) -> bool:
        """No exchange is half applied, or the wait for that took too long."""
        now_s = trio.current_time()
        if self._leaving_s is None:
            self._leaving_s = now_s
        if now_s - self._leaving_s >= LEAVING_MAX_S:
            return True
        return not any(self._mixer.awaits(neighbour) for neighbour in self._mesh)

    def _move(self, step: Step) -> None:
        """Merge the release into the model, or remove it again."""
        self._leaving_s = None
        replica = self._mixer.replica
        resumed = 0
        if step == "adopt":
            _, model = self._rollout.to_adopt()
            assert model is not None
            self._before.append((self._rollout.adopted, pack_floats(replica.parameters)))
        else:
            # What was learnt since then fits only the units of the released network, so it goes.
            number, packed = self._before.pop()
            model = unpack_floats(packed)
            resumed = number if self._before else 0
        replica.shift(model - replica.parameters)
        self._rollout.note_done(step, resumed)
        self._progress.release = self._rollout.adopted
        # In one transaction with the rollout's state, so that a restart cannot repeat the jump.
        self._checkpoints.write_model()
        self._journal.put(Kept(BEFORE, tuple(self._before)))


def _stored_models(kept: Mapping[str, Any], model: Vector) -> list[tuple[int, bytes]]:
    """The entries of BEFORE. Releases up to 0.13 have stored the jump of each adoption instead."""
    if BEFORE in kept or not kept.get("release-leap"):
        return [*kept.get(BEFORE, ())]
    earlier = kept.get("release-earlier", ())
    numbers = [0, *(number for number, _ in earlier)]
    jumps = [*(jump for _, jump in earlier), kept["release-leap"]]
    models = model - np.cumsum([unpack_floats(jump) for jump in reversed(jumps)], axis=0)
    return [*zip(numbers, map(pack_floats, models[::-1]), strict=True)]


def _report_budget(context: JobContext) -> Budget | None:
    """The budget for reports of a private cluster; None in others, and for seeds."""
    terms = context.agreement.protection.privacy
    records = context.privacy
    if records is None:
        return None
    has_others = context.begins_early or len(context.manifests) > 1
    # Batches of days also spend the validation rows.
    is_spent = has_others or records.book.account.has_days or terms.has_days
    return open_report_budget(terms, records.book, has_other_tasks=is_spent)
