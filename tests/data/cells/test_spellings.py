"""Cells in the notations of spreadsheets, loggers and different countries."""

from datetime import UTC, datetime

import numpy as np
import pytest

from gossipfl.data.cells import numbers
from gossipfl.data.cells.counts import are_times, is_doubtful, pass_like, to_seconds
from gossipfl.data.cells.numbers import NumberParser, find_decimal
from gossipfl.data.cells.times import parse_times
from gossipfl.data.cells.words import clean_text, find_name, is_missing


@pytest.mark.parametrize(
    ("decimal", "cell", "number", "unit"),
    [
        (".", "₹ 1,23,456.50", 123456.5, "₹"),
        (".", "($1,234.50)", -1234.5, "$"),
        (",", "12,5-", -12.5, ""),
        (",", "1 234,50 €", 1234.5, "€"),
        (",", "21,125 °C", 21.125, "°C"),
        (",", "0.125", 0.125, ""),
        (".", "２０．７", 20.7, ""),
        (".", "52°30'12.0\"N", 52.50333, ""),
        (".", "13.5°W", -13.5, ""),
        (".", "7h 32min", 27_120, "s"),
        (".", "0x02A5", 677, ""),
        (".", "<0.5", 0.5, ""),
        (".", "--.-", None, ""),
        (".", "#WERT!", None, ""),
    ],
)
def test_numbers_are_read_with_their_unit(decimal, cell, number, unit):
    parser = NumberParser(decimal)
    (found,) = parser.parse([cell])
    assert (parser.unit, parser.odd) == (unit, 0)
    assert np.isnan(found) if number is None else found == pytest.approx(number)


@pytest.mark.parametrize("cell", ["12 34", "20250313 0700", "12:30", "3/4", "A1", "9" * 5000 + "x"])
def test_cells_that_resemble_numbers_are_refused(cell):
    parser = NumberParser()
    assert np.isnan(parser.parse([cell])).all()
    assert parser.odd == 1


def test_several_thousands_separators_identify_the_decimal_mark():
    assert find_decimal(["1.234.567"]) == ","
    assert find_decimal(["12,34,567.5"]) == "."
    assert find_decimal(["1,234"]) is None


def test_the_first_decimal_comma_decides_unless_other_cells_can_contradict_it(monkeypatch):
    assert find_decimal(["2,5", "1,234,567", "2,345,678"]) == "."
    assert find_decimal(["2,5", "3.5", "4.5"]) == "."
    examined = []
    monkeypatch.setattr(numbers, "_tidied", lambda cell: examined.append(cell) or cell)
    assert find_decimal(f"{n},5" for n in range(1000)) == ","
    assert examined == ["0,5"]


SEVEN = "2025-03-03T07:00:00"


@pytest.mark.parametrize(
    ("cell", "time", "utc"),
    [
        ("Mon Mar  3 07:00:00 2025", SEVEN, False),
        ("Mon Mar 03 2025 08:00:00 GMT+0100 (Central European Standard Time)", SEVEN, True),
        ("2025-03-03 08:00:00 CET", SEVEN, True),
        ("2025-03-03T08:00:00+01:00", SEVEN, True),
        ("2025-03-03 08:00:00 CET+0100", SEVEN, True),
        ("2025-03-03 08:00 +0100 CET", SEVEN, True),
        ("2025-03-03 08:00 UTC+1", SEVEN, True),
        ("2025-03-02 23:00 PST", SEVEN, True),
        ("2025-03-03 17:00 AEST", SEVEN, True),
        ("2025-03-03 07:00:00,250", "2025-03-03T07:00:00.250", False),
        ("20250303 0700", SEVEN, False),
        ("3. März 2025 07:00 Uhr", SEVEN, False),
        ("3 août 2025 07:00", "2025-08-03T07:00:00", False),
        ("25-03-13 7:05p", "2025-03-13T19:05:00", False),
        ("3.3.2025 7.00", SEVEN, False),
        ("03.03.2025 07:00 - 03.03.2025 07:15", SEVEN, False),
        ("03/03/2025 07:00:00 AM - 07:05:00 AM", SEVEN, False),
        ("2025-W10", "2025-03-03T00:00:00", False),
        ("2025-W10-2", "2025-03-04T00:00:00", False),
        ("2025-03", "2025-03-01T00:00:00", False),
    ],
)
def test_times_are_read_in_many_notations(cell, time, utc, recwarn):
    (seconds,), is_utc = parse_times([cell], "a column")
    assert (datetime.fromtimestamp(seconds, UTC).replace(tzinfo=None), is_utc) == (
        datetime.fromisoformat(time),
        utc,
    )
    assert not recwarn.list


@pytest.mark.parametrize(
    ("name", "numbers", "steps"),
    [
        ("Date", [45719, 45720], 86_400),
        ("time", [45719.2916666667, 45719.3333333333], 3600),
        ("time", [43200.25, 43200.5], 0.25),
        ("datenum", [739689.25, 739689.5], 21_600),
        ("date", [20250228, 20250301], 86_400),
        ("x", [202503130755, 202503130800], 300),
        ("HHMM", [755, 800], 300),
        ("minutes since 1970", [29030820, 29030825], 300),
    ],
)
def test_numbers_can_represent_times(name, numbers, steps):
    values = np.array(numbers, np.float64)
    assert are_times(name, values) or name == "x"
    assert np.diff(to_seconds(name, values)[0]) == pytest.approx(steps, abs=0.01)


@pytest.mark.parametrize("cell", ["07:15", "07:15-07:30", "07:15 - 07:30", "07:15:00.000+01:00"])
def test_times_can_lack_a_date(cell):
    assert parse_times([cell], "a column") == (26_100, False)


def test_numbers_like_2025030323_are_dates_with_an_hour():
    seconds, is_utc, _ = to_seconds("MESS_DATUM", np.array([2025030323.0, 2025030400.0]))
    assert (seconds.tolist(), is_utc) == ([1741042800, 1741046400], False)
    assert to_seconds("time", np.array([2025030323.0, 2025030399.0]))[1]


def test_names_are_found_despite_other_units_and_spelling():
    names = ("Temp, °C (LGR S/N: 1)", "Power W", "hum", "Hum ", "flow (l/min)")
    assert find_name("Temp, °F (LGR S/N: 2)", names) == names[0]
    assert find_name("power_w", names) == "Power W"
    assert find_name("HUM", names) is None  # ambiguous: two names match
    assert find_name("flow", names) == names[-1]
    assert find_name("(" * 100_000, names) is None


def test_control_characters_and_line_ends_are_removed_from_text():
    assert clean_text("\x1b[31mred\x1b[0m\nhot\t\x07\u202etub ") == "red hot tub"
    assert [is_missing(text) for text in ("---", "#NV", "#1")] == [True, True, False]


SEVEN_S = 1_740_985_200.0
HOURS = 3600.0 * np.arange(50)
RISING = 1.84e9 + np.cumsum(np.arange(50) % 7 * 1e4 + 4e5)


@pytest.mark.parametrize(
    ("name", "values", "is_time"),
    [
        ("energy_mWh", RISING, False),
        ("plug", RISING, False),
        ("plug", 1e3 * RISING, False),
        ("received", SEVEN_S + HOURS + 40, True),
        ("device", 1e3 * (1.4e9 + HOURS + 5), True),  # its date was never set
    ],
)
def test_large_numbers_are_times_if_they_pass_like_the_clock(name, values, is_time):
    assert are_times(name, values)
    assert is_doubtful(name, values)
    assert pass_like(SEVEN_S + HOURS, name, values) == is_time
