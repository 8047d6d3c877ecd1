"""Kalman filters whose outputs share one covariance. `reference/quick.py` names the arrays."""

from numba.extending import register_jitable

from gossipfl.kernels.arrays import clear, copy
from gossipfl.kernels.calls import at, kernel
from gossipfl.kernels.quick.changes import softmax
from gossipfl.kernels.reference.quick import (
    LOGIT_STEP,
    NOISE,
    PEAK_REMAINS,
    REMAINS,
    SIZE,
    SURPRISE,
)
from gossipfl.kernels.signatures import RUN_FILTERS, UNEQUAL

# Rows of the scratch memory.
SPREADS, ERRORS = range(2)


@kernel(RUN_FILTERS)
def run_filters(lessons, has_classes, filters, state, scratch, out):
    """scratch: f64[2, the larger of d and outputs]."""
    if not _fits(lessons, filters, state, scratch, out):
        return UNEQUAL
    functions, _, _ = lessons
    weights, _, _ = state
    size = weights.shape[1] * weights.shape[2]
    errors = at(scratch, ERRORS * scratch.shape[1])
    for number in range(len(weights)):  # the outer loop, so that its covariance stays in the cache
        for row in range(len(functions)):
            _find_errors(lessons, row, has_classes, state, number, errors)
            values = at(functions, row * functions.shape[1])
            _update(values, errors, filters, state, number, at(scratch, SPREADS))
            copy(at(weights, number * size), at(out, (row * len(weights) + number) * size), size)
    return 0


@register_jitable
def _fits(lessons, filters, state, scratch, out):
    functions, answers, targets = lessons
    settings, priors = filters
    weights, covariances, peaks = state
    count, outputs, size = weights.shape
    rows = len(functions)
    fits = functions.shape[1] == size and answers.shape == targets.shape == (rows, outputs)
    fits &= settings.shape == (count, 3) and priors.shape == (count, size) and outputs > 0
    fits &= covariances.shape == (count, size, size) and peaks.shape == (count, outputs)
    fits &= scratch.shape == (2, max(size, outputs)) and out.shape == (rows, count, outputs, size)
    for number in range(count if fits else 0):
        fits &= 0 <= settings[number, SIZE] <= size
    return fits


@register_jitable
def _find_errors(lessons, row, has_classes, state, number, errors):
    functions, answers, targets = lessons
    weights, _, peaks = state
    outputs = weights.shape[1]
    for output in range(outputs):
        corrected = answers[row, output]
        for i in range(weights.shape[2]):
            corrected += weights[number, output, i] * functions[row, i]
        errors[output] = corrected
    if has_classes:
        softmax(errors, outputs)
    for output in range(outputs):
        error = targets[row, output] - errors[output]
        if has_classes:
            error *= LOGIT_STEP
        peak = peaks[number, output]
        limit = SURPRISE * peak
        peaks[number, output] = max(PEAK_REMAINS * peak, min(abs(error), limit))
        errors[output] = error if abs(error) <= limit else 0.0


@register_jitable
def _update(functions, errors, filters, state, number, spreads):
    settings, priors = filters
    weights, covariances, _ = state
    pitch = weights.shape[2]
    size = int(settings[number, SIZE])
    remains = settings[number, REMAINS]
    kept = remains * remains
    clear(spreads, size)
    for i in range(size):
        line = at(covariances, (number * pitch + i) * pitch)
        function = functions[i]
        if function:  # most pieces are 0
            for j in range(size):
                spreads[j] += function * line[j]
    variance = settings[number, NOISE]
    for i in range(size):
        variance += spreads[i] * functions[i]
    for i in range(size):
        gain = spreads[i] / variance
        for output in range(weights.shape[1]):
            weights[number, output, i] = remains * (
                weights[number, output, i] + gain * errors[output]
            )
        line = at(covariances, (number * pitch + i) * pitch)
        for j in range(size):
            line[j] = kept * (line[j] - gain * spreads[j])
        line[i] += (1 - kept) * priors[number, i]
