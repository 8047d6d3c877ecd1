"""Each row of the data gets its own prediction, in the order of the data."""

import numpy as np
import pytest

import gossipfl
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.windows import Windowing


def make_model(*weights, columns=("a",), **settings):
    """A model that adds the inputs times `weights`."""
    schema = Schema(columns=columns, target="y", **settings)
    manifest = Manifest(cluster="home", schema=schema, layers=(), standardise="none")
    return gossipfl.Model(TrainedModel(manifest, np.array([*weights, 0], np.float32), None))


@pytest.fixture
def put(tmp_path):
    def write(*rows, header="time,a", name="new.csv"):
        (tmp_path / name).write_text("\n".join([header, *rows]) + "\n")
        return tmp_path / name

    return write


DAY = [f"2026-03-09 {hour:02}:00" for hour in range(24)]


@pytest.mark.parametrize(
    ("times", "values"),
    [
        (DAY[:4], [1, 2, 3, 4]),
        (DAY[3::-1], [1, 2, 3, 4]),
        ([DAY[5], DAY[1], DAY[9]], [1, 2, 3]),
        ([DAY[5], DAY[1], DAY[1], DAY[5]], [1, 2, 2, 1]),
        ([DAY[1], "", DAY[3], DAY[2]], [1, 2, 3, 4]),
        ([*DAY[:5], "Total"], [1, 2, 3, 4, 5, 15]),
        ([*DAY[4::-1], "", ""], [1, 2, 3, 4, 5, 15, 3]),
    ],
)
def test_a_file_in_any_order_gets_a_prediction_for_each_row(put, times, values):
    rows = [f"{time},{value}" for time, value in zip(times, values, strict=True)]
    assert make_model(2).predict(put(*rows)).tolist() == [2 * value for value in values]


def test_a_repeated_row_of_a_meter_gets_the_same_prediction(put):
    """The increase since the row before, in the order of time."""
    model = make_model(1, increases=("a",))
    rows = [f"{DAY[hour]},{total}" for hour, total in ((4, 90), (3, 60), (3, 60), (2, 50))]
    found = model.predict(put(*rows, ",290"))
    assert found[:3].tolist() == [30, 10, 10]
    assert len(found) == 5


def test_a_window_is_predicted_at_its_last_row_in_the_order_of_the_file(put):
    model = make_model(0, 0, 1, windowing=Windowing(length=3))
    rows = [f"{DAY[hour]},{hour}" for hour in range(7)]
    assert model.predict(put(*rows)).tolist() == [2, 3, 4, 5, 6]
    assert model.predict(put(*reversed(rows))).tolist() == [6, 5, 4, 3, 2]
    assert model.predict(put(*rows, rows[4])).tolist() == [2, 3, 4, 5, 6, 4]
    assert model.predict(put(*rows, "Total,21")).tolist() == [2, 3, 4, 5, 6]


def test_predictions_of_windows_can_be_assigned_to_their_rows(put):
    model = make_model(0, 1, windowing=Windowing(length=2))
    hours = [*range(23, 3, -1), 0]  # the oldest row is before a pause
    times, values = [DAY[hour] for hour in hours], [float(hour) for hour in hours]
    file = put(*(f"{time},{value}" for time, value in zip(times, values, strict=True)))
    for readings in (file, frame_of(time=times, a=values)):
        assert model.rows(readings).tolist() == list(range(19))
        assert model.predict(readings).tolist() == hours[:19]
    assert model.rows(np.zeros((3, 2, 1))).tolist() == [0, 1, 2]


def test_a_folder_is_predicted_file_by_file(put, tmp_path):
    put(f"{DAY[5]},1", f"{DAY[4]},2", name="a.csv")
    put(f"{DAY[4]},2", f"{DAY[1]},3", name="b.csv")
    assert make_model(1).predict(tmp_path).tolist() == [1, 2, 2, 3]


def test_rows_with_few_or_no_readings_are_rows(put):
    model = make_model(1, 100, columns=("a", "b"))  # medians replace missing readings: 2 and 2
    rows = ("1,1", ",", "", "3,", ",3")
    with pytest.warns(UserWarning, match="no prediction for 1 row"):
        np.testing.assert_equal(model.predict(put(*rows, header="a,b")), [101, np.nan, 203, 302])
    with pytest.warns(UserWarning, match="no prediction for 1 row"):
        found = make_model(1).predict(put("1", '""', "", "3", header="a"))
    np.testing.assert_equal(found, [1, np.nan, 3])


def test_a_table_with_one_sensor_in_each_row_has_the_last_reading_of_the_others(put):
    model = make_model(1, 100, columns=("a", "b"))
    rows = [f"{DAY[n]},{n if n % 2 else ''},{'' if n % 2 else n}" for n in range(1, 13)]
    found = model.predict(put(*reversed(rows), header="time,a,b"))
    assert found[::-1][1:].tolist() == [
        (n if n % 2 else n - 1) + 100 * (n - 1 if n % 2 else n) for n in range(2, 13)
    ]


def frame_of(**columns):
    return pytest.importorskip("pandas").DataFrame(columns)


NAN = float("nan")
RULES = (ColumnRule(fill=20, offset=1000), ColumnRule(fill=5, marked=True))


def test_missing_readings_are_replaced_alike_in_files_frames_and_arrays(put):
    model = make_model(1, 100, 10_000, columns=("a", "b"), recipe=RULES)
    expected = [1 + 200, 20 + 300, 4 + 500 + 10_000]
    file = put("1001,2", ",3", "1004,", header="a,b")
    a, b = [1001, NAN, 1004], [2, 3, NAN]
    assert model.predict(file).tolist() == expected
    assert model.predict(frame_of(b=b, a=a)).tolist() == expected
    assert model.predict(frame_of(b=b, note=["x", "y", "z"], a=a)).tolist() == expected
    assert model.predict(frame_of(b=b, a=list(map(str, a)))).tolist() == expected
    assert model.predict(np.transpose([a, b, [0, 0, 0]])).tolist() == expected
    assert model.predict(frame_of(a=[], b=[])).tolist() == []


def test_a_window_keeps_its_last_reading_and_takes_none_of_another_window():
    model = make_model(1, 10, 100, windowing=Windowing(length=3))
    windows = np.array([[[7.0], [NAN], [8]], [[NAN], [1], [2]]])
    median = np.median([7, 7, 8, 1, 2])
    assert model.predict(windows).tolist() == [877, 210 + median]
    assert np.isnan(windows).sum() == 2


def test_arrays_with_missing_readings_train_a_model():
    rng = np.random.default_rng(0)
    rows = rng.normal(0, 1, (300, 2))
    labels = np.where(rows[:, 0] > 0, "warm", "cold")
    rows[::7, 1] = NAN
    model = gossipfl.train((rows, labels), epochs=30)
    assert (model.predict(rows) == labels).mean() > 0.9
