"""Replaces the numbers that a protected cluster's first model has from its first device's rows.

This suffices for secure aggregation. With privacy, `private/` decides on the columns too.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from os import urandom
from pathlib import Path
from statistics import NormalDist
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.scales import (
    cost_of_scales,
    noised_scales,
)
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.common.arrays import Float64Array
from gossipfl.common.time_units import DAY_S
from gossipfl.common.vocabulary.privacy import is_coordinate
from gossipfl.config import NodeConfig
from gossipfl.data.cleaning.timeline import order
from gossipfl.data.format import PLAIN
from gossipfl.data.preprocessing.examples import read_values
from gossipfl.data.preprocessing.features import make_features
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.table import Table
from gossipfl.data.transforms.constants import public_scale
from gossipfl.data.transforms.pieces import UNIT, usual_pieces
from gossipfl.errors import DataError, TooFewRows
from gossipfl.operator.definitions.merge import is_row_model
from gossipfl.operator.definitions.task_list import Task
from gossipfl.operator.first_node.published import can_hide
from gossipfl.tasks.reading import read

Pair = tuple[float, float]
# The inputs of all rows, and then their values: f64[n, width + values].
ReadRows = Callable[[Schema], Float64Array]

# Secure aggregation promises no epsilon. Its scales get this one, or less noise with few rows.
WITHOUT_PRIVACY: Final = Privacy(epsilon=3)
# The factor of deviations that are from less than a day. The cluster keeps them for good.
SHORT_WIDENING: Final = 3.0
# Stands for a missing reading, because the median would let one row change many others.
MISSING: Final = 2.0**100
OF_STATE: Final[Pair] = 0.5, 0.5
OF_CLOCK: Final[Pair] = 0.0, 0.7
# The share of a normal distribution beyond each outer knot.
TAIL: Final = 0.005
_STATE_RANGES: Final = "state them with `gossipfl cluster define --range COLUMN=LOW:HIGH`"


def hide_scales(
    tasks: Sequence[Task], former: Sequence[Task], read_rows: ReadRows, span_s: float = 0.0
) -> list[Task]:
    """The tasks with noised scales. Each column is measured once, and keeps a former scale.

    span_s: the time that live rows cover. Scales then suit those of a whole day.
    It blocks, and raises TooFewRows or DataError.
    """
    widening = SHORT_WIDENING if 0 < span_s < DAY_S else 1.0
    published = [task.manifest for task in former]
    scales: dict[str, Pair] = {}
    for manifest in published:
        if isinstance(manifest, Manifest) and is_row_model(manifest.schema):
            scales |= _scales_in(manifest.schema)
    hidden = []
    for task in tasks:
        manifest = task.manifest
        if isinstance(manifest, Manifest) and can_hide(manifest) and manifest not in published:
            assert not manifest.privacy
            schema = manifest.schema.with_history(0.0)
            rows = read_rows(_with_blanks(schema))
            for name, (mean, deviation) in _measure(schema, rows, scales).items():
                scales[name] = mean, widening * deviation
            schema = with_noised_scales(schema, scales).with_history(manifest.schema.history_s)
            manifest = evolve(manifest, schema=schema)
        hidden.append(evolve(task, manifest=manifest))
    return hidden


def _measure(schema: Schema, rows: Float64Array, known: dict[str, Pair]) -> dict[str, Pair]:
    places = {name: at for name, at in _numbers(schema).items() if name not in known}
    if not places:
        return {}
    budget = WITHOUT_PRIVACY.budget
    cost = max(4 * cost_of_scales(len(rows), len(places), budget), budget)
    readings = rows[:, [*places.values()]]
    readings[readings == MISSING] = np.nan
    return dict(zip(places, noised_scales(readings, cost, urandom), strict=True))


def rows_of_file(config: NodeConfig, schema: Schema) -> Float64Array:
    """A `ReadRows` for the first machine's file or folder."""
    machine = next(iter(config.machines.values()))
    assert isinstance(machine.data, Path)
    rows = read(machine.data, schema=schema, given=machine.format)
    values = [] if schema.classes else [rows.targets]
    return np.hstack([rows.features, *values], dtype=np.float64)


def rows_of_tables(tables: Sequence[Table | None], schema: Schema) -> Float64Array:
    """A `ReadRows` for the outlined rows of each machine, whose settings are applied.

    It leaves out rows without a label.
    """
    parts = []
    for table in filter(None, tables):
        with suppress(DataError):  # this machine lacks a column
            timeline = order(table)
            features = make_features(timeline, schema, PLAIN).values
            values = [] if schema.classes else [read_values(timeline.table, schema, PLAIN)[0]]
            labels = [*filter(None, map(timeline.table.find, schema.target))]
            if not labels:
                continue
            is_labelled = ~np.any([column.missing for column in labels], axis=0)
            parts.append(np.hstack([features, *values], dtype=np.float64)[is_labelled])
    if not any(map(len, parts)):
        raise TooFewRows(f"no rows show the ranges of all columns, so {_STATE_RANGES}")
    return np.concatenate(parts)


def _numbers(schema: Schema) -> dict[str, int]:
    """The columns that need a scale, with their places in the result of `ReadRows`."""
    rules = zip(schema.named_rules.items(), schema.places, strict=True)
    places = {name: own[0] for (name, rule), own in rules if rule.kind == "number"}
    targets = schema.target if schema.target_scale else ()
    return places | {name: place for place, name in enumerate(targets, schema.width)}


def _scales_in(schema: Schema) -> dict[str, Pair]:
    scales = dict(zip(schema.target, schema.target_scale, strict=False))
    of_inputs = dict(zip(schema.row_names, schema.input_scale, strict=False))
    for name, rule in schema.named_rules.items():
        if rule.kind == "number" and name in of_inputs:
            mean, deviation = of_inputs[name]
            scales[name] = mean + rule.offset, deviation
    return scales


def _with_fill(rule: ColumnRule, fill: float) -> ColumnRule:
    """Its former fill and offset are readings of the device."""
    if rule.kind != "number":
        return rule
    return evolve(rule, offset=0.0, fill=rule.fill + rule.offset if rule.is_fill_given else fill)


def _with_blanks(schema: Schema) -> Schema:
    recipe = [_with_fill(rule, MISSING) for rule in schema.rules]
    return evolve(schema, recipe=recipe, independent=True)


def with_noised_scales(schema: Schema, scales: dict[str, Pair]) -> Schema:
    recipe = []
    of_inputs: list[Pair] = []
    knots: list[tuple[int, ...]] = []
    usual_knots = _normal_knots(usual_pieces(schema.width))
    for name, rule in schema.named_rules.items():
        mean, deviation = scales.get(name, OF_STATE)
        # Noise can make a deviation look larger, so a coordinate is always rounded.
        is_position = is_coordinate(name)
        mean, least = public_scale(mean, 0 if is_position else deviation, is_position)
        scale = mean, max(deviation, least)
        own = {"number": [scale], "clock": [OF_CLOCK] * 2}.get(rule.kind, [])
        states = rule.width - len(own)
        of_inputs += own + [OF_STATE] * states
        knots += [usual_knots] * len(own) + [()] * states
        recipe.append(_with_fill(rule, scale[0]))
    return evolve(
        schema,
        recipe=recipe,
        input_scale=of_inputs if schema.input_scale else (),
        knots=knots if schema.knots else (),
        target_scale=[scales[name] for name in schema.target] if schema.target_scale else (),
    )


def _normal_knots(pieces: int) -> tuple[int, ...]:
    shares = np.linspace(TAIL, 1 - TAIL, pieces + 1)
    return tuple(round(UNIT * NormalDist().inv_cdf(share)) for share in shares)
