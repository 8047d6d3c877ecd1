"""Programs in C and Python predict the same for any order of layers, which share their buffers."""

from collections.abc import Callable

import numpy as np
import pytest

from gossipfl.exports.formats.numpy_program import numpy_program
from gossipfl.exports.formats.parts import answers_from, difference, sample_rows
from gossipfl.learning.models.layers import (
    GRU,
    AveragePool1D,
    Conv1D,
    Conv2D,
    Dense,
    FastGRNN,
    GlobalAverage,
    GroupNorm,
    Layer,
    LayerNorm,
    MaxPool2D,
    Positions,
    ReLU,
    TransformerBlock,
)
from tests.exports.compiled import has_compiler, run_in_c
from tests.exports.formats.models import ABC, trained

Draw = Callable[[int], int]
ALWAYS = (ReLU(), LayerNorm(), Positions())


def choices(axes: int, draw: Draw) -> tuple[Layer, ...]:
    """Layers for inputs with so many axes, and an even number of channels."""
    size, even = 1 + draw(3), 2 + 2 * draw(4)
    if axes == 1:
        return (*ALWAYS, Dense(even))
    every = (*ALWAYS, Dense(even, each=True), GroupNorm(2), GlobalAverage())
    if axes == 3:
        return (*every, Conv2D(even, size, stride=size), Conv2D(even, 3), MaxPool2D(2))
    return (
        *every,
        *(GRU(even), FastGRNN(even), TransformerBlock(2, 3 + even)),
        *(Conv1D(even, size, stride=2), AveragePool1D(size)),
    )


def stack(seed: int) -> tuple[tuple[Layer, ...], tuple[int, ...]]:
    """Five layers, and the shape of their input."""
    rng = np.random.default_rng(seed)
    shape = ((6,), (12, 4), (13, 12, 2))[seed % 3]
    layers, current = list[Layer](), shape
    while len(layers) < 5:
        found = choices(len(current), lambda limit: int(rng.integers(limit)))
        layer = found[rng.integers(len(found))]
        if not isinstance(layer, MaxPool2D | AveragePool1D) or min(current[:-1]) > 3:
            layers.append(layer)
            current = layer.bind(current).shape
    return tuple(layers), shape


@pytest.mark.long
@pytest.mark.parametrize("seed", range(15))
def test_stacks_predict_the_same(seed: int) -> None:
    model = trained(*stack(seed), ABC)
    rows = sample_rows(model)[:50]
    module = dict[str, Callable[[np.ndarray], np.ndarray]]()
    exec(numpy_program(model), module)
    assert difference(model, rows, module["predict"](rows)) <= 1e-5
    if has_compiler():
        assert difference(model, rows, answers_from(model, run_in_c(model, rows))) <= 1e-5
