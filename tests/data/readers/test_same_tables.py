"""The same table gives the same inputs and targets in every form."""

import datetime as dt
from pathlib import Path
from zoneinfo import ZoneInfo

import attrs
import numpy as np
import pytest

from gossipfl.api.data import find_data
from gossipfl.data.readers.endings import ARRAYS, AUDIO, KINDS, PICTURES, kind_of
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.tasks.reading import propose_schema
from tests.data import sheets
from tests.data.sheets import Shown
from tests.durations import with_smoke

ROWS = 60
START = dt.datetime(2025, 3, 13, 7)


def times(step=dt.timedelta(minutes=10), start=START, rows=ROWS):
    return [start + i * step for i in range(rows)]


def numbers(rng, low=15, high=25, rows=ROWS):
    return rng.uniform(low, high, rows).round(1).tolist()


def words(rng, *known, rows=ROWS):
    return rng.choice(known, rows).tolist()


def shown(rng, code, text, low=15.0, high=25.0, digits=1):
    return [Shown(x, code, text(x)) for x in rng.uniform(low, high, ROWS).round(digits).tolist()]


def german(value):
    return f"{value:,.1f}".translate(str.maketrans(",.", ".,"))


def gaps(rng, cells):
    return [None if rng.random() < 0.2 else cell for cell in cells]


def switch(rng):
    return (rng.random(ROWS) < 0.5).tolist()


def tables():
    """name -> (columns, targets, choices)"""
    rng = np.random.default_rng(7)
    zone = ZoneInfo("Europe/Berlin")
    fan = {"fan": words(rng, "on", "off")}
    plain = {"time": times(), "temp": numbers(rng), "hum": numbers(rng, 30, 70)}
    durations = [dt.timedelta(seconds=int(x)) for x in rng.integers(0, 200_000, ROWS)]
    found = {
        "decimal commas and units": {
            "time": times(),
            "temp": shown(rng, '0.0" °C"', lambda x: f"{german(x)} °C"),
            "power": shown(rng, '0.0" W"', lambda x: f"{german(x)} W", 800, 3000),
        },
        "percentages": {"hum": shown(rng, "0.0%", lambda x: f"{100 * x:.1f}%", 0, 1, 3)},
        "amounts": {
            "price": shown(rng, '"$"#,##0.00', lambda x: f"${x:,.2f}", 100, 3000, 2),
            "cost": shown(rng, "#,##0.00 [$€-407]", lambda x: f"{x:,.2f} €", 100, 3000, 2),
        },
        "scientific numbers": {"x": shown(rng, "0.000E+00", lambda x: f"{x:.3E}", 1e4, 1e5, -1)},
        "durations": {"time": times(), "run": durations},
        "date and time apart": {
            "date": [time.date() for time in times()],
            "at": [time.time() for time in times()],
            "temp": numbers(rng),
        },
        "dates": {"day": [t.date() for t in times(dt.timedelta(days=1))], "temp": numbers(rng)},
        "a time zone": {"time": times(start=START.replace(tzinfo=zone)), "temp": numbers(rng)},
        "switches": {"time": times(), "door": switch(rng), "temp": numbers(rng)},
        "categories": {"room": words(rng, "hall", "bath", "attic"), "temp": numbers(rng)},
        "missing cells": {"time": times(), "temp": gaps(rng, numbers(rng)), "a": numbers(rng)},
        "long names": {"Außentemperatur im Büro, gemessen an der Nordseite (°C)": numbers(rng)},
        "large counters": {"n": (2**33 + rng.integers(0, 2000, ROWS)).tolist()},
        "whole numbers as floats": {"n": rng.integers(0, 90, ROWS).astype(float).tolist()},
        "Unix times": {
            "when": [1741849200 + 600 * i for i in range(ROWS)],
            "temp": numbers(rng),
        },
        "newest first": {name: cells[::-1] for name, cells in plain.items()},
        "repeated rows": {name: [*cells[:-9], *cells[:9]] for name, cells in plain.items()},
    }
    for name, columns in found.items():
        yield name, columns | fan, ("fan",), Choices()
    yield "numbered classes", plain | {"y": rng.integers(0, 4, ROWS).tolist()}, ("y",), Choices()
    yield "predicted durations", plain | {"run": durations}, ("run",), Choices()
    yield "switched target", plain | {"door": switch(rng)}, ("door",), Choices()
    yield "several targets", plain | {"u": numbers(rng), "v": numbers(rng)}, ("u", "v"), Choices()
    yield "last cells empty", plain | {"y": gaps(rng, words(rng, "glad", "sad"))}, ("y",), Choices()
    readings = [str(each) for pair in zip(numbers(rng), fan["fan"], strict=True) for each in pair]
    log = {
        "entity_id": ["sensor.hall", "switch.fan"] * ROWS,
        "state": readings,
        "last_changed": [time for time in times() for _ in range(2)],
    }
    yield "a log of changes", log, ("switch.fan",), Choices()
    one = {"time": [START], "temp": [21.5], "y": [3.25]}
    yield "one row", one, ("y",), Choices(columns=("temp",))
    total = {"kwh": (5000 + rng.uniform(0, 2, ROWS).cumsum()).round(3).tolist()}
    yield "totals", plain | total, ("hum",), Choices(increases=("kwh",))


TABLES = {name: rest for name, *rest in tables()}


def write_document(path, columns):
    sheets.write_document(path, sheets.document_table("Log", columns))


def write_frame(path, columns):
    pandas = pytest.importorskip("pandas")
    frame = pandas.DataFrame({name: sheets.typed(cells) for name, cells in columns.items()})
    return frame


def write_polars(path, columns):
    polars = pytest.importorskip("polars")
    return polars.DataFrame({name: sheets.typed(cells) for name, cells in columns.items()})


def write_parquet(path, columns):
    pytest.importorskip("pyarrow")
    sheets.write_parquet(path, columns)


FORMS = {
    "d.tsv": lambda path, columns: sheets.write_text(path, columns, "\t"),
    "d.csv.gz": sheets.write_text,
    "d.jsonl": sheets.write_json_lines,
    "d.xlsx": sheets.write_excel,
    "d.ods": write_document,
    "d.parquet": write_parquet,
    "pandas": write_frame,
    "polars": write_polars,
}


@pytest.fixture(scope="module")
def read_csv(tmp_path_factory):
    """Reads each table once from a CSV file."""
    known = {}

    def read(name):
        if name not in known:
            columns, targets, choices = TABLES[name]
            path = tmp_path_factory.mktemp("csv") / "d.csv"
            sheets.write_text(path, columns)
            known[name] = propose_schema(path, targets, choices=choices)
        return known[name]

    return read


def test_each_kind_of_file_is_compared():
    no_tables = {kind.endings for kind in (ARRAYS, AUDIO, PICTURES)}
    kinds = {kind_of(Path(form)).endings for form in FORMS} | no_tables
    assert kinds == {kind.endings for kind in KINDS}


@pytest.mark.parametrize("form", with_smoke(FORMS, "d.tsv", "d.jsonl"))
@pytest.mark.parametrize("name", TABLES)
def test_a_table_is_the_same_in_every_form(tmp_path, read_csv, name, form):
    columns, targets, choices = TABLES[name]
    data = FORMS[form](tmp_path / form, columns)
    path = tmp_path / form if data is None else find_data(data)
    one, other = read_csv(name), propose_schema(path, targets, choices=choices)
    labels = tuple(label.lower() for label in other.schema.classes)  # pandas writes True
    assert attrs.evolve(other.schema, classes=labels) == one.schema
    for mine, same in zip(other.examples.dataset.notes, one.examples.dataset.notes, strict=True):
        assert mine == same
    for part in ("features", "targets"):
        mine, same = (getattr(each.examples.dataset, part) for each in (other, one))
        np.testing.assert_allclose(mine, same, rtol=1e-6)
