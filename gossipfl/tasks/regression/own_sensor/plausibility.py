"""Tells a sensor's readings from its faults, as microcontrollers/firmware/src/forecast.c does."""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.transforms.chip_forecast import ChipForecast

REPEATS: Final = 4
DOUBTS: Final = 8
TRUSTED: Final = 120


def find_plausible(readings: Float64Array, forecast: ChipForecast) -> Mask:
    """Which readings a chip accepts."""
    judge = _Judge(forecast)
    found = (readings >= forecast.low) & (readings <= forecast.high)
    found[found] = [judge.accepts(each) for each in readings[found].astype(np.float32).tolist()]
    return found


class _Judge:
    """Its fields are those of `struct gfl_forecast`. Without repeats, it has had no reading."""

    def __init__(self, forecast: ChipForecast) -> None:
        span = forecast.high - forecast.low
        self._power_on = forecast.power_on
        self._far = span / 4
        self._near = span / 16
        self._last = self._previous = self._before = self._spike = self._jumping = 0.0
        self._repeats = self._doubts = self._trust = 0

    def accepts(self, reading: float) -> bool:
        if self._is_error_code(reading):
            return False
        if not self._repeats:
            self._last = self._previous = self._before = reading
        distance = abs(reading - self._last)
        waits = distance > (self._far if self._trust > 0 else self._near)
        is_confirmed = self._follow(reading)
        if self._jumping > 0.25 or (waits and not is_confirmed):
            return False
        if self._trust >= 0:
            self._trust = TRUSTED if distance > self._near else max(self._trust - 1, 0)
        elif waits:
            self._trust = 0
            return False
        self._last = reading
        return True

    def _is_error_code(self, reading: float) -> bool:
        if reading == self._power_on:
            return not self._repeats or abs(reading - self._last) > 1
        if not self._doubts:
            return False
        recurs = reading == self._spike and abs(reading - self._last) > self._near
        self._doubts = self._doubts - 1 if recurs else DOUBTS
        return recurs

    def _follow(self, reading: float) -> bool:
        """Notes spikes, and returns whether the reading confirms the previous, left-out one."""
        previous = self._previous
        before = self._before
        jumps = abs(reading - previous) > self._far
        self._previous = reading
        self._jumping += (jumps - self._jumping) / 16
        if self._repeats and reading == previous:
            self._repeats += 1
            return self._repeats >= REPEATS
        height = min(abs(previous - reading), abs(previous - before))
        if self._repeats < REPEATS and height > self._near >= abs(reading - before):
            self._spike = previous
            self._doubts = DOUBTS
            self._trust = -1
        self._before = previous
        self._repeats = 1
        return not jumps and previous != self._last
