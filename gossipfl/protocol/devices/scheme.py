"""The exchange between a device and its agent, which is the node that represents it in the cluster.

The agent is an ordinary node with the model, the control variate and the links to other members.
Only its training happens on the device. The device trains from the anchor. It keeps what no message
had room for as a residual, as in error feedback (arXiv:1901.09847). One exchange is

    at both ends    R += q                    q    the agent's delta: where the next training starts
    at the agent    x += q' + step_size h     q'   the device's delta: the result of its training

The device does not know the control variate. The agent adds its effect when the result arrives. To
first order this is the same, and it saves one vector on the device.
"""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Vector
from gossipfl.kernels.engine import scatter, updates
from gossipfl.protocol.compression.codec import Codec
from gossipfl.protocol.compression.delta import Delta
from gossipfl.protocol.gossip.link import Applied, Side
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.gossip.scheme import Mix, Scheme

# Weight of one round in the means of a `Swing`.
SWING_SHARE: Final = 0.15
# The limit for the mean cosine between a delta and the way back to the anchor's recent mean.
AGAINST_MAX: Final = 0.15
# Equal intervals give up to two deltas in one round of the agent, because its rounds vary.
DELTAS_MAX: Final = 2
# Further deltas are carried over to later rounds, up to this number.
AHEAD_MAX: Final = 50


class DeviceScheme(Scheme):
    """The agent's end of the link. It counts as the end with the lower id.

    codec: for the deltas in both directions. dense: for whole anchors.
    step_size: how far the device's steps of one round go along a constant gradient.
    """

    def __init__(self, codec: Codec, dense: Codec, step_size: float) -> None:
        self._codec = codec
        self._dense = dense
        self._step_size = np.float32(step_size)

    def new_anchor(self) -> Vector:
        """An empty anchor. Every link starts with a re-sync, which sends the device its initial
        anchor.
        """
        return np.zeros(self._codec.size, np.float32)

    def offer(self, replica: Replica, anchor: Vector) -> Side:
        """The largest differences between the anchor and the point where training should start."""
        payload, _ = self._codec.encode_difference(replica.start(), anchor)
        return Side(replica.samples, 0, payload)

    def read(self, payload: bytes) -> Delta:
        """Decode a payload. Raises RemoteProtocolError unless it is a delta of this model."""
        return self._codec.decode(payload)

    def mix(self, record: Applied, theirs: Delta, ours_first: bool) -> Mix:
        """Both deltas have the weight 1."""
        return Mix(self._codec.decode(record.ours.payload), theirs, 1.0, 1.0, 0.0, ours_first)

    def note_distance(self, replica: Replica, link: bytes, anchor: Vector, mix: Mix) -> None:
        """Nothing: an agent trusts its device."""

    def mix_replica(self, replica: Replica, link: bytes, mix: Mix) -> None:
        """x += q' + step_size h."""
        scatter.scatter_add(replica.parameters, mix.theirs.indices, mix.theirs.values, 1.0)
        replica.parameters += self._step_size * replica.correction()

    def mix_anchor(self, anchor: Vector, mix: Mix) -> None:
        """R += q."""
        scatter.scatter_add(anchor, mix.ours.indices, mix.ours.values, 1.0)

    def note_anchor(self, replica: Replica, anchor: Vector) -> None:
        """Nothing: the anchor of the device is not part of the average over neighbours."""

    def resync_payload(self, replica: Replica) -> bytes:
        """The point where training should start, uncompressed."""
        return self._dense.encode(replica.start())

    def reset_anchor(self, anchor: Vector, payload: bytes) -> None:
        """R = the payload. Raises RemoteProtocolError before any change."""
        anchor[:] = self._dense.decode(payload).values


class Swing:
    """Detects that a device's model oscillates: its training keeps undoing the anchor's last moves.

    It is not stored. After a restart, the oscillation has to show again.
    """

    def __init__(self, size: int) -> None:
        self._centre = np.zeros(size, np.float32)
        self._against = 0.0
        self._round: int | None = None
        self._ahead = 0

    def is_likely(self, anchor: Vector, delta: Delta, agent_round: int) -> bool:
        """Counts a delta, which was trained from `anchor`.

        It is true from the first oscillation on, because the cause stays. It is also true while
        the device outruns its agent, since no neighbour reacts so fast. With secure aggregation,
        that is the case from the third delta on.
        """
        rounds = 0 if self._round is None else agent_round - self._round
        self._ahead = min(max(0, self._ahead - DELTAS_MAX * rounds) + 1, AHEAD_MAX)
        if self._ahead > DELTAS_MAX or self._against > AGAINST_MAX:
            self._round = agent_round
            return True
        updates.approach(self._centre, anchor, 1.0 if self._round is None else SWING_SHARE)
        self._round = agent_round
        moved = anchor - self._centre
        lengths = float(np.linalg.norm(moved) * np.linalg.norm(delta.values))
        cosine = float(moved[delta.indices] @ delta.values) / (lengths or 1.0)
        self._against += SWING_SHARE * (-cosine - self._against)
        return self._against > AGAINST_MAX


class ValueScheme(DeviceScheme):
    """For models of values, where one round can remove most of the error.

    The mean of the anchors shows a round's result only some rounds later. From there, the device
    can repeat its correction, so that the model oscillates and grows. Such a device goes on from
    its own result, x + q'. Others do not, because that fits data that differ less well.
    """

    def __init__(self, codec: Codec, dense: Codec, step_size: float, swing: Swing) -> None:
        super().__init__(codec, dense, step_size)
        self._swing = swing

    def answer(self, replica: Replica, anchor: Vector, theirs: Delta) -> Side:
        """The largest differences between the anchor and the next start."""
        if not self._swing.is_likely(anchor, theirs, replica.rounds):
            return self.offer(replica, anchor)
        start = replica.newest().copy()
        scatter.scatter_add(start, theirs.indices, theirs.values, 1.0)
        payload, _ = self._codec.encode_difference(start, anchor)
        return Side(replica.samples, 0, payload)
