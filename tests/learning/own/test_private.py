"""Privacy limits the shared model, and not those that stay on a device."""

import numpy as np
import pytest

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.own_models import recipe_of
from gossipfl.cluster.privacy.terms import parse_privacy
from gossipfl.cluster.trained import TrainedModel
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.pieces import even_knots
from gossipfl.learning.own.ensemble import Evidence, fit_ensemble
from gossipfl.learning.own.history import History
from gossipfl.learning.own.twin import fit_twin
from gossipfl.learning.own.weights import Kind
from gossipfl.learning.trainer.model_rows import ModelRows
from gossipfl.standalone.model_files import decode_trained


@pytest.mark.parametrize("coarseness", [1, 30])
def test_a_device_learns_a_product_below_a_linear_model_at_any_public_scale(coarseness):
    schema = Schema(
        columns=("torque", "speed"),
        target=("power",),
        knots=(even_knots(8),) * 2,
        input_scale=[(0.3 * coarseness, coarseness)] * 2,
        target_scale=[(0, coarseness)],
        independent=True,
    )
    privacy = parse_privacy("epsilon=3,alone")
    manifest = Manifest(
        cluster="c", schema=schema, layers=(), standardise="example", privacy=privacy
    )
    readings = np.random.default_rng(0).uniform(-2, 2, (600, 2)).astype("f4")
    power = readings.prod(1, keepdims=True)
    rows = ModelRows(
        manifest.model(), manifest.input_basis().transform(readings), power / coarseness
    )
    history = History(rows.take(slice(300)))
    recipe = recipe_of(manifest)
    shared = TrainedModel(manifest, manifest.initial_model(), None)

    twin = fit_twin(history, recipe)
    candidate = twin.as_candidate(history, recipe)
    ensemble = fit_ensemble(history, shared.parameters, recipe, Evidence(), twin=candidate)

    assert np.abs(coarseness * twin.outputs(rows) - power)[300:].mean() < 0.15
    # A line misses by 1. Coarse pieces can only approximate those of the twin.
    for kind, limit in ((Kind.OWN, 0.15), (Kind.TWIN, 0.3)):
        own = shared.with_own(ensemble.models[kind].parameters())
        exported = decode_trained(own.unprotected().encode())
        assert np.abs(exported.outputs(readings) - power)[300:].mean() < limit
        assert own.encode() == shared.encode()
