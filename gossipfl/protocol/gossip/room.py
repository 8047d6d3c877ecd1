"""Decides which summaries get the limited room, from what their entries name.

Each topic has a queue of its owners, in the order of admission. The first of all queues come before
the second ones, and so on. An owner whose rows differ from those of earlier devices names one more
topic, its *novelty*. Devices with the same novelty share a queue, so they cannot crowd out others.

The rule reads no content and no floats, so all nodes get the same result.
"""

import math
from bisect import bisect_left
from collections.abc import Iterable
from typing import Final

from attrs import frozen

# The 32 bits of a novelty are a mark, its grade, and its kind.
GRADE_MAX: Final = 7
_KINDS: Final = 512
_FIRST_NOVELTY: Final = 2**32 - (GRADE_MAX + 1) * _KINDS
# The grade of the first owner of a class or range. No novelty displaces it.
_ESSENTIAL: Final = GRADE_MAX + 1
# The places for such owners. With withdrawals, their digests stay below `spreading.KNOWN_MAX`.
ESSENTIAL_MAX: Final = 128

# Whether an entry is from a former cluster, its serial number, and its owner.
Seniority = tuple[bool, int, bytes]
# The best place of an entry in a queue, its negated grade there, and its seniority.
_Rank = tuple[float, int, Seniority]


def novelty_topic(grade: int, kind: int) -> int:
    """grade: from 1, how much an entry adds.  kind: a hash of what it adds."""
    return _FIRST_NOVELTY + min(grade, GRADE_MAX) * _KINDS + kind % _KINDS


def grade_of(topic: int) -> int:
    """0 for a class or a range."""
    return max(0, topic - _FIRST_NOVELTY) // _KINDS


@frozen
class Candidate:
    """An entry without its content.  size: in bytes."""

    seniority: Seniority
    topics: tuple[int, ...]
    size: int


class Room:
    """kept: the owners of the candidates that fit.

    Only the first owners of classes and ranges can exceed `count_max`.
    """

    def __init__(self, candidates: Iterable[Candidate], count_max: int, bytes_max: int) -> None:
        self._count_max = count_max
        self._bytes_max = bytes_max
        self._queues: dict[int, list[Seniority]] = {}
        by_admission = sorted(candidates, key=lambda candidate: candidate.seniority)
        for candidate in by_admission:
            for topic in candidate.topics:
                self._queues.setdefault(topic, []).append(candidate.seniority)
        self.kept: list[bytes] = []
        self._ranks: list[_Rank] = []
        # The bytes before each kept entry, and those of all.
        self._used = [0]
        sizes = {self._rank(candidate): candidate.size for candidate in by_admission}
        for rank, size in sorted(sizes.items()):
            if self._fits(rank, size):
                _, _, (_, _, owner) = rank
                self.kept.append(owner)
                self._ranks.append(rank)
                self._used.append(self._used[-1] + size)

    @property
    def is_half_full(self) -> bool:
        return 2 * len(self.kept) >= self._count_max or 2 * self._used[-1] >= self._bytes_max

    def would_keep(self, candidate: Candidate) -> bool:
        """Whether a further one would get a place."""
        return self._fits(self._rank(candidate), candidate.size)

    def _fits(self, rank: _Rank, size: int) -> bool:
        _, negated_grade, _ = rank
        count_max = ESSENTIAL_MAX if negated_grade == -_ESSENTIAL else self._count_max
        place = bisect_left(self._ranks, rank)
        return place < count_max and self._used[place] + size <= self._bytes_max

    def _rank(self, candidate: Candidate) -> _Rank:
        ranks = (self._rank_in(topic, candidate.seniority) for topic in candidate.topics)
        return *min(ranks, default=(math.inf, 0)), candidate.seniority

    def _rank_in(self, topic: int, seniority: Seniority) -> tuple[float, int]:
        place = bisect_left(self._queues.get(topic, ()), seniority)
        grade = grade_of(topic)
        if not place and not grade:
            grade = _ESSENTIAL
        return place, -grade
