"""Finds the columns that only have the name of weather, such as a server room's `ambient`."""

from collections.abc import Sequence
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array
from gossipfl.tasks.anomaly_detection.detectors.limits import Limits

# A column is steady if its range is below this share of its readings. Wind and rain never are.
STEADY: Final = 0.5
# A cause explains nothing if the symptoms show less than this share of its variance.
SHOWN: Final = 0.25
# Such a column is anomalous this number of ranges away, or this share of its only reading.
MARGIN: Final = 3.0
CONSTANT_MARGIN: Final = 0.25
# Its range leaves out this share of the newest rows, because a fault may be growing in them.
NEWEST: Final = 0.1


def watch_steady(
    limits: Limits, readings: Float32Array, weather: Sequence[int], symptoms: Sequence[int]
) -> Limits:
    """With narrower limits for the weather that has been steady, and has explained no symptom.

    readings: f32[n, w], normal ones of some days, the oldest first. Within hours, real weather can
        be steady too.
    """
    lows, highs, margin = np.array([limits.low, limits.high, limits.margin])
    for place in weather:
        rows = readings[~np.isnan(readings[:, place])]
        if not len(rows):
            continue
        settled = rows[: len(rows) - int(NEWEST * len(rows)), place]
        low = float(settled.min())
        high = float(settled.max())
        size = max(abs(low), abs(high))
        if high - low < STEADY * size and _shown_share(rows[:, place], rows[:, symptoms]) < SHOWN:
            lows[place] = low
            highs[place] = high
            margin[place] = min(margin[place], MARGIN * (high - low) or CONSTANT_MARGIN * size)
    return Limits(lows, highs, margin)


def _shown_share(cause: Float32Array, symptoms: Float32Array) -> float:
    """The share of the variance of f32[n] that a linear regression on f32[n, k] explains."""
    known = symptoms[:, ~np.isnan(symptoms).all(axis=0)].astype(np.float64)
    if not known.size or not np.ptp(cause):
        return 0.0
    inputs = np.nan_to_num(known - np.nanmean(known, axis=0))
    centred = cause - cause.mean(dtype=np.float64)
    weights = np.linalg.lstsq(inputs, centred, rcond=None)[0]
    return float((inputs @ weights).var() / centred.var())
