"""Measures how well a fault that was labelled on one machine is recognised on the others.

Run it as scripts/bench/teaching [FOLDER ...] [--quick] [--only NAME] [--tuning].

FOLDER has public data sets (see plants.py), or sets of logs of real machines (see
anomaly_detection/healthy/logs.py), into which the part `planted` plants faults.
Cold rooms need no FOLDER.
An event gets the right word if that is the sure word which is shown longest while the fault lasts.
Each kind of fault has the same weight. No anomaly detector runs; "looks like" counts as no word.
The part `nodes` measures real processes; see nodes.py.
"""

import subprocess
import tempfile
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import cache, partial
from pathlib import Path
from statistics import fmean
from typing import Final

import numpy as np
from attrs import asdict, evolve

from gossipfl.common.arrays import stretches
from gossipfl.data.streaming.curves import Curves
from gossipfl.tasks.teaching.baseline import Baseline, Gauge, Normal, Stretch, select
from gossipfl.tasks.teaching.matching import PROOF
from gossipfl.tasks.teaching.recogniser import Lesson, Recogniser, Showing
from gossipfl.tasks.teaching.signature import Signature, TeachesNothing, make_signature
from gossipfl.tasks.teaching.windows import Floats
from scripts.bench.common.datasets import DIGITS as SCIKIT_LEARN
from scripts.bench.common.environments import environment
from scripts.bench.common.figures import Figures, make_parser, measure_part, progress, small
from scripts.bench.subjects.anomaly_detection.healthy.logs import LogError, find_sets
from scripts.bench.subjects.teaching import nodes, planted, plants
from scripts.bench.subjects.teaching.plants import Plant, Run, Trial

NODES = "nodes"
PLANTED = "planted"
SEEDS: Final = 6  # for planted faults
WEEK_S: Final = 7 * 86_400
TARGETS: Final = {1: 70, 3: 85}
Shown = list[tuple[Run, list[Showing]]]
_READ: Final = dict[object, tuple[Floats, Floats]]()
FOREST: Final = """
import sys, numpy as np
from sklearn.ensemble import RandomForestClassifier
given = np.load(sys.argv[1])
forest = RandomForestClassifier(class_weight="balanced", random_state=0)
np.save(sys.argv[2], forest.fit(given["rows"], given["words"]).predict(given["asked"]))
"""


class _Gauge(Gauge):
    """Reads the rows of each run once, for all trials."""

    def read(self, curves: Curves, *, in_hindsight: bool = False) -> tuple[Floats, Floats]:
        key = self, in_hindsight, curves.times.tobytes(), hash(curves.values.tobytes())
        if key not in _READ:
            _READ[key] = super().read(curves, in_hindsight=in_hindsight)
        return _READ[key]


class _Baseline(Baseline):
    """Computes the normal windows of each length once, for all trials."""

    def __init__(self, history: Curves) -> None:
        super().__init__(history)
        self._known: dict[int, Normal | None] = {}

    def without(self, *stretches: Stretch) -> Baseline:
        """No history has a part of a labelled fault, and simulated runs all begin at time 0."""
        return self

    def normal(self, span_s: int) -> Normal | None:
        if span_s not in self._known:
            made = super().normal(span_s)
            self._known[span_s] = made and evolve(
                made, gauge=_Gauge(**asdict(made.gauge, recurse=False))
            )
        return self._known[span_s]


_baseline: Final = cache(_Baseline)


@cache
def _signature(run: Run) -> Signature | None:
    try:
        made = make_signature(run.curves, _baseline(run.history), *run.marked)
    except TeachesNothing:
        return None
    return Signature.decode(made.encode())


def _recognise(taught: Iterable[Run], tested: Iterable[Run]) -> Shown:
    lessons = [Lesson(each.word, "", made) for each in taught if (made := _signature(each))]
    recogniser = cache(lambda history: Recogniser(_baseline(history), lessons))
    return [
        (run, [each for each in recogniser(run.history).shown(run.curves) if each.is_sure])
        for run in tested
    ]


def _forest(python: Path, trial: Trial, spans_s: Sequence[int]) -> Shown:
    """The forest gets the same labels, and the histories of all machines as normal.

    Its features are gossipfl's departures from each machine's own history, in windows of two
    lengths. Like a sure word, its word needs three successive windows.
    """
    names = max((each.history.names for each in (*trial.taught, *trial.tested)), key=len)
    histories = list(dict.fromkeys(each.history for each in (*trial.taught, *trial.tested)))
    rows = []
    words = list[str]()
    for history in histories:
        _, found = _features(history, history, names, tuple(spans_s))
        rows.append(found[:: 1 + len(found) * len(histories) // 4000])
        words += [""] * len(rows[-1])
    for run in trial.taught:
        ends, found = _features(run.history, run.curves, names, tuple(spans_s))
        rows.append(found[(ends > run.marked[0]) & (ends <= run.marked[1])])
        words += [run.word] * len(rows[-1])
    asked = [_features(each.history, each.curves, names, tuple(spans_s)) for each in trial.tested]
    with tempfile.TemporaryDirectory() as folder:
        given = Path(folder, "given.npz")
        out = Path(folder, "out.npy")
        np.savez(given, rows=np.vstack(rows), words=words, asked=np.vstack([x for _, x in asked]))
        subprocess.run([python, "-c", FOREST, given, out], check=True)
        answers = np.split(np.load(out), np.cumsum([len(ends) for ends, _ in asked]))
    return [
        (
            run,
            [
                Showing(
                    word, True, ends[first], ends[first + PROOF - 1], ends[min(end, len(ends) - 1)]
                )
                for word in sorted(set(said.tolist()) - {""})
                for first, end in stretches(said == word)
                if end - first >= PROOF
            ],
        )
        for run, (ends, _), said in zip(trial.tested, asked, answers, strict=False)
    ]


@cache
def _features(
    history: Curves, curves: Curves, names: tuple[str, ...], spans_s: tuple[int, ...]
) -> tuple[Floats, Floats]:
    baseline = _baseline(history)
    read = []
    places = [baseline.names.index(each) if each in baseline.names else -1 for each in names]
    for span_s in spans_s:
        normal = baseline.normal(min(max(span_s, baseline.spans_s[0]), baseline.spans_s[-1]))
        assert normal is not None
        ends, found = normal.gauge.read(select(curves, baseline.names))
        # The added row and column of zeros stand for a window or a column that is missing.
        padded = np.pad(
            found.reshape(len(found), len(baseline.names), -1), ((0, 1), (0, 1), (0, 0))
        )
        read.append((ends, padded[:, places].reshape(len(padded), -1)))
    times = read[0][0]
    return times, np.hstack([found[ends.searchsorted(times, "right") - 1] for ends, found in read])


def _longest(run: Run, shown: Sequence[Showing]) -> str:
    seconds = planted.seconds_shown(shown, run.fault)
    return max(seconds, key=seconds.__getitem__, default="")


def _right(results: Shown) -> dict[str, float]:
    """For each word, the percentage of its events that get it."""
    found = defaultdict[str, list[bool]](list)
    for run, shown in results:
        if run.word:
            found[run.word].append(_longest(run, shown) == run.word)
    return {word: 100 * fmean(each) for word, each in found.items()}


def _wrong_a_week(results: Shown) -> float | None:
    healthy = [(np.ptp(run.curves.times), len(shown)) for run, shown in results if not run.word]
    return WEEK_S * sum(n for _, n in healthy) / sum(s for s, _ in healthy) if healthy else None


def _other(results: Shown) -> float:
    """The percentage of events that get a wrong word."""
    return 100 * fmean(_longest(run, all) not in ("", run.word) for run, all in results if run.word)


def _describe(results: Shown) -> str:
    events = [(run, shown) for run, shown in results if run.word]
    right = [(run, shown) for run, shown in events if _longest(run, shown) == run.word]
    text = f"{len(events)} events, {_other(events):.0f} % with another word"
    if not right:
        return text
    firsts = [
        min(x.shown_s for x in all if x.word == run.word) - run.fault[0] for run, all in right
    ]
    starts = [
        abs(next(x.since_s for x in all if x.word == run.word) - run.fault[0]) for run, all in right
    ]
    lasts = [max(each.until_s for each in shown) - run.fault[1] for run, shown in right]
    return (
        f"{text}; the right one comes after {np.median(firsts) / 60:.1f} min, ends after "
        f"{np.median(lasts) / 60:.1f} min, {fmean(len(x) for _, x in right):.2f} words an event, "
        f"its start is off by {np.median(starts) / 60:.1f} min"
    )


def measure(figures: Figures, name: str, plant: Plant, forest: Path | None, quick: bool) -> None:
    for labels, target in TARGETS.items():
        trials = list(plant.trials(labels))[: 2 if quick else None]
        results = [each for trial in trials for each in _recognise(trial.taught, trial.tested)]
        right = _right(results)
        wrong = _wrong_a_week(results)
        print(f"{name}, {labels} labels: {_describe(results)}")
        print("   ", ", ".join(f"{word} {share:.0f}" for word, share in right.items()), flush=True)
        figures.add(f"{name}-right-after-{labels}", fmean(right.values()), "%", ">=", target)
        figures.add(f"{name}-wrong-after-{labels}", _other(results), "%", "<=", 10)
        seen = [share for word, share in right.items() if word not in plant.unobservable]
        if plant.unobservable:
            figures.add(f"{name}-observable-right-after-{labels}", fmean(seen), "%", ">=", target)
        if wrong is not None:
            figures.add(f"{name}-wrong-on-healthy-after-{labels}", wrong, "a week", "<=", 0.5)
        if forest is not None:
            rival = [each for trial in trials for each in _forest(forest, trial, plant.spans_s)]
            theirs = fmean(_right(rival).values())
            seen = [
                share for word, share in _right(rival).items() if word not in plant.unobservable
            ]
            also = f" ({fmean(seen):.1f} % of the observable)" if plant.unobservable else ""
            print(
                f"    forest: {theirs:.1f} % right{also}, "
                f"{_other(rival):.0f} % with another word, "
                f"{_wrong_a_week(rival) or 0:.2f} wrong a week"
            )
            behind = theirs - fmean(right.values())
            figures.add(f"{name}-behind-forest-after-{labels}", behind, "points", "<=", 5)
    untaught = [
        bool(_longest(run, shown))
        for trial in list(plant.trials(1))[: 1 if quick else 3]
        for word in dict.fromkeys(each.word for each in trial.taught)
        for run, shown in _recognise(
            [each for each in trial.taught if each.word != word],
            [each for each in trial.tested if each.word == word],
        )
    ]
    figures.add(f"{name}-untaught-with-sure-word", 100 * fmean(untaught), "%", "<=", 10)


def _plants(
    folders: Sequence[Path], *, quick: bool, is_tuning: bool
) -> dict[str, Callable[[], Plant]]:
    """The parts whose data is there.  is_tuning: selects the data for choosing settings."""
    seed = 100 if is_tuning else 1
    machines = small(4 if quick else 8, 2)
    found: dict[str, Callable[[], Plant]] = {"rooms": lambda: plants.cold_rooms(seed, machines)}
    for folder in folders:
        if (skab := folder / "skab").is_dir():
            runs = plants.SKAB_TUNING if is_tuning else plants.SKAB_REPORTED
            found["skab"] = partial(plants.skab, skab, runs)
        if (tep := folder / "tep").is_dir():
            found["tep"] = partial(plants.tennessee_eastman, tep, seed, machines)
            if not is_tuning:
                found["tep-files"] = partial(plants.tennessee_eastman_files, tep)
        if (lbnl := folder / "lbnl").is_dir():
            tuning = {each.lower(): each for each in ("MZVAV-2-1", "SZVAV", "SZCAV")}
            for name, file in (tuning if is_tuning else {"lbnl": "MZVAV-2-2"}).items():
                found[name] = partial(plants.lbnl, lbnl, file)
    return found


def _sets(folders: Sequence[Path]) -> list[Path]:
    found = list[Path]()
    for folder in folders:
        with suppress(LogError):  # it has other data
            found += find_sets(folder).values()
    return found


def main() -> None:
    parser = make_parser(__doc__, "four machines, of which two teach")
    parser.add_argument(
        "folders",
        nargs="*",
        type=Path,
        metavar="FOLDER",
        help="has the folders tep, skab or lbnl, or is or has sets of logs",
    )
    parser.add_argument("--only", help="run only this part")
    parser.add_argument("--tuning", action="store_true", help="the data for choosing settings")
    arguments = parser.parse_args()
    figures = Figures()
    folders = arguments.folders
    quick = arguments.quick
    for folder in folders:
        if not _sets([folder]) and len(_plants([folder], quick=quick, is_tuning=False)) == 1:
            parser.error(f"{folder} has no folder tep, skab or lbnl, and no set of logs")
    parts = _plants(folders, quick=quick, is_tuning=arguments.tuning)
    sets = _sets(folders)
    names = [*parts, *[PLANTED] * bool(sets), NODES]
    if arguments.only and arguments.only not in names:
        parser.error(f"--only takes one of {', '.join(names)}")
    for name in [arguments.only] if arguments.only else names:
        if name == NODES:
            measure_part(name, partial(nodes.measure, figures, quick))
        elif name == PLANTED:
            seeds = [100 * arguments.tuning + each for each in range(1 if quick else SEEDS)]
            measure_part(name, partial(planted.measure, figures, sets, seeds))
        else:
            progress(f"part {name}")
            measure(figures, name, parts[name](), environment("forest", SCIKIT_LEARN), quick)
    figures.finish()
