"""Parameters and results of kernels, described without Numba.

A parameter is a scalar, a Pointer, an Array, or a tuple of parameters, which is flattened in
calls. A kernel with arrays is a Python function. Its machine code checks each array, and returns
MISTAKEN or less for an unsuitable one.
"""

from attrs import frozen

F4, F8, I4, I8, U1, U8 = "f4", "f8", "i4", "i8", "u1", "u8"

MISTAKEN = -1000
"""Result if the first array is unsuitable. Each further array has a result that is lower by 1."""


@frozen
class Pointer:
    """A pointer to entries of this type. Another parameter defines their number."""

    of: str


@frozen
class Array:
    """A C-contiguous, aligned array with this type and native byte order."""

    of: str
    dimensions: int = 1
    written: bool = False


Parameter = str | Pointer | Array | tuple["Parameter", ...]


@frozen
class Signature:
    """result: a scalar, or "" for none. Kernels with arrays must have a result."""

    result: str
    parameters: tuple[Parameter, ...]

    @property
    def arrays(self) -> int:
        """Number of array parameters."""
        return sum(isinstance(part, Array) for part in leaves(self.parameters))

    @property
    def count(self) -> int:
        """Number of all parameters."""
        return len(leaves(self.parameters))


def leaves(parameter: Parameter) -> list[str | Pointer | Array]:
    """The parameters in nested tuples, as a flat list."""
    if isinstance(parameter, tuple):
        return [leaf for part in parameter for leaf in leaves(part)]
    return [parameter]


def read(of: str, dimensions: int = 1) -> Array:
    """An array that can be read-only."""
    return Array(of, dimensions)


def written(of: str, dimensions: int = 1) -> Array:
    """An array that the kernel writes to."""
    return Array(of, dimensions, written=True)


FLOATS, DOUBLES, INTEGERS = Pointer(F4), Pointer(F8), Pointer(I8)

# row, parameters, gradient, workspace, batch, shared kernels
LAYER = Signature("", (INTEGERS, FLOATS, FLOATS, FLOATS, I8, INTEGERS))
# row, parameters, workspace, batch, gradients of each example, their size, shared kernels
SLOPES = Signature("", (INTEGERS, FLOATS, FLOATS, I8, FLOATS, I8, INTEGERS))
# source, width, rows, how many rows, out
GATHER = Signature("", (FLOATS, I8, INTEGERS, I8, FLOATS))
# settings of the step, vectors, their pitch, how many entries of each
OPTIMIZER = Signature("", (DOUBLES, FLOATS, I8, I8))
# row, settings of the step, vectors, their pitch, parameters of the forward pass, workspace, batch,
# shared kernels, the optimizer's kernel
DESCENT = Signature("", (INTEGERS, DOUBLES, FLOATS, I8, FLOATS, FLOATS, I8, INTEGERS, I8))
# table, its layers, parameters, size, out
WEIGHING = Signature("", (INTEGERS, I8, FLOATS, I8, FLOATS))
# a, row stride, column stride; b, row stride; out, row stride; m, n, k; add
PRODUCT = Signature("", (FLOATS, I8, I8, FLOATS, I8, FLOATS, I8, I8, I8, I8, I8))
# a, starts of its rows, of its columns; the rest as above
LISTED_PRODUCT = Signature("", (FLOATS, INTEGERS, INTEGERS, *PRODUCT.parameters[3:]))

UNEQUAL, OUTSIDE = -1, -2
"""Results of kernels for sizes that do not fit, and for an index outside an array."""

# program: (table, kernels of its rows, shared kernels)
_PROGRAM = (read(I8, 2), read(I8, 2), read(I8))
_GIVEN = (read(F4), read(F4), read(F4), read(F4, 2))
_MEMORY = (written(F4, 2), written(F4))
_RESULTS = (written(F4), written(F4, 2), written(F8))
_DATA = (read(F4, 2), read(F4, 2))
RUN_STEPS = Signature(
    F8, (_PROGRAM, read(F8, 2), I8, I8, _GIVEN, _DATA, read(I8, 2), _MEMORY, _RESULTS)
)
RUN_GRADIENT = Signature(F8, (_PROGRAM, written(F4, 2), written(F4), I8))
RUN_FORWARD = Signature(I8, (_PROGRAM, read(F4), written(F4), I8))
_CLIPPED = (written(F8), written(F8))  # the sum, the factors of the rows
RUN_CLIPPED = Signature(F8, (_PROGRAM, _MEMORY, I8, F8, _CLIPPED, written(F4, 2)))

DRAW_ORDERS = Signature(I8, (U8, U8, written(U8), written(I8), written(U8, 2)))

# the tables of signals/tables.py, windows, scratch memory, features
SIGNAL_FEATURES = Signature(I8, (read(I8), read(F4), read(F4, 3), written(F4), written(F4, 2)))

DIFFERENCE = Signature(F8, (read(F4), read(F4), written(F4)))
ADVANCE = Signature(I8, (written(F4), read(F4), read(F4)))
APPROACH = Signature(I8, (written(F4), read(F4), F8))

_TERM = (read(I4), read(F4), F8)  # indices, values, weight
SCATTER_ADD = Signature(I8, (written(F4), *_TERM))
ADD_TWO = Signature(I8, (written(F4), _TERM, _TERM))
DISPLACE = Signature(I8, (written(F4), written(F4), F8, _TERM, _TERM))
# model; control variate, its gain; average, share of the anchor in it; anchor; theirs; ours;
# whether ours is added first
MERGE = Signature(
    I8, (written(F4), written(F4), F8, written(F4), F8, written(F4), _TERM, _TERM, I8)
)

_ROOM = (written(I4), written(F4), written(U1), written(U1), written(F8))
ENCODE = Signature(I8, (read(F4), read(F4), I8, I8, I8, read(I8), read(F8), _ROOM, written(U1)))
DECODE = Signature(I8, (read(U1), I8, read(I8), read(F4), _ROOM))

# See simulation/arrays/run.py. Nodes: clocks, which are away. Links: courses, neighbours,
# latencies. Queues: planned rounds and switches, the agenda and memory to sort it, messages on
# their way, all switches.
_RUN = written(I8), written(F8), read(F8, 2), written(U8, 2)
_ORDER = (
    *((written(U8, 2), written(U1)), (written(I8, 2), read(I4), read(F8))),
    (written(I8, 2), written(I8, 2), written(I8), written(I8, 2), read(I4, 2)),
)
_LISTS = written(I4, 2), written(I4), written(I4, 2), written(I4, 2)
START_EVENTS = Signature(I8, (*_RUN, written(U8, 2), written(I8, 2), written(I8, 2)))
FIND_TASKS = Signature(I8, (F8, _RUN, *_ORDER, _LISTS))

_NODES = written(I8, 2), written(F8, 2), written(F4, 3), written(F4, 3), written(F4, 2)
_LINKS = written(I4, 2), written(F4, 2), read(F4)
_SIDES = written(I4, 2), written(I4, 2), written(F4, 2)
_ROWS = read(F4, 2), read(F4, 2), written(I4), written(F8, 3)
_TRAINING = (read(I8, 3), read(I8, 2), read(I8), read(I8, 2), written(F4), read(F8, 2), read(F8))
_CODEC = (read(I8), (read(I8), read(F8), read(F4)), read(F8), _ROOM, read(F8))
_SCRATCH = (
    *(written(I8), written(U8), written(I8), written(U8)),
    *(written(F4, 2), written(F4), written(F4, 2), written(F8)),
)
DO_TASKS = Signature(
    I8, (written(I8), read(I4, 2), _NODES, _LINKS, _SIDES, _ROWS, _TRAINING, _CODEC, _SCRATCH)
)
VECTOR_BITS = Signature(I8, ())

# See quick/. Rows: places among the knots, answers, targets, runs, noises. Hypotheses: knots of
# each column, prior, shifts, growths, slips. Searches: odds, their sums and factors, effects.
_LESSONS = read(F8, 2), read(F8, 2), read(F8, 2), read(F8, 2), read(F8)
_HYPOTHESES = read(I8), read(F4, 3), read(F8), read(F4, 3), F8
_SEARCHES = written(F4, 3), written(F8, 2), written(F8, 3)
FIND_CHANGES = Signature(I8, (_LESSONS, _HYPOTHESES, _SEARCHES, written(F4, 2), written(F8, 3)))
# Rows: functions, answers, targets. Filters: settings, priors. State: weights, covariances, peaks.
_FILTERS = written(F8, 3), written(F8, 3), written(F8, 2)
RUN_FILTERS = Signature(
    I8, (_LESSONS[:3], I8, (read(F8, 2), read(F8, 2)), _FILTERS, written(F8, 2), written(F8, 4))
)
# Places, errors, prior and heights.
REFINE_SIZES = Signature(I8, (read(F8, 2), read(F8, 2), read(F8), written(F8, 3)))
# See reference/scores.py.
WEIGH_VALUES = Signature(
    I8, ((read(F8, 4), read(F8, 2)), I8, read(F8), read(F8), written(F8), written(F8, 2))
)
# See reference/curves.py.
_KNOTS = read(I8), read(I8), read(F8, 2)
LOCATE = Signature(I8, (read(F4, 2), _KNOTS, written(F8, 2), written(F8, 2)))
ADD_CURVES = Signature(I8, (read(F4, 2), _KNOTS, read(F8, 3), written(F8, 2)))
_UNITS = written(F4, 2), written(F8), written(F8, 2)
MAKE_UNITS = Signature(I8, ((read(I8), read(I8), read(F8, 3)), read(U1), read(F4, 2), _UNITS))
_CURVES = read(I8), read(F8, 2), read(F8, 3)
_NEW_CURVES = written(I8), written(F8, 2), written(F8, 3)
SIMPLIFY = Signature(I8, (_CURVES, read(U1), read(F8), written(F8), _NEW_CURVES))

# See `Plan` in reference/cells.py.
_IMPUTER = read(F4, 2), read(F4, 2)
_CODES = read(F8, 2), read(F4, 2), read(F8, 2), read(F8), F8
_PLAN = read(F8, 2), (F8, F8), _CODES, read(F8, 2), _IMPUTER
MAKE_INPUTS = Signature(
    I8, (*_PLAN, read(F8, 2), read(F8), written(F8), written(U1, 2), written(F4, 2))
)

# See `Tables` in reference/answers.py.
_TABLES = (
    (read(F8, 2), F8, read(F4, 3), read(I8), read(F8), read(F4, 2)),  # scales, lines and curves
    (read(I8), read(F4)),  # layers
    (read(F8, 2), F8, I8),  # targets
    (read(I8), read(F8, 2), F8),  # ranges
    (read(F8, 3), read(F8, 2), read(F8, 3)),  # intervals
    (read(I8), read(F8), read(F4, 2), _IMPUTER),  # doubts
    (read(F4, 2), read(F8), read(F4, 2), read(F4)),  # further units
)
_ASKED = (read(F8), F8), (read(F4, 2), read(U1, 2), I8), (written(F8, 2), written(F4, 2))
ANSWER_ROWS = Signature(I8, (*_TABLES, *_ASKED, written(F8, 2), written(F8, 2)))
