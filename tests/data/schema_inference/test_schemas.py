"""The schema that follows from a data file."""

import numpy as np
import pytest

from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError, DataError
from gossipfl.tasks.reading import infer_schema, read
from tests.data.small_files import GOOD, savez, write


@pytest.mark.parametrize(
    ("moods", "classes"),
    [
        (["sad", "glad", "sad"], ("glad", "sad")),
        (["10", "9", "-1"], ("-1", "9", "10")),
        (["0.5", "1", "2"], ()),
    ],
)
def test_the_schema_is_inferred_from_a_csv_file(tmp_path, moods, classes):
    path = write(tmp_path, "wet,mood,warm\n" + "".join(f"1,{mood},2\n" for mood in moods))
    schema = infer_schema(path, "mood")
    assert schema == Schema(columns=("wet", "warm"), target="mood", classes=classes)
    assert len(read(path, schema=schema)) == 3


@pytest.mark.parametrize(
    ("text", "target", "message"),
    [
        (GOOD, None, "name the column to predict"),
        (GOOD, "joy", "no column 'joy'"),
        ("a,b\n", "b", "no rows"),
        ("a,b\n" + "1,21\n2,21\n" * 20, "b", "the target is always 21"),
        ("a,b\n1,x\n", "b", "1 different labels, not 2 to 1000"),
        ("a,b\n" + "".join(f"1,id{i}\n" for i in range(1001)), "b", "1001 different labels"),
    ],
)
def test_errors_explain_why_no_schema_can_be_inferred(tmp_path, text, target, message):
    with pytest.raises(DataError, match=message):
        infer_schema(write(tmp_path, text), target)


@pytest.mark.parametrize(
    ("shape", "dimensions", "seen"),
    [
        ((2, 3), (), (3,)),
        ((2,), (), (1,)),
        ((2, 4, 3), (4, 3), (4, 3)),
        ((2, 2, 2, 1), (2, 2, 1), (2, 2, 1)),
    ],
)
def test_the_schema_stores_the_dimensions_of_npz_examples(tmp_path, shape, dimensions, seen):
    path = savez(tmp_path, X=np.ones(shape), y=[0, 1])
    schema = infer_schema(path)
    assert (schema.dimensions, schema.shape) == (dimensions, seen)
    assert read(path, schema=schema).features.shape == (2, schema.inputs)


def test_classes_are_inferred_from_an_npz_file(tmp_path):
    found = infer_schema(savez(tmp_path, X=np.zeros((3, 5)), y=[3, 10, 3]))
    assert found == Schema(columns=5, target="y", classes=("3", "10"))
    assert (found.inputs, found.outputs) == (5, 2)


@pytest.mark.parametrize(
    "changes",
    [
        {"columns": ()},
        {"columns": 0},
        {"columns": 10**6},
        {"columns": ("a", "a")},
        {"columns": ("y",)},
        {"classes": ("a",)},
        {"classes": ("a", "a")},
        {"values": 0},
        {"dimensions": (2, 1)},
    ],
)
def test_invalid_schemas_are_refused(changes):
    with pytest.raises(ConfigError):
        Schema(**{"columns": ("a",), "target": "y", **changes})


def test_a_file_without_a_named_target_shows_its_columns(tmp_path):
    path = tmp_path / "readings.csv"
    path.write_text("warm,mood\n1,sad\n2,glad\n")
    with pytest.raises(DataError, match="with --target; it has 'warm', 'mood'"):
        infer_schema(path, "y")
