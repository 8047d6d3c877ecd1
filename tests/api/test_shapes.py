"""Models of windows take the other forms of their signal."""

import warnings
import wave as wav

import numpy as np
import pytest

import gossipfl
from gossipfl.errors import DataError
from gossipfl.exports.export import export_model
from tests.api.test_published_signals import wave, write

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

LABELS = np.arange(40) % 2
WINDOWS = np.array([wave(label, 128, 3, n) for n, label in enumerate(LABELS)])
LONG = wave(1, 400, 3)


@pytest.fixture(scope="module")
def model():
    return gossipfl.train((WINDOWS, LABELS), front_end="small")


@pytest.mark.parametrize("form", [np.asarray, np.transpose, np.ndarray.tolist, lambda x: [*x.T]])
def test_one_window_and_a_long_signal_can_have_either_order(model, form):
    with warnings.catch_warnings(action="error"):
        assert model.predict(form(WINDOWS[1])).tolist() == ["1"]
    with pytest.warns(UserWarning, match="cut every 128 rows"):
        assert model.predict(form(LONG)).tolist() == ["1"] * 3
    assert model.rows(form(LONG)).tolist() == [127, 255, 383]


def test_a_file_has_a_signal_or_a_window_in_each_row(model, tmp_path):
    rows = [("sample #", *"xyz"), *((n, *row) for n, row in enumerate(LONG))]
    np.savez(tmp_path / "a.npz", X=LONG.T)
    np.save(tmp_path / "a.npy", LONG)
    for path in (write(tmp_path / "a.csv", rows), tmp_path / "a.npz", tmp_path / "a.npy"):
        assert model.predict(path).tolist() == ["1"] * 3
    wide = write(tmp_path / "b.csv", [[f"v{n}" for n in range(384)], *WINDOWS.reshape(40, -1)])
    assert (model.predict(wide) == LABELS).all()


@pytest.mark.parametrize("readings", [LONG[:50], WINDOWS[:, :, :2], WINDOWS.reshape(40, 64, 6)])
def test_another_shape_is_refused_with_the_right_one(model, readings):
    with pytest.raises(DataError, match="windows of 128 rows x 3 channels"):
        model.predict(readings)


def test_other_numbers_get_a_remedy(model):
    with pytest.raises(DataError, match=r"X\.real, X\.imag"):
        model.predict(WINDOWS + 0j)
    with pytest.warns(UserWarning, match="in the same unit"):
        model.predict((WINDOWS * 9000).astype(np.int16))


def test_channels_are_not_mixed_and_units_not_guessed(tmp_path):
    with wav.open(str(path := tmp_path / "a.wav"), "wb") as file:
        file.setparams((1, 2, 8000, 0, "NONE", ""))
        file.writeframes((LONG[:, 0] * 9000).astype("<i2").tobytes())
    counts = (WINDOWS[:, :, 0] * 9000).astype(np.int16)
    with pytest.raises(DataError, match="divided by 32768"):
        gossipfl.train((counts, LABELS), rate=8000, front_end="small").predict(path)
    model = gossipfl.train((counts / 32768, LABELS), rate=8000, front_end="small")
    assert model.predict(path).tolist() == ["1"] * 3
    with pytest.raises(DataError, match="has 3 channels"):
        model.predict(write(tmp_path / "a.csv", LONG))


@pytest.mark.long
def test_an_option_that_turns_off_the_feature_extractor_says_so(tmp_path):
    turned = WINDOWS.transpose(0, 2, 1)
    with pytest.warns(UserWarning, match="turns off the feature extractor"):
        model = gossipfl.train((turned, LABELS), quantise="int8", epochs=1)
    np.testing.assert_array_equal(model.probabilities(WINDOWS), model.probabilities(turned))
    assert "3 channels x 128 rows" in str(export_model(model.trained, tmp_path / "a.py"))


def test_a_time_among_the_channels_is_named():
    rows = np.c_[np.r_[wave(0, 1500), wave(1, 1500)], np.arange(3000)]
    with pytest.warns(UserWarning, match="x1 rises like a time"):
        gossipfl.train((rows, np.repeat([0, 1], 1500)), rate=50, front_end="small")


@pytest.mark.long
def test_frames_of_sktime_have_a_class_for_each_series():
    pandas = pytest.importorskip("pandas")
    indexed = pandas.concat({-n: pandas.DataFrame(each) for n, each in enumerate(WINDOWS)})
    sorted_labels = pandas.Series(LABELS, -np.arange(40)).sort_index()
    cells = [[pandas.Series(x[: 100 + n % 9]) for x in each.T] for n, each in enumerate(WINDOWS)]
    nested = pandas.DataFrame(dict(enumerate(zip(*cells, strict=True))))
    for frame, labels in ((indexed, sorted_labels), (nested, LABELS)):
        assert (gossipfl.train((frame, labels), front_end="small").predict(frame) == LABELS).all()


def test_export_names_channels_and_operators(model, tmp_path):
    pytest.importorskip("tflite")
    text = "\n".join(export_model(model.trained, tmp_path / "a.tflite"))
    assert "x2 (0.7" in text
    assert "WAV" not in text
    assert f"MicroMutableOpResolver<{text.count(' Add')}> with: AddAbs, AddAdd" in text
    assert "AddSelectV2" in text


def test_a_table_with_a_window_in_each_row_is_judged_by_windows(tmp_path):
    def lines(name, label, seeds):
        rows = [(wave(label, 128, 3, n) + np.array([0, 0, 9.8])).ravel().round(3) for n in seeds]
        return write(tmp_path / name, rows, " ")

    model = gossipfl.train(lines("a.csv", 0, range(0, 240, 2)), anomalies=True)
    assert model.trained.manifest.schema.shape == (128, 3)
    assert model.predict(lines("b.csv", 3, range(9))).all()
    assert not model.predict(lines("c.csv", 0, range(1, 19, 2))).any()


def test_a_log_of_many_similar_sensors_stays_one(tmp_path):
    noise = np.random.default_rng(0).normal(0, 0.1, (100, 64))
    rows = (np.sin(np.arange(100) / 5)[:, None] + noise).round(3)
    model = gossipfl.train(write(tmp_path / "a.csv", rows), anomalies=True, epochs=1)
    assert not model.trained.manifest.schema.extractor


def test_an_array_of_one_object_is_refused(model):
    with pytest.raises(DataError, match="shape"):
        model.predict(np.array(None))
