"""`Imputer.fill` in the operators of a graph, for ONNX and TFLite."""

from collections.abc import Callable
from typing import Any

import numpy as np

from gossipfl.data.transforms.imputation import Imputer
from gossipfl.data.transforms.steps import Clip, Product, Step
from gossipfl.kernels.reference.imputation import ITERATIONS, TINY


def write_estimates(
    imputer: Imputer,
    rows: Any,
    mask: Any,
    write: Callable[[Step, Any], Any],
    combine: Callable[[str, Any, Any], Any],
) -> Any:
    """The tensor of the rows, with an estimate where the tensor `mask` is 1 instead of 0.

    write: adds a step.  combine: adds one of `FUNCTIONS` with two arguments.
    Programs for TFLite Micro list their operators, and classifiers have no ADD. So this has none.
    """
    limits = Clip(imputer.low, imputer.high)
    total = Product(np.ones((len(imputer.mean), 1), np.float32))

    def times(first: Any, second: Any) -> Any:
        return combine("multiply", first, second)

    def minus(first: Any, second: Any) -> Any:
        return combine("subtract", first, second)

    def dot(first: Any, second: Any) -> Any:
        return minus(write(total, times(first, second)), -TINY)

    def product_of(vector: Any) -> Any:
        return times(write(Product(imputer.precision), vector), mask)

    kept = minus(np.float32(1), mask)
    scores = times(combine("divide", minus(write(limits, rows), imputer.mean), imputer.unit), kept)
    direction = residual = product_of(scores)
    size = dot(residual, residual)
    for remaining in reversed(range(ITERATIONS)):
        product = product_of(direction)
        step = combine("divide", size, dot(direction, product))
        scores = minus(scores, times(direction, step))
        if remaining:
            residual = minus(residual, times(product, step))
            negated = times(size, np.float32(-1))
            size = dot(residual, residual)
            direction = minus(residual, times(direction, combine("divide", size, negated)))
    estimates = write(limits, minus(times(scores, imputer.unit), -imputer.mean))
    return minus(times(rows, kept), times(estimates, minus(kept, np.float32(1))))
