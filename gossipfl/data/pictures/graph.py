"""MobileNetV3-Small (Howard et al. 2019) and the features of its maps, as one ONNX graph.

Nodes and exported models run this same graph. It takes u8[n, height, width, 3].
"""

from collections.abc import Mapping
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array
from gossipfl.data.pictures.onnx_writer import FLOAT, Shape, Writer, integers

INPUT: Final = "pixels"
OUTPUT: Final = "network/features"
FEATURES: Final = 1600
CHANNELS: Final = (16, 24, 40, 48, 96, 576)
"""Of the maps: the ends of the five stages, and the last layer."""
STRIDES: Final = (4, 8, 16, 16, 32, 32)
"""Pixels of the picture for each cell of those maps."""
MAPS: Final = tuple(f"network/map{number}" for number in range(len(CHANNELS)))
# For each stage, the strides of its blocks.
STAGES: Final = ((2,), (2, 1), (2, 1, 1), (1, 1), (2, 1, 1))
RELU_STAGES: Final = 2
# Of the colours in ImageNet, on which the network was trained.
MEAN: Final = np.array([0.485, 0.456, 0.406]).reshape(3, 1, 1)
SPREAD: Final = np.array([0.229, 0.224, 0.225]).reshape(3, 1, 1)
EPSILON: Final = 1e-5


def network_file(weights: Mapping[str, Float32Array], with_maps: bool = True) -> bytes:
    """An ONNX file whose outputs are the features and, in NCHW order, the maps."""
    graph = Writer("network")
    maps = _Layers(graph, weights).maps()
    _features(graph, maps)
    outputs: dict[str, Shape] = {OUTPUT: ["n", FEATURES]}
    if with_maps:
        for name, x, channels, stride in zip(MAPS, maps, CHANNELS, STRIDES, strict=True):
            graph.add("Identity", x, result=name)
            outputs[name] = ["n", channels, f"height/{stride}", f"width/{stride}"]
    return graph.file({INPUT: ["n", "height", "width", 3]}, outputs)


class _Layers:
    def __init__(self, graph: Writer, weights: Mapping[str, Float32Array]) -> None:
        self._add = graph.add
        self._weights = weights

    def maps(self) -> list[str]:
        add = self._add
        x = add("Cast", add("Transpose", INPUT, perm=[0, 3, 1, 2]), to=FLOAT)
        # Not folded into the first convolution, which pads with zeros after this scaling.
        x = add("Sub", add("Mul", x, 1 / (255 * SPREAD)), MEAN / SPREAD)
        x = add("HardSwish", self._convolve(x, "conv_stem", "bn1", stride=2))
        x = self._separable(x, "blocks.0.0", STAGES[0][0])
        maps = [x]
        for stage, strides in enumerate(STAGES[1:], 1):
            activation = "Relu" if stage < RELU_STAGES else "HardSwish"
            for block, stride in enumerate(strides):
                y = self._inverted(x, f"blocks.{stage}.{block}", stride, activation)
                # The first block of each stage changes the shape, so it has no shortcut.
                x = add("Add", x, y) if block else y
            maps.append(x)
        return [*maps, add("HardSwish", self._convolve(x, "blocks.5.0.conv", "blocks.5.0.bn1"))]

    def _separable(self, x: str, at: str, stride: int) -> str:
        x = self._add("Relu", self._convolve(x, f"{at}.conv_dw", f"{at}.bn1", stride))
        return self._convolve(self._excite(x, at), f"{at}.conv_pw", f"{at}.bn2")

    def _inverted(self, x: str, at: str, stride: int, activation: str) -> str:
        x = self._add(activation, self._convolve(x, f"{at}.conv_pw", f"{at}.bn1"))
        x = self._add(activation, self._convolve(x, f"{at}.conv_dw", f"{at}.bn2", stride))
        return self._convolve(self._excite(x, at), f"{at}.conv_pwl", f"{at}.bn3")

    def _excite(self, x: str, at: str) -> str:
        """Squeeze and excitation, in the blocks that have it."""
        if f"{at}.se.conv_reduce.weight" not in self._weights:
            return x
        add = self._add
        y = add("Relu", self._convolve(add("GlobalAveragePool", x), f"{at}.se.conv_reduce"))
        y = self._convolve(y, f"{at}.se.conv_expand")
        return add("Mul", x, add("HardSigmoid", y, alpha=1 / 6))

    def _convolve(self, x: str, name: str, norm: str = "", stride: int = 1) -> str:
        """norm: the batch normalisation that follows, which is folded into the weights."""
        weights = self._weights
        kernel: NDArray[np.floating] = weights[f"{name}.weight"]
        bias: NDArray[np.floating]
        if norm:
            scale = weights[f"{norm}.weight"] / np.sqrt(weights[f"{norm}.running_var"] + EPSILON)
            bias = weights[f"{norm}.bias"] - weights[f"{norm}.running_mean"] * scale
            kernel = kernel * scale.reshape(-1, 1, 1, 1)
        else:
            bias = weights[f"{name}.bias"]
        group = len(kernel) if name.endswith("_dw") else 1
        pads = [kernel.shape[-1] // 2] * 4
        return self._add("Conv", x, kernel, bias, group=group, pads=pads, strides=[stride] * 2)


def _features(graph: Writer, maps: list[str]) -> None:
    """Mean and spread of each stage (448), mean of the last layer (576), and quarters (576)."""
    add = graph.add
    parts = []
    for x in maps[:-1]:
        mean = add("GlobalAveragePool", x)
        centred = add("Sub", x, mean)
        parts += [mean, add("Sqrt", add("GlobalAveragePool", add("Mul", centred, centred)))]
    parts.append(add("GlobalAveragePool", maps[-1]))
    for x in maps[-3:-1]:
        quarters = [each for half in _halves(graph, x, 2) for each in _halves(graph, half, 3)]
        parts += [add("GlobalAveragePool", each) for each in quarters]
    add("Flatten", add("Concat", *parts, axis=1), result=OUTPUT)


def _halves(graph: Writer, x: str, axis: int) -> tuple[str, str]:
    """If the size is odd, both halves have the middle."""
    size = graph.add("Shape", x, start=axis, end=axis + 1)
    half = graph.add("Div", size, integers(2))
    first = graph.add("Slice", x, integers(0), graph.add("Sub", size, half), integers(axis))
    return first, graph.add("Slice", x, half, size, integers(axis))
