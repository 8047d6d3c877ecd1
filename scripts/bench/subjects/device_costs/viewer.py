"""What it costs to watch devices: `gossipfl watch`, its page in a browser, and their vitals.

For `watch`, all devices are whole nodes in this process, with encrypted links over loopback.
"""

import os
import statistics
import sys
import tempfile
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from subprocess import PIPE
from typing import Final

import numpy as np
import trio
import trio.testing

from gossipfl.cluster.manifest import Manifest
from gossipfl.config import build_config
from gossipfl.data.schema import Schema
from gossipfl.fleet.folding import LISTED_MAX
from gossipfl.fleet.view import Condition
from gossipfl.lab.swarm.network import Network
from gossipfl.lab.swarm.swarm import Swarm, from_files
from gossipfl.monitoring.page.fleet_routes import FleetRoutes
from gossipfl.monitoring.page.server import PageServer
from gossipfl.node.device import Device
from gossipfl.operator.viewer.viewer import Viewer
from gossipfl.runtime.environment import run_inline
from scripts.bench.common.counters import cpu_s, peak_mb
from scripts.bench.common.figures import Figures, Unavailable, progress, small
from tests.monitoring.page.browser import PROGRAM, Tab, open_browser
from tests.monitoring.page.standin import StandIn, make_fleet
from tests.simulation.cluster import Cluster, SteadyCluster, until
from tests.simulation.readings import skewed

DEVICES: Final = small(100, 3)
STARTS_AT_ONCE: Final = 20
READY_S: Final = 120.0
ANSWER_BYTES_MAX: Final = 4096
MANIFEST: Final = Manifest(
    cluster="fleet",
    schema=Schema(columns=4, target="y", classes=("0", "1")),
    standardise="none",
    keep_ratio=0.1,
)


def measure(figures: Figures, quick: bool) -> None:
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as folder:
        trio.run(_measure, Path(folder), small(30.0, 0.3) if quick else 300.0, figures)


async def _measure(folder: Path, seconds: float, figures: Figures) -> None:
    progress(f"starting {DEVICES} devices")
    async with _fleet(folder) as first, trio.open_nursery() as nursery:
        command = [sys.executable, "-m", "gossipfl", "watch", "--cluster", str(folder / "cluster")]
        places = ["--state", str(folder / "viewer"), "--page", "127.0.0.1:0"]
        command += [*places, "--no-mdns", "--peer", first]
        viewer = await nursery.start(
            partial(trio.run_process, command, stdout=PIPE, env=os.environ, check=False)
        )
        line = (await viewer.stdout.receive_some()).decode()
        port = int(line.rstrip("/\n").rpartition(":")[2])
        with trio.fail_after(READY_S):
            await _until_all_learn(port)
        nursery.start_soon(_get, port, "/events")
        await trio.sleep(seconds / 10)
        before_s = cpu_s(viewer.pid)
        start_s = trio.current_time()
        await trio.sleep(seconds)
        share = (cpu_s(viewer.pid) - before_s) / (trio.current_time() - start_s)
        memory_mb = peak_mb(viewer.pid)
        viewer.terminate()
        await viewer.wait()
        nursery.cancel_scope.cancel()
    figures.add("fleet-viewer-cpu", 100 * share, "% of a core", "<=", 1)
    figures.add("fleet-viewer-memory", memory_mb, "MB", "<=", 100)


async def _until_all_learn(port: int) -> None:
    while True:
        state = (await _get(port, "/healthz")).splitlines()[-1]
        progress(state)
        if state == f"All {DEVICES} devices are well.":
            return
        await trio.sleep(small(5, 0.5))


async def _get(port: int, path: str) -> str:
    """The start of an answer. That of /events ends with the viewer."""
    request = f"GET {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n"
    answer = b""
    async with await trio.open_tcp_stream("127.0.0.1", port) as stream:
        await stream.send_all(request.encode())
        async for part in stream:
            answer += part[: ANSWER_BYTES_MAX - len(answer)]
    return answer.decode("utf-8", "replace")


@asynccontextmanager
async def _fleet(folder: Path) -> AsyncIterator[str]:
    """Runs all devices. Gives the address of the first one."""
    rng = np.random.default_rng(0)
    file = folder / "readings.npz"
    np.savez(file, X=rng.normal(size=(60, 4)).astype(np.float32), y=rng.integers(0, 2, 60))
    swarm = Swarm(folder, MANIFEST, from_files([file] * DEVICES))
    (free,) = Network().addresses(1)
    port = free.rpartition(":")[2]
    addresses = [f"127.1.0.{1 + number}:{port}" for number in range(DEVICES)]
    devices = [
        Device(
            build_config(
                {
                    "state": member.home,
                    "data": file,
                    "listen": addresses[number],
                    "peer": tuple(addresses[max(0, number - 2) : number]),
                    "mdns": False,
                    "interval_s": small(30.0, 0.5),
                    "handshake_timeout_s": 30.0,
                },
                "scripts/bench/device-costs watching",
            ),
            run_blocking=run_inline,
        )
        for number, member in enumerate(swarm.members)
    ]
    agents = [device.make_agent() for device in devices]
    async with trio.open_nursery() as nursery:
        for start in range(0, DEVICES, STARTS_AT_ONCE):
            async with trio.open_nursery() as batch:
                for agent in agents[start : start + STARTS_AT_ONCE]:
                    batch.start_soon(nursery.start, agent.run)
        yield addresses[0]
        nursery.cancel_scope.cancel()
    for device in devices:
        device.store.close()


LOADS = 15
QUICK_LOADS = small(5, 1)
# A device sends its vitals every 90 s.
CHANGE_S: Final = small(90 / DEVICES, 0.1)
LIVE_S = 60
QUICK_LIVE_S = small(10, 0.3)

_PAINT: Final = "performance.getEntriesByName('first-contentful-paint')[0]?.startTime"
_COMPLETE: Final = f"document.querySelectorAll('#rows tr').length >= {min(DEVICES, LISTED_MAX)}"


def measure_page(figures: Figures, quick: bool) -> None:
    """How soon a headless Chromium shows the devices, and what live changes cost the server."""
    if PROGRAM is None:
        raise Unavailable("Chromium")
    trio.run(_measure_page, figures, quick)


async def _measure_page(figures: Figures, quick: bool) -> None:
    fleet = StandIn(make_fleet(DEVICES, time.time()), time.time())
    server = PageServer("127.0.0.1:0")
    async with trio.open_nursery() as nursery:
        url = await nursery.start(server.serve, FleetRoutes(fleet, server.token).routes())
        async with open_browser() as tab:
            progress(f"loading the page of {DEVICES} devices")
            paints = [await _load(tab, url) for _ in range(QUICK_LOADS if quick else LOADS)]
            print("first paint", *(f"{each:.0f}" for each in paints), "ms", flush=True)
            figures.add("first-paint", statistics.median(paints), "ms", "<=", 300)
            progress("changing one device after the other")
            share = await _follow(fleet, QUICK_LIVE_S if quick else LIVE_S)
            figures.add("live-cpu", 100 * share, "% of a core", "<=", 1)
        nursery.cancel_scope.cancel()


async def _load(tab: Tab, url: str) -> float:
    """Milliseconds until the first text is painted, without the browser's cache."""
    await tab.call("Network.clearBrowserCache")
    await tab.open(url)
    await tab.wait(f"{_PAINT} && {_COMPLETE}")
    return float(await tab.run(_PAINT))


async def _follow(fleet: StandIn, duration_s: float) -> float:
    """The share of a core that the server needs while the page shows live changes."""
    names = [each.name for each in fleet.view().devices]
    start_s = time.monotonic()
    before_s = time.process_time()
    for number in range(int(duration_s / CHANGE_S)):
        fleet.change(names[number % DEVICES], heard_s=time.time(), rounds=number)
        await trio.sleep(CHANGE_S)
    return (time.process_time() - before_s) / (time.monotonic() - start_s)


SIMULATED: Final = small(12, 3)
PROBE_S: Final = 5.0


def measure_vitals(figures: Figures, quick: bool) -> None:
    """Bytes of vitals, and the time until a device without power is shown as silent.

    Whole nodes run in virtual time, with the settings of a home network.
    """
    minutes, failures = small((10, 4), (1, 1)) if quick else (60, 20)
    with tempfile.TemporaryDirectory() as folder:
        clock = trio.testing.MockClock(autojump_threshold=0)
        idle, watched, delays = trio.run(_live, Path(folder), minutes, failures, clock=clock)
    progress(f"silent after {', '.join(f'{each:.1f}' for each in delays)} s")
    figures.add("fleet-vitals-watched", watched, "bytes/member/min", "<=", 50)
    figures.add("fleet-vitals-unwatched", idle, "bytes/member/min", "<=", 0)
    figures.add("fleet-silent-after", max(delays) / PROBE_S, "probe intervals", "<=", 3)


async def _live(folder: Path, minutes: int, failures: int) -> tuple[float, float, list[float]]:
    rng = np.random.default_rng(7)
    cluster = SteadyCluster(folder, skewed(rng, SIMULATED), interval_s=5.0, hints=True)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(60 * minutes / 10)
        idle = _viewer_bytes(cluster)
        async with cluster.watch(cluster.devices[0]) as viewer:
            await until(lambda: len(viewer.links.mesh) == SIMULATED, within_s=60)
            await trio.sleep(60)
            before = _viewer_bytes(cluster)
            await trio.sleep(60 * minutes)
            watched = (_viewer_bytes(cluster) - before) / minutes / SIMULATED
            delays = [await _fail(cluster, viewer, rng) for _ in range(failures)]
    return idle, watched, delays


async def _fail(cluster: Cluster, viewer: Viewer, rng: np.random.Generator) -> float:
    """Cut the power of a random device for a while. Returns when it was shown."""
    dead = cluster.devices[int(rng.integers(SIMULATED))]
    began_s = trio.current_time()
    dead.gate.close()
    await until(lambda: dead.name in _silent(viewer), within_s=300)
    delay_s = trio.current_time() - began_s
    dead.gate.open()
    await until(lambda: not _silent(viewer), within_s=300)
    await trio.sleep(float(rng.uniform(60, 90)))
    return delay_s


def _silent(viewer: Viewer) -> set[str]:
    return {each.name for each in viewer.view().devices if each.condition is Condition.SILENT}


def _viewer_bytes(cluster: Cluster) -> int:
    """Bytes on the links to viewers, in both directions."""
    return sum(
        viewer.link.traffic.sent_bytes + viewer.link.traffic.received_bytes
        for device in cluster.devices
        for viewer in device.running.peers.mesh.viewers.values()
    )
