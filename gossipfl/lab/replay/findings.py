"""The events of a replay, as records, sentences and plain values."""

from typing import Any, Final

import numpy as np
from attrs import asdict, frozen

from gossipfl.common.arrays import Float64Array
from gossipfl.common.time_units import DAY_S
from gossipfl.data.streaming.curves import Curves
from gossipfl.lab.replay.zones import Zone
from gossipfl.tasks.anomaly_detection.online.changes import FROZEN
from gossipfl.tasks.live.deviations import compared, describe_change, describe_stuck, finding_of
from gossipfl.tasks.live.predictions import Episode
from gossipfl.tasks.teaching.stretches import runs_of

# The longest times without a judgement that get a line each, beside history and learning.
UNJUDGED_MAX: Final = 4
PAUSE: Final = "the log has no rows"


@frozen(kw_only=True)
class ReplayedEvent:
    """since_s, level, columns: as in the event `anomaly.seen`.

    episode: as on a node's page. It begins before the alarm if a sensor has frozen or drifted.
    """

    since_s: float
    level: float
    columns: tuple[str, ...]
    episode: Episode

    def describe(self) -> str:
        """What was unusual, such as "flow is 3.4 l/s, expected 2.1"."""
        episode = self.episode
        measured, expected = compared(episode.measured, episode.expected)
        amount = f"{measured} {episode.unit}".strip() if measured else ""
        is_increase = episode.total is not None
        if episode.way == FROZEN:
            return f"{episode.column} {describe_stuck(amount, is_increase=is_increase)}"
        sentence = finding_of(episode.column, episode.measured, episode.expected)
        if not sentence:
            verb = "adds" if is_increase and amount else "is"
            sentence = f"{episode.column} {verb} {amount or 'unusual'}"
            if expected:
                sentence += f", expected {expected}"
        if episode.is_change:
            change = describe_change(episode.column, episode.way, is_lasting=episode.is_lasting)
            sentence += f" (a lasting change: {change})"
        return sentence

    def describe_time(self, zone: Zone) -> str:
        """The start and the end of its alarm."""
        since = zone.write(self.since_s)
        if self.episode.until_s is None:
            return f"{since} to the end"
        if self.episode.until_s == self.since_s:
            return since
        day, _ = since.split()
        return f"{since} to {zone.write(self.episode.until_s).removeprefix(day).strip()}"

    def plain(self) -> dict[str, Any]:
        return {
            "since_s": self.since_s,
            "until_s": self.episode.until_s,
            "columns": [*self.columns],
            "level": round(self.level, 2),
            "expected": _finite(self.episode.expected),
            "measured": _finite(self.episode.measured),
            "way": self.episode.way or None,
        }


@frozen
class Unjudged:
    """The Unix times of the first and the last row that a reason leaves out, or around a pause."""

    since_s: float
    until_s: float
    reason: str

    def describe(self, zone: Zone) -> str:
        since, until = map(zone.write, (self.since_s, self.until_s))
        if self.reason == PAUSE:
            return f"not judged between {since} and {until}: {self.reason}"
        if since == until:
            return f"not judged at {since}: {self.reason}"
        return f"not judged from {since} to {until}: {self.reason}"


@frozen(eq=False)
class MachineFindings:
    """judged: f64[n], Unix times of the rows after the history and the learning phase.

    notes: on the roles of its columns, and those of its last status.  curves: of the whole log.
    unjudged: all other time from its first row on, in order.
    """

    name: str
    judged: Float64Array
    events: tuple[ReplayedEvent, ...]
    notes: tuple[str, ...]
    curves: Curves
    unjudged: tuple[Unjudged, ...]
    zone: Zone

    def remarks(self) -> list[str]:
        """The lines between its summary and its events."""
        lines = [f"times are in {self.zone.name}"] if self.zone.name else []
        longest = sorted(self.unjudged, key=lambda each: each.since_s - each.until_s)
        shown = {*self.unjudged[:2], *longest[:UNJUDGED_MAX]}
        lines += [each.describe(self.zone) for each in self.unjudged if each in shown]
        if more := len(self.unjudged) - len(shown):
            lines.append(f"not judged in {more:,} more of such pauses, which --json lists")
        return [*lines, *self.notes]

    @property
    def days(self) -> float:
        """The judged time, without the pauses of the logger."""
        return sum(last_s - first_s for first_s, last_s in runs_of(self.judged)) / DAY_S

    @property
    def alarm_share(self) -> float:
        """The share of the judged rows that are within an event."""
        in_alarm = np.zeros(len(self.judged), np.bool_)
        for event in self.events:
            in_alarm |= (event.since_s <= self.judged) & (self.judged <= self.end_s(event))
        return float(in_alarm.mean())

    def end_s(self, event: ReplayedEvent) -> float:
        """Unix time at which an event or the log ends."""
        return event.episode.until_s or float(self.judged[-1])

    def describe(self) -> str:
        count = len(self.events)
        if not count:
            return f"no event in {self.days:.1f} days"
        parts = [f"{count:,} {'event' if count == 1 else 'events'} in {self.days:.1f} days"]
        if self.days >= 7:
            weekly = 7 * count / self.days
            parts.append(f"{weekly:.1f} a week" if weekly >= 0.1 else f"{weekly:.1g} a week")
        parts.append(f"{100 * self.alarm_share:.1f} % of the time in alarm")
        return ", ".join(parts)

    def plain(self) -> dict[str, Any]:
        return {
            "machine": self.name,
            "since_s": float(self.judged[0]),
            "until_s": float(self.judged[-1]),
            "days": round(self.days, 2),
            "alarm_share": round(self.alarm_share, 4),
            "notes": [*self.notes],
            "not_judged": [asdict(each) for each in self.unjudged],
            "events": [event.plain() for event in self.events],
        }


def _finite(number: float | None) -> float | None:
    return number if number is not None and np.isfinite(number) else None
