"""Finds the columns and labels of a machine that may be the cluster's, with another spelling."""

import math
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from itertools import combinations
from typing import Final, Literal

import numpy as np
from attrs import evolve

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.vocabulary.names import without_unit
from gossipfl.config import NodeConfig
from gossipfl.data.cells.machines import match_columns
from gossipfl.data.cells.units import unit_of_name
from gossipfl.data.cells.words import Names
from gossipfl.data.cleaning.timeline import order
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.labels import labels_of
from gossipfl.data.quality.spellings import (
    Pair,
    Thing,
    can_be_same,
    names_are_alike,
    pair_columns,
    pair_of,
)
from gossipfl.data.schema_inference.outline import ColumnOutline, Outline, name_and_unit, outline_of
from gossipfl.data.table import Column, Table
from gossipfl.errors import DataError
from gossipfl.fleet.questions import Question, ask_unit
from gossipfl.jobs.context import Columns
from gossipfl.node.additions.evidence import Evidence
from gossipfl.node.additions.labels import Labels, ask_labels
from gossipfl.node.additions.resemblance import find_likenesses
from gossipfl.node.additions.trial import Trial
from gossipfl.tasks.registry import task_of

# Columns of each side that are compared in pairs, those that are tried as the target, and pairs
# whose exchange the model judges.
COLUMNS_MAX: Final = 64
TARGETS_MAX: Final = 12
EXCHANGED_MAX: Final = 6
# Share of the answers' variance that the labels explain: by which an exchange must be better, and
# from which on a column may be the target.
BETTER: Final = 0.05
AGREES: Final = 0.1
# The newest rows of each label that are compared with the classes.
COMPARED_ROWS: Final = 200
NO_COMMON_INPUT: Final = (
    "It has none of the cluster's inputs, so these are guesses. With other sensors, it can only "
    "learn alone."
)


class Asker:
    """Compares one machine with one model."""

    def __init__(
        self,
        table: Table,
        outline: Outline,
        given: FileFormat,
        evidence: Evidence,
        used: Collection[str] = (),
        *,
        former: Sequence[Question] = (),
    ) -> None:
        """table, outline: its rows, under the cluster's names.  given: its settings.

        used: the columns of all tasks.  former: the questions of the last look.
        """
        self._table = table
        self._given = given
        self._evidence = evidence
        self._proposed = {pair for each in former if each.is_likely for pair in each.same}
        self._schema = schema = evidence.manifest.schema
        self._usual = evidence.usual_readings()
        self._columns = {name_and_unit(each)[0]: each for each in table.columns}
        sensors = (name for name, rule in schema.named_rules.items() if rule.kind != "clock")
        wanted = [*dict.fromkeys((*sensors, *schema.target))]
        match = match_columns(wanted, [each.name for each in outline.columns])
        self._names = {name: self._written(own) for name, own in match.found.items()}
        # The owner has answered for the columns that --columns names.
        named = given.own_names(schema)
        lacking = [name for name in match.missing if name not in named]
        taken = Names((*match.found.values(), *used))
        further = [
            self._own(place, each)
            for place, each in enumerate(outline.columns)
            if _is_sensor(each) and not taken.find(each.name)
        ]
        theirs = [self._theirs(wanted.index(name), name) for name in lacking]
        self._lacking = theirs[-COLUMNS_MAX:]
        self._further = further[:COLUMNS_MAX]
        self._pairs = pair_columns(self._lacking, self._further)

    @property
    def has_pairs(self) -> bool:
        """Whether more evidence could raise a question about a column."""
        return bool(self._pairs)

    def questions(self) -> list[Question]:
        """Those about columns and labels, and about the units that their answers would need."""
        pairs = [each for each in self._improved(self._with_target()) if self._is_question(each)]
        # Without any of the cluster's columns, the machine could not take part.
        must_match = not self._names.keys() & self._schema.required_columns
        likely = [x for x in pairs if x.looks_alike or (must_match and x.lacking.is_expected)]
        trial = self._try(likely)
        found = [self._ask_column(each, is_likely=each in likely) for each in pairs]
        if must_match and not all(each.looks_alike for each in pairs):
            found[0] = evolve(found[0], text=f"{NO_COMMON_INPUT} {found[0].text}")
        found += self._ask_labels(trial, likely)
        inputs = self._schema.row_columns
        units = trial.units if found else []
        if self._evidence.has_taught:  # its other columns are as they were
            units = [x for x in units if any(x.column == pair.lacking.name for pair in likely)]
        return [*found, *(ask_unit(each, is_of_input=each.column in inputs) for each in units)]

    def _is_question(self, pair: Pair) -> bool:
        """In sparse rows, all inputs have like readings, and each device hears others."""
        name = pair.lacking.name
        schema = self._schema
        if schema.has_sparse_rows and name in schema.row_columns:
            return names_are_alike(name, pair.further.name)
        return pair.is_question

    def _written(self, name: str) -> str:
        """The name in the table of a column of the outline."""
        return self._columns[name].name if name in self._columns else name

    def _try(self, pairs: Sequence[Pair]) -> Trial:
        names = {each.lacking.name: self._written(each.further.name) for each in pairs}
        return Trial(self._table, self._given, self._evidence, self._names | names)

    def _improved(self, pairs: list[Pair]) -> list[Pair]:
        """Columns with similar readings can be confused, but the model then fits worse."""
        if self._evidence.model is None or len(pairs) < 2:
            return pairs
        best = self._try(pairs).agreement()
        for first, second in combinations(range(min(len(pairs), EXCHANGED_MAX)), 2):
            a, b = pairs[first], pairs[second]
            are_inputs = not {a.lacking.name, b.lacking.name} & {*self._schema.target}
            if (
                are_inputs
                and can_be_same(a.lacking, b.further)
                and can_be_same(b.lacking, a.further)
            ):
                other = list(pairs)
                other[first] = pair_of(a.lacking, b.further)
                other[second] = pair_of(b.lacking, a.further)
                if (agreement := self._try(other).agreement()) > best + BETTER:
                    best = agreement
                    pairs = other
        return pairs

    def _with_target(self) -> list[Pair]:
        """The pairs. A column also looks like the target if the model's answers follow it.

        It stays so until another is better: a new device can lead the model astray for a time.
        """
        target = next((x for x in self._lacking if x.name == self._schema.target[0]), None)
        if target is None or self._evidence.model is None:
            return self._pairs
        inputs = [each for each in self._lacking if each is not target]
        inputs_alike = {x.further for x in self._pairs if x.looks_alike and x.lacking is not target}
        best = AGREES
        found = self._pairs
        for column in [x for x in self._further if can_be_same(target, x)][-TARGETS_MAX:]:
            # The answers follow an input too, so one that looks like the column comes first.
            if column in inputs_alike and not pair_of(target, column).looks_alike:
                continue
            rest = pair_columns(inputs, [each for each in self._further if each is not column])
            pairs = [*rest, Pair(target, column, looks_alike=True)]
            agreement = self._try([each for each in pairs if each.looks_alike]).agreement()
            was_proposed = (without_unit(target.name), column.name) in self._proposed
            if agreement > best or (was_proposed and found is self._pairs):
                best = max(best, agreement)
                found = pairs
        return found

    def _ask_column(self, pair: Pair, *, is_likely: bool) -> Question:
        name = without_unit(pair.lacking.name)
        own = pair.further.name
        return Question(
            column=name,
            text=f"It has no column {name}, but {own}: is that the same?",
            option="columns",
            same=((name, own),),
            other=((name, ""),),
            is_likely=is_likely,
            is_of_input=pair.lacking.name in self._schema.row_columns,
        )

    def _ask_labels(self, trial: Trial, pairs: Sequence[Pair]) -> Iterator[Question]:
        schema = self._schema
        target = schema.target[0]
        names = self._names | {x.lacking.name: self._written(x.further.name) for x in pairs}
        column = self._table.find(names.get(target, "")) if schema.classes else None
        if column is None:
            return
        as_target = FileFormat(columns=((target, column.name),), labels=self._given.labels)
        builder = task_of(schema).builder
        unknown = builder.unknown_labels(self._table, as_target)
        if not unknown:
            return
        labels, places = labels_of(column)
        classes = np.full(len(places), -1)
        with suppress(DataError):  # it has no class, or hardly any
            classes = np.asarray(builder.targets(self._table, as_target)[0], np.int64)
        first = int(np.array([*(each in unknown for each in labels), False])[places].argmax())
        ever, since = (
            [schema.classes[place] for place in np.unique(own[own >= 0])]
            for own in (classes, classes[first:])
        )
        own_labels = Labels(unknown, ever, since, dict(self._given.labels))
        if not own_labels.open:
            return
        rows = {x: np.flatnonzero(places == labels.index(x)) for x in own_labels.open}
        rows |= {x: np.flatnonzero(classes == schema.classes.index(x)) for x in ever}
        own = {x: trial.features_at(each[-COMPARED_ROWS:]) for x, each in rows.items()}
        readable = {name: each for name, each in own.items() if each is not None}
        likenesses = None
        summaries = self._evidence.summaries
        if len(readable) == len(own) and (summaries or self._evidence.model is None):
            likenesses = find_likenesses(readable, own_labels, summaries)
        yield from ask_labels(schema, own_labels, trial.leanings(), likenesses)

    def _theirs(self, place: int, name: str) -> Thing:
        schema = self._schema
        rule = schema.named_rules.get(name)
        words = schema.classes if rule is None else rule.values
        kind: Literal["numbers", "words", "either"] = "words" if words else "numbers"
        if rule is not None and rule.kind == "flag":
            kind = "words"
        unit = schema.units[schema.target.index(name)] if rule is None else rule.unit
        mean, deviation = self._usual.get(name, (math.nan, math.nan))
        return Thing(
            name=name,
            kind=kind,
            unit=unit or unit_of_name(name),
            mean=mean,
            deviation=deviation,
            words=words,
            place=place,
            is_expected=name in schema.required_columns,
        )

    def _own(self, place: int, outline: ColumnOutline) -> Thing:
        column = self._columns.get(outline.name)
        has_numbers = outline.form == "number" and column is not None
        mean, deviation = _moments(column) if column and has_numbers else (math.nan, math.nan)
        return Thing(
            name=outline.name,
            kind=("either" if outline.words else "numbers") if has_numbers else "words",
            unit=outline.unit,
            mean=mean,
            deviation=deviation,
            words=outline.words,
            place=place,
        )


def has_question(columns: Columns, config: NodeConfig, manifest: Manifest) -> bool:
    """Whether a machine has one, as far as that is known without other devices. It blocks."""
    for name, machine in config.machines.items():
        table = columns.read_table(name)
        if table is not None and len(table):
            outline = outline_of(order(table), {})
            if Asker(table, outline, machine.format, Evidence(manifest)).questions():
                return True
    return False


def _is_sensor(column: ColumnOutline) -> bool:
    """A constant, such as the number of a site, is no other name of anything."""
    if column.form == "number":
        return column.kind != "diagnostic" and column.bounds[0] < column.bounds[1]
    return column.form in ("switch", "words")


def _moments(column: Column) -> tuple[float, float]:
    """Mean and deviation, without the farthest readings."""
    values = column.numbers()[~column.missing]
    if not values.size:
        return math.nan, math.nan
    values = np.clip(values, *np.quantile(values, (0.01, 0.99)))
    return float(values.mean()), float(values.std())
