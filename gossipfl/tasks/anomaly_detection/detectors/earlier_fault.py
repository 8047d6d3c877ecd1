"""Finds a fault that had begun before a device started to learn, by its older rows."""

import math
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, IndexArray, Mask
from gossipfl.tasks.anomaly_detection.detectors.frozen import Repeats
from gossipfl.tasks.anomaly_detection.detectors.normal import ReadingsLayout, measure_readings
from gossipfl.tasks.anomaly_detection.detectors.scores import SPAN

# The older half of the rows is the reference, if it has at least this number.
OLDER_MIN: Final = 300
# Of more rows, every second or third one is used, and so on.
ROWS_MAX: Final = 40_000
# A fault has this number of rows at least. In the states in which it shows, this share of the rows
# is anomalous until the end, with a median score of at least SCORE_MIN.
ROWS_MIN: Final = 10
SHARE_MIN: Final = 0.8
SCORE_MIN: Final = 1.25
# A fault can come and go with the cycles of a machine, as ice shows only while the compressor runs.
# It recurs if it does so for this time, with shorter pauses than this, and in this share of it.
RECURRING_S = 6 * 3600.0
PAUSE_MAX_S = 2 * 3600.0
RECURRING_SHARE = 0.15
# A fault grows before it shows. If these seconds were learnt, they would hide much of it.
ONSET_S: Final = 4 * 3600.0
# A fault that has ended has shown for this time. A longer stretch can be the first weekend.
PASSED_S: Final = 3 * 3600.0, 20 * 3600.0


@attrs.frozen
class LastFault:
    """A fault in the newer half of a device's rows.

    start: place of its first row.
    column: place of the column to blame.
    end: place of the first row after it, or None if it lasts.
    """

    start: int
    column: int
    end: int | None = None


def find_last_fault(
    readings: Float32Array, layout: ReadingsLayout, row_s: float = 0
) -> LastFault | None:
    """The fault that lasts at the end of rows f32[n, w] in the order of time, if there is one.

    Rows with a new position of a switch are another way of working, and no fault.
    row_s: seconds from one row to the next. With them, a fault that recurs is found, too,
        or else a single one that has ended. It begins ONSET_S earlier.
    """
    if len(readings) < 2 * OLDER_MIN:
        return None
    step = math.ceil(len(readings) / ROWS_MAX)
    step_s = step * row_s
    rows = readings[::step]
    half = len(rows) // 2
    older = rows[:half]
    later = rows[half:]
    normal = measure_readings(older, layout)
    scores = normal.scores(later)
    is_anomaly = scores.is_anomaly & ~_has_new_switch(older, later, layout)
    if is_anomaly.sum() < ROWS_MIN:
        return None

    end = None
    faulty = _lasting(is_anomaly, scores.score, normal.states.place(later).states)
    if faulty is None and row_s:
        faulty = _recurring(is_anomaly, scores.score, step_s)
    if faulty is None and row_s and layout.rare != "normal":
        faulty = _passed(is_anomaly, scores.score, step_s)
        if faulty is not None:
            end = step * (half + int(faulty[-1]) + 1)
    if faulty is None:
        return None

    column = int(np.bincount(scores.column[faulty]).argmax())
    first = int(faulty[0])
    # A frozen reading has begun to repeat long before it became anomalous.
    repeats = Repeats(1).count(later[: first + 1, [column]])
    start = half + first - max(SPAN, int(repeats[-1, 0]))
    if row_s:
        start -= int(ONSET_S / step_s)
    return LastFault(step * max(start, half), column, end)


def _has_new_switch(older: Float32Array, later: Float32Array, layout: ReadingsLayout) -> Mask:
    """Which of the later rows have a switch in a position beyond those of the older rows."""
    first_switch = len(layout.changing)
    known = older[:, first_switch:]
    switches = later[:, first_switch:]
    is_new = (switches < np.fmin.reduce(known)) | (switches > np.fmax.reduce(known))
    return np.asarray(is_new.any(axis=1))


def _lasting(is_anomaly: Mask, score: Float32Array, states: IndexArray) -> IndexArray | None:
    """The rows of a fault that lasts to the end, in the states in which it shows, or None."""
    newest_states = states[is_anomaly][-10 * ROWS_MIN :]
    anomalies_by_state = np.bincount(newest_states)
    faulty_states = np.flatnonzero(anomalies_by_state >= anomalies_by_state.max() / 4)
    candidates = np.flatnonzero(np.isin(states, faulty_states))
    # The start from which the anomalous rows outweigh the others most.
    votes = is_anomaly[candidates] - 0.5
    votes_until_end = np.cumsum(votes[::-1])[::-1]
    faulty = candidates[int(votes_until_end.argmax()) :]
    share = is_anomaly[faulty].mean()
    newest_share = is_anomaly[faulty[-ROWS_MIN:]].mean()
    if min(share, newest_share) < SHARE_MIN or len(faulty) < ROWS_MIN:
        return None
    return faulty if _is_severe(score[faulty]) else None


def _recurring(is_anomaly: Mask, score: Float32Array, row_s: float) -> IndexArray | None:
    """The anomalous rows since the last long pause, unless earlier ones were as frequent."""
    anomalous = np.flatnonzero(is_anomaly)
    count = len(is_anomaly)
    pauses_s = np.diff(anomalous, append=count) * row_s
    last_long_pause = np.flatnonzero(pauses_s > PAUSE_MAX_S).max(initial=-1)
    faulty = anomalous[last_long_pause + 1 :]
    if len(faulty) < ROWS_MIN:
        return None
    length = count - faulty[0]
    if length * row_s < RECURRING_S:
        return None
    share = len(faulty) / length
    earlier_share = (len(anomalous) - len(faulty)) / max(1, faulty[0])
    is_frequent = share >= max(RECURRING_SHARE, 4 * earlier_share)
    return faulty if is_frequent and _is_severe(score[faulty]) else None


def _passed(is_anomaly: Mask, score: Float32Array, row_s: float) -> IndexArray | None:
    """The rows of one stretch of some hours that has most anomalies, or None.

    Anomalies that return after a pause are a state of the machine.
    """
    anomalous = np.flatnonzero(is_anomaly)
    pauses_s = np.diff(anomalous) * row_s
    stretches = np.split(anomalous, np.flatnonzero(pauses_s > PAUSE_MAX_S) + 1)
    faulty = max(stretches, key=len)
    length = int(faulty[-1] - faulty[0]) + 1
    rows_min = max(ROWS_MIN, RECURRING_SHARE * length, SHARE_MIN * len(anomalous))
    shortest_s, longest_s = PASSED_S
    is_fault = len(faulty) >= rows_min and shortest_s <= length * row_s <= longest_s
    return faulty if is_fault and _is_severe(score[faulty]) else None


def _is_severe(scores: Float32Array) -> bool:
    return bool(np.median(scores) >= SCORE_MIN)
