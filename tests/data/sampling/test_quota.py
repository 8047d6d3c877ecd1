"""A sample keeps rare classes, and is otherwise uniform."""

import numpy as np
import pytest

from gossipfl.data.dataset import Dataset
from gossipfl.data.sampling.quota import ClassQuota
from gossipfl.data.sampling.readings import Readings
from gossipfl.data.sampling.reservoir import Reservoir
from gossipfl.data.schema import Schema
from gossipfl.protocol.devices.uploads import Uploads
from tests.sources.lessons.test_results import start

LIMIT = 1000
QUOTA = 20


def numbered(labels):
    features = np.arange(len(labels), dtype=np.float32)[:, None]
    return Dataset(features=features, targets=np.int64(labels), columns=("a",), source="here")


def sample(labels, batch, *, has_quota=True, is_deferred=False):
    quota = ClassQuota(LIMIT, np.random.default_rng(1)) if has_quota else None
    reservoir = Reservoir(LIMIT, np.random.default_rng(0), quota)
    rows = numbered(labels)

    def add_all():
        for part in np.split(np.arange(len(rows)), len(rows) // batch):
            reservoir.add(rows.take(part))

    if is_deferred:
        with reservoir.deferring():
            add_all()
    else:
        add_all()
    return reservoir.rows


@pytest.mark.parametrize(("batch", "is_deferred"), [(1, False), (500, True), (10_000, False)])
def test_a_rare_class_stays_whenever_it_has_come(batch, is_deferred):
    labels = np.arange(10_000) % 2
    labels[10:25] = 2
    labels[9000:9015] = 3
    labels[100::200] = 4
    rows = sample(labels, batch, is_deferred=is_deferred)
    numbers = rows.features[:, 0].astype(int)
    assert len(rows) == LIMIT
    assert np.bincount(rows.targets)[2:].tolist() == pytest.approx([15, 15, QUOTA], abs=2)
    assert (np.diff(numbers) > 0).all()
    assert (labels[numbers] == rows.targets).all()
    assert 5 <= (numbers[rows.targets == 4] > 5000).sum() <= 15


def test_without_a_rare_class_it_is_the_uniform_sample():
    labels = np.random.default_rng(0).choice(3, 20_000, p=[0.8, 0.14, 0.06])
    uniform = sample(labels, 500, has_quota=False)
    np.testing.assert_array_equal(sample(labels, 500).features, uniform.features)


def test_many_rare_classes_take_a_fifth_at_most():
    labels = np.zeros(50_000, int)
    labels[:2000] = 1 + np.arange(2000) % 99
    counts = np.bincount(sample(labels, 1000).targets)
    assert counts.min() == 2
    assert counts[0] > 0.78 * LIMIT


@pytest.mark.parametrize("blind", [False, True])
def test_under_privacy_no_class_decides_which_rows_stay(blind):
    def kept(labels):
        readings = Readings(0.0, LIMIT, b"seed", blind=blind, is_supervised=True)
        readings.add(numbered(labels), "log.csv")
        return readings.train.features.tolist()

    labels = np.zeros(20_000, int)
    rare = labels.copy()
    rare[50:60] = 1
    assert (kept(labels) == kept(rare)) == blind


def test_a_restart_finds_a_rare_class_in_an_old_rotated_log(tmp_path):
    data = tmp_path / "data"
    data.mkdir()
    for age, ending in enumerate(["", ".1", ".2", ".3"]):
        lines = ["time,flow,state"]
        for row in range(600):
            state = "dry" if age == 3 and 100 <= row < 110 else "ok"
            lines.append(f"{1_780_000_000 - 86_400 * age + 60 * row},{row % 17},{state}")
        (data / f"log.csv{ending}").write_text("\n".join([*lines, ""]))
    schema = Schema(columns=("flow",), target="state", classes=("ok", "dry"))
    rows = start(data, schema, rows_max=500)
    assert sum(part.targets.sum() for part in rows.readings.kept_once()) >= 8


def test_a_gateway_keeps_the_rare_class_of_a_board():
    uploads = Uploads(1, 2, 200)
    rows = np.zeros(500, [("class", "<u2"), ("features", "<f4")])
    rows["class"][:5] = 1
    rows["features"] = np.arange(500)
    for first in range(0, 500, 50):
        uploads.take(first, rows[first : first + 50].tobytes())
    assert uploads.features[:, 0].tolist() == [*range(5), *range(305, 500)]
