"""The generated log of a pump: readings with daily cycles, two texts, its power and its state."""

from typing import Any, Final

import numpy as np
import pandas as pd

SENSORS: Final = (
    *("flow", "pressure", "inlet", "outlet", "speed"),
    *("current", "vibration", "humidity", "outdoor", "valve"),
)
MODES: Final = "eco", "normal", "boost"
PRODUCTS: Final = "water", "brine", "glycol", "oil", "milk"
ROWS_A_DAY: Final = 1440


def sensor_names(count: int) -> list[str]:
    return [*SENSORS[:count], *(f"sensor_{number}" for number in range(len(SENSORS), count))]


def make_log(seed: int, rows: int, sensors: int = len(SENSORS)) -> pd.DataFrame:
    """A row for each minute."""
    rng = np.random.default_rng(seed)
    day = np.sin(2 * np.pi * np.arange(rows) / ROWS_A_DAY)
    causes = rng.normal(size=(rows, sensors)) + np.outer(day, np.linspace(0, 1, sensors))
    levels = 20 + 5 * np.arange(sensors) % 60
    log = pd.DataFrame((levels + 3 * causes).round(2), columns=sensor_names(sensors))
    mode = rng.integers(len(MODES), size=rows)
    flow, pressure, inlet, outlet = causes.T[:4]
    power = 50 + 4 * flow + 2 * pressure * inlet + 3 * np.abs(outlet) + mode + rng.normal(size=rows)
    log.insert(0, "time", pd.date_range("2024-01-01", periods=rows, freq="min"))
    return log.assign(
        mode=np.array(MODES)[mode],
        product=rng.choice(PRODUCTS, rows),
        power=power.round(2),
        state=np.array(["low", "usual", "high"])[np.digitize(power, [51, 56])],
    )


def as_dicts(log: pd.DataFrame, names: list[str]) -> list[dict[str, Any]]:
    return log[names].to_dict("records")
