"""Prints the bytes that an invited node sends in a day, once it has learnt.

Three whole devices run in virtual time, with all defaults. `plain.py` runs this for each version,
with the number of hours to watch.
"""

import statistics
import sys
import tempfile
from pathlib import Path

import numpy as np
import pytest
import trio
import trio.testing

from gossipfl.operator.first_node import alone
from gossipfl.runtime.environment import run_inline
from tests.simulation.cluster import SEED
from tests.simulation.drafted import Drafted

HOUR_S = 3600.0
LEARNING_SHARE = 0.25


def write_rows(path: Path) -> str:
    rng = np.random.default_rng([SEED, *path.name.encode()])
    busy = rng.integers(0, 2, 300)
    rows = (
        f"{rng.normal(3.0 * x):.3f},{rng.normal(3.0 * x):.3f},{('idle', 'busy')[x]}" for x in busy
    )
    path.write_text("\n".join(["current,vibration,state", *rows, ""]))
    return str(path)


async def watch(folder: Path, patch: pytest.MonkeyPatch, hours: float) -> float:
    patch.setenv("HOME", str(folder))
    patch.setattr(alone, "run_in_thread", run_inline, raising=False)
    cluster = Drafted(folder, patch)
    cluster.found_by("a", data=write_rows(folder / "a.csv"), target="state", interval_s=None)
    invited = [
        cluster.admit(x, data=write_rows(folder / f"{x}.csv"), interval_s=None) for x in "bc"
    ]

    def sent() -> float:
        return statistics.mean(each.status()["sent_bytes"] for each in invited)

    async with cluster.open():
        await trio.sleep(LEARNING_SHARE * hours * HOUR_S)
        before = sent()
        await trio.sleep(hours * HOUR_S)
        return (sent() - before) * 24 / hours


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as name, pytest.MonkeyPatch.context() as patching:
        clock = trio.testing.MockClock(autojump_threshold=0)
        print(trio.run(watch, Path(name), patching, float(sys.argv[1]), clock=clock))
