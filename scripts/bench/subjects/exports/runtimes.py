"""Compares exported models with gossipfl's own results.

Run it as scripts/bench/exports [--quick].

Models with one layer of each kind, and three larger models that are trained on the recordings of
ten smartwatches, run in ONNX Runtime, LiteRT and TensorFlow Lite Micro, and as programs in C and
Python. A difference is that of the probabilities, or of values in their standard deviations. Models
in 8-bit integers follow.
"""

from collections.abc import Callable
from importlib.util import find_spec
from typing import Any

import numpy as np

import gossipfl
from gossipfl import (
    GRU,
    Conv1D,
    Dense,
    GlobalAverage,
    LayerNorm,
    MaxPool1D,
    Positions,
    ReLU,
    Sequential,
    TransformerBlock,
)
from gossipfl.answers.trained import UsableModel
from gossipfl.exports.formats.numpy_program import numpy_program
from gossipfl.exports.formats.onnx_file import onnx_file, run_onnx
from gossipfl.exports.formats.parts import answers, answers_from, difference, sample_rows
from gossipfl.exports.formats.tflite_file import run_tflite, tflite_file
from scripts.bench.common.figures import SMOKE, Figures, make_parser, progress, small
from tests.exports.compiled import has_compiler, run_in_c
from tests.exports.formats.models import INTEGERS, LAYERS, trained

DIFFERENCE_MAX = 1e-5
# Probabilities of equal logits differ by this much, because gossipfl computes them in float64.
SOFTMAX_MAX = 5e-7
CONVOLUTIONAL = (Conv1D(8, kernel=5), ReLU(), MaxPool1D(4), Conv1D(16, kernel=3), ReLU())
MODELS = {
    "convolutional": CONVOLUTIONAL,
    "recurrent": (GRU(16), LayerNorm()),
    "transformer": (
        *(Dense(24, each=True), Positions(), TransformerBlock(heads=4, hidden=32)),
        GlobalAverage(),
    ),
}
MICRO = "TFLite Micro"
PACKAGES = {"ONNX Runtime": "onnxruntime", "LiteRT": "ai_edge_litert", MICRO: "tflite_micro"}


def run_micro(content: bytes, features: np.ndarray) -> np.ndarray:
    """The outputs in TensorFlow Lite Micro."""
    from tflite_micro import runtime as micro

    interpreter = micro.Interpreter.from_bytes(content)
    found = []
    shape = interpreter.get_input_details(0)["shape"]
    for row in features:
        interpreter.set_input(row.reshape(shape), 0)
        interpreter.invoke()
        found.append(interpreter.get_output(0)[0].copy())
    return np.array(found)


def run_c(model: UsableModel, features: np.ndarray) -> np.ndarray:
    """The results of a program with the exported header."""
    return answers_from(model, run_in_c(model, features))


def run_python(model: UsableModel, features: np.ndarray) -> Any:
    """The results of the exported module."""
    module: dict[str, Any] = {}
    exec(numpy_program(model), module)
    return module["predict"](features)


RUNTIMES: dict[str, Callable[[UsableModel, np.ndarray], Any]] = {
    "ONNX Runtime": lambda model, rows: run_onnx(onnx_file(model), rows),
    "LiteRT": lambda model, rows: run_tflite(tflite_file(model), rows),
    MICRO: lambda model, rows: run_micro(tflite_file(model), rows),
    "C": run_c,
    "NumPy": run_python,
}


def name_of(figure: str, runtime: str) -> str:
    return f"{figure}-{runtime.lower().replace(' ', '-')}"


def compare_layers(figures: Figures) -> None:
    """Models of one layer, with random numbers."""
    models = [trained((layer,), shape) for layer, shape in small(LAYERS, LAYERS[:1])]
    for runtime, run in RUNTIMES.items():
        progress(f"{len(models)} layers in {runtime}")
        differences = []
        for model in models:
            rows = sample_rows(model)
            differences.append(difference(model, rows, run(model, rows)))
        figures.add(
            name_of("layers", runtime), max(differences), "difference", "<=", DIFFERENCE_MAX
        )


def compare_models(figures: Figures, rows: np.ndarray, epochs: int) -> None:
    """Trained models."""
    differences = {runtime: list[float]() for runtime in RUNTIMES}
    for name, layers in list(MODELS.items())[: small(None, 1)]:
        progress(f"{name} model")
        model = gossipfl.train("watch", model=Sequential(layers), epochs=epochs).trained
        for runtime, run in RUNTIMES.items():
            differences[runtime].append(difference(model, rows, run(model, rows)))
            progress(f"{runtime} differs by {differences[runtime][-1]:.2g}")
    for runtime, found in differences.items():
        figures.add(name_of("trained", runtime), max(found), "difference", "<=", DIFFERENCE_MAX)


def compare_integers(figures: Figures, rows: np.ndarray, epochs: int) -> None:
    """A trained model, and models with random numbers whose outputs are values."""
    progress("8-bit integers")
    options = {"epochs": epochs, "quantise": "int8"}
    model = gossipfl.train("watch", model=Sequential(CONVOLUTIONAL), **options).trained.integers()
    expected = answers(model, rows)
    others = [
        trained(layers, shape, quantise="int8").integers()
        for layers, shape in small(INTEGERS, INTEGERS[:1])
    ]
    for runtime, run in RUNTIMES.items():
        found = run(model, rows)
        classes = (found.argmax(1) == expected.argmax(1)).mean()
        least = 99.5 if runtime == MICRO else 100
        figures.add(
            name_of("int8-classes", runtime), 100 * classes, "% of classes equal", ">=", least
        )
        if runtime == MICRO:  # which rounds sums twice
            largest = np.abs(found - expected).max()
            figures.add(name_of("int8-difference", runtime), largest, "difference", "<=", 0.02)
            continue
        same = (np.abs(found - expected).max(1) <= SOFTMAX_MAX).mean()
        figures.add(name_of("int8-rows", runtime), 100 * same, "% of rows equal", ">=", 100)
        equal = []
        for other in others:
            samples = np.tile(sample_rows(other), (4, 1))
            samples += np.random.default_rng(1).normal(0, 0.3, samples.shape).astype(np.float32)
            equal.append((run(other, samples) == other.outputs(samples)).all(1).mean())
        share = 100 * float(np.mean(equal))
        figures.add(name_of("int8-values", runtime), share, "% of rows equal to the bit", ">=", 100)


def main() -> None:
    parser = make_parser(__doc__, "fewer training steps")
    epochs = small(2, 1) if parser.parse_args().quick else 20
    if not has_compiler():
        del RUNTIMES["C"]
    for runtime, package in PACKAGES.items():
        if SMOKE and find_spec(package) is None:
            progress(f"left out: {runtime}")
            del RUNTIMES[runtime]
    figures = Figures()
    rows = gossipfl.read("watch").features[: small(None, 8)]
    compare_layers(figures)
    compare_models(figures, rows, epochs)
    compare_integers(figures, rows, epochs)
    print(f"{len(rows):,} rows of smartwatches")
    figures.finish()
