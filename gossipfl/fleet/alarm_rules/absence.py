"""The silences that a viewer reports: of whole devices, and those that devices report."""

import math
from contextlib import suppress
from typing import Any, Final

import numpy as np
from attrs import Factory, define, evolve

from gossipfl.fleet.alarm_rules.message import SilenceChange, compare
from gossipfl.fleet.alarm_rules.rhythm import LEAST_S, Rhythm
from gossipfl.fleet.feed import INTERVAL_S
from gossipfl.fleet.view import Condition, DeviceView, FleetView, Silence, Silent

# Seconds between two looks from which this computer was suspended.
SUSPENDED_S: Final = 60.0
# For some seconds after the start of the viewer, neighbours can still name a device that has failed
# together with it. It is found silent after more than one interval of their reports.
HEARSAY_S: Final = 20.0


@define
class _Known:
    """away_s: Unix time at which the viewer has found that the device does not answer.

    absences: its usual ones.
    """

    silences: tuple[Silence, ...] = ()
    away_s: float | None = None
    absences: Rhythm = Factory(lambda: Rhythm(of_failures=True))


class Absences:
    """Follows all devices of a cluster."""

    def __init__(self, after_s: float | None, stored: Any = None) -> None:
        """after_s: see `parse_silence`.

        stored: what `encode` returned in an earlier run. Other values are ignored.
        """
        self._after_s = after_s
        self._known: dict[str, _Known] = {}
        self._settled_s = self._looked_s = self._started_s = -math.inf
        with suppress(ValueError, TypeError):
            self._known = {
                name: _Known(
                    tuple(Silence(Silent(kind), since_s) for kind, since_s in silences),
                    away_s,
                    absences=Rhythm(absences, of_failures=True),
                )
                for name, silences, (away_s, *_), absences, *_ in stored
            }

    def encode(self) -> list[tuple[Any, ...]]:
        """Plain values, for the next start."""
        return [
            (
                name,
                [(silence.source.value, silence.since_s) for silence in each.silences],
                (each.away_s,),
                each.absences.encode(),
            )
            for name, each in self._known.items()
        ]

    def look(self, view: FleetView, now_s: float) -> list[SilenceChange]:
        """What has changed since the last look.  now_s: time on a clock that is never set."""
        if abs(view.now_s - self._looked_s) > SUSPENDED_S:  # devices need time to be linked
            self._settled_s = now_s + min(LEAST_S, self._after_s or LEAST_S)
            self._started_s = view.now_s
        self._looked_s = view.now_s
        self._known = {each.name: self._known.get(each.name) or _Known() for each in view.devices}
        changes = []
        for device in view.devices:
            known = self._known[device.name]
            found = self._find(device, known, view.now_s, may_begin=now_s >= self._settled_s)
            before = {each.source: each for each in known.silences}
            after = tuple(before.get(each.source, each) for each in found)
            changes += compare(device.name, known.silences, after)
            known.silences = after
        return changes

    def _find(
        self, device: DeviceView, known: _Known, wall_s: float, *, may_begin: bool
    ) -> tuple[Silence, ...]:
        if self._after_s == math.inf or device.heard_s is None:
            return ()
        sources = {each.source for each in known.silences}
        if device.condition is Condition.SILENT:
            if known.away_s is None:
                is_lost = device.heard_s < min(self._started_s + HEARSAY_S, wall_s - INTERVAL_S)
                known.away_s = max(device.heard_s, self._started_s) if is_lost else wall_s
            away_s = known.away_s = min(known.away_s, wall_s)
            is_long = may_begin and self._is_long(known.absences, away_s, wall_s)
            if Silent.DEVICE in sources or not is_long:
                return known.silences
            since_s = device.heard_s if device.was_seen else away_s
            return Silence(Silent.DEVICE, since_s), *known.silences
        if not may_begin and device.heard_s < self._started_s:  # only what was stored is known
            return known.silences
        if known.away_s is not None:
            known.absences.add(np.array([known.away_s]), np.array([wall_s]))
            known.away_s = None
        return device.silences

    def _is_long(self, rhythm: Rhythm, start_s: float, end_s: float) -> bool:
        if self._after_s is None:
            return rhythm.is_unusual(start_s, end_s, LEAST_S)
        return end_s - start_s > self._after_s

    def add_to(self, device: DeviceView) -> DeviceView:
        """The device with the silences that only the viewer knows."""
        known = self._known.get(device.name)
        if known is None or not known.silences or device.condition is not Condition.SILENT:
            return device
        return evolve(device, silences=known.silences)
