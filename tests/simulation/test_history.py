"""Nodes test running means on their rows, and their cluster follows the evidence."""

from datetime import UTC, datetime
from pathlib import Path

import numpy as np
import pytest
import trio

from gossipfl.cli.cluster_define import _read_example
from gossipfl.common.json_records import to_json
from gossipfl.config import build_config
from gossipfl.data.transforms.history import KNOWN
from gossipfl.monitoring.own_page import read_profile
from gossipfl.operator.definitions import task_list
from gossipfl.operator.definitions.chips import note_chips
from gossipfl.operator.viewer.proposals import plan_for
from gossipfl.sources.live.day import day_name
from gossipfl.sources.live.rows import time_text
from gossipfl.sources.program.inbox import with_inbox
from tests.simulation.cluster import until
from tests.simulation.drafted import NOW_S, Drafted, Machine
from tests.simulation.test_growing import all_run, requests
from tests.simulation.test_lessons import ask, only_calls, teach

STEP_S = 10
COMMAND = "`gossipfl cluster define --history`"


@pytest.fixture
def cluster(tmp_path, monkeypatch) -> Drafted:
    monkeypatch.setenv("HOME", str(tmp_path))
    return Drafted(tmp_path, monkeypatch)


def make_rows(name: str, count: int, *, lags: bool = True) -> np.ndarray:
    """Time, power, air, and a temperature that follows the power."""
    rng = np.random.default_rng([*name.encode()])
    power = rng.uniform(0, 10, count).repeat(5)[:count] + rng.normal(0, 0.1, count)
    air = rng.normal(20, 1, count)
    warmth = power.copy()
    for place in range(1, count if lags else 0):
        warmth[place] = 0.9 * warmth[place - 1] + 0.1 * power[place]
    heat = 30 + 4 * warmth + air + rng.normal(0, 0.3, count)
    return np.column_stack([NOW_S - STEP_S * np.arange(count, 0, -1), power, air, heat])


def write(path: Path, rows: np.ndarray, *, label_every: int = 1, more: str = "") -> str:
    """Appends them.  more: the name of a further column of noise."""
    lines = [] if path.exists() else [f"time,power,air,{more and more + ','}heat\n"]
    noise = np.random.default_rng(0).normal(5, 1, len(rows))
    for place, (time_s, power, air, heat) in enumerate(rows):
        moment = datetime.fromtimestamp(time_s, UTC).isoformat()
        label = "" if place % label_every else f"{heat:.2f}"
        further = more and f"{noise[place]:.2f},"
        lines.append(f"{moment},{power:.2f},{air:.2f},{further}{label}\n")
    with path.open("a") as file:
        file.writelines(lines)
    return str(path)


def add(cluster: Drafted, name: str, *, lags: bool = True, **more) -> Machine:
    data = write(cluster.folder / f"{name}.csv", make_rows(name, 600, lags=lags), **more)
    if cluster.machines:
        return cluster.admit(name, data=data)
    return cluster.found_by(name, data=data, target="heat")


def has_history(machine: Machine) -> bool:
    manifest = machine.agent.context.job.manifest
    return manifest is not None and manifest.schema.history_s > 0


def define(cluster: Drafted, **given) -> tuple[str, ...]:
    operator = cluster.operator
    tasks = task_list.revised(task_list.tasks_of(operator), given)
    plan = plan_for(operator, _read_example(cluster.folder / "a.csv", ["heat"]), [], tasks)
    assert not plan.proposal.problem
    task_list.define(operator, plan.tasks)
    return plan.news


async def test_a_first_node_gets_history_and_keeps_its_model(cluster, autojump_clock):
    a = add(cluster, "a")
    async with cluster.open():
        await until(lambda: a.found("history.tested"), within_s=15)
        assert a.agent.model.rounds
        await until(lambda: has_history(a), within_s=30)
        assert a.agent.context.saved.carried.rounds
        await trio.sleep(60)
        status = a.status()
        assert (await read_profile(a.agent.jobs[0].answering)).column == "power"
    assert a.found("definition.made")[-1]["changes"] == "adds running means of the last 8 minutes"
    assert status["error"] < 1.5
    assert not status["history"]
    assert not status["problems"]
    assert not a.found("data.warning")


async def test_rows_without_labels_count_for_the_means(cluster, autojump_clock, tmp_path):
    data = write(tmp_path / "a.csv", make_rows("a", 4000), label_every=20)
    a = cluster.found_by("a", data=data, target="heat")
    async with cluster.open():
        await until(lambda: has_history(a), within_s=40)
    assert cluster.operator.manifest.schema.history_s == 3 * STEP_S


async def test_a_node_tests_when_its_log_has_grown(cluster, autojump_clock, tmp_path):
    rows = make_rows("a", 700)
    a = cluster.found_by("a", data=write(tmp_path / "a.csv", rows[:100]), target="heat")
    async with cluster.open():
        await trio.sleep(20)
        assert not a.found("history.tested")
        write(tmp_path / "a.csv", rows[100:])
        await until(lambda: has_history(a), within_s=120)
        await trio.sleep(60)
        check_health(a)  # the answers without history no longer count


async def test_most_devices_decide_for_history(cluster, autojump_clock):
    machines = add(cluster, "a", lags=False), add(cluster, "b"), add(cluster, "c")
    cluster.admit("seed", role="seed")
    async with cluster.open():
        await until(lambda: all(map(has_history, machines)) and all_run(cluster, 2), within_s=90)


async def test_one_device_of_three_decides_nothing(cluster, autojump_clock, sent):
    _, b, _ = add(cluster, "a", lags=False), add(cluster, "b"), add(cluster, "c", lags=False)
    async with cluster.open():
        await trio.sleep(45)
        assert requests(sent)
        sent.clear()
        await trio.sleep(45)
        assert all_run(cluster, 1)
        assert not requests(sent)
        assert COMMAND in b.status()["history"][0]["note"]


async def test_history_waits_for_a_member_that_is_offline(cluster, autojump_clock):
    a, _, c = (add(cluster, name) for name in "abc")
    cluster.machines.remove(c)
    async with cluster.open():
        await trio.sleep(60)
        assert all_run(cluster, 1)
        (found,) = a.status()["history"]
        assert found["share"] > 0.5
        assert COMMAND in found["note"]
        cluster.start(c)
        await until(lambda: has_history(a) and has_history(c), within_s=90)


async def test_a_cluster_without_gain_stays_as_it_is(cluster, autojump_clock, sent):
    a, _ = (add(cluster, name, lags=False) for name in "ab")
    async with cluster.open():
        await trio.sleep(60)
        assert all_run(cluster, 1)
        assert not a.status()["history"]
    (tested,) = a.found("history.tested")
    assert "do not clearly lower" in tested["summary"]
    assert not requests(sent)


@pytest.mark.parametrize("obstacle", ["--no-history", "chip"])
async def test_evidence_overrules_neither_owner_nor_chip(cluster, autojump_clock, obstacle):
    a = add(cluster, "a")
    if obstacle == "chip":
        note_chips(cluster.operator, [cluster.operator.devices[0].public_key])
    else:
        define(cluster, history=False)
    async with cluster.open():
        await trio.sleep(60)
        assert a.status()["history"]
    assert not cluster.operator.manifest.schema.history_s


async def test_a_protected_cluster_sends_no_report(cluster, autojump_clock, tmp_path, sent):
    data = write(tmp_path / "a.csv", make_rows("a", 600))
    a = cluster.found_by("a", data=data, target="heat", secure_aggregation=True)
    add(cluster, "b")
    async with cluster.open():
        await until(lambda: a.found("history.tested"), within_s=120)
        await trio.sleep(30)
        assert a.status()["history"]
    assert not requests(sent)
    assert not cluster.operator.manifest.schema.history_s


async def test_a_further_column_gets_its_own_means(cluster, autojump_clock):
    a = add(cluster, "a")
    async with cluster.open():
        await until(lambda: has_history(a), within_s=40)
        cluster.start(b := add(cluster, "b", more="fan"))
        await until(lambda: all_run(cluster, 3), within_s=60)
        await trio.sleep(40)
        assert b.status()["error"] < 1.5
    schema = cluster.operator.manifest.schema
    assert [*schema.history_places] == ["power", "air", "fan"]
    assert not any(schema.knots[schema.present_width :])
    assert not b.found("data.warning")


def as_lessons(rows: np.ndarray, *, are_timed: bool = True) -> list[dict]:
    return [
        {"readings": {"power": power, "air": air}, "value": heat}
        | ({"time": time_s} if are_timed else {})
        for time_s, power, air, heat in rows.tolist()
    ]


def check_health(machine: Machine, error_max: float = 1.5) -> None:
    status = machine.status()
    assert status["error"] < error_max
    assert not status["problems"]
    events = [each for each in machine.events if each["event"] != "definition.made"]
    assert not [each for each in events if "its mean" in str(each) or KNOWN in str(each)]
    assert "its mean" not in str(status)
    assert KNOWN not in str(status)


async def test_timed_lessons_get_history_and_keep_it(cluster, autojump_clock):
    a = cluster.found_by("a", target="heat", **only_calls(cluster, "a"))
    rows = make_rows("a", 1200)
    async with cluster.open():
        for part in np.split(rows[:1100], 11):
            await teach(a, as_lessons(part))
            await trio.sleep(15)
        assert has_history(a)
        await trio.sleep(30)
        for question in as_lessons(rows[1100:1150]):
            await ask(a, question["readings"], time=question["time"])
        await cluster.stop(a)
        cluster.start(a)
        await trio.sleep(5)
        later = [await ask(a, x["readings"], time=x["time"]) for x in as_lessons(rows[1150:])]
        check_health(a, 3)
    errors = np.array([each["value"] for each in later]) - rows[1150:, -1]
    assert np.abs(errors[:5]).max() < 2.5
    assert errors.std() < 1.5
    assert sum("running means" in (x["changes"] or "") for x in a.found("definition.made")) == 1


async def test_the_moments_of_calls_give_no_history(cluster, autojump_clock):
    a = cluster.found_by("a", target="heat", **only_calls(cluster, "a"))
    async with cluster.open():
        for part in np.split(make_rows("a", 400), 4):
            await teach(a, as_lessons(part, are_timed=False))
            await trio.sleep(15)
    assert not a.found("history.tested")


async def test_late_results_teach_with_history(cluster, autojump_clock, tmp_path):
    rows = make_rows("a", 900)
    a = cluster.found_by("a", data=write(tmp_path / "a.csv", rows[:600]), target="heat")
    async with cluster.open():
        await until(lambda: has_history(a), within_s=40)
        write(tmp_path / "a.csv", rows[600:], label_every=1000)
        await trio.sleep(60)
        await teach(a, [{"time": x[0], "value": x[-1]} for x in rows[601:].tolist()])
        await trio.sleep(60)
        check_health(a)


async def test_machines_have_their_own_history(cluster, autojump_clock, tmp_path):
    data = [write(tmp_path / f"{x}.csv", make_rows(x, 600)) for x in ("left", "right")]
    a = cluster.found_by("a", data=data, target="heat")
    async with cluster.open():
        await until(lambda: has_history(a), within_s=40)
        await trio.sleep(60)
        check_health(a)


async def test_a_local_column_outlasts_the_switches_of_history(cluster, autojump_clock):
    a, b = add(cluster, "a"), add(cluster, "b", more="fan")
    task_list.define(cluster.operator, task_list.tasks_of(cluster.operator), grows=False)
    async with cluster.open():
        for wanted in (True, False, True):
            await trio.sleep(70)
            assert "fan" in b.agent.jobs[0].answering.fixed.base.manifest.schema.row_columns
            define(cluster, history=wanted)
            await until(lambda wanted=wanted: has_history(b) == wanted, within_s=60)
            assert "value" in await ask(b, {"power": 3, "air": 20, "fan": 5})
        await trio.sleep(70)
        assert "fan" in b.agent.jobs[0].answering.fixed.base.manifest.schema.history_places
        check_health(a)
        check_health(b)


async def test_a_change_of_unit_is_found_as_without_history(cluster, autojump_clock, tmp_path):
    rows = make_rows("a", 1000)
    rows[600:, 1] *= 1000
    a = cluster.found_by("a", data=write(tmp_path / "a.csv", rows[:600]), target="heat")
    async with cluster.open():
        await until(lambda: has_history(a), within_s=40)
        write(tmp_path / "a.csv", rows[600:])
        await until(lambda: a.found("data.doubtful"), within_s=120)
    assert [each["column"] for each in a.found("data.doubtful")] == ["power"]


async def test_a_drift_names_the_sensor(cluster, autojump_clock, tmp_path):
    rows = make_rows("a", 1000)
    rows[600:, 2] += np.linspace(0, 0.5, 400)
    a = cluster.found_by("a", data=write(tmp_path / "a.csv", rows[:600]), target="heat")
    async with cluster.open():
        await until(lambda: has_history(a), within_s=40)
        write(tmp_path / "a.csv", rows[600::4])
        await trio.sleep(90)
        assert a.status()["drift_feature"] in ("power", "air")


async def test_groups_learn_with_history(cluster, autojump_clock, tmp_path):
    data = write(tmp_path / "a.csv", make_rows("a", 600))
    a = cluster.found_by("a", data=data, target="heat", secure_aggregation=True)
    add(cluster, "b")
    add(cluster, "c")
    define(cluster, history=True)
    async with cluster.open():
        await until(lambda: a.agent.report_status().job.group.sums > 20, within_s=400)
        assert has_history(a)
        check_health(a)


async def test_privacy_takes_history_from_running_nodes(cluster, autojump_clock, tmp_path):
    a = add(cluster, "a")
    async with cluster.open():
        await until(lambda: has_history(a), within_s=40)
        news = define(cluster, privacy="epsilon=3")
        await until(lambda: a.agent.context.agreement.promises_privacy, within_s=60)
        await trio.sleep(60)
        assert not has_history(a)
    assert "drops the running means" in news


async def test_live_sensors_continue_the_means_of_their_day_files(cluster, autojump_clock):
    data, inbox = with_inbox(build_config({"data": "python://"}, "test").data)
    a = cluster.found_by("a", data=data, target="heat", row_s=float(STEP_S))
    rows = make_rows("a", 5060)
    rows[:, 0] += 60 * STEP_S
    (a.home.path / "recording").mkdir(exist_ok=True)
    days: dict[str, list[str]] = {}
    for time_s, *readings in rows[:5000].round(2).tolist():
        line = ",".join([time_text(int(time_s)), *map(str, readings)])
        days.setdefault(day_name(int(time_s)), ["time,power,air,heat"]).append(line)
    for name, lines in days.items():
        (a.home.path / "recording" / name).write_text("\n".join([*lines, ""]))
    async with cluster.open():
        for _, power, air, heat in rows[5000:].tolist():
            inbox.put({"power": power, "air": air, "heat": heat}, {})
            await trio.sleep(STEP_S)
        assert len(days) == 2
        assert has_history(a)
        check_health(a, 2)
        (prediction,) = to_json(await a.agent.status())["predictions"]
    assert prediction["value"] == pytest.approx(heat, abs=3)
