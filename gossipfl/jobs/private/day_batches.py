"""Begins a batch whenever enough days have ended. No row decides when, or what it weighs."""

import math
from typing import TYPE_CHECKING

import numpy as np

from gossipfl.cluster.privacy.accountant import epsilon_of
from gossipfl.cluster.privacy.batches.budget import BatchBudget
from gossipfl.cluster.privacy.batches.days import (
    DAYS_MIN,
    TEACHING_S,
    NewDays,
    OpenDays,
    ended_days,
)
from gossipfl.cluster.privacy.ledger import ROUNDING
from gossipfl.cluster.privacy.spending import reader_of
from gossipfl.cluster.privacy.units import Units
from gossipfl.common.arrays import Mask
from gossipfl.data.dataset import Dataset, file_number, mixed_rows
from gossipfl.data.preprocessing.blanks import with_far_blank, without_blanks
from gossipfl.data.row_keys import Keys, example_keys
from gossipfl.data.sampling.days import days_of_rows
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.private.batches import Batches
from gossipfl.jobs.private.summaries import NoisedSummaries

if TYPE_CHECKING:
    from gossipfl.fleet.status import BatchStatus


class DayBatches(Batches):
    """All rows that the device's machines have of one day are a unit."""

    def __init__(
        self,
        context: JobContext,
        peers: Peers,
        *,
        model: NodeModel,
        summaries: NoisedSummaries | None,
    ) -> None:
        super().__init__(context, peers, model=model, summaries=summaries)
        schema = self._manifest.schema
        self._days = NewDays(
            self._records,
            schema.target,
            self._manifest.privacy.budget,
            context.environment.random_bytes,
            len(context.manifests),
        )
        self._form = int(file_number(reader_of(schema, is_defined=False)))
        self._has_looked = False
        self._open: OpenDays | None = None  # until the first batch may begin
        sources = context.job.sources.values()
        has_file = all(each.has_rows_in_files and not each.is_live for each in sources)
        self._awaits_history = not (has_file or self._days.used)
        self._copies = 0
        self._weigh()

    async def _attend(self) -> None:
        if self._awaits_history:
            self._awaits_history = self._context.environment.start.running_s() < TEACHING_S
            self._context.progress.announce_public("the first batch waits for a history")
        await super()._attend()

    def _why_held(self) -> str:
        reason = super()._why_held()
        if self._awaits_history and not reason:
            return "the node's first minute is over, in which a history can arrive"
        return reason

    def _clock(self) -> float:
        return self._context.environment.wall_clock()

    def _weigh(self) -> None:
        self._learner.public_count = max(1, self._days.used)

    @property
    def epsilon(self) -> float:
        if self._is_learning and self._days.used == self._learner.rows:  # the first batch
            return super().epsilon
        return epsilon_of(math.sqrt(self._days.most_spent()))

    def _read_rows(self) -> Dataset | None:
        parts = []
        count = 0
        for name, source in self._inputs.machines.items():
            samples = source.readings.days
            assert samples is not None
            copies = self._inputs.lesson_history(name).find_copies()
            samples.remove_moments(copies)
            parts += samples.parts()
            count += len(copies)
        self._copies = count
        rows = mixed_rows(parts)
        return without_blanks(rows and with_far_blank(rows, self._manifest.schema))

    @property
    def _waiting(self) -> int:
        """Negative while the present day is spent."""
        if self._open is None:
            return 0
        return self._open.count + ended_days(self._clock()) - self._open.end

    def _must_look(self, *, may_begin: bool) -> bool:
        is_due = self._open is None or self._waiting >= DAYS_MIN
        return not self._has_looked or (may_begin and is_due)

    def _look(self, *, may_begin: bool) -> None:
        now_s = self._clock()
        if not self._has_looked:
            rows = self._read_rows()
            with self._records.book.lock:
                self._days.note_foreign_lines(days_of_rows(rows), now_s)
                if self._days.used:
                    self._open = self._days.find_open(days_of_rows(rows), now_s)
            self._resume(rows)
            self._has_looked = True
        if may_begin and not self._is_learning:
            self._begin_if_due(now_s)

    def _begin_if_due(self, now_s: float) -> None:
        with self._records.book.lock:  # another task can keep and spend the twins of lessons
            present = self._read_rows()
            days = days_of_rows(present)
            self._inputs.keep_lessons()
            self._open = self._days.find_open(days, now_s)
            if self._open.count < DAYS_MIN:
                return
            # A history can have arrived since it was counted.
            due = self._days.find_open(days, now_s, recounts=True)
            if due.end <= due.first:  # the clock was set back, or the count took their last budget
                return
            rows = _take(present, self._days.choose(days, due))
            units = Units(days_of_rows(rows), max(DAYS_MIN, due.count))
            of_sums = due.budget * self._summaries.share(units.count) if self._summaries else 0.0
            line = self._days.enter(due, units.count, of_sums, self._form, _keys(rows))
            self._open = self._days.find_open(days, now_s)
        self._weigh()
        self._close_before(due.end)
        if self._summaries is not None and of_sums:
            self._summaries.add(rows, of_sums, units)
        self._begin(self._open_budget(line, due), rows, units)

    def _resume(self, present: Dataset | None) -> None:
        batch = self._days.newest()
        if batch is None:
            return
        self._close_before(batch.days.end)
        chosen = self._days.choose(days_of_rows(present), batch.days)
        # Other columns change all keys. The days have paid for any of their rows.
        if batch.form == self._form:
            chosen &= np.isin(_keys(present), batch.keys)
        rows = _take(present, chosen)
        budget = self._open_budget(batch.line, batch.days)
        # A definition can have lowered epsilon since the batch began.
        if budget.cost <= self._manifest.privacy.budget * (1 + ROUNDING):
            self._begin(budget, rows, Units(days_of_rows(rows), batch.days.count))

    def _close_before(self, day: int) -> None:
        for source in self._inputs.machines.values():
            assert source.readings.days is not None
            source.readings.days.close_before(day)

    def _open_budget(self, line: int, days: OpenDays) -> BatchBudget:
        budget = BatchBudget(self._records.book, line)
        budget.elsewhere = self._days.most_spent(days.first) - budget.cost
        return budget

    def _count(self) -> "BatchStatus":
        from gossipfl.fleet.status import BatchStatus

        learning = self._learner.rows if self._is_learning else 0
        missing = None if self._open is None else max(0, DAYS_MIN - self._waiting)
        until = self._why_held()
        if missing:
            until = f"{missing:,} more {'day has' if missing == 1 else 'days have'} ended"
        if self._problem:
            until = f"this is fixed: {self._problem}"
        return BatchStatus(
            task=self._manifest.task_name,
            used_rows=self._days.used - learning,
            learning_rows=learning,
            waiting_rows=max(0, self._waiting),
            until=until or "the next round",
            per=self._manifest.privacy.per,
            missing_days=missing,
            repeated_lessons=self._copies,
            first_day=_date(self._open.first) if self._open and self._open.first else None,
        )


def _date(day: int) -> str:
    return str(np.datetime64(day, "D"))


def _take(rows: Dataset | None, chosen: Mask) -> Dataset | None:
    return rows.take(np.flatnonzero(chosen)) if rows and chosen.any() else None


def _keys(rows: Dataset | None) -> Keys:
    return np.zeros(0, np.uint64) if rows is None else example_keys(rows)
