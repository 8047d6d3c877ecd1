"""Weighs the candidates for values by their log scores. `reference/scores.py` names the arrays."""

import math

from numba.extending import register_jitable

from gossipfl.kernels.calls import kernel
from gossipfl.kernels.reference.scores import (
    LARGEST_SHARE,
    MEDIAN_TO_VARIANCE,
    MEMORY,
    NEGLIGIBLE,
    VARIANCE_MIN,
)
from gossipfl.kernels.signatures import UNEQUAL, WEIGH_VALUES


@kernel(WEIGH_VALUES)
def weigh_values(lessons, horizon, least, leads, scratch, out):
    """scratch: f64[the number of the newest rows that show the usual error]."""
    said, targets = lessons
    rows, horizons, candidates, outputs = said.shape
    fits = targets.shape == (rows, outputs) and out.shape == (candidates, outputs)
    fits &= len(least) == outputs and len(leads) == candidates
    if not (fits and 0 <= horizon < horizons and 0 < len(scratch) <= rows):
        return UNEQUAL
    for output in range(outputs):
        variance = max(_find_variance(lessons, output, scratch), least[output] ** 2)
        factor = 1 / (4 * variance)
        for candidate in range(candidates):
            loss = 0.0
            for row in range(rows):
                error = said[row, horizon, candidate, output] - targets[row, output]
                loss = MEMORY * loss + math.log(1 + factor * error * error)
            out[candidate, output] = leads[candidate] - 2.5 * loss
        _to_shares(output, out)
    return 0


@register_jitable
def _find_variance(lessons, output, squares):
    said, targets = lessons
    first = len(said) - len(squares)
    median = math.inf
    largest = math.inf
    for candidate in range(said.shape[2]):
        own_largest = 0.0
        for row in range(len(squares)):
            error = said[first + row, 0, candidate, output] - targets[first + row, output]
            squares[row] = error * error
            own_largest = max(own_largest, squares[row])
        largest = min(largest, own_largest)
        median = min(median, _median(squares))
    return MEDIAN_TO_VARIANCE * median + LARGEST_SHARE * largest + VARIANCE_MIN


@register_jitable
def _median(numbers):
    """The highest one that has at most half of all below it. Counting needs no branches."""
    median = 0.0
    for place in range(len(numbers)):
        lower = 0
        for other in range(len(numbers)):
            lower += numbers[other] < numbers[place]
        if lower <= len(numbers) // 2:
            median = max(median, numbers[place])
    return median


@register_jitable
def _to_shares(output, scores):
    """In place."""
    best = -math.inf
    for candidate in range(len(scores)):
        best = max(best, scores[candidate, output])
    total = 0.0
    for candidate in range(len(scores)):
        power = math.exp(scores[candidate, output] - best)
        scores[candidate, output] = 0.0 if power < NEGLIGIBLE else power
        total += scores[candidate, output]
    for candidate in range(len(scores)):
        scores[candidate, output] /= total
