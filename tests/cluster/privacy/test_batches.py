"""No row spends more than its budget in batches, whatever happens to its log.

As in test_spending.py, the tests note each noise that has really covered a row.
"""

from contextlib import suppress

import numpy as np
import pytest

from gossipfl.cluster.privacy.batches.budget import BatchBudget
from gossipfl.cluster.privacy.batches.new_rows import NewRows
from gossipfl.cluster.privacy.batches.present import Present
from gossipfl.cluster.privacy.earlier_rows import spend_earlier
from gossipfl.cluster.privacy.ledger import REPORTS
from gossipfl.cluster.privacy.terms import STEPS
from gossipfl.cluster.privacy.used_rows import encode_courses
from gossipfl.data.dataset import Dataset
from gossipfl.errors import StateError
from tests.cluster.privacy.test_spending import HOUR_S, START_S, TERMS, Device, run


class Logger(Device):
    """rows: the true number of each row in the log. Its time and its readings follow from it.

    held: the same for the validation rows.
    """

    def __init__(self, *, is_dated: bool, tasks: int = 1) -> None:
        super().__init__(is_dated=is_dated)
        self.rows: list[int] = []
        self.held: list[int] = []
        self.tasks = tasks
        self.written = 0
        self.unit = 1.0
        self.label = 0
        self.blank: list[int] = []
        self.counts: list[int] = []

    def append(self, count: int) -> list[int]:
        new = [*range(self.written, self.written + count)]
        self.written += count
        self.rows += new
        return new

    def present(self) -> Present:
        held = {"": self._read(self.held)} if self.held else {}
        return Present.of({"": self._read(self.rows)}, held)

    def _read(self, numbers: list[int]) -> Dataset:
        rows = np.array(numbers)[:, None]
        return Dataset(
            features=np.float32(rows + 1 / (1 + self.unit)),
            targets=np.where(np.isin(numbers, self.blank), -1, self.label),
            columns=("x",),
            source="",
            spans=START_S + HOUR_S * rows.repeat(2, 1) if self.is_dated else None,
        )

    def learn(self, task: int = 0, steps: int = STEPS) -> list[int]:
        """Ends the last batch, and begins one. Returns its rows."""
        new_rows = NewRows(self.records, f"+task{task}", TERMS.budget, self.tasks)
        present = self.present()
        if newest := new_rows.newest(present):
            self._step(*newest, STEPS + 1)
        batch = new_rows.plan(present, may_be_edited=True)
        chosen = batch.chosen
        self.counts.append(int(batch.counted.sum()))
        if chosen.any():
            line = new_rows.enter(present, batch, batch.cost / 4, self.counts[-1])
            self._note(chosen, (batch.cost / 4) ** -0.5)
            self._step(line, chosen, steps)
        return np.array(self.rows)[chosen].tolist()

    def _step(self, line, chosen, steps) -> None:
        budget = BatchBudget(self.records.book, line)
        for _ in range(steps):
            if budget.take():
                self._note(chosen, budget.sigma)

    def _note(self, chosen, sigma) -> None:
        for row in np.array(self.rows)[chosen].tolist():
            self.noises[row].append(sigma)

    def suffer(self, event: str, rng: np.random.Generator) -> None:
        match event:
            case "crash":
                self.restart()
            case "sorted":
                rng.shuffle(self.rows)
            case "rotated":
                self.rows = self.rows[len(self.rows) // 2 :]
            case "corrected":
                self.label += 1
            case "defined":
                self.unit += 1
            case "lost keys":
                self.rows_file = encode_courses({})
                self.restart()
            case "course":
                run(self.begin(f"c{rng.integers(2**62)}", "+other", self.rows, steps=10))


EVENTS = "crash", "sorted", "rotated", "corrected", "defined", "lost keys", "course"
BOTH = pytest.mark.parametrize("is_dated", [True, False], ids=["dated", "undated"])


@BOTH
@pytest.mark.parametrize("event", EVENTS)
def test_old_rows_stay_spent_and_later_ones_are_learnt(event, is_dated, rng):
    logger = Logger(is_dated=is_dated)
    assert logger.append(30) == logger.learn(steps=20)
    logger.suffer(event, rng)
    assert not logger.learn()
    assert logger.append(30) == logger.learn()
    assert logger.worst_delta() == pytest.approx(1e-5, rel=1e-3)


@BOTH
def test_a_sorted_copy_of_a_log_is_not_new(is_dated):
    logger = Logger(is_dated=is_dated)
    logger.append(30)
    logger.learn()
    logger.rows += logger.rows[::-1]
    assert logger.append(100) == logger.learn()


@BOTH
@pytest.mark.parametrize("keeps_old_rows", [True, False])
def test_of_overlapping_exports_only_the_new_rows_are_learnt(is_dated, keeps_old_rows):
    logger = Logger(is_dated=is_dated)
    for _ in range(4):
        assert logger.append(100) == logger.learn()
        overlap = logger.rows[-30:]
        logger.rows = logger.rows + overlap if keeps_old_rows else overlap


def test_former_reports_cost_later_rows_nothing():
    logger = Logger(is_dated=True)
    logger.records.book.enter(REPORTS, TERMS.budget)
    logger.append(30)
    assert not logger.learn()
    assert logger.append(30) == logger.learn()


def test_coarse_readings_without_dates_are_new_although_they_recur():
    logger = Logger(is_dated=False)
    for _ in range(3):
        logger.rows += [*range(20)] * 5
        assert len(logger.learn()) == 100


@BOTH
def test_rows_of_a_class_that_was_unknown_are_learnt_later(is_dated):
    logger = Logger(is_dated=is_dated)
    every = logger.append(40)
    logger.blank = every[1::2]
    assert logger.learn() == every[::2]
    logger.blank = []
    new = logger.append(10)
    assert logger.learn() == every[1::2] + new
    assert not logger.learn()
    assert logger.counts == [40, 10, 0]


@BOTH
def test_a_ledger_of_an_earlier_release_holds_for_its_rows_only(is_dated):
    logger = Logger(is_dated=is_dated)
    run(logger.begin("alone", "+other", logger.append(30)))
    assert not logger.learn()
    assert logger.append(30) == logger.learn()


def test_two_tasks_each_learn_all_dated_rows():
    logger = Logger(is_dated=True, tasks=2)
    for _ in range(3):
        new = logger.append(30)
        assert [logger.learn(0), logger.learn(0), logger.learn(1)] == [new, [], new]
    assert logger.worst_delta() == pytest.approx(1e-5, rel=1e-3)


@pytest.mark.parametrize(("is_dated", "tasks"), [(True, 1), (False, 1), (True, 2)])
def test_a_successor_learns_only_later_rows(is_dated, tasks):
    logger = Logger(is_dated=is_dated, tasks=tasks)
    spend_earlier(logger.records.book, TERMS.budget, 0)
    logger.append(30)
    assert not any(map(logger.learn, range(tasks)))
    new = logger.append(30)
    assert [*map(logger.learn, range(tasks))] == [new] * tasks


@pytest.mark.parametrize("spent", [0.3, 1], ids=["scales", "successor"])
def test_a_copy_of_a_validation_row_changes_neither_the_count_nor_the_noise(spent):
    logger = Logger(is_dated=False)
    logger.records.book.enter("earlier rows", spent * TERMS.budget)
    logger.append(30)
    logger.held = [1000]
    logger.learn()
    new = logger.append(30)
    logger.rows += logger.held
    assert logger.learn() == new
    assert logger.counts[-1] == 31
    steps, sums = logger.records.book.account.entries[-2:]
    assert steps.spent + sums.spent == pytest.approx(TERMS.budget)


def live_randomly(seed: int) -> Logger:
    rng = np.random.default_rng(seed)
    logger = Logger(is_dated=seed % 2 > 0)
    logger.append(20)
    for _ in range(15):
        logger.append(int(rng.choice([0, 15])))
        logger.tasks = int(rng.choice([1, 1, 2]))
        logger.is_full = rng.random() < 0.1
        with suppress(StateError):
            logger.suffer(rng.choice(EVENTS), rng)
            logger.learn(int(rng.integers(2)), int(rng.integers(STEPS + 20)))
    return logger


@pytest.mark.long
def test_no_history_lets_a_row_spend_more_than_the_promise(sized, monkeypatch):
    deltas = [live_randomly(seed).worst_delta() for seed in range(sized(12, 100))]
    assert max(deltas) <= 1.001e-5
    assert np.median(deltas) > 9e-6, "the rows have to reach their limit"
    monkeypatch.setattr(NewRows, "_has_unknown_lines", lambda _: False)
    assert live_randomly(0).worst_delta() > 1e-4
