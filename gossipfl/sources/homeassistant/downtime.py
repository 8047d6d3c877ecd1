"""Finds the times in which Home Assistant was off.

The recorder does not mark them, so the last values seem to continue. A sample of the whole house
shows them: it was lively, then all of it was silent, and then a start wrote its states anew.
"""

from collections import Counter, deque
from collections.abc import Awaitable, Callable, Sequence
from itertools import pairwise
from typing import Final

from gossipfl.common.time_units import HOUR_S
from gossipfl.sources.homeassistant.connection import Message, as_mappings, as_text
from gossipfl.sources.homeassistant.entities import is_missing, number
from gossipfl.sources.homeassistant.house import Entity

# A silence counts after this many seconds, if there were this many changes in the hour before.
QUIET_S: Final = 600.0
LIVELY_CHANGES: Final = 12
# This many lively entities do not stop together by chance, and one plug has fewer.
LIVELY_ENTITIES: Final = 6
SAMPLE_MAX: Final = 40
# The newest seconds, which show how busy each entity is, and the states that the sample may have in
# them. That makes 48,000 in the longest span.
PROBE_S = 900
PROBE_STATES = 500
SPAN_S: Final = 24 * HOUR_S

# Entities, start, end, and whether the answer is short -> their states, or None if it is too large.
Ask = Callable[[Sequence[Entity], float, float, bool], Awaitable[Message | None]]
Change = tuple[float, str]


def sample_of(columns: Sequence[Entity], house: Sequence[Entity]) -> list[Entity]:
    """Columns and other sensors, which show life, and further entities, which show a start."""
    sensors = [each for each in house if each.domain == "sensor"]
    others = [each for each in house if each.domain not in ("sensor", "person", "device_tracker")]
    quarter = SAMPLE_MAX // 4
    chosen = [*_spread(columns, quarter), *_spread(sensors, 2 * quarter), *_spread(others, quarter)]
    return [*{each.id: each for each in chosen}.values()]


def _spread(entities: Sequence[Entity], most: int) -> Sequence[Entity]:
    return entities[:: len(entities) // (most + 1) + 1][:most]


class Downtime:
    """started_s: Unix time of Home Assistant's latest start, or 0 if it is not known."""

    def __init__(self, ask: Ask, sample: Sequence[Entity], started_s: float) -> None:
        self._ask = ask
        self._sample = sample
        self._started_s = started_s

    async def find(self, from_s: float, until_s: float) -> list[tuple[float, float]]:
        """The Unix times at which each outage begins to count, and ends."""
        if until_s - from_s <= QUIET_S or not self._sample:
            return []
        watched = await self._affordable(until_s)
        found = list[tuple[float, float]]()
        recent: deque[Change] = deque()
        start_s = from_s - HOUR_S
        span_s = SPAN_S
        while start_s < until_s:
            end_s = min(start_s + span_s, until_s)
            answer = await self._ask(watched, start_s, end_s, True)
            if answer is None and span_s > PROBE_S:
                span_s /= 4
                continue
            if answer is None:
                recent.clear()
            changes = _changes(answer or {}, start_s, end_s)
            if start_s < self._started_s <= end_s:
                changes.append((self._started_s, ""))
            for change in sorted(changes):
                pause_s = change[0] - recent[-1][0] if recent else 0.0
                if pause_s > QUIET_S and await self._was_off(recent, change[0], until_s):
                    found.append((recent[-1][0] + QUIET_S, change[0]))
                    # The house still counts as lively, in case it fails again at once.
                    recent = deque((at_s + pause_s, name) for at_s, name in recent)
                recent.append(change)
                while recent[0][0] < change[0] - HOUR_S:
                    recent.popleft()
            start_s = end_s
        return [each for each in found if each[1] > from_s]

    async def _affordable(self, until_s: float) -> list[Entity]:
        """The sample without its busiest entities, but with at least one that changes often."""
        answer = await self._ask(self._sample, until_s - PROBE_S, until_s, True)
        counts = Counter(name for _, name in _changes(answer or {}, until_s - PROBE_S, until_s))
        chosen = []
        total = 0
        has_busy = False
        for entity in sorted(self._sample, key=lambda each: counts[each.id]):
            total += counts[entity.id]
            if total > PROBE_STATES and has_busy:
                break
            chosen.append(entity)
            has_busy = counts[entity.id] * HOUR_S >= LIVELY_CHANGES * PROBE_S
        return chosen

    async def _was_off(self, before: deque[Change], end_s: float, until_s: float) -> bool:
        """before: the changes of the hour before a silence, which ends at `end_s`."""
        if len({at_s for at_s, _ in before}) < LIVELY_CHANGES:
            return False
        counts = Counter(name for _, name in before).values()
        if sum(each >= LIVELY_CHANGES for each in counts) >= LIVELY_ENTITIES:
            return True
        if 0 <= self._started_s - end_s <= QUIET_S:
            return True
        from_s = end_s - QUIET_S
        until_s = min(end_s + QUIET_S, until_s)
        answer = await self._ask(self._sample, from_s, until_s, False) or {}
        written = {name for _, name in _changes(answer, from_s, until_s)}
        # A machine that wakes up changes its states too, but only a start repeats or lacks some.
        texts = ([as_text(each.get("s")) for each in as_mappings(answer[x])] for x in written)
        is_anew = any(a == b or is_missing(b) for each in texts for a, b in pairwise(each))
        return is_anew and 2 * len(written) > len(answer)


def _changes(answer: Message, from_s: float, until_s: float) -> list[Change]:
    """Without the first state of each entity, which has the time `from_s`."""
    return [
        (at_s, name)
        for name, states in answer.items()
        for state in as_mappings(states)
        # Times in requests are rounded to microseconds.
        if (at_s := number(state.get("lu"))) is not None and from_s + 1e-3 < at_s < until_s
    ]
