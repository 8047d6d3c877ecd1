"""When an alarm begins and ends.

A counter adds the time for which the condition holds, and subtracts the time for which it does not.
Time between two rows counts only if both agree, so a single deviating row changes nothing. Time
before a row whose class is unknown does not count.

    begins     the condition holds, and the counter has reached the rule's duration
    ends       the counter is back at 0: after the rule's duration, but at least ENDS_S
    is quiet   no new row has arrived for QUIET_S, or for QUIET_STEPS times the usual distance

A quiet alarm continues. Times of rows are counted, not the times at which the node looks, so a gap
in the data ends no alarm by itself.
"""

import math
from typing import Final

import attrs

from gossipfl.fleet.alarm_rules.language import Rule
from gossipfl.tasks.live.predictions import NewestRow

ENDS_S: Final = 300.0
QUIET_S: Final = 900.0
QUIET_STEPS: Final = 3
# Unix time of a first and a last row.
Span = tuple[float, float]
# The span of an event when it was reported, and its column.
Reported = tuple[float, float, str]


@attrs.frozen(kw_only=True)
class State:
    """The state of one rule at one device.

    row_s, step_s: Unix time of the newest row, and the seconds between it and the one before.
    arrived_s: time at which it arrived, on a clock that is never set.
    applies: whether the condition holds in it.
    held_s: the counter.
    since_s: Unix time at which the condition began to hold. None while the counter is 0.
    is_on: whether there is an alarm.
    is_quiet: whether rows have stopped coming during the alarm.
    last_s: Unix time of the newest row in which the condition held.
    word: that of the fault, once it has been reported.
    reported: the events for which an alarm of unusual rows has sent a message. None: not known.

    For many rows at once, see `rows.py`:

    is_primed: the rows from before the first start have been judged.
    is_known: whether the newest row has the value.
    own_s: Unix time of the newest row of this sensor. Readings that hold last until `row_s`.
    before_s: that of the last row before one from the future.
    spans: times in which the condition is known to have held, in ascending order.
    late: the state of rows that have come late.
    """

    arrived_s: float
    row_s: float | None = None
    step_s: float = 0.0
    applies: bool = False
    held_s: float = 0.0
    since_s: float | None = None
    is_on: bool = False
    is_quiet: bool = False
    last_s: float | None = None
    word: str = ""
    reported: tuple[Reported, ...] | None = None
    is_primed: bool = False
    is_known: bool = False
    own_s: float | None = None
    before_s: float | None = None
    spans: tuple[Span, ...] = ()
    late: State | None = None


def advance(rule: Rule, state: State, row: NewestRow | None, now_s: float) -> State:
    """The state after a look at the device.

    row: the newest one, which can be the same as before. None if there is none.
    now_s: time on a clock that is never set. Many devices learn the date only after their start.
    """
    applies = None if row is None else rule.applies(row)
    # A model that learns can change its mind about the same row.
    if row and applies is not None and (row.row_s, applies) != (state.row_s, state.applies):
        state = take(rule, state, row.row_s, applies, now_s, rule.since_s(row))
    elif row and rule.is_unsure(row) and row.row_s != state.row_s and state.row_s is not None:
        state = attrs.evolve(state, arrived_s=now_s, row_s=row.row_s, is_quiet=False)
    patience_s = max(QUIET_S, QUIET_STEPS * state.step_s)
    is_quiet = state.is_quiet or now_s - state.arrived_s > patience_s
    return attrs.evolve(state, is_quiet=state.is_on and is_quiet)


def take(
    rule: Rule, state: State, row_s: float, applies: bool, now_s: float, begun_s: float = math.inf
) -> State:
    """The state after one row.  begun_s: an earlier time since which the condition holds."""
    # A clock that was set back makes rows older than the one before.
    step_s = 0.0 if state.row_s is None else max(0.0, row_s - state.row_s)
    held_s = state.held_s
    since_s = state.since_s
    is_new = row_s != state.row_s
    if applies == state.applies:
        held_s = max(0.0, held_s + (step_s if applies else -step_s))
    if applies:
        begun_s = min(begun_s, row_s)
        held_s = max(held_s, row_s - begun_s)
        since_s = begun_s if since_s is None else min(since_s, begun_s)
    is_on = held_s > 0 if state.is_on else applies and held_s >= rule.for_s
    full_s = max(rule.for_s, ENDS_S)
    return attrs.evolve(
        state,
        arrived_s=now_s if is_new else state.arrived_s,
        row_s=row_s,
        is_known=True,
        step_s=step_s if is_new else state.step_s,
        applies=applies,
        held_s=full_s if is_on and not state.is_on else min(held_s, full_s),
        since_s=since_s if applies or held_s > 0 else None,
        is_on=is_on,
        last_s=row_s if applies else state.last_s,
        word=state.word if is_on else "",
        reported=state.reported if is_on else None,
        is_quiet=state.is_quiet and not is_new,
    )
