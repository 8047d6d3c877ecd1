"""The hidden units that have the sum of some curves. `reference/curves.py` names the arrays."""

from numba.extending import register_jitable

from gossipfl.kernels.arrays import clear
from gossipfl.kernels.calls import at, kernel
from gossipfl.kernels.signatures import MAKE_UNITS, UNEQUAL


@kernel(MAKE_UNITS)
def make_units(curves, is_clock, inputs, out):
    columns, counts, heights = curves
    weights, biases, heads = out
    if not _fits(curves, is_clock, inputs, out):
        return UNEQUAL
    first = 0
    for number in range(len(columns)):
        count = counts[number]
        if count == 1 or is_clock[number]:
            continue
        clear(at(weights, first * weights.shape[1]), count * weights.shape[1])
        _place_knots(inputs, columns[number], count, at(biases, first))
        for knot in range(count):
            weights[first + knot, columns[number]] = 1
        for output in range(heads.shape[1]):
            before = 0.0
            for knot in range(count):
                unit = first + knot
                slope = 0.0
                if knot + 1 < count and biases[unit] > biases[unit + 1]:
                    rise = heights[number, knot + 1, output] - heights[number, knot, output]
                    slope = rise / (biases[unit] - biases[unit + 1])
                heads[unit, output] = slope - before
                before = slope
        first += count
    return first


@register_jitable
def _fits(curves, is_clock, inputs, out):
    columns, counts, heights = curves
    weights, biases, heads = out
    lines, knots, outputs = heights.shape
    fits = len(columns) == len(counts) == len(is_clock) == lines and len(inputs) == knots
    fits &= len(weights) == len(biases) == lines * knots and heads.shape == (len(biases), outputs)
    for number in range(lines if fits else 0):
        fits &= 1 <= counts[number] <= knots
        fits &= 0 <= columns[number] < min(inputs.shape[1], weights.shape[1])
    return fits


@register_jitable
def _place_knots(inputs, column, count, biases):
    lowest = 0
    for knot in range(count):
        if inputs[knot, column] < inputs[lowest, column]:
            lowest = knot
    highest = inputs[lowest, column]
    for knot in range(count):
        if knot > lowest:
            highest = max(highest, inputs[knot, column])
        biases[knot] = -highest
