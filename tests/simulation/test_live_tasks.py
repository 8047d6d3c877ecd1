"""Devices that read addresses, from a draft to their predictions, in virtual time."""

import math
import time
from typing import Any

import pytest
import trio
from attrs import evolve

from gossipfl.common.json_records import to_json
from gossipfl.common.time_units import DAY_S
from gossipfl.errors import TooFewRows
from gossipfl.node.device import Device
from gossipfl.operator.definitions.proposing import propose
from gossipfl.operator.directory import Operator
from gossipfl.runtime.environment import run_inline
from gossipfl.sources.lessons.calls.places import results_path
from gossipfl.sources.lessons.results.store import open_timed_only
from gossipfl.sources.live.day import day_name
from gossipfl.sources.live.rows import time_text
from gossipfl.sources.program.inbox import with_inbox
from gossipfl.tasks.draft_options import corrected
from gossipfl.tasks.registry import TASKS
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted, Machine, manifest_of

# By task: its options, the days of an earlier log, and what a sensible prediction is.
CASES: dict[str, Any] = {
    "forecasting": (
        {"target": ["power"], "ahead": 24},
        12,
        lambda found: min(found["ahead"]["values"]) < 550 < 850 < max(found["ahead"]["values"]),
    ),
    "anomaly_detection": ({}, 2, lambda found: found["label"].startswith("normal")),
    "classification": ({"target": ["mode"]}, 2, lambda found: found["label"] in ("cool", "idle")),
    "regression": ({"target": ["power"]}, 2, lambda found: 400 < found["value"] < 1000),
}
ROW_S = 600


@pytest.fixture
def cluster(tmp_path, monkeypatch) -> Drafted:
    return Drafted(tmp_path, monkeypatch)


def readings(time_s: float) -> dict[str, Any]:
    outside, air = 10 + 8 * math.sin(2 * math.pi * time_s / DAY_S), 4 + math.sin(time_s / 3100)
    power = 400 + 30 * outside + 5 * math.sin(time_s // ROW_S)
    return {"air": air, "outside": outside, "power": power, "mode": "cool" if air > 4 else "idle"}


def admit(cluster: Drafted, name: str, **settings: Any) -> tuple[Machine, Any]:
    machine = cluster.admit(name, data="python://", **settings)
    data, inbox = with_inbox(machine.config.data)
    machine.config = evolve(machine.config, data=data)
    return machine, inbox


# Devices of a draft offer slow rows: neither fast signals nor an environment.
WITHOUT_DRAFTS = "window_anomalies", "reinforcement"


@pytest.mark.parametrize("task", [each for each in TASKS if each not in WITHOUT_DRAFTS])
async def test_each_task_gets_from_a_draft_to_a_prediction(cluster, autojump_clock, task):
    options, days, is_sensible = CASES[task]
    a, inbox = admit(cluster, "a", row_s=float(ROW_S))
    now_s = int(time.time()) // ROW_S * ROW_S
    files: dict[str, list[str]] = {}  # the node has recorded the last hours
    for time_s in range(int(now_s - days * DAY_S), now_s, ROW_S):
        name = day_name(time_s) if time_s > now_s - DAY_S / 4 else "log.csv"
        row = [time_text(time_s), *map(str, readings(time_s).values())]
        files.setdefault(name, ["time,air,outside,power,mode"]).append(",".join(row))
    (a.home.path / "recording").mkdir()
    for name, lines in files.items():
        (a.home.path / "recording" / name).write_text("\n".join([*lines, ""]))
    async with cluster.open():
        inbox.put(readings(now_s), {})
        await until(lambda: a.device.job.recorder.last_s >= now_s, within_s=2 * ROW_S)
        offer = await a.device.offering.outline(run_inline)
        found = propose(cluster.operator.manifest.cluster, {"a": offer}, corrected({}, options))
        assert (found.problem, [each for each in found.waits if not each.is_advice]) == ("", [])
        await a.device.take_definition(cluster.sign(1, found.manifest))
        await until(lambda: a.status()["rounds"] >= 30, within_s=200)
        (prediction,) = to_json(await a.agent.status())["predictions"]
    assert is_sensible(prediction), prediction
    assert not prediction["is_young"]
    assert not a.found("data.drifted")


async def test_a_young_model_says_so_and_a_closed_door_is_no_fault(cluster, autojump_clock):
    a, inbox = admit(cluster, "a", row_s=2.0)
    async with cluster.open():
        for row in range(62):
            inbox.put({"air": row % 7 / 3, "power": 400.5 + row % 7, "door": False}, {})
            await trio.sleep(2)
        offers = {"a": await a.device.offering.outline(run_inline)}
        name, options = cluster.operator.manifest.cluster, corrected({}, {"target": ["power"]})
        await a.device.take_definition(cluster.sign(1, propose(name, offers, options).manifest))
        await until(lambda: a.status()["rounds"] >= 1, within_s=200)
        (prediction,) = to_json(await a.agent.status())["predictions"]
    assert prediction["is_young"]
    assert "constant here" not in str(a.events)


async def test_a_late_result_just_before_a_stop_is_stored(cluster, autojump_clock):
    a, inbox = admit(cluster, "a", row_s=2.0)
    async with cluster.open():
        for row in range(62):
            inbox.put({"air": row % 7 / 3, "power": 400.5 + row % 7}, {})
            await trio.sleep(2)
        offers = {"a": await a.device.offering.outline(run_inline)}
        name, options = cluster.operator.manifest.cluster, corrected({}, {"target": ["power"]})
        await a.device.take_definition(cluster.sign(1, propose(name, offers, options).manifest))
        await until(lambda: a.status()["rounds"] >= 1, within_s=200)
        recorder = a.device.job.recorder
        path = results_path(a.config.state, "", a.device.job.manifest.schema)
        (waiting,) = recorder.late._waiting.values()
        waiting.append(("power", recorder.first_s + 10, 405.25))
    (result,) = open_timed_only(path).find_within(0, math.inf)
    assert result.values == (405.25,)


async def test_a_limit_that_watches_readings_is_not_said_to_wait(cluster, autojump_clock):
    a, inbox = admit(cluster, "a", row_s=2.0, alarm=["power > 8000"])
    async with cluster.open():
        for row in range(62):
            inbox.put({"air": row % 7 / 3, "power": 400.5 + row % 7}, {})
            await trio.sleep(2)
        offers = {"a": await a.device.offering.outline(run_inline)}
        name, options = cluster.operator.manifest.cluster, corrected({}, {"target": ["power"]})
        await a.device.take_definition(cluster.sign(1, propose(name, offers, options).manifest))
        shown = []
        for rounds in (1, 51):
            await until(lambda least=rounds: a.status()["rounds"] >= least, within_s=1000)
            inbox.put({"air": 1, "power": 403.5}, {})
            await trio.sleep(3)
            (machine,) = to_json(await a.agent.status())["machines"]
            shown.append((machine["rules"]["power > 8000"], machine["early_alarms"]))
    assert shown == [(["reading"], []), (["reading", "prediction"], [])]


async def test_limits_and_the_recording_do_not_wait_for_the_kernels(
    cluster, autojump_clock, monkeypatch
):
    a, inbox = admit(cluster, "a", row_s=2.0, alarm=["x > 8"])
    async with cluster.open():
        await a.device.take_definition(cluster.sign(1, manifest_of("x", "y")))
    monkeypatch.setattr(Device, "_compile", lambda *_: trio.sleep(30))  # noqa: ASYNC105
    a.events.clear()
    async with cluster.open():
        inbox.put({"x": 9, "y": 1}, {})
        await trio.sleep(10)
        assert a.found("alarm.began")
        assert a.device.job.recorder.rows >= 4
        assert not a.found("node.ready")
        await until(lambda: bool(a.found("node.ready")), within_s=30)
        await trio.sleep(10)
        assert [each["rule"] for each in a.status()["alarms"]] == ["x > 8"]
    alarms = [each["event"] for each in a.events if each["event"].startswith("alarm.")]
    assert alarms == ["alarm.bound", "alarm.began"]


async def test_a_late_refusal_of_a_start_is_a_plain_error(cluster, autojump_clock, tmp_path):
    cluster.operator = Operator.create(tmp_path / "open", manifest_of("x", "y", trust="open"))
    a, _ = admit(cluster, "a")
    device = Device(a.config, run_blocking=run_inline)
    with pytest.raises(TooFewRows, match="Put an earlier log into"):
        await device.serve(None)
