"""The keys of a device as the gateway stores them: enrolment, replacement, and the counter."""

from typing import Final

import msgpack
from attrs import evolve, field, frozen

from gossipfl.errors import StateError, Untrusted
from gossipfl.protocol.devices.frames import Head, open_frame
from gossipfl.protocol.devices.keys import (
    EPOCH_MAX,
    ID_BYTES,
    KEY_BYTES,
    Identity,
    identity_of,
)
from gossipfl.protocol.wire.messages import SEQUENCE_MAX

COUNTER_MAX: Final = SEQUENCE_MAX


@frozen
class Keyring:
    """The keys of one device. Each new one must be stored before the reply is sent.

    identity: the key in use; epoch 0 until the device is enrolled.
    granted: the next key, until the device has used it.
    counter: the highest counter in a valid frame of this device; -1 before the first one.
    takes_run_id: whether the device's firmware reads replies with the gateway's run id.
    """

    identity: Identity
    granted: Identity | None = field(default=None, repr=False)
    counter: int = -1
    takes_run_id: bool = False

    @property
    def enrolled(self) -> bool:
        """Whether the one-time code was used."""
        return self.identity.epoch > 0

    def open(self, head: Head, frame: bytes) -> tuple[Keyring, Identity, bytes]:
        """The new keyring after a frame, the identity for the reply, and the message.

        Raises Untrusted for a frame with an unknown or old key, a repeated frame, or one of another
        device.
        """
        identity = self._identity(head)
        if head.counter <= self.counter:
            raise Untrusted(f"device {head.id.hex()}: counter {head.counter} was used before")
        message = open_frame(identity, frame)
        # A frame with the granted key shows that the device does not need the old one any more.
        granted = None if identity is self.granted else self.granted
        opened = Keyring(identity, granted, head.counter, self.takes_run_id)
        return opened, identity, message

    def _identity(self, head: Head) -> Identity:
        for identity in (self.identity, self.granted):
            if identity is not None and (head.id, head.epoch) == (identity.id, identity.epoch):
                return identity
        unknown = head.epoch > (self.granted or self.identity).epoch
        advice = (
            "; if this gateway was restored from a copy, erase the chip and enrol the device again"
        )
        raise Untrusted(
            f"device {head.id.hex()}: key {head.epoch} is not in use{advice if unknown else ''}"
        )

    def grant(self, device: bytes, gateway: bytes) -> Keyring:
        """The keyring with the next key, derived from random bytes of both ends. It replaces an
        earlier granted key.

        Raises LocalProtocolError after the last epoch.
        """
        return evolve(self, granted=self.identity.next(device, gateway))

    def may_rotate(self) -> bool:
        return self.identity.epoch < EPOCH_MAX

    def encode(self) -> bytes:
        """The encoded keyring. It contains secrets, so the file must be private."""
        granted = None if self.granted is None else self.granted.key
        own = self.identity
        # The stored format omits this last field if it is False.
        more = [True] if self.takes_run_id else []
        return bytes(msgpack.packb([own.id, own.epoch, own.key, granted, self.counter, *more]))


def keyring_of(code: bytes) -> Keyring:
    """The keyring for a device that will be enrolled with this one-time code."""
    return Keyring(identity_of(code))


def decode_keyring(content: bytes) -> Keyring:
    """The keyring from `encode`. Raises StateError."""
    try:
        device, epoch, key, granted, counter, *more = msgpack.unpackb(content, use_list=False)
        _check(more in ([], [True]))
        _check(isinstance(epoch, int) and 0 <= epoch <= EPOCH_MAX)
        _check(isinstance(counter, int) and -1 <= counter <= COUNTER_MAX)
        _check(isinstance(device, bytes) and len(device) == ID_BYTES)
        _check(_is_key(key) and (granted is None or (_is_key(granted) and epoch < EPOCH_MAX)))
        following = None if granted is None else Identity(device, epoch + 1, granted)
        return Keyring(Identity(device, epoch, key), following, counter, bool(more))
    except ValueError, TypeError, msgpack.UnpackException:
        raise StateError("a device's keys are damaged: enrol it again") from None


def _check(good: bool) -> None:
    if not good:
        raise ValueError("out of range")


def _is_key(content: object) -> bool:
    return isinstance(content, bytes) and len(content) == KEY_BYTES
