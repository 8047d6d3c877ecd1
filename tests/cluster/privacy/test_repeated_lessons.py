"""Lessons that are taught again have no budget, and readings that truly recur keep theirs."""

import numpy as np
import pytest

from gossipfl.cluster.privacy.accountant import epsilon_of
from gossipfl.cluster.privacy.earlier_rows import spend_earlier
from gossipfl.cluster.privacy.ledger import Account, Book, Entry
from gossipfl.cluster.privacy.repeated_lessons import CALL_MAX, LessonHistory
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.cluster.privacy.used_rows import PrivacyRecords, UsedRows
from gossipfl.data.dataset import Dataset
from gossipfl.data.results.marks import mark_of
from gossipfl.jobs.calls.limits import BATCH_MAX
from gossipfl.jobs.calls.waiting import Asked, WaitingIds

START_S = 1.8e9
BUDGET = Privacy(epsilon=3).budget


class Program:
    def __init__(self):
        self.records = PrivacyRecords(Book(Account(), len), UsedRows(len))
        self.marks = {}
        self.now_s = START_S
        self._ids = WaitingIds((), {})

    def teach(self, rows, *, singly=False, pause_s=0.01, ids=False, since_s=None) -> int:
        """Returns how many of them have a budget."""
        for place, row in enumerate(rows):
            if singly or place % BATCH_MAX == 0:
                self._ids.begin_call()
            self.now_s += pause_s if singly else 1e-3
            asked = Asked([row], self.now_s, time_s=since_s and since_s + place)
            lesson = self._ids.take(place if ids else None, asked, {})
            self.marks[lesson.since_s] = mark_of(lesson)
        return int(np.sum(~self.history().are_repeated(self.rows())[-len(rows) :]))

    def history(self):
        return LessonHistory.read(self.records, "lessons", self.marks)

    def rows(self):
        stamps = np.array([(0, moment) for moment in self.marks])
        cells = np.zeros((len(stamps), 1), np.float32)
        return Dataset(features=cells, targets=cells, columns=("x",), source="", stamps=stamps)


def weather(rng, count, decimals):
    """Five readings a day."""
    outdoor = 10 + 10 * np.sin(np.arange(count) / 290) + rng.normal(0, 2, count)
    pairs = np.round([outdoor, rng.normal(45, 3, count)], decimals).T.tolist()
    return [{"outdoor": outdoor, "humidity": humidity} for outdoor, humidity in pairs]


@pytest.mark.parametrize("decimals", [0, 3])
@pytest.mark.parametrize("how", [{}, {"singly": True}, {"ids": True}, {"since_s": 1e9}], ids=str)
def test_stored_rows_have_one_budget_even_if_the_node_has_dropped_them(rng, decimals, how):
    program = Program()
    rows = weather(rng, 300, decimals)
    assert program.teach(rows, **how) >= 285
    assert program.teach(rows, **how) == 0
    program.history().keep(program.records.rows)
    program.marks.clear()
    assert program.teach(rows[:7], **how) == 0


def test_fine_readings_are_recognised_singly_in_any_order(rng):
    program = Program()
    rows = weather(rng, 100, 5)
    program.teach(rows)
    assert program.teach(rng.permutation(rows), singly=True, pause_s=3600) == 0


def test_ids_that_begin_again_and_lists_with_later_times_are_new(rng):
    program = Program()
    for day in range(1, 3):
        assert program.teach(weather(rng, 100, 3), ids=True) == 100
        assert program.teach(weather(rng, 100, 0), since_s=START_S + 1000 * day) == 100


def test_a_list_that_needs_several_calls_is_one(rng):
    assert CALL_MAX == BATCH_MAX
    assert Program().teach(weather(rng, 2500, 0)) >= 2485


@pytest.mark.parametrize("decimals", [0, 1, 2])
@pytest.mark.parametrize("pause_s", [0.01, 17_280])
def test_a_year_of_single_lessons_of_a_thermostat_keeps_its_budget(rng, decimals, pause_s):
    rows = weather(rng, 5 * 365, decimals)
    assert Program().teach(rows, singly=True, pause_s=pause_s) >= 0.99 * len(rows)


def test_a_successor_takes_the_lessons_of_its_start_and_older_ones_for_spent(rng):
    program = Program()
    spend_earlier(program.records.book, BUDGET, START_S)
    assert program.teach(weather(rng, 20, 3), singly=True) == 0
    program.now_s += 100
    assert program.teach(weather(rng, 20, 3), since_s=START_S - 50) == 0
    assert program.teach(weather(rng, 20, 3)) == 20


def test_three_batches_of_the_same_lessons_have_spent_more_than_the_promise(rng):
    program = Program()
    rows = weather(rng, 30, 3)
    lines = []
    for _ in range(3):
        since_s = program.now_s
        program.teach(rows)
        lines.append(Entry("batch", 1, BUDGET, "task", (since_s, program.now_s)))
    spent = program.history().most_spent(lines, program.rows())
    assert epsilon_of(spent**0.5) == pytest.approx(5.7, abs=0.05)
