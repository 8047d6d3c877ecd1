"""Recognises whether a log was corrected or replaced, also while its node was stopped."""

import zlib
from collections.abc import Sequence
from typing import Final, Self

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, IndexArray
from gossipfl.data.dataset import Dataset, moments_of_rows, pieces
from gossipfl.data.row_keys import Keys, chain_columns

# A log is the same if it still has this share of some rows, judged by some of their inputs.
ROWS: Final = 32
INPUTS: Final = 8
SHARE: Final = 0.25
# So it is if it begins with the same labels, which have this many changes. Its unit can be new.
LABELS: Final = 64
CHANGES_MIN: Final = 16


def checksum(rows: Dataset, places: IndexArray, until: float) -> int:
    """Of the rows at these places, up to this moment. Appended rows do not change it."""
    earlier = places[moments_of_rows(rows)[places] <= until]
    total = zlib.crc32(rows.targets[earlier].tobytes())
    for piece in pieces(len(earlier), rows.features.shape[1]):
        total = zlib.crc32(rows.features[earlier[piece]].tobytes(), total)
    return total


@frozen
class Fingerprint:
    """Of a log without dates. It outlasts corrections, and definitions that add columns.

    inputs: the keys of the compared ones.  rows: hashes of these.  labels: a hash, or 0.
    """

    inputs: tuple[int, ...]
    rows: tuple[int, ...]
    labels: int

    @classmethod
    def of(cls, parts: Sequence[Dataset], keys: Sequence[int]) -> Self:
        """parts: all labelled rows of the log.  keys: of their inputs."""
        features = parts[0].features
        some = features[np.linspace(0, len(features) - 1, ROWS).astype(np.int64)]
        variety = np.count_nonzero(np.diff(np.sort(some, axis=0), axis=0), axis=0)
        order = np.argsort(-variety, kind="stable")[:INPUTS]
        # A new definition can encode texts and switches in another way.
        places = [place for place in order if variety[place] > 2] or [*order]
        hashes = _hashes(some, places)
        return cls(tuple(keys[place] for place in places), (*hashes.tolist(),), _labels(parts))

    def matches(self, parts: Sequence[Dataset], keys: Sequence[int]) -> bool:
        """Whether these rows are the same log. In doubt they are, so that a correction counts."""
        has_same_labels = self.labels and self.labels == _labels(parts)
        if has_same_labels or not {*self.inputs} <= {*keys}:
            return True
        places = [keys.index(key) for key in self.inputs]
        present = np.concatenate([_hashes(part.features, places) for part in parts])
        remaining = sum(np.uint64(row) in present for row in self.rows)
        return remaining >= SHARE * len(self.rows)


def _hashes(features: Float32Array, places: Sequence[int]) -> Keys:
    return chain_columns((features[:, place] for place in places), len(features))


def _labels(parts: Sequence[Dataset]) -> int:
    moments = np.concatenate([moments_of_rows(part) for part in parts])
    labels = np.concatenate([part.targets for part in parts])[np.argsort(moments)[:LABELS]]
    is_varied = np.count_nonzero(np.diff(labels, axis=0)) >= CHANGES_MIN
    return zlib.crc32(labels.tobytes()) if is_varied else 0
