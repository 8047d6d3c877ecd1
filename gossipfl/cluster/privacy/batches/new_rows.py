"""Decides which rows of a task still have a budget, and enters them as a batch.

A row is recognised by its time, or without one by its readings. Neither changes with its label.
A *known* row pays for each line of the ledger that can have used it. So it is always safe to take a
row for known, and in doubt all present rows become so.
"""

import hashlib
from collections.abc import Mapping
from typing import Final

import msgpack
import numpy as np

from gossipfl.cluster.privacy.batches.budget import pay_for_batch
from gossipfl.cluster.privacy.ledger import ALWAYS, DEFINED, REPORTS, Entry
from gossipfl.cluster.privacy.spending import Traces, spent_by
from gossipfl.cluster.privacy.used_rows import PrivacyRecords, hash_cells
from gossipfl.common.arrays import Exact, Flags
from gossipfl.common.records import frozen
from gossipfl.data.dataset import Dataset
from gossipfl.data.known_rows import Keys, mixed
from gossipfl.data.sampling.origin import unique_keys
from gossipfl.data.sampling.stamps import file_number, moments_of_rows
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
class Present:
    """What identifies the n training rows of all machines, one machine after the other.

    keys: u64[n]. Equal readings are numbered, so an appended row is new whatever it says.
    unnumbered: u64[n], without these numbers.  spans: see `Dataset`.
    held: the keys of the validation rows. An edit can make them training rows.
    """

    keys: Keys
    unnumbered: Keys
    spans: Exact
    held: Keys

    @classmethod
    def of(cls, machines: Mapping[str, Dataset], held: Mapping[str, Dataset]) -> "Present":
        parts = [_identify(name, rows) for name, rows in machines.items()]
        keys, unnumbered, spans = (np.concatenate(arrays) for arrays in zip(*parts, strict=True))
        of_held = [_identify(name, rows)[0] for name, rows in held.items()]
        return cls(keys, unnumbered, spans, np.concatenate([_NO_KEYS, *of_held]))

    @property
    def is_dated(self) -> Flags:
        return np.asarray(np.isfinite(self.spans[:, 0]))


def _identify(machine: str, rows: Dataset) -> tuple[Keys, Keys, Exact]:
    spans = Traces.of(rows).spans
    first, last = spans.T.copy().view(np.uint64)
    of_times = mixed(mixed(first) ^ last)
    of_readings = hash_cells(rows.features) ^ np.uint64(file_number(machine))
    order = np.arange(len(rows))
    if rows.stamps is not None:  # a sample has another order
        order = np.argsort(moments_of_rows(rows), kind="stable")
    numbered = np.empty_like(of_readings)
    numbered[order] = unique_keys(of_readings[order])
    is_dated = np.isfinite(spans[:, 0])
    return np.where(is_dated, of_times, numbered), np.where(is_dated, of_times, of_readings), spans


class NewRows:
    """Call `budgets` and `enter` under the lock of the ledger. They can raise StateError.

    skipped: the number of rows without dates that an edit of their log has made known.

    It keeps these arrays in `privacy.rows`:

    known, witnesses: the keys of all known rows, and of those that were present last.
    copies: the keys of the known rows that were taken for copies.
    first, lines: the number of the ledger's lines when it first saw rows, and last.
    batch, line: the keys of the newest batch, and its place in the ledger.
    """

    def __init__(self, records: PrivacyRecords, reader: str, budget: float, tasks: int) -> None:
        """budget: of a row in all these tasks together, as mu squared."""
        self.share = budget / tasks
        self.skipped = 0
        self._records = records
        self._reader = reader
        self._budget = budget
        self._is_only_task = tasks == 1

    def budgets(self, rows: Present, *, may_be_edited: bool) -> Exact:
        """f64[n]: what each row can pay for the next batch, or 0.

        may_be_edited: False if rows were only appended or sampled since the last call.
        """
        if self._has_unknown_lines():
            self._note_known(rows, rows.held)
        elif may_be_edited:
            self._follow_edit(rows)
        if (copies := self._find_copies(rows)).size:
            known = np.union1d(self._read("known"), copies)
            self._write(known=known, copies=np.union1d(self._read("copies"), copies))
        of_task, of_others = self._spent(rows)
        left = np.minimum(self.share, self._budget - of_others)
        return np.where((of_task == 0) & (left >= LEFT_SHARE_MIN * self.share), left, 0.0)

    def enter(self, rows: Present, chosen: Flags, cost: float, of_sums: float) -> int:
        """Like `pay_for_batch`. A crash in between leaves a paid batch without rows."""
        span = Traces(rows.spans).span_of(chosen)
        line = pay_for_batch(self._records.book, cost, of_sums, self._reader, span)
        self._note_known(rows, _NO_KEYS, batch=rows.keys[chosen], line=_as_array(line))
        return line

    def newest(self, rows: Present) -> tuple[int, Flags] | None:
        """The last result of `enter`, and the rows of that batch."""
        line = self._number("line")
        entries = self._records.book.account.entries
        if line is None or line >= len(entries) or entries[line].reader != self._reader:
            return None
        return line, np.isin(rows.keys, self._read("batch"))

    def spent_elsewhere(self, rows: Present, chosen: Flags) -> float:
        """The most that a chosen row has spent outside this task's batches."""
        return float(self._spent(rows)[1][chosen].max())

    def _has_unknown_lines(self) -> bool:
        lines = self._number("lines")
        later = self._records.book.account.entries[lines:]
        return lines is None or any(entry.course != REPORTS for entry in later)

    def _note_known(self, rows: Present, held: Keys, **more: Keys) -> None:
        lines = _as_array(len(self._records.book.account.entries))
        if self._number("first") is None:
            more["first"] = lines
        known = np.union1d(self._read("known"), np.concatenate([rows.keys, held]))
        self._write(known=known, witnesses=rows.keys, lines=lines, **more)

    def _follow_edit(self, rows: Present) -> None:
        """If a known row is gone, any other one can be its corrected form."""
        witnesses = self._read("witnesses")
        remains = np.isin(witnesses, np.concatenate([rows.keys, rows.held]))
        if remains.all():
            return
        places = np.flatnonzero(np.isin(rows.keys, witnesses))
        is_rolling = len(places) >= REMAINING_MIN and remains[remains.argmax() :].all()
        doubtful = rows.keys[: places[-1] + 1] if is_rolling else rows.keys
        known = self._read("known")
        self._write(known=np.union1d(known, np.append(doubtful, rows.held)), witnesses=doubtful)
        if self._records.book.account.entries and not is_rolling:
            self.skipped += int(np.count_nonzero(~np.isin(rows.keys, known) & ~rows.is_dated))

    def _find_copies(self, rows: Present) -> Keys:
        """The keys of new rows that repeat known ones, as in a sorted or copied file."""
        known = self._read("known")
        is_known = np.isin(rows.keys, known)
        repeats = ~is_known & np.isin(rows.unnumbered, known)
        is_original = is_known & ~np.isin(rows.keys, self._read("copies"))
        is_first = (rows.keys == rows.unnumbered)[is_original]
        distinct = is_first.mean() if is_first.size else 1.0
        fewer = min(is_known.sum(), np.count_nonzero(~is_known))
        by_chance = BEYOND_CHANCE * (1 - distinct) * fewer
        is_copy = distinct >= DISTINCT_SHARE and repeats.sum() > by_chance
        return rows.keys[repeats] if is_copy else _NO_KEYS

    def _spent(self, rows: Present) -> tuple[Exact, Exact]:
        """f64[n] in the batches of this task, and in all other lines."""
        entries = self._records.book.account.entries
        first = self._number("first") or 0
        batches = [entry for entry in entries[first:] if entry.reader == self._reader]
        others = entries[:first] + [x for x in entries[first:] if x.reader != self._reader]
        is_known = np.isin(rows.keys, self._read("known"))
        of_others = self._cost(others, rows)
        # A row that is not known has arrived after all lines. Another task can read it sooner.
        if self._is_only_task:
            dated = [entry for entry in others if entry.span != ALWAYS]
            of_new = rows.is_dated * self._cost(dated, rows)
            of_others = np.where(is_known, of_others, of_new)
        return is_known * self._cost(batches, rows), of_others

    def _cost(self, entries: list[Entry], rows: Present) -> Exact:
        return spent_by(entries, self._records.rows, self._reader, Traces(rows.spans))

    def _read(self, name: str) -> Keys:
        keys = self._records.rows.rows_of(f"{self._reader} {name}")
        return _NO_KEYS if keys is None else keys

    def _number(self, name: str) -> int | None:
        return next(map(int, self._read(name)), None)

    def _write(self, **arrays: Keys) -> None:
        self._records.rows.update({f"{self._reader} {name}": x for name, x in arrays.items()})


def _as_array(number: int) -> Keys:
    return np.array([number], np.uint64)
