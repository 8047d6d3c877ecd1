"""The bound of one device does not cap what others have taught."""

import numpy as np
import pytest
import trio

from tests.simulation.drafted import Drafted


def write_valve(path, rng, most):
    demand = rng.uniform(0, 100, 120)
    rows = np.c_[demand, demand.clip(0, most)]
    np.savetxt(path, rows, "%.2f", ",", header="demand,valve", comments="")
    return str(path)


def ceiling_of(machine):
    (job,) = machine.agent.jobs
    return job.answering.experience.ceiling


@pytest.mark.long
async def test_a_device_without_summaries_ends_a_bound_also_after_a_restart(
    autojump_clock, tmp_path, monkeypatch, rng
):
    cluster = Drafted(tmp_path, monkeypatch)
    narrow = cluster.found_by("a", data=write_valve(tmp_path / "a.csv", rng, 60), target="valve")
    async with cluster.open():
        await trio.sleep(15)
        assert ceiling_of(narrow) == 60
        rows = write_valve(tmp_path / "b.csv", rng, 100)
        wide = cluster.admit("b", data=rows, share_summaries=False)
        cluster.start(wide)
        await trio.sleep(20)
        await cluster.stop(wide)
        await cluster.stop(narrow)
        cluster.start(narrow)
        await trio.sleep(20)
        assert ceiling_of(narrow) is None
