"""After the theft of the signing key, the devices of README's cluster move to a new one.

`tests/life` moves them by an invitation, which needs two running nodes. A join file does not.
"""

import json
from pathlib import Path

import numpy as np
import pytest

from gossipfl.node.model_loading import find_model
from tests.loopback.computers import Computer, until
from tests.loopback.test_chip_in_first_cluster import write_rows


def state_of(computer: Computer) -> Path:
    return computer.home / ".gossipfl/node"


def rounds_of(computer: Computer) -> int:
    return json.loads(computer.run("status", "--json"))["rounds"]


def model_at_start(computer: Computer, *arguments: str):
    """No other node may run: a round moves the model, and so does a new link by itself."""
    with computer.serving("node", *arguments, "--interval-s", "86400") as node:
        node("node.ready")
        return find_model(None, state_of(computer)).as_shared()


@pytest.mark.long
def test_each_device_moves_to_the_new_cluster_and_predicts_as_before(tmp_path):
    first, second = Computer(tmp_path / "first"), Computer(tmp_path / "second")
    for seed, computer in enumerate((first, second)):
        write_rows(computer.home / "rows.csv", "power", seed)
    with first.serving("node", "--data", "rows.csv", "--target", "power", "--save") as node:
        node("node.ready")
        invitation = first.run("cluster", "invite").strip()
        with second.serving("node", "--join", invitation, "--data", "rows.csv", "--save") as node:
            node("exchange.first")
            until(lambda: rounds_of(first) and rounds_of(second))
    before = [find_model(None, state_of(each)).as_shared() for each in (first, second)]
    # The device that was invited makes the new cluster.
    second.run("leave")
    of_second = model_at_start(second)
    join_file = str(tmp_path / "first.join")
    key = first.run("key").strip()
    second.run("cluster", "admit", "first", "--public-key", key, "--output", join_file)
    moved = [model_at_start(first, "--join", join_file), of_second]
    assert moved[0].manifest.id == moved[1].manifest.id
    for old, new in zip(before, moved, strict=True):
        assert not old.is_initial
        assert old.manifest.id != new.manifest.id
        np.testing.assert_allclose(new.scale.mean, old.scale.mean)
        np.testing.assert_allclose(new.parameters, old.parameters, atol=1e-5)
    second.run("leave", "--erase", "--yes")
    assert not list(state_of(second).iterdir())
