"""A past stretch with another law is left out if it harms the answers to later rows."""

import numpy as np
import pytest

from gossipfl.data.dataset import Dataset
from gossipfl.data.quality.finding import Cause, Reference
from gossipfl.data.quality.screen import screen
from gossipfl.data.schema import Schema
from tests.data.quality.test_nonsense import BROKEN, HEAT, changed, heat

HALL = Schema(columns=("outdoor", "hour"), target="setpoint")


def reverse(values, *_):
    return -values


def screened(change, stretch: slice):
    log = changed(heat(np.random.default_rng(0), 2000), change, stretch)
    return screen(log, HEAT, Reference())


@pytest.mark.parametrize(("start", "stop"), [(1180, 1520), (400, 1500), (900, 1000)])
def test_a_reversed_clamp_is_left_out_and_named_with_its_place(start, stop):
    result = screened(reverse, slice(start, stop))
    (finding,) = result.findings
    assert np.flatnonzero(finding.rows).tolist() == [*range(start, stop)]
    assert f"from about {start / 2000:.0%} to {stop / 2000:.0%} of the log" in finding.text
    assert np.flatnonzero(result.skipped).tolist() == [*range(start, stop)]


@pytest.mark.parametrize(
    ("change", "stretch"),
    [
        pytest.param(reverse, slice(1200, None), id="it lasts"),
        pytest.param(reverse, slice(0, 700), id="it was there from the start"),
        pytest.param(lambda values, *_: values + 30, slice(900, 950), id="it hardly harms"),
        pytest.param(BROKEN["wild"], slice(900, 1300), id="it is left out as nonsense"),
    ],
)
def test_other_changes_are_no_interlude(change, stretch):
    causes = [finding.cause for finding in screened(change, stretch).findings]
    assert Cause.INTERLUDE not in causes


def thermostat(days: int, holidays) -> tuple[Dataset, np.ndarray]:
    """Its rows, and those of the holidays."""
    rng = np.random.default_rng(0)
    hours = np.tile([3, 7, 12, 19, 23], days)
    is_away = np.isin(np.arange(len(hours)) // 5, np.r_[*holidays])
    usual = rng.normal(np.where(np.isin(hours, (3, 23)), 17, 21), 0.2)
    features = np.c_[rng.uniform(-5, 15, len(hours)), hours].astype("f4")
    targets = np.where(is_away, 12, usual)[:, None].astype("f4")
    return Dataset(features=features, targets=targets, columns=HALL.names, source=""), is_away


@pytest.mark.parametrize(
    ("days", "holidays"),
    [(28, [slice(14, 21)]), (60, [slice(8, 15)]), (60, [slice(12, 19), slice(33, 40)])],
)
def test_holidays_are_left_out_and_no_day_between_them(days, holidays):
    rows, is_away = thermostat(days, holidays)
    np.testing.assert_array_equal(screen(rows, HALL, Reference()).skipped, is_away)


def test_a_state_that_returns_each_month_stays():
    rows, _ = thermostat(130, [slice(day, day + 7) for day in (10, 40, 70, 100)])
    assert not screen(rows, HALL, Reference()).skipped.any()


def test_a_state_that_only_the_middle_of_a_log_has_is_no_interlude():
    """A runner rests, runs and rests again, and one law explains all of it."""
    rng = np.random.default_rng(0)
    speed = rng.uniform(0, 1, 600)
    speed[200:400] = rng.uniform(1, 3, 200)
    pulse = 70 + 60 * np.maximum(speed - 1, 0) + rng.normal(0, 3, 600)
    schema = Schema(columns=("speed",), target="pulse")
    features, targets = (each[:, None].astype("f4") for each in (speed, pulse))
    rows = Dataset(features=features, targets=targets, columns=schema.names, source="")
    assert not screen(rows, schema, Reference()).findings
