"""What the writers of all formats need to know about a trained model."""

import base64
import json
import math
from collections.abc import Callable
from importlib import import_module
from typing import Any, Final

import msgpack
import numpy as np
from attrs import evolve, frozen
from numpy.typing import NDArray

from gossipfl.answers.trained import TrainedModel, UsableModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.data.preprocessing.arrays import input_offsets
from gossipfl.data.preprocessing.filling import code_table, fill_step, missing_among
from gossipfl.data.preprocessing.running_means import RunningMeans, device_places
from gossipfl.data.transforms.history import STEPS
from gossipfl.data.transforms.steps import (
    Apply,
    Clip,
    Fill,
    Reshape,
    Steps,
    rounding_steps,
)
from gossipfl.data.transforms.targets import deviations_of, unit_steps
from gossipfl.errors import ConfigError
from gossipfl.kernels import layout
from gossipfl.kernels.reference.fake_quantisation import codes, quantise_weights, step_of
from gossipfl.learning.int8.stages import Stage, stage_of
from gossipfl.learning.models.layers import Bound, Shape
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.report import label_probabilities, probabilities
from gossipfl.tasks.exports import Wrapper
from gossipfl.tasks.registry import task_of

VALUES = "values"
CLASSES = "classes"
LABELS = "labels"
# The name of `description` in the metadata of a file.
DESCRIPTION: Final = "gossipfl"
# Names of the only input and output of exported graphs.
INPUT: Final = "features"
OUTPUTS: Final = {VALUES: "values", CLASSES: "probabilities", LABELS: "probabilities"}
SAMPLES = 256
WITH_HISTORY: Final = "also takes the time, and answers with the running means of earlier rows"


@frozen(eq=False)
class Part:
    """One layer with its learned numbers.

    name: as in `gossipfl model show`.  before: shape of its input, without the batch.
    tensors: in the order of `bound.tensors`, each in its own shape.
    """

    name: str
    bound: Bound
    before: Shape
    tensors: tuple[Float32Array, ...]

    @property
    def named(self) -> list[tuple[str, Float32Array]]:
        """The tensors with their names."""
        names = (f"{self.name}_{tensor.name}" for tensor in self.bound.tensors)
        return list(zip(names, self.tensors, strict=True))

    @property
    def stage(self) -> Stage:
        """The sizes of a layer that computes or pools."""
        return stage_of(self.bound, math.prod(self.before), 0)


def _rounding(part: Part) -> Steps:
    (signed,) = part.bound.geometry
    (exponent,) = part.tensors[0]
    step = step_of(exponent, signed)
    return *rounding_steps(step, codes(signed)), Apply("multiply", step)


# Layers that consist of primitive operations, so that no format needs a writer for them.
LAYER_STEPS: Final[dict[int, Callable[[Part], Steps]]] = {
    layout.RELU: lambda _: (Apply("relu"),),
    layout.TANH: lambda _: (Apply("tanh"),),
    layout.SIGMOID: lambda _: (Apply("logistic"),),
    layout.DROPOUT: lambda _: (),  # only acts in training
    layout.POSITIONS: lambda part: (Apply("add", *part.tensors),),
    layout.FAKE_QUANTISE: _rounding,
}


def load_package(name: str) -> Any:
    """The package onnx or tflite. Raises ConfigError if it is not installed."""
    try:
        return import_module(name)
    except ImportError:
        raise ConfigError(
            f"{name} files need the package {name}: pip install 'gossipfl[{name}]'"
        ) from None


def parts_of(model: UsableModel, *, rounded: bool = True) -> list[Part]:
    """All layers of a model in floats.

    rounded: round the weights of models that were trained for int8, as in predictions.
    """
    assert isinstance(model, TrainedModel)
    spec = model.manifest.model()
    parameters = model.parameters.copy()
    if rounded:
        quantise_weights(spec.plan(1).table[:-1], model.parameters, parameters)
    shapes = [spec.shape, *(bound.shape for bound in spec.bound)]
    return list(
        map(Part, spec.names, spec.bound, shapes, spec.layer_tensors(parameters), strict=False)
    )


def wrapper_of(model: UsableModel) -> Wrapper | None:
    """The function that the model's task adds. Raises ConfigError if the model lacks its parts."""
    return task_of(model.manifest.schema).wrapper(model)


def filling_of(model: UsableModel) -> Fill:
    """How missing readings are replaced. For inputs that a task computes, it is their mean."""
    schema = model.manifest.schema
    if _own_names(model) is None:
        fill = fill_step(schema.with_history(0.0), model.row_scale)
        # A task's function removes the codes itself, and can pass changes in place of readings.
        return evolve(fill, codes=None if wrapper_of(model) else _codes_of(model))
    means = np.zeros(1, np.float32) if model.scale is None else model.scale.mean
    return Fill(1, False, np.resize(means, schema.inputs), np.arange(schema.inputs, dtype=np.int32))


def _codes_of(model: UsableModel) -> Float32Array | None:
    """`Fill.codes`. Predictions know all well-known codes, and exports those that have occurred."""
    schema = model.manifest.schema
    scale = model.row_scale
    if scale is None or not schema.has_readings_as_inputs:
        return None
    taught = missing_among(model.known.lesson_codes, schema, scale)
    return code_table(schema, dict.fromkeys((*model.known.input_codes, *taught)))


def reading_steps(model: UsableModel, offsets: Float32Array | None = None) -> Steps:
    """To readings [rows, width] without missing ones.  offsets: are subtracted first."""
    fill = filling_of(model)
    rows = Reshape((fill.rows, len(fill.values)))
    shift = () if offsets is None else (Apply("subtract", offsets[: len(fill.values)]),)
    return rows, *shift, fill


def scaling_steps(model: UsableModel) -> Steps:
    """From the extracted features of an example to the inputs of the first layer."""
    inputs = model.manifest.schema.inputs
    scaling = () if model.scale is None else model.scale.steps(inputs)
    return *scaling, *basis_steps(model)


def basis_steps(model: UsableModel) -> Steps:
    """The same from standardised features."""
    inside = () if model.lines is None else model.lines.inside_steps()
    return *inside, *model.manifest.input_basis().steps(model.manifest.schema.inputs)


def line_steps(model: UsableModel) -> Steps:
    """From the features to what is added to the last layer. Empty without straight lines."""
    if model.lines is None or model.scale is None:
        return ()
    spec = model.manifest.model()
    added = model.lines.added_steps(deviations_of(spec.target_scale, spec.outputs))
    return *model.scale.steps(model.manifest.schema.inputs), *added


def output_steps(model: UsableModel) -> Steps:
    """From the last layer to `model.outputs`."""
    limits = () if model.known_range is None else (Clip(*model.known_range),)
    return *unit_steps(model.manifest.model().target_scale), *limits


def answer_steps(model: UsableModel) -> Steps:
    """From the last layer to `answers`."""
    answer = answer_of(model)
    if answer == CLASSES and model.manifest.model().outputs == 1:
        return Apply("multiply", np.array([-1, 1], np.float32)), Apply("logistic")
    function = {CLASSES: "softmax", LABELS: "logistic"}.get(answer)
    return output_steps(model) if function is None else (Apply(function),)


def _own_names(model: UsableModel) -> tuple[tuple[str, ...], tuple[str, ...]] | None:
    wrapper = wrapper_of(model)
    return wrapper.names if wrapper else None


def is_single(spec: Sequential) -> Mask:
    """bool[d], the parameters of tensors with one entry.

    Exported files can have them in a converted form, such as the logistic function of a gate.
    """
    sizes = [tensor.size for bound in spec.bound for tensor in bound.tensors]
    return np.repeat(np.array(sizes) == 1, sizes)


def description(model: TrainedModel) -> str:
    """JSON text with the model's layers and data, from which `gossipfl import` restores it."""
    manifest = model.manifest
    alike = ("schema", "standardise", "basis", "layers", "shape", "loss", "quantise")
    plain = Manifest(cluster="imported", **{name: getattr(manifest, name) for name in alike})
    singles = model.parameters[is_single(manifest.model())].astype("<f4").tobytes()
    state = b"" if model.state is None else model.state.encode()
    experience = b"" if model.experience is None else model.experience.for_exports().encode()
    fields = plain.body, singles, state, experience, model.known.input_codes
    return json.dumps(base64.b64encode(msgpack.packb(fields)).decode())


def answer_of(model: UsableModel) -> str:
    """What an exported model returns: VALUES, or the probabilities of CLASSES or of LABELS."""
    if model.manifest.schema.classes:
        return CLASSES
    return LABELS if model.manifest.model().loss == "binary" else VALUES


def answers(model: UsableModel, features: Float32Array) -> Float64Array:
    """f64[n, k], what the exported model should return for f32[n, readings]."""
    return answers_from(model, model.outputs(model.manifest.schema.features_of(features)))


def answers_from(model: UsableModel, outputs: Float32Array) -> Float64Array:
    """f64[n, k]: values as they are, or probabilities of logits."""
    finish = {CLASSES: probabilities, LABELS: label_probabilities}.get(answer_of(model))
    return outputs.astype(np.float64) if finish is None else finish(outputs)


def difference(
    model: UsableModel, features: Float32Array, found: Float32Array | Float64Array
) -> float:
    """Largest difference between `found` and the answers of the model.

    Values are compared in standard deviations of the target, because their unit can be any.
    """
    scale = model.manifest.model().target_scale
    expected = answers(model, features)
    return float(np.abs((found - expected) / deviations_of(scale, expected.shape[1])).max())


def sample_rows(model: UsableModel) -> Float32Array:
    """f32[SAMPLES, readings], random examples with the mean and deviation of the training data."""
    schema = model.manifest.schema
    scale = model.scale
    means = np.zeros(1)
    deviations = np.ones(1)
    if schema.extractor:
        means, deviations = np.array(schema.extractor.scale).T
    elif scale is not None:
        means = scale.mean.astype(np.float64)
        deviations = 1 / scale.inverse_deviation
    elif schema.input_scale:
        means, deviations = np.array(schema.input_scale).T
    shape = SAMPLES, schema.readings // len(means), len(means)
    rows = np.random.default_rng(0).normal(size=shape)
    found: Float32Array = (rows * deviations + means).astype(np.float32)
    return found.reshape(SAMPLES, schema.readings)


def sample_log(model: UsableModel) -> tuple[Float64Array, Float32Array, Float32Array]:
    """Random rows for a model with history: uneven times, present features, and all features."""
    schema = model.manifest.schema
    rng = np.random.default_rng(0)
    seconds = np.cumsum(rng.exponential(schema.history_s / STEPS, SAMPLES)).round(3)
    rows = sample_rows(model)
    rows[:, device_places(schema)] = rows[0, device_places(schema)]
    RunningMeans(schema).fill(rows, seconds, {})
    return seconds, rows[:, : schema.present_width], rows


def offsets_of(model: UsableModel, kind: type[np.floating] = np.float32) -> NDArray[Any] | None:
    """[inputs], which are subtracted from raw readings, or None if all are 0."""
    schema = model.manifest.schema.with_history(0.0)
    return input_offsets(schema).astype(kind) if schema.offsets and not _own_names(model) else None


def sample_readings(model: UsableModel) -> tuple[Float32Array, Float32Array]:
    """(raw readings, the features that are made from them), f32[SAMPLES, inputs] each."""
    rows = sample_rows(model)
    offsets = offsets_of(model)
    if offsets is None:
        return rows, rows
    raw = rows + offsets
    return raw, raw - offsets


def legend(model: UsableModel) -> dict[str, list[str]]:
    """Names and units for people who use the exported file.

    features: names of one row's features. It is missing if only their number is known.
    units: of the features, if any is known.
    sample_rate: of the rows, if that is known.
    classes, labels or values: names of the outputs.
    """
    schema = model.manifest.schema
    own = _own_names(model)
    found = dict[str, list[str]]()
    if own or not isinstance(schema.columns, int):
        found["features"] = list(own[0] if own else schema.present_names)
        known = schema.column_units
        units = [known.get(name, "") for name in found["features"]]
        if any(units):
            found["units"] = units
    if own:
        return found | {VALUES: list(own[1])}
    if schema.rate_hz:
        found["sample_rate"] = [f"{schema.rate_hz:g} Hz"]
    answer = answer_of(model)
    found[answer] = list(schema.classes if answer == CLASSES else schema.value_names)
    return found
