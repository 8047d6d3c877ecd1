"""A report: what a node says to viewers about its machines. It has no readings.

Vitals are limited to 512 bytes and one model. A report has the rest. It is always complete, so a
lost message leaves no stale alarm. Later releases can append fields.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final

import attrs
import msgpack
from attrs import evolve, frozen

from gossipfl.common.machine_names import MACHINES_MAX
from gossipfl.errors import RemoteProtocolError
from gossipfl.fleet import vitals
from gossipfl.fleet.releases import HeldRelease
from gossipfl.fleet.view import ENDED_MAX, GAPS_MAX, Alarm, AlarmRecord, EndedAlarm
from gossipfl.fleet.vitals import Vitals
from gossipfl.protocol.wire.viewing import REPORT_MAX, TIME_MAX_S
from gossipfl.tasks.teaching.labels import Fault, Label

# Of words, of rules, of addresses, and of the alarms and tasks of one machine.
LISTED_MAX: Final = 64
TEXT_MAX: Final = 200
PAGE_MAX: Final = 500
# A command that is cut would be wrong, so a longer question is not sent.
QUESTION_MAX: Final = 2000
VOTES_MAX: Final = 1200
# First bytes of the id of a manifest.
TASK_BYTES: Final = 4
# Persian, Indic scripts and emoji need these joiners.
_JOINERS: Final = "\u200c\u200d"


@frozen(kw_only=True)
class MachineReport:
    """name, vitals: empty for the only machine of a device, whose vitals are those of the device.

    tasks: the predictions of each, by the first bytes of its manifest's id; see `with_predictions`.
        Without those that are in the vitals of the device.
    answer: see `DeviceView`.  outlooks: (target, `Prediction.outlook`) of its forecasts.
    acknowledged: the subjects of the alarms that a person has acknowledged on the device.
    question: (problem, advice) of an open one. Only viewers get it.
    ended: see `DeviceView.ended_alarms`.
    """

    name: str = ""
    vitals: Vitals = attrs.Factory(Vitals)
    tasks: tuple[tuple[bytes, Vitals], ...] = ()
    alarms: tuple[Alarm, ...] = ()
    fault: Fault | None = None
    answer: str = ""
    outlooks: tuple[tuple[str, str], ...] = ()
    acknowledged: tuple[str, ...] = ()
    question: tuple[str, str] | None = None
    ended: tuple[EndedAlarm, ...] = ()


@frozen(kw_only=True)
class DeviceReport:
    """rules: the device's own alarms.  addresses: keys of those to which it sends its messages.

    title: the name of its only machine, or "". It need not be valid as a `name`.
    releases_alarms: its owner shows alarms and silences, which the cluster's protection hides. The
        silences are in the vitals of each machine, also of the only one.
    withholds_alarms: this viewer gets none. It does not say whether the device has any rule.
    """

    machines: tuple[MachineReport, ...] = (MachineReport(),)
    words: tuple[str, ...] = ()
    page: str = ""
    rules: tuple[str, ...] = ()
    addresses: tuple[int, ...] = ()
    title: str = ""
    releases_alarms: bool = False
    withholds_alarms: bool = False
    releases: tuple[HeldRelease, ...] = ()

    def urgent(self) -> object:
        """The part whose changes are sent at once."""
        return (
            self.words,
            self.releases_alarms,
            self.withholds_alarms,
            [(each.number, each.phase, each.adopted) for each in self.releases],
            [
                (
                    *(each.vitals.troubles, each.fault, each.answer),
                    [_pack_alarm(alarm, has_record=True) for alarm in each.alarms],
                    each.acknowledged,
                    each.ended,
                    each.question and each.question[1],
                    [(task, found.classes) for task, found in each.tasks],
                )
                for each in self.machines
            ],
        )


def encode_report(report: DeviceReport) -> bytes:
    """At most REPORT_MAX bytes. Days and records are left out first, and then normal machines."""
    machines = report.machines[:MACHINES_MAX]
    if len(packed := _pack(report, machines, has_days=True)) <= REPORT_MAX:
        return packed
    machines = tuple(sorted(machines, key=_is_normal))
    while len(packed := _pack(report, machines, has_days=False)) > REPORT_MAX:
        machines = machines[: len(machines) * 15 // 16]
    return packed


def _is_normal(machine: MachineReport) -> bool:
    return not (machine.alarms or machine.fault or machine.vitals.troubles)


def _pack(report: DeviceReport, machines: tuple[MachineReport, ...], *, has_days: bool) -> bytes:
    def codes(found: Vitals) -> bytes:
        return vitals.encode(vitals.to_codes(found if has_days else evolve(found, days=b"")), {})

    def row(each: MachineReport) -> list[object]:
        fields: list[object] = [
            *(each.name, codes(each.vitals), [(task, codes(found)) for task, found in each.tasks]),
            [_pack_alarm(x, has_record=has_days) for x in each.alarms[:LISTED_MAX]],
            each.fault and (each.fault.word, each.fault.is_sure, each.fault.since_s),
            each.answer,
            each.outlooks,
        ]
        has_question = each.question and max(map(len, each.question)) <= QUESTION_MAX
        if each.acknowledged or has_question:
            fields.append([subject[:TEXT_MAX] for subject in each.acknowledged[:LISTED_MAX]])
        if has_question:
            fields.append(each.question)
        return fields

    rows = [*map(row, machines)]
    rules = [each[:TEXT_MAX] for each in report.rules[:LISTED_MAX]]
    words = report.words[:LISTED_MAX]
    # Apart from the rows, in which a viewer would take a further field for a question.
    ended = {each.name: _pack_ended(each.ended, has_days) for each in machines if each.ended}
    releases = [*map(attrs.astuple, report.releases)]
    more = [report.title, report.releases_alarms, report.withholds_alarms, ended, releases]
    while more and not more[-1]:
        more.pop()
    return bytes(msgpack.packb((rows, words, report.page, rules, report.addresses, *more)))


def _pack_alarm(alarm: Alarm, *, has_record: bool) -> tuple[object, ...]:
    """Of its record, only the times leave the device."""
    fields = alarm.rule[:TEXT_MAX], alarm.since_s, alarm.quiet_since_s
    record = alarm.record
    if record is None or not has_record:
        return fields
    return *fields, (record.crossings, record.until_s, record.gaps, record.unread_s)


def _pack_ended(alarms: tuple[EndedAlarm, ...], are_all: bool) -> list[tuple[object, ...]]:
    chosen = alarms if are_all else alarms[-1:]
    return [(each.rule[:TEXT_MAX], each.since_s, each.until_s, each.is_seen) for each in chosen]


def decode_report(packed: bytes) -> DeviceReport:
    """The caller has to check `page`. Raises RemoteProtocolError."""
    with _malformed():
        rows, words, page, rules, addresses, *more = msgpack.unpackb(packed, use_list=False)
        ended = dict(more[3]) if more[3:] else {}
        machines = tuple(_machine(row, ended) for row in rows[:MACHINES_MAX])
        names = {each.name for each in machines}
        if not machines or len(names) < len(machines) or ("" in names) != (len(machines) == 1):
            raise ValueError
        return DeviceReport(
            machines=machines,
            words=tuple(map(readable, words[:LISTED_MAX])),
            page=readable(page, PAGE_MAX),
            rules=tuple(map(readable, rules[:LISTED_MAX])),
            addresses=tuple(each for each in addresses[:LISTED_MAX] if type(each) is int),
            title=readable(more[0]).replace("/", "-") if more and "" in names else "",
            releases_alarms=more[1:2] == [True],
            withholds_alarms=more[2:3] == [True],
            releases=tuple(_release(*each) for each in more[4][:2]) if more[4:] else (),
        )


def _release(*fields: Any) -> HeldRelease:
    number, phase, is_settings, withdraws, adopted, votes, voters, *_ = fields
    return HeldRelease(
        number=int(number),
        phase=readable(phase),
        is_settings=bool(is_settings),
        withdraws=int(withdraws),
        adopted=int(adopted),
        votes=readable(votes, VOTES_MAX),
        voters=int(voters),
    )


def _machine(row: Any, ended: dict[str, Any]) -> MachineReport:
    name, own, tasks, alarms, fault, answer, outlooks, *more = row
    if fault is not None:
        word, is_sure, since_s, *_ = fault
        fault = Fault(word=readable(word), is_sure=bool(is_sure), since_s=_time(since_s))
    return MachineReport(
        name=readable(name).replace("/", "-"),  # it must not look like that of another device
        vitals=_vitals(own),
        tasks=tuple((_bytes(task), _vitals(each)) for task, each, *_ in tasks[:LISTED_MAX]),
        alarms=tuple(_alarm(*each) for each in alarms[:LISTED_MAX]),
        fault=fault,
        answer=readable(answer),
        outlooks=tuple((readable(key), readable(text)) for key, text in outlooks[:LISTED_MAX]),
        acknowledged=tuple(map(readable, more[0][:LISTED_MAX])) if more else (),
        question=_question(*more[1]) if more[1:] else None,
        ended=tuple(_ended(*each) for each in ended.get(name, ())[-ENDED_MAX:]),
    )


def _ended(rule: object, since_s: float, until_s: float, is_seen: object, *_: object) -> EndedAlarm:
    return EndedAlarm(readable(rule), round(_time(since_s)), round(_time(until_s)), bool(is_seen))


def _alarm(rule: object, since_s: float, quiet_s: float | None, *more: Any) -> Alarm:
    return Alarm(
        rule=readable(rule),
        since_s=_time(since_s),
        quiet_since_s=None if quiet_s is None else _time(quiet_s),
        record=_record(*more[0]) if more else None,
    )


def _record(
    crossings: int, until_s: float | None, gaps: Any, unread_s: float | None, *_: object
) -> AlarmRecord:
    return AlarmRecord(
        crossings=int(crossings),
        until_s=None if until_s is None else _time(until_s),
        gaps=tuple((_time(start_s), _time(end_s)) for start_s, end_s in gaps[:GAPS_MAX]),
        unread_s=None if unread_s is None else _time(unread_s),
    )


def _question(problem: object, advice: object, *_: object) -> tuple[str, str]:
    return readable(problem, QUESTION_MAX), readable(advice, QUESTION_MAX)


def encode_label(label: Label) -> bytes:
    """At most 960 bytes, without the machine."""
    unused = label.unused.encode()[:600].decode(errors="ignore")
    times = label.since_s, label.until_s, label.given_s
    return bytes(msgpack.packb((label.number, label.word, *times, unused)))


def decode_label(packed: bytes, machine: str) -> Label:
    """Raises RemoteProtocolError."""
    with _malformed():
        number, word, since_s, until_s, given_s, unused, *_ = msgpack.unpackb(packed)
        return Label(
            number=int(number),
            machine=machine,
            word=readable(word),
            since_s=_time(since_s),
            until_s=_time(until_s),
            given_s=_time(given_s),
            unused=readable(unused, len(packed)),
        )


def readable(text: object, length: int = TEXT_MAX) -> str:
    """Texts of other nodes must not control a terminal. Raises TypeError for other values."""
    if not isinstance(text, str):
        raise TypeError
    return "".join(e if e.isprintable() or e in _JOINERS else "?" for e in text[:length])


def _bytes(value: object) -> bytes:
    if not isinstance(value, bytes):
        raise TypeError
    return value


def _vitals(packed: object) -> Vitals:
    return vitals.from_codes(vitals.decode(_bytes(packed), {}))


def _time(value: float) -> float:
    """A wrong date in a row is no reason to end the link."""
    return float(min(max(0.0, value), TIME_MAX_S))


@contextmanager
def _malformed() -> Iterator[None]:
    try:
        yield
    except ValueError, TypeError, KeyError, OverflowError, msgpack.UnpackException:
        raise RemoteProtocolError("sent a malformed report about its machines") from None
