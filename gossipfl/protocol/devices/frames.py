"""Encrypted frames between gateway and device: a readable header, and an encrypted message.

The header is also the nonce. Only the device counts. Each of its frames has a higher counter than
all before, with any key, and a reply has the counter of its request. So a reply can neither be
replayed nor replace another one, and the gateway stores one number per device.

A gateway that was restored from an older copy has too low a number, and would answer replayed
requests a second time. So the nonces of its replies also contain a random run id, new with every
start, if the device's firmware supports it.
"""

import struct
from typing import Final

from attrs import frozen
from nacl.bindings import crypto_aead_chacha20poly1305_ietf_decrypt as decrypt
from nacl.bindings import crypto_aead_chacha20poly1305_ietf_encrypt as encrypt
from nacl.exceptions import CryptoError

from gossipfl.errors import RemoteProtocolError, Untrusted
from gossipfl.protocol.devices.keys import ID_BYTES, Identity

PROTOCOL: Final = 1
TO_GATEWAY: Final = 0
TO_DEVICE: Final = 1
TO_DEVICE_IN_RUN: Final = 3
_HEAD: Final = struct.Struct("<B4sBI")
HEAD_BYTES: Final = _HEAD.size
TAG_BYTES: Final = 16
MESSAGE_MAX: Final = 2000
MESSAGE_ROOM_MIN: Final = 128
FRAME_MAX: Final = HEAD_BYTES + MESSAGE_MAX + TAG_BYTES
# The nonce has 12 bytes. The first byte, the epoch and the counter take 6 of them.
RUN_ID_BYTES: Final = 6
_NONCE_PADDING: Final = bytes(2)


@frozen
class Head:
    """The readable header of a frame."""

    id: bytes
    epoch: int
    counter: int


def read_head(frame: bytes) -> Head:
    """The header of a frame from a device. Raises RemoteProtocolError for anything else."""
    if not HEAD_BYTES + TAG_BYTES < len(frame) <= FRAME_MAX:
        raise RemoteProtocolError(
            f"a frame from a device has an invalid length of {len(frame)} bytes"
        )
    mark, device, epoch, counter = _HEAD.unpack_from(frame)
    if mark != PROTOCOL << 4 | TO_GATEWAY:
        raise RemoteProtocolError(f"a frame from a device has the unknown first byte {mark:#04x}")
    return Head(device, epoch, counter)


def seal(identity: Identity, direction: int, counter: int, message: bytes) -> bytes:
    head = _HEAD.pack(PROTOCOL << 4 | direction, identity.id, identity.epoch, counter)
    return head + encrypt(message, head, head + _NONCE_PADDING, identity.key)


def seal_in_run(identity: Identity, counter: int, message: bytes, run_id: bytes) -> bytes:
    """The frame of a reply whose nonce contains the run id, so that no other run of the gateway
    uses it.
    """
    head = _HEAD.pack(PROTOCOL << 4 | TO_DEVICE_IN_RUN, identity.id, identity.epoch, counter)
    return head + encrypt(message, head, _nonce_in_run(head, run_id), identity.key) + run_id


def open_frame(identity: Identity, frame: bytes) -> bytes:
    """The message in a frame. Raises Untrusted if it was not encrypted with this key."""
    head = frame[:HEAD_BYTES]
    sealed = frame[HEAD_BYTES:]
    nonce = head + _NONCE_PADDING
    if head[0] == PROTOCOL << 4 | TO_DEVICE_IN_RUN:
        sealed, run_id = sealed[:-RUN_ID_BYTES], sealed[-RUN_ID_BYTES:]
        nonce = _nonce_in_run(head, run_id)
    try:
        return decrypt(sealed, head, nonce, identity.key)
    except CryptoError:
        raise Untrusted(
            f"a frame with the id {identity.id.hex()} was encrypted with another key"
        ) from None


def _nonce_in_run(head: bytes, run_id: bytes) -> bytes:
    """The run id replaces the device's id, which is not needed because each key belongs to one
    device.
    """
    return head[:1] + run_id + head[1 + ID_BYTES :]
