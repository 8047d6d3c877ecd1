"""A correction claims no more than its lessons show."""

import numpy as np
import pytest

from gossipfl.kernels.reference.quick import softmax
from tests.learning.quick.test_order import Device, hours, schedule

DAY = np.c_[np.arange(24), np.full(24, 4.0)]


@pytest.fixture
def thermostat():
    rng = np.random.default_rng(0)
    device = Device(schedule)
    usual = hours(rng, 10)
    device.teach(usual, schedule(usual) + rng.normal(0, 0.2, (len(usual), 1)), len(usual))
    return device


def find_moved(device, size):
    followed = (device.answers(DAY) - schedule(DAY))[:, 0] / size
    assert ((np.abs(followed) < 0.1) | (np.abs(followed - 1) < 0.2)).all()
    return np.flatnonzero(followed > 0.5).tolist()


@pytest.mark.parametrize("size", [-9, 4])
@pytest.mark.parametrize("count", [2, 10, 40])
@pytest.mark.parametrize("spread", [0, 8])
def test_lessons_at_one_hour_move_no_other(thermostat, size, count, spread):
    rows = np.c_[np.full(count, 19), 4 + spread * np.cos(2 * np.arange(count))]
    thermostat.teach(rows, schedule(rows) + size)
    assert find_moved(thermostat, size) == [19]


def test_a_change_spreads_to_each_lesson_that_agrees(thermostat):
    rows = np.c_[[19, 19, 15, 9], [4, 9, -2, 13]]
    thermostat.teach(rows[:3], schedule(rows[:3]) + 4)
    assert find_moved(thermostat, 4) == [*range(15, 20)]
    thermostat.teach(rows[3:], schedule(rows[3:]) + 4)
    assert find_moved(thermostat, 4) == [*range(9, 20)]


@pytest.mark.parametrize("vibration", [2.6, 3.5])
@pytest.mark.parametrize("count", [20, 40])
def test_a_class_is_only_as_sure_as_its_number_of_lessons(vibration, count):
    def model(readings):
        return (readings[:, :1].astype(np.float64) - 2.5) * [-2, 2]

    rng = np.random.default_rng(0)
    classes = rng.integers(0, 2, 600)
    device = Device(model, has_classes=True)
    device.teach(rng.normal(size=(600, 2)) / 2 + np.c_[2 + classes], np.eye(2)[classes], 600)
    rows = rng.normal((vibration, 2.5), (0.05, 0.5), (count, 2))
    device.teach(rows, np.eye(2)[[0] * count])
    assert 0.7 < softmax(device.answers(rows))[:, 0].mean() < (count + 1) / (count + 2) + 0.01
    far = np.array([[1.5, 2.5]])
    np.testing.assert_allclose(softmax(device.answers(far)), softmax(model(far)), atol=0.001)
