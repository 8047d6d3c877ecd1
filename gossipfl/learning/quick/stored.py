"""What the layer knows of all rows of a device, beyond its newest lessons."""

from typing import Final, Self

import numpy as np

from gossipfl.common.arrays import Exact, Indices
from gossipfl.common.records import frozen
from gossipfl.data.known_rows import mixed
from gossipfl.learning.quick.lessons import Lessons

SAMPLE_ROWS: Final = 256


@frozen(eq=False)
class Stored:
    """sample: a uniform one.  ends: f64[2, outputs], the lowest and the highest of all targets."""

    sample: Lessons
    ends: Exact

    @classmethod
    def of(cls, rows: Lessons) -> Self:
        return cls(rows.take(sample_places(rows.moments)), ends_of(rows.targets))

    def joined(self, new: Lessons) -> Self:
        rows = self.sample.joined(new)
        ends = ends_of(np.concatenate([self.ends, new.targets]))
        return type(self)(rows.take(sample_places(rows.moments)), ends)


def sample_places(moments: Exact) -> Indices:
    """Bottom-k sampling by a hash of the moments, so that two samples can be joined."""
    ranks = mixed(np.ascontiguousarray(moments).view(np.uint64))
    if len(ranks) <= SAMPLE_ROWS:
        return np.arange(len(ranks))
    return np.argpartition(ranks, SAMPLE_ROWS)[:SAMPLE_ROWS]


def ends_of(targets: Exact) -> Exact:
    return np.array([targets.min(0), targets.max(0)])
