"""What follows from each finding. Every finding is also reported."""

from enum import Flag, auto
from typing import Final

from gossipfl.data.quality.finding import Cause


class Action(Flag):
    NONE = 0
    LIMIT = auto()  # the rows teach with the nearest value that their inputs explain
    SKIP = auto()  # the rows teach nothing
    WARN = auto()  # a node shows a problem
    PAUSE = auto()  # the machine teaches nothing
    ASK = auto()  # the same until the owner answers, and it publishes no statistics


POLICY: Final = {
    Cause.STRAY: Action.LIMIT,
    Cause.NONSENSE: Action.SKIP,
    Cause.BROKEN: Action.SKIP | Action.WARN | Action.PAUSE,
    Cause.FROZEN: Action.SKIP,
    Cause.SENSELESS: Action.SKIP | Action.WARN | Action.PAUSE,
    Cause.INTERLUDE: Action.NONE,
    Cause.FORMER_UNIT: Action.SKIP,
    Cause.CHANGED_UNIT: Action.WARN | Action.ASK,
    Cause.OTHER_UNIT: Action.WARN | Action.ASK,
    Cause.ODD_SIZE: Action.WARN,
    Cause.STUCK: Action.WARN,
}
