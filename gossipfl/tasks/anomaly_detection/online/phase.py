"""The phases of a machine, what leads from one to the next, and how long learning takes.

1. A machine first learns what is normal. With the statistics of siblings, it is watched meanwhile.
2. After that, each day renews its profile from the dated rows of the last weeks. Without enough of
   these, the profile is *sampled*: measured on a sample of all rows whenever they have doubled.
3. In its first week a machine is *young*. Its thresholds are unsure, so it shares none.

`Upkeep` holds the phase. Only the share that is learnt, the guidance and the times are stored, and
the phase follows from them at a restart.
"""

import enum
import math
from collections.abc import Mapping
from typing import Final

from gossipfl.common.durations import describe_exactly
from gossipfl.common.time_units import DAY_S

# The rows have to contain all ways in which the machine usually works.
ROWS: Final = 1000
# Rounds after which the model's errors are small enough to be measured.
ROUNDS: Final = 50
# Machines with few rows a day would learn for months. A week of them is enough.
RARE_ROWS = 100
RARE_S = 7 * DAY_S
# With the statistics of siblings, a machine is watched after this number of rows and of seconds.
GUIDED_ROWS: Final = 24
GUIDED_AFTER_S: Final = 2 * 3600
# It then learns whenever its age has grown by this share.
GUIDED_GROWTH: Final = 0.3


class Phase(enum.Enum):
    LEARNING = "collects normal rows; only the profiles of other devices can give it scores"
    AWAITING = "learns, and has the statistics of siblings, but too few rows to use them"
    GUIDED = "learns, and reports what breaks the relations of its siblings"
    GUIDED_LONG = "is still guided after a week, because its rows are rare"
    YOUNG = "has learnt, and reports only gross deviations"
    YOUNG_SAMPLED = "is young, and its history is too short to renew the profile"
    SETTLED = "has learnt, and calibrates its thresholds each day"
    SAMPLED = "has learnt, and has no dates, or no history that renews the profile"


class Cause(enum.Enum):
    SIBLINGS = "the statistics of a sibling have arrived"
    FIRST_ROWS = "there are enough sound rows to compare with the siblings"
    LEARNT = "there are enough rows, days and rounds"
    NEW = "the rows cover less than a week, also because the clock was set back"
    WEEK_OLD = "the rows cover a week"
    MEASURED = "the history has lately renewed all detectors"
    UNMEASURED = "it has not"


# A cause that a phase lacks changes nothing.
TRANSITIONS: Final[Mapping[Phase, Mapping[Cause, Phase]]] = {
    Phase.LEARNING: {Cause.SIBLINGS: Phase.AWAITING, Cause.LEARNT: Phase.SAMPLED},
    Phase.AWAITING: {Cause.FIRST_ROWS: Phase.GUIDED, Cause.LEARNT: Phase.SAMPLED},
    Phase.GUIDED: {Cause.WEEK_OLD: Phase.GUIDED_LONG, Cause.LEARNT: Phase.YOUNG_SAMPLED},
    Phase.GUIDED_LONG: {Cause.NEW: Phase.GUIDED, Cause.LEARNT: Phase.SAMPLED},
    Phase.YOUNG: {Cause.WEEK_OLD: Phase.SETTLED, Cause.UNMEASURED: Phase.YOUNG_SAMPLED},
    Phase.YOUNG_SAMPLED: {Cause.WEEK_OLD: Phase.SAMPLED, Cause.MEASURED: Phase.YOUNG},
    Phase.SETTLED: {Cause.NEW: Phase.YOUNG, Cause.UNMEASURED: Phase.SAMPLED},
    Phase.SAMPLED: {Cause.NEW: Phase.YOUNG_SAMPLED, Cause.MEASURED: Phase.SETTLED},
}
ANY_GUIDED: Final = frozenset({Phase.GUIDED, Phase.GUIDED_LONG})
ANY_LEARNING: Final = ANY_GUIDED | {Phase.LEARNING, Phase.AWAITING}
ANY_YOUNG: Final = frozenset({Phase.GUIDED, Phase.YOUNG, Phase.YOUNG_SAMPLED})
ANY_SAMPLED: Final = frozenset({Phase.SAMPLED, Phase.YOUNG_SAMPLED})


def learnt_share(rows: int, span_s: float | None, rounds: int, unused: int = 0) -> float:
    """How much of the learning phase is over, from 0 to 1.

    span_s: seconds from the first row to the newest one. None if rows have no dates.
    rounds: of the model.  unused: see `Readings`. Of rare rows, these would be weeks.
    """
    share = rows / ROWS
    if span_s is not None:
        share = max(share, min((rows + unused) / RARE_ROWS, span_s / RARE_S))
        share = min(share, span_s / DAY_S)
    return max(0.0, min(1.0, share, rounds / ROUNDS))


def describe_wait(rows: int, span_s: float | None, step_s: float) -> str:
    """A sentence if the phase takes more than its week because rows are rare, or ""."""
    if span_s is None or rows >= RARE_ROWS:
        return ""
    left_s = (RARE_ROWS - rows) * step_s
    if span_s + left_s <= RARE_S:
        return ""
    days = math.ceil((span_s + left_s) / DAY_S)
    return (
        f"its first {days} days or so are not judged, and {int(span_s // DAY_S)} have passed: "
        f"learning takes over {RARE_ROWS} rows, and one comes every {describe_exactly(step_s)}"
    )


def length_s(step_s: float) -> float:
    """Seconds that the phase lasts, if rows are this far apart and none is missing."""
    return min(max(ROWS * step_s, DAY_S), RARE_S)


def next_age_s(age_s: float, step_s: float) -> float:
    """The age at which a machine that is watched in this phase learns next."""
    end_s = length_s(step_s)
    return min((1 + GUIDED_GROWTH) * age_s, end_s if age_s < end_s else math.inf)
