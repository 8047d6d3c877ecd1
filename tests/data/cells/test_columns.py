"""A column that is converted as a whole gets the values that its cells get one by one."""

import datetime
import math

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from gossipfl.data.cells import times as times_module
from gossipfl.data.cells.numbers import NumberParser
from gossipfl.data.cells.plain_numbers import plain_numbers
from gossipfl.data.cells.text_array import TextArray
from gossipfl.data.cells.times import read_moments

NUMERALS = st.text("0123456789", max_size=20)
CELLS = st.one_of(
    st.builds(
        "{}{}{}{}".format, st.sampled_from(["", "-", "+", " "]), NUMERALS, st.just("."), NUMERALS
    ),
    st.floats().map(repr),
    st.text("0123456789.,+-e _\0\nä", max_size=6),
)


@given(st.lists(st.text(max_size=80) | st.just("\ud800")))
def test_texts_come_back_as_they_were(cells):
    assert TextArray.of(cells).tolist() == cells
    assert TextArray.of(cells)[::-2].tolist() == cells[::-2]


@given(st.lists(CELLS), st.sampled_from(".,"))
def test_a_plain_number_has_the_bits_that_the_parser_gives(cells, decimal):
    cells += [cell.replace(".", ",") for cell in cells]
    values, is_odd = plain_numbers(TextArray.of(cells), decimal)
    for cell, value, odd in zip(cells, values.tolist(), is_odd, strict=True):
        parser = NumberParser(decimal)
        (expected,) = parser.parse([cell]).tolist()
        assert math.isnan(value) if odd else value.hex() == expected.hex()
        assert odd or not parser.odd


@pytest.mark.parametrize("cell", ["", " ", "-0", " 21.5 ", "+.5", "1e-3", "0.30000000000000004"])
def test_usual_numbers_and_gaps_are_not_odd(cell):
    assert not plain_numbers(TextArray.of([cell, "NA", "3 kW"]), ".")[1][0]
    assert not plain_numbers(TextArray.of([cell.replace(".", ",")]), ",")[1][0]


FORMS = [
    "{0:%d.%m.%Y %H:%M:%S}",
    "{0.month}/{0.day}/{0.year} {0:%I:%M %p}",
    " {0:%d/%m/%y} {0.hour}h{0:%M} ",
    "{0:%b} {0.day}, {0:%Y %H:%M:%S}",
    "{0:%d-%b-%Y %H:%M:%S,%f}",
    "{0:%Y/%m/%d %H:%M} +0{1}00",
    "{0:%d.%m.%Y %H.%M} Uhr",
    "{0:%H:%M:%S.%f}",
    "{0:%d.%S.%Y}",
]


@pytest.mark.parametrize("form", FORMS)
def test_times_of_one_form_need_the_patterns_only_for_a_few_cells(form, monkeypatch):
    start = datetime.datetime(2024, 9, 8)
    cells = [form.format(start + datetime.timedelta(seconds=613.7 * n), n % 2) for n in range(1000)]
    cells[::97] = ["", "soon", "1.1.2024", "Mär 3, 2025", *["12:00"] * 7]
    expected = np.concatenate([read_moments([cell]) for cell in cells])
    parsed = []
    read_parts = times_module.read_parts
    monkeypatch.setattr(times_module, "read_parts", lambda x: parsed.append(x) or read_parts(x))
    assert read_moments(cells).tobytes() == expected.tobytes()
    assert len(parsed) < (250 if "%S.%Y" in form else 60)  # half of those are no dates
