"""Finds the twin of a lesson: the same row among the lessons for another target.

A lesson pays for each line of the ledger that can have read its twin. Two lessons are twins if they
state the same time, or if they have the same readings, one states no time, and the readings are
fine, the ids are equal, or one came in bulk. The value of one can be a reading of the other.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np

from gossipfl.cluster.privacy.lesson_marks import Marks, find_first, only
from gossipfl.common.arrays import Float64Array, IndexArray, Mask
from gossipfl.data.row_keys import Keys


class Search(NamedTuple):
    """The arguments of `find_first`."""

    asked: Sequence[Keys]
    known: Sequence[Keys]


def find_worst(searches: Sequence[Search], costs: Float64Array) -> IndexArray:
    """The place of the match with the highest cost, or the number of the known lessons."""
    order = np.argsort(-costs, kind="stable")
    ranks = [find_first(asked, [keys[order] for keys in known]) for asked, known in searches]
    return np.asarray(np.append(order, len(order))[np.min(ranks, axis=0)])


def by_all(own: Marks, other: Marks) -> list[Search]:
    return [
        *by_times(own, other),
        by_former_zone(own, other),
        by_any_zone(own, other),
        *by_fine_readings(own, other),
        *by_coarse_readings(own, other),
    ]


def by_times(own: Marks, other: Marks) -> list[Search]:
    return [Search([own[field]], [other[field]]) for field in ("time", "written")]


def by_former_zone(own: Marks, other: Marks) -> Search:
    """Lessons of release 0.10 lack the time as written. Their readings have to decide."""
    is_new = own["written"] > 0
    asked = [only(keys, is_new) for field in own.ordered for keys in _in_zones(own, field)]
    is_former = other["written"] == 0
    return Search(asked, [only(other.in_any_zone(x), is_former) for x in ("readings", "meant")])


def by_any_zone(own: Marks, other: Marks) -> Search:
    """A program can convert its local times itself."""
    asked = [
        only(keys, own.are_fine(field)) for field in own.ordered for keys in _in_zones(own, field)
    ]
    return Search(asked, [other.in_any_zone(field) for field in other.ordered])


def _in_zones(marks: Marks, field: str) -> Iterator[Keys]:
    return (marks.in_any_zone(field, shift) for shift in (-1, 0, 1))


def by_fine_readings(own: Marks, other: Marks) -> list[Search]:
    asked = [only(own[field], own.are_fine(field)) for field in own.hashes]
    return _without_time(own, other, Search(asked, [other[field] for field in other.hashes]))


def by_coarse_readings(own: Marks, other: Marks) -> list[Search]:
    asked = [own[field] for field in own.hashes]
    known = [other[field] for field in other.hashes]
    searches = (
        Search(_among(asked, own.come_in_bulk()), known),
        Search(asked, _among(known, other.come_in_bulk())),
        Search([*map(own.with_ids, own.hashes)], [*map(other.with_ids, other.hashes)]),
    )
    return [part for search in searches for part in _without_time(own, other, search)]


def _without_time(own: Marks, other: Marks, search: Search) -> list[Search]:
    """Only the pairs of which one states no time."""
    return [
        Search(_among(search.asked, ~own.is_timed), search.known),
        Search(search.asked, _among(search.known, ~other.is_timed)),
    ]


def _among(arrays: Sequence[Keys], kept: Mask) -> list[Keys]:
    return [only(keys, kept) for keys in arrays]
