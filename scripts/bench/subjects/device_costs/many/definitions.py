"""The definitions that 40 devices cause, if each brings a class and they come one by one."""

from functools import partial
from typing import Final

import numpy as np
import trio

from scripts.bench.common.figures import Figures, progress, small
from scripts.bench.subjects.device_costs.many.digits import TARGET, Digits
from scripts.bench.subjects.device_costs.many.virtual import VirtualFleet, simulate
from tests.simulation.drafted import Machine

DEVICES: Final = 40
QUICK_DEVICES: Final = small(8, 1)
APART_S: Final = 5.0
ROWS: Final = 40
INPUTS: Final = 4
LOOK_S: Final = 0.5
DEADLINE_S: Final = 900.0


def measure(figures: Figures, quick: bool) -> None:
    devices = QUICK_DEVICES if quick else DEVICES
    definitions, waits_s = simulate(partial(bring_classes, devices=devices))
    figures.note("first-class-wait", [waits_s[0]], "s")
    figures.note("longest-class-wait", [max(waits_s)], "s")
    figures.add("definitions", definitions, "definitions", "<=", 10)


async def bring_classes(fleet: VirtualFleet, *, devices: int) -> tuple[int, list[float]]:
    """The number of further definitions, and the seconds until each device has its class."""
    waits_s = [0.0] * devices

    async def join(device: int) -> None:
        start_s = trio.current_time()
        label = 2 + device
        machine = _add(fleet, label)
        fleet.start(machine)
        while f"n{label}" not in machine.device.definitions.manifests()[0].schema.classes:  # noqa: ASYNC110
            await trio.sleep(LOOK_S)
        waits_s[device] = trio.current_time() - start_s
        progress(f"device {device + 1} has its class after {waits_s[device]:.1f} s")

    first = _add(fleet, 1)
    async with fleet.open():
        await trio.sleep(APART_S)
        first.events.clear()
        with trio.fail_after(DEADLINE_S):
            async with trio.open_nursery() as nursery:
                for device in range(devices):
                    nursery.start_soon(join, device)
                    await trio.sleep(APART_S)
    return len(first.found("definition.made")), waits_s


def _add(fleet: VirtualFleet, label: int) -> Machine:
    """A device with this class, and with class 0, which all have."""
    rng = np.random.default_rng(label)
    is_own = np.arange(ROWS) % 2
    centres = np.outer(is_own, rng.normal(0, 4, INPUTS))
    rows = Digits(rng.normal(centres).astype(np.float32), label * is_own)
    file = fleet.folder / f"d{label:03}.csv"
    rows.append(file, rng.permutation(ROWS))
    return fleet.add(file, TARGET)
