"""Tells whether the newest rows of a device are the newest because of their targets.

People record one class after another, ramp a setpoint, and sort tables. The newest rows then have
higher or lower targets than their inputs explain, as after a change. A model that prefers them
would be wrong for all other rows. Two signs together tell such an order from a change:

- Successive targets differ far less than a law's answers to them. In a log they differ more,
  since they have noise of their own.
- These answers have moved as far as for any rows with such targets. After a change they have not,
  even if the new target is a constant, or a slow one beside noisy sensors.
"""

from collections.abc import Callable
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.data.quality.law import FIRST_ROWS, Law, spread

# The fewest rows whose steps are compared.
STEP_ROWS_MIN: Final = 12
# This number of the largest steps does not count. They lie between runs, or in a sorted tail.
JUMPS: Final = 4
# The limit of the squared steps of the targets, as a share of those of the answers.
SMOOTH: Final = 0.25
# The answers may miss the expected move by this share of it.
TOLERANCE: Final = 0.5
# No law reaches the most extreme targets. So the signs also count in this many times the rows.
WIDER: Final = 4

# Returns the inputs f32[n, d] and the labels f64[n, k] of the rows at these places.
Take = Callable[[IndexArray], tuple[Float32Array, Float64Array]]


def follows_target(take: Take, count: int, newest: int) -> bool:
    """Whether the `newest` of `count` rows are last because of their targets."""
    if count < FIRST_ROWS or not 0 < newest < count:
        return False
    places = np.arange(count)
    inputs, labels = take(spread(places))
    law = Law.fit(inputs, labels, has_classes=False)
    slopes = np.linalg.lstsq(labels - law.level, law.answer(inputs) - law.level, rcond=1e-6)[0]

    def has_both_signs(rows: int) -> bool:
        new = spread(places[1 - rows :])
        inputs, labels = take(new)
        former_inputs, former_labels = take(new - 1)
        answers = law.answer(inputs)
        of_targets = _size(labels - former_labels)
        of_answers = _size(answers - law.answer(former_inputs))
        if of_targets >= SMOOTH * of_answers:
            return False
        expected = (labels.mean(0) - law.level) @ slopes
        moved = answers.mean(0) - law.level
        return bool(np.linalg.norm(moved - expected) < TOLERANCE * np.linalg.norm(expected))

    if has_both_signs(max(newest, STEP_ROWS_MIN)):
        return True
    wider = max(WIDER * newest, STEP_ROWS_MIN)
    return wider < count / 2 and has_both_signs(wider)


def _size(steps: Float64Array) -> float:
    """The sum of the squares of f64[n, k], without the jumps."""
    squares = np.square(steps).sum(1)
    return float(np.sort(squares)[:-JUMPS].sum())
