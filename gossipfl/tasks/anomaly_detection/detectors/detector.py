"""What all detectors get, and what they answer."""

from collections.abc import Iterable
from typing import Final, Self

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, IndexArray, Mask

# No detector reports more, because a higher score says nothing new.
SCORE_MAX: Final = 30.0
# Stands for "no limit" in stored numbers, which are finite.
UNLIMITED: Final = 1e30
# No score reaches a threshold that is higher by this factor.
SILENT: Final = UNLIMITED**0.5
# Accepted rows are at most this anomalous afterwards.
ACCEPTED_SCORE: Final = 0.7
# Columns are predicted from each other. So one that is off by this many standard deviations makes
# the others seem wrong too. Such a row is excused if the owner has accepted that column's change.
SPOILS: Final = 3.0
# The detectors, those that are surest of the column first. Relations have four tests.
DETECTORS: Final = 10
FROZEN, LIMITS, STATES, STAYS, SCHEDULE = range(5)
RELATIONS: Final = slice(5, 9)
FORECASTS: Final = 9


@attrs.frozen(eq=False)
class _Rows:
    """Arrays with one entry for each row."""

    def take(self, rows: slice | IndexArray | Mask) -> Self:
        return type(self)(*(each[rows] for each in attrs.astuple(self, recurse=False)))

    @classmethod
    def joined(cls, parts: Iterable[Self]) -> Self:
        fields = (attrs.astuple(each, recurse=False) for each in parts)
        return cls(*map(np.concatenate, zip(*fields, strict=True)))


@attrs.frozen(eq=False)
class Observed(_Rows):
    """Successive rows. NaN stands for what is missing.

    errors: f32[n, c], measured minus expected readings of the columns that are forecast.
    readings: f32[n, w], the same c columns, and then those that tell the state of the machine.
    repeats: i64[n, c + s], number of readings just before each one that are equal to it. Then, for
        the s columns of `Stays`, the number that were on the same side of the column's cut.
        See `NormalReadings.counted`.
    whole: bool[n], whether the forecasts are from readings that were all measured.
    excused: bool[n], whether a row is off in a column of which the owner has accepted that.
    """

    errors: Float32Array
    readings: Float32Array
    repeats: IndexArray
    whole: Mask
    excused: Mask

    def __len__(self) -> int:
        return len(self.errors)


@attrs.frozen(eq=False)
class Scores(_Rows):
    """The anomaly scores of n rows with k columns.

    score: f32[n], 1 at the threshold of this device.
    column: i64[n], the column to blame.
    columns: f32[n, k], the score of each column.
    suspects: bool[n, k], columns that would explain an anomalous row about as well as that one.
    """

    score: Float32Array
    column: IndexArray
    columns: Float32Array
    suspects: Mask = attrs.field(
        default=attrs.Factory(lambda self: np.zeros(self.columns.shape, np.bool_), takes_self=True)
    )

    @classmethod
    def of_columns(cls, columns: NDArray[np.floating]) -> Scores:
        """The scores of rows that are as anomalous as their worst column."""
        found = np.minimum(np.nan_to_num(columns), SCORE_MAX).astype(np.float32)
        return cls(found.max(axis=1), found.argmax(axis=1), found)

    @property
    def is_anomaly(self) -> Mask:
        """bool[n]: whether each row is anomalous."""
        return np.asarray(self.score >= 1)

    def divided(self, divisors: Float32Array) -> Scores:
        """Lower by a divisor f32[n] for each row."""
        score = self.score / divisors
        columns = self.columns / divisors[:, None]
        return Scores(score, self.column, columns, self.suspects & (score >= 1)[:, None])


def highest(found: list[Scores]) -> Scores:
    """The highest score of several detectors. The first one that is in alarm names the column."""
    scores = np.stack([each.score for each in found])
    first = np.minimum(scores, 1).argmax(axis=0)
    columns = np.zeros((scores.shape[1], max(each.columns.shape[1] for each in found)), np.float32)
    suspects = np.zeros(columns.shape, np.bool_)
    for place, each in enumerate(found):
        width = each.columns.shape[1]
        np.maximum(columns[:, :width], each.columns, out=columns[:, :width])
        suspects[first == place, :width] = each.suspects[first == place]
    column = np.choose(first, [each.column for each in found])
    return Scores(scores.max(axis=0), column, columns, suspects)


def vector(values: object) -> Float32Array:
    """Converts the fields of detectors, which are stored as float32. Raises ValueError."""
    found = np.asarray(values, np.float32)
    if not np.isfinite(found).all():
        raise ValueError("the numbers of a detector are finite")
    return found
