"""A released model computes the same from the readings of the cluster's devices."""

from itertools import product
from pathlib import Path
from typing import Any

import attrs
import numpy as np
import pytest

import gossipfl
from gossipfl.answers.combined import first_of
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.transforms.pieces import measure_knots
from gossipfl.data.transforms.pipeline import own_scale
from gossipfl.data.transforms.statistics import MomentSet, Scale, moments_of
from gossipfl.data.transforms.targets import measure_scale
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError
from gossipfl.exports.model_files import write_model_file
from gossipfl.learning.models.layers import GRU, Conv1D, Dense, Layer
from gossipfl.learning.models.sequential import perceptron
from gossipfl.operator.definitions.first_file import make_manifests
from gossipfl.operator.releases.differences import find_differences
from gossipfl.operator.releases.fitting import fitted
from gossipfl.tasks.manifests import make_manifest
from gossipfl.tasks.reading import propose_schema, read
from gossipfl.tasks.spec import ModelSpec

pytestmark = pytest.mark.smoke
ROWS = 400


def write(path: Path, season: float, gaps: float, counter: float = 0.0, mode: str = "ab") -> Path:
    """A file of a pump, whose pressure rises with the season.

    gaps: share of missing pressures.  counter: first value of a large counter.
    """
    rng = np.random.default_rng(3)
    lines = ["mode,pressure,flow,total,state"]
    for row in range(ROWS):
        noise, flow, more = rng.uniform(-1.7, 1.7, 3)  # nothing is cut off as an outlier
        pressure = 17 + season * row / ROWS + noise
        shown = "" if rng.random() < gaps else f"{pressure:.3f}"
        state = "ok" if rng.random() < 0.5 else "off"
        kind, total = f"{mode[row % len(mode)]}x", counter + more
        lines.append(f"{kind},{shown},{flow:.3f},{total:.2f},{state}")
    path.write_text("\n".join(lines))
    return path


def manifest_for(path: Path, choices: Choices, target: str = "state", **parts: Any) -> Manifest:
    schema = propose_schema(path, (target,), choices=choices).schema
    rows = read(path, schema=schema)
    if target != "state":
        schema = attrs.evolve(schema, target_scale=measure_scale(rows.targets.astype("f4")))
    if parts.get("standardise") == "example":
        schema = attrs.evolve(schema, input_scale=measure_scale(rows.features))
    return Manifest(cluster="home", schema=schema, **{"layers": perceptron((5,)), **parts})


def trained(manifest: Manifest, path: Path) -> TrainedModel:
    """A model with arbitrary weights, and the scale of the file's rows."""
    rng = np.random.default_rng(0)
    weights = rng.normal(size=manifest.model().parameters).astype(np.float32)
    return TrainedModel(manifest, weights, own_scale(manifest.standardise, rows_of(path, manifest)))


def rows_of(path: Path, manifest: Manifest) -> Any:
    return read(path, schema=manifest.schema)


def test_curves_of_a_released_model_fit_the_clusters_pieces(tmp_path):
    """Its knots come from another file, so they differ."""
    own, cluster = (
        with_pieces(manifest_for(path, Choices(), standardise="feature"), path)
        for path in (write(tmp_path / "a", 0, 0.0), write(tmp_path / "b", 0.5, 0.0))
    )
    assert own.schema.knots != cluster.schema.knots
    model = trained(own, tmp_path / "a")
    found = TrainedModel(cluster, fitted(model, cluster), model.scale)
    rows = rows_of(tmp_path / "b", own).features
    expected = model.outputs(rows)
    assert np.abs(found.outputs(rows) - expected).max() < 0.1 * expected.std()


@pytest.mark.parametrize(
    ("parts", "pieces"),
    [*product([{}, {"standardise": "example"}], [0, 4]), ({"quantise": "int8"}, 0)],
)
def test_a_model_with_fewer_pieces_or_none_fits_the_cluster(tmp_path, parts, pieces):
    path = write(tmp_path / "a", 0, 0.0)
    plain = manifest_for(path, Choices(), **parts)
    own, cluster = with_pieces(plain, path, pieces) if pieces else plain, with_pieces(plain, path)
    model = attrs.evolve(trained(own, path), parameters=own.initial_model())
    found = TrainedModel(cluster, fitted(model, cluster), model.scale)
    rows = rows_of(path, own).features
    expected = model.outputs(rows)
    assert np.abs(found.outputs(rows) - expected).max() < 0.1 * expected.std()


def turbine(path: Path, rows: int, stopped: float, seed: int) -> Path:
    """Most readings of the pitch lie within a thousandth of its range, and so do its knots."""
    rng = np.random.default_rng(seed)
    wind = 7 * rng.weibull(2.2, rows)
    turned = (rng.random(rows) < stopped) * rng.choice([10, 20, 45, 90], rows)
    power = 2000 * np.clip((wind - 3) / 8, 0, 1) ** 2 * np.maximum(0, 1 - turned / 25)
    table = np.c_[wind, turned + rng.normal(-1, 0.02, rows), rng.normal(power, 30)]
    np.savetxt(path, table, "%.2f", ",", header="wind,pitch,power", comments="")
    return path


def agreed_scale(path: Path, cluster: Manifest) -> Scale:
    """That of a node with these rows."""
    moments = MomentSet(cluster.groups)
    own = moments_of(rows_of(path, cluster), bytes(8), cluster.standardise)
    assert own is not None
    moments.add(own.rounded())
    return moments.scale()


def error_on(path: Path, model: TrainedModel) -> float:
    rows = rows_of(path, model.manifest)
    return float(np.sqrt(np.square(model.outputs(rows.features) - rows.targets).mean()))


@pytest.fixture(scope="module")
def mill(tmp_path_factory) -> tuple[Path, TrainedModel]:
    """A file, and the ensemble that `train` makes of it."""
    path = turbine(tmp_path_factory.mktemp("mill") / "all.csv", 2000, 0.3, seed=1)
    return path, gossipfl.train(path, target="power").trained


@pytest.mark.long
@pytest.mark.parametrize("options", [{}, {"hidden": (48,)}])
def test_an_ensemble_keeps_its_answers_at_the_scale_of_the_nodes(mill, tmp_path, options):
    path, model = mill
    cluster = make_manifest("home", ModelSpec(target=("power",), **options), like=path)
    scale = agreed_scale(path, cluster)
    released = TrainedModel(cluster, fitted(model, cluster, scale), scale)
    test = turbine(tmp_path / "test.csv", 1000, 0.3, seed=2)
    assert error_on(test, released) < 1.15 * error_on(test, model)


@pytest.mark.long
def test_a_model_whose_answers_the_cluster_cannot_give_is_refused(mill):
    path, model = mill
    cluster = make_manifest("home", ModelSpec(target=("power",), linear=True), like=path)
    with pytest.raises(ConfigError, match=r"other answers.*gossipfl export.*gossipfl train"):
        fitted(model, cluster, agreed_scale(path, cluster))


@pytest.mark.long
def test_without_the_scale_of_the_nodes_the_advised_model_is_taken(mill, tmp_path):
    path, model = mill
    cluster = make_manifest("home", ModelSpec(target=("power",)), like=path)
    with pytest.raises(ConfigError, match="no device has reported"):
        fitted(model, cluster)
    shared = TrainedModel(cluster, cluster.initial_model(), agreed_scale(path, cluster))
    write_model_file(tmp_path / "shared.model", shared)
    better = gossipfl.train(path, start=tmp_path / "shared.model", epochs=3).trained
    assert (fitted(better, cluster) == better.parameters).all()


@pytest.mark.long
def test_an_ensemble_with_units_for_a_rare_class_is_released(tmp_path):
    path = tmp_path / "rows.csv"
    rows = np.random.default_rng(0).normal(size=(600, 2))
    lines = (f"{a:.3f},{b:.3f},{'worn' if a + b > 2.6 else 'ok'}" for a, b in rows)
    path.write_text("\n".join(["a,b,state", *lines]))
    model = gossipfl.train(path, target="state").trained
    cluster = make_manifest("home", ModelSpec(target=("state",)), like=path)
    assert first_of(model).manifest.layers != cluster.layers
    scale = agreed_scale(path, cluster)
    released = TrainedModel(cluster, fitted(model, cluster, scale), scale)
    features = rows_of(path, cluster).features
    agrees = released.outputs(features).argmax(1) == model.outputs(features).argmax(1)
    assert agrees.mean() > 0.99


@pytest.mark.parametrize("layer", [Dense(3), Conv1D(3, 2, padding="valid")])
def test_the_first_layer_makes_up_for_the_scale_of_windows(layer):
    windows = schema(recipe=(), windowing=Windowing(length=4, stride=4))
    own = Manifest(cluster="own", schema=windows, standardise="channel:2", layers=(layer,))
    first, second = (
        Scale(mean=np.array(mean, "f4"), inverse_deviation=np.array(inverse, "f4"))
        for mean, inverse in (((0, 1), (1, 2)), ((0.5, -1), (0.5, 3)))
    )
    model = TrainedModel(own, own.initial_model(), first)
    released = TrainedModel(own, fitted(model, own, second), second)
    rows = np.random.default_rng(0).normal(size=(20, 8)).astype("f4")
    np.testing.assert_allclose(released.outputs(rows), model.outputs(rows), atol=1e-4)


def with_pieces(manifest: Manifest, path: Path, pieces: int = 8) -> Manifest:
    knots = measure_knots(rows_of(path, manifest).features, pieces)
    return attrs.evolve(manifest, schema=attrs.evolve(manifest.schema, knots=knots))


PRESSURE = Choices(units={"pressure": "bar"})


@pytest.mark.long
@pytest.mark.parametrize("target", ["state", "flow"])
@pytest.mark.parametrize("standardise", ["none", "example", "given"])
@pytest.mark.parametrize(
    ("first", "second"),
    [
        ({"gaps": 0.0}, {"gaps": 0.0}),
        ({"gaps": 0.2}, {"gaps": 0.3}),  # both mark missing readings
        ({"gaps": 0.2}, {"gaps": 0.0}),  # only the cluster does
        ({"gaps": 0.0, "counter": 5e7}, {"gaps": 0.0, "counter": 5e7 + 1}),
        ({"gaps": 0.0, "mode": "abc"}, {"gaps": 0.0}),
    ],
)
def test_a_model_of_other_rows_computes_the_same(
    tmp_path: Path, first: Any, second: Any, standardise: str, target: str
) -> None:
    october = write(tmp_path / "october.csv", 0.0, **first)
    both = write(tmp_path / "both.csv", 1.0, **second)
    parts = {"standardise": "feature" if standardise == "given" else standardise}
    cluster = manifest_for(october, PRESSURE, target, **parts)
    model = trained(manifest_for(both, PRESSURE, target, **parts), both)
    scale: Scale | None = None
    if standardise == "given":
        start = trained(cluster, october)
        cluster, scale = attrs.evolve(cluster, start=start.start()), start.scale
    released = TrainedModel(cluster, fitted(model, cluster), scale)
    expected = model.outputs(rows_of(both, model.manifest).features)
    found = released.outputs(rows_of(both, cluster).features)
    np.testing.assert_allclose(found, expected, atol=2e-3 * np.abs(expected).max())


def test_clusters_that_agree_on_a_scale_get_the_weights_as_they_are(tmp_path: Path) -> None:
    """Also if only one of both files lacks a reading, which gives its model a recipe."""
    (tmp_path / "a.csv").write_text("a,b,y\n" + "1.5,2,no\n2.5,7,yes\n" * 9)
    (tmp_path / "b.csv").write_text("a,b,y\n,4,yes\n" + "1.5,2,no\n2.5,7,yes\n" * 30)
    plain, gapped = (
        Manifest(cluster="home", schema=propose_schema(tmp_path / name, ("y",)).schema)
        for name in ("a.csv", "b.csv")
    )
    assert not plain.schema.recipe
    assert gapped.schema.recipe
    for cluster, own in ((plain, gapped), (gapped, plain)):
        model = trained(own, tmp_path / "b.csv")
        for standardise in ("feature", "local:feature"):
            wanted = attrs.evolve(cluster, standardise=standardise)
            assert (fitted(model, wanted) == model.parameters).all()


def schema(**changes: Any) -> Schema:
    rules = tuple(ColumnRule(fill=fill, unit=unit) for fill, unit in ((17, "bar"), (3, "")))
    parts = {"columns": ("pressure", "flow"), "recipe": rules, "classes": ("off", "ok")}
    return Schema(**{"target": "state", **parts, **changes})


@pytest.mark.parametrize(
    ("changes", "named"),
    [
        ({"classes": ("clogged", "off", "ok")}, "knows the class 'clogged', which the cluster"),
        ({"classes": ("clogged", "ok")}, "does not know the class 'off'"),
        ({"columns": ("pressure", "speed")}, "other answers.*lacks speed"),
        ({"target": "mode"}, "predicts mode, not state"),
        ({"recipe": (ColumnRule(fill=17, unit="kPa"), ColumnRule(fill=3))}, "'pressure' in kPa"),
        ({"recipe": (ColumnRule(fill=17, unit="bar"), ColumnRule(kind="flag"))}, "as a switch"),
        ({"windowing": Windowing(length=3, stride=3)}, "examples are"),
        ({"increases": ("flow",)}, "the increase of 'flow', not of none"),
    ],
)
def test_a_model_that_computes_something_else_is_refused(changes: Any, named: str) -> None:
    cluster = Manifest(cluster="home", schema=schema())
    own = Manifest(cluster="home", schema=schema(**changes))
    scale = Scale(mean=np.ones(own.groups, "f4"), inverse_deviation=np.ones(own.groups, "f4"))
    model = TrainedModel(own, own.initial_model(), scale)
    with pytest.raises(ConfigError, match=named):
        fitted(model, cluster)


def test_a_model_without_units_has_those_of_the_cluster() -> None:
    """As in the files of devices, whose numbers are taken for the cluster's unit."""
    cluster = Manifest(cluster="home", schema=schema())
    plain = (ColumnRule(fill=17), ColumnRule(fill=3))
    own = Manifest(cluster="home", schema=schema(recipe=plain))
    scale = Scale(mean=np.ones(own.groups, "f4"), inverse_deviation=np.ones(own.groups, "f4"))
    model = TrainedModel(own, own.initial_model(), scale)
    np.testing.assert_allclose(fitted(model, cluster), model.parameters, atol=1e-6)


def test_a_cluster_can_replace_missing_readings_by_a_number_in_another_unit(tmp_path: Path) -> None:
    """As the medians of version 0.2 were. Its clusters still take releases."""
    both = write(tmp_path / "both.csv", 1.0, 0.3)
    own = manifest_for(both, PRESSURE)
    model = trained(own, both)
    rules = [attrs.evolve(rule, fill=rule.fill * 100) for rule in own.schema.recipe]
    cluster = attrs.evolve(own, schema=attrs.evolve(own.schema, recipe=rules))
    released = TrainedModel(cluster, fitted(model, cluster), model.scale)
    expected = model.outputs(rows_of(both, own).features)
    found = released.outputs(rows_of(both, cluster).features)
    np.testing.assert_allclose(found, expected, atol=2e-3 * np.abs(expected).max())


def test_a_recurrent_layer_cannot_make_up_for_another_scale() -> None:
    def manifest(pairs: Any, layer: Layer) -> Manifest:
        windows = schema(recipe=(), input_scale=pairs, windowing=Windowing(length=4, stride=4))
        return Manifest(cluster="home", schema=windows, standardise="example", layers=(layer,))

    def fit(pairs: Any, layer: Layer) -> None:
        own = manifest(pairs, layer)
        fitted(TrainedModel(own, 4 * own.initial_model(), None), manifest(((0, 1), (0, 1)), layer))

    fit(((0.5, 2), (0, 1)), Dense(3))
    fit(((0.05, 1), (0, 1.05)), GRU(3))
    with pytest.raises(ConfigError, match="other answers"):
        fit(((1.5, 2), (0, 1)), GRU(3))


def test_a_model_of_single_rows_fits_a_cluster_of_live_sensors_at_any_step(tmp_path):
    path = write(tmp_path / "a", 0, 0.0)
    own = manifest_for(path, Choices(), target="flow")
    live = attrs.evolve(own, schema=attrs.evolve(own.schema, step_s=0.25))
    assert not [*find_differences(own, live)]
    fitted(trained(own, path), live)

    windows = Schema(columns=("a",), target="b", classes=("x", "y"), windowing=Windowing(length=3))
    slow, fast = (Manifest(cluster="home", schema=attrs.evolve(windows, step_s=x)) for x in (60, 1))
    (difference,) = find_differences(slow, fast)
    assert "it takes a row every" in difference


def test_models_that_judge_levels_do_not_fit_clusters_that_judge_changes():
    windowing = Windowing(length=3, horizon=1)
    schema = Schema(columns=("a",), target="a", windowing=windowing, anomalies="levels")
    model = Manifest(cluster="pumps", schema=schema)
    cluster = attrs.evolve(model, schema=attrs.evolve(schema, anomalies="changes"))
    assert "it scores levels, not changes" in find_differences(model, cluster)


def test_forecasts_fit_only_clusters_of_their_task_and_baseline():
    old = Schema(columns=("a",), target="a", windowing=Windowing(horizon=1), step_s=3600, ahead=24)
    released = Manifest(cluster="homes", schema=old)
    model = attrs.evolve(released, schema=attrs.evolve(old, kinds=[("a", "level")]))
    assert not [*find_differences(model, model), *find_differences(released, released)]
    (found,) = find_differences(model, released)
    assert "not the usual day of release 0.3.0" in found
    scale = Scale(mean=np.zeros(12, "f4"), inverse_deviation=np.ones(12, "f4"))
    with pytest.raises(ConfigError, match="blended baseline"):
        fitted(TrainedModel(model, model.initial_model(), scale), released)
    next_row = attrs.evolve(released, schema=attrs.evolve(old, ahead=0))
    assert "its task is forecasting, not regression" in find_differences(released, next_row)


@pytest.mark.long
def test_a_model_with_a_position_that_stays_on_the_device_is_released(tmp_path):
    rng = np.random.default_rng(0)
    speed = rng.uniform(0, 20, 200)
    table = np.c_[speed, rng.normal((47.3124, 3.4569), 5e-5, (200, 2)), rng.normal(10 * speed, 2)]
    path = tmp_path / "mower.csv"
    np.savetxt(path, table, "%.6f", ",", header="speed,latitude,longitude,power", comments="")
    model = gossipfl.train(path, target="power").trained
    (cluster,) = make_manifests("lawns", [{"target": ("power",)}], path, lambda _: None)
    assert (len(model.manifest.schema.row_columns), cluster.schema.row_columns) == (3, ("speed",))
    scale = agreed_scale(path, cluster)
    assert error_on(path, TrainedModel(cluster, fitted(model, cluster, scale), scale)) < 2.5
