"""Writes trained models as NPZ files, for programs that have NumPy only.

A file holds matrices. Between two of them, negative numbers become 0. Everything else that is
linear is part of a matrix: the input basis, and the unit of predicted values.
"""

import io
import math
from itertools import accumulate
from typing import Any

import numpy as np
from attrs import asdict

from gossipfl.answers.measured.lines import Lines
from gossipfl.answers.trained import TrainedModel, UsableModel
from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.transforms.statistics import REACH
from gossipfl.data.transforms.steps import (
    UNLIMITED,
    Apply,
    Clip,
    Product,
    Reshape,
    Steps,
    Take,
    shape_after,
)
from gossipfl.exports.formats.parts import (
    CLASSES,
    DESCRIPTION,
    LAYER_STEPS,
    answer_of,
    basis_steps,
    description,
    filling_of,
    legend,
    offsets_of,
    output_steps,
    parts_of,
    wrapper_of,
)
from gossipfl.kernels import layout
from gossipfl.tasks.conflicts import refuse


def numpy_file(model: UsableModel) -> bytes:
    """The content of an NPZ file.

    Raises ConfigError for layers other than Dense, ReLU and Dropout.
    """
    if not isinstance(model, TrainedModel):
        refuse("npz export", "int8 start")
    if model.manifest.schema.extractor:
        refuse("npz export", "front_end", "a feature extractor")
    inputs = model.manifest.schema.inputs
    scale = model.scale
    matrices = _matrices(model)
    if model.lines is not None:
        _add_lines(matrices, model.lines, model.known_range)
    mean = np.zeros(inputs)
    inverse = np.ones(inputs)
    reach = np.inf
    if scale is not None:
        mean = np.resize(scale.mean, inputs)
        inverse = np.resize(scale.inverse_deviation, inputs)
        reach = REACH
    fill = filling_of(model)
    replacements = np.resize(fill.values, inputs).astype(np.float64)
    codes = np.zeros((0, inputs))
    if fill.codes is not None:
        codes = np.tile(np.where(fill.codes == UNLIMITED, np.nan, fill.codes), fill.rows)
    if (offsets := offsets_of(model, np.float64)) is not None:
        mean = mean + offsets
        replacements = replacements + offsets
        codes = codes + offsets
    arrays: dict[str, Any] = {"inverse_deviation": inverse, "reach": reach, "codes": codes}
    for place, (weights, biases) in enumerate(matrices):
        arrays |= {f"weights{place}": weights, f"biases{place}": biases}
    arrays = {name: np.asarray(array, np.float32) for name, array in arrays.items()}
    # In float64, because readings such as air pressure are large compared with their deviation.
    arrays |= {"mean": mean.astype(np.float64), "replacements": replacements}
    arrays |= {name: np.array(entries) for name, entries in legend(model).items()}
    if (imputer := fill.imputer) is not None:
        for name, values in asdict(imputer).items():
            is_shifted = offsets is not None and name in ("mean", "low", "high")
            arrays[f"imputer_{name}"] = values + offsets if is_shifted else values
    if not wrapper_of(model):  # otherwise, the matrices do not take the columns of the data
        arrays[DESCRIPTION] = np.array(description(model))
    content = io.BytesIO()
    np.savez(content, allow_pickle=False, layers=len(matrices), **arrays)
    return content.getvalue()


def _steps(model: TrainedModel) -> Steps:
    """From standardised features to the results."""
    found = basis_steps(model)
    has_dense = False
    for part in parts_of(model):
        kind = part.bound.kind
        if kind == layout.DENSE and len(part.bound.shape) == 1:
            (weights, biases) = part.tensors
            has_dense = True
            found += Reshape((1, weights.shape[1])), Product(weights.T), Apply("add", biases)
        elif kind == layout.DROPOUT or (kind == layout.RELU and has_dense):
            found += LAYER_STEPS[kind](part)
        else:
            refuse("npz export", "other operation", f"the layer {part.name}")
    return found + output_steps(model)


def _matrices(model: TrainedModel) -> list[tuple[Float64Array, Float64Array]]:
    """(weights [inputs, outputs], biases) of each matrix. They absorb the steps from the end."""
    manifest = model.manifest
    steps = _steps(model)
    found = list[tuple[Float64Array, Float64Array]]()
    shapes = list(accumulate(steps, shape_after, initial=manifest.schema.shape))
    weights = np.eye(manifest.model().outputs)
    if answer_of(model) == CLASSES and len(weights) == 1:
        weights = np.array([[0.0, 1.0]])  # a result for each class
    biases = np.zeros(weights.shape[1])
    for step, shape in zip(steps[::-1], shapes[-2::-1], strict=True):
        size = math.prod(shape)
        match step:
            case Reshape():
                pass
            case Apply("add" | "subtract" as function, np.ndarray() as operand):
                biases += np.resize(operand, size) @ weights * (1 if function == "add" else -1)
            case Apply("multiply", np.ndarray() as operand):
                weights *= np.resize(operand, size)[:, None]
            case Take(places):
                taken = weights
                weights = np.zeros((size, len(biases)))
                np.add.at(weights, places, taken)
            case Product(matrix, is_left):
                rows = weights.reshape(len(matrix) if is_left else shape[0], -1, len(biases))
                weights = np.tensordot(matrix, rows, (0, 0)) if is_left else matrix @ rows
                weights = weights.reshape(size, -1)
            case Apply("relu"):
                found.append((weights, biases))
                weights = np.eye(size)
                biases = np.zeros(size)
            case Clip(least, most):
                signs, limits = _ramps(np.resize(least, size), np.resize(most, size))
                found.append((np.concatenate([weights, -weights]), biases + limits[0] @ weights))
                weights = np.hstack([np.diag(signs[0]), np.diag(signs[1])])
                biases = -(signs * limits).ravel()
            case _:
                named = f"standardise {manifest.standardise!r} and basis {manifest.basis!r}"
                refuse("npz export", "other operation", named)
    return [(weights, biases), *found[::-1]]


def _ramps(least: Float32Array, most: Float32Array) -> tuple[Float64Array, Float64Array]:
    """(signs, limits), f64[2, entries] each, of two ramps max(sign * (x - limit), 0).

    A clipped entry is the first limit, plus the first ramp, minus the second.
    """
    has_least = least > -UNLIMITED
    has_most = most < UNLIMITED
    upper = np.where(has_most, most, 0)
    signs = [has_least | ~has_most, np.where(has_least, has_most, -1)]
    limits = [np.where(has_least, least, upper), upper]
    return np.array(signs, np.float64), np.array(limits, np.float64)


def _add_lines(
    matrices: list[tuple[Float64Array, Float64Array]],
    lines: Lines,
    limits: tuple[Float32Array, Float32Array] | None,
) -> None:
    """Each line gets a unit for the distance beyond its edge, which later matrices pass on."""
    sides, places = np.nonzero(lines.slopes.any(2))
    signs = 2.0 * sides - 1
    count = len(places)
    weights, biases = matrices[0]
    taken = np.eye(len(weights))[:, places] * signs
    edges = lines.edges[sides, places]
    matrices[0] = np.hstack([weights, taken]), np.append(biases, -signs * edges)
    last = len(matrices) - 1 - (limits is not None)  # the ramps of the limits come later
    for place in range(1, last):
        weights, biases = (np.pad(part, (0, count)) for part in matrices[place])
        weights[-count:, -count:] = np.eye(count)
        matrices[place] = weights, biases
    slopes = lines.slopes[sides, places] * signs[:, None]
    if limits is not None:
        slopes = np.hstack([slopes * ramp for ramp in _ramps(*limits)[0]])
    weights, biases = matrices[last]
    matrices[last] = np.vstack([weights, slopes]), biases
