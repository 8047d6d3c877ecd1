"""The groups of summary.py for a board that predicts values. Other boards do not load it."""

from gossipfl_device.numbers import Vector, is_finite, zeros
from gossipfl_device.rows import Rows
from gossipfl_device.summary import ROWS_MAX, ROWS_MIN, Group
from gossipfl_device.value_rounds import Values

_DEPTH = 3
_SWEEPS = 6
_PENALTY = 2.0


class ValueGroup(Group):
    """A leaf of a regression tree. Bit i of its number is its side of division i."""

    def __init__(self, rows: Rows, number: int, room: int, values: Values) -> None:
        super().__init__(rows, number, room)
        self._values = values
        self._divisions: list[tuple[int, float]] = []

    def _read(self, place: int) -> Vector[float]:
        return super()._read(place) + Vector("f", self._rows.read_values(place))

    def _contains(self, place: int) -> bool:
        row = self._read(place)
        for depth, (column, border) in enumerate(self._divisions):
            if (row[column] > border) != bool(self._number >> depth & 1):
                return False
        return is_finite(row) and self._values.scaled(row[self._rows.inputs :]) is not None

    def _find(self) -> bool:
        """A leaf above the last level belongs to the lowest number that reaches it."""
        while super()._find():
            depth = len(self._divisions)
            if depth == _DEPTH or not self._divide():
                return self._number >> depth == 0
        return False

    def _divide(self) -> bool:
        """Divides at the mean of the input that explains the first value best, if any can."""
        _, values = self._read_column(self._rows.inputs)
        distinct = len(values) if len(values) < ROWS_MAX else self._count
        candidates = []
        for column in self._columns:
            mean, readings = self._read_column(column)
            upper = [value for value, reading in zip(values, readings) if reading > 0]
            lower = len(values) - len(upper)
            if min(len(upper), lower) * distinct >= ROWS_MIN * len(values):
                gain = sum(upper) ** 2 / (len(upper) * lower)
                candidates.append((gain, column, mean))
        if candidates:
            self._divisions.append(max(candidates)[1:])
        return bool(candidates)

    def _describe(self) -> Vector[float]:
        numbers = super()._describe()
        for value in range(self._rows.values):
            level, errors = self._read_column(self._rows.inputs + value)
            numbers.append(level)
            numbers.extend(self._slopes(errors))
        return numbers

    def _slopes(self, errors: list[float]) -> Vector[float]:
        """A ridge regression by coordinate descent."""
        penalty = _PENALTY / len(errors)
        slopes = zeros(self._rows.inputs)
        for i in range(_SWEEPS * len(slopes)):
            column = i % len(slopes)
            _, readings = self._read_column(column)
            variance = self._covariance(readings, readings)
            pull = self._covariance(readings, errors) / variance if variance > 0 else 0
            step = (pull - penalty * slopes[column]) / (1 + penalty)
            slopes[column] += step
            errors = [error - step * reading for error, reading in zip(errors, readings)]
        return slopes
