"""Chooses how a column of a new file becomes inputs."""

from typing import Final

import attrs
import numpy as np

from gossipfl.common.vocabulary.names import name_key
from gossipfl.common.vocabulary.privacy import is_coordinate
from gossipfl.data.cells.units import DEGREES, conversion, measures_time, stated_unit, unit_of_name
from gossipfl.data.cleaning.survey import Finding
from gossipfl.data.preprocessing.labels import labels_of, one_spelling
from gossipfl.data.recipe import CATEGORIES_MAX, ColumnRule
from gossipfl.data.resampling.inference import infer_kind, suggests_radians
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.table import Column
from gossipfl.data.transforms.constants import (
    coarse_scale,
    is_constant,
    round_constant,
    sound_moments,
)

# An input that marks missing readings is added only if they are more frequent. A mark that is
# hardly ever 1 has too much weight in the few cases.
MARKED_SHARE: Final = 0.05


def rule_for(finding: Finding, choices: Choices) -> ColumnRule:
    column = finding.column
    missing = float(column.missing.mean())
    marked = missing > MARKED_SHARE
    fill = choices.fills.get(finding.name)
    if finding.kind == "flag":
        return ColumnRule(kind="flag", fill=0.5, marked=marked).filled_with(fill)
    if column.kind == "words" or _has_stages(finding, choices):
        values = one_spelling(*labels_of(column), name_key)
        return ColumnRule.of_texts(sorted(values), marked=marked)
    unit = stated_unit(choices.units.get(finding.name, ""))
    named = unit_of_name(column.name)
    if column.kind == "times":
        unit = unit or "s"  # whatever the name says: 0:45:12 below "run (h)" is 2712 s
    elif measures_time(named):
        unit = unit or named  # see `change_to`
    elif suggests_radians(column) and _is_angle(finding, choices):
        unit = unit or DEGREES  # all models and curves take directions in degrees
    elif not named:
        unit = unit or column.unit
    if fill is None and not (missing or column.offset):
        return ColumnRule(unit=unit)
    usual = _median(column, unit) if fill is None else 0.0
    return ColumnRule(fill=usual, offset=column.offset, marked=marked, unit=unit).filled_with(fill)


def _is_angle(finding: Finding, choices: Choices) -> bool:
    return (choices.kinds.get(finding.name) or infer_kind(finding.column, None)) == "angle"


def _has_stages(finding: Finding, choices: Choices) -> bool:
    """Whether the user calls numbers states, and they are more than those of a switch."""
    if choices.kinds.get(finding.name) != "state":
        return False
    column = finding.column
    return 2 < np.unique(column.values[~column.missing]).size <= CATEGORIES_MAX


def with_fill(rule: ColumnRule, finding: Finding, choices: Choices) -> ColumnRule:
    """The rule with the median as replacement for missing numbers."""
    if rule.kind != "number" or rule.fill or finding.name in choices.fills:
        return rule
    return attrs.evolve(rule, fill=_median(finding.column, rule.unit))


def without_readings(rule: ColumnRule, finding: Finding) -> ColumnRule:
    """The rule as all members may get it. A median is a reading, such as the position of a home.

    The mean takes its place, and is rounded like the one that each node publishes anyway.
    """
    column = finding.column
    if rule.kind != "number" or not (rule.fill or rule.offset) or column.missing.all():
        return rule
    factor, shift = _conversion(column, rule.unit)
    mean, deviation = sound_moments(column.numbers() * factor + shift)
    is_position = is_coordinate(finding.name)
    # float32 keeps a position to half a metre without an offset.
    has_offset = rule.offset and not is_position
    if is_constant(mean - rule.offset if has_offset else mean, deviation, is_position):
        usual = float(round_constant(mean, is_position))
    else:
        usual, spread = coarse_scale(float(mean), float(deviation))
        usual = usual or spread / 64  # 0 would count as the owner's choice, see `fit_imputer`
    offset = float(round(usual)) if has_offset else 0.0
    fill = rule.fill + rule.offset if rule.is_fill_given else usual
    return attrs.evolve(rule, fill=fill - offset, offset=offset)


def _conversion(column: Column, unit: str) -> tuple[float, float]:
    return conversion(column.measured_in, unit or unit_of_name(column.name)) or (1.0, 0.0)


def _median(column: Column, unit: str) -> float:
    """The median as an input, which is in the cluster's unit."""
    factor, shift = _conversion(column, unit)
    ordered = np.sort(column.values)  # much faster than `nanmedian`; NaN comes last
    count = int(ordered.searchsorted(ordered.dtype.type(np.nan)))
    median = ordered[(count - 1) // 2 : count // 2 + 1].mean() if count else np.nan
    if (factor, shift) != (1.0, 0.0):
        median = (median + column.offset) * factor + shift - column.offset
    return float(str(np.float32(median)))
