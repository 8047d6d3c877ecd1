"""The predictions for every new row, until the alarms have checked them."""

import math
from collections import deque
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float64Array

# Rows that are predicted at a time, and whose times are remembered.
ROWS_MAX: Final = 100_000
BATCHES_MAX: Final = 1000


class Backlog:
    """Rows are recognised by their times, so that late ones count, and none counts twice.

    is_open: whether alarms want predictions.
    newest_s: Unix time of the newest row that has been taken, without those from the future.
    batches: ascending Unix times f64[n], and codes f64[n, targets] as of `Targets.read`.
    """

    def __init__(self) -> None:
        self.is_open = False
        self.newest_s = -math.inf
        self.batches: deque[tuple[Float64Array, Float64Array]] = deque(maxlen=BATCHES_MAX)
        self._seen = np.zeros(0)

    def choose(self, times: Float64Array, limit_s: float, *, only_newer: bool) -> NDArray[np.int64]:
        """The places of the rows that are new. From now on they are not.

        times: f64[n], ascending.  limit_s: later rows are from the future.
        only_newer: the rows can reach further back than those of earlier calls.
        """
        is_new = ~np.isin(times, self._seen)
        self._seen = np.append(self._seen, times[is_new])[-2 * ROWS_MAX :]
        if only_newer or 2 * len(times) > ROWS_MAX:
            is_new &= times > self.newest_s
        present = times[times <= limit_s]
        if is_new.any():
            self.newest_s = max(self.newest_s, float((present if len(present) else times)[-1]))
        return np.flatnonzero(is_new)
