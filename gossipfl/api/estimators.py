"""Estimators with the conventions of scikit-learn, which need not be installed.

https://scikit-learn.org/stable/developers/develop.html
"""

import sys
from typing import Any, ClassVar, Self, Unpack

import numpy as np
from numpy.typing import ArrayLike, NDArray

from gossipfl.api.keywords import EstimatorOptions
from gossipfl.api.series import in_order, is_panel, stacked
from gossipfl.api.simulate import simulate
from gossipfl.api.simulation import Simulation
from gossipfl.common.arrays import Float32Array
from gossipfl.data.preprocessing.arrays import takes_windows, wrong_shape
from gossipfl.data.schema import Schema
from gossipfl.errors import ArrayError, StateError


class GossipEstimator:
    """Base of the classifier and the regressor.

    `fit` divides the rows among simulated nodes, which learn together. The model of the first node
    predicts. After `fit`, `simulation_` has the curves and the models of all nodes.
    """

    _kind: ClassVar[str]
    nodes: int
    rounds: int
    simulation_: Simulation
    n_features_in_: int

    def __init__(
        self, nodes: int = 8, rounds: int = 100, **options: "Unpack[EstimatorOptions]"
    ) -> None:
        self.set_params(nodes=nodes, rounds=rounds, **options)

    def get_params(self, deep: bool = True) -> dict[str, Any]:
        """The arguments of the constructor."""
        found = vars(self).items()
        return {k: value for k, value in found if not k.startswith("_") and not k.endswith("_")}

    def set_params(self, **params: Any) -> Self:
        """Set arguments of the constructor. `fit` checks them."""
        vars(self).update(params)
        return self

    def __repr__(self) -> str:
        given = ", ".join(f"{name}={value!r}" for name, value in self.get_params().items())
        return f"{type(self).__name__}({given})"

    def _fit(self, examples: ArrayLike, targets: NDArray[Any]) -> Self:
        rows = _matrix(examples, targets=targets)
        if len(rows) != len(targets):
            raise ArrayError(f"X has {len(rows)} rows and y has {len(targets)}: give as many")
        if len(rows) < self.nodes:
            raise ArrayError(
                f"n_samples = {len(rows)} is below nodes = {self.nodes}: give each node a row"
            )
        options = {"evaluate_every": self.rounds, "held_back": 0.0, **self.get_params()}
        self.simulation_ = simulate((rows, targets), **options)
        self.n_features_in_ = rows[0].size
        return self

    def _rows(self, examples: ArrayLike) -> Float32Array:
        """The rows to predict for. Before `fit`, raises scikit-learn's error if that is loaded."""
        if not hasattr(self, "simulation_"):
            unfitted = getattr(sys.modules.get("sklearn.exceptions"), "NotFittedError", StateError)
            raise unfitted(f"this {type(self).__name__} has learnt nothing yet: call fit first")
        schema = self.simulation_.models[0].trained.manifest.schema
        rows = _matrix(examples, schema)
        if rows[0].size != self.n_features_in_ and takes_windows(schema):
            raise ArrayError(str(wrong_shape("X", rows.shape, schema)).partition(", or one")[0])
        if rows[0].size != self.n_features_in_:
            raise ArrayError(
                f"X has {rows[0].size} features, but {type(self).__name__} is expecting "
                f"{self.n_features_in_} features as input"
            )
        return rows

    def __sklearn_tags__(self) -> Any:
        """Called by scikit-learn only."""
        from sklearn import utils

        classifies = self._kind == "classifier"
        return utils.Tags(
            estimator_type=self._kind,
            target_tags=utils.TargetTags(required=True, multi_output=not classifies),
            classifier_tags=utils.ClassifierTags() if classifies else None,
            regressor_tags=None if classifies else utils.RegressorTags(),
        )


class GossipClassifier(GossipEstimator):
    """Learns classes from rows [n, features] and labels [n].

    >>> table = gossipfl.read("rooms.csv", target="window")
    >>> model = gossipfl.GossipClassifier(nodes=4, rounds=30).fit(table.features, table.targets)
    >>> bool(model.score(table.features, table.targets) > 0.9)
    True

    nodes: number of simulated nodes among which `fit` divides the rows.
    rounds: number of rounds of a node: local training, then one exchange.
    options: other options of `simulate`, which `help(gossipfl.simulate)` lists.
    """

    _kind = "classifier"
    classes_: NDArray[Any]

    def fit(self, X: ArrayLike, y: ArrayLike) -> Self:
        """Raises ConfigError for wrong options, and ArrayError, a ValueError."""
        self.classes_, places = np.unique(_column(in_order(y, X)), return_inverse=True)
        if len(self.classes_) < 2:
            raise ArrayError("y has one class only: give rows of at least two")
        return self._fit(X, places)

    def predict_proba(self, X: ArrayLike) -> NDArray[np.float64]:
        """f64[n, classes], in the order of `classes_`."""
        rows = self._rows(X)
        return self.simulation_.models[0].probabilities(rows)

    def predict(self, X: ArrayLike) -> NDArray[Any]:
        """The most likely label for each row."""
        places = self.predict_proba(X).argmax(1)
        found: NDArray[Any] = self.classes_[places]
        return found

    def score(self, X: ArrayLike, y: ArrayLike) -> float:
        """Accuracy."""
        return float(np.mean(self.predict(X) == _column(in_order(y, X))))


class GossipRegressor(GossipEstimator):
    """Learns values from rows [n, features] and targets [n] or [n, values].

    >>> table = gossipfl.read("rooms.csv", target="celsius")
    >>> model = gossipfl.GossipRegressor(nodes=4, rounds=30).fit(table.features, table.targets)
    >>> bool(model.score(table.features, table.targets) > 0.9)
    True

    nodes: number of simulated nodes among which `fit` divides the rows.
    rounds: number of rounds of a node: local training, then one exchange.
    options: other options of `simulate`, which `help(gossipfl.simulate)` lists.
    """

    _kind = "regressor"

    def fit(self, X: ArrayLike, y: ArrayLike) -> Self:
        """Raises ConfigError for wrong options, and ArrayError, a ValueError."""
        return self._fit(X, _values(in_order(y, X)))

    def predict(self, X: ArrayLike) -> NDArray[np.float64]:
        """Values in the unit of the targets, [n] or [n, values]."""
        rows = self._rows(X)
        return self.simulation_.models[0].predict(rows).astype(np.float64)

    def score(self, X: ArrayLike, y: ArrayLike) -> float:
        """R squared, averaged over the values."""
        truth = _values(in_order(y, X)).astype(np.float64)
        left = np.square(truth - self.predict(X)).sum(0)
        return float(np.mean(1 - left / np.square(truth - truth.mean(0)).sum(0)))


def _matrix(given: Any, schema: Schema | None = None, targets: Any = None) -> Float32Array:
    """f32[n, features], or windows f32[n, rows, channels].

    The messages contain the words that scikit-learn's checks require.
    """
    if hasattr(given, "toarray"):
        raise TypeError("X is a sparse matrix: give X.toarray()")
    is_series = is_panel(given, schema, targets) or (
        isinstance(given, list) and all(getattr(each, "ndim", 0) == 2 for each in given)
    )
    found = stacked(given, schema, targets) if is_series else np.asarray(given)
    if found.ndim not in (2, 3):
        raise ArrayError(f"X has {found.ndim} dimensions, not 2. Reshape your data: rows, features")
    if not found.size:
        raise ArrayError(
            f"X has {found.shape[1]} feature(s) (shape={found.shape}) while a minimum of 1 is "
            "required, and of 1 row"
        )
    return _finite(found, "X")


def _finite(found: NDArray[Any], name: str) -> Float32Array:
    if found.dtype.kind == "c":
        raise ArrayError(f"Complex data not supported: {name} has complex numbers")
    with np.errstate(over="ignore"):
        numbers = np.ascontiguousarray(found, np.float32)
    if not np.isfinite(numbers).all():
        raise ArrayError(f"{name} contains NaN or infinity, or numbers too large for float32")
    return numbers


def _column(y: ArrayLike) -> NDArray[Any]:
    """Labels [n]."""
    found = _given(y)
    if found.ndim == 2 and found.shape[1] == 1:
        return found[:, 0]
    if found.ndim != 1:
        raise ArrayError(f"y should be a 1d array of labels, not of shape {found.shape}")
    if found.dtype.kind == "f" and (found != np.floor(found)).any():
        raise ArrayError("Unknown label type: y has numbers with fractions, which are not classes")
    return found


def _values(y: ArrayLike) -> Float32Array:
    return _finite(_given(y), "y")


def _given(y: ArrayLike) -> NDArray[Any]:
    if y is None:
        raise ArrayError("this estimator requires y to be passed, but the target y is None")
    return np.asarray(y)
