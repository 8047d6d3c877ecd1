"""How long a source is usually silent.

A pause is usual if it is not much longer than pauses that often occur at any time, or if the source
was also silent at these hours on most days, or on this day of most weeks. So an inverter may sleep
every night, and its failure at noon is still noticed within minutes.
"""

from itertools import pairwise
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.time_units import DAY_S, HOUR_S

Times = NDArray[np.float64]
# A pause is much longer than usual from this multiple on, but not below LEAST_S.
TIMES: Final = 3
LEAST_S: Final = 120.0
# Pauses of a length are usual once there were this many. Two outages are no habit.
OFTEN: Final = 3
# Number of the newest distances whose median is the usual one.
STEPS: Final = 15
# The longest pauses of this number of weeks are kept.
WEEKS: Final = 4
PAUSES_MAX: Final = 96
# Pauses from this length on can be those of a night or a weekend. They can begin earlier and end
# later than before by a quarter of their length, within these limits.
LONG_S: Final = 2 * HOUR_S
MARGIN_S: Final = (1.5 * HOUR_S, 6 * HOUR_S)
WEEKEND_MAX_S: Final = 5 * DAY_S


class Rhythm:
    """Learns from the pauses of one source.

    count: of all pauses so far, however short.
    """

    def __init__(self, stored: Any = None, *, of_failures: bool = False) -> None:
        """stored: what `encode` returned. Raises ValueError or TypeError for other values.

        of_failures: only failures are noted, so their median is not usual.
        """
        self._of_failures = of_failures
        count, first_s, steps, pauses = stored or (0, 0.0, b"", b"")
        self.count = int(count)
        self._first_s = float(first_s)
        self._steps: Times = np.frombuffer(steps)
        self._pauses: Times = np.frombuffer(pauses).reshape(-1, 2)  # start and end
        self._usual_s: float | None = None

    def encode(self) -> tuple[Any, ...]:
        """Plain values, for the next start."""
        return self.count, self._first_s, self._steps.tobytes(), self._pauses.tobytes()

    def add(self, starts: Times, ends: Times) -> None:
        """Note pauses f64[n] that are over, with ascending Unix times."""
        is_pause = ends > starts
        starts, ends = starts[is_pause], ends[is_pause]
        if not len(starts):
            return
        self._first_s = float(min(self._first_s, starts[0]) if self.count else starts[0])
        self.count += len(starts)
        lengths = ends - starts
        self._steps = np.append(self._steps, lengths[-STEPS:])[-STEPS:]
        matter = TIMES * lengths > LEAST_S
        newest_s = starts[-1]
        starts = np.append(starts[matter], self._pauses[:, 0])
        ends = np.append(ends[matter], self._pauses[:, 1])
        (recent,) = np.nonzero(newest_s - ends < 7 * WEEKS * DAY_S)
        longest = recent[np.argsort((ends - starts)[recent], kind="stable")[-PAUSES_MAX:]]
        pauses = np.stack([starts[longest], ends[longest]], 1)
        if self._usual_s is not None and not np.array_equal(pauses, self._pauses):
            self._usual_s = None
        self._pauses = pauses

    def is_unusual(self, start_s: float, end_s: float, least_s: float = LEAST_S) -> bool:
        """Whether a pause between these Unix times is much longer than usual."""
        if end_s - start_s <= least_s or end_s - start_s <= self.patience_s(least_s):
            return False
        return not self._recurs(start_s, end_s, self._first_s, start_s)

    def patience_s(self, least_s: float = LEAST_S) -> float:
        """Seconds of the longest pause that is usual at any time of the day."""
        has_steps = len(self._steps) > 0 and not self._of_failures
        step_s = float(np.median(self._steps)) if has_steps else 0.0
        return max(least_s, TIMES * step_s, TIMES * self._irregular_s())

    def _irregular_s(self) -> float:
        """The length of the longest pauses that often occur, without those of nights."""
        if self._usual_s is None:
            last_s = self._pauses[:, 1].max(initial=0.0)
            lengths = []
            for start_s, end_s in self._pauses[::-1].tolist():
                is_long = end_s - start_s >= LONG_S
                if not is_long or not self._recurs(start_s, end_s, self._first_s, last_s, True):
                    lengths.append(end_s - start_s)
                if len(lengths) == OFTEN:
                    break
            self._usual_s = lengths[-1] if len(lengths) == OFTEN else 0.0
        return self._usual_s

    def _recurs(
        self, start_s: float, end_s: float, from_s: float, until_s: float, is_past: bool = False
    ) -> bool:
        """Whether the source was silent at the same hours of other days, between these times.

        is_past: the pause is one of the known ones, so later days count too.
        """
        starts, ends = self._pauses[self._pauses[:, 1] - self._pauses[:, 0] >= LONG_S].T
        margins = np.clip((ends - starts) / 4, *MARGIN_S)
        days = np.arange(-7 * WEEKS, 7 * WEEKS + 1 if is_past else 0)
        shifts = days[:, None] * DAY_S
        covers = (starts - margins <= start_s + shifts) & (end_s + shifts <= ends + margins)
        then_s = start_s + days * DAY_S
        is_known = (days != 0) & (then_s >= from_s - MARGIN_S[0]) & (then_s <= until_s)
        slept, was_off, was_away = (
            covers[:, (ends - starts > shortest_s) & (ends - starts <= longest_s)].any(axis=1)
            for shortest_s, longest_s in pairwise((0.0, DAY_S, WEEKEND_MAX_S, np.inf))
        )
        # Days within a longer pause say nothing about shorter ones.
        daily = slept[is_known & (np.abs(days) <= 7) & ~was_off & ~was_away]
        weekly = (slept | was_off)[is_known & (days % 7 == 0) & ~was_away]
        return any(len(each) and each.mean() >= 0.5 for each in (daily, weekly))
