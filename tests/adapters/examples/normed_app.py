"""The client of `numpy_app` on inputs that are normalised by running statistics."""

from typing import Any

import numpy as np
import numpy_app
from clouds import FEATURES
from numpy_app import Arrays

# Far from the first values of the statistics.
OFFSET = 30.0
SCALE = 8.0


class Client:
    """rows: the number that it trains on.  rounds: the numbers that it got for its trainings."""

    def __init__(self, number: int, count: int) -> None:
        self._inner = numpy_app.Client(number, count)
        self._offset, self._scale = OFFSET, SCALE
        self.readings = OFFSET + SCALE * self._inner.features
        self._unseen = OFFSET + SCALE * self._inner.unseen
        self._targets = self._inner.targets
        self.rows = len(self.readings)
        self.rounds: list[int] = []

    def convert(self, units: np.ndarray) -> None:
        """Multiply each channel by its own factor."""
        self._offset, self._scale = OFFSET * units, SCALE * units
        self.readings = self.readings * units
        self._unseen = self._unseen * units

    def get_parameters(self, config: dict[str, Any]) -> Arrays:
        statistics = [np.zeros(FEATURES), np.ones(FEATURES), np.array(0)]
        return [*self._inner.get_parameters(config), *statistics]

    def fit(self, parameters: Arrays, config: dict[str, Any]) -> tuple[Arrays, int, dict]:
        self.rounds.append(config["server_round"])
        if not self.rows:
            return parameters, 0, {}
        readings = self.readings[: self.rows]
        *weights, mean, variance, batches = parameters
        mean += (readings.mean(0) - mean) / 2
        variance += (readings.var(0) - variance) / 2
        self._inner.features = (readings - self._offset) / self._scale
        self._inner.targets = self._targets[: self.rows]
        weights, rows, _ = self._inner.fit(weights, config)
        return [*weights, mean, variance, batches + rows], rows, {"largest": readings.max()}

    def evaluate(self, parameters: Arrays, config: dict[str, Any]) -> tuple[float, int, dict]:
        *weights, mean, variance, _ = parameters
        self._inner.unseen = (self._unseen - mean) / np.sqrt(variance + 1e-5)
        return self._inner.evaluate(weights, config)


def client_fn(context: Any) -> Client:
    return Client(context.node_config["partition-id"], context.node_config["num-partitions"])
