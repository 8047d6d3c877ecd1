"""Min-Max (Shejwalkar and Houmansadr 2021): as harmful as possible without being an outlier.

It is the attack of members that know how open clusters compare models (gossip/robust_mixing.py).
"""

import numpy as np
from attrs import frozen

from gossipfl.lab.simulation.attacks.base import Insight, Lie, Vector


@frozen
class MinMax(Lie):
    """All attackers claim the mean honest model, moved against its progress.

    It is moved as far as no honest model is farther away than `strength` times the largest distance
    between two honest models.
    """

    strength: float

    def claim(self, insight: Insight) -> Vector:
        """mean - step * direction, with the largest step that the limit allows."""
        honest = insight.honest.astype(np.float64)
        mean = insight.mean.astype(np.float64)
        progress = mean - insight.origin
        direction = progress / max(float(np.linalg.norm(progress)), 1e-12)
        apart = honest - mean
        squares = np.square(apart).sum(1)
        pairs = squares[:, None] + squares - 2 * apart @ apart.T
        limit = self.strength**2 * max(float(pairs.max()), float(squares.max()))
        # The distance to model i is at the limit if step**2 + 2 step along[i] = limit - squares[i].
        along = apart @ direction
        steps = np.sqrt(np.maximum(along**2 + limit - squares, 0)) - along
        return np.asarray(mean - max(float(steps.min()), 0.0) * direction, np.float32)
