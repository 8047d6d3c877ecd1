"""Whole devices of private clusters with several machines and tasks, and with live sensors."""

import math
from collections import defaultdict
from datetime import datetime, timedelta

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.cli.status import describe_privacy
from gossipfl.cluster.draft import Draft
from gossipfl.cluster.offer import by_machine, decode_offer
from gossipfl.cluster.privacy import learner
from gossipfl.cluster.privacy.course import CourseNoise
from gossipfl.cluster.privacy.terms import STEPS
from gossipfl.errors import OptionError
from gossipfl.monitoring.own_fleet import OwnFleet
from gossipfl.operator.definitions.proposing import propose
from gossipfl.operator.releases.publishing import release_course, release_model
from gossipfl.runtime.state.privacy_ledger import read_account
from gossipfl.sources.program.inbox import with_inbox
from tests.cluster.privacy.test_spending import delta_by_integration
from tests.simulation.cluster import MANIFEST, until
from tests.simulation.drafted import Drafted

STATED = {"range": ("x=-2:2", "y=-2:2", "sum=-3:3"), "states": ("side=left,right",)}
TASKS = {"target": ("side",), "without": ("sum",)}, {"target": ("sum",), "without": ("side",)}


def write_log(path, seed: int, rows: int, first: int = 0) -> None:
    """A row each minute. The file gets longer if `first` is given."""
    lines = [] if first else ["time,x,y,sum,side\n"]
    for row, (x, y) in enumerate(
        np.random.default_rng([seed, first]).normal(size=(rows, 2)), first
    ):
        time = datetime(2026, 1, 5) + timedelta(minutes=row)
        lines.append(f"{time},{x:.6f},{y:.6f},{x + y:.6f},{'left' if x < 0 else 'right'}\n")
    with path.open("a") as file:
        file.writelines(lines)


def private(tmp_path, monkeypatch, terms: str) -> Drafted:
    return Drafted(tmp_path, monkeypatch, Draft.of(MANIFEST.cluster, {"privacy": terms}))


async def define(cluster: Drafted, machine, *tasks) -> bytes:
    """The definition of these tasks, from what this device offers."""
    offers = by_machine({machine.name: decode_offer(await machine.agent.context.offer((), b""))})
    given = cluster.operator.draft.options | STATED
    found = [propose(MANIFEST.cluster, offers, given | each) for each in tasks]
    assert [each.problem for each in found] == [""] * len(tasks)
    return cluster.operator.define([each.manifest for each in found], {}).signed


def spent(machine):
    return machine.status()["privacy"] or {"steps": 0}


@pytest.mark.long
async def test_machines_and_tasks_spend_one_budget_also_across_a_restart(
    tmp_path, monkeypatch, autojump_clock
):
    """What each row has spent follows from the gradients and the noise that were really added."""
    noises, used, add_clipped, blurred = defaultdict(list), [], learner.add_clipped, learner.blurred

    def note_rows(spec, parameters, data, limit):
        used[:] = [row.tobytes() for row in data[0]]  # both tasks have the same inputs
        return add_clipped(spec, parameters, data, limit)

    def note_noise(values, sigma, random_bytes):
        for row in used:
            noises[row].append(sigma)
        return blurred(values, sigma, random_bytes)

    monkeypatch.setattr(learner, "add_clipped", note_rows)
    monkeypatch.setattr(learner, "blurred", note_noise)
    cluster = private(tmp_path, monkeypatch, "epsilon=8,alone")
    logs = [tmp_path / "north.csv", tmp_path / "south.csv"]
    for seed, path in enumerate(logs):
        write_log(path, seed, 150)
    a = cluster.admit("a", data=list(map(str, logs)), validation=0.0)
    async with cluster.open():
        await trio.sleep(1)
        await a.device.take_definition(await define(cluster, a, *TASKS))
        await until(lambda: spent(a)["steps"] >= 30, within_s=300)
        await cluster.stop(a)
        cluster.start(a)
        await until(lambda: spent(a)["steps"] == 2 * STEPS, within_s=600)
        await trio.sleep(20)
        sentence = "epsilon 8 of 8 spent on each row of its 2 machines, by all 2 tasks together"
        ((_, text),) = describe_privacy(a.agent.report_status())
        assert text.startswith(f"100 of 100 training steps with noise; {sentence}")
        assert sentence in OwnFleet(a.agent, a.home.events).view().privacy
        assert len(noises) == 300
        assert {len(each) for each in noises.values()} == {2 * STEPS}

        # A model that is defined anew learns only from newer rows.
        await a.device.take_definition(await define(cluster, a, TASKS[0] | {"seed": 7}))
        await trio.sleep(40)
        assert len(read_account(a.home).entries) == 2 * STEPS
        write_log(logs[0], 0, 120, first=150)
        await until(lambda: spent(a)["steps"] == STEPS, within_s=600)
    assert len(noises) == 420
    for each in {tuple(each) for each in noises.values()}:
        assert delta_by_integration(list(each), 8) == pytest.approx(1e-5, rel=1e-3)
    with pytest.raises(OptionError, match="another task has spent"):
        release_model(cluster.operator, None, None)


@pytest.mark.long
async def test_all_tasks_follow_one_course_with_noises_of_their_own(
    tmp_path, monkeypatch, autojump_clock
):
    shared, sums = CourseNoise.shared, defaultdict(list)

    def note(noise, step, size):
        found = shared(noise, step, size)
        sums[step, size].append(found)
        return found

    monkeypatch.setattr(CourseNoise, "shared", note)
    cluster, nodes = private(tmp_path, monkeypatch, "epsilon=3"), []
    for seed in range(8):
        write_log(tmp_path / f"{seed}.csv", seed, 100)
        nodes.append(cluster.admit(f"n{seed}", data=str(tmp_path / f"{seed}.csv")))
    async with cluster.open():
        await trio.sleep(1)
        await nodes[0].device.take_definition(await define(cluster, nodes[0], *TASKS))
        await until(lambda: all(len(each.agent.jobs) == 2 for each in nodes), within_s=120)
        file, course = release_course(cluster.operator, steps=3)
        await nodes[0].agent.take_release(file)
        await until(lambda: all(spent(each)["steps"] == 6 for each in nodes), within_s=300)
    assert course.sigma == pytest.approx(9.833 * math.sqrt(2), rel=1e-4)
    assert [len(each) for each in sums.values()] == [8] * 6
    assert not any(np.sum(each, 0).any() for each in sums.values()), "the noise has to cancel"
    firsts = [{each[0] for each in own} for (step, _), own in sums.items() if step == 1]
    assert not set.intersection(*firsts)


async def test_live_sensors_disclose_only_their_names_and_train_after_a_day(
    tmp_path, monkeypatch, autojump_clock
):
    monkeypatch.setattr("gossipfl.cluster.privacy.spending.LIVE_SPAN_S", 300.0)
    cluster = private(tmp_path, monkeypatch, "epsilon=8,alone")
    nodes, inboxes = [cluster.admit(name, data="python://", row_s=2.0) for name in "ab"], []
    for each in nodes:
        data, inbox = with_inbox(each.config.data)
        each.config, rng = evolve(each.config, data=data), np.random.default_rng(0)
        inboxes.append(inbox)

    async def record(rows: int) -> None:
        for x, y in rng.normal(size=(rows, 2)).tolist():
            inboxes[0].put({"x": x, "y": y, "sum": x + y, "side": "left" if x < 0 else "right"}, {})
            inboxes[1].put({"x": 1.0, "y": trio.current_time(), "sum": x > 0, "side": 3.5}, {})
            await trio.sleep(2)

    a, b = nodes
    async with cluster.open():
        await trio.sleep(1)
        await record(30)
        assert await a.agent.context.offer((), b"") == await b.agent.context.offer((), b"")
        await cluster.stop(b)
        await a.device.take_definition(await define(cluster, a, TASKS[1]))
        await record(105)
        assert (spent(a)["steps"], spent(a)["waits"]) == (0, True)
        await record(60)
        assert spent(a)["steps"] > 0
    first, last = read_account(a.home).entries[0].span
    assert 300 <= last - first < 400
