"""Compares the rows of a device with the models of its cluster."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.cluster.additions import NAMES_MAX, Additions
from gossipfl.cluster.hiding import Hiding
from gossipfl.cluster.offer import NAME_MAX
from gossipfl.common.limits import SETTLED_ROWS
from gossipfl.common.time_units import DAY_S
from gossipfl.data.cells.machines import match_columns
from gossipfl.data.cells.opaque_texts import find_text
from gossipfl.data.cells.times import read_clock
from gossipfl.data.cells.words import find_name
from gossipfl.data.cleaning.sparse import typical_columns
from gossipfl.data.cleaning.survey import TOTAL, survey
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.labels import label_key, label_text, labels_of
from gossipfl.data.preprocessing.switches import has_levels, state_of
from gossipfl.data.recipe import CATEGORIES_MAX, CLASS_ROWS_MIN, ColumnRule
from gossipfl.data.resampling.inference import is_numbered
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.outline import (
    WORD_MAX,
    ColumnOutline,
    Outline,
    is_word,
    name_and_unit,
)
from gossipfl.data.table import Column, Table
from gossipfl.fleet.columns import TextReason
from gossipfl.tasks.registry import task_of

# With this many columns that have ended, a log has a stream of them, such as one for each process.
PASSING_MIN: Final = 8

# For each column of texts: the rows with an unknown one, and why the model lacks these.
UnknownTexts = dict[str, tuple[int, TextReason]]


class Finder:
    """Collects the additions of all machines of a device."""

    def __init__(self, schemas: Sequence[Schema], targets: Sequence[str], text_key: str) -> None:
        """targets: the columns that can have classes, while there are no schemas."""
        self._hiding = Hiding(text_key, schemas)
        self._own_texts: list[str] = []
        self._schemas = schemas
        self._targets = () if schemas else targets
        self._labels = [name for each in schemas if each.classes for name in each.target]
        self._classes: dict[str, dict[str, str]] = {}
        self._texts: dict[str, dict[str, str]] = {}
        self._columns: dict[str, ColumnOutline] = {}
        self._lacking: set[str] = set()

    def additions(self) -> Additions:
        return Additions(
            classes={name: tuple(own.values()) for name, own in self._classes.items()},
            columns=tuple(self._columns.values()),
            lacking=tuple(name for name in sorted(self._lacking) if is_word(name, NAME_MAX)),
            texts={name: tuple(own.values()) for name, own in self._texts.items()},
            own_texts=tuple(self._own_texts),
        )

    def add_labels(self, target: str, counts: Counter[str], given: FileFormat) -> None:
        """counts: the rows of each label that is no class.  given: the machine's settings."""
        meant = dict(given.labels)
        for label, rows in counts.most_common(NAMES_MAX):
            name = meant.get(label, label)
            if rows >= CLASS_ROWS_MIN and is_word(name, WORD_MAX):
                self._classes.setdefault(target, {}).setdefault(label_key(name), name)

    def add_machine(self, table: Table, outline: Outline, given: FileFormat) -> UnknownTexts:
        """table, outline: its rows, under the cluster's names.  given: its settings."""
        unknown: UnknownTexts = {}
        for target in self._targets:
            self.add_labels(target, _count_labels(table.find(target)), given)
        for schema in self._schemas:
            wanted = dict.fromkeys((*schema.row_columns, *schema.target))
            own = match_columns([*wanted], [each.name for each in outline.columns]).found
            required = schema.required_columns
            if required and not own.keys() & required:  # the file is about something else
                continue
            task = task_of(schema)
            if schema.classes:
                counts = task.builder.unknown_labels(table, FileFormat(labels=given.labels))
                self.add_labels(schema.target[0], counts, given)
            if not takes_optional(schema):
                continue
            # Only rows with labels could teach what a further column or text means.
            teaches = not task.is_supervised or schema.target[0] in own
            if task.outline_proposer.has_separate_inputs:
                unknown |= self._add_texts(table, outline, schema, own, teaches=teaches)
            if outline.rows >= SETTLED_ROWS:
                # A sensor that --columns gives another name has to be there.
                renamed = {name for name, its in given.own_names(schema).items() if its}
                self._lacking |= {*required} - own.keys() - renamed
                used = [*own.values(), *self._labels]
                named = [name for name, its in given.columns if its]
                is_stream = bool(passing_columns(table, [schema]))
                for column in _sensors(table, outline, schema, used) if teaches else ():
                    is_from_start = 0 < outline.span_s <= column.known_s and not column.silent_s
                    if not is_stream or is_from_start or find_name(column.name, named):
                        self._columns.setdefault(column.name, self._hidden(column))
        return unknown

    def _hidden(self, column: ColumnOutline) -> ColumnOutline:
        self._own_texts += column.words
        return self._hiding.column(column)

    def _add_texts(
        self, table: Table, outline: Outline, schema: Schema, own: dict[str, str], *, teaches: bool
    ) -> UnknownTexts:
        """own: the outline's name of each column. Only the texts of an outline may leave."""
        unknown: UnknownTexts = {}
        outlines = {each.name: each for each in outline.columns}
        for name, rule in schema.named_rules.items():
            column = table.find(own[name]) if name in own else None
            if column is None or not (counts := _count_unknown(column, rule)):
                continue
            offered = outlines[own[name]]
            is_measured = offered.form == "number" and not offered.words
            if rule.kind == "flag" and is_measured and teaches:
                self._columns[name] = evolve(offered, name=name)
                unknown[name] = sum(rows for _, rows in counts.values()), "asked"
                continue
            has_room = rule.kind != "number" and len(rule.values) < CATEGORIES_MAX
            allowed = {*map(label_key, offered.words)} if teaches and has_room else set()
            ranked = sorted(counts.items(), key=lambda each: -each[1][1])
            asked = {
                x: text for x, (text, rows) in ranked if x in allowed and rows >= CLASS_ROWS_MIN
            }
            if asked:
                wanted = self._hidden(evolve(offered, name=name, words=tuple(asked.values())))
                self._texts.setdefault(name, {}).update((label_key(x), x) for x in wanted.words)
            rows = sum(rows for _, rows in counts.values())
            if asked or (rows >= CLASS_ROWS_MIN and not counts.keys() <= allowed):
                reason: TextReason = "asked" if asked else "refused" if teaches else "unlabelled"
                unknown[name] = rows, "numbers" if rule.kind == "number" else reason
        return unknown


def takes_optional(schema: Schema) -> bool:
    return task_of(schema).outline_proposer.takes_optional(schema)


def passing_columns(table: Table, schemas: Sequence[Schema] = ()) -> list[str]:
    """The columns that have been silent for more rows than they had lasted, if these are many.

    Those of a class do not count. They end when the recording goes on to the next class.
    """
    typical = {x for each in schemas if each.classes for x in typical_columns(table, each.target)}
    found = []
    for column in (each for each in table.columns if each.name not in typical):
        rows = np.flatnonzero(~column.missing)
        if rows.size >= CLASS_ROWS_MIN and len(table) - rows[-1] > rows[-1] - rows[0] + 1:
            found.append((int(rows[-1]), column.name))
    # A logger that is replaced ends all its columns at once.
    return [name for _, name in found] if len({row for row, _ in found}) >= PASSING_MIN else []


def _count_texts(column: Column | None) -> dict[str, tuple[str, int]]:
    """For the key of each text: one of its spellings, and its rows."""
    found: dict[str, tuple[str, int]] = {}
    labels, places = ((), np.zeros(0, np.int64)) if column is None else labels_of(column)
    for label, rows in zip(labels, np.bincount(places[places >= 0]).tolist(), strict=False):
        text, known = found.get(label_key(label), (label, 0))
        if rows:
            found[label_key(label)] = text, known + rows
    return found


def _count_unknown(column: Column, rule: ColumnRule) -> dict[str, tuple[str, int]]:
    """`_count_texts` of the cells whose meaning this rule would lose."""
    has_words = column.kind == "words"
    if rule.kind == "number" and has_words:
        column = column.take(np.flatnonzero(np.isnan(column.numbers())))
        rule = ColumnRule(kind="flag")  # on and off are numbers too
    has_states = rule.kind == "flag" and (has_words or has_levels(column))
    if not (rule.values or has_states):
        return {}
    counts = _count_texts(column).items()
    known = {*map(label_key, rule.values)}
    clocks = (read_clock(text) for text in rule.values)  # lessons have them as numbers
    known |= {label_key(label_text(clock)) for clock in clocks if clock is not None}
    known |= {key for key, (text, _) in counts if find_text(text, rule.values) >= 0}
    return {key: own for key, own in counts if key not in known and state_of(key, rule) < 0}


def _count_labels(column: Column | None) -> Counter[str]:
    """The rows of each label. Measurements are none."""
    has_labels = column is not None and (column.kind == "words" or is_numbered(column))
    return Counter(dict(_count_texts(column).values()) if has_labels else {})


def _sensors(
    table: Table, outline: Outline, schema: Schema, used: list[str]
) -> Iterator[ColumnOutline]:
    """The unused columns that vary, and have had readings for long enough to be inputs."""
    unused = [each for each in outline.columns if not find_name(each.name, used)]
    if not unused:
        return
    from gossipfl.tasks.anomaly_detection.columns import says_events  # most devices do without it

    inputs = {
        name_and_unit(each.column)[0]
        for each in survey(table, schema.target if schema.classes else ())
        if (each.is_input or each.reason == TOTAL) and not says_events(each.column)
    }
    proposer = task_of(schema).outline_proposer
    for column in unused:
        is_known = column.known_s >= min(DAY_S, outline.span_s / 2) and column.silent_s <= DAY_S
        if column.name in inputs and is_known and proposer.suits(column):
            yield column
