"""The first definition of a private cluster follows from its header and from noised counts."""

import re
import time
from contextlib import closing
from datetime import datetime

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.cluster.offer import decode_offer
from gossipfl.common.time_units import DAY_S
from gossipfl.config import build_config
from gossipfl.data.results.matching import Result
from gossipfl.errors import DataError
from gossipfl.operator.definitions.proposing import propose
from gossipfl.operator.first_node.private.mechanisms import Mechanisms
from gossipfl.runtime.state.privacy_ledger import read_account
from gossipfl.sources.lessons.calls.places import early_results_path
from gossipfl.sources.lessons.results.store import open_timed_only
from tests.data.pictures.drawn import write_classes
from tests.data.recordings.files import tone, write_wav
from tests.simulation.cluster import until
from tests.simulation.drafted import NOW_S
from tests.simulation.test_lessons import cluster, only_calls, rooms, schema_of, teach
from tests.simulation.test_outflow import with_inbox
from tests.simulation.test_rehearsal import restart

__all__ = ["cluster"]
ROWS = "epsilon=3"
DAYS = "epsilon=3,per=day"
STATES = ["awake", "asleep"]


def write(cluster, count, **columns) -> str:
    """Each column repeats its cells."""
    columns = {"pulse": np.random.default_rng(0).normal(70, 10, count).round(1), **columns}
    rows = [[str(cells[row % len(cells)]) for cells in columns.values()] for row in range(count)]
    path = cluster.folder / "rows.csv"
    path.write_text("".join(",".join(row) + "\n" for row in [columns, *rows]))
    return str(path)


def found(cluster, data, privacy=ROWS, **settings):
    return cluster.found_by("first", data=data, target="state", privacy=privacy, **settings)


def once(rare, usual):
    return [rare, *usual * 1000]


def hours(first_day, count):
    """From a day that counts from today."""
    midnight_s = NOW_S - NOW_S % 86_400 + first_day * 86_400
    return [f"{np.datetime64(midnight_s + 3600 * hour, 's')}Z" for hour in range(count)]


def test_kinds_follow_from_many_rows(cluster):
    columns = {
        "fall": [0],
        "skin": once("3 falls", [33.1, 34.2]),
        "heat": ["1.5 kW", "2 kW"],
        "door": once("ajar", ["on", "off"]),
        "wind": [1.5, 2.5, ""],
        "mode": once("party", ["eco", "boost", "off"]),
        "room": ["bath", "hall"],
        "dose": once(5, [""]),
        "patient id": [7, 8],
    }
    found(cluster, write(cluster, 2000, **columns, state=STATES), columns=["mode=mode"])
    schema = cluster.operator.manifest.schema
    assert " ".join(schema.row_names) == (
        "pulse fall skin heat door wind wind missing mode=boost mode=eco mode=off"
    )
    assert [rule.unit for rule in schema.rules if rule.unit] == ["kW"]
    assert schema.named_rules["door"].kind == "flag"
    assert schema.input_scale[0] == pytest.approx((70, 10), abs=4)


@pytest.mark.parametrize(
    ("labels", "settings", "classes"),
    [
        (once("fallen", STATES), {}, "asleep awake"),
        (once("Awake", STATES), {}, "asleep awake"),
        (once("fallen", ["awake"]), {"labels": ["fallen=fallen"]}, "awake fallen"),
        (once(27, [19, 20, 21]), {}, "19 20 21"),
        (once(20.5, [19, 20, 21]), {}, "19 20 21"),
        ([*STATES, "", "", "", ""], {}, "asleep awake"),
        (["leak"] * 20 + [""] * 80, {}, "leak ok"),
        (once("broken", [19.5, 20.25]), {}, ""),
        ([*range(300), *[0] * 300], {}, ""),
    ],
)
def test_a_class_needs_many_rows_or_its_owner(cluster, labels, settings, classes):
    found(cluster, write(cluster, 1000, state=labels), **settings)
    assert " ".join(cluster.operator.manifest.schema.classes) == classes


async def test_only_more_rows_repeat_a_failed_count(cluster, autojump_clock):
    first = found(cluster, write(cluster, 200, state=once("asleep", ["awake"])))
    paid = read_account(first.home)
    async with cluster.open():
        write(cluster, 299, state=["awake"] * 200 + ["asleep"] * 100)
        await trio.sleep(30)
        await restart(cluster, first)
        await trio.sleep(30)
        assert re.search("two frequent classes.* 300 rows", first.device.definitions.waiting)
        assert read_account(first.home) == paid
        write(cluster, 300, state=["awake"] * 200 + ["asleep"] * 100)
        await until(lambda: schema_of(first), within_s=30)


async def test_a_ledger_in_memory_leaves_out_the_earlier_rows(cluster, autojump_clock, monkeypatch):
    monkeypatch.setattr("gossipfl.runtime.state.privacy_ledger.needs_warning", lambda _: True)
    states = ["old", "older"] * 100 + STATES * 100
    first = found(cluster, write(cluster, 200, state=states))
    async with cluster.open():
        await trio.sleep(15)
        assert "--unused-rows" in first.device.definitions.waiting
        write(cluster, 400, state=states)
        await until(lambda: schema_of(first), within_s=30)
        assert schema_of(first).classes == ("asleep", "awake")


async def test_a_rare_key_is_neither_defined_nor_offered(cluster, autojump_clock, rng):
    first = found(cluster, **only_calls(cluster, "first"))
    async with cluster.open():
        await teach(first, rooms(rng, 1, fall=1))
        offer = await first.agent.context.offer((), b"")
        await teach(first, rooms(rng, 100))
        await until(lambda: schema_of(first), within_s=30)
        assert schema_of(first).row_columns == ("outdoor", "pressure")
        assert b"fall" not in offer + await first.agent.context.offer((), b"")
    stated = {"target": ("state",), "privacy": ROWS, "range": ("fall=0:1", "state=15:25")}
    proposal = propose("home", {"first": decode_offer(offer)}, stated)
    assert proposal.manifest.schema.row_columns == ("fall",)


async def test_lessons_that_are_taught_again_make_no_class_frequent(cluster, autojump_clock, rng):
    first = found(cluster, **only_calls(cluster, "first"))
    lessons = [x | {"value": STATES[int(x["value"] > 21)]} for x in rooms(rng, 200)]
    rare = [lesson | {"value": "fallen"} for lesson in rooms(rng, 1)]
    async with cluster.open():
        await teach(first, rare * 60 + lessons)
        await until(lambda: schema_of(first), within_s=30)
        assert schema_of(first).classes == ("asleep", "awake")


async def test_live_sensors_get_one_definition_without_their_rare_class(
    cluster, autojump_clock, rng
):
    (address,), inbox = with_inbox(build_config({"data": "python://"}, "test").data)
    first = found(cluster, f"python://{address.host}", row_s=1.0)
    async with cluster.open():
        for row in range(300):
            await trio.sleep(1)
            state = {10: "fallen", 150: "lost"}.get(row, STATES[row // 5 % 2])
            inbox.put({"pulse": rng.normal(70, 10), "rssi": -row, "state": state}, {})
    schema = cluster.operator.manifest.schema
    assert (schema.row_columns, schema.classes) == (("pulse",), ("asleep", "awake"))
    assert schema.step_s == 1
    assert len(first.found("definition.made")) == 1


async def test_a_class_needs_many_ended_days(cluster, autojump_clock):
    states = ["ill"] * 72 + (["awake"] * 23 + ["asleep"]) * 147 + ["future"] * 2400
    first = found(cluster, write(cluster, 6000, time=hours(-150, 6000), state=states), DAYS)
    manifest = cluster.operator.manifest
    assert (manifest.schema.classes, manifest.schema.step_s) == (("asleep", "awake"), 0)
    assert not manifest.layers
    assert all(entry.span[1] < NOW_S for entry in read_account(first.home).entries)
    async with cluster.open():
        assert decode_offer(await first.agent.context.offer((), b"")).step_s == 0


async def test_a_new_home_says_how_many_days_it_waits(cluster, autojump_clock, monkeypatch):
    monkeypatch.setattr("gossipfl.cluster.privacy.batches.days.blurred", lambda days, *_: days)
    data = write(cluster, 2400, time=hours(0, 2400), outdoor=[3.5, 7.1, 9], state=[19.5, 21.2])
    first = found(cluster, data, DAYS)

    async def wait_on(day):
        monkeypatch.setattr(time, "time", lambda: NOW_S + day * DAY_S)
        await trio.sleep(15)
        return first.device.definitions.waiting

    async with cluster.open():
        assert re.search("73 more days.*--range", await wait_on(1))
        assert "1 more day." in await wait_on(73)
        await wait_on(74)
        assert schema_of(first).row_columns == ("pulse", "outdoor")


async def test_a_history_of_lessons_counts_in_the_first_minute(cluster, autojump_clock, rng):
    first = found(cluster, privacy=DAYS, **only_calls(cluster, "first"))
    times = hours(-200, 4800)[::24]
    lessons = [x | {"time": at} for x, at in zip(rooms(rng, 200), times, strict=True)]
    async with cluster.open():
        await trio.sleep(10)
        await teach(first, lessons)
        assert "after a minute" in first.device.definitions.waiting
        await until(lambda: schema_of(first), within_s=90)


@pytest.mark.parametrize("times", [{}, {"millis": range(17 * 10**8, 19 * 10**8, 10**6)}])
def test_days_need_dates(cluster, times):
    with pytest.raises(DataError, match="has no dates"):
        found(cluster, write(cluster, 200, state=STATES, **times), DAYS)


@pytest.mark.parametrize("results", [0, 1])
def test_a_result_does_not_make_the_number_of_labels_public(cluster, monkeypatch, results):
    counts = []
    choose = Mechanisms.open
    monkeypatch.setattr(
        Mechanisms, "open", lambda *given: counts.append(len(given[1])) or choose(*given)
    )
    times = hours(-50, 900)
    time_s = datetime.fromisoformat(times[2]).timestamp()
    state = cluster.folder / "first"
    state.mkdir(mode=0o700)
    with closing(open_timed_only(early_results_path(state, "", ("state",)))) as store:
        store.append([Result(time_s, time_s, ("awake",), 1.0)] * results)
    found(cluster, write(cluster, 900, time=times, state=[*STATES, ""]))
    assert counts == [900]


def write_sounds(folder, counts):
    """A class's only recording has many windows."""
    for place, (name, count) in enumerate(counts.items()):
        for number in range(count):
            seconds = 0.1 if count > 1 else 20
            write_wav(
                folder / name / f"{number}.wav", tone(200 + 500 * place, seconds, seed=number)
            )
    return {"data": str(folder), "target": "folder1"}


def write_pictures(folder, counts):
    for name, count in counts.items():
        write_classes(folder, count, name)
    return {"data": str(folder), "target": "folder1"}


def write_arrays(folder, counts):
    labels = np.repeat([*counts], [*counts.values()])
    np.savez(folder, X=np.random.default_rng(0).normal(size=(len(labels), 4)), y=labels)
    return {"data": f"{folder}.npz", "target": "y"}


@pytest.mark.parametrize("write_rows", [write_sounds, write_pictures, write_arrays])
async def test_a_rare_class_of_whole_examples_stays_on_the_device(
    cluster, autojump_clock, write_rows
):
    settings = write_rows(cluster.folder / "rows", {"flat": 50, "upright": 50, "slanted": 1})
    first = cluster.found_by("first", privacy=f"{ROWS},alone", **settings)
    assert cluster.operator.manifest.schema.classes == ("flat", "upright")
    assert read_account(first.home).spent > 0
    async with cluster.open():
        await until(lambda: first.status()["privacy"]["steps"], within_s=60)
        assert first.status()["privacy"]["epsilon"] <= 3


async def test_few_recordings_wait_for_more_or_for_the_names_of_their_classes(
    cluster, autojump_clock
):
    settings = write_sounds(cluster.folder / "rows", {"hum": 5, "knock": 5, "fall": 2})
    first = cluster.found_by("first", privacy=ROWS, **settings)
    async with cluster.open():
        await until(lambda: "--labels" in first.device.definitions.waiting, within_s=30)
        first.config = evolve(first.config, labels=(("hum", "hum"), ("knock", "knock")))
        await restart(cluster, first)
        await until(lambda: schema_of(first), within_s=30)
        assert schema_of(first).classes == ("hum", "knock")
    assert not read_account(first.home).by_course()
