"""From the readings of one row to its answer. `reference/answers.py` names the arrays."""

import math

import numpy as np
from numba.extending import register_jitable

from gossipfl.kernels.answers.outputs import find_outputs, fits_model
from gossipfl.kernels.calls import at, kernel
from gossipfl.kernels.reference.answers import (
    BEYOND,
    CLASSES,
    DEVIATION,
    DOUBTED_CLASSES,
    FACTOR,
    HIGH,
    INSIDE,
    KNOWN_HIGH,
    KNOWN_LOW,
    LABELS,
    LEAST,
    LOW,
    MOST,
    OUTPUT_MAX,
    TOO_LARGE,
)
from gossipfl.kernels.signatures import ANSWER_ROW, UNEQUAL


@kernel(ANSWER_ROW)
def answer_row(front, network, back, ranges, intervals, units, level, row, work, out):
    """Until the end, `out` begins with the outputs, and those for the nearest row in range."""
    targets, _, kind = back
    count = targets.shape[1]
    if not fits_model(front, network, back, units, len(row), len(work)):
        return UNEQUAL
    if not _fits(ranges, intervals, level, len(row), count, len(out)):
        return UNEQUAL
    excess = 0.0
    beyond = 0.0
    for turn in range(2):  # a loop, so that the model is compiled once
        if not find_outputs(front, network, back, units, row, work, at(out, turn * count)):
            return TOO_LARGE
        if turn == 0:
            excess, beyond = _move_inside(ranges, row, at(out, 3 * count))
        if excess == 0:
            for output in range(count):
                out[count + output] = out[output]
            break
    if kind in (CLASSES, DOUBTED_CLASSES):
        _find_class(count, 1 + excess, kind == DOUBTED_CLASSES, out)
    elif not _find_intervals(intervals, level, targets, 1 + excess, beyond, out):
        return TOO_LARGE
    for output in range(count if kind == LABELS else 0):
        out[output] = 1 / (1 + math.exp(min(-out[output], 700.0)))
    return BEYOND if excess else INSIDE


@register_jitable
def _fits(ranges, intervals, level, width, count, results):
    places, limits, _ = ranges
    errors, edges, factors = intervals
    weights, _ = level
    fits = limits.shape == (5, len(places)) and results == 3 * count + len(places)
    for place in places:
        fits &= 0 <= place < width
    if len(errors):
        fits &= len(errors) == len(edges) == count and errors.shape[1] == 2 and errors.shape[2] > 0
        fits &= factors.shape == (count, edges.shape[1] + 1, len(weights))
    return fits


@register_jitable
def _move_inside(ranges, row, excesses):
    """Returns the sum of the excesses, and of the squared distances from the known readings."""
    places, limits, reach = ranges
    excess = 0.0
    beyond = 0.0
    for check in range(len(places)):
        reading = np.float64(row[places[check]])
        inside = min(max(reading, limits[LOW, check]), limits[HIGH, check])
        known = min(max(reading, limits[KNOWN_LOW, check]), limits[KNOWN_HIGH, check])
        excesses[check] = _distance(reading - inside, limits[DEVIATION, check], reach)
        excess += excesses[check]
        distance = _distance(reading - known, limits[DEVIATION, check], reach)
        beyond += distance * distance
        row[places[check]] = inside
    return excess, beyond


@register_jitable
def _distance(difference, deviation, reach):
    if difference == 0:
        return 0.0
    deviations = abs(difference) / deviation
    return deviations / (1 + deviations / reach)


@register_jitable
def _find_class(count, stretch, is_doubted, out):
    if count == 1:  # the other class has the logit 0
        best = int(out[0] > 0)
        total = 1 + _odds(-abs(out[0]), out[1] - out[0], stretch, is_doubted)
    else:
        best = 0
        for output in range(count):
            if out[output] > out[best]:
                best = output
        total = 0.0
        for output in range(count):
            margin = out[output] - out[best]
            change = out[count + output] - out[count + best] - margin
            total += _odds(margin, change, stretch, is_doubted)
    out[0] = best
    out[1] = 1 / total


@register_jitable
def _odds(margin, change, stretch, is_doubted):
    if is_doubted:
        margin /= stretch * math.sqrt(1 + math.pi / 8 * change * change)
    return math.exp(margin)


@register_jitable
def _find_intervals(intervals, level, targets, stretch, beyond, out):
    """Returns whether float32 holds them."""
    errors, edges, factors = intervals
    weights, normal = level
    count = len(errors)
    for output in range(count):
        value = out[output]
        part = 0
        while part < edges.shape[1] and edges[output, part] < value:
            part += 1
        factor = 0.0
        for i in range(len(weights)):
            factor += factors[output, part, i] * weights[i]
        usual = stretch * factor * _usual_error(errors, output, value)
        change = out[count + output] - value
        deviation = targets[FACTOR, output]
        variance = change * change + beyond * deviation * deviation
        width = math.sqrt(usual * usual + normal * normal * variance)
        if not width < OUTPUT_MAX:
            return False
        out[count + output] = np.float32(max(value - width, targets[LEAST, output]))
        out[2 * count + output] = np.float32(min(value + width, targets[MOST, output]))
    return True


@register_jitable
def _usual_error(errors, output, value):
    """As `np.interp`."""
    bins = errors.shape[2]
    above = 0
    while above < bins and errors[output, 0, above] <= value:
        above += 1
    if above == 0 or above == bins:
        return errors[output, 1, max(above - 1, 0)]
    below = above - 1
    step = errors[output, 0, above] - errors[output, 0, below]
    rise = errors[output, 1, above] - errors[output, 1, below]
    return errors[output, 1, below] + rise * (value - errors[output, 0, below]) / step
