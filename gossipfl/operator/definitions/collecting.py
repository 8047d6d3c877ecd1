"""Decides how long requests wait for further ones, since each definition restarts all nodes."""

import math
from collections.abc import Set
from typing import Final

# For each definition of a series: the seconds without a further device for which it waits.
CALM_S: Final = (0.0, 2.0, 8.0, 32.0)
# A request begins a new series if the last definition is this old.
SERIES_S: Final = 60.0
WAIT_MAX_S: Final = 120.0


class Collecting:
    """A lone request is due at once. Those of a crowd are due when no more arrive."""

    def __init__(self) -> None:
        self._askers: Set[int] = frozenset()
        self._place = 0
        self._defined_s = -math.inf
        self._first_s = -math.inf
        self._latest_s = -math.inf

    @property
    def due_s(self) -> float:
        return min(self._latest_s + CALM_S[self._place], self._first_s + WAIT_MAX_S)

    def note_askers(self, askers: Set[int], now_s: float) -> None:
        """askers: the serial numbers of all devices that have an open request."""
        if askers and not self._askers:
            self._first_s = now_s
            if now_s - self._defined_s >= SERIES_S:
                self._place = 0
        if askers - self._askers:
            self._latest_s = now_s
        self._askers = askers

    def note_definition(self, now_s: float) -> None:
        """It ends all requests."""
        self._askers = frozenset()
        self._defined_s = now_s
        self._place = min(self._place + 1, len(CALM_S) - 1)
