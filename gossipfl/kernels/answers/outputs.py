"""The outputs of a perceptron for a row of readings, as `UsableModel.outputs` has them.

What a reading adds to the first layer is a straight line between two borders of its pieces, so it
needs only those two rows of a table. Doubts and reasons need many rows that differ in one column.
For these, the sums of that layer are kept, and only changed readings are exchanged.
"""

import numpy as np
from numba.extending import register_jitable

from gossipfl.kernels.calls import at
from gossipfl.kernels.reference.answers import FACTOR, INPUT_MAX, LEAST, MEAN, MOST, OUTPUT_MAX


@register_jitable
def fits_model(model, width, room):
    front, (sizes, weights), (targets, _, _), units = model
    scales, _, slopes, starts, borders, heights = front
    unit_weights, unit_biases, unit_heads, offsets = units
    count = targets.shape[1]
    if len(sizes) == 0 or sizes[len(sizes) - 1] != count or len(starts) != width + 1:
        return False
    fits = scales.shape == (4, width) and slopes.shape == (2, width, count) and len(targets) == 4
    fits &= heights.shape == (len(borders), sizes[0]) and len(offsets) == count
    fits &= unit_weights.shape == (width, len(unit_biases))
    fits &= unit_heads.shape == (count, len(unit_biases)) and max(width, len(unit_biases)) <= room
    for column in range(width):
        fits &= 0 <= starts[column] < starts[column + 1] - 1 < len(borders)
    parameters = 0
    for layer in range(len(sizes)):
        fits &= 0 < sizes[layer] <= room
        parameters += (sizes[layer - 1] + 1) * sizes[layer] if layer else sizes[0]
    return fits and parameters == len(weights)


@register_jitable
def find_outputs(model, state, row, is_new, out):
    """Returns whether float32 holds all numbers. Otherwise the next row has to be new.

    state: the last row, its changed columns, what readings beyond their limits add to the outputs,
        and the sums of further units. Then those of the first layer, and two arrays for the others.
    is_new: the row is computed anew, so not even its rounding depends on earlier ones.
    """
    front, network, (targets, temperature, _), (_, _, heads, offsets) = model
    (readings, changed, lines, unit_sums), (sums, first, second) = state
    if is_new:
        _reset(model, state)
    count = 0
    for column in range(front[0].shape[1]):  # a loop of its own stays in the registers
        changed[count] = column
        count += is_new | (row[column] != readings[column])
    for change in range(count):
        column = int(changed[change])
        if not is_new:
            _add_reading(model, state, column, readings[column], -1.0)
        if not _add_reading(model, state, column, row[column], 1.0):
            return False
        readings[column] = row[column]
    learnt = _run_layers(network, sums, first, second)
    further = heads.shape[1]
    for output in range(targets.shape[1]):
        value = learnt[output] + offsets[output]
        value += _add_active(unit_sums, at(heads, output * further), further)
        value = value * targets[FACTOR, output] + targets[MEAN, output] + lines[output]
        value /= temperature
        if not abs(value) < OUTPUT_MAX:
            return False
        out[output] = np.float32(min(max(value, targets[LEAST, output]), targets[MOST, output]))
    return True


@register_jitable
def _reset(model, state):
    _, (sizes, weights), (targets, _, _), (_, unit_biases, _, _) = model
    (_, _, lines, unit_sums), (sums, _, _) = state
    for output in range(targets.shape[1]):
        lines[output] = 0.0
    for unit in range(sizes[0]):
        sums[unit] = weights[unit]
    for unit in range(len(unit_biases)):
        unit_sums[unit] = unit_biases[unit]


@register_jitable(fastmath={"contract"})
def _add_reading(model, state, column, reading, sign):
    """Returns whether its input is small enough.  sign: -1 takes the reading out again."""
    (scales, mirror, slopes, starts, borders, heights), _, _, (unit_weights, _, _, _) = model
    (_, _, lines, unit_sums), (sums, _, _) = state
    scaled = (reading - scales[MEAN, column]) * scales[FACTOR, column]
    if abs(scaled) > mirror:
        scaled = mirror * mirror / scaled
    inside = min(max(scaled, scales[LEAST, column]), scales[MOST, column])
    if scaled != scaled or not abs(inside) < INPUT_MAX:
        return False
    excess = scaled - inside
    for output in range(slopes.shape[2] if excess else 0):
        lines[output] += sign * excess * slopes[int(excess > 0), column, output]
    for unit in range(unit_weights.shape[1]):
        unit_sums[unit] += sign * inside * unit_weights[column, unit]
    size = heights.shape[1]
    lower = starts[column]
    if starts[column + 1] - lower == 3:  # no pieces, so the last height has the weights
        for unit in range(size):
            sums[unit] += np.float32(sign * inside) * heights[lower + 2, unit]
        return True
    # A bisection would be slower, because the processor cannot predict its branches.
    inner = at(borders, lower + 1)
    for border in range(starts[column + 1] - lower - 2):
        lower += inside >= inner[border]
    share = (inside - borders[lower]) / (borders[lower + 1] - borders[lower])
    below = at(heights, lower * size)
    for unit in range(size):
        total = sums[unit] + np.float32(sign - sign * share) * below[unit]
        sums[unit] = total + np.float32(sign * share) * below[size + unit]
    return True


@register_jitable
def _run_layers(network, sums, first, second):
    """The layers after the first take turns with two arrays. Returns the one with the outputs."""
    sizes, weights = network
    inputs = sums
    start = sizes[0]
    for layer in range(len(sizes) - 1):
        size = sizes[layer]
        units = sizes[layer + 1]
        outputs = second if layer % 2 else first
        for unit in range(units):
            total = _add_active(inputs, at(weights, start + unit * size), size)
            outputs[unit] = total + weights[start + size * units + unit]
        start += (size + 1) * units
        inputs = outputs
    return inputs


@register_jitable(fastmath={"reassoc", "contract"})
def _add_active(sums, weights, size):
    """The weighted sum of ReLUs, with the precision of `sums`."""
    total = np.float32(0)
    for i in range(size):
        total += max(sums[i], np.float32(0)) * weights[i]
    return total
