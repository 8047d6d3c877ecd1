"""Codes for missing readings are found where they stand out, and real readings are never lost."""

import numpy as np
import pytest

from gossipfl.data.cleaning.gaps import lone_codes, mark_sentinels, name_suspects, remove_codes
from gossipfl.data.format import PLAIN
from gossipfl.data.preprocessing.arrays import flat_features
from gossipfl.data.streaming.stream import stream_rows
from gossipfl.data.table import Column
from gossipfl.data.transforms.statistics import Scale
from gossipfl.tasks.reading import infer_schema, read_inputs

ROWS = 600
HALF_HOURS = np.arange(ROWS)
DAY = np.sin(2 * np.pi * HALF_HOURS / 48)
NOISE = np.random.default_rng(3).normal(0, 1, ROWS)
FAULTS = np.arange(40, ROWS, 37)

SENSORS = {
    "outdoor": (8 + 9 * DAY + NOISE).round(2),
    "a year outdoors": (10 + 20 * np.sin(HALF_HOURS / 95) + 3 * NOISE).round(1),
    "room": (21 + DAY + NOISE / 5).round(2),
    "boiler": np.minimum(45 + 41 * np.abs(np.sin(HALF_HOURS / 40)) ** 3 + NOISE / 5, 85).round(2),
    "water that is heated daily": 25 + (60 * np.exp(-((HALF_HOURS % 48 - 9) ** 2) / 12)).round(2),
    "air in ppm": (800 + 600 * np.abs(np.sin(HALF_HOURS / 40)) + 5 * NOISE).round(),
    "sun": (900 * np.maximum(DAY, 0)).round(1),
    "light": (50_000 * np.maximum(DAY, 0) + np.abs(NOISE)).round(),
    "power": np.where(HALF_HOURS % 11 == 0, 2000 + 50 * NOISE, 60 + 9 * NOISE).round(),
    "heat pump": np.maximum(6000 * np.abs(np.sin(HALF_HOURS / 17)) + 300 * NOISE, 0).round(),
    "air pressure": (1000 + 15 * np.sin(HALF_HOURS / 60) + NOISE / 2).round(1),
    "dust": np.exp(2 + 0.8 * NOISE).round(),
    "settings": np.where(HALF_HOURS % 48 < 16, 85.0, 20.0),
}


def missing(readings, kind=np.float32):
    column = Column(name="x", kind="numbers", values=readings.astype(kind))
    mark_sentinels(column)
    return np.flatnonzero(column.missing).tolist()


def put(readings, code, places):
    readings = readings.copy()
    readings[places] = code
    return readings


@pytest.mark.parametrize("name", SENSORS)
def test_real_readings_are_kept(name):
    assert missing(SENSORS[name]) == []


@pytest.mark.parametrize(
    ("name", "codes"),
    [
        ("outdoor", (-127, 85, 999, 999.9, -999, 3276.7, -3276.8, 32767, 65535, 327.67, -196.6)),
        ("a year outdoors", (-127, 999.9, -999, 3276.7, 65535, 6553.5, 888.8)),
        ("room", (-127, 85, 999.9, -45, 130, 327.67)),
        ("boiler", (-127, 999.9, -999, 3276.7, 65535, 655.35)),
        ("air in ppm", (-999, -1e4 + 1, 65535, 32767)),
        ("sun", (-999, 3276.7, 65535)),
        ("light", (-999, -127, 65535)),
        ("power", (-999, 65535, 32767)),
        ("heat pump", (-999, -32768, 65535, 32767)),
        ("air pressure", (-999.9, 3276.7, 9999.9)),
    ],
)
def test_codes_are_missing_readings_whatever_the_range_is(name, codes):
    for code in codes:
        for places in (FAULTS, FAULTS[:1]):
            assert missing(put(SENSORS[name], code, places)) == places.tolist(), code


def test_two_codes_of_one_sensor_are_both_found():
    readings = put(put(SENSORS["outdoor"], -127, FAULTS[::2]), 85, FAULTS[1::2])
    for kind in (np.float32, np.float64):
        assert missing(readings, kind) == FAULTS.tolist()


def test_a_code_within_the_range_is_found_where_it_interrupts_the_curve():
    boiler = SENSORS["boiler"]
    sudden = FAULTS[np.abs(boiler[FAULTS] - 85) > 20]
    assert sudden.size > 5
    assert missing(put(boiler, 85, sudden)) == sudden.tolist()
    air = SENSORS["air in ppm"]
    sudden = FAULTS[np.abs(air[FAULTS] - 999) > 150]
    assert missing(put(air, 999, sudden)) == sudden.tolist()


def test_one_reading_shows_its_code_only_by_the_scale_of_earlier_ones():
    values = np.array([-127, 85, 21, 999], np.float32)
    for mean, deviation, codes in ((9, 5, [0, 1, 3]), (50, 20, [0, 3]), (700, 250, [0])):
        found = lone_codes(values, 0.0, np.abs(values - mean) / deviation)
        assert np.flatnonzero(found).tolist() == codes


def write(path, readings, heating=True):
    lines = [f"{22 - reading / 4:.2f}," * heating + f"{reading:.2f}" for reading in readings]
    path.write_text("\n".join(["heating,"[: 8 * heating] + "outdoor", *lines]) + "\n")
    return path


def test_a_lone_code_is_missing_in_files_and_streams(tmp_path):
    outdoor = SENSORS["outdoor"]
    schema = infer_schema(write(tmp_path / "history.csv", outdoor), "heating")
    scale = Scale(mean=np.array([8], np.float32), inverse_deviation=np.array([0.15], np.float32))
    for code in (-127.0, 3276.7, 85.0):
        row = write(tmp_path / "row.csv", [code], heating=False)
        assert read_inputs(row, schema, PLAIN, scale).values.tolist() == [[8]]
        array = np.array([[code]], np.float32)
        assert flat_features("an array", array, schema, scale).tolist() == [[8]]
        lines = iter(row.read_text().splitlines())
        assert [v.tolist() for _, v, *_ in stream_rows(lines, "pipe", schema, PLAIN, scale)] == [
            [8]
        ]
    # Without a scale, a stream has to show what is usual.
    path = write(tmp_path / "stream.csv", [*outdoor[:50], 85.0, 12.5], heating=False)
    found = stream_rows(iter(path.read_text().splitlines()), "pipe", schema, PLAIN, None)
    assert [v.item() for _, v, *_ in found][-2:] == [0, 12.5]


def test_a_known_code_is_missing_unless_the_file_has_readings_around_it():
    known = [("x", 999.0)]
    for others, found in (([], [0]), ([420, 700], [0]), ([980, 1012], [])):
        column = Column(name="x", kind="numbers", values=np.array([999, *others], np.float32))
        remove_codes(column, known)
        assert np.flatnonzero(column.missing).tolist() == found


@pytest.mark.parametrize(
    ("low", "high", "number", "is_named"),
    [
        (13, 1300, -200, True),
        (-3, 14, -200, True),
        (-3, 14, 255, True),
        (0, 30, -1, False),
        (900, 1000, 0, False),
        (900, 1000, 5, False),
        (0, 2000, 3000, False),
    ],
)
def test_an_unlisted_code_is_named(low, high, number, is_named):
    values = np.linspace(low, high, 200, dtype="f4")
    values[50:80] = number
    notes = name_suspects(Column(name="a", kind="numbers", values=values))
    assert [note.split("add ")[1] for note in notes] == [f"--missing a={number}"] * is_named


def test_a_far_code_does_not_hide_a_nearer_one():
    values = np.linspace(-3, 14, 200, dtype="f4")
    values[50:57] = 4000
    values[90:96] = -200
    notes = name_suspects(Column(name="a", kind="numbers", values=values))
    assert [note.split("add ")[1] for note in notes] == ["--missing a=4000", "--missing a=-200"]


@pytest.mark.parametrize(
    ("readings", "numbers", "are_codes"),
    [
        (np.linspace(0.05, 0.3, 200), [-99999.992], True),
        (np.arange(200) % 7 + 2, [-100_000], True),
        (np.linspace(980, 1030, 200), [9.9e37, -1e30], True),
        (np.linspace(0, 60, 200), [-999.25], True),
        (np.linspace(0.4, 0.6, 200), [2000], False),  # a heater beside its standby
        (np.linspace(0, 90_000, 200), [120_000], False),  # a saturated light sensor
        (np.arange(200) % 2, [100_000], False),
        (np.linspace(0, 30, 200), [-40], False),
    ],
)
def test_a_repeated_number_far_outside_all_readings_is_missing(readings, numbers, are_codes):
    values = np.float32([*readings, *np.repeat(numbers, 10)])
    column = Column(name="a", kind="numbers", values=values)
    _, codes = mark_sentinels(column)
    assert sorted(codes) == pytest.approx(sorted(numbers) * are_codes)
    assert column.missing.sum() == 10 * len(numbers) * are_codes
