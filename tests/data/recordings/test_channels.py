"""Clocks, counters and settings are told from the channels of captures and fast tables."""

from collections.abc import Callable
from pathlib import Path

import attrs
import numpy as np
import pytest
from click.testing import CliRunner

from gossipfl.cli.main import gossipfl
from gossipfl.data.cleaning.channels import CLOCK, COUNTER, counting
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.readers.text.preamble import stated_rate
from gossipfl.data.recordings.clips import find_recordings
from gossipfl.data.recordings.examples import read_recordings, reading_all
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.schema_inference.recordings import propose_recordings
from gossipfl.data.table import number_column
from gossipfl.data.windows import Windowing
from tests.data.recordings.test_folders import schema_for
from tests.data.schema_inference.test_signals import proposed

ROWS = np.arange(300)
NAMES = ("bad/1.csv", "bad/2.csv", "ok/1.csv", "ok/2.csv")


def write(folder: Path, head: str, row: Callable[[int], str], names=NAMES) -> Path:
    """Each x in a row becomes a reading."""
    rng = np.random.default_rng(0)
    for name in names:
        texts = (row(i).replace("x", "{:.3f}").format(*rng.normal(size=40)) for i in ROWS)
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(head + "\n".join(texts) + "\n")
    return folder


def propose(folder: Path, *target: str, **choices):
    return propose_recordings(folder, target, Windowing(), Choices(**choices), PLAIN)


@pytest.mark.parametrize(
    ("values", "reason"),
    [
        (ROWS % 16, COUNTER),
        (np.r_[0:100, 140:180, 100:140, 180:300] * 0.02, CLOCK),
        (ROWS // 10 * 0.1, CLOCK),
        (ROWS % 50 / 50, ""),
        (np.round(100 * np.sin(ROWS / 30)), ""),
    ],
)
def test_clocks_and_counters_are_told_from_waves(values, reason: str) -> None:
    assert counting(number_column("", values.astype(float))) == reason


@pytest.mark.parametrize(
    ("text", "rate_hz"),
    [
        ("%Sample Rate = 250 Hz", 250),
        ("X,CH1,Start,Increment,\nSequence,Volt,-6.0e-02,1.0e-04,", 10_000),
        ("Delta_X\t0,000500\t0,000500", 2000),
        ("Sample Rate,100,100", 100),
        ("Sampling frequency (kHz): 25.6", 25_600),
        ("Sample rate: 48,000 Hz", 48_000),
        ("# dt = 4 µs", 250_000),
        ("Sample rate: 30 min", 0),
        ("Sample interval: 10", 0),
        ("dt,fs,offs 50", 0),
    ],
)
def test_a_stated_rate_is_found(text: str, rate_hz: float) -> None:
    assert stated_rate(text.splitlines()) == rate_hz


@pytest.mark.long
@pytest.mark.parametrize(
    ("head", "row", "columns", "rate_hz"),
    [
        ("", lambda i: f"{(i + 40 * (100 < i < 140)) / 50} x x", ("channel 1", "channel 2"), 50),
        ("", lambda i: f"9,{i % 256},x,x", ("column 3 of 4", "column 4 of 4"), 0),
        ("# fs = 2 kHz\n", lambda _: "x x", ("column 1 of 2", "column 2 of 2"), 2000),
        ("%Sample Rate = 250 Hz\nPacket,a,b\n", lambda i: f"{i % 64},x,192", ("a",), 250),
        ("Model,A\nUnits,V\nTIME,CH1\n", lambda i: f"{i / 1000},x", ("CH1 [V]",), 1000),
        ("Model,A\nSource,B\nTIME,CH1\n", lambda i: f"{i / 1000},x", ("CH1",), 1000),
        (
            "timestamp,rel_time,a\n",
            lambda i: f"{1295405261000 + int(i) * 5_000_000},{i / 200},x",
            ("a",),
            200,
        ),
    ],
)
def test_captures_have_channels_and_a_rate(head, row, columns, rate_hz, tmp_path: Path) -> None:
    proposal = propose(write(tmp_path, head, row))
    assert (proposal.schema.row_columns, proposal.schema.rate_hz) == (columns, rate_hz)
    assert proposal.notes[1].startswith("channels: ")
    assert "--rate" in proposal.notes[2]
    assert {*read_recordings(tmp_path, proposal.schema, PLAIN).recordings} == {0, 1, 2, 3}


def test_options_choose_columns_by_number(tmp_path: Path) -> None:
    write(tmp_path, "", lambda _: "7,x,x")
    schema = propose(tmp_path, columns=("1",), without=("last",)).schema
    assert schema.row_columns == ("column 1 of 3", "column 2 of 3")
    assert (read_recordings(tmp_path, schema, PLAIN).features[:, 0] == 7).all()


def test_a_rate_for_a_model_without_one_is_reported(tmp_path: Path) -> None:
    schema = schema_for(write(tmp_path, "a,b\n", lambda _: "x,x"))
    reading = reading_all(tmp_path, schema, attrs.evolve(PLAIN, rate=200.0))
    reading.all()
    assert "200 Hz has no effect" in reading.notes()[0]


def test_other_sensors_are_not_mixed_in(tmp_path: Path) -> None:
    write(tmp_path, "a (g)\n", lambda _: "x", [f"{x}/acc_{i}.csv" for x in "ab" for i in "12"])
    proposal = propose(write(tmp_path, "a (deg/s)\n", lambda _: "x", ["a/gyro_1.csv"]))
    assert "differ in their columns" in proposal.hints[0]
    assert '--where "name1=acc"' in proposal.hints[1]
    assert "left out (has 'a (deg/s)'" in read_recordings(tmp_path, proposal.schema, PLAIN).notes[0]


@pytest.mark.parametrize(
    ("name", "target"),
    [("A-{}-heavy_12.5Hz_1.4.csv", "name2"), ("{}01.csv", "name2"), ("{}_7/a.csv", "stem1")],
)
def test_any_part_of_a_name_can_be_the_label(name: str, target: str, tmp_path: Path) -> None:
    write(tmp_path, "", lambda _: "x", map(name.format, ("row", "squat")))
    assert schema_for(tmp_path, target).classes == ("row", "squat")


@pytest.mark.parametrize("table", ["labels.csv", "bearings.csv"])
def test_a_table_can_label_folders(table: str, tmp_path: Path) -> None:
    write(tmp_path, "", lambda _: "x", [f"35Hz/b{i}/{j}.csv" for i in "12" for j in "12"])
    (tmp_path / table).write_text("bearing,fault\nb1,cage\nb2,outer\n")
    clips = find_recordings(tmp_path, FileFormat()).clips
    assert [clip.labels for clip in clips] == [("cage",)] * 2 + [("outer",)] * 2


def test_labels_without_file_names_get_a_remedy(tmp_path: Path) -> None:
    write(tmp_path, "", lambda _: "x x", ["acc_exp01.txt", "acc_exp02.txt"])
    (tmp_path / "labels.txt").write_text("1 1 5 0 100\n2 1 7 0 100\n")
    assert "start_row" in str(CliRunner().invoke(gossipfl, ["train", str(tmp_path)]).exception)


def test_a_folder_of_wide_tables_gets_channels_and_a_feature_extractor(tmp_path: Path) -> None:
    write(tmp_path, "", lambda i: f"{i / 100} {i // 100} {i % 64} 1{' x' * 33}", "abcde")
    for each in [*tmp_path.iterdir()]:
        each.rename(each.with_suffix(".dat"))
    found = proposed(tmp_path, target="2", labels=["0="], window=64)
    assert (found.schema.shape, found.schema.classes) == ((64, 33), ("1", "2"))
    assert found.schema.extractor is not None
    assert "column 3 (counts rows); column 4 (always the same)" in found.notes[1]


def test_bad_results_on_raw_windows_name_the_feature_extractor(tmp_path: Path) -> None:
    write(tmp_path, "", lambda _: "x", [f"{x}/{i}.csv" for x in "ab" for i in range(4)])
    options = ["train", str(tmp_path), "--front-end", "none", "--window", "16"]
    assert "--front-end full" in CliRunner().invoke(gossipfl, options).stderr


def test_a_signal_that_is_called_like_an_index_is_a_channel(tmp_path):
    folder = write(tmp_path, "id,sample,y\n", lambda i: f"{i // 100},x,x")
    assert schema_for(folder).columns == ("sample", "y")
