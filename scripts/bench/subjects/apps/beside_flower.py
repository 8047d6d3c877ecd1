"""Compares `gossipfl swarm` with Flower's FedAvg: the same apps, rows and first weights.

Bytes and times count until the mean node is within the tolerance of Flower's last score. Flower
is measured until the same score. The cases with secure aggregation have six nodes with skewed
parts, and count all bytes until the last epoch. Needs root, for a network namespace in which to
count bytes.
"""

import math
from collections import defaultdict
from pathlib import Path
from statistics import fmean

from attrs import evolve

from scripts.bench.common.counters import enter_own_namespace
from scripts.bench.common.datasets import mnist_files
from scripts.bench.common.environments import ROOT
from scripts.bench.common.figures import Figures, Unavailable, make_parser, progress
from scripts.bench.common.versions import unpack
from scripts.bench.subjects.apps.runs import PYTHON, Moment, Outcome, Run, make_run

APPS = ("cnn", "batch-norm", "logistic", "autoencoder", "frozen")
# Points of accuracy that may be lost in each setting, and the factor for a loss.
POINTS = {"equal": 2, "skewed": 4, "slow": 2, "secure": 4}
LOSS_FACTOR = 1.1
SLOWNESS = 10
# The other nodes make far more epochs meanwhile.
SLOW_EPOCHS = 5
# They form two groups.
SECURE_NODES = 6


def main() -> None:
    parser = make_parser(__doc__, "one run of the first app with equal parts")
    parser.add_argument("--only", nargs="+", metavar="APP-SETTING", help="such as cnn-skewed")
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2, 3], help="random seeds")
    parser.add_argument("--earlier", metavar="COMMIT", help="also time the swarm of this commit")
    arguments = parser.parse_args()
    cases = [f"{app}-{setting}" for app in APPS for setting in ("equal", "skewed")]
    cases += ["cnn-slow", "cnn-secure", "batch-norm-secure"]
    if not set(arguments.only or ()) <= set(cases):
        parser.error(f"--only takes {', '.join(cases)}")
    if not PYTHON.exists():
        raise Unavailable("scripts/test-adapters --install")
    mnist_files()
    if not enter_own_namespace():
        raise Unavailable("root")
    count = 1 if arguments.quick else None
    earlier = unpack(arguments.earlier) if arguments.earlier else None
    if earlier is not None:
        for tree in (ROOT, earlier):  # compiles kernels and bytecode
            make_run(Run(app="cnn", is_skewed=False, seed=0, epochs=2), by_flower=False, tree=tree)
    figures = Figures()
    for case in (arguments.only or cases)[:count]:
        _measure(figures, case, arguments.seeds[:count], earlier)
    figures.finish()


def _measure(figures: Figures, case: str, seeds: list[int], earlier: Path | None) -> None:
    app, _, setting = case.rpartition("-")
    values = defaultdict(list)
    for seed in seeds:
        if setting == "secure":
            results = _compare_secure(app, seed)
        else:
            results = _compare(app, setting, seed, earlier)
        progress(f"{case}, seed {seed}: " + ", ".join(f"{k} {v:.4g}" for k, v in results.items()))
        for name, value in results.items():
            values[name].append(value)
    means = {name: fmean(runs) for name, runs in values.items()}
    for name in ("flower", "ours"):
        figures.note(f"{case}-{name}", values[name], "")
    runs = len(seeds)
    if app == "autoencoder":
        ratio = means["ours"] / means["flower"]
        figures.add(f"{case}-loss", ratio, "x", "<=", LOSS_FACTOR, runs=runs)
    else:
        gain = means["ours"] - means["flower"]
        figures.add(f"{case}-gain", gain, "points", ">=", -POINTS[setting], runs=runs)
    if app == "logistic":  # the target is for models above 50,000 parameters
        figures.note(f"{case}-bytes", values["bytes"], "x")
    else:
        figures.add(f"{case}-bytes", means["bytes"], "x", "<=", 0.25, runs=runs)
    if setting == "secure":
        return
    figures.note(f"{case}-training-time", values["training-time"], "")
    figures.add(f"{case}-time", means["time"], "x", "<=", 1.2, runs=runs)
    if earlier is not None:
        ratio = means["time"] / means["earlier-time"]
        figures.add(f"{case}-beside-earlier", ratio, "x", "<=", 1, runs=runs)


def _compare_secure(app: str, seed: int) -> dict[str, float]:
    """Both scores, and our bytes as a multiple of whole models, and of Flower's bytes."""
    run = Run(app=app, is_skewed=True, seed=seed, nodes=SECURE_NODES, is_secure=True)
    flower = make_run(run, by_flower=True)
    ours = make_run(run, by_flower=False)
    return {
        "flower": flower.score,
        "ours": ours.score,
        "bytes": ours.bytes / ours.models,
        "of-flowers-bytes": ours.bytes / flower.bytes,
    }


def _compare(app: str, setting: str, seed: int, earlier: Path | None) -> dict[str, float]:
    """Both scores, and our costs as multiples of Flower's."""
    run = Run(app=app, is_skewed=setting == "skewed", seed=seed)
    own_run = run
    if setting == "slow":
        run = evolve(run, slowness=SLOWNESS)
        own_run = evolve(run, epochs=SLOW_EPOCHS)
    flower = make_run(run, by_flower=True)
    ours = make_run(own_run, by_flower=False)

    def first_good(outcome: Outcome) -> Moment:
        never = Moment(score=math.nan, bytes=math.inf, time_s=math.inf, training_s=math.inf)
        if app == "autoencoder":
            good = (x for x in outcome.curve if x.score <= LOSS_FACTOR * flower.score)
        else:
            good = (x for x in outcome.curve if x.score >= flower.score - POINTS[setting])
        return next(good, never)

    theirs = first_good(flower)
    own = first_good(ours)
    results = {
        "flower": flower.score,
        "ours": ours.curve[-1].score if setting == "slow" else ours.score,
        "bytes": own.bytes / theirs.bytes,
        "time": own.time_s / theirs.time_s,
        "training-time": own.training_s / theirs.training_s,
        "flower-s": theirs.time_s,
        "flower-training-s": theirs.training_s,
    }
    if earlier is not None:
        former = first_good(make_run(own_run, by_flower=False, tree=earlier))
        results["earlier-time"] = former.time_s / theirs.time_s
    return results
