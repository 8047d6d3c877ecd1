"""What only 0.9.0 left on disks is opened and continued. README.md lists the stored state."""

import json
import subprocess
from contextlib import suppress

import pytest

import gossipfl
from gossipfl.errors import DataError, StateError
from gossipfl.operator.directory import Operator
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import take_admission
from tests.compatibility import ninth_release as ninth
from tests.compatibility.fifth_release import first_event, status_when
from tests.compatibility.nodes import HERE, LOCAL, call, running
from tests.compatibility.seventh_release import STATE
from tests.compatibility.sixth_release import kept_by
from tests.compatibility.test_sixth_release import LOSSES
from tests.compatibility.test_third_release import differences
from tests.compatibility.third_release import last_printed
from tests.equipment.archives import extract

RELEASED = json.loads((HERE / "frozen" / "ninth.json").read_text())


@pytest.fixture
def stored(tmp_path_factory):
    return ninth.unpack(tmp_path_factory.mktemp("s"))


def when_started(node, method, *arguments, **options):
    def attempt():
        with suppress(StateError):  # while the node starts
            return method(*arguments, **options)

    return node.until(attempt)


def extract_release(folder, commit):
    command = "git", "archive", commit, "gossipfl"
    archive = subprocess.run(command, cwd=HERE.parents[1], capture_output=True, check=False)
    if archive.returncode:
        pytest.skip(f"needs a clone with the commit {commit}")
    extract(archive.stdout, folder)  # `python -m` prefers the package in the working directory


def losses_of(node):
    return [event for event in node.events() if event["event"].endswith(LOSSES)]


@pytest.mark.parametrize("command", ninth.COMMANDS)
def test_model_files_with_a_line_give_the_same_answers(command, stored):
    assert list(differences(RELEASED[command], last_printed(stored, command))) == []


@pytest.mark.parametrize("name", ["kiln", "room"])
def test_a_stopped_node_answers_with_its_own_model(name, stored):
    model = gossipfl.load(state=stored / name / STATE)
    assert model.evaluate(stored / f"files/{name}.csv").score > 0.9


@pytest.mark.long
def test_lessons_withdrawals_and_a_waiting_lot_are_kept(stored):
    state = stored / "room" / STATE
    program = gossipfl.Node(state=state)
    with running(stored / "room", "node") as node:
        assert kept_by(node, state) == RELEASED["room"]
        status_when(node, state, lambda status: status["readings"] == 30)
        assert when_started(node, program.learn, 21.0, id="lot")["rows"] == 3
        assert "1" in program.withdraw(id=1)
        with pytest.raises(DataError):
            program.withdraw(id="wrong")
    assert losses_of(node) == []


@pytest.mark.long
def test_an_import_can_still_be_withdrawn_and_a_withdrawn_one_stays_so(stored):
    state = stored / "dryer" / STATE
    program = gossipfl.Node(state=state)
    with running(stored / "dryer", "node") as node:
        assert kept_by(node, state) == RELEASED["dryer"]
        assert "1" in when_started(node, program.withdraw, time="2026-06-20T00:10")
        with pytest.raises(DataError):
            program.withdraw(since="2026-06-20T08:00", until="2026-06-21T00:00")
    assert losses_of(node) == []


@pytest.mark.long
def test_the_rows_of_a_private_batch_stay_used(stored):
    state = stored / "ward1" / STATE
    with running(stored / "ward1", "node") as node:
        assert kept_by(node, state) == RELEASED["ward1"]
        status = status_when(
            node, state, lambda status: status["rounds"] > RELEASED["ward1"]["rounds"]
        )
        (batch,) = status["privacy"]["batches"]
        assert batch["used_rows"] >= 540
        assert batch["learning_rows"] == 0
    assert losses_of(node) == []


@pytest.mark.long
def test_a_viewer_of_the_last_release_shows_a_local_class_as_unknown(tmp_path_factory, monkeypatch):
    release = tmp_path_factory.mktemp("r")
    extract_release(release, "428b5e313")
    monkeypatch.setenv("GOSSIPFL_NO_COMPILER", "1")
    home = tmp_path_factory.mktemp("h")
    monkeypatch.setenv("HOME", str(home))
    rows = home / "rows.csv"
    lines = [f"{i * 7 % 100 / 10},{'ok' if i * 7 % 100 < 50 else 'worn'}\n" for i in range(200)]
    rows.write_text("".join(["flow,state\n", *lines]))
    like = "--like", "rows.csv", "--target", "state"
    call(home, "cluster", "create", "hall", *like, "--show-predictions")
    operator = Operator(home / ".gossipfl/clusters/hall")
    for folder, role in ((home, "peer"), (release, "viewer")):
        state = Home(folder / STATE)
        take_admission(state, operator.admit(role, state.device_key().public, (role,)))
    with rows.open("a") as file:
        file.writelines(f"{12 + i / 10},flooded\n" for i in range(40))
    with running(home, "node", "--data", "rows.csv", "--listen", "127.0.0.1:0", *LOCAL) as node:
        viewer = "--state", str(STATE), "--peer", first_event(node, "node.ready")["address"]
        status_when(node, home / STATE, lambda status: "flooded" in str(status["predictions"]))
        shown = node.until(lambda: [x for x in shown_devices(release, *viewer) if x["predictions"]])
    ((prediction,),) = [device["predictions"] for device in shown]
    assert prediction["label"] is None
    assert "flooded" not in str(shown)


def shown_devices(folder, *options):
    with running(folder, "watch", "--json", "--no-mdns", *options) as viewer:
        viewer.process.wait()
    output = viewer.log.read_text()
    return json.loads(output[output.index("{") :])["devices"]
