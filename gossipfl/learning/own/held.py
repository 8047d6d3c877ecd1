"""Lets the held-out rows weigh a device's candidates, and answers these rows honestly.

A file brings no new rows. Without this, a device could show that it is worse than alone, and go on.
The rows come in the order of time. Each is answered with the weights from the rows before it, and
only then counts (Dawid's prequential principle). So all of them can still show the gain.
"""

from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.learning.models.sequential import VALUE_LOSSES
from gossipfl.learning.own.choice import wrong_classes
from gossipfl.learning.own.ensemble import Ensemble
from gossipfl.learning.own.weights import (
    EXPERTS,
    WRONG_SHARE_MIN,
    Kind,
    Weights,
    shares_of_kinds,
)
from gossipfl.learning.trainer.model_rows import ModelRows

# A held-out row counts as this many new ones. No more of them come, and with 1 a short stretch of
# large errors is over before the weights have moved.
WORTH: Final = 2.0


@attrs.frozen(eq=False)
class Judgement:
    """outputs: f32[n, outputs] of the mix.  weights: after the last row."""

    outputs: Float32Array
    weights: Weights


def answer_in_turn(ensemble: Ensemble, held: ModelRows, order: IndexArray) -> Judgement:
    """ensemble: has not learnt these rows.

    order: i64[n], the places of the rows in the order of time.
    """
    counted, turns = _find_turns(held, order)
    rows = held.take(counted)
    outputs = ensemble.outputs(held)
    shares, weights = _weigh(outputs[:, counted], rows)
    factors = ensemble.effective(shares)[turns].astype(np.float32)
    return Judgement(np.einsum("nk,kno->no", factors, outputs), weights)


def _weigh(outputs: Float32Array, rows: ModelRows) -> tuple[Float64Array, Weights]:
    """For f32[kinds, n, outputs]: the shares f64[n, kinds] before each row, and the result."""
    experts = (np.tensordot(shares, outputs, 1) for shares in EXPERTS.astype(np.float32))
    losses = np.array([_losses(rows, expert) for expert in experts])
    # Even the usual loss must not depend on later rows.
    usual = np.cumsum(_losses(rows, outputs[Kind.OWN])) / np.arange(1, len(rows) + 1)
    least = np.finfo(np.float32).tiny if rows.spec.loss in VALUE_LOSSES else WRONG_SHARE_MIN
    weights = Weights.first(rows.spec)
    earlier = weights.update(losses / np.maximum(usual, least), WORTH)
    return shares_of_kinds(earlier), weights


def _find_turns(held: ModelRows, order: IndexArray) -> tuple[IndexArray, IndexArray]:
    """The places of the rows that count, and for each row its index among these.

    A sample can have a row twice. Its copy must not get a weight that the first has chosen.
    """
    cells = np.hstack([held.features, held.targets])
    known: dict[bytes, int] = {}
    turns = np.empty(len(held), np.int64)
    for place in order:
        turns[place] = known.setdefault(cells[place].tobytes(), len(known))
    _, firsts = np.unique(turns[order], return_index=True)
    return order[firsts], turns


def _losses(rows: ModelRows, outputs: Float32Array) -> Float64Array:
    """f64[n]: the mean squared error of each row, or the share of its wrong answers."""
    if rows.spec.loss in VALUE_LOSSES:
        return np.asarray(np.square(outputs - rows.targets, dtype=np.float64).mean(1))
    return wrong_classes(rows, outputs) / rows.spec.target_columns
