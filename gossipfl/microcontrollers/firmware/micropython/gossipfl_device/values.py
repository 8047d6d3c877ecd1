"""Regression: the board predicts numbers, in the units of the cluster's data.

values = Values(**cluster.VALUES)
ring = ValueRing(len(cluster.FEATURES), values, 200)
agent = ValueAgent(port, ScaledRows(ring, *cluster.SCALE), values, Room(**cluster.ROOM))
agent.learn(ring, features, [measured])
agent.predict(features)
"""

from gossipfl_device import messages
from gossipfl_device.agent import Agent
from gossipfl_device.numbers import Vector, is_finite, zeros
from gossipfl_device.phases import REPORTING
from gossipfl_device.port import Port
from gossipfl_device.room import Room
from gossipfl_device.rows import RowFile, Rows
from gossipfl_device.score import Score
from gossipfl_device.value_rounds import ValueRounds, Values

TYPE_CHECKING = False  # type checkers assume True; boards lack these modules
if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["ValueAgent", "ValueFile", "ValueRing", "Values"]


class ValueFile(Rows):
    """Samples in a file of `gossipfl device samples`, where the values follow the features."""

    def __init__(self, path: str, inputs: int, values: Values) -> None:
        self.inputs, self.classes, self.values = inputs, values.code, len(values.scales)
        self._file = RowFile(path, inputs + self.values, 1)
        self._row = zeros(inputs + self.values)
        self.count = self._file.count

    def read(self, place: int, features: Vector[float]) -> int:
        self._file.read(place, self._row)
        features[:] = self._row[: self.inputs]
        return 0

    def read_values(self, place: int) -> Vector[float]:
        self._file.read(place, self._row)
        return self._row[self.inputs :]


class ValueRing(Rows):
    """The newest samples, for `ValueAgent.learn`.  room: their number."""

    def __init__(self, inputs: int, values: Values, room: int) -> None:
        self.inputs, self.classes, self.values = inputs, values.code, len(values.scales)
        self.count = self._next = 0
        self._room, self._width = room, inputs + self.values
        self._rows = zeros(room * self._width)

    def put(self, row: Vector[float]) -> None:
        """Adds features and values in place of the oldest ones, without any check."""
        self._rows[self._next * self._width : (self._next + 1) * self._width] = row
        self._next = (self._next + 1) % self._room
        self.count = min(self.count + 1, self._room)

    def read(self, place: int, features: Vector[float]) -> int:
        features[:] = self._rows[place * self._width : place * self._width + self.inputs]
        return 0

    def read_values(self, place: int) -> Vector[float]:
        return self._rows[place * self._width + self.inputs : (place + 1) * self._width]


class ValueAgent(Agent):
    """An agent for a cluster that predicts values.  score: what it reports to the gateway."""

    _rounds: ValueRounds

    def __init__(self, port: Port, rows: Rows, values: Values, room: Room | None = None) -> None:
        if rows.classes != values.code:
            raise ValueError("these samples have no values: use ValueRing, ValueFile or Forecast")
        self.score = Score()
        self._values = values
        self._has_reported = False
        super().__init__(port, rows, room)

    def predict(self, features: Sequence[float]) -> list[float] | None:
        """The values of a sample. None while there is no model, and if a feature is not finite."""
        row = Vector("f", features)
        if not self._state.learning or not is_finite(row):
            return None
        link, prepared = self._state.link, self._rows.prepared(row)
        widths = link.orders.model.widths
        if (widths[0], widths[-1]) != (self._rows.inputs, self._rows.values):
            return None  # the stored model of an earlier program
        return self._values.in_units(self._rounds.outputs(link, prepared))

    def learn(self, ring: ValueRing, features: Sequence[float], values: Sequence[float]) -> bool:
        """Tests the model on a new sample, which updates `score`, and then adds it to the ring.

        Returns False and counts the sample as left out if a number is not finite, or a value is far
        outside its range. Raises ValueError for a wrong number of features or values.
        """
        if (len(features), len(values)) != (ring.inputs, ring.values):
            raise ValueError(f"a sample has {ring.inputs} features and {ring.values} values")
        row = Vector("f", features) + Vector("f", values)
        if not is_finite(row) or self._values.scaled(values) is None:
            self.score.left_out += 1
            return False
        found = self.predict(features)
        if found:
            self.score.add(sum((a - b) ** 2 for a, b in zip(found, values)) / len(found))
        ring.put(row)
        return True

    def _make_rounds(self, seed: int) -> ValueRounds:
        return ValueRounds(self._rows, seed, self._values)

    def _write_summary(self, number: int) -> bytes:
        from gossipfl_device.summary import ROWS_MAX
        from gossipfl_device.value_summary import ValueGroup

        group = ValueGroup(self._rows.unscaled(), number, self._room.message, self._values)
        return group.write(self._port.random(ROWS_MAX))

    def _train(self) -> None:
        """Reports first if there is news, at most once before each round."""
        course, rounds, link = self._course, self._rounds, self._state.link
        seen = self.score.checked + self.score.left_out + self.score.unchanged_s + rounds.skipped
        may_report = not self._has_reported and not rounds.steps_done
        self._has_reported = may_report and seen != course.reported
        if self._has_reported:
            course.reported = seen
            course.enter(REPORTING)
        elif rounds.choose(link.orders.batch):
            super()._train()
        else:  # a report in place of each round shows that the board is alive
            rounds.steps_done, course.reported = 0, -1
            course.rest(1000 * max(1, link.orders.interval_s))

    def _question(self) -> bytes:
        if self.phase == REPORTING:
            return bytes([messages.REPORT]) + self.score.encode(self._rounds.skipped)
        return super()._question()
