"""Turns events that last or keep coming back into changes, which are said once and then learnt."""

import math
from collections.abc import Iterator, Sequence
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.common.arrays import Float64Array
from gossipfl.common.time_units import DAY_S, WEEK_S
from gossipfl.tasks.anomaly_detection.detectors.earlier_fault import ONSET_S
from gossipfl.tasks.anomaly_detection.online.drift import Drifted
from gossipfl.tasks.anomaly_detection.online.events import LABELLED_SHARE, SHOWN_S, Event, Events
from gossipfl.tasks.anomaly_detection.readings import Measured, lasts
from gossipfl.tasks.anomaly_detection.slow_logs import lasting_s
from gossipfl.tasks.live.predictions import Faulty, Stretch

# An alarm ends `lasting_s` after it was reported, unless its event is a known fault. A frozen
# sensor says nothing about its machine, so its alarm ends sooner.
FROZEN_ALARM_S: Final = 2 * 3600.0
# An event keeps coming back if its column has had one on this number of days within this time.
RETURNS: Final = 3
RETURNS_S: Final = 3.25 * DAY_S
# Or in this number of successive weeks, at the same time of the week within this tolerance.
PUNCTUAL_S: Final = 3 * 3600.0
# A new level that has gone within this time was probably a fault. A longer one can be a season.
REPAIRED_S: Final = 14 * DAY_S
# A change is normal until it has not shown for this time. By then, the profile has learnt it.
LEARNT_S: Final = 8 * DAY_S
# The alarm of a drift lasts for this time, so that rules with a duration report it.
DRIFT_ALARM_S: Final = 3600.0
HIGHER = "higher"
LOWER = "lower"
FROZEN = "frozen"
DIFFERENT = "different"


def named(events: Events, faulty: Faulty) -> list[Event]:
    """The events that are known faults. A change that has a name lasts for as long as it shows."""
    labelled = (*faulty.labelled, *faulty.recognised, (faulty.since_s, math.inf))
    found = []
    lasting = list[Event]()
    for each in (x for x in events.known if not x.is_accepted):
        is_named = any(each.overlaps(*one) for one in labelled if math.isfinite(one[0]))
        is_named |= each.share_in(faulty.beyond) >= LABELLED_SHARE
        is_named |= any(since_s <= each.newest_s <= until_s for since_s, until_s in faulty.beyond)
        if is_named or any(
            x.cause == each.cause and each.since_s <= x.shown_s + SHOWN_S for x in lasting
        ):
            found.append(each)
            if each.way:
                lasting.append(each)
    return found


def faults(events: Events, faulty: Faulty) -> list[Stretch]:
    """The times that are never learnt as normal."""
    found = (*faulty.labelled, *(each.stretch for each in named(events, faulty)))
    # People mark a fault from when it shows, but it grows before.
    grown = [(since_s - ONSET_S, until_s) for since_s, until_s in found]
    return [*grown, *faulty.beyond, *faulty.recognised, (faulty.since_s, math.inf)]


def learnt(events: Events, faulty: Faulty) -> list[Event]:
    """The changes that count as normal now, although the owner has not accepted them."""
    known = named(events, faulty)
    return [
        each
        for each in events.known
        if each.way
        and not (each.is_repaired or each in known)
        and events.newest_s - each.shown_s <= LEARNT_S
    ]


def brief(events: Events, longest_s: float) -> Iterator[Event]:
    """The changes that are made of returning events, none of which has lasted longer."""
    for change in events.known:
        if not (change.way and change.begun_s and change.peak):
            continue
        returns = (
            event
            for event in events.known
            if event.cause == change.cause and change.begun_s <= event.since_s <= change.since_s
        )
        if all(event.newest_s - event.since_s <= longest_s for event in returns):
            yield change


def moving(events: Events, faulty: Faulty, renewed_s: float) -> list[Event]:
    """The drifts that showed at the last renewal. The profile of the last weeks lags behind them.

    The newest row has no say, or thresholds would depend on how many rows arrive at a time.
    """
    drifts = (change for change in learnt(events, faulty) if change.peak is None)
    return [drift for drift in drifts if renewed_s - drift.shown_s <= SHOWN_S]


def repaired(events: Events, now_s: float) -> list[Event]:
    """The new levels that have just gone. One that has come a second time stays normal."""
    levels = [x for x in events.known if x.way in (HIGHER, LOWER) and x.begun_s is None]
    return [
        each
        for each in levels
        if not (each.is_accepted or each.is_repaired)
        and SHOWN_S < now_s - each.shown_s <= LEARNT_S
        and each.shown_s - each.since_s <= REPAIRED_S
        and not any(x.is_repaired and (x.cause, x.way) == (each.cause, each.way) for x in levels)
    ]


def without_frozen(
    rows: Measured, times: Float64Array, events: Events, faulty: Faulty, window: int
) -> Measured:
    """A frozen sensor that has been reported counts as missing, until its reading moves.

    window: number of rows from which one is forecast.
    """
    frozen = [each for each in events.known if each.way == FROZEN and not each.is_accepted]
    if not frozen:
        return rows
    lanes = rows.lanes.copy()
    whole = rows.whole.copy()
    known = named(events, faulty)
    for each in (x for x in frozen if x not in known):
        # Each midnight shows whether it is still frozen.
        is_stuck = (each.stretch[0] <= times) & (times <= each.shown_s + 1.1 * DAY_S)
        is_stuck &= rows.lanes[:, each.cause] == each.stuck
        for column, reading in ((each.cause, each.stuck), *each.still):
            lanes[is_stuck & (lanes[:, column] == reading), column] = np.nan
        whole &= ~lasts(is_stuck, window)
    return evolve(rows, inputs=lanes[:, : rows.inputs.shape[1]], lanes=lanes, whole=whole)


def alarms(events: Events) -> list[Stretch]:
    """The times of the alarms that have been learnt, or that the owner has accepted."""
    ended = (each for each in events.known if each.is_accepted or each.way)
    return [(each.stretch[0], each.until_s) for each in ended if each.until_s and each.peak]


def next_end(events: Events, faulty: Faulty, step_s: float) -> float:
    """Unix time at which an event will have lasted for too long."""
    return min((_end_s(each, step_s) for each in _unnamed(events, faulty)), default=math.inf)


def _end_s(event: Event, step_s: float) -> float:
    return event.told_s + (lasting_s(step_s) if event.stuck is None else FROZEN_ALARM_S)


def _unnamed(events: Events, faulty: Faulty) -> list[Event]:
    known = named(events, faulty) if events.lasting else []
    return [each for each in events.lasting if each not in known]


def too_long(events: Events, faulty: Faulty, now_s: float, step_s: float) -> list[Event]:
    """The events whose alarm has to end."""
    return [each for each in _unnamed(events, faulty) if _end_s(each, step_s) <= now_s]


def returning(events: Events, faulty: Faulty, now_s: float) -> Iterator[list[Event]]:
    """The short events of each column in which they keep coming back, the oldest first."""
    known = named(events, faulty)
    short = [
        each
        for each in events.known
        if each.until_s is not None
        and each.told_s
        and not (each.way or each.is_accepted or each in known)
    ]
    # An event within another one can follow from that.
    short = [x for x in short if not any(y.since_s < x.since_s <= y.newest_s for y in short)]
    for column in {each.cause for each in short}:
        own = [each for each in short if each.cause == column]
        if recent := [each for each in own if now_s - each.newest_s <= RETURNS_S]:
            yield from filter(None, [_daily(recent) or _weekly(own)])


def _daily(events: list[Event]) -> list[Event]:
    is_whole = events[-1].since_s - events[0].since_s >= (RETURNS - 1.5) * DAY_S
    return events if is_whole and len({x.since_s // DAY_S for x in events}) >= RETURNS else []


def _weekly(events: list[Event]) -> list[Event]:
    starts = (events[-1].since_s - weeks * WEEK_S for weeks in reversed(range(RETURNS)))
    found = [[x for x in events if abs(x.since_s - each) <= PUNCTUAL_S] for each in starts]
    return [each for own in found for each in own] if all(found) else []


def way_of(events: Sequence[Event]) -> str:
    """The direction in which the column of these events has changed."""
    pairs = ((each.measured, each.expected) for each in events)
    signs = {np.sign(x - y) for x, y in pairs if x is not None and y is not None}
    return HIGHER if signs == {1} else LOWER if signs == {-1} else DIFFERENT


def drift_event(found: Drifted, reading: float | None, now_s: float, step_s: float) -> Event:
    """The short alarm with which a drift is reported.  reading: a usual one of the last day."""
    length_s = max(DRIFT_ALARM_S, 3 * step_s)
    return Event(
        now_s,
        found.column,
        now_s + length_s,
        expected=None if reading is None else reading - found.offset,
        measured=reading,
        score=found.score,
        columns={found.column: found.score},
        pause_s=step_s or 1.0,
        held_s=now_s + length_s,
        way=HIGHER if found.offset > 0 else LOWER,
        shown_s=now_s,
        told_s=now_s,
        begun_s=min(found.since_s, now_s),
    )
