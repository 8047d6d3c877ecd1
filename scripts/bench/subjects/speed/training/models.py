"""The models that `kernels.py` measures, their targets, and the task that they learn.

Rows are in a new order in every epoch and come in batches of BATCH. Steps are SGD with momentum on
the cross-entropy.
"""

import time
from collections.abc import Callable, Iterator
from math import prod

import numpy as np
from attrs import frozen

BATCH = 32
# CPU time of one measurement, of steps and of the products that show the processor's peak. It is
# short, because a processor can be slowed down by other programs most of the time.
WINDOW_S = 0.005
ROWS = 2048
RATE = 0.01
MOMENTUM = 0.9
# About the time steps through which an error passes before it vanishes. The kernels then stop.
REACHED = {"gru": 96, "fastgrnn": 192}
LINE = 16  # entries of a cache line. Products are slower if their matrices do not begin with one.

Run = Callable[[int], np.ndarray | None]  # makes this number of steps; may return the parameters
Shares = tuple[float, float] | None


@frozen
class Model:
    """A model, and the least speed of its training step.

    family: the function that builds it in each trainer, from `shape` (of one example), `classes`
        and `sizes`.
    products: multiply-adds in the matrix products of one example, forward and backward. Those
        that gossipfl's kernels skip do not count, or a step could seem to exceed the peak.
    versus_numpy: least speed-up over NumPy, which trains perceptrons only.
    shares: least percentages of the processor's peak, with 128-bit and with wider vectors.
    """

    name: str
    family: str
    shape: tuple[int, ...]
    classes: int
    sizes: dict[str, int]
    products: int
    versus_numpy: float | None = None
    shares: Shares = None

    @property
    def inputs(self) -> int:
        return prod(self.shape)

    @property
    def grain(self) -> int:
        """The steps of a measurement are a multiple of this: an epoch, or less for slow steps."""
        return 64 if self.family == "perceptron" else 4

    @property
    def operations(self) -> int:
        """Floating-point operations of these products in one step."""
        return 2 * BATCH * self.products


def perceptron(
    inputs: int, hidden: int, classes: int, versus_numpy: float, shares: Shares = None
) -> Model:
    """An MLP with one hidden layer, or softmax regression if `hidden` is 0."""
    widths = (inputs, hidden, classes) if hidden else (inputs, classes)
    name = ("mlp_" if hidden else "logistic_") + "_".join(map(str, widths))
    products = 2 * inputs * widths[1] + 3 * hidden * classes
    sizes = {"hidden": hidden}
    return Model(
        *(name, "perceptron", (inputs,), classes, sizes, products, versus_numpy), shares=shares
    )


def recurrent(family: str, times: int, shares: Shares) -> Model:
    """A recurrent model with 9 channels, 32 units and 6 classes."""
    channels = 9
    hidden = 32
    classes = 6
    gates = 3 if family == "gru" else 1
    forward = gates * hidden * (channels + hidden)
    backward = gates * hidden * (channels + 2 * hidden)
    products = times * forward + min(times, REACHED[family]) * backward + 3 * hidden * classes
    sizes = {"hidden": hidden}
    name = f"{family}_{times}"
    shape = (times, channels)
    return Model(name, family, shape, classes, sizes, products, shares=shares)


def convolutional(shares: Shares) -> Model:
    """Two 3 x 3 convolutions, each with 2 x 2 pooling, for 28 x 28 grey pixels and 10 classes.

    Only the maximum of each square has an error, so each gradient takes a quarter of the products.
    """
    side = 28
    kernel = 3
    first = 8
    second = 16
    classes = 10
    half = side // 2
    quarter = side // 4
    one = side**2 * kernel**2 * first
    two = half**2 * kernel**2 * first * second
    backward = (one + 2 * two) // 4  # the pixels need no gradient
    products = one + two + backward + 3 * quarter**2 * second * classes
    sizes = {"kernel": kernel, "first": first, "second": second}
    shape = (side, side, 1)
    return Model("cnn_28", "convolutional", shape, classes, sizes, products, shares=shares)


def transformer(times: int, width: int, shares: Shares) -> Model:
    """One transformer block with 4 heads for 9 channels and 6 classes.

    The feed-forward layer has 2 x `width` units.
    """
    channels = 9
    classes = 6
    hidden = 2 * width
    sizes = {"width": width, "heads": 4, "hidden": hidden}
    block = times * width * (4 * width + 2 * hidden + 2 * times)
    products = 2 * times * channels * width + 3 * block + 3 * width * classes
    name = f"transformer_{times}"
    shape = (times, channels)
    return Model(name, "transformer", shape, classes, sizes, products, shares=shares)


MODELS = {
    model.name: model
    for model in (
        perceptron(57, 0, 2, versus_numpy=35),
        perceptron(561, 0, 6, versus_numpy=6),
        perceptron(64, 32, 10, versus_numpy=7),
        # The default for a table of 8 columns with their pieces. Own models train it too.
        perceptron(136, 32, 2, versus_numpy=3, shares=(80, 80)),
        perceptron(784, 60, 10, versus_numpy=1.8, shares=(88, 80)),
        recurrent("gru", 50, shares=(75, 80)),
        recurrent("gru", 128, shares=(75, 80)),
        recurrent("gru", 512, shares=None),
        recurrent("fastgrnn", 128, shares=(60, 80)),
        recurrent("fastgrnn", 512, shares=None),
        convolutional(shares=(37, 35)),
        transformer(32, 32, shares=(60, 80)),
    )
}


def rows(model: Model) -> tuple[np.ndarray, np.ndarray]:
    """Features f32[ROWS, inputs], and their classes i64[ROWS] by a random linear model."""
    rng = np.random.default_rng(0)
    features = rng.normal(size=(ROWS, model.inputs)).astype(np.float32)
    return features, (features @ rng.normal(size=(model.inputs, model.classes))).argmax(1)


def batches(steps: int) -> Iterator[np.ndarray]:
    """The rows of each step, i64[BATCH]."""
    for step in range(steps):
        start = step * BATCH % ROWS
        if start == 0:
            order = np.random.permutation(ROWS)
        yield order[start : start + BATCH]


def best_product(multiply: Callable[[np.ndarray, np.ndarray, np.ndarray], None]) -> float:
    """GFLOP/s of the fastest of several square products multiply(a, b, out)."""
    return max(_rate(multiply, size) for size in (96, 192, 512))


def _rate(multiply: Callable[[np.ndarray, np.ndarray, np.ndarray], None], size: int) -> float:
    spare = np.ones(3 * size**2 + LINE, np.float32)
    start = -(spare.ctypes.data // spare.itemsize) % LINE
    a, b, out = spare[start : start + 3 * size**2].reshape(3, size, size)
    repeats = 1
    best = np.inf
    for _ in range(5):
        start = time.process_time()
        for _ in range(repeats):
            multiply(a, b, out)
        best = min(best, (time.process_time() - start) / repeats)
        repeats = 1 + int(WINDOW_S / best)
    return 2 * size**3 / best / 1e9
