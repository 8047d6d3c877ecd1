"""Three clusters of `tests/simulation/test_local_learning.py`, with real processes."""

from contextlib import ExitStack

import pytest

import gossipfl
from tests.loopback.computers import Computer, until
from tests.simulation.local_logs import Log, without_mode
from tests.simulation.test_local_learning import ERROR_RATIO_MAX

LOG = Log(5, 15, rows=600, bend=2, has_modes=True, has_classes=False, has_codes=True, seed=3)
QUICK = "--interval-s", "0.2"
# The lone node has then refitted its first model.
ROUNDS = 60


def error_of(computer):
    """None without a model."""
    requests = [request["readings"] for request in LOG.requests()]
    answers = gossipfl.Node(computer.home / ".gossipfl/node").ask(requests)
    return LOG.error(answers) if "value" in answers[0] else None


def rounds_of(computer):
    return gossipfl.Node(computer.home / ".gossipfl/node").status()["rounds"]


def start(stack, computer, *arguments):
    return stack.enter_context(computer.serving("node", "--data", "rows.csv", *QUICK, *arguments))


@pytest.fixture(scope="module")
def lone_error(tmp_path_factory):
    lone = Computer(tmp_path_factory.mktemp("alone") / "lone")
    LOG.write(lone.home / "rows.csv")
    with ExitStack() as stack:
        start(stack, lone, "--target", "power")("node.ready")
        until(lambda: rounds_of(lone) >= ROUNDS)
        return error_of(lone)


@pytest.mark.parametrize("kind", ["unreachable", "private with other flows", "opposite laws"])
def test_a_device_answers_as_well_as_a_lone_one(tmp_path, lone_error, kind):
    first, device = Computer(tmp_path / "first"), Computer(tmp_path / "device")
    LOG.write(device.home / "rows.csv")
    options, changes = {
        "unreachable": ((), {}),
        "private with other flows": (
            ("--privacy", "epsilon=3,alone"),
            {"change": lambda row: without_mode(row) | {"flow": row["flow"] / 20}},
        ),
        "opposite laws": ((), {"law": lambda power: 112 - power}),
    }[kind]
    LOG.write(first.home / "rows.csv", rows=800, salt=1, **changes)
    with ExitStack() as inviter, ExitStack() as stack:
        start(inviter, first, "--target", "power", *options)("node.ready")
        invitation = gossipfl.Node(first.home / ".gossipfl/node").invite()
        if kind == "unreachable":
            inviter.close()
        wait = start(stack, device, "--join", invitation, "--target", "power")
        if kind == "unreachable":
            wait("join.awaited")
        else:
            wait("node.ready")
            until(lambda: rounds_of(device) >= ROUNDS)
        assert until(lambda: error_of(device)) <= ERROR_RATIO_MAX * lone_error
