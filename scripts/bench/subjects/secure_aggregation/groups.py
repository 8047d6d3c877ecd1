"""What secure aggregation costs, beside an ordinary cluster with the same rows and settings.

Images are divided by Dirichlet 0.5, tables as in scripts/bench/tables. Bytes are those of the mean
device, with frames and input statistics. A curve is the mean of some random seeds.
"""

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from functools import cache
from itertools import product
from pathlib import Path
from typing import Any, Final

import numpy as np
from attrs import evolve, frozen
from numpy.typing import NDArray

from gossipfl.api.simulate import prepare
from gossipfl.lab.simulation.experiment import Experiment, Result, run
from gossipfl.lab.simulation.population import Population, Rows
from scripts.bench.common.datasets import digits_files, mnist_files, table_file
from scripts.bench.common.environments import ONE_THREAD
from scripts.bench.common.figures import SMOKE, Figures, progress, small
from scripts.bench.subjects.tables.splits import read_tasks
from scripts.bench.subjects.traffic.fallback.digits import RIVAL, flower_python

IMAGES: Final = {"digits": digits_files, "mnist": mnist_files}
# Name -> number of devices.
TASKS: Final = {"digits": 16, "mnist": 8, "satellite": 8, "grid_stability": 8, "computer_load": 8}
ROUNDS: Final = small(150, 6)
TARGET: Final = small(95.0, 10.0)
Floats = NDArray[np.float64]


@frozen(eq=False)
class Curve:
    """Of the mean device. Scores are accuracies or R squared, in percent."""

    seconds: Floats
    kilobytes: Floats
    scores: Floats

    @property
    def final(self) -> float:
        return float(self.scores[-1])

    def until(self, score: float) -> tuple[float, float]:
        """Seconds and kilobytes to this score, between two evaluations; infinite without it."""
        reached = np.flatnonzero(self.scores >= score)
        if not reached.size:
            return np.inf, np.inf
        pair = slice(max(reached[0] - 1, 0), reached[0] + 1)
        seconds, kilobytes = (
            np.interp(score, self.scores[pair], x[pair]) for x in (self.seconds, self.kilobytes)
        )
        return float(seconds) or 1e-9, float(kilobytes) or 1e-9  # they are divisors


@cache
def task(name: str, nodes: int = 0, **options: Any) -> tuple[Experiment, Rows]:
    """With the defaults of `gossipfl simulate`."""
    with tempfile.TemporaryDirectory() as folder:
        if name in IMAGES:
            (train, test) = IMAGES[name]()
            usual = {"partition": "dirichlet:0.5"}
        else:
            table = next(read_tasks(table_file(name), Path(folder), 1))
            train = table.train
            test = table.test
            usual = {"target": "target", "predict": table.kind}
            usual |= {"group": "device", "partition": "by-group"}
        experiment, rows, _ = prepare(train, nodes or TASKS[name], test=test, **usual | options)
    # Validation rows decide nothing here.
    return experiment, evolve(rows, validation=rows.test.take(np.arange(10)))


def simulate(
    found: tuple[Experiment, Rows], seeds: int, has_groups: bool, **changes: Any
) -> list[Result]:
    experiment, rows = found
    manifest = evolve(experiment.manifest, secure_aggregation=has_groups)
    changes = {"rounds": small(experiment.rounds, ROUNDS), "manifest": manifest} | changes
    return [run(evolve(experiment, seed=seed, **changes), rows) for seed in range(seeds)]


def mean_curve(results: Sequence[Result]) -> Curve:
    points = [
        [(p.time_s, p.sent_bytes / 1000, 100 * p.average.test.mean) for p in each.curve]
        for each in results
    ]
    return Curve(*np.mean(points, axis=0).T)


def compare(title: str, plain: Curve, grouped: Curve) -> tuple[float, float, float]:
    """Prints both. Returns the difference of the scores, and the ratios of time and bytes until
    one point below the final score of the ordinary cluster.
    """
    (plain_s, plain_kb), (own_s, own_kb) = (x.until(plain.final - 1) for x in (plain, grouped))
    print(
        f"{title}: score {plain.final:.1f} / {grouped.final:.1f} %; to within a point "
        f"{plain_kb:.1f} / {own_kb:.1f} kB, {plain_s:.0f} / {own_s:.0f} s",
        flush=True,
    )
    return grouped.final - plain.final, own_s / plain_s, own_kb / plain_kb


def _names(quick: bool) -> list[str]:
    return ["digits", "satellite"] if quick else list(TASKS)


def _pairs(figures: Figures, part: str, quick: bool, **changes: Any) -> tuple[Floats, Floats]:
    """For each task, the difference of the scores and the ratio of the bytes."""
    found = []
    seeds = 1 if quick else 5
    for name in _names(quick):
        runs = (simulate(task(name), seeds, each, **changes) for each in (False, True))
        plain, grouped = map(mean_curve, runs)
        found.append(compare(f"{name}, ordinary / groups", plain, grouped))
        for kind, curve in ("ordinary", plain), ("groups", grouped):
            seconds, kilobytes = curve.until(plain.final - 1)
            figures.note(f"{part}-{name}-{kind}-score", [curve.final], "%", runs=seeds)
            figures.note(f"{part}-{name}-{kind}-sent", [kilobytes], "kB", runs=seeds)
            figures.note(f"{part}-{name}-{kind}-time", [seconds], "s", runs=seeds)
    points, _, ratios = np.transpose(found)
    return points, ratios


def mesh(figures: Figures, quick: bool) -> None:
    points, ratios = _pairs(figures, "mesh", quick)
    figures.add("score-of-worst-task", points.min(), "points", ">=", -0.5)
    figures.add("bytes-of-mean-task", ratios.mean(), "x", "<=", 2.0)
    figures.add("bytes-of-worst-task", ratios.max(), "x", "<=", 2.5)


def flower(figures: Figures, quick: bool) -> None:
    """Eight devices with the same digits and layers. Flower has the settings of
    scripts/bench/traffic fallback, and three shares of each key.
    """
    python = flower_python()
    seeds = 1 if quick else 3
    experiment, rows = found = task("digits", 8)
    ours = [
        mean_curve([x]).until(TARGET)[1] for x in simulate(found, seeds, True, evaluate_every=2)
    ]
    print(f"digits to {TARGET:g} %, groups: {np.mean(ours):.1f} kB", flush=True)
    if python is None or SMOKE:
        return
    theirs = []
    for seed in range(seeds):
        with tempfile.TemporaryDirectory() as folder:
            parts = Population(experiment.manifest, rows, experiment.partition, 8, seed).parts
            files = [str(Path(folder, f"{node}.npz")) for node in range(8)]
            for file, part in zip(files, parts, strict=True):
                np.savez(file, X=part.features, y=part.targets.ravel())
            command = [python, RIVAL, "secure", digits_files()[1], str(TARGET / 100), *files]
            theirs.append(json.loads(_output(command)))
    kilobytes, rounds = (np.mean([each[key] for each in theirs]) for key in ("kB", "rounds"))
    print(f"digits to {TARGET:g} %, Flower's SecAgg+: {kilobytes:.1f} kB, {rounds:.1f} rounds")
    figures.add("bytes-to-95-over-flower", np.mean(ours) / kilobytes, "x", "<=", 0.1)


def processes(figures: Figures, quick: bool) -> None:
    """Eight processes on loopback. Their bytes include handshakes, probes and membership."""
    (train, test) = digits_files()
    nodes = small(8, 3)
    curves = []
    with tempfile.TemporaryDirectory() as folder:
        edges = Path(folder, "edges.json")  # four links a node, and no mDNS
        pairs = product(range(nodes), small((1, 2), (1,)))
        edges.write_text(json.dumps([[at, (at + step) % nodes] for at, step in pairs]))
        command = [sys.executable, "-m", "gossipfl", "swarm", str(nodes), "--json", "-"]
        command += ["--data", train, "--test", test, "--partition", "dirichlet:0.5"]
        command += ["--rounds", str(small(2 * ROUNDS, ROUNDS)), "--interval-s", "0.1"]
        cases = ["--topology", f"edges:{edges}"], ["--secure-aggregation"]
        for flags in small(cases, cases[1:]):
            progress(f"{nodes} processes with {flags[0]}")
            points = json.loads(_output([*command, *flags]))["curve"]
            found = [(p["time_s"], p["sent_bytes"] / nodes / 1000, 100 * p["mean"]) for p in points]
            curves.append(Curve(*np.transpose(found)))
    *_, ratio = compare("digits, processes, ordinary / groups", curves[0], curves[-1])
    figures.add("processes-score", curves[-1].final, "%", ">=", TARGET)
    figures.add("processes-bytes", ratio, "x", "<=", 2.5)


def _output(command: Sequence[str | Path]) -> str:
    variables = {**os.environ, **ONE_THREAD, "FLWR_TELEMETRY_ENABLED": "0"}
    variables |= {"FLWR_DISABLE_UPDATE_CHECK": "1", "FLWR_LOG_LEVEL": "ERROR"}
    done = subprocess.run(command, env=variables, capture_output=True, text=True, check=False)
    if done.returncode:
        raise SystemExit(done.stderr)
    return done.stdout
