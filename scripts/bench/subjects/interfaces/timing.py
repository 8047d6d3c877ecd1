"""Processor time of calls, and its ratio to that of a peer."""

import time
from collections.abc import Callable
from itertools import count
from statistics import median
from typing import Final

from scripts.bench.common.figures import Figures, small

BATCHES: Final = 5
BATCH_S: Final = small(0.1, 0.001)


def time_call(call: Callable[[int], object]) -> float:
    """Seconds for one call, as the median of some batches. Each call gets another number.

    The first call loads code, and does not count.
    """
    numbers = count()
    call(next(numbers))
    batches = []
    for _ in range(BATCHES):
        start_s = time.process_time()
        calls = 0
        while time.process_time() - start_s < BATCH_S:
            # Reading the clock takes a microsecond, so quick calls run in ever larger groups.
            group = calls + 1
            for _ in range(group):
                call(next(numbers))
            calls += group
        batches.append((time.process_time() - start_s) / calls)
    return median(batches)


def add_ratio(
    figures: Figures, name: str, own_s: float, peer_s: float, target: float | None = None
) -> None:
    figures.note(f"{name}-time", [1e3 * own_s], "ms")
    if target is None:
        figures.note(name, [own_s / peer_s], "x")
    else:
        figures.add(name, own_s / peer_s, "x", "<=", target)
