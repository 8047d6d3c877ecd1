"""Compares eight nodes that are coordinated by a seed with Flower's FedAvg.

Model, learning rate, batches and data are the same. Flower makes five epochs per round. Here every
node makes as many steps as the mean node of Flower. Each run has its own network namespace (needs
root). The results are the bytes on loopback and the wall time from the first start until the global
model has 95 % accuracy on the test digits.
"""

import json
import os
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

import attrs
import numpy as np
import trio
from attrs import frozen

from gossipfl.cluster.manifest import Manifest
from gossipfl.lab.swarm.evaluation import Evaluator
from gossipfl.lab.swarm.network import Network
from gossipfl.lab.swarm.parts import make_parts
from gossipfl.lab.swarm.swarm import Swarm, from_files
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.settings import TrainingSettings
from gossipfl.runtime.kernels import warm_kernels
from gossipfl.tasks.reading import infer_schema
from scripts.bench.common.counters import enter_own_namespace, loopback_bytes
from scripts.bench.common.datasets import digits_files
from scripts.bench.common.environments import ONE_THREAD, ROOT, environment
from scripts.bench.common.figures import SMOKE, Figures, progress, small
from scripts.bench.common.versions import variables_of, warm

RIVAL = Path(__file__).with_name("flower.py")
# Measured traffic of Flower, from which the target was derived.
FLOWER_MB = 1.17
RUNS = 5
NODES = small(8, 2)
TARGET = small(0.95, 0.5)
ROUNDS_MAX = 60
EPOCHS = 5
BATCH = 16
RATE = 0.3


@frozen(kw_only=True)
class Run:
    """One run to the target accuracy.

    cpu_s: sum of all processes.
    memory_bytes: of the largest process.
    """

    lo_bytes: int
    wall_s: float
    rounds: int
    accuracy: float
    cpu_s: float
    memory_bytes: int


def flower_python() -> Path | None:
    """The Python that runs RIVAL. See `environment`."""
    return environment("flower", "flwr==1.47.0")


def measure(figures: Figures, quick: bool) -> None:
    """Runs all in turns, so that other load affects all."""
    progress("preparing kernels")
    warm_kernels()
    digits_files()
    warm({"ours": variables_of(ROOT)})
    found: dict[str, list[Run]] = {"ours": []}
    if flower_python():
        found["flower"] = []
    for seed in range(1 if quick else RUNS):
        for kind, runs in found.items():
            command = [sys.executable, "-m", __name__, kind, str(seed)]
            run = subprocess.run(command, check=True, stdout=subprocess.PIPE)
            runs.append(Run(**json.loads(run.stdout)))
            progress(f"{kind}, seed {seed}: {runs[-1]}")
    ours = found["ours"]
    flower = found.get("flower")
    most = max(run.lo_bytes for run in ours) / 1e6
    figures.add("seed-bytes-to-95", most, "MB", "<=", FLOWER_MB / 5, runs=len(ours))
    for kind, runs in found.items():
        figures.note(f"memory-{kind}", [run.memory_bytes / 1e6 for run in runs], "MB")
        figures.note(f"processor-{kind}", [run.cpu_s for run in runs], "s")
    if flower is None:
        return
    theirs = statistics.mean(run.lo_bytes for run in flower) / 1e6
    progress(f"Flower's bytes: {theirs:.2f} MB here, {FLOWER_MB} MB in the target")
    figures.add("seed-bytes-over-flower", most / theirs, "", "<=", 0.2, runs=len(ours))
    wall_s = {kind: statistics.median(run.wall_s for run in runs) for kind, runs in found.items()}
    ratio = wall_s["ours"] / wall_s["flower"]
    figures.add("seed-wall-over-flower", ratio, "", "<=", 1.10, runs=len(ours))


async def _ours(seed: int) -> Run:
    train, test = digits_files()
    with tempfile.TemporaryDirectory(prefix="gossipfl-bench-") as name:
        directory = Path(name)
        manifest, files, judge = _task(directory, train, test, seed)
        swarm = Swarm(directory, manifest, from_files(files))
        (address,) = Network().addresses(1)
        for number, member in enumerate(swarm.members):
            member.arguments += [
                *Network().options(number),
                "--peer",
                address,
                "--seed",
                str(seed),
            ]
            member.arguments += ["--no-mdns", "--no-hints", "--interval-s", "0.02"]
            member.arguments += ["--fallback-after-s", "0.2", "--validation", "0"]
        centre = swarm.admit("seed", ("--listen", address, "--no-mdns"), "seed")
        swarm.members.insert(0, centre)
        for member in swarm.members:
            member.variables = variables_of(ROOT)
        start_bytes = loopback_bytes()
        started_s = time.monotonic()
        async with swarm.running():
            rounds = -1
            while True:
                await trio.sleep(0.05)
                if (await centre.ask("status"))["rounds"] == rounds:
                    continue
                view = await swarm.view(centre)
                assert view is not None
                rounds = view.status.job.rounds
                lo_bytes = loopback_bytes() - start_bytes
                wall_s = time.monotonic() - started_s
                accuracy = judge.score_view(view)
                if accuracy >= TARGET:
                    views = await swarm.views()
                    # The first clients can reach the target before the last one has joined.
                    if SMOKE or all(each.status.mode == "central" for each in views[1:]):
                        break
                if rounds > ROUNDS_MAX:
                    raise SystemExit(f"{accuracy:.3f} after {ROUNDS_MAX} rounds")
        return Run(
            lo_bytes=lo_bytes,
            wall_s=wall_s,
            rounds=rounds,
            accuracy=accuracy,
            cpu_s=_children_cpu_s(),
            memory_bytes=max(each.status.memory_bytes for each in views),
        )


def _task(
    directory: Path, train: Path, test: Path, seed: int
) -> tuple[Manifest, tuple[Path, ...], Evaluator]:
    schema = infer_schema(train)
    with np.load(train) as file:
        steps = round(EPOCHS * len(file["y"]) / NODES / BATCH)
    manifest = Manifest(
        cluster="digits",
        schema=schema,
        standardise="none",
        layers=perceptron((32,)),
        seed=seed,
        training=TrainingSettings(learning_rate=RATE, batch_size=BATCH, local_steps=steps),
    )
    parts = make_parts(
        train, test, schema, "dirichlet:0.5", NODES, None, directory / "parts", seed=0
    )
    return manifest, tuple(parts.files), Evaluator(manifest, parts.test)


def _flower(seed: int) -> Run:
    train, test = digits_files()
    python = str(flower_python())
    with tempfile.TemporaryDirectory(prefix="gossipfl-bench-") as name:
        _, files, _ = _task(Path(name), train, test, seed)
        (address,) = Network().addresses(1)
        start_bytes = loopback_bytes()
        started_s = time.time()
        server = subprocess.Popen(
            [python, str(RIVAL), "server", address, str(test), str(NODES), "60", str(TARGET)],
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            env=_quiet(),
        )
        clients = [
            subprocess.Popen(
                [python, str(RIVAL), "client", address, str(file), str(seed * NODES + number)],
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                env=_quiet(),
            )
            for number, file in enumerate(files)
        ]
        printed, _ = server.communicate(timeout=300)
        for client in clients:
            client.terminate()
            client.wait()
    found: dict[str, Any] = json.loads(printed.splitlines()[-1])
    return Run(
        lo_bytes=found["lo_bytes"] - start_bytes,
        wall_s=found["time_s"] - started_s,
        rounds=found["rounds"],
        accuracy=found["accuracy"],
        cpu_s=_children_cpu_s(),
        memory_bytes=found["memory_bytes"],
    )


def _quiet() -> dict[str, str]:
    return {**os.environ, **ONE_THREAD, "FLWR_TELEMETRY_ENABLED": "0"}


def _children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def main() -> None:
    """Makes one run in its own network namespace, and prints a line of JSON."""
    kind, seed = sys.argv[1:]
    enter_own_namespace()
    found = _flower(int(seed)) if kind == "flower" else trio.run(_ours, int(seed))
    print(json.dumps(attrs.asdict(found)))


if __name__ == "__main__":
    main()
