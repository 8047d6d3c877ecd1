"""Exports trained models to files for other programs."""

from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, Final, Literal, cast

import numpy as np
from attrs import evolve

from gossipfl.answers.trained import NO_POSITIONS, TRAINED_BYTES_MAX, TrainedModel, UsableModel
from gossipfl.answers.translating import without_history
from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.common.files import read_bytes, write_output
from gossipfl.common.listing import NAMES_MAX, count_of, first_names
from gossipfl.common.suggestion import find_closest
from gossipfl.data.preprocessing.arrays import takes_windows
from gossipfl.data.schema import Schema
from gossipfl.data.signals.choice import is_long
from gossipfl.data.transforms.picture_inputs import PictureInputs
from gossipfl.errors import ConfigError, StateError
from gossipfl.exports.c_names import subtractions, with_units
from gossipfl.exports.c_source import c_header, name_of
from gossipfl.exports.formats.c_run import run_c
from gossipfl.exports.formats.numpy_file import numpy_file
from gossipfl.exports.formats.numpy_program import MARK, numpy_program
from gossipfl.exports.formats.onnx_file import onnx_file, run_onnx
from gossipfl.exports.formats.parts import (
    WITH_HISTORY,
    answers_from,
    difference,
    offsets_of,
    sample_log,
    sample_readings,
    wrapper_of,
)
from gossipfl.exports.formats.tflite_file import micro_calls, run_tflite, tflite_file
from gossipfl.exports.sizes import offer_shared
from gossipfl.tasks.conflicts import refuse

Form = Literal["c", "onnx", "tflite", "numpy", "python", "model"]
# The format for a file with this ending. Others are C headers, except for those of other formats.
ENDINGS: Final[dict[str, Form]] = {
    ".onnx": "onnx",
    ".tflite": "tflite",
    ".npz": "numpy",
    ".py": "python",
    ".model": "model",
}
OTHERS: Final = frozenset({
    *(".json", ".csv", ".toml", ".xml", ".pt", ".pth", ".pkl", ".pickle", ".joblib", ".keras"),
    *(".h5", ".hdf5", ".safetensors", ".pb"),
})  # fmt: skip


WRITERS: Final[dict[str, Callable[[UsableModel], bytes]]] = {
    "onnx": onnx_file,
    "tflite": tflite_file,
    "numpy": numpy_file,
    "python": numpy_program,
    "model": UsableModel.encode,
}
# What runs exported files to compare them, and what the user needs for that.
RUNTIMES: Final = {
    "c": ("the compiled program", "a C compiler (cc)"),
    "onnx": ("ONNX Runtime", "pip install onnxruntime"),
    "tflite": ("LiteRT", "pip install ai-edge-litert"),
}
PROTECTED: Final = (
    "it is the shared model, which differential privacy covers; --own writes the one with which "
    "this device answers"
)
UNTRAINED: Final = (
    "the shared model has learnt nothing yet: wait for the first private batch. --own, or "
    "own=True, writes this device's own model, which differential privacy does not cover"
)
UNPROTECTED: Final = "it is this device's own model: differential privacy does not cover it"
LOCAL: Final = ".local"


def export_model(
    model: UsableModel,
    path: Path,
    form: Form | None = None,
    name: str | None = None,
    *,
    own: bool = False,
    warn: Callable[[Iterable[str]], None] = lambda notes: None,
) -> tuple[str, ...]:
    """Write the file. Returns lines for the user about its content.

    form: None derives it from the path's ending.  name: prefix of C identifiers.
    own: write a device's own model also if differential privacy covers only the shared one.
    warn: also gets the lines about local inputs and classes.
    Raises ConfigError for a model that the format cannot hold, and StateError if the file cannot
    be written.
    """
    form = _choose_form(path, form)
    if form != "model" and isinstance(model, TrainedModel):  # no later lesson can correct the file
        model = model.faded()
    if not (isinstance(model, TrainedModel) and model.reveals_rows):
        origin = offer_shared(model)
    elif own:
        model = model.unprotected()
        origin = [UNPROTECTED]
    else:
        refuse_untrained(model)
        origin = [PROTECTED]
    model = model.folded()
    notes: list[str] = []
    if form != "model":  # which takes arrays of either width
        if _gives_shared(model, path):
            origin = []
        model, notes = _with_positions(model, path)
        model = _with_readable_texts(model)
    lines = _export(model, path, form, name)
    warn(notes)
    return *lines, *notes, *origin


def _with_readable_texts(model: UsableModel) -> UsableModel:
    """A model file needs none of this: it keeps the device's texts beside the cluster's names."""
    manifest = evolve(model.manifest, schema=model.readable_schema)
    return evolve(cast("TrainedModel", model), manifest=manifest)


def refuse_untrained(own: TrainedModel) -> None:
    """A private device answers long before the shared model, which its files get, has learnt."""
    if own.folded().is_initial:
        raise StateError(UNTRAINED)


def _choose_form(path: Path, form: Form | None) -> Form:
    ending = path.suffix.lower()
    is_misspelt = ending not in ENDINGS and find_closest(ending, ENDINGS, 0.75)
    if form is None and (ending in OTHERS or is_misspelt):
        raise ConfigError(
            f"{path}: gossipfl writes no {ending} files: name a file with one of the endings "
            f"{', '.join(ENDINGS)} or .h, or choose the format with --to"
        )
    return form or ENDINGS.get(ending, "c")


def _export(model: UsableModel, path: Path, form: Form, name: str | None) -> tuple[str, ...]:
    if form not in ("c", "python", "model"):
        model = without_history(model)
    schema = model.readable_schema.with_history(0.0)
    prefix = name or name_of(path)
    wrapper = None if form == "model" else wrapper_of(model)
    if schema.pictures and schema.pictures.is_pretrained and form not in ("onnx", "model"):
        refuse("picture network", "other export")
    if form == "c":
        header = c_header(model, prefix)
        content = header.text.encode()
        constants = f"{header.constant_bytes:,} bytes of constants"
        sizes = f"{constants}, {header.memory_bytes:,} bytes of variables"
        lines = [f"wrote {path}: {prefix}_run(), {sizes}", _compared(model, form, content, prefix)]
        lines += [f"{prefix}_{wrapper.summary}"] if wrapper else []
    elif wrapper and wrapper.python is None:
        refuse("anomalies", "graph export")
    elif name:
        raise ConfigError("--name is the prefix of C identifiers: omit it, or export to C")
    elif form == "onnx" and schema.pictures:
        content, lines = _picture_onnx(model, schema.pictures, path)
    else:
        content = WRITERS[form](model)
        lines = [f"wrote {path}: {len(content):,} bytes"]
        if form in RUNTIMES:
            lines.append(_compared(model, form, content))
        if form == "tflite":
            calls = micro_calls(content)
            lines.append(
                f"TFLite Micro needs MicroMutableOpResolver<{len(calls)}> with: {', '.join(calls)}"
            )
        if wrapper:
            beside = "" if form == "python" else _write_beside(model, path)
            lines.append(f"{beside}{wrapper.summary}")
    if form != "model" and model.manifest.schema.history_s:
        lines += _compared_with_history(model, form, content, prefix)
    write_output(path, content)
    if wrapper and wrapper.names:  # the program does not pass the features itself
        return tuple(lines)
    has_named_row = bool(schema.row_columns) and not (schema.pictures or takes_windows(schema))
    if has_named_row or schema.environment or not all(rule.is_plain for rule in schema.recipe):
        lines.append(f"its features, in this order: {_listed_features(schema)}")
    lines += _pictures(schema.pictures, form) if schema.pictures else _windows(schema)
    if schema.classes:
        lines.append(f"its classes, in this order: {', '.join(schema.classes)}")
    if form == "c" and schema.offsets:
        lines.append(subtractions(schema))
    return tuple(lines)


def _listed_features(schema: Schema) -> str:
    return ", ".join(with_units(schema.row_names, schema, str))


def _picture_onnx(
    model: UsableModel, pictures: PictureInputs, path: Path
) -> tuple[bytes, list[str]]:
    from gossipfl.exports.formats.onnx_pictures import (
        SAMPLES,
        picture_difference,
        with_picture_input,
    )

    content = with_picture_input(onnx_file(model), pictures)
    found = picture_difference(model, pictures, content)
    compared = _difference(model, "onnx", found, f"{SAMPLES} random pictures")
    return content, [f"wrote {path}: {len(content):,} bytes", compared]


def _pictures(pictures: PictureInputs, form: Form) -> list[str]:
    """What a program has to know about its pictures."""
    side = pictures.side
    values = "uint8" if form == "onnx" else "floats from 0 to 1"
    taken = f"it takes upright pictures, stretched to {side} x {side} x 3 (RGB), as {values}"
    return [] if form == "model" else [taken]


def _windows(schema: Schema) -> list[str]:
    """What a program has to know about the windows of a signal."""
    rate = f" at {schema.rate_hz:g} Hz" if schema.rate_hz else ""
    if not takes_windows(schema):
        turned = "it takes windows of {} channels x {} rows, in the order of training"
        return [turned.format(*schema.shape)] if is_long(schema.shape[::-1]) else []
    rows, channels = schema.shape
    is_audio = schema.row_columns[:1] in [("signal",), ("channel 1",)] and not schema.captures
    lines = [
        f"it takes windows of {rows} rows x {count_of(channels, 'channel')}{rate}, in the "
        f"units of training{': WAV files reach from -1 to 1' * is_audio}"
    ]
    if extractor := schema.extractor:
        pairs = zip(with_units(schema.channel_names, schema, str), extractor.scale, strict=True)
        usual = ", ".join(f"{name} ({deviation:.3g})" for name, (_, deviation) in pairs)
        lines.append(f"its channels, in this order, with their usual deviation: {usual}")
    elif len(schema.row_names) == channels:
        lines.append(f"its channels, in this order: {_listed_features(schema)}")
    return lines


def _write_beside(model: UsableModel, path: Path) -> str:
    """Write the task's function for a format that holds only the network. Returns a note."""
    program = path.with_name(f"{name_of(path)}_wrapper.py")
    if program.exists() and MARK.encode() not in read_bytes(program, 4 * TRAINED_BYTES_MAX):
        raise ConfigError(f"{program} would be overwritten: rename it, or choose another name")
    write_output(program, numpy_program(model))
    return f"it holds only the network; in {program}, "


def _compared(model: UsableModel, form: Form, content: bytes, prefix: str = "") -> str:
    model = without_history(model)
    raw, rows = sample_readings(model)
    found: Float32Array | Float64Array | None
    if form == "c":
        outputs = run_c(content, prefix, rows)
        found = None if outputs is None else answers_from(model, outputs)
    else:
        found = (run_onnx if form == "onnx" else run_tflite)(content, raw)
    largest = None if found is None else difference(model, rows, found)
    return _difference(model, form, largest, f"{len(rows)} random rows")


def _compared_with_history(
    model: UsableModel, form: Form, content: bytes, prefix: str
) -> tuple[str, str]:
    seconds, present, rows = sample_log(model)
    if form == "c":
        function = f"{prefix}_run_at()"
        outputs = run_c(content, prefix, present, seconds)
        found = None if outputs is None else answers_from(model, outputs)
    else:
        function = "predict_at()"
        program = dict[str, Any]()
        exec(content, program)  # it has just been made, and has the user's texts only as literals
        offsets = offsets_of(model, np.float64)
        timed = zip(seconds, present if offsets is None else present + offsets, strict=True)
        state = dict[str, Any]()
        found = np.array([program["predict_at"](time_s, row, state) for time_s, row in timed])
    largest = None if found is None else difference(model, rows, found)
    return f"{function} {WITH_HISTORY}", _difference(model, form, largest, "a random log")


def _difference(model: UsableModel, form: Form, largest: float | None, examples: str) -> str:
    name, needed = RUNTIMES.get(form, ("the program", ""))
    if largest is None:
        return f"not compared with gossipfl's predictions: that needs {needed}"
    unit = " standard deviations" if model.manifest.model().target_scale else ""
    return f"{name} differs from gossipfl by at most {largest:.1e}{unit} on {examples}"


def _gives_shared(model: UsableModel, path: Path) -> bool:
    """Whether only the shared model has the positions, as while a device has a question."""
    if not (isinstance(model, TrainedModel) and model.is_local) or LOCAL in path.suffixes:
        return False
    return model.has_shared and model.cluster_schema is None


def _with_positions(model: UsableModel, path: Path) -> tuple[UsableModel, list[str]]:
    """The model to write, and lines for the user. Raises StateError.

    Firmware passes features and reads outputs by position, in arrays of a fixed size. So a file has
    the cluster's, unless its name asks for the local ones.
    """
    if not (isinstance(model, TrainedModel) and model.is_local):
        return model, []
    from gossipfl.answers.local.columns import additions_of  # few models are local
    from gossipfl.answers.local.narrowing import narrow

    wants_local = LOCAL in path.suffixes
    local_name = f"{path.stem}{LOCAL}{path.suffix}"
    if _gives_shared(model, path):
        note = (
            "it is the cluster's model, because this device learns alone with other inputs or "
            f"classes; for this device's answers, export to {local_name}"
        )
        return model.as_shared().folded(), [note]
    base = model.cluster_schema
    if base is None:
        if wants_local:
            return model, []
        raise StateError(f"{NO_POSITIONS}. For its present order, export to {local_name}")
    inputs, classes = additions_of(base, model.manifest.schema)
    if not ({*inputs} - {*model.manifest.schema.machine_columns} or classes):
        return narrow(model, base) if inputs and not wants_local else model, []
    names = first_names([*inputs, *(f"the class {name}" for name in classes)], NAMES_MAX)
    if wants_local:
        return model, [f"unlike the cluster's model, it also has {names}"]
    note = (
        f"it has the cluster's inputs and classes, and lacks {names}; for this device's answers, "
        f"export to {local_name}"
    )
    return narrow(model, base), [note]
