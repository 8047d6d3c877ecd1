"""Measures how often a node ever says "gain" of two equal models, and of a better one.

The errors of both models correlate by 0.8 with each other, and as stated from row to row. An owner
looks 20 times during the first 1,000 rows, and then after each further 1,000, up to 20,000.
"""

from itertools import accumulate, pairwise
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array
from gossipfl.data.dataset import FIRST_NUMBER
from gossipfl.learning.answers.record import Record
from gossipfl.learning.answers.scoring import Scorer
from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import Sequential
from scripts.bench.common.figures import Figures, make_parser, progress, small

LOOKS: Final = *range(0, 1000, 50), *range(1000, 20_001, 1000)
COMMON: Final = 0.8
# The correlation of successive errors, and the most equal models that may get "gain", in percent.
TARGETS: Final = {0.0: 5, 0.9: 10, 0.98: 20}
BETTER: Final = 0.75
SCORER: Final = Scorer(Sequential(Dense(1), shape=(1,), loss="squared-error"))


def _errors(rng: np.random.Generator, correlation: float, variance: float) -> Float32Array:
    steps = rng.normal(0, variance**0.5, LOOKS[-1])
    steps[1:] *= (1 - correlation**2) ** 0.5
    errors = accumulate(steps.tolist(), lambda last, step: correlation * last + step)
    return np.fromiter(errors, np.float32)[:, None]


def is_ever_told(seed: int, correlation: float, ratio: float = 1.0) -> bool:
    """ratio: of the error together to that alone."""
    rng = np.random.default_rng(seed)
    common = _errors(rng, correlation, COMMON)
    together = np.float32(ratio) * (common + _errors(rng, correlation, 1 - COMMON))
    alone = common + _errors(rng, correlation, 1 - COMMON)
    record = Record(SCORER)
    for first, end in pairwise(LOOKS):
        rows = np.arange(first, end)
        targets = np.zeros((len(rows), 1), np.float32)
        record.add(FIRST_NUMBER + rows, targets, together[rows], alone[rows], len(rows))
        figures = record.figures()
        if figures is not None and figures.gain.verdict == "gain":
            return True
    return False


def main() -> None:
    asked = make_parser(__doc__, "30 pairs of models instead of 100").parse_args()
    seeds = range(small(30, 1) if asked.quick else 100)
    figures = Figures()
    for correlation, most in TARGETS.items():
        progress(f"correlation {correlation}")
        name = f"{100 * correlation:.0f}"
        equal = [is_ever_told(seed, correlation) for seed in seeds]
        figures.add(f"equal_told_{name}", 100 * float(np.mean(equal)), "%", "<=", most)
        better = [is_ever_told(seed, correlation, BETTER) for seed in seeds]
        figures.note(f"better_told_{name}", [100 * float(np.mean(better))], "%")
    figures.finish()
