"""The neighbour with which a node exchanges next, and the weight of nodes that only follow."""

from collections.abc import Callable, Iterable, Sequence
from typing import Final

import numpy as np

from gossipfl.protocol.gossip.health import CLAIM_ALL, CLAIM_ONE
from gossipfl.protocol.gossip.link import Applied

# Share of the exchanges that a node keeps for neighbours that train, if there are any. The others
# also open exchanges themselves.
TRAINING: Final = 0.75
# Almost all neighbours are ready. Trying a few at random is faster than checking all of them.
GUESSES: Final = 4


def choose_neighbour[T](
    neighbours: Sequence[T], is_ready: Callable[[T], bool], rng: np.random.Generator
) -> T | None:
    """One of the neighbours that are ready for an exchange, each equally likely, or None.

    `kernels/simulation/events.py` does the same for large simulations.
    """
    for _ in range(GUESSES if neighbours else 0):
        other = neighbours[int(rng.random() * len(neighbours))]
        if is_ready(other):
            return other
    ready = [other for other in neighbours if is_ready(other)]
    return ready[int(rng.random() * len(ready))] if ready else None


def prefer_training[T](
    neighbours: Sequence[T], follows: Callable[[T], bool], rng: np.random.Generator
) -> Sequence[T]:
    """The neighbours to choose from: mostly only those that train.

    follows: see `only_follows`.
    """
    training = [other for other in neighbours if not follows(other)]
    has_both_kinds = 0 < len(training) < len(neighbours)
    if has_both_kinds and rng.random() < TRAINING:
        return training
    return neighbours


def only_follows(exchange: Applied) -> bool:
    """Whether the neighbour seems to have no labels, so that exchanges with it teach little.

    It does not train, and its weight is at most half of ours. Nodes that are new to a cluster claim
    one sample, and need exchanges.
    """
    ours = exchange.ours
    theirs = exchange.theirs
    only_we_train = ours.activity > 0 and theirs.activity == 0
    return only_we_train and 1 < theirs.samples <= ours.samples / 2


def only_rests(exchange: Applied) -> bool:
    """Whether the neighbour has labels and does not train at the moment.

    A false yes is the worse mistake: only this node would fade its control variate, and the shared
    model would drift away from its rows. So no weight of `weight_between` counts.
    """
    theirs = exchange.theirs
    is_claim = theirs.samples in (CLAIM_ONE, CLAIM_ALL)
    may_follow = theirs.samples.bit_count() == 1 or theirs.samples <= exchange.ours.samples / 2
    has_labels = not (is_claim or may_follow)
    return has_labels and not theirs.activity


def weight_between(claims: Iterable[int]) -> int:
    """The weight of a node without labels, from the samples that its neighbours claim.

    A high weight would slow down what they learn, but with almost none the node would pass nothing
    on. So it is half of their mean. It falls with the distance to the labelled nodes. So however
    many others there are, together they weigh less than these.
    """
    weights = [samples for samples in claims if 0 < samples < CLAIM_ALL]
    if not weights:
        return 1
    half_mean = sum(weights) // (2 * len(weights))
    # A power of 2 rarely changes, and messages omit numbers that have not changed.
    return 1 << max(0, half_mean.bit_length() - 1)
