"""A node runs inside a program: in a thread, in trio and beside asyncio."""

import asyncio
import os
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

import numpy as np
import pytest
import trio

import gossipfl
from gossipfl.cluster.draft import Draft
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError, DataError, StateError
from gossipfl.gossip.loop.rounds import Rounds
from gossipfl.jobs import defined
from gossipfl.learning.models.sequential import perceptron
from gossipfl.node import dropped_files
from gossipfl.operator.directory import Operator
from gossipfl.runtime.state.home import Home

PATIENCE_S = 120.0
QUICK = {"listen": "127.0.0.1:0", "mdns": False, "interval_s": 0.02, "settle_s": 0.0}


@pytest.fixture
def folder():
    """Shorter than tmp_path: the names of sockets are bounded."""
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as path:
        yield Path(path)


@pytest.fixture
def device(folder):
    """Makes the settings of an admitted device with readings of its own."""
    schema = Schema(columns=3, target="y", classes=("cold", "warm"))
    # A lone node would wait for the statistics of others.
    manifest = Manifest(
        cluster="home", schema=schema, layers=perceptron((8,)), keep_ratio=0.2, standardise="none"
    )
    operator = Operator.create(folder / "cluster", manifest)

    def make(name):
        rng = np.random.default_rng(len(name))
        warm = rng.integers(0, 2, 200)
        points = rng.normal(size=(200, 3)) + 3 * warm[:, None]
        np.savez(folder / f"{name}.npz", X=points, y=warm)
        key = Home(folder / name).device_key().public
        (folder / f"{name}.join").write_bytes(operator.admit(name, key, ("peer",)))
        files = {"join": folder / f"{name}.join", "data": folder / f"{name}.npz"}
        return {"state": folder / name, **files, **QUICK}

    return make


def test_a_thread_runs_a_node_that_learns_answers_and_frees_its_directory(device, monkeypatch):
    settings = device("kitchen")
    with gossipfl.Node(**settings) as node:
        node.wait(rounds=30, timeout_s=PATIENCE_S)
        assert node.status()["name"] == "kitchen"
        assert node.model().classes == ("cold", "warm")
        assert node.predict([[0, 0, 0], [3, 3, 3]]).tolist() == ["cold", "warm"]
        with monkeypatch.context() as forked:  # a child has another id, and no loop that answers
            forked.setattr(os, "getpid", os.getppid)
            forked.setattr(node, "_token", None)
            assert node.status()["name"] == "kitchen"
            assert node.model().classes == ("cold", "warm")
        with pytest.raises(StateError, match="another gossipfl runs in"):
            gossipfl.Node(**settings).start()
        with pytest.raises(StateError, match="this node runs already"):
            node.start()
    with pytest.raises(StateError, match="does not run: start it"):
        node.status()
    with pytest.raises(StateError, match=r"call `start\(\)`"):
        node.ask({"a": 1})
    with node:
        assert node.status()["rounds"] >= 30
    assert not [each for each in threading.enumerate() if each.name == "gossipfl node"]


def test_a_model_from_before_the_first_round_comes_with_a_warning(device, monkeypatch):
    async def never(*_):
        await trio.sleep_forever()

    monkeypatch.setattr(Rounds, "_run_round", never)
    with gossipfl.Node(**device("a")) as node, pytest.warns(UserWarning, match="learnt nothing"):
        node.model()


def test_two_nodes_of_one_program_exchange_models(device):
    with gossipfl.Node(**device("kitchen")) as kitchen:
        address = kitchen.status()["address"]
        with gossipfl.Node(**device("garage"), peer=[address]) as garage:
            # The handshake may take many rounds on a busy machine.
            waited = (garage.wait(number, PATIENCE_S) for number in range(1, 10_000))
            assert any(kitchen.status()["exchanges"] for _ in waited)


async def test_a_trio_program_runs_a_node_in_its_nursery(device):
    learnt = trio.Event()

    def watch(event):
        if event["event"] == "round":
            learnt.set()

    settings = device("kitchen")
    node = gossipfl.Node(**settings, on_event=watch)
    with trio.fail_after(PATIENCE_S):
        async with trio.open_nursery() as nursery:
            address = await nursery.start(node.run)
            assert node.status()["address"] == address
            await learnt.wait()
            nursery.cancel_scope.cancel()
    with pytest.raises(StateError, match="does not run"):
        node.status()
    Home(settings["state"]).lock()


def test_an_asyncio_program_waits_in_a_thread(device):
    async def main():
        node = await asyncio.to_thread(gossipfl.Node(**device("kitchen")).start)
        await asyncio.to_thread(node.wait, 5, PATIENCE_S)
        found = node.status()["rounds"]
        await asyncio.to_thread(node.stop)
        return found

    assert asyncio.run(main()) >= 5


def test_events_go_to_a_function(device):
    events = []
    with gossipfl.Node(**device("kitchen"), on_event=events.append, rounds=3) as node:
        node.wait(timeout_s=PATIENCE_S)
    names = [event["event"] for event in events]
    assert names.index("node.starting") < names.index("node.ready") < names.index("node.stopped")


@pytest.mark.long
@pytest.mark.parametrize("end", ["", "raise SystemExit(3)", "1 / 0"])
def test_the_end_of_a_program_loses_no_training(device, end):
    settings = {name: str(value) for name, value in device("kitchen").items() if name not in QUICK}
    program = f"""
import gossipfl
node = gossipfl.Node(**{settings | QUICK}, checkpoint_interval_s=1e6).start()
node.wait(rounds=20)
{end}
"""
    command = [sys.executable, "-c", program]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    assert done.returncode == {"": 0, "1 / 0": 1}.get(end, 3), done.stderr
    assert "threading" not in done.stderr
    with gossipfl.Node(**settings | QUICK | {"interval_s": 1e6}) as node:
        assert node.status()["rounds"] >= 20


def test_settings_come_from_a_file_and_from_arguments(device, folder):
    settings = device("kitchen")
    (folder / "node.toml").write_text(f'state = "{settings.pop("state")}"\nseed = 3')
    with gossipfl.Node(config=folder / "node.toml", **settings) as node:
        assert node.status()["name"] == "kitchen"


def test_errors_reach_the_program(device, folder, caplog):
    with pytest.raises(ConfigError, match=r"Node: unknown key.* did you mean 'interval_s'"):
        gossipfl.Node(folder / "new", intervall_s=3)
    with pytest.raises(ConfigError, match="gossipfl cluster admit NAME --public-key gfl1-"):
        gossipfl.Node(folder / "new", **QUICK).start()
    settings = device("kitchen")
    with pytest.raises(DataError, match="absent"):
        gossipfl.Node(**settings | {"data": folder / "absent.csv"}).start()

    def fail(event):
        if event["event"] == "node.ready":
            raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError), gossipfl.Node(**settings, on_event=fail):
        pass
    assert "on_event has failed for the event node.ready" in caplog.text
    with gossipfl.Node(**settings) as node, pytest.raises(TimeoutError):
        node.wait(rounds=10**9, timeout_s=0.01)


def test_a_node_with_a_draft_learns_once_a_definition_is_copied_to_it(folder, monkeypatch):
    monkeypatch.setattr(dropped_files, "INTERVAL_S", 0.05)
    monkeypatch.setattr(defined, "PASS_ON_S", 0.0)
    operator, home = Operator.create(folder / "cluster", Draft.of("home", {})), Home(folder / "pi")
    (folder / "pi.join").write_bytes(operator.admit("pi", home.device_key().public, ("peer",)))
    (folder / "rows.csv").write_text("x,y\n" + "".join(f"{x},{2 * x}\n" for x in range(50)))
    manifest = Manifest(cluster="home", schema=Schema(columns=("x",), target="y"), layers=())
    given = {"join": folder / "pi.join", "data": folder / "rows.csv", **QUICK}
    with gossipfl.Node(home.path, **given) as node:
        address = node.status()["address"]
        with pytest.raises(StateError, match="no model yet"):
            node.model()
        home.definition.write_bytes(operator.define([manifest], {}).signed)
        node.wait(rounds=3, timeout_s=PATIENCE_S)
        assert node.predict([[1.0]]).size == 1
        assert (node.status()["address"], node.status()["definition"]["number"]) == (address, 1)
