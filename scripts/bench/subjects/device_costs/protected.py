"""Measures what idle protected nodes cost beside unprotected ones: bytes and processor time.

Run it as scripts/bench/device-costs protected [--quick].

Three clusters of three real nodes run side by side. One node of each has a column of its own, and
so a local learner. They learn at a short interval, start again with all defaults, and are watched
once they rest. That takes up to an hour. Each figure is that of a cluster's costliest node.
"""

import json
import sys
import tempfile
import time
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any, Final

import numpy as np

from gossipfl.common.arrays import Float64Array
from scripts.bench.common.counters import cpu_s
from scripts.bench.common.figures import Figures, make_parser, progress, small
from tests.loopback.computers import Computer, until
from tests.simulation.local_logs import Log, without_mode

LOG: Final = Log(0, 10, rows=600, bend=1, has_modes=True, has_classes=True, has_codes=False, seed=1)
PROTECTIONS: Final = {
    "none": (),
    "private": ("--privacy", "epsilon=3"),
    "secure": ("--secure-aggregation",),
}
NODE: Final = "node", "--data", "rows.csv"
HASTE: Final = "--interval-s", "0.03"
ROUNDS: Final = small(500, 0)
SETTLING_MINUTES_MAX: Final = small(90, 0)
RESTING_INTERVAL_S: Final = 320
RATIO_MAX: Final = 3
UNITS: Final = {"bytes": "bytes a minute", "processor": "s a minute"}


def teach(folder: Path, flags: tuple[str, ...]) -> dict[Computer, str]:
    """Three devices that have learnt and stopped, with their addresses."""
    folder.mkdir()
    first, *invited = devices = [Computer(folder / name) for name in "abc"]
    for salt, device in enumerate(devices):
        change = dict if device is devices[-1] else without_mode
        LOG.write(device.home / "rows.csv", salt=salt, change=change)
    with ExitStack() as stack:
        stack.enter_context(first.serving(*NODE, *HASTE, "--target", "power", *flags))("node.ready")
        invitation = first.run("cluster", "invite", "--devices", "2").strip()
        for device in invited:
            stack.enter_context(device.serving(*NODE, *HASTE, "--join", invitation))("link.up")
        until(lambda: _status(devices[-1])["rounds"] >= ROUNDS)
        return {device: _status(device)["address"] for device in devices}


def _status(device: Computer) -> Any:
    return json.loads(device.run("status", "--json"))


def _start(stack: ExitStack, device: Computer, address: str) -> None:
    options = "--no-mdns", "--listen", address, "--events", "json"
    command = sys.executable, "-m", "gossipfl", *NODE, *options
    log = stack.enter_context(device.running("node", *command))
    until(partial(_is_ready, log))


def _is_ready(log: Path) -> bool:
    return "node.ready" in log.read_text()


def wait_for_rest(devices: list[Computer]) -> None:
    """Nodes that never rest are measured too."""
    for _ in range(SETTLING_MINUTES_MAX):
        time.sleep(60)
        if all(_status(x)["pace"]["interval_s"] == RESTING_INTERVAL_S for x in devices):
            return


def watch(devices: list[Computer], minutes: float) -> Float64Array:
    """f64[devices, 2]: the costs in UNITS. The work for `status` is left out."""
    sent = np.array([_status(device)["sent_bytes"] for device in devices])
    used_s = np.array([cpu_s(device.pid("node")) for device in devices])
    time.sleep(60 * minutes)
    used_s = np.array([cpu_s(device.pid("node")) for device in devices]) - used_s
    sent = np.array([_status(device)["sent_bytes"] for device in devices]) - sent
    return np.column_stack([sent, used_s]) / minutes


def main() -> None:
    is_quick = make_parser(__doc__, "watch for 6 minutes instead of 15").parse_args().quick
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as folder, ExitStack() as stack:
        devices = []
        for name, flags in PROTECTIONS.items():
            progress(f"learning, protection: {name}")
            for device, address in teach(Path(folder, name), flags).items():
                _start(stack, device, address)
                devices.append(device)
        progress("waiting for the nodes to rest")
        wait_for_rest(devices)
        costs = watch(devices, small(6 if is_quick else 15, 0.01))
    most = costs.reshape(len(PROTECTIONS), -1, len(UNITS)).max(axis=1)
    figures = Figures()
    for (kind, unit), values in zip(UNITS.items(), most.T.tolist(), strict=True):
        unprotected = max(values[0], sys.float_info.epsilon)
        for name, value in zip(PROTECTIONS, values, strict=True):
            figures.note(f"{kind}-{name}", [value], unit)
            if PROTECTIONS[name]:
                figures.add(f"{kind}-{name}-ratio", value / unprotected, "x", "<=", RATIO_MAX)
    figures.finish()
