"""Ranges that the operator states with --range, and the scales of a private model from them."""

import math
import shlex
from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.common.listing import first_names
from gossipfl.common.time_units import DAY_S
from gossipfl.data.cells.content import is_plain
from gossipfl.data.cells.words import find_name
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.outline import ColumnOutline, Range
from gossipfl.data.transforms.pieces import SPREAD
from gossipfl.data.transforms.targets import measure_scale
from gossipfl.errors import ConfigError
from gossipfl.operator.definitions.common_columns import NO_RANGE, Compared

NAMED_MAX: Final = 8


def with_ranges(columns: Sequence[Compared], ranges: Mapping[str, Range]) -> list[Compared]:
    """The columns with these ranges, in their common units. Raises ConfigError."""
    names = [each.column.name for each in columns]
    for name in (name for name in ranges if find_name(name, names) is None):
        listed = first_names(names, NAMED_MAX)
        raise ConfigError(f"--range: no device has a column {name[:60]!r}; they have {listed}")
    stated = {find_name(name, names): ends for name, ends in ranges.items()}
    found = []
    for each in columns:
        column = _completed(each.column, stated.get(each.column.name))
        is_known = each.reason == NO_RANGE and column is not each.column
        found.append(evolve(each, column=column, reason="" if is_known else each.reason))
    return found


def former_ranges(columns: Sequence[Compared], old: Schema) -> dict[str, Range]:
    """For used columns whose range the devices withhold: the one that gives the present scale."""
    known = {}
    # The targets of these models are differences, whose scale says nothing of the readings.
    if not old.ahead and old.anomalies != "changes":
        for name, (mean, deviation) in zip(old.target, old.target_scale, strict=False):
            known[name] = mean - 2 * deviation, mean + 2 * deviation
    scales = dict(zip(old.row_names, old.input_scale, strict=False))
    for name, rule in old.named_rules.items():
        if rule.kind == "number" and name in scales:
            mean, deviation = scales[name]
            reach = math.sqrt(3) * deviation  # of a uniform distribution
            known.setdefault(name, (rule.offset + mean - reach, rule.offset + mean + reach))
    return {name: known[own] for name in without_range(columns) if (own := find_name(name, known))}


def without_range(columns: Sequence[Compared]) -> list[str]:
    """The names of the used numbers whose range is unknown."""
    used = (each.column for each in columns if not each.reason)
    return [each.name for each in used if each.form == "number" and not each.has_range]


def _completed(column: ColumnOutline, ends: Range | None) -> ColumnOutline:
    if column.form != "number":
        return column
    if ends is None and column.words and not column.has_range:  # from --categories
        if not all(map(is_plain, column.words)):
            return evolve(column, form="words")
        ends = min(map(float, column.words)), max(map(float, column.words))
    if ends is None:
        return column
    # Only ranges from less than a day are widened.
    known_s = max(column.known_s, DAY_S)
    return evolve(column, bounds=ends, rises=ends, has_range=True, known_s=known_s)


def ask_for_ranges(
    columns: Sequence[Compared], targets: Sequence[str], *, needs_scales: bool
) -> list[str]:
    """The remark on columns without a range. Raises ConfigError if the model needs one of them."""
    needed = without_range(columns) if needs_scales else []
    names = [*needed, *(each.column.name for each in columns if each.reason == NO_RANGE)]
    if not names:
        return []
    wanted = [name for name in names if find_name(name, targets)] + needed
    first = (wanted or names)[0]
    advice = (
        f"a private cluster keeps the ranges of {first_names(names, NAMED_MAX)} on the devices: "
        f"state the usual readings of each, such as --range {shlex.quote(f'{first}=LOW:HIGH')}, "
        "or its states with --categories"
    )
    if wanted or all(each.reason or find_name(each.column.name, targets) for each in columns):
        raise ConfigError(advice)
    return [advice[0].upper() + advice[1:]]


def with_scales(schema: Schema, columns: Mapping[str, ColumnOutline]) -> Schema:
    """The schema with the scales that a protected cluster otherwise gets from a file."""
    rows = np.empty((SPREAD, schema.width), np.float32)
    for name, rule, places in zip(schema.row_columns, schema.rules, schema.places, strict=True):
        rows[:, places] = np.arange(SPREAD)[:, None] % 2  # flags, categories and marks
        if rule.kind == "number":
            low, high = columns[name].used_range
            rows[:, places[0]] = np.linspace(low, high if high > low else low + 1, SPREAD)
        elif rule.kind == "clock":
            rows[:, places] = np.linspace(-1, 1, SPREAD)[:, None]
    return evolve(schema, input_scale=measure_scale(rows))
