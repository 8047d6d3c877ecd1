"""Adds a device's own columns, texts and classes to the schema of its cluster, after the others."""

import math
from collections.abc import Collection

import numpy as np
from attrs import evolve
from numpy.typing import NDArray

from gossipfl.data.cells.machines import match_columns
from gossipfl.data.cells.words import find_name
from gossipfl.data.preprocessing.labels import label_key
from gossipfl.data.preprocessing.switches import with_texts
from gossipfl.data.recipe import LOCAL_CATEGORIES_MAX, ColumnRule
from gossipfl.data.schema import CLASSES_MAX, MACHINE, Schema
from gossipfl.data.transforms.constants import JITTER


def as_read(schema: Schema) -> Schema:
    """Without its scales. Two schemas with the same result read the same rows."""
    return evolve(schema, knots=(), input_scale=(), target_scale=())


def extend(base: Schema, own: Schema, columns: Collection[str], fixed: Collection[str]) -> Schema:
    """The schema without scales that has the inputs and classes of both.

    columns: those of `own` that may be added. They are optional, so callers can leave them out.
    fixed: the columns whose texts or classes the operator has stated.
    """
    own_names = match_columns(base.row_columns, own.row_columns).found
    own_rules = own.named_rules
    rules = {}
    for name, rule in base.named_rules.items():
        found = None if find_name(name, fixed) else own_rules.get(own_names.get(name, ""))
        rules[name] = rule if found is None else _grown(rule, found)
    unmatched = [name for name in own.row_columns if name not in own_names.values()]
    # Resampled rows need the kind of each column, which only a whole file shows.
    can_grow = bool(base.row_columns) and not (base.kinds or base.grid)
    added = [name for name in unmatched if name in columns and can_grow]
    added = [name for name in added if name not in (*own.increases, *base.target, *rules)]
    schema = as_read(base)
    if not find_name(base.target[0], fixed):
        schema = evolve(schema, classes=_united(base.classes, own.classes))
    if not added and rules == base.named_rules:
        return schema
    schema = evolve(schema, recipe=_with_fills(base, rules, own))
    return evolve(
        schema,
        columns=(*schema.row_columns, *added),
        recipe=(*schema.recipe, *map(own_rules.__getitem__, added)),
        optional=(*schema.optional, *added),
    )


def with_optional(schema: Schema, own: Schema, lacking: Collection[str]) -> Schema:
    """The schema whose rows can do without these inputs.  own: has usual readings of them."""
    required = {*schema.required_columns}
    if not required & {*lacking} or required <= {*lacking}:
        return schema
    optional = [name for name in schema.row_columns if name in (*schema.optional, *lacking)]
    return evolve(schema, recipe=_with_fills(schema, schema.named_rules, own), optional=optional)


def with_machines(schema: Schema, own: Schema, machines: Collection[str]) -> Schema:
    """With a switch for each of these machines.  own: has usual readings of the other inputs."""
    if not machines:
        return schema
    names = [MACHINE + machine for machine in machines]
    switches = [ColumnRule(kind="flag").filled_with(1 / len(names))] * len(names)
    return evolve(
        as_read(schema),
        columns=(*schema.row_columns, *names),
        recipe=(*_with_fills(schema, schema.named_rules, own), *switches),
        optional=(*schema.optional, *names),
    )


def with_own_positions(schema: Schema, own: Schema, columns: Collection[str]) -> Schema:
    """The cluster's fill of a position is far from a device that hardly moves. So it gets its own.

    That makes the schema a local one, whose scales resolve the device's small movements.
    """
    rules = schema.named_rules
    positions = [name for name in own.row_columns if name in columns]
    for name, own_name in match_columns([*rules], positions).found.items():
        rule, found = rules[name], own.named_rules[own_name]
        usual = found.fill + found.offset
        if not (rule.is_fill_given or math.isclose(usual, rule.fill + rule.offset, rel_tol=JITTER)):
            rules[name] = evolve(rule, fill=usual - rule.offset)
    if rules == schema.named_rules:
        return schema
    return evolve(schema, recipe=_with_fills(schema, rules, own))


def _grown(rule: ColumnRule, own: ColumnRule) -> ColumnRule:
    if rule.kind == "flag" and own.kind == "number":
        return evolve(rule, kind="number")
    return with_texts(rule, own.values, LOCAL_CATEGORIES_MAX) if rule.values else rule


def _with_fills(base: Schema, rules: dict[str, ColumnRule], own: Schema) -> list[ColumnRule]:
    """Without a recipe, means replace missing readings. With one, each rule needs its number."""
    if base.recipe:
        return [*rules.values()]
    own_names = match_columns([*rules], [*own.row_columns]).found
    own_rules = own.named_rules
    recipe = []
    for name, rule in rules.items():
        found = own_rules.get(own_names.get(name, ""), rule)
        recipe.append(evolve(rule, fill=found.fill + found.offset))
    return recipe


def _united(classes: tuple[str, ...], own: tuple[str, ...]) -> tuple[str, ...]:
    if not classes:
        return ()
    known = {*map(label_key, classes)}
    new = [label for label in own if label_key(label) not in known]
    return (*classes, *new)[:CLASSES_MAX]


def additions_of(base: Schema, local: Schema) -> tuple[list[str], list[str]]:
    """The columns and texts that only the local schema has, and its further classes."""
    inputs = []
    for column, rule in local.named_rules.items():
        if column not in base.row_columns:
            inputs.append(column)
        else:
            inputs += [name for name in rule.names(column) if name not in base.row_names]
    return inputs, [name for name in local.classes if name not in base.classes]


def widen[Float: (np.float32, np.float64)](
    features: NDArray[Float], base: Schema, local: Schema
) -> NDArray[Float]:
    """Rows [n, inputs] of `base` as those of a schema that extends it.

    A further column is missing in them, which is NaN. They have none of the further texts.
    """
    if base.names == local.names:
        return features
    widened = np.full((len(features), local.width), np.nan, features.dtype)
    places = {name: place for place, name in enumerate(base.row_names)}
    for (column, rule), lane in zip(local.named_rules.items(), local.places, strict=True):
        if column in base.row_columns:
            for place, name in zip(lane, rule.names(column), strict=True):
                widened[:, place] = features[:, places[name]] if name in places else 0
    for place, name in enumerate(local.row_names[local.present_width :], local.present_width):
        widened[:, place] = features[:, places[name]] if name in places else 0
    return widened
