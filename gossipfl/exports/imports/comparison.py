"""Compares an imported model with the program that it comes from."""

from collections.abc import Callable
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float32Array
from gossipfl.errors import ConfigError
from gossipfl.exports.formats.parts import SAMPLES, answers, sample_readings
from gossipfl.exports.imports.found import Found

# Largest differences by rounding, relative to the deviation and to the size of the outputs.
# Weights with 8 or 16 bits lead to larger ones.
ROUNDING: Final = 1e-3, 1e-4
COARSE: Final = 0.2, 0.02


@frozen
class Runtime:
    """run: returns the outputs for f32[n, inputs], or None if the program is missing.

    examples: largest number that it computes in a moment.
    """

    name: str
    run: Callable[[Float32Array], Float32Array | None]
    examples: int = SAMPLES


def compare(
    runtime: Runtime, model: TrainedModel, found: Found | None, *, is_coarse: bool = False
) -> tuple[str, ...]:
    """A note about the largest difference on random rows.

    runtime: of the program that the model comes from.
    found: None for files of `gossipfl export`.
    is_coarse: some weights have 8 or 16 bits.
    Raises ConfigError if the model computes something else.
    """
    raw, rows = (each[: runtime.examples] for each in sample_readings(model))
    given = raw
    if found is not None:
        given = np.empty_like(raw)
        given[:, found.order] = raw
    try:
        outputs = runtime.run(given)
    except Exception as error:  # runtimes have exceptions of their own
        reason = str(error).partition("\n")[0][:200]
        return (f"not compared with the file: {runtime.name} refuses it ({reason})",)
    if outputs is None:
        return (f"not compared with the file: that needs {runtime.name}",)
    expected = answers(model, rows)
    if found is not None and found.answer == "unknown" and model.manifest.schema.classes:
        expected = model.outputs(rows).astype(np.float64)
    if found is not None and found.answer == "classes" and (outputs <= 0).all():
        outputs = np.exp(outputs)  # of a LogSoftmax
    if outputs.size == len(rows) and expected.shape[1] == 2:
        expected = expected[:, 1:]
    if outputs.size != expected.size or len(outputs) != len(rows):
        raise ConfigError(
            f"{runtime.name} returns the shape {outputs.shape} for {len(rows)} examples, not "
            f"{expected.shape}: export a model whose result has a row for each example"
        )
    outputs = outputs.reshape(expected.shape).astype(np.float64)
    difference = float(np.abs(outputs - expected).max())
    relative, absolute = COARSE if is_coarse else ROUNDING
    if not difference <= relative * outputs.std() + absolute * np.abs(outputs).max():
        raise ConfigError(
            f"its results differ from those of {runtime.name} by up to {difference:.1e}, so one of "
            "its operators has no counterpart here"
        )
    scale = model.manifest.model().target_scale
    deviations = np.array([deviation for _, deviation in scale]) if scale else 1.0
    shown = float(np.abs((outputs - expected) / deviations).max())
    unit = " standard deviations" if scale else ""
    return (f"differs from {runtime.name} by at most {shown:.1e}{unit} on {len(rows)} random rows",)
