"""What a cluster gains a new machine in its first two weeks, beside the same machine alone.

Each machine in turn joins with an hour of rows, when the others have their days to learn from.
Their logs end there, so they know none of its weather, and excuse none of its events.

Its rows are replayed as they are, for the false events, and with planted faults: an offset and a
frozen reading in each week, on random days and in random columns.
"""

import math
import random
from collections.abc import Callable, Mapping, Sequence
from typing import Final

import numpy as np
from attrs import evolve, frozen

from gossipfl.tasks.anomaly_detection.online import phase
from scripts.bench.common.figures import Figures
from scripts.bench.subjects.anomaly_detection.logs import DAY_S, HOUR_S, WEEK_S, Log, LogSet
from scripts.bench.subjects.anomaly_detection.planting import (
    LENGTHS_S,
    usual_range,
    with_fault,
)
from scripts.bench.subjects.anomaly_detection.replay import by_cluster, by_lone_nodes
from scripts.bench.subjects.anomaly_detection.runs import Events, Run, Runner
from scripts.bench.subjects.anomaly_detection.scoring import Counts, Event, score, total

WEEKS: Final = 2
KINDS: Final = ("offset", "frozen")
# Sets on which no setting for new machines was chosen.
KEPT_BACK: Final = ("turbines",)
WAYS: Final = ("cluster", "alone")


@frozen
class Week:
    """The counts of one new machine in one week, as it is and with planted faults."""

    set_name: str
    number: int
    way: str
    healthy: Counts
    planted: Counts


def measure(figures: Figures, runner: Runner, sets: Sequence[LogSet], quick: bool) -> None:
    """With `quick`, only the first machine of a set is new."""
    runs = {}
    machines = {}
    judged = {}
    for logs in sets:
        for log in logs.logs[: 1 if quick else None]:
            *others, new = joining(logs.logs, log)
            name = f"cluster-{logs.name}-{log.name}"
            machines[name] = logs.name
            faulty = with_faults(new, log, random.Random(name))
            for rows, own in (("healthy", new), ("planted", faulty)):
                judged |= {f"{name}-{rows}-{way}": own for way in WAYS}
                runs[f"{name}-{rows}-cluster"] = _run(by_cluster, [*others, own])
                runs[f"{name}-{rows}-alone"] = _run(by_lone_nodes, [after_learning(own)])
    events = runner.run(runs)
    if len(events) < len(runs):
        return
    counts = {name: by_week(log, events[name][-1]) for name, log in judged.items()}
    weeks = [
        Week(set_name, number, way, healthy, counts[f"{name}-planted-{way}"][number])
        for name, set_name in machines.items()
        for way in WAYS
        for number, healthy in enumerate(counts[f"{name}-healthy-{way}"])
    ]
    groups = {logs.name: [week for week in weeks if week.set_name == logs.name] for logs in sets}
    for number in range(WEEKS):
        groups[f"week {number + 1}"] = [week for week in weeks if week.number == number]
    _print(groups | {"all": weeks})
    _add_figures(figures, weeks)
    _note(figures, "new-machine-second-week", groups["week 2"])
    if kept := [week for week in weeks if week.set_name in KEPT_BACK]:
        _note(figures, "new-machine-kept-back", kept)


def _run(replay: Callable[[Sequence[Log]], Events], logs: Sequence[Log]) -> Run:
    return Run(replay, logs, [log.name for log in logs])


def joining(logs: Sequence[Log], new: Log) -> list[Log]:
    """The other machines, and then the new one. Logs of other dates are moved by whole days."""
    start_s = new.times_s[new.first_judged]
    young = new.part(new.first_judged, new.row_at(start_s + WEEKS * WEEK_S))
    others = []
    for log in (log for log in logs if log is not new):
        days = (start_s + HOUR_S / 2 - log.times_s[log.first_judged]) // DAY_S
        history = log.part(0, log.first_judged + 2)
        others.append(evolve(history, times_s=history.times_s + days * DAY_S, faults=()))
    return [*others, young.learning(HOUR_S / DAY_S)]


def after_learning(log: Log) -> Log:
    """A lone node reports nothing earlier, and an hour of rows would define its columns badly."""
    return log.learning((phase.length_s(log.step_s) + HOUR_S) / DAY_S)


def with_faults(new: Log, whole: Log, rng: random.Random) -> Log:
    """A fault in each half of a week.  whole: the log with the days that give their sizes."""
    columns = [place for place in range(len(new.columns)) if usual_range(whole, place)]
    kinds = [kind for _ in range(WEEKS) for kind in rng.sample(KINDS, len(KINDS))]
    part_s = WEEK_S / len(KINDS)
    planted = evolve(new, faults=())
    for part, kind in enumerate(kinds if columns else ()):
        column = rng.choice(columns)
        length_s = LENGTHS_S[kind]
        start_s = new.times_s[0] + part * part_s + rng.uniform(2 * HOUR_S, part_s - length_s)
        size = float(f"{usual_range(whole, column):.3g}")
        planted = with_fault(planted, kind, column, start_s, size)
    return planted


def by_week(log: Log, events: Sequence[Event]) -> list[Counts]:
    """An event counts in the week in which it begins."""
    counts = []
    for start_s in log.times_s[0] + WEEK_S * np.arange(WEEKS):
        first = log.row_at(start_s)
        end = log.row_at(start_s + WEEK_S)
        own = [event for event in events if start_s <= event.since_s < start_s + WEEK_S]
        counts.append(score(log.part(first, end), own) if end > first + 1 else Counts())
    return counts


def ratio(together: float, alone: float) -> float:
    """None on either side is a tie."""
    if not alone:
        return math.inf if together else 1.0
    return together / alone


def _sums(weeks: Sequence[Week]) -> tuple[list[Counts], list[Counts]]:
    """The healthy and the planted counts of each of the WAYS."""
    healthy = [total(week.healthy for week in weeks if week.way == way) for way in WAYS]
    planted = [total(week.planted for week in weeks if week.way == way) for way in WAYS]
    return healthy, planted


def _print(groups: Mapping[str, Sequence[Week]]) -> None:
    print("\nA new machine in its first two weeks: in the cluster / alone")
    titles = "false events", "% in alarm", "planted", "found", "by chance", "marked", "found"
    print(f"{'':10}", *(f"{title:>12}" for title in titles))
    for name, weeks in groups.items():
        healthy, planted = _sums(weeks)
        cells = (
            [f"{counts.false}" for counts in healthy],
            [f"{counts.alarm_percent:.1f}" for counts in healthy],
            [f"{planted[0].faults}"],
            [f"{counts.found}" for counts in planted],
            [f"{counts.chance:.1f}" for counts in planted],
            [f"{healthy[0].faults}"],
            [f"{counts.found}" for counts in healthy],
        )
        print(f"{name:10}", *(f"{' / '.join(cell):>12}" for cell in cells), flush=True)


def _add_figures(figures: Figures, weeks: Sequence[Week]) -> None:
    healthy, planted = _sums(weeks)
    _note(figures, "new-machine", weeks)
    false = ratio(*(counts.false for counts in healthy))
    found = ratio(*(counts.found for counts in planted))
    figures.add("new-machine-false-events", false, "x-alone", "<=", 1)
    figures.add("new-machine-planted-found", found, "x-alone", ">=", 1)


def _note(figures: Figures, prefix: str, weeks: Sequence[Week]) -> None:
    for way, healthy, planted in zip(WAYS, *_sums(weeks), strict=True):
        figures.note(f"{prefix}-false-{way}", [healthy.false], "events")
        figures.note(f"{prefix}-found-{way}", [planted.found], f"of-{planted.faults}")
        figures.note(f"{prefix}-chance-{way}", [planted.chance], f"of-{planted.faults}")
