"""How this device proves that it belongs to its cluster, and how it verifies others."""

import math
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from typing import Any, Final

import trio
from attrs import AttrsInstance, evolve

from gossipfl.cluster.archive import Archive, decode_items
from gossipfl.cluster.disputes import Dispute, find_disputes
from gossipfl.cluster.releases.release import Release, open_release
from gossipfl.cluster.releases.reports import Finding, Report, open_report, sign_report
from gossipfl.data.cells.opaque_texts import text_key_of
from gossipfl.errors import StateError, Untrusted
from gossipfl.protocol.membership.own_record import OwnRecord
from gossipfl.protocol.membership.records import (
    Record,
    certificate_in,
    sign_statement,
    verified_record,
)
from gossipfl.protocol.security.admission import Admission, seal_for
from gossipfl.protocol.security.authority import cluster_id_of
from gossipfl.protocol.security.certificates import (
    Certificate,
    check_current,
    open_certificate,
    verify,
)
from gossipfl.protocol.security.identity import DeviceKey, pair_secret
from gossipfl.protocol.security.revocations import (
    KnownRevocations,
    RevocationList,
    open_revocations,
    split_lists,
)
from gossipfl.protocol.wire.messages import PROTOCOL_VERSION
from gossipfl.runtime.observer import Observer
from gossipfl.transports.secure import Credentials

TAG_BYTES: Final = 4
# What helps a device whose own certificate is refused.
READMIT: Final = "the operator has to admit this device again, with the same name and key"

Keep = Callable[[bytes], Awaitable[Any]]


class DeviceCredentials:
    """The device's key and certificate, the authority's public key, and the revocation lists.

    archive: the certificates of all members. None for a program that stores none.
    changed: set, and then replaced, for a new revocation list, certificate or item of the archive.
    linked_s: trio time at which the last link of this process ended, see `Hold`.
    """

    def __init__(
        self,
        key: DeviceKey,
        admission: Admission,
        *,
        wall_clock: Callable[[], float],
        stored_revocations: bytes | None,
        keep_revocations: Keep,
        keep_admission: Keep | None = None,
        stored_archive: bytes = b"",
        keep_archive: Keep | None = None,
        may_be_refused: bool = False,
    ) -> None:
        """keep_admission: stores the content of a join file.

        Raises Untrusted when peers would refuse this device's own certificate, unless it is only
        revoked or expired, and `may_be_refused`.
        """
        self._key = key
        self._admission = admission
        self._wall_clock = wall_clock
        self._keep_revocations = keep_revocations
        self._keep_admission = keep_admission
        self.authority = admission.authority
        self.cluster_id = cluster_id_of(admission.authority)
        self.text_key = text_key_of(admission.cluster_key)
        self._known = KnownRevocations.open((admission.revocations,), admission.authority)
        if stored_revocations:
            with suppress(Untrusted):  # damaged, or of another cluster
                known = (*self._known.signed, *split_lists(stored_revocations))
                self._known = KnownRevocations.open(known, admission.authority)
        self.certificate = self.read_certificate(admission.certificate, key.public)
        if not may_be_refused:
            self.check_current(self.certificate)
        self.changed = trio.Event()
        self.linked_s = -math.inf
        self._keep_archive = keep_archive
        self._is_archive_kept = True
        self.archive: Archive | None = None
        if keep_archive is not None:
            items = (*decode_items(stored_archive), admission.certificate)
            self.archive = Archive(admission.authority, items)

    @property
    def signed_certificate(self) -> bytes:
        return self._admission.certificate

    @property
    def revocations(self) -> RevocationList:
        """All revoked serials, with the version of the newest list."""
        return self._known.united

    @property
    def is_revoked(self) -> bool:
        """Whether the cluster has excluded this device."""
        return self.certificate.serial in self.revocations.serials

    @property
    def signed_revocations(self) -> bytes:
        """The newest list, as the authority signed it."""
        return self._known.signed[0]

    @property
    def older_revocations(self) -> tuple[bytes, ...]:
        """Lists with serials that the newest lacks, as after a restored backup of the authority."""
        return self._known.signed[1:]

    @property
    def revocation_lists(self) -> tuple[bytes, ...]:
        """The newest list, and then the older ones."""
        return self._known.signed

    def disputes(self) -> list[Dispute]:
        return [] if self.archive is None else find_disputes(self.archive, self.revocations.serials)

    def is_forgotten(self, serial: int) -> bool:
        """See `Archive.is_forgotten`."""
        return self.archive is not None and self.archive.is_forgotten(serial)

    def renewal_of(self, certificate: Certificate) -> bytes | None:
        """See `Archive.renewal_of`."""
        return None if self.archive is None else self.archive.renewal_of(certificate)

    @property
    def cluster_tag(self) -> str:
        """Part of the cluster id for mDNS: enough to find members, too short to identify it."""
        return self.cluster_id[:TAG_BYTES].hex()

    def for_handshake(self) -> Credentials[Certificate]:
        """The credentials for the handshake of a link."""
        return Credentials(
            static=self._key.secret,
            certificate=self._admission.certificate,
            cluster_key=self._admission.cluster_key,
            prologue=b"gossipfl" + bytes([PROTOCOL_VERSION]) + self.cluster_id,
            verify=self.verify_peer,
        )

    def verify_peer(self, certificate: bytes, public_key: bytes) -> Certificate:
        """The peer's certificate.

        Raises Untrusted if it is forged, expired, revoked, or of another cluster.
        """
        return verify(
            certificate,
            authority=self._admission.authority,
            cluster_id=self.cluster_id,
            public_key=public_key,
            now_s=self._wall_clock(),
            revocations=self.revocations,
        )

    def read_certificate(self, certificate: bytes, public_key: bytes) -> Certificate:
        """The same for a certificate that may have expired or been revoked."""
        return open_certificate(
            certificate, authority=self.authority, cluster_id=self.cluster_id, public_key=public_key
        )

    def sign_statement(self, kind: str, content: AttrsInstance) -> bytes:
        """Sign what other members pass on. `open_statement` reads it."""
        return sign_statement(kind, self._key.secret, self._admission.certificate, content)

    def check_current(self, certificate: Certificate) -> None:
        """Raises Untrusted if a verified certificate has expired or was revoked meanwhile."""
        check_current(certificate, now_s=self._wall_clock(), revocations=self.revocations)

    def own_record(self, instance: bytes) -> OwnRecord:
        """The member record of this device.  instance: 8 random bytes, new at each start."""
        return OwnRecord(self._key, self._admission.certificate, instance)

    def read_record(self, blob: bytes) -> Record:
        """Verify and decode a member record. Raises Untrusted as `verify_peer` does."""
        record = verified_record(blob, self._admission.authority, self.cluster_id)
        check_current(record.certificate, now_s=self._wall_clock(), revocations=self.revocations)
        return record

    def read_release(self, blob: bytes) -> Release:
        """Decode a release. Raises Untrusted unless the cluster's authority signed it."""
        return open_release(blob, self._admission.authority)

    def read_report(self, blob: bytes) -> Report:
        """Decode a member's verdict on a release. Raises Untrusted as `verify_peer` does."""
        return open_report(blob, self.verify_peer)

    def agree(self, public_key: bytes, purpose: bytes) -> bytes:
        """The secret that only this device and the one with this public key know.

        See `pair_secret`.
        """
        return pair_secret(self._key.secret, public_key, purpose)

    def sign_report(self, finding: Finding) -> bytes:
        return sign_report(self._key.secret, self._admission.certificate, finding)

    async def adopt(self, signed: bytes) -> bool:
        """Adopt and store a revocation list if it is newer or revokes more.

        Raises Untrusted unless the authority signed it.
        """
        authority = self._admission.authority
        now = self.revocations
        fresh = open_revocations(signed, authority=authority)
        if fresh.version <= now.version and fresh.serials <= now.serials:
            return False
        self._known = KnownRevocations.open((*self._known.signed, signed), authority)
        self._announce()
        with trio.CancelScope(shield=True):  # the list can end the link that has brought it
            await self.keep_revocations()
        return True

    async def take_revocations(self, signed: bytes, observer: Observer) -> None:
        """`adopt` with events. Raises Untrusted."""
        try:
            await self.adopt(signed)
        except StateError as error:  # the list is in force, but lost with a restart
            observer.emit("state.write_failed", error=str(error))

    async def renew(self, signed: bytes) -> bool:
        """Adopt and store a new certificate of this device if it is valid for longer.

        Raises Untrusted unless the authority signed it for this device. Raises StateError if it was
        adopted, but not stored.
        """
        fresh = self.verify_peer(signed, self._key.public)
        ours = self.certificate
        if (fresh.name, fresh.serial, fresh.roles) != (ours.name, ours.serial, ours.roles):
            raise Untrusted("a new certificate has another name, number or role")
        if fresh.not_after_s <= ours.not_after_s:
            return False
        self._admission = evolve(self._admission, certificate=signed)
        self.certificate = fresh
        if self.archive is not None and self.archive.add(signed):
            self._is_archive_kept = False
        self._announce()
        if self._keep_admission is not None:
            await self._keep_admission(seal_for(self._key.public, self._admission))
        return True

    async def take_renewal(self, signed: bytes, observer: Observer) -> None:
        """`renew` with events. Raises Untrusted."""
        try:
            if not await self.renew(signed):
                return
        except StateError as error:  # it is in force, but lost with a restart
            observer.emit("state.write_failed", error=str(error))
        observer.emit("certificate.renewed", until_s=self.certificate.not_after_s)

    async def take_items(self, items: Iterable[bytes], observer: Observer) -> None:
        """Add to the archive, and adopt a renewal of the own certificate. Raises Untrusted."""
        assert self.archive is not None
        for signed in items:
            if self.archive.add(signed):
                self._is_archive_kept = False
                self._announce()
        if (renewal := self.renewal_of(self.certificate)) is not None:
            with suppress(Untrusted):  # it has expired too, has other roles, or is revoked
                await self.take_renewal(renewal, observer)

    async def take_records(self, records: Iterable[Record], observer: Observer) -> None:
        """Add the certificates of members that the archive lacks."""
        assert self.archive is not None
        unknown = [each for each in records if self.archive.find(each.certificate) is None]
        await self.take_items(map(certificate_in, unknown), observer)

    async def keep_archive(self, observer: Observer) -> None:
        """Store the archive, if it has changed."""
        if self.archive is None or self._keep_archive is None or self._is_archive_kept:
            return
        self._is_archive_kept = True
        try:
            await self._keep_archive(self.archive.encode())
        except StateError as error:  # after a restart, neighbours send it again
            observer.emit("state.write_failed", error=str(error))

    def _announce(self) -> None:
        self.changed.set()
        self.changed = trio.Event()

    def stores(self, content: bytes) -> bool:
        """Whether this equals the content that `keep_revocations` writes."""
        return content == self._known.encode()

    async def keep_revocations(self) -> None:
        """Store all lists that are in force. Raises StateError."""
        await self._keep_revocations(self._known.encode())
