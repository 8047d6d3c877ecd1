"""Mixes rows that were drawn from summaries into a trainer's batches; see learning/rehearsal."""

from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray
from gossipfl.data.dataset import Dataset
from gossipfl.learning.trainer.model_rows import ModelRows
from gossipfl.learning.trainer.sampling import Sampler

# Drawn values are clipped at this many deviations. Real ones can lie that far out before the
# cluster widens its scale, see OUTGROWN in data/quality/scales.py.
REACH: Final = 40.0


@attrs.frozen(eq=False)
class Rehearsal:
    """share: the part of each batch that these rows take, from 0 to 1."""

    rows: Dataset
    share: float


class RehearsedRows:
    """The rows of a `Rehearsal` as the kernels read them."""

    def __init__(self, rows: ModelRows, share: float, seed: int) -> None:
        self.rows = rows
        self.share = share
        self._sampler = Sampler(len(rows), seed)

    def mix(self, own: ModelRows, batches: IndexArray, place: int) -> tuple[ModelRows, IndexArray]:
        """The rows of one fit, and its batches i64[steps, batch] of indices into them.

        batches: of indices into `own`.  place: the number of rows of all earlier fits.
        """
        rehearsed = (self.share * np.arange(place, place + batches.size + 1)).astype(np.int64)
        (replaced,) = (rehearsed[1:] > rehearsed[:-1]).nonzero()
        drawn = self._sampler.draw(int(rehearsed[0]), (1, len(replaced)))[0]
        if batches.size > len(own) + len(self.rows):  # a copy of all rows is smaller
            places = batches.flatten()
            places[replaced] = len(own) + drawn
            return joined(own, self.rows), places.reshape(batches.shape)
        mixed = own.take(batches.ravel())
        mixed.features[replaced] = self.rows.features.take(drawn, axis=0)
        mixed.targets[replaced] = self.rows.targets.take(drawn, axis=0)
        return mixed, np.arange(batches.size, dtype=np.int64).reshape(batches.shape)

    def class_shares(self, own: ModelRows) -> Float64Array:
        """f64[classes] in the batches of `mix`."""
        of_own = own.class_counts() / len(own)
        of_drawn = self.rows.class_counts() / len(self.rows)
        return (1 - self.share) * of_own + self.share * of_drawn


def joined(first: ModelRows, second: ModelRows) -> ModelRows:
    features = np.concatenate([first.features, second.features])
    targets = np.concatenate([first.targets, second.targets])
    return attrs.evolve(first, features=features, targets=targets)
