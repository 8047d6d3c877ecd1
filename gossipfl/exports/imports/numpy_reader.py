"""Reads NPZ files with the matrices of dense layers, with a ReLU between two of them.

They are files of `gossipfl export`, or lists of weights from PyTorch, Keras and scikit-learn.
"""

import io
import re
import zipfile
from typing import Any, Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float64Array
from gossipfl.data.readers.npz_archive import DAMAGE, read_member
from gossipfl.errors import ConfigError, DataError
from gossipfl.exports.formats.parts import DESCRIPTION
from gossipfl.exports.imports.assembly import Assembly
from gossipfl.exports.imports.found import Answer, Found
from gossipfl.exports.imports.values import Array
from gossipfl.learning.models.layers import ReLU
from gossipfl.learning.models.sequential import DEPTH_MAX

# Two arrays for each layer, and the names in exported files.
ARRAYS_MAX: Final = 2 * DEPTH_MAX + 16
SCALE: Final = ("mean", "inverse_deviation")
# PyTorch stores a matrix as [outputs, inputs], others as [inputs, outputs].
OUTPUTS_FIRST: Final = ".weight"
NUMBERS: Final = re.compile(r"(\d+)")


def read_numpy(content: bytes) -> tuple[Found, str]:
    """The layers and the `description`, or "". Raises ConfigError for other than dense layers."""
    arrays = _arrays(content)
    text = str(arrays.pop(DESCRIPTION, ""))
    scale = [arrays.pop(name, None) for name in SCALE]
    is_exported = arrays.pop("layers", None) is not None
    codes = arrays.pop("codes", None) if is_exported else None
    if is_exported:
        arrays.pop("replacements", None)
        arrays = {name: array for name, array in arrays.items() if not name.startswith("imputer_")}
    names = {
        name: tuple(map(str, arrays.pop(name, np.zeros(0)).ravel()))
        for name in ("classes", "features", "values", "labels", "units", "reach")
    }
    layers = _layers(arrays)
    assembly = Assembly((layers[0][0].shape[0],))
    flow = assembly.start()
    if scale[0] is not None and scale[1] is not None:
        mean, inverse = (np.asarray(each, np.float64) for each in scale)
        flow = assembly.affine(flow, inverse, -mean * inverse)
    for place, (weights, biases) in enumerate(layers):
        if place:
            flow = assembly.activation(flow, ReLU())
        flow = assembly.dense(flow, weights, biases)
    softmax = flow if names["classes"] and is_exported else None
    found = Found.of(assembly, flow, softmax, names["classes"])
    answer: Answer = "sigmoid" if names["labels"] else "values" if names["values"] else found.answer
    return attrs.evolve(found, answer=answer, features=names["features"], codes=codes), text


def _arrays(content: bytes) -> dict[str, Array]:
    """All arrays, in the order of their names, with numbers by value."""
    try:
        with zipfile.ZipFile(io.BytesIO(content)) as archive:
            names = [each.removesuffix(".npy") for each in archive.namelist()]
            if len(names) > ARRAYS_MAX:
                raise ConfigError(f"it has {len(names):,} arrays, at most {ARRAYS_MAX} are read")
            return {name: read_member("the file", archive, name) for name in names}
    except (*DAMAGE, OSError):
        raise ConfigError("damaged or not an NPZ file: save it with numpy.savez") from None
    except DataError as error:
        raise ConfigError(str(error)) from None


def _layers(arrays: dict[str, Array]) -> list[tuple[Float64Array, Float64Array]]:
    """(weights [inputs, outputs], biases) of each layer."""
    weights = sorted((name for name in arrays if arrays[name].ndim == 2), key=_natural)
    biases = sorted((name for name in arrays if arrays[name].ndim == 1), key=_natural)
    others = set(arrays) - {*weights, *biases}
    numeric = all(array.dtype.kind in "fiu" for array in arrays.values())
    if others or not numeric or not weights or len(weights) != len(biases):
        example = f", but {sorted(others)[0]!r}" if others else ""
        raise ConfigError(
            "an NPZ file has a matrix and a vector of floats for each dense layer"
            f"{example}: export other layers to ONNX"
        )
    found = list[tuple[Float64Array, Float64Array]]()
    width = None
    for name, beside in zip(weights, biases, strict=True):
        matrix, bias = (np.asarray(arrays[each], np.float64) for each in (name, beside))
        fits = [_fits(each, bias, width) for each in (matrix, matrix.T)]
        if not any(fits):
            raise ConfigError(
                f"{name!r} of shape {matrix.shape} and {beside!r} of shape {bias.shape} do not "
                "fit together"
            )
        turned = name.endswith(OUTPUTS_FIRST) if all(fits) else fits[1]
        found.append((matrix.T if turned else matrix, bias))
        width = len(bias)
    return found


def _fits(matrix: Float64Array, bias: Float64Array, width: int | None) -> bool:
    return matrix.shape[1] == len(bias) and width in (None, len(matrix))


def _natural(name: str) -> list[Any]:
    """Sorts "layer10" behind "layer9".

    Unlike `natural_order`, it puts "fc.bias" behind "fc1.bias".
    """
    return [int(part) if part.isdigit() else part for part in NUMBERS.split(name)]
