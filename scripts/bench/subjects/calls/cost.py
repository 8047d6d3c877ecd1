"""Measures the processor time of one `ask` and one `learn`, beside river's adaptive forest.

A real node with default settings runs in this process, and all its threads count. So do the rounds
and the refits that follow the last lesson. The node syncs each lesson to the disk, and the forest
stores nothing. The forest runs before and after the node, since a computer's speed varies.
"""

import tempfile
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

import pytest

import gossipfl
from scripts.bench.common.figures import Figures, small
from scripts.bench.subjects.calls.rivers import Step, run_river
from scripts.bench.subjects.calls.taught import Log

KNOWN: Final = small(1000, 30)
MEASURED: Final = small(1000, 10)
FIRST_ROUNDS: Final = small(40, 1)
LAST_ROUNDS: Final = small(2, 0)
PATIENCE_S: Final = 600
RATIO_MAX: Final = 3


def _seconds_of_node(known: Log, new: Log) -> float:
    """For each row."""
    with tempfile.TemporaryDirectory() as home, pytest.MonkeyPatch.context() as patch:
        patch.setenv("HOME", home)
        offline = {"listen": "127.0.0.1:0", "mdns": False}
        with gossipfl.Node(Path(home, "node"), target=known.target, **offline) as node:
            *earlier, last = known.named_readings()
            node.learn(known.truth[:-1], readings=earlier)
            node.wait(FIRST_ROUNDS, PATIENCE_S)
            # The first call of each kind loads code. The forest's import does not count either.
            node.learn(known.truth[-1], readings=last)
            node.ask(last)
            node.status()
            lessons = [*zip(new.named_readings(), new.truth.tolist(), strict=True)]
            start_s = time.process_time()
            for readings, value in lessons:
                assert node.ask(readings)["value"] is not None
                node.learn(value, readings=readings)
            node.wait(node.status()["rounds"] + LAST_ROUNDS, PATIENCE_S)
            return (time.process_time() - start_s) / len(lessons)


def _seconds_of_forest(known: Log, new: Log) -> list[float]:
    """For each row. Empty without river."""
    rows = [new.part(row, row + 1) for row in range(len(new.truth))]
    story = [Step(known.part(0, 0), known), *map(Step, rows, rows)]
    return [own.processor_s[1:].mean() for own in run_river([story], ["forest"]).get("forest", ())]


def measure(figures: Figures, fleets: Mapping[str, Sequence[Log]]) -> None:
    log = next(iter(fleets.values()))[0]
    parts = log.part(0, KNOWN), log.part(KNOWN, KNOWN + MEASURED)
    forest_s = _seconds_of_forest(*parts)
    node_s = _seconds_of_node(*parts)
    forest_s += _seconds_of_forest(*parts)
    figures.note("cost-node", [1e3 * node_s], "ms")
    if forest_s:
        mean_s = sum(forest_s) / len(forest_s)
        figures.note("cost-forest", [1e3 * mean_s], "ms")
        figures.add("cost-beside-river", node_s / mean_s, "x", "<=", RATIO_MAX)
