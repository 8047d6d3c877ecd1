"""What the defaults learn from folders of pictures: alone, from few, without labels, in a mesh.

GOSSIPFL_PICTURES names a folder with the sets that docs/measurements/tasks.md describes.
"""

import os
import tempfile
import warnings
from pathlib import Path
from statistics import fmean
from typing import Any, Final

import numpy as np

import gossipfl
from scripts.bench.common.figures import SMOKE, Figures, Unavailable

# The least accuracy in percent with all pictures, and with FEW of each class.
LEAST: Final = {"steel": (95, 90), "hands": (89, 79)}
FEW = 10
DRAWS = 5
SEEDS = 3
NODES = 8
ROUNDS = 100


def _set(name: str) -> Path:
    folder = Path(os.environ.get("GOSSIPFL_PICTURES", ""), name)
    if SMOKE or not (folder / "test").is_dir():
        raise Unavailable(f"the set {name} in GOSSIPFL_PICTURES, and a run without --smoke")
    return folder


def _tested(train: Path, test: Path, **options: Any) -> Any:
    with warnings.catch_warnings(action="ignore"):
        return gossipfl.train(train, **options).evaluate(test)


def _with_few(folder: Path, draw: int) -> float:
    rng = np.random.default_rng(draw)
    with tempfile.TemporaryDirectory() as few:
        for label in sorted((folder / "train").iterdir()):
            Path(few, label.name).mkdir()
            pictures = sorted(label.resolve().iterdir())
            for place in rng.permutation(len(pictures))[:FEW]:
                Path(few, label.name, pictures[place].name).symlink_to(pictures[place])
        return float(100 * _tested(Path(few), folder / "test").accuracy)


def measure_classes(figures: Figures, quick: bool) -> None:
    for name, (least, least_few) in LEAST.items():
        folder = _set(name)
        draws = 1 if quick else DRAWS
        accuracy = 100 * _tested(folder / "train", folder / "test").accuracy
        figures.add(f"pictures_{name}", accuracy, "%", ">=", least)
        few = fmean(_with_few(folder, draw) for draw in range(draws))
        figures.add(f"pictures_{name}_few", few, "%", ">=", least_few, runs=draws)


def measure_pixels(figures: Figures, quick: bool) -> None:
    for name in LEAST:
        folder = _set(name)
        report = _tested(folder / "train", folder / "test", front_end="none")
        figures.note(f"pictures_{name}_cnn", [100 * report.accuracy], "%")


def measure_anomalies(figures: Figures, quick: bool) -> None:
    folder = _set("tiles")
    report = _tested(folder / "train" / "good", folder / "test", anomalies=True)
    figures.add("pictures_tiles_auc", report.auc, "AUC", ">=", 0.82)
    figures.note("pictures_tiles_false", [100 * report.in_alarm], "%")
    figures.note("pictures_tiles_found", [100 * report.found], "%")


def measure_mesh(figures: Figures, quick: bool) -> None:
    for name in LEAST:
        folder = _set(name)
        seeds = 1 if quick else SEEDS
        pooled = 100 * _tested(folder / "train", folder / "test").accuracy
        runs = [
            gossipfl.simulate(folder, NODES, partition="dirichlet:0.5", rounds=ROUNDS, seed=seed)
            for seed in range(seeds)
        ]
        gap = fmean(100 * run.score for run in runs) - pooled
        figures.add(f"pictures_{name}_mesh", gap, "points", ">=", -4, runs=seeds)
        sent = fmean(run.sent_bytes[-1] for run in runs) / 1000
        figures.add(f"pictures_{name}_mesh_sent", sent, "kB", "<=", 300, runs=seeds)
