"""The exchange between a seed and a client: like gossip, but the seed has all the weight.

The client sends u = C(x - R), which it has learnt since the last exchange. When its round is over,
the seed replies with v = C(g - R). Both ends then have the anchor R + v. The client continues from
x + v - u. What u omitted is still in x, and what v omitted is still in the seed's model g. So
compression loses nothing (error feedback, arXiv:1901.09847, in both directions).

Models that were trained separately are averaged by samples, as between neighbours, so the weighted
sum of all models stays the same. This happens when a client joins, and when a gossiping node visits
the seed. An end that has learnt nothing yet has no weight then. So a new client gets the seed's
model, and a new seed gets the model of its first client.

Updates and replies have as many entries as `--keep-ratio` says, but at least 250 or a fifth of the
model. Fewer would need more rounds and save little, because headers have as many bytes.
"""

from enum import IntEnum
from typing import Final

import numpy as np

from gossipfl.common.arrays import Vector
from gossipfl.protocol.compression.codec import Codec
from gossipfl.protocol.compression.delta import Delta
from gossipfl.protocol.gossip.anchored import AnchoredGossip, Initial
from gossipfl.protocol.gossip.link import Applied, Side
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.protocol.gossip.scheme import Mix, Scheme, weights

# Updates are weighted by the number of samples that the client claims. A claim of more than HUGE
# times the median is refused, because this client alone would then decide the model.
HUGE: Final = 100
# Keep ratio when models are averaged. This is rare, and the client then starts from the result.
MERGE_RATIO: Final = 0.2
WHOLE: Final = 1.0
# Updates have at least this number of entries, but at most the share MERGE_RATIO. Fewer would need
# more rounds and save little, because headers have as many bytes.
ENTRIES_MIN: Final = 250
_MARK: Final = b"central"


def link_to(key: bytes) -> bytes:
    """The name of the central link with this peer. A gossip link has the peer's key as its name."""
    return _MARK + key


def is_central(link: bytes) -> bool:
    """Whether this is the name of a link between a seed and a client."""
    return link.startswith(_MARK)


def peer_of(link: bytes) -> bytes:
    """The key of the peer, whatever the link is for."""
    return link.removeprefix(_MARK)


def update_ratio(keep_ratio: float, size: int) -> float:
    """The keep ratio of updates, and of the replies to them, for a model of `size` parameters.

    keep_ratio: that of exchanges between neighbours.
    """
    return min(MERGE_RATIO, max(keep_ratio, ENTRIES_MIN / size))


class Purpose(IntEnum):
    """Why a client opens an exchange. Messages contain it in the field that gossip uses for the
    gain.

    UPDATE: training since the seed's last model.
    JOIN: the seed coordinates the client from now on.
    VISIT: a node that gossips exchanges knowledge with the seed.
    """

    UPDATE = 0
    JOIN = 1
    VISIT = 2


class CentralLinks(AnchoredGossip):
    """The scheme of one end.

    codec: compresses updates and replies. The first message of a link contains all entries.
    is_seed: whether this end is the seed.
    merges: whether clients can change the seed's model outside of rounds. False in open clusters.
    purpose: purpose of the next exchange that a client opens, or that the seed answers.
    claim: samples that this client claims, if they are not the weight of its model.
    is_idle: whether this client may not train now. Its updates are empty, and the seed leaves them
        out of its average.
    """

    def __init__(self, codec: Codec, initial: Initial, *, is_seed: bool, merges: bool) -> None:
        super().__init__(codec, codec, initial)
        self._is_seed = is_seed
        self.merges = merges
        self.purpose = Purpose.VISIT
        self.claim: int | None = None
        self.is_idle = False

    def offer(self, replica: Replica, anchor: Vector) -> Side:
        """The difference between the model and the anchor; all of it on a new link.

        The activity field contains the client's purpose. These exchanges do not change control
        variates, because a seed does not train.
        """
        is_update = self.purpose == Purpose.UPDATE
        ratio = MERGE_RATIO if self.merges and not is_update else None
        if np.array_equal(anchor, self._initial):
            ratio = WHOLE
        # What the client has not sent yet stays in its model, for the next update with content.
        model = anchor if self.is_idle and is_update else replica.parameters
        payload, _ = self._codec.encode_difference(model, anchor, ratio)
        samples = self.claim or replica.samples
        return Side(samples, 0 if self._is_seed else int(self.purpose), payload)

    def mix(self, record: Applied, theirs: Delta, ours_first: bool) -> Mix:
        """The weights follow from the purpose."""
        ours = self.read(record.ours.payload)
        learnt = len(ours.indices) > 0, len(theirs.indices) > 0
        return Mix(ours, theirs, *self._shares(record, ours_first, *learnt), 0.0, ours_first)

    merge = Scheme.merge

    def note_distance(self, replica: Replica, link: bytes, anchor: Vector, mix: Mix) -> None:
        """Nothing: nodes trust their seeds."""

    def mix_replica(self, replica: Replica, link: bytes, mix: Mix) -> None:
        """Apply the deltas without the limits of robust mixing, because the operator's
        certificate defines the seeds.
        """
        weight = mix.their_weight
        if weight:
            replica.displace(mix.theirs, weight, mix.ours, -weight, 0.0)

    def note_answer(self, replica: Replica, record: Applied) -> None:
        """Nothing: a seed sets the pace of its clients."""

    def note_anchor(self, replica: Replica, anchor: Vector) -> None:
        """A client's next training starts from the seed's model."""
        if not self._is_seed:
            replica.adopt(anchor)

    def resync_payload(self, replica: Replica) -> bytes:
        """All entries of x - initial, as in the first message of a link."""
        return self._codec.encode_difference(replica.parameters, self._initial, WHOLE)[0]

    def _shares(
        self, record: Applied, ours_first: bool, we_learnt: bool, they_learnt: bool
    ) -> tuple[float, float]:
        """The weights (ours, theirs).

        On a new link, an empty delta shows that its end has learnt nothing yet.
        """
        purpose = record.theirs.activity if self._is_seed else record.ours.activity
        if self.merges and purpose != Purpose.UPDATE:
            if record.sequence > 1 or (we_learnt and they_learnt):
                return weights(record.ours.samples, record.theirs.samples, ours_first)
            if they_learnt if self._is_seed else we_learnt:
                return (0.0, 1.0) if self._is_seed else (1.0, 0.0)
        return (1.0, 0.0) if self._is_seed else (0.0, 1.0)
