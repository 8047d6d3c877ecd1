"""The record of answers says what the error is now, and notices that it has grown."""

import attrs
import msgpack
import numpy as np
import pytest

from gossipfl.fleet.gain import describe_growth
from gossipfl.learning.answers.record import Record
from gossipfl.learning.answers.scoring import Scorer
from gossipfl.learning.answers.table import ROWS_MAX
from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import Sequential

START_S = 1.7e9
DAY_S = 86_400
VALUES = Scorer(Sequential(Dense(1), shape=(1,), loss="squared-error"), "K")
CLASSES = Scorer(Sequential(Dense(2), shape=(1,), loss="cross-entropy"))


@pytest.fixture
def rng() -> np.random.Generator:
    return np.random.default_rng(1)


@attrs.define
class Feeder:
    """Gives a record rows at a steady pace."""

    record: Record
    step_s: float | None = 3600

    def give(self, errors, alone=None, batch=10, is_lone=False) -> None:
        """errors: of values, or whether each class is wrong."""
        for first in range(0, len(errors), batch):
            part = slice(first, first + batch)
            numbers = self.record.count + np.arange(len(errors[part]))
            moments = START_S + self.step_s * numbers if self.step_s else numbers - 1e9
            targets = (numbers % 2)[:, None].astype(np.float32)
            together = self._outputs(targets, errors[part])
            twin = together * np.nan if alone is None else self._outputs(targets, alone[part])
            self.record.add(moments, targets, together, twin, len(numbers), is_lone=is_lone)

    def _outputs(self, targets, errors):
        if self.record.scorer.is_share:
            return 2 * np.eye(2, dtype=np.float32)[(targets[:, 0].astype(int) + errors) % 2]
        return np.float32(targets + errors[:, None])


def stored(record: Record):
    return msgpack.unpackb(msgpack.packb(record.encode()), use_list=False)


def test_recent_answers_count_most(rng):
    feeder = Feeder(Record(VALUES))
    feeder.give(rng.normal(0, 10, 29))
    assert feeder.record.figures() is None
    feeder.give(rng.normal(0, 1, 471))
    figures = feeder.record.figures()
    assert (figures.basis, figures.evaluation.samples) == ("last", 500)
    assert 0.9 < figures.evaluation.error < 1.3  # their plain mean is 2.6


@pytest.mark.parametrize("step_s", [60, 3600, DAY_S, None])
def test_a_grown_error_is_noticed_and_ends_when_the_answers_are_good_again(rng, step_s):
    feeder = Feeder(Record(VALUES), step_s)
    day = max(24, DAY_S // (step_s or 600))
    feeder.give(rng.normal(0, 1, 4 * day), batch=day // 4)
    assert feeder.record.figures().growth is None
    feeder.give(rng.normal(20, 1, day // 2), batch=day // 4)
    figures = feeder.record.figures()
    assert figures.growth.before == pytest.approx(1, rel=0.2)
    assert figures.growth.now == figures.evaluation.error == pytest.approx(20, rel=0.1)
    assert feeder.record.rows_since_change == pytest.approx(day // 2, rel=0.1, abs=2)
    assert describe_growth(figures.growth).startswith("Its error has grown from ")
    feeder.give(rng.normal(0, 1, 3 * day), batch=day // 4)
    figures = feeder.record.figures()
    assert figures.growth is None
    assert figures.evaluation.error == pytest.approx(1, rel=0.25)


def test_held_out_rows_give_the_usual_error_for_the_first_new_ones(rng):
    before = Feeder(Record(VALUES))
    before.give(rng.normal(0, 1, 50))
    feeder = Feeder(Record(VALUES), DAY_S)
    feeder.record.note_held_out(before.record.answers, is_newest=True)
    feeder.give(rng.normal(20, 1, 8), batch=1)
    assert feeder.record.figures().growth.rows == 8


def test_a_few_held_out_rows_give_way_to_more_new_ones(rng):
    feeder = Feeder(Record(VALUES))
    feeder.give(rng.normal(0, 1, 3))
    feeder.record.note_held_out(feeder.record.answers, is_newest=True)
    assert feeder.record.figures() is None
    feeder.give(rng.normal(0, 1, 1))
    assert feeder.record.figures().evaluation.samples == 4


def test_more_wrong_classes_are_noticed(rng):
    feeder = Feeder(Record(CLASSES))
    feeder.give(rng.random(600) < 0.05)
    assert feeder.record.figures().evaluation.accuracy == pytest.approx(0.95, abs=0.03)
    feeder.give(rng.random(48) < 0.5)
    assert feeder.record.figures().growth.now == pytest.approx(0.5, abs=0.2)


@pytest.mark.parametrize("kind", ["outliers", "nights", "classes"])
def test_chance_and_the_course_of_a_day_are_no_growth(rng, kind):
    feeder = Feeder(Record(CLASSES if kind == "classes" else VALUES), 600)
    sun = np.maximum(0, np.sin(np.arange(144) * np.pi / 72))
    for _ in range(40):
        errors = {
            "outliers": rng.standard_t(2, 144),
            "nights": sun * rng.normal(size=144),
            "classes": rng.random(144) < 0.3,
        }
        feeder.give(errors[kind], batch=36)
    assert feeder.record.rows_since_change == 0


def test_an_error_that_stays_becomes_the_usual_one(rng):
    feeder = Feeder(Record(VALUES))
    feeder.give(rng.normal(0, 1, 200))
    feeder.give(rng.normal(0, 5, 20 * 24))
    assert feeder.record.figures().growth is not None
    feeder.give(rng.normal(0, 5, 20 * 24))
    assert feeder.record.figures().growth is None


def test_the_record_of_a_fast_log_is_bounded_and_covers_its_days_evenly(rng):
    feeder = Feeder(Record(VALUES), 5)
    feeder.give(rng.normal(size=3 * DAY_S // 5), batch=720)
    answers = feeder.record.answers
    assert len(answers) == ROWS_MAX
    days = np.bincount(((answers.moments - START_S) // DAY_S).astype(int))
    assert days == pytest.approx([ROWS_MAX / 3] * 3, rel=0.1)
    assert feeder.record.figures().basis == "recent"


def test_the_gain_is_not_measured_on_rows_that_one_model_has_chosen(rng):
    feeder = Feeder(Record(VALUES))
    feeder.give(rng.normal(0, 1, 300), rng.normal(0, 1, 300))
    feeder.give(np.full(20, 5.0), np.ones(20))
    figures = feeder.record.figures()
    assert figures.growth.rows < 25
    assert figures.gain.rows == 320


def test_a_gain_is_told_with_its_range(rng):
    feeder = Feeder(Record(VALUES))
    feeder.give(rng.normal(0, 0.7, 400), rng.normal(0, 1, 400))
    gain = feeder.record.figures().gain
    assert gain.verdict == "gain"
    assert 0.2 < gain.least < gain.saving < gain.most < 0.55


def test_corrected_rows_take_their_growth_with_them(rng):
    feeder = Feeder(Record(VALUES))
    feeder.give(rng.normal(0, 1, 200))
    feeder.give(rng.normal(20, 1, 50))
    feeder.record.forget(feeder.record.answers.numbers >= 200)
    figures = feeder.record.figures()
    assert (figures.growth, figures.evaluation.samples) == (None, 200)
    assert feeder.record.rows_since_change == 0


def test_a_stored_record_gives_the_same_figures(rng):
    feeder = Feeder(Record(VALUES))
    feeder.give(rng.normal(0, 1, 200), rng.normal(0, 2, 200))
    feeder.give(rng.normal(9, 1, 40), rng.normal(9, 2, 40))
    before = feeder.record.figures()
    after = Record(VALUES, stored(feeder.record)).figures()
    assert (after.gain, after.growth) == (before.gain, before.growth)
    assert after.evaluation == before.evaluation
    assert Record(CLASSES, stored(feeder.record)).figures() is None


@pytest.mark.parametrize("scorer", [VALUES, CLASSES])
@pytest.mark.filterwarnings("ignore::RuntimeWarning")
def test_a_damaged_record_never_stops_a_node(rng, scorer):
    feeder = Feeder(Record(scorer))
    feeder.give(rng.random(40) < 0.2, rng.random(40) < 0.2)
    packed = msgpack.packb(feeder.record.encode())
    for _ in range(300):
        damaged = bytearray(packed)
        for place in (rng.integers(len(packed)), -rng.integers(1, 30)):
            damaged[place] = rng.integers(256)
        try:
            values = msgpack.unpackb(damaged, use_list=False)
        except ValueError, TypeError:
            continue
        again = Feeder(Record(scorer, values))
        again.give(np.ones(10, np.bool_), np.ones(10, np.bool_))
        again.record.figures()


def grown(step_s, usual=100, large=8) -> Feeder:
    """After these numbers of errors of 1 and of 20."""
    feeder = Feeder(Record(VALUES), step_s)
    feeder.give(np.ones(usual), batch=usual)
    feeder.give(np.full(large, 20.0), batch=large)
    return feeder


@pytest.mark.parametrize(
    ("step_s", "usual", "needed"), [(DAY_S, 100, 8), (1200, 100, 24), (None, 460, 20)]
)
def test_a_third_of_a_period_with_large_errors_is_a_growth(step_s, usual, needed):
    assert grown(step_s, usual, needed - 1).record.rows_since_change == 0
    assert grown(step_s, usual, needed).record.rows_since_change == needed


@pytest.mark.parametrize(("step_s", "rows"), [(3600, 720), (DAY_S, 100), (None, 1000)])
def test_a_growth_ends_after_thirty_days_and_a_hundred_rows_or_a_thousand_undated(step_s, rows):
    feeder = grown(step_s)
    feeder.give(np.full(rows - 1, 20.0), batch=rows)
    assert feeder.record.figures().growth is not None
    for _ in range(2):
        feeder.give(np.full(1, 20.0))
        assert feeder.record.figures().growth is None


@pytest.mark.parametrize(("error", "rows"), [(0.008, 0), (0.02, 20)])
def test_errors_near_a_hundredth_of_the_targets_deviation_are_harmless(error, rows):
    feeder = Feeder(Record(VALUES))
    feeder.give(np.repeat([0, error], [100, 20]), batch=100)
    assert feeder.record.rows_since_change == rows


def refits(feeder: Feeder, errors) -> list[int]:
    """The places of the answers after which the own model should be fitted again."""
    editions = [feeder.record.edition]
    for error in errors:
        feeder.give(np.array([error]))
        editions.append(feeder.record.edition)
    return np.flatnonzero(np.diff(editions)).tolist()


def test_the_own_model_is_due_daily_at_a_change_and_after_each_further_quarter_of_rows():
    assert refits(Feeder(Record(VALUES)), [1.0] * 50) == [0, 24, 48]
    assert refits(Feeder(Record(VALUES), None), [1.0] * 50) == []
    assert refits(grown(None, large=7), [20.0] * 12) == [0, 3, 6, 10]


@pytest.mark.parametrize(("corrected", "since_change"), [(0, 8), (4, 8), (5, 0)])
def test_a_growth_stays_unless_most_of_its_rows_are_corrected(corrected, since_change):
    record = grown(3600).record
    edition = record.edition
    record.forget(record.answers.numbers >= 108 - corrected)
    assert record.rows_since_change == since_change
    assert (record.edition != edition) == bool(corrected)


def test_a_sample_of_answers_is_spread_over_its_rows_and_diverged_ones_are_left_out():
    record = Record(VALUES)
    outputs = np.float32([[0], [np.nan], [0]])
    record.add(START_S + np.arange(3), np.zeros((3, 1), "f4"), outputs, outputs, 30)
    assert (record.answers.numbers.tolist(), record.count) == ([9, 29], 30)


@pytest.mark.parametrize(
    ("rows", "is_newest", "expects"), [(10, True, True), (9, True, False), (10, False, False)]
)
def test_only_ten_of_the_newest_held_out_rows_set_the_usual_error(rows, is_newest, expects):
    feeder = Feeder(Record(VALUES))
    feeder.record.note_held_out(grown(3600).record.answers.take(slice(rows)), is_newest=is_newest)
    feeder.give(np.full(8, 20.0))
    assert feeder.record.rows_since_change == 8 * expects


@pytest.mark.parametrize(
    ("changes", "is_sound"),
    [
        ({}, True),
        ({"changed": 3, "first": 4, "usual": np.nan}, True),
        ({"count": 3}, False),
        ({"count": 2**62}, False),
        ({"changed": 4}, False),
        ({"changed": -(2**62)}, False),
        ({"first": -1}, False),
        ({"usual": -1.0}, False),
        ({"usual": np.inf}, False),
        ({"usual": np.nan, "grown_count": 1}, False),
    ],
)
@pytest.mark.parametrize("scorer", [VALUES, CLASSES])
def test_a_stored_record_that_contradicts_itself_is_dropped(scorer, changes, is_sound):
    feeder = Feeder(Record(scorer))
    feeder.give(np.zeros(4, int))
    table, values = stored(feeder.record)
    counts = {"count": 4, "needed": 30, "first": 0, "changed": -1}
    assert values[:4] == (*counts.values(),)
    state = counts | {"usual": 0.0, "grown_count": 0, "grown_moment": 0.0} | changes
    record = Record(scorer, (table, (*state.values(),)))
    assert len(record.answers) == 4 * is_sound
    assert not record.decides or "changed" in changes


def test_a_stored_record_with_an_unknown_class_is_dropped():
    feeder = Feeder(Record(CLASSES))
    feeder.give(np.zeros(4, int))
    feeder.record.answers.targets[0] = 2
    assert Record(CLASSES, stored(feeder.record)).count == 0


@pytest.mark.parametrize(("needed", "rows"), [(0, 1), (4, 4), (99, 30)])
def test_a_restored_record_decides_from_its_stored_number_of_rows_within_limits(needed, rows):
    table, (count, _, *rest) = stored(Record(VALUES))
    feeder = Feeder(Record(VALUES, (table, (count, needed, *rest))))
    feeder.give(np.ones(rows - 1))
    assert not feeder.record.decides
    feeder.give(np.ones(1))
    assert feeder.record.decides


def test_the_answers_of_less_than_a_day_set_no_usual_error():
    assert grown(60, usual=100, large=100).record.rows_since_change == 0
    assert grown(DAY_S, usual=29).record.rows_since_change == 0
    assert grown(DAY_S, usual=30).record.rows_since_change == 8


def test_a_growth_that_remains_after_a_correction_is_found_again():
    record = grown(3600, large=20).record
    record.forget(np.isin(record.answers.numbers, range(100, 111)))
    assert record.rows_since_change == 9


def test_the_usual_error_follows_a_model_that_improves():
    feeder = Feeder(Record(VALUES))
    feeder.give(np.repeat([5.0, 1.0, 5.0], [30, 300, 10]))
    assert feeder.record.figures().growth.before == pytest.approx(1.1, abs=0.05)


def test_a_growth_from_the_first_new_row_on_makes_the_own_model_due_too():
    feeder = Feeder(Record(VALUES), None)
    feeder.record.note_held_out(grown(3600).record.answers.take(slice(50)), is_newest=True)
    assert refits(feeder, [20.0] * 12) == [7, 10]


def test_answers_and_their_growth_survive_an_added_class():
    feeder = Feeder(Record(CLASSES))
    feeder.give(np.zeros(100, int))
    feeder.give(np.ones(50, int), alone=np.zeros(50, int))
    wider = Scorer(Sequential(Dense(3), shape=(1,), loss="cross-entropy"))
    record = Record(wider, stored(feeder.record), codes=(0, 2))
    before = feeder.record.figures()
    after = record.figures()
    assert record.rows_since_change == record.answers.has_twin.sum() == 50
    assert (after.growth, after.gain) == (before.growth, before.gain)
    assert after.evaluation.hits == ((0, 25), (0, 0), (0, 25))
    assert after.evaluation.loss == pytest.approx(before.evaluation.loss)


def test_a_gain_is_the_clusters_while_most_answers_have_used_the_shared_model():
    feeder = Feeder(Record(VALUES))
    feeder.give(np.ones(96), np.full(96, 2.0))
    feeder.give(np.ones(24), np.full(24, 2.0), is_lone=True)
    gain = feeder.record.figures().gain
    assert (gain.verdict, gain.alone) == ("gain", pytest.approx(2))
    feeder.give(np.ones(24), np.full(24, 2.0), is_lone=True)
    assert Record(VALUES, stored(feeder.record)).figures().gain.verdict == "no gain"


def test_the_recalls_of_the_classes_agree_with_the_accuracy():
    feeder = Feeder(Record(CLASSES))
    feeder.give(np.repeat([1, 0], 100))
    evaluation = feeder.record.figures().evaluation
    assert evaluation.accuracy == pytest.approx(0.75, abs=0.01)
    assert evaluation.hits == ((75, 100), (75, 100))


def test_a_grown_error_follows_the_last_three_days():
    feeder = grown(3600, large=48)
    feeder.give(np.full(72, 4.0))
    assert feeder.record.figures().growth.now == pytest.approx(4)
    feeder.give(np.full(72, 1.6))
    figures = feeder.record.figures()
    assert (figures.growth, figures.evaluation.error) == (None, pytest.approx(1.6, abs=0.05))


def test_a_change_before_the_first_answer_outlasts_a_restart_and_is_no_problem(rng):
    feeder = Feeder(Record(VALUES))
    feeder.record.note_earlier_change(48)
    feeder.give(rng.normal(size=40))
    record = Record(VALUES, stored(feeder.record))
    assert record.change(record.rows_since_change).rows == 88
    assert record.figures().growth is None


@pytest.mark.parametrize("was_known", [True, False])
def test_a_small_class_that_is_lost_is_a_grown_error_until_it_returns(was_known):
    record = Record(CLASSES)

    def has_grown_after(days: int, *, is_right: bool) -> bool:
        for _ in range(days):
            numbers = record.count + np.arange(24)
            classes = (numbers % 12 == 0).astype(int)
            outputs = np.eye(2, dtype=np.float32)[classes * is_right]
            record.add(START_S + 3600 * numbers, np.float32(classes[:, None]), outputs, outputs, 24)
        return record.figures().growth is not None

    assert not has_grown_after(10, is_right=was_known)
    assert has_grown_after(8, is_right=False) == was_known
    assert record.rows_since_change == 8 * 24 * was_known
    assert not has_grown_after(4, is_right=True)
