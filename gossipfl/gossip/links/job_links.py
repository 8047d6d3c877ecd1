"""Carries the messages of further jobs over the links of a node."""

from collections.abc import Iterable, Mapping
from typing import Final, get_args

import trio
from attrs import define, field

from gossipfl.cluster.agreement import Agreement
from gossipfl.errors import RemoteProtocolError
from gossipfl.gossip.links.job_messages import JobMessages, Spreader
from gossipfl.gossip.links.mesh import Mesh, Neighbour
from gossipfl.gossip.links.summaries import SummarySharing
from gossipfl.protocol.wire.definitions import JOB_BYTES, JobFrame
from gossipfl.protocol.wire.fragments import Assembler
from gossipfl.protocol.wire.groups import GroupMessage
from gossipfl.protocol.wire.messages import (
    Half,
    KnownMoments,
    Message,
    Mismatch,
    MomentsUpdate,
    MomentsWanted,
    Resync,
    UsualErrors,
    encode,
    frame_max,
)

# Releases are for the first job only.
_CARRIED: Final = (
    *(Half, Mismatch, Resync, KnownMoments, MomentsWanted, MomentsUpdate, UsualErrors),
    *get_args(GroupMessage),
)


@define(eq=False)
class _JobNeighbour(Neighbour):
    """A neighbour as one further job sees it. It counts that job's exchanges only."""

    carrier: Neighbour = field(kw_only=True)
    job: bytes = field(kw_only=True)

    def end(self, reason: str, *, is_broken: bool = False) -> None:
        self.carrier.end(reason, is_broken=is_broken)

    def put(self, message: Message) -> bool:
        has_left = True
        for frame in self.carrier.paid_frames(message):
            has_left = self.link.put(encode(JobFrame(self.job, frame)))
        return has_left


class Lane:
    """What one further job has of the links.  mesh: the neighbours that run it."""

    def __init__(self, agreement: Agreement, mesh: Mesh, messages: JobMessages) -> None:
        self.job = agreement.id[:JOB_BYTES]
        self._frame_max = frame_max(agreement.parameters)
        self._mesh = mesh
        self._messages = messages
        self._linked: dict[Neighbour, _JobNeighbour] = {}

    async def handle(self, carrier: Neighbour, frame: bytes) -> None:
        """Process the content of one `JobFrame`. Raises PeerError."""
        neighbour = self._linked.get(carrier) or await self._link(carrier)
        neighbour.heard_s = carrier.heard_s
        if not frame:  # an empty frame only announces the job
            return
        message = neighbour.assembler.add(frame)
        if message is None:
            return
        if not isinstance(message, _CARRIED):
            raise RemoteProtocolError(f"a {type(message).__name__} for a further task")
        await self._messages.handle(neighbour, message)

    async def _link(self, carrier: Neighbour) -> _JobNeighbour:
        await trio.lowlevel.checkpoint_if_cancelled()  # a newer link may have replaced it
        neighbour = self._linked[carrier] = _JobNeighbour(
            carrier.link,
            carrier.hello,
            carrier.dialled,
            carrier.address,
            carrier.heard_s,
            warmth=self._messages.exchanges.warmth(carrier.key),
            assembler=Assembler(self._frame_max),
            carrier=carrier,
            job=self.job,
        )
        self._mesh.add(neighbour)
        await self._messages.greet(neighbour)
        return neighbour

    def unlinked(self, carrier: Neighbour) -> None:
        neighbour = self._linked.pop(carrier, None)
        if neighbour is not None:
            self._mesh.drop(neighbour)
            self._messages.exchanges.unlinked(neighbour)


class JobLinks:
    """Each end announces its further jobs, and both run those that they have in common.

    The jobs of a node do not change while a link lasts. Seeds have none.
    """

    def __init__(
        self,
        lanes: Iterable[Lane],
        summaries: Iterable[SummarySharing],
        services: Mapping[bytes, Spreader[JobFrame]] | None = None,
    ) -> None:
        """summaries: of all jobs.  services: take the frames of jobs that no manifest has.

        Both also use the links of a seed.
        """
        self._summaries = {sharing.job: sharing for sharing in summaries}
        self._services = services or {}
        self._lanes = {lane.job: lane for lane in lanes}

    async def greet(self, neighbour: Neighbour) -> None:
        """Announce the jobs to a new neighbour."""
        for sharing in self._summaries.values():
            sharing.linked(neighbour)
        for service in self._services.values():
            await service.greet(neighbour)
        if not neighbour.is_central:
            for job in self._lanes:
                await neighbour.send(JobFrame(job, b""))

    async def handle(self, neighbour: Neighbour, message: JobFrame) -> None:
        """Process one message, unless this node does not run its job. Raises PeerError."""
        if message.job in self._services:
            await self._services[message.job].handle(neighbour, message)
        elif message.job in self._summaries:
            self._summaries[message.job].take(neighbour, message.frame)
        elif message.job in self._lanes and not neighbour.is_central:
            await self._lanes[message.job].handle(neighbour, message.frame)

    def unlinked(self, neighbour: Neighbour) -> None:
        for sharing in self._summaries.values():
            sharing.unlinked(neighbour)
        for lane in self._lanes.values():
            lane.unlinked(neighbour)
