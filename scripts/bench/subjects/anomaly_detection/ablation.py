"""What each detector gains. A model is trained once, and scores the same rows with some muted."""

import tempfile
import warnings
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Final

import attrs
import numpy as np

import gossipfl
from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float64Array, stretches
from gossipfl.data.preprocessing.inputs import Inputs
from gossipfl.tasks.anomaly_detection.detectors.events import compare_events
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.scoring import profile_of, score_inputs
from scripts.bench.common.figures import Figures, progress
from scripts.bench.subjects.anomaly_detection.fleets import EVENT, NORMAL, Fleet, Learnt
from scripts.bench.subjects.anomaly_detection.muting import PARTS, absent_parts, muted
from scripts.bench.subjects.anomaly_detection.published import Machine, Recording
from scripts.bench.subjects.anomaly_detection.quality import Scored, score_device

ALL: Final = "all"
CORE: Final = ("frozen", "limits", "relations")
# An event is late if its first alarm comes at least this number of rows after that of ALL.
LATE_ROWS: Final = 10
# Machines and moving averages need this number of rows to recover from an event.
RECOVERY_ROWS: Final = 60
LEGEND: Final = f"""core: {", ".join(CORE)}
late: events that are found at least {LATE_ROWS} rows later than with all detectors
delay: mean number of rows until the first alarm, in the events that are found
false: false events; the {RECOVERY_ROWS} rows after a known event do not count
faulty, normal: share of these rows in alarm"""


@attrs.frozen(eq=False)
class Subject:
    """One trained machine.  score: scores its later rows with any profile."""

    profile: NormalProfile
    score: Callable[[NormalProfile], Iterable[Scored]]


@attrs.frozen(eq=False)
class Outcome:
    """delays: in rows for each event, or NaN if it is missed. See LEGEND for the others."""

    delays: Float64Array
    false: int
    faulty: float
    normal: float

    @property
    def found(self) -> int:
        return int(np.isfinite(self.delays).sum())

    def late(self, complete: Outcome) -> int:
        return int((self.delays - complete.delays >= LATE_ROWS).sum())


def _variants() -> dict[str, frozenset[str]]:
    """The muted parts of each variant."""
    variants = {ALL: frozenset[str]()}
    for name, parts in PARTS.items():
        variants[f"without-{name}"] = frozenset(parts)
        variants |= {f"without-{part}": frozenset([part]) for part in parts}
    optional = [name for name in PARTS if name not in CORE]
    additions = [(), *((name,) for name in optional), ("states", "averages")]
    for added in additions:
        left_out = (PARTS[name] for name in optional if name not in added)
        variants["-".join(["core", *added])] = frozenset[str]().union(*left_out)
    return variants


VARIANTS: Final = _variants()
RECORDED: Final = (ALL, "core", "core-states-averages", *(f"without-{name}" for name in PARTS))


def fleet_subjects(
    fleet: Fleet, learnt: Learnt, profiles: Sequence[NormalProfile]
) -> Iterator[Subject]:
    for device, model, profile in zip(fleet.devices, learnt.models, profiles, strict=True):
        yield Subject(profile, partial(score_device, device, model))


def file_subjects(machines: Iterable[Machine], clock: Sequence[str] = ()) -> Iterator[Subject]:
    """Each machine learns alone, with the defaults of `gossipfl.train`."""
    for machine in machines:
        with tempfile.TemporaryDirectory() as folder, warnings.catch_warnings(action="ignore"):
            normal = machine.normal.write(Path(folder, "normal.csv"))
            answers = gossipfl.train(normal, anomalies=True, clock=clock)._answers
            tested = [
                (answers.read(recording.write(Path(folder, "later.csv"))), recording, first)
                for recording, first in machine.tested
            ]
        yield Subject(profile_of(answers.model), partial(_score_files, answers.model, tested))


def _score_files(
    model: TrainedModel, tested: Sequence[tuple[Inputs, Recording, int]], profile: NormalProfile
) -> Iterator[Scored]:
    model = attrs.evolve(model, state=profile)
    for inputs, recording, first in tested:
        batch = score_inputs(model, inputs)
        scores = np.zeros(len(recording.rows))
        scores[batch.rows] = batch.scores.score
        labels = np.where(recording.events, EVENT, NORMAL)
        yield Scored(scores[first:], labels[first:])


def outcome_of(scored: Iterable[Scored]) -> Outcome:
    delays = []
    false = 0
    faulty_alarms = []
    normal_alarms = []
    for rows in scored:
        alarms = rows.scores >= 1
        is_faulty = rows.labels == EVENT
        is_normal = rows.labels == NORMAL
        for start, end in stretches(is_faulty):
            own = alarms[start:end]
            delays.append(own.argmax() if own.any() else np.nan)
            is_normal[end : end + RECOVERY_ROWS] = False
        false += compare_events(alarms & is_normal, is_faulty).false
        faulty_alarms.append(alarms[is_faulty])
        normal_alarms.append(alarms[is_normal])
    return Outcome(
        delays=np.array(delays, np.float64),
        false=false,
        faulty=float(np.concatenate(faulty_alarms).mean()),
        normal=float(np.concatenate(normal_alarms).mean()),
    )


def measure_ablation(
    figures: Figures, group: str, cases: Iterable[tuple[str, Iterable[Subject]]]
) -> None:
    """Prints a table for each case, and one for the whole group. Only that one is recorded."""
    print(LEGEND)
    together: dict[str, list[Scored]] = {variant: [] for variant in VARIANTS}
    for name, subjects in cases:
        progress(f"ablation of {name}")
        scored = _score_variants(subjects)
        _print_table(name, {variant: outcome_of(rows) for variant, rows in scored.items()})
        for variant, rows in scored.items():
            together[variant] += rows
    outcomes = {variant: outcome_of(rows) for variant, rows in together.items()}
    _print_table(f"{group}, together", outcomes)
    for variant in RECORDED:
        outcome = outcomes[variant]
        prefix = f"ablation-{group}-{variant}"
        figures.note(f"{prefix}-found", [outcome.found], f"of-{len(outcome.delays)}")
        figures.note(f"{prefix}-late", [outcome.late(outcomes[ALL])], "events")
        figures.note(f"{prefix}-false", [outcome.false], "events")


def _score_variants(subjects: Iterable[Subject]) -> dict[str, list[Scored]]:
    scored: dict[str, list[Scored]] = {variant: [] for variant in VARIANTS}
    for subject in subjects:
        absent = absent_parts(subject.profile)
        distinct = {parts - absent for parts in VARIANTS.values()}
        by_parts = {parts: list(subject.score(muted(subject.profile, parts))) for parts in distinct}
        for variant, parts in VARIANTS.items():
            scored[variant] += by_parts[parts - absent]
    return scored


def _print_table(name: str, outcomes: dict[str, Outcome]) -> None:
    complete = outcomes[ALL]
    title = f"{name}: {len(complete.delays)} events"
    print(f"\n{title:34} found  late  delay false  faulty  normal")
    for variant, outcome in outcomes.items():
        delay = np.nanmean(outcome.delays) if outcome.found else np.nan
        print(
            f"{variant:34} {outcome.found:5} {outcome.late(complete):5} {delay:6.1f} "
            f"{outcome.false:5} {outcome.faulty:7.1%} {outcome.normal:7.2%}",
            flush=True,
        )
