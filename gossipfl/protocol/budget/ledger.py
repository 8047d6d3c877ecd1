"""The bytes that a node has sent in the last 24 hours."""

from collections import deque
from collections.abc import Iterable
from typing import Final

from gossipfl.common.time_units import DAY_S

# Bytes are summed over this time, and count as if all were sent at its end.
SLOT_S: Final = 3600.0

Slot = tuple[float, int]  # when it began, and its bytes


class Ledger:
    """Times are from a clock that never goes back.  slots: the oldest first."""

    def __init__(self, slots: Iterable[Slot] = ()) -> None:
        self.slots = deque(slots)

    def add(self, size: int, now_s: float) -> bool:
        """Count sent bytes. Returns whether they begin a new slot."""
        if self.slots:
            began_s, count = self.slots[-1]
            if now_s < began_s + SLOT_S:
                self.slots[-1] = began_s, count + size
                return False
        self.slots.append((now_s, size))
        return True

    def total(self, now_s: float) -> int:
        """At least the bytes of the last 24 hours, and at most those of the last 25."""
        while self.slots and self.slots[0][0] + SLOT_S + DAY_S <= now_s:
            self.slots.popleft()
        return sum(count for _, count in self.slots)

    def even_rate(self, bound: float, now_s: float) -> float:
        """The most bytes a second that can be sent from now on without a pause at this bound."""
        counted = self.total(now_s)
        rate = bound / (DAY_S + SLOT_S)
        for began_s, count in self.slots:
            expires_in_s = began_s + SLOT_S + DAY_S - now_s
            rate = min(rate, (bound - counted) / expires_in_s)
            counted -= count
        return max(0.0, rate)
