"""Finds single values that their inputs do not explain, such as the 0 of a failed reading.

A rare value is right if no sound row has such inputs, if such values come with like inputs, or if
the rows around it share its error. The others are limited to the usual error. That makes any
squared loss a robust one, as Huber's pseudo-observations do, and needs no other model or kernel.
"""

import math
from collections.abc import Iterator
from functools import partial
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.data.dataset import Dataset
from gossipfl.data.quality.checks.nonsense import STRETCH_MIN, WILD_MIN, Labels
from gossipfl.data.quality.finding import Cause, Check, Finding
from gossipfl.data.quality.law import FAR, Band, stretches
from gossipfl.data.schema import Schema
from gossipfl.data.table import count_rows

# Rows on each side of a value, and how many of these must share its error.
AROUND: Final = 3
# Errors of one kind have no gap of this factor between them.
GAP: Final = 2.0
# The probability that chance gathers errors in one input, and their least share of the rows there.
ALPHA: Final = 0.05
SHARE_MIN: Final = 0.25
# The fewest separate events that show a rare state of the machine.
EVENTS_MIN: Final = 3
# A stray of this many times the size of all right values is no reading, such as 65535.
CODE_TIMES: Final = 10.0


class Strays(Check):
    def __init__(self, schema: Schema, labels: Labels) -> None:
        self._column = " or ".join(schema.target)
        self._labels = labels

    def look(self, rows: Dataset, new: int | None) -> Iterator[Finding]:
        band = self._labels.nonsense.band
        if band is None or not rows.is_labelled:
            return
        errors = band.errors(rows)
        # Real noise has long tails, so a stray has to stand apart from the largest usual error.
        usual = np.where(np.abs(errors) > FAR, 0, errors)
        is_stray = _are_strays(band, usual.min(0), usual.max(0), rows, errors)
        for column in errors.T:
            for kind in _kinds(column):
                if not is_stray[kind].any():
                    continue
                if _follow_inputs(rows.features, kind):
                    is_stray[kind] = False
        right = errors[~is_stray & band.knows(rows.features)]
        count = count_rows(int(is_stray.sum()))
        yield Finding(
            cause=Cause.STRAY,
            column=self._column,
            text=f"{count} in which the inputs do not explain {self._column}",
            rows=is_stray,
            among=partial(_are_strays, band, right.min(0, initial=0), right.max(0, initial=0)),
            limited=band.limit,
            are_codes=partial(_are_codes, np.abs(rows.targets[~is_stray]).max(0, initial=0)),
        )


def _are_codes(sizes: Float32Array, rows: Dataset) -> Mask:
    """sizes: f32[k], the largest of the right values."""
    return np.asarray((np.abs(rows.targets) / CODE_TIMES > sizes).any(1))


def _are_strays(
    band: Band,
    lowest: Float64Array,
    highest: Float64Array,
    rows: Dataset,
    errors: Float64Array | None = None,
) -> Mask:
    """lowest, highest: f64[k], the errors that were found right.  errors: the rows', if known."""
    if errors is None:
        errors = band.errors(rows)
    is_new = (errors < GAP * lowest) | (errors > GAP * highest)
    is_stray: Mask = _are_alone(errors, rows) & is_new.any(1)
    is_stray[is_stray] = band.knows(rows.features[is_stray])
    return is_stray


def _are_alone(errors: Float64Array, rows: Dataset) -> Mask:
    """The far errors that are no part of a change. A repeated value confirms nothing."""
    is_alone = np.asarray((np.abs(errors) > FAR).any(1))
    places = np.flatnonzero(is_alone)[:, None]
    for stretch in stretches(is_alone - SHARE_MIN, WILD_MIN / 2):
        values = rows.targets[stretch][is_alone[stretch]]
        if len(values) >= STRETCH_MIN or len(np.unique(values, axis=0)) >= WILD_MIN:
            is_alone[stretch] = False  # `Labels` has judged it
    around = (places + np.arange(-AROUND, AROUND + 1)) % len(rows)
    is_alike = (np.abs(errors[around] - errors[places]) < FAR / 2).all(2)
    differs = (rows.targets[around] != rows.targets[places]).any(2)
    is_alone[places[(is_alike & differs).sum(1) >= AROUND]] = False
    return is_alone


def _kinds(errors: Float64Array) -> Iterator[IndexArray]:
    """The far errors, grouped by sign and size."""
    for sizes in (errors, -errors):
        places = np.flatnonzero(sizes > FAR)
        places = places[np.argsort(sizes[places])]
        gaps = np.flatnonzero(sizes[places[1:]] > GAP * sizes[places[:-1]])
        yield from np.split(places, gaps + 1)


def _follow_inputs(features: Float32Array, places: IndexArray) -> bool:
    """Whether inputs tell these rows from others. A new habit does so only since it began."""
    if _have_like_inputs(features, places) or _fill_a_range(features, places):
        return True
    first = places.min()
    return _fill_a_range(features[first:], places - first)


def _have_like_inputs(features: Float32Array, places: IndexArray) -> bool:
    """Whether half of these rows lie in a narrow range of some inputs, and are common there."""
    if len(places) < 2:
        return False
    half = max(1, (len(places) - 1) // 2)
    is_inside = np.ones(len(features), np.bool_)
    for readings in features.T:
        own = np.sort(readings[places])
        every = np.sort(readings)
        widths = every.searchsorted(own[half:], "right") - every.searchsorted(own[:-half])
        first = widths.argmin()
        share = min(widths[first] / len(every), 0.5)
        # Chernoff's bound for half of the rows within this share, at any place of any input.
        if half * math.log(4 * share * (1 - share)) < math.log(ALPHA / half / features.shape[1]):
            is_inside &= (own[first] <= readings) & (readings <= own[first + half])
    return not is_inside.all() and bool(is_inside[places].sum() >= SHARE_MIN * is_inside.sum())


def _fill_a_range(features: Float32Array, places: IndexArray) -> bool:
    """`_have_like_inputs` for a few rows: all of them lie in one narrow range of an input."""
    # Successive rows have like inputs anyway.
    events = 1 + np.count_nonzero(np.diff(np.sort(places)) > AROUND)
    own = features[places]
    inside = int(((own.min(0) <= features) & (features <= own.max(0))).sum(0).min())
    chance = features.shape[1] * events * (inside / len(features)) ** (events - 1)
    return bool(events >= EVENTS_MIN and chance < ALPHA and len(places) >= SHARE_MIN * inside)
