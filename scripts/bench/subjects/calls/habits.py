"""Measures how a node follows a lasting change that concerns only a part of its conditions.

It gets shuffled rows of one device as lessons. Then the change is planted: in the highest fifth of
the most telling input, the target falls by its standard deviation, as for a throttled turbine.
Further lessons come one by one, and every fifth lies in the changed part.

followed   the share of the change that the answers in that part show, after some lessons there
elsewhere  the error in the lowest three fifths at the end, divided by that before the change
"""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

import numpy as np
import trio

from gossipfl.common.arrays import Float64Array, Mask
from scripts.bench.common.figures import Figures, small
from scripts.bench.subjects.calls.rivers import Step, run_river
from scripts.bench.subjects.calls.taught import Log, add_node, ask, simulate, teach
from tests.simulation.drafted import Drafted

ROWS: Final = 800
OLD: Final = small(300, 40)
EVERY: Final = 5
# Numbers of lessons in the changed part, and the share that should then be followed, in percent.
LOOKS: Final = small((1, 3, 7, 20), (1,))
FOLLOWED_MIN: Final = {7: 50, 20: 75}
ELSEWHERE_MAX: Final = 1.08
SETTLING_S: Final = small(400, 10)
PAUSE_S: Final = small(8, 1)
# An input with fewer values has no fifths.
VALUES_MIN: Final = 10


class Habit(NamedTuple):
    """probes: rows that are never taught, with their former values.  is_changed: of each."""

    story: list[Step]
    probes: Log
    is_changed: Mask
    change: float

    def judge(self, answers: Sequence[Float64Array]) -> Float64Array:
        """The percent that is followed at each of LOOKS, and then `elsewhere`."""
        looks = np.array([own for own in answers if len(own)])
        followed = (looks[1:] - looks[0])[:, self.is_changed].mean(1) / self.change
        others = self.probes.take(np.flatnonzero(~self.is_changed))
        before, after = map(others.error, looks[[0, -1]][:, ~self.is_changed])
        return np.append(100 * followed, after / before)


def _most_telling(log: Log) -> Float64Array:
    columns = [column for column in log.readings.T if len(np.unique(column)) > VALUES_MIN]
    return np.asarray(max(columns, key=lambda column: abs(np.corrcoef(column, log.truth)[0, 1])))


def _plant(log: Log) -> Habit:
    column = _most_telling(log)
    is_changed = column > np.quantile(column, 0.8)
    change = -float(log.truth.std())
    old, rest = np.split(np.random.default_rng(0).permutation(len(column)), [OLD])
    inside, unseen = np.split(rest[is_changed[rest]], [LOOKS[-1]])
    outside, others = np.split(rest[~is_changed[rest]], [(EVERY - 1) * LOOKS[-1]])
    places = np.append(unseen, others[column[others] <= np.quantile(column, 0.6)])
    probes = log.take(places)
    none = log.part(0, 0)
    changed = log._replace(truth=log.truth + change * is_changed)
    story = [Step(none, log.take(old)), Step(probes, none)]
    for count, rows in enumerate(np.column_stack([outside.reshape(len(inside), -1), inside]), 1):
        story += [Step(none, changed.part(row, row + 1)) for row in rows]
        if count in LOOKS:
            story.append(Step(probes, none))
    return Habit(story, probes, is_changed[places], change)


async def _answers_of_node(story: Sequence[Step], cluster: Drafted) -> list[Float64Array]:
    node = add_node(cluster, story[0].lessons.target)
    answers = []
    async with cluster.open():
        for questions, lessons in story:
            if len(questions.truth):
                answers.append(await ask(node, questions))
            else:
                await teach(node, lessons)
                await trio.sleep(PAUSE_S if answers else SETTLING_S)
    return answers


def measure(figures: Figures, fleets: Mapping[str, Sequence[Log]]) -> None:
    habits = [_plant(logs[0].spread(ROWS)) for logs in fleets.values()]
    verdicts = [each.judge(simulate(partial(_answers_of_node, each.story))) for each in habits]
    *followed, elsewhere = np.mean(verdicts, 0)
    for count, share in zip(LOOKS, followed, strict=True):
        if count in FOLLOWED_MIN:
            figures.add(f"habits-followed-{count}", share, "%", ">=", FOLLOWED_MIN[count])
        else:
            figures.note(f"habits-followed-{count}", [share], "%")
    figures.add("habits-elsewhere", elsewhere, "x", "<=", ELSEWHERE_MAX)
    stories = [habit.story for habit in habits]
    for model, outcomes in run_river(stories, ["linear", "forest"]).items():
        pairs = zip(habits, outcomes, strict=True)
        *followed, elsewhere = np.mean([habit.judge(own.answers) for habit, own in pairs], 0)
        for count, share in zip(LOOKS, followed, strict=True):
            figures.note(f"habits-{model}-followed-{count}", [share], "%")
        figures.note(f"habits-{model}-elsewhere", [elsewhere], "x")
