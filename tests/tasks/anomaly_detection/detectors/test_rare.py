"""Rare readings in the normal rows: faults are left out, and states are learnt."""

import numpy as np
import pytest

from gossipfl.exports.model_files import decode_trained
from gossipfl.tasks.anomaly_detection.detectors.rare import find_rare
from tests.tasks.anomaly_detection.detectors.motor import blamed, learn, sump, write

ROWS = np.arange(2400)


def weather(seed=1):
    return 8 + 5 * np.sin(ROWS / 46) + np.random.default_rng(seed).normal(0, 0.1, len(ROWS))


def with_glitches(count, values):
    rng, column = np.random.default_rng(2), weather()
    column[rng.choice(len(ROWS), count, replace=False)] = rng.choice(values, count)
    return column


def with_fault(first, end):
    return weather() + 60 * ((first <= ROWS) & (end > ROWS))


def decisions(*columns, switches=0):
    rows = np.column_stack(columns).astype("f4")
    return {each.is_state for each in find_rare(rows, len(columns) - switches, switches)}


@pytest.mark.parametrize(
    "column",
    [
        with_glitches(1, [6000]),
        with_glitches(100, [6000]),
        with_glitches(20, [-900, 45, 6000]),
        with_glitches(20, np.arange(100, 5000)),
        with_fault(700, 1200),
    ],
    ids=["one", "code", "both sides", "random", "long"],
)
def test_glitches_and_a_long_fault_are_faults(column):
    assert decisions(column) == {False}


def test_what_recurs_or_has_a_switch_is_a_state():
    is_on = (ROWS >= 700) & (ROWS < 720)
    assert decisions(weather() + 60 * (ROWS % 700 < 30)) == {True}
    assert decisions(weather() + 60 * (ROWS % 288 == 9)) == {True}
    assert decisions(weather() + 60 * is_on, is_on, switches=1) == {True}


def test_ordinary_columns_have_no_rare_readings():
    rng = np.random.default_rng(3)
    coarse = 32 - (rng.random(len(ROWS)) < 0.01) + rng.normal(0, 0.005, len(ROWS))
    assert not decisions(weather(), rng.exponential(1, len(ROWS)), coarse, ROWS % 100 < 30)


@pytest.mark.parametrize(
    "column", [with_glitches(20, [6000]), with_fault(700, 1100)], ids=["glitches", "long"]
)
def test_train_names_faults_and_stays_sensitive(run, tmp_path, column):
    path, later = tmp_path / "m.model", weather(4)
    data = write(tmp_path / "normal.csv", {"air": column})
    train = "train", "--data", str(data), "--anomalies", "--epochs", "2", "--output", str(path)
    _, output, errors = run(*train)
    assert "left out as faults, so such readings will be unusual (--rare normal" in errors
    assert "normal air: 2.9 to 13.2" in output
    model = decode_trained(path.read_bytes())
    assert model.manifest.schema.target_scale[0][1] < 4
    later[[300, 600, 900]] = column.max(), 30, -15
    found = blamed(model, write(tmp_path / "later.csv", {"air": later})) != ""
    assert found[[300, 600, 900]].all()
    assert found.sum() < 10
    assert "learnt as states of the machine" in run(*train, "--rare", "normal")[2]


@pytest.mark.parametrize("rare", ["", "normal"])
def test_a_rare_state_has_limits_of_its_own(tmp_path, rare):
    model, later = learn(write(tmp_path / "normal.csv", sump(6000, 1)), rare=rare), sump(3000, 3)
    assert not (blamed(model, write(tmp_path / "later.csv", later)) != "").any()
    later["power"][150:153] = 250
    later["power"][450:456] = 400 + np.arange(6)
    later["power"][750] = 30
    found = blamed(model, write(tmp_path / "later.csv", later)) != ""
    assert found[[150, 455, 750]].all()


def test_a_rare_state_can_be_declared_a_fault(run, tmp_path):
    data = write(tmp_path / "normal.csv", sump(6000, 1))
    train = "train", "--data", str(data), "--anomalies", "--epochs", "1"
    assert "% of the rows), 38" in run(*train)[1]
    _, output, errors = run(*train, "--rare", "faults")
    assert "left out as faults" in errors
    assert "% of the rows" not in output
