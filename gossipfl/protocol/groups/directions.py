"""Linear compression, so that compressed updates can be added (PowerSGD, arXiv:1905.13727).

Each matrix is multiplied by a few directions that follow from the last sum, in turn from the right
and from the left. Small tensors are sent whole.
"""

import math
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

import numpy as np
from nacl.utils import randombytes_deterministic

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Vector

RANK: Final = 2
# Of the public noise that gives a direction to an empty sum. Other entries are whole numbers.
NOISE: Final = 2.0**-12


class Directions:
    """The projection of one round. All seats derive the same one.

    size: length of the vector.  count: length of its projection.
    """

    def __init__(self, shapes: Sequence[tuple[int, ...]], digest: bytes) -> None:
        self._parts: list[tuple[slice, tuple[int, int] | None]] = []
        self._is_left = False
        self.size = 0
        for shape in shapes:
            length = math.prod(shape)
            matrix = shape[0], length // shape[0]
            place = slice(self.size, self.size + length)
            self._parts.append((place, matrix if min(matrix) > RANK else None))
            self.size += length
        self._turn([np.zeros((m[1], RANK)) if m else None for _, m in self._parts], digest)

    def advance(self, total: IndexArray, digest: bytes) -> None:
        """Choose the next directions from a sum i64[count]."""
        pieces = self._pieces(total.astype(np.float32))
        found = [None if m is None else x.reshape(-1, RANK).astype(float) for _, m, _, x in pieces]
        self._is_left = not self._is_left
        self._turn(found, digest)

    def _turn(self, found: list[Float64Array | None], digest: bytes) -> None:
        self._bases = [None if each is None else _orthonormal(each, digest) for each in found]
        sizes = [m[self._is_left] * RANK if m else at.stop - at.start for at, m in self._parts]
        self._ends = np.cumsum([0, *sizes]).tolist()
        self.count = sum(sizes)

    def _pieces(
        self, numbers: Float32Array
    ) -> Iterator[tuple[slice, tuple[int, int] | None, Float32Array | None, Float32Array]]:
        for (at, matrix), basis, (start, stop) in zip(
            self._parts, self._bases, pairwise(self._ends), strict=True
        ):
            yield at, matrix, basis, numbers[start:stop]

    def project(self, vector: Vector) -> Float32Array:
        """f32[size] -> f32[count]."""
        numbers = np.empty(self.count, np.float32)
        for at, matrix, basis, out in self._pieces(numbers):
            if matrix is None or basis is None:
                out[:] = vector[at]
            else:
                weights = vector[at].reshape(matrix)
                out[:] = ((weights.T if self._is_left else weights) @ basis).ravel()
        return numbers

    def expand(self, numbers: Float32Array | Float64Array) -> Vector:
        """f32[count] -> f32[size]: the shortest vector with this projection."""
        vector = np.empty(self.size, np.float32)
        for at, _, basis, piece in self._pieces(numbers.astype(np.float32)):
            if basis is None:
                vector[at] = piece
            else:
                factor = piece.reshape(-1, RANK)
                vector[at] = (basis @ factor.T if self._is_left else factor @ basis.T).ravel()
        return vector


def _orthonormal(columns: Float64Array, digest: bytes) -> Float32Array:
    """Gram-Schmidt, since the signs of a library's QR can differ between devices."""
    noise = np.frombuffer(randombytes_deterministic(columns.size, digest), np.uint8)
    found = columns + NOISE * (noise.reshape(columns.shape) - 127.5)
    for place in range(RANK):
        found[:, place] -= found[:, :place] @ (found[:, :place].T @ found[:, place])
        found[:, place] /= max(math.sqrt(found[:, place] @ found[:, place]), NOISE**2)
    return found.astype(np.float32)
