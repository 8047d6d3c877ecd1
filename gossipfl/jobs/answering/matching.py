"""Matches the recorded answers of a node with the rows that it has now."""

from bisect import bisect_left
from collections.abc import Collection, Sequence

import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray, Mask
from gossipfl.data.dataset import is_time, moments_of_rows
from gossipfl.data.schema import Schema
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.learning.answers.record import Record
from gossipfl.learning.answers.table import Answers


def has_added_readings(inputs: TrainingData, schema: Schema, added: Collection[str]) -> bool:
    """Whether this device has a text or a column that is newer than its answers."""
    for name in added:
        place = schema.row_names.index(name) - schema.width
        for rows in inputs.kept():
            readings = rows.features[:, place]
            if (readings == 1).any() if name in schema.text_names else np.ptp(readings):
                return True
    return False


def find_outdated(inputs: TrainingData, answers: Answers, *, is_start: bool) -> Mask:
    """The answers whose rows were corrected or deleted, also while the node was stopped."""
    parts = inputs.kept()
    if not len(answers) or not parts:
        return np.zeros(len(answers), np.bool_)
    moments = np.concatenate([moments_of_rows(rows) for rows in parts])
    targets = np.concatenate([rows.targets.reshape(len(rows), -1) for rows in parts])
    is_near = np.isin(moments, answers.moments)
    near = zip(moments[is_near], targets[is_near].astype(np.float32), strict=True)
    present = {(moment, target.tobytes()) for moment, target in near}
    given = zip(answers.moments, answers.targets, strict=True)
    is_missing = np.array([(at, target.tobytes()) not in present for at, target in given])
    if inputs.is_sample:  # a missing row can also have been dropped for lack of room
        is_missing &= np.isin(answers.moments, moments) | _were_removed(inputs, answers.moments)
    # Earlier rows have left with a rotated log.
    is_outdated = is_missing & (answers.moments >= moments.min())
    # Without dates, an answer cannot be matched with its row.
    return np.where(is_time(answers.moments), is_outdated, not is_start)


def _were_removed(inputs: TrainingData, moments: Float64Array) -> Mask:
    """The moments that lie between rows which a file has lost."""
    spans = [rows.readings.removed_span for rows in inputs.machines.values()]
    within = [(first <= moments) & (moments <= last) for first, last in spans]
    return np.asarray(np.any(within, axis=0))


def count_recent(
    inputs: TrainingData, record: Record, moments: Sequence[Float64Array], unanswered: int = 0
) -> int:
    """`Change.rows` for rows with these moments, which can lack the newest held-out ones.

    It has to be exact: a row on the wrong side of a change is an outlier of that size.
    """
    since_change = record.rows_since_change
    count = inputs.count_kept(since_change + unanswered) if since_change else 0
    if not count:
        return 0
    kept = np.concatenate([*map(moments_of_rows, inputs.kept_once())])
    first = np.sort(kept)[-count]
    return min(count, sum(int((part >= first).sum()) for part in moments))


def count_seen(inputs: TrainingData, moments: Sequence[Float64Array], recent: int) -> int:
    """The reverse of `count_recent`: how many rows the newest `recent` of these stand for."""
    if not recent:
        return 0
    first = np.sort(np.concatenate(moments))[-recent]
    kept = sum(int((moments_of_rows(rows) >= first).sum()) for rows in inputs.kept_once())
    return bisect_left(range(2**31 - 1), kept, key=inputs.count_kept)


def learner_moments(inputs: TrainingData) -> list[Float64Array]:
    """The moments of the training rows, and those of the held-out ones."""
    parts = inputs.train, inputs.held_back
    return [moments_of_rows(rows) for rows in parts if rows]


def learner_order(inputs: TrainingData) -> IndexArray | None:
    """See `History.order`."""
    moments = learner_moments(inputs)
    return np.argsort(np.concatenate(moments), kind="stable") if moments else None
