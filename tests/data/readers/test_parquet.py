"""A Parquet file gives the same examples as the equal CSV file."""

import sys

import numpy as np
import pytest

from gossipfl.data.schema_inference.opening import survey_file
from gossipfl.data.windows import Windowing
from gossipfl.errors import DataError
from gossipfl.tasks.reading import infer_schema, propose_schema, read

TEXT = "a,b,y,z\n1,2.5,glad,1\n3,4,sad,2\n5,6.25,glad,4\n"


def test_without_pyarrow_the_error_names_the_install_command(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "pyarrow", None)
    monkeypatch.setitem(sys.modules, "pyarrow.parquet", None)
    with pytest.raises(DataError, match=r"pip install 'gossipfl\[parquet\]'"):
        infer_schema(tmp_path / "x.parquet", "y")


@pytest.fixture
def files(tmp_path):
    """The same rows as CSV and as Parquet."""
    pa = pytest.importorskip("pyarrow")
    import pyarrow.parquet

    columns = {"a": [1, 3, 5], "b": [2.5, 4, 6.25], "y": ["glad", "sad", "glad"], "z": [1, 2, 4]}
    pyarrow.parquet.write_table(pa.table(columns), tmp_path / "d.parquet")
    (tmp_path / "d.csv").write_text(TEXT)
    return tmp_path / "d.csv", tmp_path / "d.parquet"


def write(path, **columns):
    import pyarrow as pa
    import pyarrow.parquet

    pyarrow.parquet.write_table(pa.table(columns), path)
    return path


@pytest.mark.parametrize(
    ("target", "windowing"),
    [
        ("z", Windowing()),
        (("z", "b"), Windowing()),
        ("b", Windowing(length=2)),
        ("b", Windowing(horizon=1)),
    ],
)
def test_parquet_and_csv_files_give_the_same_examples(files, target, windowing):
    targets = (target,) if isinstance(target, str) else target
    csv, parquet = (propose_schema(path, targets, windowing).schema for path in files)
    assert csv == parquet
    one, other = (read(path, schema=csv) for path in files)
    np.testing.assert_array_equal(one.features, other.features)
    np.testing.assert_array_equal(one.targets, other.targets)
    assert one.columns == other.columns


def test_text_columns_are_classes(files):
    import attrs

    schema = infer_schema(files[1], "y")
    assert schema.classes == ("glad", "sad")
    assert read(files[1], schema=schema).targets.tolist() == [0, 1, 0]
    counted = attrs.evolve(schema, columns=3)
    assert read(files[1], schema=counted).features.shape == (3, 3)
    with pytest.raises(DataError, match="3 feature columns, but the cluster has 2"):
        read(files[1], schema=attrs.evolve(schema, columns=2))


def test_times_and_missing_readings_are_handled_as_in_text_files(tmp_path):
    pytest.importorskip("pyarrow")
    when = np.array(["2025-03-03T07:10", "2025-03-03T07:00", "2025-03-03T07:05"], "datetime64[s]")
    columns = {"a": [2.0, None, 6.0], "b": [1, 2, 3], "y": ["on", "off", "off"]}
    path = write(tmp_path / "gaps.parquet", when=when, **columns)
    found = read(path, schema=infer_schema(path, "y"))
    # Sorted by time, with the median for the missing reading.
    assert found.features.tolist() == [[4, 1, 2], [6, 0, 3], [2, 0, 1]]
    assert found.targets.tolist() == [0, 0, 1]


def test_errors_name_position_and_remedy(files, tmp_path):
    schema = infer_schema(files[1], "y")
    good = {"a": [1.0, 2.0], "b": [1.0, 2.0], "y": ["glad", "sad"], "z": [1, 2]}
    for changed, said in [
        ({"a": ["x", "y"]}, "column 'a': 'x' is not a number"),
        ({"a": [[1], [2]]}, "column 'a': holds list<.*; convert it"),
        ({"y": ["angry", "angry"]}, "line 0, column 'y': angry is no class"),
        ({"y": [None, None]}, "column 'y': empty in all rows"),
        ({"y": ["glad", "sad"][:0], "a": [], "b": [], "z": []}, "no rows"),
    ]:
        with pytest.raises(DataError, match=said):
            read(write(tmp_path / "bad.parquet", **(good | changed)), schema=schema)
    with pytest.raises(DataError, match="no column 'y' among 'a'"):
        read(write(tmp_path / "bad.parquet", a=[1], b=[2], z=[3]), schema=schema)
    with pytest.raises(DataError, match=r"cannot read .*none\.parquet"):
        read(tmp_path / "none.parquet", schema=schema)


@pytest.mark.parametrize("kept", [0, 3, 40, -1])
def test_damaged_files_are_refused(files, tmp_path, kept):
    schema = infer_schema(files[1], "y")
    (tmp_path / "cut.parquet").write_bytes(files[1].read_bytes()[:kept])
    with pytest.raises(DataError, match="damaged or not a Parquet file"):
        read(tmp_path / "cut.parquet", schema=schema)


def test_large_files_are_refused_before_they_are_read(files, monkeypatch):
    monkeypatch.setattr("gossipfl.data.readers.parquet_source.TABLE_BYTES_MAX", 10)
    with pytest.raises(DataError, match="keep fewer rows"):
        infer_schema(files[1], "y")


def test_a_large_total_is_no_time(tmp_path):
    pytest.importorskip("pyarrow")
    when = np.datetime64("2026-03-02T00:00:00") + np.arange(50) * np.timedelta64(3600, "s")
    total = 1_840_000_000 + 444_000 * np.arange(50) + np.arange(50) % 7
    path = write(tmp_path / "plug.parquet", total=total, when=when, y=np.arange(50) % 9 / 2)
    assert infer_schema(path, "y").columns == ("total",)
    assert infer_schema(path, "total").target == ("total",)


def test_columns_of_all_types_are_read_like_text(tmp_path):
    pa = pytest.importorskip("pyarrow")
    odd_ns = 1_741_849_200_000_000_001
    columns = {
        "time": pa.array([odd_ns, odd_ns + 600 * 10**9, None], pa.timestamp("ns", "UTC")),
        "since": pa.array([odd_ns, odd_ns + 1, odd_ns + 2]),
        "counter": pa.array([2**60 + 1, 2**60 + 2**20, None]),
        "unsigned": pa.array([2**63 + 1, 5, None], pa.uint64()),
        "half": pa.array(np.array([1.5, 2, 3], np.float16)),
        "amount": pa.array(["1.50", "2.25", "3"]).cast(pa.decimal128(5, 2)),
        "view": pa.array(["on", "off", None], pa.string_view()),
        "bytes": pa.array([b"on", b"\xff", None]),
        "took": pa.array([97_380, 60, None], pa.duration("s")),
        "at": pa.array([27_000 * 10**9, 60 * 10**9 + 1, None], pa.time64("ns")),
        "room": pa.array(["hall", "bath", "hall"]).dictionary_encode(),
        "air": pa.array([{"temp": 20.5, "at": {"m": 3}}, {"temp": 21, "at": {"m": 4}}, None]),
        "sensor.temp": pa.array(["21,5 °C", "22,5 °C", ""]),
        "tags": pa.array([[1], [2, 3], None]),
        "map": pa.array([[("a", 1)], None, None], pa.map_(pa.string(), pa.int64())),
    }
    findings = survey_file(write(tmp_path / "all.parquet", **columns))
    assert {each.name: each.column.cell(0) for each in findings} == {
        "time": 1_741_849_200,
        "since": pytest.approx(1_741_849_200),
        "counter": pytest.approx(2**60),
        "unsigned": pytest.approx(2**63),
        "half": 1.5,
        "amount": 1.5,
        "view": "on",
        "bytes": "on",
        "took": 97_380,
        "at": 27_000,
        "room": "hall",
        "air.temp": 20.5,
        "air.at.m": 3,
        "sensor.temp": 21.5,
    }


def test_a_column_of_lists_is_left_out_with_a_note(tmp_path):
    pytest.importorskip("pyarrow")
    rows = {"temp": [20.5, 21.5, 22], "tags": [[1], [2], []], "door": ["open", "shut", "open"]}
    proposal = propose_schema(write(tmp_path / "d.parquet", **rows), ("door",))
    assert proposal.schema.columns == ("temp",)
    assert proposal.examples.dataset.notes == ("tags: holds list<element: int64>, left out",)


def test_row_labels_of_pandas_have_no_name_as_in_csv_files(tmp_path):
    pytest.importorskip("pyarrow")
    path = write(tmp_path / "d.parquet", temp=[20.5, 21.5], __index_level_0__=["a", "b"])
    assert [each.name for each in survey_file(path)] == ["temp", ""]


def test_two_columns_with_the_same_name_get_numbers_as_in_csv_files(tmp_path):
    pa = pytest.importorskip("pyarrow")
    import pyarrow.parquet

    table = pa.table([pa.array([1.5]), pa.array([2.5]), pa.array(["x"])], names=["a", "a", "y"])
    pyarrow.parquet.write_table(table, tmp_path / "d.parquet")
    cells = {each.name: each.column.cell(0) for each in survey_file(tmp_path / "d.parquet")}
    assert cells == {"a": 1.5, "a 2": 2.5, "y": "x"}
