"""Measures the processor time of one `ask`, beside `predict_one` of river's adaptive forest.

Both have learnt the same rows, and answer the ones that follow. The node runs in this process with
default settings, and all its threads count. Its newest lessons came one by one, as a program gives
them. The forest runs before and after the node, since a computer's speed varies.
"""

import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import pytest

import gossipfl
from scripts.bench.common.figures import Figures, small
from scripts.bench.subjects.calls.rivers import Step, run_river
from scripts.bench.subjects.calls.taught import Log

KNOWN: Final = small(1000, 30)
SINGLE_LESSONS: Final = small(100, 2)
ASKED: Final = small(1000, 10)
# Times that the rows are asked. The node thus makes some rounds meanwhile.
PASSES: Final = small(50, 1)
FOREST_PASSES: Final = small(10, 1)
FIRST_ROUNDS: Final = small(40, 1)
LAST_ROUNDS: Final = small(2, 0)
PATIENCE_S: Final = 600
RATIO_MAX: Final = 2


def _seconds_of(ask: Callable[[Any], Any], new: Log) -> float:
    """For each row. The first call loads code, and the forest's import does not count either."""
    rows = new.named_readings()
    ask(rows[0])
    start_s = time.process_time()
    for readings in rows * PASSES:
        assert ask(readings)["value"] is not None
    return (time.process_time() - start_s) / (PASSES * len(rows))


def _seconds_of_gossipfl(known: Log, new: Log) -> dict[str, float]:
    rows = known.named_readings()
    values = known.truth.tolist()
    with tempfile.TemporaryDirectory() as home, pytest.MonkeyPatch.context() as patch:
        patch.setenv("HOME", home)
        offline = {"listen": "127.0.0.1:0", "mdns": False}
        with gossipfl.Node(Path(home, "node"), target=known.target, **offline) as node:
            node.learn(values[:-SINGLE_LESSONS], readings=rows[:-SINGLE_LESSONS])
            node.wait(FIRST_ROUNDS, PATIENCE_S)
            for place in range(-SINGLE_LESSONS, 0):
                node.learn(values[place], readings=rows[place])
            node.wait(node.status()["rounds"] + LAST_ROUNDS, PATIENCE_S)
            node_s = _seconds_of(node.ask, new)
            model = node.model()
    return {"node": node_s, "model": _seconds_of(model.ask, new)}


def _seconds_of_forest(known: Log, new: Log) -> list[float]:
    """For each row. Empty without river."""
    nothing = known.part(0, 0)
    story = [Step(nothing, known), *[Step(new, nothing)] * FOREST_PASSES]
    outcomes = run_river([story], ["forest"]).get("forest", ())
    return [own.processor_s[1:].mean() / len(new.truth) for own in outcomes]


def measure(figures: Figures, fleets: Mapping[str, Sequence[Log]]) -> None:
    log = next(iter(fleets.values()))[0]
    parts = log.part(0, KNOWN), log.part(KNOWN, KNOWN + ASKED)
    forest_s = _seconds_of_forest(*parts)
    own_s = _seconds_of_gossipfl(*parts)
    forest_s += _seconds_of_forest(*parts)
    for name, seconds in own_s.items():
        figures.note(f"ask-{name}", [1e6 * seconds], "us")
    if forest_s:
        mean_s = sum(forest_s) / len(forest_s)
        figures.note("ask-forest", [1e6 * mean_s], "us")
        for name, seconds in own_s.items():
            figures.add(f"ask-{name}-beside-river", seconds / mean_s, "x", "<=", RATIO_MAX)
