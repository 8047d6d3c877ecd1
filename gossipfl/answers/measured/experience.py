"""What a device has measured beside its model: errors, and statistics of its rows.

It holds no row, and nodes never send it to each other. Model files have it.
"""

from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

import attrs
import msgpack
import numpy as np

from gossipfl.answers.measured.intervals import BINS_MAX, LEVELS, Intervals
from gossipfl.common.arrays import Float32Array, pack_floats, unpack_floats
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.imputation import Imputer
from gossipfl.data.transforms.steps import UNLIMITED

if TYPE_CHECKING:
    from gossipfl.learning.quick.correction import Correction

BACKGROUND_ROWS: Final = 16


@attrs.frozen(eq=False, kw_only=True)
class Experience:
    """Each part is None if it is unknown or does not apply. Inputs are in their own units.

    extent: f32[2, width], the lowest and highest inputs that the cluster has met, rounded outwards.
    background: f32[BACKGROUND_ROWS, width], made-up rows that are distributed like the device's.
    slopes: f32[2, width, values] below and above the extent, or 0; see lines.py.
    floor, ceiling: f32[values], bounds at which a target often sits, and otherwise unlimited. The
        floor is at least 0 for a target that cannot be negative; see `_stops_at_zero`.
    history_effects: f32[values], how far history usually moves an answer. A row without it has
        that much more error.
    correction: of a node's quick layer. Models have it in their parameters instead.
    is_private: its cluster has differential privacy, which does not cover it.
    """

    extent: Float32Array | None = None
    background: Float32Array | None = None
    slopes: Float32Array | None = None
    floor: Float32Array | None = None
    ceiling: Float32Array | None = None
    imputer: Imputer | None = None
    intervals: Intervals | None = None
    history_effects: Float32Array | None = None
    correction: "Correction | None" = None
    is_private: bool = False

    @property
    def limits(self) -> tuple[Float32Array, Float32Array] | None:
        """The floor and the ceiling, if there is either."""
        if self.ceiling is None:
            return None if self.floor is None else (self.floor, np.full_like(self.floor, UNLIMITED))
        if self.floor is None:
            return np.full_like(self.ceiling, -UNLIMITED), self.ceiling
        return self.floor, self.ceiling

    def for_exports(self) -> Experience:
        """Only the parts that change a model's outputs."""
        return attrs.evolve(self, background=None, intervals=None, history_effects=None)

    def encode(self) -> bytes:
        """A msgpack map of the known parts, in little-endian float32."""
        parts = _packed(attrs.evolve(self, correction=None))
        if self.correction is not None:
            parts["correction"] = self.correction.encode()
        return bytes(msgpack.packb(parts))


def _packed(record: Any) -> dict[str, Any]:
    parts: dict[str, Any] = {}
    for name, part in attrs.asdict(record, recurse=False).items():
        if isinstance(part, np.ndarray):
            parts[name] = pack_floats(part.ravel())
        elif attrs.has(type(part)):
            parts[name] = _packed(part)
    return parts


def decode_experience(packed: bytes, schema: Schema) -> Experience:
    """The reverse of `encode`. Raises ValueError or TypeError."""
    parts = msgpack.unpackb(packed)
    width = schema.width
    shapes = {"extent": (2, width), "background": (BACKGROUND_ROWS, width)}
    of_values = {
        "slopes": (2, width, schema.values),
        "floor": (schema.values,),
        "ceiling": (schema.values,),
        "history_effects": (schema.values,),
    }
    fields = _arrays(parts, {**shapes, **of_values})
    if "imputer" in parts:
        fields["imputer"] = _imputer(parts["imputer"], schema.present_width)
    if "intervals" in parts:
        fields["intervals"] = _intervals(parts["intervals"], schema.values)
    if schema.classes and fields.keys() & {*of_values, "intervals"}:
        raise ValueError("these parts are for values")
    if schema.inputs != width and fields.keys() & {"slopes", "imputer"}:
        raise ValueError("these parts are for single rows")
    if "history_effects" in fields and not schema.history_s:
        raise ValueError("this part is for models with history")
    if np.any(fields.get("floor", -np.inf) > fields.get("ceiling", np.inf)):
        raise ValueError("no floor is above its ceiling")
    if "correction" in parts:
        from gossipfl.learning.quick.correction import Correction  # model files have none

        with suppress(ValueError):  # it is from before further classes
            fields["correction"] = Correction.decode(parts["correction"], width, schema.outputs)
    return Experience(**fields)


def _imputer(parts: Any, width: int) -> Imputer:
    vectors = dict.fromkeys(attrs.fields_dict(Imputer), (width,))
    imputer = Imputer(**_arrays(parts, {**vectors, "precision": (width, width)}))
    if imputer.unit.min() <= 0:
        raise ValueError("units are above 0")
    return imputer


def _intervals(parts: Any, values: int) -> Intervals:
    shapes = {"centres": (values, -1), "errors": (values, -1), "factors": (values, len(LEVELS))}
    of_ranges = {"edges": (values, BINS_MAX - 1), "range_factors": (values, BINS_MAX, len(LEVELS))}
    intervals = Intervals(**_arrays(parts, {**shapes, **of_ranges}))
    bins = intervals.centres.shape[1]
    if bins != intervals.errors.shape[1] or bins > BINS_MAX:
        raise ValueError("each bin has one error")
    widths = intervals.errors, intervals.factors, intervals.range_factors
    if any(part is not None and part.min() < 0 for part in widths):
        raise ValueError("widths are not negative")
    return intervals


def _arrays(parts: Any, shapes: dict[str, tuple[int, ...]]) -> dict[str, Any]:
    if not isinstance(parts, dict):
        raise TypeError("the parts have names")
    names = shapes.keys() & parts.keys()
    arrays = {name: unpack_floats(parts[name]).reshape(shapes[name]) for name in names}
    if not all(np.isfinite(array).all() for array in arrays.values()):
        raise ValueError("all numbers are finite")
    return arrays
