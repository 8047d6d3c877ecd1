"""Tells the columns that explain a machine's readings from those that show its condition."""

from collections.abc import Mapping
from itertools import compress
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.common.listing import first_names
from gossipfl.common.vocabulary.conditions import names_mishap
from gossipfl.common.vocabulary.kinds import names_counter, names_demand, names_weather
from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.cells.units import quantity_of
from gossipfl.data.cells.words import Names
from gossipfl.data.cleaning.increases import is_never_counted
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError
from gossipfl.tasks.anomaly_detection.features import changing
from gossipfl.tasks.anomaly_detection.readings import scored_names
from gossipfl.tasks.sensitivity import CAUSE, Sensitivity

# Places among `scored_names`.
Columns = tuple[int, ...]
NAMED_MAX: Final = 20
# If more than this share of the columns is weather, the machine is a weather station.
WEATHER_MAX: Final = 2 / 3
# A counter without such a name has this number of rises, and this number more for each restart.
RISES_MIN: Final = 3
RISES_BETWEEN: Final = 5
# A direction without such a name has passed north this number of times.
WRAPS_MIN: Final = 2


def named_roles(schema: Schema, sensitivity: Sensitivity) -> dict[str, str]:
    """The roles that the owner has given, by the names of the schema. Raises ConfigError."""
    names = scored_names(schema)
    found = {}
    for column, role in sensitivity.role:
        if (name := Names(names).find(column)) is None:
            raise ConfigError(
                f"role {column[:40]}={role}: anomaly detection scores no such column; it has "
                f"{first_names([*map(without_unit, names)], NAMED_MAX)}"
            )
        found[name] = role
    if len(found) == len(names) and {*found.values()} == {CAUSE}:
        raise ConfigError("role: every column would be a cause; leave at least one symptom")
    return found


def find_roles(
    schema: Schema, lanes: Float32Array, named: Mapping[str, str]
) -> tuple[Columns, Columns]:
    """The causes and the ignored columns of rows f32[n, w] in the order of time.

    Causes are weather, set points and demand. Counters, clocks and directions are ignored, because
    their levels say nothing about the next day. All other columns are symptoms.
    named: see `named_roles`.
    """
    names = scored_names(schema)
    ignored = np.array([_is_ignored(schema, name, lanes[:, at]) for at, name in enumerate(names)])
    weather = np.array([*map(names_weather, names)])
    causes = np.array([*map(names_demand, names)])
    causes |= weather & (weather.mean() <= WEATHER_MAX)
    if (causes | ignored)[: len(schema.target)].all():  # then these are what the owner watches
        causes[:], ignored = False, ignored & ~ignored[: len(schema.target)].all()
    for place, name in enumerate(names):
        if name in named:
            causes[place] = named[name] == CAUSE
            ignored[place] &= causes[place]
    return (*np.flatnonzero(causes & ~ignored).tolist(),), (*np.flatnonzero(ignored).tolist(),)


def guessed_weather(schema: Schema, causes: Columns, named: Mapping[str, str]) -> Columns:
    """The causes that are no set points, and whose role the owner has not given."""
    names = scored_names(schema)
    guessed = (place for place in causes if names[place] not in named)
    return tuple(place for place in guessed if not names_demand(names[place]))


def roles_sentence(schema: Schema, causes: Columns, ignored: Columns) -> str:
    """Names the columns that are not blamed, or is empty."""
    names = [*map(without_unit, scored_names(schema))]
    groups = (causes, "causes"), (ignored, "counters, clocks or directions")
    parts = [
        f"{what}: {first_names([names[place] for place in places], NAMED_MAX)}"
        for places, what in groups
        if places
    ]
    return f"not blamed ({'; '.join(parts)}); --role COLUMN=symptom changes that" if parts else ""


def _is_ignored(schema: Schema, name: str, column: Float32Array) -> bool:
    rule = schema.named_rules[name]
    if schema.kind_of(name) == "angle":
        return True
    if rule.kind != "number" or names_mishap(name):
        return False
    may_count = not is_never_counted(name, quantity_of(rule.unit))
    is_named = may_count and names_counter(name)
    known = column[~np.isnan(column)].astype(np.float64)
    if name in schema.increases or name in compress(schema.target, changing(schema)):
        # A meter that steps in most rows shows a rate, such as a power.
        return is_named and bool((known >= 0).all() and 2 * np.count_nonzero(known) < len(known))
    steps = np.diff(known)
    if _goes_round(known + rule.offset, steps):
        return True
    rises = steps[steps > 0]
    falls = np.flatnonzero(steps < 0)
    # A restart goes at least half of the way down to the lowest reading.
    if (2 * known[falls + 1] > known[falls] + known.min(initial=np.inf)).any():
        return False
    if is_named:
        return len(rises) + 1 >= 2 * len(falls)
    is_even = len(rises) > 0 and np.mean(rises < 1.5 * rises.min()) >= 0.9
    return bool(is_even and may_count and len(rises) >= RISES_MIN + RISES_BETWEEN * len(falls))


def _goes_round(readings: Float64Array, steps: Float64Array) -> bool:
    """Whether readings are degrees: they pass from one end of a circle to the other at once."""
    if len(readings) < 2 or not any(
        low <= readings.min() and readings.max() <= low + 360 for low in (0, -180)
    ):
        return False
    wraps = (np.abs(steps) > 330).sum()
    leaps = (np.abs(np.abs(steps) - 270) < 30).sum()
    # A load between 0 and 360 W also jumps, but spends little time at the levels between.
    is_spread = (np.histogram(readings, 6)[0] > 0.03 * len(readings)).sum() >= 4
    return bool(wraps >= max(WRAPS_MIN, leaps / 2) and is_spread)
