"""Finds the rows whose order follows their target, as in a sorted table or a ramp.

There, the newest rows have higher or lower targets than their inputs explain, as after a change.
A model that prefers them would be wrong for all other rows. The sign of such an order is that a
model's error moves from row to row, while the value hardly does.
"""

from collections.abc import Callable
from functools import cached_property, lru_cache
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask, quantiles
from gossipfl.data.quality.law import FIRST_ROWS, Law, spread, stretches

# A step is flat if the value moves by less than this share of what the error does. In any other
# order, about one step in seven is flat.
FLAT: Final = 0.4
# A stretch needs this many more flat steps than others.
FLAT_STEPS: Final = 4
# A step in which neither moves counts as this share of one that is not flat. A schedule has many.
IDLE: Final = 0.35
# Values rise or fall if Kendall's tau with the time reaches this, on a sample of this many rows.
TREND: Final = 0.5
TREND_ROWS: Final = 48
# The last rows of a stretch that show its direction, and the noise of a held value.
TAIL_ROWS: Final = 12
# A value that ends a ramp this many times in a row is meant. Before its end, that is only a tie.
INSISTED_ROWS: Final = 3
# A held value begins with a step of over this many times that noise.
JUMP: Final = 3.0
# The band of the usual errors has this share of the other rows, of which it needs this many.
WITHIN: Final = 0.9
OTHER_ROWS: Final = 10
# A held value is a change if this share of its errors lies this many such bands away.
FAR_SHARE: Final = 0.4
FAR: Final = 2.0
# From this squared correlation on, the answers to the other rows show their law.
LAWFUL: Final = 0.75
# A stretch stays among the newest lessons for hundreds of them, so this many verdicts are kept.
REMEMBERED: Final = 64
# For discrete targets, the assumed noise is at least half a step, or this share of their range.
COARSENESS_MAX: Final = 0.04
# No model reaches the most extreme values. So the order also counts in this many times the rows.
WIDER: Final = 4
# The mean answer to the newest rows may miss its expected move by this share of it.
TOLERANCE: Final = 0.5

# Returns the inputs f32[n, d] and the labels f64[n, k] of the rows at these places.
Take = Callable[[IndexArray], tuple[Float32Array, Float64Array]]


class Sample:
    """A sample of all stored rows: their targets and one model's answers, both f64[m, outputs]."""

    def __init__(self, targets: Float64Array, answer: Callable[[], Float64Array]) -> None:
        self._targets = targets
        self._answer = answer
        self._verdicts: dict[tuple[int, bytes, bytes], bool] = {}

    @cached_property
    def answers(self) -> Float64Array:
        return self._answer()

    def shows_change(self, lane: int, values: Float64Array, answers: Float64Array) -> bool:
        """See `_is_change`."""
        key = lane, values.tobytes(), answers.tobytes()
        if key not in self._verdicts:
            if len(self._verdicts) >= REMEMBERED:
                self._verdicts.clear()
            others = self._targets[:, lane], self.answers[:, lane]
            self._verdicts[key] = _is_change(values, answers, *others)
        return self._verdicts[key]


def find_ordered(targets: Float64Array, answers: Float64Array, stored: Sample) -> Mask:
    """bool[n], for values f64[n, outputs] in the order of time."""
    is_ordered = np.zeros(len(targets), np.bool_)
    for lane, least in enumerate(coarseness(targets).tolist()):
        values = targets[:, lane].astype(np.float64)
        for rows in _flat_stretches(values, values - answers[:, lane], least):
            reverse = slice(len(values) - rows.stop, len(values) - rows.start)
            start = len(values) - _end_of_tail(values[::-1], reverse)
            end = _end_of_tail(values, rows)
            for first in _starts_of_held(values[rows].tobytes()):
                held = slice(rows.start + first, rows.stop)
                if stored.shows_change(lane, values[held], answers[held, lane]):
                    end = start if held == rows else held.start
                    break
            is_ordered[start:end] = True
    return is_ordered


def follows_target(take: Take, count: int, newest: int, *, has_classes: bool = False) -> bool:
    """Whether most of the `newest` of `count` rows are last because of their targets.

    This is `find_ordered` for callers without a model. A small regression gives the answers.
    They must also have moved as far as for any rows with such targets, which they have not after a
    change. For classes only that move counts, because they come in runs in most logs.
    """
    if count < FIRST_ROWS or not 0 < newest < count:
        return False
    places = np.arange(count)
    all_inputs, all_labels = take(spread(places))
    law = Law.fit(all_inputs, all_labels, has_classes=False)
    stored = Sample(all_labels, lambda: law.answer(all_inputs))
    slopes = np.linalg.lstsq(all_labels - law.level, stored.answers - law.level, rcond=1e-6)[0]

    def is_ordered(rows: int) -> bool:
        inputs, labels = take(spread(places[-max(rows, TAIL_ROWS) :]))
        answers = law.answer(inputs)
        expected = (labels.mean(0) - law.level) @ slopes
        moved = answers.mean(0) - law.level
        if np.linalg.norm(moved - expected) >= TOLERANCE * np.linalg.norm(expected):
            return False
        return has_classes or bool(find_ordered(labels, answers, stored).mean() >= 0.5)

    return is_ordered(newest) or (WIDER * newest < count / 2 and is_ordered(WIDER * newest))


def coarseness(targets: Float64Array) -> Float64Array:
    """f64[outputs]: nearly 0 unless most of these f64[n, outputs] repeat, as setpoints do."""
    count = len(targets)
    sizes = np.zeros(targets.shape[1])
    for lane, values in enumerate(targets.T):
        ordered = np.sort(values)[count // 10 : count - count // 10]
        steps = int(np.count_nonzero(ordered[1:] > ordered[:-1]))
        if 2 * steps < len(ordered):
            sizes[lane] = min(0.5 / max(steps, 1), COARSENESS_MAX) * (ordered[-1] - ordered[0])
    return sizes


def _flat_stretches(values: Float64Array, errors: Float64Array, least: float) -> list[slice]:
    """least: a smaller step of the error means nothing, because the values come in steps."""
    steps = np.abs(values[1:] - values[:-1])
    of_errors = np.abs(errors[1:] - errors[:-1])
    is_flat = (steps < FLAT * of_errors) & (of_errors > least)
    votes = np.where(is_flat, 1.0, np.where(steps > 0, -1.0, -IDLE))
    return [slice(flat.start, flat.stop + 1) for flat in stretches(votes, FLAT_STEPS)]


@lru_cache(maxsize=REMEMBERED)
def _starts_of_held(stretch: bytes) -> tuple[int, ...]:
    """Of the stretch and of its end after the last jump, unless they continue a trend."""
    values = np.frombuffer(stretch)
    steps = np.diff(values)
    (noise,) = quantiles(np.abs(steps[-TAIL_ROWS:]), [0.75])
    jumps = np.flatnonzero(np.abs(steps) > JUMP * noise)
    last = int(jumps[-1]) + 1 if jumps.size else 0
    before = values[:last]
    if len(before) >= TAIL_ROWS and _trend(before) * np.sign(steps[jumps[-1]]) >= TREND:
        return ()
    starts = (start for start in dict.fromkeys((0, last)) if len(values) - start > FLAT_STEPS)
    return tuple(start for start in starts if abs(_trend(values[start:])) < TREND)


def _trend(values: Float64Array) -> float:
    """Kendall's tau-a: 1 if they rise, -1 if they fall, and 0 if they are equal."""
    return _tau(values[:: 1 + len(values) // TREND_ROWS].tobytes())


@lru_cache(maxsize=REMEMBERED)
def _tau(packed: bytes) -> float:
    sample = np.frombuffer(packed)
    signs = np.sign(sample - sample[:, None])
    return float(np.triu(signs).sum() / (len(sample) * (len(sample) - 1) / 2))


def _end_of_tail(values: Float64Array, rows: slice) -> int:
    """Sorted values go on beyond their flat steps, because the extreme ones are far apart."""
    trend = _trend(values[rows][-TAIL_ROWS:])
    if abs(trend) < TREND:
        return int(rows.stop)
    rest = values[rows.stop - 1 :]
    if len(rest) > 1 and trend * (rest[1] - rest[0]) < 0:  # as usual, it ends at once
        return int(rows.stop)
    steps = np.sign(trend) * np.diff(rest)
    length = int(np.flatnonzero(steps < 0).min(initial=len(steps)))
    moves = np.flatnonzero(steps[:length])
    if moves.size and length - moves[-1] >= INSISTED_ROWS:
        length = int(moves[-1])
    return int(rows.stop + length)


def _is_change(
    values: Float64Array,
    answers: Float64Array,
    stored_values: Float64Array,
    stored_answers: Float64Array,
) -> bool:
    """Whether a held value, as in a holiday, has errors unlike those of all other rows."""
    low, high = quantiles(values, [1 - WITHIN, WITHIN])
    margin = high - low
    is_other = (stored_values < low - margin) | (stored_values > high + margin)
    if np.count_nonzero(is_other) < OTHER_ROWS:
        return False
    # A model that has learnt a part of the change gives the former law at a smaller size.
    pairs = np.array([stored_values[is_other], stored_answers[is_other]])
    centred = pairs - pairs.mean(1, keepdims=True)
    moments = centred @ centred.T
    is_lawful = moments[0, 1] ** 2 > LAWFUL * moments[0, 0] * moments[1, 1]
    slope = moments[0, 1] / moments[1, 1] if is_lawful else 1.0
    others = pairs[0] - slope * pairs[1]
    (middle,) = quantiles(others, [0.5])
    (band,) = quantiles(np.abs(others - middle), [WITHIN])
    is_far = np.abs(values - slope * answers - middle) > FAR * band
    return bool(np.count_nonzero(is_far) / len(is_far) >= FAR_SHARE)
