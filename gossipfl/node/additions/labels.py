"""Decides whether labels that are no classes may be other names of some."""

import math
from collections import Counter
from collections.abc import Collection, Mapping
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float64Array
from gossipfl.common.listing import first_names
from gossipfl.data.preprocessing.labels import label_key
from gossipfl.data.quality.spellings import cheapest
from gossipfl.data.recipe import CATEGORIES_MAX, CLASS_ROWS_MIN
from gossipfl.data.schema import Schema
from gossipfl.fleet.questions import Question

# Without summaries, a label means a class if the model gives its rows this probability for it.
MEANS: Final = 0.6
NAMED_MAX: Final = 6


@frozen
class Labels:
    """unknown: the rows of each label of a machine that is no class.  meant: its --labels.

    ever: the classes that it has.  since: those that it has had since its first unknown label.
    """

    unknown: Counter[str]
    ever: Collection[str]
    since: Collection[str]
    meant: Mapping[str, str]

    @property
    def open(self) -> list[str]:
        """Those without an answer of the owner. Beside classes, rare ones are typing errors."""
        least = CLASS_ROWS_MIN if self.ever else 1
        labels = [x for x, rows in self.unknown.items() if x not in self.meant and rows >= least]
        return sorted(labels) if len(labels) <= CATEGORIES_MAX else []

    def lacks(self, name: str) -> bool:
        """While a single new label lasts, as a fault does, the classes before it have not ended."""
        return name not in (self.since if self.since or len(self.open) > 1 else self.ever)


def ask_labels(
    schema: Schema,
    own: Labels,
    leanings: Mapping[str, Float64Array],
    likenesses: Mapping[str, str] | None = None,
) -> list[Question]:
    """A question if the model takes a label's rows for a class that the machine lacks.

    leanings: see `Trial.leanings`.  likenesses: see `find_likenesses`.
    """
    labels = own.open
    classes = schema.classes
    # Numbers among words are no new states. And if no model can read the rows, as those of
    # recordings, a machine that has no class at all is in doubt.
    has_other_form = _are_numbers(labels) != _are_numbers(classes)
    is_unread = likenesses is None and not leanings
    doubts_all = not own.meant and (has_other_form or (is_unread and not own.ever and labels[1:]))
    if likenesses is None:
        likenesses = {x: classes[p.argmax()] for x, p in leanings.items() if p.max() >= MEANS}
    usual = np.mean([*leanings.values()], axis=0) if len(leanings) > 1 else 0.0

    def cost(label: str, name: str) -> float:
        is_taken = likenesses.get(label) == name
        if not (own.lacks(name) and (is_taken or doubts_all)):
            return math.inf
        place = classes.index(name)
        leaning = (leanings[label] - usual)[place] if label in leanings else 0.0
        return 1e-3 * abs(place - labels.index(label)) - float(leaning) - 2 * is_taken

    same = dict(sorted(cheapest(labels, classes, cost)))
    if not same:
        return []
    is_sure = same.items() <= likenesses.items()
    pairs = first_names([f"{label} the same as {name}" for label, name in same.items()], NAMED_MAX)
    doubt = "" if is_sure else " The cluster's model does not confirm that."
    asked = labels if doubts_all else [*same]
    question = Question(
        column=schema.target[0],
        text=f"It has labels that the cluster lacks: is {pairs}?{doubt}",
        option="labels",
        same=tuple((label, same.get(label, label)) for label in asked),
        other=tuple((label, label) for label in asked),
        is_likely=is_sure or has_other_form or len(labels) == len(classes),
    )
    return [question]


def _are_numbers(labels: Collection[str]) -> bool:
    return all(label_key(each).lstrip("-").isdecimal() for each in labels)
