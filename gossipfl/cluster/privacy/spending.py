"""What each row has spent in all tasks of a device, and which rows can pay for the next step.

A row pays for every step in the ledger, unless it is known that the step has not used it:

- A course of a task that reads rows in the same way knows its rows by their content.
- Any other step knows the times of its oldest and its newest row. These are equal in all tasks.
"""

import hashlib
import math
from collections import defaultdict
from collections.abc import Callable, Sequence
from typing import Final

import msgpack
import numpy as np
from attrs import evolve, frozen

from gossipfl.cluster.privacy.accountant import epsilon_of
from gossipfl.cluster.privacy.earlier_rows import span_for
from gossipfl.cluster.privacy.ledger import (
    ALWAYS,
    DEFINED,
    LINES_MAX,
    NEVER,
    REPORTS,
    ROUNDING,
    Budget,
    Entry,
    Span,
)
from gossipfl.cluster.privacy.terms import STEPS
from gossipfl.cluster.privacy.used_rows import PrivacyRecords, UsedRows
from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.common.time_units import DAY_S
from gossipfl.data.dataset import Dataset
from gossipfl.data.row_keys import Keys
from gossipfl.data.schema import Schema

# A device that adds its noise alone makes no step on fewer rows, unless it has no others.
ROWS_MIN: Final = 100
# With live sensors, these also have to cover this time. Otherwise its first minutes would get all
# of its steps.
LIVE_SPAN_S: Final = DAY_S


def reader_of(schema: Schema, *, is_defined: bool) -> str:
    """A name for all that decides the content of a row in a task, and so its key.

    is_defined: whether the task is from a definition, and not from the join file.
    """
    rules = [(r.kind, r.fill, r.offset, r.marked, r.values, r.unit) for r in schema.recipe]
    window = schema.windowing.length, schema.windowing.stride
    form = schema.columns, schema.target, schema.target_units, schema.classes, window, rules
    return DEFINED * is_defined + hashlib.blake2b(msgpack.packb(form), digest_size=8).hexdigest()


@frozen(eq=False)
class Traces:
    """What identifies n rows.  spans: see `Dataset`.  keys: u64[n], only in courses.

    repeated: bool[n], the lessons without a budget of their own.
    twins: f64[n, k], the times of the same rows in other tasks, or NaN. See twin_lessons.py.
    """

    spans: Float64Array
    keys: Keys | None = None
    repeated: Mask | None = None
    twins: Float64Array | None = None

    @classmethod
    def of(
        cls, rows: Dataset | None, keys: Keys | None = None, repeated: Mask | None = None
    ) -> Traces:
        if rows is None or rows.spans is None:
            return cls(np.tile(ALWAYS, (len(rows or ()), 1)), keys)
        return cls(rows.spans, keys, repeated)

    def are_within(self, span: Span) -> Mask:
        """bool[n]: whether a line with this span can have read each row, or a twin of it."""
        first, last = span
        found = (self.spans[:, 0] <= last) & (self.spans[:, 1] >= first)
        if self.twins is not None:
            found |= ((self.twins >= first) & (self.twins <= last)).any(axis=1)
        return np.asarray(found)

    def span_of(self, chosen: Mask) -> Span:
        """From the oldest to the newest of these rows."""
        if not chosen.any():
            return NEVER
        return float(self.spans[chosen, 0].min()), float(self.spans[chosen, 1].max())


def spent_by(entries: Sequence[Entry], used: UsedRows, reader: str, rows: Traces) -> Float64Array:
    """f64[n]: the mu squared that these steps cost each row of the task with this reader."""
    is_defined = reader.startswith(DEFINED)
    costs = defaultdict[tuple[str, str, Span], float](float)
    for each in entries:
        # Only the task of the join file reports, on rows that it never trains on.
        if each.course != REPORTS or is_defined:
            costs[each.course, each.reader, span_for(each, used, reader)] += each.spent
    total = np.zeros(len(rows.spans))
    for (course, other, (first, last)), cost in costs.items():
        # A ledger line without a reader belongs to the task of the join file.
        is_alike = other == reader or not (other or is_defined)
        keys = used.rows_of(course) if is_alike else None
        if keys is not None and rows.keys is not None:
            total += cost * np.isin(rows.keys, keys)
        elif first <= last:
            total += cost * rows.are_within((first, last))
    return total


class RowBudget(Budget):
    """The steps of one task. Each leaves out the rows that cannot pay for it.

    Tasks make their steps in different threads, so choosing the rows and entering the step is one
    action under the lock of the ledger.
    """

    def __init__(
        self,
        records: PrivacyRecords,
        *,
        course: str,
        reader: str,
        most: float,
        each: float,
        steps_max: int | None = None,
        is_live: bool = False,
    ) -> None:
        """most: the budget of a row in all tasks together.  reader: see `reader_of`.

        steps_max: those of a course, which are made even without rows, because partners need their
            noise. None if the device adds its noise alone.
        is_live: whether the steps wait for LIVE_SPAN_S of rows.
        """
        super().__init__(records.book, course=course, most=most, each=each, steps_max=steps_max)
        self._used = records.rows
        self._reader = reader
        self._is_live = is_live
        self.use(Traces.of(None))

    def use(
        self, rows: Traces, find_twins: Callable[[], Float64Array | None] = lambda: None
    ) -> None:
        """Make the next steps on these rows. Not during `take`.

        find_twins: see `Traces`. Another task can keep its lessons between two steps.
        """
        self._find_twins = find_twins
        self._changes = self._used.changes
        rows = self._rows = evolve(rows, twins=find_twins())
        # The rows, a number of the ledger's lines, and what these cost. Any thread can replace it.
        self._counted = rows, 0, np.zeros(len(rows.spans))

    def _spent(self) -> tuple[Traces, Float64Array]:
        rows = self._rows
        entries = self.book.account.entries
        known, lines, spent = self._counted
        if known is not rows or lines > len(entries):
            lines = 0
            spent = np.zeros(len(rows.spans))
        if lines < len(entries):
            spent = spent + spent_by(entries[lines:], self._used, self._reader, rows)
            self._counted = rows, len(entries), spent
        return rows, spent

    def _payable(self) -> tuple[Traces, Float64Array]:
        """The rows, and the number of further steps for which each can pay."""
        rows, spent = self._spent()
        steps = np.floor(np.maximum(self._most * (1 + ROUNDING) - spent, 0) / self._each)
        return rows, steps if rows.repeated is None else steps * ~rows.repeated

    def last_step_of(self, rows: int) -> int:
        left = np.sort(self._payable()[1])
        if len(left) < rows:
            return self.steps
        return int(min(self.steps_max or STEPS, self.steps + left[-rows]))

    @property
    def planned(self) -> int:
        """Without courses, it can grow again with new rows."""
        if self.steps_max is not None:
            return self.steps_max
        rows = len(self._rows.spans)
        return self.last_step_of(min(rows, ROWS_MIN)) if rows else STEPS

    @property
    def epsilon(self) -> float:
        spent = self._spent()[1]
        most = spent.max() if spent.size else self.book.account.spent
        return epsilon_of(math.sqrt(most))

    @property
    def is_spent(self) -> bool:
        return self.steps >= self.planned or len(self.book.account.entries) >= LINES_MAX

    @property
    def waits(self) -> bool:
        if not self._is_live or self.steps >= STEPS:
            return False
        rows, left = self._payable()
        first, last = rows.span_of(left > 0)
        return int(np.count_nonzero(left)) < ROWS_MIN or last - first < LIVE_SPAN_S

    def take(self, rows_min: int = 0) -> int | None:
        with self.book.lock:
            if self._changes != self._used.changes:
                self.use(self._rows, self._find_twins)
            rows, left = self._payable()
            chosen = left > 0
            if self.is_spent or self.waits or np.count_nonzero(chosen) < rows_min:
                return None
            step = self.book.enter(self.course, self._each, self._reader, rows.span_of(chosen))
        self.chosen = chosen
        return step
