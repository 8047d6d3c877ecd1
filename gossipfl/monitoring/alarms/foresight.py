"""Applies the rules with `within`, which hold before a reading crosses their limit."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.common.arrays import Float64Array
from gossipfl.common.vocabulary.names import without_unit
from gossipfl.fleet.alarm_rules.board import Board, Change, Step
from gossipfl.fleet.alarm_rules.language import FORESEEN, Rule
from gossipfl.fleet.alarm_rules.levels import Levels
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.predictions import Predictions
from gossipfl.runtime.state.saved import Kept
from gossipfl.tasks.live.predictions import NewestRow, Prediction

# Name under which the store keeps the levels.
KEPT: Final = "levels"
# An alarm that is on looks further ahead by this factor, so that one quiet day does not end it.
HYSTERESIS: Final = 1.5


class Foresight:
    """The limit itself is a part of the rule like any other, which gives `Board.levels` its rows.

    A value is expected by its trend, and by the model if the cluster forecasts it.
    """

    def __init__(self, context: JobContext, board: Board, jobs: Sequence[Predictions]) -> None:
        self._context = context
        self._board = board
        self._jobs = jobs
        self._parts = [each for each in board.parts if each.within_s and each.is_predicted]
        stored = dict(context.saved.kept.get(KEPT) or ())
        board.levels |= {x.text: Levels(x.within_s, stored.get(x.text)) for x in self._parts}
        self._filled: list[Levels] = []

    async def read(self, limits: Mapping[str, Rule]) -> None:
        """Gives new levels the earlier rows of their column.  limits: see `Crossings.note`."""
        sources = [each.source for each in self._jobs if each.source is not None]
        for text, levels in [*self._board.levels.items()]:
            if text not in limits or levels in self._filled or not levels.is_young:
                continue
            self._filled = [*self._filled[-len(self._parts) :], levels]
            from gossipfl.sources.past import Past  # only new limits need it

            past = Past(sources, self._context.job.recorder, self._context.environment)
            curves = await past.read()
            column = without_unit(limits[text].subject)
            for place, name in enumerate(curves.names):
                # The curve of a meter has its increases.
                if name == column and curves.kinds[place] != "total":
                    levels.take(curves.times, curves.values[:, place].astype(np.float64))

    def look(self, limits: Mapping[str, Rule], now_s: float, wall_s: float) -> list[Change]:
        """now_s, wall_s: see `Board.see`."""
        name = self._context.name
        changes = list[Change]()
        for part in (each for each in self._parts if each.text in limits):
            limit = limits[part.text]
            state = self._board.state(name, part)
            seconds = part.within_s * (HYSTERESIS if state and state.is_on else 1)
            paths = [*self._paths(limit, seconds)]
            if not len(paths[0][0]):
                continue
            due = [each for times, values in paths for each in times[limit.judge(values) == 1][:1]]
            said = Prediction(target=part.subject, label=FORESEEN if due else "")
            row = NewestRow(row_s=wall_s, predictions=(said,))
            for change in self._board.look(name, row, now_s, [part]):
                explained = _with_level(change, limit, float(paths[0][1][0]))
                is_new = change.step is Step.BEGAN and due
                changes.append(evolve(explained, due_s=float(min(due))) if is_new else change)
        return changes

    def _paths(self, limit: Rule, seconds: float) -> Iterator[tuple[Float64Array, Float64Array]]:
        """Unix times and expected values: first by the trend, which begins with the level."""
        levels = self._board.levels[limit.text]
        yield levels.expected(seconds)
        for job in self._jobs:
            if not (job.latest and job.task.targets and limit.subject in job.task.targets.measured):
                continue
            for each in job.latest.predictions:
                if each.ahead and each.target == limit.subject:
                    times, values = np.array([each.ahead.times_s, each.ahead.values])
                    count = np.searchsorted(times, levels.newest_s + seconds, "right")
                    yield times[:count], values[:count]

    def keep(self) -> None:
        if self._parts or self._context.saved.kept.get(KEPT):
            stored = [(text, each.encode()) for text, each in self._board.levels.items()]
            self._context.journal.put(Kept(KEPT, stored or None, can_wait=True))


def _with_level(change: Change, rule: Rule, value: float) -> Change:
    column = without_unit(rule.subject)
    change = evolve(change, column=column, unit=rule.unit, limit_scale=rule.limit_scale)
    return evolve(change, measured=float(f"{value:.7g}"))
