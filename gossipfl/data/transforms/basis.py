"""Fixed transforms of the inputs to low frequencies, which allow a smaller first layer.

Images and sensor windows have most of their energy in low frequencies. A model that receives only
these has fewer parameters to exchange. The transform itself is constant and is not sent.

Exported models are ordinary ones, because the transform is merged into the first layer's weights.
"""

import math
import re
from collections.abc import Callable
from typing import Protocol

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.data.transforms.steps import (
    Apply,
    Cast,
    Centre,
    Clip,
    Lengthen,
    Product,
    Reshape,
    Steps,
    Take,
)
from gossipfl.errors import ConfigError

INPUTS_MAX = 65_536
# Length of rows that are scaled by themselves. With it, gradients of linear models are often
# longer than 1, and clipping them costs little.
ROW_LENGTH = 3.0
# The same for rows that are scaled by the example file.
EXAMPLE_LENGTH = 2.0
SCALED_MAX = 5.0
# Below this share of a row's largest input, differences are rounding noise.
TINY = 1e-6
SIZE = re.compile(r"[1-9][0-9]{0,5}")
HELP = "a basis is identity, dct1:TxC:M or dct2:HxW:M, for instance dct1:100x6:16 or dct2:28x28:64"


class Basis(Protocol):
    """A fixed map from raw features to model inputs."""

    def inputs(self, raw: int) -> int:
        """Number of model inputs for `raw` features.

        Raises ConfigError if the features do not fit.
        """

    def shape(self, raw: tuple[int, ...]) -> tuple[int, ...]:
        """Shape of a model input for an example of shape `raw`."""

    def transform(self, features: Float32Array) -> Float32Array:
        """f32[n, inputs] from f32[n, raw], as a new writable array."""

    def steps(self, raw: int) -> Steps:
        """The same as `transform` for one example, for exported models."""


@attrs.frozen
class Identity:
    """No transform; for columns without an order."""

    def inputs(self, raw: int) -> int:
        return raw

    def shape(self, raw: tuple[int, ...]) -> tuple[int, ...]:
        return raw

    def transform(self, features: Float32Array) -> Float32Array:
        return features.copy()

    def steps(self, raw: int) -> Steps:
        return ()


@attrs.frozen
class Dct1:
    """Orthonormal DCT-II along the time axis of windows [times, channels].

    The result has the `kept` lowest frequencies, as [kept, channels].
    """

    times: int
    channels: int
    kept: int
    rows: Float32Array = attrs.field(init=False, eq=False, repr=False)

    def __attrs_post_init__(self) -> None:
        _check_sizes("dct1", self.times, self.channels, self.kept, self.times)
        rows = _cosines(self.times, self.kept) * math.sqrt(self.kept / self.times)
        object.__setattr__(self, "rows", rows.astype(np.float32))

    def inputs(self, raw: int) -> int:
        _require(raw, self.times, self.channels)
        return self.kept * self.channels

    def shape(self, raw: tuple[int, ...]) -> tuple[int, ...]:
        return self.kept, self.channels

    def transform(self, features: Float32Array) -> Float32Array:
        windows = features.reshape(len(features), self.times, self.channels)
        spectrum: Float32Array = np.matmul(self.rows, windows)
        return spectrum.reshape(len(features), self.kept * self.channels)

    def steps(self, raw: int) -> Steps:
        return Reshape((self.times, self.channels)), Product(self.rows, is_left=True)


@attrs.frozen
class Dct2:
    """Orthonormal DCT-II of images [height, width].

    The result has the `kept` frequencies (u, v) with the smallest u^2 + v^2; ties are in raster
    order.
    """

    height: int
    width: int
    kept: int
    down: Float32Array = attrs.field(init=False, eq=False, repr=False)
    across: Float32Array = attrs.field(init=False, eq=False, repr=False)
    chosen: IndexArray = attrs.field(init=False, eq=False, repr=False)

    def __attrs_post_init__(self) -> None:
        _check_sizes("dct2", self.height, self.width, self.kept, self.height * self.width)
        u, v = np.divmod(np.arange(self.height * self.width), self.width)
        chosen = np.argsort(u * u + v * v, kind="stable")[: self.kept]
        # Frequencies that no chosen coefficient uses are never computed.
        rows = int(u[chosen].max()) + 1
        columns = int(v[chosen].max()) + 1
        object.__setattr__(self, "down", _cosines(self.height, rows).astype(np.float32))
        object.__setattr__(self, "across", _cosines(self.width, columns).T.astype(np.float32))
        object.__setattr__(self, "chosen", u[chosen] * columns + v[chosen])

    def inputs(self, raw: int) -> int:
        _require(raw, self.height, self.width)
        return self.kept

    def shape(self, raw: tuple[int, ...]) -> tuple[int, ...]:
        return (self.kept,)

    def transform(self, features: Float32Array) -> Float32Array:
        images = features.reshape(len(features), self.height, self.width)
        spectrum: Float32Array = np.matmul(np.matmul(self.down, images), self.across)
        flat = spectrum.reshape(len(features), len(self.down) * self.across.shape[1])
        # `take` copies in C order. A fancy index would return columns of a transposed array.
        return flat.take(self.chosen, axis=1)

    def steps(self, raw: int) -> Steps:
        spectrum = Product(self.down, is_left=True), Product(self.across)
        flat = Reshape((len(self.down) * self.across.shape[1],))
        return Reshape((self.height, self.width)), *spectrum, flat, Take(self.chosen)


@attrs.frozen
class UnitRows:
    """Scales each row by itself, then applies a basis, and gives every result the same length.

    No row changes the inputs of another one, so private clusters can use it. Rows whose inputs are
    all equal become zeros.
    """

    basis: Basis

    def inputs(self, raw: int) -> int:
        return self.basis.inputs(raw)

    def shape(self, raw: tuple[int, ...]) -> tuple[int, ...]:
        return self.basis.shape(raw)

    def transform(self, features: Float32Array) -> Float32Array:
        """float64 until the end, because squares of large float32 numbers overflow."""
        rows = features.astype(np.float64)
        rows -= rows.mean(1, keepdims=True)
        rows /= np.maximum(np.abs(rows).max(1, keepdims=True), TINY)
        found = self.basis.transform(rows.astype(np.float32))
        length = np.linalg.norm(found.astype(np.float64), axis=1, keepdims=True)
        scaled: Float32Array = (found * (ROW_LENGTH / np.maximum(length, TINY))).astype(np.float32)
        return scaled

    def steps(self, raw: int) -> Steps:
        last = Reshape((self.inputs(raw),)), Lengthen(ROW_LENGTH, TINY)
        return Reshape((raw,)), Centre(TINY), *self.basis.steps(raw), *last


@attrs.frozen
class ExampleScale:
    """Scales inputs by the mean and deviation of the operator's example file, then applies a basis.

    scale: pairs for each feature of a row, also if an example is a window of several rows. Inputs
    beyond `SCALED_MAX` deviations are cut off, because the file can lack such readings.
    """

    basis: Basis
    scale: tuple[tuple[float, float], ...]
    _arrays: tuple[Float64Array, ...] = attrs.field(init=False, eq=False, repr=False)

    def __attrs_post_init__(self) -> None:
        object.__setattr__(self, "_arrays", tuple(np.array(self.scale).T))

    def inputs(self, raw: int) -> int:
        return self.basis.inputs(raw)

    def shape(self, raw: tuple[int, ...]) -> tuple[int, ...]:
        return self.basis.shape(raw)

    @staticmethod
    def factor(features: int) -> float:
        """What standardised features are multiplied by."""
        return EXAMPLE_LENGTH / math.sqrt(features)

    def transform(self, features: Float32Array) -> Float32Array:
        """The usual row gets the length `EXAMPLE_LENGTH`."""
        means, deviations = self._arrays
        rows = features.reshape(len(features), -1, len(means))
        found = np.minimum(np.maximum((rows - means) / deviations, -SCALED_MAX), SCALED_MAX)
        found *= self.factor(features.shape[1])
        return self.basis.transform(found.reshape(features.shape).astype(np.float32))

    def steps(self, raw: int) -> Steps:
        means, deviations = self._arrays
        return (
            *(Reshape((raw // len(means), len(means))), Cast(np.float64)),
            *(Apply("subtract", means), Apply("divide", deviations)),
            Clip(np.float64(-SCALED_MAX), np.float64(SCALED_MAX)),
            *(Apply("multiply", np.float64(self.factor(raw))), Cast(np.float32)),
            *self.basis.steps(raw),
        )


# The transforms that `--basis` can name, each with an example. Its numbers are the arguments.
BASES: dict[str, tuple[Callable[..., Basis], str]] = {
    "identity": (Identity, "identity"),
    "dct1": (Dct1, "dct1:100x6:16"),
    "dct2": (Dct2, "dct2:28x28:64"),
}


def parse_basis(text: str) -> Basis:
    """The basis with this name. Raises ConfigError."""
    name, _, sizes = text.partition(":")
    make, example = BASES.get(name, BASES["identity"])
    if SIZE.sub("1", text) != SIZE.sub("1", example):
        raise ConfigError(f"{HELP}, not {text[:60]!r}")
    return make(*map(int, SIZE.findall(sizes)))


def _check_sizes(name: str, first: int, second: int, kept: int, most: int) -> None:
    text = f"basis {name}:{first}x{second}:{kept}"
    if first * second > INPUTS_MAX:
        raise ConfigError(f"{text}: at most {INPUTS_MAX} raw features")
    if kept > most:
        raise ConfigError(f"{text}: there are only {most} frequencies to keep")


def _require(raw: int, first: int, second: int) -> None:
    if raw != first * second:
        raise ConfigError(
            f"the basis takes {first}x{second} = {first * second} features, but rows have {raw}"
        )


def _cosines(length: int, kept: int) -> Float64Array:
    """The first rows of the orthonormal DCT-II matrix, f64[kept, length]."""
    frequency = np.arange(kept)[:, None]
    place = np.arange(length)
    matrix = np.cos(np.pi * frequency * (2 * place + 1) / (2 * length)) * math.sqrt(2 / length)
    matrix[0] = math.sqrt(1 / length)
    return matrix
