"""What one of four nodes, or a gateway, costs in a day at the default pace.

The nodes first make some hundred quick rounds, so that the model is no longer young. What they
write seldom is measured by itself, since minutes would contain it by chance.
"""

import contextlib
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import attrs
import numpy as np
import trio
from attrs import evolve, frozen

from gossipfl.cluster.manifest import Manifest
from gossipfl.config import USUAL_CHECKPOINT_S
from gossipfl.data.schema import Schema
from gossipfl.gossip.mixing.checkpoints import next_save_s, save_interval_s
from gossipfl.lab.swarm.member import Member
from gossipfl.lab.swarm.network import LOOPBACK
from gossipfl.lab.swarm.swarm import Swarm, enrol_devices, from_files
from gossipfl.learning.models.sequential import perceptron
from gossipfl.runtime.state.opening import open_store
from gossipfl.runtime.state.saved import Save
from scripts.bench.common.counters import cpu_s, loopback_bytes
from scripts.bench.common.figures import Figures, progress, small
from tests.equipment.mosquitto import free_port

SECTOR_BYTES: Final = 512
# Linux writes changed files back after this time.
FLUSH_S: Final = small(30.0, 0.2)
IMAGE_BYTES: Final = 2_000_000_000


@attrs.frozen
class Card:
    """An ext4 file system in a file.  counters: of its block device; None without one."""

    path: Path
    counters: Path | None

    def written(self) -> int:
        """Bytes that have reached the card so far, after all changed files were written back."""
        subprocess.run(["sync", "-f", str(self.path)], check=True)
        if self.counters is None:
            return 0
        return SECTOR_BYTES * int(self.counters.read_text().split()[6])

    async def wait(self, seconds: float) -> None:
        """Waits, and writes changed files back as often as Linux does."""
        end_s = trio.current_time() + seconds
        while (left_s := end_s - trio.current_time()) > 0:
            await trio.sleep(min(FLUSH_S, left_s))
            self.written()


@contextlib.contextmanager
def card() -> Iterator[Card]:
    """A new card. Needs root."""
    with tempfile.TemporaryDirectory(prefix="gossipfl-card-") as name:
        image = Path(name) / "image"
        path = Path(name) / "card"
        path.mkdir()
        with image.open("wb") as file:
            file.truncate(IMAGE_BYTES)
        try:
            _output("mkfs.ext4", "-q", str(image))
            _output("mount", "-o", "loop", str(image), str(path))
        except (OSError, subprocess.CalledProcessError) as error:
            print(f"warning: no block device ({error}); writes are not counted", file=sys.stderr)
            yield Card(path, None)
            return
        try:
            device = _output("findmnt", "-no", "SOURCE", str(path)).strip()
            yield Card(path, Path("/sys/block", Path(device).name, "stat"))
        finally:
            _output("umount", "--lazy", str(path))


def _output(*command: str) -> str:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


NODES: Final = small(4, 1)
DAY_S: Final = 86_400.0
YOUNG_S, SETTLE_S = small((40.0, 30.0), (0.5, 0.0))
# Until the intervals of a resting node no longer grow.
REST_S: Final = small(420.0, 0.0)
SAVES: Final = small(20, 1)
WINDOW_S = 240.0
QUICK_WINDOW_S = small(60.0, 0.2)
INPUTS = 8
CLASSES = 4


@frozen
class Day:
    """What a node costs in a day.

    written: bytes on the card.  sent: bytes on the wire, with all headers and mDNS.
    """

    written: float
    sent: float
    cpu_s: float


def manifest_of(units: int) -> Manifest:
    """A cluster whose model has one layer with this number of units."""
    classes = tuple(map(str, range(CLASSES)))
    schema = Schema(columns=INPUTS, target="y", classes=classes)
    return Manifest(cluster="years", schema=schema, layers=perceptron((units,)))


def write_rows(path: Path, seed: int) -> Path:
    """Writes readings of one device."""
    rng = np.random.default_rng(seed)
    classes = np.arange(600) % CLASSES
    centres = np.random.default_rng(0).normal(size=(CLASSES, INPUTS))
    np.savez(path, X=centres[classes] + rng.normal(0, 0.8, (600, INPUTS)), y=classes)
    return path


def measure_small(figures: Figures, quick: bool) -> None:
    """A model of 1 kB."""
    day = trio.run(_measure, 19, quick)
    figures.add("written-1kB", day.written / 1e9, "GB/day", "<=", 0.1)
    figures.add("wire", day.sent / 1e6, "MB/day", "<=", 6)
    print(f"processor: {day.cpu_s:.0f} s a day")


def measure_large(figures: Figures, quick: bool) -> None:
    """A model of 200 kB."""
    day = trio.run(_measure, 3_900, quick)
    figures.add("written-200kB", day.written / 1e9, "GB/day", "<=", 0.5)


def measure_resting(figures: Figures, quick: bool) -> None:
    """A model of 1 kB that no longer improves."""
    day = trio.run(_measure, 19, quick, "--stop-after", "3")
    figures.add("resting-written", day.written / 1e9, "GB/day", "<=", 0.057)
    figures.add("resting-sent", day.sent / 1e6, "MB/day", "<=", 1.14)
    figures.add("resting-cpu", day.cpu_s, "s/day", "<=", 16)


async def _measure(units: int, quick: bool, *flags: str) -> Day:
    manifest = manifest_of(units)
    with card() as disk:
        rows = [write_rows(disk.path / f"rows-{i}.npz", i) for i in range(NODES)]
        swarm = Swarm(disk.path / "swarm", manifest, from_files(rows))
        swarm.link_by_mdns(view=4)
        progress(f"a model of {4 * manifest.parameters:,} bytes learns")
        async with swarm.running("--interval-s", "0.1", *flags):
            await trio.sleep(YOUNG_S)
        async with swarm.running(*flags):
            await trio.sleep(REST_S if flags else 0)
            day = await measure_day(disk, swarm.members, QUICK_WINDOW_S if quick else WINDOW_S)
        saved = save_bytes(disk, swarm.members[0].home, manifest)
        saves = saves_a_day(manifest)
    progress(f"between saves {day.written / 1e6:.1f} MB a day; {saves:.0f} saves of {saved:,.0f} B")
    return evolve(day, written=day.written + saves * saved)


async def measure_day(disk: Card, members: list[Member], window_s: float) -> Day:
    """What running processes cost on average, except for what they write seldom."""
    await disk.wait(SETTLE_S)
    start_s = trio.current_time()
    sent = loopback_bytes()
    used_s = _cpu_s(members)
    between: list[int] = []  # bytes in periods without a save
    while len(between) * FLUSH_S < window_s:
        saved = _save_times(members)
        written = disk.written()
        await disk.wait(FLUSH_S)
        written = disk.written() - written
        between += [written] if _save_times(members) == saved else []
    days = len(members) * (trio.current_time() - start_s) / DAY_S
    return Day(
        written=float(np.mean(between)) * DAY_S / FLUSH_S / len(members),
        sent=(loopback_bytes() - sent) / days,
        cpu_s=(_cpu_s(members) - used_s) / days,
    )


def _save_times(members: list[Member]) -> list[int]:
    logs = (log for each in members for log in each.home.rglob("state.db-wal"))
    return sorted(log.stat().st_mtime_ns for log in logs)


def saves_a_day(manifest: Manifest) -> int:
    """Number of saves in a day that begins with a start of the node."""
    shortest_s = USUAL_CHECKPOINT_S
    saves = 0
    saved_s = 0.0
    while saved_s < DAY_S:
        saved_s = next_save_s(saved_s, shortest_s, save_interval_s(manifest.parameters))
        saves += 1
    return saves


def _cpu_s(members: list[Member]) -> float:
    return sum(cpu_s(each.process.pid) for each in members if each.process is not None)


def save_bytes(disk: Card, home: Path, manifest: Manifest) -> float:
    """Bytes on the card for one save of a node's present state."""
    store, saved, _ = open_store(home / "state.db", manifest.id)
    assert saved.model is not None
    before = disk.written()
    for number in range(SAVES):
        model = evolve(saved.model, vectors=saved.model.vectors + np.float32(number + 1))
        store.write([model, Save()])
        disk.written()
    written = disk.written() - before
    store.close()
    return written / SAVES


DEVICES: Final = small(3, 1)
GATEWAY_YOUNG_S: Final = small(60.0, 0.2)


def measure_gateway(figures: Figures, quick: bool) -> None:
    """What a gateway with three enrolled devices and a model of 1 kB writes. None is connected."""
    written = trio.run(_gateway_writes, QUICK_WINDOW_S if quick else WINDOW_S)
    figures.add("written-gateway", written / 1e9, "GB/day", "<=", 0.3)


async def _gateway_writes(window_s: float) -> float:
    """Bytes, including those of a node beside the gateway."""
    manifest = manifest_of(19)
    with card() as disk:
        rows = write_rows(disk.path / "rows.npz", 0)
        swarm = Swarm(disk.path / "swarm", manifest, from_files([rows]))
        swarm.link_by_mdns(view=4)
        names = [f"device-{number}" for number in range(DEVICES)]
        gateway, _ = enrol_devices(swarm, names, "--udp", f"{LOOPBACK}:{free_port()}")
        async with swarm.running("--interval-s", "0.1"):
            await _run_gateway(gateway, disk, GATEWAY_YOUNG_S, "--interval-s", "0.1")
        async with swarm.running():
            day = await _run_gateway(gateway, disk, window_s)
        home = gateway.home / "devices" / names[0]
        saved = save_bytes(disk, home, manifest)
    saves = DEVICES * saves_a_day(manifest)
    progress(f"between saves {day.written / 1e6:.1f} MB a day; {saves:.0f} saves of {saved:,.0f} B")
    return day.written + saves * saved


async def _run_gateway(gateway: Member, disk: Card, window_s: float, *flags: str) -> Day:
    await gateway.start([], *flags)
    try:
        await gateway.wait_for_answer()
        return await measure_day(disk, [gateway], window_s)
    finally:
        with trio.CancelScope(shield=True):
            await gateway.stop()
