"""Decides which node answers an invited device: this one, or a neighbour that announced its knock.

`protocol/invitations/passing.py` has the steps. Without an invitation, no node sends anything.
"""

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

import trio

from gossipfl.gossip.links.mesh import WAITING_MAX, Mesh, Neighbour
from gossipfl.protocol.invitations.passing import (
    PERMIT_BYTES,
    PERMIT_KIND,
    RELAY_NUMBER,
    Awaited,
    Call,
    Kind,
    Step,
    digest_of,
    read_awaited,
    read_call,
    read_step,
    split_digests,
    write_awaited,
    write_step,
)
from gossipfl.protocol.security.signed import open_signed
from gossipfl.protocol.wire.relay import RelayFrame
from gossipfl.runtime.context import Context
from gossipfl.runtime.parts import Part, PartUnavailable
from gossipfl.runtime.service import wait_for_any
from gossipfl.transports.base import Link

if TYPE_CHECKING:
    from gossipfl.gossip.links.passages import Passages


def frame_of(step: Step) -> RelayFrame:
    return RelayFrame(RELAY_NUMBER, True, write_step(step))


class Knocks:
    """call: the newest seed that this node is to call.  called: set, and replaced, for each."""

    def __init__(self, context: Context, mesh: Mesh) -> None:
        self._environment = context.environment
        self.call: Call | None = None
        self.called = trio.Event()
        self._is_viewer = context.credentials.certificate.is_viewer
        self._authority = context.credentials.authority
        self._takes_hints = context.config.hints
        self._mesh = mesh
        self._announced: dict[Neighbour, frozenset[bytes]] = {}
        self._notified: dict[Neighbour, Awaited] = {}
        self._passages = Part(context, "invited devices", self._load_passages)
        self._nursery: trio.Nursery | None = None

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Announce the own knocks once on each link, and after each change. Until cancelled."""
        own = self._environment.own_knocks
        sent: dict[Neighbour, bytes] = {}
        async with trio.open_nursery() as nursery:
            self._nursery = nursery
            task_status.started()
            try:
                while True:
                    digests = self._own_digests()
                    changes = [own.changed.wait]
                    awaited = own.awaited(self._environment.wall_clock())
                    if awaited is not None:
                        self._pass_on_awaited(awaited, nursery)
                    if digests or awaited is not None:
                        changes.append(self._mesh.changed.wait)
                    for neighbour in self._mesh:
                        if sent.get(neighbour, b"") != digests:
                            announcement = frame_of(Step(Kind.ANNOUNCE, body=digests))
                            neighbour.post(announcement, nursery, WAITING_MAX)
                    sent = dict.fromkeys(self._mesh, digests) if digests else {}
                    if call := own.take_call():
                        self._start_call(call, nursery)
                    await wait_for_any(*changes)
            finally:
                self._nursery = None

    def _pass_on_awaited(self, notice: Awaited, nursery: trio.Nursery) -> None:
        frame = frame_of(Step(Kind.AWAITED, body=write_awaited(notice)))
        for neighbour in self._mesh:
            if self._notified.get(neighbour) != notice:
                self._notified[neighbour] = notice
                neighbour.post(frame, nursery, WAITING_MAX)

    def _start_call(self, call: Call, nursery: trio.Nursery) -> None:
        """A viewer leaves it to the members, since they have to link to the seed afterwards."""
        if not self._is_viewer:
            self._note_call(call)
            return
        permit = self._environment.own_knocks.permit
        frame = frame_of(Step(Kind.CALL, body=permit + call.digest + call.address.encode()))
        for neighbour in self._mesh:
            neighbour.post(frame, nursery, WAITING_MAX)

    def _note_call(self, call: Call) -> None:
        self.call = call
        self.called.set()
        self.called = trio.Event()

    async def answer(self, link: Link, knock: bytes) -> None:
        """Serve a link that began with this knock. Never raises for the peer's faults."""
        digest = digest_of(knock)
        inviters = [each for each, digests in self._announced.items() if digest in digests]
        if not inviters or digest in split_digests(self._own_digests()):
            if self._environment.answer_knock is not None:
                await self._environment.answer_knock(link, knock)
            return
        # A member can repeat the announcement of another. So each attempt goes to the next one.
        inviter = inviters[0]
        self._announced[inviter] = self._announced.pop(inviter)
        with suppress(PartUnavailable):
            passages = await self._passages.need()
            await passages.pass_on(link, knock, inviter)

    async def handle(self, neighbour: Neighbour, frame: bytes) -> None:
        """Process one step. Raises RemoteProtocolError or Untrusted."""
        step = read_step(frame)
        if step is None:
            return
        if step.kind is Kind.ANNOUNCE:
            self._announced[neighbour] = split_digests(step.body)
            return
        if step.kind is Kind.AWAITED:
            notice = self._notified[neighbour] = read_awaited(step.body)
            self._environment.own_knocks.take_awaited(notice, self._environment.wall_clock())
            return
        if step.kind is Kind.CALL:
            call = read_call(step.body[PERMIT_BYTES:])
            caller = open_signed(
                step.body[:PERMIT_BYTES], kind=PERMIT_KIND, authority=self._authority
            )
            if call and self._takes_hints and caller == neighbour.key:
                self._note_call(call)
            return
        if step.kind is Kind.OPEN and digest_of(step.body) in split_digests(self._own_digests()):
            with suppress(PartUnavailable):
                await self._passages.need()
        if self._passages.built is not None and self._nursery is not None:
            self._passages.built.take(neighbour, step, self._nursery)

    def unlinked(self, neighbour: Neighbour) -> None:
        self._announced.pop(neighbour, None)
        self._notified.pop(neighbour, None)
        if self._passages.built is not None:
            self._passages.built.unlinked(neighbour)

    def _own_digests(self) -> bytes:
        return self._environment.own_knocks.digests(self._environment.wall_clock())

    def _load_passages(self) -> Callable[[], "Passages"]:
        from gossipfl.gossip.links.passages import Passages

        return partial(Passages, self._environment.answer_knock, frame_of)
