"""The quick layer on a thermostat with five lessons a day, whose model knows the old habit."""

import numpy as np
import pytest

from gossipfl.learning.quick.candidates import CHANGES
from gossipfl.learning.quick.correction import Correction
from gossipfl.learning.quick.layer import WINDOW, QuickLayer
from gossipfl.learning.quick.lessons import Lessons, find_repeated
from gossipfl.learning.quick.outlook import LASTING, stage_of

HOURS = np.array([3, 7, 12, 19, 23])
MORNING, EVENING = 1, 3
WARMER = np.array([0, 0, 0, 2.5, 0])


def old_habit(readings: np.ndarray) -> np.ndarray:
    is_night = np.isin(readings[:, 1], (3, 23))
    return np.where(is_night, 17.0, 21 - 0.05 * readings[:, 0].astype(np.float64))[:, None]


def new_habit(readings: np.ndarray) -> np.ndarray:
    return old_habit(readings) + 2.5 * (readings[:, 1:2] == 19)


def added(layer: QuickLayer, readings: np.ndarray, stage: int = 0) -> np.ndarray:
    correction = layer.outlook.correction(stage)
    return np.zeros((len(readings), 1)) if correction is None else correction.outputs(readings)


class Thermostat:
    """others: the number of further columns, which follow the outdoor temperature."""

    def __init__(self, others: int = 0, model=old_habit) -> None:
        self.rng = np.random.default_rng(0)
        self.others = others
        self.count = 0
        self.model = model
        self.layer = QuickLayer(model, has_classes=False)
        self.layer.learn(self.days(60))

    def readings(self, outdoor: np.ndarray) -> np.ndarray:
        further = outdoor[:, None] + self.rng.normal(0, 0.1, (len(outdoor), self.others))
        return np.c_[outdoor, np.resize(HOURS, len(outdoor)), further].astype(np.float32)

    def days(self, days: int, changes: np.ndarray | float = 0.0) -> Lessons:
        rows = 5 * days
        readings = self.readings(self.rng.uniform(-5, 15, rows))
        departures = np.resize(changes, rows) + self.rng.normal(0, 0.2, rows)
        moments = np.arange(self.count, self.count + rows, dtype=np.float64)
        self.count += rows
        return Lessons.of(moments, readings, old_habit(readings) + departures[:, None])

    def live(self, days: int, changes: np.ndarray | float = 0.0) -> np.ndarray:
        for _ in range(days):
            self.layer.learn(self.days(1, changes))
        return self.shifts()

    def shifts(self, stage: int = 0) -> np.ndarray:
        """What the layer adds at each hour."""
        return added(self.layer, self.readings(np.full(5, 4.0)), stage)[:, 0]


def test_a_new_habit_shows_on_the_third_evening_and_at_no_other_hour() -> None:
    np.testing.assert_allclose(Thermostat().live(3, WARMER), WARMER, atol=0.25)


@pytest.mark.parametrize("size", [1, 76, 1e20])
def test_one_slip_or_typo_moves_little(size: float) -> None:
    thermostat = Thermostat()
    assert np.abs(thermostat.live(1, size * WARMER)).max() < 0.25
    assert np.abs(thermostat.live(1)).max() < 0.1
    np.testing.assert_allclose(thermostat.live(15, WARMER), WARMER, atol=0.25)


def test_a_typo_in_a_reading_hides_no_habit() -> None:
    thermostat = Thermostat()
    day = thermostat.days(1)
    day.readings[2] = 3e9
    thermostat.layer.learn(day)
    np.testing.assert_allclose(thermostat.live(4, WARMER), WARMER, atol=0.25)


@pytest.mark.parametrize("evenings", [3, 20])
def test_a_passing_change_is_undone_as_quickly_as_it_came(evenings: int) -> None:
    thermostat = Thermostat()
    assert thermostat.live(evenings, WARMER)[EVENING] > 2.2
    assert np.abs(thermostat.live(3)).max() < 0.4


def test_two_habits_at_once_both_stay() -> None:
    both = np.array([0, -2, 0, 2.5, 0])
    thermostat = Thermostat()
    np.testing.assert_allclose(thermostat.live(5, both), both, atol=0.4)
    np.testing.assert_allclose(thermostat.live(60, both), both, atol=0.4)


def test_a_refit_counts_nothing_twice() -> None:
    thermostat = Thermostat()
    thermostat.live(7, WARMER)
    thermostat.layer.follow(lambda x: 0.6 * old_habit(x) + 0.4 * new_habit(x))
    np.testing.assert_allclose(thermostat.shifts(), 0.6 * WARMER, atol=0.25)
    thermostat.layer.follow(new_habit)
    assert np.abs(thermostat.shifts()).max() < 0.25


def test_older_rows_undo_no_habit() -> None:
    thermostat = Thermostat()
    delayed = thermostat.days(5)
    thermostat.live(4, WARMER)
    thermostat.layer.learn(delayed)
    np.testing.assert_allclose(thermostat.shifts(), WARMER, atol=0.25)


def test_a_restart_gives_the_same_correction() -> None:
    thermostat = Thermostat()
    before = thermostat.live(7, WARMER)
    former = thermostat.layer
    thermostat.layer = QuickLayer(old_habit, has_classes=False)
    thermostat.layer.restart(former.outlook.lessons, former.outlook.first_answers())
    np.testing.assert_allclose(thermostat.shifts(), before, atol=0.15)


def test_a_wide_table_gets_the_column_of_a_habit() -> None:
    def model(readings: np.ndarray) -> np.ndarray:
        return readings[:, :1].astype(np.float64)

    thermostat = Thermostat(others=40)
    layer = thermostat.layer = QuickLayer(model, has_classes=False)
    for days, changes in [(60, 0 * WARMER), *[(1, WARMER)] * 7]:
        rows = thermostat.days(days, changes)
        rows.targets[:] += model(rows.readings) - old_habit(rows.readings)
        layer.learn(rows)
    np.testing.assert_allclose(thermostat.shifts(), WARMER, atol=0.4)
    assert len(layer.outlook.lessons) == WINDOW


def test_without_labels_a_drift_fades_and_a_habit_stays() -> None:
    drifting = Thermostat()
    for day in range(50):
        drifting.live(1, np.sin(day / 2.05))
    sizes = [drifting.shifts(stage).mean() for stage in range(LASTING + 1)]
    assert sizes[0] < -0.7
    assert abs(sizes[LASTING]) < 0.05

    steady = Thermostat()
    steady.live(7, WARMER)
    assert all(steady.shifts(stage)[EVENING] > 2.2 for stage in range(LASTING + 1))
    assert [*map(stage_of, (1, 12, 48, 1000))] == [0, 1, 2, LASTING]


def test_a_slow_drift_is_followed_and_its_errors_are_known() -> None:
    thermostat = Thermostat()
    for day in range(50):
        thermostat.live(1, day / 10)
    targets, first, corrected = thermostat.layer.outlook.answers(0)
    assert np.abs(corrected - targets).mean() < 0.25 < 2 < np.abs(first - targets).mean()


def test_each_value_has_its_own_changes() -> None:
    thermostat = Thermostat()
    layer = QuickLayer(lambda x: old_habit(x) * [1, 1000], has_classes=False)
    for days, changes in (60, 0.0), (5, WARMER):
        rows = thermostat.days(days, changes)
        second = 1000 * (old_habit(rows.readings) + thermostat.rng.normal(0, 0.2, (len(rows), 1)))
        layer.learn(Lessons.of(rows.moments, rows.readings, np.c_[rows.targets, second]))
    shifts = layer.outlook.correction(0).outputs(thermostat.readings(np.full(5, 4.0)))
    np.testing.assert_allclose(shifts / [1, 1000], np.c_[WARMER, np.zeros(5)], atol=0.25)


def test_a_class_follows_a_habit_but_no_slip() -> None:
    def model(readings: np.ndarray) -> np.ndarray:
        return 9.0 * np.eye(3)[1 - np.isin(readings[:, 1], (3, 23))]

    thermostat = Thermostat()
    layer = QuickLayer(model, has_classes=True)
    asked = thermostat.readings(np.full(5, 4.0))

    def teach(days: int, evening: int) -> list[int]:
        rows = thermostat.days(days)
        classes = np.resize([0, 1, 1, evening, 0], len(rows))
        layer.learn(Lessons.of(rows.moments, rows.readings, np.eye(3)[classes]))
        return (model(asked) + added(layer, asked)).argmax(1).tolist()

    assert teach(60, 1) == teach(1, 2) == [0, 1, 1, 1, 0]
    assert teach(3, 2) == [0, 1, 1, 2, 0]
    assert teach(3, 1) == [0, 1, 1, 1, 0]


def test_a_diverged_model_has_no_correction() -> None:
    thermostat = Thermostat()
    thermostat.layer.follow(lambda x: old_habit(x) * np.nan)
    thermostat.layer.learn(thermostat.days(1))
    assert thermostat.layer.outlook is None


def test_a_correction_is_stored_whole_and_checked() -> None:
    thermostat = Thermostat()
    thermostat.live(5, WARMER)
    correction = thermostat.layer.outlook.correction(0)
    asked = thermostat.readings(np.arange(5.0))
    again = Correction.decode(correction.encode(), 2, 1)
    assert (again.outputs(asked) == correction.outputs(asked)).all()
    for width, outputs in (1, 1), (2, 2):
        with pytest.raises(ValueError, match=r"range|reshape"):
            Correction.decode(correction.encode(), width, outputs)


def test_only_a_log_that_is_taught_again_is_a_repetition() -> None:
    log = np.arange(100, dtype=np.uint64)
    again = np.concatenate([log, log[10:60], [np.uint64(1000)]])
    at_once = np.zeros(len(again))
    assert np.flatnonzero(find_repeated(again, at_once)).tolist() == [*range(100, 150)]
    assert not find_repeated(again, 60.0 * np.arange(len(again))).any()
    schedule = np.tile(log[:24], 30)
    assert not find_repeated(schedule, np.zeros(len(schedule)))[-500:].any()
    assert not find_repeated(log[:3], np.zeros(3)).any()


def test_two_habits_show_also_if_all_setpoints_are_exact() -> None:
    readings = HOURS[:, None].astype(np.float32)
    usual = np.array([17, 21, 21, 20.8, 17])
    changes = np.array([0, -2, 0, 2.2, 0])
    layer = QuickLayer(lambda x: np.interp(x, HOURS, usual + 0.002), has_classes=False)
    for day in range(19):
        targets = usual + changes * (day >= 14)
        layer.learn(Lessons.of(5.0 * day + np.arange(5), readings, targets[:, None]))
    np.testing.assert_allclose(added(layer, readings)[:, 0], changes, rtol=0.25, atol=0.1)


def test_a_change_and_a_filter_do_not_both_follow_an_override() -> None:
    """Each setpoint stays for ten rows, so the quickest filter leads."""
    rng = np.random.default_rng(1)
    targets = np.repeat([*rng.normal(0, 0.7, 29), 0], 10)[:, None]
    readings = np.c_[np.arange(300) % 24, rng.normal(size=300)].astype(np.float32)
    layer = QuickLayer(lambda x: np.zeros((len(x), 1)), has_classes=False)
    layer.learn(Lessons.of(np.arange(300.0), readings, targets))
    noon = np.array([[12, 0]], np.float32)
    for moment in range(300, 304):
        layer.learn(Lessons.of(np.array([moment], np.float64), noon, np.array([[3.0]])))
        assert 0 < added(layer, noon).item() < 3.2


@pytest.mark.parametrize("size", [15, 17, 19, 21, 23])
def test_a_change_has_its_size_without_any_filter(size: float) -> None:
    rng = np.random.default_rng(0)
    readings = rng.uniform(0, 80, (300, 1)).astype(np.float32)
    targets = readings + rng.normal(size=(300, 1))
    targets[250:] += size
    lessons = Lessons.of(np.arange(300.0), readings, targets)
    layer = QuickLayer(lambda x: x.astype(np.float64), has_classes=False)
    layer.learn(lessons.take(slice(250)))
    layer.learn(lessons.take(slice(250, None)))
    followed = layer.outlook.said[-10:, 0, CHANGES] - readings[-10:]
    assert followed.mean() == pytest.approx(size, abs=0.5)


@pytest.mark.parametrize("count", range(100, 108))
def test_one_slip_flips_no_class_of_a_model_that_is_right_but_unsure(count: int) -> None:
    def model(readings: np.ndarray) -> np.ndarray:
        return 2.5 * np.eye(4)[readings[:, 0].astype(int) // 2]

    rng = np.random.default_rng(count)
    readings = np.c_[np.arange(count) % 8, rng.normal(size=count)].astype(np.float32)
    classes = model(readings).argmax(1)
    targets = np.eye(4)[classes]
    targets[-1] = np.roll(targets[-1], 1)
    lessons = Lessons.of(np.arange(float(count)), readings, targets)
    layer = QuickLayer(model, has_classes=True)
    layer.learn(lessons.take(slice(-1)))
    layer.learn(lessons.take(slice(-1, None)))
    assert ((model(readings) + added(layer, readings)).argmax(1) == classes).all()


@pytest.mark.parametrize("reading", [-0.4, -1.0])
def test_a_long_run_of_one_class_displaces_no_other(reading: float) -> None:
    def model(readings: np.ndarray) -> np.ndarray:
        return readings[:, :1].astype(np.float64) * [-1.5, 1.5]

    rng = np.random.default_rng(0)
    mixed = rng.normal(size=(50, 2))
    readings = np.r_[mixed, rng.normal((reading, 0), 0.01, (200, 2))].astype(np.float32)
    lessons = Lessons.of(np.arange(250.0), readings, np.eye(2)[model(readings).argmax(1)])
    layer = QuickLayer(model, has_classes=True)
    for first in range(0, 250, 10):
        layer.learn(lessons.take(slice(first, first + 10)))
    others = np.float32([[1, 0], [1, -1], [1, 1], [2, 0]])
    assert (model(others) + added(layer, others)).argmax(1).all()


def test_an_exact_schedule_is_taught_again_only_if_all_its_days_come_at_once() -> None:
    def count_repeated(days: int, pause_s: float, between_days_s: float = 0.01) -> int:
        usual = np.tile(np.arange(5, dtype=np.uint64), 14)
        warm = np.tile(np.array([0, 1, 2, 9, 4], np.uint64), 3)
        keys = np.concatenate([usual, warm, usual[: 5 * days]])
        pauses = np.full(len(keys), 0.01)
        pauses[85::5] = between_days_s
        pauses[85] = pause_s
        is_repeated = find_repeated(keys, pauses.cumsum())
        assert not is_repeated[:85].any()
        return int(is_repeated.sum())

    assert count_repeated(14, 0.5) == count_repeated(14, 3600) == 70
    assert count_repeated(5, 3600) == 0
    assert count_repeated(14, 0.01) == count_repeated(14, 0.5, 0.5) == 0


ORDERS = {
    "by day": lambda keys: keys,
    "by hour": np.sort,
    "reversed": np.flip,
    "shuffled": lambda keys: np.random.default_rng(0).permutation(keys),
}


@pytest.mark.parametrize("first", ORDERS)
@pytest.mark.parametrize("again", ORDERS)
@pytest.mark.parametrize(("days", "is_replay"), [(12, True), (5, False)])
def test_an_exact_schedule_is_taught_again_in_any_order(first, again, days, is_replay) -> None:
    day = np.arange(5, dtype=np.uint64)
    warm = np.tile(np.array([0, 1, 9, 3, 4], np.uint64), 4)
    keys = np.concatenate(
        [ORDERS[first](np.tile(day, 12)), warm, ORDERS[again](np.tile(day, days))]
    )
    pauses = np.full(len(keys), 0.01)
    pauses[[60, 70, 80]] = 2
    is_repeated = find_repeated(keys, pauses.cumsum())
    assert not is_repeated[:80].any()
    assert (is_repeated[80:] == is_replay).all()
