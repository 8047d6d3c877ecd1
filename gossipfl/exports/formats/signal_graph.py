"""States the feature extractor in a few array operators, which ONNX and TFLite both have.

It follows `kernels/reference/signals.py`, for one window and in float32.
"""

import math
from collections.abc import Sequence
from typing import Any, Final, Protocol

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array
from gossipfl.kernels.reference.signals import REACH
from gossipfl.kernels.signal_plan import Patterns, SignalPlan, Spectrum, Timing


class Shaped(Protocol):
    @property
    def shape(self) -> tuple[int, ...]: ...


Constant = NDArray[Any] | float
# The operators of `Operators.each` and `Operators.reduce` in ONNX, and the same in TFLite.
NAMES: Final = {
    **{name: name.upper() for name in ("Add", "Sub", "Mul", "Div")},
    **{name: name.upper() for name in ("Abs", "Log", "Sqrt", "Cos", "Round")},
    **{"Min": "MINIMUM", "Max": "MAXIMUM", "ReduceMean": "MEAN", "ReduceMax": "REDUCE_MAX"},
}


class Operators[V: Shaped](Protocol):
    """Adds operators to a graph. Shapes and axes are those of one window, without a batch."""

    def each(self, name: str, *inputs: V | Float32Array) -> V:
        """Broadcasts as NumPy does. Computed inputs have the same number of axes."""

    def reduce(self, name: str, x: V, axis: int) -> V:
        """The axis keeps a length of 1."""

    def take(self, x: V, places: NDArray[np.int32]) -> V:
        """Along the first axis."""

    def cut(self, x: V, start: int, stop: int) -> V:
        """Along the last axis."""

    def product(self, x: V, matrix: V | Float32Array) -> V:
        """x [rows, inputs] times matrix [outputs, inputs] transposed."""

    def reshape(self, x: V, *shape: int) -> V: ...

    def transpose(self, x: V, *order: int) -> V: ...

    def join(self, parts: Sequence[V]) -> V:
        """Along the last axis."""


class ExtractorWriter[V: Shaped]:
    def __init__(self, operators: Operators[V], plan: SignalPlan) -> None:
        self._do = operators
        self._plan = plan

    def write(self, readings: V) -> V:
        """The features [inputs] of finite readings [rows, channels]."""
        do = self._do
        f = self._each
        plan = self._plan
        timing = self._plan.timing
        reach = REACH / plan.gains[:, None].astype(np.float64)
        readings = f("Max", f("Min", do.transpose(readings, 1, 0), reach), -reach)
        # Without its first reading, a signal with a large offset keeps its precision.
        first = do.cut(readings, 0, 1)
        scaled = f("Mul", f("Sub", readings, first), plan.gains[:, None])
        centred = self._centred(scaled, 1)
        variance = f("Add", self._mean(f("Mul", centred, centred)), 1e-8)
        unit = f("Div", centred, f("Sqrt", variance))
        steps = f("Sub", do.cut(unit, 1, plan.rows), do.cut(unit, 0, plan.rows - 1))
        squares = f("Mul", unit, unit)
        statistics = [
            f("Add", self._mean(scaled), f("Mul", first, plan.gains[:, None])),
            f("Mul", f("Log", variance), 0.5),
            self._arcsinh(self._mean(f("Mul", squares, unit))),
            self._log(self._mean(f("Mul", squares, squares)), 0.1),
            self._log(self._mean(f("Abs", steps)), 1e-3),
        ]
        spectrogram = self._spectrogram(unit)  # [channels, frames, bands]
        bands = do.reshape(self._mean(spectrogram, 1), plan.channels, spectrogram.shape[2])
        parts = [do.join(statistics), f("Add", self._log(bands, 1e-6), f("Log", variance))]
        if len(plan.pairs):
            parts.append(self._correlations(unit, steps))
        if timing is not None:
            total = f("Add", self._mean(self._mean(spectrogram, 1)), 1e-6)
            shares = f("Div", spectrogram, total)
            levels = self._log(shares, 1e-3)
            cepstra = self._product(levels, timing.cepstrum.T)
            away = self._centred(levels, 1)
            parts.append(f("Sqrt", self._mean(f("Mul", away, away), 1)))
            parts += self._envelope(timing, steps), self._course(timing, shares, cepstra)
        if plan.patterns is not None:
            parts += self._pooled(plan.patterns, do.transpose(centred, 1, 0))
        if timing is not None and timing.patterns is not None:
            changes = do.transpose(self._centred(cepstra, 1), 1, 0, 2)
            changes = do.reshape(changes, plan.frames, math.prod(changes.shape[1:]))
            parts += self._pooled(timing.patterns, changes)
        return do.join([do.reshape(each, math.prod(each.shape)) for each in parts])

    def _spectrogram(self, unit: V) -> V:
        do = self._do
        plan = self._plan
        hops = plan.spectrum.size // plan.hop
        count = plan.frames + hops - 1
        blocks = do.reshape(do.cut(unit, 0, count * plan.hop), plan.channels, count, plan.hop)
        places = np.add.outer(np.arange(plan.frames), np.arange(hops)).astype(np.int32).ravel()
        frames = do.transpose(do.take(do.transpose(blocks, 1, 0, 2), places), 1, 0, 2)
        shape = plan.channels, plan.frames, plan.spectrum.size
        return self._energies(plan.spectrum, do.reshape(frames, *shape))

    def _energies(self, spectrum: Spectrum, segments: V) -> V:
        """The graph computes the waves itself, because they would take megabytes in a file."""
        f = self._each
        tapered = self._each("Mul", segments, spectrum.taper)
        frequencies = np.arange(len(spectrum.bands))[:, None] / spectrum.size
        turns = f("Mul", frequencies, np.arange(len(spectrum.taper))[None])
        turns = f("Sub", turns, f("Round", turns))  # exact, since the size is a power of two
        squares = []
        for shift in (0.0, 0.25):
            part = self._product(tapered, f("Cos", f("Mul", f("Sub", turns, shift), 2 * np.pi)))
            squares.append(f("Mul", part, part))
        return self._product(f("Add", *squares), spectrum.bands.T)

    def _correlations(self, unit: V, steps: V) -> V:
        do = self._do
        f = self._each
        rows = self._plan.rows
        slopes = f("Sub", do.cut(unit, 2, rows), do.cut(unit, 0, rows - 2))
        found = []
        for sides in ((unit, unit), (steps, steps), (do.cut(unit, 1, rows - 1), slopes)):
            scaled = []
            for side, places in zip(sides, self._plan.pairs.T.astype(np.int32), strict=True):
                square = f("Add", self._mean(f("Mul", side, side)), 1e-3 / side.shape[1])
                scaled.append(do.take(f("Div", side, f("Sqrt", square)), places))
            found.append(self._mean(f("Mul", *scaled)))
        return do.join(found)

    def _envelope(self, timing: Timing, steps: V) -> V:
        do = self._do
        f = self._each
        shape = (self._plan.channels, len(timing.envelope.taper))
        sizes = f("Abs", do.cut(steps, 0, shape[1] * timing.block))
        envelope = do.reshape(self._mean(do.reshape(sizes, *shape, timing.block)), *shape)
        relative = f("Div", self._centred(envelope, 1), f("Add", self._mean(envelope), 1e-4))
        return self._log(self._energies(timing.envelope, relative), 1e-3)

    def _course(self, timing: Timing, shares: V, cepstra: V) -> V:
        do = self._do
        f = self._each
        (channels, frames, coefficients) = cepstra.shape
        weights = f("Sqrt", f("Sqrt", f("Add", self._mean(shares), 1e-8)))
        weights = do.reshape(f("Div", weights, self._mean(weights, 1)), channels, 1, frames)
        times = self._product(
            weights, ((np.tri(frames) - np.eye(frames) / 2) / frames).astype("f4")
        )
        waves = f("Cos", f("Mul", times, np.pi * np.arange(timing.courses)[:, None]))
        waves = do.reshape(f("Mul", waves, weights), channels, timing.courses, frames, 1)
        return self._mean(
            f("Mul", waves, do.reshape(cepstra, channels, 1, frames, coefficients)), 2
        )

    def _pooled(self, patterns: Patterns, signals: V) -> list[V]:
        """[kernels, limits + 1] for each dilation, from signals [rows, channels]."""
        do = self._do
        f = self._each
        width = signals.shape[1]
        found = []
        tables = patterns.places, patterns.channels, patterns.weights, patterns.limits
        for places, channels, weights, limits in zip(*tables, strict=True):
            (taps, positions) = places.shape
            kernels = len(weights)
            dense = np.zeros((kernels, width, taps), np.float32)
            np.add.at(dense, (np.arange(kernels)[:, None], channels), weights)
            read = do.take(signals, places.T.astype(np.int32).ravel())
            matrix = dense.transpose(0, 2, 1).reshape(kernels, -1)
            outputs = do.product(do.reshape(read, positions, taps * width), matrix)
            outputs = do.reshape(outputs, positions, kernels, 1)
            pooled = [self._arcsinh(do.reduce("ReduceMax", outputs, 0))]
            if limits.size:
                above = f("Min", f("Max", f("Sub", outputs, limits), 0.0), 1.0)
                pooled.insert(0, self._mean(above, 0))
            found.append(do.join(pooled))
        return found

    def _each(self, name: str, *inputs: V | Constant) -> V:
        given: list[V | Float32Array] = [
            np.asarray(x, np.float32) if isinstance(x, np.ndarray | float) else x for x in inputs
        ]
        return self._do.each(name, *given)

    def _product(self, x: V, matrix: V | Float32Array) -> V:
        flat = self._do.reshape(x, math.prod(x.shape[:-1]), x.shape[-1])
        return self._do.reshape(self._do.product(flat, matrix), *x.shape[:-1], matrix.shape[0])

    def _mean(self, x: V, axis: int = -1) -> V:
        return self._do.reduce("ReduceMean", x, axis % len(x.shape))

    def _centred(self, x: V, axis: int) -> V:
        return self._each("Sub", x, self._mean(x, axis))

    def _log(self, x: V, floor: float) -> V:
        return self._each("Log", self._each("Add", x, floor))

    def _arcsinh(self, x: V) -> V:
        f = self._each
        size = self._each("Abs", x)
        found = f("Log", f("Add", size, f("Sqrt", f("Add", f("Mul", x, x), 1.0))))
        return f("Mul", found, f("Div", x, f("Add", size, 1e-20)))
