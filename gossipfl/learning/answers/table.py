"""A bounded table of answers, with the targets that they should have had."""

from collections.abc import Sequence
from typing import Any, Final, Self

import numpy as np
from attrs import Factory, frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.common.time_units import DAY_S
from gossipfl.data.dataset import is_time
from gossipfl.data.row_keys import mixed

ROWS_MAX: Final = 1000
# Models with many outputs keep fewer rows.
CELLS_MAX: Final = 32_000
ROWS_LEAST: Final = 200
# A full table drops answers that are older than this. Of a faster log, it keeps equally many
# answers in each slot of time, so that it covers days and nights.
SPAN_S: Final = 14 * DAY_S
SLOT_S: Final = 3600.0
# A class that a model did not have gets a logit this far below its lowest one.
EXCLUDED: Final = 30.0
_TYPES: Final = ("<i8", "<f8", "<f4", "<f4", "<f4", "?")


@frozen(eq=False)
class Answers:
    """Answers in the order of their arrival. Values have their unit, and classes are logits.

    numbers: i64[n], ascending. They count all new rows, also those that are not in the table.
    moments: f64[n], see `Dataset.stamps`.
    targets: f32[n, target columns].
    together, alone: f32[n, outputs] of the node and of its lone twin. NaN without a twin.
    is_lone: bool[n], where the node's own model did not use the shared one.
    """

    numbers: NDArray[np.int64]
    moments: Float64Array
    targets: Float32Array
    together: Float32Array
    alone: Float32Array
    is_lone: Mask = Factory(lambda self: np.zeros(len(self), np.bool_), takes_self=True)

    @classmethod
    def empty(cls, target_columns: int, outputs: int) -> Self:
        widths = target_columns, outputs, outputs
        targets, together, alone = (np.zeros((0, width), np.float32) for width in widths)
        return cls(np.zeros(0, np.int64), np.zeros(0), targets, together, alone)

    def __len__(self) -> int:
        return len(self.numbers)

    @property
    def _columns(self) -> tuple[NDArray[Any], ...]:
        return self.numbers, self.moments, self.targets, self.together, self.alone, self.is_lone

    @property
    def is_dated(self) -> bool:
        return bool(len(self) and is_time(self.moments).all())

    @property
    def is_complete(self) -> bool:
        """Whether no row is missing between the first and the last."""
        return not len(self) or int(self.numbers[-1] - self.numbers[0]) + 1 == len(self)

    @property
    def has_twin(self) -> Mask:
        return np.asarray(np.isfinite(self.alone).all(1))

    def take(self, places: IndexArray | Mask | slice) -> Self:
        return type(self)(*(column[places] for column in self._columns))

    def joined(self, later: Self) -> Self:
        pairs = zip(self._columns, later._columns, strict=True)
        return type(self)(*(np.concatenate(pair) for pair in pairs))

    def among_classes(self, codes: Sequence[int], classes: int) -> Self:
        """The same answers among more classes, of which theirs have these codes.

        Raises ValueError for a target without a code.
        """
        if not np.isin(self.targets, range(len(codes))).all():
            raise ValueError("these are no classes")

        def widened(logits: Float32Array) -> Float32Array:
            wide: Float32Array = np.repeat(logits.min(1, keepdims=True) - EXCLUDED, classes, axis=1)
            wide[:, list(codes)] = logits
            return wide

        targets = np.array(codes, np.float32)[self.targets.astype(np.int64)]
        outputs = widened(self.together), widened(self.alone)
        return type(self)(self.numbers, self.moments, targets, *outputs, self.is_lone)

    def count_within(self, seconds: float) -> int:
        """The number of answers that are this near to the last one. 0 without dates."""
        if not self.is_dated:
            return 0
        return int((np.abs(self.moments - self.moments[-1]) < seconds).sum())

    def bounded(self) -> Self:
        """At most ROWS_MAX of these answers."""
        room = min(ROWS_MAX, max(ROWS_LEAST, CELLS_MAX // (2 * self.together.shape[1])))
        excess = len(self) - room
        if excess <= 0:
            return self
        is_old = ~is_time(self.moments) | (np.abs(self.moments - self.moments[-1]) > SPAN_S)
        old = np.flatnonzero(is_old)[:excess]
        rest = self.take(np.delete(np.arange(len(self)), old))
        return rest.take(np.sort(rest._by_rarity()[:room]))

    def _by_rarity(self) -> IndexArray:
        """All places: first one of each slot, then a second one of each, and so on."""
        slots = self.moments // SLOT_S
        # A fixed random order, because every tenth row can have the same phase of a cycle.
        lots = mixed(self.numbers.astype(np.uint64))
        order = np.lexsort((lots, slots))
        ranks = np.arange(len(self)) - np.searchsorted(slots[order], slots[order])
        return order[np.lexsort((lots[order], ranks))]

    def encode(self) -> tuple[bytes, ...]:
        pairs = zip(self._columns, _TYPES, strict=True)
        return tuple(column.astype(kind).tobytes() for column, kind in pairs)

    def decode(self, stored: Any) -> Self:
        """Stored answers with the widths of these. Raises ValueError or TypeError."""
        flat = [np.frombuffer(part, kind) for part, kind in zip(stored, _TYPES, strict=True)]
        rows = len(flat[0])
        pairs = zip(flat, self._columns, strict=True)
        found = type(self)(*(new.reshape(rows, *old.shape[1:]).copy() for new, old in pairs))
        needed = found.moments, found.targets, found.together
        is_finite = all(np.isfinite(column).all() for column in needed)
        is_ascending = (np.diff(found.numbers) > 0).all() and (found.numbers >= 0).all()
        if rows > ROWS_MAX or not is_finite or not is_ascending:
            raise ValueError("these are no stored answers")
        return found
