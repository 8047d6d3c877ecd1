"""Ridge regression for linear models: in steps for a cluster, or at once on one machine.

Extracted features are strongly correlated, so gradient steps learn only their largest
directions. An implicit step solves its batch exactly, and learns all directions alike (stochastic
proximal point; Asi and Duchi 2019, arXiv:1810.05633). With the control variate, the nodes' steps
lead to the ridge regression of all their rows, as in consensus ADMM.

Classes are fitted as outputs that are 8 higher for the right class, and these serve as logits. The
initial weights are almost 0, because no row would ever correct them in directions without data.
"""

import math
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Vector
from gossipfl.data.dataset import pieces
from gossipfl.kernels import layout
from gossipfl.learning.trainer.execution import Given, Memory, Trained
from gossipfl.learning.trainer.model_rows import ModelRows

# The output for the right class is this much above the others. Outputs then serve as logits.
MARGIN: Final = 8.0
# The penalties that `solve` compares, in multiples of the squared length of a row. Windows of one
# recording are alike, so leaving one out would often choose an even smaller one.
PENALTIES: Final = 0.03 * 2.0 ** np.arange(12)


class RidgeRunner:
    """Trains a linear model in implicit steps, in place of a `StepRunner`."""

    def __init__(self, rows: ModelRows) -> None:
        self._rows = rows

    def train(
        self,
        settings: Float64Array,
        clock: tuple[int, int],
        given: Given,
        _: Memory,
        batches: IndexArray,
    ) -> Trained:
        """Each step minimises the batch's squared error plus the distance that it moves."""
        reached, start, correction, moments = given
        outputs = self._rows.spec.outputs
        total = 0.0
        for setting, places in zip(settings.tolist(), batches, strict=True):
            batch = self._rows.take(places)
            rate = setting[layout.LEARNING_RATE]
            total += batch.judge(reached).loss
            # The step's closed form: shrink the model, and then solve for one pull on each row.
            shrink = 1 + rate * (setting[layout.DECAY] + setting[layout.PROXIMAL])
            reached = (reached + rate * (correction + setting[layout.PROXIMAL] * start)) / shrink
            weights = reached[:-outputs].reshape(outputs, -1)
            biases = reached[-outputs:]
            features = batch.features
            shares = _shares(batch)
            with np.errstate(over="ignore", invalid="ignore"):
                products = (features @ features.T).astype(np.float64) + 1
                errors = _wanted(batch) - features @ weights.T - biases
            if not (np.isfinite(products).all() and np.isfinite(errors).all()):
                return reached, moments, math.inf, False
            # The second term exceeds the rounding errors of the products, even for equal rows.
            products += np.diag(shrink / (rate * shares) + 1e-5 * products.diagonal())
            pulls = np.linalg.solve(products, errors).astype(np.float32)
            weights += pulls.T @ features
            biases += pulls.sum(0)
        loss = total / len(batches)
        return reached, moments, loss, math.isfinite(loss) and bool(np.isfinite(reached).all())


def solve(rows: ModelRows) -> Vector:
    """The parameters of the ridge regression with the least error on rows that are left out."""
    shares = _shares(rows)
    wanted = _wanted(rows).astype(np.float64)
    middle = shares.astype(np.float32) @ rows.features
    level = shares @ wanted
    roots = np.sqrt(shares * len(rows))[:, None]
    features = (rows.features - middle) * roots.astype(np.float32)
    wanted = (wanted - level) * roots
    # Gains make the penalty too small for noise, which harms values but hardly classes.
    is_classes = rows.spec.loss == "cross-entropy"
    gains = _relevance(features, wanted) if is_classes else np.ones_like(middle)
    features *= gains
    squares, directions = _spectrum(features)
    penalties = PENALTIES * (squares.sum() / len(rows) or 1.0)
    # The rows are judged in stretches, which bounds the memory.
    stretches = pieces(len(rows), len(squares) // 16 + 1)
    parts = [(features[stretch], wanted[stretch]) for stretch in stretches]
    slopes = directions.T @ sum(part.T @ values for part, values in parts)
    costs = np.zeros(len(penalties))
    # The error of a row that is left out is its residual, divided by 1 minus its leverage.
    for part, values in parts:
        turned = part @ directions
        for number, penalty in enumerate(penalties):
            shrunk = turned / (squares + penalty).astype(np.float32)
            leverage = (shrunk * turned).sum(1, keepdims=True) + 1 / len(rows)
            errors = (values - shrunk @ slopes) / np.maximum(1 - leverage, 1e-6)
            costs[number] += np.square(errors).sum()
    weights = directions @ (slopes / (squares + penalties[costs.argmin()])[:, None])
    weights *= gains[:, None]
    return np.concatenate([weights.T.ravel(), level - middle @ weights]).astype(np.float32)


def _relevance(features: Float32Array, wanted: Float64Array) -> Float32Array:
    """The gains f32[inputs] grow with the share of a feature's variance that targets explain.

    With few rows, the many features that only have noise would otherwise hide the useful ones.
    """
    directions, sizes, _ = np.linalg.svd(wanted, full_matrices=False)
    basis = directions[:, sizes > 1e-6 * sizes[0]].astype(np.float32)
    squares = np.einsum("ij,ij->j", features, features) + 1e-12
    gains: Float32Array = (np.square(basis.T @ features).sum(0) / squares + 0.05) ** 0.75
    return gains


def _spectrum(features: Float32Array) -> tuple[Float64Array, Float32Array]:
    """The squared singular values [r] and their directions [inputs, r], by the smaller product."""
    is_tall = len(features) > features.shape[1]
    products = features.T @ features if is_tall else features @ features.T
    squares, vectors = np.linalg.eigh(products.astype(np.float64))
    kept = squares > 1e-7 * squares[-1]
    squares = squares[kept]
    vectors = vectors[:, kept]
    directions = vectors if is_tall else features.T @ (vectors / np.sqrt(squares))
    return squares, directions.astype(np.float32)


def _wanted(rows: ModelRows) -> Float32Array:
    """The outputs f32[n, outputs] that fit the rows perfectly."""
    if rows.spec.loss != "cross-entropy":
        return rows.targets
    classes = rows.spec.outputs
    outputs = np.full((len(rows), classes), -MARGIN / classes, np.float32)
    outputs[np.arange(len(rows)), rows.targets[:, 0].astype(np.int64)] += MARGIN
    return outputs


def _shares(rows: ModelRows) -> NDArray[np.float64]:
    """The weights f64[n] of the rows, with the sum 1."""
    weights = rows.targets[:, 1].astype(np.float64) if rows.weighted else np.ones(len(rows))
    shares: Float64Array = weights / weights.sum()
    return shares
