"""Measures anomaly detection on devices without labels.

Run it as scripts/bench/anomaly-detection [FOLDER] [--quick].

FOLDER has a .csv file for each fleet, with the columns `device` and, as the last one, the known
events. Without it, three fleets are simulated.
With --published, FOLDER has public recordings instead; see published.py.
With --ablation, it prints what is found on the same data without each detector. The simulated
fleets are then joined by the machines of appliances.py.
"""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import stretches
from gossipfl.data.dataset import split_validation
from gossipfl.tasks.anomaly_detection.columns import wanders
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.fitting import fit_profile, normal_readings
from scripts.bench.common.environments import CACHE
from scripts.bench.common.figures import SMOKE, Figures, make_parser, progress, small
from scripts.bench.subjects.anomaly_detection.ablation import (
    Subject,
    file_subjects,
    fleet_subjects,
    measure_ablation,
)
from scripts.bench.subjects.anomaly_detection.appliances import APPLIANCES
from scripts.bench.subjects.anomaly_detection.fleets import (
    EVENT,
    SIMULATED,
    Fleet,
    Learnt,
    Stretch,
    changes,
    learn,
    normal_examples,
    read_fleets,
)
from scripts.bench.subjects.anomaly_detection.published import (
    PUBLISHED,
    score_machine,
    summarise,
    write_rig,
)
from scripts.bench.subjects.anomaly_detection.quality import (
    count,
    found_at,
    found_by_rivals,
    score_device,
    score_fleet,
)

# The settings were chosen with fleets of another seed, and with every other device of real ones.
SEED: Final = 2
BAD: Final = 0.05
VALIDATION: Final = 0.1
ALONE: Final = 0.25

Devices = Sequence[Sequence[Stretch]]
Cases = Iterator[tuple[str, Iterator[Subject]]]


def with_changes(fleet: Fleet) -> Fleet:
    """The fleet as `gossipfl cluster create --anomalies` sees it, with the first device's file."""
    rows = np.concatenate([stretch.rows[: stretch.normal] for stretch in fleet.devices[0]])
    if 2 * sum(map(wanders, rows.T)) <= rows.shape[1]:
        return fleet
    progress(f"{fleet.name}: changes are judged")
    return attrs.evolve(
        fleet,
        devices=[
            [attrs.evolve(each, rows=changes(each.rows)) for each in device]
            for device in fleet.devices
        ],
    )


def learn_fleet(devices: Devices) -> tuple[Learnt, list[NormalProfile]]:
    """A model and the usual errors of each device."""
    rows = list(map(normal_examples, devices))
    parts = [split_validation(each, VALIDATION, np.random.default_rng(0)) for each in rows]
    learnt = learn([train for train, _ in parts])
    held = [each for _, each in parts]
    schema = learnt.models[0].manifest.schema
    profiles = [
        fit_profile(model, own, kept, readings=normal_readings(schema, own))
        for model, own, kept in zip(learnt.models, rows, held, strict=True)
    ]
    return learnt, profiles


def measure_history(figures: Figures, fleets: Sequence[Fleet]) -> None:
    """Devices with a learning phase of their own."""
    ours = []
    theirs = dict[str, list[float]]()
    parameters = 0
    sent = 0.0
    for fleet in fleets:
        learnt, profiles = learn_fleet(fleet.devices)
        scored = score_fleet(fleet.devices, learnt, profiles)
        found = count(scored)
        ours.append(found_at(scored))
        for kind, result in found_by_rivals(fleet).items():
            theirs.setdefault(kind, []).append(result)
        rivals = ", ".join(f"{kind} {results[-1]:.2f}" for kind, results in theirs.items())
        progress(
            f"{fleet.name}: {ours[-1]:.2f} of the events at 1 % of normal rows ({rivals}); at the "
            f"own threshold {found.found} of {found.events}, and {found.false} false alarms"
        )
        name = fleet.name.replace(" ", "-")
        figures.add(f"{name}-normal-rows-in-alarm", 100 * found.share, "%", "<=", 2)
        parameters = max(parameters, learnt.models[0].parameters.size)
        sent = max(sent, learnt.sent)
    best = max((float(np.mean(results)) for results in theirs.values()), default=0.0)
    figures.add("events-found", float(np.mean(ours)), "share", ">=", round(best, 3))
    figures.add("parameters", parameters, "numbers", "<=", 5000)
    figures.add("sent-until-useful", sent / 1000, "kB", "<=", 50)


def measure_new(figures: Figures, fleet: Fleet) -> None:
    """Each device in turn is new, and uses the model of the others."""
    scored = []
    alone = []
    for place, device in enumerate(fleet.devices):
        others = [each for number, each in enumerate(fleet.devices) if number != place]
        learnt, profiles = learn_fleet(others)
        rows = device[0].rows[: fleet.new_rows]
        labels = device[0].labels[: fleet.new_rows]
        own = normal_examples([Stretch(rows, labels, fleet.new_rows)])
        model = learnt.models[0]
        scored += score_device(device, model, fit_profile(model, own, None, profiles))
        # Without others, the device has to set its threshold with rows of its own.
        train, held = split_validation(own, ALONE, np.random.default_rng(0))
        assert held is not None
        single = learn([train]).models[0]
        alone += score_device(device, single, fit_profile(single, held, None))
    found = count(scored)
    own_found = count(alone)
    progress(
        f"{fleet.name}, new device: {found.found} of {found.events} events, {found.false} false "
        f"alarms; with a model of its own {own_found.found}, and {own_found.false} false alarms"
    )
    name = fleet.name.replace(" ", "-")
    figures.add(f"new-{name}-events", 100 * found.found / found.events, "%", ">=", 95)
    share = found.false / max(own_found.false, 1)
    figures.add(f"new-{name}-false-alarms", share, "of own", "<=", 0.25)


def measure_bad(figures: Figures, fleets: Sequence[Fleet]) -> None:
    """A part of the learning phase is not normal."""
    clean = dirty = 0
    for fleet in fleets:
        results = []
        for devices in (fleet.devices, spoil(fleet.devices)):
            learnt, profiles = learn_fleet(devices)
            results.append(count(score_fleet(fleet.devices, learnt, profiles)).found)
        progress(f"{fleet.name}: {results[1]} events instead of {results[0]} with bad rows")
        clean = clean + results[0]
        dirty = dirty + results[1]
    figures.add("events-with-bad-rows", 100 * dirty / max(clean, 1), "%", ">=", 80)


def spoil(devices: Devices) -> list[list[Stretch]]:
    """The devices with stretches of their own events in BAD of their learning phase."""
    rng = np.random.default_rng(0)
    found = []
    for device in devices:
        events = [
            each.rows[start:end]
            for each in device
            for start, end in stretches(each.labels == EVENT)
        ]
        spoilt = [attrs.evolve(each, rows=each.rows.copy()) for each in device]
        left = round(BAD * sum(each.normal for each in device)) if events else 0
        while left > 0:
            place, event = (int(rng.integers(len(each))) for each in (device, events))
            count = min(left, len(events[event]), max(3, device[place].normal // 3))
            start = int(rng.integers(device[place].normal - count + 1))
            spoilt[place].rows[start : start + count] = events[event][:count]
            left -= count
        found.append(spoilt)
    return found


def published_in(folder: Path) -> list[str]:
    names = [name for name in PUBLISHED if (folder / name).is_dir()]
    if not names:
        raise SystemExit(f"{folder} has none of the folders {', '.join(PUBLISHED)}")
    return names


def measure_published(figures: Figures, folder: Path) -> None:
    """Each of the public recordings that the folder has, with all defaults of `gossipfl.train`."""
    for name in published_in(folder):
        machines = PUBLISHED[name](folder / name)
        found = summarise([each for machine in machines for each in score_machine(machine)])
        progress(
            f"{name}: F1 {found.f1:.3f}, {found.in_alarm:.1%} of the normal rows in alarm, "
            f"{found.found} of {found.events} events, {found.false:.2f} false alarms a week"
        )
        if name == "skab":
            figures.add("skab-f1", found.f1, "score", ">=", 0.75)
            figures.add("skab-normal-rows-in-alarm", 100 * found.in_alarm, "%", "<=", 20)
        elif name in ("boiler", "batadal"):
            figures.add(f"{name}-events", found.found, "events", ">=", 14)
            figures.add(f"{name}-false-alarms", found.false, "a week", "<=", 0.7)


def fleet_cases(fleets: Sequence[Fleet]) -> Cases:
    for fleet in fleets:
        yield fleet.name, fleet_subjects(fleet, *learn_fleet(fleet.devices))


def simulated_cases(fleets: Sequence[Fleet], quick: bool) -> Cases:
    yield from fleet_cases(fleets)
    for name in ["cold-rooms-day"] if quick else APPLIANCES:
        make, clock = APPLIANCES[name]
        yield name, file_subjects(make(SEED), clock)


def published_cases(folder: Path) -> Cases:
    for name in published_in(folder):
        yield name, file_subjects(PUBLISHED[name](folder / name))


def main() -> None:
    parser = make_parser(__doc__, "fewer fleets: under a minute")
    parser.add_argument("folder", nargs="?", type=Path, help="fleets as .csv files")
    parser.add_argument("--published", action="store_true", help="FOLDER has public recordings")
    parser.add_argument("--ablation", action="store_true", help="mute each detector in turn")
    arguments = parser.parse_args()
    figures = Figures()
    if arguments.published:
        if arguments.folder is None:
            parser.error("--published needs the folder with the recordings")
        if arguments.ablation:
            measure_ablation(figures, "published", published_cases(arguments.folder))
        else:
            measure_published(figures, arguments.folder)
        figures.finish()
    if arguments.folder is None:
        fleets = [
            make(SEED)
            for make in (small(SIMULATED[1:2], SIMULATED) if arguments.quick else SIMULATED)
        ]
    else:
        fleets = list(read_fleets(arguments.folder))
    fleets = [with_changes(fleet) for fleet in fleets]
    if arguments.ablation:
        if arguments.folder is None:
            measure_ablation(figures, "simulated", simulated_cases(fleets, arguments.quick))
        else:
            measure_ablation(figures, "fleets", fleet_cases(fleets))
        figures.finish()
    measure_history(figures, fleets)
    for fleet in fleets:
        if fleet.name == "engines":
            measure_new(figures, fleet)
    measure_bad(figures, fleets)
    if SMOKE:
        measure_published(figures, write_rig(CACHE))
        measure_ablation(figures, "simulated", simulated_cases(fleets[1:2], quick=True))
    figures.finish()
