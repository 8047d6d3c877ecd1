"""Compares a node that has only lessons with one that has the same rows in a file.

The first grows from zero rows, so it has to outgrow its first scales. The second begins anew for
each number of rows. Both are tested on the rows that follow.
"""

from collections.abc import Mapping, Sequence
from functools import partial
from itertools import pairwise
from typing import Final

import numpy as np
import trio

from scripts.bench.common.figures import Figures, progress, small
from scripts.bench.subjects.calls.taught import Log, add_node, ask, simulate, teach
from tests.simulation.drafted import Drafted, Machine

COUNTS: Final = small((30, 300, 3000), (30,))
TEST_ROWS: Final = 300
# The lessons up to the next count come in this many calls, with these rounds after each.
CALLS: Final = small(10, 2)
ROUNDS_BETWEEN: Final = 3
ROUNDS: Final = small(150, 5)
RATIO_MAX: Final = 1.1


async def _test(node: Machine, log: Log, count: int) -> float:
    """NaN unless the node answers all rows."""
    test = log.part(count, count + TEST_ROWS)
    return test.error(await ask(node, test))


async def _errors_by_calls(log: Log, cluster: Drafted) -> list[float]:
    node = add_node(cluster, log.target)
    errors = []
    async with cluster.open():
        for former, count in pairwise((0, *COUNTS)):
            for first, end in pairwise(np.linspace(former, count, CALLS + 1, dtype=int)):
                await teach(node, log.part(first, end))
                await trio.sleep(ROUNDS_BETWEEN)
            await trio.sleep(ROUNDS)
            errors.append(await _test(node, log, count))
    return errors


async def _error_by_file(log: Log, count: int, cluster: Drafted) -> float:
    path = cluster.folder / "rows.csv"
    rows = np.column_stack([log.readings, log.truth])[:count]
    np.savetxt(path, rows, "%s", ",", header=",".join([*log.inputs, log.target]), comments="")
    node = cluster.found_by("device", target=log.target, data=str(path))
    async with cluster.open():
        await trio.sleep(CALLS * ROUNDS_BETWEEN + ROUNDS)
        return await _test(node, log, count)


def _ratios(name: str, log: Log) -> list[float]:
    by_calls = simulate(partial(_errors_by_calls, log))
    by_file = [simulate(partial(_error_by_file, log, count)) for count in COUNTS]
    progress(f"{name}: by calls {np.round(by_calls, 3)}, by file {np.round(by_file, 3)}")
    return [*np.divide(by_calls, by_file)]


def measure(figures: Figures, fleets: Mapping[str, Sequence[Log]]) -> None:
    ratios = np.array([_ratios(name, log) for name, logs in fleets.items() for log in logs])
    for count, of_devices in zip(COUNTS, ratios.T, strict=True):
        figures.note(f"lessons-{count}-devices", of_devices.tolist(), "x")
        mean = float(np.exp(np.log(of_devices).mean()))
        figures.add(f"lessons-{count}", mean, "x", "<=", RATIO_MAX, runs=len(ratios))
