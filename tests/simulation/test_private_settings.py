"""No setting, task, zone or clock lets a stored row lose more than the promise.

A program teaches the same rows at each start. `Losses` adds up what they lose, without the ledger.
"""

import shutil
from datetime import datetime
from zoneinfo import ZoneInfo

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.common.time_units import DAY_S
from gossipfl.jobs.local.service import LocalLearning
from tests.simulation.cluster import until
from tests.simulation.drafted import NOW_S
from tests.simulation.test_batches import batches
from tests.simulation.test_lessons import call, only_calls, teach
from tests.simulation.test_private_days import HISTORY, Homes
from tests.simulation.test_private_lives import LEARNING_S, Life

CHANGES = "zone", "without", "rename", "task", "target", "clock", "order"
SECRET = "Ada Lovelace"


class Program(Life):
    """The methods that CHANGES names change what the next start does."""

    def __init__(self, folder, monkeypatch, seed=0, per="row", *, is_timed=True, decimals=4):
        super().__init__(folder, monkeypatch, seed, per, has_log=False)
        monkeypatch.setattr("gossipfl.jobs.private.day_batches.TEACHING_S", 2.0, raising=False)
        self.stored = []
        self.targets = ["power"]
        self._is_timed = is_timed
        self._decimals = decimals
        self._has_counter = False
        self._heat = "heat"
        self._calls = 0
        self._settings = {"time_zone": "UTC", "without": ("counter",)}
        self._manifests = []
        self.node.config = evolve(self.node.config, **self._settings)

    def measure(self, count=400):
        """The last row is of a day that has ended."""
        rows = []
        for time_s, flow, heat, power in self._measure(count, step_s=DAY_S / 2 + 7):
            fan = self._value_of(self.losses.units[round(1000 * power)], power)
            flow, heat = np.round([10 * flow, 10 * heat], self._decimals).tolist()
            local = f"{datetime.fromtimestamp(time_s, ZoneInfo(self._settings['time_zone'])):%F %T}"
            rows.append({"time": local, "flow": flow, "heat": heat, "power": power, "fan": fan})
        self._skipped_s += 1.5 * DAY_S - self._skipped_s % DAY_S + 600
        self.stored += rows
        return rows

    async def teach_rows(self, rows):
        self._calls += 1
        for target in self.targets:
            await teach(self.node, [self._as_lesson(row, target) for row in rows])

    def _as_lesson(self, row, target):
        readings = {"flow": row["flow"], self._heat: row["heat"], "user": SECRET}
        if self._has_counter:  # then only the stored form shows the repetition
            readings["counter"] = self._calls
        lesson = {"value": row[target], "readings": readings}
        if self._is_timed:
            lesson["time"] = row["time"]
        return lesson | ({"task": target} if len(self.targets) > 1 else {})

    async def change(self, *changes):
        for change in changes:
            getattr(self, change)()
        if self._manifests:
            signed = self.cluster.operator.define(self._manifests, {}).signed
            await self.node.device.take_definition(signed)
            self._manifests = []
            await trio.sleep(3)
        await self.restart(**self._settings)
        await self.teach_rows(self.stored)
        await self.rest()

    async def rest(self):
        """Days need a further month to make a batch."""
        await trio.sleep(3)
        self._skipped_s += 35 * DAY_S * (self._per == "day")
        await self.end_steps()

    async def end_steps(self):
        await trio.sleep(2)
        for _ in range(LEARNING_S):
            if not any(x["learning_rows"] for x in self.node.status()["privacy"]["batches"]):
                return
            await trio.sleep(2)

    def zone(self):
        self._settings["time_zone"] = "Etc/GMT+12"

    def without(self):
        self._settings["without"] += ("user",)

    def rename(self):
        self._heat = "boiler"
        self._settings["columns"] = (("heat", "boiler"),)

    def task(self):
        first = self.node.agent.context.manifests[0]
        schema = evolve(first.schema, target=("fan",))
        self._manifests = [evolve(first, schema=evolve(schema, target=("power",)))]
        self._manifests.append(evolve(first, schema=schema))
        self.targets = ["power", "fan"]

    def target(self):
        self.task()
        del self._manifests[0], self.targets[0]

    def clock(self):
        self._skipped_s -= 20 * DAY_S

    def counter(self):
        self._has_counter = True

    def order(self):
        self.rng.shuffle(self.stored)

    async def begin(self):
        await self.teach_rows(self.measure())
        await until(lambda: self.losses.calls["blurred"] == 50, within_s=200)


async def check_changes(program, *starts):
    losses = program.losses
    async with program.cluster.open():
        await program.begin()
        for changes in starts:
            await program.change(*changes)
            assert losses.epsilon <= 3.001, changes
        learnt = len(losses.spent)
        program._skipped_s += 25 * DAY_S  # the clock is right again
        await program.teach_rows(program.measure(200))
        await program.rest()
        assert len(losses.spent) - learnt >= (95 if program._per == "day" else 150)
    assert losses.epsilon == pytest.approx(3, abs=0.06)


@pytest.mark.parametrize(
    ("changes", "how"),
    [
        (["zone"], {"decimals": 0}),
        (["zone"], {"per": "day"}),
        (["without"], {"is_timed": False}),
        (["rename", "counter"], {"is_timed": False}),
        (["task"], {}),
        (["target"], {"is_timed": False}),
        (["clock", "order"], {"is_timed": False, "decimals": 1}),
    ],
    ids=str,
)
@pytest.mark.long
async def test_a_change_makes_no_stored_row_new_and_new_rows_keep_their_budget(
    tmp_path, monkeypatch, autojump_clock, changes, how
):
    await check_changes(Program(tmp_path, monkeypatch, **how), changes)


@pytest.mark.long
@pytest.mark.parametrize(("per", "is_timed"), [("row", True), ("row", False), ("day", True)])
async def test_no_drawn_changes_let_a_unit_lose_more_than_the_promise(
    tmp_path, autojump_clock, sized, per, is_timed
):
    for seed in range(sized(1, 5)):
        folder = tmp_path / str(seed)
        folder.mkdir()
        rng = np.random.default_rng([seed, is_timed])
        starts = np.array_split(rng.permutation(CHANGES), 3)
        with pytest.MonkeyPatch.context() as monkeypatch:
            decimals = rng.choice([1, 4])
            program = Program(folder, monkeypatch, seed, per, is_timed=is_timed, decimals=decimals)
            await check_changes(program, *starts)


@pytest.mark.long
async def test_a_private_node_goes_on_if_lessons_come_before_its_own_model_has_started(
    tmp_path, monkeypatch, autojump_clock
):
    run = LocalLearning.run

    async def run_late(self):
        await trio.sleep(3)
        await run(self)

    program = Program(tmp_path, monkeypatch, is_timed=False)
    async with program.cluster.open():
        await program.begin()
        await program.end_steps()
        monkeypatch.setattr(LocalLearning, "run", run_late)
        await program.restart(without=("heat",))
        await program.teach_rows(program.measure(200))
        await trio.sleep(10)
        answer = await call(program.node, "predict", {"readings": {"flow": 1.0}})
    assert np.isfinite(answer["value"])
    assert program.losses.epsilon <= 3.001


async def test_a_column_that_is_left_out_is_stored_nowhere(tmp_path, monkeypatch, autojump_clock):
    program = Program(tmp_path, monkeypatch)
    program.node.config = evolve(program.node.config, without=("user",))
    async with program.cluster.open():
        await program.begin()
    files = [path for path in tmp_path.rglob("*") if path.is_file()]
    assert any(path.name.startswith("lessons-") for path in files)
    assert not [path for path in files if SECRET.encode() in path.read_bytes()]


@pytest.mark.long
@pytest.mark.parametrize("is_timed", [True, False])
async def test_two_tasks_share_the_budget_of_rows_that_both_are_taught(
    tmp_path, monkeypatch, autojump_clock, is_timed
):
    program = Program(tmp_path, monkeypatch, is_timed=is_timed)
    async with program.cluster.open():
        await program.begin()
        await program.change("task")
        assert program.node.status()["privacy"]["batches"][1]["blank_rows"] == pytest.approx(
            360, abs=15
        )
        steps = program.losses.calls["blurred"]
        earlier = set(program.losses.spent)
        await program.teach_rows(program.measure(200))
        await until(lambda: program.losses.calls["blurred"] >= steps + 100, within_s=200)
    spent = [cost for unit, cost in program.losses.spent.items() if unit not in earlier]
    assert program.losses.epsilon <= 3.001
    assert np.median(spent) >= 0.65 * max(program.losses.spent.values())


@pytest.mark.long
@pytest.mark.parametrize(
    ("per", "is_timed", "is_set_first"),
    [("row", True, False), ("row", False, True), ("day", True, False), ("day", True, True)],
)
async def test_a_read_only_card_without_a_clock_frees_no_budget_at_a_boot(
    tmp_path, monkeypatch, autojump_clock, per, is_timed, is_set_first
):
    """Each boot begins at the date of the image, and the network sets the clock."""
    program = Program(tmp_path, monkeypatch, per=per, is_timed=is_timed)
    state = program.node.config.state
    async with program.cluster.open():
        await program.begin()
        await program.cluster.stop(program.node)
        card = shutil.copytree(state, state.with_name("card"))
        image_s = program._skipped_s
        program._skipped_s += 3 * DAY_S
        rows = program.measure(200)
        today_s = program._skipped_s
        program._is_in_memory = True
        for _ in range(2):
            program._skipped_s = image_s
            await program._start()
            program._skipped_s = today_s if is_set_first else image_s
            await program.teach_rows(rows)
            program._skipped_s = today_s
            await program.end_steps()
            assert program.losses.epsilon <= 3.001
            status = batches(program.node)
            await program.cluster.stop(program.node)
            shutil.rmtree(state)
            shutil.copytree(card, state)
    assert status["repeated_lessons" if per == "day" else "blank_rows"] >= 170


async def test_rows_beyond_the_sample_pay_for_the_first_definition(
    tmp_path, monkeypatch, autojump_clock
):
    life = Life(tmp_path, monkeypatch)
    header, *lines = (tmp_path / "log.csv").read_text().splitlines(keepends=True)
    folder = tmp_path / "logs"  # a single file is kept whole
    folder.mkdir()
    for first in range(0, len(lines), 100):
        (folder / f"{first:03}.csv").write_text("".join([header, *lines[first : first + 100]]))
    life.node.config = evolve(life.node.config, data=folder, rows_max=120)
    async with life.cluster.open():
        await until(lambda: life.losses.calls["blurred"] == 50, within_s=LEARNING_S)
        await life.restart(rows_max=1000)
        await until(lambda: life.losses.calls["blurred"] == 100, within_s=100)
    assert life.losses.epsilon == pytest.approx(3, abs=1e-3)


@pytest.mark.long
async def test_lessons_that_are_withdrawn_after_the_first_definition_still_pay_for_it(
    tmp_path, monkeypatch, autojump_clock
):
    program = Program(tmp_path, monkeypatch, is_timed=False)
    held = "gossipfl.jobs.private.batches.Batches._why_held"
    async with program.cluster.open():
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(held, lambda _: "a second device has joined")
            rows = program.measure(200)
            await program.teach_rows(rows)
            await until(lambda: program.node.status()["privacy"], within_s=100)
            await trio.sleep(3)
            withdrawal = {"withdraw": True, "since": 1e9, "until": 2e9}
            assert (await call(program.node, "learn", withdrawal))["withdrawn"] == len(rows)
        # Those that return first count as edited rows, and lower the cost of their batch.
        for part, steps in (rows[:20], 50), (rows[20:], 100):
            for row in part:
                await trio.sleep(0.001)
                await program.teach_rows([row])
            await until(lambda steps=steps: program.losses.calls["blurred"] >= steps, within_s=100)
    assert program.losses.calls["noised_scales"]
    assert program.losses.epsilon <= 3.001


async def test_a_joined_device_learns_the_history_of_its_first_minute(
    tmp_path, monkeypatch, autojump_clock
):
    homes = Homes(tmp_path, monkeypatch)
    home = homes.admit("a", interval_s=0.2, **only_calls(homes, "a"))
    async with homes.open():
        await trio.sleep(45)
        assert "first minute" in batches(home)["until"]
        lesson = {"value": "left", "readings": {"x": -1.0, "y": 2.0}}
        await teach(home, [{**lesson, "time": NOW_S + day * DAY_S} for day in HISTORY])
        await until(lambda: homes.begun, within_s=20)
    assert homes.begun == [[*HISTORY]]
