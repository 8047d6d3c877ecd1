"""`gossipfl swarm --secure-aggregation` with real processes."""

import json
from pathlib import Path

import numpy as np
import pytest


@pytest.mark.long
def test_a_swarm_reports_for_which_device_its_group_waits(run):
    rng = np.random.default_rng(0)
    targets = rng.integers(0, 2, 200)
    np.savez("d.npz", X=(rng.normal(size=(200, 3)) + targets[:, None]).astype("f4"), y=targets)
    Path("f.toml").write_text('[[events]]\nat_s = 0\ndo = "kill"\nnodes = [0]\n')
    flags = "--secure-aggregation --faults f.toml --rounds 10 --json r.json --pieces 0"
    status, out, errors = run("swarm", "3", "--data", "d.npz", *flags.split())
    (group,) = json.loads(Path("r.json").read_text())["groups"]
    assert status == (0 if group["sums"] else 1), errors
    assert group["members"] == ["node-0", "node-1", "node-2"]
    # The kill usually comes before the first sum. The swarm has to end in both cases.
    assert (f"{group['sums']} sums" if group["sums"] else "it has not trained") in out
    assert "waits for node-0 (unreachable)" in out
