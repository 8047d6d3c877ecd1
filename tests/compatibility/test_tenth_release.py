"""What only 0.10.0 left on disks is opened and continued. README.md lists the stored state."""

import json

import pytest

import gossipfl
from tests.compatibility import tenth_release as tenth
from tests.compatibility.fifth_release import status_when
from tests.compatibility.nodes import HERE, running
from tests.compatibility.seventh_release import STATE
from tests.compatibility.sixth_release import kept_by
from tests.compatibility.test_ninth_release import losses_of, when_started
from tests.compatibility.test_third_release import differences
from tests.compatibility.third_release import last_printed

RELEASED = json.loads((HERE / "frozen" / "tenth.json").read_text())


@pytest.fixture
def stored(tmp_path_factory):
    return tenth.unpack(tmp_path_factory.mktemp("s"))


@pytest.mark.parametrize("command", tenth.COMMANDS)
def test_calibrated_and_local_model_files_give_the_same_answers(command, stored):
    assert list(differences(RELEASED[command], last_printed(stored, command))) == []


def test_a_stopped_node_keeps_its_local_column_and_class(stored):
    model = gossipfl.load(state=stored / "mill2" / STATE)
    assert "worn" in model.classes
    assert model.evaluate(stored / "files/mill.csv").score > 0.9


@pytest.mark.long
def test_the_store_keeps_its_lessons_and_a_waiting_lot(stored):
    state = stored / "room" / STATE
    program = gossipfl.Node(state=state)
    with running(stored / "room", "node") as node:
        assert kept_by(node, state) == RELEASED["room"]
        status_when(node, state, lambda status: status["readings"] == 41)
        assert when_started(node, program.learn, 21.0, id="lot")["rows"] == 3
    assert losses_of(node) == []


@pytest.mark.long
def test_lessons_in_the_write_ahead_log_of_a_killed_node_count(stored):
    state = stored / "hall" / STATE
    with running(stored / "hall", "node") as node:
        assert kept_by(node, state) == RELEASED["hall"]
        status_when(node, state, lambda status: status["readings"] == 40)
    assert losses_of(node) == []


@pytest.mark.long
def test_the_days_of_a_private_batch_stay_spent(stored):
    state = stored / "home" / STATE
    with running(stored / "home", "node") as node:
        assert kept_by(node, state) == RELEASED["home"]
        status = status_when(
            node, state, lambda status: status["rounds"] > RELEASED["home"]["rounds"]
        )
        (batch,) = status["privacy"]["batches"]
        assert batch["per"] == "day"
        assert batch["used_rows"] >= 200
    assert losses_of(node) == []
