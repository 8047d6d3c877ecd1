"""A day of 200 whole nodes beside one of 10, in virtual time.

All start at once, and the day begins half an hour later. In each hour, each device gets new rows,
and a tenth of the devices are switched off for half an hour. Each does so at a time of its own.

This can take hours. SIGUSR1 ends the large fleet after the present virtual hour. Then the small
one runs for the same hours, and both are scaled to a day.
"""

import signal
import time
from functools import partial
from pathlib import Path
from statistics import fmean
from threading import Event
from typing import Final

import numpy as np
import trio
from attrs import frozen

import gossipfl
from gossipfl.node.model_loading import answered_model
from scripts.bench.common.datasets import pen_digits_files
from scripts.bench.common.figures import Figures, progress, small
from scripts.bench.subjects.device_costs.many.digits import FIRST_ROWS, TARGET, Digits, read_digits
from scripts.bench.subjects.device_costs.many.virtual import KINDS, VirtualFleet, simulate
from tests.simulation.drafted import Machine

HOUR_S: Final = small(3600.0, 10.0)
START_S: Final = HOUR_S / 2
AWAY_S: Final = 0.49 * HOUR_S
AWAY_SHARE: Final = 0.1
HOURLY_ROWS: Final = 2
# Devices of both fleets, and hours.
FULL: Final = 10, 200, 24
QUICK: Final = small((10, 30, 2), (2, 3, 1))
LARGE_FLEET: Final = 10_000
ENDS_EARLY: Final = Event()


@frozen
class Day:
    """start, hours: the counts of `VirtualFleet` for the mean node, before the day and in it.

    accuracies: in percent, of the model with which each device answers, on all ten digits.
    """

    start: dict[str, float]
    hours: list[dict[str, float]]
    accuracies: list[float]

    def daily(self, name: str, hours: int) -> float:
        """A count of 24 hours, from this many first ones."""
        return 24 * fmean(counts.get(name, 0.0) for counts in self.hours[:hours])


def measure(figures: Figures, quick: bool) -> None:
    few, many, hours = QUICK if quick else FULL
    train, test = map(read_digits, pen_digits_files())
    signal.signal(signal.SIGUSR1, lambda *_: ENDS_EARLY.set())
    days = {}
    pooled = {}
    for devices in (many, few):
        day = simulate(partial(live, train=train, test=test, devices=devices, hours=hours))
        days[devices] = day
        hours = len(day.hours)
        ENDS_EARLY.clear()
        pooled[devices] = _pooled_accuracy(train, test, devices, hours)
        figures.note(f"pooled-{devices}", [pooled[devices]], "%")
    figures.note("hours", [hours], "hours")
    for devices, day in days.items():
        _note_day(figures, day, devices, hours)
    figures.add("below-pooled", pooled[many] - fmean(days[many].accuracies), "points", "<=", 2)
    for name in ("bytes", "rounds"):
        ratio = days[many].daily(name, hours) / days[few].daily(name, hours)
        figures.add(f"{name}-ratio", ratio, "x", "<=", 2)
    for name in ("bytes", "members"):
        slope = (days[many].daily(name, hours) - days[few].daily(name, hours)) / (many - few)
        figures.note(f"{name}-slope", [slope], "bytes")
        extrapolated = days[many].daily("bytes", hours) + slope * (LARGE_FLEET - many)
        figures.note(f"{name}-extrapolated", [extrapolated / 1e6], "MB")


def _note_day(figures: Figures, day: Day, devices: int, hours: int) -> None:
    figures.note(f"accuracy-{devices}", [fmean(day.accuracies)], "%")
    figures.note(f"worst-{devices}", [min(day.accuracies)], "%")
    for unit in ("bytes", "rounds"):
        figures.note(f"start-{unit}-{devices}", [day.start[unit]], unit)
        figures.note(f"{unit}-{devices}", [day.daily(unit, hours)], unit)
    for kind in KINDS:
        figures.note(f"{kind}-{devices}", [day.daily(kind, hours)], "bytes")


async def live(
    fleet: VirtualFleet, *, train: Digits, test: Digits, devices: int, hours: int
) -> Day:
    rows = [train.draw(device) for device in range(devices)]
    files = [fleet.folder / f"d{device:03}.csv" for device in range(devices)]
    for file, own in zip(files, rows, strict=True):
        train.append(file, own[:FIRST_ROWS])
        fleet.add(file, TARGET)
    rng = np.random.default_rng(0)
    costs = []
    async with fleet.open():
        await _wait_for_day(fleet)
        start = _take_counts(fleet, test, "start")
        for hour in range(hours):
            first = FIRST_ROWS + hour * HOURLY_ROWS
            leavers = rng.choice(devices, max(1, round(AWAY_SHARE * devices)), replace=False)
            async with trio.open_nursery() as nursery:
                for file, own in zip(files, rows, strict=True):
                    new = own[first : first + HOURLY_ROWS]
                    after_s = rng.uniform(0, HOUR_S)
                    nursery.start_soon(_write_later, after_s, fleet, train, file, new)
                for device in leavers:
                    after_s = rng.uniform(0, HOUR_S / 2)
                    nursery.start_soon(_go_and_return, after_s, fleet, fleet.machines[device])
                await trio.sleep(HOUR_S)
            costs.append(_take_counts(fleet, test, f"hour {hour + 1}"))
            if ENDS_EARLY.is_set():
                break
        return Day(start, costs, [_accuracy(machine, test) for machine in fleet.machines])


async def _wait_for_day(fleet: VirtualFleet) -> None:
    """Most rounds are in the first minutes, so the progress is printed more often there."""
    devices = len(fleet.machines)
    start_s = trio.current_time()
    for after_s in np.geomspace(START_S / 256, START_S, 17).tolist():
        await trio.sleep_until(start_s + after_s)
        rounds = fleet.counts["rounds"] / devices
        progress(f"{devices} devices, second {after_s:.0f}: {rounds:.0f} rounds")


async def _write_later(
    after_s: float, fleet: VirtualFleet, train: Digits, file: Path, rows: np.ndarray
) -> None:
    await trio.sleep(after_s)
    train.append(file, rows)
    fleet.watches.report_write(file)


async def _go_and_return(after_s: float, fleet: VirtualFleet, machine: Machine) -> None:
    await trio.sleep(after_s)
    await fleet.switch_off(machine)
    await trio.sleep(AWAY_S)
    fleet.switch_on(machine)


def _take_counts(fleet: VirtualFleet, test: Digits, period: str) -> dict[str, float]:
    """Prints and returns those of the mean node since the last call."""
    devices = len(fleet.machines)
    counts = {name: count / devices for name, count in fleet.counts.most_common()}
    accuracy = fmean(_accuracy(machine, test) for machine in fleet.machines[:10])
    listed = ", ".join(f"{name} {count:.0f}" for name, count in counts.items())
    progress(
        f"{devices} devices, {period}, after {time.process_time():.0f} s of processor: "
        f"{accuracy:.1f} % on the first ten; {listed}; quick because {dict(fleet.hurries)}"
    )
    fleet.counts.clear()
    fleet.hurries.clear()
    for machine in fleet.machines:
        machine.events.clear()
    return counts


def _accuracy(machine: Machine, test: Digits) -> float:
    manifest = machine.agent.context.job.manifest
    model = answered_model(machine.agent.report_model(), manifest)
    answers = np.array(manifest.schema.classes)[model.outputs(test.features).argmax(1)]
    return 100 * float(np.mean(answers == test.labels))


def _pooled_accuracy(train: Digits, test: Digits, devices: int, hours: int) -> float:
    """That of `gossipfl train` on all different rows that the devices have in the end."""
    count = FIRST_ROWS + hours * HOURLY_ROWS
    rows = np.unique(np.concatenate([train.draw(device)[:count] for device in range(devices)]))
    model = gossipfl.train((train.features[rows], train.labels[rows]))
    return 100 * float(np.mean(model.predict(test.features) == test.labels))
