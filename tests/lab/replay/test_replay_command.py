"""`gossipfl replay` reports what a node would have reported.

Clusters are steady where tests give rows at fixed times, as a replay does.
"""

import json
import re
import time
from pathlib import Path

import numpy as np
import pytest
import trio
from attrs import evolve
from click.testing import CliRunner

from gossipfl.cli.replay import command
from gossipfl.common.options import read_options
from gossipfl.data.format import FileFormat
from gossipfl.data.readers.selection import Selection
from gossipfl.data.sources import load, row_times
from gossipfl.errors import GossipFLError
from gossipfl.jobs.opening import open_job
from gossipfl.lab.replay.request import replay_logs
from gossipfl.lab.replay.zones import zone_of
from gossipfl.runtime.observer import Observer
from gossipfl.tasks.anomaly_detection.online.condition import Condition
from gossipfl.tasks.manifests import make_manifest
from gossipfl.tasks.spec import ModelSpec
from tests.simulation import device as simulated
from tests.simulation.cluster import SteadyCluster
from tests.tasks.anomaly_detection.detectors.motor import write
from tests.tasks.anomaly_detection.plant import DAY, plant

HISTORY = 8 * DAY


def replay(*arguments: object) -> str:
    words = ["--time-zone", "UTC", "--history-days", "8", *map(str, arguments)]
    return CliRunner().invoke(command, words, catch_exceptions=False).stdout


def events_of(*arguments: object) -> list[list[dict]]:
    return [machine["events"] for machine in json.loads(replay(*arguments, "--json"))["machines"]]


def part(rows: dict, places: slice) -> dict:
    return {name: column[places] for name, column in rows.items()}


def with_warm_water(seed: int = 0, added: float = 4.0) -> dict:
    rows = plant(0, HISTORY + DAY, seed)
    rows["water"][HISTORY + 40 : HISTORY + 48] += added
    return rows


@pytest.mark.long
async def test_a_replay_has_the_events_of_a_real_node(tmp_path, autojump_clock):
    rows = plant(0, HISTORY + 4 * DAY)
    rows["time"] -= np.timedelta64(12, "D")  # they end on the day of the node
    rows["water"][HISTORY + 20 : HISTORY + 30] += 4
    rows["pressure"][HISTORY + 70 : HISTORY + 120] = rows["pressure"][HISTORY + 70]
    rows["power"][HISTORY + 200 :] += 14
    log = write(tmp_path / "growing.csv", part(rows, slice(HISTORY)))
    manifest = make_manifest("plants", read_options(ModelSpec, {"anomalies": True}), like=log)
    autojump_clock.jump(simulated.START_S)
    settings = {"interval_s": 5.0, "folder_interval_s": 30.0, "validation": 0.1, "silence": "off"}
    cluster = SteadyCluster(tmp_path, [None], manifest=manifest, **settings)
    (device,) = cluster.devices
    device.clock_off_s = -simulated.START_S
    device.directory.chmod(0o700)
    device.config = evolve(device.config, data=log, time_zone="UTC")
    device.readings = open_job(device.config, manifest, device.key.public, Observer())
    async with cluster.open():
        await cluster.start()
        with trio.fail_after(3600):
            while not device.count("anomaly.ready"):  # noqa: ASYNC110
                await trio.sleep(30)
        for first in range(HISTORY, len(rows["time"]), 37):
            write(log, part(rows, slice(first, first + 37)), "a")
            await trio.sleep(30)
            await device.running.predictions.newest()
    seen = {each["since_s"]: each for each in device.events if each["event"] == "anomaly.seen"}
    live = [(x["since_s"], x.get("until_s"), x["columns"].split(", ")[0]) for x in seen.values()]
    (events,) = events_of(log)
    assert [(x["since_s"], x["until_s"], x["columns"][0]) for x in events] == live
    assert [column for *_, column in live] == ["water", "pressure", "power"]


@pytest.mark.smoke
def test_the_page_has_each_event_with_its_curve_and_needs_nothing_else(tmp_path):
    rows = with_warm_water()
    rows["<b>water [°C]"] = rows.pop("water")
    printed = replay(write(tmp_path / "<i>.csv", rows), "--output", tmp_path / "events.html")
    assert re.search(r"10:00 to 1\d:\d\d  <b>water is [\d.]+ °C, expected [56]", printed)
    page = (tmp_path / "events.html").read_text()
    (card,) = re.findall(r'<article id="m0e0">.*</article>', page)
    assert 'href="#m0e0"' in page
    assert "&lt;b&gt;water is" in card
    assert len(re.findall(r"L\d+ \d+", card)) > 200
    assert not re.search(r'<[bi]>|<script|src=|href="[^#]|nan', page)


@pytest.mark.parametrize(
    ("ending", "system", "option", "written", "name"),
    [
        ("", "Asia/Tokyo", None, "14:00", ""),
        ("+08:00", "UTC", None, "14:00", "UTC+08:00"),
        ("+01:00", "Europe/Berlin", None, "14:00", "Europe/Berlin"),
        ("Z", "Asia/Tokyo", None, "23:00", "Asia/Tokyo"),
        ("+08:00", "UTC", "Europe/Berlin", "07:00", "Europe/Berlin"),
    ],
)
def test_times_are_those_of_the_log_or_name_their_zone(
    tmp_path, ending, system, option, written, name
):
    log = tmp_path / "room.csv"
    log.write_text(f"time,air\n2024-01-10T13:00:00{ending},21\n2024-01-10T14:00:00{ending},22\n")
    given = FileFormat(time_zone=option)
    try:
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("TZ", system)
            time.tzset()
            table, _ = load(log, Selection(is_new=True), given, None)
            last_s = row_times(table, given)[-1]
            zone = zone_of(table, given, last_s)
            assert (zone.write(last_s), zone.name) == (f"2024-01-10 {written}", name)
    finally:
        time.tzset()


@pytest.mark.long
def test_lines_and_page_name_the_zone_and_the_times_that_were_not_judged(tmp_path):
    rows = part(plant(0, HISTORY + 2 * DAY), np.r_[: HISTORY + 24, HISTORY + DAY : HISTORY + 110])
    rows["time"] = np.char.add(rows["time"].astype(str), "Z")
    printed = replay(write(tmp_path / "plant.csv", rows), "--output", tmp_path / "events.html")
    for text in (printed, (tmp_path / "events.html").read_text()):
        assert "times are in UTC" in text
        assert "not judged from 2027-01-15 00:00 to 2027-01-22 23:45: the history" in text
        assert (
            "not judged between 2027-01-23 05:45 and 2027-01-24 00:00: the log has no rows" in text
        )


@pytest.mark.long
def test_a_learning_rate_that_diverges_is_lowered_as_on_a_node(tmp_path):
    log = write(tmp_path / "plant.csv", with_warm_water())
    options = {"learning_rate": 10.0, "time_zone": "UTC"}
    found = replay_logs([log], options, alone=True, history_days={"": 8}, state=None, note=print)
    assert [event.columns[0] for event in found.machines[0].events] == ["water"]


@pytest.mark.long
def test_neither_later_rows_nor_the_order_of_the_file_change_an_event(tmp_path):
    rows = with_warm_water()
    (short,) = events_of(write(tmp_path / "short.csv", part(rows, slice(-20))))
    rows["flow"][-15:] *= 50
    (whole,) = events_of(write(tmp_path / "whole.csv", part(rows, slice(None, None, -1))))
    assert whole[:1] == short
    assert (whole[1]["columns"][0], whole[1]["until_s"]) == ("flow", None)


@pytest.mark.long
def test_doubled_rows_do_not_change_the_time_in_alarm(tmp_path):
    rows = with_warm_water()
    doubled = part(rows, np.r_[: HISTORY + DAY, HISTORY + 40 : HISTORY + 48])
    once, twice = (replay(write(tmp_path / "plant.csv", log)) for log in (rows, doubled))
    assert "% of the time in alarm" in once
    assert once.splitlines()[0] == twice.splitlines()[0]


@pytest.mark.long
def test_a_machine_without_history_says_what_it_has_from_its_sibling(tmp_path):
    old = write(tmp_path / "old.csv", plant(0, HISTORY + DAY))
    new = write(tmp_path / "new.csv", part(with_warm_water(1, 10), slice(HISTORY, None)))
    _, machine = json.loads(replay(old, new, "--history-days", "new=0", "--json"))["machines"]
    assert [event["columns"][0] for event in machine["events"]] == ["water"]
    assert "relations of 1 other machine" in machine["notes"][-1]


@pytest.mark.long
def test_a_cluster_excuses_what_all_machines_show_at_once(tmp_path):
    logs = []
    for number in range(3):
        rows = plant(0, HISTORY + DAY)
        rows["water"][HISTORY + 20 : HISTORY + 60] += np.linspace(0, 0.8, 40)
        logs.append(write(tmp_path / f"plant{number}.csv", part(rows, slice(HISTORY + 60))))
    assert all(events_of(*logs, "--alone"))
    assert not any(events_of(*logs))


@pytest.mark.long
def test_events_that_a_node_has_forgotten_are_reported(tmp_path, monkeypatch):
    monkeypatch.setattr("gossipfl.tasks.anomaly_detection.online.events.EVENTS_MAX", 1)
    rows = plant(0, HISTORY + 2 * DAY)
    rows["water"][HISTORY + 20 : HISTORY + 24] += 4
    rows["power"][-40:-36] += 20
    (events,) = events_of(write(tmp_path / "plant.csv", rows))
    assert [event["columns"][0] for event in events] == ["water", "power"]


@pytest.mark.long
@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        ("missing.csv", "missing.csv"),
        ("plant.csv plant.csv", "is given twice"),
        ("plant.csv --history-days 30", "cover 9 days.*lower --history-days"),
        ("few.csv --history-days few=0.1", "48 rows, too few"),
        ("plant.csv --history-days nan", "give a number"),
        ("plant.csv --history-days pump=3", "no such machine; the logs are plant"),
        ("plant.csv --output plant.csv", "end the name with .html"),
        ("plant.csv --role oil=cause", "no such column"),
        ("plant.csv other.csv", "other.csv.*no column"),
        ("undated.csv", "needs rows with date and time"),
        ("mixed.csv", "several machines"),
        ("young.csv --history-days 2", "ends before a node has learnt"),
    ],
)
def test_a_mistake_gets_its_remedy(tmp_path, monkeypatch, arguments, said):
    monkeypatch.chdir(tmp_path)
    rows = plant(0, HISTORY + DAY)
    write(Path("plant.csv"), rows)
    write(Path("few.csv"), part(rows, slice(48)))
    write(Path("young.csv"), part(rows, slice(2 * DAY + 8)))
    write(Path("other.csv"), {"time": rows["time"], "oil": rows["flow"]})
    write(Path("undated.csv"), {"flow": rows["flow"], "power": rows["power"]})
    write(Path("mixed.csv"), rows | {"time": rows["time"][::2].repeat(2)})
    with pytest.raises(GossipFLError, match=said):
        replay(*arguments.split())


def test_a_replay_encodes_nothing_for_a_restart(tmp_path, monkeypatch):
    monkeypatch.delattr(Condition, "encode")
    (events,) = events_of(write(tmp_path / "a.csv", with_warm_water()))
    assert events
