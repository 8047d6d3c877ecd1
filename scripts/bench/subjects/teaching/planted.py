"""Measures how well a fault that was labelled on one machine is recognised on the others.

Faults are planted into the logs of real machines. No anomaly detector runs.
The teacher labels the first fault of each kind. As on a node, the history of a tested machine is
its last 31 days. It has the earlier planted faults, unless they got a sure word.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from statistics import fmean
from typing import Final

import numpy as np
from attrs import Factory, define

from gossipfl.data.streaming.curves import Curves
from gossipfl.monitoring.teaching.recognising import HISTORY_S, MARGIN_S
from gossipfl.tasks.teaching.baseline import Baseline, Stretch
from gossipfl.tasks.teaching.recogniser import RECENT_S, Lesson, Recogniser, Showing
from gossipfl.tasks.teaching.signature import Signature, TeachesNothing, make_signature
from scripts.bench.common.figures import SMOKE, Figures, make_parser, progress
from scripts.bench.subjects.anomaly_detection.logs import (
    DAY_S,
    WEEK_S,
    Fault,
    Log,
    LogSet,
    find_sets,
    read_set,
)
from scripts.bench.subjects.anomaly_detection.planting import plant
from scripts.bench.subjects.anomaly_detection.sources import made_up_set, public_set

MACHINES_MIN: Final = 3
SEEDS: Final = 6
PUBLIC: Final = "solar", "heating", "turbines", "servers"
# A node renews its baseline every hour. That would take too long here.
RENEW_S: Final = 2 * DAY_S


@define
class Tally:
    """Faults by their kind, and the sure words on logs without planted faults.

    right, wrong: by the word that is shown longest.  ever_wrong: by any word, however briefly.
    """

    planted: Counter[str] = Factory(Counter)
    right: Counter[str] = Factory(Counter)
    wrong: Counter[str] = Factory(Counter)
    ever_wrong: Counter[str] = Factory(Counter)
    healthy_words: int = 0
    healthy_weeks: float = 0.0

    def add(self, fault: Fault, shown: Sequence[Showing]) -> None:
        seconds = _seconds_shown(shown, (fault.start_s, fault.end_s))
        word = max(seconds, key=seconds.__getitem__, default="")
        self.planted[fault.word] += 1
        self.right[fault.word] += word == fault.word
        self.wrong[fault.word] += word not in ("", fault.word)
        self.ever_wrong[fault.word] += bool(seconds.keys() - {fault.word})

    def percent(self, counts: Counter[str]) -> float:
        return 100 * counts.total() / self.planted.total()

    def percent_of_named(self, counts: Counter[str]) -> float:
        """The share among the faults that get a sure word."""
        return 100 * counts.total() / max(self.right.total() + self.wrong.total(), 1)

    def __str__(self) -> str:
        kinds = ", ".join(
            f"{kind} {self.right[kind]} right and {self.wrong[kind]} wrong of {count}"
            for kind, count in self.planted.items()
        )
        return (
            f"of all {self.planted.total()} faults, {self.percent(self.right):.1f} % right, "
            f"{self.percent(self.wrong):.1f} % wrong, {self.percent(self.ever_wrong):.1f} % ever "
            f"wrong; of those with a word, {self.percent_of_named(self.wrong):.1f} % wrong\n"
            f"    {kinds}\n"
            f"    healthy: {self.healthy_words} sure words in {self.healthy_weeks:.0f} weeks"
        )


def _seconds_shown(shown: Sequence[Showing], stretch: Stretch) -> Counter[str]:
    """For each word that is shown within the stretch, for how long."""
    seconds = Counter[str]()
    for each in shown:
        overlap_s = min(each.until_s, stretch[1]) - max(each.shown_s, stretch[0])
        seconds[each.word] += max(0, int(overlap_s))
    return +seconds


def _curves(log: Log) -> Curves:
    return Curves(names=log.columns, times=log.times_s, values=log.values.astype(np.float32))


def _lessons(logs: Sequence[Log]) -> Iterator[Lesson]:
    for log in logs:
        for fault in log.faults[:1]:
            curves = _curves(log).between(fault.end_s - HISTORY_S, fault.end_s + MARGIN_S)
            marked = fault.start_s, fault.end_s
            with suppress(TeachesNothing):
                made = make_signature(curves, Baseline(curves, [marked]), *marked)
                yield Lesson(fault.word, "", Signature.decode(made.encode()))


def _sure(baseline: Baseline, lessons: Sequence[Lesson], curves: Curves) -> list[Showing]:
    return [each for each in Recogniser(baseline, lessons).shown(curves) if each.is_sure]


def _test_faults(tally: Tally, log: Log, lessons: Sequence[Lesson]) -> None:
    curves = _curves(log)
    named = list[Stretch]()
    for fault in log.faults:
        shown = list[Showing]()
        for since_s in np.arange(fault.start_s, fault.end_s, RENEW_S):
            until_s = min(since_s + RENEW_S, fault.end_s)
            baseline = (
                Baseline(curves.between(until_s - HISTORY_S, until_s)).without(*named).settled()
            )
            found = _sure(baseline, lessons, curves.between(until_s - RECENT_S, until_s))
            # Until the next renewal, a node would extend a word that lasts.
            named += [(x.since_s, x.until_s + RENEW_S * (x.until_s > until_s)) for x in found]
            shown += [
                Showing(x.word, True, x.since_s, max(x.shown_s, since_s), min(x.until_s, until_s))
                for x in found
            ]
        named = [(since_s, min(until_s, fault.end_s + MARGIN_S)) for since_s, until_s in named]
        tally.add(fault, shown)


def _test_healthy(tally: Tally, log: Log, lessons: Sequence[Lesson]) -> None:
    """Words during the faults that the source marks are not counted."""
    curves = _curves(log)
    last_s = log.times_s[-1]
    for since_s in np.arange(log.times_s[log.first_judged], last_s, WEEK_S):
        middle_s = since_s + WEEK_S / 2
        baseline = Baseline(curves.between(middle_s - HISTORY_S, middle_s)).settled()
        tally.healthy_words += sum(
            each.shown_s > since_s
            and not any(x.start_s < each.until_s and each.since_s < x.end_s for x in log.faults)
            for each in _sure(baseline, lessons, curves.between(since_s - DAY_S, since_s + WEEK_S))
        )
        tally.healthy_weeks += min(1, (last_s - since_s) / WEEK_S)


def measure_set(source: LogSet, seeds: Sequence[int]) -> Tally:
    """Each random seed chooses other columns and times, and the next machine as the teacher."""
    tally = Tally()
    for seed in seeds:
        progress(f"{source.name}, random seed {seed}")
        kinds = [each.logs.logs for each in plant(source, seed)]
        teacher = seed % len(source.logs)
        lessons = list(_lessons([logs[teacher] for logs in kinds]))
        for number, healthy in enumerate(source.logs):
            if number != teacher:
                _test_healthy(tally, healthy, lessons)
                for logs in kinds:
                    _test_faults(tally, logs[number], lessons)
    return tally


def measure(figures: Figures, sets: Sequence[LogSet], seeds: Sequence[int]) -> None:
    """The figures are means of the sets. Those with too few machines are left out."""
    tallies = []
    for source in sets:
        if len(source.logs) >= MACHINES_MIN and (tally := measure_set(source, seeds)).planted:
            print(f"{source.name}: {tally}", flush=True)
            tallies.append(tally)
    if not tallies:
        progress(f"left out: no set has {MACHINES_MIN} machines into which faults can be planted")
        return
    add = partial(figures.add, runs=len(seeds))
    add("planted-right", fmean(x.percent(x.right) for x in tallies), "%", ">=", 60)
    add("planted-wrong", fmean(x.percent(x.wrong) for x in tallies), "%", "<=", 5)
    wrong = fmean(x.percent_of_named(x.wrong) for x in tallies)
    add("planted-wrong-of-those-with-a-word", wrong, "%", "<=", 5)
    healthy = fmean(x.healthy_words / x.healthy_weeks for x in tallies)
    add("planted-wrong-on-healthy", healthy, "a week", "<=", 0.5)


def main() -> None:
    parser = make_parser(__doc__, "one public set, and one random seed")
    add = parser.add_argument
    add("folder", nargs="?", type=Path, metavar="FOLDER", help="logs, in place of downloads")
    add("--tuning", action="store_true", help="the random seeds for choosing settings")
    asked = parser.parse_args()
    if asked.folder:
        sets = [*map(read_set, find_sets(asked.folder).values())]
    elif SMOKE:
        sets = [made_up_set(MACHINES_MIN)]
    else:
        sets = [*map(public_set, PUBLIC[:1] if asked.quick else PUBLIC)]
    first = 100 if asked.tuning else 0
    figures = Figures()
    measure(figures, sets, range(first, first + (1 if asked.quick else SEEDS)))
    figures.finish()
