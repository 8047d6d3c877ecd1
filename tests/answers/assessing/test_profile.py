"""The answer over its most telling input."""

import json

import numpy as np
import pytest

from gossipfl.answers.assessing.profile import find_profile
from gossipfl.data.dataset import Dataset
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.monitoring.page.profile_routes import describe_profile

TURBINES = Schema(columns=("pitch", "wind [m/s]"), target="power [kW]")
EXTENT = np.float32([[0, -1], [90, 12]])


def rows_of(schema, features, targets) -> Dataset:
    return Dataset(features=features, targets=targets, columns=schema.names, source="test")


def calm_rows() -> Dataset:
    """In most of them the blades are parked."""
    wind = np.linspace(0, 5, 200)
    features = np.float32(np.c_[np.where(wind < 3, 45, 0), wind])
    return rows_of(TURBINES, features, power(features))


def power(rows):
    return np.float32(rows[:, 1:2] ** 3 * (1 - rows[:, :1] / 90))


def power_alone(rows):
    return np.minimum(power(rows), 125)


def test_the_line_reaches_as_far_as_the_cluster_and_follows_the_nearest_own_rows():
    shown = describe_profile(find_profile(TURBINES, calm_rows(), EXTENT, power, power_alone))
    assert shown["input"] == {"name": "wind", "unit": "m/s"}
    assert shown["readings"][0] == 0
    assert shown["sentence"] == (
        "Its own rows have wind from 0 to 5 m/s; "
        "at 12 m/s it answers 1,728 kW with the cluster, and 125 kW alone."
    )


@pytest.mark.parametrize("extent", [None, np.full((2, 2), np.nan, np.float32)])
def test_without_an_extent_the_line_has_the_own_range(extent):
    shown = describe_profile(find_profile(TURBINES, calm_rows(), extent, power, power_alone))
    assert shown["own_range"] == [shown["readings"][0], shown["readings"][-1]]
    assert "about the same" in shown["sentence"]


def test_a_constant_or_diverged_model_has_no_profile():
    rows = calm_rows()
    assert find_profile(TURBINES, rows, EXTENT, lambda x: 0 * power(x), None) is None
    assert find_profile(TURBINES, rows, EXTENT, lambda x: np.nan * power(x), None) is None
    profile = find_profile(TURBINES, rows, EXTENT, power, lambda x: np.nan * power(x))
    assert describe_profile(profile) is None


def test_classes_are_named():
    schema = Schema(columns=TURBINES.columns, target="state", classes=("low", "full"))
    rows = rows_of(schema, calm_rows().features, np.zeros(200, np.int64))
    profile = find_profile(schema, rows, EXTENT, lambda x: x[:, 1:] - 8, lambda x: 0 * x)
    assert describe_profile(profile)["sentence"].endswith(
        "“full” with the cluster, and “low” alone."
    )


def test_offsets_are_added_and_missing_readings_and_texts_are_no_numbers():
    recipe = ColumnRule(offset=1e6, fill=-50, marked=True), ColumnRule.of_texts(("a", "b"))
    schema = Schema(columns=("count", "mode"), target="wear", recipe=recipe)
    features = np.float32([[1, 0, 1, 0], [3, 0, 0, 1], [-50, 1, 0, 1], [-50, 1, 0, 1]])

    def wear(rows):
        assert (rows[:, 1:] == (0, 0, 1)).all()
        return rows[:, :1]

    rows = rows_of(schema, features, features[:, :1].copy())
    shown = describe_profile(find_profile(schema, rows, None, wear, None))
    assert json.dumps(shown, allow_nan=False)
    assert shown["own_range"] == [1_000_001, 1_000_003]
