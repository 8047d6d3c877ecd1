"""`export` names the size of the model that is exported."""

import re

import attrs
import pytest

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.schema import Schema
from gossipfl.exports.export import export_model
from gossipfl.exports.sizes import exported_bytes
from gossipfl.learning.models.sequential import perceptron

SCHEMA = Schema(columns=("a", "b"), target="mood", classes=("glad", "sad"))


def model_of(units: int) -> TrainedModel:
    layers = perceptron((units,))
    manifest = Manifest(cluster="home", schema=SCHEMA, layers=layers, standardise="none")
    return TrainedModel(manifest, manifest.initial_model(), None)


@pytest.fixture
def own() -> TrainedModel:
    return model_of(4).with_own(model_of(40).parameters)


def test_the_export_of_an_own_model_names_the_size_of_the_shared_one(tmp_path, own, monkeypatch):
    monkeypatch.setattr("gossipfl.exports.export.run_c", lambda *_: None)
    lines, shared_lines = (export_model(each, tmp_path / "a.h") for each in (own, own.as_shared()))
    large, small = (re.search(r"\d+ bytes of", each[0])[0] for each in (lines, shared_lines))
    assert int(large.split()[0]) == pytest.approx(own.parameters.nbytes, rel=0.05)
    assert int(large.split()[0]) > 5 * int(small.split()[0])
    assert f"--shared writes the cluster's: {small}" in lines[-1]
    assert "--shared" not in " ".join(shared_lines)


def test_a_model_that_is_too_large_for_chips_is_measured_as_a_file():
    wide = model_of(4)
    manifest = attrs.evolve(wide.manifest, layers=perceptron((300, 300)))
    model = TrainedModel(manifest, manifest.initial_model(), None)
    assert exported_bytes(model) == len(model.encode())


@pytest.mark.parametrize("name", ["a.py", "a.h"])
def test_the_order_of_plain_inputs_is_printed(tmp_path, name, monkeypatch):
    monkeypatch.setattr("gossipfl.exports.export.run_c", lambda *_: None)
    assert "its features, in this order: a, b" in export_model(model_of(4), tmp_path / name)
