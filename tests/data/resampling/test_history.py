"""The history of a forecast, from logs with nights, glitches, weather and changes of clocks."""

import numpy as np
import pytest

from gossipfl.data.cells.units import unit_of_name
from gossipfl.data.format import FileFormat
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.store.examples import GrowingFile
from gossipfl.errors import DataError
from gossipfl.tasks.forecasting.builder import read_series
from gossipfl.tasks.reading import propose_schema, read
from gossipfl.tasks.registry import task_of

START = np.datetime64("2026-03-16T00:00")
BERLIN = FileFormat(time_zone="Europe/Berlin")
HOURS = range(20 * 24)
NOISE = np.random.default_rng(0).uniform(0.9, 1.1, 30 * 24)


def write(path, header, rows, zone="Z"):
    lines = (
        ",".join([f"{START + np.timedelta64(round(60 * at), 'm')}{zone}", *map(str, cells)])
        for at, *cells in rows
    )
    path.write_text("\n".join([header, *lines]) + "\n")
    return path


def history(tmp_path, header, rows, given=FileFormat(time_zone="UTC"), zone="Z", **choices):  # noqa: B008
    path, target = write(tmp_path / "log.csv", header, rows, zone), header.split(",")[1]
    schema = propose_schema(path, (target,), choices=Choices(ahead_h=24, **choices), given=given)
    return read_series(path, schema.schema, given)


def sun(hour):
    return round(3000 * max(0, np.sin((hour % 24 - 5.5) / 12 * np.pi)) ** 2 * NOISE[int(hour)])


@pytest.mark.parametrize("night", ["unavailable", None])
def test_an_inverter_that_sleeps_has_made_nothing_at_night(tmp_path, night):
    rows = [(hour, sun(hour) or night) for hour in HOURS if sun(hour) or night]
    series = history(tmp_path, "time,output [W]", rows)
    assert series.values[: series.newest + 1].tolist() == [sun(hour) for hour in HOURS[6:-6]]
    assert any("19 nights" in note for note in series.notes)


def test_a_day_without_rows_is_no_night(tmp_path):
    rows = [(hour, sun(hour)) for hour in HOURS if sun(hour) and hour // 24 != 9]
    assert np.isnan(history(tmp_path, "time,output [W]", rows).values[9 * 24 + 6])


def test_hours_that_are_never_recorded_are_named_and_can_be_filled(tmp_path):
    rows = [(hour, 5000 * NOISE[hour]) for hour in HOURS if 8 <= hour % 24 < 18]
    with pytest.raises(DataError, match=r"from 18:00 to 08:00 .* --fill power=0"):
        history(tmp_path, "time,power", rows)
    assert history(tmp_path, "time,power", rows, fills={"power": 70}).values[
        10:24
    ] == pytest.approx(70)


def test_a_glitch_is_named_and_left_out_but_a_charging_car_stays(tmp_path):
    used = 0.5 * NOISE[: len(HOURS)] * (1 + 2 * (np.array(HOURS) % 24 == 19))
    used[[100, 400]] = 7.4, 18_250
    series = history(tmp_path, "time,energy [kWh]", zip(HOURS, used, strict=True))
    assert np.flatnonzero(np.isnan(series.values)).tolist() == [400]
    assert any("18250 at 2026-04-01 16:00" in note for note in series.notes)


@pytest.mark.parametrize("name", ["power", "meter_kwh"])
def test_frozen_readings_are_named_and_left_out(tmp_path, name):
    values = NOISE[: len(HOURS)] if name == "power" else 900 + np.cumsum(NOISE[: len(HOURS)])
    values = np.where((np.array(HOURS) - 400) // 30 == 0, values[400], values)
    series = history(tmp_path, f"time,{name}", zip(HOURS, values, strict=True))
    assert np.flatnonzero(np.isnan(series.values)).tolist() == [*range(400, 430)]
    assert any("does not change for 30 hours" in note for note in series.notes)


def test_days_under_snow_are_not_frozen(tmp_path):
    rows = ((hour, sun(hour) * (hour // 96 != 3)) for hour in HOURS)
    assert np.isfinite(history(tmp_path, "time,output [W]", rows).values).all()


def test_a_meter_that_is_read_more_often_than_it_changes_rises_steadily(tmp_path):
    totals = np.round(900 + np.cumsum(NOISE * (1 + 3 * (np.arange(len(NOISE)) % 24 == 19))), 3)
    rows = ((row / 12, totals[row // 12]) for row in range(12 * len(HOURS)))
    series = history(tmp_path, "time,meter_kwh", rows)
    assert series.values[:48] == pytest.approx(np.repeat(np.diff(totals)[:24] / 2, 2))


def test_empty_cells_stay_missing_for_a_model_whose_own_file_had_none(tmp_path):
    rows = [(hour, NOISE[hour], hour % 9) for hour in HOURS]
    path = write(tmp_path / "log.csv", "time,power,outdoor", rows)
    choices = Choices(ahead_h=24, known=("outdoor",))
    schema = propose_schema(path, ("power",), choices=choices).schema
    write(path, "time,power,outdoor", [*rows, *((len(HOURS) + hour, "", 3) for hour in range(3))])
    assert read_series(path, schema, FileFormat()).newest == len(HOURS) - 1


def test_the_level_of_a_battery_is_not_summed(tmp_path):
    rows = [(quarter / 4, 5 + quarter // 4 % 24 / 10) for quarter in range(4 * len(HOURS))]
    assert history(tmp_path, "time,battery [kWh]", rows).values[:2].tolist() == [5, 5]
    summed = history(tmp_path, "time,battery [kWh]", rows, kinds={"battery": "amount"})
    assert summed.values[:2] == pytest.approx([10, 10])


@pytest.mark.parametrize("every_h", [1, 3])
def test_weather_with_another_step_is_known_in_each_slot(tmp_path, every_h):
    rows = [(row / 6, 1 + row % 7, 10 + row % 5) for row in range(6 * len(HOURS))]
    rows += [(len(HOURS) + hour, "", -5) for hour in range(0, 24, every_h)]
    series = history(tmp_path, "time,power,outdoor", rows, known=("outdoor",))
    assert series.unknown_ahead(48) == 0
    assert series.known[series.newest + 1 :, 0].tolist() == [-5] * 48


def test_the_sun_ignores_summer_time_and_an_office_follows_it(tmp_path):
    solar = history(tmp_path, "time,output [W]", ((h, sun(h)) for h in HOURS), BERLIN)
    assert solar.standard_s == 3600
    assert solar.values.tolist() == [sun(hour) for hour in HOURS]
    office = ((hour, 900 * NOISE[hour] * (7 <= hour % 24 < 16)) for hour in HOURS)
    assert history(tmp_path, "time,output [W]", office, BERLIN).standard_s is None


def test_a_meter_that_runs_backwards_has_negative_steps(tmp_path):
    used = np.array([0.9 * NOISE[hour] - sun(hour) / 2000 for hour in HOURS])
    series = history(tmp_path, "time,meter_kwh", zip(HOURS, 9000 + np.cumsum(used), strict=True))
    assert series.values == pytest.approx(used[1:])


def test_the_amounts_of_events_are_summed(tmp_path):
    hours = np.cumsum(np.random.default_rng(1).exponential(0.2, 2400))
    hours = np.unique(np.round(hours * 60)) / 60
    series = history(tmp_path, "time,water [L]", ((hour, 10) for hour in hours))
    assert np.nansum(series.values) == pytest.approx(10 * len(hours), rel=0.01)


def test_the_history_of_a_growing_meter_is_learnt_once(tmp_path):
    rows = zip(HOURS, np.round(9000 + np.cumsum(NOISE), 3), strict=False)
    path = write(tmp_path / "meter.csv", "time,meter_kwh", rows)
    schema = propose_schema(path, ("meter_kwh",), choices=Choices(ahead_h=24)).schema
    whole, lines = read(path, schema=schema), path.read_text().splitlines(keepends=True)
    path.write_text("".join(lines[:-5]))
    file = GrowingFile(path, task_of(schema).builder)
    count = len(file.read(path.stat().st_size))
    for line in lines[-5:]:
        with path.open("a") as log:
            log.write(line)
        count += len(file.read_on())
    assert len(whole) <= count <= len(whole) + 4


def read_lines(tmp_path, lines):
    path = tmp_path / "log.csv"
    path.write_text("\n".join(lines) + "\n")
    schema = propose_schema(path, ("kWh",), choices=Choices(ahead_h=24)).schema
    return read_series(path, schema, FileFormat())


DATES = np.datetime64("2026-01-05") + np.arange(14)
HOURLY = np.round(NOISE[: 14 * 24] + 3 * (np.arange(14 * 24) % 24 == 18), 3).reshape(14, 24)


@pytest.mark.parametrize("form", ["h1", "01:00", "rows"])
def test_the_hours_1_to_24_are_the_ends_of_their_periods(tmp_path, form):
    days = [*zip(DATES, HOURLY, strict=True)]
    names = [f"h{hour}" if form == "h1" else f"{hour:02}:00" for hour in range(1, 25)]
    lines = [",".join(map(str, row)) for row in [("date", *names), *((d, *v) for d, v in days)]]
    if form == "rows":
        lines = ["date,hour,kWh", *(f"{d},{h + 1},{v[h]}" for d, v in days for h in range(24))]
    series = read_lines(tmp_path, lines)
    assert series.times[0] == DATES[0].astype("datetime64[s]").astype(float)
    assert series.values[: 14 * 24] == pytest.approx(HOURLY.ravel())


@pytest.mark.parametrize(
    ("header", "cells"),
    [
        ("start,end,kWh", ("{0} 07:00,{0} 09:00,6", "{0} 08:00,{0} 11:00,12")),
        ("start,duration (hours),kWh", ("{0} 07:00,2,6", "{0} 08:00,3,12")),
        ("start,duration,kWh", ("{0} 07:00,2:00:00,6", "{0} 08:00,3:00:00,12")),
    ],
)
def test_sessions_are_spread_over_their_hours_and_nothing_is_used_between(tmp_path, header, cells):
    series = read_lines(tmp_path, [header, *(each.format(day) for day in DATES for each in cells)])
    assert series.values[:48] == pytest.approx([1.5, 1.5, 3.5, 3.5, 2, 2, 2, 2] + [0] * 40)


def test_two_registers_at_each_time_are_refused_and_not_mixed(tmp_path):
    rows = [(h, NOISE[h] * share, name) for h in HOURS for name, share in (("in", 1), ("out", 0))]
    with pytest.raises(DataError, match=r"lines 2 and 3; .* with --where register=in"):
        history(tmp_path, "time,kWh,register", rows)


@pytest.mark.parametrize(
    ("name", "unit"),
    [("Active energy Wh (A)", "Wh"), ("Valeur (en kWh)", "kWh"), ("Energy (A)", "")],
)
def test_the_energy_of_a_phase_is_summed(tmp_path, name, unit):
    rows = [(quarter / 4, 5 * NOISE[quarter // 4]) for quarter in range(4 * len(HOURS))]
    assert history(tmp_path, f"time,{name}", rows).values[0] == pytest.approx(10 * NOISE[0])
    assert unit_of_name(name) == unit


@pytest.mark.parametrize(("future", "is_named"), [(41, True), (-5, False)])
def test_weather_in_another_unit_is_named(tmp_path, future, is_named):
    rows = [(hour, NOISE[hour], hour % 13 - 2) for hour in HOURS] + [(len(HOURS), "", future)]
    notes = history(tmp_path, "time,power,outdoor", rows, known=("outdoor",)).notes
    assert any("outdoor: a future value is 41" in note for note in notes) == is_named


@pytest.mark.parametrize(("header", "is_named"), [("time,kWh", True), ("end,kWh", False)])
def test_times_that_may_be_ends_are_named(tmp_path, header, is_named):
    notes = history(tmp_path, header, ((hour + 1, NOISE[hour]) for hour in HOURS)).notes
    assert any("name their column `end`" in note for note in notes) == is_named


@pytest.mark.parametrize("dips", [(0, 0, 0, 0, -0.1, 0.1), (0,) * 49 + (-0.2,)])
def test_a_meter_of_the_day_that_jitters_has_not_added_more(tmp_path, dips):
    hours = np.arange(12 * 720) / 30
    today = np.round(hours % 24 / 2 + np.random.default_rng(2).choice(dips, len(hours)), 1).clip(0)
    series = history(tmp_path, "time,load_today_kwh", zip(hours, today, strict=True))
    assert 48 * np.nanmean(series.values) == pytest.approx(12, rel=0.1)


def test_a_heating_that_is_off_for_the_summer_is_not_frozen(tmp_path):
    rows = ((hour, NOISE[hour] * (hour < 250)) for hour in HOURS)
    assert history(tmp_path, "time,gas [m³]", rows).newest == len(HOURS) - 1


def test_sums_of_days_among_hours_are_named(tmp_path):
    rows = [*((hour, NOISE[hour]) for hour in HOURS), *((hour, 24) for hour in HOURS[::24])]
    notes = history(tmp_path, "time,kWh", rows).notes
    assert any(note.startswith("20 times have several readings") for note in notes)
