"""The state that both ends of a link share, and the journal records that restore it after a
crash.
"""

import struct
from hashlib import blake2b
from typing import Final

import numpy as np
from attrs import define
from numpy.typing import NDArray

from gossipfl.protocol.wire.messages import LINK_DIGEST_BYTES

FRESH: Final = bytes(LINK_DIGEST_BYTES)

_pack_head: Final = struct.Struct(">IBI").pack


# These records are never changed. They are not frozen classes, because that would double the time
# per message.
@define
class Side:
    """What one end contributes to an exchange.

    samples: number of training rows. activity: code of the gain for the control variate.
    payload: the compressed delta.
    """

    samples: int
    activity: int
    payload: bytes


@define
class Offered:
    """Journal record: this node opened exchange `sequence`. After a restart it must repeat the
    same bytes.
    """

    sequence: int
    ours: Side


@define
class Applied:
    """Journal record: exchange `sequence` was applied.

    merged: whether it changed the model too, and not only the anchor.
    """

    sequence: int
    ours: Side
    theirs: Side
    merged: bool = True


@define
class Resynced:
    """Journal record: the anchor was reset to the initial model plus this payload."""

    payload: bytes


Record = Offered | Applied | Resynced


@define
class LinkState:
    """The state of one end of a link. Both ends have the same values, except for `pending`,
    `resync` and the order in `last`.

    anchor: float32[d], the same bits at both ends; float32[0] for schemes without anchors.
    sequence, digest: number of exchanges since the last re-sync, and a running hash over them.
    before: the digest before the last exchange. It identifies a repeated request.
    base: the digest after the last re-sync; FRESH if the link started from the initial model.
    pending: our side of the exchange that we opened and that is unanswered.
    last: both sides of the newest exchange. Our side answers repeated requests.
    resync: the payload of our last re-sync. It is repeated until an exchange proves that it
        arrived.
    """

    anchor: NDArray[np.float32]
    sequence: int = 0
    digest: bytes = FRESH
    before: bytes = FRESH
    base: bytes = FRESH
    pending: Side | None = None
    last: Applied | None = None
    resync: bytes | None = None

    def note_offered(self, record: Offered) -> None:
        """The request of this exchange is about to be sent."""
        self.pending = record.ours

    def note_applied(self, record: Applied, ours_first: bool) -> None:
        ours = record.ours
        theirs = record.theirs
        self.before = self.digest
        first, second = (ours, theirs) if ours_first else (theirs, ours)
        self.digest = _extend(self.digest, first, second)
        self.sequence = record.sequence
        self.last = record
        self.pending = None
        self.resync = None

    def note_resynced(self, payload: bytes) -> None:
        """The anchor was reset to the initial model plus `payload`."""
        self.base = self.digest = self.before = resync_digest(payload)
        self.sequence = 0
        self.pending = self.last = None


def resync_digest(payload: bytes) -> bytes:
    """The digest of a link after a re-sync with `payload`."""
    return blake2b(b"seed" + payload, digest_size=LINK_DIGEST_BYTES).digest()


def _extend(digest: bytes, first: Side, second: Side) -> bytes:
    first_payload = first.payload
    second_payload = second.payload
    head = _pack_head(first.samples, first.activity, len(first_payload))
    other = _pack_head(second.samples, second.activity, len(second_payload))
    content = b"".join((digest, head, first_payload, other, second_payload))
    return blake2b(content, digest_size=LINK_DIGEST_BYTES).digest()
