"""Checks all arguments of the training kernels, which check nothing themselves.

All calls of these kernels go through this module. It raises LocalProtocolError for a wrong dtype,
shape, layout or index, which is a bug of the caller.

Learners of equal models share one plan and one workspace (`take_memory`). For small
models, new memory pages would take longer than training. After a result that is not finite, the
workspace is released, so old contents can never affect a later result.
"""

import ctypes
import math
from collections.abc import Callable
from functools import lru_cache
from typing import Any

import numpy as np
from attrs import frozen
from numpy.typing import DTypeLike, NDArray

from gossipfl.common.arrays import Float32Array
from gossipfl.data.transforms.targets import from_scale
from gossipfl.errors import LocalProtocolError
from gossipfl.kernels import layout
from gossipfl.kernels.engine import kinds, steps
from gossipfl.learning.models.plan import LINE, Plan
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.models.sizes import PARAMETERS_ADVISED

LINE_BYTES = 4 * LINE
PREDICT_BATCH = 64
# Rows whose gradients are added in float32. The sums of such batches are added in float64, so one
# row can change the rounding of at most this number of others.
CLIPPED_BATCH = 64
# Each row's gradient is stored, so large models have smaller batches.
CLIPPED_ENTRIES = CLIPPED_BATCH * PARAMETERS_ADVISED
# NumPy creates a dtype object for each comparison with a type, so these are kept.
_DTYPES: dict[type[np.generic], np.dtype[Any]] = {
    kind: np.dtype(kind) for kind in (np.float32, np.float64, np.int64)
}
_NONE_YET = object()
# Layers that compute gradients of single rows only in batches of one row, see kernels/training/
# clipping.py.
ALONE = frozenset({layout.TRANSFORMER, layout.GROUP_NORM, layout.POSITIONS})
CLIPPED_KINDS = frozenset(
    {
        *(layout.DENSE, layout.CONVOLUTION, layout.MAX_POOL, layout.AVERAGE_POOL),
        *(layout.RELU, layout.TANH, layout.SIGMOID),
        *(layout.GRU, layout.FASTGRNN, layout.LAYER_NORM),
        *ALONE,
    }
)
"""Layers for which `add_clipped` can clip the gradient of each row."""
_OPTIMIZERS = (layout.SGD, layout.NESTEROV, layout.ADAM)


def check(name: str, array: object, dtype: type[np.generic], shape: tuple[int | None, ...]) -> None:
    """Raise LocalProtocolError unless `array` is C-contiguous with this dtype and shape.

    None in the shape stands for any size.
    """
    if not isinstance(array, np.ndarray) or array.dtype != _DTYPES[dtype]:
        raise LocalProtocolError(f"{name}: an array of {np.dtype(dtype)} is needed")
    # Shapes are equal nearly always, which is cheaper to check.
    if array.shape != shape and not _fits(array.shape, shape):
        raise LocalProtocolError(f"{name}: shape {shape} is needed, not {array.shape}")
    flags = array.flags
    if not flags.carray and not (flags.c_contiguous and flags.aligned):
        raise LocalProtocolError(f"{name}: must be C-contiguous and aligned")


@lru_cache(maxsize=64)
def _fits(shape: tuple[int, ...], wanted: tuple[int | None, ...]) -> bool:
    return len(shape) == len(wanted) and all(
        want in (None, have) for want, have in zip(wanted, shape, strict=True)
    )


def check_data(spec: Sequential, data: tuple[Float32Array, Float32Array]) -> None:
    """Raise LocalProtocolError unless (features, targets) fit the model."""
    features, targets = data
    check("features", features, np.float32, (None, spec.inputs))
    check("targets", targets, np.float32, (len(features), spec.target_columns))
    if spec.loss == "cross-entropy" and targets.size:
        whole = bool((targets == np.floor(targets)).all())
        if not whole or targets.min() < 0 or targets.max() >= spec.outputs:
            raise LocalProtocolError(f"targets: class indices 0..{spec.outputs - 1} are needed")


@frozen(eq=False)
class Memory:
    """Arrays that the kernels write to during training.

    vectors: f32[VECTORS, plan.padded], see `layout`.  workspace: f32[as planned].
    """

    vectors: Float32Array
    workspace: Float32Array

    def __attrs_post_init__(self) -> None:
        check("vectors", self.vectors, np.float32, (layout.VECTORS, None))
        check("workspace", self.workspace, np.float32, (None,))
        if not (self.vectors.flags.writeable and self.workspace.flags.writeable):
            raise LocalProtocolError("vectors and workspace: must be writable")

    def suits(self, plan: Plan) -> bool:
        """Whether all ranges of the plan are inside the arrays."""
        shapes = self.vectors.shape, self.workspace.shape
        return shapes == ((layout.VECTORS, plan.padded), (plan.workspace,))

    def release(self, plan: Plan) -> None:
        """Return the memory for later use. Not after results that are not finite."""
        plan.spare.append(self)


def take_memory(plan: Plan) -> Memory:
    """Unused memory for the plan, with undefined contents.

    Memory is reused, because new pages take longer than training a small model.
    """
    try:
        memory: Memory = plan.spare.pop()
    except IndexError:
        vectors = aligned_zeros((layout.VECTORS, plan.padded))
        memory = Memory(vectors, aligned_zeros(plan.workspace))
    return memory


Given = tuple[Float32Array, Float32Array, Float32Array, Float32Array]
"""Input of training steps: parameters f32[d], the parameters at the start of the round f32[d], the
correction f32[d] that is added in each step, and the optimizer's moments f32[k, d].
"""

Trained = tuple[Float32Array, Float32Array, float, bool]
"""Result of training steps: parameters f32[d], moments f32[k, d], the mean loss, and whether all of
these are finite.
"""


class StepRunner:
    """Trains with one plan and optimizer on one set of rows, which are checked once.

    optimizer: SGD, NESTEROV or ADAM. data: (features, targets) that have passed `check_data`.
    """

    def __init__(self, plan: Plan, optimizer: int, data: tuple[Float32Array, Float32Array]) -> None:
        features, targets = data
        check("features", features, np.float32, (None, plan.inputs))
        check("targets", targets, np.float32, (len(features), plan.targets))
        if optimizer not in _OPTIMIZERS:
            raise LocalProtocolError("an optimizer is needed")
        self.plan = plan
        self._data = data
        self._program = _program(plan, optimizer)
        self._squares = np.empty(1)
        # Arguments that passed the last check need no second one, because arrays never change their
        # shape.
        self._memory: object = _NONE_YET
        self._settings: object = _NONE_YET
        self._first: object = _NONE_YET
        self._correction: object = _NONE_YET
        self._moments: object = _NONE_YET

    def train(
        self,
        settings: NDArray[np.float64],
        clock: tuple[int, int],
        given: Given,
        memory: Memory,
        batches: NDArray[np.int64],
    ) -> Trained:
        """One step per row of `batches`.

        settings f64[steps, SETTINGS], clock (number of earlier steps, the node's random seed),
        batches i64[steps, batch] with row indices. Releases the GIL.
        """
        first, start, correction, kept = given
        has_same_start = first is self._first and start is self._first
        has_same_state = correction is self._correction and kept is self._moments
        if not (has_same_start and has_same_state):
            self._check_given(given)
        if memory is not self._memory or settings is not self._settings:
            self._check_pace(memory, settings)
        check("batches", batches, np.int64, (len(settings), self.plan.batch))
        made, seed = clock
        parameters = np.empty(self.plan.parameters, np.float32)
        moments = np.empty(kept.shape, np.float32) if len(kept) else kept
        loss = steps.run_steps(
            self._program,
            settings,
            (made + 1) % layout.WHOLE,
            seed % layout.WHOLE,
            given,
            self._data,
            batches,
            (memory.vectors, memory.workspace),
            (parameters, moments, self._squares),
        )
        if loss < 0:
            last = len(self._data[0]) - 1
            raise LocalProtocolError(f"settings 0..{layout.WHOLE} and rows 0..{last} are needed")
        self._moments = moments
        finite = math.isfinite(loss) and math.isfinite(self._squares[0])
        return parameters, moments, loss, finite

    def _check_given(self, given: Given) -> None:
        """Raise LocalProtocolError unless all are vectors of the plan's length."""
        first, _, correction, moments = given
        for name, vector in zip(("parameters", "start", "correction"), given, strict=False):
            check(name, vector, np.float32, (self.plan.parameters,))
        check("moments", moments, np.float32, (None, self.plan.parameters))
        if len(moments) > layout.START - layout.FIRST_MOMENT:
            raise LocalProtocolError("moments: more than any optimizer has")
        self._first = first
        self._correction = correction
        self._moments = moments

    def _check_pace(self, memory: Memory, settings: NDArray[np.float64]) -> None:
        if not memory.suits(self.plan):
            raise LocalProtocolError("memory: must be as the plan has it")
        check("settings", settings, np.float64, (None, layout.SETTINGS))
        self._memory = memory
        self._settings = settings


def aligned_zeros(shape: int | tuple[int, ...], dtype: DTypeLike = np.float32) -> NDArray[Any]:
    """Zeros that begin at a cache line, like the plan's slots. Vector loads across two cache lines
    take twice as long.
    """
    size = (shape if isinstance(shape, int) else math.prod(shape)) * np.dtype(dtype).itemsize
    spare = np.zeros(size + LINE_BYTES, np.uint8)
    address = ctypes.addressof(ctypes.c_char.from_buffer(spare.data))  # `spare.ctypes` is slower
    return np.ndarray(shape, dtype, spare, -address % LINE_BYTES)


def predict(spec: Sequential, parameters: Float32Array, features: Float32Array) -> Float32Array:
    """The logits, or values in their unit, f32[n, outputs] for `features` f32[n, inputs].

    Releases the GIL.
    """
    return from_scale(spec.target_scale, forward(spec, parameters, features))


def forward(spec: Sequential, parameters: Float32Array, features: Float32Array) -> Float32Array:
    """The outputs of `predict`, but with values at the scale at which they are learnt."""
    check("features", features, np.float32, (None, spec.inputs))
    if len(features) == 1:  # to clear the workspace of a batch would take longer than the model
        return forward_each(spec, parameters)(features[0])[None].copy()
    check("parameters", parameters, np.float32, (spec.parameters,))
    plan = spec.plan(PREDICT_BATCH)
    out = np.empty((len(features), spec.outputs), np.float32)
    workspace = aligned_zeros(plan.workspace)
    program = _program(plan, layout.SGD)
    inputs = workspace[_source(plan, 0, PREDICT_BATCH)].reshape(PREDICT_BATCH, spec.inputs)
    outputs = workspace[_source(plan, -1, PREDICT_BATCH)].reshape(PREDICT_BATCH, spec.outputs)
    for start in range(0, len(features), PREDICT_BATCH):
        rows = features[start : start + PREDICT_BATCH]
        inputs[: len(rows)] = rows
        steps.run_forward(program, parameters, workspace, len(rows))
        out[start : start + PREDICT_BATCH] = outputs[: len(rows)]
    return out


def forward_each(
    spec: Sequential, parameters: Float32Array
) -> Callable[[Float32Array], Float32Array]:
    """Prepare `forward` for single rows f32[inputs]. Each call overwrites the last result."""
    check("parameters", parameters, np.float32, (spec.parameters,))
    plan = spec.plan(1)
    workspace = aligned_zeros(plan.workspace)
    program = _program(plan, layout.SGD)
    inputs = workspace[_source(plan, 0, 1)]
    outputs = workspace[_source(plan, -1, 1)]

    def run(row: Float32Array) -> Float32Array:
        inputs[:] = row
        steps.run_forward(program, parameters, workspace, 1)
        return outputs

    return run


def _program(plan: Plan, optimizer: int) -> Any:
    if optimizer not in plan.programs:
        plan.programs[optimizer] = kinds.program(plan.table, optimizer)
    return plan.programs[optimizer]


def _source(plan: Plan, row: int, batch: int) -> slice:
    """Position of the inputs of `batch` examples in the workspace."""
    start = int(plan.table[row, layout.SOURCE])
    return slice(start, start + batch * int(plan.table[row, layout.INPUTS]))


def clipped_batch(spec: Sequential, rows: int) -> int:
    """Number of rows whose clipped gradients are computed at once."""
    alone = any(bound.kind in ALONE for bound in spec.bound)
    return min(1 if alone else CLIPPED_BATCH, CLIPPED_ENTRIES // spec.parameters, rows)


def add_clipped(
    spec: Sequential,
    parameters: Float32Array,
    data: tuple[Float32Array, Float32Array],
    limit: float,
) -> tuple[NDArray[np.float64], float]:
    """The sum f64[d] of the gradients of all rows, each clipped to the norm `limit`; the mean loss.

    data: (features, targets) that have passed `check_data`. All layers must be in
    `CLIPPED_KINDS`. Releases the GIL.
    """
    features, targets = data
    check("parameters", parameters, np.float32, (spec.parameters,))
    check("features", features, np.float32, (None, spec.inputs))
    check("targets", targets, np.float32, (len(features), spec.target_columns))
    batch = clipped_batch(spec, len(features))
    plan = spec.plan(batch)
    if batch < 1 or not {bound.kind for bound in spec.bound} <= CLIPPED_KINDS:
        raise LocalProtocolError("rows, and layers with gradients for each row, are needed")
    memory = take_memory(plan)
    program = kinds.program(plan.table, layout.SGD, True)
    vectors = memory.vectors
    workspace = memory.workspace
    vectors[layout.PARAMETERS, : spec.parameters] = parameters
    workspace[: layout.HEAD] = 0
    results = np.zeros(plan.parameters), np.empty(batch)
    own = np.empty((batch, vectors.shape[1]), np.float32)
    loss = 0.0
    truth = int(plan.table[-1, layout.RESULT])
    for start in range(0, len(features), batch):
        rows = features[start : start + batch], targets[start : start + batch]
        count = len(rows[0])
        workspace[_source(plan, 0, count)] = rows[0].reshape(-1)
        workspace[truth : truth + rows[1].size] = rows[1].reshape(-1)
        given = vectors, workspace
        loss += count * steps.run_clipped(program, given, count, limit, results, own)
    if np.isfinite(vectors).all() and np.isfinite(workspace).all():
        memory.release(plan)
    return results[0], loss / len(features)
