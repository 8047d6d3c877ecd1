"""Drops the hidden units of a table's own model that hardly change an answer.

The mix of the candidates has the units of several networks, even for a simple law. A greedy
forward selection ranks them, and a regression gives the work of the dropped ones to the kept ones
and to the line. The smallest result that answers like the whole model is taken.

Both are also compared where the device has no rows, because units that are silent on its own rows
hold what other devices have taught.
"""

from collections.abc import Callable, Iterator
from functools import cache
from itertools import islice
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, softmax, solve_ridge
from gossipfl.data.transforms.pieces import Pieces
from gossipfl.learning.own.history import History
from gossipfl.learning.own.own_model import OwnModel, Term
from gossipfl.learning.own.recipe import Recipe
from gossipfl.learning.own.unmet.probes import draw_between, draw_combinations, quantiles_of
from gossipfl.learning.trainer.model_rows import ModelRows

# Numbers of units that are tried.
WIDTHS: Final = 0, 4, 8, 12, 16, 24, 32, 48, 64
# A result has at most this share of the units. A smaller saving is not worth any change.
KEPT_SHARE: Final = 0.7
# The root mean square of the change at real rows: as a share of the usual error for values, and in
# probability for classes. A change of this share adds half a percent to an error.
VALUE_CHANGE: Final = 0.1
PROBABILITY_CHANGE: Final = 0.003
# The factors of this limit for the largest change, and for made-up rows.
LARGEST: Final = 6.0
MADE_UP: Final = 5.0
# A law without noise counts as having this usual error, in deviations of its values.
ERROR_MIN: Final = 0.003
# The deviation of normal errors, divided by the median of their sizes.
NORMAL_FACTOR: Final = 1.48
# The regression takes time by the cube of the inputs. A wider model suits no small chip anyway.
INPUTS_MAX: Final = 512
# The most rows of each kind. They bound time and memory.
MADE_UP_ROWS: Final = 512
DRAWN_ROWS: Final = 256
# Made-up rows have a reading up to this many deviations beyond the usual ones.
BEYOND: Final = 3.0
# Of the regression, for each row.
PENALTY: Final = 1e-7

# Turns outputs f64[n, outputs] into answers whose unit is the limit of a change.
Measure = Callable[[Float64Array], Float64Array]


def prune(model: OwnModel, history: History, recipe: Recipe, drawn: ModelRows | None) -> OwnModel:
    """The model with fewer units, or else the same.  drawn: the rows that the device rehearses."""
    term = model.term
    suits = recipe.has_base(model.spec) and model.spec.inputs <= INPUTS_MAX
    if term is None or recipe.table is None or not suits:
        return model
    places, _ = history.sample()
    sample = history.take(places)
    real = sample.features
    if drawn:
        real = np.concatenate([real, drawn.features[:: 1 + len(drawn) // DRAWN_ROWS]])
    made_up = _make_up(real, recipe.table)
    measure = _measure_for(term, sample)
    at_real = measure(term.outputs(real))
    # The odd made-up rows are not fitted, so they show a result that only suits the fitted ones.
    fitted = np.concatenate([real, made_up[::2]])
    weights = np.repeat([1.0, 1 / MADE_UP], [len(real), len(fitted) - len(real)])[:, None]
    at_made_up = cache(lambda: measure(term.outputs(made_up)))
    for smaller in _reductions(term, fitted, weights):
        if not _is_small(measure(smaller.outputs(real)) - at_real):
            continue
        if _is_small((measure(smaller.outputs(made_up)) - at_made_up()) / MADE_UP):
            return attrs.evolve(model, vector=smaller.parameters(model.spec), term=smaller)
    return model


def _is_small(changes: Float64Array) -> bool:
    return bool(np.square(changes).mean(0).max() <= 1 and np.abs(changes).max() <= LARGEST)


def _make_up(real: Float32Array, table: Pieces) -> Float32Array:
    """f32[m, inputs]: between the real rows, anywhere in the cluster's ranges, and beyond them."""
    rng = np.random.default_rng(0)
    some = real[rng.integers(len(real), size=MADE_UP_ROWS)]
    combinations = draw_combinations(quantiles_of(table))[:MADE_UP_ROWS]
    moved = some[:, : len(table.knots)].copy()
    columns = rng.integers(moved.shape[1], size=MADE_UP_ROWS)
    moved[np.arange(MADE_UP_ROWS), columns] += table.size * rng.uniform(-BEYOND, BEYOND, len(moved))
    parts = draw_between(some, table), table.transform(combinations), table.transform(moved)
    return np.concatenate(parts)


def _measure_for(term: Term, sample: ModelRows) -> Measure:
    if sample.spec.loss == "cross-entropy":
        return lambda logits: _softmax(logits) / PROBABILITY_CHANGE
    if sample.spec.loss == "binary":
        return lambda logits: np.tanh(logits / 2) / 2 / PROBABILITY_CHANGE
    errors = np.abs(term.outputs(sample.features) - sample.targets)
    usual = np.maximum(NORMAL_FACTOR * np.median(errors, 0), ERROR_MIN * sample.targets.std(0))
    limit = VALUE_CHANGE * usual + np.finfo(np.float32).tiny
    return lambda values: values / limit


def _softmax(logits: Float64Array) -> Float64Array:
    by_class = np.ascontiguousarray(logits.T, np.float32)
    return softmax(by_class, axis=0).T.astype(np.float64)


def _reductions(term: Term, features: Float32Array, weights: Float64Array) -> Iterator[Term]:
    """Terms like this one on the rows f32[n, inputs], the smallest first.  weights: f64[n, 1]."""
    units = len(term.biases)
    widths = [width for width in WIDTHS if width <= KEPT_SHARE * units]
    line = np.column_stack([features, np.ones(len(features))]) * weights
    hidden = term.hidden(features) * weights
    penalty = PENALTY * len(features)
    shared = line.T @ hidden
    # Each unit is a line, which costs nothing, and a bend.
    lines = solve_ridge(line.T @ line, shared, penalty)
    products = hidden.T @ hidden - shared.T @ lines + penalty * np.eye(units)
    ranking = _rank(products, term.heads)
    ranked: list[int] = []
    for width in widths:
        ranked += islice(ranking, width - len(ranked))
        kept = np.array(ranked, np.int64)
        heads = np.linalg.solve(products[np.ix_(kept, kept)], products[kept] @ term.heads.T).T
        lost = term.heads @ lines.T - heads @ lines[:, kept].T
        yield Term(
            weights=term.weights[kept],
            biases=term.biases[kept],
            heads=np.asarray(heads, np.float64),
            slopes=term.slopes + lost[:, :-1],
            offsets=term.offsets + lost[:, -1],
        )


def _rank(products: Float64Array, heads: Float64Array) -> Iterator[int]:
    """Units in the order in which each explains most of the rest.  products: of their bends."""
    rest = products.copy()
    ranked: list[int] = []
    for _ in range(len(products)):
        sizes = np.maximum(rest.diagonal(), np.finfo(np.float32).tiny)
        gains = np.square(heads @ rest).sum(0) / sizes
        gains[ranked] = -1
        best = int(gains.argmax())
        ranked.append(best)
        yield best
        rest -= np.outer(rest[best], rest[best] / sizes[best])
