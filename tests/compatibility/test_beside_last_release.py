"""Real nodes of 0.13.0 and of today form one cluster, and older nodes are refused."""

import json
import shutil
from contextlib import ExitStack

import numpy as np
import pytest

import gossipfl
from gossipfl.operator.directory import Operator
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import take_admission
from tests.compatibility import fifth_release as fifth
from tests.compatibility.fifth_release import first_event, status_when
from tests.compatibility.nodes import LOCAL, running
from tests.compatibility.seventh_release import STATE
from tests.compatibility.test_ninth_release import extract_release, losses_of

LAST = "428b5e313"
SIXTH = "4992fbe8"
FAULTS = {"link.down", "exchange.refused", "training.restored", "training.failed", "state.damaged"}
# The mean speed and current of each class.
CLASSES = {"idle": (5, 2), "run": (25, 6), "leak": (26, 1.5), "slip": (4, 7)}


def write_rows(path, *classes):
    rng = np.random.default_rng(len(path.parent.name))
    lines = ["speed,current,state"]
    for name in classes * 80:
        speed, current = rng.normal(CLASSES[name], (2, 0.5))
        lines.append(f"{speed:.2f},{current:.2f},{name}")
    path.write_text("\n".join(lines) + "\n")


def output_of(home, *arguments):
    """Runs a command with the package in this folder, if it has one.

    Its status is ignored, because `predict` fails while its node adopts a definition.
    """
    with running(home, *arguments) as command:
        command.process.wait()
    return command.log.read_text()


def recognises(home, name):
    """Whether the device's model answers most rows of a class rightly."""
    rows = home / f"{name}.csv"
    write_rows(rows, name)
    answers = output_of(home, "predict", rows.name, "--json").splitlines()
    return sum(f'"class": "{name}"' in line for line in answers) >= 64


@pytest.mark.long
@pytest.mark.parametrize("key_holder", ["old", "new"])
def test_each_side_learns_the_class_of_the_other_and_an_upgrade_loses_nothing(
    key_holder, tmp_path_factory, monkeypatch
):
    old, new = homes = tmp_path_factory.mktemp("old"), tmp_path_factory.mktemp("n")
    extract_release(old, LAST)
    monkeypatch.setenv("GOSSIPFL_NO_COMPILER", "1")  # the release would compile all its kernels
    write_rows(old / "rows.csv", "leak", "idle", "run")
    write_rows(new / "rows.csv", "slip", "idle", "run")
    first, second = homes if key_holder == "old" else homes[::-1]
    options = "node", "--data", "rows.csv", "--listen", "127.0.0.1:0", "--save", *LOCAL
    options += "--interval-s", "0.05"
    with ExitStack() as stack:
        nodes = {first: stack.enter_context(running(first, *options, "--target", "state"))}
        peer = "--peer", first_event(nodes[first], "node.ready")["address"]
        status_when(nodes[first], first / STATE, lambda status: status["rounds"])
        invitation = (
            output_of(first, "cluster", "invite", "--no-mdns").split("gfli1-")[1].split()[0]
        )
        join = "--join", f"gfli1-{invitation}"
        nodes[second] = stack.enter_context(running(second, *options, *join, *peer))
        for home, version in (old, "0.13.0"), (new, gossipfl.__version__):
            status = status_when(nodes[home], home / STATE, lambda status: status.get("exchanges"))
            assert status["version"] == version
        nodes[old].until(lambda: recognises(old, "slip"))
        nodes[new].until(lambda: recognises(new, "leak"))

        def watched():
            shown = output_of(first, "watch", "--json", "--no-mdns")
            devices = json.loads(shown[shown.index("{") :])["devices"]
            return sum(bool(device["predictions"]) for device in devices) == 2

        nodes[first].until(watched)

        assert nodes[old].stop() == 0
        shutil.rmtree(old / "gossipfl")
        again = "--peer", first_event(nodes[new], "node.ready")["address"]
        upgraded = stack.enter_context(running(old, "node", *again))
        first_event(upgraded, "exchange.first")
        assert first_event(upgraded, "node.starting")["resumed_rounds"] > 0
        upgraded.until(lambda: recognises(old, "slip"))
    assert [event for node in (*nodes.values(), upgraded) for event in losses_of(node)] == []


@pytest.mark.long
def test_a_node_of_an_app_learns_with_a_stored_one_and_is_then_upgraded(tmp_path, monkeypatch):
    release = tmp_path / "release"
    extract_release(release, LAST)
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
                    patch.setenv("GOSSIPFL_NO_COMPILER", "1")
                with running(place, *node) as other:
                    fifth.status_when(other, home.path, has_learnt)
                    assert not FAULTS & {event["event"] for event in other.events()}
                    resumed = fifth.first_event(other, "node.starting")["resumed_rounds"]
                    assert bool(resumed) == (place != release)
                    assert other.stop() == 0
        fifth.status_when(stored, folder / "stall", has_learnt)


def has_learnt(status):
    return status["exchanges"] >= 10 and (status["accuracy"] or 0) > 0.85


@pytest.mark.long
def test_a_node_of_release_0_6_cannot_link(tmp_path, monkeypatch):
    release = tmp_path / "release"
    extract_release(release, SIXTH)
    with fifth.opened(tmp_path) as folder, fifth.resumed(folder, "stall") as stored:
        home = Home(folder / "old")
        operator = Operator(folder / "clusters/fruit")
        take_admission(home, operator.admit("old", home.device_key().public, ("peer",)))
        node = "node", "--state", str(home.path), "--listen", "127.0.0.1:0", *fifth.NODES["stall"]
        node += *LOCAL, "--peer", first_event(stored, "node.ready")["address"]
        monkeypatch.setenv("NUMBA_DISABLE_JIT", "1")  # it would compile its kernels
        with running(release, *node) as old:
            assert "an invalid Hello" in first_event(old, "link.failed")["reason"]
        assert "link.up" not in {event["event"] for event in old.events()}
        assert "exchange.first" not in {event["event"] for event in stored.events()}
