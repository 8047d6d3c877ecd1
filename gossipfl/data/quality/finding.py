"""The interface of all checks: what they get, what they find, and what follows from that."""

from collections.abc import Callable, Collection, Iterable, Sequence
from enum import Enum, Flag, auto
from typing import Final

from attrs import frozen

from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.transforms.statistics import Moments


class Cause(Enum):
    STRAY = auto()  # single values that their inputs do not explain
    NONSENSE = auto()  # a past stretch of such labels, or of a stuck input
    BROKEN = auto()  # such a stretch of labels that still lasts
    FROZEN = auto()  # the newest rows, in which an input is stuck
    SENSELESS = auto()  # labels that have never followed their inputs
    INTERLUDE = auto()  # a past stretch of values that follow another law
    FORMER_UNIT = auto()  # the rows before a column changed its unit
    CHANGED_UNIT = auto()  # that change leads away from the cluster's readings
    OTHER_UNIT = auto()  # a column that would spoil the cluster's model
    ODD_SIZE = auto()  # a column unlike the cluster's, without a known harm
    STUCK = auto()


@frozen(kw_only=True, eq=False)
class Finding:
    """text: a phrase, the same for all commands.  evidence: the check's details, for advice.

    rows: bool[n], those of the checked rows that it concerns. None if it is about the column.
    among: finds such rows among others of the same machine, such as held-out ones.
    limited: for such rows, the nearest values that their inputs explain.
    are_codes: which of such rows have a number that the machine cannot have measured.
    """

    cause: Cause
    column: str
    text: str
    evidence: object = None
    rows: Mask | None = None
    among: Callable[[Dataset], Mask] | None = None
    limited: Callable[[Dataset], Float32Array] | None = None
    are_codes: Callable[[Dataset], Mask] | None = None


@frozen(kw_only=True, eq=False)
class Reference:
    """What is known beside a machine's rows.

    others: the input statistics of the other devices, or None outside of a cluster.
    published: the device's own.  is_new: whether the machine has taught nothing so far.
    sized: the columns that are known to differ by the machine's size.  stuck: see `Dataset`.
    """

    others: Sequence[Moments] | None = None
    published: Moments | None = None
    is_new: bool = True
    given: FileFormat = PLAIN
    sized: Collection[str] = ()
    stuck: Sequence[tuple[str, str]] = ()


class Check:
    """Watches one machine. It stores nothing, so a finding ends with its cause."""

    def look(self, rows: Dataset, new: int | None) -> Iterable[Finding]:
        """What the rows show, in the order of time.  new: how many were added, if only that."""
        return ()

    def compare(self, reference: Reference) -> Iterable[Finding]:
        """What the rows of the latest `look` show beside the reference. This is quick."""
        return ()


class Action(Flag):
    LIMIT = auto()  # the rows teach with the nearest value that their inputs explain
    SKIP = auto()  # the rows teach nothing
    WARN = auto()  # a node shows a problem
    PAUSE = auto()  # the machine teaches nothing
    ASK = auto()  # the same until the owner answers, and it publishes no statistics


# What follows from each finding. Every finding is also reported.
POLICY: Final = {
    Cause.STRAY: Action.LIMIT,
    Cause.NONSENSE: Action.SKIP,
    Cause.BROKEN: Action.SKIP | Action.WARN | Action.PAUSE,
    Cause.FROZEN: Action.SKIP,
    Cause.SENSELESS: Action.SKIP | Action.WARN | Action.PAUSE,
    Cause.INTERLUDE: Action.SKIP,
    Cause.FORMER_UNIT: Action.SKIP,
    Cause.CHANGED_UNIT: Action.WARN | Action.ASK,
    Cause.OTHER_UNIT: Action.WARN | Action.ASK,
    Cause.ODD_SIZE: Action.WARN,
    Cause.STUCK: Action.WARN,
}
