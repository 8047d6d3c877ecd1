"""Format 6 stores the roster of a viewer and the anomalies of a machine with all their fields.

Releases appended fields to these values over time. This step gives the missing ones their defaults.
"""

import math
from contextlib import suppress
from typing import Any, Final

import msgpack

from gossipfl.cluster.manifest import Manifest
from gossipfl.fleet.report import DeviceReport, encode_report
from gossipfl.runtime.state.saved import UNREADABLE, Saved

# Fields of a device in the roster before its report.
_DEVICE_FIELDS: Final = 10
# Fields that an event has had in all releases, and the defaults of those that follow.
_EVENT_FIELDS: Final = 8
_EVENT_DEFAULTS: Final = {
    "is_accepted": False,
    "measured": None,
    "pause_s": 0.0,
    "held_s": 0.0,
    "onset": None,
    "way": "",
    "shown_s": 0.0,
    "told_s": 0.0,
    "begun_s": None,
    "involved": (),
    "stuck": None,
    "still": (),
    "is_repaired": False,
    "total": None,
    "latest": None,
    "typical": (0, 0.0, math.inf),
}


def migrate(saved: Saved, manifest: Manifest | None) -> dict[str, Any]:
    converters = {"fleet": _roster, "anomalies": _anomalies}
    changes: dict[str, Any] = {}
    for name, value in saved.kept.items():
        convert = converters.get(name.rpartition("/")[2])  # each machine has its own prefix
        if convert is None:
            continue
        with suppress(*UNREADABLE):  # its reader ignores it too
            if (completed := convert(value)) != value:
                changes[name] = completed
    return changes


def _roster(packed: Any) -> Any:
    """Adds an empty report to each device that lacks one."""
    rows = msgpack.unpackb(packed, use_list=False, strict_map_key=False)
    report = encode_report(DeviceReport())
    return msgpack.packb([(*row, report) if len(row) == _DEVICE_FIELDS else row for row in rows])


def _anomalies(value: Any) -> Any:
    """Converts those of sensors. Those of windows have the same name, and three parts."""
    match value:
        case (learnt, rows, others, accepted, events):
            return learnt, rows, others, accepted, _events(events)
        case (learnt, rows, others, accepted, events, readings, reviewed, *later):
            first = learnt, rows, others, accepted, _events(events)
            return *first, readings, reviewed, _entries(later)
    return value


def _events(value: Any) -> tuple[Any, ...]:
    padded: tuple[Any, ...] = (*value, 0)
    newest_s, events, reviews = padded[:3]
    defaults = (*_EVENT_DEFAULTS.values(),)
    completed = tuple((*event, *defaults[len(event) - _EVENT_FIELDS :]) for event in events)
    return newest_s, completed, reviews


def _entries(later: list[Any]) -> dict[str, Any] | None:
    """None for release 0.4.0, which has the readings before a label was applied in their place."""
    for entries in later:
        if isinstance(entries, dict):
            return {"recognised": (), "tally": (0, 0, 0, 0)} | entries
    return None
