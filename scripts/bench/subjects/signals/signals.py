"""Measures models of vibration, sound and motion, beside MiniRocket and a random forest.

Run it as scripts/bench/signals [FOLDER ...] [--quick] [--only PART]. A FOLDER has NPZ files with
X_train and X_test [windows, rows, channels], the class numbers y_train and y_test, and optionally
group_train, the node of each window. The included smartwatches are always measured. Without a
folder, two signals are simulated.

Data sets count as kept back, unless settings were chosen with them: these are arrows, digits,
gearbox and muscles, and those in a folder with the name `tuning`. docs/measurements/tasks.md
credits the sets.
"""

import argparse
import hashlib
import json
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import contextmanager
from functools import partial
from itertools import groupby
from pathlib import Path
from statistics import fmean, geometric_mean
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

import gossipfl
from scripts.bench.common.environments import CACHE, environment
from scripts.bench.common.figures import SMOKE, Figures, make_parser, measure_part, progress, small
from scripts.bench.subjects.signals.chip import measure_sound
from scripts.bench.subjects.signals.sets import EIGHT, KEPT, SIMULATED_BEARINGS, DataSet, find_sets

RIVALS: Final = ("aeon==1.6.0", "scikit-learn==1.9.1")
RIVALS_SCRIPT: Final = Path(__file__).with_name("rivals.py")
QUICK: Final = 3  # data sets, and shapes of windows
SHORT: Final[dict[str, Any]] = {"rounds": 2}
OPTIONS: Final = small({}, SHORT)
ONLY_AT_THE_END: Final = 10**6  # rounds between evaluations
# Heading -> name of the figure.
COLUMNS: Final = {
    "MiniRocket": "minirocket",
    "forest": "forest",
    "train": "train",
    "mesh": "mesh",
    "kB a node": "sent",
    "small": "small-form",
    "none": "raw",
}
# Data set -> the classes that count as normal, one at a time. All others are anomalies.
NORMAL: Final = {
    "gearbox": {"healthy": 0},
    "sounds": {"rain": 1, "helicopter": 6, "chainsaw": 7},
    "bearings": {"healthy": 0},
    SIMULATED_BEARINGS: {"healthy": 0},
}
# Enough readings that the time of a call does not count, and turns because speeds change.
READINGS = small(200_000, 5000)
TURNS = 9
QUICK_TURNS = small(3, 1)

Row = dict[str, float]  # by COLUMNS; accuracies are in per cent
Options = argparse.Namespace


def score_rivals(python: Path | None, data: DataSet) -> Row:
    """The accuracies of `rivals.py`. They never change, so they are kept."""
    if python is None:
        return {"MiniRocket": np.nan, "forest": np.nan}
    arrays = *data.train, *data.test
    content = [str(RIVALS).encode(), RIVALS_SCRIPT.read_bytes()]
    content += [each.tobytes() for each in arrays]
    kept = CACHE / "signal-rivals" / f"{hashlib.sha256(b''.join(content)).hexdigest()}.json"
    if not kept.exists():
        kept.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.NamedTemporaryFile(suffix=".npz") as file:
            np.savez(file.name, *arrays)
            kept.write_bytes(subprocess.check_output([python, RIVALS_SCRIPT, file.name]))
    found: Row = json.loads(kept.read_bytes())
    return found


def score_set(python: Path | None, data: DataSet) -> Row:
    """Test windows decide nothing: they are used once for each model, after its training."""

    def score(**options: Any) -> float:
        model = gossipfl.train(data.train, **OPTIONS, **options)
        return 100 * float(model.evaluate(data.test).score)

    mesh = gossipfl.simulate(
        data.train, group=data.groups, test=data.test, evaluate_every=ONLY_AT_THE_END, **OPTIONS
    )
    return score_rivals(python, data) | {
        "train": score(),
        "mesh": 100 * mesh.score,
        "kB a node": mesh.sent_bytes[-1] / 1000,
        "small": score(front_end="small"),
        "none": score(front_end="none"),
    }


def mean_row(rows: Sequence[Row]) -> Row:
    return {name: fmean(row[name] for row in rows) for name in COLUMNS}


def print_row(title: str, row: Row) -> None:
    print(f"{title:26}" + "".join(f"{row[name]:11.1f}" for name in COLUMNS), flush=True)


def measure_accuracy(figures: Figures, options: Options, sets: Sequence[DataSet]) -> None:
    if options.quick:
        smallest = sorted(sets, key=lambda each: each.train[0].size)[:QUICK]
        sets = [each for each in sets if each in smallest]
    score = partial(score_set, rivals(options))
    found = list[tuple[DataSet, Row]]()
    with ProcessPoolExecutor(small(options.workers, 1)) as pool:
        rows = pool.map(score, sets)
        for role, members in groupby(sets, lambda each: each.role):
            print(f"\n{role}\n{'':26}" + "".join(f"{name:>11}" for name in COLUMNS))
            for data in members:
                found.append((data, next(rows)))
                print_row(data.name, found[-1][1])
            print_row("mean", mean_row([row for data, row in found if data.role == role]))
    for data, row in found:
        for column, name in COLUMNS.items():
            unit = "kB" if name == "sent" else "%"
            figures.note(f"{data.name}-{name}", [row[column]], unit)
    eight = {data.name: row for data, row in found if data.name in EIGHT}
    if SMOKE or len(eight) == len(EIGHT):  # the targets are those of their mean
        mean = mean_row([*eight.values()])
        print()
        print_row("mean of the eight sets", mean)
        figures.add("eight-sets-train", mean["train"], "%", ">=", 87)
        figures.add("eight-sets-mesh", mean["mesh"], "%", ">=", 85)
        most = max(row["kB a node"] for row in eight.values())
        figures.add("eight-sets-most-sent-by-a-node", most, "kB", "<=", 150)
        figures.note("eight-sets-sent", [mean["kB a node"]], "kB")
        figures.note("eight-sets-raw", [mean["none"]], "%")
        figures.note("eight-sets-minirocket", [mean["MiniRocket"]], "%")
        figures.note("eight-sets-forest", [mean["forest"]], "%")
        figures.add("eight-sets-small-form", mean["small"], "%", ">=", 82)
    if "watch" in eight:
        figures.add("new-people-mesh", eight["watch"]["mesh"], "%", ">=", 84)
    kept = [row["train"] - row["MiniRocket"] for data, row in found if data.role == KEPT]
    if kept and not options.no_rivals:
        figures.add("kept-back-over-minirocket", fmean(kept), "points", ">=", -2)


def area_under_curve(normal: NDArray[Any], anomalous: NDArray[Any]) -> float:
    """The chance that an anomalous window has a higher score than a normal one. Ties count half."""
    return float((1 + np.sign(anomalous[:, None] - normal).mean()) / 2)


def measure_anomalies(figures: Figures, _: Options, sets: Sequence[DataSet]) -> None:
    cases = [(data, *case) for data in sets for case in NORMAL.get(data.name, {}).items()]
    found = []
    for data, word, number in cases:
        (windows, classes) = data.train
        (test, answers) = data.test
        is_learnt = classes == number
        is_normal = answers == number
        normal = (windows[is_learnt], classes[is_learnt])
        groups = data.groups[is_learnt]
        model = gossipfl.train(normal, group=groups, anomalies=True, **OPTIONS)
        judged = model.judge(test)
        area = area_under_curve(judged.levels[is_normal], judged.levels[~is_normal])
        false, true = (judged.unusual[chosen] for chosen in (is_normal, ~is_normal))
        print(
            f"{data.name}, {word}: AUC {area:.3f}; in alarm: {false.sum()} of {len(false)} normal "
            f"windows, {true.mean():.0%} of the others",
            flush=True,
        )
        found.append((area, 100 * false.mean()))
    if found:
        area, alarms = np.mean(found, 0)
        figures.add("anomalies-area-under-curve", area, "AUC", ">=", 0.88)
        figures.add("normal-windows-in-alarm", alarms, "%", "<=", 2)


def rivals(options: Options) -> Path | None:
    """--smoke leaves them out even if they are installed, because aeon is slow to start."""
    return None if SMOKE or options.no_rivals else environment("signals", *RIVALS)


@contextmanager
def rocket_timer(python: Path | None) -> Iterator[Callable[[Sequence[int]], float]]:
    """A function that gives the CPU seconds of MiniRocket's transform for windows of a shape."""
    pipe = subprocess.PIPE
    if python is None:
        yield lambda _: np.nan
        return
    with subprocess.Popen([python, RIVALS_SCRIPT], stdin=pipe, stdout=pipe, text=True) as process:

        def seconds(shape: Sequence[int]) -> float:
            assert process.stdout is not None
            print(*shape, file=process.stdin, flush=True)
            return float(process.stdout.readline())

        yield seconds


def extractor_timer(shape: tuple[int, int, int]) -> Callable[[], float]:
    """A function that gives the CPU seconds of the default extractor for windows of this shape."""
    count = shape[0]
    rng = np.random.default_rng(0)
    like = rng.standard_normal((40, *shape[1:]), np.float32), np.arange(40) % 2
    schema = gossipfl.train(like, **SHORT).trained.manifest.schema
    windows = rng.standard_normal((count, schema.readings), np.float32)

    def seconds() -> float:
        start_s = time.process_time()
        schema.features_of(windows)
        return time.process_time() - start_s

    return seconds


def measure_speed(figures: Figures, options: Options, _: Sequence[DataSet]) -> None:
    """Both take turns. The shortest time counts, because other programs can only increase it."""
    ratios = []
    quick = options.quick
    with rocket_timer(rivals(options)) as rocket_s:
        for name, (_role, (rows, channels)) in [*EIGHT.items()][: QUICK if quick else None]:
            progress(f"{name}: windows of {rows} x {channels}")
            shape = max(1, READINGS // (rows * channels)), rows, channels
            extractor_s = extractor_timer(shape)
            turns = range(1 + (QUICK_TURNS if quick else TURNS))  # the first may compile
            ours, theirs = shape[0] / np.min([(extractor_s(), rocket_s(shape)) for _ in turns], 0)
            ratios.append(ours / theirs)
            print(
                f"{rows} x {channels}: {ours:,.0f} windows a second, MiniRocket {theirs:,.0f}: "
                f"{ratios[-1]:.1f} x",
                flush=True,
            )
    if options.no_rivals:
        return
    figures.add("windows-a-second-over-minirocket", geometric_mean(ratios), "x", ">=", 5)
    figures.add("windows-a-second-over-minirocket-worst-shape", min(ratios), "x", ">=", 5)


PARTS: Final[dict[str, Callable[[Figures, Options, Sequence[DataSet]], None]]] = {
    "accuracy": measure_accuracy,
    "anomalies": measure_anomalies,
    "speed": measure_speed,
    "chip": lambda figures, *_: measure_sound(figures),
}


def main() -> None:
    parser = make_parser(__doc__, f"only the {QUICK} smallest data sets, and {QUICK} shapes")
    parser.add_argument("folders", type=Path, nargs="*", metavar="FOLDER", help="NPZ files")
    parser.add_argument("--only", choices=PARTS, help="run only this part")
    parser.add_argument("--no-rivals", action="store_true", help="without MiniRocket and forest")
    parser.add_argument("--workers", type=int, help="number of processes; default: all cores")
    arguments = parser.parse_args()
    figures = Figures()
    try:
        sets = find_sets(arguments.folders)
    except ValueError as error:
        parser.error(str(error))
    for name in [arguments.only] if arguments.only else PARTS:
        measure_part(name, partial(PARTS[name], figures, arguments, sets))
    figures.finish()
