"""Devices whose rows come from calls."""

import json
from unittest.mock import Mock

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.common.limits import LESSONS_MIN
from gossipfl.config import NodeConfig
from gossipfl.data.readers.text import reader
from gossipfl.runtime.clock import DeviceClock
from gossipfl.sources.lessons.calls.places import with_calls
from gossipfl.sources.lessons.results.store import ResultStore
from tests.simulation.cluster import until
from tests.simulation.drafted import NOW_S, Drafted

COLD = {"outdoor": -4, "pressure": 1010}


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    return Drafted(tmp_path, monkeypatch)


def only_calls(cluster, name):
    return {"data": str(with_calls(NodeConfig(state=cluster.folder / name, target="y")).data)}


@pytest.fixture
def hall(cluster):
    return cluster.found_by("hall", target="setpoint", **only_calls(cluster, "hall"))


async def call(machine, name, document):
    return await machine.agent.call(name, json.dumps(document).encode())


async def ask(machine, readings=COLD, **more):
    return await call(machine, "predict", {"readings": readings, **more})


async def teach(machine, lessons):
    replies = await call(machine, "learn", lessons)
    assert [reply.get("rows") for reply in replies] == [1] * len(lessons), replies
    return replies


def rooms(rng, count, low=-5, high=15, **more):
    readings = zip(rng.uniform(low, high, count), rng.uniform(990, 1030, count), strict=True)
    return [
        {"value": 22 - outdoor / 4, "readings": {"outdoor": outdoor, "pressure": pressure, **more}}
        for outdoor, pressure in readings
    ]


def schema_of(machine):
    manifest = machine.agent.context.job.manifest
    return manifest and manifest.schema


def kept(machine):
    (rows,) = machine.agent.context.job.rows.values()
    parts = [np.column_stack([x.features, x.targets]) for x in rows.readings.kept_once()]
    return np.array(sorted(np.concatenate(parts).tolist()))


async def test_lessons_and_ids_count_from_the_first_second(autojump_clock, cluster, hall, rng):
    async with cluster.open():
        await teach(hall, rooms(rng, 2))
        answer = await ask(hall, id="early")
        assert (answer["value"], answer["lessons_missing"]) == (None, LESSONS_MIN - 2)
        assert (await call(hall, "learn", {"id": "early", "value": "warm"}))["field"] == "value"
        repeated = [rooms(rng, 1)[0] | {"id": 7}]
        await teach(hall, repeated)
        await teach(hall, repeated + rooms(rng, LESSONS_MIN - 3))
        await until(lambda: schema_of(hall), within_s=5)
        await teach(hall, [{"id": "early", "value": 23}, *repeated])
        await trio.sleep(60)
        assert len(kept(hall)) == LESSONS_MIN + 1
        assert (await ask(hall))["value"] == pytest.approx(23, abs=0.4)
        assert not hall.status()["problems"]
        curves = await hall.agent.machines.first.curves()
        assert "outdoor" in repr(curves)


@pytest.mark.parametrize("has_company", [False, True])
async def test_the_first_scales_do_not_last(autojump_clock, cluster, hall, rng, has_company):
    if has_company:
        cluster.admit("attic", **only_calls(cluster, "attic"))
    async with cluster.open():
        await teach(hall, rooms(rng, LESSONS_MIN, 5, 5.5, pressure=1000))
        await trio.sleep(40)
        await ask(cluster.machines[-1])
        await teach(hall, rooms(rng, 100))
        await trio.sleep(150)
        assert schema_of(hall).row_columns == ("outdoor", "pressure")
        assert schema_of(hall).target_scale[0][1] > 1
        await ask(cluster.machines[-1])
        await trio.sleep(20)
        for machine in cluster.machines:
            assert (await ask(machine))["value"] == pytest.approx(23, abs=0.4)


async def test_numbers_in_texts_are_values_and_similar_names_stay_apart(
    autojump_clock, cluster, hall, rng
):
    lessons = [
        {"value": f"{20 + p:.1f}", "readings": {"p": f"{p:.2f}", "P": power, " ": 1}}
        for p, power in rng.uniform((0, 500), (4, 900), (20, 2))
    ]
    async with cluster.open():
        await teach(hall, [*lessons, lessons[0] | {"value": "unavailable"}])
        await trio.sleep(30)
        assert schema_of(hall).row_columns == ("p", "P")
        assert (await ask(hall, {"p": 3, "P": 600}))["value"] == pytest.approx(23, abs=0.4)


@pytest.mark.parametrize("count", [2, LESSONS_MIN], ids=["without a model", "with one"])
async def test_a_whole_lot_and_a_lesson_without_an_id_can_be_withdrawn(
    autojump_clock, cluster, hall, rng, monkeypatch, count
):
    monkeypatch.setattr("time.time", lambda: NOW_S + autojump_clock.current_time())
    async with cluster.open():
        await teach(hall, rooms(rng, count))
        await trio.sleep(5)
        now_s = hall.agent.context.environment.wall_clock()
        lot = [lesson | {"id": "lot"} for lesson in rooms(rng, 3)]
        await teach(hall, lot)
        await teach(hall, lot + rooms(rng, 1))
        stretch = {"withdraw": True, "since": now_s - 1, "until": now_s + 1}
        replies = await call(hall, "learn", [stretch, {"withdraw": True, "id": "lot"}])
        assert [reply.get("withdrawn") for reply in replies] == [1, 3]
        await teach(hall, rooms(rng, LESSONS_MIN))
        await until(lambda: schema_of(hall), within_s=5)
        assert len(kept(hall)) == count + LESSONS_MIN


async def test_lessons_keep_their_names_and_units(autojump_clock, cluster, hall, rng):
    async with cluster.open():
        await teach(hall, rooms(rng, 20))
        await until(lambda: schema_of(hall), within_s=5)
        await ask(hall, {"outdoor": 20, "pressure": 1000}, id="before")
        before = kept(hall)
        await cluster.stop(hall)
        units = ("outdoor", "°F:°C"), ("setpoint", "°F:°C")
        hall.config = evolve(hall.config, columns=(("outdoor", "yard"),), unit=units)
        cluster.start(hall)
        later = {"value": 59, "readings": {"yard": 77, "pressure": 1001}}
        await teach(hall, [{"id": "before", "value": 68}, later])
        wanted = np.vstack([before, [20, 1000, 20], [25, 1001, 15]])
        assert kept(hall) == pytest.approx(wanted)
        assert hall.device.offering.read_table("").column("outdoor").values[-2:] == pytest.approx(
            [20, 25]
        )


async def test_lessons_beside_a_file_add_classes_and_texts_and_end_a_silence(
    autojump_clock, cluster, rng
):
    path = cluster.folder / "log.csv"
    lines = (
        f"{x},{rng.choice(['rye', 'oat'])},{'left' if x < 0 else 'right'}\n"
        for x in rng.normal(size=60)
    )
    path.write_text("x,grain,side\n" + "".join(lines))
    mill = cluster.found_by("mill", target="side", data=str(path), silence="30 s")
    async with cluster.open():
        await until(lambda: "new rows" in str(mill.status()["problems"]), within_s=90)
        for x in rng.normal(3, 0.1, 5):
            (reply,) = await teach(mill, [{"value": "up", "readings": {"x": x, "grain": "rice"}}])
            assert "waits" in reply["note"]
            await trio.sleep(5)
            is_silent = "new rows" in str(mill.status()["problems"])
        assert not is_silent
        await until(lambda: len(kept(mill)) == 65, within_s=120)


async def test_lessons_do_not_hide_that_the_log_of_an_alarm_has_ended(autojump_clock, cluster, rng):
    path = cluster.folder / "log.csv"
    path.write_text("x,y\n" + "".join(f"{x},{2 * x}\n" for x in rng.normal(size=60)))
    mill = cluster.found_by("mill", target="y", data=str(path), silence="30 s", alarm=["x > 8"])
    async with cluster.open():
        await until(lambda: "new rows" in str(mill.status()["problems"]), within_s=90)
        for x in rng.normal(size=5):
            await teach(mill, [{"value": 2 * x, "readings": {"x": x}}])
            await trio.sleep(5)
        assert "new rows" in str(mill.status()["problems"])


async def test_a_joined_device_answers_before_the_first_one_has_lessons(
    autojump_clock, cluster, hall, rng
):
    attic = cluster.admit("attic", **only_calls(cluster, "attic"))
    async with cluster.open():
        await teach(attic, rooms(rng, 20))
        await trio.sleep(15)
        assert (await ask(attic))["value"] is not None
        assert not schema_of(attic)
        await teach(hall, rooms(rng, LESSONS_MIN))
        await until(lambda: schema_of(attic), within_s=60)
        assert len(kept(attic)) == 20


@pytest.mark.parametrize(
    ("unit", "columns"), [("°F:°C", ()), ("°F", ()), ("°F:°C", (("setpoint", "wish"),))]
)
async def test_a_new_unit_overrules_that_in_the_models_name(
    autojump_clock, cluster, hall, rng, unit, columns
):
    hall.config = evolve(hall.config, unit=(("outdoor", "°C"), ("setpoint", "°C")))
    async with cluster.open():
        await teach(hall, rooms(rng, LESSONS_MIN))
        await until(lambda: schema_of(hall), within_s=5)
        assert schema_of(hall).target == ("setpoint [°C]",)
        before = kept(hall)
        await cluster.stop(hall)
        units = ("outdoor", unit), ("setpoint", unit)
        hall.config = evolve(hall.config, columns=columns, unit=units)
        cluster.start(hall)
        await teach(hall, [{"value": 59, "readings": {"outdoor": 77, "pressure": 1001}}])
        assert kept(hall) == pytest.approx(np.vstack([before, [25, 1001, 15]]))


async def test_a_constant_value_waits_and_a_reading_may_count_up(autojump_clock, cluster, hall):
    rows = [{"outdoor": n, "wind": n % 7, "sun": n % 5, "index": n} for n in range(30)]
    async with cluster.open():
        await teach(hall, [{"value": 21, "readings": row} for row in rows[:-1]])
        await until(lambda: "is always 21" in hall.device.definitions.next_step, within_s=5)
        assert "another value" in (await ask(hall))["note"]
        await teach(hall, [{"value": 19, "readings": rows[-1]}])
        await until(lambda: schema_of(hall), within_s=5)
        assert schema_of(hall).row_columns == ("outdoor", "wind", "sun")
        (reply,) = await teach(hall, [{"value": 20, "readings": {"wind": 2}}])
        assert "outdoor" in reply["note"]


@pytest.mark.parametrize(("usual", "other"), [("ok", "worn"), (0.0, 3.5)])
async def test_more_of_the_only_label_reads_no_earlier_lessons(
    autojump_clock, cluster, hall, rng, monkeypatch, usual, other
):
    lessons = [lesson | {"value": usual} for lesson in rooms(rng, 410)]
    async with cluster.open():
        await teach(hall, lessons[:400])
        await trio.sleep(5)
        await ask(hall)
        with monkeypatch.context() as patch:
            reads = Mock(side_effect=ResultStore.read_parts)
            patch.setattr(ResultStore, "read_parts", lambda *arguments: reads(*arguments))
            for lesson in lessons[400:]:
                await teach(hall, [lesson])
                await trio.sleep(2)
                assert (await ask(hall))["provisional"] == usual
        assert [each.args[1] for each in reads.call_args_list if each.args[1] != 0] == []
        await teach(hall, [{"value": other, "readings": COLD}])
        await until(lambda: schema_of(hall), within_s=5)


@pytest.mark.parametrize("protection", [{}, {"secure_aggregation": True}])
async def test_the_first_model_is_defined_without_parsing_text(
    autojump_clock, cluster, rng, monkeypatch, protection
):
    hall = cluster.found_by("hall", target="setpoint", **only_calls(cluster, "hall"), **protection)
    find_layout = Mock(side_effect=reader.find_layout)
    monkeypatch.setattr(reader, "find_layout", find_layout)
    async with cluster.open():
        await teach(hall, rooms(rng, 70))
        await until(lambda: schema_of(hall), within_s=5)
        assert schema_of(hall).row_columns == ("outdoor", "pressure")
    headers = [each.args[0][0] for each in find_layout.call_args_list]
    assert not [header for header in headers if "setpoint" in header]


async def test_a_class_that_waits_has_one_spelling_and_ends_with_its_lessons(
    autojump_clock, cluster, hall, rng
):
    lessons = [x | {"value": "cold" if x["value"] > 21 else "mild"} for x in rooms(rng, 40)]
    async with cluster.open():
        await teach(hall, lessons)
        await until(lambda: schema_of(hall), within_s=5)
        await trio.sleep(30)
        for number, label in enumerate(("dry", "DRY", "Cold")):
            named = {"id": f"gossipfl-page-{number}", "value": label}
            await call(hall, "learn", rooms(rng, 1)[0] | named)
        assert sorted((await call(hall, "teaching", {}))["classes"]) == ["cold", "dry", "mild"]
        assert sum(hall.agent.context.unknown_classes.values()) == 2
        for number in range(2):
            await call(hall, "learn", {"id": f"gossipfl-page-{number}", "withdraw": True})
        assert not hall.agent.context.unknown_classes


async def test_under_privacy_the_own_model_comes_long_before_the_definition(
    autojump_clock, cluster, rng
):
    settings = only_calls(cluster, "hall")
    hall = cluster.found_by("hall", target="setpoint", privacy="epsilon=2", **settings)
    async with cluster.open():
        await teach(hall, rooms(rng, LESSONS_MIN - 1))
        await trio.sleep(5)
        assert (await ask(hall))["lessons_missing"] == 1
        await teach(hall, rooms(rng, 1))
        await trio.sleep(2)
        assert (await ask(hall))["value"] is not None
        assert not schema_of(hall)
        await teach(hall, rooms(rng, 200))
        for _ in range(100):  # the definition takes the answers away at no moment
            await trio.sleep(0.1)
            assert not hall.agent.started.is_set() or (await ask(hall))["value"] is not None
        assert schema_of(hall)


async def test_withdrawn_lessons_leave_the_interval(autojump_clock, cluster, hall, rng):
    async with cluster.open():
        await teach(hall, rooms(rng, 30))
        await trio.sleep(90)
        await teach(
            hall,
            [lesson | {"id": "lot", "value": rng.uniform(20, 32)} for lesson in rooms(rng, 40)],
        )
        await trio.sleep(90)
        await ask(hall)
        await trio.sleep(10)
        assert np.ptp((await ask(hall))["interval"]) > 4
        await call(hall, "learn", {"withdraw": True, "id": "lot"})
        await trio.sleep(90)
        await ask(hall)
        await trio.sleep(10)
        assert np.ptp((await ask(hall))["interval"]) < 2


async def test_a_device_that_is_taught_by_hand_is_not_silent_between_lessons(
    autojump_clock, cluster, rng, monkeypatch
):
    start_s = NOW_S - trio.current_time()
    monkeypatch.setattr(DeviceClock, "__call__", lambda _: start_s + trio.current_time())
    settings = {"target": "setpoint", "alarm": ["outdoor > 99"], **only_calls(cluster, "hall")}
    hall = cluster.found_by("hall", **settings)
    async with cluster.open():
        for lesson in rooms(rng, LESSONS_MIN + 30):
            await teach(hall, [lesson])
            await trio.sleep(7)
        assert schema_of(hall)
        await trio.sleep(600)
        assert hall.status()["silences"] == []
