"""A device's rows in the order of time, of which only small parts are ever copied.

A fit that prefers the newer rows gives the older ones a level of their own, and little weight.
They count even less if new rows of all usual classes contradict them.
"""

import math
from collections.abc import Callable, Sequence
from functools import cached_property
from typing import Final, Self

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.trainer.model_rows import ModelRows

# With fewer rows, a part would be empty.
ROWS_MIN: Final = 4
PARTS: Final = 4
# After a change of the machine, all older rows together count as this number of new ones.
OLD_ROWS: Final = 100
# Limits of the rows of one regression, and of their features. They bound its time and memory.
SAMPLE_ROWS_MIN: Final = 256
SAMPLE_ROWS_MAX: Final = 1024
SAMPLE_BYTES: Final = 2**19
# A class has at least an equal share of such a sample, divided by this.
CLASS_PARTS: Final = 2

Encode = Callable[[ModelRows, Mask], ModelRows]


@attrs.frozen(eq=False, slots=False, getstate_setstate=True)
class History:
    """Training rows and held-out rows as one sequence. A place is an index into that.

    held: rows that the shared model has not learnt.
    order: i64[n], indices into both, one after the other, in the order of time.
    recent: number of the newest rows, if the machine has changed before them. Otherwise 0.
    old_rows: the number of new rows as which all older ones count together.
    encode: applied in turn to each copy of rows, and to their `is_old`.
    is_learnt: whether the shared model has learnt the held-out rows too, as that of a twin has.
    """

    rows: ModelRows
    held: ModelRows | None = None
    order: IndexArray | None = None
    recent: int = 0
    encode: tuple[Encode, ...] = ()
    is_learnt: bool = False
    old_rows: float = OLD_ROWS

    def __len__(self) -> int:
        return len(self.rows) + len(self.held or ()) if self.order is None else len(self.order)

    @cached_property
    def spec(self) -> Sequential:
        """The model that takes the rows of `take`."""
        return self.take(np.zeros(0, np.int64)).spec

    @cached_property
    def _sources(self) -> IndexArray:
        return np.arange(len(self)) if self.order is None else self.order

    @property
    def is_held(self) -> Mask:
        """bool[n]: the rows that the shared model has not learnt."""
        return (self._sources >= len(self.rows)) & (not self.is_learnt)

    @property
    def held_order(self) -> IndexArray:
        """The indices into `held`, in the order of time."""
        return self._sources[self._sources >= len(self.rows)] - len(self.rows)

    @cached_property
    def is_old(self) -> Mask:
        """bool[n]: the rows from before a change."""
        return np.arange(len(self)) < (len(self) - self.recent if self.recent else 0)

    @cached_property
    def weights(self) -> Float64Array:
        """f64[n]: what each row counts, from 0 to 1."""
        return np.where(self.is_old, min(1.0, self.old_rows / max(1, int(self.is_old.sum()))), 1.0)

    @cached_property
    def targets(self) -> Float32Array:
        """f32[n, target columns], before `encode`."""
        both = [self.rows.targets, *([self.held.targets] if self.held else [])]
        return np.concatenate(both)[self._sources]

    @cached_property
    def parts(self) -> IndexArray:
        """The part of each row for a cross-validation, from 0 to below PARTS.

        A part is one stretch of each class's rows. Successive rows are alike, so scattered ones
        would reward a model for learning them by heart.
        """
        kinds = self.is_old.astype(np.int64)
        if self.rows.spec.loss == "cross-entropy":
            kinds += 2 * self.targets[:, 0].astype(np.int64)
        parts = np.empty(len(self), np.int64)
        first = 0
        for kind in np.unique(kinds):
            places = np.flatnonzero(kinds == kind)
            stretches = min(len(places), PARTS)
            parts[places] = (first + np.arange(len(places)) * stretches // len(places)) % PARTS
            first += stretches
        return parts

    def take(self, places: IndexArray) -> ModelRows:
        """A copy of these rows."""
        sources = self._sources[places]
        count = len(self.rows)
        # Held-out rows get the last training row here, and are replaced below.
        features = self.rows.features.take(sources, axis=0, mode="clip")
        if self.held:
            is_held = sources >= count
            features[is_held] = self.held.features[sources[is_held] - count]
        rows = attrs.evolve(self.rows, features=features, targets=self.targets[places])
        for encode in self.encode:
            rows = encode(rows, self.is_old[places])
        return rows

    def sample(self) -> tuple[IndexArray, Float64Array]:
        """The places of evenly spread rows for one regression, and their weights."""
        most = SAMPLE_BYTES // (4 * self.spec.inputs)
        most = min(max(most, SAMPLE_ROWS_MIN), SAMPLE_ROWS_MAX)
        new, new_weights = self._spread_by_class(np.flatnonzero(~self.is_old), most)
        old = spread(np.flatnonzero(self.is_old), max(OLD_ROWS, most - len(new)))
        old_weight = min(1.0, self.old_rows / max(1, len(old)))
        return np.concatenate([old, new]), np.r_[np.full(len(old), old_weight), new_weights]

    def _spread_by_class(self, places: IndexArray, most: int) -> tuple[IndexArray, Float64Array]:
        """A stratified sample. A small class has more than its share, with smaller weights."""
        chosen = spread(places, most)
        if len(places) <= most or self.rows.spec.loss != "cross-entropy":
            return chosen, np.ones(len(chosen))
        classes = self.targets[:, 0].astype(np.int64)
        counts = np.bincount(classes[places])
        shares = counts * most / len(places)
        least = most // (CLASS_PARTS * int(np.count_nonzero(counts)))
        is_small = (shares < least) & (counts > 0)
        parts = [chosen[~is_small[classes[chosen]]]]
        parts += [spread(places[classes[places] == x], least) for x in np.flatnonzero(is_small)]
        chosen = np.sort(np.concatenate(parts))
        weights = np.where(is_small, shares / np.clip(counts, 1, max(least, 1)), 1.0)
        return chosen, weights[classes[chosen]]

    def encoded(self, encode: Callable[[ModelRows], ModelRows]) -> Self:
        """The same rows after one more function, which may change its argument."""
        return attrs.evolve(self, encode=(*self.encode, lambda rows, _: encode(rows)))

    def shifted(self, shift: Float32Array) -> Self:
        """The same rows, with f32[outputs] added to the old values."""

        def add(rows: ModelRows, is_old: Mask) -> ModelRows:
            rows.targets[is_old] += shift
            return rows

        return attrs.evolve(self, encode=(*self.encode, add))

    def without(self, stretches: Sequence[slice]) -> Self:
        """Only the rows outside of these places."""
        return attrs.evolve(self, order=np.delete(self._sources, np.r_[*stretches]), recent=0)

    def shuffled(self) -> Self:
        """The same rows in a fixed random order. Of sorted values, each part would lack a range."""
        return attrs.evolve(self, order=np.random.default_rng(0).permutation(self._sources))

    def without_held(self) -> History:
        """Only the rows that the shared model has learnt."""
        is_trained = ~self.is_held
        recent = int((is_trained & ~self.is_old).sum()) if self.recent else 0
        return History(self.rows, None, self._sources[is_trained], recent, self.encode)


def spread(places: IndexArray, most: int) -> IndexArray:
    """At most this number of them. A fixed distance could meet the same hour of each day."""
    if len(places) <= most:
        return places
    width = len(places) / most
    starts = np.ceil(np.arange(most) * width).astype(np.int64)
    steps = np.random.default_rng(0).integers(math.floor(width), size=most)
    chosen: IndexArray = places[starts + steps]
    return chosen
