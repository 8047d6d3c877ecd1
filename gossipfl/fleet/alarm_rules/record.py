"""Adds the readings that a limit has judged to the record of its alarm."""

import math
from collections.abc import Iterable, Mapping
from typing import Any, Final

import attrs
import numpy as np
from attrs import evolve

from gossipfl.common.vocabulary.names import without_unit
from gossipfl.fleet.alarm_rules.language import UNKNOWN, Rule
from gossipfl.fleet.alarm_rules.rows import Judged, Times, Verdicts
from gossipfl.fleet.alarm_rules.state import Span
from gossipfl.fleet.view import GAPS_MAX, AlarmRecord

# Shorter stretches without readings are the delays of a network, or one failed reading.
GAP_MIN_S: Final = 10.0


def new_record(limit: Rule) -> AlarmRecord:
    """limit: the rule as it reads for its sensor."""
    is_below = limit.relation in ("<", "<=")
    name = without_unit(limit.subject)
    return AlarmRecord(
        column=name, unit=limit.unit, limit_scale=limit.limit_scale, is_below=is_below
    )


def restore_record(stored: Mapping[str, Any]) -> AlarmRecord:
    """stored: from `attrs.asdict`."""
    known = stored.keys() & attrs.fields_dict(AlarmRecord)
    return AlarmRecord(**{name: stored[name] for name in known})


def add_rows(
    record: AlarmRecord,
    limit: Rule,
    rows: Judged,
    part: slice,
    *,
    seen_s: float | None,
    is_raised: bool,
) -> AlarmRecord:
    """The record after this part of the rows.

    seen_s: Unix time of the newest row before these. Older ones can only change the extreme.
    is_raised: whether the alarm was on before them.
    """
    assert rows.values is not None
    times = rows.times[part]
    verdicts = rows.verdicts[part]
    beyond = np.flatnonzero(verdicts == 1)
    if len(beyond) and not (limit.is_switch or limit.is_text):
        values = rows.values[part][beyond]
        if not is_raised:
            record = evolve(record, value=_exact(values[-1]), value_s=round(times[beyond[-1]]))
        if limit.relation not in ("=", "!="):
            record = _with_extreme(record, times[beyond], values)
    if record.crossings:
        first = int(times.searchsorted(-math.inf if seen_s is None else seen_s))
    else:
        first = int(beyond[0]) if len(beyond) else len(times)
    return _with_verdicts(record, times[first:], verdicts[first:])


def add_gaps(record: AlarmRecord, gaps: Iterable[Span]) -> AlarmRecord:
    """Gaps that overlap become one. If there are too many, the longest stay."""
    joined = list[Span]()
    for since_s, until_s in sorted([*record.gaps, *((round(a), round(b)) for a, b in gaps)]):
        if joined and since_s < joined[-1][1]:
            joined[-1] = joined[-1][0], max(until_s, joined[-1][1])
        elif until_s - since_s >= GAP_MIN_S:
            joined.append((since_s, until_s))
    longest = sorted(joined, key=lambda each: each[0] - each[1])[:GAPS_MAX]
    return evolve(record, gaps=tuple(sorted(longest)))


def closed(record: AlarmRecord, last_s: float) -> AlarmRecord:
    """The record of an alarm that has ended.  last_s: Unix time at which it last held."""
    until_s = max(round(last_s), record.until_s or 0)
    gaps = tuple(each for each in record.gaps if each[0] < until_s)
    return evolve(record, until_s=until_s, gaps=gaps, unread_s=None)


def _exact(value: float) -> float:
    """With the digits of a float32, as which files are read."""
    return float(f"{value:.7g}")


def _with_extreme(record: AlarmRecord, times: Times, values: Times) -> AlarmRecord:
    """Of equal readings, the first one counts."""
    sign = -1 if record.is_below else 1
    place = int(np.argmax(sign * values))
    extreme = _exact(values[place])
    if record.extreme is not None and sign * extreme <= sign * record.extreme:
        return record
    return evolve(record, extreme=extreme, extreme_s=round(times[place]))


def _with_verdicts(record: AlarmRecord, times: Times, verdicts: Verdicts) -> AlarmRecord:
    crossings = record.crossings
    until_s = record.until_s
    unread_s = record.unread_s
    gaps = []
    changes = np.flatnonzero(np.diff(verdicts, prepend=-2))
    for time_s, verdict in zip(map(round, times[changes]), verdicts[changes].tolist(), strict=True):
        if verdict == UNKNOWN:
            unread_s = time_s if unread_s is None else unread_s
            continue
        if unread_s is not None:
            gaps.append((unread_s, time_s))
            unread_s = None
        if verdict == 1 and (until_s is not None or not crossings):
            crossings += 1
            until_s = None
        elif verdict == 0 and until_s is None:
            until_s = time_s
    record = evolve(record, crossings=crossings, until_s=until_s, unread_s=unread_s)
    return add_gaps(record, gaps)
