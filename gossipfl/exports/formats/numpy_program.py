"""Writes trained models as Python programs that need only NumPy."""

import ast
import base64
import inspect
import io
import textwrap
from collections.abc import Callable
from functools import cache
from importlib import import_module
from typing import Final

import attrs
import numpy as np

from gossipfl.answers.trained import IntegerModel, UsableModel
from gossipfl.data.transforms.steps import (
    Apply,
    Cast,
    Reshape,
)
from gossipfl.exports.formats import numpy_functions
from gossipfl.exports.formats.numpy_history import predict_at
from gossipfl.exports.formats.numpy_layers import WRITERS, write_int8
from gossipfl.exports.formats.numpy_steps import Script
from gossipfl.exports.formats.parts import (
    VALUES,
    WITH_HISTORY,
    answer_of,
    answer_steps,
    filling_of,
    legend,
    line_steps,
    offsets_of,
    parts_of,
    reading_steps,
    scaling_steps,
    wrapper_of,
)
from gossipfl.kernels.reference import signals
from gossipfl.kernels.signal_plan import SignalPlan
from gossipfl.learning.int8.inference import Int8Model

WIDTH: Final = 96  # characters per line
MARK: Final = "Written by `gossipfl export`"
PROGRAM = '''"""{title}

{mark}. It needs only NumPy.

    {answers} = predict(readings)    # [examples, {width}]

readings: raw readings [examples, {shape}], in the UNITS below. Where these name none,
the unit is that of the training data. NaN stands for a missing one.
{summary}"""

import base64
import functools
import io
import types
{imports}

{names}


{functions}


def predict(readings{past}):
    """The {answers} [examples, {width}] for raw readings [examples, {shape}]"""
    x = np.asarray(readings, np.float64)
    if {features} not in np.cumprod(x.shape[::-1]):
        raise ValueError(f"an example has {features} numbers: {{x.shape}} is another shape")
    x = x.reshape(-1, {features})
{body}
    return x
{wrapper}

# The numbers of the model, as an NPZ file.
N = np.load(io.BytesIO(base64.b85decode("""
{numbers}
""".replace("\\n", ""))))
'''
# The standard library has what the copied classes use of attrs.
REPLACED: Final = {"from attrs import frozen": "from dataclasses import dataclass as frozen"}


def numpy_program(model: UsableModel) -> bytes:
    """The text of a Python module with the function `predict`."""
    manifest = model.manifest
    spec = model.manifest.model()
    script = Script()
    if (offsets := offsets_of(model, np.float64)) is not None:
        script.apply((Apply("subtract", offsets),))
    script.apply((Cast(np.float32), *reading_steps(model)))
    if width := manifest.schema.history_width:
        script.add(f"np.concatenate([x, past + np.zeros((len(x), 1, {width}), np.float32)], 2)")
    if extractor := manifest.schema.extractor:
        script.shape((extractor.rows, extractor.channels))
        script.add(f"np.empty((len(x), {extractor.inputs}), np.float32)", "features")
        script.lines.append(f"signal_features({_expression(script, extractor.plan)}, x, features)")
        script.add("features")
    if model.lines is not None:
        script.add("x", "filled")
        script.apply(line_steps(model))
        script.add("x", "beyond")
        script.add("filled")
    script.apply((*scaling_steps(model), Reshape(spec.shape)))
    if isinstance(model, IntegerModel):
        write_int8(script, model.network)
    else:
        for part in parts_of(model):
            WRITERS[part.bound.kind](script, part)
    if model.lines is not None:
        script.add("x + beyond")
    script.apply(answer_steps(model))
    body = "\n".join(script.lines)
    uses = dict.fromkeys((numpy_functions.__name__, Int8Model.__module__, signals.__name__), body)
    constants: dict[str, object] = {name.upper(): each for name, each in legend(model).items()}
    summary = binding = ""
    if (wrapper := wrapper_of(model)) and wrapper.python:
        uses[wrapper.python.__module__] = wrapper.python.__name__
        summary = f"\n{wrapper.summary}. It computes these inputs itself.\n"
        binding = _binding(wrapper.python)
        constants |= wrapper.settings
    if manifest.schema.history_s:
        uses[predict_at.__module__] = predict_at.__name__
        summary = f"\npredict_at(time_s, readings, state) {WITH_HISTORY}.\n"
        binding = _binding(predict_at)
        constants |= {"SENSORS": _sensors(model), "HALF_LIFE_S": manifest.schema.history_s}
    imports, functions = _copy_source(uses)
    schema = manifest.schema.with_history(0.0)
    text = PROGRAM.format(
        mark=MARK,
        title=spec.summary(),
        answers=answer_of(model) if answer_of(model) == VALUES else "probabilities",
        width=schema.outputs,
        shape=", ".join(map(str, schema.shape)),
        features=schema.readings,
        past=", past=0" if manifest.schema.history_s else "",
        imports=imports,
        names="\n".join(f"{name} = {value!a}" for name, value in constants.items()),
        summary=summary,
        wrapper=binding,
        functions=functions,
        body=textwrap.indent(body, "    "),
        numbers=_encoded(script),
    )
    return text.encode()


def _sensors(model: UsableModel) -> list[tuple[int, float, list[float]]]:
    """The place of each reading that has running means, its offset, and its error codes."""
    schema = model.manifest.schema
    codes = filling_of(model).codes
    return [
        (place, schema.named_rules[name].offset, [] if codes is None else codes[:, place].tolist())
        for name, place in schema.history_places.items()
    ]


def _expression(script: Script, value: object, name: str = "") -> str:
    """Code for a feature extractor's plan, or for a part of it."""
    if isinstance(value, np.ndarray):
        return script.array(name, value)
    if not attrs.has(type(value)):
        return repr(value)
    fields = attrs.asdict(value, recurse=False)  # type: ignore[arg-type]
    if isinstance(value, SignalPlan):
        fields |= {"channels": value.channels, "frames": value.frames}
    parts = "".join(f"{key}={_expression(script, each, key)},\n" for key, each in fields.items())
    return f"types.SimpleNamespace(\n{textwrap.indent(parts, '    ')})"


def _binding(function: Callable[..., object]) -> str:
    """The statement that gives the keywords of a task's function their values."""
    name = function.__name__
    keywords = inspect.getfullargspec(function).kwonlyargs
    values = (f"{each}={'predict' if each == 'network' else each.upper()}" for each in keywords)
    return f"\n\n{name} = functools.partial({name}, {', '.join(values)})\n"


def _encoded(script: Script) -> str:
    content = io.BytesIO()
    np.savez_compressed(content, allow_pickle=False, **script.arrays)
    text = base64.b85encode(content.getvalue()).decode()
    return "\n".join(text[start : start + WIDTH] for start in range(0, len(text), WIDTH))


def _copy_source(uses: dict[str, str]) -> tuple[str, str]:
    """Copies functions of the package into programs that run without it.

    (imports, definitions) of all that code uses, also indirectly.

    uses: for each module, the code whose names are looked up in it.
    """
    seen = set[tuple[str, str]]()
    found = dict[str, str]()

    def add(module: str, tree: ast.AST) -> None:
        for name in (node.id for node in ast.walk(tree) if isinstance(node, ast.Name)):
            if (module, name) in seen or name not in _statements(module):
                continue
            seen.add((module, name))
            node, text = _statements(module)[name]
            if isinstance(node, ast.ImportFrom) and text.startswith("from gossipfl"):
                add(str(node.module), ast.Name(name))
                continue
            add(module, node)
            assert found.setdefault(name, text) == text, f"{module} has another {name}: rename it"

    for module, code in uses.items():
        add(module, ast.parse(code))
    imports = {text for text in found.values() if text.startswith(("import ", "from "))}
    others = (text for text in dict.fromkeys(found.values()) if text not in imports)
    return "\n".join(sorted(imports)), "\n\n\n".join(others)


@cache
def _statements(module: str) -> dict[str, tuple[ast.stmt, str]]:
    """The statement that defines each name of a module, and its text with the comments above it."""
    source = inspect.getsource(import_module(module))
    end = 0
    found = dict[str, tuple[ast.stmt, str]]()
    for node in ast.parse(source).body:
        text = "\n".join(source.splitlines()[end : node.end_lineno])
        end = node.end_lineno or 0
        if isinstance(node, ast.Import | ast.ImportFrom):
            for alias in list(node.names):
                node.names = [alias]
                text = ast.unparse(node)
                found[alias.asname or alias.name] = node, REPLACED.get(text, text)
        elif isinstance(node, ast.FunctionDef | ast.ClassDef):
            found[node.name] = node, text.strip()
        else:
            stored = (each for each in ast.walk(node) if isinstance(each, ast.Name))
            found |= {n.id: (node, text.strip()) for n in stored if isinstance(n.ctx, ast.Store)}
    return found
