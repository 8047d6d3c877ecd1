"""Curves that are straight between their knots. `reference/curves.py` names the arrays."""

import math

from numba.extending import register_jitable

from gossipfl.kernels.arrays import clear
from gossipfl.kernels.calls import at, kernel
from gossipfl.kernels.reference.curves import FLAT, STRAIGHT
from gossipfl.kernels.signatures import LOCATE, SIMPLIFY, UNEQUAL


@kernel(LOCATE)
def locate(readings, table, places, out):
    columns, counts, knots = table
    rows, width = readings.shape
    fits = _have_knots(counts, knots) and len(columns) == len(counts)
    fits &= places.shape == (rows, len(counts)) and out.shape == (rows, knots.size)
    for column in columns:
        fits &= 0 <= column < width
    if not fits:
        return UNEQUAL
    clear(at(out, 0), out.size)
    for row in range(rows):
        for number in range(len(columns)):
            reading = readings[row, columns[number]]
            last = counts[number] - 1
            below = 0
            while below < last and reading >= knots[number, below + 1]:
                below += 1
            first = number * knots.shape[1] + below
            share = 0.0
            if below < last and not reading <= knots[number, below]:  # NaN stays NaN
                step = knots[number, below + 1] - knots[number, below]
                share = (reading - knots[number, below]) / step
                out[row, first + 1] = share
            out[row, first] = 1 - share
            places[row, number] = below + share
    return 0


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
