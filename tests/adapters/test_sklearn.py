"""scikit-learn estimators continue from the mesh's model and evaluate it, with any settings."""

import warnings
from typing import Any

import numpy as np
import pytest

from gossipfl.adapters.sklearn import EstimatorModel, EstimatorTask
from gossipfl.errors import ConfigError

ROWS, FEATURES = 40, 4
INPUTS = np.random.default_rng(0).normal(size=(ROWS, FEATURES))
VALUES = INPUTS @ np.arange(1.0, FEATURES + 1)
LABELS = np.digitize(VALUES, [-1.0, 1.0])


class Averaging:
    """Least squares with two sets of weights, as in estimators that average."""

    def __init__(self, average: bool = True) -> None:
        self.average = average

    def partial_fit(self, X: Any, y: Any) -> None:
        if not hasattr(self, "coef_"):
            self.own, self.coef_, self.intercept_ = np.zeros(FEATURES), np.zeros(FEATURES), [0.0]
        start = self.own if self.average else self.coef_
        assert np.ndim(y) == 1
        self.own = start - 0.1 * X.T @ (X @ start - y) / len(y)
        self.coef_ = (self.coef_ + self.own) / 2 if self.average else self.own
        self.intercept_ = np.zeros(1)

    def predict(self, X: Any) -> Any:
        return (X @ self.coef_)[:, None]


def model(estimator: Any, targets: Any = VALUES, **more: Any) -> EstimatorModel:
    rows = (INPUTS, targets)
    return EstimatorModel(EstimatorTask(estimator=estimator, train=rows, test=rows, **more))


def test_an_averaging_estimator_starts_from_the_given_model():
    adapter = model(Averaging())
    optimum = np.arange(1.0, FEATURES + 1)
    coefficients, _ = adapter.train([optimum, np.zeros(1)]).arrays
    np.testing.assert_allclose(coefficients, optimum)


def test_a_cluster_can_start_with_a_fitted_estimator():
    with pytest.raises(ConfigError, match="fit the estimator before"):
        model(Averaging()).trained_arrays()
    fitted = Averaging()
    for _ in range(5):
        fitted.partial_fit(INPUTS, VALUES)
    expected = fitted.coef_.copy()
    found = model(fitted)
    np.testing.assert_array_equal(found.trained_arrays()["coef_"], expected)
    np.testing.assert_array_equal(found.initial_arrays()["coef_"], 0)


def test_targets_can_be_a_column():
    start = [np.zeros(FEATURES), np.zeros(1)]
    flat, column = model(Averaging(), VALUES), model(Averaging(), VALUES[:, None])
    assert column.evaluate(start) == flat.evaluate(start)
    assert column.evaluate(start).error == pytest.approx(np.sqrt(np.square(VALUES).mean()))
    trained = column.train(start)
    assert trained.samples == ROWS
    np.testing.assert_array_equal(trained.arrays[0], flat.train(start).arrays[0])


def test_rows_without_targets_and_pipelines_are_refused_with_a_remedy():
    with pytest.raises(ConfigError, match=r"rows without targets, .* take SGDClassifier"):
        EstimatorModel(EstimatorTask(estimator=Averaging(), train=(INPUTS, None)))
    with pytest.raises(ConfigError, match="give only the last step"):
        model(type("Pipeline", (), {"steps": []})())


def test_scorers_give_metrics_on_the_test_rows():
    pytest.importorskip("sklearn")
    from sklearn.linear_model import SGDClassifier
    from sklearn.metrics import f1_score

    metrics = {"f1": "f1_macro", "rows": lambda _, X, y: len(y), "undefined": lambda *_: np.nan}
    adapter = model(SGDClassifier(), LABELS, classes=range(3), metrics=metrics)
    arrays = adapter.train(list(adapter.initial_arrays().values())).arrays
    found = {name: each.value for name, each in adapter.evaluate(arrays).metrics.items()}
    f1 = f1_score(LABELS, adapter.holding(arrays).predict(INPUTS), average="macro")
    assert found == {"f1": f1, "rows": ROWS}
    listed = model(SGDClassifier(), LABELS, classes=range(3), metrics=["f1_macro"])
    assert listed.evaluate(arrays).metrics["f1_macro"].value == f1


def test_the_error_for_estimators_without_partial_fit_suggests_others():
    with pytest.raises(ConfigError, match=r"object has no partial_fit, .* take SGDClassifier"):
        model(object())


def estimators() -> list[Any]:
    """Supported estimators, with so small learning rates that a round does not change the model."""
    try:
        from sklearn import linear_model, neural_network
    except ImportError:
        return [pytest.param(None, marks=pytest.mark.skip(reason="needs scikit-learn"))]
    still = {"learning_rate": "constant", "eta0": 1e-12}
    found = [
        linear_model.Perceptron(eta0=1e-12),
        neural_network.MLPClassifier((5,), learning_rate_init=1e-12),
        neural_network.MLPClassifier((5,), learning_rate_init=1e-12, solver="sgd"),
        neural_network.MLPRegressor(hidden_layer_sizes=(5,), learning_rate_init=1e-12),
    ]
    for average in (False, True, 3 * ROWS):
        found += [
            linear_model.SGDClassifier(average=average, **still),
            linear_model.SGDRegressor(average=average, **still),
        ]
    return found


@pytest.mark.parametrize("estimator", estimators(), ids=repr)
@pytest.mark.parametrize("classes", [2, 3])
def test_every_supported_estimator_starts_from_the_meshs_model(estimator, classes):
    from sklearn.base import clone, is_classifier

    targets, more = VALUES[:, None], {}
    if is_classifier(estimator):
        targets, more = LABELS[:, None] % classes, {"classes": range(classes)}
    with warnings.catch_warnings():
        warnings.simplefilter("error")  # scikit-learn warns if targets are a column
        adapter, rng = model(clone(estimator), targets, **more), np.random.default_rng(1)
        for _ in range(5):
            given = [rng.normal(size=start.shape) for start in adapter.initial_arrays().values()]
            returned = adapter.train([array.copy() for array in given]).arrays
            for one, other in zip(given, returned, strict=True):
                np.testing.assert_allclose(one, other, atol=1e-6)
        assert adapter.evaluate(given).samples == ROWS


def test_several_labels_per_row_are_evaluated_separately():
    neural_network = pytest.importorskip("sklearn.neural_network")
    labels = np.stack([VALUES > 0, INPUTS[:, 0] > 0, INPUTS[:, 1] > 0], 1).astype(int)
    adapter = model(
        neural_network.MLPClassifier((8,), learning_rate_init=0.05), labels, classes=range(3)
    )
    arrays = list(adapter.initial_arrays().values())
    before = adapter.evaluate(arrays)
    for _ in range(60):
        arrays = adapter.train(arrays).arrays
    after = adapter.evaluate(arrays)
    assert after.accuracy > 0.9 > before.accuracy
    assert after.loss < 0.3 < before.loss


def test_a_new_node_with_default_settings_changes_a_trained_model_little():
    linear_model = pytest.importorskip("sklearn.linear_model")
    learnt = model(linear_model.SGDClassifier(random_state=0), LABELS, classes=range(3))
    arrays = list(learnt.initial_arrays().values())
    for _ in range(50):
        arrays = learnt.train(arrays).arrays
    newcomer = model(linear_model.SGDClassifier(random_state=1), LABELS, classes=range(3))
    moved = newcomer.train(arrays).arrays
    assert np.abs(moved[0] - arrays[0]).max() < 0.3 * np.abs(arrays[0]).max()


def test_merges_do_not_reduce_an_adaptive_learning_rate():
    neural_network = pytest.importorskip("sklearn.neural_network")
    estimator = neural_network.MLPClassifier((5,), solver="sgd", learning_rate="adaptive")
    adapter = model(estimator, LABELS, classes=range(3))
    start = list(adapter.initial_arrays().values())
    for _ in range(5):
        adapter.train(adapter.train(start).arrays)
    for _ in range(30):
        adapter.train(start)  # merges move the model back to a higher loss
    assert estimator._optimizer.learning_rate == estimator.learning_rate_init
