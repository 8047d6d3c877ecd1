"""The normal profile of one device: the size of its forecast errors, and its readings."""

import math
from collections.abc import Sequence
from typing import Final

import attrs
import msgpack
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, pack_floats
from gossipfl.data.windows import LENGTH_MAX
from gossipfl.tasks.anomaly_detection.detectors.detector import DETECTORS, FORECASTS, vector
from gossipfl.tasks.anomaly_detection.detectors.normal import (
    NormalReadings,
    decode_normal,
    pack,
    unpack,
)
from gossipfl.tasks.anomaly_detection.detectors.scores import (
    limited,
    quantiles,
    score,
    tail_threshold,
)
from gossipfl.tasks.anomaly_detection.detectors.state_search import STATES_MAX

# Columns that are scored. A manifest has no more targets.
COLUMNS_MAX: Final = 65_536
ROWS_MAX: Final = 2**40
# The other members' medians count as much as this number of own rows.
PRIOR_ROWS: Final = 50
# From this number of own rows on, the other members' sizes and thresholds do not count.
OWN_ROWS: Final = 1000
# Errors of a constant column are rounding noise.
SIZE_MIN: Final = 1e-9
THRESHOLD_MIN: Final = 1e-3
# The largest errors of this share of the rows count for this number of usual sizes at most.
FREQUENT: Final = 0.97
FREQUENT_SIZE: Final = 3.0
_ARRAYS: Final = ("accepted", "typical", "factors", "restless")


@attrs.frozen(kw_only=True, eq=False)
class NormalProfile:
    """The usual forecast errors of a device, in the unit of each column.

    centre, size: f32[c], the median and the spread of the errors.
    threshold: the score at which an alarm begins.
    rows: number of rows that were measured.
    readings: what the other detectors know. None if only forecasts are scored.
    accepted: f32[c], the factor by which the owner has widened each size, or None.
    window: number of rows from which one is forecast, if `readings` or `accepted` is set.
    typical: f32[s, c], the mean readings in the main states, for other devices. See `shared`.
    factors: f32[DETECTORS, k], by which its days have raised the thresholds, for other devices.
    restless: f32[m, 2], hours since 1970 and the columns that were then near their threshold, for
        other devices.
    statistics: the encoded `Statistics` of its readings, for other devices, or b"".
    Raises ValueError for numbers out of range.
    """

    centre: Float32Array = attrs.field(converter=vector)
    size: Float32Array = attrs.field(converter=vector)
    threshold: float
    rows: int
    readings: NormalReadings | None = None
    accepted: Float32Array | None = None
    window: int = 0
    typical: Float32Array | None = None
    factors: Float32Array | None = None
    restless: Float32Array | None = None
    statistics: bytes = attrs.field(default=b"", validator=attrs.validators.instance_of(bytes))

    def __attrs_post_init__(self) -> None:
        if self.centre.ndim != 1 or self.centre.shape != self.size.shape:
            raise ValueError("one centre and one size for each column")
        if not 1 <= len(self.centre) <= COLUMNS_MAX:
            raise ValueError("too many columns, or none")
        if not (self.size > 0).all():
            raise ValueError("sizes are above 0")
        if not (math.isfinite(self.threshold) and self.threshold > 0):
            raise ValueError("a threshold is a finite number above 0")
        if not 0 <= self.rows <= ROWS_MAX:
            raise ValueError("too many rows")
        if self.readings is not None and self.readings.columns != len(self.centre):
            raise ValueError("readings of other columns")
        if self.accepted is not None and (
            self.accepted.shape != self.size.shape or not (self.accepted >= 1).all()
        ):
            raise ValueError("one factor of at least 1 for each column")
        if not 0 <= self.window <= LENGTH_MAX:
            raise ValueError("too long a window")
        if self.typical is not None and not (
            self.typical.ndim == 2 and len(self.typical) <= STATES_MAX
        ):
            raise ValueError("too many states")
        if self.factors is not None and (self.factors.ndim != 2 or len(self.factors) != DETECTORS):
            raise ValueError("factors for each detector")
        if self.restless is not None and self.restless.shape[1:] != (2,):
            raise ValueError("an hour and a column in each row")

    def scaled(self, factors: Float64Array) -> NormalProfile:
        """With thresholds that are higher by these factors f64[DETECTORS, k]."""
        readings = self.readings and self.readings.scaled(factors)
        threshold = self.threshold * float(factors[FORECASTS].max())
        return attrs.evolve(self, readings=readings, threshold=threshold)

    def shared(self) -> NormalProfile:
        """The part of the profile that neighbours get."""
        return attrs.evolve(self, readings=None, accepted=None, window=0)

    def encode(self) -> bytes:
        vectors = [pack_floats(each) for each in (self.centre, self.size)]
        more = {
            "readings": None if self.readings is None else self.readings.encode(),
            "window": self.window or None,
            "statistics": self.statistics or None,
            **{name: pack(x) for name in _ARRAYS if (x := getattr(self, name)) is not None},
        }
        more = {name: part for name, part in more.items() if part is not None}
        parts: list[object] = [*vectors, float(self.threshold), self.rows]
        if more:
            parts.append(more)
        return bytes(msgpack.packb(parts))


def decode_profile(packed: bytes, columns: int) -> NormalProfile:
    """The reverse of `encode`, for a model that forecasts this number of columns.

    Raises ValueError.
    """
    try:
        centre, size, threshold, rows, *later = msgpack.unpackb(packed)
        (more,) = map(dict, later or [{}])
        found = NormalProfile(
            centre=np.frombuffer(centre, "<f4"),
            size=np.frombuffer(size, "<f4"),
            threshold=float(threshold),
            rows=int(rows),
            readings=decode_normal(more["readings"]) if "readings" in more else None,
            window=int(more.get("window", 0)),
            statistics=more.get("statistics", b""),
            **{name: unpack(more[name]) for name in _ARRAYS if name in more},
        )
    except ValueError, TypeError, OverflowError:
        raise ValueError("not the usual errors of a device") from None
    if len(found.centre) != columns:
        raise ValueError("the usual errors of other columns")
    return found


def measure(
    errors: Float32Array,
    others: Sequence[NormalProfile] = (),
    *,
    held: Float32Array | None = None,
    least: Float32Array | None = None,
) -> NormalProfile:
    """The normal profile of a device with these forecast errors f32[n, c] of normal rows.

    errors: in the order of time. NaN stands for a reading that is missing or has no forecast.
    others: the profiles of other members. It counts for new devices, which have few rows.
    held: those of the errors whose rows were not used in training. Others can be too small.
    least: f32[c], the smallest size of an error. Sensors can be still for the whole time.
    Up to 5 % of the rows can be anomalous. Raises ValueError without a single error.
    """
    known = errors[np.isfinite(errors).any(axis=1)].astype(np.float64)
    if not len(known):
        raise ValueError("no forecast errors")
    if held is not None:
        known *= _growth(known, held.astype(np.float64))
    centre = quantiles(known)
    size = _spread(known - centre)
    rows = len(known)
    own = min(1.0, len(known) / OWN_ROWS)
    if others:
        share = rows / (rows + PRIOR_ROWS)
        centre = share * centre + (1 - share) * np.median([o.centre for o in others], axis=0)
        theirs = np.median([each.size for each in others], axis=0)
        size = own * size + (1 - own) * np.maximum(size, theirs)
    size = np.maximum(size, SIZE_MIN if least is None else np.maximum(least, SIZE_MIN))
    threshold = tail_threshold(score(limited((known - centre) / size)))
    if others:
        middle = float(np.median([each.threshold for each in others]))
        threshold = own * threshold + (1 - own) * max(threshold, middle)
    return NormalProfile(
        centre=centre, size=size, threshold=max(threshold, THRESHOLD_MIN), rows=rows
    )


def _growth(errors: Float64Array, held: Float64Array) -> float:
    """By how much errors are larger on rows that were not used in training, at least 1."""
    found = np.abs(held) / np.maximum(quantiles(np.abs(errors)), SIZE_MIN)
    found = found[np.isfinite(found)]
    return max(1.0, float(np.median(found))) if found.size else 1.0


def _spread(errors: Float64Array) -> Float64Array:
    """f64[c]: the deviation of centred errors f64[n, c]. Few large errors hardly change it.

    It is larger for columns in which large errors are frequent, such as the temperature of a tank
    from which people take hot water.
    """
    apart = np.abs(errors)
    deviations = np.ma.masked_invalid(errors).std(axis=0).filled(0)
    frequent = quantiles(apart, FREQUENT) / FREQUENT_SIZE
    return np.asarray(np.max([1.4826 * quantiles(apart), 0.3 * deviations, frequent], axis=0))
