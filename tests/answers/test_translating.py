"""A translated model gives the same answers for the rows of a later definition."""

import numpy as np
import pytest
from attrs import evolve

from gossipfl.answers.trained import TrainedModel
from gossipfl.answers.translating import translate
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.data.windows import Windowing
from gossipfl.exports.model_files import decode_trained
from gossipfl.learning.models.sequential import perceptron

OLD = Schema(
    columns=("flow", "mode"),
    recipe=(ColumnRule(offset=2), ColumnRule.of_texts(("eco", "normal"))),
    input_scale=((1, 2), (0.4, 0.5), (0.6, 0.3)),
    target="power",
    target_scale=((50, 10),),
)
NEW = Schema(
    columns=("mode", "oil", "flow"),
    recipe=(ColumnRule.of_texts(("eco", "night", "normal")), ColumnRule(), ColumnRule(offset=3)),
    target="power",
    target_scale=((0, 1),),
)
# The modes are eco, normal, night, and a missing one.
OLD_ROWS = np.float32([[1, 1, 0], [2, 0, 1], [0, 1 / 2, 1 / 2], [-1, 1 / 2, 1 / 2]])
NEW_ROWS = np.float32([[1, 0, 0, 7, 0], [0, 0, 1, 8, 1], [0, 1, 0, 9, -1], [*[1 / 3] * 3, 5, -2]])


@pytest.fixture
def rng() -> np.random.Generator:
    return np.random.default_rng(0)


def trained(rng, schema, **options) -> TrainedModel:
    manifest = Manifest(cluster="pumps", schema=schema, **options)
    mean, inverse = np.float32(rng.uniform(0.5, 2, (2, manifest.groups)))
    scale = Scale(mean=mean, inverse_deviation=inverse) if manifest.groups else None
    return TrainedModel(manifest, np.float32(rng.normal(size=manifest.parameters)), scale)


@pytest.mark.parametrize("widths", [(), (8,), (8, 4)])
@pytest.mark.parametrize(
    ("standardise", "length"), [("feature", 1), ("example", 1), ("feature", 2), ("channel:3", 2)]
)
def test_other_columns_texts_scales_and_layers_change_no_value(rng, widths, standardise, length):
    windowing = Windowing(length=length)
    knots = ((-900, 100, 800), (), ()) if length == 1 else ()
    schema = evolve(OLD, knots=knots, windowing=windowing)
    model = trained(rng, schema, standardise=standardise, layers=perceptron(widths))
    new = Manifest(cluster="pumps", schema=evolve(NEW, windowing=windowing))
    stored = decode_trained(translate(model, new).encode())
    wanted = model.outputs(OLD_ROWS.reshape(4 // length, -1))
    assert stored.outputs(NEW_ROWS.reshape(4 // length, -1)) == pytest.approx(wanted, abs=0.01)


def test_a_new_class_never_wins(rng):
    model = trained(rng, evolve(OLD, classes=("b", "c"), target_scale=()))
    new = Manifest(cluster="pumps", schema=evolve(NEW, classes=("a", "b", "c"), target_scale=()))
    classes = translate(model, new).outputs(NEW_ROWS).argmax(1)
    np.testing.assert_array_equal(classes, model.outputs(OLD_ROWS).argmax(1) + 1)


@pytest.mark.parametrize(
    "change",
    [
        {"target": "heat"},
        {"target_units": ("kW",)},
        {"increases": ("flow",)},
        {"recipe": (ColumnRule(unit="l/s"), OLD.recipe[1])},
        {"windowing": Windowing(length=2)},
    ],
)
def test_rows_with_another_meaning_get_no_model(rng, change):
    new = Manifest(cluster="pumps", schema=evolve(OLD, **change))
    assert translate(trained(rng, OLD), new) is None
