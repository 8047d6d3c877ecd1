"""The rule that paces work on all rows of a node while new ones keep arriving.

It counts rows and not processor time, so virtual time gives the same decisions as a device.
"""

import math
from typing import Final

from attrs import define

# New rows never wait once they are this share of all. So each row costs at most 10 passes over it.
GROWTH: Final = 0.1
# Otherwise the passes get this many rows for each second, which is about 0.2 % of a core.
ROWS_A_SECOND: Final = 200.0
PAUSE_MAX_S: Final = 30.0
# After a calm time, this many further passes need no pause. So only a steady stream has to wait.
SAVED_PASSES: Final = 2


@define
class Backlog:
    """The rows that were appended since the latest pass over all rows."""

    _new: float = 0
    _rows: int = 0
    _paid_s: float = -math.inf

    @property
    def due_s(self) -> float:
        """The time from which no row has to wait."""
        return self._paid_s

    def add(self, rows: int) -> None:
        self._new += rows

    def hurry(self) -> None:
        """The next pass may not wait, as after a correction."""
        self._new = math.inf

    def is_due(self, now_s: float) -> bool:
        """Whether a pass may begin."""
        return now_s >= self._paid_s or self._new >= GROWTH * self._rows

    def note_pass(self, rows: int, now_s: float) -> None:
        """rows: the number of all. A pass before its time causes no debt beyond one pause."""
        pause_s = min(rows / ROWS_A_SECOND, PAUSE_MAX_S)
        saved_s = now_s - SAVED_PASSES * pause_s
        self._paid_s = min(max(self._paid_s, saved_s), now_s) + pause_s
        self._rows = rows
        self._new = 0
