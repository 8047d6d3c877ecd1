"""The labels in a column, whatever their spelling."""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.vocabulary.names import name_key
from gossipfl.data.cells.words import unquoted
from gossipfl.data.table import Column

# If a larger share of the rows has unknown labels, and there are more of these, the column is
# probably the wrong one.
UNKNOWN_SHARE: Final = 0.5
UNKNOWN_MAX: Final = 10
# The note about rows with such labels contains this.
NO_CLASS: Final = "is no class here"
# As `label_text` writes it, and short enough for float32.
_PLAIN_NUMBER: Final = re.compile(r"-?(?:0|[1-9]\d{0,5})")


def label_text(value: float) -> str:
    """A number as a label: 1.0 becomes 1."""
    return str(int(value)) if float(value).is_integer() else str(value)


def has_words(labels: Iterable[str]) -> bool:
    """Whether any label would be lost or changed if its column were read as numbers."""
    return not all(map(_PLAIN_NUMBER.fullmatch, labels))


def labels_of(column: Column) -> tuple[tuple[str, ...], NDArray[np.int64]]:
    """The distinct labels of a column, and the index of each row's label, or -1 without one."""
    if column.kind == "words":
        return column.words, column.values.astype(np.int64)
    missing = column.missing
    found, places = np.unique(np.where(missing, 0, column.values), return_inverse=True)
    texts = [label_text(float(str(value)) + column.offset) for value in found]
    return tuple(texts), np.where(missing, -1, places)


def one_spelling(
    labels: Sequence[str], places: NDArray[np.int64], key_of: Callable[[str], str] | None = None
) -> set[str]:
    """The labels in use. Of labels that differ only in case, only the most frequent one.

    key_of: is equal for different spellings.
    """
    counts = np.bincount(places[places >= 0], minlength=len(labels))
    best: dict[str, tuple[int, str]] = {}
    for label, count in zip(labels, counts.tolist(), strict=True):
        key = (key_of or label_key)(label)
        if count and (key not in best or (-count, label.swapcase()) < best[key]):
            best[key] = -count, label.swapcase()  # lower case wins a tie
    return {label.swapcase() for _, label in best.values()}


def meant_labels(column: Column, meant: Mapping[str, str]) -> set[str]:
    """The labels in use under the cluster's names.  meant: the pairs of --labels."""
    labels, places = labels_of(column)
    return one_spelling([meant.get(label, label) for label in labels], places) - {""}


def spelling_of(label: str, known: Iterable[str]) -> str:
    """The known label that differs only in its spelling, or this one."""
    return next((each for each in known if label_key(each) == label_key(label)), label)


def label_key(label: str) -> str:
    """A key that is equal for different spellings of a label, also in the quotes of a log."""
    label = unquoted(label)
    try:
        return label_text(float(label))
    except ValueError, OverflowError:
        return name_key(label)
