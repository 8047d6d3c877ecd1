"""Measures false events and found faults of anomaly detection on the logs of real machines.

  healthy   `gossipfl replay` with each set as a cluster, on the logs as they are
  planted   the same, with planted faults: an offset, wear, and a frozen reading
  files     `train` on the first days of each machine, and `predict` on all rows
  unseen    like healthy, on six more servers and five river stations, not used for tuning
  restless  like healthy, on six servers with many brief peaks
  cluster   the machines of a cluster, beside the same machines alone

Without FOLDER, the public sets are downloaded once. A set of your own is a folder with:

  MACHINE.csv.gz   the column `time` (ISO 8601), then numbers; the same columns for all machines
  set.json         {"learn_days": 14}: these first days are history, and the others are judged
  faults.csv       machine,word,start,end; only if faults are known

"Healthy" means only that no fault is marked, so some false events may be real.
"""

import argparse
import math
import multiprocessing
import os
import statistics
import sys
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ProcessPoolExecutor
from functools import cache, partial
from pathlib import Path
from typing import Final

from attrs import evolve

from scripts.bench.common.environments import ONE_THREAD
from scripts.bench.common.figures import SMOKE, Figures, make_parser, measure_part, progress, small
from scripts.bench.subjects.anomaly_detection import cluster
from scripts.bench.subjects.anomaly_detection.logs import (
    DAY_S,
    Log,
    LogError,
    LogSet,
    find_sets,
    read_set,
)
from scripts.bench.subjects.anomaly_detection.planting import plant
from scripts.bench.subjects.anomaly_detection.replay import (
    by_cluster,
    by_files,
)
from scripts.bench.subjects.anomaly_detection.runs import Events, Run, Runner
from scripts.bench.subjects.anomaly_detection.scoring import Counts, score, total
from scripts.bench.subjects.anomaly_detection.sources import (
    SOURCES,
    made_up_set,
    public_set,
)

# The detectors' settings were first chosen on the first half. Later fixes used both.
HALVES: Final = {
    "half for settings": ("boiler", "chiller", "heating", "servers", "solar"),
    "other half": ("office", "temperature", "turbines", "water", "wells"),
}
SEEN: Final = tuple(name for half in HALVES.values() for name in half)
# The public sets of each part. Sets with other names take part in all but `unseen` and `restless`.
PUBLIC: Final = {
    "healthy": SEEN,
    "unseen": ("unseen", "river"),
    "restless": ("restless",),
    "planted": ("chiller", "heating", "servers", "solar", "turbines"),
    "files": SEEN,
    "cluster": ("heating", "solar", "turbines"),
}
QUICK_SET: Final = "solar"
QUICK_MACHINES: Final = small(3, 2)
QUICK_JUDGED_S: Final = 12 * DAY_S  # long enough for planted wear

FALSE_A_WEEK = 1.1
FALSE_A_WEEK_WORST = 4
ALARM_PERCENT = 2
# Faults to be found, of those in all public sets. Other sets get the same share as their target.
TO_FIND: Final = {"marked": (80, 206), "offset": (40, 76), "wear": (50, 70), "frozen": (66, 76)}
WEAR_BEYOND_CHANCE: Final = 10 / 70


def measure_healthy(figures: Figures, runner: Runner, sets: Sequence[LogSet], quick: bool) -> None:
    print_sets("Replayed", results := _count(runner, "healthy", by_cluster, sets))
    _add_figures(figures, "", results)


def measure_further(figures: Figures, runner: Runner, sets: Sequence[LogSet], quick: bool) -> None:
    print_sets("Further machines", results := _count(runner, "further", by_cluster, sets))
    for name, machines in results.items():
        counts = total(machines)
        figures.add(f"{name}-false-events", counts.false_a_week, "a-week", "<=", FALSE_A_WEEK_WORST)
        figures.note(f"{name}-healthy-time-in-alarm", [counts.alarm_percent], "%")
        figures.note(f"{name}-marked-faults-found", [counts.found], f"of-{counts.faults}")


def measure_files(figures: Figures, runner: Runner, sets: Sequence[LogSet], quick: bool) -> None:
    print_sets("train and predict", results := _count(runner, "files", by_files, sets))
    _add_figures(figures, "files-", results)


def measure_planted(figures: Figures, runner: Runner, sets: Sequence[LogSet], quick: bool) -> None:
    """False events do not count here, because the marked faults are no longer listed."""
    planted = {f"planted-{x.logs.name}": x for each in sets for x in plant(each)}
    found = runner.run({name: _run(by_cluster, each.logs) for name, each in planted.items()})
    print("\nPlanted faults")
    print(f"{'set':20}{'faults':>8}{'found':>7}{'by chance':>11}{'column named':>14}  column")
    kinds: dict[str, list[tuple[Counts, Counts]]] = {}
    for name in sorted(found):
        each = planted[name]
        naming = [[x for x in own if each.column in x.columns.split(", ")] for own in found[name]]
        pair = total(_scores(each.logs, found[name])), total(_scores(each.logs, naming))
        kinds.setdefault(each.kind, []).append(pair)
        _print_planted(each.logs.name, *pair, each.column)
    for kind, pairs in kinds.items():
        counts, named = map(total, zip(*pairs, strict=True))
        _print_planted(f"all {kind}", counts, named, "")
        _add_found(figures, f"planted-{kind}-found", counts, TO_FIND[kind])
        if kind == "wear":  # it lasts a week, so that a false event often falls into it
            beyond = counts.found - counts.chance
            least = WEAR_BEYOND_CHANCE * counts.faults
            figures.add("planted-wear-beyond-chance", beyond, f"of-{counts.faults}", ">=", least)


PARTS: Final = {
    "healthy": measure_healthy,
    "unseen": measure_further,
    "restless": measure_further,
    "planted": measure_planted,
    "files": measure_files,
    "cluster": cluster.measure,
}


def print_sets(title: str, results: Mapping[str, Sequence[Counts]]) -> None:
    """results: the counts of each machine, by the name of its set."""
    print(f"\n{title}")
    print(
        f"{'set':18}{'machines':>9}{'healthy weeks':>15}{'false a week':>14}{'worst':>7}"
        f"{'% in alarm':>12}{'faults':>8}{'found':>7}{'by chance':>11}"
    )
    for name, machines in results.items():
        _print_mean(name, len(machines), [total(machines)], machines)
    halves = {name: own for name, own in HALVES.items() if set(own) & set(results)}
    groups = {**(halves if len(halves) > 1 else {}), "all sets": tuple(results)}
    if len(results) > 1:
        print("Rates are means of sets, and `worst` is a set and not a machine:")
        for name, names in groups.items():
            sets = [results[each] for each in names if each in results]
            sums = list(map(total, sets))
            _print_mean(name, sum(map(len, sets)), sums, sums)


def _print_mean(name: str, machines: int, sets: Sequence[Counts], parts: Sequence[Counts]) -> None:
    whole = total(sets)
    (false, alarm) = _mean_rates(sets)
    print(
        f"{name:18}{machines:9}{whole.weeks:15.1f}{false:14.2f}"
        f"{max(each.false_a_week for each in parts):7.1f}{alarm:12.1f}"
        f"{whole.faults:8}{whole.found:7}{whole.chance:11.1f}",
        flush=True,
    )


def _print_planted(name: str, counts: Counts, named: Counts, column: str) -> None:
    numbers = f"{counts.faults:8}{counts.found:7}{counts.chance:11.1f}{named.found:14}"
    print(f"{name:20}{numbers}  {column}".rstrip(), flush=True)


def _mean_rates(sets: Sequence[Counts]) -> tuple[float, float]:
    """False events a week and percent in alarm. Each set has the same weight."""
    false = statistics.fmean(each.false_a_week for each in sets)
    return false, statistics.fmean(each.alarm_percent for each in sets)


def _add_figures(figures: Figures, prefix: str, results: Mapping[str, Sequence[Counts]]) -> None:
    if not (sets := [total(machines) for machines in results.values()]):
        return
    (false, alarm) = _mean_rates(sets)
    worst = max(each.false_a_week for each in sets)
    figures.add(f"{prefix}false-events", false, "a-week", "<=", FALSE_A_WEEK)
    figures.add(f"{prefix}false-events-worst-set", worst, "a-week", "<=", FALSE_A_WEEK_WORST)
    figures.add(f"{prefix}healthy-time-in-alarm", alarm, "%", "<=", ALARM_PERCENT)
    _add_found(figures, f"{prefix}marked-faults-found", total(sets), TO_FIND["marked"])


def _add_found(figures: Figures, name: str, counts: Counts, to_find: tuple[int, int]) -> None:
    if counts.faults:
        target = math.ceil(counts.faults * to_find[0] / to_find[1])
        figures.add(name, counts.found, f"of-{counts.faults}", ">=", target)
        figures.note(f"{name}-by-chance", [counts.chance], f"of-{counts.faults}")


def _run(replay: Callable[[Sequence[Log]], Events], logs: LogSet) -> Run:
    return Run(replay, logs.logs, [log.name for log in logs.logs])


def _scores(logs: LogSet, events: Events) -> list[Counts]:
    return [score(log, own) for log, own in zip(logs.logs, events, strict=True)]


def _count(
    runner: Runner, part: str, replay: Callable[[Sequence[Log]], Events], sets: Sequence[LogSet]
) -> dict[str, list[Counts]]:
    # The largest sets start first, so that no worker is left with one at the end.
    by_size = sorted(sets, key=lambda each: -sum(log.values.size for log in each.logs))
    found = runner.run({f"{part}-{each.name}": _run(replay, each) for each in by_size})
    return {x.name: _scores(x, found[run]) for x in sets if (run := f"{part}-{x.name}") in found}


def choose_sets(given: argparse.Namespace) -> dict[str, list[LogSet]]:
    """The sets of each part that has any. Raises LogError."""
    own = find_sets(given.folder) if given.folder else {}
    known = list(own or small(SOURCES, ["made-up"]))
    if unknown := sorted(set(given.sets) - set(known)):
        raise LogError(f"there is no set {unknown[0]}; choose from {', '.join(known)}")
    names = given.sets or ([QUICK_SET] if given.quick and QUICK_SET in known else known)

    @cache
    def load(name: str) -> LogSet:
        logs = read_set(own[name]) if own else made_up_set() if SMOKE else public_set(name)
        for log in logs.logs:
            if not 0 < log.first_judged < len(log) - 1:
                days = f"{logs.learn_days:g} days to learn from"
                raise LogError(f"{name}/{log.name} needs rows in its {days}, and after them")
            if log.columns != logs.logs[0].columns:
                raise LogError(f"{name}/{log.name} has other columns than {logs.logs[0].name}")
        return _shortened(logs) if given.quick else logs

    found = {}
    for part in dict.fromkeys(given.only or PARTS):
        is_open = part not in ("unseen", "restless")
        sets = [
            load(x)
            for x in dict.fromkeys(names)
            if x in PUBLIC[part] or (is_open and x not in SOURCES)
        ]
        if sets := [each for each in sets if part != "cluster" or len(each.logs) > 1]:
            found[part] = sets
        else:
            progress(f"left out: no set suits the part {part}")
    if not found:
        raise LogError("there is nothing to measure")
    return found


def _shortened(logs: LogSet) -> LogSet:
    few = logs.logs[:QUICK_MACHINES]
    short = (x.part(0, x.row_at(x.times_s[x.first_judged] + QUICK_JUDGED_S)) for x in few)
    return evolve(logs, logs=tuple(short))


def _read_options() -> argparse.Namespace:
    parser = make_parser(__doc__, f"three machines and 12 judged days; by default of {QUICK_SET}")
    add = parser.add_argument
    add("folder", nargs="?", type=Path, metavar="FOLDER", help="a set, or a folder of sets")
    add("--only", action="append", choices=PARTS, help="run only this part; can be repeated")
    add(
        "--set",
        action="append",
        default=[],
        dest="sets",
        metavar="NAME",
        help="use only this set; can be repeated",
    )
    add("--jobs", type=int, default=4, help="processes that replay logs at the same time")
    add("--events", type=Path, metavar="FOLDER", help="keep the events of each run there, as JSON")
    given = parser.parse_args()
    if given.jobs < 1:
        parser.error("--jobs must be at least 1")
    return given


def main() -> None:
    given = _read_options()
    figures = Figures()
    try:
        parts = choose_sets(given)
        if given.events:
            given.events.mkdir(parents=True, exist_ok=True)
    except (LogError, OSError) as error:
        print(f"anomaly-detection: {error}", file=sys.stderr)
        sys.exit(2)
    os.environ.update(ONE_THREAD, TZ="UTC")  # for the workers: the files have times without a zone
    with ProcessPoolExecutor(given.jobs, multiprocessing.get_context("spawn")) as workers:
        runner = Runner(workers, given.events)
        try:
            for part, sets in parts.items():
                measure_part(part, partial(PARTS[part], figures, runner, sets, given.quick))
        finally:
            workers.shutdown(cancel_futures=True)  # after Ctrl-C, no further run starts
    if runner.failed:  # figures without the hardest set would look better than they are
        print(
            f"anomaly-detection: no figures, because {', '.join(runner.failed)} failed",
            file=sys.stderr,
        )
        sys.exit(2)
    figures.finish()
