"""Only a column that can be a meter is dropped for rising, and training names it."""

from datetime import date, timedelta

import pytest
from click.testing import CliRunner

import gossipfl
from gossipfl.cli.main import gossipfl as program
from gossipfl.tasks.reading import infer_schema


def write_log(folder, name):
    lines = [f"time,{name},speed,spare,power"]
    for day in range(150):
        speed = day * 7 % 20
        moment = date(2026, 1, 1) + timedelta(day)
        lines.append(f"{moment},{50.5 + 0.8 * day:.1f},{speed},1,{2.1 * speed + day:.1f}")
    path = folder / "fan.csv"
    path.write_text("\n".join(lines) + "\n", encoding="utf-8")
    return path


@pytest.mark.parametrize(
    ("name", "is_input"),
    [
        ("filter [Pa]", True),
        ("bearing [°C]", True),
        ("fan [rpm]", True),
        ("pressure_filter", True),
        ("tank_level", True),
        ("tank_level [m]", True),
        ("weight [kg]", True),
        ("co2", True),
        ("vibration_rms", True),
        ("co2_saved", False),
        ("co2 [kg]", False),
        ("total weight [kg]", False),
        ("low_level_alarms", False),
        ("high_speed_hours", False),
        ("water [m³]", False),
        ("import [kWh]", False),
        ("running [h]", False),
        ("pressure switch count", False),
        ("gas", False),
    ],
)
def test_a_rising_level_is_an_input(tmp_path, name, is_input):
    assert (name in infer_schema(write_log(tmp_path, name), "power").columns) == is_input


def test_training_names_each_dropped_column(tmp_path):
    path = write_log(tmp_path, "gas")
    result = CliRunner().invoke(program, ["train", str(path), "--target", "power", "--linear"])
    assert "the model leaves out gas: only rises" in result.stderr
    assert "spare: always the same" in result.stderr
    with pytest.warns(UserWarning, match="leaves out gas"):
        gossipfl.train(path, target="power", linear=True)
