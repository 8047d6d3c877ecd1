"""Exports a trained model as a C header with tables and a function."""

import re
from pathlib import Path
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.answers.trained import IntegerModel, UsableModel
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.history import HALF_LIVES
from gossipfl.errors import ConfigError
from gossipfl.exports.c_names import c_text, legend, subtractions
from gossipfl.exports.formats.c_layers import WRITERS, write_int8
from gossipfl.exports.formats.c_program import Program, fill, template
from gossipfl.exports.formats.c_signals import begin_extractor, end_extractor
from gossipfl.exports.formats.c_steps import Flow
from gossipfl.exports.formats.parts import (
    WITH_HISTORY,
    filling_of,
    line_steps,
    output_steps,
    parts_of,
    reading_steps,
    scaling_steps,
    wrapper_of,
)

MEANINGS: Final = {
    "cross-entropy": "logits; the largest tells the class",
    "binary": "logits; above 0 is yes",
}


@frozen
class Header:
    """The text of a C header, and the sizes of its variables and of all its constant tables."""

    text: str
    memory_bytes: int
    constant_bytes: int


def c_header(model: UsableModel, name: str) -> Header:
    """The header of a model. All identifiers begin with `name`.

    Raises ConfigError for an invalid C name.
    """
    if not re.fullmatch(r"[a-z][a-z0-9_]{0,39}", name):
        raise ConfigError(f"--name is a lower-case letter, then letters, digits or _, not {name!r}")
    spec = model.manifest.model()
    program = Program()
    schema = model.manifest.schema.with_history(0.0)
    wrapper = wrapper_of(model)
    summary = wrapper.summary if wrapper else ""
    if model.lines is not None:
        beyond = _read_features(program, model).apply(line_steps(model))
        beyond.store(f"{program.buffer('lines', spec.outputs)}[i] = x;")
    if schema.extractor:
        flow = begin_extractor(program, schema.extractor, filling_of(model), keeps=bool(wrapper))
        flow.apply(scaling_steps(model))
    else:
        flow = _read_features(program, model).apply(scaling_steps(model))
    if isinstance(model, IntegerModel):
        write_int8(program, model.network, flow)
        last = "outputs[i]"
    else:
        flow.stored()
        x = flow.buffer
        for part in parts_of(model):
            x = WRITERS[part.bound.kind](program, part, x)
        last = f"@NAME@_{x}[i]"
    if model.lines is not None:
        last += " + @NAME@_lines[i]"
    Flow(program, (spec.outputs,), last).apply(output_steps(model)).store("outputs[i] = x;")
    if schema.extractor:
        end_extractor(program)
    if wrapper:
        program.wrap(wrapper)
    if model.manifest.schema.history_s:
        _add_history(program, model.manifest.schema)
        summary = f"run_at() {WITH_HISTORY}"
    advice = "" if wrapper and wrapper.names else subtractions(schema)
    words = {
        "TITLE": spec.summary(),
        "MEANING": MEANINGS.get(spec.loss, "the predicted values"),
        "FEATURES": str(schema.readings),
        "OUTPUTS": str(spec.outputs),
        **program.finish(),
    }
    classes = ", ".join(map(c_text, schema.classes))
    names = {
        "NAME": name,
        "UPPER": name.upper(),
        "LEGEND": legend(schema, wrapper.names if wrapper else None),
        "WRAPPER": f" * {name}_{summary}. See the end of this file.\n" if summary else "",
        "CLASS_NAMES": classes and f"#define {name.upper()}_CLASS_NAMES {classes}\n",
    }
    names["READINGS"] = "raw readings"
    names["OFFSETS"] = ""
    if advice:
        numbers = ", ".join(f"{offset:.1f}" for offset in schema.offsets)
        own = {"ADVICE": c_text(advice), "NUMBERS": numbers}
        names["OFFSETS"] = fill(template("offsets"), names | own)
        names["READINGS"] = f"readings MINUS {name.upper()}_OFFSETS"
        names["LEGEND"] += f"\n *\n * IMPORTANT: {c_text(advice)}"
    text = fill(fill(template("model"), words), names)
    return Header(text, program.memory_bytes, program.constant_bytes)


def _read_features(program: Program, model: UsableModel) -> Flow:
    """The inputs from history follow the readings. They are 0 unless `run_at` has set them."""
    schema = model.manifest.schema
    count = schema.inputs - schema.history_width
    flow = Flow(program, (count,), "features[i]").apply(reading_steps(model))
    if not schema.history_s:
        return flow
    past = program.buffer("past", schema.history_width)
    return Flow(program, (schema.inputs,), f"i < {count} ? {flow.entry} : {past}[i - {count}]")


def _add_history(program: Program, schema: Schema) -> None:
    program.table("sensors", np.array([*schema.history_places.values()], np.uint32))
    program.table("half_lives_ms", (1000 * schema.history_s * HALF_LIVES).astype(np.float32))
    program.after = fill(template("history"), {"SENSORS": str(len(schema.history_places))})


def name_of(path: Path) -> str:
    """A valid C name made from a file name."""
    stem = re.sub(r"\W", "_", path.stem.lower(), flags=re.ASCII)
    return stem if stem[:1].isalpha() else f"model_{stem}"
