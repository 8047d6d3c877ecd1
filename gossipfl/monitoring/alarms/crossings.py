"""When the readings of one machine were beyond its limits, for its curves and its model."""

import math
from collections.abc import Collection, Iterable, Mapping
from typing import Any, Final

import attrs

from gossipfl.fleet.alarm_rules.board import Board, Change, Step
from gossipfl.fleet.alarm_rules.language import Rule
from gossipfl.fleet.alarm_rules.record import restore_record
from gossipfl.fleet.delivery.windows import joined
from gossipfl.fleet.view import Alarm, AlarmRecord, Limit
from gossipfl.runtime.context import Context
from gossipfl.runtime.state.saved import Kept
from gossipfl.tasks.live.predictions import Stretch

# Name under which the store keeps the alarms that have ended.
KEPT: Final = "past alarms"
# The same for `Beyond`.
KEPT_BEYOND: Final = "beyond limits"
# Of each rule, so that a busy door does not push out a rare alarm.
ENDED_MAX: Final = 100
# Rules that were changed or removed, and whose alarms stay.
FORMER_MAX: Final = 20
# Unix times at which an alarm began and ended, and its record.
_Entry = tuple[float, float | None, AlarmRecord | None]


class Crossings:
    """Remembers the alarms of limits that have ended, also after a change of their rule."""

    def __init__(self, context: Context, texts: Collection[str], unruled: Iterable[Change]) -> None:
        """texts: of all rules.  unruled: see `Reporter`."""
        stored = dict(context.saved.kept.get(KEPT) or ())
        self._journal = context.journal
        former = [text for text in stored if stored[text] and text not in texts][-FORMER_MAX:]
        self._texts = texts
        self._ended = {x: tuple(map(_restore, stored.get(x, ()))) for x in (*former, *texts)}
        self._add([each for each in unruled if each.record is not None])

    def note(self, changes: Iterable[Change], limits: Mapping[str, Rule]) -> None:
        """limits: the rules for readings by their text, each with its column as the subject."""
        self._add([each for each in changes if each.step is Step.ENDED and each.rule in limits])

    def _add(self, ended: Collection[Change]) -> None:
        for each in ended:
            entry = each.since_s, each.until_s, each.record
            self._ended[each.rule] = (*self._ended.get(each.rule, ()), entry)[-ENDED_MAX:]
        if ended:
            stored = [(text, [*map(_encode, entries)]) for text, entries in self._ended.items()]
            self._journal.put(Kept(KEPT, stored, can_wait=True))

    def describe(self, limits: Mapping[str, Rule], present: Iterable[Alarm]) -> tuple[Limit, ...]:
        """limits: see `note`."""
        entries = dict(self._ended)
        for each in present:
            entries[each.rule] += ((each.since_s, None, each.record),)
        former = [
            _limit(text, None, each) for text, each in entries.items() if text not in self._texts
        ]
        return *(_limit(text, rule, entries[text]) for text, rule in limits.items()), *former


def _limit(text: str, rule: Rule | None, entries: tuple[_Entry, ...]) -> Limit:
    """rule: None for a former one, which has no line in the chart."""
    records = tuple(record for _, _, record in entries)
    return Limit(
        rule=text,
        column=rule.subject if rule else next((each.column for each in records if each), ""),
        value=None if rule is None or rule.is_switch or rule.is_text else rule.limit,
        alarms=tuple((since_s, until_s) for since_s, until_s, _ in entries),
        records=records,
    )


def _encode(entry: _Entry) -> tuple[Any, ...]:
    since_s, until_s, record = entry
    return (since_s, until_s) if record is None else (since_s, until_s, attrs.asdict(record))


def _restore(stored: tuple[Any, ...]) -> _Entry:
    since_s, until_s, *record = stored
    return since_s, until_s, restore_record(record[0]) if record else None


class Beyond:
    """The stretches in which a reading was beyond a limit, and those of maintenance.

    See `Faulty.beyond`. Unlike `Crossings`, it has those of the history, and none that only a
    prediction has caused.
    """

    def __init__(self, context: Context, board: Board, timed: Collection[str] = ()) -> None:
        """timed: the texts of the rules with hours. Outside them, a reading can be normal."""
        kept = context.saved.kept
        stored = dict(kept.get(KEPT_BEYOND) or kept.get(KEPT) or ())
        self._name, self._journal, self._board = context.name, context.journal, board
        self._rules = [
            rule for rule in board.parts if not rule.is_predicted and rule.text not in timed
        ]
        self._maintenance: tuple[Stretch, ...] = ()
        self._ended = {rule.text: tuple(stored.get(rule.text, ())) for rule in self._rules}
        self._since_s = self._open_since()
        self.stretches = self._joined()

    def look(self, maintenance: tuple[Stretch, ...] = ()) -> bool:
        """Returns whether `stretches` has changed."""
        ended = self._board.take_crossings()
        since_s = self._open_since()
        ended = {text: each for text, each in ended.items() if text in self._ended}
        if not ended and (since_s, maintenance) == (self._since_s, self._maintenance):
            return False
        self._maintenance = maintenance
        for text, stretches in ended.items():
            self._ended[text] = (*self._ended[text], *stretches)[-ENDED_MAX:]
        if ended:
            self._journal.put(Kept(KEPT_BEYOND, [*self._ended.items()], can_wait=True))
        before = self.stretches
        self._since_s = since_s
        self.stretches = self._joined()
        return self.stretches != before

    def _open_since(self) -> float:
        """A number counts before the rule's duration has passed. A switch is often on briefly."""
        starts = [math.inf]
        for rule in self._rules:
            state = self._board.state(self._name, rule)
            if state is None or state.since_s is None:
                continue
            if state.is_on or (state.applies and not (rule.is_switch or rule.is_text)):
                starts.append(state.since_s)
        return min(starts)

    def _joined(self) -> tuple[Stretch, ...]:
        """In ascending order, and without overlaps."""
        present = [(self._since_s, math.inf)] * math.isfinite(self._since_s)
        ended = [(x[0], x[1]) for stretches in self._ended.values() for x in stretches]
        return joined([*ended, *present, *self._maintenance])
