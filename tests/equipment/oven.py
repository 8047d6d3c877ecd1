"""A made-up oven, whose temperature follows its load of the last minutes."""

from datetime import UTC, datetime
from pathlib import Path
from typing import Final, NamedTuple

import numpy as np

START_S: Final = datetime(2026, 1, 5, tzinfo=UTC).timestamp()
STEP_S: Final = 10
# In each step, the temperature covers this share of the way to its steady value.
SPEED: Final = 0.07


class Row(NamedTuple):
    time_s: float
    load: float
    temperature: float


def steady_temperature(load: float) -> float:
    return 20 + 2 * load


def make_rows(count: int, seed: int, start_s: float = START_S) -> list[Row]:
    """The load changes about every two minutes. The oven begins in a steady state."""
    rng = np.random.default_rng(seed)
    load = rng.uniform(0, 100)
    temperature = steady_temperature(load)
    rows = []
    for step in range(count):
        if rng.random() < 1 / 12:
            load = rng.uniform(0, 100)
        temperature += SPEED * (steady_temperature(load) - temperature)
        readings = rng.normal([load, temperature], 0.5).round(1).tolist()
        rows.append(Row(start_s + step * STEP_S, *readings))
    return rows


def write_log(file: Path, rows: list[Row]) -> None:
    lines = ["time,load,temperature\n"]
    for time_s, load, temperature in rows:
        lines.append(f"{datetime.fromtimestamp(time_s, UTC):%FT%TZ},{load},{temperature}\n")
    file.write_text("".join(lines))
