"""Lists of revoked certificates. The authority signs them, and neighbours forward them."""

import attrs
import msgpack
from nacl.signing import SigningKey

from gossipfl.errors import ConfigError, Untrusted
from gossipfl.protocol.security.fields import check_whole, pack, unpack, whole
from gossipfl.protocol.security.signed import SIGNED_MAX, open_signed, sign

SERIALS_MAX = 10_000
SERIAL_MAX = 2**32 - 1
VERSION_MAX = 2**32 - 1
KIND = "revocations"
# The start of a file with several lists. A file with one list starts with its signature.
SEVERAL = b"GFLREVS1"
# For a revoked device that has the signing key.
KEY_STAYS = (
    "Revoking does not take the signing key from it. If it is stolen, so is the key: move the "
    "other devices to a new cluster, as the manual shows under 'A stolen signing key'"
)
# What the owner of a revoked device can do.
REJOIN = (
    "run `gossipfl leave` here. To return with all that it has learnt, start it instead with "
    "--join and the invitation of `gossipfl cluster invite --replace NAME`"
)


def _check_serials(
    instance: object, attribute: attrs.Attribute[frozenset[int]], value: frozenset[int]
) -> None:
    if len(value) > SERIALS_MAX:
        raise ConfigError(
            f"at most {SERIALS_MAX} revoked serials are possible: remove those that have expired"
        )
    for serial in value:
        check_whole("revoked serial", serial, 1, SERIAL_MAX)


@attrs.frozen
class RevocationList:
    """Revoked serial numbers. A higher version replaces a lower one."""

    version: int = attrs.field(default=0, validator=whole(0, VERSION_MAX))
    serials: frozenset[int] = attrs.field(default=frozenset(), validator=_check_serials)

    def adding(self, *serials: int) -> RevocationList:
        """The next version, which also revokes these serials. Raises ConfigError if it is full."""
        return RevocationList(self.version + 1, self.serials.union(serials))

    def uniting(self, other: RevocationList) -> RevocationList:
        """The higher version with the serials of both lists. Raises ConfigError if it is full."""
        return RevocationList(max(self.version, other.version), self.serials | other.serials)


def _rank(each: RevocationList) -> tuple[int, int, list[int]]:
    """The sort key of lists. It is unique even for equal versions, so that all peers forward the
    same list.
    """
    return each.version, len(each.serials), sorted(each.serials)


@attrs.frozen
class KnownRevocations:
    """The signed lists that a device stores: the newest, and older ones that revoke additional
    serials.

    Normally a newer list contains all earlier revocations. It does not if the authority was
    restored from a backup. The revocations of the older lists then still count.
    """

    signed: tuple[bytes, ...]
    united: RevocationList

    @classmethod
    def open(cls, signed: tuple[bytes, ...], authority: bytes) -> KnownRevocations:
        """The lists that are needed. Raises Untrusted unless the authority signed all of them."""
        opened = [(open_revocations(blob, authority=authority), blob) for blob in signed]
        opened.sort(key=lambda pair: _rank(pair[0]), reverse=True)
        (united, first), *others = opened
        needed = [first]
        for revocations, blob in others:
            more = united.serials | revocations.serials
            fits = len(SEVERAL + pack(*needed, blob)) <= SIGNED_MAX and len(more) <= SERIALS_MAX
            if more != united.serials and fits:
                united = united.uniting(revocations)
                needed.append(blob)
        return cls(tuple(needed), united)

    def encode(self) -> bytes:
        """The content of a file, at most SIGNED_MAX bytes."""
        return self.signed[0] if len(self.signed) == 1 else SEVERAL + pack(*self.signed)


def split_lists(content: bytes) -> tuple[bytes, ...]:
    """The signed lists in a file. The signatures are not checked. Raises Untrusted for a damaged
    file.
    """
    if not content.startswith(SEVERAL):
        return (content,)
    try:
        signed = msgpack.unpackb(content[len(SEVERAL) :], use_list=False)
    except ValueError:  # every msgpack error about bytes is one
        signed = ()
    if isinstance(signed, tuple) and signed and all(type(each) is bytes for each in signed):
        return signed
    raise Untrusted("the revocation lists are damaged")


def sign_revocations(signing_key: SigningKey, revocations: RevocationList) -> bytes:
    """The signed list, with at most 5 bytes per serial and 80 more."""
    body = pack(revocations.version, sorted(revocations.serials))
    return sign(signing_key, KIND, body)


def open_revocations(blob: bytes, *, authority: bytes) -> RevocationList:
    """The list in a blob. Raises Untrusted unless the authority signed it and it is valid."""
    body = open_signed(blob, kind=KIND, authority=authority)
    return unpack("revocation list", body, _from_fields, ("version", "serials"))


def _from_fields(version: int, serials: tuple[int, ...]) -> RevocationList:
    if not isinstance(serials, tuple):
        raise ConfigError("serials must be an array")
    for serial in serials:
        check_whole("revoked serial", serial, 1, SERIAL_MAX)
    if list(serials) != sorted(set(serials)):
        raise ConfigError("serials must be in ascending order")
    return RevocationList(version, frozenset(serials))
