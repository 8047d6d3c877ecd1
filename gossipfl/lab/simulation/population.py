"""Creates the nodes of a simulation from one data set: their rows, scaling and trainers."""

import math
import statistics
from collections.abc import Iterator, Sequence
from typing import Final

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.answers.local.definition import is_separate, is_table
from gossipfl.answers.own_models import cluster_decay, recipe_of
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.learner import PrivateLearner
from gossipfl.common.arrays import IndexArray
from gossipfl.data.dataset import Dataset, draw_validation
from gossipfl.data.datasets.partition import Parts, share_rows
from gossipfl.data.preprocessing.running_means import with_some_single
from gossipfl.data.sampling.block import Block, ends_with_extremes, ends_with_newest
from gossipfl.data.transforms.pipeline import own_scale, prepare
from gossipfl.data.transforms.statistics import (
    COUNT_MIN,
    DIGEST_BYTES,
    Moments,
    MomentSet,
    Scale,
    groups_of,
    moments_of,
)
from gossipfl.errors import DataError
from gossipfl.lab.simulation.chance import stream
from gossipfl.lab.simulation.network import FRAME_OVERHEAD_BYTES
from gossipfl.lab.simulation.own_fit import UNDIVIDED, Division, without_local_texts
from gossipfl.lab.simulation.private import (
    begin_batch,
    begin_privately,
    private_learners,
    shares_noise,
)
from gossipfl.lab.simulation.threat import NO_THREAT, Threat
from gossipfl.lab.simulation.world import Member
from gossipfl.learning.learner import Learner
from gossipfl.learning.own.noise import noise_of
from gossipfl.learning.trainer.model_rows import model_rows
from gossipfl.learning.trainer.personal import personalise
from gossipfl.learning.trainer.prior import with_decay
from gossipfl.learning.trainer.training import Trainer
from gossipfl.protocol.groups.census import Census, Summary, add_statistics, moments_in
from gossipfl.protocol.groups.promise import has_enough, may_sum
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.trial import Trial
from gossipfl.topologies.links import Adjacency

Groups = NDArray[np.generic]
# Of a field in a message, such as its length.
HEADER_BYTES: Final = 2
# The most nodes whose noise is estimated.
NOISE_NODES: Final = 64


@frozen(kw_only=True, eq=False)
class Rows:
    """train: rows for the nodes, with a group per row if there are any. validation, test: rows
    that no node gets.

    trial: the task's own evaluation of the trained models, if it has one.
    """

    train: Dataset
    validation: Dataset
    test: Dataset
    groups: Groups | None = None
    trial: Trial | None = None


def split_rows(
    data: Dataset,
    test: Dataset | None,
    groups: Groups | None,
    share: float,
    seed: int,
    logged: Dataset | None = None,
    *,
    by_group: bool = False,
) -> Rows:
    """Reserve `share` of the rows for validation, and the same number for a test if `test` is None.

    With a share of 0, the rows that the nodes train on are used for both.
    logged: the same rows for the errors, if screening has limited values.
    by_group: whether each group gives its newest rows, which suits windows that overlap.
    Raises DataError if too few rows remain.
    """
    logged = logged or data
    if not share:
        return Rows(train=data, validation=logged, test=test or logged, groups=groups)
    rng = stream(seed, "split")
    kept = np.arange(len(data))
    devices = groups if by_group else None
    if test is None:
        kept, held = _reserve(data, kept, share, rng, devices)
        test = logged.take(held)
    kept, held = _reserve(data, kept, share, rng, devices)
    chosen = None if groups is None else groups[kept]
    return Rows(train=data.take(kept), validation=logged.take(held), test=test, groups=chosen)


def _reserve(
    data: Dataset, places: IndexArray, share: float, rng: np.random.Generator, groups: Groups | None
) -> tuple[IndexArray, IndexArray]:
    """Divide the rows with these indices: (the remaining ones, the reserved ones)."""
    # A copy of all features takes long.
    light = data.with_features(np.empty((len(data), 1), np.float32), ("",)).take(places)
    if groups is None:
        kept, held = draw_validation(light, share, rng)
    else:
        kept, held = _newest_of_each(groups[places], share, data.reach)
    if not kept.size or not held.size:
        raise DataError("too few rows for validation: use more rows or a larger share")
    return places[kept], places[held]


def _newest_of_each(groups: Groups, share: float, reach: int) -> tuple[IndexArray, IndexArray]:
    """Like `draw_validation`. A group keeps all its rows if fewer would remain than it gives."""
    is_kept = np.ones(len(groups), np.bool_)
    is_held = np.zeros(len(groups), np.bool_)
    for name in np.unique(groups):
        rows = np.flatnonzero(groups == name)
        count = round(share * len(rows))
        remaining = len(rows) - count - (reach - 1)
        if 0 < count <= remaining:
            is_kept[rows[remaining:]] = False
            is_held[rows[-count:]] = True
    return np.flatnonzero(is_kept), np.flatnonzero(is_held)


class Population:
    """The nodes of a simulation: the rows, input scale and random seed of each.

    Members are created on access, because a million of them need more memory than most machines
    have.

    scales: the scale of each node. Nodes that agree on one share the same object.
    seeds: random seeds of the trainers.
    training: their settings, with the weight decay for the rows of all nodes.
    """

    def __init__(
        self,
        manifest: Manifest,
        rows: Rows,
        spec: str,
        nodes: int,
        seed: int,
        own_validation: float = 0.0,
        threat: Threat = NO_THREAT,
        groups: Sequence[range] = (),
    ) -> None:
        """Divide the rows as `spec` defines (see data/datasets/partition.py).

        The nodes agree on input statistics before the first round. The messages for this take no
        time, but `agreement_bytes` counts them.
        own_validation: share of its rows that each node uses for validation.
        threat: attackers, which may change their rows.
        groups: those of secure aggregation, which publish statistics instead of the nodes.
        Raises ConfigError and DataError.
        """
        schema = manifest.schema
        rng = stream(seed, "partition")
        channels = schema.inputs // (1 if schema.extractor else schema.windowing.length)
        shares = share_rows(spec, rows.train, rows.groups, nodes, channels, rng)
        self.manifest = manifest
        self.parts = threat.poison(shares, len(schema.classes))
        self._seed = seed
        self.own_validation = own_validation
        self._agreed: tuple[Moments, ...] = ()
        self.groups = groups
        self.summaries = [self._summary(node) for group in groups for node in group]
        self.scales = self._find_scales()
        counted = self._agreed if task_of(schema).is_supervised else ()
        decay = cluster_decay(manifest, counted, self._mean_noise)
        self.training = with_decay(manifest.training, decay)
        self.seeds: list[int] = stream(seed, "trainers").integers(2**32, size=nodes).tolist()
        self.initial = manifest.initial_model()
        self.shared = manifest.initial()

    def __len__(self) -> int:
        return len(self.parts)

    @property
    def sizes(self) -> list[int]:
        """Number of rows of each node, including those for validation."""
        return self.parts.sizes if isinstance(self.parts, Parts) else list(map(len, self.parts))

    @property
    def have_one_scale(self) -> bool:
        """Whether all nodes scale their inputs alike."""
        return all(scale is self.scales[0] for scale in self.scales)

    def split(self, node: int) -> tuple[Dataset, Dataset | None]:
        """The node's own rows for training, and those for validation if it has any.

        They are divided as the file with which a real node starts.
        """
        train, held, _ = self._divide(node)
        return train, held

    def _divide(self, node: int) -> tuple[Dataset, Dataset | None, Division]:
        train, held, division = self._draw(node)
        return with_some_single(train), held, division

    def _draw(self, node: int) -> tuple[Dataset, Dataset | None, Division]:
        rows = self.parts[node]
        share = self.own_validation
        if not share:
            return rows, None, UNDIVIDED
        rng = stream(self._seed, "own", node)
        has_newest = task_of(self.manifest.schema).is_supervised and ends_with_newest(rows)
        is_block = has_newest and not ends_with_extremes(rows, share)
        draw = Block(share).draw if is_block else draw_validation
        kept, held = draw(rows, share, rng)
        if not (kept.size and held.size):
            return rows, None, UNDIVIDED
        order = np.argsort(np.concatenate([kept, held]))
        return rows.take(kept), rows.take(held), Division(order, is_block)

    def member(self, node: int) -> Member:
        """The node's data, learner and model, at the start of the simulation."""
        manifest = self.manifest
        scale = self.scales[node]
        seed = self.seeds[node]
        basis = manifest.input_basis()
        train, held, division = self._divide(node)
        schema = manifest.schema
        judged = None if held is None else prepare(basis, without_local_texts(held, schema), scale)
        rows = prepare(basis, without_local_texts(train, schema), scale)
        has_local_texts = any(rule.is_local for rule in schema.recipe) and is_table(manifest)
        learns_locally = has_local_texts or is_separate(manifest)
        learner: Learner
        if manifest.privacy:
            learner = PrivateLearner(manifest.model(), rows, judged, manifest.privacy)
        else:
            trainer = Trainer(
                manifest.model(),
                rows,
                judged,
                self.training,
                seed=seed,
                class_prior=manifest.has_class_prior,
                gentle_prior=manifest.trust == "open",
            )
            learner = personalise(trainer, manifest.split(), manifest.personal, self.initial)
        activity = 2 * manifest.keep_ratio
        robust = manifest.make_robust_mixing(seed, learner)
        return Member(
            learner,
            rows,
            self.shared,
            activity,
            scale=scale,
            held=judged,
            caution=robust,
            has_offsets=manifest.has_offsets,
            holds_out=self.own_validation > 0,
            has_company=len(self) > 1,
            local_rows=(train, held) if self.own_validation and learns_locally else None,
            division=division,
        )

    def members(self) -> list[Member]:
        """All members. Those of a private cluster can begin their steps."""
        found = [self.member(node) for node in range(len(self))]
        if self.manifest.privacy.has_days:
            for node, learner in enumerate(private_learners(found)):
                rng = np.random.default_rng(self.seeds[node])
                begin_batch(self.manifest, learner, self.split(node)[0], rng, devices=len(self))
        elif self.manifest.privacy:
            begin_privately(self.manifest, private_learners(found), self.seeds)
        return found

    def _mean_noise(self) -> float:
        """Real nodes each decay by their own noise. Their exchanges average that, by their rows."""
        manifest = self.manifest
        nodes = range(0, len(self), math.ceil(len(self) / NOISE_NODES))
        noises = []
        for node in nodes:
            train = prepare(manifest.input_basis(), self.split(node)[0], self.scales[node])
            rows, _ = model_rows(manifest.model(), train, None, None)
            noises.append(noise_of(rows, recipe_of(manifest)))
        return statistics.fmean(noises, self.sizes[:: nodes.step])

    def _find_scales(self) -> Sequence[Scale | None]:
        manifest = self.manifest
        nodes = len(self.parts)
        if manifest.given_scale is not None:
            return [manifest.given_scale] * nodes
        if manifest.pools_statistics:
            return [self._agreed_scale()] * nodes
        if not groups_of(manifest.standardise, manifest.schema.inputs):
            return [None] * nodes
        return [own_scale(manifest.standardise, self.split(node)[0]) for node in range(nodes)]

    def agreement_bytes(self, adjacency: Adjacency) -> int:
        """Mean bytes that a node sends until all nodes agree on input statistics.

        adjacency: the neighbours of each node.
        """
        if len(self._agreed) < 2:
            return 0
        links = sum(map(len, adjacency)) / len(self)
        frame = FRAME_OVERHEAD_BYTES + 1 + HEADER_BYTES
        digest = DIGEST_BYTES + HEADER_BYTES
        # A node requests each entry, receives it, and announces it to its other neighbours. It has
        # an entry in common with a neighbour only after it has received the neighbour's own one.
        received = (1 - 1 / len(self)) * len(self._agreed)
        first, *others = self._agreed
        alone = statistics.mean(len(entry.pack()) for entry in self._agreed)
        related = statistics.mean(len(entry.pack(first)) for entry in others)
        entries = related + (alone - related) * min(1.0, links / received)
        return round(links * frame + received * (entries + 3 * frame + links * digest))

    def _summary(self, node: int) -> Summary:
        """What the node contributes to the sums of its group."""
        manifest = self.manifest
        rows = self.split(node)[0]
        if not has_enough(len(rows)) and not shares_noise(manifest, len(self)):
            return Summary(1, 0, None, len(rows), lacks_labels=True)
        moments = moments_of(rows, b"", manifest.standardise) if manifest.pools_statistics else None
        return Summary(max(1, len(rows)), len(rows), moments, len(rows))

    def contributors(self, group: range) -> list[int]:
        """The nodes whose rows are in the sums of this group. Empty if it can make none."""
        nodes = [node for node in group if not self.summaries[node].lacks_labels]
        idle = len(group) - len(nodes)
        is_stopped = idle and not (self.manifest.continual and may_sum(len(group), idle))
        return [] if is_stopped else nodes

    def _group_moments(self, inputs: int) -> Iterator[Moments]:
        """What the sums of the complete groups will be."""
        for number, group in enumerate(self.groups):
            if rows := [self.summaries[node] for node in self.contributors(group)]:
                numbers = [Census(b"").contributing(1, own).numbers for own in rows]
                totals = add_statistics(numbers, inputs, 1, number.to_bytes(8, "big"))
                yield from filter(None, [moments_in(totals, inputs)])

    def _agreed_scale(self) -> Scale:
        mode = self.manifest.standardise
        moments = MomentSet(groups_of(mode, self.manifest.schema.inputs))
        for entry in self._group_moments(moments.groups):
            moments.add(entry)
        enough = (number for number, size in enumerate(self.sizes) if size >= COUNT_MIN)
        owners = (number.to_bytes(8, "big") for number in enough)
        # All others would be dropped from the set again.
        for owner in moments.ranked(() if self.groups else owners):
            own = moments_of(self.split(int.from_bytes(owner, "big"))[0], owner, mode)
            if own is not None:
                moments.add(own.rounded(*self.manifest.group_rounding))
                if len(moments.entries()) == moments.limit:
                    break
        self._agreed = moments.entries()
        return moments.scale()
