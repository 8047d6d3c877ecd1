"""Decides when a viewer gets which vitals, so that they cost at most 50 bytes a minute."""

import math
from typing import TYPE_CHECKING, Final

from attrs import evolve

from gossipfl.fleet.vitals import NOTHING_KNOWN, URGENT, Codes, Vitals, encode, fitting, to_codes
from gossipfl.protocol.membership.token_bucket import TokenBucket

if TYPE_CHECKING:
    from gossipfl.fleet.report import DeviceReport

# Seconds between two messages while nothing urgent changes.
INTERVAL_S: Final = 90.0
# A small model learns within one interval, so a new node also reports at these ages of a link.
EARLY_S: Final = (15.0, 30.0, 45.0)
# Messages about urgent changes. More would exceed the limit, so they wait for the next interval.
URGENT_MAX: Final = 6
URGENT_REPORTS_MAX: Final = 20
URGENT_PERIOD_S: Final = 900.0
# Relayed links can lose messages, so all values are sent again after this many.
REPEATED_AFTER: Final = 20


class VitalsFeed:
    """The vitals for one viewer."""

    def __init__(
        self, now_s: float, interval_s: float = INTERVAL_S, *, age_s: float = math.inf
    ) -> None:
        """interval_s: seconds between two messages; at least INTERVAL_S.

        age_s: seconds since the node has started with its present definition.
        """
        self._interval_s = max(INTERVAL_S, interval_s)
        self._due_s = now_s
        saves_traffic = interval_s > INTERVAL_S
        waits_s = EARLY_S if age_s < INTERVAL_S and not saves_traffic else ()
        self._early_s = [now_s + wait_s for wait_s in waits_s]
        self._sent: Codes = {}
        self._count = 0
        self._urgent = TokenBucket(URGENT_MAX, URGENT_PERIOD_S, now_s)

    def next(self, vitals: Vitals, now_s: float) -> bytes | None:
        """The message to send now, or None."""
        codes = to_codes(evolve(vitals, interval_s=round(self._interval_s)))
        if now_s >= self._due_s or self._is_urgent(codes, now_s):
            self._due_s = now_s + self._interval_s
        elif now_s < min(self._early_s, default=math.inf):
            return None
        self._early_s = [time_s for time_s in self._early_s if time_s > now_s]
        known = NOTHING_KNOWN if self._count % REPEATED_AFTER == 0 else self._sent
        self._sent = fitting(codes, known)
        self._count = self._count + 1
        return encode(self._sent, known)

    def _is_urgent(self, codes: Codes, now_s: float) -> bool:
        changed = any(codes.get(place) != self._sent.get(place) for place in URGENT)
        return changed and self._urgent.take(1, now_s)


class ReportFeed:
    """The reports for one viewer. Those of a device with one machine and one task rarely change."""

    def __init__(self, now_s: float, interval_s: float = INTERVAL_S) -> None:
        """interval_s: see `VitalsFeed`."""
        self._interval_s = max(INTERVAL_S, interval_s)
        self._sent_s = -math.inf
        self._sent: DeviceReport | None = None
        self._urgent = TokenBucket(URGENT_REPORTS_MAX, URGENT_PERIOD_S, now_s)

    def is_due(self, report: "DeviceReport", now_s: float, *, is_wanted: bool = False) -> bool:
        """Whether to send it now.  is_wanted: the viewer has just changed a label."""
        sent = self._sent
        passed_s = now_s - self._sent_s
        is_due = passed_s >= self._interval_s * (REPEATED_AFTER if report == sent else 1)
        if not is_due and sent is not None and report.urgent() != sent.urgent():
            is_due = is_wanted or self._urgent.take(1, now_s)
        if is_due:
            self._sent = report
            self._sent_s = now_s
        return is_due
