"""The usual types of arrays, and float32 numbers as bytes."""

import base64
from collections.abc import Sequence
from typing import Any, TypeVar

import numpy as np
from numpy.typing import ArrayLike, NDArray

Float32Array = NDArray[np.float32]
# The parameters of a model, or a part of them.
Vector = Float32Array
Float64Array = NDArray[np.float64]
Mask = NDArray[np.bool_]
IndexArray = NDArray[np.int64]
Real = TypeVar("Real", np.float32, np.float64)


def pack_floats(values: NDArray[Any]) -> bytes:
    """The values as little-endian float32, the form of all files and messages."""
    return values.astype("<f4").tobytes()


def unpack_floats(raw: bytes, count: int | None = None) -> Float32Array:
    """The reverse of `pack_floats`, as a new flat array. Raises ValueError or TypeError.

    count: the number of values that there have to be. They then also have to be finite.
    """
    found = np.frombuffer(raw, "<f4").astype(np.float32)
    if count is not None and (len(found) != count or not np.isfinite(found).all()):
        raise ValueError("made for another model, or not finite")
    return found


def quantiles(values: ArrayLike, shares: Sequence[float]) -> Float64Array:
    """`numpy.quantile` of finite values, with less overhead for each call."""
    ordered = np.sort(values)
    return np.asarray(np.interp(shares, _shares_of_places(len(ordered)), ordered))


def _shares_of_places(count: int) -> Float64Array:
    """`numpy.linspace` from 0 to 1, which would take longer than to sort a few hundred values."""
    shares: Float64Array = np.arange(count, dtype=np.float64) * (1 / max(count - 1, 1))
    shares[1:][-1:] = 1
    return shares


def stretches(flags: Mask) -> list[tuple[int, int]]:
    """(start, end) of each stretch of successive flags that are set."""
    changes = np.flatnonzero(np.diff(np.concatenate([[False], flags, [False]]))).tolist()
    return list(zip(changes[::2], changes[1::2], strict=True))


def begins_run(values: NDArray[Any]) -> Mask:
    """Which values differ from the one before. The first one does, and so does each NaN."""
    return np.append(True, values[1:] != values[:-1])[: len(values)]


def runs(values: NDArray[Any]) -> tuple[IndexArray, IndexArray]:
    """The start and the length of each run of equal values."""
    starts = np.flatnonzero(begins_run(values))
    return starts, np.diff(starts, append=len(values))


def softmax(logits: NDArray[Real], axis: int = -1) -> NDArray[Real]:
    powers: NDArray[Real] = np.exp(logits - logits.max(axis, keepdims=True))
    powers /= powers.sum(axis, keepdims=True)
    return powers


def solve_ridge(gram: Float64Array, right: Float64Array, penalty: float) -> Float64Array:
    """Solve (gram + penalty * I) x = right, the normal equations of a ridge regression."""
    return np.asarray(np.linalg.solve(gram + penalty * np.eye(len(gram)), right))


def encode_vector(vector: Vector) -> str:
    """float32 values as Base64 text."""
    return base64.b64encode(pack_floats(vector)).decode()


def decode_vector(text: str) -> Vector:
    return unpack_floats(base64.b64decode(text, validate=True))


def squared_distances(first: Float64Array, second: Float64Array) -> Float64Array:
    """f64[n, m] between the rows of f64[n, k] and f64[m, k]."""
    distances: Float64Array = first @ (-2 * second.T)
    distances += np.square(first).sum(1)[:, None]
    distances += np.square(second).sum(1)
    return distances
