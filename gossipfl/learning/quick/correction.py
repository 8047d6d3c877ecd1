"""What the quick layer adds to a model at one moment."""

from functools import cached_property
from typing import Any, Final, Self

import attrs
import msgpack
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.data.transforms.steps import UNLIMITED
from gossipfl.learning.quick.curves import Curve, Curves
from gossipfl.learning.quick.grid import COLUMNS

# This share of the lowest and highest answers sets no bound, because the model takes them that far.
EXTREME_SHARE: Final = 0.05
UNBOUNDED: Final = np.array([[-UNLIMITED], [UNLIMITED]], np.float64)


@attrs.frozen(eq=False, slots=False, getstate_setstate=True)
class AnsweredRows:
    """Readings f32[n, width] of a sample of all rows, and the model's answers f64[n, outputs]."""

    readings: Float32Array
    answers: Float64Array

    @cached_property
    def orders(self) -> list[IndexArray]:
        """For each output, the places of the rows by their ascending answers."""
        return [answers.argsort() for answers in self.answers.T]


@attrs.frozen(eq=False, kw_only=True)
class Correction:
    """A level and a sum of curves, in the units of the values or in logits.

    level: f64[outputs].
    readings: f64[2, width], the lowest and the highest of the lessons, or NaN.
    values: f64[2, outputs], the same for their targets.
    bounds: f64[2, outputs] for the corrected values, UNBOUNDED where they need none. Only
        corrections of release 0.10 have None.
    lasting: what will remain of it when it has faded. None if nothing does, or if that is unknown.
    """

    level: Float64Array
    curves: Curves
    readings: Float64Array
    values: Float64Array
    bounds: Float64Array | None
    lasting: Correction | None = None

    def outputs(self, readings: Float32Array) -> Float64Array:
        """f64[n, outputs] for f32[n, width]."""
        outputs = self.level[None].repeat(len(readings), 0)
        self.curves.add_to(outputs, readings)
        return outputs

    def within(self, ends: Float64Array, rows: AnsweredRows, usual: Float64Array) -> Self:
        """With a bound at each of these ends, if it takes one of these answers beyond it.

        A bound also holds a line that the model continues, so it is not set without need.
        """
        corrected = rows.answers + self.outputs(rows.readings)
        bounds = UNBOUNDED.repeat(len(usual), 1)
        for lane, order in enumerate(rows.orders):
            floor = min(ends[0, lane], rows.answers[order[0], lane])
            ceiling = max(ends[1, lane], rows.answers[order[-1], lane])
            values = corrected[:, lane][order]
            extreme = int(EXTREME_SHARE * len(values))
            if floor - values[extreme:].min() > usual[lane]:
                bounds[0, lane] = floor
            if values[: len(values) - extreme].max() - ceiling > usual[lane]:
                bounds[1, lane] = ceiling
        return attrs.evolve(self, bounds=bounds)

    def encode(self) -> bytes:
        curves = [[x.column, _pack(x.knots), _pack(x.heights), x.is_clock] for x in self.curves]
        parts = [*map(_pack, (self.level, self.readings, self.values)), curves]
        if self.bounds is not None:
            parts.append(_pack(self.bounds))
            if self.lasting is not None:
                parts.append(self.lasting.encode())
        return bytes(msgpack.packb(parts))

    @classmethod
    def decode(cls, packed: bytes, width: int, outputs: int) -> Self:
        """The reverse of `encode`. Raises ValueError or TypeError."""
        parts = [*msgpack.unpackb(packed)]
        correction = cls._read(parts[:5], width, outputs)
        if len(parts) <= 5:
            return correction
        return attrs.evolve(
            correction, lasting=cls._read(msgpack.unpackb(parts[5]), width, outputs)
        )

    @classmethod
    def _read(cls, fields: Any, width: int, outputs: int) -> Self:
        level, readings, values, parts, *rest = fields
        curves = tuple(
            Curve(column, _unpack(knots, -1), _unpack(heights, -1, outputs), bool(is_clock))
            for column, knots, heights, is_clock in parts
        )
        if len(curves) > COLUMNS or not all(curve.suits(width) for curve in curves):
            raise ValueError("these curves are out of range")
        return cls(
            level=_unpack(level, outputs),
            curves=Curves.of(curves, outputs),
            readings=np.frombuffer(readings, "<f8").reshape(2, width),
            values=_unpack(values, 2, outputs),
            bounds=_unpack(rest[0], 2, outputs) if rest else None,
        )


def _pack(array: Float64Array) -> bytes:
    return array.astype("<f8").tobytes()


def _unpack(packed: bytes, *shape: int) -> Float64Array:
    array = np.frombuffer(packed, "<f8").reshape(shape)
    if not np.isfinite(array).all():
        raise ValueError("all numbers are finite")
    return array
