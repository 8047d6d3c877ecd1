"""Exports a trained model as a C header with tables and a function."""

import re
from pathlib import Path
from typing import Final

from attrs import frozen

from gossipfl.answers.trained import IntegerModel, UsableModel
from gossipfl.errors import ConfigError
from gossipfl.exports.c_names import c_text, legend, subtractions
from gossipfl.exports.formats.c_layers import WRITERS, write_int8
from gossipfl.exports.formats.c_program import Program, fill, template
from gossipfl.exports.formats.c_signals import begin_extractor, end_extractor
from gossipfl.exports.formats.c_steps import Flow
from gossipfl.exports.formats.parts import (
    filling_of,
    input_steps,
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
    schema = model.manifest.schema
    wrapper = wrapper_of(model)
    if model.lines is not None:
        beyond = Flow(program, (schema.inputs,), "features[i]").apply(reading_steps(model))
        beyond.apply(line_steps(model)).store(f"{program.buffer('lines', spec.outputs)}[i] = x;")
    if schema.extractor:
        flow = begin_extractor(program, schema.extractor, filling_of(model), keeps=bool(wrapper))
        flow.apply(scaling_steps(model))
    else:
        flow = Flow(program, (schema.inputs,), "features[i]").apply(input_steps(model))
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
        "WRAPPER": f" * {name}_{wrapper.summary}. See the end of this file.\n" if wrapper else "",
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


def name_of(path: Path) -> str:
    """A valid C name made from a file name."""
    stem = re.sub(r"\W", "_", path.stem.lower(), flags=re.ASCII)
    return stem if stem[:1].isalpha() else f"model_{stem}"
