"""Rehearsal in a group of secure aggregation, see cluster/summaries/summed.py."""

from collections.abc import Mapping, Sequence
from itertools import chain
from typing import Final

import numpy as np

from gossipfl.cluster.groups import Group
from gossipfl.cluster.summaries.rehearsal import prepare_rehearsal
from gossipfl.cluster.summaries.summed import summed_summaries
from gossipfl.common.arrays import Float64Array
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.links.summaries import SummarySharing
from gossipfl.gossip.mixing.training import LocalTraining
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.rehearsing import Rehearsing
from gossipfl.jobs.training.remembering import secret_rng
from gossipfl.learning.rehearsal.claims import draw_claims
from gossipfl.learning.rehearsal.coverage import Coverage
from gossipfl.learning.rehearsal.drawing import mix_rehearsals
from gossipfl.learning.rehearsal.publishing import choose_published, topics_of
from gossipfl.learning.rehearsal.summary import Summary
from gossipfl.learning.trainer.training import Trainer
from gossipfl.protocol.gossip.summaries import CONTENT_MAX, TOPICS_MAX
from gossipfl.protocol.groups.census import Totals
from gossipfl.runtime.context import Context
from gossipfl.runtime.state.saved import OWN_SUMMARIES, Kept

# The groups for which one device keeps summaries in its entry.
GROUPS_MAX: Final = 8


class GroupRehearsing(Rehearsing):
    """The member that was admitted first signs the summaries of its group as its entry.

    The entry keeps the classes and ranges of its former groups, until one of their members is
    forgotten.
    """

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
        self._summed = summed_summaries(self._manifest)
        self._journal = device.journal
        self._name = f"{self._codec.task} groups/{OWN_SUMMARIES}"
        # Encoded summaries by the serial numbers of a group, the newest first.
        self._signed: dict[tuple[int, ...], bytes] = dict(device.saved.kept.get(self._name) or ())
        self._entry = b""
        self._of_group = b""
        self._agreed: tuple[bytes, ...] = ()
        self._choice: tuple[object, tuple[bytes, ...]] = None, ()

    async def add_up(self) -> Float64Array | None:
        """See `GroupSummaries`."""
        summed = self._summed
        if summed is None or not self._context.config.share_summaries:
            return None
        rng = secret_rng(self._context.environment)
        return await self._inputs.hold(lambda: summed.add_up(self._own_summaries(), rng))

    async def choose(self) -> tuple[bytes, ...]:
        """See `GroupSummaries`."""
        state = self._summaries.edition, self._entry, self._of_group
        if self._summed is not None and state != self._choice[0]:
            entries = [self._entry, *self._summaries.travelling().values()]
            chosen = await self._context.run_blocking(self._summed.choose, self._of_group, entries)
            self._choice = state, chosen
        return self._choice[1]

    def follow(self, group: Group, totals: Totals) -> None:
        """See `GroupSummaries`."""
        if (totals.summaries, totals.rehearsed) != (self._of_group, self._agreed):
            self._of_group = totals.summaries
            self._agreed = totals.rehearsed
            self._state = None
        serials = tuple(sorted(serial for serial, _, _ in group))
        _, first_key, _ = min(group)
        is_news = self._signed.get(serials, b"") != totals.summaries
        if is_news and first_key == self._context.own_key and self._may_keep(serials):
            former = (pair for pair in self._signed.items() if pair[0] != serials)
            self._sign(dict([(serials, totals.summaries), *former][:GROUPS_MAX]))

    async def _refresh(self) -> None:
        kept = {serials: x for serials, x in self._signed.items() if self._may_keep(serials)}
        is_first = not self._rounds_since_start
        is_due = kept != self._signed or (kept and is_first)
        if is_due and not self._context.progress.is_between_rounds:
            self._sign(kept)
        await super()._refresh()

    def _may_keep(self, serials: Sequence[int]) -> bool:
        return not any(map(self._context.credentials.is_forgotten, serials))

    def _sign(self, signed: Mapping[tuple[int, ...], bytes]) -> None:
        codec = self._codec
        self._signed = dict(signed)
        self._journal.put(Kept(self._name, tuple(signed.items())))
        summaries = [] if self._summed is None else self._summed.merge(signed.values())
        summaries = choose_published(codec, summaries, (), CONTENT_MAX)
        self._entry = codec.encode(summaries)
        self._summaries.publish(self._entry, topics_of(codec, summaries, TOPICS_MAX), codec)
        self._state = None

    def _publish(self, summaries: Sequence[Summary]) -> None:
        """Those of one device never leave it."""

    def _contents(self) -> Mapping[bytes, bytes]:
        return {**super()._contents(), b"": self._entry}

    def _note_classes(self, devices: Sequence[Sequence[Summary]]) -> bool:
        """They decide on the weight decay, so only those count that all seats have got."""
        return super()._note_classes([*map(self._codec.decode, (self._of_group, *self._agreed))])

    def _rehearse(
        self,
        own: Sequence[Summary],
        others: Sequence[Sequence[Summary]],
        coverage: Coverage,
        rng: np.random.Generator,
    ) -> None:
        """The device's own past counts like its rows, as do entries from before the protection."""
        assert isinstance(self._trainer, Trainer)
        self._trainer.rehearse(None)  # releases the former rows
        manifest = self._manifest
        scale = self._inputs.scale
        past = [own] if any(memory.past for memory in self._own.memories.values()) else []
        settled = [*past, *map(self._codec.decode, self._summaries.former().values())]
        of_device = prepare_rehearsal(manifest, settled, coverage, scale, rng)
        of_group = None
        if self._summed is not None:
            of_group = self._summed.rehearsal(self._of_group, self._agreed, scale)
        self._trainer.rehearse(mix_rehearsals(of_device, of_group, rng))
        self._trainer.note_unmet(
            prepare_rehearsal(manifest, [*past, *others], coverage, scale, rng)
        )
        self.claims = draw_claims([*chain(*others)], coverage, rng)

    def _rng(self) -> np.random.Generator:
        """It is the same on all seats, or the sums would depend on which one has which rows."""
        return np.random.default_rng(0)
