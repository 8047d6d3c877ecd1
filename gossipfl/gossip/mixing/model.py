"""Puts a node's model together: training, mixing and checkpoints."""

import math
from collections.abc import Callable
from functools import partial
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.cluster.agreement import CodecSetup
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.common.arrays import Vector
from gossipfl.data.transforms.statistics import Scale
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.mixing.checkpoints import Checkpoints, restore_replica
from gossipfl.gossip.mixing.mixer import Mixer
from gossipfl.gossip.mixing.training import LocalTraining, relative_loss
from gossipfl.learning.learner import CountsRounds, Learner
from gossipfl.learning.trainer.offsets import with_offsets
from gossipfl.protocol.gossip.health import YOUNG_ROUNDS, AppHealth, Health
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.gossip.scheme import Scheme
from gossipfl.protocol.wire.definitions import JOB_OVERHEAD
from gossipfl.runtime.context import Context
from gossipfl.runtime.progress import Progress

# Each exchange carries only the largest differences.
FETCHING_EXCHANGES: Final = 40


@frozen(eq=False)
class NodeModel:
    """The services that change or store the model of one node."""

    training: LocalTraining
    mixer: Mixer
    checkpoints: Checkpoints
    progress: Progress

    @property
    def rounds(self) -> int:
        """Number of rounds for which the model has learnt."""
        return self.mixer.replica.rounds

    @property
    def has_company(self) -> bool:
        """Whether the node has learnt from another one since its start.

        Several models beat one even on a lone device, which is no gain of a cluster.
        """
        group = self.progress.group
        return self.mixer.applied > 0 or (group is not None and group.sums > 0)

    @property
    def has_fetched(self) -> bool:
        """Whether a node without rows has got the cluster's model since its start."""
        return self.mixer.applied >= FETCHING_EXCHANGES

    def to_predict_with(self, released: Vector | None) -> tuple[Vector, Scale | None]:
        """The whole model f32[d] with offsets or private layers, and its input statistics.

        released: a model on trial, which takes the place of the averaged one.
        """
        adapted = with_offsets(self.mixer.replica.average, self.progress.offsets)
        average = adapted if released is None else released
        moments = self.training.moments
        scale = moments.scale() if moments.groups else None
        return self.training.learner.complete(average), scale


def open_model(context: Context, peers: Peers, training: LocalTraining) -> NodeModel:
    """Restore the model from the store, or begin with the cluster's initial one."""
    mixer = _open_mixer(context, training)
    checkpoints = Checkpoints(context, peers, training, mixer)
    return NodeModel(training, mixer, checkpoints, context.progress)


def _kind_of_replica(context: Context, learner: Learner) -> Callable[..., Replica]:
    agreement = context.agreement
    if not isinstance(learner, CountsRounds):
        return Replica
    from gossipfl.protocol.gossip.epochs import EpochReplica  # only apps load it

    summed = agreement.layout.summed if isinstance(agreement, ForeignManifest) else None
    return partial(EpochReplica, keep_ratio=agreement.keep_ratio, statistics=summed)


def _open_mixer(context: Context, training: LocalTraining) -> Mixer:
    agreement = context.agreement
    learner = training.learner
    saved = context.saved.model
    initial = agreement.initial()
    claims_rows = agreement.protection.is_plain("row count")
    replica = _kind_of_replica(context, learner)(
        initial,
        samples=max(1, learner.samples) if claims_rows else 1,
        step_size=learner.step_size if claims_rows else 0.0,
        activity=2 * agreement.keep_ratio,
        robust=agreement.make_robust_mixing(int(context.rng.integers(2**32)), learner),
    )
    carried = context.saved.carried
    if saved is not None:
        restore_replica(replica, saved)
    elif carried is not None:
        # A young model would meet the untrained one of a new device halfway.
        replica.rounds = min(carried.rounds, YOUNG_ROUNDS)
        # The anchors of all links begin at the initial model, and must not pull the average back.
        replica.shift(carried.parameters - initial)
    overhead = JOB_OVERHEAD if context.task else 0
    limit = partial(context.allowance.payload_bytes, overhead) if context.config.limits else None
    setup = CodecSetup(context.config.scheme, context.rng.spawn(1)[0])
    rule = None
    if context.config.rule and context.job.has_model:
        from gossipfl.protocol.coordinator.whole_models import merge_of  # few nodes need it

        rule = merge_of(context.config.rule, agreement.parameters, context.rng.spawn(1)[0])
    scheme: Scheme = agreement.make_scheme(limit=limit, setup=setup, has_rule=rule is not None)
    is_seed = context.job.coordinator is not None
    is_protected = replica.robust is None and rule is None and not is_seed
    health = _make_health(context, training, initial) if is_protected else None
    central = agreement.make_central(is_seed=is_seed, limit=limit, setup=setup)
    mixer = Mixer(context, replica, scheme, central, health, rule)
    # Before any neighbour receives a stored model that training has ruined.
    is_ruined = health is not None and health.is_worse(replica.parameters, initial)
    if saved is not None and is_ruined:
        mixer.begin_from(initial)
        context.observer.emit("training.restored")
    return mixer


def _make_health(context: Context, training: LocalTraining, initial: Vector) -> Health:
    if isinstance(context.agreement, ForeignManifest):
        return AppHealth(lambda: training.learner.samples > 0)
    if training.private is not None:  # what exchanges do may not depend on the rows
        return Health(lambda model: 0.0 if np.isfinite(model).all() else math.inf)
    protection = context.agreement.protection
    return Health(relative_loss(training.learner, initial, training.tolerated_loss, protection))
