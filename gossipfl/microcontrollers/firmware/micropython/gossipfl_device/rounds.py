"""The training steps between two exchanges."""

from gossipfl_device.link import Link
from gossipfl_device.messages import Orders
from gossipfl_device.numbers import Vector
from gossipfl_device.rows import Rows
from gossipfl_device.sampling import Sampling
from gossipfl_device.step import Trainer


class Rounds:
    """steps_done: in the present round.
    seed: random seed for the order of samples.
    """

    def __init__(self, rows: Rows, seed: int) -> None:
        self.steps_done = 0
        self._rows = rows
        self._sampling = Sampling(rows.count, seed)
        self._batch = 0
        self._orders: Orders | None = None
        self._trainer: Trainer | None = None

    @property
    def samples(self) -> int:
        """The number of samples that count."""
        return self._rows.count

    def step(self, link: Link) -> float:
        """Makes one training step. Returns the loss before it."""
        orders, trainer = link.orders, self._trainer_for(link.orders)
        if not self.steps_done:
            link.begin()
        places = self._places(orders.batch)
        self.steps_done += 1
        return trainer.step(link.x, self._rows, places, orders.learning_rate)

    def classify(self, link: Link, features: Vector[float]) -> int:
        """The class of a sample."""
        prepared = self._rows.prepared(features)
        logits = self._trainer_for(link.orders).classify(link.anchor, prepared)
        return max(range(len(logits)), key=lambda i: logits[i])

    def _places(self, batch: int) -> list[int]:
        self._sampling.resize(self._rows.count)
        return [self._sampling.next() for _ in range(min(batch, self._rows.count))]

    def _make_trainer(self, orders: Orders, batch: int) -> Trainer:
        return Trainer(orders.model, batch)

    def _trainer_for(self, orders: Orders) -> Trainer:
        batch = max(1, min(orders.batch, self._rows.count))
        if self._trainer is None or orders is not self._orders or batch > self._batch:
            self._trainer = None  # releases its memory first
            self._trainer = self._make_trainer(orders, batch)
            self._orders, self._batch = orders, batch
        return self._trainer
