"""Refines the size of the changes of a value, because their shifts lie a quarter apart.

Otherwise the filters would make up the difference. They would keep the weight that this earns them
after the change has passed, and then only follow noise.
"""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array
from gossipfl.kernels import engine
from gossipfl.kernels.reference.quick import SIZE_ROWS

# The prior counts like one exact row with a change of this many median errors.
PRIOR_ERRORS: Final = 15.0


class Sizes:
    """A ridge regression of the model's errors on the changes, with one factor for each value."""

    def __init__(self, errors: Float64Array, columns: int) -> None:
        """errors: f64[n, outputs] of earlier rows."""
        usual = np.sort(np.abs(errors), axis=0)[len(errors) // 2]
        self._prior = np.square(PRIOR_ERRORS * usual) + 1e-30
        self._places = np.zeros((0, columns))
        self._errors = errors[:0]

    def refine(self, heights: Float64Array, places: Float64Array, errors: Float64Array) -> None:
        """Scales those of `Changes.learn` in place.  errors: f64[n, outputs]."""
        self._places = np.concatenate([self._places[-SIZE_ROWS:], places])
        self._errors = np.ascontiguousarray(np.concatenate([self._errors[-SIZE_ROWS:], errors]))
        engine.quick().refine_sizes(self._places, self._errors, self._prior, heights)
