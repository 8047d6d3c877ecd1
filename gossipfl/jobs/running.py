"""The services of a node that belong to one model."""

from collections.abc import Sequence
from contextlib import suppress
from functools import cached_property, partial
from typing import TYPE_CHECKING, Final

import trio

from gossipfl.errors import Untrusted
from gossipfl.gossip.links.job_messages import JobMessages
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.links.sharing import Sharing
from gossipfl.gossip.links.summaries import SummarySharing
from gossipfl.gossip.loop.rounds import Rounds
from gossipfl.gossip.mixing.mixer import Mixer
from gossipfl.gossip.mixing.model import open_model
from gossipfl.jobs.answering.model import AnsweringModel
from gossipfl.jobs.answering.quality import Quality
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.local.service import LocalLearning, may_need_local
from gossipfl.jobs.predictions import Predictions
from gossipfl.jobs.rollouts.releases import Releases
from gossipfl.jobs.training.drift_warning import DRIFT
from gossipfl.jobs.training.folder_watcher import open_watchers
from gossipfl.jobs.training.history_watch import watch_history
from gossipfl.jobs.training.local_training import open_training, rows_of
from gossipfl.jobs.training.rehearsing import Rehearsing
from gossipfl.jobs.undefined import NoRounds
from gossipfl.learning.learner import CountsRounds
from gossipfl.protocol.wire.definitions import ClassesWanted, OfferRequest, RangesWanted
from gossipfl.runtime.service import run_together
from gossipfl.runtime.state.definition import MACHINES
from gossipfl.runtime.state.saved import Kept
from gossipfl.tasks.live.predictor import KEPT

if TYPE_CHECKING:
    from gossipfl.data.results.matching import Result
    from gossipfl.gossip.loop.seed_service import SeedService
    from gossipfl.jobs.private.batches import Batches
    from gossipfl.jobs.ranges import SummedOffers
    from gossipfl.jobs.training.late_results import LateResults

# Names under which the store keeps what a job has learnt about one machine.
OF_MACHINE: Final = {KEPT, "anomalies", DRIFT}


class RunningJob:
    """Trains one model, exchanges it, stores it and predicts with it.

    context: has the job, its name, its store and its progress.
    mesh: the neighbours that run this job.
    local: learns beside the cluster's definition, whenever that lacks something.
    machines: the predictions for each.  predictions: for the first, which also serve neighbours.
    """

    def __init__(self, context: JobContext, peers: Peers, first: RunningJob | None = None) -> None:
        """first: for a further job. Raises DataError when the readings do not suit the model."""
        self.context = context
        self.mesh = peers.mesh
        self.sharing = Sharing(context, self.mesh)
        self.summaries = SummarySharing(context, (first or self).context)
        self.training = open_training(context, self.sharing)
        self._late_results: dict[str, LateResults] = {}
        self.model = open_model(context, peers, self.training)
        self.releases = Releases(context, self.mesh, self.model)
        self.answering = AnsweringModel(context, self.model, self.releases)
        self.rehearsing = self._open_rehearsing(peers, first or self)
        self.batches = self._open_batches(peers)
        quality = Quality(context, self.model, self.answering, self.rehearsing)
        self.local = self._open_local()
        self.machines = {
            name: Predictions(context, self.model, self.answering, self.mesh, name)
            for name in context.machines
        }
        names = context.machines if len(context.machines) > 1 else None
        if names != context.saved.kept.get(MACHINES):
            for name in OF_MACHINE & context.saved.kept.keys() if names else ():
                context.journal.put(Kept(name, None))  # a later only machine can be another one
            context.journal.put(Kept(MACHINES, names))
        self.predictions = self.machines[context.machines[0]]
        services = context, peers, self.model, self.releases
        exchanges: Mixer | SeedService = self.model.mixer
        self.rounds: Rounds | SeedService | NoRounds
        group = None
        groups = (first or self).releases.groups
        if not context.job.has_model:
            self.rounds = NoRounds(context, self.model.checkpoints, self.answering)
        elif groups is not None and isinstance(self.training.learner, CountsRounds):
            from gossipfl.gossip.groups.epochs import EpochGroupRounds  # only apps load it

            self.rounds = of_app = EpochGroupRounds(*services, quality, self.sharing, groups)
            group = of_app.group
        elif context.job.coordinator is None and groups is not None:
            from gossipfl.gossip.groups.rounds import GroupRounds, GroupSummaries  # few need them

            summed = self.rehearsing if isinstance(self.rehearsing, GroupSummaries) else None
            self.rounds = in_group = GroupRounds(*services, quality, self.sharing, groups, summed)
            group = in_group.group
        elif isinstance(self.model.training.learner, CountsRounds):
            from gossipfl.gossip.loop.epochs import EpochRounds  # only apps load it

            self.rounds = EpochRounds(*services, quality)
        elif context.job.coordinator is None:
            self.rounds = Rounds(*services, quality)
        else:
            from gossipfl.gossip.loop import seed_service  # only seeds load it

            self.rounds = exchanges = seed_service.SeedService(*services)
        self.messages = JobMessages(exchanges, self.sharing, self.releases, self.predictions, group)

    @property
    def rounds_made(self) -> int:
        """The rounds that programs see. Those of the shared model include earlier starts."""
        return self.rounds.made if isinstance(self.rounds, NoRounds) else self.model.rounds

    def _open_rehearsing(self, peers: Peers, first: RunningJob) -> Rehearsing | None:
        manifest = self.context.job.manifest
        if manifest is None or self.answering.own is None or not manifest.can_rehearse:
            return None
        kind = Rehearsing
        if "summed" in manifest.protection.rules("summaries"):
            from gossipfl.jobs.training.group_rehearsing import GroupRehearsing

            kind = GroupRehearsing
        elif manifest.privacy:
            from gossipfl.jobs.private.summaries import NoisedSummaries

            kind = NoisedSummaries
        return kind(
            self.context,
            peers,
            device=first.context,
            training=self.training,
            summaries=self.summaries,
        )

    def _open_local(self) -> LocalLearning | None:
        if not may_need_local(self.context, self.answering):
            return None
        return LocalLearning(
            self.context,
            self.mesh,
            model=self.model,
            answering=self.answering,
            rehearsing=self.rehearsing,
            labels_of=lambda key: late.labels if (late := self._late_results.get(key)) else (),
        )

    def _open_batches(self, peers: Peers) -> "Batches | None":
        if self.training.private is None or not self.context.agreement.has_batches:
            return None
        from gossipfl.jobs.private.batches import RowBatches
        from gossipfl.jobs.private.day_batches import DayBatches
        from gossipfl.jobs.private.summaries import NoisedSummaries

        summaries = self.rehearsing if isinstance(self.rehearsing, NoisedSummaries) else None
        kind = DayBatches if self.context.agreement.protection.privacy.has_days else RowBatches
        return kind(self.context, peers, model=self.model, summaries=summaries)

    def late_results_of(self, machine: str) -> "LateResults | None":
        """None if the job has no machine with this name, or its model takes no results."""
        if machine not in self.machines:
            return None
        return self._open_late_results(self.context.of_machine(machine).machine)

    def _open_late_results(self, key: str) -> "LateResults | None":
        inputs = rows_of(self.training)
        if inputs is None or inputs.machines[key].results_path is None:
            return None
        if key not in self._late_results:
            from gossipfl.jobs.training.late_results import LateResults  # most nodes have none

            self._late_results[key] = LateResults(self.context, inputs, key, self.follow_results)
        return self._late_results[key]

    async def follow_results(self) -> None:
        """Returns when a local learner has what was just stored."""
        if self.local is not None:
            await self.local.follow_results()

    async def forget(self, withdrawn: Sequence["Result"]) -> None:
        """Returns when neither the own model nor the stored one has them. The rows lack them."""
        context = self.context
        if self.answering.forget_lessons(min(min(x.since_s, x.given_s) for x in withdrawn)):
            if self.local is not None:
                await self.local.update_answers()
            is_plain = not (self.answering.has_local_rows or context.agreement.protection.measures)
            if is_plain and isinstance(self.rounds, Rounds):
                await self.rounds.update_answers()
        if context.job.has_model:
            self.model.checkpoints.write_model()
        else:
            self.answering.write()
        await context.journal.save()

    async def offer(self, request: OfferRequest) -> bytes:
        """Describes the device's columns for the operator, in the form that the cluster allows."""
        if self._summed_offers is not None:
            call = request if isinstance(request, RangesWanted) else None
            return await self._summed_offers.offer(call)
        from gossipfl.cluster.offer import open_targets, pack_scale  # few nodes are asked

        moments = self.sharing.moments
        has_scale = self.sharing.pooled and moments.entries()
        scale = pack_scale(self.context.agreement.id, moments.scale()) if has_scale else b""
        targets: tuple[str, ...] = ()
        if isinstance(request, ClassesWanted):
            with suppress(Untrusted):  # any other viewer gets the usual offer
                targets = open_targets(request.signed, self.context.credentials.authority)
        return b"" if self.context.offer is None else await self.context.offer(targets, scale)

    @cached_property
    def _summed_offers(self) -> "SummedOffers | None":
        forms = self.context.agreement.protection.rules("outlines")
        groups = self.releases.groups
        if "summed" not in forms or groups is None:
            return None
        from gossipfl.jobs.ranges import SummedOffers

        return SummedOffers(self.context, groups)

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Run all services but the rounds. Links may come up once this has started."""
        await run_together(
            *self.machines.values(),
            self.releases,
            self.sharing if self.sharing.pooled else None,
            self.summaries,
            self.local,
            rows_of(self.training),
            partial(watch_history, self.context, self.model),
            *open_watchers(self.context, rows_of(self.training), self._open_late_results),
            task_status=task_status,
        )

    def _close_results(self) -> None:
        inputs = rows_of(self.training)
        for rows in () if inputs is None else inputs.machines.values():
            for store in rows.stores:
                store.close()

    def close(self) -> None:
        """Queue the model, the links and the predictions for the store."""
        self._close_results()
        checkpoints = self.model.checkpoints
        if not self.context.job.has_model:  # the store can have one for a later start
            checkpoints.write_members()
            if self.local is not None:
                self.answering.write()
            return
        checkpoints.write_model()
        checkpoints.write_links()
        for each in self.machines.values():
            each.keep()
