"""Malicious nodes. They behave like real nodes, but their messages claim a false model."""

from typing import Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Vector
from gossipfl.lab.simulation.attacks.base import Insight, Lie
from gossipfl.lab.simulation.chance import stream
from gossipfl.lab.simulation.world import World
from gossipfl.protocol.compression.delta import Delta
from gossipfl.protocol.gossip.link import Applied, Side
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.gossip.scheme import Mix, Scheme

WATCHED_MAX: Final = 64


class LyingScheme(Scheme):
    """The attacker's end of one link. It uses the honest scheme to encode the false model.

    The attacker's own model is updated like an honest node's, because attacks are computed from it.
    """

    def __init__(self, inner: Scheme, lie: Lie, world: World, liar: int, victim: int) -> None:
        self._inner = inner
        self._lie = lie
        self._world = world
        self._victim = world.members[victim].replica
        self._rng = stream(world.seed, "lies", liar, victim)
        self._anchor = inner.new_anchor()

    def new_anchor(self) -> Vector:
        """The anchor of this link. The attack is computed relative to it."""
        return self._anchor

    def offer(self, replica: Replica, anchor: Vector) -> Side:
        """The honest scheme's message for the false model, with the real samples and gain."""
        claimed = Replica(
            self._claim(replica),
            samples=replica.samples,
            step_size=replica.step_size,
            activity=replica.activity.phi,
            robust=replica.robust,
        )
        claimed.guard.gain = replica.guard.gain
        return self._inner.offer(claimed, anchor)

    def read(self, payload: bytes) -> Delta:
        return self._inner.read(payload)

    def mix(self, record: Applied, theirs: Delta, ours_first: bool) -> Mix:
        return self._inner.mix(record, theirs, ours_first)

    def note_distance(self, replica: Replica, link: bytes, anchor: Vector, mix: Mix) -> None:
        self._inner.note_distance(replica, link, anchor, mix)

    def mix_replica(self, replica: Replica, link: bytes, mix: Mix) -> None:
        """Update the attacker's own model as if it had sent the true one."""
        ours = self._inner.read(self._inner.offer(replica, self._anchor).payload)
        self._inner.mix_replica(replica, link, attrs.evolve(mix, ours=ours))

    def mix_anchor(self, anchor: Vector, mix: Mix) -> None:
        """See Scheme. The anchor stays equal at both ends, so the link continues to work."""
        self._inner.mix_anchor(anchor, mix)

    def note_anchor(self, replica: Replica, anchor: Vector) -> None:
        self._inner.note_anchor(replica, anchor)

    def resync_payload(self, replica: Replica) -> bytes:
        return self._inner.resync_payload(replica)

    def reset_anchor(self, anchor: Vector, payload: bytes) -> None:
        self._inner.reset_anchor(anchor, payload)

    def _claim(self, replica: Replica) -> Vector:
        insight = Insight(
            own=replica.parameters,
            anchor=self._anchor,
            victim=self._victim.parameters,
            honest=_honest_models(self._world),
            rng=self._rng,
        )
        return self._lie.claim(insight)


def claimed_model(
    lie: Lie, world: World, liar: int, victim: int, round: int, model: Vector | None = None
) -> Vector:
    """The model that an attacker claims in one round of an algorithm that sends whole models.

    model: the victim's, if the victim is not a node.
    """
    insight = Insight(
        own=world.members[liar].replica.parameters,
        anchor=np.zeros(0, np.float32),
        victim=world.members[victim].replica.parameters if model is None else model,
        honest=_honest_models(world),
        rng=stream(world.seed, "lies", liar, victim, round),
    )
    return lie.claim(insight)


def _honest_models(world: World) -> NDArray[np.float32]:
    honest = world.honest[:WATCHED_MAX]
    return np.stack([world.members[node].replica.parameters for node in honest])
