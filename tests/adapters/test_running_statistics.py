"""Running statistics of batch normalisation in lists without names are not averaged."""

import numpy as np
import pytest

from gossipfl.adapters.learner import ForeignLearner, Trained
from gossipfl.adapters.pooled_statistics import Pool, Statistics
from gossipfl.adapters.running_statistics import (
    averaged_statistics,
    find_statistics,
    name_statistics,
    names_for_app,
)
from gossipfl.cluster.arrays import ArrayLayout, describe
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.learning.learner import Evaluation
from tests.adapters.found_arrays import describe_by_spread

RNG = np.random.default_rng(0)
KERNEL, BIAS = RNG.normal(size=(3, 5)).astype("f4"), np.zeros(5, "f4")
ZEROS, ONES, COUNTER = np.zeros(5, "f4"), np.ones(5, "f4"), np.zeros((), "i8")
SOME, POSITIVE = RNG.normal(size=5), RNG.uniform(0.1, 2, 5)
# The arrays that an app returns for each kind of model, and the positions of its statistics.
FOUND = {
    "state_dict": ([KERNEL, BIAS, ONES, ZEROS, ZEROS, ONES, COUNTER, KERNEL], [4, 5]),
    "state_dict without affine": ([KERNEL, BIAS, ZEROS, ONES, COUNTER], [2, 3]),
    "state_dict of a trained model": ([KERNEL, SOME, POSITIVE, SOME, POSITIVE, COUNTER], [3, 4]),
    "get_weights": ([KERNEL, BIAS, ONES, ZEROS, ZEROS, ONES, KERNEL], [4, 5]),
    "two in a row": ([ONES, ZEROS, ZEROS, ONES, ONES, ZEROS, ZEROS, ONES, KERNEL], [2, 3, 6, 7]),
}
WEIGHTS = {
    "perceptron": [KERNEL, BIAS, KERNEL.T, ZEROS[:3]],
    "layer norms": [KERNEL, BIAS, ONES, ZEROS, ONES, ZEROS, KERNEL],
    "layer norms that store the shift first": [KERNEL, ZEROS, ONES, ZEROS, ONES],
    "layer norm and a counter": [KERNEL, ONES, ZEROS, COUNTER],
    "trained weights and a counter": [KERNEL, SOME, POSITIVE, COUNTER],
    "lengths that differ": [ONES, ZEROS, ZEROS, np.ones(4, "f4"), COUNTER],
    "whole numbers": [ONES, ZEROS, ZEROS.astype("i4"), ONES.astype("i4"), COUNTER],
    "numbers": [np.float32(0), np.float32(1), COUNTER],
    "nothing": [],
}


@pytest.mark.parametrize(("arrays", "places"), FOUND.values(), ids=FOUND)
def test_running_statistics_are_recognised_by_their_values(arrays, places):
    kinds = ["running_mean", "running_var"] * (len(places) // 2)
    assert find_statistics(arrays) == dict(zip(places, kinds, strict=True))


@pytest.mark.parametrize("arrays", WEIGHTS.values(), ids=WEIGHTS)
def test_ordinary_weights_are_not_mistaken_for_statistics(arrays):
    assert find_statistics(arrays) == {}


def listed(arrays) -> dict:
    return {str(place): array for place, array in enumerate(arrays)}


def test_new_clusters_do_not_share_running_statistics():
    arrays, _ = FOUND["state_dict"]
    specs = describe(name_statistics(listed(arrays)))
    assert [spec.name for spec in specs if not spec.shared] == [
        "4.running_mean",
        "5.running_var",
        "6",
    ]
    assert names_for_app([spec.name for spec in specs]) == list(listed(arrays))
    assert averaged_statistics(ArrayLayout(specs)) == {}


@pytest.mark.parametrize(
    "names",
    [
        ["0.running_mean", "0.running_var", "1.weight"],
        ["2.weight", "2.bias", "2.running_mean", "2.running_var"],
        ["weight", "bias"],
        ["0.weight", "1.bias"],
    ],
)
def test_names_from_the_app_are_not_changed(names):
    assert names_for_app(names) == names
    assert list(name_statistics(dict.fromkeys(names, ONES))) == names


class RecordingApp:
    """Records the variance that it receives, and returns another one."""

    def __init__(self, place: int) -> None:
        self.place, self.seen = place, []

    def train(self, arrays):
        self.evaluate(arrays)
        arrays[self.place] = POSITIVE
        return Trained(arrays=arrays, samples=1, loss=0.0)

    def evaluate(self, arrays):
        self.seen.append(arrays[self.place].copy())
        return Evaluation(loss=0.0, accuracy=None, error=None, samples=1)


@pytest.mark.parametrize(
    "named",
    [
        listed(FOUND["state_dict"][0]),
        listed(FOUND["get_weights"][0]),
        {"w": KERNEL, "norm/beta": ZEROS, "norm/moving_variance": ONES},
    ],
    ids=["torch", "keras", "names of Keras"],
)
def test_older_clusters_share_statistics_but_apps_receive_their_own(named):
    specs = describe_by_spread(named)
    manifest = ForeignManifest(cluster="lab", framework="numpy-client", arrays=specs)
    assert manifest.parameters == sum(a.size for a in named.values() if a.dtype.kind == "f")
    place = len(named) - 1 if "w" in named else 5
    app = RecordingApp(place)
    learner = ForeignLearner(manifest.layout, app, corrected=True)
    merged = np.full(manifest.parameters, -1, "f4")
    learner.evaluate(merged)
    fit = learner.fit(merged, np.zeros_like(merged))
    learner.evaluate(merged)
    np.testing.assert_allclose(app.seen, [ONES, ONES, POSITIVE], rtol=1e-6)
    start, stop = manifest.ranges[place]
    np.testing.assert_allclose(fit.parameters[start:stop], POSITIVE, rtol=1e-6)


def test_an_evaluation_gets_the_mean_with_the_neighbours_and_training_the_own_statistics():
    specs = describe_by_spread({"w": KERNEL, "norm/beta": ZEROS, "norm/moving_variance": ONES})
    manifest = ForeignManifest(cluster="lab", framework="numpy-client", arrays=specs)
    app = RecordingApp(2)
    learner = ForeignLearner(manifest.layout, app, corrected=True)
    model = manifest.initial()
    learner.fit(model, 0 * model)
    learner.pool = Pool([Statistics(5 * learner.statistics(), 3 * learner.samples)])
    learner.evaluate(model)
    learner.fit(model, 0 * model)
    np.testing.assert_allclose(app.seen[1:], [4 * POSITIVE, POSITIVE], rtol=1e-6)


@pytest.mark.parametrize(
    ("others", "is_open", "trainings", "expected"),
    [
        pytest.param([3], False, 30, 2, id="recent"),
        pytest.param([3], False, 60, 1, id="of former weights"),
        pytest.param([1e9], True, 30, 1, id="a liar alone"),
        pytest.param([1e9, 3], True, 30, 3, id="a liar and an honest node"),
    ],
)
def test_outdated_and_false_statistics_do_not_count(others, is_open, trainings, expected):
    pool = Pool([Statistics(value * ONES, 10, arrival=20) for value in others], is_open)
    assert set(pool.mean_with(Statistics(ONES, 10, arrival=trainings))) == {expected}
