"""What only 0.12.0 left on disks is opened and continued. README.md lists the stored state."""

import json
import re
import runpy
import shlex
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

import gossipfl
from tests.compatibility import twelfth_release as twelfth
from tests.compatibility.fifth_release import status_when
from tests.compatibility.nodes import HERE, running
from tests.compatibility.seventh_release import FORMER_HOME, STATE
from tests.compatibility.sixth_release import kept_by
from tests.compatibility.test_ninth_release import losses_of, when_started
from tests.compatibility.test_third_release import differences
from tests.compatibility.third_release import last_printed

RELEASED = json.loads((HERE / "frozen" / "twelfth.json").read_text())
FORMER_WEBHOOK = "127.0.0.1:24819"


@pytest.fixture
def stored(tmp_path_factory):
    return twelfth.unpack(tmp_path_factory.mktemp("s"))


@pytest.mark.parametrize("command", twelfth.COMMANDS)
def test_model_files_with_opaque_names_or_a_counter_give_the_same_answers(command, stored):
    assert list(differences(RELEASED[command], last_printed(stored, command))) == []


def test_a_model_file_and_its_export_keep_their_codes_for_missing_readings(stored):
    rows = [{"level": -1, "water": 25}, {"level": 30, "water": -127}]
    expected = pytest.approx([28.86, 17.72], abs=0.01)
    answers = gossipfl.load(stored / "files/tank.model").ask(rows)
    assert [answer["value"] for answer in answers] == expected
    predict = runpy.run_path(str(stored / "files/tank.py"))["predict"]
    assert predict([[*row.values()] for row in rows]).ravel().tolist() == expected


@pytest.mark.parametrize(("name", "own"), [("saw1", "steel"), ("saw2", "nylon")])
def test_a_stopped_node_finds_only_its_own_texts_under_the_opaque_names(name, own, stored):
    inputs = gossipfl.load(state=stored / name / STATE, shared=True).inputs
    materials = [each.partition("=")[2] for each in inputs if each.startswith("material=")]
    assert len(materials) == 3
    assert {text for text in materials if not text.startswith("hidden-")} == {"brass", own}


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "rows"), [("saw1", 140), ("saw2", 140), ("oven", 200), ("kiln", 170)]
)
def test_a_node_keeps_its_rows_and_trains_on(name, rows, stored):
    state = stored / name / STATE
    with running(stored / name, "node") as node:
        assert kept_by(node, state) == RELEASED[name]
        status = status_when(node, state, lambda x: x["rounds"] > RELEASED[name]["rounds"])
    assert status["readings"] >= rows
    assert losses_of(node) == []


@pytest.mark.long
def test_lessons_from_the_page_keep_their_ids_and_undone_ones_stay_away(stored):
    ids = json.loads((stored / "files/ids.json").read_text())
    state = stored / "bench" / STATE
    with running(stored / "bench", "node") as node:
        assert kept_by(node, state) == RELEASED["bench"]
        program = gossipfl.Node(state=state)
        when_started(node, program.withdraw, id=f"gossipfl-page-{ids['the first lesson']}")
        with pytest.raises(gossipfl.DataError):
            program.withdraw(id=f"gossipfl-page-{ids['one undone in the list']}")
    assert losses_of(node) == []


@pytest.fixture
def messages(stored):
    """What arrives at the webhook of the stored secrets, which moves to a free port."""
    received = []

    class Webhook(BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            received.append(json.loads(body) | {"path": self.path})
            self.send_response(200)
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Webhook) as server:
        address = f"127.0.0.1:{server.server_port}"
        for path in stored.rglob("*.secrets"):
            path.write_text(path.read_text().replace(FORMER_WEBHOOK, address))
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        yield received
        server.shutdown()


def read_unit(home, monkeypatch):
    """Sets the variables of the unit's private file. Returns its arguments, without its ports."""
    unit = (home / ".config/systemd/user/gossipfl-node.service").read_text()
    keys = dict(re.findall(r"(?m)^(\w+)=(.*)", unit.replace(FORMER_HOME, str(home.parent))))
    for assignment in shlex.split(Path(keys["EnvironmentFile"]).read_text()):
        monkeypatch.setenv(*assignment.split("=", 1))
    command = re.sub(r"--listen \S+ --peer \S+", "--listen 127.0.0.1:0", keys["ExecStart"])
    return shlex.split(command)[1:]


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "path"), [("cold1", "/one?key=public-1"), ("cold2", "/two?key=public%202")]
)
def test_a_stored_alarm_ends_with_its_record_at_the_secret_address(
    name, path, stored, messages, monkeypatch
):
    home = stored / name
    command = read_unit(home, monkeypatch) if name == "cold2" else ["node"]
    with running(home, *command) as node:
        status_when(node, home / STATE, lambda status: status.get("alarms"))
        with (home / "rows.csv").open("a") as log:
            log.writelines(f"2026-09-07 08:{minute}:00,5.0,20,358\n" for minute in range(20, 30))
        (end,) = node.until(lambda: [x for x in messages if x["event"] == "alarm.ended"])
    assert (end["path"], end["crossings"]) == (path, 2)
    assert end["extreme"] == pytest.approx(11.7)
    assert "alarm.began" not in {message["event"] for message in messages}
    assert losses_of(node) == []
