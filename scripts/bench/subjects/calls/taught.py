"""Whole nodes in virtual time, which a benchmark asks and teaches. A round takes a second."""

import json
import tempfile
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple

import numpy as np
import pytest
import trio
from trio.testing import MockClock

from gossipfl.common.arrays import Float64Array, IndexArray
from gossipfl.config import NodeConfig
from gossipfl.sources.lessons.calls.places import with_calls
from scripts.bench.common.figures import progress
from scripts.bench.subjects.fleets.marked import Marked
from tests.simulation.drafted import NOW_S, Drafted, Machine

DEVICES: Final = 3


class Log(NamedTuple):
    """The rows of one device, the oldest first.  readings: f64[n, inputs].  truth: f64[n]."""

    inputs: Sequence[str]
    target: str
    readings: Float64Array
    truth: Float64Array

    def part(self, first: int, end: int) -> Log:
        return self._replace(readings=self.readings[first:end], truth=self.truth[first:end])

    def take(self, rows: IndexArray) -> Log:
        return self._replace(readings=self.readings[rows], truth=self.truth[rows])

    def spread(self, count: int) -> Log:
        """At most this many rows, evenly spread over the log, as overrides or samples would be."""
        count = min(count, len(self.truth))
        return self.take(np.arange(count) * len(self.truth) // count)

    def named_readings(self) -> list[dict[str, float]]:
        return [dict(zip(self.inputs, row, strict=True)) for row in self.readings.tolist()]

    def error(self, answers: Float64Array) -> float:
        return float(np.sqrt(np.square(answers - self.truth).mean()))


def read_logs(folder: Path, target: str = "") -> list[Log]:
    """The complete rows of a fleet's first devices. All columns must have numbers."""
    fleet = Marked.read(folder, DEVICES, target)
    logs = []
    for table in fleet.tables.values():
        numbers = table.cells[(table.cells != "").all(1)].astype(np.float64)
        place = table.header.index(fleet.target)
        inputs = [name for name in table.header if name != fleet.target]
        logs.append(Log(inputs, fleet.target, np.delete(numbers, place, 1), numbers[:, place]))
    return logs


def simulate[T](story: Callable[[Drafted], Awaitable[T]]) -> T:
    with (
        tempfile.TemporaryDirectory(prefix="gossipfl-") as folder,
        pytest.MonkeyPatch.context() as patch,
    ):
        clock = MockClock(autojump_threshold=0)
        cluster = Drafted(Path(folder), patch)
        patch.setattr("time.time", lambda: NOW_S + clock.current_time())
        # The cluster's key then stays in the temporary folder.
        patch.setattr("gossipfl.operator.first_node.founding.suits_usual_place", lambda _: False)
        return trio.run(story, cluster, clock=clock)


def add_node(cluster: Drafted, target: str) -> Machine:
    """One that has only calls. The first makes the cluster."""
    name = f"device-{len(cluster.machines)}"
    data = str(with_calls(NodeConfig(state=cluster.folder / name, target=(target,))).data)
    if cluster.machines:
        return cluster.admit(name, data=data)
    return cluster.found_by(name, target=target, data=data)


async def ask(node: Machine, log: Log) -> Float64Array:
    """f64[n], NaN where the node has not even a provisional answer."""
    replies = await call(node, "predict", [{"readings": row} for row in log.named_readings()])
    values = [x.get("provisional") if x.get("value") is None else x["value"] for x in replies]
    return np.array(values, np.float64)


async def teach(node: Machine, log: Log) -> None:
    pairs = zip(log.named_readings(), log.truth.tolist(), strict=True)
    await call(node, "learn", [{"readings": row, "value": value} for row, value in pairs])


async def call(node: Machine, name: str, requests: list[Any]) -> Any:
    replies: Any = await node.agent.call(name, json.dumps(requests).encode())
    if errors := [reply["error"] for reply in replies if "error" in reply]:
        progress(f"{node.name} has refused {len(errors)} of {name}: {errors[0]}")
    return replies
