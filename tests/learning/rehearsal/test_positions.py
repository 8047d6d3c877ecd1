"""A position is equally hidden everywhere on earth, also where a coordinate is a small number."""

import numpy as np
import pytest

import gossipfl
from gossipfl.answers.translating import without_local_columns
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.cleaning.timeline import order
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.opening import open_file
from gossipfl.data.schema_inference.outline import outline_of
from gossipfl.data.transforms.statistics import moments_of
from gossipfl.exports.model_files import read_model_file
from gossipfl.operator.definitions.first_file import make_manifests
from tests.learning.rehearsal.rows import log_of
from tests.learning.rehearsal.test_constants import published

DEGREE_M = 111_200
# The column, a place, 50 m in its unit, and what other devices may know of the place.
PLACES = {
    "Lagos": ("latitude", 6.524382, 50 / DEGREE_M, 6.5),
    "Berlin": ("gps_lon", 13.409425, 80 / DEGREE_M, 13.5),
    "Paris": ("long", 2.352758, 75 / DEGREE_M, 2.25),
    "London": ("longitude", -0.127758, 80 / DEGREE_M, -0.25),
    "equator": ("lat", -0.001234, 50 / DEGREE_M, 0),
    "UTM": ("easting", 291_612, 50, 294_912),
}
everywhere = pytest.mark.parametrize(
    ("name", "place", "side", "rough"), PLACES.values(), ids=PLACES
)


def robot(rng, place: float, side: float):
    features = np.c_[rng.uniform(30, 90, 400), place + side * rng.uniform(-0.5, 0.5, 400)]
    return log_of(features, 0.3 * features[:, :1].astype(np.float32))


def file_of(folder, name: str, rows):
    path = folder / "robot.csv"
    table = np.c_[rows.features, rows.targets]
    np.savetxt(path, table, "%.7f", ",", header=f"humidity,{name},dust", comments="")
    return path


def sent(name: str, rows, rng) -> list:
    """The statistics and the summaries of a device in a cluster that has this column."""
    schema = Schema(columns=("humidity", name), target="dust", values=1, target_scale=((20, 8),))
    rounding = Manifest(cluster="air", schema=schema).group_rounding
    exact = moments_of(rows, bytes(8), "feature")
    return [exact.rounded(*rounding), *published(schema, rows, rng)]


@everywhere
@pytest.mark.parametrize("moves", [True, False])
def test_a_device_that_joins_publishes_only_the_region(rng, name, place, side, rough, moves):
    entries = sent(name, robot(rng, place, side * moves), rng)
    assert {float(each.mean[1]) for each in entries} == {rough}


@everywhere
def test_a_cluster_gets_it_from_no_file_and_no_model(tmp_path, rng, name, place, side, rough):
    path = file_of(tmp_path, name, robot(rng, place, side))
    (manifest,) = make_manifests("air", [{"target": ("dust",)}], path, lambda _: None)
    assert manifest.schema.row_columns == ("humidity",)
    gossipfl.train(path, target="dust", epochs=1).save(tmp_path / "robot.model")
    model = read_model_file(tmp_path / "robot.model")
    assert model.manifest.schema.row_columns == ("humidity", name)
    assert without_local_columns(model).manifest.schema.row_columns == ("humidity",)


@everywhere
@pytest.mark.parametrize("moves", [True, False])
def test_a_definition_that_names_it_has_the_region(tmp_path, rng, name, place, side, rough, moves):
    path = file_of(tmp_path, name, robot(rng, place, side * moves))
    options = {"target": ("dust",), "column": (name,), "standardise": "example"}
    (manifest,) = make_manifests("air", [options], path, lambda _: None)
    rule = manifest.schema.named_rules[name]
    assert manifest.schema.input_scale[1][0] + rule.offset == rough
    assert rule.fill + rule.offset in (0, rough)


def test_an_offer_has_whole_degrees(tmp_path, rng):
    path = file_of(tmp_path, "longitude", robot(rng, -0.001234, 80 / DEGREE_M))
    assert outline_of(order(open_file(path)), {}).columns[1].bounds == (-1, 0)


@pytest.mark.parametrize(
    ("name", "middle", "side"),
    [("northing", 100, 200), ("x", 1, 2), ("tilt_deg", 0.127, 4e-4), ("latitude", 6.52, 0.02)],
)
def test_other_readings_keep_their_scale(tmp_path, rng, name, middle, side):
    rows = robot(rng, middle, side)
    path = file_of(tmp_path, name, rows)
    (manifest,) = make_manifests("air", [{"target": ("dust",)}], path, lambda _: None)
    assert name in manifest.schema.row_columns
    statistics = sent(name, rows, rng)[0]
    assert statistics.mean[1] == pytest.approx(middle, abs=side / 10)
    assert np.sqrt(statistics.variance[1]) == pytest.approx(side / 12**0.5, rel=0.2)
