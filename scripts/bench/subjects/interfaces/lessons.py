"""The processor time of lessons, with the rounds and refits that follow them.

The node syncs each call to the disk. river's forest stores nothing, so a second peer adds what a
user would build: one SQLite transaction for each lesson.
"""

import json
import sqlite3
import tempfile
import time
from contextlib import closing
from pathlib import Path
from typing import Any, Final

from scripts.bench.common.figures import Figures, small
from scripts.bench.subjects.interfaces.learners import KNOWN, PATIENCE_S, taught_forest, taught_node
from scripts.bench.subjects.interfaces.pump import as_dicts, make_log, sensor_names
from scripts.bench.subjects.interfaces.timing import add_ratio

TAUGHT: Final = small(500, 5)
LAST_ROUNDS: Final = 2
# The target and the number of sensors of each log, and the ratio at which its single lessons aim.
LOGS: Final = {"value": ("power", 10, 2), "wide": ("power", 200, 2), "class": ("state", 10, 10)}


def _time_stored_forest(forest: Any, lessons: list[tuple[dict[str, Any], Any]]) -> float:
    """Seconds for each lesson. The database is synced like the node's, and on the same disk."""
    with (
        tempfile.TemporaryDirectory() as folder,
        closing(sqlite3.connect(Path(folder, "lessons.db"))) as db,
    ):
        db.execute("PRAGMA journal_mode=WAL")
        db.execute("PRAGMA synchronous=FULL")
        db.execute("CREATE TABLE lessons(time_s REAL, readings TEXT, truth)")
        start_s = time.process_time()
        for readings, truth in lessons:
            row = time.time(), json.dumps(readings), truth
            with db:
                db.execute("INSERT INTO lessons VALUES(?, ?, ?)", row)
            forest.learn_one(readings, truth)
        return (time.process_time() - start_s) / len(lessons)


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
        stored_s = _time_stored_forest(taught_forest(log, names, target), singles)

        with taught_node(log, names, target) as node:
            start_s = time.process_time()
            for readings, truth in singles:
                node.learn(truth, readings=readings)
            node.wait(node.status()["rounds"] + LAST_ROUNDS, PATIENCE_S)
            middle_s = time.process_time()
            node.learn(truths[TAUGHT:], readings=rows[TAUGHT:])
            node.wait(node.status()["rounds"] + LAST_ROUNDS, PATIENCE_S)
            end_s = time.process_time()
        single_s = (middle_s - start_s) / TAUGHT
        add_ratio(figures, f"learn-{name}", single_s, forest_s, aim)
        figures.add(f"learn-{name}-stored", single_s / stored_s, "x", "<=", 1)
        add_ratio(figures, f"learn-{name}-list", (end_s - middle_s) / TAUGHT, forest_s)
