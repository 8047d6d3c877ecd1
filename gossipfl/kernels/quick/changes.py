"""Change-point detection over the ranges of each column. `reference/quick.py` names the arrays.

All ranges share one vector of likelihood ratios, so a lesson takes one pass over the odds.
"""

import math

import numpy as np
from numba.extending import register_jitable

from gossipfl.kernels.arrays import ZERO, add, clear, copy
from gossipfl.kernels.calls import at, kernel
from gossipfl.kernels.reference.quick import (
    CERTAIN,
    FACTORS,
    LIKELY,
    LOOSENESS,
    NEEDLESS,
    ODDS_MAX,
    PASSED,
    PILED_MAX,
    RATIO_MAX,
    SLIPS,
    SUMS,
    SURE,
    TRICKLE,
    UNLIKELY_SHARE,
)
from gossipfl.kernels.signatures import FIND_CHANGES, UNEQUAL
from gossipfl.kernels.simd import lanes

f4 = np.float32
ONE = f4(1)
# Sums in a fixed order would take most of the time.
ANY_ORDER = {"reassoc"}
# The number of shifts is a multiple of this. So only wider vectors can be partly filled.
SHIFTS_STEP = 8
# Rows of the scratch memory. RUN is 1 for the shifts of a class that is in a run. Those from MASSES
# on have the odds of all ranges that cover a knot.
RATIOS, RUN, TOTAL, MASSES = range(4)


@kernel(FIND_CHANGES)
def find_changes(lessons, hypotheses, searches, scratch, out):
    """scratch: f32[MASSES + knots, outputs x s]."""
    places, answers, targets, runs, noises = lessons
    counts, prior, shifts, _, spread = hypotheses
    odds, ledger, effects = searches
    if not _fits(lessons, hypotheses, searches, scratch, out):
        return UNEQUAL
    knots = prior.shape[1]
    outputs = answers.shape[1]
    for row in range(len(places)):
        for lane in range(scratch.shape[1]):
            scratch[RUN, lane] = runs[row, lane // len(shifts)]
        for search in range(len(odds)):
            if search and not ledger[SUMS, search]:
                break
            # `out` has room for the answer with the other searches' effects, until the row's end.
            others = at(out, row * out.shape[1] * outputs)
            for output in range(outputs):
                shift = _others_shift(places, row, counts, effects, search, output)
                others[output] = answers[row, output] + shift
            if outputs == 1:
                _value_ratios(targets[row, 0] - others[0], noises[row], shifts, spread, scratch)
            else:
                _class_ratios(others, at(targets, row * outputs), outputs, shifts, scratch)
            clear(at(scratch, TOTAL * scratch.shape[1]), scratch.shape[1])
            for column in range(len(counts)):
                _update(places[row, column], column, search, hypotheses, searches, scratch)
                _add_up(column * knots, knots, shifts, scratch, effects, search)
            _normalise(search, noises[row], shifts, ledger, effects, scratch)
        _rearrange(odds, ledger, effects)
        for knot in range(out.shape[1]):
            for output in range(outputs):
                height = 0.0
                for search in range(len(effects)):
                    height += effects[search, knot, output]
                out[row, knot, output] = height
    return 0


@register_jitable
def _fits(lessons, hypotheses, searches, scratch, out):
    places, answers, targets, runs, noises = lessons
    counts, prior, shifts, growths, _ = hypotheses
    odds, ledger, effects = searches
    rows, outputs = answers.shape
    columns, knots, _ = prior.shape
    width = outputs * len(shifts)
    fits = places.shape == (rows, columns) and targets.shape == runs.shape == answers.shape
    fits &= len(noises) == rows and len(counts) == columns > 0 and prior.shape[2] == knots
    fits &= odds.shape[1:] == (columns * knots * knots, width) and ledger.shape == (2, len(odds))
    fits &= effects.shape == (len(odds) + 1, columns * knots, outputs) and len(odds) > 1
    fits &= scratch.shape == (MASSES + knots, width) and len(shifts) % SHIFTS_STEP == 0
    fits &= growths.shape == (columns, knots + 1, width)
    fits &= out.shape == (rows, columns * knots, outputs)
    for column in range(columns if fits else 0):
        fits &= counts[column] <= knots
        for row in range(rows):
            fits &= 0 <= places[row, column] <= counts[column] - 1
    return fits


@register_jitable
def _others_shift(places, row, counts, effects, search, output):
    knots = effects.shape[1] // len(counts)
    shift = 0.0
    for column in range(len(counts)):
        below = int(places[row, column])
        share = places[row, column] - below
        above = min(below + 1, knots - 1)
        for other in range(len(effects)):
            if other != search:
                shift += (1 - share) * effects[other, column * knots + below, output]
                shift += share * effects[other, column * knots + above, output]
    return shift


@register_jitable
def _student(error, scale):
    base = 1 + (error / scale) ** 2 / 4
    return 1 / (base * base * math.sqrt(base) * scale)


@register_jitable
def _chance(error, scale, spread):
    return (1 - SLIPS) * _student(error, scale) + SLIPS * _student(error, spread)


@register_jitable
def _value_ratios(error, noise, shifts, spread, scratch):
    spread = max(spread, 3 * noise)
    unshifted = _chance(error, noise, spread)
    largest = 0.0
    for place in range(len(shifts)):
        scale = math.sqrt(noise * noise + (LOOSENESS * shifts[place]) ** 2)
        ratio = _chance(error - shifts[place], scale, spread) / unshifted
        scratch[RATIOS, place] = ratio
        largest = max(largest, ratio)
    added = largest / RATIO_MAX
    for place in range(len(shifts)):
        scratch[RATIOS, place] = (scratch[RATIOS, place] + added) / (1 + added)


@register_jitable
def softmax(logits, outputs):
    """In place."""
    largest = logits[0]
    for output in range(outputs):
        largest = max(largest, logits[output])
    total = 0.0
    for output in range(outputs):
        logits[output] = math.exp(logits[output] - largest)
        total += logits[output]
    for output in range(outputs):
        logits[output] /= total


@register_jitable
def _class_ratios(answer, target, outputs, shifts, scratch):
    softmax(answer, outputs)
    right = 0.0
    largest = 0.0
    for output in range(outputs):
        right += answer[output] * target[output]
        largest = max(largest, answer[output])
    limit = NEEDLESS if right >= largest else RATIO_MAX
    slip = SLIPS / outputs
    unshifted = (1 - SLIPS) * right + slip
    for place in range(len(shifts)):
        gain = math.exp(shifts[place]) - 1
        for output in range(outputs):
            moved = right * (1 + target[output] * gain) / (1 + answer[output] * gain)
            ratio = ((1 - SLIPS) * moved + slip) / unshifted
            scratch[RATIOS, output * len(shifts) + place] = min(ratio, limit)


@register_jitable
def _update(place, column, search, hypotheses, searches, scratch):
    """Update the odds of one column's ranges, and leave their sums in the scratch memory."""
    counts, prior, _, growths, _ = hypotheses
    odds, ledger, effects = searches
    has_classes = effects.shape[2] > 1
    knots = prior.shape[1]
    width = scratch.shape[1]
    factor = lanes.fill(f4(ledger[FACTORS, search]))
    kept = lanes.fill(f4(1 - 1 / PILED_MAX))
    inflow = f4(TRICKLE if search else 1)
    below = int(place)
    above = below + 1
    share = place - below
    clear(at(scratch, MASSES * width), knots * width)
    for lane in range(0, width, lanes.LANES):
        rest = width - lane if lanes.LANES > SHIFTS_STEP else lanes.LANES
        ratios = lanes.load(at(scratch, RATIOS * width + lane), rest)
        run = lanes.load(at(scratch, RUN * width + lane), rest)
        for first in range(counts[column]):
            before = lanes.load(at(growths, (column * (knots + 1) + first) * width + lane), rest)
            line = (column * knots + first) * knots
            priors = at(prior, line)
            memories = at(odds, (search * odds.shape[1] + line) * width + lane)
            begun = (1 - share) * (first <= below)
            of_ending = _mixed(ratios, begun)
            of_longer = _mixed(ratios, begun + share * (first <= above))
            tail = lanes.fill(ZERO)  # the ranges from `first` to at least `last`
            for last in range(counts[column] - 1, first - 1, -1):
                memory = at(memories, last * width)
                fresh = lanes.fill(inflow * priors[last])
                own = lanes.multiply(factor, lanes.load(memory, rest))
                own = lanes.larger(own, lanes.multiply_add(kept, own, fresh))
                if last > below:
                    own = lanes.multiply(own, of_longer)
                elif last == below:
                    own = lanes.multiply(own, of_ending)
                if has_classes:
                    after = at(growths, (column * (knots + 1) + last + 1) * width + lane)
                    growth = lanes.subtract(lanes.load(after, rest), before)
                    own = lanes.divide(own, lanes.multiply_add(run, growth, lanes.fill(ONE)))
                lanes.store(own, memory, rest)
                tail = lanes.add(tail, own)
                _add_to(at(scratch, (MASSES + last) * width + lane), tail, rest)
            _add_to(at(scratch, TOTAL * width + lane), tail, rest)


@register_jitable
def _mixed(ratios, inside):
    """The ratios for a range that has this share of the row."""
    return lanes.multiply_add(lanes.fill(f4(inside)), ratios, lanes.fill(ONE - f4(inside)))


@register_jitable
def _add_to(sums, vector, count):
    lanes.store(lanes.add(lanes.load(sums, count), vector), sums, count)


@register_jitable
def _add_up(first, knots, shifts, scratch, effects, search):
    """The shifts at the knots of one column, weighted by their odds."""
    largest = 0.0
    for knot in range(knots):  # the effects keep the masses meanwhile
        mass = effects[search, first + knot, 0] = _mass_at(knot, scratch)
        largest = max(largest, mass)
    for knot in range(knots):
        reach = effects[search, first + knot, 0] / largest
        factor = _sharpened(reach) / reach
        for output in range(effects.shape[2]):
            masses = at(scratch, (MASSES + knot) * scratch.shape[1] + output * len(shifts))
            effects[search, first + knot, output] = factor and factor * _moment(masses, shifts)


@register_jitable(fastmath=ANY_ORDER)
def _mass_at(knot, scratch):
    mass = 0.0
    for i in range(scratch.shape[1]):
        mass += scratch[MASSES + knot, i]
    return max(mass, 1e-300)


@register_jitable(fastmath=ANY_ORDER)
def _moment(masses, shifts):
    moment = 0.0
    for place in range(len(shifts)):
        moment += masses[place] * shifts[place]
    return moment


@register_jitable
def _sharpened(chance):
    return min(max((chance - LIKELY) / (CERTAIN - LIKELY), 0.0), 1.0)


@register_jitable
def _normalise(search, noise, shifts, ledger, effects, scratch):
    total = 0.0
    moved = 0.0
    for i in range(scratch.shape[1]):
        total += scratch[TOTAL, i]
        moved += scratch[TOTAL, i] * abs(shifts[i % len(shifts)])
    factor = ledger[FACTORS, search] = min(1.0, ODDS_MAX / total)
    ledger[SUMS, search] = factor * total
    size = effects.shape[1] * effects.shape[2]
    effect = at(effects, search * size)
    chance = factor * total / (1 + factor * total)
    weight = max(min(chance, UNLIKELY_SHARE * noise * total / moved), _sharpened(chance))
    for i in range(size):
        effect[i] *= weight / total


@register_jitable
def _rearrange(odds, ledger, effects):
    most = len(odds)
    size = effects.shape[1] * effects.shape[2]
    kept = 1
    for search in range(1, most):
        if ledger[SUMS, search] > PASSED:
            if kept != search:
                _move(search, kept, odds, ledger, effects)
            kept += 1
    for search in range(kept, most):
        _end(search, ledger, effects)
    if ledger[SUMS, 0] > SURE:
        if kept == most:
            kept -= 1
            add(at(effects, kept * size), at(effects, most * size), size)
        for search in range(kept, 0, -1):
            _move(search - 1, search, odds, ledger, effects)
        _end(0, ledger, effects)


@register_jitable
def _move(source, target, odds, ledger, effects):
    size = odds.shape[1] * odds.shape[2]
    copy(at(odds, source * size), at(odds, target * size), size)
    size = effects.shape[1] * effects.shape[2]
    copy(at(effects, source * size), at(effects, target * size), size)
    ledger[SUMS, target] = ledger[SUMS, source]
    ledger[FACTORS, target] = ledger[FACTORS, source]


@register_jitable
def _end(search, ledger, effects):
    """The factor clears its odds when it begins again."""
    size = effects.shape[1] * effects.shape[2]
    clear(at(effects, search * size), size)
    ledger[SUMS, search] = 0
    ledger[FACTORS, search] = 0
