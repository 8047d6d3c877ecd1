"""Estimates of what is usual in a history.

A history can hold faults that no label or episode marks. So it is cut into parts, and estimates
are quantiles over the parts: a fault in two of the eight parts changes little.
"""

from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.tasks.teaching.windows import Floats

PARTS: Final = 8


def usual_peak(scores: NDArray[Any]) -> float:
    """The highest score that an ordinary part of the history reaches."""
    return float(np.quantile([part.max() for part in np.array_split(scores, PARTS)], 0.7))


def usual_size(cells: Floats) -> Floats:
    """The root mean square in an ordinary part of the history, along the first axis."""
    squares = [np.nanmean(part**2, axis=0) for part in np.array_split(cells, PARTS)]
    return np.asarray(np.sqrt(np.nanmedian(squares, axis=0)))
