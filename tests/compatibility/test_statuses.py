"""Commands read the status of nodes and gateways that still run the last release."""

import json

import pytest

from gossipfl.common.json_records import from_json, to_json
from gossipfl.fleet.status import NodeStatus
from gossipfl.microcontrollers.gateway.status import GatewayStatus
from tests.fleet.statuses import RELEASED


def kept(before, now):
    """`now` without the keys that `before` lacks."""
    if isinstance(before, dict):
        return {key: kept(each, now[key]) for key, each in before.items()}
    if isinstance(before, list):
        return [kept(*pair) for pair in zip(before, now, strict=True)]
    return now


@pytest.mark.parametrize("name", RELEASED)
def test_the_records_have_every_key_and_value_of_a_release(name):
    answer = RELEASED[name]
    status = from_json(GatewayStatus if "gateway" in name else NodeStatus, answer)
    assert kept(answer, json.loads(json.dumps(to_json(status)))) == answer


@pytest.mark.parametrize("name", RELEASED)
def test_the_status_of_a_release_is_shown(name, run, monkeypatch):
    answer = RELEASED[name]
    monkeypatch.setattr("gossipfl.cli.status.ask_node", lambda *_: answer)
    status, out, _ = run("status")
    assert status == 0
    assert (answer["wires"][0] if "gateway" in name else f"of cluster {answer['cluster']}") in out
    assert json.loads(run("status", "--json")[1]) == answer


def test_an_answer_of_another_kind_is_one_sentence(run, monkeypatch):
    monkeypatch.setattr("gossipfl.cli.release.ask_node", lambda *_: RELEASED["0.13 gateway"])
    status, _, errors = run("release", "status")
    assert status == 2
    assert "of another kind or version (name is missing): check --state" in errors
