"""No statistic, summary or definition shows the reading of a column that does not change."""

import numpy as np
import pytest
from attrs import evolve

import gossipfl
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.pipeline import own_scale
from gossipfl.data.transforms.statistics import Moments, MomentSet, apply, moments_of
from gossipfl.exports.model_files import read_model_file
from gossipfl.learning.rehearsal.coverage import Coverage
from gossipfl.learning.rehearsal.encoding import SummaryCodec
from gossipfl.learning.rehearsal.publishing import choose_published
from gossipfl.operator.definitions.first_file import make_manifests
from gossipfl.operator.first_node.hidden_scales import with_noised_scales
from gossipfl.operator.releases.fitting import fitted
from gossipfl.tasks.manifests import continued_manifest
from gossipfl.tasks.reading import read
from gossipfl.tasks.spec import ClusterSpec, ModelSpec
from tests.learning.rehearsal.rows import log_of, rehearsal_of, summaries_of

LATITUDE = 48.137154
# A degree of latitude has 111 km.
KILOMETRE = 1 / 111
AIR = Schema(columns=("humidity", "latitude"), target="dust", target_scale=((20, 8),))


def sensor(rng, latitude: float = LATITUDE, spread: float = 0.0):
    features = np.c_[rng.uniform(30, 90, 300), rng.normal(latitude, spread, 300)]
    dust = 0.3 * features[:, :1] + 40 * (features[:, 1:] - 48)
    return log_of(features, dust.astype(np.float32))


def statistics(rows, offsets=0.0) -> Moments:
    return moments_of(rows, bytes(8), "feature").rounded(offsets)


def published(schema: Schema, rows, rng) -> list:
    codec = SummaryCodec(schema)
    chosen = choose_published(codec, summaries_of(rows, rng), (), 10_000)
    return codec.decode(codec.encode(chosen))


@pytest.mark.parametrize("jitter_m", [0, 1, 30])
def test_homes_that_are_kilometres_apart_publish_the_same_position(rng, jitter_m):
    places = set()
    for latitude in (LATITUDE, LATITUDE + 10 * KILOMETRE):
        rows = sensor(rng, latitude, jitter_m * KILOMETRE / 1000)
        entries = statistics(rows), *published(AIR, rows, rng)
        places |= {(float(each.mean[1]), float(each.variance[1])) for each in entries}
    assert places == {(48.25, 0)}


def test_a_large_reading_is_rounded_by_its_size_and_not_by_its_distance_from_the_offset(rng):
    """Such as metres north of the equator, where the first device is 1,234 m further south."""
    rules = ColumnRule(), ColumnRule(offset=5_334_000)
    schema = Schema(columns=AIR.columns, target="dust", recipe=rules)
    places = set()
    for metres in (1234.5, 6000):
        rows = sensor(rng, metres)
        summaries = published(schema, rows, rng)
        places.add((statistics(rows, schema.input_offsets).mean[1], summaries[0].mean[1]))
    assert len(places) == 1


@pytest.mark.parametrize("reading", [0, 1, 0.004321, -LATITUDE, 1013.2, 54_321])
def test_a_rounded_constant_is_still_a_small_input(rng, reading):
    rows = sensor(rng, reading)
    pool = MomentSet(2)
    pool.add(statistics(rows))
    inputs = apply(pool.scale(), rows.features)
    assert np.abs(inputs[:, 1]).max() <= 0.75
    assert not pool.entries()[0].shows_constant(0, positions=False)


def test_a_column_that_varies_keeps_its_scale(rng):
    """The mains frequency varies by 0.04 % of its mean."""
    found = statistics(sensor(rng, 50.01, 0.02))
    assert found.mean[1] == pytest.approx(50.01, abs=0.005)
    assert np.sqrt(found.variance[1]) == pytest.approx(0.02, rel=0.2)


def test_a_constant_value_is_rounded_by_the_deviation_of_all_values(rng):
    rows = sensor(rng)
    rows.targets[:] = 21.37
    assert {float(summary.level[0]) for summary in published(AIR, rows, rng)} == {21.25}


@pytest.mark.parametrize("spread", [0.0, 0.05])
def test_a_rounded_position_is_not_taken_for_a_region_that_the_node_lacks(rng, spread):
    """The values of the home do not hold at its rounded position."""
    home = published(AIR, sensor(rng), rng)
    assert rehearsal_of(AIR, sensor(rng, spread=spread), home, rng) is None
    entry = statistics(sensor(rng))
    coverage = Coverage(AIR, [sensor(rng, spread=spread)], rng)
    assert coverage.has_region(entry.mean, np.sqrt(entry.variance))


def test_a_home_in_another_town_is_still_rehearsed_there(rng):
    home = published(AIR, sensor(rng, 52.52), rng)
    rows = rehearsal_of(AIR, sensor(rng), home, rng).rows
    assert {*rows.features[:, 1].tolist()} == {52.5}


@pytest.mark.parametrize("reading", [LATITUDE, 5_334_123])
def test_a_definition_holds_no_constant_of_its_example(tmp_path, rng, reading):
    cells = (f"{x:.1f},{reading if x > 32 else ''},{0.3 * x:.1f}" for x in rng.uniform(30, 90, 200))
    path = tmp_path / "home.csv"
    path.write_text("\n".join(["humidity,north,dust", *cells]))
    options = {"target": ("dust",), "column": ("humidity", "north")}
    (manifest,) = make_manifests("air", [options], path, lambda _: None)
    rule = manifest.schema.named_rules["north"]
    assert rule.fill + rule.offset in (48.25, 5_341_184)
    assert rule.offset in (0, 5_341_184)


def fixed_home(folder, rng):
    """A file whose position jitters by 3 m."""
    lines = ["humidity,gps_lat,northing,dust"]
    for humidity in rng.uniform(30, 90, 400):
        position = f"{rng.normal(LATITUDE, 3e-5):.6f},{rng.normal(5_334_123, 3):.1f}"
        lines.append(f"{humidity:.1f},{position},{0.3 * humidity:.1f}")
    path = folder / "home.csv"
    path.write_text("\n".join(lines))
    return path


@pytest.mark.parametrize("options", [{"target": ("dust",)}, {"anomalies": True}])
def test_a_position_that_jitters_is_left_out_like_a_constant(tmp_path, rng, options):
    (manifest,) = make_manifests("air", [options], fixed_home(tmp_path, rng), lambda _: None)
    assert {*manifest.schema.columns, *manifest.schema.target} == {"humidity", "dust"}


def test_a_named_position_is_rounded_in_fills_and_scales(tmp_path, rng):
    options = {"target": ("dust",), "column": ("gps_lat", "northing"), "standardise": "example"}
    (manifest,) = make_manifests("air", [options], fixed_home(tmp_path, rng), lambda _: None)
    schema = manifest.schema
    assert [(rule.fill, rule.offset) for rule in schema.rules[1:]] == [(48.25, 0), (5_341_184, 0)]
    assert [mean for mean, _ in schema.input_scale[1:]] == [48.25, 5_341_184]


def test_noise_alone_does_not_hide_a_position():
    """With many rows, the noised mean is within metres, although its deviation is not."""
    schema = evolve(AIR, input_scale=((0, 1), (0, 1)))
    scales = {"humidity": (60.3, 17.0), "latitude": (LATITUDE, 0.02), "dust": (20.0, 8.0)}
    assert with_noised_scales(schema, scales).input_scale == ((60.3, 17.0), (48.25, 0.25))


def bicycle(folder, rng, home: float, rides: float):
    """It stands at home, except for this share of the rows. Some rows have no position."""
    lines = ["humidity,place,latitude,dust"]
    for row, humidity in enumerate(rng.uniform(30, 90, 800)):
        away = rng.uniform(-0.05, 0.12) if row % 400 < 400 * rides else rng.normal(0, 3e-5)
        cells = "," if row % 50 == 9 else f"{home * (1 + away / 48):.6f},{LATITUDE + away:.6f}"
        lines.append(f"{humidity:.1f},{cells},{0.3 * humidity:.1f}")
    path = folder / "bicycle.csv"
    path.write_text("\n".join(lines))
    return path


@pytest.mark.parametrize("home", [LATITUDE, 5_334_123])
def test_no_number_of_a_definition_is_the_place_where_a_device_usually_is(tmp_path, rng, home):
    options = {"target": ("dust",), "standardise": "example"}
    path = bicycle(tmp_path, rng, home, 1 / 3)
    (manifest,) = make_manifests("air", [options], path, lambda _: None)
    rule = manifest.schema.named_rules["place"]
    for number in rule.offset, rule.fill + rule.offset:
        assert abs(number / home - 1) > 0.1 * KILOMETRE / 48
    for mean, deviation in (*manifest.schema.input_scale, *manifest.schema.target_scale):
        step = 2 ** np.floor(np.log2(deviation / 16))
        assert mean % step == deviation % step == 0


def test_a_rare_ride_does_not_make_a_position_public(tmp_path, rng):
    path = bicycle(tmp_path, rng, LATITUDE, 1 / 400)
    (manifest,) = make_manifests("air", [{"anomalies": True}], path, lambda _: None)
    assert "latitude" not in (*manifest.schema.columns, *manifest.schema.target)


def test_a_column_that_only_jitters_is_rounded_as_a_target_too(tmp_path, rng):
    path = fixed_home(tmp_path, rng)
    path.write_text(path.read_text().replace("gps_lat", "place").replace(",48.", ",11."))
    (manifest,) = make_manifests("air", [{"anomalies": True}], path, lambda _: None)
    scales = dict(zip(manifest.schema.target, manifest.schema.target_scale, strict=True))
    assert scales["place"][0] == 11.125


def test_train_uses_a_position_that_a_cluster_does_not_get_from_its_model(tmp_path, rng):
    path = fixed_home(tmp_path, rng)
    gossipfl.train(path, target="dust", epochs=5).save(tmp_path / "home.model")
    model = read_model_file(tmp_path / "home.model")
    assert model.manifest.schema.row_columns == ("humidity", "gps_lat", "northing")
    cluster = ClusterSpec(start=str(tmp_path / "home.model"))
    started = continued_manifest("air", model, ModelSpec(), cluster, set())
    assert started.schema.row_columns == ("humidity",)
    (like,) = make_manifests("air", [{"target": ("dust",)}], path, lambda _: None)
    scale = own_scale(like.standardise, read(path, schema=like.schema))
    assert len(fitted(model, like, scale)) == like.model().parameters
