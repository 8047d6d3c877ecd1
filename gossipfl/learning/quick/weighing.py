"""Weighs the candidates by their log scores on rows that they had not learnt yet.

With squared errors, a few large ones would excuse a leak into all other rows. A *lane* is one
value, or all classes together.
"""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array
from gossipfl.data.quality.order import coarseness
from gossipfl.kernels import engine
from gossipfl.kernels.reference import scores
from gossipfl.kernels.reference.quick import SLIPS, softmax
from gossipfl.learning.quick.candidates import CHANGES, NOTHING

# The lead of the changes alone over each other candidate, before any lesson. Without a
# model to correct, they begin as far behind.
HEAD_START: Final = 3.0
# A row confirms a change if that gains CONFIRMED there. An occasion ends after PAUSE_ROWS others.
CONFIRMED: Final = 1.0
PAUSE_ROWS: Final = 2
# It counts half after this many occasions. Each further one adds to its log odds, up to a limit.
OCCASIONS: Final = 3
PER_OCCASION: Final = 2.0
LASTING_MAX: Final = 4.0
# Gains and losses within this many rows cancel each other. One exception ends no habit.
BLOCK_ROWS: Final = 8
BLOCK_LOSS_MAX: Final = 1.5


def log_losses(
    said: Float64Array, horizon: int, targets: Float64Array, *, has_classes: bool
) -> Float64Array:
    """f64[n, candidates, lanes], at one horizon of f64[n, horizons, candidates, outputs]."""
    if has_classes:
        right = (softmax(said[:, horizon]) * targets[:, None]).sum(2, keepdims=True)
        return np.asarray(-np.log((1 - SLIPS) * right + SLIPS / targets.shape[1]))
    # With exact targets, a trace of a change at other rows would outweigh all that it gains.
    return np.asarray(scores.value_losses(said, horizon, targets, coarseness(targets)))


def present_shares(
    said: Float64Array, horizon: int, targets: Float64Array, *, has_classes: bool, has_model: bool
) -> Float64Array:
    """f64[candidates, lanes]: the weights after all rows. See `log_losses`."""
    leads = _leads(said.shape[2], has_model=has_model)
    if has_classes:
        return np.asarray(scores.weigh(log_losses(said, horizon, targets, has_classes=True), leads))
    shares = np.empty(said.shape[2:])
    lessons = said, np.ascontiguousarray(targets)
    engine.scores().weigh_values(lessons, horizon, coarseness(targets), leads, shares)
    return shares


def earlier_shares(losses: Float64Array, *, has_model: bool) -> Float64Array:
    """f64[n, candidates, lanes]: the weights before each row."""
    memories = scores.memories(len(losses))[:, None, None]
    before = np.zeros(losses.shape)
    before[1:] = -(np.cumsum(losses * memories, axis=0) / memories)[:-1]
    return np.asarray(scores.shares_of(before, _leads(losses.shape[1], has_model=has_model)))


def _leads(candidates: int, *, has_model: bool) -> Float64Array:
    leads = np.zeros(candidates)
    leads[CHANGES] = HEAD_START if has_model else -HEAD_START
    return leads


def lasting_shares(losses: list[Float64Array]) -> Float64Array:
    """f64[candidates, lanes] for a time beyond all horizons.  losses: for each of them.

    No score can show what lasts that long. So only changes count that came back on several
    occasions, on a device whose earlier changes did not pass.
    """
    fresh, *stale = (part[:, NOTHING] - part[:, CHANGES] for part in losses)
    occasions = np.zeros(fresh.shape[1])
    for lane, gains in enumerate(fresh.T):
        confirming = np.flatnonzero(gains > CONFIRMED)
        occasions[lane] = (np.diff(confirming, prepend=-np.inf) > PAUSE_ROWS).sum()
    log_odds = np.minimum(PER_OCCASION * (occasions - OCCASIONS), LASTING_MAX)
    for gains in stale:
        blocks = np.add.reduceat(gains, np.arange(0, len(gains), BLOCK_ROWS))
        log_odds += blocks.clip(-BLOCK_LOSS_MAX, 0).sum(0)
    shares = np.zeros(losses[0].shape[1:])
    shares[CHANGES] = (1 + np.tanh(log_odds / 2)) / 2
    shares[NOTHING] = 1 - shares[CHANGES]
    return shares
