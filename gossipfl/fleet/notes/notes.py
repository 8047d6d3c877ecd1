"""Sums up the events of each day in notes."""

import re
import shlex
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any, Final

from attrs import define, field, frozen

from gossipfl.common.json_records import from_json
from gossipfl.common.listing import escaped, shortened
from gossipfl.fleet.notes.sentences import ANOMALY, INTERRUPTED, ROUND, SENTENCES, Sentence
from gossipfl.fleet.view import AlarmRecord
from gossipfl.fleet.words import day_and_hour, describe_record, from_to, since, stretch
from gossipfl.protocol.coordinator.fallback import NO_MEMBERS
from gossipfl.tasks.live.deviations import describe_change, describe_sequel

# Longest text of a field, such as an error message.
FIELD_MAX: Final = 400
# Seconds after the start of an alarm from which its note says when that was.
LATE_S: Final = 60
# The first events of a run. Most of them also occur when a running node opens a model.
_STARTS: Final = frozenset(
    {"state.volatile", "data.opened", "app.large", "app.opened", "kernels.warming", "node.starting"}
)
# Each job of a device reports these. Those of the first one are enough.
_OF_DEVICE: Final = frozenset(
    {"data.opened", "data.arrived", "fallback.switched", "training.paused", "training.resumed"}
)
# Notes about many events, whose number says nothing.
TRENDS: Final = (ROUND, "central.round")
# Notes whose text says since when, or whose later events only complete it.
_TIMED: Final = (*TRENDS, ANOMALY, "alarm.began", "alarm.ended", "fleet.release")
# Each of these gets a note of its own, if the event says when it began.
_SINGLE: Final = ("alarm.began", "alarm.ended", "member.died", "member.revived")
# Problems whose end has a note of its own.
_ENDS_APART: Final = ("alarm.began", "fault.seen")
_MODES: Final = {
    "gossip": "with its neighbours",
    "central": "with a seed node, because it has too few neighbours",
    "alone": "without enough neighbours",
}
# What the log has about the quality of the model, best first.
_QUALITIES: Final = {
    "accuracy": "accuracy",
    "error": "root mean squared error",
    "validation_loss": "loss on validation rows",
    "loss": "training loss",
}


@frozen
class Note:
    """What happened, once or several times in a day.

    day: as `day_of` returned it.  first_s, last_s: Unix time of the first and the last time.
    is_solved: whether a problem has ended.
    machine: the one that it is about, if the device has several.
    remark: what follows its text in brackets, such as "2 times since 11:24", or "".
    """

    event: str
    day: str
    first_s: float
    last_s: float
    times: int
    is_problem: bool
    is_solved: bool
    text: str
    advice: str
    machine: str = ""
    remark: str = ""


@define
class _Group:
    """Events that become one note."""

    sentence: Sentence
    day: str
    first: Mapping[str, Any]
    last: Mapping[str, Any] = field(factory=dict)
    times: int = 0
    sums: dict[str, float] = field(factory=dict)
    is_solved: bool = False
    # The problem of a revoked device needs no attention, although it has not ended.
    is_revoked: bool = False

    def add(self, event: Mapping[str, Any]) -> None:
        self.last, self.times, self.is_solved = event, self.times + 1, False
        self.is_revoked = False
        for name in self.sentence.sums:
            value = event.get(name)
            self.sums[name] = self.sums.get(name, 0) + (value if isinstance(value, int) else 0)

    def note(self) -> Note:
        fields = _Fields({f"first_{name}": value for name, value in self.first.items()})
        fields.update(self.last)
        fields.update(self.sums)
        if self.last["event"] == ROUND:
            fields["quality"] = _quality(self.first, self.last)
        if self.last["event"] == ANOMALY and self.last.get("finding"):
            fields["columns"] = self.last["finding"]
        if self.last.get("mode") == "alone" and self.last.get("reason") == NO_MEMBERS:
            fields["mode"] = "alone, until another device of its cluster is online"
        if _is_label_drift(self.last):
            fields.update(drift=self.last["label_drift"], drift_feature="the target")
        if "{period}" in self.sentence.text:
            fields["period"] = _period(self.last)
        if "{course}" in self.sentence.text:
            fields["course"] = _course(self.last)
        if "{change}" in self.sentence.text:
            fields["change"] = describe_change(fields["columns"].partition(", ")[0], fields["way"])
            fields["sequel"] = describe_sequel(fields["way"])
        machine = str(self.last.get("machine") or "")
        fields["machine_option"] = machine and f" --machine {shlex.quote(fields['machine'])}"
        advice = self.sentence.advice.format_map(fields)
        about = f"Task {fields['task']}: " if "task" in self.last else ""
        text = self.sentence.text
        if fields["rows"] == "1":
            text = re.sub(r"(\{rows\}(?: new)? row)s", r"\1", text)
        text = _finish(text.format_map(fields))
        if machine and "{machine}" not in self.sentence.text and not text.startswith(machine):
            about = f"{fields['machine']}: {about}"
        return Note(
            event=self.last["event"],
            day=self.day,
            first_s=self.first["time_s"],
            last_s=self.last["time_s"],
            times=self.times,
            is_problem=self._is_problem(),
            is_solved=self.is_solved,
            text=about + text,
            machine=machine,
            remark=self._remark(),
            advice=_finish(advice[:1].upper() + advice[1:]),
        )

    def _remark(self) -> str:
        name = self.last["event"]
        parts = []
        if self.times > 1 and name not in _TIMED:
            first_s = self.first["time_s"]
            parts.append(f"{self.times:,} times since {since(first_s, first_s)}")
        if self.is_solved and name not in _ENDS_APART:
            parts.append("has ended")
        return "; ".join(parts)

    def _is_problem(self) -> bool:
        expected = self.sentence.expected
        reason = str(self.last.get("reason", self.last.get("warning")))
        is_expected = expected is not None and reason.endswith(expected)
        is_over = self.last["event"] == ANOMALY and self.last.get("until_s") is not None
        is_closed = self.is_solved or self.is_revoked
        return self.sentence.is_problem and not (is_closed or is_expected or is_over)


def write_notes(events: Iterable[Mapping[str, Any]], day_of: Callable[[float], str]) -> list[Note]:
    """The notes for a log, the newest last. Its memory depends on the notes, not on the events.

    events: with `event` and `time_s`, in the order of the log.
    day_of: the day of a Unix time, in the reader's time zone.
    """
    summary = Summary(day_of)
    for event in events:
        summary.add(event)
    return summary.notes()


class Summary:
    """Collects events, for notes about a log that grows. See `write_notes`."""

    def __init__(self, day_of: Callable[[float], str]) -> None:
        self._day_of = day_of
        self._runs = False
        self._before: Mapping[str, Any] | None = None
        # By day, event and the fields that it is about. The newest group is the last one.
        self._groups: dict[tuple[str, ...], _Group] = {}
        # Problems that have not been solved, by event and the fields that they are about.
        self._problems: dict[tuple[str, ...], list[_Group]] = {}
        # The last event of a run, if those after it turn out to begin the next one.
        self._before_start: Mapping[str, Any] | None = None

    def add(self, event: Mapping[str, Any]) -> None:
        """Take the next event of the log."""
        name = event["event"]
        if name in _STARTS:
            self._before_start = self._before_start or self._before
        if name == "node.starting" and self._runs and self._before_start is not None:
            self._add({"event": INTERRUPTED, "time_s": self._before_start["time_s"]})
        if name in ("node.starting", "node.ready", ROUND):
            self._before_start = None
        self._runs = name == "node.starting" or (self._runs and name != "node.stopped")
        self._add(event)
        self._before = event

    def _add(self, event: Mapping[str, Any]) -> None:
        name = event["event"]
        for solved in _SOLVES.get(name, ()):
            for group in self._problems.pop(_subject(solved, event), ()):
                group.is_revoked = name == "link.revoked"
                group.is_solved = not group.is_revoked
        if name not in SENTENCES or ("task" in event and name in _OF_DEVICE):
            return
        day = self._day_of(event["time_s"])
        subject = _subject(name, event)
        # Removed and added again, so that it becomes the last one.
        key = (day, *subject, str(event.get("since_s") if name in _SINGLE else ""))
        known = self._groups.pop(key) if key in self._groups else None
        group = self._groups[key] = known or _Group(SENTENCES[name], day, event)
        group.add(event)
        if group.sentence.solved_by:
            groups = self._problems.setdefault(subject, [])
            if not groups or groups[-1] is not group:
                groups.append(group)

    def notes(self) -> list[Note]:
        """The notes so far.

        Days are in the order in which they began in the log, because a clock can be set back.
        """
        days: dict[str, list[Note]] = {}
        for group in self._groups.values():
            days.setdefault(group.day, []).append(group.note())
        return [note for day in days.values() for note in day]


def _subject(name: str, event: Mapping[str, Any]) -> tuple[str, ...]:
    return (name, *(str(event.get(each)) for each in ("task", "machine", *SENTENCES[name].about)))


# The problems that an event ends.
_SOLVES: Final = {
    event: [name for name, each in SENTENCES.items() if event in each.solved_by]
    for sentence in SENTENCES.values()
    for event in sentence.solved_by
}


class _Fields(dict[str, Any]):
    """The fields of an event as text."""

    def __getitem__(self, name: str) -> str:
        return _show(name, super().get(name))


def _show(name: str, value: Any) -> str:
    """Names of devices and files come from elsewhere, so they must not control the terminal."""
    if value is None:
        return "unknown"
    if name == "mode":
        return _MODES.get(str(value), _printable(str(value)))
    if isinstance(value, float):
        return f"{value:.3g}"
    if isinstance(value, int):
        return f"{value:,}"
    return _printable(", ".join(map(str, value)) if isinstance(value, list) else str(value))


def _printable(text: str) -> str:
    return escaped(shortened(text, FIELD_MAX))


def _finish(text: str) -> str:
    """Messages of errors can end with a mark themselves."""
    return text[:-1] if text.endswith(("..", "?.", "!.")) else text


def _is_label_drift(event: Mapping[str, Any]) -> bool:
    """Whether the target has drifted more than any input."""
    inputs = event.get("drift")
    labels = event.get("label_drift")
    return isinstance(inputs, float) and isinstance(labels, float) and labels > inputs


def _period(event: Mapping[str, Any]) -> str:
    """Such as "from 14:32 to 15:10". Times of other days than that of the note have their day."""
    since_s = event.get("since_s")
    until_s = event.get("until_s")
    if since_s is not None and "number" in event:  # a label can be about any day
        return stretch(since_s, until_s, event["time_s"])
    now_s = event["time_s"]
    start = "" if since_s is None else day_and_hour(since_s, now_s)
    if until_s is None:
        return f"since {start}"
    end = day_and_hour(until_s, now_s)
    hour = since(until_s, until_s)
    if start == end:
        return f"at {hour}" if end == hour else end.replace(hour, f"at {hour}")
    if start.rpartition(" ")[0] == end.rpartition(" ")[0]:
        return f"from {start} to {hour}"
    return f"from {start} to {'today ' * (end == hour)}{end}"


def _course(event: Mapping[str, Any]) -> str:
    """What follows the subject in a note about an alarm or a silence. Fields can be missing."""
    now_s = event["time_s"]
    has_ended = event.get("until_s") is not None
    parts = [f"It held {from_to(event['since_s'], event['until_s'], now_s)}"] if has_ended else []
    if event.get("crossings"):
        with suppress(ValueError):
            known = {name: value for name, value in event.items() if value is not None}
            record = from_json(AlarmRecord, known)
            if not has_ended:  # the other facts change while the alarm lasts
                record = AlarmRecord(
                    value=record.value, unit=record.unit, limit_scale=record.limit_scale
                )
            parts.append(describe_record(record, now_s, has_ended=has_ended))
    since_s = event.get("since_s")
    if since_s is not None and event["event"] == "member.died":
        parts.append(f"last seen {day_and_hour(since_s, now_s)}")
    elif since_s is not None and event["event"] == "alarm.began" and now_s - since_s >= LATE_S:
        parts.append(f"since {day_and_hour(since_s, now_s)}")
    text = ", ".join(filter(None, parts))
    return text and f"{'.' if has_ended else ','} {text}"


def _quality(first: Mapping[str, Any], last: Mapping[str, Any]) -> str:
    for name, label in _QUALITIES.items():
        now = last.get(name)
        before = first.get(name)
        if isinstance(now, int | float):
            shown = (
                (lambda value: f"{100 * value:.1f} %") if name == "accuracy" else "{:.4g}".format
            )
            if isinstance(before, int | float) and first is not last:
                return f"{label} {shown(before)} at first, {shown(now)} at last"
            return f"{label} {shown(now)}"
    return "no evaluation"
