"""Rows that can have spent their budget on a former device, or in a lost or restored ledger.

One line of the ledger takes all their budget. Its course has the time of that start. Each task
notes the date of the newest among its first rows, so that later rows do not pay for the line.
"""

import math
from typing import Final

import numpy as np

from gossipfl.cluster.privacy.ledger import (
    EARLIER,
    OF_DAYS,
    Account,
    Book,
    Entry,
    Span,
    earlier_lines,
)
from gossipfl.cluster.privacy.used_rows import PrivacyRecords, UsedRows
from gossipfl.common.arrays import Float64Array
from gossipfl.common.time_units import DAY_S

ADVICE: Final = "If no device has learnt them, start once with --unused-rows"


def spend_earlier(book: Book, budget: float, now_s: float, kind: str = EARLIER) -> None:
    """Raises StateError."""
    book.enter(f"{kind}{len(book.account.entries)}-{int(now_s)}", budget)


def start_of(account: Account) -> float:
    """The Unix time of the newest such line, or -inf."""
    times = (entry.course.rpartition("-")[2] for entry in earlier_lines(account.entries))
    return max(map(float, times), default=-math.inf)


def note_first_rows(records: PrivacyRecords, reader: str, spans: Float64Array) -> None:
    """spans: see `Dataset`. Call it under the lock of the ledger. Raises StateError."""
    newest = np.array([spans[np.isfinite(spans)].max(initial=0)]).view(np.uint64)
    for entry in earlier_lines(records.book.account.entries):
        name = f"{entry.course} {reader}"
        if spans.size and records.rows.rows_of(name) is None:
            records.rows.update({name: newest})


def span_for(entry: Entry, used: UsedRows, reader: str) -> Span:
    """The span of any line, for the task with this reader."""
    if entry.reader.startswith(OF_DAYS):  # its lessons can have arrived until it was entered
        return -math.inf, entry.span[1] + 2 * DAY_S
    newest = used.rows_of(f"{entry.course} {reader}")
    return entry.span if newest is None else (-math.inf, float(newest.view(np.float64)[0]))
