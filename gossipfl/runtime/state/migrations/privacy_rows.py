"""Adds the arrays that `privacy.rows` of releases 0.9 to 0.13 lacks.

They are computed from the rows and lessons that the device has. So a job calls `migrate` when it
has read these, under the lock of the ledger, and before it begins or resumes a batch. The ledger
itself never changes.

Each update replaces the whole file. The array that shows a finished step is written last, so the
next start repeats a step after a crash or a full disk.
"""

from collections.abc import Sequence

import numpy as np
from attrs import evolve

from gossipfl.cluster.privacy.batches.budget import BatchBudget
from gossipfl.cluster.privacy.batches.new_rows import NewRows
from gossipfl.cluster.privacy.batches.present import Present
from gossipfl.cluster.privacy.ledger import ALWAYS, REPORTS
from gossipfl.cluster.privacy.logged_lessons import LOG
from gossipfl.cluster.privacy.repeated_lessons import LessonHistory
from gossipfl.cluster.privacy.spending import Traces, spent_by
from gossipfl.cluster.privacy.used_rows import PrivacyRecords
from gossipfl.data.dataset import Dataset
from gossipfl.data.row_keys import Keys

# The lessons of a machine, and its training rows.
Machine = tuple[LessonHistory, Dataset | None]


def migrate(
    records: PrivacyRecords, task: NewRows, rows: Present, machines: Sequence[Machine]
) -> None:
    """Completes the arrays of one task and of its machines. Raises StateError."""
    used = records.rows
    known = task.read("known")
    if known.size and not task.read("early").size:
        arrays = _find_arrays_of_batches(records, task, rows, machines)
        used.update({f"{task.reader} {name}": array for name, array in arrays.items()})
    for history, _ in machines:
        # No earlier release kept the rows of a log. Those up to 0.10 also lack marks of lessons.
        has_read = known.size or history.marks.kept
        if has_read and used.rows_of(LOG + history.marks.store) is None:
            history.keep(used)


def _find_arrays_of_batches(
    records: PrivacyRecords, task: NewRows, rows: Present, machines: Sequence[Machine]
) -> dict[str, Keys]:
    """The arrays that release 0.9 lacks. `NewRows` describes them."""
    known = task.read("known")
    # Blank rows are numbered too now, so equal readings can have other keys than before.
    is_shifted = np.isin(rows.unnumbered, rows.unnumbered[rows.is_blank])
    known = np.union1d(known, rows.keys[is_shifted & np.isin(rows.unnumbered, known)])
    entries = records.book.account.entries
    batches = [entry for entry in entries if entry.reader == task.reader]
    has_paid = spent_by(batches, records.rows, task.reader, Traces(rows.spans)) > 0
    counted = rows.places[(np.isin(rows.keys, known) | rows.is_blank) & has_paid]
    before = _spent_by_repeated(records, task.reader, machines)
    elsewhere = 0.0
    if (newest := task.newest(rows)) is not None:  # each batch took all that was left
        line, _ = newest
        if batches[0] is not entries[line]:
            before = max(before, task.share)
        elsewhere = max(0.0, task.share - BatchBudget(records.book, line).cost)
    return {
        "known": known,
        "early": known,
        "only_held": np.setdiff1d(rows.held, rows.keys),
        "counted": counted,
        "sizes": np.array([len(counted), len(counted)], np.uint64),
        "spent": np.array([before, elsewhere], np.float64).view(np.uint64),
    }


def _spent_by_repeated(records: PrivacyRecords, reader: str, machines: Sequence[Machine]) -> float:
    """The most that a lesson has paid. Release 0.9 learnt it as often as it was taught."""
    entries = [entry for entry in records.book.account.entries if entry.course != REPORTS]
    first = next((entry for entry in entries if entry.reader == reader), None)
    if first is None:
        return 0.0
    # The scales are from the rows of the first batch.
    lines = [evolve(x, span=first.span) if x.span == ALWAYS else x for x in entries]
    spent = (history.most_spent(lines, rows) for history, rows in machines if rows)
    return max(spent, default=0.0)
