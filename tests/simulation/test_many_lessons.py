"""Whole nodes with many lessons, with a full store, and with ids that return after a restart."""

import gc
import sqlite3
import sys
from collections import Counter

import numpy as np
import pytest
import trio

from gossipfl.cli.status import _facts
from gossipfl.common.limits import LESSONS_MIN
from gossipfl.data.quality.screen import Screen
from gossipfl.data.results.matching import Result
from gossipfl.sources.lessons.calls.places import lessons_path
from gossipfl.sources.lessons.results import tables
from gossipfl.sources.lessons.results.store import read_lessons
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted
from tests.simulation.test_lessons import ask, call, kept, only_calls, rooms, schema_of, teach


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    return Drafted(tmp_path, monkeypatch)


def found(cluster, **settings):
    return cluster.found_by("hall", target="setpoint", **only_calls(cluster, "hall"), **settings)


async def restart(cluster, machine):
    await cluster.stop(machine)
    cluster.start(machine)
    await trio.sleep(1)


def outdoor(value):
    return {"outdoor": value, "pressure": 1000}


async def count_work(machine, lessons, work):
    """The median numbers of Python's calls and of SQLite's steps for one lesson."""
    counts = []
    for lesson in lessons:
        work.clear()
        former = sys.getprofile()
        sys.setprofile(lambda *_: work.update(["calls"]))
        try:
            await teach(machine, [lesson])
        finally:
            sys.setprofile(former)
        counts.append((work["calls"], work["steps"]))
    return [sorted(column)[len(counts) // 2] for column in zip(*counts, strict=True)]


def count_results():
    gc.collect()
    return sum(type(each) is Result for each in gc.get_objects())


async def test_a_lesson_costs_no_more_after_many_and_none_stays_in_memory(
    autojump_clock, cluster, rng, monkeypatch
):
    work = Counter()
    looks = []
    connect = sqlite3.connect
    look = Screen.look

    def connect_counting(*arguments, **options):
        db = connect(*arguments, **options)
        db.set_progress_handler(lambda: work.update(["steps"]), 1)
        return db

    def named(count):
        return [lesson | {"id": rng.bytes(8).hex()} for lesson in rooms(rng, count)]

    monkeypatch.setattr(sqlite3, "connect", connect_counting)
    monkeypatch.setattr(Screen, "look", lambda *arguments: looks.append(1) or look(*arguments))
    hall = found(cluster)
    results = count_results()
    async with cluster.open():
        await teach(hall, named(100))
        await until(lambda: schema_of(hall) and hall.agent.model.rounds, within_s=60)
        early = await count_work(hall, named(5), work)
        await teach(hall, named(180))
        looks.clear()
        for _ in range(3):
            await teach(hall, named(600))
        late = await count_work(hall, named(5), work)
        assert late[0] < 1.1 * early[0]
        assert late[1] < 1.1 * early[1]
        assert len(looks) <= 2  # of eight calls
        assert hall.status()["readings"] == 2090
        await until(lambda: looks, within_s=60)
        await trio.sleep(10)
        inputs = hall.agent.training.inputs
        rows = len(inputs.train)
        room = inputs.train.features.base
        await teach(hall, named(10))
        await until(lambda: len(inputs.train) > rows, within_s=60)
        assert np.shares_memory(inputs.train.features, room)  # no second copy of all rows
        await restart(cluster, hall)
        assert hall.status()["readings"] == 2100
        assert count_results() < results + 200


@pytest.mark.parametrize("privacy", [{}, {"privacy": "epsilon=8"}], ids=["plain", "private"])
async def test_a_full_store_says_what_goes_and_keeps_rare_classes_unless_it_is_private(
    autojump_clock, cluster, rng, monkeypatch, privacy
):
    def lessons(count, *classes):
        return [x | {"value": classes[n % len(classes)]} for n, x in enumerate(rooms(rng, count))]

    monkeypatch.setattr(tables, "RESULTS_KEPT", 600)
    hall = found(cluster, **privacy)
    async with cluster.open():
        replies = await teach(hall, lessons(25, "off") + lessons(575, "low", "high"))
        await until(lambda: schema_of(hall), within_s=30)
        assert not any("note" in reply for reply in replies)
        assert hall.status()["dropped"] == []
        *others, last = await teach(hall, lessons(100, "low", "high"))
        assert not any("dropped" in reply for reply in others)
        assert last["dropped"] == 100
        assert "has dropped 100 lessons" in last["note"]
        await until(lambda: last["note"] in str(hall.found("data.warning")), within_s=60)
        await restart(cluster, hall)
        (dropped,) = hall.status()["dropped"]
        assert (dropped["count"], dropped["kept"], len(kept(hall))) == (100, 600, 600)
        assert dropped["classes"] == ({} if privacy else {"low": 50, "high": 50})
        off = schema_of(hall).classes.index("off")
        assert (kept(hall)[:, -1] == off).sum() == (0 if privacy else 25)
        assert last["note"] in dict(_facts(hall.agent.report_status()))["lessons"]


async def test_a_node_without_a_model_says_what_goes(autojump_clock, cluster, rng, monkeypatch):
    monkeypatch.setattr(tables, "RESULTS_KEPT", 5)
    hall = found(cluster)
    async with cluster.open():
        assert (await teach(hall, rooms(rng, 8)))[-1]["dropped"] == 3
        await restart(cluster, hall)
        assert [dropped["count"] for dropped in hall.status()["dropped"]] == [3]


@pytest.mark.parametrize("count", [2, LESSONS_MIN], ids=["without a model", "with one"])
async def test_an_id_begins_a_new_lot_after_a_restart(autojump_clock, cluster, rng, count):
    hall = found(cluster)
    async with cluster.open():
        await teach(hall, rooms(rng, count))
        await trio.sleep(20)
        for name in "reused", "stored":
            await ask(hall, outdoor(100), id=name)
            await ask(hall, outdoor(101), id=name)
        await restart(cluster, hall)
        assert "new lot" in str((await ask(hall, outdoor(1), id="reused"))["warnings"])
        for value in 2, 3:
            assert "warnings" not in await ask(hall, outdoor(value), id="reused")
        await restart(cluster, hall)
        results = [{"id": "reused", "value": 30}, {"id": "stored", "value": 31}]
        assert [reply["rows"] for reply in await call(hall, "learn", results)] == [3, 2]
        await teach(hall, rooms(rng, LESSONS_MIN))
        await until(lambda: schema_of(hall), within_s=5)
        assert [row[0] for row in kept(hall) if row[-1] == 30] == [1, 2, 3]


async def test_a_new_definition_ends_no_lot(autojump_clock, cluster, rng):
    hall = found(cluster)
    async with cluster.open():
        await ask(hall, outdoor(1), id="lot")
        await teach(hall, rooms(rng, LESSONS_MIN))
        await until(lambda: schema_of(hall), within_s=5)
        assert "warnings" not in await ask(hall, outdoor(2), id="lot")
        assert (await call(hall, "learn", {"id": "lot", "value": 22}))["rows"] == 2


async def test_a_lesson_remembers_whether_its_time_was_stated(autojump_clock, cluster, rng):
    hall = found(cluster)
    async with cluster.open():
        for _ in "without a model", "with one":
            first, second, *others = rooms(rng, LESSONS_MIN)
            second["readings"]["time"] = "2023-11-14T22:13:20Z"
            await teach(hall, [first | {"time": 1.6e9}, second, *others])
            await until(lambda: schema_of(hall), within_s=5)
        lessons, _ = read_lessons(lessons_path(hall.config.state, "", ["setpoint"]), 100)
        assert [each.time_s for each in lessons] == 2 * [1.6e9, 1.7e9, *[None] * len(others)]
