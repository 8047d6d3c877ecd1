"""Processor time of calls, and its ratio to that of a peer."""

import time
from collections.abc import Callable, Iterator
from itertools import count, islice
from typing import Final

from scripts.bench.common.figures import Figures, small

BATCHES: Final = 5
BATCH_S: Final = small(0.1, 0.001)
Call = Callable[[int], object]


def time_beside(own: Call, peer: Call) -> tuple[float, float]:
    """Seconds for one call of each, from the pair of batches with the median ratio.

    They take turns, because a shared machine can be slow for a while. All threads count for
    gossipfl, and only this one for the peer. Each call gets another number.
    """
    own_batches = _time_batches(own, time.process_time)
    peer_batches = _time_batches(peer, time.thread_time)
    pairs = islice(zip(own_batches, peer_batches, strict=True), BATCHES)
    return sorted(pairs, key=lambda pair: pair[0] / pair[1])[BATCHES // 2]


def _time_batches(call: Call, clock: Callable[[], float]) -> Iterator[float]:
    """Seconds for one call in each batch. The first call loads code, and does not count."""
    numbers = count()
    call(next(numbers))
    while True:
        start_s = clock()
        calls = 0
        while clock() - start_s < BATCH_S:
            # Reading the clock takes a microsecond, so quick calls run in ever larger groups.
            group = calls + 1
            for _ in range(group):
                call(next(numbers))
            calls += group
        yield (clock() - start_s) / calls


def add_ratio(
    figures: Figures, name: str, own_s: float, peer_s: float, target: float | None = None
) -> None:
    figures.note(f"{name}-time", [1e3 * own_s], "ms")
    if target is None:
        figures.note(name, [own_s / peer_s], "x")
    else:
        figures.add(name, own_s / peer_s, "x", "<=", target)
