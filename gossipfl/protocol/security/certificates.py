"""Certificates: the authority's signed statement that a device key belongs to a cluster, and its
roles.
"""

import re

import attrs
from nacl.signing import SigningKey

from gossipfl.common.time_units import DAY_S
from gossipfl.errors import ConfigError, Untrusted
from gossipfl.protocol.security.fields import pack, sized, unpack, whole
from gossipfl.protocol.security.identity import KEY_BYTES
from gossipfl.protocol.security.revocations import SERIAL_MAX, RevocationList
from gossipfl.protocol.security.signed import open_signed, sign

CLUSTER_ID_BYTES = 16
CLOCK_SKEW_S = 300  # devices without a battery clock are often minutes off
SEED = "seed"
# Only in clusters with a draft. `Certificate.is_viewer` explains the others.
VIEWER = "viewer"
ROLES = ("gateway", "peer", SEED, VIEWER)
KIND = "certificate"

_TIME_MAX_S = 2**40  # far beyond any date, and within 64 bits
NAME = re.compile(r"[A-Za-z0-9_.-]{1,63}")


def _check_name(instance: object, attribute: attrs.Attribute[str], value: str) -> None:
    if not isinstance(value, str) or not NAME.fullmatch(value):
        raise ConfigError(
            "name must be 1 to 63 letters (a to z, A to Z), digits, hyphens, underscores or dots"
        )


def _check_roles(
    instance: object, attribute: attrs.Attribute[tuple[str, ...]], value: tuple[str, ...]
) -> None:
    listed = isinstance(value, tuple) and tuple(role for role in ROLES if role in value)
    if not listed or listed != value:
        raise ConfigError(f"roles must be one or more of {', '.join(ROLES)}, in this order")


@attrs.frozen(kw_only=True)
class Certificate:
    """The membership of one device.

    cluster_id: 16 bytes. name: 1 to 63 of A-Z a-z 0-9 - _ . roles: some of ROLES, in this order.
    public_key: the device's X25519 key, 32 bytes. serial: unique in the cluster, from 1.
    not_before_s, not_after_s: Unix seconds.
    Raises ConfigError outside these ranges.
    """

    cluster_id: bytes = attrs.field(validator=sized(CLUSTER_ID_BYTES, CLUSTER_ID_BYTES))
    name: str = attrs.field(validator=_check_name)
    roles: tuple[str, ...] = attrs.field(validator=_check_roles)
    public_key: bytes = attrs.field(validator=sized(KEY_BYTES, KEY_BYTES))
    serial: int = attrs.field(validator=whole(1, SERIAL_MAX))
    not_before_s: int = attrs.field(validator=whole(0, _TIME_MAX_S))
    not_after_s: int = attrs.field(validator=whole(0, _TIME_MAX_S))

    @property
    def is_seed(self) -> bool:
        """Whether the device may coordinate others."""
        return SEED in self.roles

    @property
    def is_viewer(self) -> bool:
        """Whether the operator has admitted it as a viewer.

        In a cluster without a draft, the certificate has the role of a peer. It is then valid for
        whole days and one second, which no other certificate is.
        """
        return VIEWER in self.roles or (self.not_after_s - self.not_before_s) % DAY_S == 1

    @property
    def only_watches(self) -> bool:
        """Whether it is a viewer without a further role."""
        return self.is_viewer and len(self.roles) == 1

    def __attrs_post_init__(self) -> None:
        if self.not_after_s < self.not_before_s:
            raise ConfigError("not_after_s must not come before not_before_s")


_FIELDS = tuple(field.name for field in attrs.fields(Certificate))


def viewer_beside(node: Certificate) -> str:
    """The name of a viewer on the computer of this node. It fits into a request to join.

    The name ties the two, because the signed format of a certificate has no field for that.
    """
    return f"viewer-{node.name[:20]}-at-{node.public_key.hex()[:8]}"


def is_beside(viewer: str, *node_keys: str) -> bool:
    """Whether this name is from `viewer_beside`, for a node with one of these hexadecimal keys."""
    return any(f"-at-{key[:8]}" in viewer for key in node_keys)


def encode(certificate: Certificate) -> bytes:
    """About 100 bytes of msgpack, unsigned."""
    return pack(*attrs.astuple(certificate, recurse=False))


def decode(body: bytes) -> Certificate:
    """The certificate in its msgpack encoding. Raises Untrusted unless it is valid."""
    return unpack(KIND, body, Certificate, _FIELDS)


def issue(authority_key: SigningKey, certificate: Certificate) -> bytes:
    """The signed certificate, under 300 bytes. Devices present it in this form."""
    return sign(authority_key, KIND, encode(certificate))


def open_certificate(
    blob: bytes, *, authority: bytes, cluster_id: bytes, public_key: bytes
) -> Certificate:
    """The certificate in a blob, if it binds this key to this cluster. Its dates are not checked.

    Raises Untrusted for a wrong signature, another cluster or another device's key.
    """
    certificate = decode(open_signed(blob, kind=KIND, authority=authority))
    if certificate.cluster_id != cluster_id:
        raise Untrusted(f"certificate of {certificate.name} is for another cluster")
    if certificate.public_key != public_key:
        raise Untrusted(f"certificate of {certificate.name} is for another device's key")
    return certificate


def verify(
    blob: bytes,
    *,
    authority: bytes,
    cluster_id: bytes,
    public_key: bytes,
    now_s: float,
    revocations: RevocationList,
) -> Certificate:
    """The certificate in a blob, if the peer with this public key may take part now.

    authority: Ed25519 public key, 32 bytes. public_key: the key that the handshake authenticated.
    now_s: Unix seconds, with a tolerance of CLOCK_SKEW_S.
    Raises Untrusted like open_certificate, and if the certificate is revoked or expired.

    The start date is not checked. Certificates are valid from the time of signing. So a start in
    the future only shows that this device's clock, or the operator's, is wrong.
    """
    certificate = open_certificate(
        blob, authority=authority, cluster_id=cluster_id, public_key=public_key
    )
    check_current(certificate, now_s=now_s, revocations=revocations)
    return certificate


def check_current(certificate: Certificate, *, now_s: float, revocations: RevocationList) -> None:
    """Raises Untrusted if the certificate is revoked or expired."""
    if certificate.serial in revocations.serials:
        raise Untrusted(f"certificate of {certificate.name} is revoked")
    if now_s > certificate.not_after_s + CLOCK_SKEW_S:
        raise Untrusted(
            f"certificate of {certificate.name} has expired: admit the device again, or set the "
            "clock here if it is ahead"
        )
