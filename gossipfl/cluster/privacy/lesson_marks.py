"""The marks of the lessons of one store, and their two arrays in `privacy.rows`."""

from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.cluster.privacy.used_rows import UsedRows
from gossipfl.common.arrays import Float64Array, IndexArray, Mask
from gossipfl.data.results.marks import FIELDS, FORMER_FIELDS, Mark
from gossipfl.data.row_keys import Keys, mixed

# These precede the name of a store. Files of release 0.10 have only the first array.
LESSONS: Final = "lessons "
FURTHER: Final = "further marks "
# The lessons of one call arrive closer together than this. Clients divide longer lists than
# CALL_MAX into calls, which follow each other within PARTS_S.
IN_CALL_S: Final = 2e-5
CALL_MAX: Final = 1000
PARTS_S: Final = 10.0
# A run has this many lessons within this time.
RUN: Final = 16
RUN_S: Final = 60.0
# Time zones differ by multiples of the first, and at most by the second.
ZONE_STEP_MS: Final = 15 * 60_000
ZONES_MS: Final = 26 * 3_600_000
# Each hash of the readings in their order, and the same with numbers in place of their texts.
MEANT: Final = {"readings": "meant", "given": "given_meant"}
_OF_STORED: Final = ("readings", "meant", "bag")


@frozen(eq=False)
class Marks:
    """All n lessons of a store, also used ones that have left it.

    The kept ones come first, whatever the clock said. The others follow by their arrival.

    arrivals: f64[n]. They are the moments of the lessons' rows.
    table: u64[n, len(FIELDS)]. `marks[field]` is one of its columns, with 0 for unknown values.
    kept: the number of those that a mechanism can have read.
    """

    store: str
    arrivals: Float64Array
    table: Keys
    kept: int = 0

    @classmethod
    def read(cls, used: UsedRows, store: str, present: Mapping[float, Mark]) -> Marks:
        """store: the name of its file.  present: the marks of its lessons, by their arrival."""
        present = dict(present)  # another thread can add one
        moments = np.array([*present], np.float64)
        kept, former = _read_array(used, LESSONS + store, FORMER_FIELDS)
        arrivals = np.concatenate([kept, np.setdiff1d(moments, kept)])
        table = np.zeros((len(arrivals), len(FIELDS)), np.uint64)
        table[: len(kept), :FORMER_FIELDS] = former
        known, further = _read_array(used, FURTHER + store, len(FIELDS) - FORMER_FIELDS)
        places = find_places(arrivals, known)
        table[places[places >= 0], FORMER_FIELDS:] = further[places >= 0]
        marks = np.frombuffer(b"".join(present.values()), np.uint64)
        table[find_places(arrivals, moments)] = marks.reshape(-1, len(FIELDS))
        for field, meant in MEANT.items():  # marks of release 0.10 have only the first
            column = table[:, FIELDS.index(meant)]
            np.copyto(column, table[:, FIELDS.index(field)], where=column == 0)
        return cls(store, arrivals, table, len(kept))

    @classmethod
    def of_rows(
        cls, seconds: Keys, hashes: Keys, are_fine: Keys, arrivals: Float64Array | None = None
    ) -> Marks:
        """Marks with only a time and one hash. Without arrivals, none has come in bulk."""
        table = np.zeros((len(hashes), len(FIELDS)), np.uint64)
        table[:, [*map(FIELDS.index, ("time", "written"))]] = 1000 * seconds[:, None]
        table[:, [*map(FIELDS.index, ("readings", "meant"))]] = hashes[:, None]
        table[:, FIELDS.index("is_fine")] = are_fine
        spaced = np.arange(0, RUN_S * len(table), RUN_S, dtype=np.float64)
        return cls("", spaced if arrivals is None else arrivals, table)

    def among(self, chosen: Mask) -> Marks:
        """The same marks, of which the others match none."""
        return Marks(self.store, self.arrivals, only(self.table, chosen[:, None]))

    def find_changes(self, used: UsedRows) -> dict[str, Keys]:
        """The arrays that `used` needs to keep all these marks. Empty if it has them."""
        arrivals = self.arrivals.view(np.uint64)
        former = np.column_stack([arrivals, self.table[:, :FORMER_FIELDS]]).ravel()
        further = np.column_stack([arrivals, self.table[:, FORMER_FIELDS:]]).ravel()
        kept = used.read(FURTHER + self.store)
        # A correction changes a mark, and adds none.
        is_changed = len(further) >= len(kept) and not np.array_equal(further, kept)
        return {LESSONS + self.store: former, FURTHER + self.store: further} if is_changed else {}

    def __len__(self) -> int:
        return len(self.arrivals)

    def __getitem__(self, field: str) -> Keys:
        return self.table[:, FIELDS.index(field)]

    @property
    def ordered(self) -> list[str]:
        """The hashes of the readings in their order. Most stores need only the first two."""
        differing = (x for field, x in MEANT.items() if not np.array_equal(self[field], self[x]))
        return [*MEANT, *differing]

    @property
    def hashes(self) -> list[str]:
        """Those in which a lesson for another task can be equal."""
        return [*self.ordered, "bag", "given_bag", "whole"]

    @property
    def is_timed(self) -> Mask:
        return np.asarray(self["time"] > 0)

    @property
    def times(self) -> Float64Array:
        """The stated ones, or else the arrivals."""
        return np.where(self.is_timed, self["time"] / 1000, self.arrivals)

    def are_fine(self, field: str) -> Mask:
        """Whether the readings of this hash hardly recur by chance."""
        return np.asarray(self["is_fine" if field in _OF_STORED else "is_given_fine"] > 0)

    def with_ids(self, field: str) -> Keys:
        return only(self[field] ^ mixed(self["id"]), self["id"] > 0)

    def in_any_zone(self, field: str, shift: int = 0) -> Keys:
        """Equal for equal readings whose times can be one local time, with a shift of -1 to 1."""
        stretch = self["time"] // np.uint64(ZONES_MS) + np.uint64(1 + shift)
        keys = mixed(mixed(stretch) ^ self["time"] % np.uint64(ZONE_STEP_MS)) ^ self[field]
        return only(keys, self.is_timed & (self[field] > 0))

    def number_calls(self) -> IndexArray:
        pauses = np.abs(np.diff(self.arrivals, prepend=-np.inf))
        begins = pauses > IN_CALL_S
        starts = np.flatnonzero(begins)
        after_full = starts[1:][np.diff(starts) % CALL_MAX == 0]
        begins[after_full] = pauses[after_full] > PARTS_S
        return np.cumsum(begins)

    def begin_runs(self) -> Mask:
        """One flag for each lesson but the last RUN - 1."""
        count = max(0, len(self) - RUN + 1)
        return np.asarray(np.abs(self.arrivals[RUN - 1 :] - self.arrivals[:count]) < RUN_S)

    def come_in_bulk(self) -> Mask:
        """Whether each lesson is in a list or a run, as a program teaches its stored rows."""
        calls = self.number_calls()
        found = np.bincount(calls)[calls] > 1
        found[np.flatnonzero(self.begin_runs())[:, None] + np.arange(RUN)] = True
        return np.asarray(found)


def only(keys: Keys, kept: Mask) -> Keys:
    """The other keys become 0, which matches none."""
    return np.where(kept, keys, np.uint64(0))


def find_first(asked: Sequence[Keys], known: Sequence[Keys]) -> IndexArray:
    """For each asked lesson, the first known one that shares any key with it, or their number.

    Each array has one key for each lesson.
    """
    count = len(known[0])
    found = np.full(len(asked[0]), count)
    pool = np.column_stack([*known]).ravel()
    cells = np.flatnonzero(pool)
    keys, firsts = np.unique(pool[cells], return_index=True)
    for own in asked if keys.size else ():
        places = np.minimum(np.searchsorted(keys, own), len(keys) - 1)
        lessons = cells[firsts[places]] // len(known)
        found = np.minimum(found, np.where(keys[places] == own, lessons, count))
    return found


def find_places(arrivals: Float64Array, moments: Float64Array) -> IndexArray:
    """The place of each moment among the arrivals, or -1."""
    places = find_first([moments.copy().view(np.uint64)], [arrivals.view(np.uint64)])
    return np.where(places < len(arrivals), places, -1)


def _read_array(used: UsedRows, name: str, width: int) -> tuple[Float64Array, Keys]:
    table = used.read(name).reshape(-1, 1 + width)
    return table[:, 0].copy().view(np.float64), table[:, 1:]
