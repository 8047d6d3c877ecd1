"""Lessons that are taught again have no budget, and readings that truly recur keep theirs."""

from hashlib import blake2b
from string import ascii_lowercase

import numpy as np
import pytest

from gossipfl.cluster.privacy.accountant import epsilon_of
from gossipfl.cluster.privacy.earlier_rows import spend_earlier
from gossipfl.cluster.privacy.ledger import Account, Book, Entry
from gossipfl.cluster.privacy.lesson_marks import CALL_MAX
from gossipfl.cluster.privacy.repeated_lessons import LessonHistory
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.cluster.privacy.used_rows import PrivacyRecords, UsedRows
from gossipfl.common.time_units import DAY_S
from gossipfl.data.dataset import Dataset
from gossipfl.data.results.marks import mark_given, mark_of
from gossipfl.data.results.matching import Result
from gossipfl.jobs.calls.lessons import give_values, mark_question
from gossipfl.jobs.calls.limits import BATCH_MAX
from gossipfl.jobs.calls.requests import read_question
from gossipfl.jobs.calls.waiting import WaitingIds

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
            asked = Result(self.now_s, self.now_s, (), id=str(place) if ids else "", readings=[row])
            lesson = self._ids.take(asked._replace(time_s=since_s and since_s + place))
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


def mark(row, arrival_s, time_s=None, *, given=None, written_s=None, value=1.0):
    """given: the readings before the settings. Without them, release 0.10 has stored it."""
    as_given = () if given is None else mark_given(given, written_s or time_s)
    lesson = Result(arrival_s, arrival_s, (value,), id=f"\t{arrival_s}", readings=(row,))
    return {arrival_s: mark_of(lesson._replace(time_s=time_s, as_given=as_given))}


def read(records, *marks, store="lessons-0", neighbours=()):
    present = {arrival_s: each for part in marks for arrival_s, each in part.items()}
    return LessonHistory.read(records, store, present, neighbours)


def rows_at(*arrivals):
    program = Program()
    program.marks = dict.fromkeys(arrivals)
    return program.rows()


FINE = {"outdoor": 3.217, "humidity": 45.82}
COARSE = {"outdoor": 3.0, "humidity": 45.0}
LATER_S = START_S + 9 * DAY_S


def test_the_marks_of_release_0_10_stay_valid_in_both_directions():
    """That release has written this array for a lesson with a further key."""
    records = Program().records
    named = FINE | {"user": "a"}
    former = [np.float64(START_S).view(np.uint64), 10211709269923976268, 13373206402105780982, 0, 1]
    records.rows.update({"lessons lessons-0": np.array(former, np.uint64)})
    assert read(records, mark(FINE, LATER_S, given=named)).find_repeated() == [LATER_S]
    records = Program().records
    read(records, mark(named, START_S, given=named | {"counter": 1.0})).keep(records.rows)
    assert records.rows.rows_of("lessons lessons-0").tolist() == former


@pytest.mark.parametrize("step", [1, -1])
@pytest.mark.parametrize(
    "spellings",
    [
        (1000.0, "1e3"),
        (1000.0, " 1000 "),
        ("1000", "1000.0"),
        (12.5, "12,5"),
        (12.5, "12.5 °C"),
        (0.0, "-0"),
        (1.0, "True"),
        (0.0, "off"),
        (None, ""),
        (None, "nan"),
        (None, "None"),
        (None, "9.9e37"),
    ],
    ids=str,
)
def test_spellings_of_one_number_are_one_reading_also_beside_a_removed_counter(spellings, step):
    records = Program().records
    first, second = (FINE | {"level": cell} for cell in spellings[::step])
    read(records, mark(first, START_S, given=first | {"counter": 1.0})).keep(records.rows)
    again = mark(second, LATER_S, given=second | {"counter": 2.0})
    other = FINE | {"level": "7"}
    new = mark(other, LATER_S + 1, given=other)
    assert read(records, again, new).find_repeated().tolist() == [LATER_S]
    twins = read(records, again, new, store="lessons-1").find_twins(rows_at(LATER_S), "task")
    assert twins.tolist() == [[START_S]]


@pytest.mark.parametrize("step", [1, -1])
@pytest.mark.parametrize("decimals", [0, 3])
@pytest.mark.parametrize("how", [{}, {"singly": True}, {"ids": True}], ids=str)
def test_rows_have_one_budget_as_numbers_and_as_texts(rng, decimals, how, step):
    program = Program()
    rows = weather(rng, 100, decimals)
    texts = [{name: str(cell) for name, cell in row.items()} for row in rows]
    first, second = (rows, texts)[::step]
    assert program.teach(first, **how) >= 95
    assert program.teach(second, **how) == 0


@pytest.mark.parametrize("former", ["numbers", "texts"])
def test_texts_match_both_kinds_of_marks_of_release_0_10_after_a_new_without(former):
    texts = {name: str(cell) for name, cell in FINE.items()}
    hashed = "['45.82', '3.217'] []" if former == "numbers" else "[] ['45.82', '3.217']"
    readings = int.from_bytes(blake2b(hashed.encode(), digest_size=8).digest())
    array = np.array([np.float64(START_S).view(np.uint64), readings, 1, 0, 0], np.uint64)
    records = Program().records
    records.rows.update({"lessons lessons-0": array})
    again = mark({"outdoor": "3.217"}, LATER_S, given=texts)
    assert read(records, again).find_repeated() == [LATER_S]


def test_a_question_that_is_stored_as_given_gets_its_hashes_with_its_result():
    question = read_question({"readings": COARSE, "time": START_S}, None)
    at_once = mark_question(question, {}, ["power"], None, (3, 4))
    put_off = mark_question(question, COARSE, ["power"], None, (3, 4))
    request = Result(START_S, START_S, (), readings=(COARSE,), as_given=put_off)
    (lesson,) = give_values([request], (1.0,), LATER_S, "")
    assert put_off != at_once
    assert lesson.as_given == at_once


def test_a_unix_time_among_the_readings_can_return_as_a_text():
    marks = {}
    for arrival_s, time in (START_S, 1_700_000_000), (LATER_S, "1700000000"):
        question = read_question({"readings": COARSE | {"time": time}}, None)
        lesson = Result(arrival_s, arrival_s, (1.0,), readings=(question.rows[-1],))
        as_given = mark_question(question, {}, ["power"], None, (0, 0))
        marks[arrival_s] = mark_of(lesson._replace(id=f"{arrival_s}", as_given=as_given))
    assert read(Program().records, marks).find_repeated() == [LATER_S]


def test_a_lesson_of_release_0_10_is_recognised_in_another_zone():
    former = mark(COARSE, START_S, 1.7e9)
    again = mark(COARSE, LATER_S, 1.7e9 - 3600, given=COARSE, written_s=1.7e9)
    history = read(Program().records, former, again)
    assert history.find_repeated() == [LATER_S]


def test_a_program_can_convert_the_times_of_fine_readings_itself():
    marks = [mark(FINE, START_S + x, 1.7e9 + x, given=FINE) for x in (0, 3600, 3601, 9 * DAY_S)]
    assert read(Program().records, *marks).find_repeated() == [START_S + 3600]


def test_a_kept_lesson_is_the_original_whatever_the_clock_says():
    records = Program().records
    read(records, mark(FINE, LATER_S, given=FINE)).keep(records.rows)
    assert read(records, mark(FINE, START_S, given=FINE)).find_repeated() == [START_S]


def test_new_lists_of_switches_keep_their_budget(rng):
    """They have only 21 different bags of readings."""
    program = Program()
    for _ in range(3):
        switches = rng.integers(0, 2, (200, 20)).tolist()
        rows = [dict(zip(ascii_lowercase, x, strict=False)) for x in switches]
        assert program.teach(rows) >= 198


def test_a_twin_can_have_a_reading_as_its_value_but_no_other_machine():
    records = Program().records
    first = {"flow": 1.2345, "fan": 40.0}
    second = {"flow": 1.2345, "power": 7.0}
    for store in "lessons-0-left", "lessons-0-right":
        read(records, mark(first, START_S, given=first, value=7.0), store=store).keep(records.rows)
    marks = mark(second, LATER_S, given=second, value=40.0), mark(FINE, LATER_S + 1, given=FINE)
    history = read(records, *marks, store="lessons-1-left", neighbours=["right"])
    twins = history.find_twins(rows_at(LATER_S, LATER_S + 1), "task")
    np.testing.assert_equal(twins, [[START_S], [np.nan]])


@pytest.mark.parametrize(("arrival_s", "copies"), [(START_S + 60, 0), (LATER_S, 1)])
def test_a_further_task_learns_a_lesson_only_on_the_day_of_its_twin(arrival_s, copies):
    records = Program().records
    read(records, mark(FINE, START_S, given=FINE)).keep(records.rows)
    history = read(records, mark(FINE, arrival_s, given=FINE), store="lessons-1")
    assert len(history.find_copies()) == copies


@pytest.mark.parametrize(("is_timed", "changed"), [(True, 0), (False, 20)])
def test_one_day_changes_later_ones_only_if_fine_readings_recur_without_times(
    rng, is_timed, changed
):
    """docs/security/protections.md names this limit: such readings look like stored rows."""

    def teach(row, time_s):
        return mark(row, time_s, time_s if is_timed else None, given=row)

    rows = weather(rng, 20, 3)
    first_day = [teach(row, START_S + 900 * place) for place, row in enumerate(rows)]
    later_days = [teach(row, START_S + day * DAY_S) for day, row in enumerate(rows, 1)]
    assert len(read(Program().records, *later_days).find_copies()) == 0
    assert len(read(Program().records, *first_day, *later_days).find_copies()) == changed


def marks_of(rows, values, first_s):
    lessons = (
        Result(first_s + place, first_s + place, (value,), first_s, readings=(row,))
        for place, (row, value) in enumerate(zip(rows, values, strict=True))
    )
    return {lesson.since_s: mark_of(lesson) for lesson in lessons}


def test_a_new_name_of_the_machine_makes_no_lesson_new(rng):
    records = Program().records
    rows = weather(rng, 30, 4)
    used = marks_of(rows[:20], [1.0] * 20, START_S)
    LessonHistory.read(records, "lessons-0123abcd-press", used).keep(records.rows)
    again = marks_of(rows, [1.0] * 30, START_S + 100)
    renamed = LessonHistory.read(records, "lessons-0123abcd-left", again)
    assert renamed.find_repeated().tolist() == [*again][:20]
    neighbour = LessonHistory.read(records, "lessons-0123abcd-left", again, ["press"])
    further_task = LessonHistory.read(records, "lessons-4567abcd-press", again)
    assert len(neighbour.find_repeated()) == len(further_task.find_repeated()) == 0


@pytest.mark.parametrize("former", ["release 0.10", "a wrong label"])
def test_a_further_task_finds_the_twin_whose_value_is_among_its_readings(rng, former):
    program = Program()
    records = program.records
    rows = weather(rng, 10, 4)
    powers = rng.normal(50, 5, 10).tolist()
    used = marks_of(rows, powers, START_S)
    if former == "release 0.10":
        LessonHistory.read(records, "lessons-1", used).keep(records.rows)
        arrays = {"lessons lessons-1": records.rows.rows_of("lessons lessons-1")}
        records = PrivacyRecords(records.book, UsedRows(len, arrays))
        LessonHistory.read(records, "lessons-1", used).keep(records.rows)
    else:
        for marks in marks_of(rows, [0.0] * 10, START_S), used:
            LessonHistory.read(records, "lessons-1", marks).keep(records.rows)
    swapped = [{"outdoor": x["outdoor"], "power": y} for x, y in zip(rows, powers, strict=True)]
    program.marks = marks_of(swapped, [row["humidity"] for row in rows], START_S + 100)
    history = LessonHistory.read(records, "lessons-2", program.marks)
    assert history.find_twins(program.rows(), "humidity")[:, 0].tolist() == [*used]
