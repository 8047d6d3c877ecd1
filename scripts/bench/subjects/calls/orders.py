"""Measures whether the order of a history, or the way in which it arrives, spoils the answers.

A node learns earlier rows of one device, and then answers later ones at once. Each log counts
twice: with its values, and with their thirds as classes. Errors are divided by that of a node with
the shuffled rows in a file without times.

orders  recorded: as in the log.  shuffled.  sorted: by the target.
ways    call: one `learn`.  singly: one for each row.  log: a file that has just ended.
"""

import time
from collections.abc import Mapping, Sequence
from functools import partial
from itertools import product
from pathlib import Path
from typing import Any, Final

import numpy as np
import trio

from scripts.bench.common.figures import Figures, progress, small
from scripts.bench.subjects.calls.taught import Log, add_node, call, simulate
from tests.simulation.drafted import Drafted

WAYS: Final = "call", "singly", "log"
ORDERS: Final = small(("recorded", "shuffled", "sorted"), ("sorted",))
ROWS: Final = small(600, 60)
TEST_ROWS: Final = 1000
ROUNDS: Final = small(100, 10)
CLASSES: Final = np.array(["low", "middle", "high"])
# Wrong classes count as at least this share, or a few rows would decide.
WRONG_MIN: Final = 0.05
MEAN_MAX: Final = 1.15
WORST_MAX: Final = 2.0


def _with_classes(log: Log) -> Log:
    borders = np.quantile(log.truth, (1 / 3, 2 / 3))
    return log._replace(truth=CLASSES[np.digitize(log.truth, borders, right=True)])


def _write(path: Path, log: Log, *, has_times: bool) -> str:
    columns: dict[str, Any] = dict(zip(log.inputs, log.readings.T, strict=True))
    columns[log.target] = log.truth
    if has_times:
        moments = np.datetime64(int(time.time()), "s") - np.arange(len(log.truth))[::-1]
        columns = {"time": [f"{moment}Z" for moment in moments]} | columns
    lines = [columns, *zip(*columns.values(), strict=True)]
    path.write_text("".join(",".join(map(str, line)) + "\n" for line in lines))
    return str(path)


async def _error(history: Log, test: Log, way: str, cluster: Drafted) -> float:
    pairs = zip(history.named_readings(), history.truth.tolist(), strict=True)
    lessons = [{"readings": row, "value": value} for row, value in pairs]
    if way in ("file", "log"):
        path = _write(cluster.folder / "rows.csv", history, has_times=way == "log")
        node = cluster.found_by("device", target=history.target, data=path)
        calls = []
    else:
        node = add_node(cluster, history.target)
        calls = [lessons] if way == "call" else [[lesson] for lesson in lessons]
    async with cluster.open():
        for requests in calls:
            await call(node, "learn", requests)
            await trio.sleep(0.02)
        await trio.sleep(ROUNDS)
        replies = await call(node, "predict", [{"readings": x} for x in test.named_readings()])
    if test.truth.dtype.kind == "U":
        return max(WRONG_MIN, float(np.mean([reply["class"] for reply in replies] != test.truth)))
    return test.error(np.array([reply["value"] for reply in replies]))


def _ratios(log: Log) -> list[float]:
    """For each way, in each order."""
    border = len(log.truth) * 3 // 4
    recorded = log.part(0, border).spread(ROWS)
    test = log.part(border, len(log.truth)).spread(TEST_ROWS)
    histories = {
        "recorded": recorded,
        "shuffled": recorded.take(np.random.default_rng(0).permutation(len(recorded.truth))),
        "sorted": recorded.take(np.argsort(recorded.truth, kind="stable")),
    }
    usual = simulate(partial(_error, histories["shuffled"], test, "file"))
    stories = (partial(_error, histories[order], test, way) for way, order in product(WAYS, ORDERS))
    return [simulate(story) / usual for story in stories]


def measure(figures: Figures, fleets: Mapping[str, Sequence[Log]]) -> None:
    ratios = []
    for name, (log, *_) in fleets.items():
        for kind, own in ("values", log), ("classes", _with_classes(log)):
            ratios.append(_ratios(own))
            progress(f"{name}, {kind}: {np.round(ratios[-1], 2)}")
    means = np.exp(np.log(ratios).mean(0))
    for (way, order), mean in zip(product(WAYS, ORDERS), means.tolist(), strict=True):
        figures.add(f"orders-{way}-{order}", mean, "x", "<=", MEAN_MAX, runs=len(ratios))
    figures.add("orders-worst", float(np.max(ratios)), "x", "<=", WORST_MAX, runs=len(ratios))
