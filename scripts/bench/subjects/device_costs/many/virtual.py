"""README's cluster in one process, in virtual time, with counters of its work.

The first device makes the cluster from its file. The others are admitted without the handshake of
an invitation, and know only its address. There is no mDNS. All other settings are the defaults.
"""

import gc
import resource
import tempfile
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import Final

import pytest
import trio
import trio.testing
from attrs import evolve

from gossipfl.common.systems import processes
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.gossip.loop.pace import LearningPace
from gossipfl.node.device import Device
from gossipfl.protocol.wire.archive import ARCHIVE_JOB
from gossipfl.protocol.wire.definitions import ADDITIONS_JOB, JobFrame
from gossipfl.protocol.wire.messages import Message
from gossipfl.runtime import file_watch
from gossipfl.runtime.environment import run_inline
from gossipfl.transports.base import HEADER_BYTES, PREFIX_BYTES
from gossipfl.transports.memory_link import MemoryLink
from scripts.bench.subjects.device_costs.many.watches import Watches
from tests.simulation.drafted import NOW_S, Drafted, Machine

SEALING_BYTES: Final = 21
MEMORY: Final = Path("/dev/shm")
# Allocations between two runs of Python's collector, which walks the objects of all nodes.
ALLOCATIONS: Final = 200_000
KINDS: Final = {
    "exchanges": ("Request", "Reply"),
    "probes": ("Ping", "Pong", "PingRequest", "PingResult"),
    "members": ("Members",),
    "statistics": ("KnownMoments", "MomentsWanted", "MomentsUpdate"),
    "summaries": (),
}
KIND_OF: Final = {name: kind for kind, names in KINDS.items() for name in names}
JOBS: Final = {ADDITIONS_JOB: "additions", ARCHIVE_JOB: "archive"}


class VirtualFleet(Drafted):
    """counts: of all nodes together: "rounds", "bytes", and the bytes of each kind of message.

    Bytes are those sent, with handshakes and headers, and without acknowledgements.
    hurries: how often each reason has made a node quick.
    """

    def __init__(self, folder: Path, patch: pytest.MonkeyPatch) -> None:
        patch.setenv("HOME", str(folder))
        super().__init__(folder, patch)
        self.counts = Counter[str]()
        self.hurries = Counter[str]()
        self.watches = Watches()
        self._off: set[str] = set()
        clock = trio.lowlevel.current_clock()
        patch.setattr(time, "time", lambda: NOW_S + clock.current_time())
        patch.setattr(processes, "uptime_s", clock.current_time)
        # As on a device. Polling would take most of the time.
        patch.setattr(Device, "watches_files", True)
        patch.setattr(file_watch, "run_in_thread", run_inline)
        patch.setattr(file_watch, "_open_watches", self.watches.open)
        patch.setattr(self.network, "is_cut", lambda *ends: not self._off.isdisjoint(ends))
        self._count_bytes(patch)
        self._count_rounds(patch)

    def add(self, file: Path, target: str) -> Machine:
        """A device that is not started yet."""
        settings = {"data": str(file), "interval_s": None}
        if not self.machines:
            return self.found_by(file.stem, target=target, **settings)
        return self.admit(file.stem, peer=[self.machines[0].config.listen], **settings)

    async def switch_off(self, machine: Machine) -> None:
        """No goodbye arrives, so its neighbours have to notice the silence."""
        self._off.add(machine.config.listen)
        await self.stop(machine)

    def switch_on(self, machine: Machine) -> None:
        self._off.remove(machine.config.listen)
        machine.config = evolve(machine.config, seed=machine.config.seed + 1)
        self.start(machine)

    def _count_bytes(self, patch: pytest.MonkeyPatch) -> None:
        paid_frames = Neighbour.paid_frames
        put = MemoryLink.put

        def count_message(neighbour: Neighbour, message: Message) -> Sequence[bytes]:
            frames = paid_frames(neighbour, message)
            size = sum(len(frame) + SEALING_BYTES + HEADER_BYTES for frame in frames)
            self.counts[_kind_of(message)] += size
            return frames

        def count_frame(link: MemoryLink, frame: bytes) -> bool:
            self.counts["bytes"] += len(frame) + PREFIX_BYTES + HEADER_BYTES
            return put(link, frame)

        patch.setattr(Neighbour, "paid_frames", count_message)
        patch.setattr(MemoryLink, "put", count_frame)

    def _count_rounds(self, patch: pytest.MonkeyPatch) -> None:
        note_round = LearningPace.note_round
        restart = LearningPace._restart

        def count_round(pace: LearningPace) -> None:
            self.counts["rounds"] += 1
            note_round(pace)

        def count_hurry(pace: LearningPace, reason: str) -> None:
            self.hurries[reason] += 1
            restart(pace, reason)

        patch.setattr(LearningPace, "note_round", count_round)
        patch.setattr(LearningPace, "_restart", count_hurry)


def _kind_of(message: Message) -> str:
    if isinstance(message, JobFrame):
        return JOBS.get(message.job, "summaries")
    return KIND_OF.get(type(message).__name__, "others")


def simulate[T](live: Callable[[VirtualFleet], Awaitable[T]]) -> T:
    """The result of `live` for a new, empty fleet."""
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    gc.set_threshold(ALLOCATIONS)

    async def run(folder: Path) -> T:
        with pytest.MonkeyPatch.context() as patch:
            return await live(VirtualFleet(folder, patch))

    with tempfile.TemporaryDirectory(dir=MEMORY if MEMORY.is_dir() else None) as name:
        return trio.run(run, Path(name), clock=trio.testing.MockClock(autojump_threshold=0))
