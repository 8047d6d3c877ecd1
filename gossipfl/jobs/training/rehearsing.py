"""Publishes a node's summaries, and gives its trainer rows from those of the whole cluster."""

from collections.abc import Collection, Mapping, Sequence
from itertools import chain
from typing import Final

import numpy as np

from gossipfl.answers.assessing.measuring import Met, met_in_summaries
from gossipfl.cluster.summaries.rehearsal import prepare_rehearsal
from gossipfl.data.quality.sizes import is_comparable
from gossipfl.data.transforms.statistics import COUNT_MIN, OWNER_BYTES, Moments
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.links.summaries import SummarySharing
from gossipfl.gossip.mixing.training import LocalTraining
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.remembering import Remembering
from gossipfl.jobs.training.screening import REVIEW_ROUNDS
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.learning.rehearsal.claims import Claim, draw_claims
from gossipfl.learning.rehearsal.coverage import Coverage
from gossipfl.learning.rehearsal.encoding import SummaryCodec
from gossipfl.learning.rehearsal.publishing import choose_published, topics_of
from gossipfl.learning.rehearsal.summary import NO_CLASS, Summary
from gossipfl.learning.trainer.training import Trainer
from gossipfl.protocol.gossip.summaries import CONTENT_MAX, ENTRIES_MAX, TOPICS_MAX
from gossipfl.protocol.wire.generation import serves_chip
from gossipfl.runtime.context import Context

# Rounds after a start in which the screening can find broken labels, before anything is published.
SCREENING_ROUNDS: Final = 2 * REVIEW_ROUNDS
# Devices with signals or pictures wait up to this many rounds more, in the order of their keys. So
# the later ones see which classes are described already.
STAGGERED_ROUNDS: Final = 64
# The content of a device that has nothing to summarise. It shows that no summaries are missing.
NOTHING: Final = b"\x90"


class Rehearsing:
    """Its work runs between two fits, whenever rows, summaries or the scale have changed.

    claims: what the node may know from others.
    met: what other devices and its own lost rows have held.
    described: the other devices that publish summaries, named as in input statistics.
    has_gaps: whether a device teaches without exact summaries.
    may_decay: False while the model may know something that neither rows nor summaries describe.
        The weight decay of prior.py would soon erase that.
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
        """device: see `Remembering`."""
        assert context.job.manifest is not None
        assert isinstance(training.inputs, TrainingData)
        trainer = training.learner if isinstance(training.learner, Trainer) else training.private
        assert trainer is not None
        self.claims: Sequence[Claim] = ()
        self.met: tuple[Met, ...] = ()
        self.described: set[bytes] = set()
        self.has_gaps = False
        self._is_all_described = False
        self._peers = peers
        self._context = context
        self._manifest = context.job.manifest
        self._inputs = training.inputs
        self._trainer = trainer
        self._moments = training.moments
        self._summaries = summaries
        self._codec = SummaryCodec(self._manifest.schema)
        self._own = Remembering(context, device, self._codec)
        self._state: object = None
        self._decoded: dict[bytes, list[Summary]] = {}
        self._may_publish = False
        self._rounds_since_start = 0
        self._first_round = SCREENING_ROUNDS
        if self._manifest.schema.has_features:
            self._first_round += STAGGERED_ROUNDS * context.own_key[0] // 256
        self._inputs.after_refresh = self._refresh

    @property
    def may_decay(self) -> bool:
        if not self._is_all_described:
            return False
        return self._manifest.has_groups or not has_teaching_chip(self._peers)

    async def _refresh(self) -> None:
        inputs = self._inputs
        self._rounds_since_start += 1
        self._may_publish = self._may_publish or self._is_ready()
        state = inputs.refreshes, self._summaries.edition, self._may_publish
        if state == self._state:
            return
        self._state = state
        # Messages change these two meanwhile, so the thread gets copies.
        contents = self._contents()
        statistics = self._moments.entries()
        published, has_news = await inputs.hold(lambda: self._update(contents, statistics))
        if has_news:
            self._own.store()
        if self._may_publish:
            self._publish(published)

    def _contents(self) -> Mapping[bytes, bytes]:
        return self._summaries.others()

    def _rng(self) -> np.random.Generator:
        """Equal summaries give equal rows, so a new reading does not disturb the training."""
        return np.random.default_rng(int.from_bytes(self._context.own_key[:OWNER_BYTES]))

    def _is_ready(self) -> bool:
        """Whether summaries may leave. A device that sleeps often makes few rounds in each run."""
        if not isinstance(self._trainer, Trainer):
            return False
        is_young = self._rounds_since_start <= SCREENING_ROUNDS
        if is_young and self._inputs.screening.wants_model(0):
            return False
        rounds = max(self._trainer.rounds, self._rounds_since_start)
        return rounds > self._first_round

    def _publish(self, summaries: Sequence[Summary]) -> None:
        content = self._codec.encode(summaries)
        if self._context.config.share_summaries and self._manifest.schema.is_tabular:
            content = content or NOTHING
        self._summaries.publish(content, topics_of(self._codec, summaries, TOPICS_MAX), self._codec)

    def _update(
        self, contents: Mapping[bytes, bytes], statistics: Sequence[Moments]
    ) -> tuple[list[Summary], bool]:
        """Returns the summaries to publish, and whether there is something to store. It blocks."""
        readings = {name: rows.readings for name, rows in self._inputs.machines.items()}
        has_news = self._own.update(readings, self._inputs.screening)
        others = self._decode(contents)
        own = self._own_summaries()
        has_news |= self._note_classes([own, *others.values()])
        past = [memory.past for memory in self._own.memories.values()]
        self.met = met_in_summaries([*chain(*past, *others.values())], self._manifest)
        self.described = {key[:OWNER_BYTES] for key, content in contents.items() if content}
        rng = self._rng()
        coverage = self._find_coverage(rng)
        if coverage is not None:
            self._rehearse(own, [*others.values()], coverage, rng)
            undescribed = self._find_undescribed(statistics, others.keys())
            self.has_gaps = bool(undescribed or self._manifest.protection.measures)
            regions = ((entry.mean, np.sqrt(entry.variance)) for entry in undescribed)
            has_all_regions = all(coverage.has_region(*region) for region in regions)
            self._is_all_described = self._has_all_classes(coverage) and has_all_regions
        else:
            self.claims = ()
        if not self._context.config.share_summaries:
            return [], has_news
        preceding = [others[owner] for owner in others if owner < self._context.own_key]
        return choose_published(self._codec, own, preceding, CONTENT_MAX), has_news

    def _decode(self, contents: Mapping[bytes, bytes]) -> dict[bytes, list[Summary]]:
        """By owner, in order. Each content is decoded only once."""
        self._decoded = {
            content: self._decoded.get(content) or self._codec.decode(content)
            for content in contents.values()
        }
        return {owner: self._decoded[contents[owner]] for owner in sorted(contents)}

    def _own_summaries(self) -> list[Summary]:
        """Without those of a machine with an open question or broken labels."""
        inputs = self._inputs
        summaries = []
        for machine, memory in self._own.memories.items():
            if machine not in inputs.machines or inputs.screening.teaches(machine):
                summaries += [*memory.present, *memory.past]
        return summaries

    def _note_classes(self, devices: Sequence[Sequence[Summary]]) -> bool:
        labels = {summary.label for device in devices for summary in device} - {NO_CLASS}
        new = {self._codec.classes[label] for label in labels} - self._own.summarised
        self._own.summarised |= new
        return bool(new)

    def _find_coverage(self, rng: np.random.Generator) -> Coverage | None:
        inputs = self._inputs
        parts = []
        for machine, source in inputs.machines.items():
            rows = inputs.screening.present(machine, source.readings.train)
            if rows is not None and inputs.screening.teaches(machine):
                parts.append(rows)
        return Coverage(self._manifest.schema, parts, rng) if parts else None

    def _rehearse(
        self,
        own: Sequence[Summary],
        others: Sequence[Sequence[Summary]],
        coverage: Coverage,
        rng: np.random.Generator,
    ) -> None:
        self._trainer.rehearse(None)  # releases the former rows
        has_past = any(memory.past for memory in self._own.memories.values())
        devices = [own, *others] if has_past else others
        scale = self._inputs.scale
        self._trainer.rehearse(prepare_rehearsal(self._manifest, devices, coverage, scale, rng))
        of_others = [summary for device in others for summary in device]
        self.claims = draw_claims(of_others, coverage, rng)

    def _has_all_classes(self, coverage: Coverage) -> bool:
        """A class that has lost its summaries counts too, because its owner wants it forgotten."""
        pairs = zip(self._codec.classes, coverage.class_counts, strict=True)
        return all(count or key in self._own.summarised for key, count in pairs)

    def _find_undescribed(
        self, statistics: Sequence[Moments], keys: Collection[bytes]
    ) -> list[Moments]:
        """The input statistics of the devices without summaries.  keys: of those with some."""
        manifest = self._manifest
        has_each_input = manifest.groups == manifest.schema.inputs
        if manifest.has_groups or len(keys) >= ENTRIES_MAX - 1 or not has_each_input:
            return []
        owners = {key[:OWNER_BYTES] for key in (*keys, self._context.own_key)}
        return [x for x in statistics if x.owner not in owners and is_comparable(x)]


def has_teaching_chip(peers: Peers) -> bool:
    """Whether a member is a chip with rows. Only an exchange can show that it has none.

    Beside one, a node adds no weight decay. A chip makes far fewer rounds than a node and
    publishes no input statistics. Its summaries are coarse, and earlier firmware has none. So
    nothing shows what the decay would erase.
    """
    for neighbour in peers.mesh.peers:
        lacks_rows = 0 < neighbour.samples < COUNT_MIN
        if serves_chip(neighbour.hello.instance, neighbour.key) and not lacks_rows:
            return True
    unlinked = (record for record in peers.records() if peers.mesh.find(record.id) is None)
    return any(serves_chip(record.instance, record.certificate.public_key) for record in unlinked)
