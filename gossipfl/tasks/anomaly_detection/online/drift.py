"""Finds slow wear, which a profile that is renewed each week would learn.

The median residual of each day is compared with those of the first days, by the first relations.
"""

from typing import Any, Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.common.time_units import DAY_S
from gossipfl.tasks.anomaly_detection.dated import DatedRows
from gossipfl.tasks.anomaly_detection.detectors.normal import fields_of, of_fields
from gossipfl.tasks.anomaly_detection.detectors.relations import UNUSED, Relations
from gossipfl.tasks.anomaly_detection.detectors.scores import quantiles

# A column has drifted if its day is this multiple of the first days' range beyond that range, and
# at least this share of the limit for lasting residuals. A quarter finds more wear, but gives some
# machines twice as many false drifts.
MARGIN: Final = 1.0
LIMIT_SHARE: Final = 0.5
# After a report, the next one needs a further step of at least this share of the way so far.
FURTHER: Final = 0.5
# A drift began when it had this share of the margin, and has ended below that.
ONSET: Final = 0.5
# A drift that has been gone for this time is reported again. Weekends and holidays are shorter.
FORGOTTEN_S: Final = 6 * DAY_S


@attrs.frozen
class Drifted:
    """offset: of the last day, in the unit of the column.  since_s: Unix time of the onset."""

    column: int
    offset: float
    since_s: float
    score: float


@attrs.define(eq=False)
class Drift:
    """All arrays end with the shape [2, c] of `Relations.residuals`.

    first: the relations of the first days.  margin: see MARGIN.
    usual: the lowest and the highest day that is normal.  told: the same with what was reported.
    calm_s, off_s: Unix time of the last day near `usual`, and of the last one that was not.
    """

    first: Relations
    margin: Float64Array
    usual: Float64Array
    told: Float64Array
    calm_s: Float64Array
    off_s: Float64Array

    @classmethod
    def measure(cls, first: Relations, rows: DatedRows) -> Drift:
        """rows: the normal ones from which the relations were measured."""
        residuals = first.residuals(rows.lanes)
        days = [own for _, own in rows.days()]
        most = max(own.stop - own.start for own in days)
        medians = [_median(residuals[own]) for own in days if 2 * (own.stop - own.start) >= most]
        usual = np.stack([np.min(medians, axis=0), np.max(medians, axis=0)])
        margin = np.maximum(MARGIN * (usual[1] - usual[0]), LIMIT_SHARE * first.limits[1::2])
        now_s = np.full(margin.shape, rows.times[-1])
        return cls(first, margin, usual, usual.copy(), now_s, np.zeros_like(now_s))

    def add(self, lanes: Float32Array, now_s: float) -> Drifted | None:
        """Take the rows f32[n, w] of a day. Returns the column that has newly drifted most."""
        day = _median(self.first.residuals(lanes))
        offsets = day - day.clip(*self.usual)
        is_off = np.abs(offsets) >= ONSET * self.margin
        since_s = self.calm_s.copy()
        self.calm_s[~is_off] = now_s
        self.off_s[is_off] = now_s
        self.told = np.where(now_s - self.off_s >= FORGOTTEN_S, self.usual, self.told)
        step = np.maximum(self.margin, FURTHER * (self.told[1] - self.told[0]))
        scores = np.abs(day - day.clip(*self.told)) / step
        if scores.max() < 1:
            return None
        # The residuals of related columns move with it, and are not reported later.
        self.told = np.stack([np.minimum(self.told[0], day), np.maximum(self.told[1], day)])
        kind = int(scores[0].max() < 1)
        at = kind, int(np.where(scores[kind] >= 1, np.abs(day[kind]), -1).argmax())
        offset = float(day[at] * self.first.units[at])
        return Drifted(at[1], offset, float(since_s[at]), float(scores[at]))

    def follows(self, column: int) -> bool:
        """Whether the relations know a column. They leave out switches and constants."""
        return column < self.first.columns and self.first.deviation[column] < UNUSED

    def is_off(self, column: int, now_s: float) -> bool:
        """Whether the last day was away from the first ones in this column."""
        return bool((self.off_s[:, column] >= now_s).any())

    def accept(self) -> None:
        """What has been reported is normal from now on."""
        self.usual = self.told.copy()

    def rewind(self, time_s: float) -> None:
        """Date later days at this Unix time."""
        self.calm_s = np.minimum(self.calm_s, time_s)
        self.off_s = np.minimum(self.off_s, time_s)

    def encode(self) -> list[Any]:
        """Plain values for `decode_drift`."""
        arrays = attrs.astuple(self, recurse=False)[1:]
        return [fields_of(self.first), *(each.tolist() for each in arrays)]


def decode_drift(stored: Any) -> Drift:
    """The reverse of `encode`. Raises ValueError or TypeError for other values."""
    first, *arrays = stored
    return Drift(of_fields(Relations, first), *(np.array(each, np.float64) for each in arrays))


def _median(residuals: Float64Array) -> Float64Array:
    """Of the known ones f64[n, 2, c]. It is 0 if most are unknown."""
    known = np.where(residuals == 0, np.nan, residuals).reshape(len(residuals), -1)
    found = np.where(np.isnan(known).mean(axis=0) <= 0.5, quantiles(known), 0)
    return found.reshape(residuals.shape[1:])
