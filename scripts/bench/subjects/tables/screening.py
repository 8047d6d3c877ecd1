"""The control of screening: `gossipfl train` on healthy logs, with and without each check.

Run it as scripts/bench/tables screening [FOLDER...]. Each .csv or .csv.gz file below a FOLDER is
the log of one device, or of those in its column `device`. Its target is the column `target`, unless
a set.json beside it has {"target": NAME}. The test rows have `test` in a column `part`, or are the
last quarter. They are never screened. Without a FOLDER, one log with failed readings is simulated.

Models are trained only where a check changes a row. Elsewhere they are the same.
"""

import json
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from statistics import geometric_mean
from typing import Final
from unittest.mock import patch

import numpy as np
from attrs import evolve, frozen

from gossipfl.common.options import read_options
from gossipfl.data.dataset import Dataset
from gossipfl.data.quality.checks.jumps import Jumps
from gossipfl.data.quality.checks.nonsense import Labels
from gossipfl.data.quality.checks.strays import Strays
from gossipfl.data.quality.checks.stuck import Stuck, StuckInputs
from gossipfl.data.quality.finding import Check, Finding
from gossipfl.errors import DataError
from gossipfl.offline_training.run import read_for_training, train_baseline
from gossipfl.offline_training.spec import TrainSpec
from gossipfl.tasks.holdout import LAST_QUARTER
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.sound_rows import screen_file
from scripts.bench.common.figures import Figures, make_parser, progress
from scripts.bench.subjects.fleets.cases import LEAST, MARGIN
from scripts.bench.subjects.tables.splits import read_table, write_table

# The other checks change no row.
CHECKS: Final = {
    "jumps": Jumps,
    "held_targets": Stuck,
    "stuck_inputs": StuckInputs,
    "broken_labels": Labels,
    "single_values": Strays,
}
FEW_ROWS: Final = (300, 100, 50)
SEEDS: Final = 3
NO_INPUTS: Final = ("device", "part", "time")


@frozen
class Log:
    name: str
    target: str
    train: Path
    test: Path

    def spec(self, seed: int = 0) -> TrainSpec:
        return read_options(TrainSpec, {"target": self.target, "seed": seed})


def write_logs(path: Path, out: Path) -> Iterator[Log]:
    """Each device of a file, with all rows and with the newest few. All use the same two files."""
    about = path.with_name("set.json")
    options = json.loads(about.read_text()) if about.exists() else {}
    if options.keys() & {"ahead", "window"}:  # forecasts and signals are not screened
        return
    header, lines = read_table(path)
    cells = np.array(lines)
    is_used = ~np.isin(header, NO_INPUTS)
    names = [name for name in header if name not in NO_INPUTS]
    devices = cells[:, header.index("device")] if "device" in header else np.full(len(cells), "")
    for device in np.unique(devices):
        rows = cells[devices == device]
        is_test = np.arange(len(rows)) >= LAST_QUARTER.begin * len(rows)
        if "part" in header:
            is_test = rows[:, header.index("part")] == "test"
        earlier = rows[~is_test][:, is_used].tolist()
        name = f"{path.parent.name}/{path.name.partition('.')[0]} {device}".strip()
        log = Log(name, options.get("target", "target"), out / "train.csv", out / "test.csv")
        write_table(log.test, names, rows[is_test][:, is_used].tolist())
        for count in (len(earlier), *(few for few in FEW_ROWS if few < len(earlier))):
            write_table(log.train, names, earlier[-count:])
            yield evolve(log, name=f"{name}, {count} rows")


def without(check: type[Check]) -> AbstractContextManager[object]:
    """The check finds nothing. It still looks, because others use its regression."""
    look = check.look

    def find_nothing(self: Check, rows: Dataset, new: int | None) -> Sequence[Finding]:
        list(look(self, rows, new))
        return ()

    return patch.object(check, "look", find_nothing)


def count_changes(log: Log) -> dict[str, int]:
    """The number of rows that each check changes, if any. Raises DataError."""
    manifest, given = log.spec().begin(log.train)
    rows, _, _ = read_for_training(log.train, task_of(manifest.schema), given)

    def find_changed() -> np.ndarray:
        screened = screen_file(rows, manifest.schema, is_supervised=True)
        return np.array([screened.skipped, screened.limited])

    changed = find_changed()
    counts = {}
    for name, check in CHECKS.items() if changed.any() else ():
        with without(check):
            counts[name] = int((find_changed() != changed).any(0).sum())
    return {name: count for name, count in counts.items() if count}


def measure_error(log: Log, seed: int) -> float:
    """The root mean squared error on the test rows, or their share of wrong classes."""
    spec = log.spec(seed)
    manifest, given = spec.begin(log.train)
    course = evolve(spec.plan(manifest), is_shown=False)
    model = train_baseline(manifest, log.train, course, given).model
    test = task_of(manifest.schema).builder.estimating(model.row_scale).read(log.test, given)
    outputs = model.outputs(test.features)
    if test.classification:
        return max(LEAST, float(np.mean(outputs.argmax(1) != test.targets)))
    return float(np.sqrt(np.square(outputs - test.targets).mean()))


def measure_log(log: Log, seeds: int) -> dict[str, float]:
    """The error with each check that changes a row, divided by that without it."""
    counts = count_changes(log)
    screened = [measure_error(log, seed) for seed in range(seeds) if counts]
    ratios = {}
    for name, count in counts.items():
        with without(CHECKS[name]):
            of_seeds = [error / measure_error(log, seed) for seed, error in enumerate(screened)]
        ratios[name] = geometric_mean(of_seeds)
        listed = " ".join(f"{ratio:.3f}" for ratio in of_seeds)
        print(f"{log.name}: {name} changes {count}: {ratios[name]:.3f} ({listed})", flush=True)
    return ratios


def report(results: Sequence[dict[str, float]], seeds: int) -> None:
    figures = Figures()
    figures.note("logs", [len(results)], "logs")
    for name in CHECKS:
        ratios = [of_log[name] for of_log in results if name in of_log]
        figures.note(f"{name}_changed", [len(ratios)], "logs")
        if ratios:
            figures.note(f"{name}_ratio", [geometric_mean(ratios)], "x", runs=seeds)
            figures.add(f"{name}_worst_ratio", max(ratios), "x", "<=", 1 + MARGIN, runs=seeds)
    figures.finish()


def write_simulated(path: Path) -> Path:
    rng = np.random.default_rng(0)
    flow = rng.uniform(2, 10, 120)
    power = rng.normal(20 + flow, 0.1)
    power[[20, 60]] = 0
    write_table(path, ["flow", "target"], np.c_[flow, power].round(3).tolist())
    return path


def main() -> None:
    parser = make_parser(__doc__, f"one random seed instead of {SEEDS}")
    parser.add_argument("folders", type=Path, nargs="*", metavar="FOLDER", help="healthy logs")
    arguments = parser.parse_args()
    seeds = 1 if arguments.quick else SEEDS
    paths = [path for folder in arguments.folders for path in sorted(folder.rglob("*.csv*"))]
    if arguments.folders and not paths:
        parser.error("these folders have no .csv file")
    results = []
    with tempfile.TemporaryDirectory() as folder:
        for path in paths or [write_simulated(Path(folder, "pump.csv"))]:
            for log in write_logs(path, Path(folder)):
                try:
                    results.append(measure_log(log, seeds))
                except DataError as error:  # such as few rows with a single class
                    progress(f"left out: {log.name}: {error}")
    report(results, seeds)
