"""Noised counts of units, for known cases and for words that only the rows know.

A word that one unit alone has must not appear. It does if its noise exceeds the threshold, and that
chance is a part of delta.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Sequence
from statistics import NormalDist
from typing import Final

import numpy as np

from gossipfl.cluster.privacy.accountant import DELTA, delta_of
from gossipfl.cluster.privacy.noise import GRID, RandomBytes, blurred
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.cluster.privacy.units import Units
from gossipfl.common.arrays import Float64Array, Mask

# This share of a cost buys no accuracy. The delta that it leaves unused covers the threshold.
RESERVE: Final = 0.05


def noised_counts(
    cases: Mask, units: Units, cost: float, random_bytes: RandomBytes
) -> Float64Array:
    """f64[k] for bool[k, n], where a row is in one case at most.  cost: as mu squared."""
    return blurred(cases @ units.weights, 1 / math.sqrt(cost), random_bytes)


def delta_of_words(cost: float, privacy: Privacy) -> float:
    """The chance that a word of one unit alone is found.

    Delta is convex in mu squared. So each reserve frees at least its share of what all would free.
    """
    freed = DELTA - delta_of(privacy.epsilon, math.sqrt((1 - RESERVE) * privacy.budget))
    return freed * cost / privacy.budget


def frequent_words(
    words: Sequence[str],
    units: Units,
    cost: float,
    random_bytes: RandomBytes,
    *,
    privacy: Privacy,
    votes_max: int = 1,
) -> list[str]:
    """The words that many units have, the highest noised count first.

    words: of each row, or "".  votes_max: a unit counts for this many of its most frequent ones.
    """
    votes = defaultdict[str, float](float)
    for places in units.members:
        own = Counter(words[place] for place in places if words[place]).most_common(votes_max)
        for word, _ in own:
            votes[word] += 1 / math.sqrt(len(own))
    sigma = 1 / math.sqrt((1 - RESERVE) * cost)
    deviations = -NormalDist().inv_cdf(delta_of_words(cost, privacy) / votes_max)
    threshold = 1 + sigma * (deviations + GRID)
    counts = blurred(np.array([*votes.values()]), sigma, random_bytes)
    ranked = sorted(zip(counts, votes, strict=True), reverse=True)
    return [word for count, word in ranked if count > threshold]
