"""Decides on classes, kinds and marks of gaps, by names, noised counts and the owner's word."""

import json
import math
from collections.abc import Collection, Iterable, Sequence
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.cluster.privacy.scales import MECHANISMS
from gossipfl.common.vocabulary.conditions import mentions_fault, suggests_normal
from gossipfl.data.cells.content import is_plain
from gossipfl.data.cells.words import find_name
from gossipfl.data.cleaning.sparse import EMPTY_SHARE
from gossipfl.data.preprocessing.labels import label_key
from gossipfl.data.recipe import CATEGORIES_MAX
from gossipfl.data.resampling.inference import CLASSES_LIKELY, is_numbered
from gossipfl.data.schema_inference import empty_labels
from gossipfl.data.schema_inference.outline import ColumnOutline
from gossipfl.data.table import number_column
from gossipfl.operator.first_node.private.mechanisms import Mechanisms
from gossipfl.operator.first_node.private.rows import Cells, Form

# The mechanisms that each step counts as. An input needs one for its kind, and then its scale.
OF_HEADER: Final = 2
OF_TARGET: Final = 3
OF_CLASSES_MAX: Final = 30
OF_COLUMN: Final = 1 + MECHANISMS
# A count stands out from this multiple of its noise.
CLEAR: Final = 3.5
# A target with classes has other numbers in this share of its rows at most.
STRAY_SHARE: Final = 0.05
LESSONS_MIN: Final = 60


def find_header(mechanisms: Mechanisms, headers: Sequence[str]) -> list[str]:
    """The keys that many lessons have. They count as a whole, so their number adds no noise."""
    mechanisms.require(OF_HEADER + OF_TARGET + OF_COLUMN, LESSONS_MIN)
    names: list[str] = []
    for header in mechanisms.headers(headers, OF_HEADER):
        names += [name for name in json.loads(header) if not find_name(name, names)]
    if not names:
        mechanisms.give_up("too few lessons have the same keys, so noise hides them")
    return names


class TargetSurvey:
    """inputs: their number in the header.  predict, named: the owner's choice, and classes."""

    def __init__(
        self,
        mechanisms: Mechanisms,
        target: Cells,
        *,
        inputs: int,
        predict: str | None,
        named: Sequence[str],
    ) -> None:
        self._mechanisms = mechanisms
        self._target = target
        self._of_inputs = OF_COLUMN * inputs
        self._predict = predict
        self._named = named

    def find(self) -> tuple[list[str], str]:
        """The classes, or none for values, and the class of empty labels, or ""."""
        mechanisms = self._mechanisms
        form, mechanisms.filled = mechanisms.notes.once("form", self._find_form)
        classes: list[str] = []
        empty = ""
        if form != Form.VALUE:
            classes, empty = mechanisms.notes.once("classes", lambda: self._classes(form))
        if empty:
            mechanisms.filled = 1.0
        mechanisms.require(self._of_inputs + (0 if classes else MECHANISMS))
        return classes, empty

    def _find_form(self) -> tuple[int, float]:
        """The form of the labels, and the share of the units that have one."""
        mechanisms = self._mechanisms
        target = self._target
        mechanisms.require(OF_TARGET + MECHANISMS + self._of_inputs)
        cases = (
            target.have(Form.VALUE),
            target.have(Form.WHOLE),
            target.have(Form.SWITCH, Form.TEXT),
        )
        (counts,), noise = mechanisms.counts([cases], OF_TARGET)
        values, whole, texts = counts
        if counts.max() < CLEAR * noise:
            mechanisms.give_up(f"{target.name} has few labels, so noise hides them")
        labelled = float(counts[counts > noise].sum())
        is_full = labelled + CLEAR * noise * math.sqrt(len(cases)) > mechanisms.count
        filled = 1.0 if is_full else labelled / mechanisms.count
        if self._predict:
            return Form.VALUE if self._predict == "value" else Form.TEXT, filled
        if texts > max(values, whole):
            return Form.TEXT, filled
        return Form.VALUE if values > STRAY_SHARE * labelled + CLEAR * noise else Form.WHOLE, filled

    def _classes(self, form: int) -> tuple[list[str], str]:
        mechanisms = self._mechanisms
        name = self._target.name
        later = self._of_inputs + (OF_COLUMN if form == Form.WHOLE else 0)
        mechanisms.require(later + min(later / 2, OF_CLASSES_MAX))
        (frequent,) = mechanisms.words([self._target.texts], later)
        classes = spelt_once([*self._named, *frequent])
        if form == Form.WHOLE and not self._are_classes(classes):
            return [], ""
        empty = ""
        names_faults = mentions_fault(" ".join([name, *classes]))
        is_mostly_empty = 1 - mechanisms.filled > empty_labels.EMPTY_SHARE
        if names_faults and is_mostly_empty and not any(map(suggests_normal, classes)):
            empty = "0" if form == Form.WHOLE else "ok"
            classes.append(empty)
        if len(classes) < 2:
            mechanisms.give_up(f"{name} needs two frequent classes, and noise hides rare ones")
        return classes, empty

    def _are_classes(self, frequent: Sequence[str]) -> bool:
        """The rule for files decides on the frequent numbers, if the others are small or rare."""
        target = self._target
        numbers = [float(word) for word in frequent if is_plain(word)]
        # With fewer than two, only the name and the unit can show a measurement.
        shown = numbers if len(numbers) > 1 else [0.0, 1.0, 2.0]
        repeated = number_column(target.name, np.repeat(shown, 2))
        if not is_numbered(evolve(repeated, unit=target.unit)):
            return False
        is_expected = np.isin(target.numbers, [*numbers, *range(CLASSES_LIKELY)])
        is_stray = np.isfinite(target.numbers) & ~is_expected
        strays, noise = self._mechanisms.counts([[is_stray]])
        return bool(strays.item() < STRAY_SHARE * self._mechanisms.count + CLEAR * noise)


def find_inputs(
    mechanisms: Mechanisms, columns: Sequence[Cells], disclosed: Collection[str], values: int
) -> list[ColumnOutline]:
    """Those with enough readings.

    disclosed: the columns that the owner has named.  values: the targets that need a scale.
    """
    cases = [_cases(x, is_disclosed=bool(find_name(x.name, disclosed))) for x in columns]
    counts, noise = mechanisms.counts(cases)
    least = max(CLEAR * noise, (1 - EMPTY_SHARE) * mechanisms.count)
    inputs: dict[Cells, ColumnOutline] = {}
    for column, (numbers, switches, texts) in zip(columns, counts, strict=True):
        has_texts = texts > max(numbers, CLEAR * noise)  # such as off, eco and boost
        present = texts + max(switches, 0) if has_texts else max(numbers, switches)
        if present < least or (has_texts and not find_name(column.name, disclosed)):
            continue
        inputs[column] = ColumnOutline(
            name=column.name,
            unit=column.unit,
            form="words" if has_texts else "number" if numbers > switches else "switch",
            share=float(present + CLEAR * noise) / mechanisms.count,  # in doubt, it gets no mark
        )
    if with_texts := [column for column in inputs if inputs[column].form == "words"]:
        later = MECHANISMS * (values + len(inputs) - len(with_texts))
        frequent = mechanisms.words([column.texts for column in with_texts], later)
        for column, words in zip(with_texts, frequent, strict=True):
            categories = sorted(spelt_once(words)[:CATEGORIES_MAX])
            inputs[column] = evolve(inputs[column], words=tuple(categories))
    usable = [outline for outline in inputs.values() if outline.form != "words" or outline.words]
    if not usable:
        mechanisms.give_up("no input has many readings, so noise hides them")
    return usable


def _cases(column: Cells, *, is_disclosed: bool) -> list[np.ndarray]:
    """Readings, states of a switch, and texts. Whole numbers can only count or name things."""
    readings = [Form.VALUE] if column.is_index and not is_disclosed else [Form.VALUE, Form.WHOLE]
    return [column.have(*readings), column.have(Form.SWITCH), column.have(Form.TEXT)]


def spelt_once(words: Iterable[str]) -> list[str]:
    """The first spelling of each."""
    spellings: dict[str, str] = {}
    for word in words:
        spellings.setdefault(label_key(word), word)
    return [*spellings.values()]
