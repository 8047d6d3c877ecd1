"""Models of a private cluster whose scale came with its start."""

import attrs
import numpy as np

from gossipfl.answers.measured.experience import Experience
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.exports.model_files import decode_trained
from gossipfl.jobs.answering.snapshot import Snapshot
from gossipfl.learning.models.sequential import perceptron
from tests.simulation.test_private import PRIVATE


def test_a_wider_own_model_is_built_and_both_models_are_written():
    schema = Schema(columns=("a", "b"), target="state", classes=("off", "on"), independent=True)
    plain = Manifest(cluster="home", schema=schema, layers=perceptron((4,)))
    scale = Scale(mean=np.ones(2, np.float32), inverse_deviation=np.ones(2, np.float32))
    start = TrainedModel(plain, plain.initial_model(), scale)
    private = attrs.evolve(plain, start=start.start(), privacy=PRIVATE.privacy)
    shared = TrainedModel(private, start.parameters, scale)
    own = shared.with_own(attrs.evolve(plain, layers=perceptron((9,))).initial_model())

    for model, wanted in (shared, shared), (own, shared), (own.unprotected(), own):
        written = decode_trained(model.encode())
        assert written.manifest.promises_privacy
        np.testing.assert_array_equal(written.parameters, wanted.parameters)


def test_files_of_a_private_cluster_get_statistics_of_rows_only_on_request():
    experience = Experience(extent=np.ones((2, PRIVATE.schema.width), np.float32))
    models = Snapshot(parameters=PRIVATE.initial_model(), scale=None, experience=experience)
    model = models.answering(PRIVATE)
    assert model.folded().experience is None
    assert model.encode() == models.shared(PRIVATE).encode()
    assert decode_trained(model.unprotected().encode()).experience is not None
