"""The weights of the quick layer's candidates. `learning/quick/weighing.py` explains the method.

said: f64[n, horizons, candidates, outputs].  targets: f64[n, outputs].
"""

from functools import lru_cache
from typing import Any

import numpy as np

# What remains of a score after a lesson.
MEMORY = 0.97
# A candidate with less than this share of the best weight is left out. A trace of each filter would
# add only noise and hidden units.
NEGLIGIBLE = 0.1
# The newest rows that show the usual error of a value.
USUAL_ROWS = 40
# The variance of a score follows from the median of their squared errors. A constant target would
# have a median of 0, so this share of the largest one is added, and a least variance.
MEDIAN_TO_VARIANCE, LARGEST_SHARE, VARIANCE_MIN = 2.2, 1e-6, 1e-30


def weigh_values(lessons: Any, horizon: int, least: Any, leads: Any, out: Any) -> None:
    """The weights f64[candidates, outputs] after all rows.  lessons: said and targets."""
    said, targets = lessons
    out[:] = weigh(value_losses(said, horizon, targets, least), leads)


def value_losses(said: Any, horizon: int, targets: Any, least: Any) -> Any:
    """f64[n, candidates, outputs], by Student's t with 4 degrees of freedom.

    least: f64[outputs], the least noise.
    """
    # At longer horizons, each change causes so many large errors that all candidates seem alike.
    fresh = said[-USUAL_ROWS:, 0] - targets[-USUAL_ROWS:, None]
    squares = np.sort(np.square(fresh), axis=0)
    medians = squares[len(squares) // 2].min(0)
    variances = MEDIAN_TO_VARIANCE * medians + LARGEST_SHARE * squares[-1].min(0) + VARIANCE_MIN
    variances = np.maximum(variances, np.square(least))
    return 2.5 * np.log1p(np.square(said[:, horizon] - targets[:, None]) / (4 * variances))


def weigh(losses: Any, leads: Any) -> Any:
    """f64[candidates, lanes], after the losses f64[n, candidates, lanes]."""
    kept = memories(len(losses)) @ losses.reshape(len(losses), -1)
    return shares_of(-kept.reshape(losses.shape[1:]), leads)


@lru_cache(maxsize=1)
def memories(rows: int) -> Any:
    return MEMORY ** np.arange(rows - 1.0, -1, -1)


def shares_of(scores: Any, leads: Any) -> Any:
    """Of f64[..., candidates, lanes].  leads: f64[candidates], their scores before any lesson."""
    scores = scores + leads[:, None]
    powers = np.exp(scores - scores.max(-2, keepdims=True))
    powers[powers < NEGLIGIBLE] = 0
    return powers / powers.sum(-2, keepdims=True)
