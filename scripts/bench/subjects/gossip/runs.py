"""Runs of the simulator and their tasks, made in parallel, and their stored records."""

import hashlib
import json
import os
import time
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ProcessPoolExecutor, as_completed
from functools import cache
from multiprocessing import get_context
from pathlib import Path
from typing import Any

import attrs
import cattrs
import numpy as np
from attrs import field, frozen

from gossipfl.cluster.manifest import Manifest
from gossipfl.lab.simulation.experiment import Experiment
from gossipfl.lab.simulation.experiment import run as simulate
from gossipfl.lab.simulation.measurement import Point
from gossipfl.lab.simulation.population import Rows, split_rows
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.settings import TrainingSettings
from gossipfl.tasks.reading import infer_schema, read
from scripts.bench.common.datasets import digits_files, mnist_files
from scripts.bench.common.environments import CACHE, ONE_THREAD, ROOT
from scripts.bench.common.figures import progress, small

KEPT = CACHE / "gossip"
VALIDATION = 0.15
ISLANDERS = 16
# Parts of the package that cannot affect a simulation.
APART = {"adapters", "api", "cli", "fleet", "node", "operator", "config.py"}
APART |= {"exports", "offline_training"}
APART |= {"gossip", "microcontrollers", "monitoring", "runtime", "sources"}


@frozen(kw_only=True)
class Run:
    """A scheme on a task with one random seed.

    settings, training, world: changed settings of the manifest, of its training, and of the
        experiment.
    every: rounds between two evaluations.
    """

    task: str
    algorithm: str
    partition: str
    nodes: int
    rounds: int
    seed: int
    every: int = 5
    settings: dict[str, Any] = field(factory=dict)
    training: dict[str, Any] = field(factory=dict)
    world: dict[str, Any] = field(factory=dict)

    @property
    def key(self) -> str:
        """A hash of this run and of the source code that affects it."""
        text = f"{self!r}{fingerprint()}"
        return hashlib.blake2b(text.encode(), digest_size=12).hexdigest()

    @property
    def path(self) -> Path:
        """The file of its record, which may not exist yet."""
        return KEPT / f"{self.key}.json"

    @property
    def node_rounds(self) -> int:
        """The amount of work."""
        return self.nodes * self.rounds

    def experiment(self) -> Experiment:
        manifest = make_task(self.task).manifest
        training = attrs.evolve(manifest.training, **self.training)
        return Experiment(
            manifest=attrs.evolve(manifest, seed=self.seed, training=training, **self.settings),
            nodes=self.nodes,
            algorithm=self.algorithm,
            partition=self.partition,
            rounds=self.rounds,
            evaluate_every=self.every,
            seed=self.seed,
            **self.world,
        )


@frozen(kw_only=True)
class Record:
    """The stored results of a run.

    curve: evaluations during the run.
    scores: final accuracy of each evaluated node on test rows.
    sent_bytes: mean over the nodes.
    frames: sum over the nodes.
    parameters: number of parameters that nodes exchange.
    """

    curve: tuple[Point, ...]
    scores: tuple[float, ...]
    sent_bytes: float
    frames: int
    parameters: int
    diverged: int
    wall_s: float


def perform(run: Run) -> None:
    """Simulates a run and stores its record atomically."""
    started_s = time.monotonic()
    experiment = run.experiment()
    result = simulate(experiment, make_task(run.task).rows)
    record = Record(
        curve=tuple(result.curve),
        scores=tuple(result.scores),
        sent_bytes=sum(result.sent_bytes) / run.nodes,
        frames=result.frames,
        parameters=experiment.manifest.parameters,
        diverged=result.diverged,
        wall_s=time.monotonic() - started_s,
    )
    partial = run.path.with_suffix(".part")
    partial.write_text(json.dumps(cattrs.unstructure(record)))
    partial.replace(run.path)


def load_record(run: Run) -> Record:
    """Loads the record of a finished run."""
    return cattrs.structure(json.loads(run.path.read_text()), Record)


@cache
def fingerprint() -> str:
    """A hash of all source code that affects a simulation."""
    digest = hashlib.blake2b()
    ours = sorted((ROOT / "gossipfl").rglob("*.py"))
    here = Path(__file__)
    for path in [*ours, here.parents[2] / "common" / "datasets.py", here]:
        parts = path.relative_to(ROOT).parts
        if parts[0] != "gossipfl" or parts[1] not in APART:
            digest.update(repr((parts, path.read_bytes())).encode())
    return digest.hexdigest()


@frozen
class Task:
    """Training, validation and test rows, and the manifest that all schemes start from."""

    rows: Rows
    manifest: Manifest


@cache
def make_task(name: str) -> Task:
    """Loads a task, and downloads its data on first use."""
    return TASKS[name]()


def _digits() -> Task:
    """MLP 64-64-10, 4,810 parameters."""
    return _load(digits_files(), hidden=64, local_steps=5, learning_rate=0.2)


def _mnist() -> Task:
    """MLP 784-60-10, 47,710 parameters, 191 kB. FedAvg is best with this learning rate."""
    return _load(mnist_files(), hidden=small(60, 8), local_steps=small(10, 1), learning_rate=0.3)


def _islands() -> Task:
    """Digits in two groups: the first eight nodes have classes 0 to 4, the others 5 to 9."""
    task = _digits()
    targets = task.rows.train.targets
    half = ISLANDERS // 2
    drawn = np.random.default_rng(0).integers(half, size=len(targets))
    groups = drawn + half * (targets >= 5)
    return attrs.evolve(task, rows=attrs.evolve(task.rows, groups=groups))


TASKS: dict[str, Callable[[], Task]] = {"digits": _digits, "mnist": _mnist, "islands": _islands}


def _load(files: tuple[Path, Path], hidden: int, local_steps: int, learning_rate: float) -> Task:
    train, test = files
    schema = infer_schema(train)
    data, held = (read(path, schema=schema) for path in (train, test))
    training = TrainingSettings(learning_rate=learning_rate, batch_size=16, local_steps=local_steps)
    manifest = Manifest(
        cluster="bench",
        schema=schema,
        standardise="none",
        layers=perceptron((hidden,)),
        training=training,
    )
    return Task(split_rows(data, held, None, VALIDATION, seed=0), manifest)


def complete(runs: Iterable[Run], workers: int | None = None) -> None:
    """Makes the runs that have no record yet, the longest first. `workers` None means all cores."""
    KEPT.mkdir(parents=True, exist_ok=True)
    wanted = {run.key: run for run in runs}
    missing = [run for run in wanted.values() if not run.path.exists()]
    progress(f"{len(wanted)} runs, {len(wanted) - len(missing)} of them on disk")
    for task in {run.task for run in missing}:
        make_task(task)  # downloaded once, before several processes need it
    if missing:
        _perform_all(sorted(missing, key=lambda run: run.node_rounds, reverse=True), workers)


def _perform_all(runs: Sequence[Run], workers: int | None) -> None:
    """Makes the runs in a pool, whose processes load data and compiled code only once."""
    started_s = time.monotonic()
    total = sum(run.node_rounds for run in runs)
    done = 0
    workers = min(workers or small(os.cpu_count(), 1) or 1, len(runs))
    os.environ |= ONE_THREAD  # for the new processes
    with ProcessPoolExecutor(workers, mp_context=get_context("spawn")) as pool:
        futures = {pool.submit(_perform, run): run for run in runs}
        for number, future in enumerate(as_completed(futures), 1):
            future.result()
            run = futures[future]
            done += run.node_rounds
            gone_s = time.monotonic() - started_s
            left_s = gone_s * (total - done) / done
            progress(
                f"{number}/{len(runs)} {run.task} {run.partition} {run.nodes} nodes, "
                f"{run.algorithm} seed {run.seed}; {done / gone_s:.0f} node-rounds/s, "
                f"{left_s / 60:.1f} min left"
            )


def _perform(run: Run) -> None:
    """Makes a run, unless another benchmark has stored its record in the meantime."""
    if not run.path.exists():
        perform(run)
