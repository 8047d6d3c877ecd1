"""Decides whether the cluster has less error than a rival, for one device or for a fleet.

A claim has to pass two tests. Chance must not explain the difference on all tested rows, and all
dates must agree. The first test alone misses that a gain can come and go with the season.
"""

import math
from collections.abc import Sequence
from functools import partial
from statistics import fmean, geometric_mean
from typing import Final, Literal

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array
from gossipfl.lab.gains.cases import Column, Losses
from gossipfl.learning.own.gain import LARGE, LARGE_SHARE_OF_ROWS, measure_gain
from gossipfl.learning.quality import ROWS_MIN
from gossipfl.learning.verdicts import NEGLIGIBLE, Verdict

# The losses of one device at each date, the oldest first.
Dated = Sequence[Losses]
Reason = Literal[
    "",
    "too few rows",
    "dates disagree",
    "devices differ",
    "small at the newest date",
    "chance",
    "fixed is as good",
    "train is as good",
]
# One device with almost no error would decide the mean of all ratios. So each counts as at most
# this factor away from their median.
FACTOR_MAX: Final = 10.0
# Stands for the ratio 0, which has no logarithm.
RATIO_MIN: Final = 1e-6


@frozen
class Errors:
    """The errors of a model and of its rival: the means of the devices' shares of wrong classes.

    Values can differ in size between devices. So the rival has 1 for them, and the model the
    geometric mean of the devices' ratios.
    """

    model: float
    rival: float
    is_share: bool

    @property
    def ratio(self) -> float | None:
        """None if the rival has no error."""
        return self.model / self.rival if self.rival else None

    @property
    def change(self) -> float:
        """Negative if the model is better. A share of the rows for classes, else of the error."""
        return self.model - self.rival

    @property
    def is_less(self) -> bool:
        return self.model < (1 - NEGLIGIBLE) * self.rival

    @property
    def is_more(self) -> bool:
        return self.model > (1 + NEGLIGIBLE) * self.rival

    @property
    def is_far_less(self) -> bool:
        return -self.change > max(LARGE * self.rival, LARGE_SHARE_OF_ROWS * self.is_share)


@frozen
class Evidence:
    """reason: why the verdict claims nothing.

    errors: the mean of `by_date`, which is empty if there is only one date.
    """

    verdict: Verdict
    reason: Reason
    errors: Errors
    by_date: tuple[Errors, ...]


def error_of(device: Dated, column: Column, *, is_share: bool) -> float:
    """The share of wrong classes or the root mean squared error, on the rows of all dates."""
    loss = float(_joined(device, column).mean())
    return loss if is_share else math.sqrt(loss)


def mean_errors(
    devices: Sequence[Dated], model: Column, rival: Column, *, is_share: bool
) -> Errors:
    """A device with few rows counts only if no other was tested at more dates."""
    devices = _most_tested(devices)
    own = np.array([error_of(device, model, is_share=is_share) for device in devices])
    other = np.array([error_of(device, rival, is_share=is_share) for device in devices])
    if is_share:
        return Errors(fmean(own), fmean(other), is_share)
    has_error = other > 0
    if not has_error.any():
        return Errors(0.0, 0.0, is_share)
    ratios = np.maximum(own[has_error] / other[has_error], RATIO_MIN)
    usual = np.median(ratios)
    return Errors(
        geometric_mean(ratios.clip(usual / FACTOR_MAX, usual * FACTOR_MAX)), 1.0, is_share
    )


def _mean_of_dates(by_date: Sequence[Errors]) -> Errors:
    """Each date counts the same. On all rows, the date with the largest errors would decide."""
    first = by_date[0]
    if first.is_share:
        return Errors(fmean(x.model for x in by_date), fmean(x.rival for x in by_date), True)
    ratios = [each.model for each in by_date if each.rival]
    return Errors(geometric_mean(ratios), 1.0, False) if ratios else first


def weigh(devices: Sequence[Dated], rival: Column, *, is_share: bool) -> Evidence:
    """What the losses of these devices show about the cluster, compared with this rival."""
    devices = _most_tested(devices)
    by_date = tuple(
        mean_errors([[losses] for losses in date], "together", rival, is_share=is_share)
        for date in zip(*devices, strict=True)
    )
    errors = _mean_of_dates(by_date)
    if len(by_date) == 1:
        return Evidence("too few rows", "too few rows", errors, ())
    together, other = _in_sequence(devices, rival, is_share=is_share)
    on_all_rows = measure_gain(together, other, is_share=is_share).verdict
    verdict, reason = _decide(on_all_rows, errors, by_date)
    if reason and len(other) < ROWS_MIN:
        reason = "too few rows"
    if verdict == "gain" and (matched := _find_as_good(devices, is_share=is_share)):
        return Evidence("no gain", matched, errors, by_date)
    return Evidence(verdict, reason, errors, by_date)


def _find_as_good(devices: Sequence[Dated], *, is_share: bool) -> Reason:
    """A gain is none of the cluster if the owner can have it without one.

    Even neighbours with random targets pull a wild answer towards a fixed one.
    """
    compare_with = partial(mean_errors, devices, "together", is_share=is_share)
    tested = devices[0][0]
    if "fixed" in tested and not compare_with("fixed").is_less:
        return "fixed is as good"
    if "train" in tested and compare_with("train").change >= 0:
        return "train is as good"
    return ""


def _decide(
    on_all_rows: Verdict, errors: Errors, by_date: Sequence[Errors]
) -> tuple[Verdict, Reason]:
    """The newest date is most like the time to come, so it has to show the difference itself."""
    newest = by_date[-1]
    changes = [each.change for each in by_date]
    if on_all_rows == "gain" and errors.is_less and newest.is_less and max(changes) <= 0:
        return "gain", ""
    if on_all_rows == "worse" and errors.is_more and newest.is_more and min(changes) >= 0:
        return "worse", ""
    if on_all_rows in ("no gain", "worse") and not any(each.is_far_less for each in by_date):
        return "no gain", ""
    return "too few rows", _explain(on_all_rows, by_date)


def _explain(on_all_rows: Verdict, by_date: Sequence[Errors]) -> Reason:
    """Why there is no verdict."""
    changes = [each.change for each in by_date]
    if on_all_rows in ("gain", "worse"):
        return "dates disagree" if min(changes) < 0 < max(changes) else "small at the newest date"
    has_both = any(each.is_less for each in by_date) and any(each.is_more for each in by_date)
    has_reversed = any(each.is_far_less for each in by_date) and max(changes) > 0
    return "dates disagree" if has_both or has_reversed or on_all_rows == "no gain" else "chance"


def _most_tested(devices: Sequence[Dated]) -> list[Dated]:
    dates = max(map(len, devices))
    return [device for device in devices if len(device) == dates]


def _joined(device: Dated, column: Column) -> Float64Array:
    return np.concatenate([losses[column] for losses in device])


def _in_sequence(
    devices: Sequence[Dated], rival: Column, *, is_share: bool
) -> tuple[Float64Array, Float64Array]:
    """The losses of the cluster and of the rival, one device after the other, at one scale."""
    together = []
    other = []
    for device in devices:
        own = _joined(device, "together")
        theirs = _joined(device, rival)
        size = 1.0 if is_share else max(own.mean(), theirs.mean()) or 1.0
        together.append(own / size)
        other.append(theirs / size)
    return np.concatenate(together), np.concatenate(other)
