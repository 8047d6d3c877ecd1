"""Corrects the probabilities of a classifier, so that it is right in 90 % of the rows for which it
claims 90 %.

Models claim too much for machines and people that they hardly know. Dividing the outputs by one
number, the temperature, moves all probabilities without changing the predicted classes. It follows
from validation rows, which are counted by the probability that the model claimed for its answer.

Training and exchanges use the plain outputs. Files have the temperature in the last layer, so
earlier releases and other programs read them as before. Files of private clusters leave it out,
because it follows from the rows of one device. Few rows change little, because temperatures far
from 1 are taken as unlikely.
"""

from functools import lru_cache
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.records import frozen

# Most models claim above 90 % for most rows, so the ranges are narrow there.
EDGES: Final = np.array([
    *(0.1, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9),
    *(0.925, 0.95, 0.97, 0.98, 0.99, 0.995, 0.999),
])  # fmt: skip
RANGES: Final = len(EDGES) + 1
# What the last range stands for. Its middle would count a single wrong answer for too much.
NEARLY_SURE: Final = 0.9997
# Natural logarithms of the temperatures that are compared. Before any row is counted, they are
# normally distributed around 0 (scripts/bench/tables calibration).
LOGARITHMS: Final = np.linspace(-1.2, 2.3, 71)


@frozen(eq=False)
class Claims:
    """claimed: f64[n], the probability of each answer.  right: bool[n].

    Both are [n, k] if rows have several labels.
    """

    claimed: NDArray[np.float64]
    right: NDArray[np.bool_]


def find_temperature(claims: Claims, classes: int) -> float:
    """The mean of the temperatures that explain these answers.

    classes: their number. Those that were not the answer count as equally likely.
    """
    places = 2 * np.searchsorted(EDGES, claims.claimed) + claims.right
    wrong, right = np.bincount(places.ravel(), minlength=2 * RANGES).reshape(RANGES, 2).T
    of_right, of_wrong = _costs_of_answers(classes)
    costs = of_right @ right + of_wrong @ wrong
    costs += LOGARITHMS**2 / 2
    likely = np.exp(costs.min() - costs)
    return float(likely @ np.exp(LOGARITHMS) / likely.sum())


@lru_cache(maxsize=4)
def _costs_of_answers(classes: int) -> tuple[NDArray[np.float64], NDArray[np.float64]]:
    """The losses f64[temperatures, RANGES] of a right answer, and those of a wrong one."""
    edges = np.concatenate([[0], EDGES, [1]])
    claimed = np.maximum((edges[:-1] + edges[1:]) / 2, 1 / classes + 0.01)
    claimed[-1] = NEARLY_SURE
    odds = np.log(claimed) - np.log((1 - claimed) / (classes - 1))
    corrected = odds / np.exp(LOGARITHMS)[:, None] - np.log(classes - 1)
    return np.logaddexp(0, -corrected), np.logaddexp(0, corrected)
