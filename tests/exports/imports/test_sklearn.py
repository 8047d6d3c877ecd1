"""Estimators of scikit-learn come with their scales and class names."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossipfl
from gossipfl.errors import ConfigError

sklearn: Any = pytest.importorskip("sklearn")
skl2onnx: Any = pytest.importorskip("skl2onnx")
from sklearn.linear_model import LinearRegression, LogisticRegression, SGDClassifier  # noqa: E402
from sklearn.neural_network import MLPClassifier, MLPRegressor  # noqa: E402
from sklearn.pipeline import make_pipeline  # noqa: E402
from sklearn.preprocessing import StandardScaler  # noqa: E402

RNG = np.random.default_rng(0)
X = (RNG.normal(size=(200, 4)) * [1, 10, 100, 0.1] + [0, 5, 1000, 0]).astype(np.float32)
WORDS = np.array(["run", "rest", "walk"])[(X[:, 0] > 0) * 1 + (X[:, 1] > 8)]
VALUES = X[:, 0] * 3 + X[:, 1]


def converted(estimator: Any, targets: np.ndarray, path: Path) -> Any:
    fitted = make_pipeline(StandardScaler(), estimator).fit(X, targets)
    path.write_bytes(skl2onnx.to_onnx(fitted, X[:1]).SerializeToString())
    return fitted


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize(
    ("estimator", "targets"),
    [
        (LogisticRegression(), WORDS),
        (LogisticRegression(), WORDS == "run"),
        (MLPClassifier((8,), max_iter=100), WORDS),
        (MLPClassifier((8,), activation="tanh", max_iter=100), (WORDS == "run").astype(int)),
        (LinearRegression(), VALUES),
        (MLPRegressor(hidden_layer_sizes=(8,), max_iter=100), VALUES),
    ],
)
def test_estimators_predict_the_same(estimator: Any, targets: np.ndarray, tmp_path: Path) -> None:
    fitted = converted(estimator, targets, tmp_path / "model.onnx")
    found = gossipfl.load(tmp_path / "model.onnx").predict(X)
    if targets is VALUES:
        np.testing.assert_allclose(found, fitted.predict(X), rtol=1e-4, atol=1e-4)
    else:
        expected = fitted.predict(X)
        expected = expected.astype(int) if expected.dtype == bool else expected
        assert found.tolist() == expected.astype(str).tolist()


@pytest.mark.filterwarnings("ignore")
def test_what_has_no_counterpart_is_named_with_its_place(tmp_path: Path) -> None:
    converted(SGDClassifier(loss="log_loss"), WORDS, tmp_path / "model.onnx")
    with pytest.raises(ConfigError, match=r"model\.onnx: operator 5, Exp 'Exp': no layer here"):
        gossipfl.load(tmp_path / "model.onnx")
