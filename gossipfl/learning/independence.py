"""The effective sample size of successive rows, which are taken as an autoregression of order 1."""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array

# Even the rows of very smooth readings count this much. Otherwise, a device that differs from the
# others could never outvote the priors.
INDEPENDENCE_MIN: Final = 0.1


def independence_of(values: Float32Array | Float64Array) -> float:
    """What one row is worth, from 0 to 1, given how alike the successive rows [n, k] are."""
    variance = float(values.var(0).sum())
    if not variance:
        return 1.0
    change = float(np.square(np.diff(values, axis=0)).mean(0).sum())
    correlation = max(0.0, 1 - change / (2 * variance))
    return max((1 - correlation) / (1 + correlation), INDEPENDENCE_MIN)
