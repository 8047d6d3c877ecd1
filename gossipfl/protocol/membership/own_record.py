"""This member's own record, and its answers to false statements about it."""

import math
from typing import Final

from attrs import define, field

from gossipfl.protocol.membership.records import (
    ADDRESSES_MAX,
    INCARNATION_MAX,
    LIFETIME_S,
    Id,
    Obituary,
    Presence,
    Record,
    id_of,
    sign_obituary,
    sign_record,
)
from gossipfl.protocol.membership.token_bucket import TokenBucket
from gossipfl.protocol.security.identity import DeviceKey

# At most CORRECTIONS_MAX new records per CORRECTIONS_S replace false statements. Without the limit,
# two devices with the same key would supersede each other endlessly.
CORRECTIONS_MAX: Final = 6
CORRECTIONS_S: Final = 60.0
# Seconds after which a correction beyond the limit is made. If a twin is still there, both notice
# each other again.
RETRY_S: Final = 240.0


@define
class OwnRecord:
    """Signs this member's records and obituaries with the device's key.

    certificate: this member's signed certificate. instance: 8 random bytes, new with every start.
    """

    _key: DeviceKey
    _certificate: bytes
    instance: bytes
    addresses: tuple[str, ...] = ()
    incarnation: int = 0
    signed_s: float = field(default=0.0, init=False)
    record: bytes = field(default=b"", init=False, repr=False)
    _corrections: TokenBucket = field(
        factory=lambda: TokenBucket(CORRECTIONS_MAX, CORRECTIONS_S, 0.0), init=False
    )
    _uncorrected: int = field(default=0, init=False)
    _retry_s: float = field(default=math.inf, init=False)

    @property
    def id(self) -> Id:
        return id_of(self._key.public)

    def announce(self, addresses: tuple[str, ...], now_s: float) -> None:
        """Sign a record with new addresses. Only the first ADDRESSES_MAX are used."""
        self.addresses = addresses[:ADDRESSES_MAX]
        self._renew(self.incarnation + 1, now_s)

    def show_certificate(self, certificate: bytes, now_s: float) -> None:
        """Sign a record with a new certificate of this member."""
        self._certificate = certificate
        self._renew(self.incarnation + 1, now_s)

    def renew(self, now_s: float) -> bool:
        """Sign the same record again if half of its lifetime is over, or a correction is due.

        Returns whether it did.
        """
        if now_s - self.signed_s < LIFETIME_S / 2 and now_s < self._retry_s:
            return False
        self._retry_s = math.inf
        self._renew(max(self.incarnation, self._uncorrected) + 1, now_s)
        return True

    def supersede(self, incarnation: int, now_s: float) -> bool:
        """Sign a record with a higher incarnation than the given one.

        Returns False if the limit of corrections is reached.
        """
        if incarnation >= INCARNATION_MAX:
            return False
        if not self._corrections.take(1, now_s):
            self._uncorrected = incarnation
            self._retry_s = min(self._retry_s, now_s + RETRY_S)
            return False
        self._renew(incarnation + 1, now_s)
        return True

    def is_superseded_by(self, record: Record) -> bool:
        """Whether a record with this member's key but another instance would replace the present
        one.

        It comes from before the last start, or from a device with a copy of the key.
        """
        presence = record.presence
        return presence.instance != self.instance and presence.incarnation >= self.incarnation

    def declare_dead(self, accused: Id, incarnation: int) -> bytes:
        """A signed obituary for another member."""
        return sign_obituary(self._key.secret, Obituary(accused, incarnation, self.id))

    def _renew(self, incarnation: int, now_s: float) -> None:
        self.incarnation = incarnation
        self.signed_s = now_s
        presence = Presence(incarnation, self.instance, LIFETIME_S, self.addresses)
        self.record = sign_record(self._key.secret, self._certificate, presence)
