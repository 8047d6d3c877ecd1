"""Intervals hold what they claim if labels come hours after their rows, and the law drifts."""

import time
from collections.abc import Sequence
from typing import Any

import numpy as np
import pytest
import trio

from gossipfl.jobs.answering import late_labels
from gossipfl.jobs.answering.quick.age import Arrival, age_of
from scripts.bench.subjects.calls.taught import Log, add_node, call, simulate, teach
from tests.simulation.drafted import Drafted

HISTORY = 120
ROWS = HISTORY + 720
# The errors grow fifteenfold here, so the intervals lag behind those on real logs.
HELD_MIN = 80
HELD_MAX = 93
# ids: a program asks with an id, and later gives the value for that id.
# log: a logger's file grows without its targets, and the values come with their times.
WAYS = "ids", "log"
# With a row every ten minutes, a batch of four hours comes four hours after its last row.
STEP_S = 600
BATCH = 24
# The node makes these rounds after each of these numbers of rows.
ROWS_AT_ONCE = 6
ROUNDS = 2
FIRST_ROUNDS = 40


def drifting_log():
    """Its level wanders ever faster, so a label says much only about the next few rows."""
    rng = np.random.default_rng(1)
    readings = rng.normal(10, 1, (ROWS, 2)).round(2)
    steps = rng.normal(0, np.linspace(0.02, 0.3, ROWS))
    truth = 20 + readings @ [2.0, -1.0] + steps.cumsum() + rng.normal(0, 0.1, ROWS)
    return Log(["flow", "heat"], "power", readings, truth.round(2))


def _lines(log: Log, times: Sequence[str], rows: range, *, has_targets: bool) -> str:
    cells = ((times[x], *log.readings[x], log.truth[x] if has_targets else "") for x in rows)
    return "".join(",".join(map(str, row)) + "\n" for row in cells)


async def share_held(log: Log, way: str, cluster: Drafted) -> float:
    """The percentage of the rows after the history that their intervals hold."""
    count = len(log.truth)
    first = np.datetime64(int(time.time()) - 2 * count * STEP_S, "s")
    times = [f"{first + np.timedelta64(row * STEP_S, 's')}Z" for row in range(count)]
    path = cluster.folder / "rows.csv"
    if way == "log":
        header = ",".join(["time", *log.inputs, log.target])
        path.write_text(f"{header}\n{_lines(log, times, range(HISTORY), has_targets=True)}")
        node = cluster.found_by("device", target=log.target, data=str(path), folder_interval_s=1)
    else:
        node = add_node(cluster, log.target)
    readings = log.named_readings()
    held = []

    def name(row: int) -> dict[str, Any]:
        return {"id": row} if way == "ids" else {"time": times[row]}

    async with cluster.open():
        if way == "ids":
            await teach(node, log.part(0, HISTORY))
        await trio.sleep(FIRST_ROUNDS)
        for end in range(HISTORY + ROWS_AT_ONCE, count + 1, ROWS_AT_ONCE):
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
            if (end - HISTORY) % BATCH == 0 and end - HISTORY > BATCH:
                due = range(end - 2 * BATCH, end - BATCH)
                await call(node, "learn", [{"value": log.truth[x], **name(x)} for x in due])
    return 100 * float(np.mean(held))


def held(way):
    return simulate(lambda cluster: share_held(drifting_log(), way, cluster))


@pytest.mark.long
@pytest.mark.parametrize("way", WAYS)
def test_late_labels_widen_the_intervals_until_they_hold(monkeypatch, way):
    tracked = held(way)
    monkeypatch.setattr(late_labels, "RATE", 0.0)
    control = held(way)
    print(tracked, control)
    assert max(control + 5, HELD_MIN) < tracked < HELD_MAX


def test_labels_by_id_are_late_also_if_the_rows_are_quick():
    """A row each second, whose label comes a minute later."""
    moments = 1000.0 + np.arange(200)
    now_s = moments[-1] + 60
    clocks = {"started_s": 0.0, "now_s": now_s, "newest_row_s": now_s}
    arrival = Arrival(1, now_s, 1.0)
    assert age_of(moments, arrival, **clocks, delay_s=60) == pytest.approx(60, abs=2)
    assert age_of(moments, arrival, **clocks, delay_s=0.1) < 2
