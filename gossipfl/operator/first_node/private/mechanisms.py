"""Pays for each noised result of a first definition, or says how many units it still needs."""

import json
import math
from collections.abc import Callable, Sequence
from contextlib import suppress
from os import urandom
from pathlib import Path
from typing import Any, Final, NoReturn

import numpy as np

from gossipfl.cluster.privacy.batches.days import COUNT, NewDays, OpenDays
from gossipfl.cluster.privacy.counts import frequent_words, noised_counts
from gossipfl.cluster.privacy.earlier_rows import ADVICE, start_of
from gossipfl.cluster.privacy.ledger import EARLIER, SCALES, earlier_lines
from gossipfl.cluster.privacy.scales import SIGNAL_MIN, cost_of_scales, noised_scales
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.cluster.privacy.units import Units
from gossipfl.cluster.privacy.used_rows import PrivacyRecords
from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.common.files import read_present, write_private
from gossipfl.data.sampling.days import days_of_times
from gossipfl.errors import StateError, TooFewRows

# Of the budget. The rest has to suffice for a batch, or the device would hold up its group.
SHARE_MAX: Final = 0.65
# With less of the budget, no number of units is worth the wait.
SHARE_MIN: Final = 0.001
# Many units still spend this share on a step's counts, and get finer ones.
COUNTS_SHARE: Final = 0.01
# The same for words. Up to FEW_UNITS, they take the largest share of what is left.
WORDS_SHARE: Final = 0.1
WORDS_OF_LEFT: Final = 1 / 3
FEW_UNITS: Final = 300
# The most words of one day that count.
DAY_VOTES: Final = 8
# An attempt without a result is repeated when the units have grown by this factor.
GROWTH: Final = 1.5
NOTES_BYTES_MAX: Final = 2**20
HIDES_RANGES: Final = "noise hides the ranges of the columns"
STATE_THEM: Final = (
    "state the columns with `gossipfl cluster define --range COLUMN=LOW:HIGH`, and classes with "
    "`--categories COLUMN=A,B`"
)


class TooFewUnits(TooFewRows):
    """Nothing changes before there are more rows, or more days have ended."""


class Notes:
    """The noised results so far, which neither a wait nor a restart may pay for again.

    subject: those of another one are dropped.
    """

    def __init__(self, path: Path, subject: str) -> None:
        self._path = path
        self._subject = subject
        self.results: dict[str, Any] = {}
        with suppress(ValueError, TypeError, LookupError, StateError):
            self.results = dict(json.loads(read_present(path, NOTES_BYTES_MAX))[subject])

    def once[T](self, name: str, measure: Callable[[], T]) -> T:
        if name not in self.results:
            self.put(name, measure())
        result: T = self.results[name]
        return result

    def put(self, name: str, result: object) -> None:
        self.results[name] = result
        write_private(self._path, json.dumps({self._subject: self.results}).encode())

    def clear(self) -> None:
        self._path.unlink(missing_ok=True)


class Mechanisms:
    """Call `open` first, and all methods under the lock of the ledger.

    They raise TooFewRows or StateError. Their arrays have only the rows that `open` has chosen.
    filled: the noised share of the units that have a label.  remedy: what ends a wait.
    before_reading: these store which rows are read. The first mechanism calls them.
    """

    def __init__(
        self, records: PrivacyRecords, privacy: Privacy, target: Sequence[str], notes: Notes
    ) -> None:
        self.notes = notes
        self.filled = 1.0
        self.remedy = STATE_THEM
        self.before_reading: list[Callable[[], None]] = []
        self._book = records.book
        self._privacy = privacy
        self._budget = privacy.budget
        self._new_days = NewDays(records, target, self._budget, urandom)
        self._days: OpenDays | None = None
        self._of_rows = np.zeros(0, np.int64)
        self._count = 0

    def open(self, times: Float64Array, now_s: float) -> Mask:
        """bool[n]: the rows that may be read.

        A history can arrive after the first count. So days are counted once more, on the next one.
        """
        if not self._privacy.has_days:
            chosen = self._are_later(times)
            self._count = int(chosen.sum())
            self._of_rows = np.arange(self._count)
            return chosen
        days = days_of_times(times)
        self._days = self._new_days.find_open(days, now_s, recounts=self._counts_again)
        chosen = self._new_days.choose(days, self._days)
        self._of_rows = days[chosen]
        self._count = self._days.count
        return chosen

    @property
    def _counts_again(self) -> bool:
        return self._book.account.steps(COUNT) == 1

    def _are_later(self, times: Float64Array) -> Mask:
        """bool[n]: all but those that a former device or a lost ledger can have spent."""
        start_s = start_of(self._book.account)
        if not math.isfinite(start_s):
            return np.ones(len(times), np.bool_)
        present = self.notes.once(f"rows at {start_s}", lambda: len(times))
        return (np.arange(len(times)) >= present) & ~(times < start_s)

    @property
    def count(self) -> int:
        """The public number of units with a label."""
        return max(1, round(self.filled * self._count))

    @property
    def _units(self) -> Units:
        return Units(self._of_rows, self.count)

    @property
    def _left(self) -> float:
        if self._days is None:
            spent = sum(
                x.spent for x in self._book.account.entries if not x.course.startswith(EARLIER)
            )
        else:
            spent = self._new_days.most_spent(self._days.first)
        return SHARE_MAX * self._budget - spent

    def _cost_of(self, mechanisms: float) -> float:
        return mechanisms * (SIGNAL_MIN / self.count) ** 2

    def require(self, mechanisms: float, count_min: int = 0, hidden: str = HIDES_RANGES) -> None:
        """Raises TooFewRows unless the units can pay for this many clear results."""
        if self._left < SHARE_MIN * self._budget:
            raise TooFewRows(f"the rows have no privacy budget left for ranges, so {self.remedy}")
        needed = math.ceil(SIGNAL_MIN * math.sqrt(mechanisms / self._left) / self.filled)
        due, reason = self.notes.results.get("due", (0, ""))
        if self._count < due:
            self._wait(reason, due)
        if self._count < max(needed, count_min):
            self._wait(hidden, max(needed, count_min))

    def give_up(self, reason: str) -> NoReturn:
        """Ends an attempt. The moment of the next one follows from the public count alone."""
        due = math.ceil(GROWTH * self._count)
        self.notes.put("due", (due, reason))
        self._wait(reason, due)

    def _wait(self, reason: str, due: int) -> NoReturn:
        remedy = f"To begin sooner, {self.remedy}"
        if earlier_lines(self._book.account.entries):
            remedy += f". The rows from before its start do not count. {ADVICE}"
        if self._days is None:
            raise TooFewUnits(f"{reason} until there are at least {due:,} rows. {remedy}")
        if self._counts_again:
            remedy += ". A history that arrives from now on is counted within a day"
        missing = due - self._count
        days = "day" if missing == 1 else "days"
        raise TooFewUnits(f"{reason} for at least {missing:,} more {days}. {remedy}")

    def _pay(self, cost: float) -> None:
        while self.before_reading:
            self.before_reading.pop()()
        if self._days is None:
            self._book.enter(SCALES, cost, SCALES)
        else:
            self._new_days.pay(SCALES, cost, self._days)

    def counts(
        self, columns: Sequence[Sequence[Mask]], weight: int = 1
    ) -> tuple[Float64Array, float]:
        """f64[columns, cases], and their noise. In each column, a row is in one case at most.

        weight: the mechanisms that a column counts as.
        """
        cost = max(self._cost_of(weight * len(columns)), COUNTS_SHARE * self._left)
        self._pay(cost)
        each = cost / len(columns)
        units = self._units
        counts = [noised_counts(np.array(cases), units, each, urandom) for cases in columns]
        return np.array(counts), 1 / math.sqrt(each)

    def headers(self, headers: Sequence[str], weight: int) -> list[str]:
        """The frequent ones among those of all lessons."""
        cost = max(self._cost_of(weight), WORDS_SHARE * self._left)
        self._pay(cost)
        return frequent_words(headers, self._units, cost, urandom, privacy=self._privacy)

    def words(self, columns: Sequence[Sequence[str]], later: int) -> list[list[str]]:
        """The frequent ones of each column.  later: the mechanisms that still have to be paid."""
        most = min(WORDS_OF_LEFT * self._left, self._left - self._cost_of(later))
        cost = min(most, max(WORDS_SHARE * self._budget, most * FEW_UNITS / self.count))
        self._pay(cost)
        each = cost / len(columns)
        votes = DAY_VOTES if self._days else 1
        return [
            frequent_words(x, self._units, each, urandom, privacy=self._privacy, votes_max=votes)
            for x in columns
        ]

    def scales(self, columns: Sequence[Float64Array]) -> list[tuple[float, float]]:
        if not columns:
            return []
        cost = min(self._left, cost_of_scales(self.count, len(columns), self._budget))
        self._pay(cost)
        are_all_rows = self._days is None and self.filled == 1
        units = None if are_all_rows else self._units
        return noised_scales(np.stack(columns, 1), cost, urandom, units)
