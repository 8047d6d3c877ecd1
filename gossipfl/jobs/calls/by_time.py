"""Finds the lessons that requests mean by a time or a stretch."""

import math
from collections.abc import Collection, Iterable
from contextlib import suppress
from typing import Any, Final
from zoneinfo import ZoneInfo

import numpy as np

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.results.lesson_time import find_own_time
from gossipfl.data.results.matching import Result
from gossipfl.jobs.calls.limits import UNFIT, Refusal
from gossipfl.jobs.calls.requests import Truth, read_truth
from gossipfl.sources.lessons.results.store import NAMELESS, ResultStore
from gossipfl.sources.taught import OF_PAGE

# Seconds by which two ways of writing one time can differ.
ROUNDING_S: Final = 1e-6

Stretch = tuple[float, float]


class TimedLessons:
    """The stored lessons in some stretches. One pass over the store serves a whole call.

    They are found by `lesson_time`. But deleting cannot be undone, so the moment of its call finds
    no lesson with a doubtful date, and none that came with readings and an id, as stored rows do.
    """

    def __init__(
        self, store: ResultStore, stretches: Collection[Stretch], zone: ZoneInfo | None
    ) -> None:
        """It blocks unless there are no stretches, and raises StateError."""
        self._lessons: list[Result] = []
        found: list[float] = []
        for part in store.read_parts() if stretches else ():
            times = np.array([_time_of(lesson, zone) for lesson in part])
            is_meant = np.zeros(len(part), np.bool_)
            for stretch in stretches:
                is_meant |= _are_within(times, stretch)
            self._lessons += (part[at] for at in np.flatnonzero(is_meant))
            found += times[is_meant].tolist()
        self._times = np.array(found)

    def find(self, truth: Truth) -> list[Result]:
        places = np.flatnonzero(_are_within(self._times, (truth.since_s, truth.until_s)))
        return [self._lessons[place] for place in places]

    def find_stated(self, truth: Truth) -> list[Result]:
        """Those that a result corrects on a node without a log. Raises Refusal without any."""
        lessons = [lesson for lesson in self.find(truth) if lesson.time_s is not None]
        if not lessons:
            reason = "this node has no log, and no lesson states this time"
            raise Refusal("time", f"{reason}: give the readings, or an id", UNFIT)
        return lessons


def read_stretches(requests: Iterable[Any], zone: ZoneInfo | None) -> set[Stretch]:
    """Those of the valid requests that have a time or a stretch, and no readings."""
    stretches = set()
    for request in requests:
        if isinstance(request, dict) and "readings" not in request and "id" not in request:
            with suppress(Refusal):
                truth = read_truth(request, zone)
                stretches.add((truth.since_s, truth.until_s))
    return stretches


def _are_within(times: Float64Array, stretch: Stretch) -> Mask:
    since_s, until_s = stretch
    return np.asarray((times >= since_s - ROUNDING_S) & (times <= until_s + ROUNDING_S))


def _time_of(lesson: Result, zone: ZoneInfo | None) -> float:
    """The Unix time by which it is found, or NaN."""
    if (own_s := find_own_time(lesson, zone)) is not None:
        return own_s
    is_of_its_call = lesson.was_asked or lesson.id.startswith((NAMELESS, OF_PAGE))
    return lesson.since_s if is_of_its_call else math.nan
