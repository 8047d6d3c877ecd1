"""Models of every layer, with numbers as after some training."""

import math
from typing import Any

import numpy as np

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.data.windows import Windowing
from gossipfl.kernels import kinds, layout
from gossipfl.learning.models.layers import (
    GRU,
    AveragePool1D,
    AveragePool2D,
    Conv1D,
    Conv2D,
    Dense,
    Dropout,
    FastGRNN,
    GlobalAverage,
    GroupNorm,
    Layer,
    LayerNorm,
    MaxPool1D,
    MaxPool2D,
    Positions,
    ReLU,
    Sigmoid,
    Tanh,
    TransformerBlock,
)

ABC = ("a", "b", "c")
# Kinds of layers. Plans also have rows for several layers at once.
KINDS = kinds.LAYERS.keys() - {layout.POOLED}
LAYERS: tuple[tuple[Layer, tuple[int, ...]], ...] = (
    (Dense(11), (13,)),
    (Dense(6, each=True), (5, 9)),
    (ReLU(), (17,)),
    (Tanh(), (17,)),
    (Sigmoid(), (17,)),
    (LayerNorm(), (19,)),
    (LayerNorm(), (4, 6)),
    (GroupNorm(2), (5, 6)),
    (GroupNorm(3), (4, 5, 6)),
    (Dropout(0.3), (23,)),
    (Positions(), (4, 5)),
    (GRU(6), (20, 5)),
    (FastGRNN(6), (20, 5)),
    (Conv1D(4, 5, stride=3), (20, 2)),
    (Conv1D(3, 2, padding="valid"), (9, 2)),
    (Conv2D(5, 3), (7, 6, 3)),
    (Conv2D(5, 4, stride=3), (9, 8, 2)),
    (Conv2D(4, 3, stride=2, padding="valid"), (9, 8, 2)),
    (MaxPool1D(3), (10, 2)),
    (MaxPool2D(2), (5, 6, 3)),
    (AveragePool1D(3), (10, 2)),
    (AveragePool2D(2), (5, 6, 3)),
    (GlobalAverage(), (6, 4)),
    (GlobalAverage(), (5, 4, 3)),
    (TransformerBlock(2, 9), (6, 8)),
)


def trained(
    layers: tuple[Layer, ...], shape: tuple[int, ...], classes: tuple[str, ...] = (), **options: Any
) -> TrainedModel:
    """A model for examples of this shape, whose parameters all differ from their initial values."""
    rng = np.random.default_rng(math.prod(shape))
    schema = options.pop("schema", None) or Schema(
        columns=math.prod(shape),
        target="y",
        classes=classes,
        values=1 if classes else 2,
        dimensions=shape if len(shape) > 1 else (),
        target_scale=() if classes else ((21.5, 3.0), (-1.0, 0.5)),
    )
    manifest = Manifest(cluster="home", schema=schema, layers=layers, **options)
    parameters = manifest.initial_model()
    parameters += rng.normal(0, 0.1, len(parameters)).astype(np.float32)
    scale = None
    if manifest.groups:
        scale = Scale(
            mean=rng.normal(20, 5, manifest.groups).astype(np.float32),
            inverse_deviation=rng.uniform(0.5, 2, manifest.groups).astype(np.float32),
        )
    return TrainedModel(manifest, parameters, scale)


WHOLE = {
    "convolutional": trained(
        (Conv2D(8, 3), MaxPool2D(2), ReLU(), Conv2D(16, 3), MaxPool2D(2), ReLU()),
        (28, 28),
        ABC,
        standardise="none",
    ),
    "recurrent": trained(
        (GRU(16), LayerNorm(), Dropout(0.2)), (50, 9), ABC, standardise="channel:9"
    ),
    "transformer": trained(
        (Dense(32, each=True), Positions(), TransformerBlock(4, 64), GlobalAverage()),
        (50, 9),
        ABC,
        standardise="channel:9",
    ),
}
INPUTS = {
    "windows in low frequencies": {"basis": "dct1:8x9:5", "standardise": "channel:9"},
    "images in low frequencies": {"basis": "dct2:8x9:20", "standardise": "none"},
    "windows scaled by an example file": {
        "basis": "dct1:8x9:5",
        "standardise": "example",
        "schema": Schema(
            columns=9,
            target="y",
            classes=ABC,
            windowing=Windowing(length=8),
            input_scale=[(100 * place, place + 1) for place in range(9)],
        ),
    },
    "pieces of their ranges": {
        "schema": Schema(
            columns=3, target="y", classes=ABC, knots=[(), (-1500, -200, 0, 1700), (-300, 0, 900)]
        ),
    },
    "pieces in a private cluster": {
        "standardise": "example",
        "schema": Schema(
            columns=3,
            target="y",
            classes=ABC,
            knots=[(), (-1500, -200, 0, 1700), (-300, 0, 900)],
            input_scale=[(0, 1), (100, 2), (-5, 3)],
        ),
    },
    "rows scaled by themselves": {"basis": "dct2:8x9:20", "standardise": "row"},
}
INTEGERS: list[tuple[tuple[Layer, ...], tuple[int, ...]]] = [
    ((), (7,)),
    ((Dense(8), Dropout(0.5), Dense(5, each=True), ReLU()), (3, 4)),
    ((Conv2D(4, 3), ReLU(), MaxPool2D(2), Conv2D(5, 2, stride=2), ReLU()), (9, 10, 2)),
    ((Conv1D(4, 5, stride=3), MaxPool1D(2), ReLU(), Conv1D(3, 2, padding="valid")), (20, 2)),
    ((ReLU(), Conv2D(3, 3, padding="valid"), GlobalAverage()), (10, 8, 1)),
    ((AveragePool1D(3), Dense(6)), (10, 2)),
]
_RECIPE: dict[str, Any] = {
    "columns": ("room", "meter", "door", "fan"),
    "target": "y",
    "recipe": (
        ColumnRule(fill=19.5, marked=True),
        ColumnRule(fill=21.0, offset=1024.0),
        ColumnRule.of_texts(("open", "shut"), marked=True),
        ColumnRule(kind="flag", fill=0.5),
    ),
}
# Each has another rule for missing readings.
WITH_GAPS = {
    "rows": trained((Dense(8), ReLU()), (6,)),
    "rows with a recipe": trained((Dense(8),), (7,), schema=Schema(**_RECIPE)),
    "texts": trained(
        (Dense(8),),
        (7,),
        schema=Schema(
            columns=("mode", "room", "site"),
            target="y",
            recipe=(
                ColumnRule.of_texts(tuple("abcde")),
                ColumnRule(),
                ColumnRule.of_texts(("north",)),
            ),
        ),
    ),
    "windows": trained(
        (Dense(8),),
        (6, 3),
        schema=Schema(columns=3, target="y", windowing=Windowing(length=6)),
        standardise="channel:3",
    ),
    "windows with a recipe": trained(
        (Dense(8),), (5, 7), schema=Schema(**_RECIPE, windowing=Windowing(length=5))
    ),
    "images": trained((Conv2D(2, 3),), (5, 5), standardise="none"),
    "integers": trained((Dense(8), ReLU()), (6,), quantise="int8").integers(),
}
