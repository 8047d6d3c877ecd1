"""Continues straight lines beyond the readings that a cluster has met.

A network bends there, because no row holds it. So it gets the reading at the edge, and a slope
accounts for the rest. Inputs with a curved effect stay with the network.
"""

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.transforms.statistics import Scale
from gossipfl.data.transforms.steps import UNLIMITED, Apply, Clip, Product, Reshape, Steps, Take


@frozen(eq=False)
class Lines:
    """For standardised inputs, so that the readings of a broken sensor are mirrored before.

    edges: f32[2, width], the lower and the upper ones. They are unlimited without a line.
    slopes: f32[2, width, values] beyond them, in the unit of each value.
    """

    edges: Float32Array
    slopes: Float32Array

    @classmethod
    def at_scale(cls, scale: Scale, extent: Float32Array, slopes: Float32Array) -> Lines:
        """From the fields of an `Experience`."""
        edges = (extent - scale.mean) * scale.inverse_deviation
        unlimited = np.array([[-UNLIMITED], [UNLIMITED]], np.float32)
        edges = np.where(slopes.any(2), edges, unlimited)
        return cls(edges, slopes / scale.inverse_deviation[:, None])

    def split(self, scaled: Float32Array) -> tuple[Float32Array, Float32Array]:
        """The inputs f32[n, width] for the network, and what to add to its values."""
        inside = np.minimum(np.maximum(scaled, self.edges[0]), self.edges[1])
        excess = scaled - inside
        if not np.count_nonzero(excess):
            return inside, np.zeros(1, np.float32)
        below = np.minimum(excess, 0) @ self.slopes[0]
        above = np.maximum(excess, 0) @ self.slopes[1]
        return inside, below + above

    def inside_steps(self) -> Steps:
        """The first result of `split`, for exported models."""
        return (Clip(*self.edges),)

    def added_steps(self, deviations: Float64Array) -> Steps:
        """The second result, divided by the deviations f64[values] as the last layer is."""
        _, width, values = self.slopes.shape
        sides, places = np.nonzero(self.slopes.any(2))
        limits = np.array([-UNLIMITED, 0, UNLIMITED], np.float32)
        return (
            Reshape((width,)),
            Take(places.astype(np.int64)),
            Apply("subtract", self.edges[sides, places]),
            Clip(limits[sides], limits[sides + 1]),
            Reshape((1, len(places))),
            Product((self.slopes[sides, places] / deviations).astype(np.float32)),
            Reshape((values,)),
        )
