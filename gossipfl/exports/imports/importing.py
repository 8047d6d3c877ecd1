"""Turns files of other frameworks into models of a cluster."""

from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any, Final

import attrs
import numpy as np
from attrs import frozen

from gossipfl.answers.measured.experience import Experience
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.files import read_bytes
from gossipfl.data.known_format import KnownFormat
from gossipfl.data.preprocessing.arrays import input_offsets
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError, StateError
from gossipfl.exports.formats.onnx_pictures import remove_picture_input
from gossipfl.exports.formats.tflite_file import run_tflite
from gossipfl.exports.imports.comparison import Runtime, compare
from gossipfl.exports.imports.exported import (
    read_description,
    read_exported_onnx,
    read_exported_tflite,
)
from gossipfl.exports.imports.found import Found
from gossipfl.exports.imports.numpy_reader import read_numpy
from gossipfl.exports.imports.onnx_reader import (
    is_coarse,
    load_onnx,
    read_onnx,
    reduced,
    runtime_for,
)
from gossipfl.exports.imports.tflite_reader import has_codes, load_tflite, read_tflite
from gossipfl.exports.imports.values import DAMAGE
from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import Sequential, natural_shape
from gossipfl.learning.models.sizes import PARAMETERS_MAX

# Eight bytes a parameter, and room for the operators.
FILE_MAX: Final = 8 * PARAMETERS_MAX + 2**20
CLUSTER: Final = "imported"
# Names for the column to predict. The first one that no feature has is used.
TARGETS: Final = ("y", "target", "column to predict")
MakeSchema = Callable[[Found], Schema]


@frozen(eq=False)
class Imported:
    """notes: what the user should know, one line each."""

    model: TrainedModel
    notes: tuple[str, ...]


def import_model(path: Path, describe: MakeSchema | None = None) -> Imported:
    """Read an ONNX, TFLite or NPZ file, by its ending.

    describe: returns the schema of the data for the layers that were found. Default: numbered
        inputs.
    Raises StateError if the file cannot be read, and ConfigError for a model that has no
    counterpart, with the operator.
    """
    suffix = path.suffix.lower()
    if suffix not in READERS:
        raise ConfigError(f"{path}: import a file that ends with {', '.join(READERS)}")
    content = _read(path)
    try:
        return READERS[suffix](content, describe or numbered)
    except (ConfigError, StateError) as error:
        raise ConfigError(f"{path}: {error}") from None
    except DAMAGE as error:
        raise ConfigError(f"{path}: damaged ({type(error).__name__}): export it again") from None


def numbered(found: Found) -> Schema:
    """The schema by the names in the file. Columns and classes without a name have numbers."""
    inputs = int(np.prod(found.inputs))
    width = len(found.features)
    if not width or inputs % width or len(set(found.features)) < width:
        return _numbered(found)
    length = inputs // width
    windowing = Windowing(length=length, stride=length)
    schema = attrs.evolve(_numbered(found), dimensions=(), windowing=windowing)
    # Accelerometers have a column y.
    target = next((name for name in TARGETS if name not in found.features), TARGETS[0])
    return attrs.evolve(schema, columns=found.features, target=target)


def _numbered(found: Found) -> Schema:
    classes = found.classes
    if not classes and found.outputs > 1 and found.answer not in ("sigmoid", "values"):
        classes = tuple(map(str, range(found.outputs)))
    if not classes and found.answer == "sigmoid" and found.outputs == 1:
        classes = ("0", "1")
    dimensions: Any = found.inputs if len(found.inputs) > 1 else ()
    return Schema(
        columns=int(np.prod(found.inputs)),
        target=TARGETS[0],
        classes=classes,
        values=1 if classes else found.outputs,
        dimensions=dimensions,
    )


def named(
    found: Found,
    features: Sequence[str] | None,
    classes: Sequence[str] | None,
    target: str | None = None,
) -> Schema:
    """The schema for columns and classes with these names. Raises ConfigError."""
    if features is not None:
        if len(found.inputs) > 2 or len(features) != found.inputs[-1]:
            raise ConfigError(
                f"{len(features)} features for a model with {found.inputs[-1]} in each row"
            )
        found = attrs.evolve(found, features=tuple(features))
    schema = numbered(found)
    if classes is not None:
        if len(classes) not in (found.outputs, 2 * (found.answer == "sigmoid")):
            raise ConfigError(f"{len(classes)} classes for a model with {found.outputs} outputs")
        schema = attrs.evolve(schema, classes=tuple(classes), values=1)
    if target is None:
        return schema
    if target in found.features:
        raise ConfigError(f"{target!r} is a feature and the column to predict: rename one of them")
    return attrs.evolve(schema, target=target)


def build(found: Found, schema: Schema) -> TrainedModel:
    """The model for data with this schema. Raises ConfigError if they do not fit together."""
    inputs = int(np.prod(found.inputs))
    if schema.inputs != inputs:
        advice = "leave out columns with --without"
        if schema.inputs < inputs:
            advice = "use a file with all columns on which it was trained"
        raise ConfigError(
            f"the model takes {inputs} numbers, and an example of the data has {schema.inputs}: "
            f"{advice}, or set --window"
        )
    is_binary = found.answer == "sigmoid" and len(schema.classes) == 2
    if found.outputs != (1 if is_binary else schema.outputs):
        names = f"{len(schema.classes)} classes" if schema.classes else f"{schema.values} values"
        raise ConfigError(f"the model has {found.outputs} outputs, and the data {names}")
    shape = found.inputs
    if natural_shape((*found.layers, Dense(1)), schema.shape) == shape:
        shape = ()
    mode, scale = _scale(found, schema)
    manifest = Manifest(
        cluster=CLUSTER,
        schema=attrs.evolve(schema, target_scale=()),
        standardise=mode,
        layers=found.layers,
        shape=shape,
        loss="binary" if found.answer == "sigmoid" else "auto",
    )
    _check_tensors(manifest.model(), found)
    model = TrainedModel(manifest, found.parameters, scale)
    if not schema.target_scale:
        return model
    # Values are learned at mean 0 and deviation 1.
    scaled = attrs.evolve(manifest, schema=schema)
    return TrainedModel(scaled, model.learnt_at(schema.target_scale), scale)


def _scale(found: Found, schema: Schema) -> tuple[str, Scale | None]:
    """(standardisation, scale). Both are for readings without the offsets of their columns."""
    if found.scale is None and not schema.offsets:
        return "none", None
    inputs = int(np.prod(found.inputs))
    mean, inverse = found.scale or (np.zeros(inputs), np.ones(inputs))
    if schema.offsets:
        mean = mean - input_offsets(schema)
    mode = "feature"
    channels = found.inputs[-1]
    groups = [each.reshape(-1, channels) for each in (mean, inverse)]
    if len(found.inputs) > 1 and all((group == group[0]).all() for group in groups):
        mode = f"channel:{channels}"
        (mean, inverse) = (group[0] for group in groups)
    scale = Scale(mean=mean.astype(np.float32), inverse_deviation=inverse.astype(np.float32))
    return mode, scale


def _check_tensors(model: Sequential, found: Found) -> None:
    shapes = [tensor.shape for bound in model.bound for tensor in bound.tensors]
    if shapes != [tensor.shape for tensor in found.tensors]:
        raise ConfigError("the weights do not fit the layers: export the model again")
    if not np.isfinite(found.parameters).all():
        raise ConfigError("it has weights that are not finite: train it again")


def _read(path: Path) -> bytes:
    if path.exists() and path.stat().st_size > FILE_MAX:
        raise ConfigError(
            f"{path} has {path.stat().st_size:,} bytes: a mesh takes models with at most "
            f"{PARAMETERS_MAX:,} parameters"
        )
    return read_bytes(path, FILE_MAX)


def _of_onnx(content: bytes, describe: MakeSchema) -> Imported:
    file = load_onnx(content)
    remove_picture_input(file)
    runtime = runtime_for(reduced(file))
    model = read_exported_onnx(file)
    if model is not None:
        return Imported(model, compare(runtime, model, None))
    return _built(read_onnx(file), describe, runtime, is_coarse=is_coarse(file))


def _of_tflite(content: bytes, describe: MakeSchema) -> Imported:
    runtime = Runtime("LiteRT", partial(run_tflite, content))
    model = read_exported_tflite(content)
    if model is not None:
        return Imported(model, compare(runtime, model, None))
    file = load_tflite(content)
    return _built(read_tflite(file), describe, runtime, is_coarse=has_codes(file))


def _of_numpy(content: bytes, describe: MakeSchema) -> Imported:
    found, text = read_numpy(content)
    if (described := read_description(text)) is not None:
        # Pieces, lines and limits are part of the matrices already.
        imputer = None if described.experience is None else described.experience.imputer
        experience = None if imputer is None else Experience(imputer=imputer)
        model = build(found, attrs.evolve(described.manifest.schema, knots=()))
        return Imported(attrs.evolve(model, known=described.known, experience=experience), ())
    schema = describe(found)
    codes = tuple(
        (name, float(str(code)))  # -999.9, and not its nearest float32
        for name, places in zip(schema.row_columns, schema.places, strict=False)
        for code in (() if found.codes is None else found.codes[:, places[0]])
        if np.isfinite(code)
    )
    return Imported(attrs.evolve(build(found, schema), known=KnownFormat(input_codes=codes)), ())


def _built(found: Found, describe: MakeSchema, runtime: Runtime, *, is_coarse: bool) -> Imported:
    model = build(found, describe(found))
    notes = list(compare(runtime, model, found, is_coarse=is_coarse))
    if found.is_reordered:
        shape = " x ".join(map(str, found.inputs))
        notes.append(f"give examples with their channels last, as {shape}: the file has them first")
    return Imported(model, tuple(notes))


READERS: Final[dict[str, Callable[[bytes, MakeSchema], Imported]]] = {
    ".onnx": _of_onnx,
    ".tflite": _of_tflite,
    ".npz": _of_numpy,
}
