"""Whole nodes whose store of lessons is damaged, and what a withdrawal leaves in their files."""

import struct

import pytest
import trio

from gossipfl.data.cursors.files import Mark
from gossipfl.fleet.view import PROBLEMS
from gossipfl.monitoring.own_fleet import OwnFleet
from gossipfl.monitoring.page.sentence import describe_fleet
from gossipfl.sources.lessons.results.pages import PAGE_BYTES
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted
from tests.simulation.test_lessons import call, only_calls, rooms, schema_of, teach


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    return Drafted(tmp_path, monkeypatch)


def found(cluster):
    return cluster.found_by("hall", target="setpoint", **only_calls(cluster, "hall"))


def damage_problems(machine):
    return [each for each in machine.status()["problems"] if "damaged" in each["problem"]]


@pytest.mark.parametrize("count", [3, 200], ids=["without a model", "with a model"])
async def test_status_counts_the_lessons_until_the_damaged_file_is_removed(
    autojump_clock, cluster, rng, tmp_path, count
):
    hall = found(cluster)
    async with cluster.open():
        await teach(hall, rooms(rng, count))
        await trio.sleep(30)
        assert bool(schema_of(hall)) == (count > 3)
        await cluster.stop(hall)
        (store,) = tmp_path.rglob("lessons-*.db")
        store.write_bytes(bytes(PAGE_BYTES) + store.read_bytes()[PAGE_BYTES:])
        for _ in range(2):
            cluster.start(hall)
            await trio.sleep(1)
            (problem,) = damage_problems(hall)
            assert problem["problem"].endswith(f"it has kept {count} and lost 0.")
            assert f"{store}.damaged. Delete it" in problem["advice"]
            await cluster.stop(hall)
        cluster.start(hall)
        await trio.sleep(1)
        store.with_suffix(".db.damaged").unlink()
        assert damage_problems(hall) == []


async def test_the_page_shows_damage_without_a_failing_condition(
    autojump_clock, cluster, rng, tmp_path
):
    hall = found(cluster)
    async with cluster.open(), trio.open_nursery() as nursery:
        await teach(hall, rooms(rng, 200))
        await trio.sleep(30)
        await cluster.stop(hall)
        (store,) = tmp_path.rglob("lessons-*.db")
        store.write_bytes(bytes(PAGE_BYTES) + store.read_bytes()[PAGE_BYTES:])
        cluster.start(hall)
        await trio.sleep(30)
        fleet = OwnFleet(hall.agent, tmp_path / "events.jsonl")
        nursery.start_soon(fleet.run)
        await until(lambda: "kept 200 and lost 0." in describe_fleet(fleet.view()), within_s=30)
        assert fleet.view().devices[0].condition not in PROBLEMS
        store.with_suffix(".db.damaged").unlink()
        await until(lambda: "damaged" not in describe_fleet(fleet.view()), within_s=30)
        assert " is well." in describe_fleet(fleet.view())
        nursery.cancel_scope.cancel()


async def test_withdrawn_lessons_leave_all_files_while_the_node_runs(
    autojump_clock, cluster, rng, tmp_path
):
    def count_traces(values):
        content = b"".join(path.read_bytes() for path in tmp_path.rglob("*") if path.is_file())
        forms = ((struct.pack(">d", value), repr(value).encode()) for value in values)
        return sum(any(form in content for form in own) for own in forms)

    hall = found(cluster)
    values = [round(value, 7) for value in rng.uniform(-5, 15, 100).tolist()]
    wrong = [{"readings": {"outdoor": x, "pressure": 1000}, "value": 19.5} for x in values]
    async with cluster.open():
        await teach(hall, rooms(rng, 100) + wrong)
        await until(lambda: schema_of(hall) and hall.agent.model.rounds, within_s=60)
        copy = next(tmp_path.rglob("lessons-*.csv"))
        unused = copy.with_name(f"{copy.name.partition('.')[0]}.local.csv")
        unused.write_bytes(copy.read_bytes())
        assert count_traces(values) == 100
        request = {"withdraw": True, "value": 19.5, "since": 1e9, "until": 4e9}
        await call(hall, "learn", request)
        assert count_traces(values) == 0
        assert len(unused.read_bytes().splitlines()) == 101


def test_alarms_continue_in_a_copy_without_storing_its_readings(tmp_path):
    path = tmp_path / "lessons.csv"
    rows = [b"2026-01-02T12:00:%02d.000000+00:00,7.25,1000\n" % second for second in range(40)]
    path.write_bytes(b"".join([b"time,outdoor,pressure\n", *rows]))
    content = path.read_bytes()
    mark = Mark(*Mark.of(path, len(content)).without_readings().encode())
    assert b"7.25" not in mark.head + mark.tail
    path.write_bytes(content + rows[0])
    assert mark.fits(path)
    for changed in content.replace(rows[0], b"") + rows[1], content.replace(rows[9], b""):
        path.write_bytes(changed)
        assert not mark.fits(path)
