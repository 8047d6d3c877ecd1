"""The limits of a store, which results a full one drops, and how it says so."""

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from gossipfl.common.listing import first_names
from gossipfl.fleet.words import moment

# A store holds at least this many results, unless they have more readings than this in all.
# Bytes would be no limit for private clusters, where a row's contents must not change a count.
RESULTS_KEPT: Final = 100_000
READINGS_KEPT: Final = 5_000_000
# It drops some when it has more by this share. Each time, it has to look at all.
SLACK: Final = 0.01
# The newest results of each class stay. Together they get half of the store, in this many parts or
# more. The other half follows the present, so that common classes keep their proportions.
CLASS_PARTS_MIN: Final = 10
NAMED_MAX: Final = 8


class Tally(NamedTuple):
    """What a store has.  changes: the number of its latest change.  given_s: the latest."""

    kept: int = 0
    readings: int = 0
    withdrawn: int = 0
    changes: int = 0
    given_s: float = 0.0

    @property
    def overflows(self) -> bool:
        has_too_many = self.kept >= (1 + SLACK) * RESULTS_KEPT
        return has_too_many or self.readings >= (1 + SLACK) * READINGS_KEPT


class Entry(NamedTuple):
    """A stored result.  label: its encoded class, or b"" if classes do not matter."""

    number: int
    label: bytes
    readings: int


class Dropped(NamedTuple):
    """until_s: Unix time at which the newest of them was given.

    classes: the number of each. Empty if they were chosen by age alone.
    """

    total: int
    until_s: float
    classes: Mapping[str, int]

    def describe(self, kind: str, kept: int) -> str:
        """kind: "lessons" or "results"."""
        which = "the oldest"
        if self.classes:
            names = [f"{name} ({count:,})" for name, count in Counter(self.classes).most_common()]
            which = f"the oldest of {first_names(names, NAMED_MAX)}, but none of rare classes"
        return (
            f"the store is full, so it has dropped {self.total:,} {kind} that were given until "
            f"{moment(self.until_s, 0)}: {which}. It keeps {kept:,}"
        )


def choose_dropped(
    entries: Iterable[Entry], labels: Mapping[bytes, int], tally: Tally
) -> list[int]:
    """The numbers of those that go.  entries: the oldest first.  labels: the number of each."""
    count = tally.kept
    readings = tally.readings
    reserve = min(count, RESULTS_KEPT) // 2 // max(len(labels), CLASS_PARTS_MIN)
    left = Counter(labels)
    chosen = []
    for entry in entries:
        if count <= RESULTS_KEPT and readings <= READINGS_KEPT:
            break
        if left[entry.label] > reserve:
            left[entry.label] -= 1
            count -= 1
            readings -= entry.readings
            chosen.append(entry.number)
    return chosen
