"""The primitive operations of `transforms/steps.py` as TFLite operators."""

from functools import partial
from typing import assert_never

import numpy as np

from gossipfl.common.arrays import Float32Array
from gossipfl.data.transforms import steps as primitive
from gossipfl.data.transforms.imputation import Imputer
from gossipfl.data.transforms.steps import Fill, Step, Steps
from gossipfl.exports.formats.functions import FUNCTIONS
from gossipfl.exports.formats.imputing import write_estimates
from gossipfl.exports.formats.tflite_graph import Graph, Tensor


def write_steps(graph: Graph, steps: Steps, x: Tensor) -> Tensor:
    """x: of one example. A vector has the shape [1, entries]."""
    for step in steps:
        x = _write(graph, step, x)
    return x


def _write(graph: Graph, step: Step, x: Tensor) -> Tensor:
    match step:
        case primitive.Reshape(shape):
            return graph.reshape(x, *(1, *shape)[-2:])
        case primitive.Cast():
            return x
        case Fill():
            x = _without_codes(graph, step, x)
            filled = _with_neutral_texts(graph, step, _filled(graph, step, x))
            return filled if step.imputer is None else _imputed(graph, step.imputer, x, filled)
        case primitive.Apply(function, operand):
            operands = () if operand is None else (np.float32(operand),)
            return graph.each(FUNCTIONS[function].tflite, x, *operands)
        case primitive.Clip(least, most):
            x = graph.each("MINIMUM", x, np.float32(most))
            return graph.each("MAXIMUM", x, np.float32(least))
        case primitive.Mirror(reach):
            far = graph.each("GREATER", graph.each("ABS", x), np.float32(reach), kind="BOOL")
            return graph.each("SELECT_V2", far, graph.each("DIV", np.float32(reach**2), x), x)
        case primitive.Take(places):
            return graph.add("GATHER", x, places.astype(np.int32), shape=(1, len(places)), Axis=1)
        case primitive.Product(matrix, is_left):
            if not is_left:
                return graph.linear(x, matrix.T)
            return graph.transpose(graph.linear(graph.transpose(x, 1, 0), matrix), 1, 0)
        case primitive.Centre(least):
            x = graph.each("SUB", x, graph.reduce("MEAN", x, 1))
            largest = graph.reduce("REDUCE_MAX", graph.each("ABS", x), 1)
            return graph.each("DIV", x, graph.each("MAXIMUM", largest, np.float32(least)))
        case primitive.Lengthen(length, least):
            own = graph.each("SQRT", graph.reduce("SUM", graph.each("MUL", x, x), 1))
            own = graph.each("MAXIMUM", own, np.float32(least))
            return graph.each("MUL", x, graph.each("DIV", np.float32(length), own))
    assert_never(step)


def _without_codes(graph: Graph, fill: Fill, rows: Tensor) -> Tensor:
    """It needs no other operators than the standardisation."""
    for codes in () if fill.codes is None else fill.codes:
        distances = graph.each("ABS", graph.each("SUB", rows, codes))
        is_reading = graph.each("GREATER", distances, np.float32(0), kind="BOOL")
        rows = graph.each("SELECT_V2", is_reading, rows, np.full_like(codes, np.nan))
    return rows


def _filled(graph: Graph, fill: Fill, rows: Tensor) -> Tensor:
    def choose(tested: Tensor, known: Tensor, other: Tensor | Float32Array) -> Tensor:
        # Only NaN fails this. Programs for microcontrollers list their operators, and the
        # standardisation has the same ones.
        is_known = graph.each("GREATER", graph.each("ABS", tested), np.float32(-1), kind="BOOL")
        return graph.each("SELECT_V2", is_known, known, other)

    found = rows
    for earlier in fill.earlier_rows:
        found = choose(found, found, graph.add("GATHER", found, earlier, shape=rows.shape, Axis=0))
    found = choose(found, found, fill.values)
    if not fill.marks.any():
        return found
    readings = graph.add("GATHER", rows, fill.sources, shape=rows.shape, Axis=1)
    marked = graph.each("SUB", graph.each("MUL", found, 1 - fill.marks), -fill.marks)
    return choose(choose(rows, readings, rows), found, marked)


def _imputed(graph: Graph, imputer: Imputer, given: Tensor, filled: Tensor) -> Tensor:
    def combine(function: str, first: Tensor, second: Tensor) -> Tensor:
        return graph.each(FUNCTIONS[function].tflite, first, second)

    is_known = graph.each("GREATER", graph.each("ABS", given), np.float32(-1), kind="BOOL")
    estimated = imputer.estimated[None]
    mask = graph.each("SELECT_V2", is_known, np.zeros_like(estimated), estimated)
    rows: Tensor = write_estimates(imputer, filled, mask, partial(_write, graph), combine)
    return rows


def _with_neutral_texts(graph: Graph, fill: Fill, rows: Tensor) -> Tensor:
    if not fill.texts:
        return rows
    sums = graph.each("ABS", rows)
    for others in fill.other_inputs:
        sums = graph.each("ADD", sums, graph.add("GATHER", sums, others, shape=rows.shape, Axis=1))
    is_known = graph.each("GREATER", sums, np.float32(0), kind="BOOL")
    return graph.each("SELECT_V2", is_known, rows, fill.neutral)
