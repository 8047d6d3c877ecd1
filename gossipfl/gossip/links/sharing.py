"""Spreads input statistics through the mesh."""

import math
from typing import Final

import attrs
import trio

from gossipfl.data.transforms.statistics import (
    COUNT_MIN,
    OWNER_BYTES,
    START_OWNER,
    Moments,
    MomentSet,
)
from gossipfl.errors import RemoteProtocolError
from gossipfl.gossip.links.mesh import Mesh, Neighbour
from gossipfl.protocol.gossip.spreading import Spreading
from gossipfl.protocol.wire.messages import KnownMoments, MomentsUpdate, MomentsWanted
from gossipfl.runtime.context import Context

# How often a node publishes its own statistics again, see `Sharing._repeat_own`.
REPEATED_MAX: Final = 10
# News wait for this time, so that a message has those of several members.
COLLECTING_S: Final = 0.1
# While requests are unanswered, neighbours may have ended or fallen silent.
CHECK_INTERVAL_S: Final = 1.0


class Sharing:
    """Spreads input statistics.

    moments: input statistics of all members, where the cluster agrees on them; else our own.
    pooled: whether it does.
    """

    def __init__(self, context: Context, mesh: Mesh) -> None:
        agreement = context.agreement
        self.moments = MomentSet(agreement.groups, given=agreement.given_scale)
        self.pooled = agreement.pools_statistics
        self._rounding = agreement.group_rounding
        saved = context.saved.model or context.saved.carried
        # A node that uses its own statistics takes them again: its readings may have changed.
        if saved is not None and self.pooled:
            for entry in saved.moments:
                self.moments.add(self.moments.decode(entry))
        self.moments_changed_s = trio.current_time()
        self._heard_any = False
        self._is_resumed = saved is not None and saved.rounds > 0 and len(saved.moments) > 1
        self._spreading = Spreading(self.moments)
        self._news = trio.Event()
        self._own_key = context.own_key[:OWNER_BYTES]
        # What this node has published, with any version. A full set can lack it.
        self._own: Moments | None = None
        self._exact: Moments | None = None
        self._is_hidden = self.pooled and not agreement.protection.is_plain("statistics")
        self._repeated = 0
        self._mesh = mesh

    @property
    def quiet_s(self) -> float:
        """Seconds without new statistics; 0 while some are expected."""
        return 0.0 if self._spreading.waits else trio.current_time() - self.moments_changed_s

    def is_settled(self, settle_s: float) -> bool:
        """Whether a neighbour has sent its statistics, and there was nothing new for `settle_s`.

        A node that has stored the cluster's statistics does not wait for news.
        """
        return self._heard_any and (self._is_resumed or self.quiet_s >= settle_s)

    @property
    def own(self) -> Moments | None:
        """Our own statistics. A full set can lack them."""
        if self._is_hidden:  # a member that plants an entry under our name could subtract it
            return self._exact
        published = self.moments.of(self._own_key)
        return self._exact if published is None else published

    async def run(self) -> None:
        """Announce, send and request input statistics until cancelled."""
        async with trio.open_nursery() as nursery:
            while True:
                patience_s = CHECK_INTERVAL_S if self._spreading.waits else math.inf
                with trio.move_on_after(patience_s):
                    await self._news.wait()
                    await trio.sleep(COLLECTING_S)
                    self._news = trio.Event()
                neighbours = self._mesh.alike
                contacts = [neighbour.contact for neighbour in neighbours]
                for place, message in self._spreading.plan(contacts, trio.current_time()):
                    nursery.start_soon(neighbours[place].try_send, message)

    async def greet(self, neighbour: Neighbour) -> None:
        """Announce to a new neighbour what this node holds."""
        if self.pooled:
            await neighbour.send(self.greeting(neighbour))

    def greeting(self, neighbour: Neighbour) -> KnownMoments:
        return self._spreading.greet(neighbour.contact)

    def take_known_moments(self, neighbour: Neighbour, message: KnownMoments) -> None:
        """Note which statistics the neighbour has. Raises RemoteProtocolError."""
        self._check_pooled()
        self._heard_any = True
        if self._spreading.note_announced(neighbour.contact, message.digests):
            self.moments_changed_s = trio.current_time()
        self._news.set()

    async def send_moments(self, neighbour: Neighbour, message: MomentsWanted) -> None:
        """Answer a request. Raises RemoteProtocolError."""
        self._check_pooled()
        for update in self._spreading.serve(neighbour.contact, message):
            await neighbour.send(update)

    def take_moments(self, neighbour: Neighbour, message: MomentsUpdate) -> None:
        """Keep what is new and announce it. Raises RemoteProtocolError for illegal entries."""
        self._check_pooled()
        self._heard_any = True
        is_news = self._spreading.add(neighbour.contact, message.entries)
        if is_news and self._exact and not self.moments.of(self._own_key) and self.moments.missed():
            self.note_own(self._exact)  # they may be needed now, and no other node has them
        if self._repeat_own() or is_news:
            self._announce()

    def _check_pooled(self) -> None:
        if not self.pooled:
            raise RemoteProtocolError("statistics, which this cluster does not share")

    def note_own(self, own: Moments) -> None:
        """Publish our own statistics if they have changed noticeably."""
        if self._is_hidden:
            self._exact = own
            return
        published = own.rounded(*self._rounding) if self.pooled else own
        known = self.moments.of(own.owner)
        if known is not None:
            # After a restart, only the rounded numbers are known.
            if _has_same_numbers(published, known):
                self._own = known
                self._exact = self._exact or own
                return
            is_too_exact = self.pooled and known.shows_constant(*self._rounding)
            if not (is_too_exact or own.is_news(self._exact or known)):
                return
        self._exact = own
        self._publish(published)

    def _publish(self, own: Moments) -> None:
        self._own = own
        self.moments.publish(own)
        self._announce()

    def withdraw(self) -> None:
        """Make our published statistics harmless. The set only grows, so they become a copy."""
        known = self.moments.of(self._own_key) or self._own
        others = [x for x in self.moments.entries() if x.owner not in (self._own_key, START_OWNER)]
        if known is None or not others:
            return
        self._exact = None
        if known.count > COUNT_MIN:
            largest = max(others, key=lambda each: each.count)
            self._publish(attrs.evolve(largest, owner=self._own_key, count=COUNT_MIN))

    def add(self, summed: Moments) -> None:
        """Publish the statistics of this node's group."""
        if self.moments.add(summed):
            self._announce()

    def _announce(self) -> None:
        self.moments_changed_s = trio.current_time()
        self._news.set()

    def _repeat_own(self) -> bool:
        """Publish our statistics again when neighbours hold newer ones under our name.

        That happens when this node has lost its state. REPEATED_MAX bounds it, since a copy of
        this device or a forger would repeat theirs for ever.
        """
        if self._own is None or self._repeated == REPEATED_MAX:
            return False
        held = self.moments.of(self._own.owner)
        if held is None or _has_same_numbers(held, self._own):
            return False
        self._repeated += 1
        self.moments.publish(self._own)
        return True


def _has_same_numbers(first: Moments, second: Moments) -> bool:
    return attrs.evolve(first, version=second.version).digest() == second.digest()
