"""The answers to rows in NumPy. `answers/assessing/assessment.py` has the method."""

import itertools
import math
from typing import Any, NamedTuple

import numpy as np

from gossipfl.kernels.reference.cells import GAP, UNKNOWN
from gossipfl.kernels.reference.imputation import ESTIMATED, HIGHEST, LOWEST, estimate

# What the outputs mean. The probability of a DOUBTED class falls for readings out of range.
VALUES, LABELS, CLASSES, DOUBTED_CLASSES = range(4)
# Flags of a row: a reading is out of range, one is missing or an unknown text, or float32 may not
# hold the numbers.
BEYOND, REPLACED, TOO_LARGE = 1, 2, 4
# A room holds a row, the largest layer, or the further units.
WORK_ROOMS = 14
# Pieces make a row many times as wide, so NumPy expands only this number of rows at a time.
BLOCK_ROWS = 512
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
    starts, borders: i64[w + 1], the first border of each input, and f64[e], which rise within each.
    heights: f32[e, units], what an input adds to the first layer at each border. Straight lines
        join them, and the outer lines have no end. Without pieces, the borders are -1, 0 and 1.
    sizes: i64[layers], their units. ReLUs lie between the layers.
    weights: the biases of the first layer, then f32[units, inputs] and the biases of each other.
    targets: f64[4, k]. An output becomes (x * FACTOR + MEAN) / temperature, within the limits.
    places, limits: i64[c] and f64[5, c] of the readings whose range is checked.
    reach: the most deviations by which a reading counts as out of range.
    errors: f64[k, 2, bins], predictions and the usual error at each. Empty without intervals.
    edges, factors: f64[k, ranges - 1] and f64[k, ranges, levels], see `Intervals`.
    owners, background: i64[v] and f32[b, w], see `Columns`. The other inputs are from history.
    history_effects: f64[k], see `Experience`. They count as far as the last input is below 1.
    vectors, precision: of the imputer, see `estimate`. They have the width 0 without one.
    unit_weights, unit_biases, unit_heads: f32[w, u], f64[u] and f32[k, u] of further ReLUs of the
        scaled readings, which the last layer adds.  offsets: f32[k], which it adds too.
    """

    scales: Any
    mirror: float
    slopes: Any
    starts: Any
    borders: Any
    heights: Any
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
    owners: Any
    history_effects: Any
    background: Any
    vectors: Any
    precision: Any
    unit_weights: Any
    unit_biases: Any
    unit_heads: Any
    offsets: Any


def answer_rows(tables: Tables, level: Any, asked: Any, rooms: Any, excesses: Any, out: Any) -> int:
    """Answer the inputs f32[n, w]. Returns 0 unless the numbers of some rows are too large.

    level: the weights f64[levels] of the factors, and the half width of a normal distribution.
    asked: the inputs, their states u8[n, columns] from `make_inputs`, and whether each row can be
        computed from the one before. If the states have no rows, `out` gets the outputs f64[n, k].
    rooms: f64[WORK_ROOMS + b, room] and f32[3, room].  excesses: f64[n, c], of checked readings.
    out: f64[n, 3 * k + 1]: values, their lower and their upper ends, and the flags. Classes have
        the likeliest one and its probability in the first two places.
    """
    rows, states, _ = asked
    with np.errstate(all="ignore"):
        if not len(states):
            for first in range(0, len(rows), BLOCK_ROWS):
                out[first : first + BLOCK_ROWS] = _outputs(tables, rows[first : first + BLOCK_ROWS])
            return int(np.isnan(out).any())
        for row, own, excess, results in zip(rows, states, excesses, out, strict=True):
            results[-1] = _answer_row(tables, level, row, own, excess, results)
    return int(np.count_nonzero(out[:, -1] == TOO_LARGE))


def _answer_row(tables: Tables, level: Any, row: Any, states: Any, excess: Any, out: Any) -> int:
    limits = tables.limits
    outputs = _outputs(tables, row[None])[0]
    excess[:] = _distances(tables, row, limits[LOW], limits[HIGH])
    beyond = _distances(tables, row, limits[KNOWN_LOW], limits[KNOWN_HIGH])
    gaps = np.zeros(len(row), np.bool_)
    gaps[: len(tables.owners)] = ((states == GAP) | (states == UNKNOWN))[tables.owners]
    flags = BEYOND * bool(excess.any()) + REPLACED * bool(gaps.any())
    changes = (_outputs(tables, _draw(tables, row, gaps)) if flags else outputs[None]) - outputs
    if np.isnan(changes).any():
        return TOO_LARGE
    count = len(outputs)
    stretch = 1 + excess.sum()
    if tables.kind in (CLASSES, DOUBTED_CLASSES):
        out[:2] = _likeliest(outputs, changes, stretch, tables.kind == DOUBTED_CLASSES)
        return flags
    out[:count] = np.exp(-np.logaddexp(0, -outputs)) if tables.kind == LABELS else outputs
    if len(tables.errors):
        weights, normal = level
        variance = (changes**2).mean(0) + (beyond**2).sum() * tables.targets[FACTOR] ** 2
        variance += ((1 - row[-1]) * tables.history_effects) ** 2
        widths = np.hypot(stretch * _widths(tables, outputs, weights), normal * np.sqrt(variance))
        if not (widths < OUTPUT_MAX).all():
            return TOO_LARGE
        out[count : 2 * count] = np.float32(np.maximum(outputs - widths, tables.targets[LEAST]))
        out[2 * count : 3 * count] = np.float32(np.minimum(outputs + widths, tables.targets[MOST]))
    return flags


def _draw(tables: Tables, row: Any, gaps: Any) -> Any:
    """The nearest row in range, with each set of readings that its gaps could have had."""
    inside = row.copy()
    inside[tables.places] = np.clip(row[tables.places], tables.limits[LOW], tables.limits[HIGH])
    if not gaps.any():
        return inside[None]
    others = tables.background.copy()
    if width := len(tables.precision):
        present = others[:, :width]
        estimates = present.copy()
        flags = np.tile(gaps[:width], (len(others), 1))
        estimate(tables.vectors, tables.precision, estimates, flags)
        present += (inside[:width] - estimates) * tables.vectors[ESTIMATED]
        np.clip(present, tables.vectors[LOWEST], tables.vectors[HIGHEST], out=present)
    return np.where(gaps, others, inside)


def _outputs(tables: Tables, rows: Any) -> Any:
    """f64[n, k], with NaN in the rows whose numbers are too large."""
    scaled = (rows - tables.scales[MEAN]) * tables.scales[FACTOR]
    scaled = np.where(np.abs(scaled) > tables.mirror, tables.mirror**2 / scaled, scaled)
    inputs = np.clip(scaled, tables.scales[LEAST], tables.scales[MOST])
    excess = scaled - inputs
    lines = np.minimum(excess, 0) @ tables.slopes[0] + np.maximum(excess, 0) @ tables.slopes[1]
    units = np.maximum(inputs @ tables.unit_weights + tables.unit_biases, 0)
    learnt = _network(tables, inputs) + units @ tables.unit_heads.T + tables.offsets
    mean, factor, least, most = tables.targets
    outputs = (learnt * factor + mean + lines) / tables.temperature
    is_held = (np.abs(inputs) < INPUT_MAX).all(1) & (np.abs(outputs) < OUTPUT_MAX).all(1)
    outputs[~is_held] = np.nan
    return np.clip(outputs, least, most).astype(np.float32).astype(np.float64)


def _network(tables: Tables, inputs: Any) -> Any:
    starts = tables.starts
    borders = tables.borders
    is_reached = inputs.repeat(np.diff(starts), axis=1) >= borders
    reached = np.add.reduceat(is_reached, starts[:-1], axis=1, dtype=np.int64)
    lower = np.minimum(starts[:-1] + np.maximum(reached - 1, 0), starts[1:] - 2)
    shares = (inputs - borders[lower]) / (borders[lower + 1] - borders[lower])
    mixture = np.zeros(is_reached.shape)
    np.put_along_axis(mixture, lower, 1 - shares, axis=1)
    np.put_along_axis(mixture, lower + 1, shares, axis=1)
    biases, rest = np.split(tables.weights, tables.sizes[:1])
    values = mixture @ tables.heights + biases
    for size, units in itertools.pairwise(tables.sizes.tolist()):
        weights, biases, rest = np.split(rest, [size * units, (size + 1) * units])
        values = np.maximum(values, 0) @ weights.reshape(units, size).T + biases
    return values


def _distances(tables: Tables, row: Any, low: Any, high: Any) -> Any:
    readings = row[tables.places]
    beyond = np.maximum(np.maximum(low - readings, readings - high), 0)
    deviations = beyond / tables.limits[DEVIATION]
    return deviations / (1 + deviations / tables.reach)


def _likeliest(logits: Any, changes: Any, stretch: float, is_doubted: bool) -> tuple[int, float]:
    if len(logits) == 1:
        logits = np.append(0, logits)
        changes = np.hstack([np.zeros_like(changes), changes])
    best = int(logits.argmax())
    margins = logits - logits[best]
    if is_doubted:
        variances = ((changes - changes[:, best, None]) ** 2).mean(0)
        margins /= stretch * np.sqrt(1 + math.pi / 8 * variances)
    return best, 1 / np.exp(margins).sum()


def _widths(tables: Tables, values: Any, weights: Any) -> Any:
    widths = np.empty(len(values))
    for place, value in enumerate(values):
        factors = tables.factors[place, tables.edges[place].searchsorted(value)]
        widths[place] = np.interp(value, *tables.errors[place]) * factors.dot(weights)
    return widths
