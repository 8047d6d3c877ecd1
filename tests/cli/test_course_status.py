"""What `gossipfl status` says about courses of private clusters."""

import pytest

from gossipfl.cli.status import describe_course
from tests.fleet.statuses import status_of

COURSE = {
    "number": 2,
    "state": "running",
    "problem": None,
    "members": 16,
    "partners": 15,
    "revoked": 0,
    "betrayed_epsilon": 10.5,
}


@pytest.mark.parametrize(
    ("changes", "text"),
    [
        ({"number": 0, "state": "none", "members": None}, "the operator starts it with"),
        ({"state": "other", "members": None}, "2 began without this device"),
        ({"state": "refused", "problem": "too little noise"}, "2 refused: too little noise"),
        ({}, "2, with 16 devices; epsilon holds even if one device helps an attacker; if all 15"),
        ({"revoked": 2}, "2 of 15 devices with which this one shares noise are revoked"),
        ({"state": "paused", "revoked": 6}, "until a new run begins: training is paused"),
    ],
)
def test_each_state_says_what_happens_next(changes, text):
    answer = {"state": "training", "course": {**COURSE, **changes}}
    ((label, found),) = describe_course(status_of(answer))
    assert label == "training run"
    assert text in found


@pytest.mark.parametrize(
    "answer", [{}, {"course": None}, {"course": COURSE, "state": "coordinating"}]
)
def test_other_nodes_have_no_such_line(answer):
    assert describe_course(status_of(answer)) == []
