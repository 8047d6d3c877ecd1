"""A reading outside of all that the model has learnt from is named with the prediction."""

import numpy as np

from gossipfl.answers.assessing.out_of_range import RangeCheck
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.data.windows import Windowing

FLOAT = np.float32
COLUMNS = ("flow", "heat", "valve")
SCALE = Scale(mean=np.array([10, 50, 0.01], FLOAT), inverse_deviation=np.array([1, 0.1, 10], FLOAT))


def model(schema: Schema, scale: Scale | None = SCALE) -> TrainedModel:
    standardise = "none" if scale is None else "feature"
    manifest = Manifest(cluster="pumps", schema=schema, layers=(), standardise=standardise)
    return TrainedModel(manifest, manifest.initial_model(), scale)


def find(trained: TrainedModel, *rows: list[float]) -> list[str]:
    return RangeCheck(trained).find(np.array(rows, FLOAT))


def test_the_column_that_is_furthest_out_is_named():
    schema = Schema(columns=COLUMNS, target="state", classes=("ok", "off"))
    usual, cold, both = [12, 60, 0], [10, -20, 0], [18, -20, 0]
    assert find(model(schema), usual, cold, both) == ["", "heat", "flow"]
    assert RangeCheck(model(schema)).find(np.empty((0, 3), FLOAT)) == []


def test_all_readings_of_the_operators_file_are_usual():
    knots = ((-2000, 0, 9000), (-2000, 0, 2000), ())
    schema = Schema(columns=COLUMNS, target="state", classes=("ok", "off"), knots=knots)
    peak, beyond, rare = [18.5, 50, 0], [19.5, 50, 0], [10, 50, 1]
    assert find(model(schema), peak, beyond, rare) == ["", "flow", ""]


def test_in_a_window_the_newest_row_counts():
    schema = Schema(
        columns=("flow",), target="state", classes=("ok", "off"), windowing=Windowing(length=2)
    )
    scale = Scale(mean=np.ones(2, FLOAT), inverse_deviation=np.ones(2, FLOAT))
    assert find(model(schema, scale), [9, 0], [0, 9]) == ["", "flow"]


def test_words_and_times_of_day_are_never_unusual():
    recipe = (
        ColumnRule(kind="category", values=("a", "b")),
        ColumnRule(),
    )
    schema = Schema(columns=("kind", "flow"), target="state", classes=("ok", "off"), recipe=recipe)
    scale = Scale(mean=np.zeros(3, FLOAT), inverse_deviation=np.full(3, 20, FLOAT))
    assert find(model(schema, scale), [1, 0, 0], [1, 0, 1]) == ["", "flow"]


def test_nothing_is_unusual_as_long_as_no_readings_are_known():
    schema = Schema(columns=COLUMNS, target="state", classes=("ok", "off"))
    identity = Scale(mean=np.zeros(3, FLOAT), inverse_deviation=np.ones(3, FLOAT))
    for scale in (None, identity):
        assert find(model(schema, scale), [1e9, 0, 0]) == [""]
