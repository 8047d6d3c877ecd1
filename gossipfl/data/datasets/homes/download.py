"""Writes the history of a home as Home Assistant offers it for download."""

import csv
from datetime import UTC, datetime, timedelta
from typing import Final, TextIO

import numpy as np

from gossipfl.data.datasets.homes.home import STEPS, Home

CLIMATE = "climate.hall"
OUTDOOR = "sensor.outdoor_temperature"
PEOPLE = "zone.home"
HEADER: Final = (
    *("entity_id", "state", "last_changed", "current_temperature", "hvac_action"),
    *("target_temp_high", "target_temp_low", "temperature"),
)
OUTAGES_A_WEEK: Final = 1.0  # restarts, empty batteries, lost radio
OUTAGE_STEPS: Final = 6.0  # on average

Row = tuple[str, ...]


def write_history(home: Home, file: TextIO, seed: int = 0) -> None:
    """A CSV file with one row per change of a state or attribute, entity by entity.

    seed: random seed of the times at which entities are unavailable.
    """
    rng = np.random.default_rng(seed)
    writer = csv.writer(file, lineterminator="\n")
    writer.writerow(HEADER)
    indoor = np.round(home.temperature, 1)
    outdoor = np.round(home.outdoor, 1)
    climate: list[Row] = [
        ("heat", f"{now:g}", "heating" if heats else "idle", "", "", f"{wanted:g}")
        for now, heats, wanted in zip(indoor, home.heating, home.setpoint, strict=True)
    ]
    outside: list[Row] = [(f"{value:g}",) for value in outdoor]
    people: list[Row] = [(str(count),) for count in home.people]
    midnight = datetime.combine(home.first_day, datetime.min.time(), UTC)
    for entity, sound in ((CLIMATE, climate), (OUTDOOR, outside), (PEOPLE, people)):
        states = _with_outages(sound, rng)
        for step, state in enumerate(states):
            if not step or state != states[step - 1]:
                time = midnight + timedelta(days=step / STEPS)
                writer.writerow((entity, state[0], f"{time:%Y-%m-%dT%H:%M:%S}.000Z", *state[1:]))


def _with_outages(states: list[Row], rng: np.random.Generator) -> list[Row]:
    found = list(states)
    for _ in range(rng.poisson(OUTAGES_A_WEEK * len(states) / STEPS / 7)):
        start = int(rng.integers(len(states)))
        length = 1 + int(rng.exponential(OUTAGE_STEPS))
        found[start : start + length] = [("unavailable",)] * len(found[start : start + length])
    return found
