"""The alarms that have ended, and whether a person has seen them."""

import math
from collections import Counter
from collections.abc import Collection
from typing import Final

from attrs import astuple, evolve

from gossipfl.fleet.view import ENDED_MAX, EndedAlarm, unseen
from gossipfl.runtime.context import Context
from gossipfl.runtime.state.saved import Kept

KEPT: Final = "ended alarms"


class EndedAlarms:
    """By the name of their machine in a viewer. On a device, each machine has its own, as ""."""

    def __init__(self, context: Context) -> None:
        self._journal = context.journal
        # Each with its audience, see `JobContext.alarm_audience`.
        self._machines: dict[str, dict[EndedAlarm, str]] = {
            name: {EndedAlarm(*fields): audience for fields, audience in rows}
            for name, rows in context.saved.kept.get(KEPT) or ()
        }

    def of(self, machine: str = "", audience: str | None = None) -> tuple[EndedAlarm, ...]:
        """The oldest first.  audience: only those that have ended while it could see them."""
        alarms = self._machines.get(machine, {})
        return tuple(each for each in alarms if audience in (None, alarms[each]))

    def add(self, machine: str, alarm: EndedAlarm, audience: str = "") -> None:
        """A full list loses one of its most frequent rule, so a busy door hides no rare alarm."""
        alarms = self._machines.setdefault(machine, {})
        alarms[alarm] = audience
        if len(alarms) > ENDED_MAX:
            ((rule, _),) = Counter(each.rule for each in alarms).most_common(1)
            del alarms[next(each for each in alarms if each.rule == rule)]
        self._store()

    def see(self, machine: str, rule: str, until_s: float = math.inf) -> None:
        """A person has seen the alarms of this rule that began up to a Unix time."""
        new = [each for each in unseen(self.of(machine)).get(rule, ()) if each.since_s <= until_s]
        if new:
            self._machines[machine] = {
                evolve(each, is_seen=True) if each in new else each: audience
                for each, audience in self._machines[machine].items()
            }
            self._store()

    def forget(self, machines: Collection[str]) -> None:
        for name in self._machines.keys() & machines:
            del self._machines[name]
            self._store()

    def _store(self) -> None:
        rows = [
            (name, [(astuple(each), audience) for each, audience in alarms.items()])
            for name, alarms in self._machines.items()
        ]
        self._journal.put(Kept(KEPT, rows))
