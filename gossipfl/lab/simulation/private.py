"""Starts the private steps of simulated nodes. Their repeatable noise protects nothing."""

from collections.abc import Sequence
from functools import partial

import numpy as np

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.batches.budget import BatchBudget, pay_for_batch, share_of_sums
from gossipfl.cluster.privacy.batches.days import DAYS_MIN
from gossipfl.cluster.privacy.course import MEMBERS_MIN, SALT_BYTES, plan_course
from gossipfl.cluster.privacy.learner import OwnNoise, PrivateLearner
from gossipfl.cluster.privacy.ledger import ALWAYS, Account, Book
from gossipfl.cluster.privacy.units import Units
from gossipfl.cluster.summaries.batch_rehearsal import rehearse_batch
from gossipfl.cluster.summaries.noised_memory import NoisedMemory
from gossipfl.cluster.summaries.rehearsal import prepare_rehearsal
from gossipfl.common.time_units import DAY_S
from gossipfl.data.dataset import Dataset
from gossipfl.data.transforms.pipeline import prepare
from gossipfl.errors import DataError
from gossipfl.lab.simulation.world import Member
from gossipfl.learning.rehearsal.coverage import Coverage
from gossipfl.learning.rehearsal.encoding import SummaryCodec
from gossipfl.learning.rehearsal.publishing import choose_published
from gossipfl.protocol.gossip.summaries import CONTENT_MAX, ENTRIES_MAX
from gossipfl.protocol.security.identity import KEY_BYTES, DeviceKey, pair_secret


def private_learners(members: Sequence[Member]) -> list[PrivateLearner]:
    return [member.learner for member in members if isinstance(member.learner, PrivateLearner)]


def shares_noise(manifest: Agreement, nodes: int) -> bool:
    return manifest.has_courses and (nodes >= MEMBERS_MIN or not manifest.has_batches)


def begin_privately(
    manifest: Manifest, learners: Sequence[PrivateLearner], seeds: Sequence[int]
) -> None:
    """The steps get the whole budget. Enough nodes share their noise, as in a course."""
    terms = manifest.privacy
    random_bytes = [np.random.default_rng(seed).bytes for seed in seeds]
    if not shares_noise(manifest, len(learners)):
        for learner, own in zip(learners, random_bytes, strict=True):
            budget = terms.open_budget(_new_book(), manifest.id.hex())
            learner.begin(budget, OwnNoise(terms.sigma, own))
        return
    keys = [DeviceKey(own(KEY_BYTES)) for own in random_bytes]
    members = [(serial, key.public) for serial, key in enumerate(keys, 1)]
    course = plan_course(terms, members, random_bytes[0](SALT_BYTES))
    for learner, key, own in zip(learners, keys, random_bytes, strict=True):
        agree = partial(pair_secret, key.secret, purpose=course.id)
        learner.begin(course.open_budget(_new_book()), course.noise_of(key.public, agree, own))


def units_of(manifest: Manifest, rows: Dataset) -> Units:
    """Their count is exact, unlike that of a real node's earlier days. Raises DataError."""
    if not manifest.privacy.has_days:
        return Units.rows(len(rows))
    if rows.spans is None:
        raise DataError(
            f"{rows.source}: per=day needs the date of each row, on all devices. Add a column with "
            "times, or protect single rows by leaving out per=day"
        )
    days = (rows.spans[:, 1] // DAY_S).astype(np.int64)
    return Units(days, len(np.unique(days)))


def units_of_device(manifest: Manifest, rows: Dataset, devices: int) -> int:
    """About their number on one of the devices that have these rows. Raises DataError."""
    return min(units_of(manifest, rows).count, len(rows) // devices)


def begin_batch(
    manifest: Manifest,
    learner: PrivateLearner,
    rows: Dataset,
    rng: np.random.Generator,
    *,
    devices: int,
    memory: NoisedMemory | None = None,
) -> None:
    """The first one of a node, unless it has too few days.  memory: gets its noised sums."""
    units = units_of(manifest, rows)
    learner.public_count = units.count
    if manifest.privacy.has_days and units.count < DAYS_MIN:
        return
    cost = manifest.privacy.budget
    of_sums = 0.0
    if memory is not None:
        of_sums = cost * share_of_sums(units.count, has_classes=rows.classification)
        memory.add(rows, of_sums, rng.bytes, units)
    book = _new_book()
    budget = BatchBudget(book, pay_for_batch(book, cost, of_sums, "", ALWAYS), devices)
    noise = OwnNoise(budget.sigma, rng.spawn(1)[0].bytes)
    inputs = prepare(manifest.input_basis(), rows, manifest.given_scale)
    learner.begin_batch(budget, noise, inputs, units)


def begin_batches(
    manifest: Manifest,
    learners: Sequence[PrivateLearner],
    parts: Sequence[Dataset],
    rng: np.random.Generator,
) -> list[bytes]:
    """Each node learns its part as a first batch, with summaries. Returns those that travel."""
    codec = SummaryCodec(manifest.schema)
    scale = manifest.given_scale
    memories = [NoisedMemory(manifest) for _ in learners]
    for learner, rows, memory in zip(learners, parts, memories, strict=True):
        begin_batch(manifest, learner, rows, rng, devices=len(learners), memory=memory)
    chosen = (choose_published(codec, memory.summaries(), (), CONTENT_MAX) for memory in memories)
    contents = [*map(codec.encode, chosen)][:ENTRIES_MAX]
    published = [*map(codec.decode, contents)]
    for node, (learner, rows, memory) in enumerate(zip(learners, parts, memories, strict=True)):
        if memory.shares is not None:
            learner.rehearse_in_steps(rehearse_batch(manifest, published, memory.shares, rng))
        others = [*published[:node], *published[node + 1 :]]
        coverage = Coverage(manifest.schema, [rows], rng)
        learner.rehearse(prepare_rehearsal(manifest, others, coverage, scale, rng))
    return [*filter(None, contents)]


def _new_book() -> Book:
    return Book(Account(), lambda content: None)
