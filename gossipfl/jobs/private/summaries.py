"""Rehearsal in a private cluster. Exact summaries and coverage serve only the own model."""

from collections.abc import Mapping, Sequence

from gossipfl.cluster.privacy.batches.budget import share_of_sums
from gossipfl.cluster.privacy.units import Units
from gossipfl.cluster.summaries.batch_rehearsal import rehearse_batch
from gossipfl.cluster.summaries.noised_memory import NoisedMemory
from gossipfl.data.dataset import Dataset
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.links.summaries import SummarySharing
from gossipfl.gossip.mixing.training import LocalTraining
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.rehearsing import Rehearsing
from gossipfl.learning.rehearsal.publishing import choose_published, topics_of
from gossipfl.learning.rehearsal.summary import Summary
from gossipfl.protocol.gossip.summaries import CONTENT_MAX, TOPICS_MAX
from gossipfl.runtime.context import Context
from gossipfl.runtime.state.saved import OWN_SUMMARIES, Kept


class NoisedSummaries(Rehearsing):
    """Publishes the noised sums of the batches, and chooses from these what the steps rehearse."""

    def __init__(
        self,
        context: JobContext,
        peers: Peers,
        *,
        device: Context,
        training: LocalTraining,
        summaries: SummarySharing,
    ) -> None:
        super().__init__(context, peers, device=device, training=training, summaries=summaries)
        assert training.private is not None
        self._private = training.private
        self._journal = device.journal
        self._name = f"{self._codec.task} noised/{OWN_SUMMARIES}"
        self._memory: NoisedMemory | None = None
        self._forgotten_s = context.config.forget_before_s
        forgotten_s, stored = device.saved.kept.get(self._name) or (self._forgotten_s, None)
        if self._manifest.shares_summaries:
            is_kept = self._forgotten_s <= forgotten_s  # a sum cannot lose only its older rows
            self._memory = NoisedMemory(self._manifest, stored if is_kept else None)
        self._has_new_sums = stored is not None
        self._rehearsed_edition: int | None = None

    def share(self, rows: int) -> float:
        """The part of its cost that a batch of this size spends on `add`."""
        if self._memory is None:
            return 0.0
        return share_of_sums(rows, has_classes=bool(self._manifest.schema.classes))

    def add(self, rows: Dataset | None, cost: float, units: Units | None = None) -> None:
        """See `NoisedMemory`. It blocks."""
        assert self._memory is not None
        self._memory.add(rows, cost, self._context.environment.random_bytes, units)
        self._has_new_sums = True

    async def refresh(self) -> None:
        """Between two fits."""
        await self._refresh()
        memory = self._memory
        edition = self._summaries.edition
        if memory is None or (edition == self._rehearsed_edition and not self._has_new_sums):
            return
        self._rehearsed_edition = edition
        own = await self._context.run_blocking(self._rehearse_in_steps, memory, self._contents())
        if self._has_new_sums:
            self._has_new_sums = False
            self._journal.put(Kept(self._name, (self._forgotten_s, memory.encode())))
            sent = own if self._context.config.share_summaries else []
            topics = topics_of(self._codec, sent, TOPICS_MAX)
            self._summaries.publish(self._codec.encode(sent), topics, self._codec)

    def _rehearse_in_steps(
        self, memory: NoisedMemory, contents: Mapping[bytes, bytes]
    ) -> list[Summary]:
        """Returns the summaries to publish."""
        own = memory.summaries()
        if memory.shares is not None:
            devices = [own, *map(self._codec.decode, contents.values())]
            rehearsal = rehearse_batch(self._manifest, devices, memory.shares, self._rng())
            self._private.rehearse_in_steps(rehearsal, distils=memory.distils)
        return choose_published(self._codec, own, (), CONTENT_MAX)

    def _publish(self, summaries: Sequence[Summary]) -> None:
        """Exact ones never leave the device."""
