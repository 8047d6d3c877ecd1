"""Three real nodes learn a temperature that lags behind its load, and answer over MQTT."""

import itertools
import json
from contextlib import ExitStack
from types import SimpleNamespace

import numpy as np
import pytest
import trio

import gossipfl
from gossipfl.common.time_units import DAY_S
from gossipfl.protocol.devices.mqtt import publish
from tests.equipment.mosquitto import MOSQUITTO, NO_BROKER, free_port, mosquitto
from tests.equipment.oven import START_S, STEP_S, make_rows, steady_temperature, write_log
from tests.loopback.computers import until
from tests.loopback.test_calls import exchange, subscribed

pytestmark = [pytest.mark.long, pytest.mark.skipif(MOSQUITTO is None, reason=NO_BROKER)]

ON_LOOPBACK = {"listen": "127.0.0.1:0", "mdns": False, "interval_s": 0.2}
OF_HISTORY = "load, over the last 8 minutes"
# An oven runs at the high load, and is then asked about the low one.
HIGH = 85
LOW = 25
HOT = steady_temperature(HIGH)
COOL = steady_temperature(LOW)
STILL_HOT = pytest.approx(HOT, abs=(HOT - COOL) / 4)
# Each of these times is a day after all before it, so no mean remembers the earlier rows.
NEW_DAYS = itertools.count(START_S + DAY_S, DAY_S)


class Oven:
    """A node, and a client of its broker. Each document is a message of its own."""

    def __init__(self, state, rows, **settings):
        log = state.with_suffix(".csv")
        write_log(log, rows)
        self.events = []
        self._broker = settings["mqtt"]
        self._settings = {"state": state, "data": log, **ON_LOOPBACK, **settings}
        self._stack = ExitStack()

    def __enter__(self):
        node = gossipfl.Node(on_event=self.events.append, **self._settings)
        self.node = self._stack.enter_context(node)
        return self

    def __exit__(self, *_):
        self._stack.close()

    def restart(self):
        self._stack.close()
        self.__enter__()

    def has_event(self, name):
        return any(each["event"] == name for each in self.events)

    def call(self, name, documents):
        return trio.run(self._call, name, documents, self.node.status()["name"])

    def ask(self, *documents):
        """The reply to the last one."""
        return self.call("predict", documents)[-1]

    async def _call(self, name, documents, device):
        async with subscribed(self._broker, f"gossipfl/+/{device}/state") as session:
            prefix = (await session.receive()).topic.removesuffix("/state")
        async with subscribed(self._broker, f"{prefix}/predict/reply") as session:
            await exchange(session, f"{prefix}/predict", question(LOW))  # the node has subscribed
        async with subscribed(self._broker, f"{prefix}/{name}/reply") as session:
            replies = []
            for document in documents:
                await session.send(publish(f"{prefix}/{name}", json.dumps(document).encode()))
                replies.append(json.loads((await session.receive()).payload))
            return replies


def question(load, time_s=None):
    return {"readings": {"load": load}} | ({} if time_s is None else {"time": time_s})


def heating():
    """The questions of ten minutes at the high load on a new day, and the time that follows."""
    *times, next_s = (next(NEW_DAYS) + STEP_S * np.arange(61)).tolist()
    return [question(HIGH, time_s) for time_s in times], next_s


def is_still_hot(oven):
    questions, next_s = heating()
    return oven.ask([*questions, question(LOW, next_s)])[-1].get("value") == STILL_HOT


@pytest.fixture(scope="module")
def ovens(tmp_path_factory):
    """The clients of `guarded` may not teach, because it has no login at the broker."""
    folder = tmp_path_factory.mktemp("ovens")
    port = free_port()
    password = folder / "password"
    password.touch(0o600)
    password.write_text("a long password for this test")
    broker = {"mqtt": f"127.0.0.1:{port}"}
    login = {"page": "127.0.0.1:0", "page_password_file": password, "mqtt_user": "pi", **broker}
    with mosquitto(folder, port, "allow_anonymous true"), ExitStack() as stack:
        first = Oven(folder / "first", make_rows(1500, 0), target="temperature", **login)
        stack.enter_context(first)
        until(lambda: first.has_event("definition.used") and is_still_hot(first))
        invitation = first.node.invite(2)
        guarded = Oven(folder / "guarded", make_rows(600, 1), join=invitation, **broker)
        newcomer = Oven(folder / "newcomer", make_rows(60, 2), join=invitation, **login)
        for oven in guarded, newcomer:
            stack.enter_context(oven)
        for oven in guarded, newcomer:
            until(lambda oven=oven: oven.has_event("node.ready") and is_still_hot(oven))
        yield SimpleNamespace(first=first, guarded=guarded, newcomer=newcomer)


def test_the_first_node_finds_the_gain_and_all_nodes_get_running_means(ovens):
    (finding,) = [each for each in ovens.first.events if each["event"] == "history.tested"]
    assert finding["summary"].startswith("running means of the last 8 minutes lower the error")
    for oven in vars(ovens).values():
        questions, next_s = heating()
        *_, answer = oven.ask([*questions, question(LOW, next_s) | {"explain": True}])
        assert OF_HISTORY in answer["contributions"]


def test_a_newcomer_with_60_rows_answers_much_better_with_times(ovens):
    def errors():
        rows = make_rows(300, 3, next(NEW_DAYS))
        timed = [question(row.load, row.time_s) for row in rows]
        single = [question(row.load) for row in rows]
        values = [each["value"] for each in ovens.newcomer.ask(timed + single)]
        misses = np.reshape(values, (2, -1)) - [row.temperature for row in rows]
        return np.sqrt(np.square(misses).mean(1))

    until(lambda: np.divide(*errors()) < 1 / 2)


def test_questions_with_times_move_the_means(ovens):
    questions, next_s = heating()
    assert ovens.first.ask(*questions, question(LOW, next_s))["value"] == STILL_HOT


def test_a_caller_that_may_not_teach_moves_nothing_but_gets_the_means_of_others(ovens):
    oven = ovens.guarded
    questions, next_s = heating()
    timed, single = oven.ask(*questions, [question(LOW, next_s), question(LOW)])
    assert timed["value"] == pytest.approx(single["value"], abs=0.01)
    oven.node.ask([each["readings"] for each in questions], time=[x["time"] for x in questions])
    assert oven.ask(question(LOW, next_s))["value"] == STILL_HOT


def test_the_questions_of_a_list_share_their_history_whatever_their_options(ovens):
    for oven in ovens.first, ovens.guarded:
        (earliest, *questions), next_s = heating()
        wide = {"range": 99}
        refused = question("much") | wide
        asked = [question(0, earliest["time"]) | wide, *questions, question(LOW, next_s) | wide]
        *_, answer, refusal = oven.ask([*asked, refused])
        assert (answer["value"], refusal["field"]) == (STILL_HOT, "readings.load")


def test_a_question_without_a_time_has_no_history_and_changes_none(ovens):
    questions, next_s = heating()
    what_ifs = [question(0)] * 60
    single = question(LOW) | {"explain": True}
    # The model goes on learning, so only the answers to one message are exactly comparable.
    last = [single, question(LOW, next_s), question(LOW, next(NEW_DAYS))]
    untimed, timed, after_a_day = ovens.first.ask(*questions, *what_ifs, last)
    assert timed["value"] == STILL_HOT
    assert untimed["value"] == pytest.approx(after_a_day["value"], abs=0.01)
    assert OF_HISTORY not in untimed["contributions"]


def test_a_node_continues_its_means_after_a_restart(ovens):
    questions, next_s = heating()
    ovens.first.ask(questions)
    ovens.first.restart()
    assert until(lambda: ovens.first.ask(question(LOW, next_s)).get("value")) == STILL_HOT


@pytest.mark.parametrize("has_id", [False, True])
def test_a_lesson_with_a_time_gets_the_history_of_its_question(ovens, has_id):
    """Without that history, the lessons would teach that an oven at the low load is hot."""
    oven = ovens.first
    questions, next_s = heating()
    hotter = oven.ask([*questions, question(LOW, next_s)])[-1]["value"] + 10

    def ask_and_teach():
        questions, next_s = heating()
        asked = question(LOW, next_s)
        named = {"id": f"lot {next_s}"} if has_id else {}
        *_, answer, single = oven.ask([*questions, asked | named, question(LOW)])
        assert single["value"] < HOT - (HOT - COOL) / 3
        (receipt,) = oven.call("learn", [(named or asked) | {"value": hotter}])
        assert receipt["rows"] == 1
        return answer["value"]

    until(lambda: ask_and_teach() == pytest.approx(hotter, abs=2))
