"""Data frames are read by the rules for files."""

import io
import pickle
import tempfile

import numpy as np
import pytest

import gossipfl
from gossipfl.api.data import find_data
from gossipfl.errors import ConfigError, DataError, TooFewRows


@pytest.fixture
def pd():
    return pytest.importorskip("pandas")


@pytest.fixture
def pl():
    return pytest.importorskip("polars")


@pytest.fixture(params=["pandas", "polars"])
def library(request):
    return pytest.importorskip(request.param)


@pytest.fixture
def plants(library):
    rows = [f"{['fern', 'basil'][i % 2]},{i % 9},{['no', 'yes'][i % 2]}" for i in range(200)]
    return library.read_csv(io.StringIO("\n".join(["plant,light,watered", *rows, ""])))


def cells(frame, **options):
    columns = gossipfl.read(frame, **options).columns
    return {name: [None if x != x else x for x in each.tolist()] for name, each in columns.items()}


def test_a_data_frame_is_read_like_the_equal_file(library, rooms):
    expected = gossipfl.read(rooms, target="window")
    found = gossipfl.read(library.read_csv(rooms), target="window")
    assert found.kinds == expected.kinds
    assert found.features.tolist() == expected.features.tolist()
    assert found.targets.tolist() == expected.targets.tolist()


def test_a_model_learns_predicts_and_evaluates_a_frame_without_any_file(
    plants, tmp_path, monkeypatch
):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "missing"))
    model = gossipfl.train(plants, target="watered", epochs=20)
    assert model.evaluate(plants).score == 1
    assert model.predict(plants)[:3].tolist() == ["no", "yes", "no"]


def test_a_folder_with_the_name_of_the_frame_is_not_read(plants, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / str(find_data(plants))).mkdir()
    assert gossipfl.read(plants, target="watered").features.shape[0] == 200


def test_a_frame_can_be_sent_to_another_process(plants):
    sent = pickle.loads(pickle.dumps(find_data(plants)))
    assert sent.rows.names == ["plant", "light", "watered"]
    assert sent.rows.cells(0, 2).to_list() == ["fern", "basil"]


def test_a_frame_without_columns_is_refused(library):
    with pytest.raises(TooFewRows, match="the data frame: has no column"):
        gossipfl.read(library.DataFrame())


def test_where_selects_rows(plants):
    assert cells(plants, where={"plant": "Fern"})["watered"] == ["no"] * 100
    with pytest.raises(TooFewRows, match="the data frame: no row has plant=oak"):
        gossipfl.read(plants, where={"plant": "oak"})


def test_a_comparison_asks_for_the_column_of_devices(plants):
    with pytest.raises(DataError, match="the data frame: which rows are of which device"):
        gossipfl.compare_devices(plants, target="watered")


def test_a_replay_asks_for_files(plants):
    with pytest.raises(ConfigError, match="give the path of a file or folder"):
        gossipfl.replay(plants)


@pytest.mark.long
def test_a_comparison_finds_the_devices_in_a_column(plants):
    gains = gossipfl.compare_devices(
        plants, group="plant", target="light", predict="value", rounds=1
    )
    assert sorted(device["name"] for device in gains.devices) == ["basil", "fern"]


def test_types_of_pandas_keep_their_values_and_gaps(pd):
    frame = pd.DataFrame(
        {
            "count": pd.array([3, None, 5], "Int64"),
            "level": pd.array([0.5, 1.5, None], "Float32"),
            "door": pd.array([True, None, False], "boolean"),
            "mode": pd.Categorical(["eco", None, "n/a"], ["unused", "eco", "n/a"]),
            "stage": pd.Categorical([10, 20, None]),
            "mixed": pd.Series([1.5, "2,5", pd.NA], dtype=object),
            "lists": [[1], [2], None],
        }
    )
    assert cells(frame) == {
        "count": [3, None, 5],
        "level": [0.5, 1.5, None],
        "door": ["True", "", "False"],
        "mode": ["eco", "", ""],
        "stage": [10, 20, None],
        "mixed": [1.5, 2.5, None],
        "lists": ["[1]", "[2]", ""],
    }


def test_an_index_of_times_orders_the_rows(pd):
    index = pd.date_range("2025-03-30 01:00", periods=3, freq="h", tz="Europe/Berlin", name="time")
    found = gossipfl.read(pd.DataFrame({"flow": [1.0, 2.0, 3.0]}, index)[::-1]).columns
    assert found["flow"].tolist() == [1, 2, 3]
    assert found["time"].tolist() == index.tz_convert(None).tolist()


@pytest.mark.parametrize("header", [0, [0, 1]])
def test_a_line_of_units_converts_the_readings(pd, header):
    rows = np.arange(100.0) % 7
    model = gossipfl.train(pd.DataFrame({"power [W]": 1000 * rows, "y": rows / 2}), target="y")
    frame = pd.read_csv(io.StringIO("power,air\nkW,°C\n2,20\n5,21\n"), header=header)
    assert model.predict(frame).tolist() == model.predict([[2000], [5000]]).tolist()


def test_names_of_pandas_become_texts(pd):
    values = np.arange(8.0).reshape(2, 4)
    levels = pd.MultiIndex.from_product([["all"], ["hall", "bath"], ["air", "light"]])
    assert [*cells(pd.DataFrame(values, columns=levels))][:2] == ["hall air", "hall light"]
    assert [*cells(pd.DataFrame(values, columns=[*"abab"]))] == ["a", "b", "a 2", "b 2"]


def test_several_columns_can_have_nan_as_their_label(pd):
    frame = pd.DataFrame([[1, 2], [3, 4]], columns=[float("nan"), float("nan")])
    assert [*cells(frame).values()] == [[1, 3], [2, 4]]


@pytest.mark.parametrize("step", [1, -1])
def test_a_model_reads_the_booleans_of_either_library(pd, pl, step):
    door = np.arange(200) % 3 == 0
    columns = {"door": door, "air": np.sin(np.arange(200)), "is_cold": door}
    own, other = [pd.DataFrame(columns), pl.DataFrame(columns)][::step]
    model = gossipfl.train(own, target="is_cold", epochs=20)
    assert model.classes == (("False", "True") if step == 1 else ("false", "true"))
    expected = [model.classes[each] for each in door.tolist()]
    assert model.predict(other).tolist() == expected
    assert model.predict(pl.DataFrame(columns).to_dicts()).tolist() == expected
    assert model.evaluate(other).score == 1


@pytest.mark.filterwarnings("ignore:training limits 1 row")
def test_a_frame_is_not_changed_and_is_read_anew_by_each_call(pd):
    flow = np.sin(np.arange(300))
    frame = pd.DataFrame({"flow": np.where(np.arange(300) == 5, -9999, flow), "power": 3 * flow})
    frame["air"] = np.arange(300) % 7
    before = frame.copy()
    model = gossipfl.train(frame, target="power", epochs=1)
    first = model.predict(frame)
    assert frame.equals(before)
    frame.loc[0] = frame.loc[1]
    assert model.predict(frame)[0] == pytest.approx(first[1])


def test_numbered_columns_are_those_of_a_file_without_a_header(pd, tmp_path):
    frame = pd.DataFrame(np.random.default_rng(0).normal(20, 3, (50, 3)).round(2))
    frame.to_csv(tmp_path / "raw.csv", header=False, index=False)
    model = gossipfl.train(frame, target="last", epochs=1)
    assert model.inputs == ("column 1 of 3", "column 2 of 3")
    assert model.predict(frame).tolist() == model.predict(tmp_path / "raw.csv").tolist()
    of_arrays = gossipfl.train((frame[[0, 1]], frame[2]), epochs=1)
    assert of_arrays.predict(frame).tolist() == of_arrays.predict(frame[[1, 0]]).tolist()


def test_nested_types_of_polars_are_read_as_in_json_lines(pl, tmp_path):
    frame = pl.DataFrame(
        {
            "air": [{"temp": 20.5, "at": {"m": 3}}, {"temp": 21.0, "at": {"m": 4}}],
            "phases": [[1.5, 2.5], [3.5, None]],
            "fixed": pl.Series([[1, 2], [3, 4]], dtype=pl.Array(pl.Int32, 2)),
            "samples": [[0.0, 2.0] * 20, [1.0, 5.0] * 20],
        }
    )
    frame.write_ndjson(tmp_path / "rows.jsonl")
    assert cells(frame) == cells(tmp_path / "rows.jsonl")
    assert cells(frame)["samples.std"] == [1, 2]
