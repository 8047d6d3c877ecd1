"""The summaries of one machine: of its present rows, and of those that its files have lost.

Present summaries are made anew when rows were corrected, or have doubled. A summary whose rows a
logger has rotated away cannot be made again, so it is kept as a past one.
"""

import math
from collections import Counter
from collections.abc import Callable, Sequence
from itertools import combinations
from typing import Any, Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray
from gossipfl.data.dataset import Dataset, files_of, is_time, moments_of_rows
from gossipfl.learning.rehearsal.coverage import COMPARED_ROWS, TOLERANCE, are_inside
from gossipfl.learning.rehearsal.encoding import SummaryCodec
from gossipfl.learning.rehearsal.fingerprint import Fingerprint, checksum
from gossipfl.learning.rehearsal.grouping import PART_ROWS_MIN, find_extreme, summarise_rows
from gossipfl.learning.rehearsal.summary import NO_CLASS, ROWS_MIN, Summary, distance

PAST_MAX: Final = 32
# Of two past summaries of a class within this `distance`, one suffices.
ALIKE: Final = 0.75
# The share of all rows from which a new combination of ordinary readings makes a new version.
NEW_SHARE: Final = 0.05
# The key under which `Memory` counts the rows of `find_extreme`, beside those of each label.
EXTREME: Final = -2


@attrs.frozen(eq=False, kw_only=True)
class Log:
    """The rows of one machine, with stamps.

    parts: all labelled ones, the training rows first.  teaching: the places of those that teach.
    was_edited: whether the node has seen its owner correct or delete rows since the last update.
    find_times: returns the Unix times of rows by their moments. For lessons, these are arrivals.
    """

    parts: Sequence[Dataset]
    teaching: IndexArray
    was_edited: bool = False
    find_times: Callable[[Float64Array], Float64Array] = np.asarray


@attrs.frozen(eq=False)
class Episode:
    """A summary and the Unix times of its rows. Without dates, they are the time of the summary.

    file_s: the start of the file with its first row. None without dates.
    last_value: the first value of its last row. 0 for a class.
    earliest_s: the earliest of `Log.find_times`. None if only `first_s` is known.
    """

    summary: Summary
    first_s: float
    last_s: float
    file_s: float | None = None
    last_value: float = 0.0
    earliest_s: float | None = None

    def is_rotated(self, moments: Float64Array, targets: Float64Array) -> bool:
        """Whether a log has lost its first row with all earlier ones, and corrected no later one.

        The last row stands for the later ones.
        moments, targets: f64[n] of the log, with the class or the first value of each row.
        """
        if self.file_s is None:
            return True
        start_s = moments[moments >= self.file_s].min(initial=np.inf)
        if start_s > self.last_s:
            return True
        last = self.last_value if self.summary.label == NO_CLASS else self.summary.label
        return bool(start_s > self.first_s and last in targets[moments == self.last_s])


class Memory:
    """One call at a time, from any thread."""

    def __init__(self, codec: SummaryCodec, stored: Any = None) -> None:
        """stored: a result of `encode`, also for an earlier definition."""
        self._codec = codec
        self._keys = codec.inputs or range(codec.schema.inputs)
        self._present: list[Episode] = []
        self._past: list[Episode] = []
        # What is known about the rows of the present summaries.
        self._counts: Counter[int] = Counter()
        self._until = 0.0
        self._checksum: int | None = None
        self._fingerprint: Fingerprint | None = None
        if stored is not None and stored[0] == codec.task:
            _, present, past, counts, self._until, self._checksum, fingerprint = stored
            self._present = self._decode_episodes(present)
            self._past = self._decode_episodes(past)
            self._counts = Counter(dict(counts))
            self._fingerprint = fingerprint and Fingerprint(*fingerprint)

    def encode(self) -> tuple[object, ...]:
        """Plain values for the node's store."""
        episodes = map(self._encode_episodes, (self._present, self._past))
        counts = [*self._counts.items()]
        fingerprint = self._fingerprint and attrs.astuple(self._fingerprint)
        return self._codec.task, *episodes, counts, self._until, self._checksum, fingerprint

    def _encode_episodes(self, episodes: Sequence[Episode]) -> list[object]:
        fields = (attrs.astuple(episode, recurse=False) for episode in episodes)
        return [(self._codec.encode([summary]), *times) for summary, *times in fields]

    def _decode_episodes(self, stored: Any) -> list[Episode]:
        decode = self._codec.decode
        return [Episode(summary, *times) for code, *times in stored for summary in decode(code)]

    @property
    def present(self) -> list[Summary]:
        return [episode.summary for episode in self._present]

    @property
    def past(self) -> list[Summary]:
        return [episode.summary for episode in self._past]

    def retire(self) -> None:
        """The node no longer reads this machine, so all its summaries are past ones."""
        self._past += self._present
        self._present = []
        self._checksum = None

    def forget_before(self, time_s: float) -> bool:
        """Drop the past summaries with rows before this Unix time. Returns whether it had any."""
        count = len(self._past)
        self._past = [each for each in self._past if (each.earliest_s or each.first_s) >= time_s]
        return len(self._past) < count

    def has_changed(self, log: Log) -> bool:
        """Whether rows of the present summaries were corrected or have gone."""
        return checksum(log.parts[0], log.teaching, self._until) != self._checksum

    def has_grown(self, log: Log) -> bool:
        """Whether a class has doubled, or the rows beyond all summaries, or many lie between."""
        added = self._count(log) - self._counts
        has_doubled = any(count >= max(self._counts[key], 1) for key, count in added.items())
        return has_doubled or self._has_new_combination(log)

    def _has_new_combination(self, log: Log) -> bool:
        """Whether many newer rows suit no summary of their class, on all inputs together."""
        rows = log.parts[0]
        needed = max(PART_ROWS_MIN, NEW_SHARE * len(log.teaching))
        newer = log.teaching[moments_of_rows(rows)[log.teaching] > self._until]
        if len(newer) < needed or not self._present:
            return False
        step = math.ceil(len(newer) / COMPARED_ROWS)
        sample = rows.take(newer[::step])
        means = np.array([summary.mean for summary in self.present], np.float64)
        blur = TOLERANCE * np.nan_to_num(means.std(0))
        is_new = np.ones(len(sample), np.bool_)
        for summary in self.present:
            is_inside = are_inside(summary, sample.features, blur)
            if rows.classification:
                is_inside &= sample.targets == summary.label
            is_new &= ~is_inside
        return bool(step * is_new.sum() >= needed)

    def _count(self, log: Log) -> Counter[int]:
        rows = log.parts[0]
        counts = {NO_CLASS: len(log.teaching)}
        if rows.classification:
            counts |= enumerate(np.bincount(rows.class_indices[log.teaching]).tolist())
        counts[EXTREME] = len(find_extreme(rows, log.teaching, self.present))
        return Counter({key: count for key, count in counts.items() if count >= ROWS_MIN})

    def renew(self, log: Log, now_s: float, rng: np.random.Generator) -> None:
        """Summarise the rows that teach now.  rng: has to be secret."""
        rows = log.parts[0]
        self._keep_past(log)
        groups = summarise_rows(rows, log.teaching, rng)
        times = log.find_times(moments_of_rows(rows))
        self._present = [
            _episode(summary, rows, places, times, now_s) for summary, places in groups
        ]
        self._counts = self._count(log)
        self._until = float(moments_of_rows(rows).max())
        self._checksum = checksum(rows, log.teaching, self._until)
        self._fingerprint = Fingerprint.of(log.parts, self._keys)

    def _keep_past(self, log: Log) -> None:
        """A past summary goes when its rows return, since they can have been corrected."""
        candidates = [] if log.was_edited else self._present
        if self._fingerprint and self._fingerprint.matches(log.parts, self._keys):
            candidates = [episode for episode in candidates if episode.file_s is not None]
        moments = np.concatenate([moments_of_rows(part) for part in log.parts])
        columns = [part.targets.reshape(len(part), -1)[:, 0] for part in log.parts]
        targets = np.concatenate(columns, dtype=np.float64)
        episodes = [*self._past, *candidates]
        self._past = _thinned(
            [episode for episode in episodes if episode.is_rotated(moments, targets)]
        )


def _episode(
    summary: Summary, rows: Dataset, places: IndexArray, times: Float64Array, now_s: float
) -> Episode:
    moments = moments_of_rows(rows)
    if not is_time(moments[places]).all():
        return Episode(summary, now_s, now_s)
    first, *_, last = places[np.argsort(moments[places])]
    files = files_of(rows)
    return Episode(
        summary,
        first_s=float(moments[first]),
        last_s=float(moments[last]),
        file_s=float(moments[files == files[first]].min()),
        last_value=0.0 if rows.classification else float(rows.targets[last, 0]),
        earliest_s=float(times[places].min()),
    )


def _thinned(episodes: Sequence[Episode]) -> list[Episode]:
    """Without the most redundant ones, down to PAST_MAX or one for each class. Oldest first.

    A later episode replaces an earlier one only if it has none of its rows. Otherwise, a log that
    keeps its last weeks would wear a summary down day by day.
    """
    pairs = [(a, b) for a, b in combinations(episodes, 2) if a.summary.label == b.summary.label]
    distances = [distance(older.summary, newer.summary) for older, newer in pairs]
    kept = list(episodes)
    for place in np.argsort(distances):
        if distances[place] > ALIKE and len(kept) <= PAST_MAX:
            break
        older, newer = pairs[place]
        if older in kept and newer in kept:
            kept.remove(older if newer.first_s > older.last_s else newer)
    return kept
