"""The same seed gives the same run to the last event, so that every failure can be replayed."""

import subprocess
import sys
from pathlib import Path
from typing import Final

import numpy as np
import trio
import trio.testing

from tests.simulation.cluster import SEED, Cluster
from tests.simulation.readings import skewed
from tests.transports.memory import Faults

NODES: Final = 4
DRAW: Final = """
import numpy as np
from tests.simulation.cluster import SEED
from tests.simulation.scripted import draw_script
print(draw_script(np.random.default_rng([SEED, 0]), 5, 12, 40.0))
"""
FAULTS: Final = Faults(delay_s=0.05, jitter_s=0.1, loss=0.1, duplicate=0.1, reorder=0.1)


def run(path: Path, seed: int, schedule: int) -> str:
    """The hash of all events that the nodes reported in one run."""

    async def main() -> None:
        async with cluster.open():
            await cluster.start()
            await trio.sleep(10)
            await cluster.kill(cluster.devices[0])
            await cluster.start(cluster.devices[0])
            await trio.sleep(10)

    cluster = Cluster(
        path, skewed(np.random.default_rng(1), NODES), seed=seed, faults=FAULTS, interval_s=0.5
    )
    trio._core._run._r.seed(schedule)
    trio.run(main, clock=trio.testing.MockClock(autojump_threshold=0))
    assert len(cluster.trace) > 100
    return cluster.digest()


def test_the_schedule_of_trio_can_still_be_seeded() -> None:
    """The simulations rely on private names of trio, as pytest-trio does."""
    assert trio._core._run._ALLOW_DETERMINISTIC_SCHEDULING is True


def test_the_same_seed_gives_the_same_run(tmp_path: Path) -> None:
    assert run(tmp_path / "a", 3, 5) == run(tmp_path / "b", 3, 5)


def test_another_seed_gives_another_run(tmp_path: Path) -> None:
    """Without this control, a constant hash would also pass the test of equal runs."""
    assert run(tmp_path / "a", 3, 5) != run(tmp_path / "b", 4, 5)


def test_another_schedule_gives_another_run(tmp_path: Path) -> None:
    """Some tasks wake at the same time, so the seed of trio's scheduler matters."""
    assert run(tmp_path / "a", 3, 5) != run(tmp_path / "b", 3, 6)


def test_a_failure_shows_how_to_replay_it(tmp_path: Path, capsys) -> None:
    Cluster(tmp_path, skewed(np.random.default_rng(1), 2), seed=SEED + 7)
    assert f"replay with GOSSIPFL_TEST_SEED={SEED}\n" in capsys.readouterr().out


def test_the_environment_variable_seeds_the_tests(monkeypatch) -> None:
    """Each draw runs in a new process, as a replay does."""
    found = []
    for seed in ("5", "5", "6"):
        monkeypatch.setenv("GOSSIPFL_TEST_SEED", seed)
        run = subprocess.run([sys.executable, "-c", DRAW], capture_output=True, check=True)
        found.append(run.stdout)
    assert found[0] == found[1] != found[2]
