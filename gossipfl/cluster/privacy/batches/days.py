"""Decides which days still have a budget, how many they count as, and enters what they pay.

Days are numbered from 1970; see `data/sampling/days.py`. The open days reach from the first one
with a budget to the last one that has ended. Both ends follow from the ledger and the clock, and
never from a row. So a day without rows looks like any other.
"""

import math
from collections.abc import Sequence
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.cluster.privacy.batches.budget import pay_for_batch
from gossipfl.cluster.privacy.batches.new_rows import LEFT_SHARE_MIN
from gossipfl.cluster.privacy.ledger import BATCH, OF_DAYS, Entry, Span
from gossipfl.cluster.privacy.noise import RandomBytes, blurred
from gossipfl.cluster.privacy.used_rows import PrivacyRecords
from gossipfl.common.arrays import IndexArray, Mask
from gossipfl.common.time_units import DAY_S
from gossipfl.data.dataset import file_number
from gossipfl.data.row_keys import Keys

# The size of a batch. Noise would hide fewer days.
DAYS_MIN: Final = 30
# More open days than these are a history, a long pause or a jump of the clock. Most of them can be
# empty, so a noised count replaces the calendar.
CALENDAR_MAX: Final = 2 * DAYS_MIN
# The share of the budget that such a count takes. Its deviation is 8 days with epsilon 3.
COUNT_SHARE: Final = 0.03
# A count below this many deviations is taken for 0.
CLEAR_COUNT: Final = 2.0
# A date lasts this long after midnight UTC in the last time zone, and begins this much earlier in
# the first one.
LAST_ZONE_S: Final = 12 * 3600
FIRST_ZONE_S: Final = 14 * 3600
COUNT: Final = "count"
# Without a file, a node counts its days this long after its start. A count at the first lesson
# would reveal it.
TEACHING_S: Final = 60.0


def ended_days(now_s: float) -> int:
    """The number of the first day that has not ended in all time zones."""
    return max(0, math.floor((now_s - LAST_ZONE_S) / DAY_S))


@frozen
class OpenDays:
    """The days from `first` to before `end`. All of this is public.

    count: what they count as. It is negative while the clock is before `first`.
    budget: what each of them can still pay in this task, as mu squared.
    """

    first: int
    end: int
    count: int
    budget: float

    @property
    def span(self) -> Span:
        return float(self.first * DAY_S), math.nextafter(self.end * DAY_S, 0)


@frozen(eq=False)
class DayBatch:
    """line: its place in the ledger.  keys: of its rows.  form: stands for their columns."""

    line: int
    days: OpenDays
    form: int
    keys: Keys


class NewDays:
    """The days of one task. Call its methods under the lock of the ledger. They raise StateError.

    A line that protects only rows, or none, is *foreign*. It spends all days that had begun when
    this class first saw it. It keeps these arrays in `privacy.rows`:

    foreign: the number of these lines, and the first day after them.
    blank: the later days that had rows by then, because the clock was behind.
    count: `first`, `end` and `count` of the newest noised count.
    batch, keys: the newest `DayBatch`.  used: the sum of the counts of all batches.
    """

    def __init__(
        self,
        records: PrivacyRecords,
        target: Sequence[str],
        budget: float,
        random_bytes: RandomBytes,
        tasks: int = 1,
    ) -> None:
        """target: the task's columns.  budget: of a day in all tasks together, as mu squared."""
        self.reader = f"{OF_DAYS}{int(file_number(','.join(target))):x}"
        self._records = records
        self._budget = budget
        self._share = budget / tasks
        self._random_bytes = random_bytes

    def note_foreign_lines(self, days: IndexArray, now_s: float) -> None:
        """days: i64[n], of all present rows."""
        lines = len(self._lines(of_days=False))
        noted, first = self._read("foreign") or (0, 0)
        if lines != noted:
            first = max(first, math.floor((now_s + FIRST_ZONE_S) / DAY_S) + 1)
            blank = {*self._read("blank"), *days[days >= first].tolist()}
            self._write(foreign=[lines, first], blank=sorted(blank))

    def find_open(self, days: IndexArray, now_s: float, *, recounts: bool = False) -> OpenDays:
        """The open days. Many of them pay for one noised count, and each later day adds 1 to it.

        days: i64[n], of all present rows.  recounts: whether a count of an earlier day is too old.
        """
        self.note_foreign_lines(days, now_s)
        first = self._first_open()
        end = ended_days(now_s)
        count = end - first
        if count > CALENDAR_MAX:
            since, until, counted = self._read("count") or (-1, 0, 0)
            if since != first or (recounts and until != end):
                count = self._count(days, OpenDays(first, end, count, self._left(first)))
            else:
                count = counted + max(0, end - until)
        return OpenDays(first, end, count, self._left(first))

    def choose(self, days: IndexArray, among: OpenDays) -> Mask:
        """bool[n]: the rows that a mechanism may read, once these days have paid for it."""
        chosen = (days >= among.first) & (days < among.end) & ~np.isin(days, self._read("blank"))
        for first_s, last_s in {entry.span for entry in self._lines(of_days=False)}:
            if math.isfinite(last_s):
                chosen &= ((days + 1) * DAY_S <= first_s) | (days * DAY_S > last_s)
        return chosen

    def pay(self, course: str, cost: float, days: OpenDays) -> None:
        """Enter a mechanism that is no batch, such as the scales."""
        assert cost <= days.budget
        self._records.book.enter(course, cost, self.reader, days.span)

    def enter(self, days: OpenDays, count: int, of_sums: float, form: int, keys: Keys) -> int:
        """Like `pay_for_batch`. A crash in between leaves a paid batch without steps."""
        line = pay_for_batch(self._records.book, days.budget, of_sums, self.reader, days.span)
        batch = [line, days.first, days.end, count, form]
        self._write(batch=batch, keys=keys.tolist(), used=[self.used + count])
        return line

    @property
    def used(self) -> int:
        return sum(self._read("used"))

    def newest(self) -> DayBatch | None:
        """The last batch of `enter`, unless a foreign line has followed it."""
        if not (numbers := self._read("batch")):
            return None
        line, first, end, count, form = numbers
        days = OpenDays(first, end, count, 0.0)
        entries = self._records.book.account.entries[line:]
        if not entries or (entries[0].reader, entries[0].span) != (self.reader, days.span):
            return None
        if not all(entry.reader.startswith(OF_DAYS) for entry in entries):
            return None
        return DayBatch(line, days, form, np.array(self._read("keys"), np.uint64))

    def most_spent(self, first: int = 0) -> float:
        """The largest mu squared of any day from this one on, without foreign lines."""
        lines = self._lines(of_days=True)
        starts = {max(entry.span[0], first * DAY_S) for entry in lines}
        sums = (math.fsum(x.spent for x in lines if x.span[0] <= at <= x.span[1]) for at in starts)
        return max(sums, default=0.0)

    def _first_open(self) -> int:
        lines = self._lines(of_days=True)
        own = [x for x in lines if x.reader == self.reader and x.course.startswith(BATCH)]
        _, after_foreign = self._read("foreign") or (0, 0)
        first = max([after_foreign, *map(_day_after, own)])
        candidates = sorted({first, *(day for day in map(_day_after, lines) if day > first)})
        return next(day for day in candidates if self._left(day) >= LEFT_SHARE_MIN * self._share)

    def _left(self, first: int) -> float:
        return min(self._share, self._budget - self.most_spent(first))

    def _count(self, days: IndexArray, among: OpenDays) -> int:
        cost = COUNT_SHARE * self._share
        self.pay(COUNT, cost, among)
        sigma = 1 / math.sqrt(cost)
        exact = np.array([len(np.unique(days[self.choose(days, among)]))], np.float64)
        noised = float(blurred(exact, sigma, self._random_bytes)[0])
        count = round(noised) if noised >= CLEAR_COUNT * sigma else 0
        self._write(count=[among.first, among.end, count])
        return count

    def _lines(self, *, of_days: bool) -> list[Entry]:
        entries = self._records.book.account.entries
        return [entry for entry in entries if entry.reader.startswith(OF_DAYS) == of_days]

    def _read(self, name: str) -> list[int]:
        numbers = self._records.rows.rows_of(f"{self.reader} {name}")
        return [] if numbers is None else [*map(int, numbers)]

    def _write(self, **lists: list[int]) -> None:
        arrays = {f"{self.reader} {name}": np.array(x, np.uint64) for name, x in lists.items()}
        self._records.rows.update(arrays)


def _day_after(entry: Entry) -> int:
    return round(entry.span[1] / DAY_S)
