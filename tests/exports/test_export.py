"""`gossipfl export` and `Model.export` write the format that a file's ending names."""

from pathlib import Path

import numpy as np
import pytest
from click.testing import CliRunner

import gossipfl
from gossipfl.cli.main import gossipfl as command
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError
from gossipfl.exports.model_files import write_model_file
from gossipfl.learning.models.layers import Dense, ReLU
from tests.exports.formats.models import trained


@pytest.fixture
def model(tmp_path: Path) -> str:
    """A file with a model that can be exported to all formats."""
    write_model_file(tmp_path / "my.model", trained((Dense(4), ReLU()), (5,), ("a", "b")))
    return str(tmp_path / "my.model")


def export(path: Path, *flags: str) -> str:
    done = CliRunner().invoke(command, ["export", str(path), *flags], standalone_mode=False)
    if done.exception:
        raise done.exception
    return done.output


def test_the_ending_selects_the_format(tmp_path: Path, model: str) -> None:
    export(tmp_path / "x.npz", "--model", model)
    assert np.load(tmp_path / "x.npz")["classes"].tolist() == ["a", "b"]
    assert "x_run()" in export(tmp_path / "x.h", "--model", model)
    assert "x_run()" in export(tmp_path / "x.npz", "--model", model, "--to", "c")
    export(tmp_path / "x.model", "--model", model)
    assert (tmp_path / "x.model").read_bytes() == Path(model).read_bytes()
    with pytest.raises(ConfigError, match=r"writes no \.onx files"):
        export(tmp_path / "x.onx", "--model", model)
    with pytest.raises(ConfigError, match=r"writes no \.json files: .* or \.h"):
        export(tmp_path / "x.json", "--model", model)
    assert "x_run()" in export(tmp_path / "x.json", "--model", model, "--to", "c")


@pytest.mark.parametrize(
    ("writer", "runtime", "name"),
    [
        ("onnx", "onnxruntime", "ONNX Runtime"),
        ("tflite", "ai_edge_litert", "LiteRT"),
    ],
)
def test_the_command_says_how_much_the_runtime_differs(
    writer: str, runtime: str, name: str, tmp_path: Path, model: str
) -> None:
    pytest.importorskip(writer, reason=f"the writer needs gossipfl[{writer}]")
    pytest.importorskip(runtime)
    told = export(tmp_path / f"x.{writer}", "--model", model)
    assert f"{name} differs from gossipfl by at most" in told


def test_the_command_says_what_c_programs_subtract_from_large_readings(tmp_path: Path) -> None:
    schema = Schema(columns=("air",), target="y", recipe=(ColumnRule(offset=101_325.0),))
    write_model_file(tmp_path / "m", trained((), (1,), schema=schema))
    told = export(tmp_path / "x.h", "--model", str(tmp_path / "m"))
    assert "before the call, subtract 101325 from air" in told


def test_python_writes_the_same_file(tmp_path: Path, model: str) -> None:
    export(tmp_path / "a.h", "--to", "c", "--name", "x", "--model", model)
    gossipfl.load(model).export(tmp_path / "x.h")
    assert (tmp_path / "x.h").read_bytes() == (tmp_path / "a.h").read_bytes()


def test_flags_of_the_c_export_are_refused_elsewhere(tmp_path: Path, model: str) -> None:
    with pytest.raises(ConfigError, match="--name is the prefix of C identifiers"):
        export(tmp_path / "x.npz", "--model", model, "--name", "other")
    write_model_file(tmp_path / "int8", trained((), (5,), ("a", "b"), quantise="int8").integers())
    with pytest.raises(ConfigError, match="NPZ cannot be combined with a model in 8-bit"):
        export(tmp_path / "x.npz", "--model", str(tmp_path / "int8"))
