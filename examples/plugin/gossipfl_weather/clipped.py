"""A rule: the mean of the updates, each shortened to the median length."""

import numpy as np

from gossipfl.plugins import Rule


class Clipped(Rule):
    def combine(self, updates, weights):
        lengths = np.linalg.norm(updates, axis=1) + 1e-12
        factors = np.minimum(1, np.median(lengths) / lengths)
        return (weights * factors) @ updates
