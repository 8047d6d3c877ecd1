"""What the layer knows of all rows of a device, beyond its newest lessons."""

from functools import cached_property
from typing import Final, Self

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array, IndexArray
from gossipfl.data.row_keys import Keys, mixed
from gossipfl.learning.quick.lessons import Lessons

SAMPLE_ROWS: Final = 256


@frozen(eq=False, slots=False, getstate_setstate=True)
class Stored:
    """sample: a uniform one.  ends: f64[2, outputs], the lowest and the highest of all targets."""

    sample: Lessons
    ends: Float64Array

    @classmethod
    def of(cls, rows: Lessons) -> Self:
        return cls(rows.take(sample_places(rows.moments)), ends_of(rows.targets))

    def joined(self, new: Lessons) -> Self:
        """Most new rows change nothing. The result, or its sample, is then the same object."""
        is_inside = ((self.ends[0] <= new.targets) & (new.targets <= self.ends[1])).all()
        ends = self.ends if is_inside else ends_of(np.concatenate([self.ends, new.targets]))
        if len(self.sample) == SAMPLE_ROWS and _ranks(new.moments).min() > self._last_rank:
            return self if is_inside else type(self)(self.sample, ends)
        rows = self.sample.joined(new)
        return type(self)(rows.take(sample_places(rows.moments)), ends)

    @cached_property
    def _last_rank(self) -> np.uint64:
        return np.uint64(_ranks(self.sample.moments).max())


def sample_places(moments: Float64Array) -> IndexArray:
    """Bottom-k sampling by a hash of the moments, so that two samples can be joined."""
    ranks = _ranks(moments)
    if len(ranks) <= SAMPLE_ROWS:
        return np.arange(len(ranks))
    return np.argpartition(ranks, SAMPLE_ROWS)[:SAMPLE_ROWS]


def _ranks(moments: Float64Array) -> Keys:
    return mixed(np.ascontiguousarray(moments).view(np.uint64))


def ends_of(targets: Float64Array) -> Float64Array:
    return np.array([targets.min(0), targets.max(0)])
