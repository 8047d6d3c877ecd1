"""Loads the memory that the next tasks need into the processor's cache.

In large clusters, a node's model and rows are never there. Without this, a task would wait about as
long for them as it computes.
"""

from typing import Any

import numba
import numpy as np
from llvmlite import ir
from numba import types
from numba.extending import intrinsic

from gossipfl.kernels.calls import at
from gossipfl.kernels.simulation.columns import (
    ANCHOR,
    END,
    FIRST_ROW,
    KIND,
    NEXT_TASK,
    OWNER,
    ROUND,
    ROWS,
    TASKS,
)

# Tasks ahead: first the numbers of a node and a link, then what they refer to.
NUMBERS_AHEAD, VECTORS_AHEAD = 8, 3
LINE_BYTES = 64
# The processor itself loads the rest of long arrays in time.
LINES_MAX = 64


@numba.njit
def load_next(state, tasks, nodes, links, data):
    """nodes, links, data: as for `do_tasks`."""
    (numbers, reals, vectors, _, _), (features, targets, orders, _) = nodes, data
    if state[NEXT_TASK] + NUMBERS_AHEAD >= state[TASKS]:
        return
    task = tasks[state[NEXT_TASK] + NUMBERS_AHEAD]
    load_rows(numbers, np.int64(task[OWNER]), 1)
    load_rows(reals, np.int64(task[OWNER]), 1)
    if task[END] >= 0:
        load_rows(links[0], np.int64(task[END] >> 1), 1)
    task = tasks[state[NEXT_TASK] + VECTORS_AHEAD]
    node = np.int64(task[OWNER])
    load_rows(vectors, node, 1)
    if task[KIND] == ROUND:
        first, count = numbers[node, FIRST_ROW], numbers[node, ROWS]
        load_rows(features, first, count)
        load_rows(targets, first, count)
        load_rows(orders, first, count)
    if task[END] >= 0 and links[0][task[END] >> 1, ANCHOR] >= 0:
        load_rows(links[1], np.int64(links[0][task[END] >> 1, ANCHOR]), 1)


@numba.njit
def load_rows(array, first, count):
    """Rows of an array with any number of dimensions."""
    width, line = array.size // array.shape[0], LINE_BYTES // array.itemsize
    start, end = first * width, (first + count) * width
    for place in range(start, min(end, start + LINES_MAX * line), line):
        _load(at(array, place))


def _prefetch(typing, pointer):
    def generate(context, builder, signature, values):
        byte, number = ir.IntType(8).as_pointer(), ir.IntType(32)
        shape = ir.FunctionType(ir.VoidType(), [byte, number, number, number])
        prefetch = builder.module.declare_intrinsic("llvm.prefetch", [byte], shape)
        # to read it, from the fastest cache, as data
        builder.call(prefetch, [builder.bitcast(values[0], byte), *map(number, (0, 3, 1))])
        return context.get_dummy_value()

    return types.void(pointer), generate


# Loads the cache line of a pointer, without waiting for it.
_load: Any = intrinsic(_prefetch)
