"""The network in arrays: links, messages, and nodes that go offline and return.

The two ends of a link differ by one exchange at most. So a link needs one anchor and no digests,
and only the length of a payload is computed.
"""

from itertools import chain
from typing import Any

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.kernels.simulation import columns as c
from gossipfl.lab.simulation.churn import Churn, OnOff
from gossipfl.lab.simulation.scenario import Conditions
from gossipfl.learning.trainer.execution import aligned_zeros
from gossipfl.topologies.links import Adjacency

Clocks = NDArray[np.uint64]
Numbers = NDArray[np.int64]
Short = NDArray[np.int32]
FIRST_MESSAGES = 64


def make_links(adjacency: Adjacency, clocks: Clocks) -> tuple[Numbers, Short, Short]:
    """The course and the state of each link, and each node's ends of its links, in the order of its
    neighbours.

    clocks: of the nodes. They receive the place of each node's ends.
    """
    nodes = len(adjacency)
    counts = np.fromiter(map(len, adjacency), np.int64, nodes)
    others = np.fromiter(chain.from_iterable(adjacency), np.int64, int(counts.sum()))
    clocks[:, c.LINKS], clocks[:, c.FIRST_LINK] = counts, np.cumsum(counts) - counts
    own = np.repeat(np.arange(nodes), counts)
    pairs = np.minimum(own, others) * nodes + np.maximum(own, others)
    known, link = np.unique(pairs, return_inverse=True)
    courses = aligned_zeros((len(known), c.COURSE_NUMBERS), np.int64)
    courses[:, c.LOW], courses[:, c.HIGH] = np.divmod(known, nodes)
    courses[:, [c.OPENED, c.OPENED + 1]] = c.CLOSED
    links = np.full((len(known), c.LINK_NUMBERS), -1, np.int32)
    return courses, links, (2 * link + (own > others)).astype(np.int32)


def find_latencies(courses: Numbers, conditions: Conditions, seed: int) -> NDArray[np.float64]:
    """Seconds that a message takes from each end of each link, or one number for all."""
    if conditions.latency_spread == 1:
        return np.array([conditions.latency_s], np.float64)
    ways = courses[:, [c.LOW, c.HIGH, c.HIGH, c.LOW]].reshape(-1, 2).tolist()
    return np.array([conditions.latency_of(seed, *way) for way in ways], np.float64)


class Mail:
    """Room for the content of messages. It grows when all messages are in use.

    sides: the kernels' arrays (numbers, indices, values) of the messages.
    """

    def __init__(self, entries: int, state: NDArray[np.int64]) -> None:
        """entries: of the longest message.  state: of the run, which has the unused messages."""
        self._state = state
        self.sides = (
            np.zeros((0, c.MESSAGE_NUMBERS), np.int32),
            np.empty((0, entries), np.int32),
            np.empty((0, entries), np.float32),
        )
        self.grow()

    def grow(self) -> None:
        """Double the room. No message may be unused."""
        before = len(self.sides[0])
        added = before or FIRST_MESSAGES
        grown: list[NDArray[Any]] = [
            np.concatenate([each, np.zeros((added, each.shape[1]), each.dtype)])
            for each in self.sides
        ]
        numbers, indices, values = grown
        numbers[before:, c.NEXT] = np.arange(before + 1, before + added + 1)
        self.sides = numbers, indices, values
        self._state[c.FREE] = before
        self._state[c.FREE_COUNT] = added


def grow_ways(ways: NDArray[np.int64]) -> NDArray[np.int64]:
    """Twice the room for messages on their way."""
    added = np.empty((len(ways) or FIRST_MESSAGES, c.EVENT_NUMBERS), np.int64)
    return np.concatenate([ways, added])


@frozen(eq=False)
class Switches:
    """away: whether each node is offline at the start, uint8[n].
    times_s: when the first switches happen, float64[k].  turns: the kernels' array of them.
    means_s: mean times of nodes that alternate: online, offline.
    """

    away: NDArray[np.uint8]
    times_s: NDArray[np.float64]
    turns: NDArray[np.int32]
    means_s: tuple[float, float] = (0.0, 0.0)


def make_switches(churn: Churn | None, nodes: int, rng: np.random.Generator) -> Switches:
    """What `churn.start` schedules. Raises ConfigError like it."""
    away = np.zeros(nodes, np.uint8)
    if churn is None or not churn.happens:
        return Switches(away, np.empty(0), np.empty((0, 2), np.int32))
    if isinstance(churn, OnOff):
        first = np.array([churn.draw_first(rng) for _ in range(nodes)])
        turns = np.stack([np.arange(nodes), np.full(nodes, c.ALTERNATES)], 1).astype(np.int32)
        means_s = churn.mean_s(online=True), churn.mean_s(online=False)
        return Switches((first[:, 0] == 0).astype(np.uint8), first[:, 1].copy(), turns, means_s)
    times_s, *turn = zip(*churn.ordered(nodes), strict=True)
    return Switches(away, np.array(times_s, np.float64), np.array(turn, np.int32).T.copy())
