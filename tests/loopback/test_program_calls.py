"""Calls fit the program that makes them: its signals, its threads and its rows."""

import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import date, datetime, timedelta

import pytest

import gossipfl
from gossipfl.node.listeners import Listeners

OFFLINE = {"listen": "127.0.0.1:0", "mdns": False}


def room(number):
    outdoor = number * 7 % 20
    day = date(2026, 1, 1) + timedelta(number // 10)
    return {"day": day, "weather": {"outdoor": outdoor}, "setpoint": 22 - outdoor / 4}


@pytest.fixture(scope="module")
def state(tmp_path_factory):
    return tmp_path_factory.mktemp("program") / "node"


@pytest.fixture(scope="module")
def own(state):
    with gossipfl.Node(state, target="setpoint", **OFFLINE) as node:
        node.learn(map(room, range(60)), id=range(60))
        node.ask(room(0))
        yield node


@pytest.fixture(params=["own", "other"])
def node(request, own, state):
    """The object that runs the node, and one that reaches it by its socket."""
    return own if request.param == "own" else gossipfl.Node(state)


def test_nested_rows_with_dates_and_ids_teach_and_any_number_is_answered(node):
    assert node.learn([room(500)], id=[500]) == [{"id": 500, "rows": 1}]  # a new day is no new text
    answers = node.ask(map(room, range(1100)))
    wanted = [room(number)["setpoint"] for number in range(1100)]
    assert [answer["value"] for answer in answers] == pytest.approx(wanted, abs=1)


def test_a_lesson_in_the_own_process_is_a_copy_without_json(own, monkeypatch):
    bodies = []
    call = Listeners.start_call
    monkeypatch.setattr(Listeners, "start_call", lambda *x: bodies.append(x[2]) or call(*x))
    row = room(2)
    assert own.learn(row, id="copied") == {"id": "copied", "rows": 1}
    row["weather"].clear()
    assert bodies == [{"value": room(2) | {"day": "2026-01-01"}, "id": "copied"}]


def test_a_lesson_has_the_same_limit_in_each_process(node):
    with pytest.raises(gossipfl.DataError, match="send less"):
        node.learn(room(2) | {"note": "x" * 300_000})
    assert node.learn([], readings=[]) == []


async def test_a_question_in_trio_is_refused_because_it_can_block(own):
    with pytest.raises(gossipfl.StateError, match="this call blocks"):
        own.ask(room(0))


def test_calls_leave_the_wake_ups_of_signals_alone(node, monkeypatch):
    taken = []
    monkeypatch.setattr(signal, "set_wakeup_fd", lambda *given, **_: taken.append(given) or -1)
    node.ask(room(1))
    node.learn(room(1), id=1)
    node.status()
    node.model()
    node.labels()
    assert taken == []


def test_more_threads_than_the_queue_holds_wait_their_turn(node, monkeypatch):
    monkeypatch.setattr("gossipfl.jobs.calls.service.QUEUED_MAX", 4)
    with ThreadPoolExecutor(40) as pool:
        replies = [*pool.map(node.learn, map(room, range(80)))]
    assert replies == [{"rows": 1}] * 80


def test_questions_need_no_call_of_the_nodes_thread_and_have_each_lesson(tmp_path, monkeypatch):
    monkeypatch.setattr("gossipfl.jobs.calls.published.FRESH_S", 1e9)
    rooms = [{"outdoor": x % 20, "setpoint": 22 - x % 20 / 4} for x in range(100)]
    cold = {"outdoor": 4}
    with gossipfl.Node(tmp_path / "node", target="setpoint", **OFFLINE) as node:
        node.learn(rooms)
        assert node.ask(cold)["value"] == pytest.approx(21, abs=0.5)
        node.learn([row | {"setpoint": row["setpoint"] + 5} for row in rooms[:40]])
        calls = []
        call = Listeners.start_call
        monkeypatch.setattr(Listeners, "start_call", lambda *x: calls.append(x) or call(*x))
        with ThreadPoolExecutor(4) as pool:
            values = [answer["value"] for answer in pool.map(node.ask, [cold] * 2000)]
        assert min(values) > 24
        assert len(calls) < 1000  # each thread makes one after a round
        monkeypatch.delattr(gossipfl.Node, "model")
        for ask in (
            lambda number: node.ask(cold, id=number)["value"],
            lambda _: node.ask(cold | {"day": date.max}, time=datetime.now())["value"],
            lambda _: node.ask([cold, cold], explain=True)[1]["value"],
            lambda _: node.predict(cold)[0],
        ):
            calls.clear()
            assert min(map(ask, range(200))) > 24
            assert len(calls) < 100
        assert node.learn(26, id=199) == {"id": 199, "rows": 1}
        with pytest.raises(gossipfl.DataError, match="range"):
            node.ask(cold, range=100)
        with pytest.raises(gossipfl.DataError, match="task"):
            node.ask(cold, task=[])


def test_a_call_names_the_error_of_on_event_that_has_stopped_the_node(tmp_path):
    is_broken = threading.Event()
    has_failed = threading.Event()

    def on_event(_):
        if is_broken.is_set() and not has_failed.is_set():
            has_failed.set()
            raise KeyError("loss")

    node = gossipfl.Node(tmp_path / "node", target="setpoint", on_event=on_event, **OFFLINE).start()
    node.learn(map(room, range(60)))
    is_broken.set()
    node.wait(timeout_s=120)
    with pytest.raises(gossipfl.StateError, match=r"on_event has raised KeyError\('loss'\)"):
        node.ask(room(0))
    with pytest.raises(KeyError):
        node.stop()


@pytest.mark.parametrize("is_own", [True, False])
def test_the_lots_of_a_long_list_outlast_its_batches(tmp_path, monkeypatch, is_own):
    monkeypatch.setattr("gossipfl.api.batches.BATCH_MAX", 70)  # the first one defines the model
    rows = [{"outdoor": x / 10, "setpoint": 22 - x / 40} for x in range(220)]
    with gossipfl.Node(tmp_path / "node", target="setpoint", **OFFLINE) as own:
        node = own if is_own else gossipfl.Node(tmp_path / "node")
        for _ in range(2):
            node.learn(rows, id=["even", "odd"] * 110)
        assert node.withdraw(id="even").endswith(" 110")
        assert node.learn(20, id="odd")["rows"] == 110
