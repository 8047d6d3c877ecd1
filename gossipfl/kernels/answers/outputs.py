"""The outputs of a perceptron for one row of readings, as `UsableModel.outputs` has them."""

import numpy as np
from numba.extending import register_jitable

from gossipfl.kernels.arrays import ZERO, copy
from gossipfl.kernels.calls import at
from gossipfl.kernels.reference.answers import FACTOR, INPUT_MAX, LEAST, MEAN, MOST, OUTPUT_MAX


@register_jitable
def fits_model(front, network, back, units, width, room):
    scales, _, slopes, piece_columns, pieces = front
    sizes, weights = network
    targets, _, _ = back
    unit_weights, unit_biases, unit_heads, offsets = units
    count = targets.shape[1]
    if len(sizes) < 2 or sizes[0] != width + len(piece_columns) or sizes[len(sizes) - 1] != count:
        return False
    fits = scales.shape == (4, width) and slopes.shape == (2, width, count) and len(targets) == 4
    fits &= pieces.shape == (5, len(piece_columns)) and len(offsets) == count
    fits &= unit_weights.shape == (len(unit_biases), width)
    fits &= unit_heads.shape == (len(unit_biases), count)
    for column in piece_columns:
        fits &= 0 <= column < width
    parameters = 0
    for layer in range(len(sizes)):
        fits &= 0 < sizes[layer] <= room // 2
        parameters += (sizes[layer - 1] + 1) * sizes[layer] if layer else 0
    return fits and parameters == len(weights)


@register_jitable
def find_outputs(front, network, back, units, row, work, out):
    """Returns whether float32 holds all numbers."""
    targets, temperature, _ = back
    count = targets.shape[1]
    if not _scale(front, row, work, out):
        return False
    _add_units(units, targets, work, out)
    _add_pieces(front, len(row), work)
    learnt = _run_layers(network, work)
    for output in range(count):
        value = out[output] + learnt[output] * targets[FACTOR, output] + targets[MEAN, output]
        value /= temperature
        if not abs(value) < OUTPUT_MAX:
            return False
        out[output] = np.float32(min(max(value, targets[LEAST, output]), targets[MOST, output]))
    return True


@register_jitable
def _scale(front, row, inputs, out):
    """`out` gets what the lines beyond the known readings add."""
    scales, mirror, slopes, _, _ = front
    for output in range(slopes.shape[2]):
        out[output] = 0.0
    for column in range(len(row)):
        scaled = (row[column] - scales[MEAN, column]) * scales[FACTOR, column]
        if abs(scaled) > mirror:
            scaled = mirror * mirror / scaled
        inside = min(max(scaled, scales[LEAST, column]), scales[MOST, column])
        if scaled != scaled or not abs(inside) < INPUT_MAX:
            return False
        inputs[column] = inside
        for output in range(slopes.shape[2] if inside != scaled else 0):
            out[output] += (scaled - inside) * slopes[int(scaled > inside), column, output]
    return True


@register_jitable
def _add_units(units, targets, inputs, out):
    weights, biases, heads, offsets = units
    for unit in range(len(biases)):
        value = biases[unit]
        for column in range(weights.shape[1]):
            value += weights[unit, column] * inputs[column]
        for output in range(len(offsets)):
            out[output] += max(value, 0.0) * heads[unit, output] * targets[FACTOR, output]
    for output in range(len(offsets)):
        out[output] += offsets[output] * targets[FACTOR, output]


@register_jitable
def _add_pieces(front, width, inputs):
    _, _, _, columns, pieces = front
    for piece in range(len(columns)):
        share = (inputs[columns[piece]] - pieces[0, piece]) * pieces[1, piece]
        share = min(max(share, pieces[2, piece]), pieces[3, piece])
        inputs[width + piece] = share - pieces[4, piece]


@register_jitable
def _run_layers(network, work):
    """The layers take turns with the two halves of `work`. Returns the half with the outputs."""
    sizes, weights = network
    inputs = at(work, 0)
    outputs = at(work, len(work) // 2)
    first = 0
    for layer in range(len(sizes) - 1):
        size = sizes[layer]
        units = sizes[layer + 1]
        for i in range(size if layer else 0):
            inputs[i] = ZERO if inputs[i] < ZERO else inputs[i]
        _dense(inputs, size, at(weights, first), units, outputs)
        first += (size + 1) * units
        inputs, outputs = outputs, inputs
    return inputs


@register_jitable
def _dense(inputs, size, weights, units, out):
    if units == 1:
        total = np.float64(weights[size])
        for i in range(size):
            total += inputs[i] * weights[i]
        out[0] = total
        return
    copy(at(weights, size * units), out, units)
    for i in range(size):
        factor = inputs[i]
        line = at(weights, i * units)
        for unit in range(units):
            out[unit] += factor * line[unit]
