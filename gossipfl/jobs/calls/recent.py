"""Describes the newest lessons of one machine for the form in which its owner teaches."""

import math
from collections import Counter
from collections.abc import Sequence
from itertools import islice
from typing import Final

from gossipfl.common.limits import SETTLED_ROWS
from gossipfl.data.cells.times import read_clock
from gossipfl.data.cells.words import Names
from gossipfl.data.cleaning.sparse import EMPTY_SHARE
from gossipfl.data.preprocessing.labels import label_key, label_text
from gossipfl.data.preprocessing.named_rows import MOMENT
from gossipfl.data.recipe import CLASS_ROWS_MIN
from gossipfl.data.results.matching import Cell, Key, Result
from gossipfl.jobs.calls.limits import Document, Refusal
from gossipfl.sources.lessons.results.store import ResultStore
from gossipfl.sources.taught import OF_PAGE

# The newest lessons that are read from each store, and those of them that are listed.
READ_MAX: Final = 100
LISTED_MAX: Final = 10
# Readings of a listed lesson, and those that the form gets beside the inputs of the model.
READINGS_LISTED: Final = 8
FURTHER_MAX: Final = 64
# A value can be a typing error if it lies this many ranges outside of at least this many others.
FAR_RANGES: Final = 3
COMPARED_MIN: Final = 5
REPEATED: Final = (
    "it repeats an earlier lesson. Repeating strengthens a correction of the answer, "
    "but training can count exact copies once"
)


class RecentLessons:
    """The newest lessons and results for times, the newest first."""

    def __init__(self, stores: Sequence[ResultStore]) -> None:
        """It blocks, and raises StateError."""
        self.count = sum(store.count() for store in stores)
        results = [each for store in stores for part in store.read_parts(READ_MAX) for each in part]
        results.sort(key=lambda result: result.given_s)
        self._results = results[::-1]

    def describe(self) -> list[Document]:
        """`key` names exactly one. An id or a time can mean several."""
        return [*map(_describe, self._results[:LISTED_MAX])]

    def complete(self, model: Document, *, has_model: bool, adds_readings: bool) -> Document:
        """A description with the readings and classes that were taught, and that the model lacks.

        `has_classes` is None until the first lesson decides it. `new_classes` and `new_readings`
        have the lessons that each of these still needs, or None if lessons do not decide.
        """
        taught = self._results[::-1]
        if has_model:  # programs also send readings that no model will use
            taught = [each for each in taught if each.id.startswith(OF_PAGE)]
        labels = [each.values[0] for each in taught if each.values[0] is not None]
        has_classes = None
        if has_model or model["classes"]:
            has_classes = bool(model["classes"])
        elif labels:
            has_classes = isinstance(labels[0], str)
        classes = [*model["classes"], *map(_as_class, labels)] if has_classes else []
        by_key: dict[str, str] = {}
        for name in classes:  # "OK" and "ok" are one class
            by_key.setdefault(label_key(name), name)
        new_classes = [x for x in by_key.values() if x not in model["classes"]]
        further = _describe_further(taught, model["inputs"])
        new_readings = [each["name"] for each in further if adds_readings]
        return model | {
            "inputs": [*map(self._as_taught, model["inputs"]), *further],
            "new_classes": self._count_down_classes(new_classes),
            "new_readings": {name: self._count_down_reading(name) for name in new_readings},
            "classes": [*by_key.values()],
            "has_classes": has_classes,
        }

    def _as_taught(self, reading: Document) -> Document:
        """The model has seconds for what was taught as "6:15". The form keeps that as a time."""
        cells = (str(_cells(each).get(reading["name"])) for each in self._results)
        times = (each for each in cells if each.count(":") == 1 and read_clock(each) is not None)
        if reading.get("unit") != "s" or not any(times):
            return reading
        hours, minutes = divmod(round(reading["example"] / 60), 60)
        return reading | {"kind": "time", "unit": "", "example": f"{hours}:{minutes:02}"}

    def _count_down_classes(self, names: Sequence[str]) -> dict[str, int]:
        labels = (each.values[0] for each in self._results)
        counts = Counter(label_key(_as_class(each)) for each in labels if each is not None)
        return {name: max(0, CLASS_ROWS_MIN - counts[label_key(name)]) for name in names}

    def _count_down_reading(self, name: str) -> int | None:
        """Until the machine has settled, and the column is no longer a stray one."""
        present = sum(name in _cells(each) for each in self._results)
        needed = max(CLASS_ROWS_MIN, math.ceil((self.count - present) * (1 / EMPTY_SHARE - 1)))
        if needed > READ_MAX:  # older lessons are not counted
            return None
        return max(0, SETTLED_ROWS - self.count, needed - present)

    def remark_on(self, name: str, *, has_classes: bool) -> str:
        """A note on the lesson with this id if it is a copy or its value is unusual, or else ""."""
        lesson = next((each for each in self._results if each.id == name), None)
        if lesson is None:
            return ""
        others = [each for each in self._results if each is not lesson]
        if any(each.values == lesson.values and _cells(each) == _cells(lesson) for each in others):
            return REPEATED
        for place, value in enumerate(() if has_classes else lesson.values):
            if remark := _remark_on_value(value, [each.values[place] for each in others]):
                return remark
        return ""


def read_key(request: Document) -> Key:
    """The `key` of a listed lesson. Raises Refusal."""
    match request.get("key"):
        case [int() | float() as since_s, int() | float() as until_s, str(name)]:
            if 0 <= since_s < 2**53 and 0 <= until_s < 2**53:
                return float(since_s), float(until_s), name
    raise Refusal("key", "give that of a listed lesson")


def describe_reading(name: str) -> Document:
    """One that no trained model knows, in the form of `Answerer.description`."""
    unknown: Document = {"unit": "", "values": [], "example": None, "importance": None}
    return {"name": name, "kind": "text", **unknown}


def _describe(result: Result) -> Document:
    cells = _cells(result)
    return {
        "key": [*result.key],
        "given_s": result.given_s,
        "values": [*result.values],
        "readings": [*islice(cells.items(), READINGS_LISTED)],
        "unlisted": max(0, len(cells) - READINGS_LISTED),
        "stretch": None if result.id else [result.since_s, result.until_s],
    }


def _cells(result: Result) -> dict[str, Cell]:
    """The readings of its newest row. A result for a time has none."""
    row = result.readings[-1] if result.readings else {}
    return {name: cell for name, cell in row.items() if name != MOMENT and cell is not None}


def _describe_further(taught: Sequence[Result], inputs: Sequence[Document]) -> list[Document]:
    """The readings that are no inputs."""
    names = dict.fromkeys(name for lesson in taught for name in _cells(lesson))
    known = Names(each["name"] for each in inputs)
    further = (name for name in names if known.find(name) is None)
    return [*map(describe_reading, islice(further, FURTHER_MAX))]


def _as_class(label: str | float) -> str:
    return label if isinstance(label, str) else label_text(label)


def _remark_on_value(value: Cell, others: Sequence[Cell]) -> str:
    numbers = [each for each in others if isinstance(each, float)]
    if not isinstance(value, float) or len(numbers) < COMPARED_MIN:
        return ""
    low = min(numbers)
    high = max(numbers)
    margin = FAR_RANGES * (high - low)
    if not margin or low - margin <= value <= high + margin:
        return ""
    return (
        f"{value:g} is far from the other recent lessons, which are from {low:g} to {high:g}. "
        "If it is a typing error, undo it"
    )
