"""A limit without a unit is in that of the device's own data, and keeps its meaning."""

import json
from pathlib import Path

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.cli.output.machine_status import alarm_lines
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.schema import Schema
from gossipfl.fleet.alarm_rules.board import Change, Step
from gossipfl.fleet.alarm_rules.language import parse_rules
from gossipfl.fleet.alarm_rules.message import Origin, describe
from gossipfl.fleet.alarm_rules.subjects import Subjects
from gossipfl.fleet.notes.notes import write_notes
from gossipfl.monitoring.alarms import own_units, watching
from gossipfl.runtime.state.saved import Kept
from tests.simulation.cluster import until
from tests.simulation.drafted import MANIFEST, NOW_S, Drafted, Machine

SCHEMA = Schema(columns=("air [°C]",), target="water [°C]", target_scale=[(4, 1)])
# What release 0.12.0 stored for a node that had run with `--alarm "air > 8"`.
WATCHED_BY_0_12 = (float(NOW_S), (("air > 8", False, "air", 20.2, 0.0, None, False, ()),))


def write(path: Path, header: str, newest: str = "39,39") -> None:
    """A cold room at about 39 °F."""
    readings = np.random.default_rng(0).uniform(37, 41, 100).round(1)
    lines = [f"{NOW_S - 60 * (100 - at)},{each},{each}" for at, each in enumerate(readings)]
    path.write_text("\n".join([header, *lines, f"{NOW_S},{newest}", ""]), encoding="utf-8")


@pytest.fixture
def cluster(tmp_path, monkeypatch) -> Drafted:
    return Drafted(tmp_path, monkeypatch, Manifest(cluster=MANIFEST.cluster, schema=SCHEMA))


async def judged(cluster: Drafted, room: Machine) -> tuple[list[str], dict[str, str]]:
    """The alarms that hold, and the units of the limits."""
    room.events.clear()
    async with cluster.open():
        await until(lambda: room.found("node.ready") and room.status()["rounds"] > 60, within_s=200)
        status = room.status()
        units = status["machines"][0]["limit_units"]
        said = str(alarm_lines(room.agent.report_status().watched))
        assert all(f"with the limit in {unit}" in said for unit in units.values())
        return [each["rule"] for each in status["alarms"]], units


@pytest.mark.parametrize(
    ("header", "settings"),
    [
        ("time,air [°F],water [°F]", {}),
        ("time,air,water", {"unit": {"air": "°F", "water": "°F"}}),
        ("time,inside,water [°F]", {"columns": {"air": "inside"}, "unit": {"air": "°F"}}),
    ],
)
async def test_a_bare_limit_is_in_the_unit_of_the_log(
    autojump_clock, cluster, tmp_path, header, settings
):
    write(tmp_path / "log.csv", header, "60,39")
    rules = ["air > 46", "air > 61", "air > 20 °C", "water < 30 for 0 s"]
    room = cluster.admit("room", data=str(tmp_path / "log.csv"), alarm=rules, **settings)
    alarms, units = await judged(cluster, room)
    assert alarms == ["air > 46"]
    assert units == dict.fromkeys(["air > 46", "air > 61", "water < 30"], "°F")


async def test_sentences_give_a_reading_in_the_unit_of_the_limit(autojump_clock, cluster, tmp_path):
    write(tmp_path / "log.csv", "time,air [°F],water [°F]", "75,39")
    readings = {"air > 70": "75 °F", "air > 71 °F": "75 °F", "air > 20 °C": "23.889 °C"}
    room = cluster.admit("room", data=str(tmp_path / "log.csv"), alarm=[*readings])
    await judged(cluster, room)
    events = room.found("alarm.began")
    assert {(each["value"], each["unit"]) for each in events} == {(23.88889, "°C")}
    for each in events:
        event = json.loads(json.dumps({**each, "event": "alarm.began", "time_s": NOW_S}))
        (note,) = write_notes([event], lambda _: "")
        assert note.text.endswith(f"began at {readings.pop(each['rule'])}.")
    assert not readings


def test_a_message_has_the_unit_of_the_limit_in_its_sentence_and_the_clusters_in_its_fields():
    (rule,) = parse_rules(["air < 5 °F"], Subjects(readings={"air": "°C"}))
    began = Change(device="room", rule=rule.text, step=Step.BEGAN, since_s=NOW_S, row_s=NOW_S)
    began = evolve(began, column="air", unit="°C", measured=-17.77778, limit_scale=rule.limit_scale)
    message = describe(began, Origin(cluster="cold"), NOW_S)
    assert message["body"] == "air is 0 °F."
    assert (message["value"], message["unit"]) == (-17.77778, "°C")


async def test_a_limit_keeps_its_unit_when_the_log_changes_its_own(
    autojump_clock, cluster, tmp_path
):
    write(tmp_path / "log.csv", "time,air [°F],water [°F]")
    room = cluster.admit("room", data=str(tmp_path / "log.csv"), alarm=["air > 46"])
    await judged(cluster, room)
    write(tmp_path / "log.csv", "time,air [°C],water [°F]")
    assert (await judged(cluster, room))[1] == {"air > 46": "°F"}


async def test_a_limit_of_release_0_12_stays_in_the_unit_of_the_cluster(
    autojump_clock, cluster, tmp_path
):
    write(tmp_path / "log.csv", "time,air [°F],water [°F]")
    room = cluster.admit("room", data=str(tmp_path / "log.csv"))
    async with cluster.open():
        await until(lambda: room.found("node.ready"), within_s=60)
        room.agent.journal.put(Kept(watching.KEPT, WATCHED_BY_0_12))
        room.agent.journal.put(Kept(own_units.KEPT, None))
        await trio.sleep(1)
    room.config = evolve(room.config, alarm=("air > 8", "air > 46"))
    for _ in range(2):
        assert await judged(cluster, room) == ([], {"air > 8": "°C", "air > 46": "°F"})
