"""Gives the questions that state their time the inputs from history."""

import math
import threading
from collections import defaultdict
from collections.abc import Mapping
from contextlib import suppress
from zoneinfo import ZoneInfo

import numpy as np

from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.common.vocabulary.ids import names_source
from gossipfl.data.preprocessing.running_means import RunningMeans
from gossipfl.data.schema import Schema
from gossipfl.jobs.calls.limits import AHEAD_S, Document, Refusal
from gossipfl.jobs.calls.plans import Plan
from gossipfl.jobs.calls.requests import read_time

# A row, its plan, and the "time" of its request.
Timed = tuple[Document, Plan, float | None]


class QuestionHistory:
    """The running means of questions, which all threads can use.

    means: those of a node's machine. Without them, a reading such as "device" tells the machines
        apart, also if it is no input.
    """

    def __init__(self, schema: Schema, zone: ZoneInfo | None, means: RunningMeans | None) -> None:
        self.means = means
        self._zone = zone
        self._means = means or RunningMeans(schema, threading.Lock())

    def add(
        self,
        inputs: Float32Array,
        questions: Mapping[int, Timed],
        gaps: Mapping[str, Mask],
        now_s: float,
        *,
        moves: bool,
    ) -> None:
        """See `RunningMeans.fill`.  questions: by their places among the inputs."""
        times = defaultdict[object, dict[int, float]](dict)
        for place, (row, plan, time_s) in questions.items():
            if time_s := time_s or self._find_time(row, plan):
                times[self._find_machine(row, plan)][place] = time_s
        for machine, own in times.items():
            means = self._means.of_device(machine)
            if moves and max(own.values()) <= now_s + AHEAD_S:
                means.forget_after(now_s + AHEAD_S)
            seconds = np.full(len(inputs), math.nan)
            seconds[[*own]] = [*own.values()]
            means.fill(inputs, seconds, gaps, moves=moves)

    def _find_time(self, row: Document, plan: Plan) -> float | None:
        if plan.time_key is not None:
            with suppress(Refusal):  # it is a reading, such as the seconds in an oven
                return read_time(row, plan.time_key, self._zone)
        return None

    def _find_machine(self, row: Document, plan: Plan) -> object:
        if self.means is not None:
            return None
        return tuple(str(row.get(key)) for key in plan.ignored if names_source(key))
