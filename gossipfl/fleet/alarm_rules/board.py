"""The alarms of one or many devices."""

import math
from collections import deque
from collections.abc import Collection, Iterable, Sequence
from enum import StrEnum
from functools import partial
from typing import Any, Final

import attrs
import numpy as np
from attrs import evolve, frozen

from gossipfl.fleet.alarm_rules.language import Rule
from gossipfl.fleet.alarm_rules.levels import Levels
from gossipfl.fleet.alarm_rules.record import add_gaps, add_rows, closed, new_record, restore_record
from gossipfl.fleet.alarm_rules.rows import Judged, advance_rows
from gossipfl.fleet.alarm_rules.state import Reported, Span, State, advance
from gossipfl.fleet.view import Alarm, AlarmRecord, LimitScale
from gossipfl.tasks.live.predictions import AHEAD_S, LastingChange, NewestRow
from gossipfl.tasks.teaching.labels import Fault

ALARMS_MAX: Final = 10_000
# Of rows that arrive together, at most this number of alarms is reported for each rule.
TOGETHER_MAX: Final = 20
# Of each limit, `take_crossings` returns this number of the newest stretches.
CROSSINGS_MAX: Final = 100
UNRULED: Final = "because its rule was removed"
REMOVED: Final = "because its machine was removed"
RESTING: Final = "because its rule does not apply now"
# Device, text of the rule, and the place among its parts.
_Key = tuple[str, str, int]


class Step(StrEnum):
    """What happens to an alarm.

    QUIET: no new rows show whether it lasts.  NAMED: the word for its fault has become known.
    """

    BEGAN = "began"
    ENDED = "ended"
    QUIET = "quiet"
    NAMED = "named"


@frozen(kw_only=True)
class Change:
    """since_s, row_s: Unix time at which the alarm began to hold, and of the newest row.
        At its end, that is the last one in which the condition held.

    cause: the reading or the column that has begun it, which only its own device knows, UNRULED,
        REMOVED, RESTING, or "".
    column, unit, measured, expected: the column that has begun it, its reading, and for an unusual
        one what the model expected. Only the machine's own device knows the numbers.
    total: if these numbers are what a meter adds in one row, its reading.
    is_stuck: the sensor of this column is frozen.
    due_s: Unix time at which the reading is expected to cross the limit of a rule with `within`.
    fault: the word that fits the machine.
    is_further: another event has begun while the alarm is on. The other fields are of this event.
    lasting: at the end of an alarm, those of its events that have become lasting changes.
    is_retained, stated_s: of the value that has begun it; see `Sensor`.
    record: see `Alarm`.
    """

    device: str
    rule: str
    step: Step
    since_s: float
    row_s: float
    cause: str = ""
    column: str = ""
    unit: str = ""
    limit_scale: LimitScale | None = None
    measured: float | None = None
    expected: float | None = None
    total: float | None = None
    is_stuck: bool = False
    due_s: float | None = None
    fault: Fault | None = None
    is_further: bool = False
    lasting: tuple[LastingChange, ...] = ()
    is_retained: bool = False
    stated_s: float | None = None
    record: AlarmRecord | None = None

    @property
    def until_s(self) -> float:
        """Unix time at which an alarm that has ended has ceased to hold."""
        return max(self.since_s, (self.record and self.record.until_s) or self.row_s)


# The place of a part from `Board.use_local`. A rule has at most two others.
LOCAL: Final = 2


class Board:
    """The state of each rule at each device.

    texts: of the rules.  parts: all parts of the rules, see `Rule.parts`.
    levels: by the text of a rule with `within`. They get its readings. Only one machine has any.
    """

    def __init__(self, rules: Sequence[Rule]) -> None:
        self._states: dict[_Key, State] = {}
        # By device and text. The parts of a rule share one, from the first reading beyond it.
        self._records: dict[tuple[str, str], AlarmRecord] = {}
        self._crossings: dict[str, deque[Span]] = {}
        self.levels: dict[str, Levels] = {}
        self.use(rules)

    def use(self, rules: Sequence[Rule]) -> list[Change]:
        """Replace the rules. Returns the end of alarms that have none any more."""
        self.texts = tuple(rule.text for rule in rules)
        self._places = {part: place for rule in rules for place, part in enumerate(rule.parts)}
        self.parts = tuple(self._places)
        return self._drop_unruled()

    def use_local(self, parts: Sequence[Rule]) -> list[Change]:
        """Replace the further parts for a model of the device alone. They are not among `parts`.

        Returns the end of alarms that have none any more.
        """
        self._places = {part: place for part, place in self._places.items() if place != LOCAL}
        self._places |= dict.fromkeys(parts, LOCAL)
        return self._drop_unruled()

    def look(
        self, device: str, row: NewestRow | None, now_s: float, parts: Sequence[Rule] | None = None
    ) -> list[Change]:
        """Judge the newest row of a device. Returns what has changed; most looks change nothing.

        now_s: see `advance`.  parts: those to apply, if not all.
        """
        changes = []
        for rule in self.parts if parts is None else parts:
            before = self.state(device, rule) or State(arrived_s=now_s)
            after = advance(rule, before, row, now_s)
            is_primed = before.is_primed or after.row_s != before.row_s
            changes += self._set(device, rule, evolve(after, is_primed=is_primed))
        return changes

    def see(
        self,
        device: str,
        rule: Rule,
        rows: Judged,
        now_s: float,
        wall_s: float,
        limit: Rule | None = None,
    ) -> list[Change]:
        """Judge all these rows for one of `parts`. Before `prime`, they are only history.

        wall_s: Unix time.  limit: the rule as it reads for its sensor, if that differs.
        """
        if rule.text in self.levels and rows.values is not None:
            count = rows.times.searchsorted(wall_s + AHEAD_S)  # later ones have a wrong clock
            until_s = None if rows.until_s is None else min(rows.until_s, wall_s)
            self.levels[rule.text].take(rows.times[:count], rows.values[:count], until_s)
        first = self.state(device, rule) or State(arrived_s=now_s)
        changes = []
        waited_s = now_s - first.arrived_s
        record = partial(self._record, device, limit or rule, rows, first.own_s)
        recorded = 0
        before = first
        for state in advance_rows(rule, first, rows, now_s, wall_s):
            since_s = None if state.since_s is None else min(state.since_s, wall_s)
            # Rows are recorded in bulk, but before each change that shows their record.
            if state.is_on and state.is_primed and not before.is_on:
                recorded = record(recorded, since_s, state.row_s)
            elif since_s is None and state.row_s is not None and self._shown(device, rule.text):
                # A reading at this very time can begin the next alarm.
                recorded = record(recorded, before.since_s, math.nextafter(state.row_s, 0))
            # Rows that come in batches are not missing between two of them.
            step_s = max(state.step_s, 0.0 if first.is_quiet else waited_s)
            before = evolve(state, since_s=since_s, step_s=step_s)
            changes += self._set(device, rule, before)
        record(recorded, before.since_s, math.inf)
        return changes

    def _record(
        self,
        device: str,
        limit: Rule,
        rows: Judged,
        seen_s: float | None,
        start: int,
        since_s: float | None,
        until_s: float | None,
    ) -> int:
        """Add the rows from the place `start` on to the record, as far as they are between two
        Unix times. Returns the place of the next row.  seen_s: see `add_rows`.
        """
        if limit.is_predicted or rows.values is None or since_s is None or until_s is None:
            return start
        # A reading that arrives after newer rows of other sensors is older than its alarm.
        others = np.flatnonzero(rows.verdicts[start : rows.times.searchsorted(since_s)] != 1)
        start += int(others[-1]) + 1 if len(others) else 0
        end = max(start, int(rows.times.searchsorted(until_s, "right")))
        pauses = [each for each in rows.pauses if since_s <= each[0] and each[1] <= until_s]
        if start < end or pauses:
            record = self._records.get((device, limit.text)) or new_record(limit)
            is_raised = self._shown(device, limit.text) is not None
            part = slice(start, end)
            record = add_rows(record, limit, rows, part, seen_s=seen_s, is_raised=is_raised)
            self._records[device, limit.text] = add_gaps(record, pauses)
        return end

    def prime(self, device: str, rule: Rule, now_s: float) -> list[Change]:
        """The history has been seen. Of its alarms, only one that still holds begins."""
        state = self.state(device, rule) or State(arrived_s=now_s)
        return self._set(device, rule, evolve(state, is_primed=True))

    def name(self, device: str, fault: Fault | None, changes: Sequence[Change]) -> list[Change]:
        """The changes, in which alarms that have just begun have the machine's fault.

        An earlier alarm for unusual rows is NAMED once, unless the word has an alarm of its own.
        """
        found = [*changes]
        has_rule = any(rule.is_about(fault) for rule in self.parts)
        for rule in self.parts:
            state = self.state(device, rule)
            if not (fault and state and state.is_on and state.is_primed):
                continue
            if not (rule.is_unusual or rule.is_about(fault)):
                continue
            own = [at for at, x in enumerate(found) if x.rule == rule.text and not x.is_further]
            is_new = fault.is_sure and fault.word != state.word
            if own and found[own[-1]].step is Step.BEGAN:
                found[own[-1]] = evolve(found[own[-1]], fault=fault)
            elif is_new and not has_rule:
                found.append(evolve(_change(device, rule.text, Step.NAMED, state), fault=fault))
            if is_new:
                self._set(device, rule, evolve(state, word=fault.word))
        return found

    def backdate(self, device: str, rule: Rule, since_s: float, earlier_s: float) -> None:
        """An alarm that has held since one Unix time is known to have begun at an earlier one."""
        state = self.state(device, rule)
        if state is not None and state.since_s == since_s:
            self._set(device, rule, evolve(state, since_s=earlier_s))

    def note_unread(self, device: str, rule: Rule, since_s: float) -> None:
        """Begin a gap in the record at this Unix time. The next reading ends it."""
        record = self._records.get((device, rule.text))
        if record is not None and record.unread_s is None:
            self._records[device, rule.text] = evolve(record, unread_s=round(since_s))

    def note_reported(self, device: str, rule: Rule, reported: tuple[Reported, ...] | None) -> None:
        """See `State.reported`."""
        if (state := self.state(device, rule)) is not None:
            self._set(device, rule, evolve(state, reported=reported))

    def take_crossings(self) -> dict[str, deque[Span]]:
        """The alarms of limits on readings that have ended since the last call, by their rule.

        It includes those of the history, which are not reported.
        """
        found = self._crossings
        self._crossings = {}
        return found

    def end(self, device: str, rule: Rule) -> list[Change]:
        """End the alarm of one of `parts` without waiting for rows, as its cause was no fault."""
        state = self.state(device, rule)
        if state is None:
            return []
        calm = evolve(state, applies=False, held_s=0.0, since_s=None, is_quiet=False, word="")
        return self._set(device, rule, evolve(calm, is_on=False))

    def count_downs(self) -> frozenset[_Key]:
        """The states that are on their way to the beginning or the end of an alarm."""
        return frozenset(key for key, each in self._states.items() if each.applies != each.is_on)

    def fading(self, device: str) -> set[str]:
        """The texts of the alarms that are on, although their condition has ceased to hold."""
        states = ((rule.text, self.state(device, rule)) for rule in self._places)
        found = [(text, state.applies) for text, state in states if state and state.is_on]
        return {text for text, _ in found} - {text for text, applies in found if applies}

    def count_primed(self) -> int:
        """The number of states that have seen their history."""
        return sum(state.is_primed for state in self._states.values())

    def state(self, device: str, rule: Rule) -> State | None:
        """The state of one of `parts`."""
        return self._states.get((device, rule.text, self._places[rule]))

    def _set(self, device: str, rule: Rule, state: State) -> list[Change]:
        before = self._shown(device, rule.text)
        own = self.state(device, rule)
        if own and own.since_s is not None and own.is_on and not (state.is_on or rule.is_predicted):
            ended = self._crossings.setdefault(rule.text, deque(maxlen=CROSSINGS_MAX))
            ended.append((own.since_s, max(own.since_s, own.last_s or own.since_s)))
        self._states[device, rule.text, self._places[rule]] = state
        after = self._shown(device, rule.text)
        if after is None and before is not None:
            return [self._ending(device, rule.text, before)]
        if after is None:
            if state.since_s is None and not rule.is_predicted:
                self._records.pop((device, rule.text), None)
            return []
        if before is None:
            return [self._beginning(device, rule, after)]
        is_quiet = after.is_quiet and not before.is_quiet
        return [_change(device, rule.text, Step.QUIET, after)] if is_quiet else []

    def _beginning(self, device: str, rule: Rule, state: State) -> Change:
        change = _change(device, rule.text, Step.BEGAN, state)
        record = self._records.get((device, rule.text))
        if record is None:
            return change
        if rule.is_predicted:
            record = self._records[device, rule.text] = evolve(record, value=None, value_s=None)
        if record.value is not None:
            change = evolve(change, column=record.column, unit=record.unit, measured=record.value)
        return evolve(change, record=record, limit_scale=record.limit_scale)

    def _ending(self, device: str, text: str, state: State) -> Change:
        change = _change(device, text, Step.ENDED, state)
        record = self._records.pop((device, text), None)
        return evolve(change, record=record and closed(record, state.last_s or change.since_s))

    def _shown(self, device: str, text: str) -> State | None:
        """The state of a part that is on."""
        found = (self._states.get((device, text, place)) for place in (1, 0, LOCAL))
        return next((each for each in found if each and each.is_on and each.is_primed), None)

    def of(self, device: str) -> tuple[Alarm, ...]:
        """The present alarms of a device."""
        found = ((text, self._shown(device, text)) for text in self.texts)
        return tuple(
            _show(text, state, self._records.get((device, text))) for text, state in found if state
        )

    def forget(self, devices: Collection[str]) -> list[Change]:
        """End the alarms of devices that have left the cluster."""
        return self._drop([key for key in self._states if key[0] in devices])

    def reset(self, device: str, rule: Rule) -> list[Change]:
        """Forget the state of one of `parts`, because it was about another sensor."""
        keys = [(device, rule.text, self._places[rule])]
        if rule.text in self.levels:
            self.levels[rule.text] = Levels(rule.within_s)
            keys = [(device, rule.text, self._places[each]) for each in rule.parts]
        return self._drop([key for key in keys if key in self._states])

    def encode(self) -> list[tuple[Any, ...]]:
        """The states to store, those of present alarms first."""
        found = [(key, state) for key, state in self._states.items() if state.is_primed]
        found.sort(key=lambda each: not each[1].is_on)
        parts = {
            (rule.text, place): {"place": place, "is_predicted": rule.is_predicted}
            for rule, place in self._places.items()
        }
        stored = []
        for (device, text, place), state in found[:ALARMS_MAX]:
            values = attrs.asdict(evolve(state, late=None)) | parts[text, place]
            if record := self._records.get((device, text)):
                values["record"] = attrs.asdict(record)
            stored.append((device, text, values))
        return stored

    def restore(self, stored: Iterable[tuple[Any, ...]], now_s: float) -> list[Change]:
        """Continue with what `encode` returned. Returns the end of alarms without a rule."""
        # With a model, a limit on its target has two parts. That of the readings continues.
        places = {(rule.text, rule.is_predicted): place for rule, place in self._places.items()}
        for device, text, values in stored:
            known = {name: values[name] for name in _FIELDS if name in values}
            place = places.get((text, values.get("is_predicted")), values.get("place", 0))
            known["arrived_s"] = now_s
            self._states[device, text, place] = State(**known)
            if "record" in values:
                self._records[device, text] = restore_record(values["record"])
        return self._drop_unruled()

    def _drop_unruled(self) -> list[Change]:
        kept = {(rule.text, place) for rule, place in self._places.items()}
        ended = self._drop([key for key in self._states if key[1:] not in kept])
        return [each if each.rule in self.texts else evolve(each, cause=UNRULED) for each in ended]

    def _drop(self, keys: Sequence[_Key]) -> list[Change]:
        before = {key[:2]: self._shown(*key[:2]) for key in keys}
        for key in keys:
            del self._states[key]
        ended = []
        for (device, text), state in before.items():
            if state is not None and not self._shown(device, text):
                ended.append(self._ending(device, text, state))
            elif not any((device, text, place) in self._states for place in (0, 1)):
                self._records.pop((device, text), None)
        return ended


_FIELDS: Final = tuple(attrs.fields_dict(State))


def without_flood(changes: Sequence[Change]) -> list[Change]:
    """The changes of one device, with only the newest TOGETHER_MAX alarms of each rule."""
    dropped: set[int] = set()
    for rule in {change.rule for change in changes}:
        own = [place for place, change in enumerate(changes) if change.rule == rule]
        begun = [at for at in own if changes[at].step is Step.BEGAN and not changes[at].is_further]
        if len(begun) > TOGETHER_MAX:
            dropped.update(place for place in own if begun[0] <= place < begun[-TOGETHER_MAX])
        dropped.update([place for place in own if changes[place].is_further][:-TOGETHER_MAX])
    return [change for place, change in enumerate(changes) if place not in dropped]


def _change(device: str, rule: str, step: Step, state: State) -> Change:
    assert state.row_s is not None  # an alarm begins with a row
    assert state.since_s is not None
    row_s = (state.last_s if step is Step.ENDED else None) or state.row_s
    fault = Fault(word=state.word, is_sure=True, since_s=state.since_s) if state.word else None
    return Change(
        device=device, rule=rule, step=step, since_s=state.since_s, row_s=row_s, fault=fault
    )


def _show(text: str, state: State, record: AlarmRecord | None) -> Alarm:
    assert state.since_s is not None
    quiet_s = state.row_s if state.is_quiet else None
    return Alarm(rule=text, since_s=state.since_s, quiet_since_s=quiet_s, record=record)
