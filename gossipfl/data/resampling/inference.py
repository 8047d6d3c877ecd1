"""Infers the kind of a column from its name, its unit and its readings."""

import math
import re
from collections.abc import Mapping
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float64Array
from gossipfl.common.time_units import DAY_S
from gossipfl.common.vocabulary.names import any_word, name_words
from gossipfl.data.cells.unit_table import METERED
from gossipfl.data.cells.units import quantity_of, stated_unit, unit_of_name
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
# Volts of a cell that powers a sensor. Larger batteries are machines.
CELL_MAX_V: Final = 4.5


_MEASURES: Final = any_word(
    r"temp|temperature?|setpoint|humidity|pressure|power|energy|voltage|ppm|lux|price"
    r"|consumption|verbrauch|leistung|solltemperatur"
)
_DIAGNOSTIC: Final = any_word(
    r"up ?time|rssi|lqi|link ?quality|snr|dbm|signal (?:strength|level|quality)|wi ?fi"
    r"|heap|free (?:mem|memory|ram)|(?:boot|restart|reboot|mqtt) count|millis|f ?cnt|last seen"
    r"|(?:switch|cover|light) \d temperature t ?[cf]"  # inside a Shelly relay
)
_BATTERY: Final = re.compile(
    r"\b(?:v ?bat+|bat|batt|battery|batterie|akku)"
    r"(?: (?:level|percent|percentage|pct|voltage|volts?|m ?v|v|ok|low|state|status))*$"
)
_ANGLE: Final = any_word(
    r"\w*direction|dir|wind ?dir|wdir|wd|heading|bearing|azimuth|yaw|course|compass|angle|deg"
    r"|\w*richtung|\w*winkel"
)
_TOTAL: Final = any_word(
    r"totals?|meter|counter|cumulative|accumulated|lifetime|odometer|today|daily|session|sum"
    r"|\w*zähler\w*|gesamt\w*|heute"
)
_SWITCH: Final = re.compile(
    r"\b(?:switch|relay|contact|door|motion|presence|state|status|mode|on off|schalter)$"
)
_MAY_ADD_UP: Final = ("", "length", "area", "mass", "charge", "information")
_AMOUNT: Final = any_word(
    r"energy|energie|consumption|consumed|usage|\w*verbrauch|\w*verbruik|consommation|consumo"
    r"|yield|ertrag|rain|rainfall|regen"
    r"|precip|precipitation|niederschlag|pulses|impulse|visitors|steps|cost|costs"
)
_RATE: Final = any_word(
    r"rate|intensity|probability|chance|price|power|leistung|voltage|current|factor|frequency"
    r"|temp|temperature|cpu|memory|disk"
)
# What is in a battery or a tank, unless the name also says that it flows in or out.
_STORED: Final = any_word(
    r"soc|stored|remaining|available|level|capacity|content|state of (?:charge|energy)|tank"
    r"|reservoir|cistern|\w*stand|\w*inhalt|\w*kapazität|battery|batt?|batterie|akku|speicher"
)
_FLOWS: Final = any_word(
    r"(?:dis)?charg(?:ed|ing)|discharge|input|output|out|import\w*|export\w*|throughput|added"
    r"|consumption|consumed|used|usage|\w*ladung|\w*verbrauch|to|from"
)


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
    name = name_words(column.name)
    there = ~column.missing
    if column.kind == "words":
        return "diagnostic" if _DIAGNOSTIC.search(name) else "state"
    values = column.values[there]
    quantity = quantity_of(column.measured_in)
    if not values.size:
        return "level"
    needs_middle = name.endswith("signal") or _BATTERY.search(name)
    middle = float(np.median(values)) + column.offset if needs_middle else 0.0
    if names_diagnostic(name, quantity, middle):
        return "diagnostic"
    if _is_angle(name, values, quantity) and not column.offset:
        return "angle"
    is_amount = quantity in METERED or (
        quantity in _MAY_ADD_UP and bool(_AMOUNT.search(name)) and not _RATE.search(name)
    )
    is_stored = bool(_STORED.search(name)) or (quantity == "volume" and _runs_down(values))
    is_stored = is_stored and not (_FLOWS.search(name) or _TOTAL.search(name))
    if not is_never_counted(name, quantity):
        is_named = (is_amount or bool(_TOTAL.search(name))) and not is_stored
        # A power or the charge of a battery can also rise all day, and fall at midnight.
        own = None if times is None or is_stored or _MEASURES.search(name) else times[there]
        if _is_total(values.astype(np.float64) + column.offset, own, is_named=is_named):
            return "total"
    if is_amount and not is_stored:
        return "amount"
    is_measured = quantity or _MEASURES.search(name)
    return "state" if is_numbered(column) and not is_measured else "level"


def presume_kind(sensor: str, unit: str, low: float, high: float) -> ColumnKind:
    """The likely kind of a sensor without readings: "angle", "total", "state" or "level".

    low, high: its range. An angle counts only if it can pass a whole turn.
    """
    name = name_words(sensor)
    symbol = stated_unit(unit) or unit_of_name(sensor)
    quantity = quantity_of(symbol)
    is_open = not quantity and not _MEASURES.search(name)
    is_named = bool(_ANGLE.search(name)) or unit.lower().startswith(("°", "deg"))
    if quantity == "angle" or (is_open and (is_named or (low, high) in ((0, 360), (-180, 180)))):
        # Sixteen compass points end at 337.5 degrees.
        is_radians = symbol == "rad" or abs(high - low - math.tau) < 0.1
        return "angle" if high - low >= 0.9 * (math.tau if is_radians else 360) else "level"
    is_counted = bool(_TOTAL.search(name))
    if quantity in METERED:
        is_stored = _STORED.search(name) and not (is_counted or _FLOWS.search(name))
        return "level" if is_stored else "total"
    is_rate = _RATE.search(name) or is_never_counted(name, "") or (unit and not symbol)
    if is_counted and quantity in _MAY_ADD_UP and not is_rate:
        return "total"
    is_switch = (low, high) == (0, 1) or _SWITCH.search(name)
    return "state" if is_open and not unit and is_switch else "level"


def names_diagnostic(name: str, quantity: str, middle: float) -> bool:
    """Whether a column describes its logger.  name: from `name_words`.  middle: a usual value."""
    if _DIAGNOSTIC.search(name):
        return True
    if name.endswith("signal"):  # in dBm
        return middle < -20
    if not _BATTERY.search(name) or quantity not in ("", "share", "voltage"):
        return False
    if quantity == "voltage" or "volt" in name:
        return middle <= CELL_MAX_V or 1000 <= middle <= 1000 * CELL_MAX_V
    return True


def _is_angle(name: str, values: NDArray[np.floating], quantity: str) -> bool:
    if quantity:
        return quantity == "angle"
    low = float(values.min())
    high = float(values.max())
    if not _ANGLE.search(name) or low < -180 or high > 360:
        return False
    # A bearing is also a part of a machine, and degrees are also those of temperatures.
    return high - low > 270 or (bool(re.search(r"dir|richtung", name)) and high > 20)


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
    # A tank also fills slowly and empties at once, but not at the same time of each day.
    return is_named or (times is not None and (len(restarts) <= 1 or _are_daily(times[restarts])))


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
    if values.size > 2 and (column.measured_in or _MEASURES.search(name_words(column.name))):
        return False
    # Classes repeat.
    if len(column) >= REPEATING_ROWS and 2 * values.size > len(column):
        return False
    counted = values[0] in (0, 1) and values[-1] - values[0] == values.size - 1
    if values[0] > 1 and values.size > FEW_NUMBERS:  # for example 40 to 50 % of humidity
        return False
    return values.size <= (NUMBERED_CLASSES_MAX if counted else CLASSES_LIKELY)
