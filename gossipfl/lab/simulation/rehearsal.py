"""Lets simulated nodes rehearse from each other's summaries, which all have from the start."""

from collections.abc import Sequence

import numpy as np

from gossipfl.cluster.summaries.rehearsal import prepare_rehearsal
from gossipfl.cluster.summaries.summed import summed_summaries
from gossipfl.lab.simulation.chance import stream
from gossipfl.lab.simulation.network import FRAME_OVERHEAD_BYTES
from gossipfl.lab.simulation.population import Population
from gossipfl.lab.simulation.private import begin_batches, private_learners
from gossipfl.lab.simulation.world import Member
from gossipfl.learning.rehearsal.coverage import Coverage
from gossipfl.learning.rehearsal.encoding import SummaryCodec
from gossipfl.learning.rehearsal.grouping import summarise_rows
from gossipfl.learning.rehearsal.publishing import choose_published
from gossipfl.learning.rehearsal.summary import Summary
from gossipfl.learning.trainer.training import Trainer
from gossipfl.protocol.gossip.summaries import CONTENT_MAX, ENTRIES_MAX


def begin_rehearsal(population: Population, members: Sequence[Member], seed: int) -> int:
    """Returns about the mean bytes that a node sends for the summaries."""
    manifest = population.manifest
    if "summed" in manifest.protection.rules("summaries"):
        return _begin_in_groups(population, members, seed)
    codec = SummaryCodec(manifest.schema)
    rng = stream(seed, "summaries")
    if manifest.privacy:
        parts = [population.split(node)[0] for node in range(len(members))]
        contents = begin_batches(manifest, private_learners(members), parts, rng)
        return sum(len(content) + FRAME_OVERHEAD_BYTES for content in contents)
    published: list[list[Summary]] = []
    sent_bytes = 0
    for node in range(min(len(members), ENTRIES_MAX)):
        rows, _ = population.split(node)
        own = [summary for summary, _ in summarise_rows(rows, np.arange(len(rows)), rng)]
        content = codec.encode(choose_published(codec, own, published, CONTENT_MAX))
        published.append(codec.decode(content))
        if content:
            sent_bytes += len(content) + FRAME_OVERHEAD_BYTES
    for node, member in enumerate(members):
        assert isinstance(member.learner, Trainer)
        rows, _ = population.split(node)
        others = [*published[:node], *published[node + 1 :]]
        coverage = Coverage(manifest.schema, [rows], rng)
        member.learner.rehearse(prepare_rehearsal(manifest, others, coverage, member.scale, rng))
    return round(sent_bytes * (1 - 1 / len(members)))


def _begin_in_groups(population: Population, members: Sequence[Member], seed: int) -> int:
    """The masked shares count among the messages of the groups."""
    manifest = population.manifest
    summed = summed_summaries(manifest)
    if summed is None:
        return 0
    rng = stream(seed, "summaries")
    contents = []
    for group in population.groups:
        parts = (population.split(node)[0] for node in population.contributors(group))
        own = [x for rows in parts for x, _ in summarise_rows(rows, np.arange(len(rows)), rng)]
        contents.append(summed.describe(summed.add_up(own, rng)))
    entries = [*filter(None, contents)][:ENTRIES_MAX]
    published = [*map(SummaryCodec(manifest.schema).decode, entries)]
    for group, content in zip(population.groups, contents, strict=True):
        scale = members[group[0]].scale
        rehearsal = summed.rehearsal(content, summed.choose(content, entries), scale)
        for node in group:
            trainer = members[node].learner
            assert isinstance(trainer, Trainer)
            coverage = Coverage(manifest.schema, [population.split(node)[0]], rng)
            trainer.rehearse(rehearsal)
            trainer.note_unmet(prepare_rehearsal(manifest, published, coverage, scale, rng))
    return sum(len(content) + FRAME_OVERHEAD_BYTES for content in entries)
