"""A stored cluster of an app goes on while one of its nodes still runs 0.7.0."""

import subprocess

import pytest

from gossipfl.operator.directory import Operator
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import take_admission
from tests.compatibility import fifth_release as fifth
from tests.compatibility.nodes import HERE, LOCAL, running
from tests.equipment.archives import extract

SEVENTH = "45907ad9"
FAULTS = {"link.down", "exchange.refused", "training.restored", "training.failed", "state.damaged"}


@pytest.mark.long
def test_a_node_of_the_release_learns_with_a_stored_one_and_is_then_updated(tmp_path, monkeypatch):
    command = "git", "archive", SEVENTH, "gossipfl"
    archive = subprocess.run(command, cwd=HERE.parents[1], capture_output=True, check=False)
    if archive.returncode:
        pytest.skip(f"needs a clone with the commit {SEVENTH}")
    release = tmp_path / "release"  # `python -m` prefers the package in the working directory
    extract(archive.stdout, release)
    with fifth.opened(tmp_path) as folder, fifth.resumed(folder, "stall") as stored:
        assert fifth.first_event(stored, "node.starting")["resumed_rounds"] > 0
        home = Home(folder / "old")
        operator = Operator(folder / "clusters/fruit")
        take_admission(home, operator.admit("old", home.device_key().public, ("peer",)))
        node = "node", "--state", str(home.path), "--listen", "127.0.0.1:0", *fifth.NODES["stall"]
        node += *LOCAL, "--peer", fifth.first_event(stored, "node.ready")["address"]
        for place in (release, folder):
            with monkeypatch.context() as patch:
                if place == release:  # it would compile its kernels
                    patch.setenv("NUMBA_DISABLE_JIT", "1")
                with running(place, *node) as other:
                    fifth.status_when(other, home.path, has_learnt)
                    assert not FAULTS & {event["event"] for event in other.events()}
                    resumed = fifth.first_event(other, "node.starting")["resumed_rounds"]
                    assert bool(resumed) == (place != release)
                    assert other.stop() == 0
        fifth.status_when(stored, folder / "stall", has_learnt)


def has_learnt(status):
    return status["exchanges"] >= 10 and (status["accuracy"] or 0) > 0.85
