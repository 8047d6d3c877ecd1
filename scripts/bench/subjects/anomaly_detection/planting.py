"""Plants faults of known size into real logs, so that a deaf detector fails too.

    offset    the column is too high by its usual range, for 6 hours
    wear      it climbs by its usual range during 7 days, and is then repaired
    frozen    it keeps one value for 24 hours

A kind changes the same column on all machines of a set. The first fault begins on the fourth judged
day, and the others follow 14 days apart.
"""

import random
import statistics
from typing import Final

import numpy as np
from attrs import evolve, frozen

from scripts.bench.subjects.anomaly_detection.logs import DAY_S, HOUR_S, Fault, Log, LogSet

LENGTHS_S: Final = {"offset": 6 * HOUR_S, "wear": 7 * DAY_S, "frozen": DAY_S}
FIRST_AFTER_S: Final = 3 * DAY_S
APART_S: Final = 14 * DAY_S
LEAST_READINGS: Final = 20
LEAST_MOVING: Final = 0.4  # share of the rows in which a column changes
LEAST_COVERED: Final = 0.8  # share of a fault's time that has readings


@frozen
class Planted:
    """A set with faults of one kind. Its logs list only those, not the faults of the source."""

    kind: str
    column: str
    logs: LogSet


def plant(source: LogSet, seed: int = 0) -> list[Planted]:
    """One copy of the set for each kind, named KIND-SET. Empty if no column suits all logs."""
    rng = random.Random(f"{seed} {source.name}")
    names = source.logs[0].columns
    suitable = [at for at in range(len(names)) if all(usual_range(x, at) for x in source.logs)]
    found = []
    for kind in LENGTHS_S if suitable else ():
        column = rng.choice(suitable)
        logs = tuple(plant_log(log, kind, column, rng) for log in source.logs)
        changed = evolve(source, name=f"{kind}-{source.name}", logs=logs)
        found.append(Planted(kind, names[column], changed))
    return found


def plant_log(log: Log, kind: str, column: int, rng: random.Random) -> Log:
    """A copy of the log with faults of this kind, each at a random time of its day."""
    size = usual_range(log, column)
    planted = evolve(log, faults=())
    day_s = log.times_s[log.first_judged] + FIRST_AFTER_S
    while (start_s := day_s + rng.random() * DAY_S) + LENGTHS_S[kind] < log.times_s[-1]:
        day_s += APART_S
        planted = with_fault(planted, kind, column, start_s, size)
    return planted


def with_fault(log: Log, kind: str, column: int, start_s: float, size: float) -> Log:
    """The log with one more fault, unless too many readings of its time are missing."""
    length_s = LENGTHS_S[kind]
    values = log.values.copy()
    readings = values[:, column]
    rows = np.arange(log.row_at(start_s), log.row_at(start_s + length_s))
    rows = rows[~np.isnan(readings[rows])]
    if len(rows) * log.step_s < LEAST_COVERED * length_s:
        return log
    if kind == "frozen":
        readings[rows] = readings[rows[0]]
    else:
        share = (log.times_s[rows] - start_s) / length_s if kind == "wear" else 1.0
        readings[rows] = [float(f"{x:.7g}") for x in readings[rows] + share * size]
    fault = Fault(kind, float(log.times_s[rows[0]]), float(log.times_s[rows[-1]]))
    return evolve(log, values=values, faults=(*log.faults, fault))


def usual_range(log: Log, column: int) -> float:
    """The distance from the 5th to the 95th percentile in the days to learn from.

    It is 0 for a column that mostly stands still, because a fault there would not be comparable.
    """
    readings = log.values[: log.first_judged, column]
    readings = readings[~np.isnan(readings)]
    changes = np.count_nonzero(np.diff(readings))
    if len(readings) < LEAST_READINGS or changes < LEAST_MOVING * log.first_judged:
        return 0.0
    low, *_, high = statistics.quantiles(readings.tolist(), n=20)
    return high - low
