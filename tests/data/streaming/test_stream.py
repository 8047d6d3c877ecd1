"""Rows from a pipe. The lines that are available at the start determine the format."""

import pytest

from gossipfl.data.format import PLAIN
from gossipfl.data.schema import Schema
from gossipfl.data.streaming.stream import stream_rows
from gossipfl.data.windows import Windowing
from gossipfl.errors import DataError

SCHEMA = Schema(columns=("temp", "hum"), target="door")
ROWS = [[20.5, 40], [21, 41], [1234.5, 42]]
FORMS = {
    "plain": "time,temp,hum\n7:00,20.5,40\n7:10,21,41\n7:20,1234.5,42\n",
    "German": "Zeit;temp;hum\n7:00;20,5;40\n7:10;21;41\n7:20;1.234,5;42\n",
    "below a greeting": "Booting... ok\ntemp:20.5,hum:40\ntemp:21,hum:41\ntemp:1234.5,hum:42\n",
    "above units": "time,temp,hum\nTS,°C,%\n7:00,20.5,40\n7:10,21,41\n7:20,1234.5,42\n",
    "with a time zone": '"T, GMT+01:00",temp,hum\n7:00,20.5,40\n7:10,21,41\n7:20,1234.5,42\n',
    "below titles": '"Station","7"\ntime,temp,hum\n7:00,20.5,40\n7:10,21,41\n7:20,1234.5,42\n',
}


def rows(text, ready=0, schema=SCHEMA):
    lines = iter(text.splitlines(keepends=True))
    return [row.tolist() for _, row, *_ in stream_rows(lines, "pipe", schema, PLAIN, None, ready)]


@pytest.mark.parametrize("ready", [0, 1, 4])
@pytest.mark.parametrize("form", FORMS)
def test_rows_are_read_alike_with_any_number_of_available_lines(form, ready):
    if form != "German" or ready == 4:  # the decimal mark is ambiguous in the first row alone
        assert rows(FORMS[form], ready) == ROWS


@pytest.mark.parametrize("greeting", ["hello\nSensor ready\nWiFi connected\n", "# by pump 2\n"])
@pytest.mark.parametrize(("header", "form"), [("", "temp={} hum={}\n"), ("temp hum\n", "{} {}\n")])
def test_a_row_below_greetings_does_not_wait_for_the_next_line(greeting, header, form):
    text = greeting + header + "".join(form.format(*row) for row in ROWS)
    lines = iter(text.splitlines(keepends=True))
    first = next(stream_rows(lines, "pipe", SCHEMA, PLAIN, None))
    assert first.values.tolist() == ROWS[0]
    assert len([*lines]) == len(ROWS) - 1


def test_forecasts_from_a_pipe_use_the_past_of_the_target():
    schema = Schema(columns=("temp",), target="temp", windowing=Windowing(length=2, horizon=1))
    assert rows(FORMS["plain"], schema=schema) == [[20.5], [21], [1234.5]]


@pytest.mark.parametrize("ready", [0, 4])
@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("a,b\n1,2\n3,4\n5,6\n", "no column 'temp', 'hum' among 'a', 'b'"),
        ("1,2\n3,4\n5,6\n7,8\n", "no line names the columns"),
        ("home/temp 20.5\nhome/hum 40\nhome/temp 21\nhome/hum 41\n", "one value only; write"),
    ],
)
def test_invalid_pipes_are_refused(text, said, ready):
    with pytest.raises(DataError, match=said):
        rows(text, ready)
