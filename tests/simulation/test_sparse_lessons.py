"""Lessons that have only the readings that exist, or names that never come again."""

import pytest
import trio

from tests.data.scans import room_names, scan
from tests.simulation.drafted import Drafted
from tests.simulation.test_lessons import ask, only_calls, rooms, schema_of, teach


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    return Drafted(tmp_path, monkeypatch)


@pytest.fixture
def phone(cluster):
    return cluster.found_by("phone", target="place", **only_calls(cluster, "phone"))


@pytest.mark.parametrize("is_in_turn", [False, True])
async def test_scans_teach_all_rooms(autojump_clock, cluster, phone, rng, is_in_turn):
    names = room_names(6)
    visits = sorted(names * 30) if is_in_turn else names * 30
    lessons = [{"value": room, "readings": scan(rng, names, room)} for room in visits]
    async with cluster.open():
        for first in range(0, len(lessons), 10):
            await teach(phone, lessons[first : first + 10])
            await trio.sleep(2)
        await trio.sleep(120)
        answers = [await ask(phone, scan(rng, names, room)) for room in names * 3]
        assert [each.get("class") for each in answers] == names * 3
        assert not phone.status()["problems"]


@pytest.mark.parametrize("with_strays", [1, 40])
async def test_stray_names_are_no_inputs(autojump_clock, cluster, phone, rng, with_strays):
    lessons = rooms(rng, 40)
    for number, lesson in enumerate(lessons[:with_strays]):
        lesson["readings"] |= {f"tag {number} {letter}": -80 for letter in "abcde"}
    async with cluster.open():
        await teach(phone, lessons)
        await trio.sleep(60)
        assert schema_of(phone).row_columns == ("outdoor", "pressure")
        assert (await ask(phone))["value"] == pytest.approx(23, abs=0.4)


async def test_phones_that_hear_other_access_points_learn_each_others_rooms(
    autojump_clock, cluster, phone, rng
):
    names = room_names(6)
    tablet = cluster.admit("tablet", **only_calls(cluster, "tablet"))
    async with cluster.open():
        for machine, own in ((phone, names[:4]), (tablet, names[3:])):
            await teach(machine, [{"value": x, "readings": scan(rng, names, x)} for x in own * 30])
            await trio.sleep(90)
        for machine in (phone, tablet):
            answers = [await ask(machine, scan(rng, names, room)) for room in names]
            assert [each.get("class") for each in answers] == names


async def test_a_new_sensor_is_added_after_a_thousand_stray_names(
    autojump_clock, cluster, phone, rng
):
    lessons = rooms(rng, 160)
    for number, lesson in enumerate(lessons):
        lesson["readings"] |= {f"tag {number} {letter}": -80 for letter in "abcdefghijkl"}
    for lesson in lessons[100:]:
        lesson["readings"]["co2"] = float(rng.uniform(400, 900))
    async with cluster.open():
        await teach(phone, lessons[:100])
        await trio.sleep(30)
        await teach(phone, lessons[100:])
        await trio.sleep(180)
        assert schema_of(phone).row_columns == ("outdoor", "pressure", "co2")
