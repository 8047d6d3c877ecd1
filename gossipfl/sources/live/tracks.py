"""The latest reading of one sensor, and its part of the unfinished row.

Sums replace the spans of `data/resampling/signal.py`, so memory does not grow with a sensor's rate.
"""

import math
from collections import deque
from collections.abc import Sequence
from typing import Final, NamedTuple

import numpy as np
from attrs import define, field

from gossipfl.common.vocabulary.quantities import stops_when_off
from gossipfl.data.cells.units import find_unit, quantity_of, stated_unit
from gossipfl.data.cells.words import clean_text, is_missing
from gossipfl.data.cleaning.codes import (
    APART_IF_RARE,
    CODES,
    MEASURED,
    RARE,
    SUDDEN_ROWS,
    sudden_codes,
)
from gossipfl.data.cleaning.everyday import is_everyday, names_thermometer
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.records.readings import Summary
from gossipfl.data.resampling.signal import COVERED_MIN
from gossipfl.sources.live.driver import Sensor, Value
from gossipfl.sources.live.expiry import VALID_MIN_S, Pace, has_fallen_to_zero

# Cycles in a row with one reading above 0 that show amounts. A meter can restart just once while
# the node is off.
SURE: Final = 2
WORD_LENGTH_MAX: Final = 40
# A sensor with more different words sends text, such as times or a log.
WORDS_MAX: Final = 32
# Models compute in float32. Devices also send its largest number for "no reading".
NUMBER_MAX: Final = 1e38
# The energy of more decibels would overflow.
DECIBELS_MAX: Final = 2000.0
# Devices whose clock is not set state a Unix time before this one.
DATED_MIN_S: Final = 1e9
# In hundredths, which also finds a code that was scaled, or stored as float32.
_SUSPECTS: Final = {round(100 * code): code for code in CODES}
# What a DS18B20 returns before its first measurement, by unit.
_POWER_UP: Final = {"°C": 85.0, "°F": 185.0, "": 85.0}


@define
class Cycles:
    """Follows a total that says when it has last restarted, as with Home Assistant's `last_reset`.

    A meter of the day has many readings in each cycle. A sensor that begins a new cycle with each
    reading is no meter: each of its readings is an amount.
    cycle, value: of the latest reading.  singles: see `SURE`.
    """

    cycle: str = ""
    value: float = 0.0
    singles: int = 0

    @property
    def are_amounts(self) -> bool:
        return self.singles >= SURE

    def add(self, cycle: str, value: float) -> float:
        """What a reading adds to the sum. One that is repeated adds nothing."""
        is_new = not cycle or cycle != self.cycle
        added = value if is_new else value - self.value
        if added and cycle and self.cycle and not self.are_amounts:
            self.singles = self.singles + 1 if is_new else 0
        self.cycle = cycle
        self.value = value
        return added


def clean_word(text: str) -> str | None:
    """The word of a state, or None if it means that there is no reading."""
    word = printable(text, WORD_LENGTH_MAX)
    return None if is_missing(word) else word


def printable(text: str, length_max: int) -> str:
    """Outside text for terminals and files."""
    # JSON can contain halves of surrogate pairs, which no file can hold.
    text = clean_text(text[: 4 * length_max].encode(errors="replace").decode())
    return text if len(text) <= length_max else f"{text[: length_max - 1]}…"


def _rounded(mean: float) -> float:
    return float(f"{mean:.7g}")


class Retained(NamedTuple):
    """A value that a broker has kept. All times are Unix times.

    from_s: when it arrived.  until_s: when a new one did, or None.  stated_s: see `Sensor`.
    """

    from_s: float
    until_s: float | None
    stated_s: float | None

    def covers(self, time_s: float) -> bool:
        return self.from_s <= time_s < (self.until_s or math.inf)


@define(eq=False)
class Track:
    """One column.

    origin: the place of its address among all, and the name that the driver gave it.
    in_rows: False for diagnostics and text.
    valid_s, sense, cycle, memo, topics, summary, hardware: see `Sensor`.
    value: the latest reading, which may have expired; see `value_at`.
    at_s: when it arrived, or None before the first one.
    first_s, last_s: when the first and the latest reading with a value arrived.
    until_s: when it ends at the latest, because its address is not connected.
    stale: a value of unknown age, to show only.
    retained: the latest value that counted although it was not new.
    delay_s: seconds by which the latest reading is older than its arrival, by its own stamp.
    is_sample, is_invalid: see `Sensor`.
    lag_s: the seconds by which its sender's clock is behind, or 0 if its stamps are believed.
    is_late: whether the latest reading is for earlier rows, as a target or in its message.
    code: the error code that the sensor sends now.
    own_codes: its only error codes, if `--missing` names it. NaN stands for none.
    why_missing: what the driver has said about the latest reading, if that is None.
    known_s, sums: seconds of the unfinished row with a value, and the integrals over them. With a
        summary, `sums` has the sum or the maximum of the row's readings, and their number.
    """

    name: str
    origin: tuple[int, str]
    unit: str = ""
    kind: ColumnKind | None = None
    holds: bool = False
    in_rows: bool = True
    value: Value = None
    at_s: float | None = None
    until_s: float = math.inf
    stale: Value = None
    readings: int = 0
    code: float | None = None
    codes: int = 0
    own_codes: tuple[float, ...] = ()
    why_missing: str = ""
    is_number: bool = False
    is_switch: bool = False
    has_levels: bool = False  # a number other than 0 and 1 has arrived
    words: list[str] = field(factory=list)
    recent: deque[float] = field(factory=lambda: deque(maxlen=MEASURED))
    pace: Pace = field(factory=Pace)
    summed_s: float = 0.0
    known_s: float = 0.0
    sums: tuple[float, float] = (0.0, 0.0)
    valid_s: float | None = None
    sense: str = ""
    cycle: str = ""
    cycles: Cycles = field(factory=Cycles)
    first_s: float | None = None
    last_s: float | None = None
    memo: tuple[tuple[str, ...], ...] = ()
    retained: Retained | None = None
    topics: tuple[str, ...] = ()
    summary: Summary = ""
    hardware: str = ""
    delay_s: float = 0.0
    is_sample: bool = False
    is_invalid: bool = False
    lag_s: float = 0.0
    is_late: bool = False

    @property
    def is_text(self) -> bool:
        return len(self.words) > WORDS_MAX and not self.is_number

    def value_at(self, now_s: float) -> Value:
        """The latest reading, or None if it has expired."""
        return self.value if self.value is not None and self._end_s(now_s) >= now_s else None

    def put(self, value: Value, now_s: float, scale: tuple[float, float] | None = None) -> None:
        """scale: factor and offset from the unit of the reading to that of the column."""
        end_s = self._add_up(now_s)
        self.is_late = False
        if end_s < now_s <= self.until_s and has_fallen_to_zero(self.recent):
            self.pace.has_rested = True
        value = self._checked(value, scale)
        if self.value is None or self.at_s is None or self.until_s < now_s:
            self.pace.report_s = None
        if value is not None and not self.holds:
            self.pace.note(now_s, math.inf if end_s >= now_s else end_s - (self.at_s or 0.0))
        if isinstance(value, float) and (self.cycle or self.kind == "amount"):
            self._count(value)
        elif isinstance(value, float) and self.summary:
            self._summarise(value)
        self.value, self.at_s, self.until_s = value, now_s, math.inf
        self.readings += 1
        if value is not None:
            self.first_s, self.last_s = self.first_s or now_s, now_s

    def note_age(self, sensor: Sensor, value: Value, now_s: float) -> None:
        """Call it before `put`."""
        self.delay_s = 0.0 if sensor.measured_s is None else now_s - sensor.measured_s
        self.is_sample = sensor.is_sample
        self.is_invalid = sensor.is_invalid
        lasting = self.retained if self.retained and self.retained.until_s is None else None
        if sensor.is_retained:
            from_s = lasting.from_s if lasting and self.value in (None, value) else now_s
            is_dated = sensor.stated_s is not None and DATED_MIN_S < sensor.stated_s <= now_s
            self.retained = Retained(from_s, None, sensor.stated_s if is_dated else None)
        elif lasting and value is not None:
            self.retained = lasting._replace(until_s=now_s)

    def close(self, now_s: float, mean_over_s: float | None) -> float | str | None:
        """The cell of the row that ends now.  mean_over_s: its length, if levels are averaged."""
        self._add_up(now_s)
        value = None if self.is_late else self.value_at(now_s)
        known_s = self.known_s
        (first, second) = self.sums
        self.known_s = 0.0
        self.sums = (0.0, 0.0)
        if self.is_switch and known_s:
            return round(first / known_s, 4)
        if self.summary and self.is_number:
            if not second or self.summary == "max":
                return first if second else value
            if self.summary == "energy":
                return round(10 * math.log10(first / second), 2) if first / second > 0 else None
            return _rounded(first / second)
        if self.kind == "amount" and self.is_number:
            return first if known_s or first else None
        is_level = self.has_levels or self.unit or self.kind
        if mean_over_s and self.is_number and is_level and self.kind in (None, "level", "angle"):
            if known_s < COVERED_MIN * mean_over_s:
                return None
            if self.kind == "angle":
                return round(math.atan2(second, first) / self._radians, 4) % (
                    math.tau / self._radians
                )
            return _rounded(first / known_s)
        return float(value) if isinstance(value, bool) else value

    def shift(self, by_s: float) -> None:
        """The clock was set back."""
        self.at_s = None if self.at_s is None else self.at_s + by_s
        self.first_s, self.last_s = (x and x + by_s for x in (self.first_s, self.last_s))
        self.until_s, self.summed_s = self.until_s + by_s, self.summed_s + by_s
        self.pace.report_s = None
        if old := self.retained:
            until_s = old.until_s and old.until_s + by_s
            self.retained = Retained(old.from_s + by_s, until_s, old.stated_s)

    @property
    def _radians(self) -> float:
        return 1.0 if self.unit == "rad" else math.tau / 360

    def _count(self, value: float) -> None:
        added = self.cycles.add(self.cycle, value)
        if self.kind == "total" and self.cycles.are_amounts:
            self.kind = "amount"
            self.sums = (0.0, 0.0)
        if self.kind == "amount":
            self.sums = (self.sums[0] + added, 0.0)

    def _summarise(self, value: float) -> None:
        """Readings count equally, because those of a buffered stream arrive together."""
        total, count = self.sums
        if self.summary == "max":
            total = max(total, value) if count else value
        elif self.summary == "energy":
            total += 10 ** (min(max(value, -DECIBELS_MAX), DECIBELS_MAX) / 10)
        else:
            total += value
        self.sums = total, count + 1

    def paced_s(self, *, is_state: bool) -> float:
        """Seconds for which the sensor's pace lets the latest reading be valid."""
        stops = stops_when_off(self.name, quantity_of(stated_unit(self.unit)))
        return self.pace.valid_s(self.recent, is_state=is_state, stops=stops)

    def _end_s(self, now_s: float) -> float:
        """When the latest reading expires, or now if that is earlier."""
        end_s = min(now_s, self.until_s)
        if self.valid_s is not None and self.at_s is not None:
            return min(end_s, self.at_s + self.valid_s)
        if self.holds or self.at_s is None or end_s - self.at_s <= VALID_MIN_S:
            return end_s
        is_state = not self.is_number or self.kind == "state"
        return min(end_s, self.at_s + self.paced_s(is_state=is_state))

    def _add_up(self, now_s: float) -> float:
        """Adds the time since the last call to the row. Returns `_end_s`."""
        value = self.value
        from_s = self.summed_s
        self.summed_s = now_s
        if value is None:
            return now_s
        end_s = self._end_s(now_s)
        if end_s > from_s and not isinstance(value, str) and not self.is_late:
            seconds = end_s - from_s
            (first, second) = self.sums
            self.known_s += seconds
            if self.kind == "angle":
                angle = value * self._radians
                self.sums = (first + seconds * math.cos(angle), second + seconds * math.sin(angle))
            elif self.kind != "amount" and not (self.summary and self.is_number):
                self.sums = (first + seconds * value, 0.0)
        return end_s

    def _checked(self, value: Value, scale: tuple[float, float] | None) -> Value:
        self.code, self.why_missing = None, ""
        if value is None:
            return None
        if isinstance(value, str):
            return self._word(value)
        if not self.is_number and (isinstance(value, bool) or (self.is_switch and value in (0, 1))):
            self.is_switch = True
            self.recent.append(float(value))
            return bool(value)
        if not -NUMBER_MAX < value < NUMBER_MAX:
            return None
        code = suspected_code(value)
        number = float(value)
        if self.own_codes:
            is_own = any(math.isclose(number, each, rel_tol=1e-6) for each in self.own_codes)
            code = number if is_own else None
        if code is not None and (self.own_codes or self._is_code(code, scale)):
            self.codes = self.codes + 1
            self.code = code
            return None
        if scale is not None:
            number = float(f"{number * scale[0] + scale[1]:.10g}")
        if not self.is_number:
            self.recent.clear()
        self.is_number, self.is_switch, self.codes = True, False, 0
        self.has_levels |= number not in (0, 1)
        self.recent.append(number)
        return number

    def _is_code(self, code: float, scale: tuple[float, float] | None) -> bool:
        factor, offset = scale or (1.0, 0.0)
        recent = [(each - offset) / factor for each in self.recent] if self.is_number else []
        # A value that holds is not sent again, so a setpoint of 85 °C would stay missing.
        repeats = MEASURED if self.holds and not recent else self.codes
        return is_code(code, self.name, self.unit, recent, repeats)

    def _word(self, text: str) -> str | None:
        """A sensor with numbers sends words such as "error" only when it has no reading."""
        word = text if text in self.words else clean_word(text)
        if word is None or self.is_number or self.is_switch:
            return None
        if word not in self.words and not self.is_text:
            self.words.append(word)
        self.recent.append(float(self.words.index(word) if word in self.words else -1))
        return word


def suspected_code(value: float) -> float | None:
    """The code that a finite number equals, or None."""
    code = _SUSPECTS.get(round(100 * value))
    return code if code is not None and abs(value - code) < 1e-4 else None


def is_code(code: float, name: str, unit: str, recent: Sequence[float], repeats: int) -> bool:
    """Whether a suspected code is no reading.

    recent: the latest readings.  repeats: number of codes that have followed them.
    """
    if is_everyday(code, name, unit):
        return False
    if code in RARE:
        if not recent:
            return True
        # A meter passes 655.35, and the power of a house -999.
        low = min(recent)
        high = max(recent)
        margin = max(high - low, APART_IF_RARE * abs(code))
        return not low - margin <= code <= high + margin
    if repeats >= SUDDEN_ROWS or (recent and recent[-1] == code):
        return False
    if names_thermometer(name, unit) and code == _POWER_UP.get(find_unit(unit) or unit):
        return not recent or abs(code - recent[-1]) > APART_IF_RARE * code
    return bool(sudden_codes(np.array(recent, np.float64), np.array([code]))[0])
