"""SGD steps on the cross-entropy of one batch.

A step keeps activations and errors of the batch, and adds each sample's gradient to the parameters
at once. So it needs no vector of the model's length. Sums have the precision of this build,
because the other end of the link does not repeat the training.
"""

import math

from gossipfl_device.model import Model
from gossipfl_device.numbers import Vector, zeros
from gossipfl_device.rows import Rows, WrongClass


class Trainer:
    """Working memory for one model.  batch: largest number of samples in a step."""

    def __init__(self, model: Model, batch: int) -> None:
        self._model = model
        self._features = zeros(model.widths[0])
        self._units = [zeros(model.units) for _ in range(batch)]
        self._errors = [zeros(model.units) for _ in range(batch)]

    def step(
        self,
        x: Vector[float],
        rows: Rows,
        places: list[int],
        learning_rate: float,
    ) -> float:
        """One step with the samples at `places`. Returns the loss before it.

        Raises WrongClass, and then does not change x.
        """
        loss = 0.0
        for row, place in enumerate(places):
            truth = rows.read(place, self._features)
            if not 0 <= truth < self._model.widths[-1]:
                classes = self._model.widths[-1]
                raise WrongClass(f"sample {place} has class {truth}, but there are {classes}")
            loss += self._look_at(x, truth, row)
        rate = -learning_rate / len(places)
        for row, place in enumerate(places):
            rows.read(place, self._features)
            self._add_gradient(x, row, rate)
        return loss / len(places)

    def classify(self, x: Vector[float], features: Vector[float]) -> Vector[float]:
        """The logits of a sample."""
        self._model.forward(x, features, self._units[0])
        return self._units[0][self._model.units - self._model.widths[-1] :]

    def _look_at(self, x: Vector[float], truth: int, row: int) -> float:
        """Activations and errors of one sample, before any parameter changes."""
        model, units, errors = self._model, self._units[row], self._errors[row]
        model.forward(x, self._features, units)
        start = model.units - model.widths[-1]
        loss = self._loss(units, start, truth, errors)
        for layer in range(len(model.widths) - 2, 0, -1):
            weights = model.stops[2 * layer - 1]
            width, count = model.widths[layer : layer + 2]
            _backward(x, weights, width, count, start, units, errors)
            start -= width
        return loss

    def _loss(self, units: Vector[float], start: int, truth: int, errors: Vector[float]) -> float:
        return _cross_entropy(units, start, truth, errors)

    def _add_gradient(self, x: Vector[float], row: int, rate: float) -> None:
        widths, inputs, errors = self._model.widths, self._features, self._errors[row]
        start = place = base = 0
        for layer in range(len(widths) - 1):
            width, count = widths[layer], widths[layer + 1]
            biases = place + width * count
            for unit in range(count):
                error = rate * errors[start + unit]
                if error:
                    for i in range(width):
                        x[place + i] += error * inputs[base + i]
                x[biases + unit] += error
                place += width
            place, base, inputs = place + count, start, self._units[row]
            start += count


def _cross_entropy(units: Vector[float], start: int, truth: int, errors: Vector[float]) -> float:
    """Writes softmax minus the true class to `errors`.

    Returns -log softmax of the true class.
    """
    most, total = max(units[start:]), 0.0
    for i in range(start, len(units)):
        errors[i] = math.exp(units[i] - most)
        total += errors[i]
    for i in range(start, len(units)):
        errors[i] /= total
    errors[start + truth] -= 1
    return math.log(total) - (units[start + truth] - most)


def _backward(
    x: Vector[float],
    weights: int,
    width: int,
    count: int,
    start: int,
    units: Vector[float],
    errors: Vector[float],
) -> None:
    """Errors of the layer below with `width` units, back through weights and ReLU."""
    for i in range(width):
        total = 0.0
        if units[start - width + i] > 0:
            for unit in range(count):
                total += errors[start + unit] * x[weights + unit * width + i]
        errors[start - width + i] = total
