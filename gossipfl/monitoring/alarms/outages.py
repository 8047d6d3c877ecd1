"""Notices addresses that are down, and sensors that have no valid reading."""

import math
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from typing import Any, Final

import numpy as np
from attrs import evolve

from gossipfl.data.cells.machines import front_end_column, front_end_of
from gossipfl.fleet.alarm_rules.rhythm import LEAST_S, Rhythm
from gossipfl.fleet.view import Silence, Silent
from gossipfl.sources.live.feed import GRACE_S, Feed
from gossipfl.sources.live.listener import Listener
from gossipfl.sources.live.tracks import Track

# Sensors whose usual failures are remembered.
RHYTHMS_MAX: Final = 256
# Seconds for which a silence is young. Older ones can last all night, and need no frequent writes.
YOUNG_S: Final = 600.0


class Outages:
    """present: what is silent, as of the last `look`. The column of an address is its name."""

    def __init__(self, listener: Listener, after_s: float | None, stored: Any = None) -> None:
        """after_s: see `parse_silence`.  stored: what `encode` returned. Others are ignored."""
        self._listener = listener
        self._after_s = after_s
        self.present: tuple[Silence, ...] = ()
        self._failures: dict[str, Rhythm] = {}
        # For each address and sensor that is out: since which Unix time, and for how many seconds
        # that was observed. Restarts and outages of the address pause these, and never reset them.
        self._out: dict[str, tuple[float, float]] = {}
        self._looked_s: float | None = None
        self._step_s = 0.0
        self._counts: dict[str, int] = {}  # of the readings of each address
        with suppress(ValueError, TypeError):
            present, failures, out = stored
            self._failures = {name: Rhythm(each, of_failures=True) for name, each in failures}
            names = {*listener.table.tracks, *(each.name for each in listener.feeds)}
            names |= {"", *map(self._device_of, listener.table)}
            known = (Silence(Silent(kind), since_s, name) for kind, since_s, name in present)
            self.present = tuple(each for each in known if each.column in names)
            counted = {name: (float(since_s), float(out_s)) for name, since_s, out_s in out}
            self._out = {name: counted[name] for name in counted.keys() & names}

    def encode(self) -> tuple[Any, ...]:
        """Plain values, for the next start."""
        present = [(each.source.value, each.since_s, each.column) for each in self.present]
        failures = [(name, each.encode()) for name, each in self._failures.items()]
        return present, failures, [(name, *each) for name, each in self._out.items()]

    @property
    def is_counting(self) -> bool:
        """Whether a young silence is not reported yet, so that a crash would delay its message."""
        reported = {each.column for each in self.present}
        return any(x not in reported and out_s < YOUNG_S for x, (_, out_s) in self._out.items())

    def _count(self, name: str, wall_s: float) -> tuple[float, float]:
        since_s, out_s = self._out.get(name, (wall_s, -self._step_s))
        self._out[name] = since_s, out_s + self._step_s
        return self._out[name]

    def look(self, now_s: float, wall_s: float) -> None:
        """now_s: time on a clock that is never set.  wall_s: Unix time."""
        if self._after_s == math.inf:
            self.present = ()
            return
        self._step_s = 0.0 if self._looked_s is None else now_s - self._looked_s
        self._looked_s = now_s
        known = {each.column: each for each in self.present}
        found = list[Silence]()
        kind = Silent.ROWS if len(self._listener.feeds) == 1 else Silent.SENSOR
        for feed in self._listener.feeds:
            place = feed.name
            since_s = self._down_since_s(feed, wall_s, was_down=place in known)
            if since_s is not None:
                found.append(known.get(place) or Silence(kind, since_s, place))
            if since_s is None and feed.connected_s is not None:
                found += _by_device(feed, [*self._silent_sensors(feed, known, wall_s)], known)
            else:  # an outage says nothing about one sensor
                for track in feed.tracks:
                    found += [
                        known[each]
                        for each in (track.name, device_of(track, feed))
                        if each and each in known
                    ]
        present = self._as_one(tuple(dict.fromkeys(found)), known, wall_s)
        self.present = tuple(evolve(each, why=self._why(each.column)) for each in present)
        names = {*self._listener.table.tracks, *self._counts}
        self._out = {name: each for name, each in self._out.items() if name in names}

    def _device_of(self, track: Track) -> str:
        return device_of(track, self._listener.feeds[track.origin[0]])

    def _why(self, column: str) -> str:
        """Such as a covered camera. The reasons of other sensors can quote foreign text."""
        missed = (x for x in self._listener.table if x.why_missing and front_end_of(x.name))
        whys = (x.why_missing for x in missed if column in ("", x.name, self._device_of(x)))
        return " and ".join(dict.fromkeys(whys))

    def _as_one(
        self, found: tuple[Silence, ...], known: dict[str, Silence], wall_s: float
    ) -> tuple[Silence, ...]:
        """One silence without a column for a machine whose sensors have all stopped together."""
        watched = filter(_is_watched, self._listener.table)
        if any(each.value_at(wall_s) is not None for each in watched):
            return found
        addresses = tuple(each for each in found if each.column in self._counts)
        if "" in known:
            return *addresses, known[""]
        if addresses or known or len(found) < 2:
            return found
        return (Silence(Silent.ROWS, max(each.since_s for each in found), ""),)

    def _down_since_s(self, feed: Feed, wall_s: float, *, was_down: bool) -> float | None:
        place = feed.name
        after_s = self._after_s
        has_news = feed.messages != self._counts.get(place, 0)
        self._counts[place] = feed.messages
        # A server that accepts connections and drops them at once is still down.
        is_steady = feed.connected_s is not None and abs(wall_s - feed.connected_s) >= 2
        if (has_news and feed.connected_s is not None) or (is_steady and after_s is None):
            self._out.pop(place, None)
            return None
        since_s, out_s = self._count(place, wall_s)
        return since_s if was_down or out_s >= (after_s or GRACE_S) else None

    def _silent_sensors(
        self, feed: Feed, known: dict[str, Silence], wall_s: float
    ) -> Iterator[Silence]:
        for track in feed.tracks:
            name = track.name
            if not _is_watched(track):
                self._out.pop(name, None)
                continue
            if track.value_at(wall_s) is not None:
                self._note_return(name)
                continue
            since_s, out_s = self._count(name, wall_s)
            least_s = max(self._after_s or LEAST_S, awaited_s(track, wall_s))
            rhythm = self._failures.get(name) or Rhythm(of_failures=True)
            is_known = name in known or (device_of(track, feed) or name) in known
            if is_known or rhythm.is_unusual(since_s, since_s + out_s, least_s):
                last_s = since_s if track.value is None else min(since_s, track.at_s or since_s)
                yield known.get(name) or Silence(Silent.SENSOR, last_s, name)

    def _note_return(self, name: str) -> None:
        """So an inverter that is unavailable each night stops being reported."""
        since_s, out_s = self._out.pop(name, (0.0, 0.0))
        if out_s > GRACE_S and (name in self._failures or len(self._failures) < RHYTHMS_MAX):
            rhythm = self._failures.setdefault(name, Rhythm(of_failures=True))
            rhythm.add(np.array([since_s]), np.array([since_s + out_s]))


def awaited_s(track: Track, wall_s: float) -> float:
    """After an outage of their address, sensors can report as rarely as they like."""
    if track.until_s >= wall_s or track.value is None or track.holds:
        return 0.0
    return track.valid_s or track.paced_s(is_state=not track.is_number)


def _is_watched(track: Track) -> bool:
    return track.in_rows and bool(track.is_number or track.is_switch or track.words)


def device_of(track: Track, feed: Feed) -> str:
    """What the values of one message have in common, such as `plug.*` for `plug.power`."""
    if front_end := front_end_of(track.name):  # all zones of a picture, or all axes of a window
        every = front_end_column(*front_end, "*")
        return track.name.partition(every[:-1])[0] + every
    head = track.origin[1].rpartition(".")[0]
    if not head:
        return ""
    # Two addresses can have devices with the same name.
    prefix = feed.address.option("prefix")
    return f"{prefix}.{head}.*" if prefix else f"{head}.*"


def _by_device(feed: Feed, silent: list[Silence], known: dict[str, Silence]) -> list[Silence]:
    """One silence for a device whose values have all stopped together."""
    found = {each.column: each for each in silent}
    devices = defaultdict[str, list[str]](list)
    for track in filter(_is_watched, feed.tracks) if silent else ():
        devices[device_of(track, feed)].append(track.name)
    for device, names in devices.items():
        if device and len(names) > 1 and all(x in found and x not in known for x in names):
            since_s = max(found.pop(name).since_s for name in names)
            found[device] = known.get(device) or Silence(Silent.SENSOR, since_s, device)
    return [*found.values()]
