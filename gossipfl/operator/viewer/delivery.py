"""Sends what the operator has signed to the cluster: releases and certificates."""

from collections.abc import Sequence
from contextlib import suppress
from typing import Final
from weakref import WeakKeyDictionary

from attrs import frozen

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.groups import Group, read_groups
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.releases.content import Content
from gossipfl.cluster.releases.envelope import decode_file, encode_file
from gossipfl.cluster.releases.release import Release
from gossipfl.errors import Untrusted
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.jobs.context import JobContext
from gossipfl.protocol.membership.records import Id
from gossipfl.protocol.wire.messages import Renewal
from gossipfl.protocol.wire.releases import (
    GROUPS,
    MODEL,
    QUESTION,
    SETTINGS,
    KnownRelease,
    PartsWanted,
    ReleasePart,
    ReleaseUpdate,
)

# Members that get a release from the viewer. They send it on to all others.
ENTRIES_MAX: Final = 3
_UNANSWERED: Final = (-1, False)


@frozen
class _Published:
    release: Release
    signed: bytes
    content: Content
    receivers: set[Id]


class Delivery:
    """Keeps the newest signed files, and sends them to members that lack them.

    has_key: only then it asks members for their releases.
    """

    def __init__(self, context: JobContext) -> None:
        self._context = context
        self._credentials = context.credentials
        self.has_key = False
        self._adopted: dict[int, dict[Id, int]] = {}  # by subject and member
        # By subject: the number of a member's release, and whether it has the whole model.
        self._held = WeakKeyDictionary[Neighbour, dict[int, tuple[int, bool]]]()
        self._published: dict[int, _Published] = {}  # by subject
        self._renewals: dict[Id, bytes] = {}

    def groups(self) -> Sequence[Group]:
        """Those of secure aggregation, if the viewer has their release."""
        known = self._published.get(GROUPS)
        return () if known is None else read_groups(known.release.settings).groups

    async def offer_releases(self, neighbour: Neighbour) -> None:
        """Send releases if too few members got them from here."""
        await self._ask(neighbour)
        for published in [*self._published.values()]:
            await self._offer(neighbour, published)

    async def take(self, neighbour: Neighbour, message: KnownRelease | ReleaseUpdate) -> None:
        """Note what a member has, and fetch a newer release. Raises Untrusted."""
        held = self._held.get(neighbour, {})
        subject = message.subject
        if subject not in held:
            return
        if isinstance(message, KnownRelease):
            held[subject] = max(held[subject], (message.number, message.whole))
            if message.number > self._number(subject):
                await neighbour.send(KnownRelease(self._number(subject), False, 0, (), subject))
            self._adopted.setdefault(subject, {})[neighbour.id] = message.adopted
        elif message.signed:
            await self.publish(encode_file(message.signed, b""), [])
        definitions = self._context.definitions
        if definitions is not None and message.number == self._number(subject) != 0:
            adopted = self._adopted.get(subject, {}).values()
            is_adopted = subject == SETTINGS and message.number in adopted
            definitions.note_release(
                subject, self._published[subject].signed, is_adopted=is_adopted
            )

    def adopted(self, neighbour: Neighbour) -> int:
        """The model release that the member uses, or 0."""
        return self._adopted.get(MODEL, {}).get(neighbour.id, 0)

    def confirmed(self, neighbour: Neighbour) -> list[int]:
        """The subjects whose newest release the member has in full."""
        held = self._held.get(neighbour, {})
        return [subject for subject in held if held[subject] == (self._number(subject), True)]

    def awaits(self, neighbour: Neighbour) -> bool:
        """Whether the member can have a release that is unknown here."""
        held = self._held.get(neighbour, {}).items()
        return any(not 0 <= number <= self._number(subject) for subject, (number, _) in held)

    def has_answered(self, neighbour: Neighbour) -> bool:
        """Whether all releases of the member are known here."""
        return MODEL in self._held.get(neighbour, {}) and not self.awaits(neighbour)

    def _number(self, subject: int) -> int:
        return self._published[subject].release.number if subject in self._published else 0

    def _agreement_of(self, neighbour: Neighbour) -> Agreement | None:
        agreements = [self._context.agreement]
        if (definitions := self._context.definitions) is not None:
            agreements.append(definitions.joined)
            with suppress(Untrusted):  # of a later version
                agreements.append(definitions.agreement())
        return next((each for each in agreements if each.id == neighbour.hello.manifest_id), None)

    async def _ask(self, neighbour: Neighbour) -> None:
        """Ask a member once for its releases, of each subject that its agreement has."""
        if not self.has_key or neighbour in self._held:
            return
        if (agreement := self._agreement_of(neighbour)) is not None:
            subjects = [GROUPS] if agreement.has_groups else []
            if isinstance(agreement, Manifest):
                subjects = [MODEL, SETTINGS, *agreement.first_releases]
            self._held[neighbour] = dict.fromkeys(subjects, _UNANSWERED)
            for subject in subjects:
                await neighbour.send(KnownRelease(QUESTION, False, 0, (), subject))
            model = self._published.get(MODEL)
            if model is not None and model.release.manifest_id == agreement.id:
                # Only a peer with the same number is told when a download ends.
                await neighbour.send(KnownRelease(model.release.number, False, 0, ()))

    async def send_renewal(self, neighbour: Neighbour) -> None:
        """Send a certificate that has waited for its owner."""
        certificate = self._renewals.pop(neighbour.id, None)
        if certificate is not None:
            await neighbour.send(Renewal(certificate))

    async def publish(self, file: bytes, to: list[Neighbour]) -> None:
        """Send a release to some of these members, if it is new. Raises Untrusted."""
        signed, content = decode_file(file)
        release = self._credentials.read_release(signed)
        known = self._published.get(release.subject)
        is_completed = known is not None and known.signed == signed and not known.content.is_whole
        if release.number <= self._number(release.subject) and not (content and is_completed):
            return
        whole = Content(release, content)
        if content and not whole.is_whole:
            raise Untrusted(f"release {release.number} has no complete model; publish it again")
        published = _Published(release, signed, whole, set())
        self._published[release.subject] = published
        for neighbour in to:
            with neighbour.ended_by_errors():
                await self._offer(neighbour, published)

    async def renew(self, member: Id, certificate: bytes, neighbour: Neighbour | None) -> None:
        """Send a new certificate to its owner, now or when it is linked again."""
        self._renewals[member] = certificate
        if neighbour is not None:
            with neighbour.ended_by_errors():
                await self.send_renewal(neighbour)

    async def send_parts(self, neighbour: Neighbour, message: PartsWanted) -> None:
        for published in [*self._published.values()]:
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
        held = self._held.get(neighbour, {}).get(release.subject, (0, False))
        has_it = neighbour.id in published.receivers or held >= (release.number, True)
        if has_it or not published.content.is_whole:
            return
        # A member ends the link for a release that does not suit it. Groups hold for all
        # definitions, and members without a model pass no release on.
        if release.subject == GROUPS:
            agreement = self._agreement_of(neighbour)
            is_current = neighbour.definition is not None and not neighbour.is_switching
            if not (is_current if agreement is None else agreement.has_groups):
                return
        else:
            is_other = release.manifest_id != neighbour.hello.manifest_id
            if is_other or held == _UNANSWERED or len(published.receivers) >= ENTRIES_MAX:
                return
        published.receivers.add(neighbour.id)
        number = release.number
        subject = release.subject
        await neighbour.send(ReleaseUpdate(number, published.signed, (), subject))
        await neighbour.send(KnownRelease(number, True, 0, (), subject))
