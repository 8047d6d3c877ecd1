"""Measures the error of each next row from zero rows, beside river on each device alone.

Each device is asked for a row, and then taught it. Where a node has no answer yet, the mean of the
device's earlier values counts. The first row has none, and is not judged.

next   the error of all these answers
early  that of the first rows
later  that for the row which comes some rows later, and is asked at the same moment. It shows
       whether a quick learner has lost its memory.
"""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Final

import numpy as np
import trio

from gossipfl.common.arrays import Float64Array
from scripts.bench.common.figures import Figures, small
from scripts.bench.subjects.calls.rivers import Step, run_river
from scripts.bench.subjects.calls.taught import Log, add_node, ask, simulate, teach
from tests.simulation.drafted import Drafted

ROWS: Final = small(240, 16)
EARLY: Final = 30
AHEAD: Final = 12
PAUSE_S: Final = small(4, 1)
TARGETS: Final = {"next": 0.80, "early": 0.95, "later": 0.88}


def _story_of(log: Log) -> list[Step]:
    """The first row is taught without a question."""
    last = len(log.truth) - 1
    story = [Step(log.part(0, 0), log.part(0, 1))]
    for row in range(1, last + 1):
        questions = log.take(np.array([row, min(row + AHEAD, last)]))
        story.append(Step(questions, log.part(row, row + 1)))
    return story


async def _answers_of_nodes(
    stories: Sequence[Sequence[Step]], cluster: Drafted
) -> list[Float64Array]:
    """For each device, f64[rows - 1, 2]."""
    nodes = [add_node(cluster, story[0].lessons.target) for story in stories]
    answers: list[list[Float64Array]] = [[] for _ in nodes]
    async with cluster.open():
        for steps in zip(*stories, strict=True):
            for node, step, own in zip(nodes, steps, answers, strict=True):
                own.append(await ask(node, step.questions))
                await teach(node, step.lessons)
            await trio.sleep(PAUSE_S)
    return [np.array(own[1:]) for own in answers]


def _errors_of_device(log: Log, answers: Float64Array) -> list[float]:
    rows = len(log.truth)
    earlier_means = log.truth.cumsum()[:-1] / np.arange(1, rows)
    now, ahead = np.where(np.isnan(answers.T), earlier_means, answers.T)
    return [
        log.part(1, rows).error(now),
        log.part(1, EARLY).error(now[: EARLY - 1]),
        log.part(1 + AHEAD, rows).error(ahead[:-AHEAD]),
    ]


def _errors(logs: Sequence[Log], answers: Sequence[Float64Array]) -> Float64Array:
    """f64[3] in the order of TARGETS, as geometric means of the devices."""
    return np.asarray(
        np.exp(np.log([*map(_errors_of_device, logs, answers, strict=False)]).mean(0))
    )


def measure(figures: Figures, fleets: Mapping[str, Sequence[Log]]) -> None:
    ratios = []
    for fleet, whole in fleets.items():
        rows = min(ROWS, *(len(log.truth) for log in whole))
        logs = [log.spread(rows) for log in whole]
        stories = [*map(_story_of, logs)]
        errors = _errors(logs, simulate(partial(_answers_of_nodes, stories)))
        rivals = [
            _errors(logs, [np.array(outcome.answers[1:]) for outcome in outcomes])
            for outcomes in run_river(stories).values()
        ]
        figures.note(f"stream-{fleet}-error", errors[:1].tolist(), "RMSE")
        if rivals:
            ratios.append(errors / np.min(rivals, 0))
            for name, ratio in zip(TARGETS, ratios[-1], strict=True):
                figures.note(f"stream-{fleet}-{name}", [ratio], "x")
    if ratios:
        for (name, target), ratio in zip(
            TARGETS.items(), np.exp(np.log(ratios).mean(0)), strict=True
        ):
            figures.add(f"stream-{name}", ratio, "x", "<=", target)
