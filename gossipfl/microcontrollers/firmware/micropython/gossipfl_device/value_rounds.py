"""The training steps of a model that predicts values."""

import math

from gossipfl_device.link import Link
from gossipfl_device.messages import Orders
from gossipfl_device.model import Model
from gossipfl_device.numbers import Vector, fill, is_finite, zeros
from gossipfl_device.rounds import Rounds
from gossipfl_device.rows import Rows
from gossipfl_device.step import Trainer

TYPE_CHECKING = False  # type checkers assume True; boards lack these modules
if TYPE_CHECKING:
    from collections.abc import Sequence


class Values:
    """How the cluster learns its values: `Values(**cluster.VALUES)`.

    code: a checksum of the rest, which the gateway compares with its own.
    scales: mean and deviation of each value.  reach: values more deviations away are faults.
    """

    def __init__(
        self,
        code: int,
        scales: Sequence[Sequence[float]],
        reach: float,
        huber: bool,
        clip_norm: float,
        weight_decay: float,
    ) -> None:
        self.code, self.scales, self.reach = code, scales, reach
        self.huber, self.clip_norm, self.weight_decay = huber, clip_norm, weight_decay

    def scaled(self, values: Sequence[float]) -> list[float] | None:
        """The values at mean 0 and deviation 1, or None if one is a fault."""
        found = [(x - mean) / deviation for x, (mean, deviation) in zip(values, self.scales)]
        return found if all(abs(each) <= self.reach for each in found) else None

    def in_units(self, outputs: Sequence[float]) -> list[float]:
        return [x * deviation + mean for x, (mean, deviation) in zip(outputs, self.scales)]


class ValueTrainer(Trainer):
    """It needs one more vector, because the length of the gradient is limited before the step."""

    def __init__(self, model: Model, batch: int, values: Values) -> None:
        super().__init__(model, batch)
        self._values = values
        self._gradient = zeros(model.parameters)
        self._targets: Sequence[float] = ()

    def step(self, x: Vector[float], rows: Rows, places: list[int], learning_rate: float) -> float:
        """The samples at `places` must not be faults."""
        values, gradient, loss = self._values, self._gradient, 0.0
        kept = max(0.0, 1 - learning_rate * values.weight_decay)
        for i in range(len(x)):
            x[i] *= kept
        fill(gradient, 0.0)
        for place in places:
            rows.read(place, self._features)
            self._targets = values.scaled(rows.read_values(place)) or ()
            loss += self._look_at(x, 0, 0)
            self._add_gradient(gradient, 0, 1 / len(places))
        length = math.sqrt(sum(each * each for each in gradient))
        if 0 < values.clip_norm < length:
            learning_rate *= values.clip_norm / length
        for i in range(len(x)):
            x[i] -= learning_rate * gradient[i]
        return loss / len(places)

    def _loss(self, units: Vector[float], start: int, truth: int, errors: Vector[float]) -> float:
        """The mean of the squared errors or, with huber, of e^2 / 2 and of |e| - 1/2 beyond 1."""
        loss, count = 0.0, len(self._targets)
        for i, target in enumerate(self._targets):
            error = units[start + i] - target
            slope = min(max(error, -1), 1) if self._values.huber else 2 * error
            loss += slope * (error - slope / 2) if self._values.huber else error * error
            errors[start + i] = slope / count
        return loss / count


class ValueRounds(Rounds):
    """Each `step` needs a `choose` before it."""

    def __init__(self, rows: Rows, seed: int, values: Values) -> None:
        super().__init__(rows, seed)
        self._values = values
        self._chosen: list[int] = []
        self._skipped = [0, 0]  # in this pass through all samples, and in the one before

    @property
    def skipped(self) -> int:
        """The number of samples that training has to leave out."""
        return max(self._skipped)

    @property
    def samples(self) -> int:
        return max(1, self._rows.count - self.skipped)

    def choose(self, batch: int) -> bool:
        """Selects the next batch without faults. Returns whether it has a sample."""
        rows, sampling, self._chosen = self._rows, self._sampling, []
        features = zeros(rows.inputs)
        sampling.resize(rows.count)
        for _ in range(rows.count):
            if sampling.is_at_start:
                self._skipped = [0, self._skipped[0]]
            place = sampling.next()
            rows.read(place, features)
            if not is_finite(features) or self._values.scaled(rows.read_values(place)) is None:
                self._skipped[0] += 1
                continue
            self._chosen.append(place)
            if len(self._chosen) == batch:
                break
        return bool(self._chosen)

    def outputs(self, link: Link, prepared: Vector[float]) -> Vector[float]:
        return self._trainer_for(link.orders).classify(link.anchor, prepared)

    def _places(self, batch: int) -> list[int]:
        return self._chosen

    def _make_trainer(self, orders: Orders, batch: int) -> Trainer:
        return ValueTrainer(orders.model, 1, self._values)  # it takes one sample at a time
