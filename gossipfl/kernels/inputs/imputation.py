"""Estimates the gaps of one row. `reference/imputation.py` names the arrays."""

from numba.extending import register_jitable

from gossipfl.kernels.calls import at
from gossipfl.kernels.reference.imputation import (
    CENTRE,
    ESTIMATED,
    HIGHEST,
    ITERATIONS,
    LOWEST,
    TINY,
    UNIT,
)


@register_jitable
def fits_imputer(imputer, width):
    """Without an imputer, its arrays have the width 0."""
    vectors, precision = imputer
    size = len(precision)
    return size in (0, width) and precision.shape[1] == size and vectors.shape == (5, size)


@register_jitable
def estimate(imputer, gaps, row, work):
    """Overwrite the inputs of `row` for which `gaps` is not 0.  work: five times the width."""
    vectors, precision = imputer
    width = len(precision)
    places = at(work, 0)
    scores = at(work, width)
    residual = at(work, 2 * width)
    for place in range(width):  # without a branch, so that it is vectorised
        reading = min(max(row[place], vectors[LOWEST, place]), vectors[HIGHEST, place])
        scores[place] = (reading - vectors[CENTRE, place]) / vectors[UNIT, place]
    count = 0
    for place in range(width):
        if gaps[place] != 0 and vectors[ESTIMATED, place] > 0:
            places[count] = place
            scores[place] = 0.0
            count += 1
    for gap in range(count):
        place = int(places[gap])
        total = 0.0
        for other in range(width):
            total += scores[other] * precision[other, place]
        residual[gap] = total
    _solve(precision, places, count, residual, at(work, 3 * width), scores)
    for gap in range(count):
        place = int(places[gap])
        reading = scores[place] * vectors[UNIT, place] + vectors[CENTRE, place]
        row[place] = min(max(reading, vectors[LOWEST, place]), vectors[HIGHEST, place])


@register_jitable
def _solve(precision, places, count, residual, work, scores):
    """Conjugate gradients, only among the gaps. Each gap takes one step at most."""
    direction = at(work, 0)
    product = at(work, count)
    for gap in range(count):
        direction[gap] = residual[gap]
    size = _dot(residual, residual, count)
    for _ in range(min(count, ITERATIONS)):
        for gap in range(count):
            total = 0.0
            for other in range(count):
                total += direction[other] * precision[int(places[other]), int(places[gap])]
            product[gap] = total
        step = size / _dot(direction, product, count)
        for gap in range(count):
            scores[int(places[gap])] -= step * direction[gap]
            residual[gap] -= step * product[gap]
        former = size
        size = _dot(residual, residual, count)
        for gap in range(count):
            direction[gap] = residual[gap] + size / former * direction[gap]


@register_jitable
def _dot(first, second, count):
    total = float(TINY)
    for i in range(count):
        total += first[i] * second[i]
    return total
