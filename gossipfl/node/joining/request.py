"""Finds the inviting node, and asks it for this device's join file."""

import gc
import random
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Final

import trio
from attrs import evolve, field, frozen

from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError, PeerError, RemoteProtocolError, Unreachable, Untrusted
from gossipfl.gossip.links.discovery import SEARCHES_ONLY
from gossipfl.node.joining.patience import COMMAND, PAUSE_S, SERVICE, Patience, pauses
from gossipfl.protocol.invitations import messages
from gossipfl.protocol.invitations.messages import REFUSALS, Verdict
from gossipfl.protocol.invitations.passing import digest_of, write_greeting
from gossipfl.protocol.invitations.text import Invitation
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.runtime.credentials import TAG_BYTES
from gossipfl.transports.base import Link, Transport
from gossipfl.transports.discovery import Announcement, Discovery, DiscoveryUnavailable, Sighting
from gossipfl.transports.secure import Credentials, secure_dial
from gossipfl.transports.tcp import TcpTransport
from gossipfl.transports.web.transport import WebTransport

# Seconds after which the search says what it waits for, and between two such notices.
NOTICE_S: Final = 5.0
REMINDER_S: Final = 60.0
# Seconds between two attempts at addresses from mDNS. Else each newcomer asks all members at once.
SPACING_S: Final = 0.2
# Seconds for which only the given addresses are tried. Most nodes that mDNS finds cannot answer.
HEAD_START_S: Final = 1.0
HANDSHAKE_S: Final = 10.0
FRAME_S: Final = 60.0
# Any device can announce addresses.
ADDRESSES_MAX: Final = 512
# These refusals can end by themselves.
TRANSIENT: Final = (Verdict.NOT_STORED, Verdict.CLOCK_BEHIND)
# Seconds after which such a refusal is outdated, unless the node has repeated it.
TRANSIENT_S: Final = 60.0


class Busy(Unreachable):
    """A node has accepted the link and is slow, or has proved the invitation and then hung up."""


class HungUp(Unreachable):
    """A node has accepted the link, and has closed it without an answer."""


@frozen
class Request:
    """name: the one that this device proposes for itself.  waited_s: counts for the patience."""

    invitation: Invitation
    key: DeviceKey
    name: str
    patience: Patience = COMMAND
    waited_s: float = 0.0


@frozen
class Reply:
    """The answer of a node that has proved the cluster's signing key."""

    address: str
    verdict: Verdict
    join_file: bytes = field(repr=False)


async def fetch_over_network(
    request: Request, config: NodeConfig, say: Callable[[str], None]
) -> Reply:
    """`Search.run` with the network settings of a node."""
    transport = WebTransport(TcpTransport(), authority=config.web_authority)
    discovery = None
    if config.mdns:
        from gossipfl.transports.mdns import MdnsDiscovery

        discovery = MdnsDiscovery(config.interface, announces=False)
    listener = TcpTransport(config.listen) if request.invitation.role == "seed" else None
    return await Search(request, transport, discovery).run(config.peer, say, listener)


class Search:
    """Asks at all known addresses concurrently, so that a silent or false one delays no other."""

    def __init__(self, request: Request, transport: Transport, discovery: Discovery | None) -> None:
        self._request = request
        self._transport = transport
        self._discovery = discovery
        self._faults: dict[str, str] = {}  # the latest one of each address
        self._reply: Reply | None = None
        self._reply_s = 0.0
        self._given: tuple[str, ...] = ()  # the addresses that are not from mDNS
        self._hung_up: set[str] = set()  # at their latest attempt
        self._busy_address = ""
        self._open_links = 0
        self._spacing = trio.Lock()
        # Copies of one image can agree in all but their keys.
        self._rng = random.Random(request.key.public)
        self._began_s = trio.current_time() - request.waited_s
        self._deadline_s = self._began_s + request.patience.least_s

    async def run(
        self, peers: Sequence[str], say: Callable[[str], None], listener: Transport | None = None
    ) -> Reply:
        """The reply that admits this device.  peers: further addresses to try.

        listener: where members can call a seed.
        Raises Untrusted for a refusal, and Unreachable if no node answers.
        """
        self._given = (*peers, *self._request.invitation.addresses)
        async with trio.open_nursery() as nursery:
            self._try(nursery, self._given)
            if self._discovery is not None:
                nursery.start_soon(self._discover, nursery, self._discovery)
            if listener is not None:
                nursery.start_soon(self._await_calls, listener, nursery.cancel_scope)
            nursery.start_soon(self._report, say)
            while not self._is_late() or self._open_links:  # noqa: ASYNC110
                await trio.sleep(max(self._deadline_s - trio.current_time(), PAUSE_S))
            nursery.cancel_scope.cancel()
        reply = self._current_reply()
        if reply is None:
            fault = self._obstacle()
            if listener is not None:
                fault += (
                    ". If the members are behind a router, let them call this seed, with "
                    "`gossipfl cluster invite --role seed --peer THIS_HOST:PORT`"
                )
            raise Unreachable(
                f"no device answers the invitation: {fault}. Check that the inviting node runs, "
                "or add the address of a seed or member with --peer HOST:PORT. The other way is a "
                "join file, which needs no link: see `gossipfl cluster admit --help`"
            )
        if reply.verdict is not Verdict.ADMITTED:
            reason, remedy = REFUSALS[reply.verdict]
            raise Untrusted(f"{reason}: {remedy}")
        return reply

    def _current_reply(self) -> Reply | None:
        is_transient = self._reply is not None and self._reply.verdict in TRANSIENT
        is_old = trio.current_time() > self._reply_s + TRANSIENT_S
        return None if is_transient and is_old else self._reply

    def _is_late(self) -> bool:
        return trio.current_time() >= self._deadline_s

    def _allow_absence(self, since_s: float) -> None:
        patience = self._request.patience
        end_s = min(since_s + patience.absent_s, self._began_s + patience.most_s)
        self._deadline_s = max(self._deadline_s, end_s)

    def _obstacle(self) -> str:
        reply = self._current_reply()
        if reply is not None and reply.verdict in TRANSIENT:
            return REFUSALS[reply.verdict][0]
        if self._busy_address:
            return self._faults[self._busy_address]
        first = next(iter(self._faults.values()), "no node of its cluster was found")
        hang_ups = (fault for address, fault in self._faults.items() if address in self._hung_up)
        hang_up = next(hang_ups, first)
        return first if hang_up == first else f"{hang_up}; {first}"

    async def _report(self, say: Callable[[str], None]) -> None:
        await trio.sleep_until(self._began_s + NOTICE_S)
        previous = ""
        while True:
            minutes = max(1, round((self._deadline_s - trio.current_time()) / 60))
            limit = f"for up to {minutes} min"
            if self._request.patience == SERVICE:
                limit = "for as long as the invitation is valid"
            notice = f"waiting for the inviting device, {limit}: {self._obstacle()}"
            if notice != previous:
                say(notice)
            previous = notice
            await trio.sleep(REMINDER_S)
            gc.collect(1)  # failed attempts leave cycles, which `undisturbed_start` keeps

    def _try(self, nursery: trio.Nursery, addresses: Sequence[str], spacing_s: float = 0.0) -> None:
        for address in addresses:
            if address not in self._faults and len(self._faults) < ADDRESSES_MAX:
                self._faults[address] = f"{address} has not answered yet"
                nursery.start_soon(self._keep_asking, address, spacing_s, nursery.cancel_scope)

    async def _keep_asking(self, address: str, spacing_s: float, search: trio.CancelScope) -> None:
        for pause_s in pauses(self._rng):
            if spacing_s:
                async with self._spacing:
                    await trio.sleep(spacing_s)
            try:
                if not self._is_late():  # an open link can still extend the time
                    async with await self._dial(address) as link:
                        await self._ask(link, link.peer, search)
            except (PeerError, ConfigError) as error:
                self._faults[address] = str(error)
                self._hung_up.discard(address)
                if isinstance(error, HungUp):
                    self._hung_up.add(address)
                if isinstance(error, Busy):
                    self._busy_address = address
            await trio.sleep(pause_s)

    async def _dial(self, address: str) -> Link:
        try:
            with trio.fail_after(HANDSHAKE_S):
                return await self._transport.dial(address)
        except (Unreachable, trio.TooSlowError) as error:
            if address in self._given:  # mDNS also lists members that are switched off
                self._allow_absence(self._began_s)
            raise Unreachable(str(error) or f"{address} does not answer in time") from error

    async def _ask(self, link: Link, address: str, search: trio.CancelScope) -> None:
        """A final reply ends the search.  address: where the peer takes links."""
        self._open_links += 1
        try:
            reply = await ask(link, self._request)
        except Busy:
            self._allow_absence(trio.current_time())
            raise
        finally:
            self._open_links -= 1
        if not search.cancel_called:
            self._reply = evolve(reply, address=address)
            self._reply_s = trio.current_time()
        if reply.verdict not in TRANSIENT:
            search.cancel()

    async def _await_calls(self, listener: Transport, search: trio.CancelScope) -> None:
        """A caller gets no byte unless it knows the invitation's digest."""
        greeting = write_greeting(digest_of(messages.write_knock(self._request.invitation.key)))
        asking = trio.Lock()  # all members can call at once

        async def take(link: Link) -> None:
            with trio.fail_after(HANDSHAKE_S):
                if await link.receive() != greeting:
                    return
            async with asking:
                if not self._is_late():
                    await self._ask(link, "", search)  # the caller's port takes no links

        # The start itself reports a port that is in use.
        with suppress(ConfigError):
            await listener.serve(take)

    async def _discover(self, nursery: trio.Nursery, discovery: Discovery) -> None:
        def note(sighting: Sighting) -> None:
            self._try(nursery, sighting.addresses, SPACING_S)

        tag = self._request.invitation.cluster_id[:TAG_BYTES].hex()
        await trio.sleep(HEAD_START_S)
        while True:
            with suppress(DiscoveryUnavailable):
                await discovery.run(Announcement(port=SEARCHES_ONLY, cluster_tag=tag), note)
            await trio.sleep(PAUSE_S)


async def ask(link: Link, request: Request) -> Reply:
    """One attempt. Raises PeerError."""
    invitation = request.invitation
    credentials = Credentials(
        static=request.key.secret,
        certificate=request.name.encode(),
        cluster_key=invitation.key,
        prologue=messages.PROLOGUE,
        verify=partial(messages.check_proof, invitation.cluster_id),
    )
    try:
        with trio.fail_after(HANDSHAKE_S):
            await link.send(messages.write_knock(invitation.key))
            secure = await secure_dial(link, credentials)
    except trio.TooSlowError as error:
        raise Busy(f"{link.peer} is busy, and does not answer in time") from error
    except Unreachable as error:
        reason = "does not know it, has no link to the inviting node, or is overloaded"
        raise HungUp(f"{link.peer} {reason}") from error
    except Untrusted as error:
        raise Untrusted(f"{link.peer} cannot prove that it has issued it") from error
    verdict, lengths = messages.read_answer(await _receive(secure))
    parts = []
    for length in lengths:
        part = await _receive(secure)
        if len(part) != length:
            raise RemoteProtocolError(f"{link.peer} sent a damaged join file")
        parts.append(part)
    return Reply(link.peer, verdict, b"".join(parts))


async def _receive(link: Link) -> bytes:
    try:
        with trio.fail_after(FRAME_S):
            return await link.receive()
    except (Unreachable, trio.TooSlowError) as error:
        raise Busy(f"{link.peer} knows the invitation, but is busy or restarts") from error
