"""Reads files that `gossipfl export` has written, with all layers.

A file describes its model, but has the parameters only as constants of its operators, transposed
and divided in many ways. So the same writer writes two models whose parameters are numbers that
tell their place. A constant that differs between them shows which parameter the file has there.
"""

import base64
import io
import json
import zipfile
from collections.abc import Callable
from typing import Any, Final

import attrs
import msgpack
import numpy as np
from numpy.typing import NDArray

from gossipfl.answers.measured.experience import decode_experience
from gossipfl.answers.trained import TrainedModel, UsableModel
from gossipfl.cluster.manifest import Manifest, decode_manifest
from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.data.known_format import KnownFormat
from gossipfl.data.readers.npz_archive import DAMAGE
from gossipfl.data.transforms.statistics import REACH, Scale
from gossipfl.errors import ConfigError, GossipFLError
from gossipfl.exports.formats.onnx_file import PRODUCER, onnx_file
from gossipfl.exports.formats.parts import DESCRIPTION, is_single
from gossipfl.exports.formats.tflite_file import NAMES, tflite_file
from gossipfl.exports.imports.onnx_reader import constant_of, load_onnx
from gossipfl.exports.imports.tflite_reader import constants_of, load_tflite
from gossipfl.tasks.registry import task_of

Constants = list[NDArray[Any]]
# Places are whole numbers, plus one of these fractions in each of the two models. Both are exact.
FRACTIONS: Final = 0.25, 0.75
DESCRIPTION_MAX: Final = 256 * 1024
INTEGERS: Final = (
    "`gossipfl export --int8` wrote it, and 8-bit integers cannot be trained: export it without "
    "--int8"
)


def read_exported_onnx(file: Any) -> TrainedModel | None:
    """The model in a parsed ONNX file, or None if another program has written it.

    Raises ConfigError for a model in 8-bit integers.
    """
    texts = [each.value for each in file.metadata_props if each.key == DESCRIPTION]
    if not texts:
        if file.producer_name == PRODUCER:
            raise ConfigError(INTEGERS)
        return None
    return _read(texts[0], _of_onnx(file), lambda made: _of_onnx(load_onnx(made)), onnx_file)


def read_exported_tflite(content: bytes) -> TrainedModel | None:
    """The model in a TFLite file; see `read_exported_onnx`."""
    try:
        with zipfile.ZipFile(io.BytesIO(content)) as archive:
            if NAMES in archive.namelist() and DESCRIPTION not in archive.namelist():
                raise ConfigError(INTEGERS)
            info = archive.getinfo(DESCRIPTION)
            text = archive.read(info).decode() if info.file_size <= DESCRIPTION_MAX else ""
    except (*DAMAGE, OSError, KeyError):
        return None
    return _read(text, _of_tflite(content), _of_tflite, tflite_file)


def read_description(text: str) -> TrainedModel | None:
    """The reverse of `description`, or None. The scale and most parameters are placeholders."""
    try:
        fields = msgpack.unpackb(base64.b64decode(json.loads(text)), use_list=False)
        padded: list[Any] = [*fields, (), (), ()]  # older files have fewer
        body, packed, state, experience, codes = padded[:5]
        manifest = decode_manifest(body)
        if not isinstance(manifest, Manifest):
            return None
        state = task_of(manifest.schema).decode_state(state) if state else None
        experience = decode_experience(experience, manifest.schema) if experience else None
        known = KnownFormat(input_codes=tuple((str(name), float(code)) for name, code in codes))
        # The parameters of tensors with one entry come from the description.
        is_given = is_single(manifest.model())
        parameters = np.zeros(len(is_given), np.float32)
        parameters[is_given] = np.frombuffer(packed, "<f4").reshape(is_given.sum())
        ones = np.ones(manifest.groups, np.float32)
        scale = Scale(mean=ones, inverse_deviation=ones) if manifest.groups else None
        return TrainedModel(
            manifest, parameters, scale, state=state, experience=experience, known=known
        )
    except ValueError, TypeError, GossipFLError:
        return None


def _read(
    text: str,
    constants: Constants,
    read: Callable[[bytes], Constants],
    write: Callable[[UsableModel, bool], bytes],
) -> TrainedModel | None:
    if (described := read_description(text)) is None:
        return None
    manifest = described.manifest
    is_given = is_single(manifest.model())
    scale = _scale(constants, manifest.groups)
    if manifest.groups and scale is None:
        return None

    def model_of(parameters: Float32Array) -> TrainedModel:
        parameters[is_given] = described.parameters[is_given]
        return attrs.evolve(described, parameters=parameters, scale=scale)

    def probe(fraction: float) -> Constants:
        model = model_of(np.arange(len(is_given), dtype=np.float32) + fraction)
        with np.errstate(all="ignore"):
            return read(write(model, False))  # without rounding

    one, other = map(probe, FRACTIONS)
    found = _solve(constants, one, other, ~is_given)
    return None if found is None else model_of(found)


def _scale(constants: Constants, groups: int) -> Scale | None:
    """Means and inverse deviations are the two constants before the reach of `Scale.steps`."""
    for mean, inverse, reach in zip(constants, constants[1:], constants[2:], strict=False):
        if mean.shape == inverse.shape == (groups,) and reach.shape == () and reach == REACH:
            return Scale(mean=mean.astype(np.float32), inverse_deviation=inverse.astype(np.float32))
    return None


def _solve(file: Constants, one: Constants, other: Constants, wanted: Mask) -> Float32Array | None:
    """The parameters that the file has where the two models have their places.

    It goes from the end to the first layer, because releases differ in the steps before that.
    """
    found = np.where(wanted, np.float32(np.nan), np.float32(0))
    for given, first, second in zip(file[::-1], one[::-1], other[::-1], strict=False):
        if given.shape != first.shape:
            return None
        if first.dtype.kind == "f":
            tells = (second - first) == FRACTIONS[1] - FRACTIONS[0]
            found[(first[tells] - FRACTIONS[0]).astype(np.int64)] = given[tells]
        elif not np.array_equal(given, first):  # shapes and axes
            return None
        if np.isfinite(found).all():
            return found
    return None


def _of_onnx(file: Any) -> Constants:
    """Constants of the graph, and of the loops in it."""
    loops = (each.g for node in file.graph.node for each in node.attribute if each.HasField("g"))
    return [constant_of(each) for graph in (file.graph, *loops) for each in graph.initializer]


def _of_tflite(content: bytes) -> Constants:
    model = load_tflite(content)
    graphs = (model.Subgraphs(number) for number in range(model.SubgraphsLength()))
    return [array for graph in graphs for array in constants_of(model, graph).values()]
