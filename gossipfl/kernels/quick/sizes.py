"""Refines the size of the changes of a value. `reference/quick.py` names the arrays."""

from numba.extending import register_jitable

from gossipfl.kernels.calls import kernel
from gossipfl.kernels.reference.quick import LOOSENESS, SIZE_ROWS
from gossipfl.kernels.signatures import REFINE_SIZES, UNEQUAL


@kernel(REFINE_SIZES)
def refine_sizes(places, errors, prior, out):
    if not _fits(places, errors, prior, out):
        return UNEQUAL
    for state in range(len(out)):
        end = len(places) - len(out) + state + 1
        for output in range(len(prior)):
            products = 0.0
            squares = prior[output]
            for row in range(max(0, end - SIZE_ROWS), end):
                change = _change_at(places, row, out, state, output)
                left = errors[row, output] - change
                if abs(left) < 2 * LOOSENESS * abs(change):
                    products += change * left
                    squares += change * change
            for knot in range(out.shape[1]):
                out[state, knot, output] *= 1 + products / squares
    return 0


@register_jitable
def _fits(places, errors, prior, out):
    rows, columns = places.shape
    fits = errors.shape == (rows, len(prior)) and out.shape[2] == len(prior) and len(out) <= rows
    if not (fits and columns and out.shape[1] % columns == 0):
        return False
    for row in range(rows):
        for column in range(columns):
            fits &= 0 <= places[row, column] <= out.shape[1] // columns - 1
    return fits


@register_jitable
def _change_at(places, row, heights, state, output):
    knots = heights.shape[1] // places.shape[1]
    change = 0.0
    for column in range(places.shape[1]):
        below = int(places[row, column])
        share = places[row, column] - below
        above = min(below + 1, knots - 1)
        change += (1 - share) * heights[state, column * knots + below, output]
        change += share * heights[state, column * knots + above, output]
    return change
