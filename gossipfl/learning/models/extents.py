"""The memory that each kind of layer needs, with which plans are checked.

The function of a kind raises an error for each row with which its kernels would leave their
arrays. `layout` names the columns.
"""

import math
from collections.abc import Callable
from typing import Final

from attrs import frozen

from gossipfl.errors import LocalProtocolError
from gossipfl.kernels import layout

Row = list[int]
LANES_MAX: Final = 16  # entries of the longest vectors
INT32: Final = 1 << 31


@frozen
class Extent:
    """Number of weights, biases, and entries of scratch memory."""

    weights: int = 0
    biases: int = 0
    scratch: int = 0


class Unfit(Exception):
    """The row does not describe a valid layer."""


def extents(row: Row, batch: int) -> Extent:
    """The memory for the layer of this row. Raises LocalProtocolError for an invalid row."""
    kind = row[layout.KIND]
    try:
        return _EXTENTS[kind](row, batch)
    except KeyError, Unfit:
        given = (row[layout.INPUTS], row[layout.OUTPUTS], row[layout.GEOMETRY :])
        raise LocalProtocolError(f"no layer of kind {kind} has the sizes {given}") from None


def _dense(row: Row, batch: int) -> Extent:
    _no_geometry(row, 1)
    inputs, outputs = (_share(row[c], row[layout.COUNT]) for c in (layout.INPUTS, layout.OUTPUTS))
    weights = inputs * outputs
    return Extent(weights, outputs, weights if row[layout.COUNT] > 1 else 0)


def _elementwise(row: Row, batch: int) -> Extent:
    _same_size(row, 0)
    return Extent()


def _layer_norm(row: Row, batch: int) -> Extent:
    _same_size(row, 0)
    inputs = row[layout.INPUTS]
    return Extent(inputs, inputs, batch * (inputs + 1))


def _dropout(row: Row, batch: int) -> Extent:
    _same_size(row, 1)
    _require(0 <= row[layout.THRESHOLD] < 1 << 32)
    return Extent(scratch=-(-batch * row[layout.INPUTS] // 4) * 4)


def _fake_quantise(row: Row, batch: int) -> Extent:
    _same_size(row, 1)
    _require(row[layout.SIGNED] in (0, 1))
    return Extent(weights=1, scratch=1)


def _positions(row: Row, batch: int) -> Extent:
    _same_size(row, 0)
    return Extent(row[layout.INPUTS])


def _transformer(row: Row, batch: int) -> Extent:
    _same_size(row, 3)
    times = row[layout.TIMES]
    heads = row[layout.HEADS]
    hidden = row[layout.HIDDEN]
    width = _share(row[layout.INPUTS], times)
    _share(width, heads)
    _require(hidden >= 1)
    count = batch * times
    weights = width * (4 * width + 2 * hidden)
    across = _lines(times)
    saved = count * (8 * width + 2 + hidden + heads * across)
    forward = weights + 2 * width * across
    rows = min(count, max(times, layout.TRANSFORMER_ROWS))
    backward = rows * (width + max(hidden, 3 * width)) + across * (2 * width + times)
    return Extent(weights, 6 * width + hidden, saved + max(forward, backward))


def _convolution(row: Row, batch: int) -> Extent:
    _no_geometry(row, 7)
    sides, kernel, out, padded = _slide(row)
    channels = _share(row[layout.INPUTS], *sides)
    filters = _share(row[layout.OUTPUTS], *out)
    taps = math.prod(kernel) * channels
    listed = max(math.prod(out), math.prod(sides))
    listed += 2 * math.prod(kernel) * max(channels, filters)
    overhung = [size + side - 1 for size, side in zip(padded, kernel, strict=True)]
    image = math.prod(padded) * channels
    errors = math.prod(overhung) * filters
    scratch = 2 * listed + image + errors + 4 * taps * filters
    return Extent(taps * filters, filters, scratch)


def _pooled(row: Row, batch: int) -> Extent:
    sides, kernel, out, padded = _slide(row)
    pooled = [s // p for s, p in zip(out, _pair(row, layout.POOL_HEIGHT), strict=True)]
    _require(row[layout.FLOOR] in (0, 1) and min(pooled) >= 1)
    channels = _share(row[layout.INPUTS], *sides)
    filters = _share(row[layout.OUTPUTS], *pooled)
    taps = math.prod(kernel) * channels
    run = kernel[1] * channels
    image = math.prod(padded)
    _require(image * channels < INT32)
    pieces = kernel[0] * (run + LANES_MAX) + 2 * LANES_MAX
    scratch = _lines(2 * (2 * math.prod(out) + taps + 4)) + 2 * _lines(image * channels + LANES_MAX)
    scratch += _lines(batch * row[layout.OUTPUTS]) + _lines(row[layout.OUTPUTS])
    scratch += taps * (filters + LANES_MAX) + 2 * filters * pieces
    return Extent(taps * filters, filters, scratch)


def _lines(size: int) -> int:
    """`size` rounded up to whole cache lines."""
    return -(-size // LANES_MAX) * LANES_MAX


def _slide(row: Row) -> tuple[Row, Row, Row, Row]:
    """The sides of image, kernel, positions, and padded image."""
    sides = _pair(row, layout.HEIGHT)
    kernel = _pair(row, layout.KERNEL_HEIGHT)
    out = _pair(row, layout.OUT_HEIGHT)
    stride = row[layout.STRIDE]
    _require(stride >= 1)
    padded = [
        max(size, (places - 1) * stride + side)
        for size, side, places in zip(sides, kernel, out, strict=True)
    ]
    return sides, kernel, out, padded


def _pool(row: Row, batch: int) -> Extent:
    sides = _pair(row, layout.HEIGHT)
    kernel = _pair(row, layout.KERNEL_HEIGHT)
    _no_geometry(row, 4)
    places = [size // side for size, side in zip(sides, kernel, strict=True)]
    _require(row[layout.OUTPUTS] == math.prod(places) * _share(row[layout.INPUTS], *sides))
    return Extent()


def _group_norm(row: Row, batch: int) -> Extent:
    _same_size(row, 2)
    channels = row[layout.CHANNELS]
    groups = row[layout.GROUPS]
    _share(row[layout.INPUTS], channels)
    _share(channels, groups)
    return Extent(channels, channels, (2 * batch + 3) * channels)


def _gru(row: Row, batch: int) -> Extent:
    inputs = row[layout.INPUTS]
    outputs = row[layout.OUTPUTS]
    times = row[layout.TIMES]
    _no_geometry(row, 1)
    channels = _share(inputs, times)
    wide = _lines(outputs)
    length = wide + 1 + channels
    scratch = batch * (4 * times * wide + (times + 1) * length)
    scratch += 8 * wide * length + batch * wide
    return Extent(3 * outputs * (channels + outputs), 6 * outputs, scratch)


def _fastgrnn(row: Row, batch: int) -> Extent:
    inputs = row[layout.INPUTS]
    outputs = row[layout.OUTPUTS]
    times = row[layout.TIMES]
    _no_geometry(row, 1)
    channels = _share(inputs, times)
    wide = _lines(outputs)
    length = wide + channels
    scratch = batch * (2 * times * wide + (times + 1) * length)
    scratch += 2 * wide * length + (2 + 5 * batch) * wide
    return Extent(outputs * (channels + outputs), 2 * outputs + 2, scratch)


def _require(holds: bool) -> None:
    if not holds:
        raise Unfit


def _share(entries: int, *sides: int) -> int:
    """Number of entries in each of the equal parts, of which there are these along each side."""
    parts = math.prod(sides)
    _require(parts >= 1 and entries % parts == 0)
    return entries // parts


def _pair(row: Row, column: int) -> Row:
    """The two sides in this column and the next."""
    sides = row[column : column + 2]
    _require(min(sides) >= 1)
    return sides


def _same_size(row: Row, geometry: int) -> None:
    _no_geometry(row, geometry)
    _require(row[layout.INPUTS] == row[layout.OUTPUTS])


def _no_geometry(row: Row, used: int) -> None:
    _require(not any(row[layout.GEOMETRY + used :]))


Rule = Callable[[Row, int], Extent]

_EXTENTS: Final[dict[int, Rule]] = {
    layout.DENSE: _dense,
    layout.RELU: _elementwise,
    layout.TANH: _elementwise,
    layout.SIGMOID: _elementwise,
    layout.LAYER_NORM: _layer_norm,
    layout.DROPOUT: _dropout,
    layout.POSITIONS: _positions,
    layout.FAKE_QUANTISE: _fake_quantise,
    layout.TRANSFORMER: _transformer,
    layout.GRU: _gru,
    layout.CONVOLUTION: _convolution,
    layout.POOLED: _pooled,
    layout.MAX_POOL: _pool,
    layout.AVERAGE_POOL: _pool,
    layout.GROUP_NORM: _group_norm,
    layout.FASTGRNN: _fastgrnn,
}
