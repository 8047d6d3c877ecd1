"""Hegedűs, Danner and Jelasity 2019 and 2021: gossip and federated learning after equal bytes.

Published: with a random data split, gossip learning has the lower error after equal bytes.
    Otherwise the two are comparable. Token accounts and partitioned models reduce its bytes. The
    papers have only curves, so the figures here are ratios. One is the ratio of the areas under the
    error by bytes sent per node, up to 10 kB, which is 43 models of 232 bytes. The other is the
    ratio of the bytes until the error is FedAvg's last one plus a point.

As published: Spambase, 100 nodes, a random 20-regular graph, logistic regression with rate 1 and
    weight decay 0.001, 4 parts, token accounts with C = 20 and A = 10.

Replaced:
- "sorted" gives each node rows of one class.
- A round is one step on 32 of a node's 33 rows.
- The split into training and test rows is ours. Features are standardised over all training rows
before they are distributed.
- Bytes are those of whole encrypted frames with their headers, where the papers count models.
- FedAvg uses all nodes in every round, without compression. Its bytes are the sum of both
directions.

gossipfl sends a quarter of the parameters in a message. It is scored by the running means that
nodes predict with, all others by their current models.
"""

import math
from collections.abc import Iterable, Sequence

import attrs
import numpy as np

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.schema import Schema
from gossipfl.lab.simulation.experiment import Experiment, run
from gossipfl.lab.simulation.population import Rows
from gossipfl.learning.settings import TrainingSettings
from gossipfl.tasks.reading import infer_schema, read
from scripts.bench.common.datasets import spambase_files
from scripts.bench.common.figures import SMOKE, Figures, progress, small

NODES = small(100, 24)
BUDGET_BYTES = 10_000
POINT = 0.01
LOOKS = 24
TRAINING = TrainingSettings(learning_rate=1.0, weight_decay=0.001, batch_size=32, local_steps=1)
FEDAVG = "fedavg"
PUSH = "hegedus"
OURS = "gossip"
TOKENS = "hegedus-tokens"
TOKENS_PARTS = "hegedus-tokens-parts:4"
PUBLISHED = (PUSH, TOKENS, TOKENS_PARTS)
# Enough rounds to use the budget.
ROUNDS = {FEDAVG: 24, PUSH: 48, TOKENS: 56, TOKENS_PARTS: 140, OURS: 140}
ROUNDS = small(ROUNDS, dict.fromkeys(ROUNDS, 3))
# Partition, and the largest ratio of gossip's area to FedAvg's.
CASES = {"iid": ("iid", 1.0), "sorted": ("shards:1", 1.05)}

# Largest bytes to the target with token accounts or parts, relative to pushes of whole models.
CHEAPER = 0.5

Curve = tuple[np.ndarray, np.ndarray]  # bytes sent by a node, mean error


def measure(seeds: Sequence[int], quick: bool, figures: Figures) -> None:
    rows = _rows()
    for name, (partition, most) in CASES.items():
        if quick and name == "sorted":
            continue
        curves = {each: [_run(rows, each, partition, seed) for seed in seeds] for each in ROUNDS}
        areas = {each: _mean(map(_area, found)) for each, found in curves.items()}
        sent = {
            each: _mean(map(_reached, found, curves[FEDAVG], strict=False))
            for each, found in curves.items()
        }
        print(f"hegedus {name}: mean error up to {BUDGET_BYTES / 1000:.0f} kB, kB to the target")
        for each in ROUNDS:
            print(f"  {each:24} {areas[each]:.4f} {sent[each] / 1000:7.2f}", flush=True)
        theirs = min(areas[each] for each in PUBLISHED)
        figures.add(f"hegedus_{name}_area", theirs / areas[FEDAVG], "x", "<=", most)
        figures.add(f"hegedus_{name}_area_ours", areas[OURS] / areas[FEDAVG], "x", "<=", most)
        if name == "iid":
            cheapest = min(sent[TOKENS], sent[TOKENS_PARTS])
            figures.add("hegedus_iid_bytes", cheapest / sent[PUSH], "x", "<=", CHEAPER)


def _rows() -> Rows:
    files = spambase_files()
    schema = infer_schema(files[0])
    train, test = (read(file, schema=schema) for file in files)
    mean = train.features.mean(0)
    deviation = np.maximum(train.features.std(0), 1e-6)
    train, test = (
        attrs.evolve(part, features=((part.features - mean) / deviation).astype("f4"))
        for part in (train, test)
    )
    # Validation rows are required, but nothing is chosen by them.
    return Rows(train=train, validation=test.take(np.arange(100)), test=test)


def _run(rows: Rows, algorithm: str, partition: str, seed: int) -> Curve:
    progress(f"hegedus, {algorithm}, {partition}, seed {seed}")
    schema = Schema(columns=rows.train.features.shape[1], target="y", classes=("no", "yes"))
    manifest = Manifest(
        cluster="bench",
        schema=schema,
        standardise="none",
        layers=(),
        loss="binary",
        keep_ratio=0.25,
        training=TRAINING,
        seed=seed,
    )
    experiment = Experiment(
        manifest=manifest,
        nodes=NODES,
        algorithm=algorithm,
        partition=partition,
        topology="random:20",
        rounds=ROUNDS[algorithm],
        evaluate_every=max(1, ROUNDS[algorithm] // LOOKS),
        seed=seed,
    )
    curve = run(experiment, rows).curve
    looks = [point.average if algorithm == OURS else point.current for point in curve]
    sent = np.array([point.sent_bytes for point in curve])
    assert SMOKE or sent[-1] >= BUDGET_BYTES, f"{algorithm} needs more rounds to use the budget"
    return sent, np.array([1 - look.test.mean for look in looks])


def _area(curve: Curve) -> float:
    """Mean error over the bytes up to the budget."""
    at = np.linspace(0, BUDGET_BYTES, 1001)
    return float(np.trapezoid(np.interp(at, *curve), at) / BUDGET_BYTES)


def _reached(curve: Curve, central: Curve) -> float:
    """Bytes until the error is FedAvg's at the end of the budget plus a point, or infinity."""
    target = float(np.interp(BUDGET_BYTES, *central)) + POINT
    sent, error = curve
    found = np.flatnonzero(error <= target)
    return float(sent[found[0]]) if found.size else math.inf


def _mean(values: Iterable[float]) -> float:
    return float(np.mean(list(values)))
