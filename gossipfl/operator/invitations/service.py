"""Answers invited devices, on the node whose computer has the cluster's signing key."""

import math
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final

import trio
from attrs import define

from gossipfl.errors import ConfigError, DirectoryBusy, PeerError, StateError, Untrusted
from gossipfl.operator.invitations.book import Book, Outcome
from gossipfl.protocol.invitations import messages
from gossipfl.protocol.invitations.messages import REFUSALS, Verdict
from gossipfl.protocol.invitations.rules import Issued
from gossipfl.protocol.security.identity import DeviceKey, encode_public
from gossipfl.runtime.environment import RunBlocking
from gossipfl.runtime.observer import Observer
from gossipfl.transports.base import Link
from gossipfl.transports.secure import Credentials, SecureLink, secure_accept

# In each period, the node reads the invitations at most once, and begins at most HANDSHAKES_MAX
# handshakes for each of them. Knocks for unknown invitations cannot use these up.
PERIOD_S: Final = 1.0
HANDSHAKES_MAX: Final = 32
HANDSHAKE_S: Final = 10.0
# Join files that are in memory at a time, and seconds for sending one of their parts.
ANSWERS_MAX: Final = 4
PART_S: Final = 30.0
_OF_DIRECTORY: Final = (StateError, ConfigError, Untrusted, OSError)


@define(eq=False)
class _Applicant:
    """A device that has proved an invitation, and waits for its outcome."""

    issued: Issued
    link: SecureLink[str]
    outcome: Outcome | None = None


class InvitationService:
    """Sends nothing, and logs nothing, until a peer has proved the secret of an invitation."""

    def __init__(
        self,
        book: Book,
        *,
        observer: Observer,
        run_blocking: RunBlocking,
        flush_log: Callable[[], Awaitable[object]],
    ) -> None:
        self._book = book
        self._observer = observer
        self._run_blocking = run_blocking
        self._flush_log = flush_log
        self._key = DeviceKey.generate()
        self._proof = book.operator.prove_inviter(self._key.public)
        self._by_knock: dict[bytes, Issued] = {}
        self._handshakes: Counter[bytes] = Counter()
        self._period_end_s = -math.inf
        # Two locks, so that no handshake runs out of time while admissions are written.
        self._reading = trio.Lock()
        self._storing = trio.Lock()
        self._waiting: list[_Applicant] = []  # bounded by the node's links
        self._answering = trio.CapacityLimiter(ANSWERS_MAX)
        # Each admission, each kind of refusal and each failure is logged once.
        self._logged: set[tuple[int, Verdict, str]] = set()
        self._failure = ""
        self._is_flushed = True

    async def answer(self, link: Link, knock: bytes) -> None:
        """Serve a link that began with this knock. Never raises for the peer's faults."""
        with suppress(PeerError, trio.TooSlowError):
            with trio.fail_after(HANDSHAKE_S):
                issued = await self._look_up(knock)
                if issued is None:
                    return
                secure = await secure_accept(link, self._credentials(issued))
            outcome = await self._await_outcome(_Applicant(issued, secure))
            if outcome is None:  # without a verdict, devices of all releases ask again
                return
            async with self._answering:
                for frame in await self._write_answer(secure.remote_static, outcome):
                    with trio.fail_after(PART_S):
                        await secure.send(frame)

    async def _look_up(self, knock: bytes) -> Issued | None:
        """The invitation of this knock, unless it is unknown or has had too many."""
        async with self._reading:
            if trio.current_time() >= self._period_end_s:
                await self._begin_period()
        if knock not in self._by_knock or self._handshakes[knock] >= HANDSHAKES_MAX:
            return None
        self._handshakes[knock] += 1
        return self._by_knock[knock]

    async def _begin_period(self) -> None:
        try:
            remembered = await self._run_blocking(self._book.remembered)
        except StateError as error:
            remembered = []
            self._log_failure(error)
        self._by_knock = {
            messages.write_knock(bytes.fromhex(issued.key)): issued for issued in remembered
        }
        self._handshakes.clear()
        self._period_end_s = trio.current_time() + PERIOD_S

    def _credentials(self, issued: Issued) -> Credentials[str]:
        return Credentials(
            static=self._key.secret,
            certificate=self._proof,
            cluster_key=bytes.fromhex(issued.key),
            prologue=messages.PROLOGUE,
            verify=lambda payload, _: messages.read_name(payload),
        )

    async def _await_outcome(self, applicant: _Applicant) -> Outcome | None:
        """None if another process keeps the directory locked.

        The first device in the queue stores all that wait. So a slower disk makes fewer writes.
        """
        self._waiting.append(applicant)
        try:
            async with self._storing:
                if applicant in self._waiting:
                    await self._redeem_waiting(applicant.issued)
        finally:
            if applicant in self._waiting:
                self._waiting.remove(applicant)
        return applicant.outcome

    async def _redeem_waiting(self, issued: Issued) -> None:
        batch = [each for each in self._waiting if each.issued.key == issued.key]
        proposals = {each.link.remote_static: each.link.identity for each in batch}
        outcomes: dict[bytes, Outcome]
        try:
            outcomes = await self._run_blocking(self._book.redeem_all, issued.key, proposals)
        except DirectoryBusy:
            outcomes = {}
        except _OF_DIRECTORY as error:
            self._log_failure(error)
            outcomes = dict.fromkeys(proposals, Outcome(Verdict.NOT_STORED))
        for applicant in batch:
            applicant.outcome = outcomes.get(applicant.link.remote_static)
            if applicant.outcome is not None:
                self._log(issued, applicant.link, applicant.outcome)
        if not self._is_flushed:  # no power cut may hide an admission from the owner
            await self._flush_log()
            self._is_flushed = True
        self._waiting = [each for each in self._waiting if each not in batch]

    async def _write_answer(self, public_key: bytes, outcome: Outcome) -> list[bytes]:
        if outcome.verdict is not Verdict.ADMITTED:
            return messages.write_answer(outcome.verdict)
        seal = self._book.operator.join_file
        try:
            join_file = await self._run_blocking(seal, public_key, outcome.certificate)
        except _OF_DIRECTORY as error:
            self._log_failure(error)
            return messages.write_answer(Verdict.NOT_STORED)
        self._failure = ""
        return messages.write_answer(Verdict.ADMITTED, join_file)

    def _log(self, issued: Issued, link: SecureLink[str], outcome: Outcome) -> None:
        entry = (issued.number, outcome.verdict, outcome.name)
        if entry in self._logged:
            return
        self._logged.add(entry)
        if outcome.verdict is Verdict.ADMITTED:
            self._observer.emit(
                "invitation.used",
                invitation=issued.number,
                name=outcome.name,
                public_key=encode_public(link.remote_static),
                address=link.peer,
            )
            self._is_flushed = False
        else:
            reason, _ = REFUSALS[outcome.verdict]
            self._observer.emit(
                "invitation.refused", invitation=issued.number, address=link.peer, reason=reason
            )

    def _log_failure(self, error: Exception) -> None:
        if str(error) != self._failure:
            self._failure = str(error)
            self._observer.emit("invitation.failed", error=self._failure)
