"""The examples of docs/reference/python.md run, one after the other."""

from functools import partial
from unittest.mock import create_autospec

import pytest

import gossipfl
from gossipfl.cli.main import gossipfl as command
from gossipfl.node.device import take_join_file
from gossipfl.protocol.security.identity import encode_public
from gossipfl.runtime.state.home import Home
from tests.manual.pages import DOCS, blocks

PAGE = DOCS / "reference/python.md"
HERE = {"listen": "127.0.0.1:0", "mdns": False, "interval_s": 0.01, "settle_s": 0.0}


@pytest.fixture
def home(tmp_path, monkeypatch, rooms):
    """A folder with the files that the page names, and an admitted device in a home directory."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    for name in ("today.csv", "answers.csv", "readings.csv"):
        (tmp_path / name).write_text(rooms.read_text())
    device = Home(tmp_path / ".gossipfl" / "node")
    key = encode_public(device.device_key().public)
    create = ["create", "home", "--like", "rooms.csv", "--target", "window", "--standardise=none"]
    command.main(["cluster", *create], standalone_mode=False)
    command.main(["cluster", "admit", "kitchen", "--public-key", key], standalone_mode=False)
    take_join_file(device.path, tmp_path / "kitchen.join")
    # The examples have the usual settings of a home network.
    monkeypatch.setattr(gossipfl, "Node", partial(gossipfl.Node, **HERE))
    # No test may reach the addresses on the page, so only the arguments are checked.
    monkeypatch.setattr(gossipfl, "record", create_autospec(gossipfl.record, return_value=rooms))


@pytest.mark.long
@pytest.mark.usefixtures("home")
def test_examples_run(tmp_path, monkeypatch):
    first, *others = [block.text for block in blocks(PAGE)]
    assert len(others) == 10
    names = {}
    with monkeypatch.context() as patched:  # it is for a device that is in no cluster
        patched.setattr(gossipfl, "Node", partial(gossipfl.Node, tmp_path / "new"))
        exec(first, names)
    names["node"].stop()
    for text in others:
        exec(compile(text, str(PAGE), "exec"), names)
    assert names["model"].classes
    assert names["attacked"].score > 0.3
