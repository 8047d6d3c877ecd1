"""Predicts the reading of one sensor, without labels, files or a clock.

    values = Values(**cluster.VALUES)
    forecast = Forecast(values, **cluster.FORECAST)
    agent = ValueAgent(port, forecast, values, Room(**cluster.ROOM))
    later = forecast.observe(agent, reading, 60_000)

It equals src/forecast.c, which explains the constants.
"""

import math
import struct
from array import array

from gossipfl_device.numbers import Vector, zeros
from gossipfl_device.plausibility import JUDGE_BYTES, Judge
from gossipfl_device.rows import Rows
from gossipfl_device.score import SCORE_BYTES, Score
from gossipfl_device.values import ValueAgent, Values

_AHEAD, _DAYS, _MEAN_STEPS, _HISTORY_MAX = 4, 6, 96, 2048
_LEVELS, _LIMIT, _FLAT_STEPS = 65534, 6.0, 16
_LAST_STEP, _LAST_CHANGE, _USUAL_NEXT = 0, 1, 4
_GAP_MS_MAX = _OUTSIDE_MAX = 0x7FFFFFFF
# The cluster's code, steps, unchanged, pause_ms, gap_ms, due_ms; change and the predictions.
_HEAD = "<6I5f"


class Forecast(Rows):
    """The recent readings, and the examples that they give.

    score: of the predictions.  expected: what was predicted for the last checked step.
    """

    inputs, values = 8, 1

    def __init__(
        self, values: Values, low: float, high: float, ahead_s: int, power_on: float | None = None
    ) -> None:
        """power_on: what a DS18B20 reads after it has lost power, if the readings can be its."""
        self.classes, self.count = values.code, 0
        self.score, self.expected = Score(), 0.0
        self._low, self._high, self._span = low, high, high - low
        self._step_ms, self._day = 1000 * ahead_s // _AHEAD, 86400 * _AHEAD // ahead_s
        self._levels = array("H", range(min(7 * self._day, _HISTORY_MAX)))
        self._ages = array("H", self._levels)  # of the ends of the examples
        self._predicted = [0.0] * _AHEAD
        self._steps = self._unchanged = self._pause_ms = self._gap_ms = self._due_ms = 0
        self._typical = self._inertia = self._change = 0.0
        self._judge = Judge(self._span, power_on)

    def observe(self, agent: ValueAgent, reading: float | None, elapsed_ms: int) -> float | None:
        """Takes a reading, and returns the one that it predicts for `ahead_s` later.

        elapsed_ms: since the previous call, sleep included. Call it at least every `ahead_s`.
        A negative time counts like the previous one.
        Until there are a model and the readings of `ahead_s`, the prediction is the reading itself.
        Returns None for a reading that is left out: None, NaN, outside the range, an error code of
        the sensor, or a sudden jump that the next readings have yet to confirm.
        """
        agent.score, steps, last = self.score, self._steps, self._judge.last
        if elapsed_ms >= 0:
            self._pause_ms = int(min(elapsed_ms, _GAP_MS_MAX))
        self._gap_ms = min(self._gap_ms + self._pause_ms, _GAP_MS_MAX)
        if reading is None or not (self._is_within(reading) and self._judge.accepts(reading)):
            self.score.left_out += 1
            return None
        self._add_steps(last, self._judge.last)
        if self._steps != steps:
            self._measure()
            self._predict(agent)
        return min(max(reading + self._change, self._low), self._high)

    def read(self, place: int, features: Vector[float]) -> int:
        self._write_inputs(self._ages[place] + _AHEAD, features)
        return 0

    def read_values(self, place: int) -> Vector[float]:
        return Vector("f", [self._scaled(self._change_at(self._ages[place], _AHEAD) or 0)])

    def save(self, path: str) -> None:
        """Writes everything to a file, for `load` after a deep sleep. Raises OSError."""
        counts = [self.classes, self._steps, self._unchanged, self._pause_ms, self._gap_ms]
        head = struct.pack(_HEAD, *(counts + [self._due_ms, self._change] + self._predicted))  # noqa: RUF005
        with open(path, "wb") as file:
            file.write(head + self._judge.encode() + self.score.encode())
            file.write(self._levels)

    def load(self, path: str) -> None:
        """Continues with a file of `save`, if it exists, is complete and is of this cluster."""
        try:
            with open(path, "rb") as file:
                content = file.read()
        except OSError:
            return
        judged = struct.calcsize(_HEAD)
        start = judged + JUDGE_BYTES + SCORE_BYTES
        if len(content) != start + 2 * len(self._levels):
            return
        head = struct.unpack_from(_HEAD, content, 0)
        if head[0] != self.classes:
            return
        self._steps, self._unchanged, self._pause_ms, self._gap_ms, self._due_ms = head[1:6]
        self._change, self._predicted = head[6], list(head[7:])
        self._judge = Judge(
            self._span, self._judge.power_on, content[judged : judged + JUDGE_BYTES]
        )
        self.score = Score(content[start - SCORE_BYTES : start])
        self._levels = array("H", content[start:])
        self._measure()

    def _is_within(self, reading: float) -> bool:
        side = (reading > self._high) - (reading < self._low)
        if math.isnan(reading):
            return False
        self.score.outside = side * min(max(side * self.score.outside, 0) + 1, _OUTSIDE_MAX)
        return not side

    def _add_steps(self, last: float, reading: float) -> None:
        gap, due = self._gap_ms if self._steps else 0, self._due_ms
        is_bridged = gap <= (_AHEAD + 1) * self._step_ms
        while due <= gap:
            found = reading + ((gap - due) / gap * (last - reading) if due < gap else 0)
            level = int(1.5 + (found - self._low) * _LEVELS / self._span)
            self._add_step(level if is_bridged or due == gap else 0)
            due += self._step_ms
        self._due_ms, self._gap_ms = due - gap, 0

    def _add_step(self, level: int) -> None:
        place, unit = self._steps % _AHEAD, self._span / _LEVELS
        predicted, self._predicted[place] = self._predicted[place], 0.0
        self._levels[self._steps % len(self._levels)] = level
        self._steps += 1
        self._unchanged = self._unchanged + 1 if level and level == self._level_at(1) else 0
        is_flat = self._unchanged >= _FLAT_STEPS
        self.score.unchanged_s = self._unchanged * (self._step_ms // 1000) if is_flat else 0
        if is_flat:
            self.score.is_unusual = False
        elif level and predicted:
            self.expected = self._low + (predicted - 1) * unit
            error, naive = (predicted - level) * unit, (self._change_at(0, _AHEAD) or 0) * unit
            self.score.add(error * error, naive * naive, (self._span / 200) ** 2)

    def _measure(self) -> None:
        count, squares, products, step_squares = 0, 0.0, 0.0, 0.0
        for age in range(min(self._steps, len(self._levels))):
            change = self._change_at(age, _AHEAD)
            if change is not None and (change or not self._is_flat(age)):
                self._ages[count] = age
                step = float(self._change_at(age + _AHEAD, 1) or 0)
                count, squares = count + 1, squares + float(change) * change
                products, step_squares = products + change * step, step_squares + step * step
        self._inertia = products / (step_squares + 4 * squares / count) if squares else 0.0
        self._typical = math.sqrt(squares / count) if count else 0.0
        self.count = count if squares else 0

    def _predict(self, agent: ValueAgent) -> None:
        level, features, self._change = self._level_at(0), zeros(self.inputs), 0.0
        if not self.count or not level:
            return
        self._write_inputs(0, features)
        outputs = agent.predict(features)
        if outputs and not math.isnan(outputs[0]):
            rests = not (features[_LAST_STEP] or features[_LAST_CHANGE] or features[_USUAL_NEXT])
            change = 0.0 if rests else min(max(outputs[0], -_LIMIT), _LIMIT) * self._typical
            found = min(max(level + change, 1), 1 + _LEVELS)
            self._predicted[(self._steps - 1) % _AHEAD] = found
            self._change = (found - level) * self._span / _LEVELS

    def _write_inputs(self, age: int, features: Vector[float]) -> None:
        day, yesterday = self._day, age + self._day
        found = (
            self._change_at(age, 1),
            self._change_at(age, _AHEAD),
            _mean([self._change_at(age, 1 + i) for i in range(_MEAN_STEPS)]) / 4,
            self._inertia * (self._change_at(age, 1) or 0),
            self._usual_change(yesterday - _AHEAD, _AHEAD),
            self._usual_change(yesterday, 1),
            self._usual_change(yesterday, _AHEAD),
            _mean([self._change_at(age, (1 + i) * day) for i in range(_DAYS)]) / 4,
        )
        for i, change in enumerate(found):
            features[i] = self._scaled(change or 0)

    def _usual_change(self, yesterday: int, steps: int) -> float:
        return _mean([self._change_at(yesterday + i * self._day, steps) for i in range(_DAYS)])

    def _scaled(self, change: float) -> float:
        return min(max(change / self._typical, -_LIMIT), _LIMIT)

    def _is_flat(self, age: int) -> bool:
        return not any(self._change_at(age, 1 + i) for i in range(_FLAT_STEPS))

    def _change_at(self, age: int, steps: int) -> int | None:
        later, earlier = self._level_at(age), self._level_at(age + steps)
        return later - earlier if later and earlier else None

    def _level_at(self, age: int) -> int:
        room = len(self._levels)
        return self._levels[(self._steps - 1 - age) % room] if age < min(self._steps, room) else 0


def _mean(changes: list[int | None]) -> float:
    known = [each for each in changes if each is not None]
    return sum(known) / (len(known) + 0.5)
