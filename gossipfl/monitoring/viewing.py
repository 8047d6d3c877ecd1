"""The links of viewers: programs that watch the cluster. Nodes send them vitals and reports.

- Any member can link in this way. Only one whose certificate has the role *viewer* gets
  predictions, alarms and offers, and can give labels.
- A viewer does not probe by itself, because a ping each probe interval would cost 500 bytes a
  minute. If a neighbour of a node gets no answer and asks other members to probe, it asks the
  viewers too. So they notice a failure as early as the node's neighbours. Only if no neighbour is
  left, the viewer waits for the next vitals.
- A viewer shows what it is by the first bytes of its instance id, because its certificate can have
  the role *peer*; see `Certificate.is_viewer`.
"""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Final

import trio

from gossipfl.fleet.feed import ReportFeed, VitalsFeed
from gossipfl.fleet.report import encode_report
from gossipfl.fleet.vitals import Vitals
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.links.session import Handle
from gossipfl.jobs.context import JobContext
from gossipfl.protocol.membership.overlay import SERVED_MAX
from gossipfl.protocol.membership.token_bucket import TokenBucket
from gossipfl.protocol.security.certificates import Certificate
from gossipfl.protocol.wire import messages
from gossipfl.protocol.wire.definitions import (
    OFFER_MAX,
    ClassesWanted,
    Offer,
    OfferRequest,
    OfferWanted,
    RangesWanted,
)
from gossipfl.protocol.wire.messages import Members, Ping, Pong, Refusal
from gossipfl.protocol.wire.viewing import LabelAnswer, LabelRequest, Report, ReportWanted

if TYPE_CHECKING:
    from gossipfl.monitoring.viewed import Viewed

VIEWERS_MAX: Final = 4
# Seconds between two looks at the node's own state. Nothing is sent unless it has changed.
LOOK_S: Final = 5.0
# Least seconds between two offers to one viewer.
OFFER_S: Final = 1.0
# Requests of one viewer about labels that can wait, and the least seconds between two answers.
REQUESTS_MAX = 32
ANSWER_S = 0.05
BUSY: Final = "this device is busy with other labels: try again"

ReadVitals = Callable[[Certificate], Awaitable[Vitals]]


class Viewing:
    """Serves the viewers that are linked to this node. Without one it does nothing."""

    def __init__(
        self,
        context: JobContext,
        peers: Peers,
        read: ReadVitals,
        open_viewed: Callable[[], "Viewed"],
        offer: Callable[[OfferRequest], Awaitable[bytes]],
    ) -> None:
        """read: the present vitals of this node, as a member may see them."""
        self._config = context.config
        self._credentials = context.credentials
        self._observer = context.observer
        self._mesh = peers.mesh
        self._overlay = peers.overlay
        self._read = read
        self._open_viewed = open_viewed
        self._offer = offer

    async def serve(self, viewer: Neighbour, handle: Handle, age_s: float) -> None:
        """Serve a viewer until its link ends.

        handle: processes the messages that are not about vitals or members.
        age_s: see `VitalsFeed`.
        """
        viewers = self._mesh.viewers
        if len(viewers) >= VIEWERS_MAX and viewer.id not in viewers:
            await viewer.send(Refusal("too many viewers are linked to this node"))
            return
        if viewer.id in viewers:
            viewers[viewer.id].end("the viewer has a new link")
        viewers[viewer.id] = viewer
        self._mesh.announce_change()  # a quiet node probes more often while it is watched
        self._observer.emit("viewer.linked", peer=viewer.name, address=viewer.address)
        # The interval is longer if this node may send only few bytes.
        interval_s = self._config.membership.probe_interval_s
        feed = VitalsFeed(trio.current_time(), interval_s, age_s=age_s)
        try:
            with viewer.scope:
                # The viewer waits for these vitals before it sends anything but revocations.
                await self._send_vitals(viewer, feed)
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(self._repeat_vitals, viewer, feed)
                    requests, waiting = trio.open_memory_channel[OfferRequest](1)
                    nursery.start_soon(self._send_offers, viewer, waiting)
                    wishes, wished = trio.open_memory_channel[bool](2)
                    nursery.start_soon(self._send_reports, viewer, wished)
                    asks, asked = trio.open_memory_channel[LabelRequest](REQUESTS_MAX)
                    nursery.start_soon(self._answer_labels, viewer, asked, wishes)
                    await self._receive(viewer, handle, requests, wishes, asks)
                    nursery.cancel_scope.cancel()
        finally:
            if viewers.get(viewer.id) is viewer:
                del viewers[viewer.id]
            self._observer.emit("viewer.unlinked", peer=viewer.name)

    async def _repeat_vitals(self, viewer: Neighbour, feed: VitalsFeed) -> None:
        while True:
            await trio.sleep(max(LOOK_S, self._config.usual_interval_s))
            await self._send_vitals(viewer, feed)

    async def _send_vitals(self, viewer: Neighbour, feed: VitalsFeed) -> None:
        body = feed.next(await self._read(viewer.link.identity), trio.current_time())
        if body is None:
            return
        with viewer.ended_by_errors():
            self._credentials.check_current(viewer.link.identity)
            await viewer.send(messages.Vitals(body))

    async def _send_offers(
        self, viewer: Neighbour, requests: trio.MemoryReceiveChannel[OfferRequest]
    ) -> None:
        """In a task of its own, because reading the rows can take longer than a probe waits."""
        # Every member can watch, but only those that were admitted for it get the columns.
        offer = self._offer if viewer.link.identity.is_viewer else None
        async for call in requests:
            body = b"" if offer is None else await offer(call)
            await viewer.try_send(Offer(body if len(body) <= OFFER_MAX else b""))
            await trio.sleep(OFFER_S)

    async def _answer_labels(
        self,
        viewer: Neighbour,
        asked: trio.MemoryReceiveChannel[LabelRequest],
        wishes: trio.MemorySendChannel[bool],
    ) -> None:
        """Apart from the reports, which can wait long for predictions."""
        reader = viewer.link.identity
        async for request in asked:
            await viewer.try_send(await self._open_viewed().answer(request, reader))
            if request.action != "labels":
                with suppress(trio.WouldBlock):
                    wishes.send_nowait(reader.is_viewer)
            await trio.sleep(ANSWER_S)

    async def _send_reports(
        self, viewer: Neighbour, wished: trio.MemoryReceiveChannel[bool]
    ) -> None:
        """wished: whether a report must not wait. The first wish begins the reports."""
        is_wanted = await wished.receive()
        viewed = self._open_viewed()
        feed = ReportFeed(trio.current_time(), self._config.membership.probe_interval_s)
        while True:
            report = await viewed.report(viewer.link.identity)
            if feed.is_due(report, trio.current_time(), is_wanted=is_wanted):
                await viewer.try_send(Report(encode_report(report)))
            await trio.sleep(ANSWER_S)
            is_wanted = False
            with trio.move_on_after(max(LOOK_S, self._config.usual_interval_s)):
                is_wanted = await wished.receive()

    async def _receive(
        self,
        viewer: Neighbour,
        handle: Handle,
        requests: trio.MemorySendChannel[OfferRequest],
        wishes: trio.MemorySendChannel[bool],
        asks: trio.MemorySendChannel[LabelRequest],
    ) -> None:
        config = self._config.membership
        served = TokenBucket(SERVED_MAX, config.shuffle_interval_s, trio.current_time())
        with viewer.ended_by_errors():
            while True:
                message = await viewer.receive()
                self._credentials.check_current(viewer.link.identity)
                now_s = trio.current_time()
                match message:
                    case Ping():
                        await viewer.send(Pong())
                    case OfferWanted() | RangesWanted() | ClassesWanted():
                        with suppress(trio.WouldBlock):  # one answer serves both requests
                            requests.send_nowait(message)
                    case ReportWanted():
                        with suppress(trio.WouldBlock):
                            wishes.send_nowait(False)
                    case LabelRequest():
                        try:
                            asks.send_nowait(message)
                        except trio.WouldBlock:
                            await viewer.send(LabelAnswer(message.ticket, False, BUSY))
                    case Members():
                        for answer in self._overlay.answer_viewer(message, served, now_s):
                            await viewer.send(answer)
                    case _:
                        await handle(viewer, message)
