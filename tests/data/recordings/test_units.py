"""Stated units of captures and streams are converted to those of the model."""

import numpy as np
import pytest

from gossipfl.common.addresses import parse_source_address
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.recordings.captures import open_recording
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.schema_inference.recordings import propose_recordings
from gossipfl.data.windows import Windowing
from gossipfl.errors import DataError
from gossipfl.sources.windows.address import parse_stream
from gossipfl.sources.windows.pcm import Block
from gossipfl.sources.windows.problems import Problems
from gossipfl.sources.windows.receiver import Receiver

VALUES = np.round(np.sin(np.arange(300)), 3)


def model(name):
    return Schema(columns=(name,), target="y", windowing=Windowing(length=8), captures=True)


def written(path, name, behind=""):
    path.parent.mkdir(exist_ok=True)
    path.write_text(f"{name}\n" + "".join(f"{each}{behind}\n" for each in VALUES))
    return path


def received(content, query, schema, given):
    address = parse_stream(parse_source_address(f"stdin://?{query}"), given)
    receiver = Receiver(address, schema, given, Problems())
    receiver.read(iter([content]))
    receiver.end()
    return np.concatenate([x.item.rows for x in receiver if isinstance(x.item, Block)])


@pytest.mark.parametrize(
    ("own", "option", "wanted", "factor"),
    [
        ("x (g)", "", "x [m/s^2]", 9.80665),
        ("x [m/s²]", "", "x (mg)", 1000 / 9.80665),
        ("x (rad/s)", "", "x (deg/s)", 180 / np.pi),
        ("x [mV]", "", "x [V]", 1e-3),
        ("x", "g", "x [m/s²]", 9.80665),
        ("x (counts)", "", "x (Counts)", 1),
    ],
)
def test_a_file_lines_and_raw_floats_get_the_unit_of_the_model(
    own, option, wanted, factor, tmp_path
):
    given, schema = FileFormat(unit=(("x", option),) * bool(option)), model(wanted)
    path, raw = written(tmp_path / "a.csv", own), VALUES.astype("<f4").tobytes()
    lines = path.read_bytes().partition(b"\n")[2]
    for rows in (
        next(open_recording(path, given, schema).blocks()),
        received(lines, f"names={own}", schema, given),
        received(raw, f"pcm=f32le&rate=100&names={own}", schema, given),
    ):
        np.testing.assert_allclose(rows[:, 0], VALUES * factor, 1e-5)


def test_another_quantity_is_refused_and_a_missing_unit_is_noted(tmp_path):
    schema = model("x [m/s²]")
    with pytest.raises(DataError, match="but the model takes"):
        open_recording(written(tmp_path / "a.csv", "x [rad/s]"), PLAIN, schema)
    with pytest.raises(DataError, match="but the model takes"):
        received(b"1.5\n2.5\n", "names=x [rad/s]", schema, PLAIN)
    (note,) = open_recording(written(tmp_path / "b.csv", "x"), PLAIN, schema).notes
    assert "is taken for m/s²" in note


def test_a_new_model_has_the_usual_unit_also_if_only_cells_state_it(tmp_path):
    for name in "a/1.csv", "a/2.csv":
        written(tmp_path / name, "x,y", " mV,1")
    written(tmp_path / "b/3.csv", "x [V],y", ",1")
    found = propose_recordings(tmp_path, (), Windowing(), Choices(), PLAIN)
    assert found.schema.columns == ("x [mV]",)
    assert not [hint for hint in found.hints if "differ" in hint]
    assert np.abs(found.sample.features[found.sample.targets == 1]).max() > 990
