"""The answer to one row in NumPy. `answers/assessing/assessment.py` has the method."""

import itertools
import math
from typing import Any, NamedTuple

import numpy as np

# What the outputs mean. The probability of a DOUBTED class falls for readings out of range.
VALUES, LABELS, CLASSES, DOUBTED_CLASSES = range(4)
# Results: whether a reading is out of range, or whether float32 may not hold the numbers.
INSIDE, BEYOND, TOO_LARGE = range(3)
INPUT_MAX = 1e6
OUTPUT_MAX = 1e37
# Rows of `scales` and of `targets`.
MEAN, FACTOR, LEAST, MOST = range(4)
# Rows of `limits`.
LOW, HIGH, KNOWN_LOW, KNOWN_HIGH, DEVIATION = range(5)


class Tables(NamedTuple):
    """All that a model of w readings and k outputs needs for an answer.

    scales: f64[4, w]. A reading becomes (x - MEAN) * FACTOR, and then stays within LEAST and MOST.
    mirror: before those limits, an input x beyond it becomes mirror ** 2 / x.
    slopes: f32[2, w, k] of the outputs below and above those limits.
    piece_columns, pieces: i64[p] and f32[5, p], as `Pieces` has them.
    sizes: i64[layers + 1]. ReLUs lie between the layers.
    weights: f32[inputs + 1, units] of each layer, flat. The last row has the biases.
    targets: f64[4, k]. An output becomes (x * FACTOR + MEAN) / temperature, within the limits.
    places, limits: i64[c] and f64[5, c] of the readings whose range is checked.
    reach: the most deviations by which a reading counts as out of range.
    errors: f64[k, 2, bins], predictions and the usual error at each. Empty without intervals.
    edges, factors: f64[k, ranges - 1] and f64[k, ranges, levels], see `Intervals`.
    unit_weights, unit_biases, unit_heads: f32[u, w], f64[u] and f32[u, k] of further ReLUs of the
        scaled readings, which the last layer adds.  offsets: f32[k], which it adds too.
    """

    scales: Any
    mirror: float
    slopes: Any
    piece_columns: Any
    pieces: Any
    sizes: Any
    weights: Any
    targets: Any
    temperature: float
    kind: int
    places: Any
    limits: Any
    reach: float
    errors: Any
    edges: Any
    factors: Any
    unit_weights: Any
    unit_biases: Any
    unit_heads: Any
    offsets: Any


def answer_row(tables: Tables, level: tuple[Any, float], row: Any, work: Any, out: Any) -> int:
    """Answer the readings f32[w], which it can overwrite. Returns INSIDE, BEYOND or TOO_LARGE.

    level: the weights f64[levels] of the factors, and the half width of a normal distribution.
    work: f32[2 * the largest size].
    out: f64[3 * k + c]: values, their lower and their upper ends, and the excess of each checked
        reading. Classes have the likeliest one and its probability in the first two places.
    """
    with np.errstate(all="ignore"):
        return _answer_row(tables, level, row, out)


def _answer_row(tables: Tables, level: tuple[Any, float], row: Any, out: Any) -> int:
    outputs = nearest = _outputs(tables, row)
    limits = tables.limits
    excess = _distances(tables, row, limits[LOW], limits[HIGH])
    beyond = _distances(tables, row, limits[KNOWN_LOW], limits[KNOWN_HIGH])
    if excess.any():
        row[tables.places] = np.clip(row[tables.places], limits[LOW], limits[HIGH])
        nearest = _outputs(tables, row)
    if outputs is None or nearest is None:
        return TOO_LARGE
    count = len(outputs)
    out[3 * count :] = excess
    stretch = 1 + excess.sum()
    if tables.kind in (CLASSES, DOUBTED_CLASSES):
        out[:2] = _likeliest(outputs, nearest - outputs, stretch, tables.kind == DOUBTED_CLASSES)
        return BEYOND if excess.any() else INSIDE
    out[:count] = np.exp(-np.logaddexp(0, -outputs)) if tables.kind == LABELS else outputs
    if len(tables.errors):
        weights, normal = level
        variance = (nearest - outputs) ** 2 + (beyond**2).sum() * tables.targets[FACTOR] ** 2
        widths = np.hypot(stretch * _widths(tables, outputs, weights), normal * np.sqrt(variance))
        if not (widths < OUTPUT_MAX).all():
            return TOO_LARGE
        out[count : 2 * count] = np.float32(np.maximum(outputs - widths, tables.targets[LEAST]))
        out[2 * count : 3 * count] = np.float32(np.minimum(outputs + widths, tables.targets[MOST]))
    return BEYOND if excess.any() else INSIDE


def _outputs(tables: Tables, row: Any) -> Any:
    """None if the numbers are too large."""
    scaled = (row - tables.scales[MEAN]) * tables.scales[FACTOR]
    scaled = np.where(np.abs(scaled) > tables.mirror, tables.mirror**2 / scaled, scaled)
    inside = np.clip(scaled, tables.scales[LEAST], tables.scales[MOST])
    if not (np.abs(inside) < INPUT_MAX).all():
        return None
    excess = scaled - inside
    lines = np.minimum(excess, 0) @ tables.slopes[0] + np.maximum(excess, 0) @ tables.slopes[1]
    inputs = inside.astype(np.float32)
    units = np.maximum(tables.unit_weights @ inputs + tables.unit_biases, 0)
    learnt = _network(tables, inputs) + units @ tables.unit_heads + tables.offsets
    mean, factor, least, most = tables.targets
    outputs = (learnt * factor + mean + lines) / tables.temperature
    if not (np.abs(outputs) < OUTPUT_MAX).all():
        return None
    return np.clip(outputs, least, most).astype(np.float32).astype(np.float64)


def _network(tables: Tables, inputs: Any) -> Any:
    start, slope, least, most, mean = tables.pieces
    shares = np.minimum(np.maximum((inputs[tables.piece_columns] - start) * slope, least), most)
    values = np.concatenate([inputs, shares - mean])
    first = 0
    for size, units in itertools.pairwise(tables.sizes.tolist()):
        if first:
            values = np.maximum(values, 0)
        layer = tables.weights[first : first + (size + 1) * units].reshape(size + 1, units)
        values = values @ layer[:-1] + layer[-1]
        first += layer.size
    return values


def _distances(tables: Tables, row: Any, low: Any, high: Any) -> Any:
    readings = row[tables.places]
    beyond = np.maximum(np.maximum(low - readings, readings - high), 0)
    deviations = beyond / tables.limits[DEVIATION]
    return deviations / (1 + deviations / tables.reach)


def _likeliest(logits: Any, changes: Any, stretch: float, is_doubted: bool) -> tuple[int, float]:
    if len(logits) == 1:
        logits = np.append(0, logits)
        changes = np.append(0, changes)
    best = int(logits.argmax())
    margins = logits - logits[best]
    if is_doubted:
        margins /= stretch * np.sqrt(1 + math.pi / 8 * (changes - changes[best]) ** 2)
    return best, 1 / np.exp(margins).sum()


def _widths(tables: Tables, values: Any, weights: Any) -> Any:
    widths = np.empty(len(values))
    for place, value in enumerate(values):
        factors = tables.factors[place, tables.edges[place].searchsorted(value)]
        widths[place] = np.interp(value, *tables.errors[place]) * factors.dot(weights)
    return widths
