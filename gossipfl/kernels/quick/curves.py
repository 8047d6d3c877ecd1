"""Curves that are straight between their knots. `reference/curves.py` names the arrays."""

import math

from numba.extending import register_jitable

from gossipfl.kernels.arrays import clear
from gossipfl.kernels.calls import at, kernel
from gossipfl.kernels.reference.curves import FLAT, STRAIGHT
from gossipfl.kernels.signatures import ADD_CURVES, LOCATE, SIMPLIFY, UNEQUAL


@kernel(LOCATE)
def locate(readings, table, places, out):
    columns, _, knots = table
    rows = len(readings)
    fits = places.shape == (rows, len(columns)) and out.shape == (rows, knots.size)
    if not (fits and _suits(readings, table)):
        return UNEQUAL
    clear(at(out, 0), out.size)
    for row in range(rows):
        for number in range(len(columns)):
            below, share = _place(readings[row, columns[number]], number, table)
            places[row, number] = below + share
            first = number * knots.shape[1] + below
            out[row, first] = 1 - share
            if share:
                out[row, first + 1] = share
    return 0


@kernel(ADD_CURVES)
def add_curves(readings, table, heights, out):
    columns, _, knots = table
    fits = heights.shape == (len(knots), knots.shape[1], out.shape[1]) and len(out) == len(readings)
    if not (fits and _suits(readings, table)):
        return UNEQUAL
    for number in range(len(columns)):
        for row in range(len(out)):
            below, share = _place(readings[row, columns[number]], number, table)
            for output in range(out.shape[1]):
                height = heights[number, below, output]
                if share:
                    height += share * (heights[number, below + 1, output] - height)
                out[row, output] += height
    return 0


@register_jitable
def _place(reading, number, table):
    """The knot below a reading, and the share of the way to the next. That is 0 after the last."""
    _, counts, knots = table
    below = 0
    for knot in range(1, counts[number]):  # counting needs no branches
        below += reading >= knots[number, knot]
    start = knots[number, below]
    if below == counts[number] - 1 or reading <= start:
        return below, 0.0
    return below, (reading - start) / (knots[number, below + 1] - start)


@register_jitable
def _suits(readings, table):
    columns, counts, knots = table
    fits = _have_knots(counts, knots) and len(columns) == len(counts)
    for column in columns:
        fits &= 0 <= column < readings.shape[1]
    return fits


@register_jitable
def _have_knots(counts, knots):
    fits = len(counts) == len(knots)
    for count in counts:
        fits &= 1 <= count <= knots.shape[1]
    return fits


@kernel(SIMPLIFY)
def simplify(curves, is_clock, usual, level, out):
    counts, knots, heights = curves
    new_counts, new_knots, new_heights = out
    fits = _have_knots(counts, knots) and len(is_clock) == len(new_counts) == len(counts)
    fits &= new_knots.shape == knots.shape and len(level) == len(usual)
    fits &= new_heights.shape == heights.shape == (len(knots), knots.shape[1], len(usual))
    if not fits:
        return UNEQUAL
    clear(at(level, 0), len(level))
    clear(at(new_heights, 0), new_heights.size)
    for number in range(len(counts)):
        new_counts[number] = 1
        new_knots[number, 0] = knots[number, 0]
        if _is_flat(number, curves, usual):
            for output in range(len(usual)):
                level[output] += heights[number, counts[number] // 2, output]
        elif is_clock[number]:
            _centre(number, curves, usual, level, out)
        else:
            _keep_bends(number, curves, usual, level, out)
        for knot in range(new_counts[number], knots.shape[1]):
            new_knots[number, knot] = new_knots[number, knot - 1]
    return 0


@register_jitable
def _is_flat(number, curves, usual):
    counts, _, heights = curves
    for output in range(len(usual)):
        middle = heights[number, counts[number] // 2, output]
        for knot in range(counts[number]):
            if abs(heights[number, knot, output] - middle) > FLAT * usual[output]:
                return False
    return True


@register_jitable
def _centre(number, curves, usual, level, out):
    counts, knots, heights = curves
    new_counts, new_knots, new_heights = out
    count = new_counts[number] = counts[number]
    for output in range(len(usual)):
        median = _median(heights, number, count, output)
        level[output] += median
        for knot in range(count):
            new_knots[number, knot] = knots[number, knot]
            height = heights[number, knot, output] - median
            if abs(height) > FLAT * usual[output]:
                new_heights[number, knot, output] = height


@register_jitable
def _median(heights, number, count, output):
    """The highest one that has at most half of all below it."""
    median = -math.inf
    for knot in range(count):
        height = heights[number, knot, output]
        lower = 0
        for other in range(count):
            lower += heights[number, other, output] < height
        if lower <= count // 2:
            median = max(median, height)
    return median


@register_jitable
def _keep_bends(number, curves, usual, level, out):
    counts, knots, heights = curves
    new_counts, new_knots, new_heights = out
    for output in range(len(usual)):
        level[output] += heights[number, 0, output]
    for knot in range(1, counts[number]):
        if knot == counts[number] - 1 or _bends(number, knot, curves, usual):
            kept = new_counts[number]
            new_counts[number] += 1
            new_knots[number, kept] = knots[number, knot]
            for output in range(len(usual)):
                height = heights[number, knot, output] - heights[number, 0, output]
                new_heights[number, kept, output] = height


@register_jitable
def _bends(number, knot, curves, usual):
    _, knots, heights = curves
    before = knots[number, knot] - knots[number, knot - 1]
    after = knots[number, knot + 1] - knots[number, knot]
    for output in range(len(usual)):
        height = heights[number, knot, output]
        slope_before = (height - heights[number, knot - 1, output]) / before
        slope_after = (heights[number, knot + 1, output] - height) / after
        if abs(slope_after - slope_before) * (before + after) / 4 > STRAIGHT * usual[output]:
            return True
    return False
