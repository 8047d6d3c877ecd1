"""No row spends more than its budget, in all tasks of a device together.

The tests count the steps that have really used each row, and compute the promise from them without
the ledger and without the accountant.
"""

import math
import threading
from collections import defaultdict

import numpy as np
import pytest

from gossipfl.cluster.privacy.ledger import REPORTS, Account, Book, decode_account
from gossipfl.cluster.privacy.spending import RowBudget, Traces, reader_of
from gossipfl.cluster.privacy.terms import STEPS, Privacy
from gossipfl.cluster.privacy.used_rows import (
    PrivacyRecords,
    UsedRows,
    decode_courses,
    encode_courses,
)
from gossipfl.cluster.releases.private_reports import open_report_budget
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.errors import StateError

TERMS = Privacy(epsilon=3)
START_S, HOUR_S = 1.8e9, 3600.0


def delta_by_integration(sigmas: list[float], epsilon: float) -> float:
    """The delta of Gaussian steps with these noises, from the densities of their privacy loss.

    The loss of a step is normal, with the mean 1 / (2 sigma^2) and twice that as its variance.
    """
    mean = sum(0.5 / sigma**2 for sigma in sigmas)
    if not mean:
        return 0.0
    loss = np.linspace(epsilon, epsilon + 40, 40_001)
    density = np.exp(-((loss - mean) ** 2) / (4 * mean)) / math.sqrt(4 * math.pi * mean)
    return float((-np.expm1(epsilon - loss) * density).sum() * (loss[1] - loss[0]))


class Device:
    """Has a row for each hour.  noises: for each row, those of the steps that have used it."""

    def __init__(self, *, is_dated: bool = True) -> None:
        self.ledger, self.rows_file = Account().encode(), encode_courses({})
        self.noises, self.is_dated, self.is_full = defaultdict(list), is_dated, False
        self.restart()

    def restart(self) -> None:
        book = Book(decode_account(self.ledger, "ledger"), self._keep, threading.RLock())
        used = UsedRows(
            lambda content: setattr(self, "rows_file", content),
            decode_courses(self.rows_file, "rows"),
        )
        self.records = PrivacyRecords(book, used)

    def _keep(self, content: bytes) -> None:
        if self.is_full:
            raise StateError("the disk is full")
        self.ledger = content

    def begin(self, name, reader, rows, *, tasks=1, steps=None, window=1, **more):
        """A function that makes one step of a task, and returns the number of its examples.

        rows: the first row of each example.  steps: those of a course, or None without courses.
        """
        rows, sigma = np.asarray(rows, int), TERMS.shared_by(tasks).sigma
        spans = START_S + HOUR_S * np.stack([rows, rows + window - 1], 1)
        spans = spans if self.is_dated else np.tile((-np.inf, np.inf), (len(rows), 1))
        # Tasks that read rows differently have other keys for them.
        keys = (rows + 10_000 * sum(reader.encode())).astype(np.uint64) if steps else None
        if steps:
            self.records.rows.enter(name, keys)
        terms = {"most": TERMS.budget, "each": sigma**-2, "steps_max": steps}
        budget = RowBudget(self.records, course=name, reader=reader, **terms, **more)
        budget.use(Traces(spans, keys))

        def step() -> int | None:
            if budget.take() is None:
                return None
            for first in rows[budget.chosen].tolist():
                for row in range(first, first + window):
                    self.noises[row].append(sigma)
            return int(budget.chosen.sum())

        step.budget = budget
        return step

    def worst_delta(self) -> float:
        histories = {tuple(each) for each in self.noises.values()}
        worst = max(histories, key=lambda each: sum(sigma**-2 for sigma in each), default=())
        return delta_by_integration(list(worst), TERMS.epsilon)


def run(*tasks) -> list[list[int]]:
    """The numbers of examples in all steps of each task. They take turns."""
    turns = [[task() for task in tasks] for _ in range(STEPS + 5)]
    return [[count for count in own if count is not None] for own in zip(*turns, strict=True)]


@pytest.mark.smoke
@pytest.mark.parametrize("steps", [None, STEPS])
@pytest.mark.parametrize("tasks", [1, 2, 8])
def test_tasks_share_the_budget_and_spend_exactly_all_of_it(tasks, steps):
    device = Device()
    begun = [
        device.begin(f"c{at}", f"+{at}", range(5), tasks=tasks, steps=steps) for at in range(tasks)
    ]
    assert run(*begun) == [[5] * STEPS] * tasks
    assert device.worst_delta() == pytest.approx(1e-5, rel=1e-3)
    assert begun[0].budget.epsilon == pytest.approx(3)


def live_randomly(seed: int, *, shares_ledger: bool = True) -> Device:
    """Tasks come and go, in courses and alone, between new rows, restarts and full disks."""
    rng, device = np.random.default_rng(seed), Device(is_dated=seed % 4 > 0)
    rows, running = 20, {}
    for number in range(14):
        rows += int(rng.choice([0, 0, 15]))
        if rng.random() < 0.3:
            device.restart()
            running.clear()
        if not shares_ledger:
            device.records = PrivacyRecords(Book(Account(), len), UsedRows(len))
        task = int(rng.integers(3))
        window = 1 + task
        kept = [row for row in range(0, rows - window, window) if rng.random() < 0.9]
        terms = {"tasks": int(rng.integers(1, 4)), "steps": [None, 10, STEPS][rng.integers(3)]}
        running[task] = device.begin(f"c{number}", f"+{task}", kept, window=window, **terms)
        for _ in range(rng.integers(40)):
            device.is_full = rng.random() < 0.05
            try:
                running[rng.choice(list(running))]()
            except StateError:
                assert device.is_full
    return device


@pytest.mark.long
def test_no_history_of_tasks_lets_a_row_spend_more_than_the_promise():
    deltas = [live_randomly(seed).worst_delta() for seed in range(12)]
    assert max(deltas) <= 1.001e-5
    assert min(deltas) > 1e-6, "the rows have to come near their limit"
    assert live_randomly(1, shares_ledger=False).worst_delta() > 1e-3


def test_tasks_in_threads_never_take_the_same_rest():
    device = Device()
    tasks = [device.begin(f"c{at}", f"+{at}", range(3)) for at in range(4)]
    threads = [threading.Thread(target=run, args=(each,)) for each in tasks]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(decode_account(device.ledger, "ledger").entries) == len(device.noises[0]) == STEPS


@pytest.mark.parametrize(("is_dated", "steps"), [(True, STEPS), (False, STEPS // 2)])
def test_newer_rows_have_a_whole_budget_in_all_tasks_if_they_have_dates(is_dated, steps):
    device = Device(is_dated=is_dated)
    for course, rows in (("a", 200), ("b", 350)):
        device.restart()
        tasks = [
            device.begin(course + at, at, range(rows), tasks=2, steps=STEPS) for at in ("1", "+2")
        ]
        found = run(*tasks)
    assert found == [[150] * steps + [0] * (STEPS - steps)] * 2


def test_a_live_task_waits_for_a_day_of_rows_that_have_a_budget():
    device = Device()
    run(device.begin("old", "+1", range(200)))
    for rows, steps in ((200, 0), (299, 0), (300, STEPS)):
        task = device.begin("new", "+2", range(rows), is_live=True)
        assert task.budget.waits == (not steps)
        assert run(task) == [[100] * steps]
    minutes = RowBudget(Device().records, course="c", reader="+", most=1, each=0.1, is_live=True)
    for rows, waits in ((1440, True), (1441, False)):
        minutes.use(Traces(np.repeat(START_S + 60.0 * np.arange(rows)[:, None], 2, 1)))
        assert minutes.waits == waits


def test_steps_of_earlier_releases_stay_in_the_ledger_and_count_for_new_tasks():
    device, account = Device(), Account()
    for _ in range(20):
        account = account.with_step("old", TERMS.budget / STEPS)
    device.ledger = before = account.encode()
    assert before.startswith(b"gossipfl privacy ledger 1\nold 1 0.0")
    device.rows_file = encode_courses({"old": np.arange(490_000, 490_005, dtype=np.uint64)})
    device.restart()
    # The task of the join file knows its rows in that course. No other task does.
    assert run(device.begin("a", "1", range(8), steps=40)) == [[8] * 30 + [3] * 10]
    assert run(device.begin("b", "+2", range(100, 105))) == [[5] * 30]
    assert device.ledger.splitlines()[1:21] == before.splitlines()[1:]
    assert decode_account(device.ledger, "ledger") == device.records.book.account


def test_reports_and_tasks_from_definitions_never_use_the_same_budget_twice():
    device = Device()
    reports = open_report_budget(TERMS, device.records.book)
    assert open_report_budget(TERMS, device.records.book, has_other_tasks=True).is_spent
    assert [reports.take() for _ in range(6)][-1] == device.records.book.account.steps(REPORTS)
    assert device.begin("a", "1", range(5)).budget.planned == STEPS
    (steps,) = run(device.begin("b", "+2", range(5)))
    assert 0.9e-5 < delta_by_integration([5.0] * 6 + device.noises[0], 3) + 2e-6 < 1.2e-5
    assert len(steps) == 26
    assert open_report_budget(TERMS, device.records.book).is_spent


def test_a_task_that_reads_cells_differently_is_another_reader():
    def reader(fill: float = 0.0, target: str = "y", **more) -> str:
        schema = Schema(columns=("x",), target=target, recipe=(ColumnRule(fill=fill),), **more)
        return reader_of(schema, is_defined=False)

    assert reader() == reader(target_scale=((3.0, 2.0),))
    assert len({reader(), reader(fill=1.0), reader(target="z")}) == 3
