"""Which rows a result, a correction or a withdrawal reaches."""

import random
from collections import Counter

import pytest
import trio
from attrs import define

from gossipfl.api.batches import split_lessons
from gossipfl.common.limits import LESSONS_MIN
from gossipfl.common.time_units import DAY_S, HOUR_S
from gossipfl.errors import StateError
from gossipfl.jobs.calls import repeats, stored_ids, waiting
from gossipfl.sources.lessons.calls.places import lessons_path
from gossipfl.sources.lessons.results import tables
from gossipfl.sources.lessons.results.encoding import Codec
from gossipfl.sources.lessons.results.store import NAMELESS, ResultStore, read_lessons
from tests.simulation.cluster import until
from tests.simulation.test_dated_lessons import JUNE_S, now_of
from tests.simulation.test_lessons import cluster, hall, kept, rooms, schema_of, teach
from tests.simulation.test_many_lessons import restart

__all__ = ["cluster", "hall"]  # fixtures


def row(outdoor, name="lot", **more):
    return {"id": name, "readings": {"outdoor": outdoor, "pressure": 1000}, **more}


async def call(hall, name, document, origin=""):
    """As a program does it, so that a call outlasts the switch to another definition."""
    sender, replies = trio.open_memory_channel(1)
    await trio.sleep(0.1)  # for a node that starts, and for the limit of requests
    hall.device.listeners.start_call(name, document, sender.send_nowait, origin)
    return await replies.receive()


async def withdraw(hall, **request):
    return (await call(hall, "learn", {"withdraw": True, **request})).get("withdrawn", 0)


async def send(hall, name, requests):
    for batch in split_lessons(requests):
        replies = await call(hall, name, batch)
        assert not [reply for reply in replies if "error" in reply]


async def give(hall, value, name="lot"):
    return (await call(hall, "learn", {"id": name, "value": value})).get("rows", 0)


def stored(hall):
    lessons, _ = read_lessons(lessons_path(hall.config.state, "", ["setpoint"]), None)
    named = [lesson for lesson in lessons if not lesson.id.startswith(NAMELESS)]
    return Counter((x.id, x.readings[0]["outdoor"], x.time_s, x.values[0]) for x in named)


@pytest.fixture
def skip(hall, monkeypatch):
    """Moves the node's wall clock, without the rounds of that time."""

    def skip(seconds):
        environment = hall.agent.context.environment
        clock = environment.wall_clock
        object.__setattr__(environment, "wall_clock", lambda: clock() + seconds)

    return skip


@define(eq=False)
class Row:
    """readings: the temperature and the time.  is_recent: whether it is from the present run."""

    readings: tuple[int, int | None]
    value: int | None = None
    is_recent: bool = True


def find(lot, readings):
    return next((each for each in lot if each.readings == readings), None)


class Lots:
    """The rules for one id, with plain lists.  asked: the rows that wait for a result."""

    def __init__(self):
        self.lots = [[]]
        self.asked = []
        self.is_open = False

    def rows(self):
        return [each for lot in self.lots for each in lot if each.value is not None]

    def ask(self, readings):
        known = find(self.lots[-1], readings)
        if known and known.value is not None:
            if self.asked or not known.is_recent:
                self.asked = [*{*self.asked, known}]
        elif not self.is_open:
            self.asked = [Row(readings)]
            self.lots.append(self.asked)
            self.is_open = True
        elif not known:
            self.asked.append(Row(readings))

    def give(self, value):
        rows = self.asked or self.lots[-1]
        for each in rows:
            each.value = value
        self.asked = []
        self.is_open = False
        return len(rows)

    def teach(self, rows, value):
        """The lessons of one call."""
        former = lot = self.lots[-1]
        is_joined = bool(lot) and lot[-1].is_recent and lot[-1].value == value
        for readings in rows:
            known = find(former + lot, readings)
            equal = [each for each in self.rows() if each.readings == readings]
            if known and (known.value is not None or known.is_recent):
                known.value = value
            elif repeated := [each for each in equal if readings[1] or each.value == value]:
                repeated[0].value = value
                continue
            else:
                if not is_joined:
                    lot = []
                    self.lots.append(lot)
                lot.append(Row(readings, value))
            is_joined = True
            self.asked = []
            self.is_open = False
        if not self.asked:
            lot[:] = [each for each in lot if each.value is not None]

    def withdraw(self):
        rows = [each for each in self.lots[-1] if each.value is not None]
        self.asked = rows or self.asked
        for each in rows:
            each.value = None
        return len(rows)

    def restart(self):
        self.is_open = False
        for each in (each for lot in self.lots for each in lot):
            each.is_recent = False
        if any(each.value is not None for each in self.lots[-1]):
            self.asked = []


@pytest.mark.parametrize("seed", range(4))
async def test_the_node_follows_a_plain_model_of_lots(autojump_clock, cluster, hall, sized, seed):
    chance = random.Random(seed)
    models = {"untimed": Lots(), "timed": Lots()}

    def draw(name, step):
        """Rows of the id that are new, or of which it has one. With two, a repetition is vague."""
        counts = Counter(each.readings for each in {*models[name].rows(), *models[name].asked})
        for _ in range(chance.choice([1, 1, 3])):
            time_s = JUNE_S + chance.randrange(2) if name == "timed" else None
            readings = step // 8 + chance.randrange(6), time_s
            if counts[readings] < 2:
                yield readings

    def request(name, outdoor, time_s, **more):
        return row(outdoor, name, **more) | ({"time": time_s} if time_s else {})

    async with cluster.open():
        for step in range(sized(80, 400)):
            name, model = chance.choice([*models.items()])
            value = chance.choice([19, 21])
            rows = [*draw(name, step)]
            match chance.choices(["ask", "teach", "give", "withdraw", "stop"], [6, 8, 4, 1, 1])[0]:
                case "ask":
                    for each in rows:
                        await send(hall, "predict", [request(name, *each)])
                        model.ask(each)
                case "teach":
                    await send(hall, "learn", [request(name, *x, value=value) for x in rows])
                    model.teach(rows, value)
                case "give":
                    assert await give(hall, value, name) == model.give(value)
                case "withdraw":
                    assert await withdraw(hall, id=name) == model.withdraw()
                case "stop":
                    await restart(cluster, hall)
                    for model in models.values():
                        model.restart()
            assert stored(hall) == Counter(
                (name, *each.readings, each.value)
                for name, model in models.items()
                for each in model.rows()
            )


@pytest.mark.parametrize("way", ["predict", "learn"])
async def test_a_lot_can_have_more_rows_than_a_batch_or_the_memory(
    autojump_clock, cluster, hall, rng, monkeypatch, way
):
    for module in waiting, stored_ids:
        monkeypatch.setattr(module, "WAITING_READINGS_MAX", 100)
    result = {"value": 91} if way == "learn" else {}
    async with cluster.open():
        await teach(hall, rooms(rng, LESSONS_MIN))
        await send(hall, "predict", [row(3, "other")])
        await send(hall, way, [row(number / 100, **result) for number in range(1100)])
        await restart(cluster, hall)
        assert await give(hall, 19) == 1100
        await until(lambda: schema_of(hall), within_s=5)
        assert (kept(hall)[:, -1] == 19).sum() == 1100
        assert await withdraw(hall, id="lot") == await give(hall, 20) == 1100
        assert await give(hall, 20, "other") == 1


async def test_a_frame_with_interleaved_ids_counts_once(autojump_clock, cluster, hall, monkeypatch):
    monkeypatch.setattr(repeats, "RESULTS_KEPT", 1500)
    frame = [row(number / 100, str(number % 7), value=number) for number in range(1050)]
    async with cluster.open():
        for _ in range(3):
            await send(hall, "learn", frame)
        assert stored(hall).total() == len(frame)


async def test_a_lesson_reads_no_more_in_a_large_lot(autojump_clock, cluster, hall, monkeypatch):
    decoded = []
    decode = Codec.decode
    async with cluster.open():
        await send(hall, "learn", [row(number, value=19) for number in range(300)])
        await send(hall, "learn", [row(300, value=19)])
        monkeypatch.setattr(Codec, "decode", lambda *args: decoded.append(1) or decode(*args))
        await call(hall, "learn", row(301, value=19))
        await call(hall, "learn", row(5, value=19))
        assert len(decoded) < 20
        assert await give(hall, 20) == 302


async def test_the_last_of_several_results_in_a_call_counts(autojump_clock, cluster, hall):
    async with cluster.open():
        await send(hall, "predict", [row(1), row(2)])
        replies = await call(hall, "learn", [{"id": "lot", "value": x} for x in (91, 19, 19)])
        assert [(x["rows"], "overruled" in x) for x in replies] == [(2, True), *[(2, False)] * 2]
        assert {value for *_, value in stored(hall)} == {19}


@pytest.mark.parametrize("result", [{}, {"value": 19}], ids=["questions", "lessons"])
@pytest.mark.parametrize(("pause_s", "rows"), [(HOUR_S, 2), (DAY_S, 1), (-DAY_S, 1)])
@pytest.mark.parametrize("is_stated", [False, True])
async def test_an_id_collects_no_rows_across_a_long_pause(
    autojump_clock, cluster, hall, skip, result, pause_s, rows, is_stated
):
    async with cluster.open():
        for outdoor in 0, 1:
            stated = {"time": JUNE_S + outdoor * pause_s} if is_stated else {}
            await send(hall, "learn" if result else "predict", [row(outdoor, **result, **stated)])
            skip(0 if is_stated else abs(pause_s))
        assert await give(hall, 20) == rows


async def test_a_reading_that_is_held_keeps_its_lot_open(autojump_clock, cluster, hall, skip):
    async with cluster.open():
        for outdoor in 1, 1, 1, 2:
            await send(hall, "predict", [row(outdoor)])
            skip(8 * HOUR_S)
        assert await give(hall, 20) == 2


async def test_lessons_of_different_times_stay_apart_after_a_question_without_one(
    autojump_clock, cluster, hall
):
    async with cluster.open():
        await send(hall, "predict", [row(1)])
        for minute in range(3):
            await send(hall, "learn", [row(1, value=19 + minute, time=JUNE_S + 60 * minute)])
        assert stored(hall).total() == 3


async def test_the_time_of_a_question_finds_its_row_but_not_that_of_a_lesson(
    autojump_clock, cluster, hall
):
    async with cluster.open():
        for outdoors in (1, 2, 3), (4, 5):
            await send(hall, "predict", [*map(row, outdoors)])
            await give(hall, 20)
        await send(hall, "predict", [row(6, "taught")])
        await send(hall, "learn", [row(6, "taught", value=20), row(7, "history", value=20)])
        await restart(cluster, hall)
        assert await withdraw(hall, id="lot") == 2
        assert await withdraw(hall, since=now_of(hall) - 600, until=now_of(hall) + 1) == 3
        assert stored(hall).total() == 2


async def test_a_forgotten_id_does_not_fall_back_to_its_former_row(
    autojump_clock, cluster, hall, monkeypatch
):
    monkeypatch.setattr(waiting, "WAITING_MAX", 5)
    async with cluster.open():
        await send(hall, "learn", [row(1, value=19)])
        await send(hall, "predict", [row(2), *(row(3, number) for number in range(5))])
        assert [await give(hall, 20, name) for name in ("lot", 0, 4)] == [0, 1, 1]


async def test_waiting_rows_are_limited_and_each_id_keeps_one(
    autojump_clock, cluster, hall, monkeypatch
):
    monkeypatch.setattr(tables, "RESULTS_KEPT", 50)
    async with cluster.open():
        await send(hall, "predict", [row(0, "old"), *map(row, range(80))])
        await restart(cluster, hall)
        assert (await give(hall, 19, "old"), await give(hall, 20)) == (1, 50)


async def test_a_save_that_fails_loses_no_row_of_a_lot(autojump_clock, cluster, hall, monkeypatch):
    def refuse(*_):
        raise StateError("the disk is full")

    async with cluster.open():
        await send(hall, "predict", [*map(row, range(5))])
        with monkeypatch.context() as patch:
            patch.setattr(ResultStore, "save_requests", refuse)
            assert (await call(hall, "learn", {"id": "lot", "value": 19}))["status"] == 503
        assert await give(hall, 19) == 5


@pytest.mark.parametrize("wrong", [{"id": "lot", "value": x} for x in (None, [1])])
async def test_a_refused_request_replaces_no_result_of_its_call(
    autojump_clock, cluster, hall, wrong
):
    async with cluster.open():
        await send(hall, "predict", [row(1), row(2)])
        replies = await call(hall, "learn", [wrong, {"id": "lot", "value": 19}, wrong])
        assert [reply.get("rows") for reply in replies] == [None, 2, None]
        assert [value for *_, value in stored(hall)] == [19, 19]


@pytest.mark.parametrize("size", [1, 7, 1000])
async def test_the_size_of_its_batches_does_not_change_the_lots_of_a_call(
    autojump_clock, cluster, hall, size
):
    async def teach_frame(origin, numbers, offset):
        frame = [row(number, str(number % 2), value=number + offset) for number in numbers]
        for first in range(0, len(frame), size):
            await call(hall, "learn", frame[first : first + size], origin)
            await call(hall, "learn", row(first, "other", value=19))

    async with cluster.open():
        for origin in "first", "again":
            await teach_frame(origin, range(10, 30), 0)
        assert [await give(hall, 19, name) for name in "01"] == [10, 10]
        # Four new rows begin a lot, and the others correct the lot before it.
        await teach_frame("longer", range(6, 30), 100)
        assert sum(name != "other" for name, *_ in stored(hall)) == 24
        assert [await withdraw(hall, id=name) for name in "01"] == [2, 2]


async def test_a_withdrawal_says_that_the_last_lot_has_no_result(autojump_clock, cluster, hall):
    async with cluster.open():
        await send(hall, "predict", [row(1), row(2), row(3)])
        await give(hall, 19)
        await send(hall, "predict", [row(4)])
        reply = await call(hall, "learn", {"id": "lot", "withdraw": True})
        assert reply["status"] == 404
        assert "has none yet. Withdraw an earlier lot by its time" in reply["error"]
        assert await withdraw(hall, since=now_of(hall) - 600, until=now_of(hall) + 1) == 3
