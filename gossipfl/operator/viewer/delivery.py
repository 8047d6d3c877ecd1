"""Sends what the operator has signed to the cluster: releases and certificates."""

from collections.abc import Sequence
from typing import Final

from attrs import frozen

from gossipfl.cluster.groups import Group, read_groups
from gossipfl.cluster.releases.content import Content
from gossipfl.cluster.releases.envelope import decode_file
from gossipfl.cluster.releases.release import Release
from gossipfl.errors import Untrusted
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.protocol.membership.records import Id
from gossipfl.protocol.wire.messages import Renewal
from gossipfl.protocol.wire.releases import (
    GROUPS,
    MODEL,
    KnownRelease,
    PartsWanted,
    ReleasePart,
    ReleaseUpdate,
)
from gossipfl.runtime.context import Context

# Members that get a release from the viewer. They send it on to all others.
ENTRIES_MAX: Final = 3


@frozen
class _Published:
    release: Release
    signed: bytes
    content: Content
    receivers: set[Id]


class Delivery:
    """Keeps the newest signed files, and sends them to members that lack them."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._credentials = context.credentials
        self._observer = context.observer
        self._published: dict[int, _Published] = {}  # by subject
        self._renewals: dict[Id, bytes] = {}

    def groups(self) -> Sequence[Group]:
        """Those of secure aggregation, if the viewer has their release."""
        known = self._published.get(GROUPS)
        return () if known is None else read_groups(known.release.settings).groups

    async def offer_releases(self, neighbour: Neighbour, newest: int = 0) -> None:
        """Send releases if too few members got them from here.

        newest: the number of the model release that the neighbour has.
        """
        for subject, published in self._published.items():
            if subject != MODEL or published.release.number > newest:
                await self._offer(neighbour, published)

    async def send_renewal(self, neighbour: Neighbour) -> None:
        """Send a certificate that has waited for its owner."""
        certificate = self._renewals.pop(neighbour.id, None)
        if certificate is not None:
            await neighbour.send(Renewal(certificate))

    async def publish(self, file: bytes, to: list[Neighbour]) -> bool:
        """Send a release to some of these members. Returns whether it is new. Raises Untrusted."""
        signed, content = decode_file(file)
        release = self._credentials.read_release(signed)
        known = self._published.get(release.subject)
        if known is not None and known.release.number >= release.number:
            return False
        whole = Content(release, content)
        if not whole.is_whole:
            raise Untrusted(f"release {release.number} has no complete model; publish it again")
        published = _Published(release, signed, whole, set())
        self._published[release.subject] = published
        for neighbour in to:
            with neighbour.ended_by_errors():
                await self._offer(neighbour, published)
        return True

    async def renew(self, member: Id, certificate: bytes, neighbour: Neighbour | None) -> None:
        """Send a new certificate to its owner, now or when it is linked again."""
        self._renewals[member] = certificate
        if neighbour is not None:
            with neighbour.ended_by_errors():
                await self.send_renewal(neighbour)

    async def send_parts(self, neighbour: Neighbour, message: PartsWanted) -> None:
        for published in self._published.values():
            if published.release.number == message.number:
                for index in message.indices:
                    part = published.content.part(index)
                    if part is not None:
                        await neighbour.send(ReleasePart(message.number, index, part))

    def unlinked(self, neighbour: Neighbour) -> None:
        """Another member takes the place of one that has left, which may have missed a part."""
        for published in self._published.values():
            published.receivers.discard(neighbour.id)

    async def _offer(self, neighbour: Neighbour, published: _Published) -> None:
        release = published.release
        if neighbour.id in published.receivers:
            return
        # Groups hold for all definitions, and members without a model pass no release on.
        if release.subject != GROUPS:
            is_other = release.manifest_id != neighbour.hello.manifest_id
            if is_other or len(published.receivers) >= ENTRIES_MAX:  # another one ends the link
                return
        published.receivers.add(neighbour.id)
        number = release.number
        subject = release.subject
        await neighbour.send(ReleaseUpdate(number, published.signed, (), subject))
        await neighbour.send(KnownRelease(number, True, 0, (), subject))
