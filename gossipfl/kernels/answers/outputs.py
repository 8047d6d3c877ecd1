"""The outputs of a perceptron for a row of readings, as `UsableModel.outputs` has them.

The sums of the first layer are kept from one row to the next, and only changed readings are added
to them. Doubts and reasons need many rows that differ in one column. The sums are float64, so that
they do not drift.
"""

import math

import numpy as np
from numba.extending import register_jitable

from gossipfl.kernels.calls import at
from gossipfl.kernels.reference.answers import FACTOR, INPUT_MAX, LEAST, MEAN, MOST, OUTPUT_MAX


@register_jitable
def fits_model(model, width):
    front, network, back, units = model
    scales, _, slopes, piece_starts, pieces = front
    sizes, weights = network
    targets, _, _ = back
    unit_weights, unit_biases, unit_heads, offsets = units
    count = targets.shape[1]
    if len(sizes) < 2 or sizes[0] != width + pieces.shape[1] or sizes[len(sizes) - 1] != count:
        return False
    fits = scales.shape == (4, width) and slopes.shape == (2, width, count) and len(targets) == 4
    fits &= len(pieces) == 5 and len(piece_starts) == width + 1 and len(offsets) == count
    fits &= unit_weights.shape == (width, len(unit_biases))
    fits &= unit_heads.shape == (len(unit_biases), count)
    for start in piece_starts:
        fits &= 0 <= start <= pieces.shape[1]
    parameters = 0
    for layer in range(len(sizes)):
        fits &= sizes[layer] > 0
        parameters += (sizes[layer - 1] + 1) * sizes[layer] if layer else 0
    return fits and parameters == len(weights)


@register_jitable
def find_room(model):
    """The size of the largest array of a state."""
    _, (sizes, _), _, (_, unit_biases, _, _) = model
    room = len(unit_biases)
    for size in sizes:
        room = max(room, size)
    return room


@register_jitable
def open_state(work, room):
    """Eight arrays in `work`.

    readings, inputs: of the last row.  excesses: of its scaled readings beyond their limits.
    lines: what these add to the outputs.  sums, unit_sums: of the first layer and further units.
    The last two serve the other layers.
    """
    return (
        at(work, 0),
        at(work, room),
        at(work, 2 * room),
        at(work, 3 * room),
        at(work, 4 * room),
        at(work, 5 * room),
        at(work, 6 * room),
        at(work, 7 * room),
    )


@register_jitable
def reset(model, state):
    """The next row is computed anew, so it does not depend on earlier ones."""
    (scales, _, _, _, _), (sizes, weights), (targets, _, _), (_, unit_biases, _, _) = model
    readings, inputs, excesses, lines, sums, unit_sums, _, _ = state
    for column in range(scales.shape[1]):
        readings[column] = math.nan
        excesses[column] = 0.0
    for place in range(sizes[0]):
        inputs[place] = 0.0
    for output in range(targets.shape[1]):
        lines[output] = 0.0
    for unit in range(sizes[1]):
        sums[unit] = weights[sizes[0] * sizes[1] + unit]
    for unit in range(len(unit_biases)):
        unit_sums[unit] = unit_biases[unit]


@register_jitable
def find_outputs(model, state, row, out):
    """Returns whether float32 holds all numbers. Otherwise the state needs a `reset`."""
    front, network, (targets, temperature, _), (_, _, heads, offsets) = model
    readings, _, _, lines, sums, unit_sums, first, second = state
    for column in range(front[0].shape[1]):
        if row[column] != readings[column] and not _move(model, state, column, row[column]):
            return False
    learnt = _run_layers(network, sums, first, second)
    for output in range(targets.shape[1]):
        value = learnt[output] + offsets[output]
        value += _add_active(unit_sums, at(heads, output), len(heads), heads.shape[1])
        value = value * targets[FACTOR, output] + targets[MEAN, output] + lines[output]
        value /= temperature
        if not abs(value) < OUTPUT_MAX:
            return False
        out[output] = np.float32(min(max(value, targets[LEAST, output]), targets[MOST, output]))
    return True


@register_jitable
def _move(model, state, column, reading):
    """Give a column another reading. Returns whether its input is small enough."""
    (scales, mirror, slopes, piece_starts, pieces), (sizes, weights), _, units = model
    readings, inputs, excesses, lines, sums, unit_sums, _, _ = state
    scaled = (reading - scales[MEAN, column]) * scales[FACTOR, column]
    if abs(scaled) > mirror:
        scaled = mirror * mirror / scaled
    inside = min(max(scaled, scales[LEAST, column]), scales[MOST, column])
    if scaled != scaled or not abs(inside) < INPUT_MAX:
        return False
    readings[column] = reading
    excess = scaled - inside
    former = excesses[column]
    excesses[column] = excess
    for output in range(slopes.shape[2] if excess != former else 0):
        lines[output] += excess * slopes[int(excess > 0), column, output]
        lines[output] -= former * slopes[int(former > 0), column, output]
    further = units[0].shape[1]
    _add_line(inside - inputs[column], at(units[0], column * further), further, unit_sums)
    size = sizes[1]
    _add_line(inside - inputs[column], at(weights, column * size), size, sums)
    inputs[column] = inside
    for piece in range(piece_starts[column], piece_starts[column + 1]):
        share = (inside - pieces[0, piece]) * pieces[1, piece]
        share = min(max(share, pieces[2, piece]), pieces[3, piece]) - pieces[4, piece]
        place = scales.shape[1] + piece
        if share != inputs[place]:
            _add_line(share - inputs[place], at(weights, place * size), size, sums)
            inputs[place] = share
    return True


@register_jitable
def _run_layers(network, sums, first, second):
    """The layers after the first take turns with two arrays. Returns the one with the outputs."""
    sizes, weights = network
    inputs = sums
    start = (sizes[0] + 1) * sizes[1]
    for layer in range(1, len(sizes) - 1):
        size = sizes[layer]
        units = sizes[layer + 1]
        outputs = first if layer % 2 else second
        for unit in range(units):
            outputs[unit] = weights[start + size * units + unit]
        if units < 8:
            for unit in range(units):
                outputs[unit] += _add_active(inputs, at(weights, start + unit), size, units)
        else:
            for i in range(size):
                _add_line(max(inputs[i], 0.0), at(weights, start + i * units), units, outputs)
        start += (size + 1) * units
        inputs = outputs
    return inputs


@register_jitable
def _add_line(factor, line, size, out):
    for i in range(size):
        out[i] += factor * line[i]


@register_jitable
def _add_active(sums, weights, size, stride):
    """The weighted sum of ReLUs. Two totals halve the wait for each addition."""
    even = 0.0
    odd = 0.0
    for pair in range(size // 2):
        even += max(sums[2 * pair], 0.0) * weights[2 * pair * stride]
        odd += max(sums[2 * pair + 1], 0.0) * weights[(2 * pair + 1) * stride]
    if size % 2:
        even += max(sums[size - 1], 0.0) * weights[(size - 1) * stride]
    return even + odd
