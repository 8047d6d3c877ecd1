"""The processor time of lessons, with the rounds and refits that follow them.

The node syncs each call to the disk, and river's forest stores nothing.
"""

import time
from typing import Final

from scripts.bench.common.figures import Figures, small
from scripts.bench.subjects.interfaces.learners import KNOWN, PATIENCE_S, taught_forest, taught_node
from scripts.bench.subjects.interfaces.pump import as_dicts, make_log, sensor_names
from scripts.bench.subjects.interfaces.timing import add_ratio

TAUGHT: Final = small(500, 5)
LAST_ROUNDS: Final = 2
# The target and the number of sensors of each log, and the ratio at which its single lessons aim.
LOGS: Final = {"value": ("power", 10, 2), "wide": ("power", 200, 2), "class": ("state", 10, 10)}


def measure(figures: Figures, seed: int, is_quick: bool) -> None:
    for name, (target, sensors, aim) in LOGS.items():
        log = make_log(seed, KNOWN + 2 * TAUGHT, sensors)
        names = sensor_names(sensors)
        rows = as_dicts(log[KNOWN:], names)
        truths = log[target][KNOWN:].tolist()
        singles = [*zip(rows[:TAUGHT], truths[:TAUGHT], strict=True)]

        forest = taught_forest(log, names, target)
        start_s = time.process_time()
        for readings, truth in singles:
            forest.learn_one(readings, truth)
        forest_s = (time.process_time() - start_s) / TAUGHT

        with taught_node(log, names, target) as node:
            start_s = time.process_time()
            for readings, truth in singles:
                node.learn(truth, readings=readings)
            node.wait(node.status()["rounds"] + LAST_ROUNDS, PATIENCE_S)
            middle_s = time.process_time()
            node.learn(truths[TAUGHT:], readings=rows[TAUGHT:])
            node.wait(node.status()["rounds"] + LAST_ROUNDS, PATIENCE_S)
            end_s = time.process_time()
        add_ratio(figures, f"learn-{name}", (middle_s - start_s) / TAUGHT, forest_s, aim)
        add_ratio(figures, f"learn-{name}-list", (end_s - middle_s) / TAUGHT, forest_s)
