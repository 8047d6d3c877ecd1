"""The baseline of forecasts: what it makes of homes, roofs and the weather without a model."""

import math

import numpy as np
import pytest

from gossipfl.tasks.forecasting.baseline import find_parts, history_days
from gossipfl.tasks.forecasting.limits import possible_values
from gossipfl.tasks.forecasting.outlook import Outlook, look_ahead, usable_origins
from gossipfl.tasks.forecasting.series import Series

MONDAY = 490_992  # hours from 1970 to 5 January 2026
HOURS = np.arange(24)
EVENING = 0.5 + np.exp(-0.5 * np.square((HOURS - 19) / 3))
SUN = np.maximum(0, np.sin((HOURS - 6) / 12 * np.pi)).round(6)


def series(days: np.ndarray, known: np.ndarray | None = None, first: int = MONDAY) -> Series:
    """days: [days, 24].  known: one value a day, also for the day after them."""
    values, beside = days.ravel(), np.zeros((days.size, 0))
    if known is not None:
        beside = np.repeat(known, 24)[:, None]
        values = np.append(values, np.full(len(beside) - len(values), np.nan))
    return Series(first, 3600.0, values, beside, np.arange(len(values)))


def tomorrow(history: Series) -> Outlook:
    return look_ahead(history, np.full(24, history.newest), HOURS, blended=True)


def home(days: int, seed: int = 0) -> np.ndarray:
    return EVENING * np.random.default_rng(seed).gamma(4, 0.25, (days, 24))


def beside_usual(days: np.ndarray, first_day: int) -> float:
    """The error of the baseline, relative to that of the usual day."""
    origins = np.repeat(np.arange(first_day * 24 - 1, days.size - 24, 13), 24)
    leads = np.resize(HOURS, len(origins))
    found = look_ahead(series(days), origins, leads, blended=True)
    truth = days.ravel()[origins + 1 + leads]
    return float(np.linalg.norm(truth - found.base) / np.linalg.norm(truth - found.seasonal))


@pytest.mark.parametrize(("days", "first_day", "most"), [(14, 7, 0.99), (56, 28, 0.96)])
def test_a_home_is_forecast_better_than_by_its_usual_day(
    days: int, first_day: int, most: float
) -> None:
    assert beside_usual(home(days), first_day) < most


def test_a_roof_in_spring_is_forecast_better_than_by_its_usual_day() -> None:
    clouds = np.random.default_rng(0).uniform(0.1, 1.3, (90, 1)).clip(max=1)
    assert beside_usual(SUN * clouds * np.linspace(1, 3, 90)[:, None], 28) < 0.98


@pytest.mark.parametrize("days", [7, 21])
def test_a_sharp_and_regular_peak_is_not_smoothed(days: int) -> None:
    day = np.where((HOURS == 18) | (HOURS == 19), 4.2, 0.6)
    readings = day * np.random.default_rng(0).uniform(0.97, 1.03, (days, 24))
    np.testing.assert_allclose(tomorrow(series(readings)).base, day, rtol=0.06)


def test_an_office_is_closed_on_saturday_and_open_on_monday() -> None:
    is_open = (np.arange(35) % 7 < 5)[:, None] & (HOURS >= 8) & (HOURS < 17)
    days = np.where(is_open, 5.0, 1.0) + np.random.default_rng(0).normal(0, 0.1, (35, 24))
    assert tomorrow(series(days[:33])).base[12] == pytest.approx(1, abs=0.4)
    assert tomorrow(series(days)).base[12] == pytest.approx(5, abs=0.4)


@pytest.mark.parametrize(("warm", "next_day"), [(12, -5), (12, -15), (-3, 14)])
def test_the_first_day_of_other_weather_moves_forecast_and_range(
    warm: float, next_day: float
) -> None:
    rng = np.random.default_rng(0)
    outdoor = np.concatenate([rng.uniform(-6, 15, 30), rng.uniform(warm - 2, warm + 2, 14)])
    days = (20 - outdoor[:, None]) / 10 + rng.normal(0, 0.05, (44, 24))
    same, other = (tomorrow(series(days, np.append(outdoor, each))) for each in (warm, next_day))
    np.testing.assert_allclose(other.base, (20 - next_day) / 10, atol=0.15)
    assert (other.spread > 2 * same.spread).all()


def test_heating_that_begins_below_a_limit_is_forecast_on_both_sides_of_it() -> None:
    rng = np.random.default_rng(0)
    outdoor = rng.uniform(5, 25, 56)
    days = 0.3 + 0.1 * np.maximum(15 - outdoor[:, None], 0) + rng.normal(0, 0.05, (56, 24))
    cold, hot = (tomorrow(series(days, np.append(outdoor, each))).base.mean() for each in (0, 27))
    assert cold == pytest.approx(1.8, abs=0.25)
    assert hot == pytest.approx(0.3, abs=0.25)


@pytest.mark.parametrize("warm_days", [35, 140])
def test_the_first_frost_after_a_summer_is_forecast_from_last_winter(warm_days: int) -> None:
    rng = np.random.default_rng(0)
    outdoor = np.concatenate([rng.uniform(-6, 17, 100), rng.uniform(16, 25, warm_days)])
    days = (
        0.3 + 0.1 * np.maximum(15 - outdoor[:, None], 0) + rng.normal(0, 0.05, (len(outdoor), 24))
    )
    np.testing.assert_allclose(tomorrow(series(days, np.append(outdoor, 0))).base, 1.8, atol=0.3)


def test_weather_that_never_was_widens_the_range_even_if_it_has_had_no_effect() -> None:
    outdoor = np.random.default_rng(1).uniform(16, 24, 30)
    mild, cold = (tomorrow(series(home(30), np.append(outdoor, each))) for each in (20, 5))
    assert (cold.spread > 3 * mild.spread).all()


def test_an_empty_home_is_forecast_as_empty_and_its_return_is_noticed() -> None:
    days = home(60)
    days[40:50] = np.random.default_rng(1).uniform(0.08, 0.12, (10, 24))
    assert tomorrow(series(days[:49])).base.mean() == pytest.approx(0.1, abs=0.03)
    back = tomorrow(series(days[:52]))
    assert back.base.mean() > 1.3 * back.seasonal.mean()


def test_a_new_appliance_is_in_the_forecast_after_a_week() -> None:
    days = home(47)
    days[40:, 1:4] += 7
    np.testing.assert_allclose(tomorrow(series(days)).base[1:4], 7.5, rtol=0.1)


def test_nights_stay_at_zero_but_a_week_without_water_is_no_certainty() -> None:
    roof = tomorrow(series(SUN * np.random.default_rng(0).uniform(0.2, 1, (30, 1))))
    assert not roof.base[:5].any()
    assert not roof.spread[:5].any()
    water = home(30)
    water[-8:] = 0
    assert tomorrow(series(water)).spread.all()


@pytest.mark.parametrize("level", [0.0, 0.1, -3e9])
def test_constant_readings_are_forecast_exactly(level: float) -> None:
    found = tomorrow(series(np.full((20, 24), level), np.full(21, 0.3)))
    np.testing.assert_allclose(found.base, level)
    assert np.isfinite(found.inputs).all()


def test_forecasts_go_on_after_an_outage_of_the_logger() -> None:
    days = home(30)
    days[24:29] = np.nan
    history = series(days)
    assert history.newest not in usable_origins(history)
    assert history.newest in usable_origins(history, blended=True)
    assert tomorrow(history).base.mean() == pytest.approx(EVENING.mean(), rel=0.15)


@pytest.mark.parametrize("known", [0, 1])
def test_a_baseline_depends_neither_on_later_readings_nor_on_very_old_ones(known: int) -> None:
    """Nodes read only the end of their files, and learn from forecasts of the past."""
    days, outdoor = home(110), np.resize([3.0, -1, 0, 5, 2], 110) if known else None
    kept = 100 - history_days(known)
    whole = look_ahead(series(days, outdoor), np.full(24, 100 * 24 - 1), HOURS, blended=True)
    end = series(days[kept:100], None if outdoor is None else outdoor[kept:101], MONDAY + 24 * kept)
    np.testing.assert_allclose(tomorrow(end).base, whole.base)
    np.testing.assert_allclose(tomorrow(end).spread, whole.spread)


@pytest.mark.parametrize(
    ("readings", "unit", "limits"),
    [
        ([0.2, 3.0] * 500, "kW", (0, math.inf)),
        ([0.2, 3.0] * 500 + [-1.0], "kW", (0, math.inf)),
        ([-2.0, 3000.0] * 500, "W", (-2, math.inf)),
        ([0.0, -3000.0] * 500, "W", (-math.inf, 0)),
        ([-2.0, 3.0] * 500, "kW", (-math.inf, math.inf)),
        ([1.0, 8.0] * 500, "°C", (-math.inf, math.inf)),
        ([20.0, 100.0] * 500, "%", (0, 100)),
    ],
)
def test_only_a_quantity_that_changes_its_sign_is_forecast_to(
    readings: list[float], unit: str, limits: tuple[float, float]
) -> None:
    assert possible_values(np.array(readings), unit) == limits


def test_the_month_of_a_young_series_has_only_its_days() -> None:
    history = series(home(12))
    day = MONDAY // 24 + 3
    young = find_parts(history, day, np.array([80]), 0 * HOURS, HOURS)
    beside_older = find_parts(history, day, np.array([80, 280]), 0 * HOURS, HOURS)
    assert young.month.days.shape == (1, 4, 24)
    np.testing.assert_allclose(young.components, beside_older.components, atol=1e-12)
