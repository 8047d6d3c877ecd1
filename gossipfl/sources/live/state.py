"""Encodes the tracks of sensors, so that a restart loses neither a row nor their pauses."""

import json
import math
from collections import deque
from collections.abc import Iterable
from operator import attrgetter
from typing import Any, Final, get_args

import attrs

from gossipfl.data.kinds import KINDS
from gossipfl.data.records.readings import Summary
from gossipfl.sources.live.expiry import Pace
from gossipfl.sources.live.tracks import Cycles, Retained, Track

# Whatever changes a track changes one of these.
_VERSION: Final = attrgetter(
    *("readings", "summed_s", "known_s", "sums", "until_s", "unit", "kind", "holds", "in_rows"),
    *("valid_s", "sense", "memo", "topics", "summary", "hardware"),
)


class TrackEncoder:
    """Encodes only the tracks that have changed, so that it can run after each reading."""

    def __init__(self) -> None:
        self._known: dict[Track, tuple[object, bytes]] = {}

    def encode(self, tracks: Iterable[Track]) -> bytes:
        """A list in JSON."""
        before = self._known
        self._known = {}
        for track in tracks:
            version = _VERSION(track)
            known = before.get(track)
            if known is None or known[0] != version:
                known = version, json.dumps(_encode_track(track), separators=(",", ":")).encode()
            self._known[track] = known
        return b"[%s]" % b",".join(encoded for _, encoded in self._known.values())


def _encode_track(track: Track) -> dict[str, Any]:
    """Plain values for JSON."""
    pace = attrs.asdict(track.pace) | {"gaps": [round(each, 2) for each in track.pace.gaps]}
    return attrs.asdict(track, recurse=False) | {
        "pace": pace,
        "cycles": attrs.astuple(track.cycles),
        "recent": list(track.recent),
        "until_s": track.until_s if math.isfinite(track.until_s) else None,
    }


def decode_track(plain: dict[str, Any]) -> Track:
    """Raises ValueError, TypeError, KeyError or AttributeError if it is damaged."""
    own = plain["pace"]
    (place, name) = plain["origin"]
    (first, second) = plain["sums"]
    pace = Pace(
        report_s=_optional(own["report_s"]),
        pauses={int(day): _number(pause) for day, pause in own["pauses"].items()},
        readings=int(own.get("readings", 0)),
        reports=int(own["reports"]),
        observed_s=_number(own["observed_s"]),
        timed_s=_number(own["timed_s"]),
        has_rested=own.get("has_rested") is True,
    )
    pace.gaps.extend(map(_number, own["gaps"]))
    value = plain["value"]
    until_s = _optional(plain["until_s"])
    cycle, counted, singles = plain.get("cycles", attrs.astuple(Cycles()))
    track = Track(
        str(plain["name"]),
        (int(place), str(name)),
        str(plain["unit"]),
        plain["kind"] if plain["kind"] in KINDS else None,
        value=value if isinstance(value, str | bool) else _optional(value),
        at_s=_optional(plain["at_s"]),
        until_s=math.inf if until_s is None else until_s,
        words=list(map(str, plain["words"])),
        pace=pace,
        summed_s=_number(plain["summed_s"]),
        known_s=_number(plain["known_s"]),
        sums=(_number(first), _number(second)),
        valid_s=_optional(plain.get("valid_s")),
        sense=str(plain.get("sense", "")),
        cycles=Cycles(str(cycle), _number(counted), int(singles)),
        memo=tuple(tuple(map(str, each)) for each in plain.get("memo", ())),
        topics=tuple(map(str, plain.get("topics", ()))),
        hardware=str(plain.get("hardware", "")),
        lag_s=_number(plain.get("lag_s", 0.0)),
        is_late=bool(plain.get("is_late")),
    )
    track.summary = next((x for x in get_args(Summary) if x == plain.get("summary")), "")
    for flag in ("holds", "in_rows", "is_number", "is_switch", "has_levels"):
        setattr(track, flag, bool(plain[flag]))
    track.first_s, track.last_s = _optional(plain.get("first_s")), _optional(plain.get("last_s"))
    if old := plain.get("retained"):
        from_s, new_s, stated_s = old
        track.retained = Retained(_number(from_s), _optional(new_s), _optional(stated_s))
    track.recent = deque(map(_number, plain["recent"]), track.recent.maxlen)
    return track


def _number(value: Any) -> float:
    if not math.isfinite(value):
        raise ValueError("not finite")
    return float(value)


def _optional(value: Any) -> float | None:
    return None if value is None else _number(value)
