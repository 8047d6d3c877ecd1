"""Devices that join one by one do not cause a definition each."""

import time

import numpy as np
import trio

from tests.simulation.drafted import NOW_S, Drafted

APART_S = 5.0
ROWS = 40


def write_rows(path, label):
    """Rows of this class, and of class 0, which all devices have."""
    rng = np.random.default_rng(label)
    centre = rng.normal(0, 4, 4)
    lines = ["a,b,c,d,digit"]
    for is_own in rng.permutation(np.arange(ROWS) % 2):
        readings = ",".join(f"{value:g}" for value in rng.normal(is_own * centre))
        lines.append(f"{readings},n{label * is_own}")
    path.write_text("\n".join(lines) + "\n")
    return str(path)


async def test_devices_that_bring_a_class_each_share_definitions(
    autojump_clock, tmp_path, monkeypatch, sized
):
    monkeypatch.setenv("HOME", str(tmp_path))
    cluster = Drafted(tmp_path, monkeypatch)
    monkeypatch.setattr(time, "time", lambda: NOW_S + autojump_clock.current_time())
    data = write_rows(tmp_path / "1.csv", 1)
    first = cluster.found_by("d1", target="digit", data=data, interval_s=None)
    waits_s = {}

    async def join(label):
        start_s = trio.current_time()
        data = write_rows(tmp_path / f"{label}.csv", label)
        machine = cluster.admit(f"d{label}", peer=[first.config.listen], data=data, interval_s=None)
        cluster.start(machine)
        while f"n{label}" not in machine.device.definitions.manifests()[0].schema.classes:  # noqa: ASYNC110
            await trio.sleep(0.5)
        waits_s[label] = trio.current_time() - start_s

    async with cluster.open():
        await trio.sleep(APART_S)
        first.events.clear()
        with trio.fail_after(900):
            async with trio.open_nursery() as nursery:
                for label in range(2, 2 + sized(4, 12)):
                    nursery.start_soon(join, label)
                    await trio.sleep(APART_S)
    assert len(first.found("definition.made")) == 3
    assert waits_s[2] <= 2
