"""The demonstration of cameras."""

import time

import pytest
import trio

from gossipfl.common.addresses import parse_source_address
from gossipfl.data.datasets.cameras import OPEN
from gossipfl.data.pictures.decoding import decode
from gossipfl.lab.swarm import gates, watched
from gossipfl.operator.viewer import labelling
from gossipfl.sources.cameras.folder import FolderFrames
from gossipfl.sources.front_ends.scene import Scene
from tests.pretrained import network_or_skip


def test_the_address_of_a_gate_brings_pictures_that_continue_its_history(tmp_path, monkeypatch):
    network_or_skip()
    monkeypatch.setattr(gates, "HISTORY_ROWS", 1)
    gate = gates.Gate(1, tmp_path / "a gate?")
    ((_, past),) = gate.history(0)
    address, found = parse_source_address(gate.address), []
    for gate.is_open in (False, True):
        gate.save(gates.MORNING)
        picture = decode(FolderFrames(address, 60).look(time.time()), 640)
        found.append({f"scene@v1.{x.name}": y for x, y in Scene(address).read(picture).items()})
    assert found[0] == pytest.approx({x: float(y) for x, y in past.items()}, abs=5)
    assert found[1]["scene@v1.centre.vertical"] < found[0]["scene@v1.centre.vertical"] / 2


def test_a_gate_that_is_named_on_one_device_is_recognised_on_the_other(tmp_path, monkeypatch):
    network_or_skip()
    monkeypatch.setattr(watched, "ADDRESS", "127.0.0.1:0")
    monkeypatch.setattr(labelling, "ANSWER_S", 900.0)
    shown = {}
    demonstration = gates.GatesDemonstration(
        tmp_path, 0, lambda view, event: shown.update({event: view}), lambda *_: None
    )
    trio.run(demonstration.run, 0.0)
    assert demonstration.is_recognised
    for sentence in gates.BY_DAY, gates.BY_NIGHT:
        faults = {each.name: each.fault for each in shown[sentence].devices}
        assert (faults[gates.PUPIL].word, faults[gates.TEACHER]) == (OPEN, None)
