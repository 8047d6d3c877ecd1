"""Matches the labels of a file with the classes of a cluster."""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Mask
from gossipfl.common.vocabulary.names import name_key
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cells.words import FLAG_PAIRS, FLAGS
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.labels import (
    NO_CLASS,
    UNKNOWN_MAX,
    UNKNOWN_SHARE,
    label_key,
    labels_of,
)
from gossipfl.data.readers.selection import Selection
from gossipfl.data.schema import Schema
from gossipfl.data.table import Column, Table, count_rows
from gossipfl.data.windows import Targets
from gossipfl.errors import DataError, NoKnownClass

_SIDES: Final = {**FLAGS, "0": 0.0, "1": 1.0}


class ClassBuilder(ExampleBuilder):
    """Targets are class indices i64[n]. Rows with other labels are left out."""

    def targets(self, table: Table, given: FileFormat) -> tuple[Targets, Mask, list[str]]:
        """Raises NoKnownClass if no label is a class, and DataError if they are probably others."""
        column = table.find(given.own(self.schema.target, self.schema)[0])
        if column is None:
            return np.full(len(table), -1), np.zeros(len(table), np.bool_), []
        labels, places, indices = _match(column, self.schema, dict(given.labels))
        unknown = (indices < 0) & (places >= 0)
        if not unknown.any():
            return indices, indices >= 0, []
        counts = Counter(labels[i] for i in places[unknown])
        count = int(unknown.sum())
        known = int((places >= 0).sum())
        row = int(np.flatnonzero(unknown)[0])
        where = table.where(row, column.name)
        label = labels[places[row]]
        if count == known:
            raise NoKnownClass(_foreign(where, counts, self.schema.classes))
        if count > UNKNOWN_SHARE * known and len(counts) > UNKNOWN_MAX:
            raise DataError(_foreign(where, counts, self.schema.classes))
        note = f"{where}: {label!r} {NO_CLASS}; {count_rows(count)} with such left out"
        return indices, indices >= 0, [note]

    def unknown_labels(
        self, table: Table, given: FileFormat, among: Mask | None = None
    ) -> Counter[str]:
        column = table.find(given.own(self.schema.target, self.schema)[0])
        if column is None:
            return Counter()
        labels, places, indices = _match(column, self.schema, dict(given.labels))
        unknown = (indices < 0) & (places >= 0) & (True if among is None else among)
        counts = np.bincount(places[unknown], minlength=len(labels)).tolist()
        return Counter({label: n for label, n in zip(labels, counts, strict=True) if n})

    def selection(self, given: FileFormat) -> Selection:
        found = super().selection(given)
        return attrs.evolve(found, words=(*found.apart, *found.words))


def _match(
    column: Column, schema: Schema, own: Mapping[str, str]
) -> tuple[tuple[str, ...], NDArray[np.int64], NDArray[np.int64]]:
    """The labels, and the index of each row's label and class, or -1 without one.

    Labels for which the device has the class "" are left out like missing ones.
    """
    labels, places = labels_of(column)
    if schema.empty_class:
        labels, places = (*labels, schema.empty_class), np.where(places < 0, len(labels), places)
    ignored = np.array([*(own.get(label) == "" for label in labels), False])
    places = np.where(ignored[places], -1, places)
    known = _Classes(schema.classes)
    matched = [known.place(own.get(label, label)) for label in labels]
    return labels, places, np.array([*matched, -1], np.int64)[places]


class _Classes:
    """Finds the class of a label, also with a different spelling."""

    def __init__(self, classes: Sequence[str]) -> None:
        self._exact = {known: place for place, known in enumerate(classes)}
        spelt = Counter(map(label_key, classes))
        self._alike = {
            label_key(known): place
            for place, known in enumerate(classes)
            if spelt[label_key(known)] == 1
        }
        sides = [name_key(known) for known in classes]
        pair = next((pair for pair in FLAG_PAIRS if set(sides) == set(pair)), None)
        # indices of the classes for off and on
        self._sides = None if pair is None else [sides.index(word) for word in pair]

    def place(self, label: str) -> int:
        """The index of a class, or -1 if the label is unknown."""
        if label in self._exact:
            return self._exact[label]
        plain = label_key(label)
        if plain in self._alike:
            return self._alike[plain]
        side = _SIDES.get(plain)
        return -1 if side is None or self._sides is None else self._sides[int(side)]


def _foreign(where: str, labels: Counter[str], classes: tuple[str, ...]) -> str:
    shown = " and ".join(label for label, _ in labels.most_common(2))
    known = ", ".join(classes[:8]) + (", ..." if len(classes) > 8 else "")
    first = labels.most_common(1)[0][0]
    return (
        f"{where}: {shown[:80]} {'are' if len(labels) > 1 else 'is'} no class of this model "
        f"({known}). If your file has another name for a class, say so, such as --labels "
        f"{first[:20]}=CLASS"
    )
