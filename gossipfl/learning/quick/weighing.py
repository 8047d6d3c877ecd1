"""Weighs the candidates by their log scores on rows that they had not learnt yet.

With squared errors, a few large ones would excuse a leak into all other rows. A *lane* is one
value, or all classes together.
"""

from functools import lru_cache
from typing import Final

import numpy as np

from gossipfl.common.arrays import Exact
from gossipfl.kernels.reference.quick import SLIPS, softmax
from gossipfl.learning.quick.candidates import CHANGES, NOTHING
from gossipfl.learning.quick.lessons import coarseness

# What remains of a score after a lesson.
MEMORY: Final = 0.97
# The lead of the changes alone over each other candidate, before any lesson. Without a
# model to correct, they begin as far behind.
HEAD_START: Final = 3.0
# A candidate with less than this share of the best weight is left out. A trace of each filter would
# add only noise and hidden units.
NEGLIGIBLE: Final = 0.1
# The newest rows that show the usual error of a value.
USUAL_ROWS: Final = 40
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


def log_losses(said: Exact, horizon: int, targets: Exact, *, has_classes: bool) -> Exact:
    """f64[n, candidates, lanes], at one horizon of f64[n, horizons, candidates, outputs]."""
    if has_classes:
        right = (softmax(said[:, horizon]) * targets[:, None]).sum(2, keepdims=True)
        return np.asarray(-np.log((1 - SLIPS) * right + SLIPS / targets.shape[1]))
    squares = np.square(said[:, horizon] - targets[:, None])
    # At longer horizons, each change causes so many large errors that all candidates seem alike.
    fresh = said[-USUAL_ROWS:, 0] - targets[-USUAL_ROWS:, None]
    newest = np.sort(np.square(fresh), axis=0)
    # Student's t with 4 degrees of freedom. A constant target would have a median of 0.
    usual = 2.2 * newest[len(newest) // 2].min(0) + 1e-6 * newest[-1].min(0) + 1e-30
    # With exact targets, a trace of a change at other rows would outweigh all that it gains.
    usual = np.maximum(usual, np.square(coarseness(targets)))
    return np.asarray(2.5 * np.log1p(squares / (4 * usual)))


def present_shares(losses: Exact, *, has_model: bool) -> Exact:
    """f64[candidates, lanes]: the weights after all rows."""
    kept = _memories(len(losses)) @ losses.reshape(len(losses), -1)
    return _shares(-kept.reshape(losses.shape[1:]), has_model=has_model)


def earlier_shares(losses: Exact, *, has_model: bool) -> Exact:
    """f64[n, candidates, lanes]: the weights before each row."""
    memories = _memories(len(losses))[:, None, None]
    scores = np.zeros(losses.shape)
    scores[1:] = -(np.cumsum(losses * memories, axis=0) / memories)[:-1]
    return _shares(scores, has_model=has_model)


@lru_cache(maxsize=1)
def _memories(rows: int) -> Exact:
    return MEMORY ** np.arange(rows - 1.0, -1, -1)


def _shares(scores: Exact, *, has_model: bool) -> Exact:
    scores[..., CHANGES, :] += HEAD_START if has_model else -HEAD_START
    powers = np.exp(scores - scores.max(-2, keepdims=True))
    powers[powers < NEGLIGIBLE] = 0
    return np.asarray(powers / powers.sum(-2, keepdims=True))


def lasting_shares(losses: list[Exact]) -> Exact:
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
