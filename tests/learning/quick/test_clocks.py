"""A habit at some hours, for a model that has the time of day as sine and cosine."""

import numpy as np

from gossipfl.learning.quick.clocks import PHASES, as_bumps
from gossipfl.learning.quick.layer import QuickLayer
from gossipfl.learning.quick.lessons import Lessons


def clock(hours: np.ndarray) -> np.ndarray:
    return np.c_[np.sin(hours * np.pi / 12), np.cos(hours * np.pi / 12)].astype(np.float32)


def test_an_evening_is_a_range_of_a_clock() -> None:
    rng = np.random.default_rng(0)
    hours = np.arange(12 * 24.0)
    warmer = 2.0 * np.isin(hours % 24, (18, 19, 20, 21)) * (hours >= 10 * 24)
    targets = (warmer + rng.normal(0, 0.2, len(hours)))[:, None]
    layer = QuickLayer(lambda x: np.zeros((len(x), 1)), has_classes=False, clocks=(1,))
    readings = np.c_[rng.normal(size=len(hours)), clock(hours)].astype(np.float32)
    layer.learn(Lessons.of(hours, readings, targets))
    shifts = layer.outlook.correction(1).outputs(readings[-24:])
    np.testing.assert_allclose(shifts[:, 0], warmer[-24:], atol=0.35)


def test_bumps_make_a_curve_that_is_straight_between_the_hours() -> None:
    heights = np.random.default_rng(0).normal(size=(PHASES, 1))
    weights, biases, heads = as_bumps(heights)
    hours = np.linspace(0, 24, 500)
    curve = np.maximum(clock(hours) @ weights.T + biases, 0) @ heads
    wanted = np.interp(hours, np.arange(PHASES), heights[:, 0], period=PHASES)
    np.testing.assert_allclose(curve[:, 0], wanted, atol=0.02)
