"""The curves of the quick layer, which are straight between their knots and level beyond them.

A table of knots is: columns i64[c], the counts i64[c] of their knots, and the knots f64[c, k].
"""

from typing import Any

import numpy as np

# A column is left out if its curve stays within this share of the usual error.
FLAT = 0.02
# The same for a knot at which the curve is nearly straight. Each knot takes a hidden unit.
STRAIGHT = 0.002


def locate(readings: Any, table: Any, places: Any, out: Any) -> None:
    """Find readings f32[n, width] among the knots.

    places: f64[n, c]. 2.5 is halfway between the knots 2 and 3.  out: see `tents`.
    """
    for number, (column, count, knots) in enumerate(zip(*table, strict=True)):
        places[:, number] = np.interp(readings[:, column], knots[:count], np.arange(count))
    out[:] = tents(places, table[2].shape[1])


def tents(places: Any, knots: int) -> Any:
    """f64[n, c x knots]: the share of each knot's height in the sum of the curves."""
    shares = np.maximum(0, 1 - np.abs(places[:, :, None] - np.arange(knots)))
    return shares.reshape(len(places), places.shape[1] * knots)


def add_curves(readings: Any, table: Any, heights: Any, out: Any) -> None:
    """Add the heights f64[c, k, outputs] at readings f32[n, width] to `out`, f64[n, outputs]."""
    for column, count, knots, own in zip(*table, heights, strict=True):
        for output, line in enumerate(own[:count].T):
            out[:, output] += np.interp(readings[:, column], knots[:count], line)


def make_units(curves: Any, is_clock: Any, inputs: Any, out: Any) -> int:
    """The ReLUs that have the sum of all curves but the clocks. Returns their number.

    curves: columns, counts and heights.  inputs: f32[k, width], their knots as a model sees them.
    out: weights f32[c x k, inputs], biases f64[c x k] and heads f64[c x k, outputs].
    """
    weights, biases, heads = out
    first = 0
    for column, count, heights, has_bumps in zip(*curves, is_clock, strict=True):
        if count == 1 or has_bumps:
            continue
        # A scale mirrors readings that are far out. Their knots join the outermost sound one.
        knots = inputs[:count, column].astype(np.float64)
        knots[: knots.argmin()] = knots.min()
        knots = np.maximum.accumulate(knots)
        steps = np.diff(knots)[:, None]
        slopes = np.zeros((count + 1, heads.shape[1]))
        np.divide(np.diff(heights[:count], axis=0), steps, slopes[1:-1], where=steps > 0)
        units = slice(first, first + count)
        weights[units] = np.arange(weights.shape[1]) == column
        biases[units] = -knots
        heads[units] = np.diff(slopes, axis=0)
        first += int(count)
    return first


def simplify(curves: Any, is_clock: Any, usual: Any, level: Any, out: Any) -> None:
    """Split curves into a level f64[outputs], and curves with only the knots at which they bend.

    curves, out: counts i64[c], knots f64[c, k] and heights f64[c, k, outputs]. In `out`, a flat
        curve has one knot, and the last knot fills the rest of its line.
    is_clock: u8[c]. A clock keeps all k knots, and its median becomes 0.  usual: f64[outputs].
    """
    new_counts, new_knots, new_heights = out
    level[:] = 0
    new_heights[:] = 0
    for number, (count, knots, heights) in enumerate(zip(*curves, strict=True)):
        heights = heights[:count]
        base = heights[count // 2]
        if not (np.abs(heights - base) > FLAT * usual).any():
            kept = np.zeros(1, np.int64)
        elif is_clock[number]:
            base = np.sort(heights, axis=0)[count // 2]
            kept = np.arange(count)
            is_off = np.abs(heights - base) > FLAT * usual
            new_heights[number, :count] = np.where(is_off, heights - base, 0)
        else:
            base = heights[0]
            kept = _find_bends(knots[:count], heights, usual)
            new_heights[number, : len(kept)] = heights[kept] - base
        level += base
        new_counts[number] = len(kept)
        new_knots[number] = knots[kept[-1]]
        new_knots[number, : len(kept)] = knots[kept]


def _find_bends(knots: Any, heights: Any, usual: Any) -> Any:
    """Their places, with those of both ends."""
    steps = np.diff(knots)[:, None]
    slopes = np.diff(heights, axis=0) / steps
    bends = np.abs(np.diff(slopes, axis=0)) * (steps[1:] + steps[:-1]) / 4
    return np.flatnonzero([True, *(bends > STRAIGHT * usual).any(1), True])
