"""Causes, counters and directions are told from symptoms by their names and readings."""

import numpy as np
import pytest

from gossipfl.data.schema import Schema
from gossipfl.data.windows import Windowing
from gossipfl.tasks.anomaly_detection.calibration import with_relations
from gossipfl.tasks.anomaly_detection.detectors.normal import measure_readings
from gossipfl.tasks.anomaly_detection.fitting import layout_of
from gossipfl.tasks.anomaly_detection.roles import find_roles

ROWS = np.arange(2000)
NOISE = np.random.default_rng(0).normal(size=len(ROWS))


def schema_of(names: tuple[str, ...]) -> Schema:
    return Schema(
        columns=names,
        target=names,
        values=len(names),
        windowing=Windowing(length=2, horizon=1),
        anomalies="levels",
        kinds=[(name, "level") for name in names],
    )


def roles(columns: dict, named: dict | None = None) -> dict[str, str]:
    names = tuple(columns)
    schema = schema_of(names)
    causes, ignored = find_roles(schema, np.stack([*columns.values()], 1, dtype="f4"), named or {})
    return {
        x: "cause" if at in causes else "ignored" if at in ignored else ""
        for at, x in enumerate(names)
    }


@pytest.mark.parametrize(
    ("name", "values", "role"),
    [
        ("AMBIENT_TEMPERATURE", NOISE, "cause"),
        ("Außentemperatur [°C]", NOISE, "cause"),
        ("supplyTempSetpoint", NOISE, "cause"),
        ("winding temperature", NOISE, ""),
        ("running_hours", 0 * ROWS, "ignored"),
        ("starts", ROWS // 1900, "ignored"),
        ("starts today", ROWS % 500 // 90, "ignored"),
        ("R40012", ROWS // 400, "ignored"),
        ("R40013", ROWS % 700 // 20, "ignored"),
        ("particle count", np.abs(NOISE).round(1), ""),
        ("error count", ROWS // 400, ""),
        ("filter pressure", ROWS // 400, ""),
        ("stage", ROWS // 50 % 3, ""),
        ("Wa_avg", (10 * NOISE.cumsum()) % 360, "ignored"),
        ("heater", (ROWS // 50 % 2) * 350 + np.abs(NOISE), ""),
    ],
)
def test_a_role_follows_from_name_and_readings(name, values, role):
    assert roles({name: values, "oil": NOISE}) == {name: role, "oil": ""}


def test_the_only_columns_and_those_of_a_weather_station_are_symptoms():
    assert roles({"outdoor": NOISE}) == {"outdoor": ""}
    station = dict.fromkeys(("outdoor", "wind", "rain", "pressure"), NOISE)
    assert {*roles(station).values()} == {""}


def test_the_owner_overrules_a_role():
    columns = {"ambient": NOISE, "starts": ROWS // 400, "load": NOISE}
    named = {"ambient": "symptom", "starts": "symptom", "load": "cause"}
    assert roles(columns, named) == {"ambient": "", "starts": "", "load": "cause"}


STEADY = 22 + 0.4 * NOISE
POWER = np.random.default_rng(1).normal(3000, 40, len(ROWS))


def is_anomaly(name: str, cause, power, reading: float, named: dict | None = None) -> bool:
    """Whether this reading of the cause is one, after these normal readings."""
    lanes = np.stack([cause, power], 1, dtype="f4")
    layout = layout_of(schema_of((name, "power")), lanes, named)
    normal = with_relations(measure_readings(lanes, layout), lanes, layout)
    return bool(normal.single(np.float32([[reading, 3000]])).is_anomaly[0])


@pytest.mark.parametrize("cause", [STEADY, np.full(len(ROWS), 22)])
def test_steady_weather_that_explains_nothing_can_be_the_fault(cause):
    assert is_anomaly("ambient", cause, POWER, 35)
    assert not is_anomaly("ambient", cause, POWER, 26)


def test_real_weather_set_points_and_named_causes_are_not_the_fault():
    assert not is_anomaly("ambient", STEADY, POWER + 50 * NOISE, 35)
    assert not is_anomaly("rain", np.maximum(0, NOISE), POWER, 4.5 * NOISE.max())
    assert not is_anomaly("setpoint", STEADY, POWER, 35)
    assert not is_anomaly("ambient", STEADY, POWER, 35, {"ambient": "cause"})
