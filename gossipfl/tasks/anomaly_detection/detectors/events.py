"""Compares anomalous rows with known events."""

from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Mask, stretches

# Alarms count as one if they are at most this number of rows apart.
ALARM_GAP: Final = 60


@attrs.frozen(kw_only=True)
class EventReport:
    """events: their number.  found: those in which at least one row is anomalous.

    false: number of alarms outside of events.
    samples: rows.  normal: those outside of events.  unusual: the anomalous ones of these.
    """

    events: int
    found: int
    false: int
    samples: int
    normal: int
    unusual: int

    @property
    def score(self) -> float:
        """The share of events that were found. Higher is better."""
        return self.found / self.events if self.events else 0.0


def compare_events(is_anomaly: Mask, events: Mask) -> EventReport:
    """The report on rows in the order of time. Each stretch of `events` is one."""
    found = [bool(is_anomaly[start:end].any()) for start, end in stretches(events)]
    alarms = np.flatnonzero(is_anomaly & ~events)
    return EventReport(
        events=len(found),
        found=sum(found),
        false=int((np.diff(alarms, prepend=-ALARM_GAP - 1) > ALARM_GAP).sum()),
        samples=len(events),
        normal=int((~events).sum()),
        unusual=len(alarms),
    )
