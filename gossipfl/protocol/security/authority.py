"""The cluster's authority: the Ed25519 key of the operator, which admits and revokes devices."""

import hashlib
from collections.abc import Iterable

import attrs
from nacl.signing import SigningKey, VerifyKey

from gossipfl.common.time_units import DAY_S
from gossipfl.protocol.security.certificates import CLUSTER_ID_BYTES, Certificate, issue
from gossipfl.protocol.security.fields import check_size, check_whole
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.protocol.security.marks import new_secret
from gossipfl.protocol.security.revocations import RevocationList, sign_revocations
from gossipfl.protocol.security.signed import sign

SEED_BYTES = 32
VALID_DAYS_MAX = 36_500


def cluster_id_of(authority: bytes) -> bytes:
    """A cluster's id of 16 bytes: the start of the BLAKE2b hash of its authority's public key."""
    return hashlib.blake2b(authority).digest()[:CLUSTER_ID_BYTES]


def box_key_of(authority: bytes) -> bytes:
    """The X25519 public key with which members encrypt for all holders of the authority key."""
    return bytes(VerifyKey(authority).to_curve25519_public_key())


@attrs.frozen
class Authority:
    """Signs for one cluster. The repr hides the key."""

    _signing_key: SigningKey = attrs.field(repr=False)

    @classmethod
    def create(cls) -> Authority:
        """The authority of a new cluster, with a random key."""
        return cls(SigningKey(new_secret("authority key")))

    @classmethod
    def from_seed(cls, seed: bytes) -> Authority:
        """A stored authority. Raises ConfigError unless `seed` has 32 bytes."""
        check_size("authority seed", seed, SEED_BYTES, SEED_BYTES)
        return cls(SigningKey(seed))

    @property
    def seed(self) -> bytes:
        """The secret of 32 bytes to store. It gives full control over the cluster."""
        return bytes(self._signing_key)

    @property
    def public(self) -> bytes:
        """The Ed25519 public key of 32 bytes, which all nodes know."""
        return bytes(self._signing_key.verify_key)

    @property
    def box_key(self) -> DeviceKey:
        """The key pair that belongs to `box_key_of`."""
        return DeviceKey(bytes(self._signing_key.to_curve25519_private_key()))

    @property
    def cluster_id(self) -> bytes:
        """The cluster's id of 16 bytes."""
        return cluster_id_of(self.public)

    def admit(
        self,
        name: str,
        public_key: bytes,
        roles: Iterable[str],
        serial: int,
        now_s: float,
        valid_days: int,
        *,
        marks_viewer: bool = False,
    ) -> bytes:
        """A signed certificate, valid for `valid_days` from `now_s` (Unix seconds).

        marks_viewer: see `Certificate.is_viewer`.
        Raises ConfigError for fields outside the ranges of Certificate.
        """
        check_whole("valid_days", valid_days, 1, VALID_DAYS_MAX)
        certificate = Certificate(
            cluster_id=self.cluster_id,
            name=name,
            roles=tuple(sorted(set(roles))),
            public_key=public_key,
            serial=serial,
            not_before_s=int(now_s),
            not_after_s=int(now_s) + int(valid_days * DAY_S) + marks_viewer,
        )
        return issue(self._signing_key, certificate)

    def revoke(self, current: RevocationList, *serials: int) -> bytes:
        """The signed successor of `current`, which also revokes these serials.

        Without serials, the list only gets the next version. A new cluster needs such a first list.
        """
        return sign_revocations(self._signing_key, current.adding(*serials))

    def sign(self, kind: str, body: bytes) -> bytes:
        """A signed envelope of another kind, such as the manifest."""
        return sign(self._signing_key, kind, body)
