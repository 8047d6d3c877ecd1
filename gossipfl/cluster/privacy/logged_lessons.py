"""Finds the rows that are both in a machine's log and among its lessons, by the rules of twins.

The copy that a mechanism can have read first keeps its budget, or else that of the log.
"""

from typing import Final

import numpy as np

from gossipfl.cluster.privacy.lesson_marks import Marks, find_first, find_places, only
from gossipfl.cluster.privacy.twin_lessons import by_all
from gossipfl.cluster.privacy.used_rows import UsedRows
from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.dataset import Dataset, is_time, moments_of_rows
from gossipfl.data.preprocessing.blanks import are_blank
from gossipfl.data.recipe import CALENDAR
from gossipfl.data.row_keys import Keys, hash_cells
from gossipfl.data.sampling.readings import Readings

# These precede the name of a store in `privacy.rows`. The first array has the rows of the log that
# can have been read, as from `_describe`. The second has each kept lesson's arrival, whether it
# repeats such a row, and its hash. The hash stays after a withdrawal.
LOG: Final = "log "
TAUGHT: Final = "taught "


def find_doubles(
    used: UsedRows, marks: Marks, readings: Readings | None
) -> tuple[Float64Array, dict[str, Keys]]:
    """The moments of the copies without a budget, and the arrays that make this choice last."""
    if readings is None:
        return np.zeros(0), {}
    days = readings.days
    parts = [*filter(None, readings.with_blanks()), *(days.parts() if days else ())]
    moments = np.concatenate([[], *map(moments_of_rows, parts)])
    rows = np.concatenate([np.zeros((0, 3), np.uint64), *map(_describe, parts)])
    taught = used.read(TAUGHT + marks.store).reshape(-1, 3)
    known = taught[:, 0].copy().view(np.float64)
    pool = np.concatenate([rows[:, 2], taught[:, 2], np.zeros(1, np.uint64)])
    hashes = pool[find_places(np.append(moments, known), marks.arrivals)]
    # With days, no lesson counts as part of a list, so coarse readings match none.
    arrivals = None if days else marks.arrivals
    lessons = Marks.of_rows(marks["time"] // 1000, hashes, marks["is_fine"], arrivals)
    is_logged = find_places(marks.arrivals, moments) < 0
    log = rows[is_logged]
    earlier = used.read(LOG + marks.store).reshape(-1, 3)
    is_double = np.isin(marks.arrivals, known[taught[:, 1] > 0])
    is_double |= _match(lessons, earlier)[0]
    is_first = (np.arange(len(marks)) < marks.kept) & ~is_double
    _, is_taught = _match(lessons.among(is_first), log)
    log[is_taught, 2] = 0
    is_double |= _match(lessons, log)[0]
    taught = np.column_stack([marks.arrivals.view(np.uint64), is_double, hashes])
    log = np.unique(np.concatenate([earlier, log]), axis=0)
    arrays = {LOG + marks.store: log.ravel(), TAUGHT + marks.store: taught.ravel()}
    return np.append(marks.arrivals[is_double], moments[is_logged][is_taught]), arrays


def find_twins(used: UsedRows, marks: Marks, other: Marks, rows: Dataset) -> Float64Array:
    """f64[m]: when another task has had each lesson in its log, or each row of the log as a lesson.

    Only times can show that, because the tasks have different inputs. NaN stands for no twin.
    """
    places = find_places(marks.arrivals, moments_of_rows(rows))
    log = used.read(LOG + other.store).reshape(-1, 3)
    in_log = np.append(find_first([marks["time"] // 1000], [log[:, 0]]), len(log))[places]
    in_lessons = find_first([_describe(rows)[:, 0]], [other["time"] // 1000])
    logged = np.append(log[:, 1].view(np.float64), np.nan)[in_log]
    return np.where(places >= 0, logged, np.append(other.arrivals, np.nan)[in_lessons])


def _describe(rows: Dataset) -> Keys:
    """u64[n, 3]: Unix seconds or 0, the bits of the time in the file, and a hash or 0 if blank."""
    assert rows.spans is not None
    moments = moments_of_rows(rows)
    seconds = np.where(is_time(moments), moments, 0).astype(np.uint64)
    # A lesson without a time has the calendar of its arrival.
    is_reading = ~np.isin(rows.columns[: rows.present.shape[1]], CALENDAR)
    hashes = only(hash_cells(rows.present[:, is_reading]), ~are_blank(rows))
    return np.column_stack([seconds, rows.spans[:, 1].view(np.uint64), hashes])


def _match(lessons: Marks, log: Keys) -> tuple[Mask, Mask]:
    """Which lessons have a twin in the log, and which of its rows have one among the lessons."""
    of_lessons = np.zeros(len(lessons), np.bool_)
    of_log = np.zeros(len(log), np.bool_)
    if len(lessons) and len(log):
        logged = Marks.of_rows(log[:, 0], log[:, 2], np.zeros_like(log[:, 0])).among(log[:, 2] > 0)
        for asked, known in by_all(lessons, logged):
            of_lessons |= find_first(asked, known) < len(log)
            of_log |= find_first(known, asked) < len(lessons)
    return of_lessons, of_log
