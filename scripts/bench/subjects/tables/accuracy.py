"""Compares models of ordinary tables with LightGBM and a random forest: one model, and eight nodes.

Run it as scripts/bench/tables [FOLDER] [--quick]. FOLDER has .csv or .csv.gz files, each with a
column `target` of words (classes) or numbers (values). Without it, two tables are simulated.

A column `device` divides the rows among the nodes. Without it, each node has an eighth of the time
if FOLDER/tables.json has {"NAME": {"in_order_of_time": true}}. Otherwise the nodes get different
shares of the classes, or of low and high values (Dirichlet 0.5).
"""

import hashlib
import json
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any, Final

import numpy as np
from attrs import evolve, frozen
from numpy.typing import NDArray

import gossipfl
from gossipfl.answers.trained import TrainedModel
from gossipfl.api.simulate import prepare
from gossipfl.errors import DataError, GossipFLError
from gossipfl.lab.simulation.experiment import Experiment, run
from gossipfl.lab.simulation.measurement import Candidate
from gossipfl.lab.simulation.population import Rows
from gossipfl.learning.report import judge_outputs
from gossipfl.learning.trainer.offsets import RARE
from scripts.bench.common.environments import CACHE, environment
from scripts.bench.common.figures import SMOKE, Figures, make_parser, progress, small
from scripts.bench.subjects.tables.splits import FEW_ROWS, PARTS, Task, read_tasks, write_simulated

ROUNDS: Final = small(150, 10)
EVERY: Final = 10

Floats = NDArray[np.float32]


@frozen(eq=False)
class Mesh:
    """Scores are accuracies, or R squared but at least 0.

    scores, kilobytes: of the mean node after each EVERY rounds, from 0 on. The scores are those of
        the shared model for the test rows of all nodes.
    own, own_shared: the score if each node predicts its own test rows, with and without offsets.
    others: the score of models with offsets for the test rows of all nodes.
    rare: for each class that is rare on a node, the share of its rows that the node finds, without
        and with offsets.
    """

    scores: NDArray[np.float64]
    kilobytes: NDArray[np.float64]
    own: float
    own_shared: float
    others: float
    rare: list[list[float]]


def prepare_nodes(task: Task, train: Path, **more: Any) -> tuple[Experiment, Rows]:
    """Like real nodes, each keeps a tenth of its rows out of training."""
    options = {"target": "target", "predict": task.kind, "test": task.test, **more}
    options |= {"group": "device", "partition": "by-group", "rounds": ROUNDS}
    options |= {"evaluate_every": EVERY, "own_validation": 0.1, "held_back": 0}
    experiment, rows, _ = prepare(train, task.nodes, **options)
    if len(rows.test) != len(task.tested):
        raise DataError(f"gossipfl leaves out test rows: {'; '.join(rows.test.notes)}")
    return experiment, evolve(rows, validation=rows.test)  # it decides nothing, and this is faster


def simulate(task: Task, train: Path, **more: Any) -> Mesh:
    experiment, rows = prepare_nodes(task, train, **more)
    nodes: list[Any] = []
    curve = run(experiment, rows, finish=nodes.extend).curve
    manifest = experiment.manifest
    test = rows.test

    def predict(node: Candidate, parameters: Floats) -> Floats:
        return TrainedModel(manifest, parameters, node.member.scale).outputs(test.features)

    def score(outputs: Floats) -> float:
        return max(0.0, judge_outputs(manifest.model().loss, outputs, test).score)

    shared = np.array([predict(each, each.replica.average) for each in nodes])
    adapted = np.array([predict(each, each.member.adapt(each.replica.average)) for each in nodes])
    own = task.tested, np.arange(len(test))
    counts = _counts(rows.train.targets, rows.groups) if test.classification else []
    return Mesh(
        scores=np.maximum([point.average.test.mean for point in curve], 0),
        kilobytes=np.array([point.sent_bytes / 1000 for point in curve]),
        own=score(adapted[own]),
        own_shared=score(shared[own]),
        others=float(np.mean([score(each) for each in adapted])),
        rare=[
            [_recall(each[node], test.targets, label) for each in (shared, adapted)]
            for node, known in enumerate(counts)
            for label in np.unique(test.targets)
            if known[label] < RARE * known.sum()
        ],
    )


def _counts(classes: NDArray[Any], groups: NDArray[Any] | None) -> Sequence[NDArray[np.int64]]:
    """The number of rows of each class, for each node."""
    assert groups is not None
    length = classes.max() + 1
    return [np.bincount(classes[groups == each], minlength=length) for each in np.unique(groups)]


def _recall(outputs: Floats, classes: NDArray[Any], label: int) -> float:
    return float((outputs[classes == label].argmax(1) == label).mean())


SCRIPTS: Final = Path(__file__).parent
RIVALS: Final = ("lightgbm==4.7.0", "pandas==3.1.2", "scikit-learn==1.9.1")
QUICK: Final = 3
EARLY: Final = small((10, 20, 50, 100), ())  # rounds

# Scores in percent, and kilobytes, by name. Curves are arrays.
Results = dict[str, Any]


def score_rivals(python: Path | None, task: Task) -> dict[str, float]:
    """The scores of `rivals.py`. They take most of the time and never change, so they are kept."""
    if python is None:
        names = (f"{rival} {rows}" for rival in ("boosting", "forest") for rows in ("alone", "few"))
        return dict.fromkeys(("pooled", *names), np.nan)
    files = SCRIPTS / "rivals.py", task.train, task.few, task.test
    content = b"".join([str(RIVALS).encode(), *(each.read_bytes() for each in files)])
    kept = CACHE / "tables" / f"{hashlib.sha256(content).hexdigest()}.json"
    if not kept.exists():
        kept.parent.mkdir(parents=True, exist_ok=True)
        command = [python, *files, task.kind]
        kept.write_bytes(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
    found: dict[str, float] = json.loads(kept.read_bytes())
    return found


def measure_task(python: Path | None, task: Task) -> Results:
    model = gossipfl.train(task.train, target="target", predict=task.kind, without="device")
    mesh = simulate(task, task.train)
    few = simulate(task, task.few)
    plain = simulate(task, task.train, pieces=0)
    scores = score_rivals(python, task) | {
        "model": max(0.0, model.evaluate(task.test).score),
        "curve": mesh.scores,
        "own": mesh.own,
        "own shared": mesh.own_shared,
        "others": mesh.others,
        "rare": np.mean(mesh.rare, 0) if mesh.rare else np.full(2, np.nan),
        "few": few.own,
        "plain curve": plain.scores,
        "plain own": plain.own_shared,
    }
    sent = {"sent": mesh.kilobytes, "plain sent": plain.kilobytes}
    return {name: 100 * score for name, score in scores.items()} | sent


def measure_table(python: Path | None, parts: int, path: Path) -> Results:
    """The means over the divisions of a table. Test rows are used once, after all training."""
    with tempfile.TemporaryDirectory() as folder:
        tasks = read_tasks(path, Path(folder), parts)
        try:
            found = mean_of([measure_task(python, task) for task in tasks])
        except GossipFLError as error:
            sys.exit(f"{path}: {error}")
    for rows in ("alone", "few"):
        found[f"rival {rows}"] = max(found[f"boosting {rows}"], found[f"forest {rows}"])
    return found


def mean_of(results: Sequence[Results]) -> Results:
    """NaN does not count."""
    masked = {name: np.ma.masked_invalid([each[name] for each in results]) for name in results[0]}
    return {name: np.ma.filled(each.mean(0), np.nan) for name, each in masked.items()}


def print_table(name: str, found: Results) -> None:
    print(
        f"{name}: all rows: LightGBM {found['pooled']:.1f}, one model {found['model']:.1f}, nodes "
        f"{found['curve'][-1]:.1f}; own rows: alone {found['rival alone']:.1f}, nodes "
        f"{found['own']:.1f}; {found['sent'][-1]:.0f} kB a node",
        flush=True,
    )


def print_details(mean: Results) -> None:
    """What has no target: the first rounds, and what pieces and offsets gain and cost."""
    for rounds in (*EARLY, (len(mean["curve"]) - 1) * EVERY):
        ours, plain = (
            f"{mean[f'{kind}curve'][rounds // EVERY] - mean['pooled']:+.1f} with "
            f"{mean[f'{kind}sent'][rounds // EVERY]:.1f} kB"
            for kind in ("", "plain ")
        )
        print(f"after {rounds} rounds, beside LightGBM: {ours}; with --pieces 0: {plain}")
    print(f"own rows with --pieces 0: {mean['plain own'] - mean['rival alone']:+.1f}")
    print(
        f"own offsets: {mean['own'] - mean['own shared']:+.1f} for own rows, "
        f"{mean['others'] - mean['curve'][-1]:+.1f} for the rows of all nodes"
    )
    if np.isfinite(mean["rare"]).all():
        shared, own = mean["rare"]
        print(f"classes that are rare on a node: {own:.0f} % found, {shared:.0f} % without offsets")


def kilobytes_to_plain(mean: Results) -> float:
    """What a node has sent when the mean score is the last one of models without pieces."""
    is_reached = mean["curve"] >= mean["plain curve"][-1]
    return float(mean["sent"][is_reached.argmax()]) if is_reached.any() else np.inf


def step_speed() -> float:
    """The time of PyTorch's training step, divided by that of gossipfl."""
    pythons = {
        "torch": environment("tables-torch", "torch==2.13.0", "numpy"),
        "gossipfl": sys.executable,
    }
    torch_s, ours_s = (
        float(subprocess.check_output([python, SCRIPTS / "rivals.py", name])) if python else np.nan
        for name, python in pythons.items()
    )
    print(f"a training step: {ours_s * 1e6:.0f} µs, with PyTorch {torch_s * 1e6:.0f} µs")
    return torch_s / ours_s


def report(results: Sequence[Results], parts: int, figures: Figures) -> None:
    mean = mean_of(results)
    lost = [each["own"] < each["rival alone"] - 1 for each in results]
    print_details(mean)
    behind = [float(each["pooled"] - each["curve"][-1]) for each in results]
    figures.note("lightgbm-over-mesh-at-most", [max(behind)], "points", runs=parts)
    add = partial(figures.add, runs=parts)
    add("one-model-over-lightgbm", mean["model"] - mean["pooled"], "points", ">=", 0)
    add("mesh-over-lightgbm", mean["curve"][-1] - mean["pooled"], "points", ">=", -1)
    add("own-rows-over-alone", mean["own"] - mean["rival alone"], "points", ">=", 0)
    add("tables-lost-to-alone", sum(lost), "tables", "<=", len(results) * 6 // 25)
    gain = mean["few"] - mean["rival few"]
    add(f"own-rows-over-alone-with-{FEW_ROWS}-rows", gain, "points", ">=", 0)
    add("sent-until-as-good-as-without-pieces", kilobytes_to_plain(mean), "kB", "<=", 10)
    add("sent-by-a-node", mean["sent"][-1], "kB", "<=", 40)


def main() -> None:
    parser = make_parser(
        __doc__, f"only the first {QUICK} tables, each tested once, and without PyTorch"
    )
    parser.add_argument(
        "folder", type=Path, nargs="?", metavar="FOLDER", help="tables with a column `target`"
    )
    parser.add_argument(
        "--once", action="store_true", help="test each table once, and leave out PyTorch"
    )
    parser.add_argument("--workers", type=int, help="number of processes; default: all cores")
    arguments = parser.parse_args()
    is_once = arguments.once or arguments.quick
    figures = Figures()
    results = []
    with tempfile.TemporaryDirectory() as simulated, ProcessPoolExecutor(arguments.workers) as pool:
        if arguments.folder is None:
            write_simulated(Path(simulated))
        paths = sorted((arguments.folder or Path(simulated)).glob("*.csv*"))
        if not paths:
            parser.error(f"{arguments.folder} has no .csv file")
        if arguments.quick:
            paths = paths[:QUICK]
        parts = 1 if is_once else PARTS
        measure = partial(measure_table, environment("tables", *RIVALS), parts)
        progress(f"{len(paths)} tables, of which each can take minutes")
        for path, found in zip(paths, pool.map(measure, paths), strict=True):
            print_table(path.name.partition(".")[0], found)
            results.append(found)
    report(results, parts, figures)
    if SMOKE or not is_once:
        figures.add("step-over-pytorch", step_speed(), "x", ">=", 5)
    figures.finish()
