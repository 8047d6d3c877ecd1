"""Signed statements of members: records about themselves, and obituaries about others.

A record contains its owner's certificate. So any member can verify that the authority admitted the
owner and that the owner signed the record, whichever member forwarded it. Of two records, the one
with the higher incarnation is newer. The owner counts incarnations, so no clocks are compared.
"""

import hashlib
import re
from collections.abc import Callable
from functools import lru_cache
from typing import Any, Final

import attrs
import msgpack

from gossipfl.errors import ConfigError, Untrusted
from gossipfl.protocol.security.admission import CERTIFICATE_MAX
from gossipfl.protocol.security.certificates import Certificate, decode, open_certificate
from gossipfl.protocol.security.fields import check_size, pack, sized, unpack, whole
from gossipfl.protocol.security.signed import SIGNATURE_BYTES, signed_part
from gossipfl.protocol.security.xeddsa import is_signed, sign

ID_BYTES: Final = 8
INSTANCE_BYTES: Final = 8
INCARNATION_MAX: Final = 2**32 - 1
LIFETIME_S: Final = 3 * 86_400
LIFETIME_MAX_S: Final = 7 * 86_400
ADDRESSES_MAX: Final = 4
RECORD_MAX: Final = 1024
OBITUARY_MAX: Final = 128

# Verified records that a process caches for all its nodes.
VERIFIED_MAX: Final = 1024

_RECORD = "record"
_OBITUARY = "obituary"
_ADDRESS = re.compile(r"[0-9A-Za-z.:%\[\]_-]{3,100}")

Id = bytes
Judge = Callable[[bytes, bytes], Certificate]


def id_of(public_key: bytes) -> Id:
    """The member id for a public key: the first 8 bytes of its BLAKE2b-256 hash."""
    return hashlib.blake2b(public_key, digest_size=32).digest()[:ID_BYTES]


def _check_addresses(_: object, attribute: attrs.Attribute[Any], value: Any) -> None:
    if not isinstance(value, tuple) or len(value) > ADDRESSES_MAX:
        raise ConfigError(f"at most {ADDRESSES_MAX} {attribute.name} are allowed")
    if not all(isinstance(each, str) and _ADDRESS.fullmatch(each) for each in value):
        raise ConfigError(f"{attribute.name} must be host:port, with 3 to 100 characters")


@attrs.frozen
class Presence:
    """The content of a member's record.

    incarnation: increases with each new record.
    instance: 8 random bytes, new with every start.
    lifetime_s: seconds for which the record is valid.
    addresses: where the member accepts links, as `host:port`. Empty if it accepts none.
    Raises ConfigError for values outside the limits.
    """

    incarnation: int = attrs.field(validator=whole(0, INCARNATION_MAX))
    instance: bytes = attrs.field(validator=sized(INSTANCE_BYTES, INSTANCE_BYTES))
    lifetime_s: int = attrs.field(validator=whole(1, LIFETIME_MAX_S))
    addresses: tuple[str, ...] = attrs.field(validator=_check_addresses)


@attrs.frozen
class Record:
    """A verified record.

    signed: the original bytes, which are forwarded to others.
    id: the owner's member id. instance: its instance id in hexadecimal, as links and mDNS use it.
    """

    certificate: Certificate
    presence: Presence
    signed: bytes = attrs.field(repr=False)
    id: Id = attrs.field(init=False)
    instance: str = attrs.field(init=False)

    @id.default
    def _derive_id(self) -> Id:
        return id_of(self.certificate.public_key)

    @instance.default
    def _derive_instance(self) -> str:
        return self.presence.instance.hex()


@attrs.frozen
class Obituary:
    """The statement of `accuser` that `accused` is dead, in the given incarnation."""

    accused: Id = attrs.field(validator=sized(ID_BYTES, ID_BYTES))
    incarnation: int = attrs.field(validator=whole(0, INCARNATION_MAX))
    accuser: Id = attrs.field(validator=sized(ID_BYTES, ID_BYTES))


_FIELDS = tuple(field.name for field in attrs.fields(Presence))
_OBITUARY_FIELDS = tuple(field.name for field in attrs.fields(Obituary))


def sign_statement(
    kind: str, secret: bytes, certificate: bytes, content: attrs.AttrsInstance
) -> bytes:
    """The fields of `content`, signed with the key `secret`, and the certificate of this key."""
    body = pack(*attrs.astuple(content))
    return pack(certificate, body, sign(secret, signed_part(kind, body)))


def open_statement(
    kind: str, blob: bytes, judge: Judge, body_max: int = RECORD_MAX
) -> tuple[Certificate, bytes]:
    """The author's certificate, and the packed fields of a statement.

    judge: returns the certificate for (signed certificate, public key), or raises Untrusted if its
        owner may not take part now.
    Raises Untrusted unless a member of the cluster signed the statement.
    """

    def check_parts(certificate: bytes, body: bytes, signature: bytes) -> tuple[bytes, ...]:
        check_size("certificate", certificate, SIGNATURE_BYTES, CERTIFICATE_MAX)
        check_size("body", body, 1, body_max)
        check_size("signature", signature, SIGNATURE_BYTES, SIGNATURE_BYTES)
        return certificate, body, signature

    names = "certificate", "body", "signature"
    signed, body, signature = unpack(kind, blob, check_parts, names)
    claimed = decode(signed[SIGNATURE_BYTES:]).public_key
    certificate = judge(signed, claimed)
    if not is_signed(claimed, signed_part(kind, body), signature):
        raise Untrusted(f"a {kind} of {certificate.name} has a wrong signature")
    return certificate, body


def certificate_in(record: Record) -> bytes:
    """The owner's certificate, as the authority signed it."""
    signed: bytes = msgpack.unpackb(record.signed)[0]
    return signed


def sign_record(secret: bytes, certificate: bytes, presence: Presence) -> bytes:
    """The signed record: about 250 bytes, at most RECORD_MAX.

    certificate: the signed certificate of the key `secret`.
    """
    return sign_statement(_RECORD, secret, certificate, presence)


def open_record(blob: bytes, judge: Judge) -> Record:
    """Verify a record, as `open_statement` does. Raises Untrusted."""
    check_size(_RECORD, blob, 1, RECORD_MAX)
    certificate, body = open_statement(_RECORD, blob, judge)
    return Record(certificate, unpack(_RECORD, body, Presence, _FIELDS), blob)


@lru_cache(maxsize=VERIFIED_MAX)
def verified_record(blob: bytes, authority: bytes, cluster_id: bytes) -> Record:
    """Verify a record once for all nodes of the process.

    A member receives the same record from many neighbours. Expiry and revocation are not checked,
    because they change with time.
    Raises Untrusted unless a member admitted by this authority signed the record.
    """

    def judge(signed: bytes, public_key: bytes) -> Certificate:
        return open_certificate(
            signed, authority=authority, cluster_id=cluster_id, public_key=public_key
        )

    return open_record(blob, judge)


def sign_obituary(secret: bytes, obituary: Obituary) -> bytes:
    """The signed obituary: at most OBITUARY_MAX bytes. `secret` is the accuser's key."""
    body = pack(*attrs.astuple(obituary))
    return sign(secret, signed_part(_OBITUARY, body)) + body


def read_obituary(blob: bytes) -> Obituary:
    """The content of an obituary, without checking its signature.

    Raises Untrusted if the format is wrong.
    """
    return unpack(_OBITUARY, blob[SIGNATURE_BYTES:], Obituary, _OBITUARY_FIELDS)


def is_by(blob: bytes, public_key: bytes) -> bool:
    """Whether the owner of this public key signed the obituary."""
    body = blob[SIGNATURE_BYTES:]
    return is_signed(public_key, signed_part(_OBITUARY, body), blob[:SIGNATURE_BYTES])
