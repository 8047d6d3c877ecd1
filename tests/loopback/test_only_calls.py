"""Real nodes that have no other rows than those of calls."""

import datetime as dt
import http.client
import json
import os
import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

import numpy as np
import pytest

import gossipfl
from gossipfl.protocol.devices.mqtt import publish
from tests.equipment.mosquitto import MOSQUITTO, NO_BROKER, free_port, mosquitto
from tests.loopback.computers import DEADLINE_S, Computer, until
from tests.loopback.test_calls import subscribed

CENTRES = {"ok": (10, 5), "worn": (14, 5), "clogged": (10, 9)}
OFFLINE = {"listen": "127.0.0.1:0", "mdns": False}


@pytest.fixture
def rng():
    return np.random.default_rng(0)


@pytest.fixture(autouse=True)
def own_home(tmp_path, monkeypatch):
    """A first node keeps its cluster's key there."""
    monkeypatch.setenv("HOME", str(tmp_path))


class Pump:
    """A program that asks by HTTP on one connection, and teaches by Python."""

    def __init__(self, home, stack, rng):
        self.computer = Computer(home)
        self.node = gossipfl.Node(home / ".gossipfl/node")
        self.port = free_port()
        self.stack = stack
        self.rng = rng
        self.factor = 1
        self.has_noise = False
        self.has_answered = False
        self.lessons = 0

    def start(self, *arguments):
        usual = "--page", str(self.port), "--interval-s", "0.2", "--save"
        self.wait = self.stack.enter_context(self.computer.serving("node", *usual, *arguments))
        self.wait("node.ready")
        connection = http.client.HTTPConnection("127.0.0.1", self.port, DEADLINE_S)
        self.connection = self.stack.enter_context(closing(connection))

    def ask(self, state):
        flow, pressure = CENTRES[state]
        readings = {"flow": flow * self.factor, "pressure": pressure, "noise": 60}
        body = json.dumps({"readings": readings})
        self.connection.request("POST", "/predict", body, {"Content-Type": "application/json"})
        answer = json.load(self.connection.getresponse())
        assert "error" not in answer
        assert answer["class"] or not self.has_answered, answer
        self.has_answered = bool(answer["class"])
        return answer

    def teach(self, *states):
        rows = []
        for state in states:
            flow, pressure, noise = self.rng.normal((*CENTRES[state], 60), 0.5)
            rows.append({"flow": flow * self.factor, "pressure": pressure})
            if self.has_noise:
                rows[-1]["noise"] = noise
        assert all(reply["rows"] for reply in self.node.learn(states, readings=rows))
        self.lessons += len(states)


def test_three_programs_ask_and_teach_through_all_changes(tmp_path, rng):
    def go_on_until(is_done):
        def step():
            for pump in running:
                pump.ask("ok")
                if rng.random() < 0.1:
                    pump.teach(rng.choice(["ok", "worn"]))
            return is_done()

        until(step)

    def meanwhile(action, *arguments):
        future = pool.submit(action, *arguments)
        go_on_until(future.done)
        future.result()

    def know_all():
        return all(pump.ask(state)["class"] == state for pump in pumps for state in CENTRES)

    with ExitStack() as stack, ThreadPoolExecutor(1) as pool:
        first, second, third = pumps = [Pump(tmp_path / name, stack, rng) for name in "abc"]
        first.start("--target", "state")
        assert first.ask("ok")["lessons_missing"] == 12
        first.teach(*["ok", "worn"] * 20)
        running = [first]
        invitation = first.node.invite(2)
        for pump in second, third:
            meanwhile(pump.start, "--join", invitation)
        running = pumps
        second.teach(*[*CENTRES] * 20)
        third.has_noise = True
        third.teach(*[*CENTRES] * 20)
        first.teach(*["clogged"] * 20)
        go_on_until(lambda: know_all() and not any("ignored" in pump.ask("ok") for pump in pumps))

        running = [first, third]  # the program changes its unit together with its node
        meanwhile(second.computer.run, "node", "--save", "--unit", "flow=0.001")
        second.factor = 1000
        go_on_until(lambda: "flow" not in second.ask("ok")["outside"])
        running = pumps
        go_on_until(know_all)

        for pump in pumps:
            pump.has_noise = True
        define = "cluster", "define", "--secure-aggregation", "--yes", "--now", "--no-mdns"
        meanwhile(first.computer.run, *define)
        go_on_until(lambda: all(pump.node.status()["group"] for pump in pumps))

        third.teach("worn")
        os.kill(third.computer.pid("node"), signal.SIGKILL)
        running = [first, second]
        meanwhile(third.start)
        running = pumps
        go_on_until(know_all)
        assert [pump.node.status()["readings"] for pump in pumps] == [x.lessons for x in pumps]


def test_python_takes_data_frames_and_a_second_node_answers_at_once(tmp_path, rng):
    pandas = pytest.importorskip("pandas")
    frame = pandas.DataFrame(
        {"outdoor": rng.uniform(-5, 15, 1200), "hour": rng.integers(0, 24, 1200)}
    )
    frame["setpoint"] = (22 - frame["outdoor"] / 4).round()
    cold = {"outdoor": -4, "hour": 7}
    with gossipfl.Node(tmp_path / "a", target="setpoint", **OFFLINE) as node:
        node.learn(21.5, readings={"outdoor": 3, "hour": 7})
        assert node.ask(cold)["note"].endswith("it needs 11 more lessons")
        assert node.learn(frame[:1100]) == [{"rows": 1}] * 1100
        assert node.learn(frame["setpoint"][1100:], readings=frame[1100:]) == [{"rows": 1}] * 100
        with pytest.warns(UserWarning, match="1 of 1 lessons are refused"):
            node.learn([cold])
        node.wait(60, DEADLINE_S)
        assert node.model().inputs == ("outdoor", "hour")
        with gossipfl.Node(tmp_path / "b", join=node.invite(), **OFFLINE) as other:
            assert until(lambda: other.ask(cold)["value"]) == pytest.approx(23, abs=0.8)


@pytest.mark.skipif(MOSQUITTO is None, reason=NO_BROKER)
async def test_one_mqtt_session_teaches_from_nothing_and_gets_every_reply(tmp_path):
    async def call(name, document):
        await session.send(publish(f"{prefix}/{name}", json.dumps(document).encode()))
        return json.loads((await session.receive()).payload)

    port = free_port()
    broker = f"127.0.0.1:{port}"
    password = tmp_path / "password"
    password.touch(0o600)
    password.write_text("a long password for this test")
    ways = {
        "page": "127.0.0.1:0",
        "page_password_file": password,
        "mqtt": broker,
        "mqtt_user": "pi",
    }
    events = []
    node = gossipfl.Node(tmp_path / "a", target="open", on_event=events.append, **ways, **OFFLINE)
    with mosquitto(tmp_path, port, "allow_anonymous true"), node:
        async with subscribed(broker, "gossipfl/+/+/state") as session:
            prefix = (await session.receive()).topic.removesuffix("/state")
        async with subscribed(broker, f"{prefix}/+/reply") as session:
            for air in [15.5, 24.5, 16.2, 26.1] * 4:
                assert await call("learn", {"value": air > 20, "readings": {"air": air}}) == {
                    "rows": 1
                }
            while (await call("predict", {"readings": {"air": 25}}))["class"] != "true":
                pass
            assert await call("learn", {"value": True, "readings": {"air": 25}}) == {"rows": 1}
    assert [each["event"] for each in events].count("mqtt.connected") == 1


def test_put_says_that_it_merges_the_rows_of_a_loop(tmp_path, monkeypatch):
    monkeypatch.setattr("gossipfl.sources.program.inbox.BURST_S", DEADLINE_S)
    node = gossipfl.Node(tmp_path, data="python://")
    for outdoor in range(9):
        node.put({"outdoor": outdoor})
    with pytest.warns(UserWarning, match="become one row"):
        node.put({"outdoor": 9})


@pytest.mark.parametrize("odd", ["7:30", 7.5, "off"])
def test_a_time_of_day_is_learnt_and_one_odd_cell_spoils_no_lesson(tmp_path, odd):
    hours = [*range(24)] * 4
    rows = [{"time": odd}, *({"time": f"{hour}:15"} for hour in hours)]
    with gossipfl.Node(tmp_path / "node", target="setpoint", interval_s=0.02, **OFFLINE) as node:
        node.learn([17, *(21 if 7 <= hour < 22 else 17 for hour in hours)], readings=rows)
        node.wait(150, timeout_s=DEADLINE_S)
        answers = [node.ask({"time": text})["value"] for text in ("3:15", "19:15")]
    assert answers == pytest.approx([17, 21], abs=1)


@pytest.mark.parametrize(
    ("name", "form", "feature"),
    [
        ("time", lambda hour: f"{hour}:30", "time in s"),
        ("time", lambda hour: dt.time(hour, 30), "time in s"),
        ("time", lambda hour: 3600 * hour + 1800, "time"),  # as 0.12 has stored a `datetime.time`
        ("time (h)", lambda hour: dt.time(hour, 30), "time (h)"),
    ],
)
@pytest.mark.filterwarnings("ignore:time. not converted from s")
def test_all_forms_of_a_time_of_day_mean_the_same(run, tmp_path, name, form, feature):
    hours = [3, 7, 12, 16, 19, 23] * 10
    values = [21 if 7 <= hour < 22 else 17 for hour in hours]
    with gossipfl.Node(tmp_path / "node", target="setpoint", interval_s=0.02, **OFFLINE) as node:
        node.learn(values, readings=[{name: form(hour)} for hour in hours])
        node.wait(150, timeout_s=DEADLINE_S)
        model = node.model()
        asked = "3:30", dt.time(3, 30), "12:30", dt.time(12, 30)
        for answerer in node, model:
            answers = [answerer.ask({name: each})["value"] for each in asked]
            assert answers == pytest.approx([17, 17, 21, 21], abs=1)
    (tmp_path / "asked.csv").write_text(f"{name}\n3:30:00\n12:30:00\n")
    assert np.ravel(model.predict(tmp_path / "asked.csv")) == pytest.approx([17, 21], abs=1)
    model.save(path := tmp_path / "model.gfl")
    said = run("export", str(tmp_path / "model.npz"), "--model", str(path))
    assert f"in this order: {feature}" in "".join(said[1:])


def test_a_time_of_day_as_a_result_is_a_number_of_seconds(tmp_path):
    rows = [{"shift": row % 2, "wake": dt.time(6 + 2 * (row % 2))} for row in range(60)]
    with gossipfl.Node(tmp_path / "node", target="wake", interval_s=0.02, **OFFLINE) as node:
        node.learn(rows)
        node.wait(150, timeout_s=DEADLINE_S)
        assert node.ask({"shift": 1})["value"] == pytest.approx(8 * 3600, abs=1800)
