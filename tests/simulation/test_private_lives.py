"""No row and no day loses more than the promise, in any life of a whole node.

Each row has a value of its own. So the test sees which rows each mechanism gets, and adds up their
loss without the ledger. Other tests measure the sensitivity of the mechanisms.
"""

import shutil
import time
from collections import Counter
from datetime import UTC, datetime

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.cluster.privacy import learner
from gossipfl.cluster.privacy.accountant import epsilon_of
from gossipfl.cluster.privacy.repeated_lessons import LessonHistory
from gossipfl.cluster.privacy.used_rows import decode_courses, encode_courses
from gossipfl.cluster.summaries.noised_memory import NoisedMemory
from gossipfl.common.time_units import DAY_S
from gossipfl.jobs.private import batches
from gossipfl.operator.backups.succession import succeed
from gossipfl.operator.first_node.private import mechanisms
from gossipfl.runtime.state import volatile
from tests.simulation.cluster import until
from tests.simulation.drafted import NOW_S, Drafted
from tests.simulation.test_lessons import only_calls, teach

LEARNING_S = 25
EVENTS = "log", "teach", "repeat", "repeat_singly", "restart", "correct", "replace", "reboot"


class Losses:
    """spent: mu squared by unit.  units: by the values of their rows."""

    def __init__(self, monkeypatch, per):
        self.spent = Counter()
        self.units = {}
        self.calls = Counter()
        self._per = per
        self._monkeypatch = monkeypatch
        self._batches = {}  # by their learners
        self._batch = []
        self._unassigned = 0.0  # of counts, which read the rows of the next mechanism
        self._watch(learner.PrivateLearner, "begin_batch", self._begin)
        self._watch(learner.PrivateLearner, "fit", self._fit)
        self._watch(learner, "blurred", lambda _, sigma, *__: self._add(self._batch, sigma**-2))
        self._watch(learner, "distil", lambda *_: None)
        self._watch(NoisedMemory, "add", lambda _, rows, cost, *__: self._add(values(rows), cost))
        self._watch(mechanisms, "noised_scales", lambda x, cost, *_: self._add(x[:, -1], cost))
        self._watch(mechanisms, "noised_counts", self._count)
        self._watch(mechanisms, "frequent_words", self._count)
        self._watch(batches, "estimate_usable", self._count)

    def _watch(self, owner, name, note):
        function = getattr(owner, name)

        def watched(*arguments, **keywords):
            self.calls[name] += 1
            note(*arguments)
            return function(*arguments, **keywords)

        self._monkeypatch.setattr(owner, name, watched)

    def _begin(self, owner, _budget, _noise, rows, *_):
        self._batches[owner] = values(rows)

    def _fit(self, owner, *_):
        self._batch = self._batches.get(owner, [])

    def _count(self, _rows, _units, cost, *_):
        self._unassigned += cost

    def _add(self, read, cost):
        copies = Counter(self.units[round(1000 * float(x))] for x in read if np.isfinite(x))
        for unit, count in copies.items():
            self.spent[unit] += (cost + self._unassigned) * (count**2 if self._per == "row" else 1)
        self._unassigned = 0.0

    @property
    def epsilon(self):
        return epsilon_of(max(self.spent.values(), default=0) ** 0.5)


def values(rows):
    return [] if rows is None else rows.targets[:, 0].copy()


class Life:
    """One machine, with a log and a program that stores its lessons. Its methods are the events."""

    def __init__(
        self, folder, monkeypatch, seed=0, per="row", *, is_dated=True, has_log=True, overlap=0
    ):
        """overlap: the number of rows that the log has twice."""
        monkeypatch.setenv("HOME", str(folder))
        self.cluster = Drafted(folder, monkeypatch)
        self.losses = Losses(monkeypatch, per)
        self.rng = np.random.default_rng(seed)
        self.lessons = []
        self._rows = []
        self._per = per
        self._is_dated = is_dated
        self._path = folder / "log.csv"
        self._is_in_memory = False
        self._skipped_s = NOW_S
        monkeypatch.setattr(time, "time", lambda: self._skipped_s + trio.current_time())
        monkeypatch.setattr(volatile, "is_in_memory", lambda _: self._is_in_memory)
        monkeypatch.setattr(volatile, "_is_temporary", lambda _: False)
        rows = self._measure(400, step_s=DAY_S)
        self._write(rows[:overlap] + rows)
        self.node = self.cluster.found_by(
            "a",
            **({"data": str(self._path)} if has_log else only_calls(self.cluster, "a")),
            target="power",
            privacy="epsilon=3,alone" + (",per=day" if per == "day" else ""),
            interval_s=0.1,
            folder_interval_s=0.1,
        )

    def _measure(self, count, step_s=DAY_S / 4):
        """Later rows cover only a part of the range, so their batches distil the rest."""
        mean, deviation = (11, 0.3) if self._rows else (10, 1)
        rows = []
        for flow, heat in self.rng.normal(mean, deviation, (count, 2)).round(5).tolist():
            self._skipped_s += step_s
            unit = time.time() // DAY_S if self._per == "day" else time.time()
            rows.append([time.time(), flow, heat, self._value_of(unit, 10 * flow)])
        return rows

    def _value_of(self, unit, near):
        number = round(1000 * near)
        while number in self.losses.units:
            number += 1
        self.losses.units[number] = unit
        return number / 1000

    def _write(self, new):
        self._rows += new
        lines = [["time", "flow", "heat", "power"]]
        for time_s, *cells in self._rows:
            lines.append([f"{datetime.fromtimestamp(time_s, UTC):%FT%TZ}", *map(str, cells)])
        first = 0 if self._is_dated else 1
        self._path.write_text("".join(",".join(line[first:]) + "\n" for line in lines))

    async def log(self):
        """The node gets time to read the rows before their days end."""
        before_s = self._skipped_s
        self._write(self._measure(150))
        after_s = self._skipped_s
        self._skipped_s = before_s
        await trio.sleep(3)
        self._skipped_s = after_s

    async def correct(self):
        for row in self._rows[::2]:
            row[-1] = self._value_of(self.losses.units[round(1000 * row[-1])], row[-1])
        self._write([])

    async def teach(self, count=150):
        new = []
        for number, (time_s, flow, heat, power) in enumerate(self._measure(count)):
            new.append({"value": power, "readings": {"flow": flow, "heat": heat}})
            if self._per == "day":
                new[-1]["time"] = time_s
            elif self.rng.random() < 0.3:
                new[-1]["id"] = number
        self.lessons += new
        await teach(self.node, new)

    async def repeat(self):
        await teach(self.node, self.lessons)

    async def repeat_singly(self):
        for lesson in self.rng.permutation(self.lessons)[:150]:
            await trio.sleep(0.01)
            await teach(self.node, [lesson])

    async def restart(self, **settings):
        await self.cluster.stop(self.node)
        self.node.config = evolve(self.node.config, **settings)
        await self._start()

    async def replace(self):
        await self.cluster.stop(self.node)
        shutil.rmtree(self.node.config.state)
        succeed(self.node.home, self.node.config, self.cluster.operator, len)
        await self._start()

    async def reboot(self):
        """The state is on an overlay from the middle of a batch, and a reboot returns there."""
        await self.log()
        await trio.sleep(5)
        state = self.node.config.state
        await self.cluster.stop(self.node)
        card = shutil.copytree(state, state.with_name("card"))
        self._is_in_memory = True
        await self._start()
        await self.log()
        await trio.sleep(LEARNING_S)
        await self.cluster.stop(self.node)
        shutil.rmtree(state)
        card.rename(state)
        await self._start()
        self._is_in_memory = False

    async def restore(self):
        """The backup is from the middle of a batch, and lacks a log's rows and some lessons."""
        state = self.node.config.state
        await self.cluster.stop(self.node)
        backup = shutil.copytree(state, state.with_name("backup"))
        await self._start()
        await self.log()
        await self.teach()
        await trio.sleep(2 * LEARNING_S)
        await self.cluster.stop(self.node)
        shutil.rmtree(state)
        backup.rename(state)
        await self._start()

    async def _start(self):
        self.cluster.start(self.node)
        await until(lambda: self.node.device.agent and self.node.status()["privacy"], within_s=30)
        await trio.sleep(1)
        if self.lessons:
            await self.repeat()


@pytest.mark.long
@pytest.mark.parametrize(("per", "is_dated"), [("row", True), ("row", False), ("day", True)])
async def test_no_life_lets_a_unit_lose_more_than_the_promise(
    tmp_path, autojump_clock, sized, per, is_dated
):
    for seed in range(sized(1, 3)):
        folder = tmp_path / str(seed)
        folder.mkdir()
        with pytest.MonkeyPatch.context() as monkeypatch:
            await live(Life(folder, monkeypatch, [seed, is_dated], per, is_dated=is_dated))


async def live(life):
    losses = life.losses
    async with life.cluster.open():
        await trio.sleep(LEARNING_S)
        await life.teach()
        await until(lambda: losses.calls["distil"], within_s=LEARNING_S)
        for event in life.rng.permutation(EVENTS):
            await getattr(life, event)()
            await trio.sleep(life.rng.choice([3, LEARNING_S]))
            assert losses.epsilon <= 3.001, event
        learnt = len(losses.spent)
        await life.log()
        await until(lambda: len(losses.spent) >= learnt + 25, within_s=3 * LEARNING_S)
    assert losses.epsilon == pytest.approx(3, abs=0.06)
    assert losses.calls["noised_scales"]


async def test_lessons_that_are_repeated_before_the_first_model_pay_once(
    tmp_path, monkeypatch, autojump_clock
):
    life = Life(tmp_path, monkeypatch, has_log=False)
    async with life.cluster.open():
        await life.teach(20)
        await life.repeat()
        await life.teach(400)
        await until(lambda: life.losses.calls["blurred"] == 50, within_s=100)
        privacy = life.node.status()["privacy"]
    assert life.losses.epsilon == pytest.approx(3, abs=1e-3)
    assert privacy["epsilon"] == pytest.approx(3, abs=1e-3)
    assert privacy["batches"][0]["blank_rows"] > 5


async def test_a_successor_learns_earlier_rows_only_at_its_owners_word(
    tmp_path, monkeypatch, autojump_clock
):
    life = Life(tmp_path, monkeypatch)
    async with life.cluster.open():
        await life.replace()
        await trio.sleep(5)
        assert not life.losses.calls["blurred"]
        assert life.node.status()["privacy"]["batches"][0]["earlier_rows"] == 360
        await life.restart(unused_rows=True)
        await until(lambda: life.losses.calls["blurred"] == 50, within_s=LEARNING_S)
        await life.restart()
        await trio.sleep(5)
        assert life.losses.calls["blurred"] == 50, "the option revives no row that it has spent"


@pytest.mark.long
async def test_status_shows_what_repeated_lessons_have_cost_under_release_0_9(
    tmp_path, monkeypatch, autojump_clock
):
    """That release recognised no repetition, and lacked the array `early`."""
    life = Life(tmp_path, monkeypatch, has_log=False)
    async with life.cluster.open():
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(LessonHistory, "find_repeated", lambda _: np.zeros(0))
            await life.teach(400)
            await until(lambda: life.losses.calls["blurred"] == 50, within_s=100)
            await life.repeat()
            await until(lambda: life.losses.calls["blurred"] == 100, within_s=100)
        path = life.node.home.used_rows
        arrays = decode_courses(path.read_bytes(), "")
        path.write_bytes(encode_courses({x: arrays[x] for x in arrays if not x.endswith(" early")}))
        await life.restart()
        epsilon = life.node.status()["privacy"]["epsilon"]
    assert life.losses.epsilon == pytest.approx(4.5, abs=0.1)
    assert epsilon == pytest.approx(life.losses.epsilon, abs=0.1)


@pytest.mark.parametrize(("per", "is_dated"), [("row", False), ("day", True)])
async def test_a_restored_backup_frees_no_budget(
    tmp_path, monkeypatch, autojump_clock, per, is_dated
):
    life = Life(tmp_path, monkeypatch, per=per, is_dated=is_dated)
    losses = life.losses
    async with life.cluster.open():
        await until(lambda: losses.calls["blurred"] > 5, within_s=LEARNING_S)
        await life.restore()
        await trio.sleep(10)
        assert losses.epsilon <= 3.001
        assert any("is a copy" in each["warning"] for each in life.node.found("data.warning"))
        learnt = len(losses.spent)
        await life.log()
        await until(lambda: len(losses.spent) >= learnt + 25, within_s=LEARNING_S)


async def test_overlapping_exports_pay_once_for_the_definition_and_the_batch(
    tmp_path, monkeypatch, autojump_clock
):
    life = Life(tmp_path, monkeypatch, is_dated=False, overlap=300)
    async with life.cluster.open():
        await until(lambda: life.losses.calls["blurred"] == 50, within_s=LEARNING_S)
    assert life.losses.epsilon == pytest.approx(3, abs=1e-3)
    assert len(life.losses.spent) == 400
