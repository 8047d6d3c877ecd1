"""Exchanges the running statistics of batch normalisation between the nodes of an app.

A node sends an empty frame. Neighbours with newer statistics answer with frames of `HEAD` and
float32 values.
"""

import struct
from typing import Final
from weakref import WeakKeyDictionary

import trio
from attrs import define

from gossipfl.adapters.learner import ForeignLearner
from gossipfl.adapters.pooled_statistics import Pool, Statistics
from gossipfl.cluster.pieces import PART_BYTES
from gossipfl.common.arrays import pack_floats, unpack_floats
from gossipfl.errors import RemoteProtocolError
from gossipfl.gossip.links.mesh import Mesh, Neighbour
from gossipfl.protocol.wire.definitions import JobFrame
from gossipfl.protocol.wire.messages import SAMPLES_MAX
from gossipfl.runtime.context import Context

# Rows behind the statistics, links that they have crossed before, and the offset of this part.
HEAD: Final = struct.Struct(">IBI")
HOPS_MAX: Final = 16
# Statistics settle. So a link gets them again after this share of further changes, at most GAP_MAX.
GAP_SHARE: Final = 0.1
GAP_MAX: Final = 20
LOOK_MIN_S: Final = 0.05


@define
class _Link:
    """exchanges: at our last request.  sent: the learner's count of changes at our last answer."""

    exchanges: int = 0
    sent: int = 0
    partial: bytes = b""
    received: Statistics | None = None


class StatisticsSharing:
    """Gets those of the nearest nodes with rows. A node without rows passes their mean on."""

    job: Final = b"\0run"

    def __init__(self, context: Context, mesh: Mesh, learner: ForeignLearner) -> None:
        self._context = context
        self._mesh = mesh
        self._learner = learner
        self._size = learner.statistics().nbytes
        self._links = WeakKeyDictionary[Neighbour, _Link]()
        self._borrowed: Statistics | None = None

    async def run(self) -> None:
        """Ask after exchanges, until cancelled."""
        while True:
            await trio.sleep(max(self._context.config.usual_interval_s, LOOK_MIN_S))
            for neighbour in self._mesh.peers:
                link = self._links.setdefault(neighbour, _Link())
                has_exchanged = neighbour.exchanges > link.exchanges
                link.exchanges = neighbour.exchanges
                if has_exchanged:
                    await self.greet(neighbour)

    async def greet(self, neighbour: Neighbour) -> None:
        """Ask for its statistics."""
        await neighbour.try_send(JobFrame(self.job, b""))

    async def handle(self, neighbour: Neighbour, message: JobFrame) -> None:
        """Process one message. Raises PeerError."""
        if not neighbour.is_alike:
            return
        link = self._links.setdefault(neighbour, _Link())
        if not message.frame:
            await self._answer(neighbour, link)
        else:
            try:
                self._take(link, message.frame)
            except (ValueError, struct.error) as error:
                raise RemoteProtocolError(f"invalid running statistics: {error}") from None

    async def _answer(self, neighbour: Neighbour, link: _Link) -> None:
        learner = self._learner
        is_early = learner.statistics_changes - link.sent <= min(GAP_SHARE * link.sent, GAP_MAX)
        if is_early or learner.trainings.stored < learner.trainings.made:
            return
        own = self._borrowed
        if learner.samples:
            own = Statistics(learner.statistics(), learner.samples, 0)
        if own is None or own.hops > HOPS_MAX or not learner.are_statistics(own.values):
            return
        if not self._context.allowance.affords_extra(self._size):
            return
        link.sent = learner.statistics_changes
        content = pack_floats(own.values)
        for offset in range(0, len(content), PART_BYTES):
            head = HEAD.pack(own.rows, own.hops, offset)
            await neighbour.send(JobFrame(self.job, head + content[offset : offset + PART_BYTES]))

    def _take(self, link: _Link, frame: bytes) -> None:
        rows, hops, offset = HEAD.unpack_from(frame)
        if offset not in (0, len(link.partial)):  # a part was lost
            link.partial = b""
            return
        link.partial = link.partial[:offset] + frame[HEAD.size :]
        if len(link.partial) < self._size:
            return
        values = unpack_floats(link.partial)
        link.partial = b""
        if not rows or not self._learner.are_statistics(values):
            raise ValueError("they do not suit the model")
        link.received = Statistics(values, rows, hops, self._learner.statistics_changes)
        self._combine(link.received)

    def _combine(self, newest: Statistics) -> None:
        links = (self._links.get(neighbour) for neighbour in self._mesh)
        known = [link.received for link in links if link and link.received] or [newest]
        hops = min(each.hops for each in known)
        if newest.hops > hops:  # they can be our own
            return
        nearest = [each for each in known if each.hops == hops]
        pool = Pool(nearest, is_open=self._context.agreement.trust == "open")
        self._learner.pool = pool
        if not self._learner.samples:
            rows = min(sum(each.rows for each in nearest), SAMPLES_MAX)
            self._borrowed = Statistics(pool.mean(), rows, hops + 1)
            self._learner.adopt_statistics(self._borrowed.values)
