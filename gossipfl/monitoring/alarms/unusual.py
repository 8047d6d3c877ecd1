"""Relates the alarm of unusual rows to the events behind it.

The alarm is on while any event lasts. Each event gets one message all the same, so that one which
lasts hides no other.
"""

import math
from collections.abc import Iterator, Sequence
from typing import Final

from attrs import evolve

from gossipfl.fleet.alarm_rules.board import Board, Change, Step
from gossipfl.fleet.alarm_rules.language import Rule
from gossipfl.fleet.alarm_rules.state import Reported
from gossipfl.tasks.live.predictions import FROZEN, Episode, LastingChange

# Reported events that stay known though they are gone, as a review of the rows can restore them.
FORGOTTEN_MAX: Final = 32
# Seconds within which a column that is unusual again gets no second message during one alarm.
PAUSE_S: Final = 1800.0


class UnusualAlarm:
    """That of one rule for one machine."""

    def __init__(self, name: str, board: Board, rule: Rule) -> None:
        """board: restored."""
        self._name, self._board, self._rule = name, board, rule
        state = board.state(name, rule)
        self._reported = None if state is None or state.reported is None else (*state.reported,)
        self._is_primed = bool(state and state.is_primed)
        self._had_event = False

    def explain(self, changes: Sequence[Change], events: Sequence[Episode]) -> list[Change]:
        """The changes with what the events say about them, and one more for each further event.

        changes: of any rules, since the last call.
        """
        found = []
        for change in changes:
            if change.rule == self._rule.text and change.step is Step.BEGAN:
                found.append(self._began(change, events))
            elif change.rule == self._rule.text and change.step is Step.ENDED:
                found += self._further(change.since_s, change.row_s, events)
                found.append(_ended(change, events))
            else:
                found.append(change)
        state = self._board.state(self._name, self._rule)
        self._is_primed = bool(state and state.is_primed)
        if state and state.is_on and state.is_primed and state.since_s is not None:
            found += self._further(state.since_s, state.last_s or state.since_s, events)
            self._board.note_reported(self._name, self._rule, self._reported)
        return found

    def end_if_accepted(self, events: Sequence[Episode], *, has_fault: bool) -> list[Change]:
        """The alarm ends at once when people have called all its events normal."""
        state = self._board.state(self._name, self._rule)
        had_event = self._had_event
        self._had_event = False
        if state is None or state.since_s is None or not state.is_on:
            return []
        self._had_event = bool(_between(events, state.since_s, math.inf))
        if self._had_event or not had_event or has_fault:
            return []
        return self._board.end(self._name, self._rule)

    def _began(self, change: Change, events: Sequence[Episode]) -> Change:
        """It gets the start of its first event, and the column of the oldest that still lasts."""
        own = _between(events, change.since_s, change.row_s)
        if not own:
            self._reported = ()
            return change
        # Of rows that arrive together, `row_s` can be a late one. History gets no messages.
        row_s = max(change.since_s + self._rule.for_s, own[0].since_s)
        row_s = min(row_s, change.row_s) if self._is_primed else change.row_s
        own = _between(own, change.since_s, row_s)
        lasting = _between(own, row_s, row_s)
        self._reported = _marks([*(x for x in own if x not in lasting), *lasting[:1]], row_s)
        since_s = min([change.since_s, *(x.since_s for x in own if not _returns(x, events))])
        self._board.backdate(self._name, self._rule, change.since_s, since_s)
        return _with_event(evolve(change, since_s=since_s), lasting[0] if lasting else own[-1])

    def _further(self, since_s: float, row_s: float, events: Sequence[Episode]) -> Iterator[Change]:
        """For the events of an alarm that have lasted for the rule's duration by this row."""
        own = _between(events, since_s, row_s)
        if self._reported is None:  # the alarm was stored without its reported events
            self._reported = _marks(own, row_s) or None
            return
        if len(self._reported) > len(events) + FORGOTTEN_MAX:
            self._reported = tuple(x for x in self._reported if any(_is(e, x) for e in own))
        for event in own:
            length_s = min(event.until_s or row_s, row_s) - event.since_s
            if length_s < self._rule.for_s or any(_is(event, each) for each in self._reported):
                continue
            is_resumed = self._resumes(event, own)
            self._reported += _marks([event], row_s)
            if not is_resumed:
                change = Change(
                    device=self._name,
                    rule=self._rule.text,
                    step=Step.BEGAN,
                    since_s=event.since_s,
                    row_s=row_s,
                    is_further=True,
                )
                yield _with_event(change, event)

    def _resumes(self, event: Episode, events: Sequence[Episode]) -> bool:
        """Whether it continues a reported event of its column.

        It does after a short pause, or after one that has not ended the alarm by itself.
        """
        alike = (x for x in events if x.column == event.column and x.until_s and not x.way)
        ends = [x.until_s or 0.0 for x in alike if any(_is(x, y) for y in self._reported or ())]
        if not ends:
            return False
        if event.since_s - max(ends) <= max(self._rule.for_s, PAUSE_S):
            return True
        return all(x.column == event.column for x in _between(events, max(ends), event.since_s))


def _between(events: Sequence[Episode], from_s: float, until_s: float) -> list[Episode]:
    return [x for x in events if x.since_s <= until_s and (x.until_s or math.inf) >= from_s]


def _returns(event: Episode, events: Sequence[Episode]) -> bool:
    """Whether it is a change that earlier events have made. It begins with the first of them."""
    start = event.since_s, event.column
    return event.is_change and any(
        x is not event and (x.since_s, x.column) == start for x in events
    )


def _marks(events: Sequence[Episode], row_s: float) -> tuple[Reported, ...]:
    return tuple((x.since_s, min(x.until_s or row_s, row_s), x.column) for x in events)


def _is(event: Episode, reported: Reported) -> bool:
    """Later rows can move the start of an event, or blame another column."""
    since_s, until_s, column = reported
    is_met = bool(_between([event], since_s, until_s))
    return event.since_s == since_s or (event.column == column and is_met)


def _with_event(change: Change, event: Episode) -> Change:
    return evolve(
        change,
        column=event.column,
        unit=event.unit,
        measured=event.measured,
        expected=event.expected,
        total=event.total,
        is_stuck=event.way == FROZEN,
    )


def _ended(change: Change, events: Sequence[Episode]) -> Change:
    """It gets the end of its last event, because rows stay unusual for a while after that."""
    own = _between(events, change.since_s, change.row_s)
    if own and change.fault is None:
        until_s = min(change.row_s, max(x.until_s or math.inf for x in own))
        change = evolve(change, row_s=until_s)
    changed = (each for each in own if each.is_lasting)
    lasting = (LastingChange(column=x.column, way=x.way, since_s=x.since_s) for x in changed)
    return evolve(change, lasting=tuple(lasting))
