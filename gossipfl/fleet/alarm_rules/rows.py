"""Judges many rows at once, in the order of their own times.

current   rows from the newest known one on advance the alarm, see `state.py`
late      older rows have a counter of their own. They can begin an alarm, but not end one.
          If only such rows come for ENDS_S, a clock was set back, and they become current.
future    rows ahead of this device's clock count, but the next row continues before them
repeated  rows at times at which the condition is known to have held are left out
"""

import math
from collections.abc import Iterator
from typing import Final

import numpy as np
from attrs import evolve, frozen
from numpy.typing import NDArray

from gossipfl.fleet.alarm_rules.language import UNKNOWN, Rule
from gossipfl.fleet.alarm_rules.state import ENDS_S, Span, State, take
from gossipfl.tasks.live.predictions import AHEAD_S

Times = NDArray[np.float64]
Verdicts = NDArray[np.int8]
# Late rows that are older than this are history, unless a logger has just appended them.
LATE_MAX_S: Final = 7 * 86_400.0
SPANS_MAX: Final = 64


@frozen(kw_only=True, eq=False)
class Judged:
    """Whether the condition of one rule holds in some rows.

    times: f64[n], ascending Unix times.  verdicts: i8[n], 1, 0 or UNKNOWN.
    holds, is_appended: see `Signals`.
    until_s: Unix time of the newest row of any sensor, if readings hold.
    values: f64[n], the readings that were judged, if they are known.
    pauses: the stretches without rows that end with one of these, and were longer than usual.
    """

    times: Times
    verdicts: Verdicts
    holds: bool = False
    is_appended: bool = False
    until_s: float | None = None
    values: Times | None = None
    pauses: tuple[Span, ...] = ()


def advance_rows(
    rule: Rule, state: State, rows: Judged, now_s: float, wall_s: float
) -> Iterator[State]:
    """The states through which these rows lead. The last one remains.

    now_s: see `advance`.  wall_s: Unix time.
    """
    times = rows.times
    verdicts = rows.verdicts
    limit_s = wall_s + AHEAD_S
    is_new = ~((verdicts == 1) & _within(times, state.spans) & (times != state.own_s))
    times = times[is_new]
    verdicts = verdicts[is_new]
    ahead = int(np.searchsorted(times, limit_s, side="right"))
    for part in (slice(0, ahead), slice(ahead, None)):
        if not len(times[part]):
            continue
        state = _cross(state, float(times[part][0]), limit_s)
        first = part.start + int(np.searchsorted(times[part], _or_earliest(state.own_s)))
        late = slice(part.start, first)
        current = slice(first, part.stop)
        if len(times[late]):
            yield (state := _late(rule, state, times[late], verdicts[late], rows, now_s))
        if len(times[current]):
            spans = _cover(state, times[current], verdicts[current])
            state = evolve(state, spans=spans, late=None)
            steps = _run(rule, state, times[current], verdicts[current], rows.holds, now_s)
            for state in steps:
                yield state
    until_s = rows.until_s
    row_s = state.row_s
    if until_s is None or row_s is None or not state.is_known:
        return
    if until_s > row_s and (until_s > limit_s) == (row_s > limit_s):
        yield take(rule, state, until_s, state.applies, now_s)


def _or_earliest(time_s: float | None) -> float:
    return -math.inf if time_s is None else time_s


def _cross(state: State, first_s: float, limit_s: float) -> State:
    """The state before a row that can be on the other side of the present. No jump counts."""
    if state.own_s is None or (first_s > limit_s) == (state.own_s > limit_s):
        return state
    if first_s > limit_s:
        return evolve(state, row_s=first_s, own_s=first_s, before_s=state.own_s)
    back_s = state.before_s
    if back_s is None or back_s > limit_s:  # the clock of this device was set back
        back_s = first_s
    return evolve(state, row_s=back_s, own_s=back_s, before_s=None)


def _run(
    rule: Rule, state: State, times: Times, verdicts: Verdicts, holds: bool, now_s: float
) -> Iterator[State]:
    own_s = float(times[-1])
    if holds:  # each reading lasts until the next one
        before = np.append(np.int8(state.applies if state.is_known else UNKNOWN), verdicts[:-1])
        times = np.repeat(times, 2)
        verdicts = np.stack([before, verdicts], 1).ravel()
    # Of equal rows in succession, only the first and the last two change anything.
    changes = np.diff(verdicts, prepend=-2, append=-2) != 0
    matters = changes[:-1] | changes[1:] | np.append(changes[2:], True)
    for time_s, verdict in zip(times[matters].tolist(), verdicts[matters].tolist(), strict=True):
        row_s = max(time_s, _or_earliest(state.row_s))
        if verdict != UNKNOWN:
            state = take(rule, state, row_s, bool(verdict), now_s)
        elif state.row_s is not None:
            state = evolve(state, arrived_s=now_s, row_s=row_s, is_quiet=False, is_known=False)
        yield (state := evolve(state, own_s=own_s))


def _late(
    rule: Rule, state: State, times: Times, verdicts: Verdicts, rows: Judged, now_s: float
) -> State:
    assert state.own_s is not None
    track = state.late
    is_continued = track is not None and times[0] >= _or_earliest(track.own_s)
    if track is None or not is_continued:
        track = State(arrived_s=now_s)
    state = evolve(state, spans=_cover(evolve(track, spans=state.spans), times, verdicts))
    recent = rows.is_appended | (times >= _or_earliest(state.own_s) - LATE_MAX_S)
    if not state.is_primed or not recent.any():
        return state
    was_on = track.is_on
    for each in _run(rule, track, times[recent], verdicts[recent], False, now_s):
        if each.is_on and not was_on and not state.is_on:
            state = evolve(state, is_on=True, held_s=each.held_s, since_s=each.since_s)
        track = each
        was_on = each.is_on
    if not is_continued or now_s - state.arrived_s < ENDS_S:
        return evolve(state, late=track)
    since_s = state.since_s if state.is_on else track.since_s
    held_s = state.held_s if state.is_on else track.held_s
    return evolve(
        track, since_s=since_s, held_s=held_s, is_on=state.is_on, spans=state.spans, is_primed=True
    )


def _within(times: Times, spans: tuple[Span, ...]) -> NDArray[np.bool_]:
    starts, ends = np.array([(-math.inf, -math.inf), *spans]).T
    return np.asarray(times <= ends[np.searchsorted(starts, times, side="right") - 1])


def _cover(state: State, times: Times, verdicts: Verdicts) -> tuple[Span, ...]:
    """The spans of the state, and those of the rows that follow it."""
    edges = np.flatnonzero(np.diff(verdicts == 1, prepend=False, append=False))
    if not edges.size:
        return state.spans
    new = np.stack([times[edges[::2]], times[edges[1::2] - 1]], 1)
    if edges[0] == 0 and state.applies and state.own_s is not None:
        new[0, 0] = min(new[0, 0], state.own_s)
    spans = np.concatenate([np.reshape(state.spans, (-1, 2)), new])
    spans = spans[np.argsort(spans[:, 0])]
    starts = spans[:, 0]
    ends = np.maximum.accumulate(spans[:, 1])
    # If there are too many, the gaps that are short for their age are closed.
    worth = (starts[1:] - ends[:-1]) / (np.abs(times[-1] - starts[1:]) + ENDS_S)
    gaps = np.sort(np.argsort(worth)[1 - SPANS_MAX :])
    gaps = gaps[worth[gaps] > 0]
    firsts = starts[np.append(0, gaps + 1)]
    lasts = ends[np.append(gaps, -1)]
    return tuple(zip(firsts.tolist(), lasts.tolist(), strict=True))
