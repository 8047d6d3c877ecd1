"""The processor time of single lessons, and the peak memory, while a node grows old.

A node's memory grows with its training rows, until it has `--rows-max` of them. With the rows for
validation, that takes about 110,000 lessons. So two further stages follow the single lessons.
They begin with lists, which bring the same rows in a tenth of the time.
"""

import time
from typing import Final

import gossipfl
from gossipfl.common.systems.memory import peak_bytes
from scripts.bench.common.figures import Figures, small
from scripts.bench.subjects.interfaces.learners import KNOWN, taught_node
from scripts.bench.subjects.interfaces.pump import as_dicts, make_log, sensor_names

TARGET: Final = "power"
NAMES: Final = sensor_names(10)
# Lessons are made in blocks of this many, so that they add nothing to the memory.
BLOCK: Final = small(1000, 1)
# The blocks of each stage: those that come as lists, and then those that come singly.
STAGES: Final = ((0, 10), (0, 15), (0, 25), (0, 25), (0, 25), (40, 10), (40, 10))


def _teach(node: gossipfl.Node, seed: int, rows: int, *, is_single: bool) -> float:
    """Returns the processor seconds."""
    log = make_log(seed, rows)
    readings = as_dicts(log, NAMES)
    truths = log[TARGET].tolist()
    start_s = time.process_time()
    if is_single:
        for row, truth in zip(readings, truths, strict=True):
            node.learn(truth, readings=row)
    else:
        node.learn(truths, readings=readings)
    return time.process_time() - start_s


def measure(figures: Figures, seed: int, is_quick: bool) -> None:
    rows = max(1, BLOCK // 10) if is_quick else BLOCK
    blocks = 0
    with taught_node(make_log(seed, KNOWN), NAMES, TARGET) as node:
        first_bytes = peak_bytes()
        for listed, singles in STAGES:
            single_s = 0.0
            for place in range(listed + singles):
                blocks += 1
                is_single = place >= listed
                used_s = _teach(node, 1000 * seed + blocks, rows, is_single=is_single)
                if is_single:
                    single_s += used_s
            figures.note(f"life-{blocks}-time", [1e3 * single_s / (singles * rows)], "ms")
            figures.note(f"life-{blocks}-memory", [(peak_bytes() - first_bytes) / 1e6], "MB")
