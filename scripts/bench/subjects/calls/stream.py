"""Measures the error of each next row from zero rows, beside river on each device alone.

Each device is asked for a row, and then taught it. Where a node has no answer yet, the mean of the
device's earlier values counts. The first row has none, and is not judged.
"""

import json
import subprocess
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from statistics import geometric_mean
from typing import Final

import numpy as np
import trio

from gossipfl.common.arrays import Exact
from scripts.bench.common.environments import environment
from scripts.bench.common.figures import Figures, small
from scripts.bench.subjects.calls.taught import Log, add_node, ask, simulate, teach
from tests.simulation.drafted import Drafted

ROWS: Final = small(300, 15)
ROUNDS_BETWEEN: Final = 2


async def _answers_of_nodes(logs: Sequence[Log], cluster: Drafted) -> Exact:
    """f64[devices, ROWS]"""
    nodes = [add_node(cluster, log.target) for log in logs]
    answers = np.empty((len(logs), ROWS))
    async with cluster.open():
        for row in range(ROWS):
            for node, log, own in zip(nodes, logs, answers, strict=True):
                (own[row],) = await ask(node, log.part(row, row + 1))
                await teach(node, log.part(row, row + 1))
            await trio.sleep(ROUNDS_BETWEEN)
    return answers


def _answers_of_river(python: Path, logs: Sequence[Log]) -> dict[str, Exact]:
    streams = json.dumps([[log.named_readings(), log.truth.tolist()] for log in logs])
    program = Path(__file__).with_name("stream_rivals.py")
    answers = json.loads(subprocess.check_output([python, program], input=streams.encode()))
    return {name: np.array(own) for name, own in answers.items()}


def _error(log: Log, answers: Exact) -> float:
    earlier_means = log.truth.cumsum()[:-1] / np.arange(1, ROWS)
    return log.part(1, ROWS).error(np.where(np.isnan(answers[1:]), earlier_means, answers[1:]))


def measure(figures: Figures, fleets: Mapping[str, Sequence[Log]]) -> None:
    python = environment("river", "river==0.26.1")
    ratios = []
    for fleet, whole in fleets.items():
        logs = [log.part(0, ROWS) for log in whole]
        answers = {"nodes": simulate(partial(_answers_of_nodes, logs))}
        figures.note(f"stream-{fleet}-unanswered", [*np.isnan(answers["nodes"]).sum(1)], "rows")
        if python is not None:
            answers |= _answers_of_river(python, logs)
        errors = {name: geometric_mean(map(_error, logs, own)) for name, own in answers.items()}
        for name, error in errors.items():
            figures.note(f"stream-{fleet}-{name}", [error], "RMSE")
        if python is not None:
            ratios.append(errors["nodes"] / min(errors["linear"], errors["forest"]))
    if ratios:
        figures.note("stream-beside-river", [geometric_mean(ratios)], "x")
