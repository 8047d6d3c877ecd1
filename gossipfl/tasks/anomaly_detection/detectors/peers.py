"""Finds the column in which a machine has always differed from the other machines.

That can be a fault, but also another size or setpoint, and readings cannot tell these apart. So the
result is a note. It changes no score.

With the others' mean in place of its own, a smaller machine would be one endless event, which hides
its real faults.
"""

from collections.abc import Iterator, Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array
from gossipfl.data.transforms.constants import rounding_step
from gossipfl.tasks.anomaly_detection.detectors.states import State, States

# States with a smaller share of the rows are neither told nor compared.
SHARE_MIN: Final = 0.05
# At least this number of other machines, and this share of them, have to agree.
OTHERS_MIN: Final = 2
MAJORITY: Final = 2 / 3
# They agree if their offsets from this machine differ by at most this share of the median offset.
AGREEMENT: Final = 0.2
# Machines are never quite alike, so the offset is at least this multiple of the own limit.
SCORE_MIN: Final = 1.5
# In the other columns, a machine that counts is within this share of the own limits, in each main
# state. With a wider share, healthy machines of another size would differ.
ALIKE: Final = 0.25
# Other devices get a mean in steps of at most this many deviations.
STEP: Final = 0.25


@attrs.frozen
class Difference:
    """offset: the own readings minus those of the other machines, in the unit of the column.

    machines: number of those that agree.  score: the offset as a multiple of the own limit.
    """

    column: int
    offset: float
    machines: int
    score: float


def typical(states: States) -> Float32Array:
    """f32[s, c]: the rounded mean readings in the main states, for other devices."""
    return np.stack([_rounded_mean(each) for each in _main(states)])


def _rounded_mean(state: State) -> Float32Array:
    """The exact mean of a constant column would be its reading."""
    mean = state.mean.astype(np.float64)
    # A column that never changes has a huge deviation, and a size of 0 has no step.
    finest = np.minimum(STEP * state.units.min(axis=0), rounding_step(mean))
    steps = np.exp2(np.floor(np.log2(np.maximum(finest, np.finfo(np.float32).tiny))))
    return np.asarray(steps * np.rint(mean / steps), np.float32)


def find_difference(states: States, others: Sequence[Float32Array]) -> Difference | None:
    """A machine that differs in several columns works at another load, and has none.

    others: `typical` of each.
    """
    main = _main(states)
    paired = [_paired(main, x) for x in others if len(x) and x.shape[1] == states.columns]
    if len(paired) < OTHERS_MIN:
        return None
    found = _differences(main, np.stack(paired, axis=1))
    return max(found, key=lambda each: each.score, default=None)


def _main(states: States) -> list[State]:
    return [each for each in states.known if each.share >= SHARE_MIN]


def _differences(main: Sequence[State], theirs: Float32Array) -> Iterator[Difference]:
    """theirs: f32[s, m, c], the means of each other machine in each of these states."""
    for state, means in zip(main, theirs, strict=True):
        distances = state.distances(means)[0]
        middle = np.median(distances, axis=0)
        kind, column = np.unravel_index(np.abs(middle).argmax(), middle.shape)
        offset = middle[kind, column]
        score = float(abs(offset) / state.limits[kind, column])
        agree = np.abs(distances[:, kind, column] - offset) <= AGREEMENT * abs(offset)
        rest = np.where(np.arange(len(state.mean)) == column, np.nan, theirs)
        for own, each in zip(main, rest, strict=True):
            agree &= (np.abs(own.distances(each)[0]) < ALIKE * own.limits).all(axis=(1, 2))
        if score >= SCORE_MIN and agree.sum() >= max(OTHERS_MIN, MAJORITY * len(means)):
            apart = -float(offset * state.units[kind, column])
            yield Difference(int(column), apart, int(agree.sum()), score)


def _paired(main: Sequence[State], means: Float32Array) -> Float32Array:
    """f32[s, c]: for each state the means that fit it best in most columns.

    The best fit is taken first, and is used again only if no other one is left. Otherwise a small
    machine that runs would be compared with a large one that rests.
    """
    costs = np.stack([np.log1p(np.abs(x.distances(means)[0][:, 0])).sum(axis=1) for x in main])
    places = costs.argmin(axis=1)
    for _ in range(min(costs.shape)):
        own, other = np.unravel_index(costs.argmin(), costs.shape)
        places[own] = other
        costs[own] = np.inf
        costs[:, other] = np.inf
    found: Float32Array = means[places]
    return found
