"""What changes for logs with few rows a day, down to one.

Most times of anomaly detection are hours or days, and each has to hold some rows. step_s is always
the seconds between two rows, or 0 if rows have no times.
"""

import math
from typing import Final

from gossipfl.common.time_units import DAY_S, WEEK_S
from gossipfl.tasks.anomaly_detection.dated import MEMORY_DAYS
from gossipfl.tasks.anomaly_detection.detectors.scores import SPAN

# The range of fewer rows is left too often by chance.
MEMORY_ROWS: Final = 200
# A model learns fewer rows by heart. Its errors on them are tiny, and it forecasts nonsense.
FORECAST_ROWS: Final = 500
# An event outlasts its last anomalous row by at most this time, but at least by one row.
HOLD_S: Final = DAY_S / 2
# An event with fewer rows is no lasting change.
LASTING_ROWS: Final = 7


def memory_days(step_s: float) -> int:
    """The number of days that show what is normal now."""
    return max(MEMORY_DAYS, math.ceil(MEMORY_ROWS * min(step_s, DAY_S) / DAY_S))


def forecasts_count(step_s: float, days: float | None) -> bool:
    """Whether a forecast's error can raise an event.  days: the machine's age, if it is known.

    Faster logs have enough rows within their learning phase, which takes up to a week.
    """
    known_s = max(WEEK_S, min(days or 0, MEMORY_DAYS) * DAY_S)
    return FORECAST_ROWS * step_s <= known_s


def hold_rows(step_s: float) -> int:
    """The number of normal rows after an anomalous one that still belong to its event."""
    return min(SPAN, math.ceil(HOLD_S / step_s)) if step_s else SPAN


def lasting_s(step_s: float) -> float:
    """Seconds after which an event has become a lasting change."""
    return max(DAY_S, LASTING_ROWS * step_s)
