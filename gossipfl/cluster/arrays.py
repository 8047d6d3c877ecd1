"""Converts the arrays of a model to one float32 vector, and back."""

import math
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import accumulate
from typing import Any, Final

import numpy as np
from attrs import evolve, field, frozen
from numpy.typing import NDArray

from gossipfl.cluster.start import WEIGHTS_BYTES_MAX, Read, Start
from gossipfl.common.arrays import IndexArray, Vector
from gossipfl.common.recycling import copy_vector, empty_vector
from gossipfl.errors import ConfigError, TrainingFailed
from gossipfl.learning.models.layers import Tensor
from gossipfl.learning.models.sizes import BYTES_PER_PARAMETER

Array = NDArray[Any]

NAME_MAX: Final = 200
DIMENSIONS_MAX: Final = 8
SHARED: Final = ("float16", "float32", "float64")
COUNTED: Final = ("bool", *(f"{sign}int{bits}" for sign in ("", "u") for bits in (8, 16, 32, 64)))
# These arrays are not averaged. A merge could make a variance negative, and every output NaN.
# Also, statistics of a node's own inputs fit them best (FedBN, arXiv:2102.07623).
RUNNING: Final = ("running_mean", "running_var")


@frozen(kw_only=True)
class ArraySpec:
    """Name, shape, dtype and initial values of one array.

    fill, limit: initial entries are uniform in fill +- limit. With a limit of 0 they are constant.
        They serve agreements without a start, whose nodes draw the values from their random seed.
    is_frozen: training never changes it, so it always has the values of the cluster's start.
    is_summed: a running statistic that is in the vector, so that groups add it under masks.
    Raises ConfigError for a value outside its range.
    """

    name: str
    shape: tuple[int, ...] = field(converter=tuple[int, ...])
    dtype: str = "float32"
    fill: float = 0.0
    limit: float = 0.0
    is_frozen: bool = False
    is_summed: bool = False

    def __attrs_post_init__(self) -> None:
        if not isinstance(self.name, str) or not 1 <= len(self.name) <= NAME_MAX:
            raise ConfigError(f"an array's name has 1 to {NAME_MAX} characters")
        if not all(type(size) is int and size >= 1 for size in self.shape):
            raise ConfigError(f"{self.name}: shape {self.shape} has an empty dimension")
        if len(self.shape) > DIMENSIONS_MAX or self.size > WEIGHTS_BYTES_MAX:
            raise ConfigError(
                f"{self.name}: shape {self.shape} is too large; an array has at most "
                f"{WEIGHTS_BYTES_MAX:,} bytes and {DIMENSIONS_MAX} dimensions"
            )
        if self.dtype not in SHARED + COUNTED:
            raise ConfigError(f"{self.name}: {self.dtype!r:.40} is no dtype of a model's array")
        for value in (self.fill, self.limit):
            if not math.isfinite(value) or float(np.float32(value)) != value:
                raise ConfigError(f"{self.name}: {value!r} is not a finite float32")
        if self.limit < 0:
            raise ConfigError(f"{self.name}: the limit is 0 or more, not {self.limit!r}")

    @property
    def size(self) -> int:
        """Number of entries."""
        return math.prod(self.shape)

    @property
    def bytes(self) -> int:
        return self.size * np.dtype(self.dtype).itemsize

    @property
    def is_statistic(self) -> bool:
        """Whether it is a running mean or variance of batch normalisation."""
        return self.dtype in SHARED and self.name.rpartition(".")[2] in RUNNING

    @property
    def shared(self) -> bool:
        """Whether the array is averaged. Counters, statistics and frozen arrays are not."""
        is_own_statistic = self.is_statistic and not self.is_summed
        return self.dtype in SHARED and not (is_own_statistic or self.is_frozen)

    @property
    def is_squared(self) -> bool:
        """Whether the vector has its square root, so that no merge makes a variance negative."""
        return self.is_summed and self.name.endswith(RUNNING[1])


def describe(named: Mapping[str, object]) -> tuple[ArraySpec, ...]:
    """Describes the arrays with which the nodes of a new model begin. Raises ConfigError."""
    return tuple(_describe(name, np.asarray(array)) for name, array in named.items())


def freeze(specs: Iterable[ArraySpec], names: Collection[str]) -> tuple[ArraySpec, ...]:
    """The descriptions with these arrays outside the vector."""
    return tuple(evolve(spec, is_frozen=spec.shared and spec.name in names) for spec in specs)


def sum_statistics(specs: Iterable[ArraySpec]) -> tuple[ArraySpec, ...]:
    """The descriptions for a cluster with secure aggregation."""
    return tuple(evolve(spec, is_summed=spec.is_statistic) for spec in specs)


def start_of(named: Mapping[str, object], specs: Sequence[ArraySpec] = ()) -> Start:
    """The start of a cluster whose join files have these arrays. Raises ConfigError."""
    vector, beside = _divide(named, specs or describe(named))
    return Start.of(vector, [array.tobytes() for array in beside])


def reader_of(named: Mapping[str, object], specs: Sequence[ArraySpec]) -> Read:
    """The arrays in the form of `pieces.py`. Raises TrainingFailed for those of another model."""
    vector, beside = _divide(named, specs)
    arrays = vector.astype("<f4", copy=False), *beside
    content = np.concatenate([array.ravel().view(np.uint8) for array in arrays])
    return lambda offset, count: content[offset : offset + count].copy()


def _divide(named: Mapping[str, object], specs: Sequence[ArraySpec]) -> tuple[Vector, list[Array]]:
    vector, _ = ArrayLayout(specs).split(list(named.values()))
    pairs = zip(specs, named.values(), strict=True)
    return vector, [np.asarray(array, spec.dtype) for spec, array in pairs if not spec.shared]


def _describe(name: str, array: Array) -> ArraySpec:
    spec = ArraySpec(name=name, shape=array.shape, dtype=array.dtype.name)
    with np.errstate(over="ignore"):
        fits = bool(np.isfinite(array.astype(np.float32, copy=False)).all())
    if not fits:
        raise ConfigError(
            f"{name}: an entry is not a finite float32 number; if it is a mask of PyTorch, "
            "register it with persistent=False"
        )
    return spec


class ArrayLayout:
    """Positions of the shared arrays in the vector. The other arrays are kept separately.

    local_specs: the arrays of which each node has its own values.
    summed: the places of the running statistics in the vector.
    bytes: the length of all arrays in the form of `pieces.py`.
    """

    def __init__(self, specs: Sequence[ArraySpec], start: Start | None = None) -> None:
        """start: has the initial values. None: the descriptions have them.

        Raises ConfigError if the start has other arrays.
        """
        self.specs = tuple(specs)
        self._start = start
        self._shared = [spec for spec in self.specs if spec.shared]
        pairs = zip(self._shared, self.ranges, strict=True)
        summed = [place for spec, ends in pairs if spec.is_summed for place in range(*ends)]
        self.summed: IndexArray = np.array(summed, np.int64)
        beside = [spec for spec in self.specs if not spec.shared]
        sizes = [spec.bytes for spec in beside]
        self.local_specs = [spec for spec in beside if not spec.is_frozen]
        self._numbers = {spec.name: number for number, spec in enumerate(beside)}
        *self._offsets, self.bytes = accumulate(sizes, initial=BYTES_PER_PARAMETER * self.size)
        if start is not None and start.content:
            stored = list(map(len, start.beside))
            if len(start.vector) != self.size or stored != sizes:
                raise ConfigError("the start has other arrays than the app")

    @property
    def names(self) -> list[str]:
        """Names of all arrays, in order."""
        return [spec.name for spec in self.specs]

    @property
    def size(self) -> int:
        """Length d of the vector."""
        return sum(spec.size for spec in self._shared)

    @property
    def ranges(self) -> tuple[tuple[int, int], ...]:
        """(start, stop) of each shared array in the vector."""
        stops = np.cumsum([spec.size for spec in self._shared]).tolist()
        return tuple(zip([0, *stops], stops, strict=False))

    def initial(self, seed: int) -> Vector:
        """The initial vector f32[d], with the same bits on all platforms."""
        if self._start is not None and self._start.read is not None:
            return self._start.read(0, BYTES_PER_PARAMETER * self.size).view("<f4")
        if self._start is not None:
            return self._start.vector
        rng = np.random.Generator(np.random.PCG64(seed))
        return _flat([Tensor(x.name, x.shape, x.fill, x.limit).initial(rng) for x in self._shared])

    def local(self) -> list[Array]:
        """The initial values of the arrays that are neither shared nor frozen."""
        return [self._first(spec) for spec in self.local_specs]

    def _first(self, spec: ArraySpec) -> Array:
        """A new array with the initial values of one that is not shared."""
        if self._start is None:
            return np.full(spec.shape, spec.fill, spec.dtype)
        number = self._numbers[spec.name]
        if self._start.read is None:
            raw = np.frombuffer(self._start.beside[number], np.uint8).copy()
        else:
            raw = self._start.read(self._offsets[number], spec.bytes)
        return raw.view(spec.dtype).reshape(spec.shape)

    def join(self, vector: Vector, local: Sequence[Array]) -> list[Array]:
        """New arrays in their original shapes and dtypes, in order."""
        shared = iter(np.split(copy_vector(vector), [stop for _, stop in self.ranges]))
        beside = iter(local)
        arrays = []
        for spec in self.specs:
            if spec.is_frozen:
                arrays.append(self._first(spec))
            else:
                values = next(shared) if spec.shared else np.array(next(beside))
                if spec.is_squared:
                    values = np.square(values)
                arrays.append(np.asarray(values, spec.dtype).reshape(spec.shape))
        return arrays

    def split(self, arrays: Sequence[object]) -> tuple[Vector, list[Array]]:
        """The reverse of `join`. Raises TrainingFailed for arrays of another model."""
        if len(arrays) != len(self.specs):
            raise TrainingFailed(
                f"the model has {len(arrays)} arrays, the cluster agreed on {len(self.specs)}; "
                "cluster create --arrays names what makes those that an app trains"
            )
        pairs = list(zip(self.specs, map(np.asarray, arrays), strict=True))
        for spec, array in pairs:
            _check(spec, array)
            if spec.is_frozen and self._start is not None:
                _check_unchanged(spec, array, self._first(spec))
        with np.errstate(over="ignore", invalid="ignore"):  # the caller sees what is not finite
            vector = _flat([_entries(spec, array) for spec, array in pairs if spec.shared])
        own = ((spec, array) for spec, array in pairs if not (spec.shared or spec.is_frozen))
        return vector, [array.astype(spec.dtype) for spec, array in own]


def _entries(spec: ArraySpec, array: Array) -> Array:
    return np.sqrt(array.ravel(), dtype=np.float32) if spec.is_squared else array.ravel()


def _flat(parts: list[Vector]) -> Vector:
    vector = empty_vector(sum(map(len, parts)))
    return np.concatenate(parts, out=vector) if parts else vector


def _check_unchanged(spec: ArraySpec, array: Array, first: Array) -> None:
    if not np.array_equal(array, first.astype(array.dtype, copy=False)):
        raise TrainingFailed(
            f"the app has changed the array {spec.name}, which is frozen in this cluster. To train "
            "it, create a cluster whose --arrays names the model without frozen layers"
        )


def _check(spec: ArraySpec, array: Array) -> None:
    family = SHARED if spec.dtype in SHARED else (spec.dtype,)
    if array.shape != spec.shape or array.dtype.name not in family:
        raise TrainingFailed(
            f"{spec.name} is {array.dtype} of shape {array.shape}, the cluster agreed on "
            f"{spec.dtype} of shape {spec.shape}"
        )
