"""Decides which rows of a task still have a budget, and enters them as a batch.

A *known* row pays for each line of the ledger that can have used it. So it is always safe to take a
row for known, and in doubt all present rows become so.

Each row *counts* for one batch, also if it is blank or has no budget. A blank one keeps its budget.
If it becomes usable, a later batch reads it without counting it again.
"""

import hashlib
import math
from typing import Final

import msgpack
import numpy as np
from attrs import frozen

from gossipfl.cluster.privacy.batches.budget import BatchBudget, pay_for_batch
from gossipfl.cluster.privacy.batches.present import Present
from gossipfl.cluster.privacy.earlier_rows import note_first_rows
from gossipfl.cluster.privacy.ledger import (
    ALWAYS,
    BATCH,
    BLANK,
    DEFINED,
    REPORTS,
    ROUNDING,
    SCALES,
    Entry,
    earlier_lines,
)
from gossipfl.cluster.privacy.measured_rows import are_measured
from gossipfl.cluster.privacy.spending import Traces, spent_by
from gossipfl.cluster.privacy.used_rows import PrivacyRecords
from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.row_keys import Keys
from gossipfl.data.schema import Schema

# A row with less of its task's budget would make the whole batch noisy.
LEFT_SHARE_MIN: Final = 1 / 3
# Rows without dates are copies if they repeat known readings this many times as often as those
# repeat each other. That shows only if this share of the known readings is distinct.
BEYOND_CHANCE: Final = 5.0
DISTINCT_SHARE: Final = 0.9
# A log that has lost only its oldest rows is recognised by this many remaining ones.
REMAINING_MIN: Final = 10
_NO_KEYS: Final = np.zeros(0, np.uint64)


def batch_reader(schema: Schema, *, is_defined: bool) -> str:
    """Like `reader_of`, but it outlasts new columns and classes."""
    form = "batches", schema.target, schema.windowing.length, schema.windowing.stride
    return DEFINED * is_defined + hashlib.blake2b(msgpack.packb(form), digest_size=8).hexdigest()


@frozen(eq=False)
class Batch:
    """counted: bool[n], the rows that make its public size.  chosen: bool[n], those that it reads.

    cost, elsewhere: what each row pays, and the most that one has paid before, as mu squared.
    is_drained: bool[n], the lessons whose twins have left them too little.
    """

    counted: Mask
    chosen: Mask
    is_drained: Mask
    cost: float
    elsewhere: float


class NewRows:
    """Call the methods that change it under the lock of the ledger. They can raise StateError.

    skipped: the number of rows without dates that an edit of their log has made known.

    It keeps these arrays in `privacy.rows`:

    known, witnesses: the keys of all known rows, and of those that were present last.
    early: those that another line than its batches can have used.
    only_held: the early ones that only validation rows have had.
    copies, spare: those that were taken for copies, and those that its batches have left out.
    counted, classes: the places of the rows that have counted, and the number of classes then.
    first, lines: the number of the ledger's lines when it first saw rows, and last.
    batch, line, size: the keys of the newest batch, its place in the ledger, and its noised size.
    sizes: the sums of the counts of all batches, and of their noised sizes.
    spent: the most that a row has paid up to the newest batch, and `Batch.elsewhere` of that.
    """

    def __init__(self, records: PrivacyRecords, reader: str, budget: float, tasks: int) -> None:
        """budget: of a row in all these tasks together, as mu squared."""
        self.share = budget / tasks
        self.skipped = 0
        self._records = records
        self.reader = reader
        self._budget = budget
        self._is_only_task = tasks == 1

    def plan(self, rows: Present, *, may_be_edited: bool) -> Batch:
        """The batch that could begin now.

        may_be_edited: False if rows were only appended or sampled since the last call.
        """
        if may_be_edited:
            self._follow_edit(rows)
        if self._has_unknown_lines():
            note_first_rows(self._records, self.reader, rows.spans)
            self._note_early(rows)
        copies = np.union1d(self._find_copies(rows), rows.keys[rows.is_repetition])
        if not np.isin(copies, self.read("copies")).all():
            known = np.union1d(self.read("known"), copies)
            self._write(known=known, copies=np.union1d(self.read("copies"), copies))
        of_others = self._spent_elsewhere(rows)
        left = np.minimum(self.share, self._budget - of_others)
        # Readings may decide which rows are read, but neither the count nor the noise.
        public = np.where(self._repeat_held(rows), self.share, left)
        least = LEFT_SHARE_MIN * self.share
        counted = (public >= least) & ~np.isin(rows.places, self.read("counted"))
        beside_twins = self._budget - self._spent_with(rows, rows.public_twins)
        public = np.where(beside_twins >= least, np.minimum(public, beside_twins), public)
        cost = float(public[counted].min(initial=self.share))
        # With other rows, the span of the batch would change the counts of other tasks.
        may_join = left >= cost if self._is_only_task else counted
        with_twins = self._spent_with(rows, rows.twins)
        can_pay = with_twins + cost <= self._budget * (1 + ROUNDING)
        chosen = may_join & can_pay & self._are_unused(rows) & ~rows.is_blank
        elsewhere = float(np.maximum(of_others, with_twins)[chosen].max(initial=0))
        return Batch(counted, chosen, self._budget - with_twins < least, cost, elsewhere)

    def enter(self, rows: Present, batch: Batch, of_sums: float, size: int) -> int:
        """Like `pay_for_batch`. A crash in between leaves a paid batch without rows.

        size: see `estimate_usable`.
        """
        keys = rows.keys[batch.chosen]
        spare = np.setdiff1d(rows.keys[self._are_unused(rows)], keys)
        counted = batch.counted | np.isin(rows.places, self.read("counted"))
        of_all, of_usable = self.read("sizes").tolist() or (0, 0)
        spent = np.array([self.most_spent(), batch.elsewhere])
        span = Traces(rows.spans).span_of(batch.counted | batch.chosen)
        kind = BATCH if keys.size else BLANK
        line = pay_for_batch(self._records.book, batch.cost, of_sums, self.reader, span, kind)
        self._note_known(
            rows,
            _NO_KEYS,
            spare=spare,
            counted=rows.places[counted],
            batch=keys,
            line=_as_array(line),
            size=_as_array(size),
            sizes=_as_array(of_all + int(batch.counted.sum()), of_usable + size),
            spent=spent.view(np.uint64),
        )
        return line

    def count_earlier(self, rows: Present) -> int:
        """The number of rows that count as spent in another ledger."""
        is_spent = self._cost(earlier_lines(self._records.book.account.entries), rows) > 0
        return int(np.count_nonzero(is_spent & np.isin(rows.keys, self.read("early"))))

    def follow_classes(self, classes: int) -> None:
        """With a new class, all rows count again, because blank ones can have it."""
        former = self._number("classes")
        if former is not None and classes > former and self.read("counted").size:
            sizes = self.read("sizes").tolist() or (0, 0)
            self._write(counted=_NO_KEYS, sizes=_as_array(0, sizes[1]), classes=_as_array(classes))
        elif classes != former:
            self._write(classes=_as_array(classes))

    def weight(self, rows: int) -> int:
        """This public number of rows, without the blank share that noised sizes have shown."""
        of_all, of_usable = self.read("sizes").tolist() or (0, 0)
        return math.ceil(rows * min(1, of_usable / of_all)) if of_all else rows

    @property
    def size(self) -> int:
        """That of the newest batch."""
        return self._number("size") or len(self.read("batch"))

    @property
    def spent(self) -> tuple[float, float]:
        """See the array of this name."""
        before, elsewhere = self.read("spent").view(np.float64).tolist() or (0.0, 0.0)
        return before, elsewhere

    def most_spent(self) -> float:
        """The largest mu squared of any row, after the last step of the newest batch."""
        before, elsewhere = self.spent
        line = self._newest_line()
        if line is None:
            return before
        return max(before, elsewhere + BatchBudget(self._records.book, line).cost)

    def newest(self, rows: Present) -> tuple[int, Mask] | None:
        """The last result of `enter`, and the rows of that batch."""
        line = self._newest_line()
        if line is None:
            return None
        return line, np.isin(rows.keys, self.read("batch")) & ~rows.is_blank

    def _newest_line(self) -> int | None:
        line = self._number("line")
        entries = self._records.book.account.entries
        is_listed = line is not None and line < len(entries) and entries[line].reader == self.reader
        return line if is_listed else None

    def _has_unknown_lines(self) -> bool:
        lines = self._number("lines")
        later = self._records.book.account.entries[lines:]
        return lines is None or any(entry.course != REPORTS for entry in later)

    def _note_early(self, rows: Present) -> None:
        known = self.read("known")
        held = np.union1d(self.read("only_held"), np.setdiff1d(rows.held, known))
        self._note_known(
            rows,
            rows.held,
            early=np.union1d(known, np.append(rows.keys, rows.held)),
            only_held=np.setdiff1d(held, rows.keys),
            spare=self._spare_after_lines(),
        )

    def _repeat_held(self, rows: Present) -> Mask:
        """bool[n]: later rows that seem early only because a validation row has their readings."""
        repeats = np.isin(rows.keys, self.read("only_held")) & ~rows.is_dated
        return np.asarray(repeats & self._is_only_task)  # with several, all rows pay alike

    def _spare_after_lines(self) -> Keys:
        """An older copy of `privacy.rows` does not know what later batches have read."""
        later = self._records.book.account.entries[self._number("lines") :]
        return _NO_KEYS if any(x.reader == self.reader for x in later) else self.read("spare")

    def _note_known(self, rows: Present, held: Keys, **more: Keys) -> None:
        lines = _as_array(len(self._records.book.account.entries))
        if self._number("first") is None:
            more["first"] = lines
        known = np.union1d(self.read("known"), np.concatenate([rows.keys, held]))
        self._write(known=known, witnesses=rows.keys, lines=lines, **more)

    def _follow_edit(self, rows: Present) -> None:
        """If a known row is gone, any other one can be its corrected form."""
        witnesses = self.read("witnesses")
        remains = np.isin(witnesses, np.concatenate([rows.keys, rows.held]))
        if remains.all():
            return
        places = np.flatnonzero(np.isin(rows.keys, witnesses))
        is_rolling = len(places) >= REMAINING_MIN and remains[remains.argmax() :].all()
        doubtful = rows.keys[: places[-1] + 1] if is_rolling else rows.keys
        known = self.read("known")
        suspects = np.append(doubtful, rows.held)
        early = self.read("early")
        if np.isin(witnesses[~remains], early).any():
            early = np.union1d(early, suspects)
        counted = self.read("counted")
        if counted.size:  # an edit begins no batch
            counted = np.union1d(counted, np.setdiff1d(doubtful, rows.keys[rows.is_dated]))
        self._write(
            known=np.union1d(known, suspects),
            witnesses=doubtful,
            early=early,
            counted=counted,
            spare=np.intersect1d(self.read("spare"), rows.keys[rows.is_dated]),
        )
        if self._records.book.account.entries and not is_rolling:
            self.skipped += int(np.count_nonzero(~np.isin(rows.keys, known) & ~rows.is_dated))

    def _find_copies(self, rows: Present) -> Keys:
        """The keys of new rows that repeat known ones, as in a sorted or copied file."""
        known = self.read("known")
        is_known = np.isin(rows.keys, known)
        repeats = ~is_known & np.isin(rows.unnumbered, known)
        is_original = is_known & ~rows.is_blank & ~np.isin(rows.keys, self.read("copies"))
        is_first = (rows.keys == rows.unnumbered)[is_original]
        distinct = is_first.mean() if is_first.size else 1.0
        fewer = min(is_known.sum(), np.count_nonzero(~is_known))
        by_chance = BEYOND_CHANCE * (1 - distinct) * fewer
        is_copy = distinct >= DISTINCT_SHARE and repeats.sum() > by_chance
        return rows.keys[repeats] if is_copy else _NO_KEYS

    def _are_unused(self, rows: Present) -> Mask:
        """bool[n]: the rows that no batch of this task can have read, and that copy no other."""
        entries = self._records.book.account.entries[self._number("first") :]
        batches = [entry for entry in entries if entry.reader == self.reader]
        is_used = np.isin(rows.keys, self.read("known")) & (self._cost(batches, rows) > 0)
        is_used &= ~np.isin(rows.keys, self.read("spare"))
        return np.asarray(~is_used & ~np.isin(rows.keys, self.read("copies")))

    def _spent_elsewhere(self, rows: Present) -> Float64Array:
        """f64[n], in all other lines than the batches of this task."""
        others = self._other_lines()
        of_early = self._cost(others, rows)
        if not self._is_only_task:  # another task can read a row sooner
            return of_early
        dated = [entry for entry in others if entry.span != ALWAYS]
        of_later = rows.is_dated * self._cost(dated, rows)
        of_scales = [entry for entry in others if entry.span == ALWAYS and entry.course == SCALES]
        of_later += are_measured(self._records.rows, rows.spans) * self._cost(of_scales, rows)
        return np.where(np.isin(rows.keys, self.read("early")), of_early, of_later)

    def _spent_with(self, rows: Present, twins: Float64Array | None) -> Float64Array:
        """Like `_spent_elsewhere`, for lessons together with these twins. 0 for all other rows."""
        if twins is None or not twins.size:
            return np.zeros(len(rows.keys))
        traces = Traces(rows.spans, twins=twins)
        spent = spent_by(self._other_lines(), self._records.rows, self.reader, traces)
        return np.asarray(spent * np.isfinite(twins).any(axis=1))

    def _other_lines(self) -> list[Entry]:
        entries = self._records.book.account.entries
        first = self._number("first") or 0
        return entries[:first] + [x for x in entries[first:] if x.reader != self.reader]

    def _cost(self, entries: list[Entry], rows: Present) -> Float64Array:
        return spent_by(entries, self._records.rows, self.reader, Traces(rows.spans))

    def read(self, name: str) -> Keys:
        return self._records.rows.read(f"{self.reader} {name}")

    def _number(self, name: str) -> int | None:
        return next(map(int, self.read(name)), None)

    def _write(self, **arrays: Keys) -> None:
        self._records.rows.update({f"{self.reader} {name}": x for name, x in arrays.items()})


def _as_array(*numbers: int) -> Keys:
    return np.array(numbers, np.uint64)
