"""The certificates and lineages that every member stores for the holders of the signing key.

Archives merge in any order to the same content. Revocations and definitions are stored and sent
separately.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import lru_cache
from typing import Final

import msgpack
from attrs import frozen

from gossipfl.cluster.lineage import Edition, Lineage, digest_of, open_lineage
from gossipfl.errors import Untrusted
from gossipfl.protocol.security import certificates
from gossipfl.protocol.security.authority import cluster_id_of
from gossipfl.protocol.security.certificates import Certificate
from gossipfl.protocol.security.fields import pack
from gossipfl.protocol.security.signed import open_signed

# Beyond this number, the lowest serial numbers are dropped. The digests of all fit into one frame.
CERTIFICATES_MAX: Final = 4096
FILE_MAX: Final = 2 * 1024 * 1024
# A certificate for this key tells all members to forget the summaries of its serial number. The
# certificate admits no device: it is revoked and has expired.
FORGET_KEY: Final = bytes(32)


@frozen
class Admitted:
    certificate: Certificate
    signed: bytes

    @property
    def rank(self) -> tuple[int, int, bytes]:
        """The operator's latest decision counts, also if it is the shorter certificate."""
        return self.certificate.not_before_s, self.certificate.not_after_s, self.signed


class Archive:
    """admitted: the newest certificate of each admission, by serial number and public key.

    newest: the lineage of the newest definition.  lost: that of a definition that it overrules.
    items: all of these in their signed form, by their digests.
    """

    def __init__(self, authority: bytes, items: Iterable[bytes] = ()) -> None:
        """Skips items that are damaged, or of another cluster."""
        self._authority = authority
        self._cluster_id = cluster_id_of(authority)
        self.admitted: dict[tuple[int, bytes], Admitted] = {}
        self.newest: Lineage | None = None
        self.lost: Lineage | None = None
        self.items: dict[bytes, bytes] = {}
        for signed in items:
            with suppress(Untrusted):
                self.add(signed)

    @property
    def digest(self) -> bytes:
        return digest_of(b"".join(sorted(self.items)))

    @property
    def lineages(self) -> list[Lineage]:
        return [each for each in (self.newest, self.lost) if each is not None]

    @property
    def certificates(self) -> list[Certificate]:
        """Those of devices and viewers, by serial number."""
        admitted = (self.admitted[key].certificate for key in sorted(self.admitted))
        return [certificate for certificate in admitted if certificate.public_key != FORGET_KEY]

    def find(self, certificate: Certificate) -> Admitted | None:
        """The newest certificate of the same admission."""
        return self.admitted.get((certificate.serial, certificate.public_key))

    def is_forgotten(self, serial: int) -> bool:
        """Whether the operator has revoked this admission with `--forget`."""
        return (serial, FORGET_KEY) in self.admitted

    def count_forgotten(self) -> int:
        return sum(key == FORGET_KEY for _, key in self.admitted)

    def renewal_of(self, certificate: Certificate) -> bytes | None:
        """A later certificate of the same admission that is valid for longer, or None."""
        known = self.find(certificate)
        if known is None or known.certificate.not_before_s < certificate.not_before_s:
            return None
        return known.signed if known.certificate.not_after_s > certificate.not_after_s else None

    def add(self, signed: bytes) -> bool:
        """Returns whether the item is news. Raises Untrusted unless the authority signed it."""
        digest = digest_of(signed)
        if digest in self.items:
            return False
        item = _open_item(signed, self._authority)
        if isinstance(item, Admitted):
            self._add_certificate(item)
        else:
            self._add_lineage(item)
        return digest in self.items

    def encode(self) -> bytes:
        """The content of a file, see `decode_items`."""
        return pack(*self.items.values())

    def _add_certificate(self, fresh: Admitted) -> None:
        certificate = fresh.certificate
        if certificate.cluster_id != self._cluster_id:
            raise Untrusted(f"certificate of {certificate.name} is for another cluster")
        known = self.find(certificate)
        if known is not None and known.rank > fresh.rank:
            return
        self.admitted[certificate.serial, certificate.public_key] = fresh
        self.items[digest_of(fresh.signed)] = fresh.signed
        if len(self.admitted) > CERTIFICATES_MAX:
            known = self.admitted.pop(min(self.admitted))
        if known is not None:
            del self.items[digest_of(known.signed)]

    def _add_lineage(self, fresh: Lineage) -> None:
        for each in self.lineages:
            del self.items[digest_of(each.signed)]
        newest, *others = sorted([*self.lineages, fresh], key=_rank, reverse=True)
        self.newest = newest
        self.lost = next(filter(newest.overrules, others), None)
        for each in self.lineages:
            self.items[digest_of(each.signed)] = each.signed


@lru_cache(maxsize=2 * CERTIFICATES_MAX)
def _open_item(signed: bytes, authority: bytes) -> Admitted | Lineage:
    """Cached, because the node with the signing key reads all items after each admission."""
    try:
        body = open_signed(signed, kind=certificates.KIND, authority=authority)
    except Untrusted:
        return open_lineage(signed, authority)
    return Admitted(certificates.decode(body), signed)


def _rank(lineage: Lineage) -> tuple[Edition, int, tuple[Edition, ...], bytes]:
    """Of two lineages of one definition, the one that knows more editions is the later one."""
    return lineage.edition, len(lineage.earlier), lineage.earlier, lineage.signed


def decode_items(content: bytes) -> Iterator[bytes]:
    """The items of a file, unverified. A damaged file has none: neighbours send them again."""
    with suppress(ValueError):  # every msgpack error about bytes is one
        items = msgpack.unpackb(content)
        if isinstance(items, list):
            yield from (each for each in items if isinstance(each, bytes))
