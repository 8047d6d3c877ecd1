"""A row that is both in a private node's log and among its lessons spends its budget once."""

import os

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.cluster.privacy.used_rows import decode_courses, encode_courses
from gossipfl.common.time_units import DAY_S
from tests.simulation.cluster import until
from tests.simulation.test_lessons import call, teach
from tests.simulation.test_private_lives import LEARNING_S, Life


@pytest.fixture(autouse=True)
def _without_syncs(monkeypatch):
    """Each step syncs the ledger, and no test here cuts the power."""
    monkeypatch.setattr(os, "fsync", lambda _: None)


class BothWays(Life):
    async def teach_rows(self, rows, how="timed", **more):
        """how: "timed", "untimed", or "late" for results that follow their requests by id."""
        lessons = []
        for number, (time_s, flow, heat, power) in enumerate(rows):
            lesson = {"readings": {"flow": flow, "heat": heat}, **more}
            if how == "timed":
                lesson["time"] = time_s
            if how == "late":
                await call(self.node, "predict", lesson | {"id": number})
                lesson = {"id": number}
            lessons.append(lesson | {"value": power})
        await teach(self.node, lessons)

    async def end_steps(self):
        """Days need a further month to make a batch."""
        await trio.sleep(3)
        self._skipped_s += 35 * DAY_S * (self._per == "day")
        await trio.sleep(2)
        await until(self._is_idle, within_s=4 * LEARNING_S, every_s=1)

    def _is_idle(self):
        return not any(x["learning_rows"] for x in self.node.status()["privacy"]["batches"])

    async def begin(self):
        await until(lambda: self.losses.calls["blurred"] >= 50, within_s=2 * LEARNING_S)

    def read_arrays(self):
        return decode_courses(self.node.home.used_rows.read_bytes(), "")

    def forget_log(self):
        """Leaves the arrays that release 0.13 has."""
        arrays = self.read_arrays()
        former = {x: arrays[x] for x in arrays if not x.startswith(("log ", "taught "))}
        self.node.home.used_rows.write_bytes(encode_courses(former))

    async def check(self):
        """The promise holds, and new rows of both kinds are still learnt."""
        assert self.losses.epsilon <= 3.001
        learnt = len(self.losses.spent)
        await self.teach_rows(self._measure(100))
        self._write(self._measure(100))
        await self.end_steps()
        assert len(self.losses.spent) - learnt >= (40 if self._per == "day" else 160)
        assert self.losses.epsilon <= 3.001


WAYS = [
    ("row", True, "timed"),
    ("row", True, "late"),
    ("row", False, "timed"),
    ("day", True, "untimed"),
]


@pytest.mark.parametrize(("per", "is_dated", "how"), WAYS)
async def test_lessons_repeat_a_log_that_has_lost_these_rows(
    tmp_path, monkeypatch, autojump_clock, per, is_dated, how
):
    life = BothWays(tmp_path, monkeypatch, per=per, is_dated=is_dated)
    async with life.cluster.open():
        await life.begin()
        rows = life._rows[:200]
        del life._rows[:100]
        life._write([])
        await life.restart()
        life._skipped_s += 2 * DAY_S
        await life.teach_rows(rows, how)
        await life.end_steps()
        await life.check()


@pytest.mark.parametrize(("per", "is_dated", "how"), WAYS)
async def test_a_log_repeats_lessons(tmp_path, monkeypatch, autojump_clock, per, is_dated, how):
    life = BothWays(tmp_path, monkeypatch, per=per, is_dated=is_dated)
    async with life.cluster.open():
        await life.begin()
        rows = life._measure(200)
        if per == "day":  # the logger's clock dates them to days that still have a budget
            rows = [[time_s + 90 * DAY_S, *cells] for time_s, *cells in rows]
            for *_, power in rows:
                life.losses.units[round(1000 * power)] = "the day of the call"
        await life.teach_rows(rows, how)
        await life.end_steps()
        await life.restart()
        life._write(rows)
        await trio.sleep(3)
        life._skipped_s += 60 * DAY_S
        await life.end_steps()
        await life.check()


async def test_a_withdrawal_leaves_no_budget_for_the_copy_in_the_log(
    tmp_path, monkeypatch, autojump_clock
):
    life = BothWays(tmp_path, monkeypatch)
    async with life.cluster.open():
        await life.begin()
        rows = life._measure(200)
        await life.teach_rows(rows, "untimed", id="lot")
        await life.end_steps()
        reply = await call(life.node, "learn", {"id": "lot", "withdraw": True})
        assert reply["withdrawn"] == len(rows)
        life._write(rows)
        await life.end_steps()
        await life.check()


async def test_a_restart_keeps_no_marks_of_unused_lessons(tmp_path, monkeypatch, autojump_clock):
    life = BothWays(tmp_path, monkeypatch, has_log=False)
    async with life.cluster.open():
        await life.teach_rows(life._measure(400))
        await until(lambda: life.losses.calls["blurred"], within_s=100)
        before = life.read_arrays()
        await life.teach_rows(life._measure(5))
        await life.restart()
        await trio.sleep(2)
        (name,) = (name for name in before if name.startswith("lessons "))
        assert len(life.read_arrays()[name]) == len(before[name])


async def test_rows_that_come_both_ways_at_once_are_learnt_once(
    tmp_path, monkeypatch, autojump_clock
):
    life = BothWays(tmp_path, monkeypatch)
    async with life.cluster.open():
        await until(lambda: life.losses.calls["blurred"], within_s=LEARNING_S)
        rows = life._measure(200)
        await life.teach_rows(rows)
        life._write(rows)
        await life.end_steps()
        assert sum(time_s in life.losses.spent for time_s, *_ in rows) >= 170
        await life.check()


async def test_the_rows_that_release_0_13_has_used_keep_their_claim(
    tmp_path, monkeypatch, autojump_clock
):
    life = BothWays(tmp_path, monkeypatch)
    async with life.cluster.open():
        await life.begin()
        rows = life._measure(200)
        await life.teach_rows(rows, "untimed")
        await life.end_steps()
        life.forget_log()
        await life.teach_rows(life._rows[:50])
        await life.cluster.stop(life.node)
        life._write(rows)
        await life._start()
        await life.teach_rows(life._rows[50:200])
        await life.end_steps()
        await life.check()


@pytest.mark.parametrize("first", ["log", "lessons"])
async def test_a_later_task_gets_no_budget_for_rows_that_came_the_other_way(
    tmp_path, monkeypatch, autojump_clock, first
):
    life = BothWays(tmp_path, monkeypatch)
    async with life.cluster.open():
        await life.begin()
        rows = life._rows[:200]
        if first == "lessons":
            rows = life._measure(200)
            await life.teach_rows(rows)
            await life.end_steps()
        power = life.node.agent.context.manifests[0]
        fan = evolve(power, schema=evolve(power.schema, target=("fan",)))
        await life.node.device.take_definition(
            life.cluster.operator.define([power, fan], {}).signed
        )
        await trio.sleep(3)
        fresh = life._measure(150)
        if first == "log":
            await life.teach_rows(rows + fresh, task="fan")
        else:
            lines = [",".join(map(str, [int(row[0]), *row[1:]])) for row in rows + fresh]
            life._path.write_text("\n".join(["time,flow,heat,fan", *lines, ""]))
            await life.restart()
        await life.end_steps()
        assert np.isin([row[0] for row in fresh], [*life.losses.spent]).sum() >= 100
        assert life.losses.epsilon <= 3.001
