"""Which members of a course share noise, and how well that protects each of them.

The noise of all members together has the covariance S = own^2 I + pair^2 L, where L is the
Laplacian of the partner graph. An observer of all messages sees a member's gradients with a noise
of variance 1 / (S^-1)_ii. A member that conspires with the observer knows the noise that it shares
with others, so it is removed from the graph first.
"""

import hashlib
import math
from collections.abc import Sequence
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float64Array

Graph = NDArray[np.bool_]
# Each distance gives a member two partners. More partners take time and need hardly less noise.
DISTANCES: Final = 8


def partner_graph(members: Sequence[bytes], salt: bytes) -> Graph:
    """bool[n, n]: which members are partners. It is the same on all nodes.

    Up to 18 members are all partners of each other. More members form a ring in random order, and
    are partners at 8 random distances. So all have 16 partners, and are protected equally.
    salt: at most 64 bytes, different for each course.
    """
    count = len(members)
    half = (count - 1) // 2
    if half <= DISTANCES:
        return ~np.eye(count, dtype=np.bool_)
    order = np.array(_shuffled(members, salt))
    distances = _shuffled([each.to_bytes(4, "big") for each in range(half)], salt)[:DISTANCES]
    graph = np.zeros((count, count), np.bool_)
    for distance in distances:
        graph[order, np.roll(order, distance + 1)] = True
    return graph | graph.T


def _shuffled(items: Sequence[bytes], salt: bytes) -> list[int]:
    """The positions of the items, in an order that depends on their hashes."""
    hashes = [hashlib.blake2b(item, digest_size=16, key=salt).digest() for item in items]
    return sorted(range(len(items)), key=hashes.__getitem__)


def covariance(graph: Graph, own: float, pair: float) -> Float64Array:
    """S f64[n, n], the covariance of one parameter's noise on all members."""
    links = graph.astype(np.float64)
    return own**2 * np.eye(len(graph)) + pair**2 * (np.diag(links.sum(1)) - links)


def exposure(graph: Graph, own: float, pair: float, member: int = 0) -> float:
    """1 / sigma^2 of one step of a member, if the worst other member conspires.

    In a graph of `partner_graph`, it is the same for all members.
    """
    # One inverse serves for all possible conspirators c. To remove c from S is one step of an
    # elimination. The noise that c shares ends with a correction of the rank of its partners.
    inverse = np.linalg.inv(covariance(graph, own, pair))
    worst = 0.0
    for c in range(len(graph)):
        if c == member:
            continue
        partners = np.flatnonzero(graph[c])
        column = inverse[:, c]
        found = inverse[member, member] - column[member] ** 2 / column[c]
        if pair and partners.size:
            own_part = inverse[member, partners] - column[member] * column[partners] / column[c]
            part = inverse[np.ix_(partners, partners)]
            part = part - np.outer(column[partners], column[partners]) / column[c]
            core = np.eye(len(partners)) / pair**2 - part
            found += own_part @ np.linalg.solve(core, own_part)
        worst = max(worst, float(found))
    return worst


def own_noise(graph: Graph, sigma: float, pair: float) -> float:
    """The smallest own noise with which each member is protected as by `sigma` alone.

    The result is rounded up, so that other computers find the limit kept too.
    """
    low = sigma / math.sqrt(len(graph)) / 2
    high = sigma
    while high - low > 1e-3 * sigma:
        middle = (low + high) / 2
        kept = exposure(graph, middle, pair) <= 1 / sigma**2
        low, high = (low, middle) if kept else (middle, high)
    return high
