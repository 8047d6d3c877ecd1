"""Chooses the rows of the quick layer: the newest sound and complete ones, unless taught again."""

import math
from collections.abc import Callable, Sequence
from functools import reduce
from typing import Any, Final

import numpy as np
from attrs import evolve
from numpy.typing import NDArray

from gossipfl.common.arrays import Float64Array, IndexArray, Mask
from gossipfl.data.dataset import Dataset, moments_of_rows
from gossipfl.data.row_keys import Keys
from gossipfl.data.schema import Schema
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.learning.quick.lessons import Lessons, find_repeated, find_shuffled
from gossipfl.learning.quick.stored import Stored, ends_of, sample_places
from gossipfl.sources.source import Source

# The rows among which a repetition is noticed. A program teaches the first ones again, so this
# many of them are among these. The others are the newest.
REMEMBERED: Final = 4096
BEGINNING: Final = 1024
# Up to this multiple of the upper quartile, a value is no fault code. That spares its screening.
USUAL: Final = 5.0


class NewestRows:
    """Its methods block, and the rows must not change meanwhile."""

    def __init__(self, inputs: TrainingData, schema: Schema) -> None:
        self._inputs = inputs
        self._outputs = schema.outputs
        self._has_classes = bool(schema.classes)
        self._keys = np.zeros(0, np.uint64)
        self._moments = np.zeros(0)  # of their arrival
        self._is_repeated = np.zeros(0, np.bool_)
        self._usual: Float64Array | float = -1.0

    def read(self, without: Dataset | None = None) -> Lessons | None:
        """From all rows that the node keeps, other than these."""
        parts = self._read_parts(_newest, without)
        self._keys = self._keys[:0]
        self._moments = self._moments[:0]
        self._is_repeated = self._is_repeated[:0]
        lessons = _in_order(parts)
        if lessons is None:
            return None
        sizes = np.sort(np.abs(lessons.targets), axis=0)
        self._usual = math.inf if self._has_classes else USUAL * sizes[len(sizes) * 3 // 4]
        return self._as_stated(self._remember(lessons)[0])

    def read_stored(self, without: Dataset | None = None) -> Stored | None:
        """The same for a sample of them."""
        parts = self._read_parts(lambda rows: sample_places(moments_of_rows(rows)), without)
        if not parts:
            return None
        stored = Stored.of(reduce(Lessons.joined, parts))
        if self._has_classes:
            return stored
        ends = [ends_of(rows.target_matrix(self._outputs)) for rows in self._inputs.kept_once()]
        return evolve(stored, ends=ends_of(np.concatenate(ends)))

    def _read_parts(
        self, choose: Callable[[Dataset], IndexArray], without: Dataset | None
    ) -> list[Lessons]:
        parts = []
        for machine, source in self._inputs.machines.items():
            for rows in source.readings.kept_once():
                places = choose(rows)
                if without is not None:
                    moments = moments_of_rows(rows)[places]
                    places = places[~np.isin(moments, moments_of_rows(without))]
                if places.size:
                    parts.append(self._sound(machine, rows.take(places)))
        return [part for part in parts if part is not None]

    def add(self, machine: str, rows: Dataset) -> tuple[Lessons | None, bool]:
        """Those of these new rows that count, and whether earlier ones cease to."""
        lessons = self._sound(machine, rows.take(_newest(rows)) if len(rows) > REMEMBERED else rows)
        if lessons is None:
            return None, False
        new, has_lost = self._remember(lessons)
        return self._as_stated(new), has_lost

    def _sound(self, machine: str, rows: Dataset) -> Lessons | None:
        screening = self._inputs.screening
        is_usual = (np.abs(rows.targets) <= self._usual).all()
        is_plain = is_usual and not screening.leaves_out and screening.teaches(machine)
        sound = rows if is_plain else screening.answerable(machine, rows)
        if sound is None:
            return None
        targets = sound.target_matrix(self._outputs)
        return self._complete(machine, Lessons.of(moments_of_rows(sound), sound.features, targets))

    def _complete(self, machine: str, lessons: Lessons) -> Lessons | None:
        source = self._inputs.machines[machine].folder
        moments = lessons.moments.tolist()
        if not (isinstance(source, Source) and (gaps := source.taught.find_brief_gaps(moments))):
            return lessons
        is_complete = np.array([moment not in gaps for moment in moments])
        return lessons.take(is_complete) or None

    def _as_stated(self, lessons: Lessons | None) -> Lessons | None:
        """The row of a lesson has the time of its call, but can be about an earlier one."""
        if lessons is None:
            return None
        for rows in self._inputs.machines.values():
            if isinstance(rows.folder, Source) and (stated := rows.folder.taught.stated):
                times = np.array([stated.get(x, x) for x in lessons.moments.tolist()])
                lessons = evolve(lessons, moments=times).take(np.argsort(times, kind="stable"))
        return lessons

    def _remember(self, new: Lessons) -> tuple[Lessons | None, bool]:
        count = len(self._keys)
        may_repeat = len(new) > 1 or new.keys[0] in self._keys
        keys = np.concatenate([self._keys, new.keys])
        moments = np.concatenate([self._moments, new.moments])
        was_repeated = np.concatenate([self._is_repeated, np.zeros(len(new), np.bool_)])
        is_repeated = was_repeated
        if may_repeat:
            is_repeated = was_repeated | self._find_repeated(keys, moments, count)
        self._keys = _remembered(keys)
        self._moments = _remembered(moments)
        self._is_repeated = _remembered(is_repeated)
        if not may_repeat:
            return new, False
        has_lost = bool((is_repeated & ~was_repeated)[:count].any())
        return new.take(~is_repeated[count:]) or None, has_lost

    def _find_repeated(self, keys: Keys, moments: Float64Array, first_new: int) -> Mask:
        is_repeated = find_repeated(keys, moments)
        is_shuffled = find_shuffled(keys, moments) & ~is_repeated
        if is_shuffled[first_new:].any():  # only then is a pass over all rows worth its time
            copies = np.concatenate([each.moments for each in self._inputs.copies.values()])
            is_repeated |= is_shuffled & np.isin(moments, copies)
        return is_repeated


def _remembered(values: NDArray[Any]) -> NDArray[Any]:
    """The first and the newest of those of all rows."""
    if len(values) <= REMEMBERED:
        return values
    return np.concatenate([values[:BEGINNING], values[BEGINNING - REMEMBERED :]])


def _newest(rows: Dataset) -> IndexArray:
    return _remembered(np.argsort(moments_of_rows(rows), kind="stable"))


def _in_order(parts: Sequence[Lessons]) -> Lessons | None:
    if not parts:
        return None
    lessons = reduce(Lessons.joined, parts)
    return lessons.take(_remembered(np.argsort(lessons.moments, kind="stable")))
