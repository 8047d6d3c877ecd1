"""Notices when several calls of `put` become one row."""

import threading
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from gossipfl.data.cells.words import find_name

# This many replacing calls within these seconds are probably stored rows.
BURST: Final = 9
BURST_S: Final = 1.0
NAMES_MAX: Final = 20_000
MERGED: Final = (
    "put takes present readings, and all calls within row_s seconds become one row. "
    "To keep each row, give it to learn(value, readings=...)"
)


class MergeWatch:
    """Any thread can use it.  merged: number of calls that have changed a reading of their row."""

    def __init__(self) -> None:
        self.merged = 0
        self._targets: Sequence[str] = ()
        self._lock = threading.Lock()
        self._row = 0.0
        self._readings: dict[str, object] = {}
        self._recent: deque[tuple[float, str]] = deque(maxlen=BURST)
        self._has_warned = False

    def note(
        self,
        readings: Mapping[str, object],
        now_s: float,
        row_s: float | None,
        find_targets: Callable[[], Sequence[str]],
    ) -> list[str]:
        """Once, a warning if a labelled row is lost, or if the calls seem to be a table's rows.

        now_s: Unix time.  row_s: None before the start, when all calls wait for the first row.
        find_targets: gives the program's names of the targets. It is called once for each row.
        """
        with self._lock:
            row = now_s // row_s if row_s else 0.0
            if row != self._row or not 0 < len(self._readings) < NAMES_MAX:
                self._row = row
                self._readings = {}
                self._targets = find_targets()
            repeated = [name for name in readings if name in self._readings]
            replaces = any(readings[name] != self._readings[name] for name in repeated)
            self._readings.update(readings)
            if not replaces:
                return []
            self.merged += 1
            if self._has_warned:
                return []
            self._recent.append((now_s, repeated[0]))
            is_labelled = any(find_name(target, repeated) for target in self._targets)
            self._has_warned = is_labelled or self._is_burst()
            return [MERGED] if self._has_warned else []

    def _is_burst(self) -> bool:
        times, names = zip(*self._recent, strict=True)
        return len(times) == BURST and abs(times[-1] - times[0]) < BURST_S and len({*names}) == 1
