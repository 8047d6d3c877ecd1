"""From cells to the inputs of a model, in NumPy. `data/preprocessing/conversion.py` makes plans.

The compiled twin gives the same bits, except in clocks and estimates, which differ by rounding.
"""

from typing import Any, NamedTuple

import numpy as np

from gossipfl.kernels.reference.imputation import estimate

# Kinds of columns. The cell of a CATEGORY is the place of its text, or -1. That of a CLOCK is a
# local time in seconds. A missing cell is NaN.
NUMBER, FLAG, CATEGORY, CLOCK = range(4)
# States of cells. FAR is a reading beyond `Plan.reach`.
READ, GAP, UNKNOWN, FAR, TOO_LARGE = range(5)
# The fields of a `Lane`.
KIND, PLACE, SIZE, MARKED, FILL, NEUTRAL, BASE, OFFSET, FACTOR, SHIFT, MEAN, INVERSE = range(12)
# The numbers in `work` for each input.
WORK_WIDTHS = 7


class Lane(NamedTuple):
    """How one column becomes inputs.

    place, size: of its inputs in a row.  marked: 1 if a further input marks gaps.
    fill, neutral: each of its inputs for a gap, and for an unknown text.
    base: what its cells lack of the readings.
    offset, factor, shift: a NUMBER becomes reading * factor + shift - offset. A CLOCK has the
        period `factor`, which begins `shift` seconds before 1970.
    mean, inverse: the scale of its input. Without an inverse deviation, no cell is a suspect.
    """

    kind: int
    place: int
    size: int
    marked: int
    fill: float
    neutral: float
    base: float
    offset: float
    factor: float
    shift: float
    mean: float
    inverse: float


class Plan(NamedTuple):
    """For c columns, which become w inputs.

    lanes: f64[c, 12], a `Lane` for each column.
    rounded_max: numbers up to this size are first rounded to float32, as a table stores them.
    largest: larger cells are TOO_LARGE.
    settled: f64[c, s], cells that stand for a missing reading. NaN is padding.
    stated: f32[c, m], the same as readings minus the offset.
    suspects, limits: f64[c, k] and f64[k], cells that do so beyond this many deviations. The
        first limit is the lowest.
    reach: in deviations.
    steps: f64[r, 3], a column, a time, and what the column's inputs are too high from then on.
    vectors, precision: see `estimate`. They have the width 0 if gaps keep their `fill`.
    """

    lanes: Any
    rounded_max: float
    largest: float
    settled: Any
    stated: Any
    suspects: Any
    limits: Any
    reach: float
    steps: Any
    vectors: Any
    precision: Any


def make_inputs(plan: Plan, cells: Any, times: Any, work: Any, states: Any, out: Any) -> int:
    """Convert cells f64[n, c]. Returns how many rows have a cell that is TOO_LARGE, or no reading.

    times: f64[n], or empty without `Plan.steps`.  work: f64[WORK_WIDTHS * w].
    states: u8[n, c].  out: f32[n, w].
    """
    lanes = plan.lanes
    kinds = lanes[:, KIND]
    places = lanes[:, PLACE].astype(np.int64)
    with np.errstate(all="ignore"):
        inputs, is_far = _read_numbers(plan, cells, times)
        gaps = np.isnan(inputs)
        states[:] = gaps
        if is_far is not None:
            states[is_far & ~gaps] = FAR
        if gaps.any():
            np.copyto(inputs, lanes[:, FILL].astype(np.float32), where=gaps)
        _scatter(inputs, places, out)
        for column in np.flatnonzero(kinds >= CATEGORY).tolist():
            lane = Lane(*lanes[column].tolist())
            own = out[:, int(lane.place) : int(lane.place + lane.size)]
            if lane.kind == CLOCK:
                _write_clock(lane, cells[:, column], own)
            else:
                _write_category(lane, cells[:, column], states[:, column], own)
        if (marked := np.flatnonzero(lanes[:, MARKED])).size:
            out[:, places[marked] + lanes[marked, SIZE].astype(np.int64)] = gaps[:, marked]
        if len(plan.precision) and gaps.any():
            widths = (lanes[:, SIZE] + lanes[:, MARKED]).astype(np.int64)
            estimate(plan.vectors, plan.precision, out, np.repeat(gaps, widths, axis=1))
    is_unfit = (gaps | (kinds == CLOCK)).all(1)
    if plan.largest < np.inf:
        is_too_large = np.abs(cells) > plan.largest
        states[is_too_large] = TOO_LARGE
        is_unfit |= is_too_large.any(1)
    return int(np.count_nonzero(is_unfit))


def _read_numbers(plan: Plan, cells: Any, times: Any) -> tuple[Any, Any]:
    """f32[n, c] with NaN for gaps and codes, and which are far, or None if none is."""
    lanes = plan.lanes
    offsets = lanes[:, OFFSET]
    if plan.rounded_max:
        cells = np.where(np.abs(cells) <= plan.rounded_max, cells.astype(np.float32), cells)
    numbers = cells - (offsets - lanes[:, BASE])
    if (flags := np.flatnonzero(lanes[:, KIND] == FLAG)).size:
        numbers[:, flags] = np.abs(np.sign(numbers[:, flags]))
    if (changed := np.flatnonzero((lanes[:, FACTOR] != 1) | (lanes[:, SHIFT] != 0))).size:
        offset, factor, shift = lanes[changed, OFFSET : SHIFT + 1].T
        numbers[:, changed] = (numbers[:, changed] + offset) * factor + shift - offset
    inputs = numbers.astype(np.float32)
    for column, since_s, size in plan.steps.tolist():
        inputs[times >= since_s, int(column)] -= np.float32(size)
    for codes in plan.settled.T:
        inputs[cells == codes] = np.nan
    for codes in plan.stated.T:
        inputs[(cells + lanes[:, BASE] - offsets).astype(np.float32) == codes] = np.nan
    if not lanes[:, INVERSE].any():
        return inputs, None
    means, inverses = lanes[:, MEAN:].T.astype(np.float32)
    distances = np.abs(inputs - means) * inverses
    is_apart = distances > plan.limits[0]
    if not is_apart.any():
        return inputs, None
    columns, rows = np.divmod(np.flatnonzero(is_apart.T), len(cells))  # np.nonzero is slow in 2D
    is_equal = cells[rows, columns, None] == plan.suspects[columns]
    is_code = (is_equal & (distances[rows, columns, None] > plan.limits)).any(1)
    inputs[rows[is_code], columns[is_code]] = np.nan
    return inputs, distances > plan.reach


def _scatter(inputs: Any, places: Any, out: Any) -> None:
    """Runs of adjacent places are copied as slices, which is several times as quick."""
    starts = [0, *(np.flatnonzero(places[1:] != places[:-1] + 1) + 1).tolist()]
    for start, stop in zip(starts, [*starts[1:], len(places)], strict=True):
        out[:, places[start] : places[start] + stop - start] = inputs[:, start:stop]


def _write_category(lane: Lane, slots: Any, states: Any, out: Any) -> None:
    out[:] = slots[:, None] == np.arange(lane.size)
    out[np.isnan(slots)] = lane.fill
    is_unknown = slots < 0
    out[is_unknown] = lane.neutral
    if lane.neutral < 1:  # otherwise the model cannot tell it from its only text
        states[is_unknown] = UNKNOWN


def _write_clock(lane: Lane, seconds: Any, out: Any) -> None:
    angles = 2 * np.pi * ((seconds + lane.shift) % lane.factor) / lane.factor
    out[:, 0] = np.sin(angles)
    out[:, 1] = np.cos(angles)
