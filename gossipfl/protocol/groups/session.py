"""What all members of a group know: it follows from the calls of the host alone."""

import math
import struct
from collections.abc import Iterator, Sequence
from io import BytesIO
from itertools import accumulate, pairwise
from typing import Final

import numpy as np
from attrs import Factory, frozen
from nacl.utils import randombytes_deterministic

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Vector
from gossipfl.errors import RemoteProtocolError
from gossipfl.protocol.compression.codec import Codec
from gossipfl.protocol.compression.exact import pack_exact, split_exact
from gossipfl.protocol.groups.cell_sums import SumsLayout
from gossipfl.protocol.groups.masks import LEVELS, Numbers, bits_for, hashed, unpack_numbers
from gossipfl.protocol.wire.groups import (
    CONTINUAL,
    Call,
    GroupBegin,
    GroupSum,
)
from gossipfl.protocol.wire.messages import encode

# What one unit of a share is worth: at first, at least and at most.
FIRST_STEP = 0.003
STEP_MIN = 1e-9
STEP_MAX = 100.0
# The step changes by (sum of the votes - USUAL_VOTES) / STEP_INERTIA powers of 2. No seat can vote
# for a smaller one: those with few rows would, and the numbers of the others would be clipped.
USUAL_VOTES = 2
STEP_INERTIA = 8
# With a higher gain, the usual updates oscillate, because most of an update waits unsent.
GAIN_MAX: Final = 0.05
# Numbers after the update: the vote on the step, and whether the seat has enough new rows.
VOTE = -2
RENEWS = -1
EXTRA = 2
# Of a parameter from its initial value. The limit keeps all sums and squares finite.
CHANGE_MAX: Final = 1e9
_SCALE: Final = struct.Struct("<f")
OTHER_MODEL: Final = "a session begins with another model than the cluster's"

# For `Directions`.
RANK: Final = 2
# Of the public noise that gives a direction to an empty sum. Other entries are whole numbers.
NOISE: Final = 2.0**-12


class Directions:
    """The projection of one round. All seats derive the same one.

    Each matrix is multiplied by a few directions that follow from the last sum, in turn from the
    right and from the left. Small tensors are sent whole.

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

    def advance(self, total: Numbers, digest: bytes) -> None:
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


@frozen(eq=False)
class Terms:
    """What the manifest says about the sums.

    shapes: of the tensors in the shared vector.  inputs: number of shared input statistics.
    corrects: whether seats subtract their usual update. Private steps are too noisy for that.
    allows_idle: whether a group goes on without the rows of a seat that lacks labels.
    layout: of the sums behind the group's summaries, if it makes any.
    has_epochs: whether rounds are the epochs of an app, see `epochs.py`.
    statistics: the places of an app's running statistics in the vector.
    """

    manifest_id: bytes
    shapes: tuple[tuple[int, ...], ...]
    initial: Vector
    codec: Codec
    inputs: int
    corrects: bool
    allows_idle: bool = False
    layout: SumsLayout | None = None
    has_epochs: bool = False
    statistics: IndexArray = Factory(lambda: np.zeros(0, np.int64))

    @property
    def mark(self) -> bytes:
        """CONTINUAL, or nothing if the group has no use for it."""
        return CONTINUAL if self.allows_idle or self.layout else b""

    @property
    def ends(self) -> list[int]:
        """0, and the end of each part of the vector with its own scale: an app's tensor, or all."""
        shapes = self.shapes if self.has_epochs else [self.initial.shape]
        return [*accumulate(map(math.prod, shapes), initial=0)]

    def encode_model(self, model: Vector) -> bytes:
        """The difference to `initial` in 8 bits, after exact statistics; empty if there is none."""
        change = np.nan_to_num(model - self.initial).clip(-CHANGE_MAX, CHANGE_MAX)
        parts = np.split(change, self.ends[1:-1])
        scales = [float(np.abs(part).max()) / 127 for part in parts]
        if max(scales) < STEP_MIN:
            return b""
        packed = [pack_exact(model[self.statistics])]
        for part, scale in zip(parts, (max(each, STEP_MIN) for each in scales), strict=True):
            packed += [_SCALE.pack(scale), np.rint(part / scale).astype(np.int8).tobytes()]
        return b"".join(packed)

    def decode_model(self, packed: bytes) -> Vector:
        """Raises RemoteProtocolError."""
        model = self.initial.copy()
        if not packed:
            return model
        statistics, packed = split_exact(packed, len(self.statistics))
        parts = np.split(model, self.ends[1:-1])
        if len(packed) != len(model) + _SCALE.size * len(parts):
            raise RemoteProtocolError(OTHER_MODEL)
        stream = BytesIO(packed)
        for part in parts:
            (scale,) = _SCALE.unpack(stream.read(_SCALE.size))
            if not 0 < scale < CHANGE_MAX:
                raise RemoteProtocolError(OTHER_MODEL)
            part += np.float32(scale) * np.frombuffer(stream.read(len(part)), np.int8)
        model[self.statistics] = statistics
        return model


def digest_of(call: Call, before: bytes = b"") -> bytes:
    """The hash of all calls of a session. Masks depend on it, so they cancel only if all seats got
    the same calls (Pasquini et al., arXiv:2111.07380).
    """
    return hashed(encode(call), before)


class Session:
    """The state after the newest call. The constructor raises RemoteProtocolError.

    model: f32[d], from which all seats train.
    common: f32[d], the weighted sum of their usual updates.
    levels: the largest number in a share.  sums: the number of those in `model`.
    """

    def __init__(self, terms: Terms, begin: GroupBegin) -> None:
        self._terms = terms
        self._size = len(begin.nonces)
        self.bits = bits_for(self._size)
        self.levels = LEVELS
        self.sums = 0
        self.digest = digest_of(begin)
        self.model = terms.decode_model(begin.model)
        self.common = np.zeros(len(self.model), np.float32)
        self.directions = Directions(() if terms.has_epochs else terms.shapes, self.digest)
        self.step = FIRST_STEP

    @property
    def gain(self) -> np.float32:
        """The weight of what is sent now in the usual updates."""
        share = self.directions.count / len(self.model)
        return np.float32(min(share / 2, GAIN_MAX) if self._terms.corrects else 0)

    def read(self, packed: bytes) -> Numbers:
        """The numbers of a share or a sum. Raises RemoteProtocolError."""
        return unpack_numbers(packed, self.directions.count + EXTRA, self.bits)

    def expand(self, numbers: Numbers) -> Vector:
        """The update f32[d] that they stand for."""
        return self.directions.expand(numbers[:-EXTRA] * self.step)

    def follow(self, call: GroupSum) -> None:
        """Raises RemoteProtocolError before any change."""
        news = self._terms.codec.decode(call.news)
        numbers = self.read(call.total) if call.total else None
        self.digest = digest_of(call, self.digest)
        if numbers is not None:
            update = self.expand(numbers)
            self.model += update
            self.sums += 1
            self._adapt(numbers, update)
        self.model[news.indices] += news.values

    def _adapt(self, numbers: Numbers, update: Vector) -> None:
        """Derive the format of the next shares from a sum, and the update that it stands for."""
        self.common += self.gain * update
        votes = int(numbers[VOTE]) + LEVELS * self._size
        step = self.step * 2 ** ((votes - USUAL_VOTES) / STEP_INERTIA)
        self.step = min(max(step, STEP_MIN), STEP_MAX)
        self.directions.advance(numbers[:-EXTRA], self.digest)
