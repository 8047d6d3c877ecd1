"""Measures how many true values the 90 % intervals hold if labels come four to eight hours late.

A node learns a history. It is then asked for each further row, and gets the labels in batches.

ways  ids: a program asks with an id, and later gives the value for that id.
      log: a logger's file grows without its targets, and the values come with their times.
"""

import time
from collections.abc import Mapping, Sequence
from functools import partial
from itertools import product
from typing import Any, Final

import numpy as np
import trio

from scripts.bench.common.figures import Figures, progress, small
from scripts.bench.subjects.calls.taught import Log, add_node, call, simulate, teach
from tests.simulation.drafted import Drafted

WAYS: Final = "ids", "log"
HISTORY: Final = small(500, 120)
ASKED: Final = small(1200, 96)
# With a row every ten minutes, a batch of four hours comes four hours after its last row.
STEP_S: Final = 600
BATCH: Final = 24
# The node makes these rounds after each of these numbers of rows.
ROWS_AT_ONCE: Final = 6
ROUNDS: Final = 2
FIRST_ROUNDS: Final = 40
HELD_MIN: Final = 87.0
HELD_MAX: Final = 93.0


def _lines(log: Log, times: Sequence[str], rows: range, *, has_targets: bool) -> str:
    cells = ((times[x], *log.readings[x], log.truth[x] if has_targets else "") for x in rows)
    return "".join(",".join(map(str, row)) + "\n" for row in cells)


async def share_held(log: Log, way: str, cluster: Drafted, *, history: int = HISTORY) -> float:
    """The percentage of the rows after the history that their intervals hold."""
    count = len(log.truth)
    first = np.datetime64(int(time.time()) - 2 * count * STEP_S, "s")
    times = [f"{first + np.timedelta64(row * STEP_S, 's')}Z" for row in range(count)]
    path = cluster.folder / "rows.csv"
    if way == "log":
        header = ",".join(["time", *log.inputs, log.target])
        path.write_text(f"{header}\n{_lines(log, times, range(history), has_targets=True)}")
        node = cluster.found_by("device", target=log.target, data=str(path), folder_interval_s=1)
    else:
        node = add_node(cluster, log.target)
    readings = log.named_readings()
    held = []

    def name(row: int) -> dict[str, Any]:
        return {"id": row} if way == "ids" else {"time": times[row]}

    async with cluster.open():
        if way == "ids":
            await teach(node, log.part(0, history))
        await trio.sleep(FIRST_ROUNDS)
        for end in range(history + ROWS_AT_ONCE, count + 1, ROWS_AT_ONCE):
            rows = range(end - ROWS_AT_ONCE, end)
            questions = [{"readings": readings[row], **name(row)} for row in rows]
            replies = await call(node, "predict", questions)
            for row, reply in zip(rows, replies, strict=True):
                low, high = reply["interval"]
                held.append(low <= log.truth[row] <= high)
            if way == "log":
                with path.open("a") as file:
                    file.write(_lines(log, times, rows, has_targets=False))
            await trio.sleep(ROUNDS)
            if (end - history) % BATCH == 0 and end - history > BATCH:
                due = range(end - 2 * BATCH, end - BATCH)
                await call(node, "learn", [{"value": log.truth[x], **name(x)} for x in due])
    return 100 * float(np.mean(held))


def measure(figures: Figures, fleets: Mapping[str, Sequence[Log]]) -> None:
    for (name, logs), way in product(fleets.items(), WAYS):
        newest = (log.take(np.arange(len(log.truth))[-HISTORY - ASKED :]) for log in logs)
        shares = [simulate(partial(share_held, log, way)) for log in newest]
        progress(f"{name}, by {way}: {np.round(shares, 1)}")
        figures.note(f"held-{name}-{way}", shares, "%")
        figures.add(f"held-least-{name}-{way}", min(shares), "%", ">=", HELD_MIN)
        figures.add(f"held-most-{name}-{way}", max(shares), "%", "<=", HELD_MAX)
