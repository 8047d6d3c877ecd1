"""What columns are taken for, and how users see and overrule it."""

import json

import numpy as np
import pytest

from gossipfl.data.cells.units import unit_of_name
from gossipfl.data.cells.words import find_name
from gossipfl.data.resampling.inference import infer_kind
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.table import Column
from gossipfl.data.windows import Windowing
from gossipfl.tasks.reading import propose_schema

WINDOWS = Windowing(length=10, stride=1, horizon=1)
ROWS = 24 * 12
TIMES = 3600.0 * np.arange(ROWS)
RANDOM = np.random.default_rng(0)
USE = RANDOM.uniform(0.2, 0.9, ROWS)
SUN = np.maximum(np.sin((TIMES / 3600 % 24 - 6) / 12 * np.pi), 0) * USE
WIND = RANDOM.normal(0, 40, ROWS) % 360


def restarted(added, every):
    return np.concatenate([np.cumsum(part) for part in np.split(added, range(every, ROWS, every))])


@pytest.mark.parametrize(
    ("name", "values", "kind"),
    [
        ("temperature", 20 + USE, "level"),
        ("power_w", 1000 * USE, "level"),
        ("power", restarted(USE, 24), "level"),
        ("consumption_kWh", USE, "amount"),
        ("Verbrauch", USE, "amount"),
        ("water [L]", 10 * USE, "amount"),
        ("rain_mm", USE * (USE > 0.8), "amount"),
        ("rain_rate", USE * (USE > 0.8), "level"),
        ("visitors", np.round(9 * USE), "amount"),
        ("pv_energy [kWh]", SUN, "amount"),
        ("steady [kWh]", 500 + USE, "amount"),
        ("price_per_kwh", USE, "level"),
        ("battery [kWh]", 10 * SUN, "level"),
        ("battery_level_kwh", 10 * SUN, "level"),
        ("stored energy (kWh)", restarted(USE, 24), "level"),
        ("battery_charged_kWh", SUN, "amount"),
        ("tank [L]", 900 - restarted(USE, 50), "level"),
        ("sump", restarted(USE, 7), "level"),
        ("meter", 8000 + np.cumsum(USE), "total"),
        ("gas [m³]", np.round(8000 + np.cumsum(USE)), "total"),
        ("plug", restarted(USE, 24), "total"),
        ("yield_today", restarted(SUN, 24), "total"),
        (
            "YieldDay [Wh]",
            restarted(SUN, 24) + restarted(SUN, 24) * (TIMES / 3600 % 24 < 20),
            "total",
        ),
        ("session_kwh", restarted(USE, 17), "total"),
        ("net_meter_kwh", 8000 + np.cumsum(USE - 3 * SUN), "total"),
        ("wind_direction [°]", WIND, "angle"),
        ("Windrichtung", WIND, "angle"),
        ("heading", WIND - 180, "angle"),
        ("phase [rad]", np.radians(WIND), "angle"),
        ("bearing_temp", 40 + USE, "level"),
        ("valve_angle", 90 * USE, "level"),
        ("pump", np.round(USE), "state"),
        ("stage", np.round(4 * USE), "state"),
        ("uptime", restarted(np.full(ROWS, 3600.0), 100), "diagnostic"),
        ("wifi_signal", -60 - 9 * USE, "diagnostic"),
        ("linkquality", np.round(200 * USE), "diagnostic"),
        ("sensor.hall_battery", np.round(95 - TIMES / 1e5), "diagnostic"),
        ("BatteryVoltage", 3 + USE / 10, "diagnostic"),
        ("battery_voltage", 48 + USE, "level"),
        ("battery_temperature", 30 + USE, "level"),
        ("ENERGY.Current", USE, "level"),
        ("battery_energy", 50 + np.cumsum(USE), "total"),
        ("signal", USE, "level"),
    ],
)
def test_a_kind_follows_from_name_unit_and_readings(name, values, kind):
    column = Column(name=name, kind="numbers", values=values.astype(np.float32))
    assert infer_kind(column, TIMES) == kind


@pytest.mark.parametrize(
    ("name", "unit"),
    [
        *[(name, "kWh") for name in ("consumption_kWh", "KWH", "kwh_used", "EnergyKwh")],
        *[(name, "kWh") for name in ("Verbrauch in kWh", "E (kW·h)", "KWH/hh (per half hour)")],
        *[(name, "W") for name in ("power_w", "Power W", "pv.power.watts", "LoadW")],
        *[
            ("total_wh", "Wh"),
            ("out_MWh", "MWh"),
            ("cell_mWh", "mWh"),
            ("air_hPa", "hPa"),
            ("grid-kW", "kW"),
            ("temp_f", "°F"),
            ("pressure_hpa", "hPa"),
        ],
        *[(name, "") for name in ("phase_a", "acc_g", "air_in", "temp_min", "w", "sensor_c")],
        *[(name, "") for name in ("price_per_kwh", "ct/kWh", "current_w", "what", "energykWh")],
    ],
)
def test_units_in_names_count_however_they_are_spelt(name, unit):
    assert unit_of_name(name) == unit


def test_a_column_is_found_with_another_spelling_of_its_unit():
    assert find_name("power [W]", ["time", "power_kW"]) == "power_kW"
    assert find_name("power", ["time", "power_kW"]) is None


@pytest.fixture
def pump(tmp_path):
    columns = {
        "flow": 40 + USE,
        "energy_today": restarted(USE, 24),
        "wind_direction": WIND,
        "rssi": np.round(-60 - 20 * USE),
        "stage": np.round(4 * USE),
    }
    times = np.datetime64("2026-01-05T00:00") + TIMES.astype("timedelta64[s]")
    rows = (",".join(map(str, row)) for row in zip(times, *columns.values(), strict=True))
    path = tmp_path / "pump.csv"
    path.write_text("\n".join([",".join(["time", *columns]), *rows]) + "\n")
    return path


def test_data_show_prints_the_kinds_and_one_option_overrules_them(pump, ok, run):
    def shown(*options):
        columns = json.loads(ok("data", "show", "pump.csv", "--json", *options))["columns"]
        return [column["measures"] for column in columns]

    assert shown() == [None, "level", "total", "angle", "diagnostic", "state"]
    assert shown("--anomalies", "--kind", "RSSI=level")[4] == "level"
    assert "diagnostic" in ok("data", "show", "pump.csv")
    status, _, errors = run("data", "show", "pump.csv", "--kind", "flow=speed")
    assert (status, "level, amount, total" in errors) == (2, True)


def test_anomalies_store_the_kinds_and_leave_out_diagnostics(pump):
    schema = propose_schema(
        pump, ("y",), choices=Choices(anomalies="auto"), windowing=WINDOWS
    ).schema
    kinds = {"flow": "level", "energy_today": "total", "wind_direction": "angle", "stage": "state"}
    assert dict(schema.kinds) == kinds
    assert schema.increases == ("energy_today",)


def test_other_models_follow_the_kinds_that_are_named(pump):
    plain = propose_schema(pump, ("flow",)).schema
    assert "rssi" in plain.row_columns
    assert not plain.kinds  # so that nodes of earlier releases can join
    kinds = {"rssi": "diagnostic", "energy_today": "total", "stage": "state"}
    schema = propose_schema(pump, ("flow",), choices=Choices(kinds=kinds)).schema
    assert "rssi" not in schema.row_columns
    assert (schema.kind_of("energy_today"), schema.kind_of("stage")) == ("total", "state")


def test_one_column_of_a_few_whole_numbers_is_judged_and_no_class(tmp_path):
    path = tmp_path / "log.csv"
    path.write_text("level\n" + "".join(f"{row % 17}\n" for row in range(300)))
    schema = propose_schema(path, ("y",), WINDOWS, Choices(anomalies="auto")).schema
    assert (schema.target, schema.classes) == (("level",), ())


@pytest.mark.parametrize("name", ["wifi_plug power", "compost_heap temperature"])
def test_a_reading_of_a_device_that_is_named_like_a_diagnostic_is_a_level(name):
    assert infer_kind(Column(name=name, kind="numbers", values=USE), TIMES) == "level"
