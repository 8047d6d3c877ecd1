"""Lets `gossipfl node` open a real device in the test's process, and end before it listens."""

from contextlib import nullcontext
from pathlib import Path

import pytest

from gossipfl.cli.support import running
from gossipfl.config import NodeConfig
from gossipfl.node.device import Device

# They would change the process for later tests.
PREPARATIONS = ("keep_kernels_in", "look_for_numba", "prepare_to_stay")


@pytest.fixture
def opened(monkeypatch) -> list[NodeConfig]:
    """The settings of each device that has accepted its cluster, its data and its alarms."""
    accepted = []

    async def end(device: Device) -> None:
        accepted.append(device.config)
        device.close()

    for name in PREPARATIONS:
        monkeypatch.setattr(running, name, lambda *_: None)
    monkeypatch.setattr(running, "undisturbed_start", nullcontext)
    monkeypatch.setattr(Device, "run", end)
    return accepted


def write_rows(folder: Path) -> Path:
    """A file with the inputs a and b, and the target state."""
    lines = (f"{n * 7 % 31 / 3},{n * 5 % 17 / 7},{'ok' if n % 3 else 'worn'}" for n in range(200))
    path = folder / "rows.csv"
    path.write_text("\n".join(["a,b,state", *lines, ""]))
    return path
