"""Tanks, batteries and filters go on as they went. Loads and roofs have no trend."""

import numpy as np
import pytest

import gossipfl
from gossipfl.tasks.forecasting.outlook import look_ahead
from tests.tasks.forecasting.test_baseline import SUN, home, series

HOURS = np.arange(30 * 24)
LEADS = np.arange(48)


def noise(size):
    return np.random.default_rng(0).normal(0, size, len(HOURS))


def tank(refill_days, since_refill_h):
    """It loses 6 a day, of which none at night."""
    used = np.cumsum(0.5 * (HOURS % 24 >= 12))
    refilled = (HOURS - HOURS[-1] + since_refill_h) // (24 * refill_days)
    return 500 - used + 6 * refill_days * (refilled - refilled[0]) + noise(0.2)


def with_gaps(values):
    values[:-1][noise(1)[:-1] > 1] = values[-100:-60] = np.nan
    return values


def two_days(values):
    return look_ahead(series(values), np.full(48, len(values) - 1), LEADS, blended=True)


@pytest.mark.parametrize(
    ("values", "change"),
    [
        (tank(40, 900), -12),
        (tank(10, 100), -12),
        (tank(5, 0), -12),
        (tank(4, 30), -12),
        (with_gaps(tank(10, 80)), -12),
        (tank(40, 900)[: 8 * 24], -12),
        (np.round(90 - HOURS / 48), -1),
        (50 + HOURS % 500 / 8 + 5 * np.sin(HOURS * np.pi / 12) + noise(0.5), 6),
    ],
    ids=["tank", "refilled", "just refilled", "often", "gaps", "young", "battery", "filter"],
)
def test_a_level_goes_on_as_it_went(values, change):
    found = two_days(values)
    assert found.base[-1] - values[-1] == pytest.approx(change, rel=0.2)
    assert found.spread[0] > 0
    assert not found.unit.any()  # so the network neither learns nor adds refills


def test_a_tank_keeps_its_level_at_night():
    values = tank(10, 100)
    fallen = values[-1] - two_days(values).base
    assert fallen[[11, 23, 35]] == pytest.approx([0, 6, 6], abs=0.5)


@pytest.mark.parametrize(
    "days",
    [
        home(30),
        home(30) * np.linspace(1, 3, 30)[:, None],
        home(30) * np.where(np.arange(30) < 24, 1, 0.1)[:, None],
        home(30) * (np.arange(30) % 7 < 5)[:, None],
        SUN * np.linspace(1, 1.5, 30)[:, None],
    ],
    ids=["home", "autumn", "holiday", "factory", "clear spring"],
)
def test_loads_and_solar_power_have_no_trend(days):
    origins = np.arange(8 * 24, days.size, 7)
    found = look_ahead(series(days), origins, 0 * origins, blended=True)
    assert ((found.unit > 0) == (found.spread > 0)).all()


@pytest.mark.parametrize(
    ("name", "per_day"), [("volume (L)", -40.0), ("filter_pressure", 3.0), ("level", -4.0)]
)
def test_a_level_in_a_file_is_neither_summed_nor_taken_for_a_meter(tmp_path, name, per_day):
    minutes = np.arange(0, 12 * 1440, 10)
    times = np.datetime64("2026-01-05T00:00") + minutes.astype("m8[m]")
    values = 900 + per_day * minutes / 1440
    path = tmp_path / "log.csv"
    lines = (f"{time},{value:.2f}\n" for time, value in zip(times, values, strict=True))
    path.write_text("".join([f"time,{name}\n", *lines]))
    found = gossipfl.train(path, target=name, ahead=48, time_zone="UTC").forecast(path)
    assert found.values[-1] == pytest.approx(values[-1] + 2 * per_day, abs=abs(per_day) / 10)
