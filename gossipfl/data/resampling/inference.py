"""Infers the kind of a column from its name, its unit and its readings."""

import math
from collections.abc import Mapping
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float64Array
from gossipfl.common.time_units import DAY_S
from gossipfl.common.vocabulary.conditions import names_switch
from gossipfl.common.vocabulary.kinds import (
    names_amount,
    names_diagnostic,
    names_flow,
    names_logger,
    names_rate,
    names_store,
    names_total,
)
from gossipfl.common.vocabulary.quantities import (
    may_name_angle,
    names_direction,
    names_measurement,
)
from gossipfl.data.cells.unit_table import METERED
from gossipfl.data.cells.units import quantity_of, stated_unit, suggested_unit, unit_of_name
from gossipfl.data.cleaning.increases import is_never_counted
from gossipfl.data.cleaning.meters import climbs, is_net, only_rises, restart_rows
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.table import Column, Table

# Whole numbers with more distinct values are measurements, unless they count 0, 1, 2 and so on.
CLASSES_LIKELY: Final = 20
NUMBERED_CLASSES_MAX: Final = 100
# Classes are numbered from 0 or 1. Other whole numbers are classes only if there are at most this
# many.
FEW_NUMBERS: Final = 5
REPEATING_ROWS: Final = 8
# Smallest number of rises that show a total: if its name suggests one, and otherwise.
RISES_NAMED = 5
RISES_UNNAMED = 20
ROWS_UNNAMED: Final = 100
# Smallest number of rises for each fall that is no restart at 0.
FALLS_APART: Final = 4
# Rows can be missing, and 700 follows 645 on a clock.
EVEN_SHARE: Final = 0.7
# A whole turn in radians, with room for rounding.
TURN_MAX: Final = math.tau + 0.1


_MAY_ADD_UP: Final = ("", "length", "area", "mass", "charge", "information")


def infer_kinds(
    table: Table, times: Float64Array | None, named: Mapping[str, ColumnKind]
) -> dict[str, ColumnKind]:
    """The kind of each column with readings.  named: those that the user has chosen."""
    return {
        column.name: named.get(column.name) or column.measures or infer_kind(column, times)
        for column in table.columns
        if column.name and (column.kind != "times" or column.name in named)
    }


def infer_kind(column: Column, times: Float64Array | None) -> ColumnKind:
    """The kind of a column of numbers or words, whose rows are in the order of time.

    times: f64[n], seconds of its rows, if it has any.
    """
    name = column.name
    there = ~column.missing
    if column.kind == "words":
        return "diagnostic" if names_logger(name) else "state"
    values = column.values[there]
    quantity = quantity_of(column.measured_in)
    if not values.size:
        return "level"
    middle = float(np.median(values[:: 1 + values.size // ROWS_UNNAMED])) + column.offset
    if names_diagnostic(name, quantity, middle):
        return "diagnostic"
    if _is_angle(column, values) and not column.offset:
        return "angle"
    is_amount = quantity in METERED or (
        quantity in _MAY_ADD_UP and names_amount(name) and not names_rate(name)
    )
    is_stored = names_store(name) or (quantity == "volume" and _runs_down(values))
    is_stored = is_stored and not names_flow(name)
    if not is_never_counted(name, quantity):
        is_named = (is_amount or names_total(name)) and not is_stored
        # A power or the charge of a battery can also rise all day, and fall at midnight.
        own = None if times is None or is_stored or names_measurement(name) else times[there]
        if _is_total(values.astype(np.float64) + column.offset, own, is_named=is_named):
            return "total"
    if is_amount and not is_stored:
        return "amount"
    is_measured = quantity or names_measurement(name)
    return "state" if is_numbered(column) and not is_measured else "level"


def presume_kind(name: str, unit: str, low: float, high: float) -> ColumnKind:
    """The likely kind of a sensor without readings: "angle", "total", "state" or "level".

    low, high: its range. An angle counts only if it can pass a whole turn.
    """
    symbol = stated_unit(unit) or unit_of_name(name)
    quantity = quantity_of(symbol)
    is_open = not quantity and not names_measurement(name)
    is_named = may_name_angle(name) or unit.lower().startswith(("°", "deg"))
    if quantity == "angle" or (is_open and (is_named or (low, high) in ((0, 360), (-180, 180)))):
        # Sixteen compass points end at 337.5 degrees.
        is_radians = symbol == "rad" or abs(high - low - math.tau) < 0.1
        return "angle" if high - low >= 0.9 * (math.tau if is_radians else 360) else "level"
    is_counted = names_total(name)
    if quantity in METERED:
        is_stored = names_store(name) and not names_flow(name)
        return "level" if is_stored else "total"
    is_rate = names_rate(name) or is_never_counted(name, "") or (unit and not symbol)
    if is_counted and quantity in _MAY_ADD_UP and not is_rate:
        return "total"
    is_switch = (low, high) == (0, 1) or names_switch(name)
    return "state" if is_open and not unit and is_switch else "level"


def suggests_radians(column: Column) -> bool:
    """Whether it is in radians, if it is an angle."""
    return (column.measured_in or suggested_unit(column.name)) == "rad"


def _is_angle(column: Column, values: NDArray[np.floating]) -> bool:
    low = float(values.min())
    high = float(values.max())
    if suggests_radians(column):
        # The bare word is also radiation, whose readings can have any range.
        is_round = may_name_angle(column.name) and 0.9 * math.tau < high - low < TURN_MAX
        return (is_round or bool(column.measured_in)) and max(-low, high) < TURN_MAX
    if quantity := quantity_of(column.measured_in):
        return quantity == "angle"
    if not may_name_angle(column.name) or low < -180 or high > 360:
        return False
    return high - low > 270 or (names_direction(column.name) and high > 20)


def _is_total(values: Float64Array, times: Float64Array | None, *, is_named: bool) -> bool:
    """Whether readings only rise, apart from restarts and faults.

    times: of the readings, if daily restarts show a meter.
    is_named: whether the name or the unit suggests a meter.
    """
    rises = int((np.diff(values) > 0).sum())
    if not is_named and (len(values) < ROWS_UNNAMED or rises < RISES_UNNAMED):
        return False
    if rises < RISES_NAMED:
        return False
    # A sum of meters falls by a part when one of them restarts. Amounts fall as often as they rise.
    if only_rises(values) or (is_named and FALLS_APART * (np.diff(values) < 0).sum() <= rises):
        return True
    if is_named and climbs(values):
        return True
    if is_named and is_net(values):  # steady amounts change as little, but they go nowhere
        tenth = len(values) // 10 + 1
        return bool(abs(values[-tenth:].mean() - values[:tenth].mean()) > np.ptp(values) / 2)
    restarts = restart_rows(values)
    if restarts is None:
        return False
    if is_named or times is None:
        return is_named
    # A tank also fills slowly and empties at once, but not at the same time of each day.
    return len(restarts) <= 1 or (_are_daily(times[restarts]) and not is_cycle(values))


def is_cycle(values: Float64Array) -> bool:
    """Whether readings rise by the same steps to the same end, as those of a clock do."""
    values = values[~np.isnan(values)]
    steps = np.diff(values)
    rises = steps[steps > 0]
    ends = values[:-1][steps < 0]
    if not (rises.size and ends.size):
        return False
    step = np.median(rises)
    are_even = np.isclose(rises, step, rtol=0.01).mean() > EVEN_SHARE
    return bool(are_even and np.median(ends) >= values.max() - step)


def _runs_down(values: NDArray[np.floating]) -> bool:
    """Whether readings mostly fall, as in a tank. Amounts fall as often as they rise."""
    lag = 1 + len(values) // ROWS_UNNAMED  # so that the fall exceeds the noise
    changes = values[lag:] - values[:-lag]
    return bool((changes < 0).sum() >= max(RISES_UNNAMED, FALLS_APART * int((changes > 0).sum())))


def _are_daily(times: Float64Array) -> bool:
    days = np.diff(times) / DAY_S
    return bool(np.mean((days > 0.9) & (np.abs(days - np.round(days)) < 0.05)) >= 0.7)


def is_numbered(column: Column) -> bool:
    """Whether whole numbers are numbers of states or classes, not measurements."""
    values = column.values[~column.missing]
    if column.offset or not values.size or (values != np.floor(values)).any():
        return False
    values = np.unique(values)
    if values.size > 2 and (column.measured_in or names_measurement(column.name)):
        return False
    # Classes repeat.
    if len(column) >= REPEATING_ROWS and 2 * values.size > len(column):
        return False
    counted = values[0] in (0, 1) and values[-1] - values[0] == values.size - 1
    if values[0] > 1 and values.size > FEW_NUMBERS:  # for example 40 to 50 % of humidity
        return False
    return values.size <= (NUMBERED_CLASSES_MAX if counted else CLASSES_LIKELY)
