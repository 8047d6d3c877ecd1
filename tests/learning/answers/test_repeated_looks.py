"""A verdict stays reliable however often an owner reads it.

The errors of both models correlate with each other, and from row to row.
"""

from itertools import accumulate, pairwise
from typing import Final

import numpy as np
import pytest

from gossipfl.common.arrays import Float32Array
from gossipfl.data.dataset import FIRST_NUMBER
from gossipfl.learning.answers.record import Record
from gossipfl.learning.answers.scoring import Scorer
from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import Sequential

# 20 looks during the first 1,000 rows, and then one after each further 1,000.
LOOKS: Final = *range(0, 1000, 50), *range(1000, 20_001, 1000)
COMMON: Final = 0.8
SCORER: Final = Scorer(Sequential(Dense(1), shape=(1,), loss="squared-error"))


def lasting_errors(rng: np.random.Generator, correlation: float, variance: float) -> Float32Array:
    steps = rng.normal(0, variance**0.5, LOOKS[-1])
    steps[1:] *= (1 - correlation**2) ** 0.5
    errors = accumulate(steps.tolist(), lambda last, step: correlation * last + step)
    return np.fromiter(errors, np.float32)[:, None]


def is_ever_told(seed: int, correlation: float, ratio: float = 1.0) -> bool:
    """ratio: of the error together to that alone."""
    rng = np.random.default_rng(seed)
    common = lasting_errors(rng, correlation, COMMON)
    together = np.float32(ratio) * (common + lasting_errors(rng, correlation, 1 - COMMON))
    alone = common + lasting_errors(rng, correlation, 1 - COMMON)
    record = Record(SCORER)
    for first, end in pairwise(LOOKS):
        rows = np.arange(first, end)
        targets = np.zeros((len(rows), 1), np.float32)
        record.add(FIRST_NUMBER + rows, targets, together[rows], alone[rows], len(rows))
        figures = record.figures()
        if figures is not None and figures.gain.verdict == "gain":
            return True
    return False


@pytest.mark.long
def test_looking_again_and_again_at_lasting_errors_seldom_makes_a_gain_up():
    assert sum(is_ever_told(seed, 0.9) for seed in range(20)) <= 2
    assert is_ever_told(0, 0.9, ratio=0.75)
