"""An order that follows the target is no change of the law, but a held target can be one."""

from functools import partial

import numpy as np
import pytest

from gossipfl.learning.quick.effect import find_effect
from gossipfl.learning.quick.layer import QuickLayer
from gossipfl.learning.quick.lessons import Lessons, find_repeated


@pytest.fixture
def rng():
    return np.random.default_rng(0)


class Device:
    """Its model is right, and does not learn."""

    def __init__(self, model, *, has_classes=False):
        self.model = model
        self.layer = QuickLayer(model, has_classes=has_classes)
        self._count = 0

    def teach(self, readings, targets, size=1):
        moments = self._count + np.arange(len(readings), dtype=np.float64)
        self._count += len(readings)
        lessons = Lessons.of(moments, np.float32(readings), targets)
        for first in range(0, len(lessons), size):
            self.layer.learn(lessons.take(slice(first, first + size)))

    @property
    def correction(self):
        return self.layer.outlook and self.layer.outlook.correction(0)

    def answers(self, readings):
        readings = np.float32(readings)
        if self.correction is None:
            return self.model(readings)
        return (self.model(readings) + self.correction.outputs(readings)).clip(
            *self.correction.bounds
        )


def total(readings):
    return readings.sum(1, keepdims=True, dtype=np.float64)


def values(rng, count, noise):
    """Their noise has a heavy tail."""
    readings = rng.normal(size=(count, 3))
    return readings, total(readings) + noise * rng.standard_t(3, (count, 1))


ORDERS = {
    "rising": lambda targets, _: targets,
    "falling": lambda targets, _: -targets,
    "noisy ramp": lambda targets, rng: targets + rng.normal(0, 0.03, len(targets)),
    "up and down": lambda targets, rng: np.where(
        rng.random(len(targets)) < 0.5, targets, 99 - targets
    ),
}


@pytest.mark.parametrize("order", ORDERS)
@pytest.mark.parametrize("noise", [0.2, 1.0])
@pytest.mark.parametrize(("count", "size"), [(100, 1), (600, 20), (5000, 5000)])
def test_sorted_values_change_no_answer(rng, order, noise, count, size):
    readings, targets = values(rng, count, noise)
    places = np.argsort(ORDERS[order](targets[:, 0], rng))
    device = Device(total)
    device.teach(readings[places], targets[places], size)
    assert np.abs(device.answers(readings) - total(readings)).mean() < 0.3 * noise


def schedule(readings):
    is_day = (readings[:, :1] >= 6) & (readings[:, :1] < 22)
    return np.where(is_day, 21 - 0.05 * readings[:, 1:].astype(np.float64), 17.0)


def hours(rng, days):
    return np.c_[np.arange(24 * days) % 24, rng.uniform(-5, 15, 24 * days)]


@pytest.mark.parametrize(("setpoint", "noise"), [(12, 0), (12, 0.1), (17, 0), (26, 0)])
@pytest.mark.parametrize("days", [2, 15])
def test_a_held_setpoint_is_followed_and_never_undercut(rng, setpoint, noise, days):
    device = Device(schedule)
    usual = hours(rng, 30)
    device.teach(usual, schedule(usual) + rng.normal(0, 0.2, (len(usual), 1)), len(usual))
    away = hours(rng, days)
    held = setpoint + rng.normal(0, noise, (len(away), 1))
    device.teach(away[:10], held[:10])
    assert device.answers(usual).min() > min(setpoint, 16.3) - 0.3
    device.teach(away[10:], held[10:], 4)
    assert np.abs(device.answers(usual) - setpoint).mean() < 0.5
    effect = find_effect(device.layer.outlook, device.correction)
    assert effect.share > 0.6
    assert effect.size > 0.7 * np.abs(schedule(usual) - setpoint).mean()


def rippled(readings, share=0.0, setpoint=0.0):
    """A schedule as a network learns it, with this share of a held setpoint."""
    ripples = 0.25 * np.sin(2.5 * readings[:, :1]) * (np.abs(readings[:, :1] - 14) > 5)
    return (1 - share) * (schedule(readings) + ripples) + share * setpoint


@pytest.mark.parametrize("setpoint", [12.0, 18.0, 19.0])
@pytest.mark.parametrize("step", [1, 5])
@pytest.mark.parametrize("share", [0, 0.4])
def test_a_held_setpoint_is_followed_after_exact_ones(setpoint, step, share):
    rows = np.c_[np.arange(0, 240 * step, step) % 24, np.zeros(240)]
    device = Device(partial(rippled, share=share, setpoint=setpoint))
    device.teach(rows[:168], schedule(rows[:168]), 168)
    device.teach(rows[168:], np.full((72, 1), setpoint), 2)
    assert np.abs(device.answers(rows) - setpoint).mean() < 0.4


def test_an_evening_of_exact_hourly_setpoints_is_followed():
    rows = np.c_[np.arange(240) % 24, np.zeros(240)]
    warmer = 2.0 * np.isin(rows[:, :1], (18, 19, 20))
    device = Device(rippled)
    device.teach(rows[:168], schedule(rows[:168]), 168)
    device.teach(rows[168:], (schedule(rows) + warmer)[168:])
    np.testing.assert_allclose(device.answers(rows) - rippled(rows), warmer, atol=0.5)


def test_a_held_value_is_followed_after_a_sorted_history(rng):
    readings, targets = values(rng, 330, 0.3)
    places = np.argsort(targets[:300, 0])
    device = Device(total)
    device.teach(readings[places], targets[places], 300)
    device.teach(readings[300:], np.full((30, 1), -6.0))
    assert np.abs(device.answers(readings) + 6).mean() < 1


@pytest.mark.parametrize("noise", [0.15, 0.3, 0.6])
@pytest.mark.parametrize("run", [10, 100])
def test_few_levels_in_runs_change_no_answer(rng, noise, run):
    levels = np.arange(300.0)[:, None] // run % 3
    readings = (levels + rng.normal(0, noise, (300, 2))) / 2
    explained = levels.var() / (levels.var() + noise**2 / 2)
    device = Device(lambda x: 1 + explained * (total(x) - 1))
    device.teach(readings, levels, 5)
    usual = np.abs(device.model(readings) - levels).mean()
    assert np.abs(device.answers(readings) - levels).mean() < 1.2 * usual


@pytest.mark.parametrize("direction", [1, -1])
def test_sorted_values_that_end_at_a_limit_change_no_answer(rng, direction):
    readings, targets = values(rng, 600, 1.0)
    targets = targets.clip(-0.5, 4)
    places = np.argsort(direction * targets[:, 0], kind="stable")
    device = Device(lambda x: 0.1 + (0.8 * total(x)).clip(-0.5, 3))
    device.teach(readings[places], targets[places], 10)
    assert np.abs(device.answers(readings) - device.model(readings)).mean() < 0.2


@pytest.mark.parametrize("size", [1, 312])
def test_a_tie_near_the_end_of_sorted_values_changes_no_answer(rng, size):
    readings, targets = values(rng, 300, 0.3)
    places = np.argsort(targets[:, 0])
    extremes = targets.max() + np.array([1, 2, 2, 2, *range(3, 11)])[:, None] / 4
    device = Device(total)
    device.teach(
        np.r_[readings[places], readings[places[-1:]].repeat(12, 0)],
        np.r_[targets[places], extremes],
        size,
    )
    assert np.abs(device.answers(readings) - total(readings)).mean() < 0.05


@pytest.mark.parametrize("value", [-4.0, 8.0])
def test_insisting_works_after_a_sorted_history(rng, value):
    readings, targets = values(rng, 300, 0.3)
    places = np.argsort(targets[:, 0])
    device = Device(total)
    device.teach(readings[places], targets[places], 300)
    device.teach(np.zeros((4, 3)), np.full((4, 1), value))
    assert device.answers(np.zeros((1, 3))).item() == pytest.approx(value, abs=0.5)


@pytest.mark.parametrize("size", [-12, -9, -6, -4, -2, 1, 3, 5, 7, 11])
def test_one_slip_moves_little_and_a_second_makes_a_habit(rng, size):
    device = Device(schedule)
    usual = hours(rng, 10)[:-5]
    device.teach(usual, schedule(usual) + rng.normal(0, 0.2, (len(usual), 1)), len(usual))
    evening = np.array([[19.0, 4]])
    device.teach(evening, schedule(evening) + size)
    assert np.abs(device.answers(usual) - schedule(usual)).max() < 0.5
    assert not device.correction or find_effect(device.layer.outlook, device.correction) is None
    device.teach(evening, schedule(evening) + size)
    assert (device.answers(evening) - schedule(evening)).item() / size > 0.7


@pytest.mark.parametrize("size", [-9, -4, 2.5, 5])
def test_the_second_lesson_can_come_a_day_later(rng, size):
    device = Device(schedule)
    usual = np.c_[np.resize([23, 3, 7, 12, 19], 160), rng.uniform(-5, 15, 160)]
    targets = schedule(usual) + rng.normal(0, 0.2, (160, 1))
    targets[[-6, -1]] += size
    device.teach(usual[:150], targets[:150], 150)
    device.teach(usual[150:], targets[150:])
    followed = (device.answers(usual[-5:]) - schedule(usual[-5:]))[:, 0] / size
    np.testing.assert_allclose(followed, [0, 0, 0, 0, 1], atol=0.35)


@pytest.mark.parametrize("size", [3, 10, 1e4])
def test_one_slip_moves_little_while_a_drift_is_followed(rng, size):
    readings = rng.normal(size=(301, 3))
    drift = np.sin(np.arange(301) / 15)[:, None]
    targets = total(readings) + drift + rng.normal(0, 0.1, (301, 1))
    device = Device(total)
    device.teach(readings[:300], targets[:300], 10)
    before = device.answers(readings)
    assert np.abs(before - total(readings) - drift[-1]).mean() < 0.3
    device.teach(readings[300:], targets[300:] + size)
    assert np.abs(device.answers(readings) - before).mean() < 0.3


def states(rng, classes, distance):
    """Returns the readings, and the exact logits of equally common classes."""
    centres = distance * np.eye(3)
    return centres[classes] + rng.normal(size=(len(classes), 3)), lambda x: x @ centres


@pytest.mark.parametrize("distance", [1.0, 2.0, 3.0])
@pytest.mark.parametrize("run", [3, 10, 30, 200])
def test_classes_in_runs_change_few_answers(rng, distance, run):
    classes = np.arange(600) // run % 3
    readings, model = states(rng, classes, distance)
    device = Device(model, has_classes=True)
    device.teach(readings[:450], np.eye(3)[classes[:450]], 450)
    usual = np.mean(model(readings).argmax(1) == classes)
    for first in range(450, 600, 10):
        part = slice(first, first + 10)
        device.teach(readings[part], np.eye(3)[classes[part]], 5)
        assert np.mean(device.answers(readings).argmax(1) == classes) > usual - 0.05


def test_one_class_for_all_readings_is_a_change(rng):
    classes = rng.integers(0, 3, 330)
    readings, model = states(rng, classes, 3.0)
    classes[300:] = 0
    device = Device(model, has_classes=True)
    device.teach(readings, np.eye(3)[classes], 10)
    assert np.mean(device.answers(readings).argmax(1) == 0) > 0.95
    effect = find_effect(device.layer.outlook, device.correction)
    assert (effect.share, effect.size) == (pytest.approx(0.6, abs=0.1), None)


def test_insisting_on_a_class_changes_it_only_nearby(rng):
    classes = rng.integers(0, 3, 300)
    readings, model = states(rng, classes, 3.0)
    device = Device(model, has_classes=True)
    device.teach(readings, np.eye(3)[classes], 300)
    meant = np.array([[0, 3.0, 0]])
    for count in range(1, 11):
        device.teach(meant, np.eye(3)[[0]])
        assert count < 4 or device.answers(meant).argmax() == 0
    assert np.mean(device.answers(readings).argmax(1) == classes) > 0.75


@pytest.mark.parametrize("period", [1, 2, 5])
def test_a_loop_that_insists_is_no_repeated_history(period):
    log = np.arange(100, dtype=np.uint64)
    loop = np.tile(log[:period] + np.uint64(500), 30)
    keys = np.concatenate([log, loop, log[:40], loop])
    is_repeated = find_repeated(keys, np.zeros(len(keys)))
    assert np.flatnonzero(is_repeated).tolist() == [*range(100 + len(loop), 140 + len(loop))]
