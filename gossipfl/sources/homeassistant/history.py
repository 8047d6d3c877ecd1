"""Fills the recording from Home Assistant's recorder, in spans that a small computer can bear.

Long-term statistics are not used. They are hourly means of some sensors only, and a model would
learn their steps as if the sensors had measured them.
"""

from collections import defaultdict
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Final

import trio
from attrs import evolve

from gossipfl.common.listing import first_names
from gossipfl.common.time_units import DAY_S, HOUR_S
from gossipfl.data.cells.units import scale_between
from gossipfl.sources.homeassistant.connection import (
    TOO_LARGE,
    Connection,
    Message,
    as_mapping,
    as_mappings,
    as_text,
)
from gossipfl.sources.homeassistant.downtime import Downtime, sample_of
from gossipfl.sources.homeassistant.entities import (
    ATTRIBUTES,
    is_word,
    kept,
    number,
    read_state,
    unit_of,
)
from gossipfl.sources.homeassistant.house import Entity, House
from gossipfl.sources.live.driver import Sensor, Value
from gossipfl.sources.live.rows import time_text
from gossipfl.sources.live.tracks import Cycles

# Lengths of a span, in seconds.
SPANS_S: Final[tuple[float, ...]] = (DAY_S, 6 * HOUR_S, HOUR_S, 900, 300)
# States that a span should have at most. They take about 2 MB as JSON.
STATES_IN_SPAN: Final = 50_000
# A state with its attributes is as large as this number of states without.
ATTRIBUTES_WEIGHT: Final = 10
ENTITIES_IN_REQUEST: Final = 40
ANSWER_S: Final = 180.0
# Seconds between the states of an entity below which its attributes are too costly to read.
BUSY_S: Final = 20.0
# Units of one column in a span.
UNITS_MAX: Final = 8
# Seconds of history, each tried until it has the states that tell a meter from amounts.
PROBES_S = (HOUR_S, 4 * DAY_S)
PROBED_STATES = 12

Past = dict[Sensor, list[tuple[float, Value]]]


class _Refused(Exception):
    """Its argument is the error of an answer."""


class Backfill:
    """started_s: Unix time of Home Assistant's latest start, or 0 if it is not known."""

    def __init__(self, connection: Connection, house: House, started_s: float) -> None:
        self._connection = connection
        self._house = house
        self._sink = house.sink
        self._started_s = started_s
        self._states = 0
        self._busy: set[str] = set()
        self._recorded: set[str] = set()
        self._cycles = defaultdict[str, Cycles](Cycles)

    async def run(self, from_s: float, until_s: float) -> None:
        """Raises PeerError only if the connection fails."""
        entities = [
            each
            for each in self._house.entities.values()
            if any(map(self._sink.uses, each.sensors.values()))
        ]
        try:
            await self._fill(entities, from_s, until_s)
        except _Refused as error:
            remedy = "check the log of Home Assistant, or choose fewer entities with ?only="
            if str(error) == "unknown_command":
                remedy = "add `history:` to Home Assistant's configuration.yaml, or set ?days=0"
            self._sink.warn(f"only new readings are recorded, no history ({error}); {remedy}")
            if str(error) == "unknown_command":  # after other errors, the next connection retries
                await self._sink.backfill({}, max(from_s, until_s - 1), until_s)
            return
        absent = [each.id for each in entities if each.id not in self._recorded]
        if absent and until_s - from_s > HOUR_S:
            self._sink.warn(
                f"there is no history of {first_names(absent, 5)}; unless that is new, check "
                "`exclude` and `include` of Home Assistant's recorder"
            )

    async def _fill(self, entities: Sequence[Entity], from_s: float, until_s: float) -> None:
        await self._find_amounts(entities, until_s)
        spans_s = SPANS_S
        if until_s - from_s > SPANS_S[-2]:
            # The oldest days are often purged, so only the newest minutes show what a day weighs.
            await self._read(entities, until_s - SPANS_S[-2], until_s)
            spans_s = self._bearable(SPANS_S[-2], SPANS_S)
        self._cycles.clear()
        span_s = spans_s[0]
        sample = sample_of(entities, [*self._house.entities.values()]) if entities else []
        outages = await Downtime(self._try, sample, self._started_s).find(from_s, until_s)
        blanked: list[tuple[float, float]] = []
        while from_s < until_s:
            end_s = min((from_s // span_s + 1) * span_s, until_s)
            try:
                past = await self._read(entities, from_s, end_s)
            except _Refused as error:
                if str(error) != TOO_LARGE or span_s == SPANS_S[-1]:
                    raise
                span_s = SPANS_S[SPANS_S.index(span_s) + 1]
                continue
            for off_s, on_s in outages:
                start_s = max(off_s, from_s)
                # A column outside the sample can show that Home Assistant was running.
                times = (at_s for each in past.values() for at_s, _ in each)
                stop_s = min([on_s, *(each for each in times if each > start_s + 1)])
                if start_s < min(stop_s, end_s):
                    _blank(past, start_s, stop_s, end_s)
                    blanked.append((start_s, min(stop_s, end_s)))
            await self._sink.backfill(past, from_s, end_s)
            span_s = self._bearable(end_s - from_s, spans_s)[0]
            from_s = end_s
        if blanked:
            self._sink.warn(
                f"Home Assistant was off for {sum(b - a for a, b in blanked) / 60:,.0f} min of its "
                f"history, last until {time_text(round(blanked[-1][1]))}; those rows stay empty"
            )

    async def _find_amounts(self, entities: Sequence[Entity], until_s: float) -> None:
        """Rows need the kind of a total with `last_reset` before its first state."""
        doubtful = [e for e in entities if e.attributes.get("last_reset") and not e.has_amounts]
        for span_s in PROBES_S:
            batches = _batches(doubtful)
            doubtful = []
            for batch in batches:
                found = await self._try(batch, until_s - span_s, until_s, is_short=False) or {}
                for entity in batch:
                    states = as_mappings(found.get(entity.id))
                    cycles = Cycles()
                    for state in states:
                        if (value := number(state.get("s"))) is not None:
                            cycles.add(as_text(as_mapping(state.get("a")).get("last_reset")), value)
                    if cycles.are_amounts:
                        self._house.note_amounts(entity)
                    elif len(states) < PROBED_STATES:
                        doubtful.append(entity)

    def _bearable(self, read_s: float, spans_s: Sequence[float]) -> tuple[float, ...]:
        """Those spans that are short enough, at the rate of states in the latest `read_s`."""
        fitting = (each for each in spans_s if self._states * each <= STATES_IN_SPAN * read_s)
        return tuple(fitting) or SPANS_S[-1:]

    async def _read(self, entities: Sequence[Entity], from_s: float, until_s: float) -> Past:
        past = Past()
        self._states = 0
        is_few = len(entities) <= ENTITIES_IN_REQUEST
        in_full = list[Entity]()
        short = list[Entity]()
        for each in entities:
            needs_all = each.domain in ATTRIBUTES or self._house.named.attributes(each.id)
            is_cheap = is_few and each.id not in self._busy
            is_changing = each.has_other_units or each.has_amounts
            (in_full if needs_all or is_changing or is_cheap else short).append(each)
        # Short answers have attributes only in their first state, so they hide a unit that changes
        # and returns within the span.
        for batch in _batches(short):
            found = await self._ask(batch, from_s, until_s, is_short=True)
            for entity in batch:
                states = as_mappings(found.get(entity.id))
                unit = next((sensor.unit for sensor in entity.sensors.values()), "")
                if states and unit_of(as_mapping(states[0].get("a", entity.attributes))) != unit:
                    in_full.append(entity)
                else:
                    past |= self._histories(entity, states, from_s, until_s)
                await trio.lowlevel.checkpoint()
        for batch in _batches(in_full):
            found = await self._ask(batch, from_s, until_s, is_short=False)
            for entity in batch:
                states = as_mappings(found.get(entity.id))
                past |= self._histories(entity, states, from_s, until_s)
                if (len(states) - 1) * BUSY_S > max(until_s - from_s, SPANS_S[-1]):
                    self._busy.add(entity.id)
                await trio.lowlevel.checkpoint()
        return past

    async def _ask(
        self, entities: Sequence[Entity], from_s: float, until_s: float, *, is_short: bool
    ) -> Message:
        began_s = trio.current_time()
        answer = await self._connection.request(
            "history/history_during_period",
            start_time=datetime.fromtimestamp(from_s, UTC).isoformat(),
            end_time=datetime.fromtimestamp(until_s, UTC).isoformat(),
            entity_ids=[each.id for each in entities],
            minimal_response=is_short,
            significant_changes_only=is_short,
        )
        if (await answer.within(ANSWER_S)).error:
            raise _Refused(answer.error)
        await trio.sleep(trio.current_time() - began_s)  # leaves the recorder half of its time
        found = as_mapping(answer.result)
        count = sum(len(each) - 1 for each in found.values() if each and isinstance(each, list))
        self._states += count if is_short else count * ATTRIBUTES_WEIGHT
        return found

    def _histories(
        self, entity: Entity, states: list[Message], from_s: float, until_s: float
    ) -> Past:
        """The readings of an entity's present columns, with a sensor for each unit."""
        past = Past()
        attributes = entity.attributes
        last_s = from_s
        paths = self._house.named.attributes(entity.id)
        latest = dict(entity.sensors)
        self._recorded.update([entity.id] if states else [])
        for state in states:
            time_s = number(state.get("lu"))
            if time_s is None or time_s >= until_s:
                continue
            last_s = max(last_s, time_s)
            attributes = kept(as_mapping(state["a"]), paths) if "a" in state else attributes
            text = as_text(state.get("s"))
            readings = read_state(entity.domain, text, attributes, self._house.registry.degrees)
            for part, sensor in entity.sensors.items():
                reading = readings.get(part)
                before = latest.get(part, sensor)
                value = None if reading is None else entity.value(reading)
                if isinstance(value, str) and sensor.kind != "state":
                    is_wanted = is_word(value) or self._house.named.has(entity.id)
                    value = value if is_wanted and not sensor.unit else None
                if reading is not None and isinstance(value, float) and sensor.kind == "amount":
                    value = self._added(entity, reading.cycle, value, is_repeated=time_s <= from_s)
                own = before
                if reading is not None and isinstance(value, float) and reading.unit != own.unit:
                    entity.has_other_units = True
                    is_same = scale_between(reading.unit, sensor.unit) is not None
                    own = evolve(sensor, unit=reading.unit, kind=sensor.kind if is_same else None)
                    if own not in past and len(past) >= UNITS_MAX * len(entity.sensors):
                        own = before
                        value = None
                    elif before in past and not scale_between(before.unit, own.unit):
                        past[before].append((last_s, None))
                latest[part] = own
                past.setdefault(own, []).append((last_s, value))
        return past

    def _added(self, entity: Entity, cycle: str, value: float, *, is_repeated: bool) -> float:
        """The first state of the first span is older than that span, so its amount is too."""
        is_old = is_repeated and entity.id not in self._cycles
        added = self._cycles[entity.id].add(cycle, value)
        return 0.0 if is_old else added

    async def _try(
        self, entities: Sequence[Entity], from_s: float, until_s: float, is_short: bool
    ) -> Message | None:
        """None if the answer is too large."""
        try:
            return await self._ask(entities, from_s, until_s, is_short=is_short)
        except _Refused as error:
            if str(error) != TOO_LARGE:
                raise
            return None


def _blank(past: Past, off_s: float, on_s: float, until_s: float) -> None:
    """Make the time from `off_s` to `on_s` missing, in histories that end at `until_s`."""
    last_s: dict[str, float] = {}
    for sensor, history in past.items():
        times = (time_s for time_s, _ in history if time_s < on_s)
        last_s[sensor.name] = max([last_s.get(sensor.name, 0.0), *times])
    for sensor, history in past.items():
        if before := [each for each in history if each[0] < on_s]:
            # Short answers leave out a state after the start if it equals the one before.
            is_resumed = on_s < until_s and before[-1][0] == last_s[sensor.name]
            resumed = [(on_s, before[-1][1])] if is_resumed else []
            history[: len(before)] = [*(x for x in before if x[0] < off_s), (off_s, None), *resumed]


def _batches(entities: list[Entity]) -> list[list[Entity]]:
    size = ENTITIES_IN_REQUEST
    return [entities[start : start + size] for start in range(0, len(entities), size)]
