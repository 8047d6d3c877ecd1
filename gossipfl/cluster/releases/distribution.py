"""Distributes releases and reports between neighbours.

When a link starts, both ends compare the number of their newest release and the digests of its
reports. After that, each release and each report is sent over a link once. A node downloads the
model in parts from a neighbour that has all of it, and checks each part against the hash that the
operator signed.
"""

from collections.abc import Callable, Iterable
from itertools import batched
from typing import Any, Final

import attrs
import numpy as np
from attrs import Factory, define, frozen

from gossipfl.cluster.releases.content import Content
from gossipfl.cluster.releases.fetch import Fetch
from gossipfl.cluster.releases.release import Release
from gossipfl.cluster.releases.reports import Report, digest_of
from gossipfl.cluster.releases.rollout import ReportTable, Rollout
from gossipfl.errors import RemoteProtocolError, Untrusted
from gossipfl.protocol.membership.effects import Send
from gossipfl.protocol.membership.records import Id
from gossipfl.protocol.membership.token_bucket import TokenBucket
from gossipfl.protocol.wire.releases import (
    DIGESTS_MAX,
    REPORTS_MAX,
    KnownRelease,
    PartsWanted,
    ReleaseMessage,
    ReleasePart,
    ReleaseUpdate,
)

# Limits per link, since each neighbour can cause work here. Verifying a report takes two
# signature checks, so 512 a minute; a release has at most 24 reports per stage.
VERIFIED_MAX: Final = 512
MINUTE_S: Final = 60.0
# An honest neighbour can forward a few items of a member that was revoked meanwhile, so the link
# ends only after 16 refusals.
REFUSALS_MAX: Final = 16
# Parts are sent again after lost frames or a restart, but no neighbour can use up our traffic.
COPIES_MAX: Final = 4
# Seconds for which neighbours that have adopted different releases do not exchange models.
APART_MAX_S: Final = 900.0


@frozen
class Refused:
    """A neighbour sent something that was refused, for this reason."""

    by: Id
    reason: str


Effect = Send | Refused


@define
class Peer:
    """What is known about a neighbour.

    verified: limits the reports to verify.
    number: its newest release, or None if that is not known. whole: whether it has the complete
        model.
    adopted: the release that its model has adopted. apart_s: since when this differs from ours.
    known: digests of the reports that it has. served: number of parts sent to it.
    refused: number of refused items from it.
    former: the newest replaced release whose reports were sent to it.
    """

    verified: TokenBucket
    number: int | None = None
    whole: bool = False
    adopted: int = 0
    apart_s: float | None = None
    known: set[bytes] = Factory(set)
    served: int = 0
    refused: int = 0
    former: int = 0

    def note(self, number: int) -> None:
        """The neighbour now has this release."""
        if number != self.number:
            self.number, self.whole, self.known, self.served = number, False, set(), 0

    def note_known(self, digests: Iterable[bytes], ours: ReportTable) -> None:
        """The neighbour has these reports.

        If there are too many, only those that we have are kept, because we send no others.
        """
        self.known.update(digests)
        if len(self.known) > DIGESTS_MAX:
            self.known.intersection_update(report.digest for report in ours)


class Distribution:
    """The distribution of one node's releases of one subject."""

    def __init__(
        self,
        rollout: Rollout[Any],
        read_release: Callable[[bytes], Release],
        read_report: Callable[[bytes], Report],
        affords: Callable[[int], bool],
        rng: np.random.Generator,
    ) -> None:
        """affords: returns whether the node can afford to send this number of bytes for others.
        read_release, read_report: verify a blob, and raise Untrusted.
        """
        self._rollout = rollout
        self._read_release = read_release
        self._read_report = read_report
        self._affords = affords
        self._peers: dict[Id, Peer] = {}
        self._fetch = Fetch(rng)

    def linked(self, peer: Id, now_s: float) -> list[Effect]:
        """A link is ready."""
        self._peers[peer] = Peer(TokenBucket(VERIFIED_MAX, MINUTE_S, now_s))
        return [Send(peer, self._known())] if self._rollout.number else []

    def unlinked(self, peer: Id) -> None:
        self._peers.pop(peer, None)
        self._fetch.forget(peer)

    def receive(self, peer: Id, message: ReleaseMessage, now_s: float) -> list[Effect]:
        """Handle a message.

        Raises RemoteProtocolError for messages that only faulty or malicious neighbours send, and
        Untrusted for a release that the authority did not sign.
        """
        match message:
            case KnownRelease():
                return self._on_known(peer, message, now_s) + self._send_former(peer)
            case ReleaseUpdate():
                return self._on_update(peer, message, now_s)
            case PartsWanted():
                return self._on_wanted(peer, message)
            case ReleasePart():
                return self._on_part(peer, message, now_s)

    def publish(self, signed: bytes, content: bytes) -> list[Effect]:
        """Publish a release from the operator, with its complete model.

        Raises Untrusted unless it is complete and newer than the known one.
        """
        release = self._read_release(signed)
        if not Content(release, content).is_whole:
            raise Untrusted(f"release {release.number} has no complete model; publish it again")
        if not self._rollout.take(signed, release, content):
            if signed == self._rollout.signed:
                return []
            raise Untrusted(
                f"release {release.number} is not newer than ours, {self._rollout.number}"
            )
        return self._send_release_to_all(None)

    def report(self, signed: bytes) -> list[Effect]:
        """Distribute this node's own report."""
        report = self._read_report(signed)
        return self._forward([report] if self._rollout.reports.add(report) else [])

    def announce_adoption(self) -> list[Effect]:
        """Inform the neighbours that this node has adopted or undone a release."""
        reports = [effect for peer in self._peers for effect in self._send_former(peer)]
        return [*(Send(peer, self._brief()) for peer in self._peers), *reports]

    def is_apart(self, peer: Id, now_s: float) -> bool:
        """Whether the neighbour has adopted another release, so that the two must not exchange
        models.

        A node that adopts a release changes its model by a large step. An exchange at that time
        would give a part of the old model to the neighbour, and the node would lose what it
        receives. After APART_MAX_S the two exchange again, because one of them may be unable to get
        the release.
        """
        state = self._peers.get(peer)
        if state is None or state.adopted == self._rollout.adopted:
            return False
        newer = max(state.adopted, self._rollout.adopted)
        if newer < self._rollout.number - 1 and not self._rollout.is_withdrawn(newer):
            return False  # no node gets such an old release any more, so a pause would not help
        if state.apart_s is None:
            state.apart_s = now_s
        return now_s - state.apart_s < APART_MAX_S

    def tick(self, now_s: float) -> list[Effect]:
        """Request missing parts again. Call this every few seconds."""
        return self._request_parts(now_s)

    def _known(self) -> KnownRelease:
        rollout = self._rollout
        if rollout.release is None:
            return KnownRelease(0, False, 0, (), rollout.subject)
        digests = tuple(report.digest for report in rollout.reports)
        return attrs.evolve(self._brief(), digests=digests)

    def _brief(self) -> KnownRelease:
        rollout = self._rollout
        whole = rollout.content.is_whole
        return KnownRelease(rollout.number, whole, rollout.adopted, (), rollout.subject)

    def _on_known(self, peer: Id, message: KnownRelease, now_s: float) -> list[Effect]:
        ours = self._rollout.number
        state = self._peers[peer]
        state.note(message.number)
        if message.adopted != state.adopted:
            state.adopted = message.adopted
            state.apart_s = None
        if message.number > ours:
            return [Send(peer, self._known())]
        if message.number < ours:
            return self._send_missed_withdrawal(peer, message) + self._send_release(peer)
        state.whole |= message.whole
        state.note_known(message.digests, self._rollout.reports)
        return [*self._send_reports(peer, self._rollout.reports), *self._request_parts(now_s)]

    def _on_update(self, peer: Id, message: ReleaseUpdate, now_s: float) -> list[Effect]:
        effects: list[Effect] = []
        if message.signed and message.signed != self._rollout.signed:
            release = self._read_release(message.signed)
            if not self._rollout.take(message.signed, release):
                return self._refuse(peer, f"release {release.number} again, older than ours")
            self._peers[peer].note(release.number)
            effects += self._send_release_to_all(peer)
            # Our digests show the neighbour which reports we lack.
            effects.append(Send(peer, self._known()))
        if message.number == self._rollout.number:
            effects += self._take_reports(peer, message.reports, self._rollout.reports, now_s)
        elif (former := self._rollout.former) and message.number == former.release.number:
            effects += self._take_reports(peer, message.reports, former, now_s)
        return effects

    def _take_reports(
        self, peer: Id, reports: tuple[bytes, ...], table: ReportTable, now_s: float
    ) -> list[Effect]:
        state = self._peers[peer]
        effects = list[Effect]()
        news = list[Report]()
        for blob in reports:
            digest = digest_of(blob)
            state.note_known([digest], self._rollout.reports)
            if table.knows(digest):
                continue
            if not state.verified.take(1, now_s):
                break
            try:
                report = self._read_report(blob)
                if table.add(report):
                    news.append(report)
            except Untrusted as error:
                effects += self._refuse(peer, str(error))
        return effects + self._forward(news) if table is self._rollout.reports else effects

    def _refuse(self, peer: Id, reason: str) -> list[Effect]:
        state = self._peers[peer]
        state.refused += 1
        if state.refused > REFUSALS_MAX:
            raise RemoteProtocolError(
                f"sent too many refused releases or reports; the last one: {reason}"
            )
        return [Refused(peer, reason)]

    def _send_release_to_all(self, excluded: Id | None) -> list[Effect]:
        # An open request is for parts of the previous release.
        self._fetch.forget()
        peers = [peer for peer in self._peers if peer != excluded]
        return [effect for peer in peers for effect in self._send_release(peer)]

    def _send_missed_withdrawal(self, peer: Id, known: KnownRelease) -> list[Effect]:
        """A neighbour that was off would otherwise go on using a release that is taken back."""
        rollout = self._rollout
        former = rollout.former.release if rollout.former else None
        if former is None or not 0 < former.withdraws <= known.number < former.number:
            return []
        return [Send(peer, ReleaseUpdate(former.number, rollout.former_signed, (), former.subject))]

    def _send_release(self, peer: Id) -> list[Effect]:
        """Send our release, and all its reports."""
        rollout = self._rollout
        self._peers[peer].note(rollout.number)
        update = ReleaseUpdate(rollout.number, rollout.signed, (), rollout.subject)
        effects: list[Effect] = [Send(peer, update)]
        if rollout.content.is_whole:
            effects.append(Send(peer, self._brief()))
        return effects + self._send_reports(peer, self._rollout.reports)

    def _forward(self, news: Iterable[Report]) -> list[Effect]:
        peers = self._peers_with_release()
        return [effect for peer in peers for effect in self._send_reports(peer, news)]

    def _peers_with_release(self) -> list[Id]:
        """The neighbours whose newest release is the same as ours."""
        ours = self._rollout.number
        return [peer for peer, state in self._peers.items() if state.number == ours]

    def _send_reports(self, peer: Id, news: Iterable[Report]) -> list[Effect]:
        """Send those of the reports that the neighbour does not have."""
        state = self._peers[peer]
        reports = [report for report in news if report.digest not in state.known]
        state.known.update(report.digest for report in reports)
        return self._in_batches(peer, self._rollout.number, reports)

    def _send_former(self, peer: Id) -> list[Effect]:
        """The neighbour can have got the newest release before the verdict on the former one."""
        state = self._peers[peer]
        former = self._rollout.former
        if former is None or former.verdict == "open" or state.adopted == self._rollout.adopted:
            return []
        if state.former == former.release.number:
            return []
        state.former = former.release.number
        return self._in_batches(peer, state.former, former)

    def _in_batches(self, peer: Id, number: int, reports: Iterable[Report]) -> list[Effect]:
        batches = batched((report.signed for report in reports), REPORTS_MAX, strict=False)
        subject = self._rollout.subject
        return [Send(peer, ReleaseUpdate(number, b"", batch, subject)) for batch in batches]

    def _request_parts(self, now_s: float) -> list[Effect]:
        rollout = self._rollout
        if rollout.release is None or rollout.content.is_whole:
            return []
        holders = [peer for peer in self._peers_with_release() if self._peers[peer].whole]
        return [*self._fetch.request(rollout.number, rollout.content.wanted(), holders, now_s)]

    def _on_wanted(self, peer: Id, message: PartsWanted) -> list[Effect]:
        rollout = self._rollout
        state = self._peers[peer]
        effects = list[Effect]()
        if message.number != rollout.number or rollout.release is None:
            return []
        for index in message.indices:
            part = rollout.content.part(index)
            # Without an answer, the neighbour requests the parts from another node after a few
            # seconds.
            enough = state.served >= COPIES_MAX * len(rollout.release.parts)
            if part is None or enough or not self._affords(len(part)):
                break
            state.served += 1
            effects.append(Send(peer, ReleasePart(message.number, index, part)))
        return effects

    def _on_part(self, peer: Id, message: ReleasePart, now_s: float) -> list[Effect]:
        rollout = self._rollout
        if message.number != rollout.number or rollout.content.is_whole:
            return []
        if not rollout.content.add(message.index, message.body):
            raise RemoteProtocolError("a part of a release does not match the signed hash")
        self._fetch.note_part(peer)
        if rollout.content.wanted():
            return self._request_parts(now_s)
        return [Send(each, self._brief()) for each in self._peers_with_release()]
