"""Finds the schema that an unprotected lone node would have for a device's rows. It has no I/O."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from typing import Final

import numpy as np
from attrs import evolve, frozen

from gossipfl.answers.local.columns import extend, with_machines, with_optional, with_own_positions
from gossipfl.common.limits import LESSONS_MIN
from gossipfl.data.cells.machines import match_columns
from gossipfl.data.cells.words import find_name
from gossipfl.data.cleaning.survey import FIXED_POSITION
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.labels import label_key, labels_of
from gossipfl.data.preprocessing.switches import with_texts
from gossipfl.data.recipe import CLASS_ROWS_MIN, LOCAL_CATEGORIES_MAX, ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.schema_inference.proposal import Proposal, Proposer
from gossipfl.data.table import Table
from gossipfl.data.windows import Windowing
from gossipfl.errors import DataError, TooFewRows
from gossipfl.jobs.context import OwnTable
from gossipfl.sources.lessons.calls.examples import lesson_readings_needed
from gossipfl.sources.lessons.calls.rows import further_inputs
from gossipfl.tasks.registry import task_of

TOO_FEW: Final = f"a first model needs {LESSONS_MIN} rows with a target that changes"


@frozen
class Limits:
    """What a device may add to the schema of its cluster.

    columns: None allows each one that is no diagnostic, such as a signal strength.
    fixed: see `extend`.  barred: columns that are never added.  machines: see `with_machines`.
    """

    columns: Collection[str] | None
    fixed: Collection[str]
    barred: Collection[str] = ()
    machines: Collection[str] = ()


def propose_alone(tables: Sequence[OwnTable], targets: Sequence[str], choices: Choices) -> Schema:
    """The schema without a cluster. Raises DataError, and TooFewRows if waiting helps."""
    tables = sorted(tables, key=lambda own: -_count_labelled(own.table, targets))
    if not tables or _count_labelled(tables[0].table, targets) < LESSONS_MIN:
        raise TooFewRows(TOO_FEW)
    fullest, *others = tables
    column = fullest.table.find(targets[0])
    assert column is not None
    if len(np.unique(column.values[~column.missing])) < 2:
        raise TooFewRows(TOO_FEW)
    schema = _propose(fullest, targets, choices).schema
    extended = propose_beside(schema, others, Limits(None, ()))
    return _for_incomplete_lessons(extended, schema, fullest)


def propose_beside(base: Schema, tables: Sequence[OwnTable], limits: Limits) -> Schema:
    """The schema that extends another one. Tables that cannot teach it add nothing."""
    schema = extend(base, base, (), ())
    choices = evolve(choices_of(base), more_classes=base.classes, clock=(), has_window=True)
    usual = base
    for own in tables:
        if _count_labelled(own.table, base.target) < CLASS_ROWS_MIN:
            continue
        schema = _with_constant_texts(schema, own.table, limits.fixed)
        try:
            found = _propose(own, base.target, choices)
        except DataError:
            continue
        added = [name for name in found.schema.row_columns if _may_add(name, found, limits)]
        schema = extend(schema, _without_rare(found, base), added, limits.fixed)
        positions = [each.name for each in found.findings if each.reason == FIXED_POSITION]
        schema = with_own_positions(schema, found.schema, positions)
        schema = _for_incomplete_lessons(schema, found.schema, own)
        usual = found.schema
    return with_machines(schema, usual, limits.machines)


def _with_constant_texts(schema: Schema, table: Table, fixed: Collection[str]) -> Schema:
    """A proposal drops a column with a single text, as in lessons that are all about a new mode."""
    rules = schema.named_rules
    for name, own_name in match_columns([*rules], table.names).found.items():
        if rules[name].kind != "category" or find_name(name, fixed):
            continue
        column = table.column(own_name)
        texts, places = labels_of(column)
        used = places[~column.missing]
        if len(used) >= CLASS_ROWS_MIN and np.ptp(used) == 0:
            rules[name] = with_texts(rules[name], [texts[used[0]]], LOCAL_CATEGORIES_MAX)
    return evolve(schema, recipe=rules.values()) if schema.recipe else schema


def choices_of(schema: Schema) -> Choices:
    """Those that a schema shows."""
    return Choices(
        predict="class" if schema.classes else "value",
        clock=tuple(rule.unit for rule in schema.rules if rule.kind == "clock"),
        empty_class=schema.empty_class,
    )


def _propose(own: OwnTable, targets: Sequence[str], choices: Choices) -> Proposal:
    table = own.table
    choices = evolve(_for_table(choices, table), keeps_local=True, stays_local=True)
    if own.are_lessons:
        choices = _for_lessons(choices, table, targets)
    elif own.has_values:
        choices = evolve(choices, predict=choices.predict or "value")
    proposer = Proposer(targets, Windowing(), choices, FileFormat(labels=own.labels))
    return proposer.propose(table, lambda schema: task_of(schema).builder)


def _for_table(choices: Choices, table: Table) -> Choices:
    """Without the choices for columns that only other devices have."""

    def names(given: Sequence[str]) -> tuple[str, ...]:
        return tuple(name for name in given if table.find(name))

    def by_name(given: Mapping[str, object]) -> dict[str, object]:
        return {name: given[name] for name in names([*given])}

    lists = {key: names(getattr(choices, key)) for key in ("columns", "without", "increases")}
    mappings = {key: by_name(getattr(choices, key)) for key in ("fills", "units", "kinds")}
    return evolve(choices, **lists, **mappings)  # type: ignore[arg-type]  # each keeps its type


def _for_lessons(choices: Choices, table: Table, targets: Sequence[str]) -> Choices:
    """Lessons are single rows, and their numbers are never classes."""
    numbers = [column.name for column in table.columns if column.kind == "numbers"]
    is_value = find_name(targets[0], numbers) is not None
    inputs = further_inputs(table, targets)
    predict = choices.predict or ("value" if is_value else "class")
    return evolve(choices, columns=(*choices.columns, *inputs), predict=predict, has_window=True)


def _count_labelled(table: Table, targets: Sequence[str]) -> int:
    columns = [table.find(name) for name in targets]
    present = [~column.missing for column in columns if column is not None]
    return int(np.logical_and.reduce(present).sum()) if len(present) == len(targets) else 0


def _may_add(name: str, found: Proposal, limits: Limits) -> bool:
    if find_name(name, limits.barred) is not None:
        return False
    if limits.columns is None:
        return found.kinds.get(name) != "diagnostic"
    return find_name(name, limits.columns) is not None


def _without_rare(found: Proposal, base: Schema) -> Schema:
    """Without the further classes and texts that could be typing errors."""
    schema = found.schema
    rows = found.examples.dataset
    known_rules = base.named_rules
    cluster_names = match_columns([*schema.row_columns], [*base.row_columns]).found
    recipe = []
    for (name, rule), lane in zip(schema.named_rules.items(), schema.places, strict=True):
        if rule.values and known_rules.get(cluster_names.get(name, ""), ColumnRule()).values:
            counts = (rows.features[:, lane.start : lane.start + len(rule.values)] == 1).sum(0)
            pairs = zip(rule.values, counts, strict=True)
            texts = [text for text, count in pairs if count >= CLASS_ROWS_MIN]
            rule = rule.of_texts(texts) if texts else ColumnRule()
        recipe.append(rule)
    classes = schema.classes
    if classes:
        counted = Counter(classes[code] for code in rows.targets.tolist())
        known = {*map(label_key, base.classes)}
        classes = tuple(x for x in classes if counted[x] >= CLASS_ROWS_MIN or label_key(x) in known)
    return evolve(schema, recipe=recipe if schema.recipe else (), classes=classes)


def _for_incomplete_lessons(schema: Schema, found: Schema, own: OwnTable) -> Schema:
    """A lesson needs half of the inputs, unless the device has lost their sensors."""
    if not own.are_lessons:
        return schema
    table = own.table
    names = match_columns([*schema.required_columns], table.names).found
    absent = np.ones(len(table), np.bool_)
    missing = {
        name: table.column(names[name]).missing if name in names else absent
        for name in schema.required_columns
    }
    given = len(missing) - np.sum([*missing.values()], axis=0)
    waits = (given > 0) & (given < lesson_readings_needed(schema))
    if np.sum(waits) < CLASS_ROWS_MIN:
        return schema
    return with_optional(
        schema, found, [name for name, gaps in missing.items() if gaps[waits].mean() > 0.5]
    )
