"""What is known of a file that was read, whole or in parts."""

from collections import Counter
from typing import TYPE_CHECKING

from attrs import Factory, define

if TYPE_CHECKING:
    from gossipfl.data.cleaning.log_clock import LogClock
    from gossipfl.data.results.matching import Result


@define
class FileReport:
    """What a node shows of a file besides its examples. It also covers rows without a target.

    unknown: number of rows with each label that is no class of the cluster.
    oldest_s, newest_s: Unix time of the first and the newest row, or None if rows have no dates.
    late_lines: the newest results in the file for rows that were read before them.
    """

    unknown: Counter[str] = Factory(Counter)
    oldest_s: float | None = None
    newest_s: float | None = None
    clock: "LogClock | None" = None
    late_lines: "list[Result]" = Factory(list)
