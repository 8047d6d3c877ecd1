"""What only 0.11.0 left on disks is opened and continued. README.md lists the stored state."""

import json
import re
import shlex

import pytest

import gossipfl
from tests.compatibility import eleventh_release as eleventh
from tests.compatibility.fifth_release import status_when
from tests.compatibility.nodes import HERE, running
from tests.compatibility.seventh_release import STATE
from tests.compatibility.sixth_release import kept_by
from tests.compatibility.test_ninth_release import losses_of, when_started
from tests.compatibility.test_third_release import differences
from tests.compatibility.third_release import last_printed

RELEASED = json.loads((HERE / "frozen" / "eleventh.json").read_text())


@pytest.fixture
def stored(tmp_path_factory):
    return eleventh.unpack(tmp_path_factory.mktemp("s"))


@pytest.mark.parametrize("command", eleventh.COMMANDS)
def test_model_files_with_a_head_or_pruned_units_give_the_same_answers(command, stored):
    assert list(differences(RELEASED[command], last_printed(stored, command))) == []


def test_a_stopped_node_keeps_its_correction(stored):
    model = gossipfl.load(state=stored / "study" / STATE)
    noon, evening = (model.ask({"hour": hour})["value"] for hour in (12, 19))
    assert noon == pytest.approx(21, abs=0.5)
    assert evening == pytest.approx(23, abs=0.7)


@pytest.mark.long
def test_the_store_keeps_its_lessons_and_a_waiting_lot(stored):
    state = stored / "room" / STATE
    with running(stored / "room", "node") as node:
        assert kept_by(node, state) == RELEASED["room"]
        status_when(node, state, lambda status: status["readings"] == 81)
        assert when_started(node, gossipfl.Node(state=state).learn, 21.0, id="lot")["rows"] == 3
    assert losses_of(node) == []


@pytest.mark.long
def test_a_repaired_store_reports_its_kept_file(stored):
    state = stored / "hall" / STATE
    with running(stored / "hall", "node") as node:
        assert kept_by(node, state) == RELEASED["hall"]
        status = status_when(node, state, lambda status: status["readings"] == 79)
    assert any("damaged" in each["problem"] for each in status["problems"])


@pytest.mark.long
def test_lessons_that_have_paid_in_one_task_stay_blank_in_the_other(stored):
    def blank_rows(status):
        return max((batch["blank_rows"] for batch in status["privacy"]["batches"]), default=0)

    state = stored / "ward" / STATE
    with running(stored / "ward", "node") as node:
        assert kept_by(node, state) == RELEASED["ward"]
        status = status_when(node, state, lambda status: blank_rows(status) >= 170)
    assert status["privacy"]["epsilon"] <= 3.001
    assert losses_of(node) == []


@pytest.mark.long
def test_saved_settings_and_the_command_of_a_unit_start_their_nodes(stored):
    unit = (stored / "pi/.config/systemd/user/gossipfl-node.service").read_text()
    _, *of_unit = shlex.split(re.search(r"(?m)^ExecStart=(.*)", unit)[1])
    assert "--no-own-offsets" in of_unit
    for name, command in ("shed", ["node"]), ("pi", of_unit):
        with running(stored / name, *command) as node:
            status_when(node, stored / name / STATE, lambda status: status["readings"] == 200)
        assert gossipfl.load(state=stored / name / STATE).inputs == ("flow", "pressure")
