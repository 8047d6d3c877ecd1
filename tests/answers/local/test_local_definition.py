"""A local definition extends the cluster's, and the cluster's models keep their answers in it."""

import numpy as np
import pytest
from attrs import evolve

from gossipfl.answers.local.columns import additions_of, extend, widen
from gossipfl.answers.local.definition import Encoding, local_manifest, measure
from gossipfl.answers.local.translation import Translation
from gossipfl.answers.trained import TrainedModel
from gossipfl.api.readings import with_local_inputs
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.dataset import Dataset
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.learning.models.sequential import perceptron

NUMBER = ColumnRule(fill=1.0)
BASE = Schema(
    columns=("flow", "mode"),
    recipe=(NUMBER, ColumnRule().of_texts(["eco", "normal", "off"])),
    target="state",
    classes=("ok", "worn"),
)
OWN = Schema(
    columns=("noise", "mode", "Flow"),
    recipe=(NUMBER, ColumnRule().of_texts(["boost", "eco", "normal"]), NUMBER),
    target="state",
    classes=("dry", "OK"),
)


def test_local_columns_texts_and_classes_come_after_those_of_the_cluster():
    local = extend(BASE, OWN, ["noise"], ())
    assert local.row_columns == ("flow", "mode", "noise")
    assert local.classes == ("ok", "worn", "dry")
    assert local.required_columns == BASE.required_columns
    assert additions_of(BASE, local) == (["mode=boost", "noise"], ["dry"])


def test_what_is_left_out_or_fixed_stays_so():
    assert additions_of(BASE, extend(BASE, OWN, (), ["mode", "state"])) == ([], [])


def test_a_row_of_the_cluster_lacks_further_columns_and_has_no_further_text():
    local = extend(BASE, OWN, ["noise"], ())
    row = np.arange(1, 1 + BASE.width, dtype=np.float32)[None]
    widened = dict(zip(local.row_names, widen(row, BASE, local)[0], strict=True))
    assert [widened[name] for name in BASE.row_names] == row[0].tolist()
    assert widened["mode=boost"] == 0
    assert np.isnan(widened["noise"])


def test_an_array_of_the_former_width_keeps_the_digits_of_a_counter():
    cluster = Manifest(cluster="hall", schema=BASE, standardise="none")
    local = evolve(cluster, schema=extend(BASE, OWN, ["noise"], ()))
    model = TrainedModel(local, local.initial_model(), None, is_local=True, extends=cluster)
    assert float(with_local_inputs([[1e10 + 1, 1, 0, 0]], model)[0, 0]) == 1e10 + 1


def readings(rng, low, high, columns):
    features = rng.uniform(low, high, (500, len(columns))).astype(np.float32)
    return Dataset(features=features, targets=np.arange(500) % 2, columns=columns, source="")


@pytest.mark.parametrize("layers", [(), perceptron((8,))])
def test_a_translated_model_keeps_its_answers_also_beyond_the_rows_of_the_device(layers):
    rng = np.random.default_rng(0)
    base = Schema(columns=("a", "b"), target="state", classes=("ok", "worn"))
    unscaled = Manifest(cluster="hall", schema=base, layers=layers, standardise="feature")
    theirs = readings(rng, 0, 10, base.columns)
    old = measure(unscaled, theirs, (), has_pieces=True)
    parameters = rng.normal(0, 0.3, old.manifest.model().parameters).astype(np.float32)
    shared = TrainedModel(old.manifest, parameters, old.scale)

    own = Schema(
        columns=("a", "b", "c"), recipe=[NUMBER] * 3, target="state", classes=("dry", "ok")
    )
    like = evolve(old.manifest, layers=perceptron((8,)))
    local = local_manifest(like, extend(base, own, ["c"], ()))
    new = measure(local, readings(rng, 12, 14, own.columns), [old], has_pieces=True)
    translated = Translation(Encoding.of(shared), new).parameters(shared)

    rows = np.column_stack([theirs.features, rng.uniform(12, 14, 500)]).astype(np.float32)
    outputs = TrainedModel(new.manifest, translated, new.scale).outputs(rows)
    assert outputs[:, :2] == pytest.approx(shared.outputs(theirs.features), abs=0.02)
    assert (outputs.argmax(1) < 2).all()
