"""Programs ask and teach a real node, in each of the ways that it offers."""

import http.client
import json
import os
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, closing, contextmanager
from datetime import datetime
from pathlib import Path
from types import SimpleNamespace

import pytest
import trio
from click.testing import CliRunner

import gossipfl
from gossipfl.cli.main import gossipfl as command_line
from gossipfl.common.limits import CALL_BYTES_MAX
from gossipfl.data.known_format import KnownFormat, Step
from gossipfl.errors import ConfigError, DataError
from gossipfl.monitoring.page import server
from gossipfl.protocol.devices.mqtt import publish
from gossipfl.runtime.mqtt.broker import Broker
from gossipfl.runtime.mqtt.client import Client
from gossipfl.runtime.state.format_file import FormatFile
from gossipfl.runtime.state.home import Home
from gossipfl.sources.live.rows import time_text
from tests.equipment.dryer import at, write_log, write_results
from tests.equipment.mosquitto import MOSQUITTO, NO_BROKER, free_port, mosquitto
from tests.loopback.computers import until
from tests.monitoring.page.browser import PROGRAM, open_browser

pytestmark = [pytest.mark.long, pytest.mark.skipif(MOSQUITTO is None, reason=NO_BROKER)]

ROOT = Path(__file__).resolve().parents[2]
SCHEMATHESIS = shutil.which(ROOT / "build/schemathesis/bin/schemathesis") or shutil.which(
    "schemathesis"
)
ROW = {"flow": 8.2, "pressure": 2.1}
MOISTURE = pytest.approx(26.7, abs=1.5)
QUICK = {"listen": "127.0.0.1:0", "mdns": False, "folder_interval_s": 0.2, "interval_s": 0.2}
PATIENCE_S = 240


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    port = free_port()
    with mosquitto(tmp_path_factory.mktemp("broker"), port, "allow_anonymous true"):
        yield f"127.0.0.1:{port}"


@pytest.fixture(scope="module")
def dryer(tmp_path_factory, broker):
    folder = tmp_path_factory.mktemp("dryer")
    truths = write_log(folder / "data/rows.csv", 600, 300)
    events = []
    port = free_port()
    settings = {"data": folder / "data", "target": "moisture", "alarm": ["flow > 11"], **QUICK}
    ways = {"page": str(port), "mqtt": broker, "on_event": events.append}
    with gossipfl.Node(folder / "state", **settings, **ways) as node:
        node.wait(1, PATIENCE_S)
        until(lambda: node.ask(ROW)["value"] == MOISTURE and node.ask(ROW)["interval"])
        yield SimpleNamespace(node=node, port=port, folder=folder, truths=truths, events=events)


def post(dryer, path, document, **headers):
    body = document if isinstance(document, bytes) else json.dumps(document)
    with closing(http.client.HTTPConnection("127.0.0.1", dryer.port, PATIENCE_S)) as connection:
        connection.request("POST", path, body, {"Content-Type": "application/json", **headers})
        response = connection.getresponse()
        is_json = response.headers["Content-Type"] == "application/json"
        return response.status, json.load(response) if is_json else response.read().decode()


@contextmanager
def running(*command, **options):
    with subprocess.Popen(command, text=True, **options) as process:
        try:
            yield process
        finally:
            process.terminate()


@contextmanager
def piped(state):
    """A function that sends `gossipfl predict -` a line, and returns its answer."""
    command = sys.executable, "-m", "gossipfl", "predict", "-", "--json", "--state", state
    with running(*command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:

        def ask(document):
            print(json.dumps(document), file=process.stdin, flush=True)
            return json.loads(process.stdout.readline())

        yield ask


@asynccontextmanager
async def subscribed(broker, pattern):
    session = await Client(Broker(address=broker, plain=True), 2**20).open(pattern)
    async with session.stream:
        with trio.fail_after(PATIENCE_S):
            yield session


async def exchange(session, topic, document):
    """Repeats a message until its receiver has subscribed."""
    while True:
        await session.send(publish(topic, json.dumps(document).encode()))
        with trio.move_on_after(2):
            return json.loads((await session.receive()).payload)


def test_an_answer_has_its_id_an_interval_and_reasons_that_add_up(dryer):
    status, answer = post(dryer, "/predict", {"id": 7, "readings": ROW, "explain": True})
    assert (status, answer["id"], answer["value"], answer["missing"]) == (200, 7, MOISTURE, [])
    assert answer["interval"][0] < answer["value"] < answer["interval"][1]
    assert [*answer["contributions"]] == ["flow", "pressure"]
    total = answer["baseline"] + sum(answer["contributions"].values())
    assert total == pytest.approx(answer["value"], abs=0.01)
    assert post(dryer, "/learn", {"id": 7, "value": 26.7}) == (200, {"id": 7, "rows": 1})


def test_each_request_of_a_batch_gets_its_own_reply(dryer):
    rows = ROW, {"pressure": 2.1}, {"flow": "much"}, ROW | {"flow": 500}
    _, (whole, blind, wrong, far) = post(dryer, "/predict", [{"readings": row} for row in rows])
    assert (blind["missing"], wrong["field"], far["outside"]) == (
        ["flow"],
        "readings.flow",
        ["flow"],
    )
    assert blind["interval"][1] - blind["value"] > 2 * (whole["interval"][1] - whole["value"])


@pytest.mark.parametrize(
    ("path", "document", "status", "field"),
    [
        ("/predict", b"{", 400, None),
        ("/predict", ROW, 400, "readings"),
        ("/predict", {"readings": {"flwo": 1}}, 422, "readings"),
        ("/predict", {"readings": {"flow": 10**400}}, 422, "readings.flow"),
        ("/predict", {"readings": ROW, "explian": True}, 400, "explian"),
        ("/predict", {"readings": ROW, "range": 0.9}, 400, "range"),
        ("/predict", {"readings": ROW, "machine": "oven"}, 404, "machine"),
        ("/predict", [{"readings": ROW}] * 1001, 413, None),
        ("/predict", [{"readings": ROW, "explain": True}] * 17, 413, "explain"),
        ("/learn", {"id": "never asked", "value": 1}, 404, "id"),
        ("/learn", {"time": at(-50), "value": 1}, 404, "time"),
        ("/learn", {"time": "2023-11-15", "value": 1}, 400, "time"),
        ("/learn", {"time": at(400), "value": "wet"}, 422, "value"),
        ("/learn", {"since": at(400), "value": 1}, 400, "since"),
        ("/learn", {"since": at(400), "until": 8e9, "value": 1}, 422, "until"),
    ],
)
def test_a_refusal_names_the_field(dryer, path, document, status, field):
    got, reply = post(dryer, path, document)
    assert (got, reply["field"]) == (status, field)


def test_other_sites_and_other_users_cannot_call(dryer, monkeypatch):
    truth = {"time": at(301), "value": dryer.truths[301]}
    for path, document in ("/predict", {"readings": ROW}), ("/learn", truth):
        assert post(dryer, path, document)[0] == 200
        assert post(dryer, path, document, Origin="https://example.org")[0] == 403
        assert post(dryer, path, document, Host="example.org")[0] == 421
        assert post(dryer, path, document, **{"Content-Type": "text/plain"})[0] == 415
        assert post(dryer, path, b"", **{"Content-Length": str(CALL_BYTES_MAX + 1)})[0] == 413
    monkeypatch.setattr(server, "user_of", lambda _: os.geteuid() + 1)
    assert post(dryer, "/predict", {"readings": ROW})[0] == 403
    assert post(dryer, "/learn", truth)[0] == 403


def test_python_reaches_a_node_that_runs_elsewhere(dryer):
    client = gossipfl.Node(dryer.folder / "state")
    assert client.status()["rounds"]
    assert [answer["value"] for answer in client.ask([ROW, ROW], id=["a", "b"])] == [MOISTURE] * 2
    assert [reply.get("rows") for reply in client.learn([26.7, 26.7], id=["a", "c"])] == [1, None]
    with pytest.raises(DataError, match="time: the node has no usable readings at"):
        client.learn(3, time=at(-9))
    model = client.model()
    assert model.ask(ROW)["value"] == pytest.approx(model.predict([[8.2, 2.1]])[0])
    assert model.predict(ROW) == model.predict([[8.2, 2.1]])


def test_all_ways_subtract_a_sensor_offset_that_an_earlier_release_has_stored(tmp_path):
    write_log(tmp_path / "rows.csv", 100, 100)
    (tmp_path / "new.csv").write_text(f"time,flow,pressure\n{time_text(at(900))},8,2\n")
    home = Home(tmp_path / "state")
    node = gossipfl.Node(home.path, data=tmp_path / "rows.csv", target="moisture", **QUICK)
    with node:
        node.wait(1, PATIENCE_S)
    known = KnownFormat(steps=(Step("flow", at(800), 3.0),))
    FormatFile(home.format, tmp_path / "rows.csv").save(known)
    with node:
        for model in node.model(), gossipfl.Node(home.path).model():
            wanted = model.predict([[5, 2]])
            assert wanted != model.predict([[8, 2]])
            assert model.predict(tmp_path / "new.csv") == wanted
            assert model.predict({"flow": 8, "pressure": 2}) == wanted
        rows = [{"flow": 5, "pressure": 2}, {"flow": 8, "pressure": 2}]
        before, after = node.ask(rows, time=[at(700), at(900)])
        assert before["value"] == pytest.approx(after["value"])


def test_the_pipe_answers_every_line_and_the_node_knows_its_ids(dryer):
    with piped(dryer.folder / "state") as ask:
        assert ask({"id": "piped", "readings": ROW})["value"] == MOISTURE
        assert ask("nonsense")["status"] == 400
        assert len(ask([{"readings": ROW}] * 2)) == 2
    assert dryer.node.learn(26.7, id="piped")["rows"] == 1


def test_label_takes_values_and_files_and_says_what_teaches_nothing(dryer):
    assert dryer.node.label(f"moisture={dryer.truths[310]}", at(310)).endswith("(1 row)")
    assert "does not teach the target moisture" in dryer.node.label("404", at(500), at(520))
    dryer.node.withdraw(1)
    write_results(dryer.folder / "lab.csv", {311: dryer.truths[311], 900: 20})
    command = sys.executable, "-m", "gossipfl", "label", "--import", "lab.csv", "--state", "state"
    done = subprocess.run(command, cwd=dryer.folder, capture_output=True, text=True)
    assert done.stdout == "The model learns 1 of 2 results.\n"
    assert done.returncode
    assert "no usable readings at" in done.stderr


def test_an_import_counts_a_line_that_a_later_one_for_its_row_overrules(dryer):
    truth = dryer.truths[312]
    write_results(dryer.folder / "near.csv", {312: truth + 3, 312.1: truth, 312.2: truth})
    command = sys.executable, "-m", "gossipfl", "label", "--import", "near.csv", "--state", "state"
    done = subprocess.run(command, cwd=dryer.folder, capture_output=True, text=True, check=True)
    assert done.stdout.startswith("The model learns 2 of 3 results. 1 line is overruled by a later")


async def test_mqtt_answers_every_request_in_order(dryer, broker):
    async with subscribed(broker, "gossipfl/+/+/state") as session:
        prefix = (await session.receive()).topic.removesuffix("/state")
    async with subscribed(broker, f"{prefix}/+/reply") as session:
        names = [f"m{number}" for number in range(200)]
        for name in names:
            question = json.dumps({"id": name, "readings": ROW})
            await session.send(publish(f"{prefix}/predict", question.encode()))
        await session.send(publish(f"{prefix}/learn", b'{"id": "m3", "value": 26.7}'))
        await session.send(publish(f"{prefix}/predict", b"\xff"))
        *answers, receipt, refusal = [
            json.loads((await session.receive()).payload) for _ in range(202)
        ]
        assert [(each["id"], each["value"]) for each in answers] == [(x, MOISTURE) for x in names]
        assert (receipt["id"], receipt["status"], refusal["status"]) == ("m3", 403, 400)
        await session.send(publish(f"{prefix}/predict", b" " * 2 * CALL_BYTES_MAX))
        assert json.loads((await session.receive()).payload)["status"] == 413


async def test_a_client_without_a_login_cannot_choose_what_an_id_teaches(dryer, broker):
    async with subscribed(broker, "gossipfl/+/+/state") as session:
        prefix = (await session.receive()).topic.removesuffix("/state")
    questions = [{"id": "guest", "readings": ROW}, {"readings": ROW}, {"id": 0}, {"id": ""}, 5]
    async with subscribed(broker, f"{prefix}/predict/reply") as session:
        replies = await exchange(session, f"{prefix}/predict", questions)
    assert [reply.get("id") for reply in replies] == ["guest", None, 0, None, None]
    assert [reply.get("status") for reply in replies] == [None, None, 400, 400, 400]
    lesson = {"id": "guest", "value": 26.7}
    assert (await trio.to_thread.run_sync(post, dryer, "/learn", lesson))[0] == 404


@pytest.mark.skipif(PROGRAM is None, reason="no Chromium is installed")
async def test_the_page_shows_what_a_changed_reading_does_and_takes_a_result(dryer, tmp_path):
    async def fill(name, value):
        field = f"document.querySelector('#trial [name={name}]')"
        await tab.run(f"{field}.value = '{value}'")
        await tab.run(f"{field}.dispatchEvent(new Event('input', {{bubbles: true}}))")

    shown = "document.querySelector('#trial').innerText"
    value = "parseFloat(document.querySelector('#trial output')?.textContent)"
    async with open_browser() as tab:
        await tab.resize(1200, 1000)
        await tab.call("Emulation.setTimezoneOverride", timezoneId="Asia/Tokyo")
        await tab.open(f"http://127.0.0.1:{dryer.port}/")
        await tab.wait(f"{value} < 25")
        await fill("flow", 9.5)
        await tab.wait(f"{value} > 28")
        assert await tab.run(
            rf"/Between [\d.]+ and [\d.]+ in 9 of 10[^]*flow\s+\+\d/.test({shown})"
        )
        await fill("moisture", await tab.run(value))
        await tab.run("document.querySelector('#teach button').click()")
        await tab.wait(f"{shown}.includes('for these readings')")
        await fill("pressure", "")
        await tab.wait(f"{shown}.includes('pressure is missing')")
        await fill("time", datetime.fromtimestamp(at(320)).isoformat())
        await fill("moisture", dryer.truths[320])
        await tab.run("document.querySelector('#teach button').click()")
        await tab.wait(f"{shown}.includes('for the readings of that time')")
        newest = "document.querySelector('#lessons li')"
        await tab.wait(f"{newest}.textContent.includes('for the readings of')")
        await tab.draw(tmp_path / "trial.png")
        await tab.run(f"{newest}.querySelector('button').click()")
        await tab.wait(f"{shown}.includes('Withdrawn')")
        assert post(dryer, "/learn", {"time": at(320), "withdraw": True})[0] == 404
        await tab.resize(390, 900)
        await tab.wait("document.documentElement.scrollWidth <= 390")
        assert tab.complaints == []


@pytest.mark.soak
@pytest.mark.skipif(shutil.which("npm") is None, reason="no npm is installed")
async def test_the_flow_of_the_examples_runs_in_node_red(dryer, broker, tmp_path):
    place = ROOT / "build/node-red"
    program = place / "node_modules/.bin/node-red"
    if not program.exists():
        await trio.run_process(
            ["npm", "install", "--prefix", place, "--ignore-scripts", "node-red@4"]
        )
    flow = (ROOT / "examples/node-red.json").read_text()
    flow = flow.replace(":7480/", f":{dryer.port}/").replace('"1883"', f'"{broker.split(":")[1]}"')
    (tmp_path / "flows.json").write_text(flow)
    settings = {"httpAdminRoot": False, "httpNodeRoot": False, "telemetry": {"enabled": False}}
    (tmp_path / "settings.js").write_text(f"module.exports = {json.dumps(settings)}")
    with running(program, "--userDir", tmp_path, "flows.json", env={"PATH": os.environ["PATH"]}):
        async with subscribed(broker, "dryer/moisture") as session:
            answer = await exchange(session, "dryer/readings", ROW | {"lot": "red"})
        async with subscribed(broker, "lab/receipts") as session:
            receipt = await exchange(session, "lab/results", {"lot": "red", "moisture": 26.7})
    assert (answer["id"], answer["value"], receipt) == ("red", MOISTURE, {"id": "red", "rows": 1})


def test_training_and_alarms_go_on_under_load(dryer):
    def count(name):
        return sum(event["event"] == name for event in [*dryer.events])

    def ask_until_both_have_happened(document):
        end_s = time.monotonic() + PATIENCE_S
        while count("round") < rounds + 3 or not count("alarm.began"):
            assert post(dryer, "/predict", document)[0] in (200, 429)
            assert time.monotonic() < end_s

    rounds = count("round")
    documents = [{"readings": ROW}, [{"readings": ROW, "explain": True}] * 16] * 3
    with ThreadPoolExecutor(len(documents)) as pool:
        callers = pool.map(ask_until_both_have_happened, documents)
        with (dryer.folder / "data/rows.csv").open("a") as file:
            file.writelines(f"{time_text(time.time() // 1 - ago)},12,2,\n" for ago in (120, 60, 0))
        dryer.node.learn(dryer.truths[0] + 0.1, time=at(0))
        list(callers)


@pytest.mark.skipif(SCHEMATHESIS is None, reason="no schemathesis is installed")
@pytest.mark.parametrize("examples", [15, pytest.param(500, marks=pytest.mark.soak)])
def test_the_node_keeps_to_its_openapi_description(dryer, tmp_path, examples):
    base = f"http://127.0.0.1:{dryer.port}"
    # 503 is a documented answer. A well-formed request can still be unfit for this model.
    checks = "status_code_conformance,content_type_conformance,response_schema_conformance"
    command = [SCHEMATHESIS, "run", f"{base}/openapi.json", "--url", base, "--checks", checks]
    command += ["--seed", "1", "--max-examples", str(examples), "--suppress-health-check", "all"]
    command += ["--phases", "examples,coverage,fuzzing"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout
    assert "Tested: 6" in done.stdout


def test_a_label_teaches_its_class_to_an_open_pipe_and_ids_outlast_a_restart(tmp_path):
    kinds = [(8, 2, "ok"), (3, 5, "clogged")] * 100 + [(8, 0.5, "")] * 100
    lines = [
        f"{time_text(at(row))},{flow + row * 7 % 11 / 20},{pressure + row * 5 % 13 / 50},{state}\n"
        for row, (flow, pressure, state) in enumerate(kinds)
    ]
    (tmp_path / "rows.csv").write_text("time,flow,pressure,state\n" + "".join(lines))
    row = {"flow": 8.2, "pressure": 0.6}
    node = gossipfl.Node(tmp_path / "state", data=tmp_path / "rows.csv", target="state", **QUICK)
    with node:
        node.wait(3, PATIENCE_S)
        with piped(tmp_path / "state") as ask:
            for name in "first", "later":
                refusal = ask(dict.fromkeys(row) | {"id": name})
                assert (refusal["id"], refusal["status"]) == (name, 422)
                assert "class" in ask(row)
            until(lambda: ask(row | {"id": 4})["class"] == "ok")
            assert ask(row | {"id": 5})["id"] == 5
            assert "whose classes are clogged" in node.label("rusty", at(10), at(20))
            assert "learns it from 100 rows" in node.label("Clogged", at(200), at(299))
            until(lambda: ask(row | {"id": 6})["class"] == "clogged")
        assert node.ask(row, id="kept", explain=True)["class"] == "clogged"
    with node:
        with pytest.raises(DataError, match="none of the classes"):
            node.learn("rusty", time=at(5))
        assert "is a new class" in node.learn("rusty", id="kept")["note"]
        assert node.learn("clogged", id="kept")["rows"] == 1


def label(state, *arguments):
    done = CliRunner().invoke(command_line, ["label", *arguments, "--state", str(state)])
    return f"{done.output}{done.exception or ''}"


@pytest.mark.parametrize("cell", ["<0,5", "n.d."])
def test_an_import_refuses_what_is_no_exact_number(dryer, tmp_path, cell):
    path = tmp_path / "lab.csv"
    path.write_text(f"time;moisture\n{time_text(at(330))};25,3\n{time_text(at(331))};{cell}\n")
    reply = label(dryer.folder / "state", "--import", str(path))
    assert f"line 3, column 'moisture': '{cell}' is no exact number" in reply


def test_results_have_the_zone_and_the_names_of_the_data(tmp_path):
    kinds = [(8, "ok"), (3, "clogged")] * 30
    lines = (
        f"2023-12-04 10:{row:02},{flow + row * 7 % 11 / 20},{kind}\n"
        for row, (flow, kind) in enumerate(kinds)
    )
    (tmp_path / "rows.csv").write_text("time,flow,zustand\n" + "".join(lines))
    state = tmp_path / "state"
    own = {"time_zone": "Pacific/Marquesas", "columns": ["state=zustand"], **QUICK}
    with gossipfl.Node(state, data=tmp_path / "rows.csv", target="state", **own) as node:
        node.wait(1, PATIENCE_S)
        assert "10:10 -0930 (1 row)" in node.label("zustand=ok", "2023-12-04 10:10")
        assert "10:10 -0930 (1 row)" in label(state, "zustand=ok", "--since", "2023-12-04 10:10")
        reply = node.label("clogged", "2023-12-04 19:50 UTC", "2023-12-04 19:51 UTC")
        assert "learns it from 2 rows. In the time zone of the data" in reply
        assert "10:20 to 10:21" in reply
        assert "teaches nothing" not in reply + label(state, "--list")
    for word in "state=ok", "zustand=ok":
        with pytest.raises(ConfigError, match="only a running node"):
            node.label(word, at(0))
    assert "“valve=open”" in node.label("valve=open", at(0), at(9))
