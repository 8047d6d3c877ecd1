"""Spreads revocation lists through the mesh."""

from collections.abc import Callable, Iterable
from contextlib import suppress

from gossipfl.errors import PeerError, StateError
from gossipfl.gossip.links.mesh import Mesh, Neighbour
from gossipfl.protocol.membership.records import Record
from gossipfl.protocol.security.revocations import split_lists
from gossipfl.protocol.wire.messages import Revocations
from gossipfl.runtime.context import Context


class Revoking:
    """Adopts revocation lists, and ends the links of revoked devices."""

    def __init__(
        self, context: Context, mesh: Mesh, records: Callable[[], Iterable[Record]] | None
    ) -> None:
        """records: of all known members, which name the revoked ones. None reports no names."""
        self._context = context
        self._credentials = context.credentials
        self._mesh = mesh
        self._records = records
        self._observer = context.observer
        self._applied = self._credentials.revocations
        self._spread = self._credentials.revocation_lists
        self._sources: dict[bytes, Neighbour | None] = {}

    async def run(self) -> None:
        """Apply the lists that come from a handshake or from the key, until cancelled."""
        if self._credentials.is_revoked:
            self._observer.emit("node.revoked")
        while True:
            changed = self._credentials.changed
            await self._apply()
            await changed.wait()

    async def take(self, signed: bytes, sender: Neighbour | None) -> None:
        """Adopt a list that revokes more, cut revoked neighbours off, and pass it on.

        Raises Untrusted when the list is not the authority's.
        """
        self._sources[signed] = sender
        try:
            await adopt_revocations(self._context, signed)
            await self._apply()
        finally:
            self._sources.pop(signed, None)

    async def _apply(self) -> None:
        credentials = self._credentials
        revocations = credentials.revocations
        if revocations == self._applied:
            return
        revoked = revocations.serials - self._applied.serials
        fresh = [each for each in credentials.revocation_lists if each not in self._spread]
        self._applied = revocations
        self._spread = credentials.revocation_lists
        links = (*self._mesh, *self._mesh.viewers.values())
        self._report(revoked, links)
        waiting = set()
        for other in links:
            with other.ended_by_errors():
                for signed in fresh:
                    is_source = self._sources.get(signed) is other
                    if not is_source and not other.put(Revocations(signed)):
                        waiting.add(other)
            if other.link.identity.serial in revoked:
                other.end("its certificate has been revoked")
            elif credentials.is_revoked:
                other.end("the certificate of this device has been revoked")
        for other in links:  # last, so that a peer that reads slowly delays no other one
            if other in waiting and other.ended is None:
                with suppress(PeerError):
                    await other.drain()

    def _report(self, revoked: frozenset[int], links: Iterable[Neighbour]) -> None:
        credentials = self._credentials
        self._observer.emit("revocations.adopted", version=credentials.revocations.version)
        if credentials.older_revocations:
            self._observer.emit("revocations.united")
        if credentials.certificate.serial in revoked:
            self._observer.emit("node.revoked")
        if self._records is None:
            return
        certificates = [record.certificate for record in self._records()]
        certificates += [other.link.identity for other in links]
        names = {certificate.serial: certificate.name for certificate in certificates}
        for serial, name in names.items():
            if serial in revoked:
                self._observer.emit("link.revoked", peer=name)

    async def take_by_hand(self, content: bytes) -> None:
        """Adopt the file that an operator put in the place of this node's own lists.

        Raises Untrusted when a list is not the authority's.
        """
        if self._credentials.stores(content):
            return
        before = self._credentials.revocations
        for signed in split_lists(content):
            await self.take(signed, None)
        if self._credentials.revocations == before:
            reason = "it revokes no device that is not revoked already"
            self._observer.emit("revocations.refused", reason=reason)
            # The file that it replaced may have revoked more.
            await self._credentials.keep_revocations()


async def send_revocations(context: Context, neighbour: Neighbour) -> None:
    """Send the lists that a new neighbour can lack."""
    credentials = context.credentials
    if neighbour.hello.revocations < credentials.revocations.version:
        await neighbour.send(Revocations(credentials.signed_revocations))
    for signed in credentials.older_revocations:
        await neighbour.send(Revocations(signed))


async def adopt_revocations(context: Context, signed: bytes) -> bool:
    """Adopt a list. Returns whether it revokes more. Raises Untrusted."""
    try:
        return await context.credentials.adopt(signed)
    except StateError as error:  # the list is in force, but lost with a restart
        context.observer.emit("state.write_failed", error=str(error))
        return True
