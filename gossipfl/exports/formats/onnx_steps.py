"""The primitive operations of `transforms/steps.py` as ONNX operators."""

from functools import partial
from typing import assert_never

import numpy as np

from gossipfl.common.arrays import Float32Array
from gossipfl.data.transforms import steps as primitive
from gossipfl.data.transforms.imputation import Imputer
from gossipfl.data.transforms.steps import Cast, Fill, Step, Steps
from gossipfl.exports.formats.functions import FUNCTIONS
from gossipfl.exports.formats.imputing import write_estimates
from gossipfl.exports.formats.onnx_graph import Graph, integers


def write_steps(graph: Graph, steps: Steps, x: str) -> str:
    """x: the name of the input [batch, ...]. Returns that of the result."""
    for step in steps:
        x = _write(graph, step, x)
    return x


def _write(graph: Graph, step: Step, x: str) -> str:
    match step:
        case primitive.Reshape(shape):
            return graph.add("Reshape", x, integers(0, *shape))
        case Cast(kind):
            return graph.add(
                "Cast", x, to=graph.onnx.helper.np_dtype_to_tensor_dtype(np.dtype(kind))
            )
        case Fill():
            x = _without_codes(graph, step, x)
            filled = _with_neutral_texts(graph, step, _filled(graph, step, x))
            return filled if step.imputer is None else _imputed(graph, step.imputer, x, filled)
        case primitive.Apply(function, operand):
            return graph.add(FUNCTIONS[function].onnx, x, *() if operand is None else (operand,))
        case primitive.Clip(least, most):
            if not least.ndim:
                return graph.add("Clip", x, least, most)
            return graph.add("Min", graph.add("Max", x, least), most)
        case primitive.Mirror(reach):
            far = graph.add("Greater", graph.add("Abs", x), np.float32(reach))
            return graph.add("Where", far, graph.add("Div", np.float32(reach**2), x), x)
        case primitive.Take(places):
            return graph.add("Gather", x, places, axis=1)
        case primitive.Product(matrix, is_left):
            return graph.add("MatMul", matrix, x) if is_left else graph.add("MatMul", x, matrix)
        case primitive.Centre(least):
            x = _write(graph, Cast(np.float64), x)
            x = graph.add("Sub", x, graph.add("ReduceMean", x, axes=[1]))
            largest = graph.add("ReduceMax", graph.add("Abs", x), axes=[1])
            x = graph.add("Div", x, graph.add("Max", largest, np.float64(least)))
            return _write(graph, Cast(np.float32), x)
        case primitive.Lengthen(length, least):
            own = graph.add("Max", graph.add("ReduceL2", x, axes=[1]), np.float32(least))
            return graph.add("Mul", x, graph.add("Div", np.float32(length), own))
    assert_never(step)


def _without_codes(graph: Graph, fill: Fill, rows: str) -> str:
    for codes in () if fill.codes is None else fill.codes:
        rows = graph.add("Where", graph.add("Equal", rows, codes), np.float32("nan"), rows)
    return rows


def _filled(graph: Graph, fill: Fill, rows: str) -> str:
    def known_or(x: str, other: str | Float32Array) -> str:
        return graph.add("Where", graph.add("IsNaN", x), other, x)

    found = rows
    for earlier in fill.earlier_rows:
        found = known_or(found, graph.add("Gather", found, earlier, axis=1))
    found = known_or(found, fill.values)
    if not fill.marks.any():
        return found
    gaps = graph.add("IsNaN", rows)
    gaps = graph.add("Or", gaps, graph.add("Gather", gaps, fill.sources, axis=2))
    marked = graph.add("Add", graph.add("Mul", found, 1 - fill.marks), fill.marks)
    return graph.add("Where", gaps, marked, found)


def _imputed(graph: Graph, imputer: Imputer, given: str, filled: str) -> str:
    def combine(function: str, first: str, second: str) -> str:
        return graph.add(FUNCTIONS[function].onnx, first, second)

    mask = graph.add("Where", graph.add("IsNaN", given), imputer.estimated, np.float32(0))
    return str(write_estimates(imputer, filled, mask, partial(_write, graph), combine))


def _with_neutral_texts(graph: Graph, fill: Fill, rows: str) -> str:
    if not fill.texts:
        return rows
    sums = graph.add("Abs", rows)
    for others in fill.other_inputs:
        sums = graph.add("Add", sums, graph.add("Gather", sums, others, axis=2))
    is_known = graph.add("Greater", sums, np.zeros(1, np.float32))
    return graph.add("Where", is_known, rows, fill.neutral)
