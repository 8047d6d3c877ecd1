"""Widens the prediction intervals of a device whose labels come hours after their rows.

The record of answers scores a row when its label arrives. By then the model has learnt the labels
in between, so it errs less than it did at the time of the row. So this file keeps a few former
models, and checks each late label against the interval that was given then. Each miss widens all
intervals, and each hit narrows them a little (quantile tracking, Angelopoulos and others 2023).
"""

import math
from collections.abc import Callable
from contextlib import suppress
from functools import cached_property
from itertools import pairwise
from typing import Final

import numpy as np
from attrs import define

from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.dataset import Dataset, moments_of_rows
from gossipfl.errors import StateError
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.sources.source import Source

# The percentage of the intervals that is tracked.
LEVEL: Final = 90
# A miss raises the logarithm of the widening by about this much. The labels of one arrival count
# as at most this number, because they cannot show the effect of their own steps.
RATE: Final = 0.03
ROWS_MAX: Final = 64
WIDENING_MAX: Final = 4.0
# After this many labels that came in time, each further one leaves this share of that logarithm.
IN_TIME_ROWS: Final = 200
DECAY: Final = 0.99
# The most former models that stay in memory.
MODELS_MAX: Final = 8

# Makes the model of an earlier moment. Most of them are never needed.
Build = Callable[[], TrainedModel]


@define(eq=False, slots=False)
class _Period:
    """The time between two arrivals of labels, and the model that answered at its end.

    starts: its beginning, by the node's clock and by that of a log which is played back.
    """

    starts: tuple[float, float]
    build: Build

    @cached_property
    def model(self) -> TrainedModel:
        return self.build()


class LateLabels:
    """Tracks the factor `widening`, which is 1 while labels come in time.

    freeze: captures the model that answers now.
    """

    def __init__(self, context: JobContext, freeze: Callable[[], Build], widening: float) -> None:
        self.widening = widening
        self._context = context
        self._freeze = freeze
        self._started_s = context.environment.wall_clock()
        self._arrived: tuple[float, float] | None = None
        self._rows_in_time = IN_TIME_ROWS
        self._periods: list[_Period] = []

    def forget(self) -> None:
        """Withdrawn labels leave no trace in the intervals."""
        self.widening = 1.0
        self.forget_models()

    def forget_models(self) -> None:
        """Call it when the former models cannot read the next rows."""
        self._periods = []

    async def note(
        self, inputs: TrainingData, machine: str, rows: Dataset, newest_row_s: float | None
    ) -> None:
        """Call it with new labelled rows, before any model learns them.

        newest_row_s: the time of the device's newest row, also without a label.
        """
        previous = self._arrived
        is_played_back = newest_row_s is not None and newest_row_s < self._started_s
        log_s = newest_row_s if newest_row_s and is_played_back else math.nan
        self._arrived = self._context.environment.wall_clock(), log_s
        if previous is None:
            return
        is_in_time = self._are_after(self._times(inputs, machine, rows), previous).all()
        self._rows_in_time = self._rows_in_time + len(rows) if is_in_time else 0
        if self._rows_in_time >= IN_TIME_ROWS:
            self.widening **= DECAY ** len(rows)
            self.forget_models()
            return
        with suppress(StateError):  # training has diverged
            self._keep(_Period(previous, self._freeze()))
            await self._context.run_blocking(self._track, inputs, machine, rows)

    def _times(self, inputs: TrainingData, machine: str, rows: Dataset) -> Float64Array:
        """When each row was answered. A lesson without an id has the time of its own call."""
        moments = moments_of_rows(rows)
        source = inputs.machines[machine].folder
        if not isinstance(source, Source) or not source.taught.stated:
            return moments
        stated = np.array([source.taught.stated.get(x, x) for x in moments.tolist()])
        return np.where(stated >= self._started_s, np.minimum(stated, moments), moments)

    def _are_after(self, times: Float64Array, clocks: tuple[float, float]) -> Mask:
        now_s, log_s = clocks
        return np.where(times >= self._started_s, times > now_s, times > log_s)

    def _track(self, inputs: TrainingData, machine: str, new: Dataset) -> None:
        rows = inputs.screening.answerable(machine, new)
        if rows is None:
            return
        times = self._times(inputs, machine, rows)
        is_open = np.ones(len(rows), np.bool_)
        misses = []
        for place, period in reversed([*enumerate(self._periods)]):
            if not is_open.any():  # labels come in the order of their rows
                del self._periods[: place + 1]
                break
            is_inside = is_open & self._are_after(times, period.starts)
            if is_inside.any():
                misses += _find_misses(period.model, rows.take(np.flatnonzero(is_inside)))
            is_open &= ~is_inside
        if misses:
            excess = float(np.mean(misses)) - (1 - LEVEL / 100)
            widening = self.widening * math.exp(RATE * min(len(misses), ROWS_MAX) * excess)
            self.widening = min(max(widening, 1.0), WIDENING_MAX)

    def _keep(self, newest: _Period) -> None:
        """Of too many periods, the shortest one joins the one before it."""
        periods = self._periods
        periods.append(newest)
        if len(periods) > MODELS_MAX:
            lengths = [late.starts[0] - early.starts[0] for early, late in pairwise(periods)]
            del periods[1 + int(np.argmin(lengths))]


def _find_misses(model: TrainedModel, rows: Dataset) -> list[float]:
    """For each row, the share of its values outside of their intervals. Empty without any."""
    from gossipfl.answers.assessing.assessment import assess  # few devices have late labels

    answers = assess(model, rows.features, level=LEVEL)
    if answers.low is None or answers.high is None:
        return []
    targets = rows.targets.reshape(len(rows), -1)
    shares: list[float] = ((targets < answers.low) | (targets > answers.high)).mean(1).tolist()
    return shares
