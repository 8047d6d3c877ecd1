"""Runs the teaching of a machine whose model judges windows; see `tasks/teaching/whole_events`."""

import math
from collections.abc import Sequence

from attrs import evolve

from gossipfl.monitoring.teaching.book import KeptLabel
from gossipfl.monitoring.teaching.recognising import STALE_S, Recognising, Taught, lessons_of
from gossipfl.tasks.live.predictions import Episode
from gossipfl.tasks.teaching.labels import Fault, Recognised
from gossipfl.tasks.teaching.signature import TeachesNothing
from gossipfl.tasks.teaching.whole_events import EventRecogniser, sign_events
from gossipfl.tasks.teaching.windows import Floats

Departures = list[tuple[Episode, Floats]]


class EventRecognising(Recognising):
    def _events(self) -> Departures:
        return [each for job in self._machine.predictions for each in job.departures()]

    async def study(self, entry: KeptLabel, entries: Sequence[KeptLabel]) -> KeptLabel:
        label = entry.label
        entry = evolve(entry, columns=())
        marked = [
            departure
            for event, departure in self._events()
            if event.since_s <= label.until_s and label.since_s <= (event.until_s or math.inf)
        ]
        try:
            return evolve(entry, signature=sign_events(marked).encode()).changing(unused="")
        except TeachesNothing as error:
            return entry.changing(unused="" if entry.signature else str(error))

    async def look(self, taught: Sequence[Taught], entries: Sequence[KeptLabel]) -> None:
        events = self._events() if taught else []
        latest = self._machine.latest
        newest_s = latest.row_s if latest else -math.inf
        is_stale = newest_s < self._context.environment.wall_clock() - STALE_S
        seen = taught, [(event, departure.tobytes()) for event, departure in events]
        self._labels = [each.label for each in entries]
        self._run = (-math.inf, newest_s)
        if seen != self._seen:
            self._past = await self._run_alone(self._name, taught, events)
            self._seen = seen
        last = self._past[-1] if self._past and not is_stale else None
        last = last if last and last.until_s is None else None
        fault = self._machine.fault
        if last is None or (fault and fault.since_s != last.since_s):
            self._note(None)
        if last is not None:
            self._note(Fault(word=last.word, is_sure=last.is_sure, since_s=last.since_s))

    def _name(self, taught: Sequence[Taught], events: Departures) -> tuple[Recognised, ...]:
        if not events:
            return ()
        recogniser = EventRecogniser(lessons_of(taught, self._machine.name), len(events[0][1]))
        fault = self._machine.fault
        found = []
        for event, departure in events:
            is_shown = fault is not None and fault.since_s == event.since_s
            shown = (fault.word, fault.is_sure) if fault and is_shown else None
            if verdict := recogniser.decide(departure, shown):
                (word, is_sure) = verdict
                since_s = event.since_s
                until_s = event.until_s
                found.append(
                    Recognised(word=word, is_sure=is_sure, since_s=since_s, until_s=until_s)
                )
        return tuple(found)
