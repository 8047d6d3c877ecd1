"""Measures the demo, joining, the event loop and traffic, with real processes and real data.

Run it as scripts/bench/traffic mesh [--quick].
"""

import argparse
import json
import math
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import attrs
import trio
from attrs import frozen

from gossipfl.cluster.manifest import Manifest
from gossipfl.lab.swarm.demo import read_events
from gossipfl.lab.swarm.evaluation import Evaluator, View
from gossipfl.lab.swarm.parts import make_parts
from gossipfl.lab.swarm.swarm import Swarm, from_files
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.settings import TrainingSettings
from gossipfl.protocol.gossip.summaries import Entry
from gossipfl.runtime.kernels import warm_kernels
from gossipfl.runtime.state.reading import load, open_newest
from gossipfl.runtime.state.saved import SIGNED_SUMMARIES
from gossipfl.tasks.reading import infer_schema
from scripts.bench.common.counters import enter_own_namespace, loopback_bytes
from scripts.bench.common.datasets import digits_files
from scripts.bench.common.figures import Figures, make_parser, progress, small
from scripts.bench.subjects.speed.clone import download_wheels, time_demo

TARGET_ACCURACY = 0.95
NODES = small(8, 2)
JOIN_MAX_S = 60.0
JOIN_PACE = "--interval-s", small("2", "0.2")
SEEDS = (0, 1, 2, 3, 4)
GOSSIPFL = (sys.executable, "-m", "gossipfl")


def main() -> None:
    """Run all measurements, or with --quick those that take under a minute together."""
    parser = make_parser(__doc__, "one seed, no demo, no bare machine")
    parser.add_argument("--bytes-to-target", type=int, metavar="SEED", help=argparse.SUPPRESS)
    parser.add_argument(
        "--only", choices=["bytes", "demo"], help="measure only traffic and memory, or the demo"
    )
    arguments = parser.parse_args()
    if arguments.bytes_to_target is not None:
        enter_own_namespace()
        print(json.dumps(attrs.asdict(trio.run(_bytes_to_target, arguments.bytes_to_target))))
        return
    quick = arguments.quick
    figures = Figures()
    if arguments.only == "demo":
        measure_demo(figures, SEEDS[:1] if quick else SEEDS)
        figures.finish()
    progress("preparing kernels")
    warm_kernels()
    if not arguments.only:
        if not quick:
            measure_demo(figures, SEEDS)
            download_wheels()
            figures.add("demo-bare", time_demo("HEAD"), "s", "<=", 150)
        measure_join(figures)
        measure_lateness(figures, seconds=small(6, 0.2) if quick else 40)
    measure_bytes(figures, SEEDS[:1] if quick else SEEDS)
    figures.finish()


def measure_demo(figures: Figures, seeds: tuple[int, ...]) -> None:
    """Runs the demo once per random seed, and adds the figures of its reports."""
    gains = []
    gaps = []
    walls = []
    reports = []
    summaries = []
    for seed in seeds:
        progress(f"demo, seed {seed}")
        started_s = time.monotonic()
        with tempfile.TemporaryDirectory(prefix="gossipfl-") as folder:
            report = _json(*GOSSIPFL, "demo", "--json", "--seed", str(seed), "--keep", folder)
            walls.append(time.monotonic() - started_s)
            summaries.append(_summary_bytes(Path(folder)))
        reports.append(report)
        mesh = statistics.mean(report["mesh"])
        gains.append(100 * (mesh - statistics.mean(report["lone"])))
        gaps.append(100 * (report["pooled"] - mesh))
        progress(
            f"mesh {mesh:.3f} (worst {min(report['mesh']):.3f}), "
            f"lone {statistics.mean(report['lone']):.3f}, pooled {report['pooled']:.3f}, "
            f"{statistics.mean(report['sent_bytes']) / 1000:.1f} kB per node, {walls[-1]:.1f} s"
        )
    for name, key in (("alone", "lone"), ("together", "own"), ("shared", "mesh")):
        figures.note(f"demo-{name}", [100 * statistics.mean(run[key]) for run in reports], "%")
    own_gains = (statistics.mean(run["own"]) - statistics.mean(run["lone"]) for run in reports)
    figures.add("demo-own-gain", 100 * statistics.mean(own_gains), "points", ">=", 5)
    figures.note("demo-pooled", [100 * run["pooled"] for run in reports], "%")
    figures.note("demo-sent", [statistics.mean(run["sent_bytes"]) for run in reports], "bytes")
    figures.note("demo-summaries", summaries, "bytes")
    figures.note("demo-rounds", [run["rounds"] for run in reports], "rounds")
    figures.add("demo-gain-over-lone", statistics.mean(gains), "points", ">=", 10)
    figures.add("demo-gap-to-pooled", statistics.mean(gaps), "points", "<=", 2)
    figures.add("demo-warm", max(walls), "s", "<=", 60)


def _summary_bytes(folder: Path) -> float:
    """The least that the mean node has sent for summaries: each stored entry has arrived once."""
    sizes = []
    for path in folder.rglob("state.db"):
        with open_newest(path) as database:
            kept = load(database, path).kept
        stored = [fields for name, fields in kept.items() if name.endswith(SIGNED_SUMMARIES)]
        sizes.append(sum(len(Entry(*fields).signed) for fields in stored if fields))
    share_of_others = 1 - 1 / len(sizes)
    return share_of_others * statistics.mean(sizes)


def measure_join(figures: Figures) -> None:
    """Measures the time from a node's start to its first exchange, in a mesh of three others."""
    progress("a node joins a running mesh")
    figures.add("join", trio.run(_join), "s", "<=", 3)


async def _join() -> float:
    with digits_swarm(nodes=small(4, 2), seed=0) as task:
        newcomer = task.swarm.members.pop()
        async with task.swarm.running(*JOIN_PACE):
            await _wait_until(task.swarm, lambda views: min(_rounds(views)) >= 2)
            launched_s = time.time()
            task.swarm.members.append(newcomer)
            await task.swarm.start(newcomer, *JOIN_PACE)
            with trio.move_on_after(JOIN_MAX_S):
                await newcomer.wait_for_answer()
                await _wait_until(task.swarm, lambda views: views[-1].status.job.exchanges > 0)
        return _first_exchange(newcomer.events, launched_s)


def _first_exchange(events: Path, launched_s: float) -> float:
    """Seconds from the start to the first exchange, or infinite if there was none yet.

    Both processes share the system clock.
    """
    found = read_events(events) if events.exists() else []
    times = [each["time_s"] for each in found if each["event"] == "exchange.first"]
    return float(times[0]) - launched_s if times else math.inf


def measure_lateness(figures: Figures, seconds: float) -> None:
    """Measures delays of the event loop while two nodes train without pause.

    Each has a core for itself, as on its own device.
    """
    progress(f"event loop while training, {seconds:.0f} s")
    figures.add("lateness-p999", trio.run(_lateness, seconds), "ms", "<=", 20)


async def _lateness(seconds: float) -> float:
    with digits_swarm(nodes=2, seed=0) as task:
        async with task.swarm.running("--interval-s", "0.02", "--lateness-interval-s", "0.01"):
            await _wait_until(task.swarm, lambda views: min(_rounds(views)) >= 2)
            await trio.sleep(seconds)
            await _wait_until(task.swarm, lambda views: all(map(_has_lateness, views)))
            views = await task.swarm.views()
    for view in views:
        progress(f"{view.status.name}: {view.status.lateness}")
    return max(view.status.lateness["p999_ms"] for view in views)


def _has_lateness(view: View) -> bool:
    return bool(view.status.lateness["samples"])


def measure_bytes(figures: Figures, seeds: tuple[int, ...]) -> None:
    """Counts all bytes on lo until the mean accuracy is 95 %, in a separate network namespace."""
    digits_files()
    found = []
    memory = []
    for seed in seeds:
        progress(f"digits, {NODES} nodes, seed {seed}: bytes on loopback to 95 %")
        # In a new process, because threads of this one would stay in the old namespace.
        run = _json(sys.executable, "-m", __name__, "--bytes-to-target", str(seed))
        progress(
            f"{run['lo_bytes'] / 1e6:.3f} MB on lo, {run['sent_bytes'] / 1e6:.3f} MB of it sealed "
            f"frames; {run['rounds']} rounds, {run['time_s']:.1f} s, "
            f"mean {run['mean']:.3f}, worst node {run['worst']:.3f}"
        )
        if run["lo_bytes"] < run["sent_bytes"]:
            raise SystemExit("lo carried less than the nodes sent: the count is wrong")
        found.append(run["lo_bytes"] / 1e6)
        memory.append(run["memory_bytes"] / 1e6)
    figures.note("bytes-to-95-by-seed", found, "MB")
    figures.add("bytes-to-95", max(found), "MB", "<=", 0.5, runs=len(seeds))
    figures.add("node-memory", max(memory), "MB", "<=", 160, runs=len(seeds))


@frozen(kw_only=True)
class BytesRun:
    lo_bytes: int
    sent_bytes: int
    rounds: int
    time_s: float
    mean: float
    worst: float
    memory_bytes: int


async def _bytes_to_target(seed: int) -> BytesRun:
    start_bytes = loopback_bytes()
    started_s = time.monotonic()
    with digits_swarm(nodes=NODES, seed=seed) as task:
        async with task.learned(seed) as views:
            lo_bytes = loopback_bytes() - start_bytes
    scores = [task.judge.score_view(view) for view in views]
    return BytesRun(
        lo_bytes=lo_bytes,
        sent_bytes=sum(view.status.traffic.sent_bytes for view in views),
        rounds=max(_rounds(views)),
        time_s=time.monotonic() - started_s,
        mean=statistics.mean(scores),
        worst=min(scores),
        memory_bytes=max(view.status.memory_bytes for view in views),
    )


@frozen
class DigitsTask:
    """A swarm that learns digits in a temporary directory, and the evaluator of its models."""

    swarm: Swarm
    judge: Evaluator
    directory: tempfile.TemporaryDirectory[str]

    def __enter__(self) -> DigitsTask:
        return self

    def __exit__(self, *_: object) -> None:
        self.directory.cleanup()

    @asynccontextmanager
    async def learned(self, seed: int) -> AsyncIterator[list[View]]:
        """Runs the nodes. The block begins when their mean accuracy has reached the target."""
        async with self.swarm.running("--interval-s", "0.3", "--seed", str(seed)):
            while True:
                views = await self.swarm.views()
                accuracy = statistics.mean(map(self.judge.score_view, views))
                has_exchanged = any(view.status.job.exchanges for view in views)
                if accuracy >= TARGET_ACCURACY and has_exchanged:
                    break
                if max(_rounds(views)) > 500:
                    raise SystemExit("the mesh did not reach 95 % in 500 rounds")
                await trio.sleep(0.2)
            yield views


def digits_swarm(nodes: int, seed: int) -> DigitsTask:
    """An MLP 64-32-10 with Dirichlet(0.5) over `nodes`.

    The data split is the same for every random seed.
    """
    train, test = digits_files()
    directory = tempfile.TemporaryDirectory(prefix="gossipfl-bench-")
    manifest = Manifest(
        cluster="digits",
        schema=infer_schema(train),
        standardise="none",
        layers=perceptron((32,)),
        seed=seed,
        keep_ratio=0.05,
        training=TrainingSettings(learning_rate=0.3, batch_size=16, local_steps=20),
    )
    path = Path(directory.name)
    parts = make_parts(
        train, test, manifest.schema, "dirichlet:0.5", nodes, None, path / "parts", seed=0
    )
    swarm = Swarm(path, manifest, from_files(parts.files))
    swarm.link_by_mdns(view=4)
    return DigitsTask(swarm, Evaluator(manifest, parts.test), directory)


def _rounds(views: list[View]) -> list[int]:
    return [view.status.job.rounds for view in views]


async def _wait_until(swarm: Swarm, ready: Callable[[list[View]], bool]) -> None:
    while True:
        if ready(await swarm.views()):
            return
        await trio.sleep(0.2)


def _json(*command: str) -> dict[str, Any]:
    run = subprocess.run(command, check=True, stdout=subprocess.PIPE)
    found: dict[str, Any] = json.loads(run.stdout)
    return found


if __name__ == "__main__":
    main()
