"""Tells a sensor's readings from its faults, as src/forecast.c does, which explains the rules."""

import struct

_REPEATS, _DOUBTS, _TRUSTED = 4, 8, 120
_LAYOUT = "<5f2Bb"
JUDGE_BYTES = 23


class Judge:
    """last: the last accepted reading, if there is one."""

    def __init__(
        self, span: float, power_on: float | None, content: bytes = bytes(JUDGE_BYTES)
    ) -> None:
        """span: of the range.  content: from `encode`."""
        self._far, self._near = span / 4, span / 16
        self.power_on = power_on
        found = struct.unpack(_LAYOUT, content)
        self.last, self._previous, self._before, self._spike, self._jumping = found[:5]
        self._repeats, self._doubts, self._trust = found[5:]  # no repeats: no reading yet

    def accepts(self, reading: float) -> bool:
        """reading: within the range."""
        # The stored readings have 32 bits, and a reading that recurs must equal them.
        reading = struct.unpack("<f", struct.pack("<f", reading))[0]
        if self._is_error_code(reading):
            return False
        if not self._repeats:
            self.last = self._previous = self._before = reading
        distance = abs(reading - self.last)
        waits = distance > (self._far if self._trust > 0 else self._near)
        is_confirmed = self._follow(reading)
        if self._jumping > 0.25 or (waits and not is_confirmed):
            return False
        if self._trust >= 0:
            self._trust = _TRUSTED if distance > self._near else max(self._trust - 1, 0)
        elif waits:
            self._trust = 0
            return False
        self.last = reading
        return True

    def encode(self) -> bytes:
        fields = [self.last, self._previous, self._before, self._spike, self._jumping]
        fields += [self._repeats, self._doubts, self._trust]
        return struct.pack(_LAYOUT, *fields)

    def _is_error_code(self, reading: float) -> bool:
        if reading == self.power_on:
            return not self._repeats or abs(reading - self.last) > 1
        if not self._doubts:
            return False
        recurs = reading == self._spike and abs(reading - self.last) > self._near
        self._doubts = self._doubts - 1 if recurs else _DOUBTS
        return bool(recurs)

    def _follow(self, reading: float) -> bool:
        """Notes spikes, and returns whether the reading confirms the previous, left-out one."""
        previous, before = self._previous, self._before
        jumps = abs(reading - previous) > self._far
        self._previous = reading
        self._jumping += (jumps - self._jumping) / 16
        if self._repeats and reading == previous:
            self._repeats = min(self._repeats + 1, _REPEATS)
            return bool(self._repeats == _REPEATS)
        height = min(abs(previous - reading), abs(previous - before))
        if self._repeats < _REPEATS and height > self._near >= abs(reading - before):
            self._spike, self._doubts, self._trust = previous, _DOUBTS, -1
        self._before, self._repeats = previous, 1
        return bool(not jumps and previous != self.last)
