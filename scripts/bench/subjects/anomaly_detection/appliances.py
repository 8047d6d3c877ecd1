"""Simulated machines with dated rows, for `gossipfl.train`.

Unlike those of fleets.py, they get relations and calibrated thresholds if they learn for days.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.datasets.cold_rooms import FAULTS, STEP_S, UNITS, ColdRoom
from scripts.bench.common.figures import small
from scripts.bench.subjects.anomaly_detection.published import Machine, Recording
from tests.equipment.heat_pumps import COLUMNS, STEPS, make_heat_pumps
from tests.tasks.anomaly_detection.detectors.motor import fridge, home

MACHINES: Final = small(4, 1)
START: Final = np.datetime64("2026-01-05T00:00:00")
DAY_S: Final = 86_400
ROOM_DAY: Final = DAY_S // STEP_S
# Rows of a cold room with each fault, and without one before it. The faults meet all times of day.
FAULT_ROWS: Final = 240
SOUND_ROWS: Final = small(600, 20)


def cold_rooms(seed: int, days: int) -> Iterator[Machine]:
    """Each room learns for these days. It then has each fault once weakly, and once as usual."""
    plan = [("", 1.0)] * (days * ROOM_DAY)
    for strength in (0.5, 1.0):
        for fault in FAULTS:
            plan += [("", 1.0)] * SOUND_ROWS
            plan += [(fault, strength)] * FAULT_ROWS
    is_faulty = np.array([bool(fault) for fault, _ in plan])
    for number in range(MACHINES):
        room = ColdRoom(100 * seed + number)
        readings = np.array([room.step(fault, strength) for fault, strength in plan])
        yield _machine(tuple(UNITS), readings, is_faulty, STEP_S, days)


def heat_pumps(seed: int) -> Iterator[Machine]:
    """The outdoor temperature is a cause."""
    for pump in make_heat_pumps(2 * MACHINES, days=30, sound_days=10, seed=seed):
        yield _machine(COLUMNS, pump.readings, pump.faults, DAY_S // STEPS, days=10)


def homes(seed: int) -> Iterator[Machine]:
    """In every second night after the tenth day, the loads of the afternoon run for three hours."""
    for number in range(MACHINES):
        power = home(20, 100 * seed + number)["power"].reshape(20, 24, -1)
        power[11::2, 1:4] = power[11::2, 13:16]
        is_faulty = np.zeros(power.shape, np.bool_)
        is_faulty[11::2, 1:4] = True
        yield _machine(["power"], power.reshape(-1, 1).round(1), is_faulty.ravel(), 300, days=10)


def fridges(seed: int) -> Iterator[Machine]:
    """Only a plug measures each. Its compressor fails to start for three hours, then to stop."""
    for number in range(MACHINES):
        rng = np.random.default_rng([seed, number])
        power = fridge(9 * ROOM_DAY, 100 * seed + number)["power"].reshape(9, -1)
        is_running = power[0] > power.mean()
        power[7, 600:780] = rng.choice(power[0, ~is_running], 180)
        power[8, 600:780] = rng.choice(power[0, is_running], 180)
        is_faulty = np.zeros(power.shape, np.bool_)
        is_faulty[7:, 600:780] = True
        yield _machine(["power"], power.reshape(-1, 1).round(1), is_faulty.ravel(), STEP_S, days=7)


def _machine(
    names: Sequence[str], readings: Float64Array, is_faulty: Mask, step_s: int, days: int
) -> Machine:
    step = np.timedelta64(step_s, "s")
    rows = [[START + step * place, *row] for place, row in enumerate(readings.tolist())]
    whole = Recording(names, rows, is_faulty)
    learnt = days * DAY_S // step_s
    return Machine(whole.part(0, learnt), [(whole.part(learnt), 0)])


# By name: the machines for a random seed, and their `clock`.
APPLIANCES: Final[dict[str, tuple[Callable[[int], Iterator[Machine]], tuple[str, ...]]]] = {
    "cold-rooms-day": (partial(cold_rooms, days=1), ()),
    "cold-rooms-week": (partial(cold_rooms, days=7), ()),
    "cold-rooms-clock": (partial(cold_rooms, days=7), ("day",)),
    "heat-pumps-dated": (heat_pumps, ()),
    "fridges": (fridges, ()),
    "homes-clock": (homes, ("day",)),
}
