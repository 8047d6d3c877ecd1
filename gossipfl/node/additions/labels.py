"""Decides whether labels that are no classes may be other names of some."""

import math
from collections import Counter
from collections.abc import Collection, Mapping
from typing import Final

import numpy as np
from attrs import Factory, frozen

from gossipfl.common.arrays import Float64Array
from gossipfl.common.listing import first_names
from gossipfl.common.vocabulary.names import name_words
from gossipfl.data.preprocessing.labels import label_key
from gossipfl.data.quality.spellings import cheapest, names_are_alike
from gossipfl.data.recipe import CATEGORIES_MAX, CLASS_ROWS_MIN
from gossipfl.data.schema import Schema
from gossipfl.fleet.questions import Question

# A label means a class if the model gives its rows this probability for it.
MEANS: Final = 0.6
# The rows of a single label are familiar if a class is this many times as probable as the next.
FAMILIAR: Final = 5.0
# A label is foreign if other devices can have less than this part of the share of rows that it
# would have as a class. It is common if it can be this share of a device's rows.
FOREIGN: Final = 0.5
COMMON: Final = 0.4
NAMED_MAX: Final = 6


@frozen
class Labels:
    """unknown: the rows of each label of a machine that is no class.  meant: its --labels.

    ever: the classes that it has.  since: those that it has had since its first unknown label.
    apart: the pairs of a label and one of its classes whose rows are clearly unlike each other.
    possible: see `possible_shares`. It also has the labels that are classes.
    """

    unknown: Counter[str]
    ever: Collection[str]
    since: Collection[str]
    meant: Mapping[str, str]
    apart: Collection[tuple[str, str]] = ()
    possible: Mapping[str, float] = Factory(dict)

    @property
    def open(self) -> list[str]:
        """Those without an answer of the owner. Beside classes, rare ones are typing errors."""
        least = CLASS_ROWS_MIN if self.ever else 1
        return sorted(
            x for x, rows in self.unknown.items() if x not in self.meant and rows >= least
        )

    @property
    def have_replaced_classes(self) -> bool:
        """Whether its classes have ended, and the rows of most go on under these labels.

        The classes also end in a recording of one class after another, but the readings change.
        """
        labels = self.open
        if self.since or len(labels) < max(2, len(self.ever)):
            return False
        continued = [x for x in self.ever if any((label, x) not in self.apart for label in labels)]
        return 2 * len(continued) > len(self.ever)

    def find_foreign(self, classes: int) -> set[str]:
        """The open labels whose rows are clearly unlike those of all other devices."""
        # Even among two classes, one often has only a third of the rows.
        least = FOREIGN / max(classes, 3)
        if any(
            share < least for label, share in self.possible.items() if label not in self.unknown
        ):
            return set()  # the machine's rows of known classes differ too
        usual_rows = self.unknown.total() / len(self.unknown)
        return {
            label
            for label in self.open
            if self.possible.get(label, 1.0) < least * min(self.unknown[label] / usual_rows, 1.0)
        }


def ask_labels(
    schema: Schema, own: Labels, leanings: Mapping[str, Float64Array], *, is_novel: bool
) -> list[Question]:
    """The question about a machine's labels, if there is one.

    leanings: see `Trial.leanings`.  is_novel: whether its readings are unlike those of all others.
    """
    labels = own.open
    if not labels or len(labels) > CATEGORIES_MAX:
        return []
    if labels[0] in leanings:
        second, first = np.sort(leanings[labels[0]])[-2:]
        is_novel |= bool(first < FAMILIAR * second)
    has_other_form = _are_numbers(labels) != _are_numbers(schema.classes)
    foreign = own.find_foreign(len(schema.classes))
    has_common = any(own.possible.get(label, 1.0) >= COMMON for label in labels)
    is_familiar = has_common or 2 * len(foreign) < len(labels)
    # A device is expected to share a class, unless its readings show new states.
    shares_none = not own.ever and (is_familiar if len(labels) > 1 else not is_novel)
    is_expected = not own.meant and (has_other_form or shares_none or own.have_replaced_classes)
    usual = np.mean([*leanings.values()], axis=0) if len(leanings) > 1 else 0.0

    def cost(label: str, name: str) -> float:
        is_apart = (label, name) in own.apart if name in own.ever else label in foreign
        is_lacking = name not in own.since and (has_other_form or not is_apart)
        if _are_equal_words(label, name) or (is_lacking and _are_alike(label, name)):
            return -3.0
        if not (is_expected and is_lacking):
            return math.inf
        place = schema.classes.index(name)
        leaning = (leanings[label] - usual)[place] if label in leanings else 0.0
        # The device's own rows of a class say more than the model, which changes as it learns.
        likeness = (-1.0 if is_apart else 1.0) if name in own.ever else 0.0
        return 1e-3 * abs(place - labels.index(label)) - float(leaning) - likeness

    same = dict(sorted(cheapest(labels, schema.classes, cost)))
    if not same:
        return []
    is_sure = all(
        _are_alike(label, name)
        or (label in leanings and leanings[label][schema.classes.index(name)] >= MEANS)
        for label, name in same.items()
    )
    pairs = first_names([f"{label} the same as {name}" for label, name in same.items()], NAMED_MAX)
    doubt = "" if is_sure else " The cluster's model does not confirm that."
    asked = labels if is_expected else [*same]
    question = Question(
        column=schema.target[0],
        text=f"It has labels that the cluster lacks: is {pairs}?{doubt}",
        option="labels",
        same=tuple((label, same.get(label, label)) for label in asked),
        other=tuple((label, label) for label in asked),
        is_likely=is_sure or has_other_form or len(labels) == len(schema.classes),
    )
    return [question]


def _are_alike(label: str, name: str) -> bool:
    """Single letters tell classes apart as numbers do, such as "room a" and "room b"."""
    own, other = ([x for x in name_words(each).split() if len(x) == 1] for each in (label, name))
    return names_are_alike(label, name) and not (own and other and own != other)


def _are_equal_words(label: str, name: str) -> bool:
    """Such as "worn." and "worn". Signs matter in numbers, and in grades such as A+."""
    words = name_words(label)
    return words == name_words(name) and len(words) > 1 and not _are_numbers([label])


def _are_numbers(labels: Collection[str]) -> bool:
    return all(label_key(each).lstrip("-").isdecimal() for each in labels)
