"""The lengths of an hour, a day and a week, in seconds."""

from typing import Final

HOUR_S: Final = 3600.0
DAY_S: Final = 24 * HOUR_S
WEEK_S: Final = 7 * DAY_S
