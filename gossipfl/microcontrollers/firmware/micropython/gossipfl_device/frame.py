"""Encrypted frames with a readable head.

The head is also the nonce. The device counts: each of its frames has a higher counter than all
before. A reply has the counter of its request. It can also contain the gateway's run id, which
becomes a part of the nonce. So a gateway that was restored from an older copy repeats no nonce.
"""

import struct

from gossipfl_device.aead import TAG_BYTES, open_sealed, seal
from gossipfl_device.keys import Identity

_TO_GATEWAY = 0x10
_TO_DEVICE = 0x11
_TO_DEVICE_IN_RUN = 0x13
HEAD_BYTES = 10
_RUN_ID_BYTES = 6
OVERHEAD_BYTES = HEAD_BYTES + TAG_BYTES + _RUN_ID_BYTES


def _head(mark: int, identity: Identity, counter: int) -> bytes:
    return struct.pack("<B4sBI", mark, identity.id, identity.epoch, counter)


def seal_frame(identity: Identity, counter: int, message: bytes) -> bytes:
    """The encrypted frame of a message to the gateway."""
    head = _head(_TO_GATEWAY, identity, counter)
    return head + seal(identity.key, head + bytes(2), head, message)


def open_frame(identity: Identity, counter: int, frame: bytes | bytearray) -> bytes | None:
    """The message in the reply to frame `counter`, or None for other frames and other keys."""
    mark, run_id = _TO_DEVICE, b""
    if frame and frame[0] == _TO_DEVICE_IN_RUN:
        mark, run_id, frame = frame[0], bytes(frame[-_RUN_ID_BYTES:]), frame[:-_RUN_ID_BYTES]
    head = _head(mark, identity, counter)
    if len(frame) <= HEAD_BYTES + TAG_BYTES or frame[:HEAD_BYTES] != head:
        return None
    # Each key belongs to one device, so the run id can replace the device's id in the nonce.
    nonce = head[:1] + run_id + head[1 + len(identity.id) :] if run_id else head + bytes(2)
    return open_sealed(identity.key, nonce, head, frame[HEAD_BYTES:])
