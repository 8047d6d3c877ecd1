"""Files with the readings of a pump, one a day, whose motor gets a new sensor."""

import os
from pathlib import Path

import numpy as np

from gossipfl.common.time_units import DAY_S
from gossipfl.data.schema import Schema

PUMP = Schema(columns=("flow", "motor"), target="state", classes=("off", "ok"))
FIRST_S, DAYS, NEW_SENSOR, RISEN = 1_700_006_400.0, 45, 40, 15.0


def write_day(folder: Path, day: int) -> str:
    """The hourly readings of a day."""
    rng = np.random.default_rng(day)
    lines = ["time,flow,motor,state"]
    for hour in range(24):
        on = 7 <= hour < 19
        motor = 20 + 15 * on + rng.normal() + RISEN * (day >= NEW_SENSOR)
        time = np.datetime64(int(FIRST_S + day * DAY_S + hour * 3600), "s")
        lines.append(f"{time},{20 * on + rng.normal():.3f},{motor:.3f},{'ok' if on else 'off'}")
    path = folder / f"{day:03}.csv"
    path.write_text("\n".join(lines) + "\n")
    os.utime(path, (FIRST_S, FIRST_S))  # complete
    return path.name
