"""Replaces missing readings in the inputs of a model."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, IndexArray, Mask
from gossipfl.data.cells.words import Names
from gossipfl.data.cleaning.gaps import lone_codes
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.data.transforms.steps import (
    UNLIMITED,
    Fill,
)

# Each code of a column costs an exported model a comparison for every input.
CODES_MAX: Final = 8


def fill_examples(examples: Float32Array, schema: Schema, scale: Scale | None) -> None:
    """Replace missing readings in examples f32[n, inputs], by the same rules as in files.

    scale: of each input of a row, as the model knows it.
    """
    rows = examples.reshape(-1, schema.width)[:, : schema.present_width]
    if scale is not None and schema.row_columns and not (schema.extractor or schema.is_signal):
        _remove_codes(rows, schema, scale)
    gaps = np.isnan(rows)
    if gaps.any():
        _fill_gaps(rows, schema, scale)
    neutralise_texts(rows, schema)
    if scale is not None and scale.imputer is not None and gaps.any():
        scale.imputer.fill(rows, gaps)


def _fill_gaps(rows: Float32Array, schema: Schema, scale: Scale | None) -> None:
    reach = reach_of(schema) and np.arange(len(rows)) % schema.windowing.length
    for rule, places in zip(schema.rules, schema.places, strict=True):
        lane = rows[:, places.start : places.stop - rule.marked]
        gaps = np.asarray(np.isnan(lane).any(axis=1))
        if gaps.any():
            fill_lane(lane, gaps, reach, replacement(rule, places.start, schema, scale))
        if rule.marked:
            marks = rows[:, places[-1]]
            marks[gaps | np.isnan(marks)] = 1.0


def text_places(schema: Schema) -> tuple[range, ...]:
    """The places in a row of the inputs of each text that has a neutral value, with its mark."""
    if not schema.recipe:
        return ()
    lanes = zip(schema.rules, schema.places, strict=True)
    return tuple(places for rule, places in lanes if rule.kind == "category" and rule.fill)


def neutralise_texts(rows: Float32Array, schema: Schema) -> None:
    """Give unknown texts in rows f32[n, width] an equal share of each value, in place.

    No row of training has zeros in all inputs of a text, so a model's answer to them is arbitrary.
    The shares do not depend on statistics, so that training, predictions and exports agree.
    """
    if not text_places(schema):
        return
    fill = fill_step(schema, None)
    neutral = fill.neutral
    for places in fill.texts:
        lane = slice(places.start, places.stop)
        rows[~rows[:, lane].any(axis=1), lane] = neutral[lane]


def find_unknown_texts(
    examples: Float32Array, schema: Schema, gaps: Mapping[str, Mask]
) -> dict[str, Mask]:
    """Like `Inputs.gaps`, for the texts that the model lacks.  examples: f32[n, inputs], filled."""
    unknown: dict[str, Mask] = {}
    if not (schema.recipe and schema.has_readings_as_inputs):
        return unknown
    newest = examples[:, -schema.width :]
    for name, rule, places in zip(schema.row_columns, schema.rules, schema.places, strict=True):
        if rule.kind == "category":
            is_unknown = newest[:, places.start : places.stop].max(1) < 1
            if name in gaps:
                is_unknown &= ~gaps[name]
            if is_unknown.any():
                unknown[name] = is_unknown
    return unknown


def fill_step(schema: Schema, scale: Scale | None) -> Fill:
    """The same as `fill_examples`, for exported models, which recognise only the model's codes.

    Without a recipe or statistics, the replacement is 0.
    """
    values = np.ones(schema.width, np.float32)
    sources = np.arange(schema.width, dtype=np.int32)
    for rule, places in zip(schema.rules, schema.places, strict=True):
        value = replacement(rule, places.start, schema, scale or agreed_scale(schema))
        values[places.start : places.stop - rule.marked] = value or 0.0
        if rule.marked:
            sources[places[-1]] = places.start
    rows = schema.readings // schema.width
    imputer = scale.imputer if scale else None
    codes = scale.codes if scale else None
    return Fill(rows, bool(reach_of(schema)), values, sources, text_places(schema), imputer, codes)


def code_table(schema: Schema, known: Iterable[tuple[str, float]]) -> Float32Array | None:
    """`Fill.codes`, or None without any.  known: pairs of an input and one of its codes."""
    if not schema.has_readings_as_inputs:
        return None
    rules = schema.named_rules
    places = dict(zip(schema.row_columns, schema.places, strict=True))
    table = np.full((CODES_MAX, schema.present_width), UNLIMITED, np.float32)
    counts = np.zeros(schema.width, np.int64)
    for name, code in known:
        rule = rules.get(name)
        if rule is None or rule.kind not in ("number", "flag") or name in schema.increases:
            continue
        place = places[name][0]
        if counts[place] < CODES_MAX and abs(code - rule.offset) <= float(UNLIMITED):
            table[counts[place], place] = code - rule.offset
            counts[place] += 1
    return table[: counts.max()] if counts.any() else None


def missing_among(
    suspects: Iterable[tuple[str, float]], schema: Schema, scale: Scale
) -> Iterator[tuple[str, float]]:
    """Those pairs of an input and a number that a prediction takes for a missing reading."""
    find = Names(schema.row_columns).find
    for key, number in suspects:
        name = find(key)
        if name is None:
            continue
        place = schema.places[schema.row_columns.index(name)][0]
        row = np.zeros((1, schema.present_width), np.float32)
        row[0, place] = number - schema.named_rules[name].offset
        _remove_codes(row, schema, scale)
        if np.isnan(row[0, place]):
            yield name, number


def _remove_codes(rows: Float32Array, schema: Schema, scale: Scale) -> None:
    """Replace codes of sensors in rows f32[n, width] by NaN, in place."""
    if scale.codes is not None:
        rows[(rows[:, None] == scale.codes).any(1)] = np.nan
    for name, rule, places in zip(schema.row_columns, schema.rules, schema.places, strict=True):
        if rule.kind == "number" and name not in schema.increases:
            lane = rows[:, places[0]]
            lane[lone_codes(lane, rule.offset, scale.distances(lane, places[0]))] = np.nan


def fill_lane(lane: Float32Array, gaps: Mask, reach: int | IndexArray, value: float | None) -> None:
    """Replace missing readings in the inputs f32[n, k] of one column.

    gaps: bool[n], where they are.
    reach: number of rows for which the last reading replaces them.
    value: replaces the others. None stands for the median.
    """
    if np.any(reach):
        rows = np.arange(len(lane))
        latest = np.maximum.accumulate(np.where(gaps, -1, rows))
        held = gaps & (latest >= 0) & (rows - latest <= reach)
        lane[held] = lane[latest[held]]
    still = np.isnan(lane)
    if value is None:
        known = lane[~still]
        value = float(np.median(known)) if known.size else 0.0
    lane[still] = value


def reach_of(schema: Schema) -> int:
    """Number of rows for which a reading replaces later ones: only in time series."""
    return schema.windowing.length if schema.windowing.length > 1 and not schema.independent else 0


def replacement(rule: ColumnRule, start: int, schema: Schema, scale: Scale | None) -> float | None:
    """The input for a missing reading, or None if it depends on the other rows.

    start: place of the column's first input in a row.
    """
    if rule.kind == "category":
        # With a mark, the model has learnt what a missing text means.
        return 0.0 if rule.marked else rule.fill
    if schema.recipe:
        return rule.fill
    return None if scale is None else float(scale.mean[start])


def agreed_scale(schema: Schema) -> Scale | None:
    """The scale that does not depend on other rows, if the schema's rows are independent."""
    if not schema.independent:
        return None
    known = schema.extractor.scale if schema.extractor else schema.input_scale
    pairs = np.resize(np.array(known or [(0.0, np.inf)], np.float32), (schema.width, 2))
    return Scale(mean=pairs[:, 0], inverse_deviation=np.float32(1) / pairs[:, 1])
