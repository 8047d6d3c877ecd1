"""Refines the size of the changes of a value, because their shifts lie a quarter apart.

Otherwise the filters would make up the difference. They would keep the weight that this earns them
after the change has passed, and then only follow noise.
"""

from functools import lru_cache
from typing import Final

import numpy as np

from gossipfl.common.arrays import Exact, Flags
from gossipfl.kernels.reference.quick import LOOSENESS

# The newest rows that count.
ROWS: Final = 48
# The prior counts like one exact row with a change of this many median errors.
PRIOR_ERRORS: Final = 15.0


class Sizes:
    """A ridge regression of the model's errors on the changes, with one factor for each value."""

    def __init__(self, errors: Exact, knots: int) -> None:
        """errors: f64[n, outputs] of earlier rows.  knots: of all columns."""
        usual = np.sort(np.abs(errors), axis=0)[len(errors) // 2]
        self._prior = np.square(PRIOR_ERRORS * usual) + 1e-30
        self._tents = np.zeros((0, knots))
        self._errors = errors[:0]

    def refine(self, heights: Exact, tents: Exact, errors: Exact) -> Exact:
        """Scales those of `Changes.learn`.  tents: f64[n, knots].  errors: f64[n, outputs]."""
        self._tents = np.concatenate([self._tents[-ROWS:], tents])
        self._errors = np.concatenate([self._errors[-ROWS:], errors])
        changes = self._tents @ heights  # what each state says about each row
        left = self._errors - changes
        # The other rows are slips, or from before a change began or ended.
        fits = np.abs(left) < 2 * LOOSENESS * np.abs(changes)
        changes *= fits & _find_recent(len(self._errors), len(errors))
        factors: Exact = 1 + (changes * left).sum(1) / (np.square(changes).sum(1) + self._prior)
        return heights * factors[:, None]


@lru_cache(maxsize=4)
def _find_recent(rows: int, new: int) -> Flags:
    """bool[new, rows, 1]: the rows that count for each of the new ones, which are the last."""
    numbers = np.arange(rows)
    ages = numbers[-new:, None, None] - numbers[:, None]
    return np.asarray((ages >= 0) & (ages < ROWS))
