"""A lesson that states a time is found by that time, and not by the moment of its call."""

from datetime import UTC, datetime

import pytest
import trio

from gossipfl.data.format import PLAIN
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.jobs.calls.reading import Reader
from gossipfl.learning.rehearsal.memory import Memory
from gossipfl.runtime.state.maintenance import MaintenanceFile
from gossipfl.tasks.reading import propose_schema
from tests.simulation.cluster import until
from tests.simulation.test_lessons import ask, call, cluster, hall, kept, rooms, schema_of, teach

__all__ = ["cluster", "hall"]  # fixtures

JUNE_S = 1_717_200_000


def dated(lessons, **more):
    return [{**lesson, "time": JUNE_S + 3600 * hour, **more} for hour, lesson in enumerate(lessons)]


async def withdraw(hall, **request):
    return (await call(hall, "learn", {"withdraw": True, **request})).get("withdrawn", 0)


def now_of(hall):
    return hall.agent.context.environment.wall_clock()


@pytest.mark.parametrize("count", [8, 40])  # without and with a model
async def test_it_is_withdrawn_and_corrected_by_its_time(autojump_clock, cluster, hall, rng, count):
    lessons = dated(rooms(rng, count))
    lessons[2]["id"] = "third"
    lessons[3]["readings"]["time"] = lessons[3].pop("time")
    async with cluster.open():
        await teach(hall, lessons + rooms(rng, 1))
        if count > 12:
            await until(lambda: schema_of(hall), within_s=5)
        assert await withdraw(hall, since=now_of(hall) - 600, until=now_of(hall) + 1) == 1
        await teach(hall, [{"time": JUNE_S, "value": 19.5}])
        assert (await call(hall, "learn", {"time": JUNE_S + 1, "value": 1}))["status"] == 422
        await cluster.stop(hall)
        cluster.start(hall)
        assert await withdraw(hall, time=JUNE_S + 3600, value=99) == 0
        assert await withdraw(hall, since=JUNE_S + 3600, until=JUNE_S + 3 * 3600) == 3
        await teach(hall, rooms(rng, 12))
        await until(lambda: schema_of(hall), within_s=5)
        await teach(hall, [{"time": JUNE_S + 4 * 3600, "value": 19.25}])
        targets = kept(hall)[:, -1].tolist()
        assert len(targets) == count - 3 + 12
        assert targets.count(19.5) == targets.count(19.25) == 1


@pytest.mark.parametrize(
    "written",
    [
        {"measured_at": "2024-06-01T08:00:00"},
        {"Zeitstempel": "01.06.2024 08:00"},
        {"date": "2024-06-01", "time": "08:00"},
        {"created_at": JUNE_S + 8 * 3600},
    ],
)
async def test_its_time_can_have_any_name(autojump_clock, cluster, hall, rng, written):
    lessons = rooms(rng, 4)
    lessons[0]["readings"] |= written
    async with cluster.open():
        await teach(hall, lessons)
        assert await withdraw(hall, since=now_of(hall) - 600, until=now_of(hall) + 1) == 3
        assert await withdraw(hall, since=JUNE_S - 86_400, until=JUNE_S + 86_400) == 1


async def test_an_id_with_a_new_meaning_keeps_that(autojump_clock, cluster, hall, rng):
    async with cluster.open():
        await teach(hall, rooms(rng, 20) + dated(rooms(rng, 1), id="lot"))
        await until(lambda: schema_of(hall), within_s=5)
        await ask(hall, {"outdoor": 14.5, "pressure": 1000}, id="lot")
        assert await withdraw(hall, time=JUNE_S) == 1
        await teach(hall, [{"id": "lot", "value": 18.5}])
        assert [14.5, 1000, 18.5] in kept(hall).tolist()


def measured(lessons):
    for lesson in dated(lessons):
        stamp = datetime.fromtimestamp(lesson["time"], UTC).isoformat()
        lesson["readings"] |= {"best_before": "2024-08-15", "measured_at": stamp}
    return lessons


async def test_the_date_of_another_event_is_not_its_time(autojump_clock, cluster, hall, rng):
    async with cluster.open():
        await teach(hall, rooms(rng, 3, best_before="2024-08-15") + measured(rooms(rng, 2)))
        assert await withdraw(hall, since=JUNE_S + 30 * 86_400, until=JUNE_S + 90 * 86_400) == 0
        assert await withdraw(hall, since=now_of(hall) - 600, until=now_of(hall) + 1) == 3
        assert await withdraw(hall, since=JUNE_S, until=JUNE_S + 3600) == 2


@pytest.mark.parametrize("date", [dated, measured])
async def test_summaries_are_forgotten_by_it(autojump_clock, cluster, hall, rng, monkeypatch, date):
    memories = []
    renew = Memory.renew
    monkeypatch.setattr(Memory, "renew", lambda *args: (renew(*args), memories.append(args[0])))
    async with cluster.open():
        await teach(hall, date(rooms(rng, 100)))
        await until(lambda: memories and memories[-1].present, within_s=300)
    memory = memories[-1]
    memory.retire()
    assert not memory.forget_before(JUNE_S)
    assert memory.forget_before(JUNE_S + 100 * 3600)
    assert not memory.past


@pytest.mark.parametrize("date", [dated, measured])
async def test_maintenance_leaves_it_out_by_its_time(autojump_clock, cluster, hall, rng, date):
    async with cluster.open():
        await teach(hall, date(rooms(rng, 30)))
        await until(lambda: schema_of(hall), within_s=5)
        now_s = now_of(hall)
        await cluster.stop(hall)
        windows = [(JUNE_S - 1, JUNE_S + 3601), (now_s - 600, now_s + 600)]
        MaintenanceFile(hall.config.state, "").save(windows)
        cluster.start(hall)
        await until(lambda: schema_of(hall), within_s=5)
        assert len(kept(hall)) == 28


def write_log(cluster, rng):
    """Its power is 50 before noon, and 80 afterwards."""
    rows = (
        f"{JUNE_S + 3600 * hour},{rng.uniform(-5, 15):.2f},{rng.normal(50 + hour % 24 // 12 * 30)}"
        for hour in range(300)
    )
    path = cluster.folder / "hall.csv"
    path.write_text("\n".join(["time,outdoor,power", *rows, ""]))
    return path


async def test_a_node_with_a_log_keeps_its_date(autojump_clock, cluster, rng):
    hall = cluster.found_by("hall", target="power", data=str(write_log(cluster, rng)))
    history = measured(rooms(rng, 5))
    async with cluster.open():
        await until(lambda: schema_of(hall), within_s=60)
        await teach(hall, history[:4] + rooms(rng, 1))
        await trio.sleep(30)
        await ask(hall, history[4]["readings"], id="late")
        await cluster.stop(hall)
        cluster.start(hall)
        await teach(hall, [{"id": "late", "value": 50}])
        assert await withdraw(hall, since=now_of(hall) - 600, until=now_of(hall) + 1) == 1
        assert await withdraw(hall, since=JUNE_S, until=JUNE_S + 4 * 3600) == 5


def test_the_time_of_day_is_that_of_the_measurement(cluster, rng):
    choices = Choices(clock=("day",))
    schema = propose_schema(write_log(cluster, rng), ("power",), choices=choices).schema
    rows = [
        {"outdoor": 5, name: "2024-07-01T18:00:00Z"} for name in ("time", "measured_at", "sold")
    ]
    stated, sampled, other = Reader(schema, PLAIN).read(rows, None, JUNE_S).inputs.tolist()
    assert stated == sampled != other


def evenings(name, first_day, days, hours, value):
    for day in range(first_day, first_day + days):
        for hour in hours:
            stamp = datetime.fromtimestamp(JUNE_S + 86_400 * day + 3600 * hour, UTC).isoformat()
            yield {"value": value(hour), "readings": {"x": hour, "z": day % 3, name: stamp}}


@pytest.mark.parametrize("name", ["time", "measured_at", "created"])
@pytest.mark.parametrize(("first_day", "expected"), [(22, 28), (-8, 20.8)])
async def test_the_quick_layer_follows_the_newest_by_it(
    autojump_clock, cluster, hall, name, first_day, expected
):
    async with cluster.open():
        await teach(hall, [*evenings(name, 0, 14, (3, 7, 12, 19, 23), lambda x: 17 + x / 5)])
        await until(lambda: schema_of(hall), within_s=5)
        await trio.sleep(5)
        later = "time" if first_day > 0 else name
        await teach(hall, [*evenings(later, first_day, 7, (19,), lambda _: 28)])
        assert (await ask(hall, {"x": 19, "z": 1}))["value"] == pytest.approx(expected, abs=0.5)


@pytest.mark.parametrize("name", ["time", "measured_at"])
async def test_a_provisional_answer_follows_the_newest_by_it(autojump_clock, cluster, hall, name):
    async with cluster.open():
        newer = evenings(name, 5, 5, (19,), lambda _: 28)
        await teach(hall, [*newer, *evenings(name, 0, 5, (19,), lambda _: 20)])
        assert (await ask(hall, {"x": 19, "z": 1}))["provisional"] > 25
