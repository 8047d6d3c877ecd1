"""Training steps of gossipfl's kernels, and of perceptrons in NumPy with preallocated arrays."""

import itertools

import numpy as np

from gossipfl.data.dataset import Dataset
from gossipfl.kernels import kinds, layout
from gossipfl.learning.models.layers import (
    GRU,
    Conv2D,
    Dense,
    FastGRNN,
    GlobalAverage,
    Layer,
    MaxPool2D,
    Positions,
    ReLU,
    TransformerBlock,
)
from gossipfl.learning.models.quantised import quantised
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.trainer.training import Trainer, TrainingSettings
from scripts.bench.subjects.speed.training.models import (
    BATCH,
    MOMENTUM,
    RATE,
    Model,
    Run,
    batches,
    best_product,
    rows,
)


def perceptron(hidden: int) -> list[Layer]:
    return [Dense(hidden), ReLU()] if hidden else []


def gru(hidden: int) -> list[Layer]:
    return [GRU(hidden)]


def fastgrnn(hidden: int) -> list[Layer]:
    return [FastGRNN(hidden)]


def transformer(width: int, heads: int, hidden: int) -> list[Layer]:
    return [
        *(Dense(width, each=True), Positions()),
        *(TransformerBlock(heads, hidden), GlobalAverage()),
    ]


def convolutional(kernel: int, first: int, second: int) -> list[Layer]:
    return [
        *(Conv2D(first, kernel), MaxPool2D(2), ReLU()),
        *(Conv2D(second, kernel), MaxPool2D(2), ReLU()),
    ]


FAMILIES = {
    "perceptron": perceptron,
    "gru": gru,
    "fastgrnn": fastgrnn,
    "convolutional": convolutional,
    "transformer": transformer,
}


def spec_of(model: Model, *, rounded: bool = False) -> Sequential:
    layers = (*FAMILIES[model.family](**model.sizes), Dense(model.classes))
    if rounded:
        layers = quantised(layers)
    return Sequential(*layers, shape=model.shape, loss="cross-entropy")


def make_kernels(model: Model, *, rounded: bool = False) -> Run:
    """Returns a function that trains for a number of steps. `rounded` trains for int8."""
    features, classes = rows(model)
    names = tuple(f"x{i}" for i in range(model.inputs))
    dataset = Dataset(features=features, targets=classes, columns=names, source="benchmark")
    spec = spec_of(model, rounded=rounded)
    parameters = spec.initial(0)
    zeros = np.zeros(spec.parameters, np.float32)
    trainers: dict[int, Trainer] = {}

    def run(steps: int) -> np.ndarray:
        nonlocal parameters  # later steps continue where earlier ones ended, as in PyTorch
        if steps not in trainers:
            settings = TrainingSettings(
                learning_rate=RATE, momentum=MOMENTUM, batch_size=BATCH, local_steps=steps
            )
            trainers[steps] = Trainer(spec, dataset, None, settings, seed=0)
        parameters = trainers[steps].fit(parameters, zeros).parameters
        return parameters

    return run


def kernels_peak() -> float:
    """GFLOP/s of the faster of both kernels for matrix products."""

    def rate(kernel: int) -> float:
        def multiply(a: np.ndarray, b: np.ndarray, out: np.ndarray) -> None:
            size = len(a)
            kinds.SHARED[kernel](a, size, 1, b, size, out, size, size, size, size, 0)

        return best_product(multiply)

    return max(map(rate, (layout.MULTIPLY, layout.MULTIPLY_TRANSPOSED)))


class Perceptron:
    def __init__(self, model: Model, hidden: int) -> None:
        rng = np.random.default_rng(0)
        self.features, self.classes = rows(model)
        inputs = model.inputs
        outputs = model.classes
        widths = (inputs, hidden, outputs) if hidden else (inputs, outputs)
        sizes = [(o, i) for i, o in itertools.pairwise(widths)]
        count = sum(o * (i + 1) for o, i in sizes)
        self.flat, self.gradient, self.velocity, self.spare = np.zeros((4, count), np.float32)
        self.weights, self.biases = _views(self.flat, sizes)
        self.weight_gradients, self.bias_gradients = _views(self.gradient, sizes)
        for weights in self.weights:
            weights[:] = rng.normal(0, 0.1, weights.shape)
        self.values = [np.empty((BATCH, width), np.float32) for width in widths]
        self.errors = [np.empty((BATCH, width), np.float32) for width in widths]
        self.places = np.arange(BATCH)

    def run(self, steps: int) -> None:
        for batch in batches(steps):
            self.step(batch)

    def step(self, batch: np.ndarray) -> None:
        """Makes one step on the rows `batch`."""
        np.take(self.features, batch, axis=0, out=self.values[0], mode="clip")
        last = len(self.weights) - 1
        for layer, (weights, biases) in enumerate(zip(self.weights, self.biases, strict=True)):
            result = np.dot(self.values[layer], weights.T, out=self.values[layer + 1])
            result += biases
            if layer < last:
                np.maximum(result, 0, out=result)
        self._softmax(self.classes[batch])
        for layer in range(last, -1, -1):
            self._backward(layer)
        self.velocity *= np.float32(MOMENTUM)
        self.velocity += self.gradient
        np.multiply(self.velocity, np.float32(RATE), out=self.spare)
        self.flat -= self.spare

    def _softmax(self, classes: np.ndarray) -> None:
        error = self.errors[-1]
        np.subtract(self.values[-1], self.values[-1].max(1, keepdims=True), out=error)
        np.exp(error, out=error)
        error /= error.sum(1, keepdims=True)
        self.loss = -np.log(error[self.places, classes]).mean()
        error[self.places, classes] -= 1
        error /= BATCH

    def _backward(self, layer: int) -> None:
        error = self.errors[layer + 1]
        source = self.values[layer]
        np.dot(error.T, source, out=self.weight_gradients[layer])
        error.sum(0, out=self.bias_gradients[layer])
        if layer:
            np.dot(error, self.weights[layer], out=self.errors[layer])
            self.errors[layer] *= source > 0


def _views(flat: np.ndarray, sizes: list[tuple[int, int]]) -> tuple[list, list]:
    weights = []
    biases = []
    start = 0
    for outputs, inputs in sizes:
        weights.append(flat[start : start + outputs * inputs].reshape(outputs, inputs))
        start += outputs * inputs
        biases.append(flat[start : start + outputs])
        start += outputs
    return weights, biases


def make_numpy(model: Model) -> Run:
    return Perceptron(model, **model.sizes).run


def numpy_peak() -> float:
    """GFLOP/s of np.dot."""
    return best_product(lambda a, b, out: np.dot(a, b, out=out))
