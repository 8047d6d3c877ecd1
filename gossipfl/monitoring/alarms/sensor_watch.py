"""Says whether the sensor of a limit gives it anything to judge."""

import math
from collections.abc import Collection, Mapping
from typing import Final

from gossipfl.common.time_units import DAY_S
from gossipfl.errors import ConfigError
from gossipfl.fleet.alarm_rules.lapse import Watch
from gossipfl.fleet.alarm_rules.rhythm import LEAST_S
from gossipfl.monitoring.alarms.binding import NoSensor
from gossipfl.monitoring.alarms.outages import awaited_s, device_of
from gossipfl.sources.live.listener import Listener
from gossipfl.sources.live.tracks import Track

# Seconds by which the message about a silent sensor comes first, and so is the only one.
MARGIN_S: Final = 5.0
# After a start, a switch is awaited for this long. Those with batteries report at least daily.
AWAITED_MAX_S: Final = DAY_S + 3600.0


def watch_of_fault(fault: ConfigError, *, was_bound: bool, after_s: float | None) -> Watch:
    """was_bound: in this run. Otherwise the sensor can still be on its way."""
    is_awaited = isinstance(fault, NoSensor) and not was_bound
    patience_s = after_s if after_s and math.isfinite(after_s) else LEAST_S
    return Watch(lack=str(fault), patience_s=patience_s * is_awaited)


def watch_of_sensor(
    track: Track,
    listener: Listener,
    doubts: Mapping[str, str],
    *,
    silent: Collection[str],
    after_s: float | None,
    wall_s: float,
) -> Watch:
    """silent: the columns of the reported silences.  after_s: see `parse_silence`."""
    feed = listener.feeds[track.origin[0]]
    name = track.name
    if track.value_at(wall_s) is not None:
        late = {"backlog": f"{feed.name}: {feed.backlog}"} if feed.backlog else {}
        return Watch(column=name, doubts={**doubts, **late})
    for twin in listener.table.of_sensor(track.origin):
        if twin.value_at(wall_s) is not None:
            lack = f"{name} has changed its unit from {track.unit} to {twin.unit}"
            return Watch(lack=f"{lack}; write a rule for {twin.name}")
    is_reported = not {"", name, device_of(track, feed), feed.name}.isdisjoint(silent)
    patience_s = max(after_s or LEAST_S, min(awaited_s(track, wall_s), AWAITED_MAX_S))
    is_failed = track.at_s is not None and track.value is None
    return Watch(
        column=name if is_failed else "",
        lack=f"{name} has no valid reading{track.why_missing and f': {track.why_missing}'}",
        patience_s=patience_s + MARGIN_S,
        # An address that is down is a silence too.
        is_excused=is_reported or feed.connected_s is None or after_s == math.inf,
    )
