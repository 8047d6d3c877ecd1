"""From the inputs of rows to their answers. `reference/answers.py` names the arrays."""

import math

import numpy as np
from numba.extending import register_jitable

from gossipfl.kernels.answers.outputs import find_outputs, fits_model
from gossipfl.kernels.calls import at, kernel
from gossipfl.kernels.inputs.imputation import estimate, fits_imputer
from gossipfl.kernels.reference.answers import (
    BEYOND,
    CLASSES,
    DEVIATION,
    DOUBTED_CLASSES,
    FACTOR,
    HIGH,
    KNOWN_HIGH,
    KNOWN_LOW,
    LABELS,
    LEAST,
    LOW,
    MOST,
    OUTPUT_MAX,
    REPLACED,
    TOO_LARGE,
    WORK_ROOMS,
)
from gossipfl.kernels.reference.cells import GAP, UNKNOWN
from gossipfl.kernels.reference.imputation import ESTIMATED, HIGHEST, LOWEST
from gossipfl.kernels.signatures import ANSWER_ROWS, UNEQUAL


@kernel(ANSWER_ROWS)
def answer_rows(
    front, network, back, ranges, intervals, doubts, units, level, asked, rooms, excesses, out
):
    rows, states, is_chain = asked
    work, layers = rooms
    model = front, network, back, units
    targets, _, kind = back
    count = targets.shape[1]
    width = rows.shape[1]
    room = layers.shape[1]
    is_assessed = len(states) > 0
    fits = fits_model(model, width, room) and len(layers) == 3
    fits &= work.shape == (WORK_ROOMS + len(doubts[2]), room)
    fits &= out.shape == (len(rows), 3 * count + 1 if is_assessed else count)
    if is_assessed:
        fits &= len(states) == len(rows) and excesses.shape == (len(rows), len(ranges[0]))
        fits &= _fits(ranges, intervals, level, width, count)
        fits &= _fits_doubts(doubts, width, count, states.shape[1])
    if not fits:
        return UNEQUAL
    kept = at(work, 0), at(work, room), at(work, 2 * room), at(work, 3 * room)
    state = kept, (at(layers, 0), at(layers, room), at(layers, 2 * room))
    drawn = at(work, 4 * room)
    inside = at(work, 5 * room)
    gaps = at(work, 6 * room)
    others = at(work, 7 * room)
    variances = at(work, 8 * room)
    failures = 0
    estimated = 0  # draws whose estimates are valid. They stay so while rows have the same gaps.
    for row in range(len(rows)):
        results = at(out, row * out.shape[1])
        for place in range(width):
            inside[place] = rows[row, place]
        is_held = find_outputs(model, state, inside, row == 0 or not is_chain, results)
        if not is_assessed:
            if not is_held:
                return 1
            continue
        excess, beyond = _move_inside(ranges, inside, at(excesses, row * excesses.shape[1]))
        has_gaps, are_same = _find_gaps(doubts, at(states, row * states.shape[1]), gaps)
        estimated *= are_same
        draws = len(doubts[2]) if has_gaps else int(excess > 0)
        for output in range(count):
            variances[output] = ((1.0 - rows[row, width - 1]) * doubts[1][output]) ** 2
        for draw in range(draws):
            estimates = at(work, (WORK_ROOMS + draw) * room)
            if draw == estimated:
                for place in range(width):
                    estimates[place] = doubts[2][draw, place]
                estimate(doubts[3], gaps, estimates, at(work, 9 * room))
                estimated += 1
            _draw(doubts, draw, inside, gaps, estimates, drawn)
            is_held = is_held and find_outputs(model, state, drawn, False, others)
            _add_changes(count, kind, results, others, 1 / draws, variances)
        if kind in (CLASSES, DOUBTED_CLASSES):
            _find_class(count, variances, 1 + excess, kind == DOUBTED_CLASSES, results)
        else:
            is_held &= _find_intervals(
                intervals, level, targets, variances, 1 + excess, beyond, results
            )
        for output in range(count if kind == LABELS else 0):
            results[output] = 1 / (1 + math.exp(min(-results[output], 700.0)))
        results[3 * count] = BEYOND * (excess > 0) + REPLACED * has_gaps if is_held else TOO_LARGE
        failures += not is_held
    return failures


@register_jitable
def _fits(ranges, intervals, level, width, count):
    places, limits, _ = ranges
    errors, edges, factors = intervals
    weights, _ = level
    fits = limits.shape == (5, len(places))
    for place in places:
        fits &= 0 <= place < width
    if len(errors):
        fits &= len(errors) == len(edges) == count and errors.shape[1] == 2 and errors.shape[2] > 0
        fits &= factors.shape == (count, edges.shape[1] + 1, len(weights))
    return fits


@register_jitable
def _fits_doubts(doubts, width, count, columns):
    owners, history_effects, background, imputer = doubts
    fits = len(owners) <= background.shape[1] == width and len(background) > 0
    fits &= len(history_effects) == count
    for owner in owners:
        fits &= 0 <= owner < columns
    return fits and fits_imputer(imputer, len(owners))


@register_jitable
def _move_inside(ranges, row, excesses):
    """Returns the sum of the excesses, and of the squared distances from the known readings."""
    places, limits, reach = ranges
    excess = 0.0
    beyond = 0.0
    for check in range(len(places)):
        reading = row[places[check]]
        inside = min(max(reading, limits[LOW, check]), limits[HIGH, check])
        known = min(max(reading, limits[KNOWN_LOW, check]), limits[KNOWN_HIGH, check])
        excesses[check] = _distance(reading - inside, limits[DEVIATION, check], reach)
        excess += excesses[check]
        distance = _distance(reading - known, limits[DEVIATION, check], reach)
        beyond += distance * distance
        row[places[check]] = np.float32(inside)
    return excess, beyond


@register_jitable
def _distance(difference, deviation, reach):
    if difference == 0:
        return 0.0
    deviations = abs(difference) / deviation
    return deviations / (1 + deviations / reach)


@register_jitable
def _find_gaps(doubts, states, gaps):
    """Marks the inputs that stand in for a reading. Returns `has_gaps` and `are_same`."""
    owners, _, background, _ = doubts
    has_gaps = False
    are_same = True
    for place in range(len(owners), background.shape[1]):
        gaps[place] = 0.0
    for place in range(len(owners)):
        state = states[owners[place]]
        is_gap = (state == GAP) | (state == UNKNOWN)
        are_same &= gaps[place] == is_gap
        gaps[place] = is_gap
        has_gaps |= is_gap
    return has_gaps, are_same


@register_jitable
def _draw(doubts, draw, inside, gaps, estimates, out):
    """The row with readings that its gaps could have had.  estimates: for the background row."""
    _, _, background, (vectors, precision) = doubts
    for place in range(background.shape[1]):
        out[place] = background[draw, place] if gaps[place] else inside[place]
        if gaps[place] and len(precision):
            other = out[place] + (inside[place] - estimates[place]) * vectors[ESTIMATED, place]
            out[place] = min(max(other, vectors[LOWEST, place]), vectors[HIGHEST, place])


@register_jitable
def _add_changes(count, kind, outputs, others, weight, variances):
    common = 0.0
    if count > 1 and kind in (CLASSES, DOUBTED_CLASSES):  # only differences of logits count
        best = _find_largest(outputs, count)
        common = others[best] - outputs[best]
    for output in range(count):
        change = others[output] - outputs[output] - common
        variances[output] += weight * change * change


@register_jitable
def _find_largest(outputs, count):
    best = 0
    for output in range(count):
        if outputs[output] > outputs[best]:
            best = output
    return best


@register_jitable
def _find_class(count, variances, stretch, is_doubted, out):
    if count == 1:  # the other class has the logit 0
        best = int(out[0] > 0)
        total = 1 + _odds(-abs(out[0]), variances[0], stretch, is_doubted)
    else:
        best = _find_largest(out, count)
        total = 0.0
        for output in range(count):
            total += _odds(out[output] - out[best], variances[output], stretch, is_doubted)
    out[0] = best
    out[1] = 1 / total


@register_jitable
def _odds(margin, variance, stretch, is_doubted):
    if is_doubted:
        margin /= stretch * math.sqrt(1 + math.pi / 8 * variance)
    return math.exp(margin)


@register_jitable
def _find_intervals(intervals, level, targets, variances, stretch, beyond, out):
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
        deviation = targets[FACTOR, output]
        variance = variances[output] + beyond * deviation * deviation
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
