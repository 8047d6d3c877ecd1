"""What others get to know about a change of an alarm or a silence."""

import json
import math
import re
from collections.abc import Mapping, Sequence
from typing import Any, Final
from urllib.parse import quote, urlencode

from attrs import evolve, frozen

from gossipfl.common.durations import SYMBOLS, WORDS, describe_duration
from gossipfl.fleet.alarm_rules.board import REMOVED, RESTING, UNRULED, Change, Step
from gossipfl.fleet.alarm_rules.lapse import Lapse, word_lapse
from gossipfl.fleet.view import AlarmRecord, Silence, Silent
from gossipfl.fleet.words import (
    day_and_hour,
    describe_record,
    describe_silence,
    like_limit,
    name_sensors,
    since,
)
from gossipfl.tasks.live.deviations import (
    compared,
    describe_change,
    describe_sequel,
    describe_stuck,
    finding_of,
)
from gossipfl.tasks.live.predictions import FROZEN, LastingChange

# What messages about silence have in place of a rule.
SILENT: Final = "silent"
_UNUSUAL: Final = re.compile(r"unusual( for .*)?", re.IGNORECASE)
_ENDS: Final = {
    Silent.DEVICE: "the device answers again",
    Silent.ROWS: "new rows arrive again",
    Silent.SENSOR: "{column} has readings again",
}
_CHECKS: Final = {
    Silent.DEVICE: "Check its power and its network.",
    Silent.ROWS: "Check the sensors, and the program that writes the rows.",
    Silent.SENSOR: "Check the sensor's power, and its cable or network.",
}
_LASTING: Final = (
    "Accept it or name its fault on the device's page, or with `gossipfl normal` or "
    "`gossipfl label`."
)
# Where chat services would see a mention, a tag or a link: @all, <!here>, <b>, [a](b), http://.
_MARKUP: Final = re.compile(r"(?<=@)(?=\w)|(?<=<)(?=[!@#/A-Za-z])|(?<=\])(?=\()|(?<=:)(?=//)")
_ZERO_WIDTH_SPACE: Final = "\u200b"
_CONTROLS: Final = re.compile("[\x00-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")


@frozen
class SilenceChange:
    """device: the name of the machine.  step: BEGAN or ENDED."""

    device: str
    step: Step
    silence: Silence


@frozen(kw_only=True)
class Origin:
    """Where a message comes from.

    device: the one that looks after the machine. Empty if it has the machine's name.
    page: the address of its page, or "".  is_local: whether only that device can open it.
    """

    cluster: str
    device: str = ""
    page: str = ""
    is_local: bool = False
    hides_values: bool = False


def compare(
    device: str, before: Sequence[Silence], after: Sequence[Silence]
) -> list[SilenceChange]:
    """The silences of a device that have ended, and those that have begun."""
    ended = [SilenceChange(device, Step.ENDED, each) for each in before if each not in after]
    return ended + [SilenceChange(device, Step.BEGAN, each) for each in after if each not in before]


def describe(
    change: Change | SilenceChange | Lapse, origin: Origin, now_s: float
) -> dict[str, Any]:
    """The fields of a message about the change. docs/reference/alarms.md lists them."""
    if isinstance(change, Change):
        if origin.hides_values:
            record = change.record and change.record.without_readings()
            change = evolve(change, measured=None, expected=None, record=record)
        kind = "alarm"
        rule = change.rule
        since_s = change.since_s
        until_s = change.until_s
        (title, body) = _word_alarm(change, now_s)
        facts = _facts(change)
    elif isinstance(change, Lapse):
        kind = "watch"
        rule = change.rule
        since_s = change.since_s
        until_s = now_s
        title, body = word_lapse(change, now_s)
        facts = {"event": change.turn.value, "column": change.column}
    else:
        silence = change.silence
        kind = "silence"
        rule = SILENT
        since_s = silence.since_s
        until_s = now_s
        title, body = _word_silence(change, now_s)
        facts = {"source": silence.source.value, "column": silence.column}
    if change.step is Step.ENDED:
        facts["until_s"] = round(until_s)
        if until_s - since_s >= 1 and "way" not in facts:
            body += f" It lasted {_length(until_s - since_s)}, from {day_and_hour(since_s, now_s)}."
        if isinstance(change, Change) and change.record:
            course = describe_record(change.record, now_s, has_ended=True)
            body += course and f" {course[0].upper()}{course[1:]}."
            facts |= _facts_of_record(change.record)
    shown_until_s = max(since_s, until_s if change.step is Step.ENDED else now_s)
    place = {"machine": change.device, "since": round(since_s), "until": round(shown_until_s)}
    if place["since"] == place["until"] and change.step is not Step.ENDED:
        del place["until"]  # it has just begun, and the page then shows it until now
    link = f"{origin.page}#{urlencode(place, quote_via=quote)}" if origin.page else ""
    device = origin.device or change.device
    if origin.is_local:
        body += f" The link opens only on {device}."
    return with_sentences(f"{change.device}: {title}", body.strip(), link) | {
        "event": f"{kind}.{change.step.value}",
        "time_s": round(now_s),
        "device": device,
        "machine": change.device,
        "cluster": origin.cluster,
        "rule": rule,
        "since_s": round(since_s),
        **facts,
    }


def describe_test(origin: Origin, now_s: float) -> dict[str, Any]:
    """A message with all fields of an alarm, which says that it is none."""
    began = Change(device=origin.device, rule="test", step=Step.BEGAN, since_s=now_s, row_s=now_s)
    example = evolve(began, column="air", unit="°C", measured=8.6, expected=6.4)
    found = describe(example, origin, now_s)
    title = "test message from gossipfl"
    body = f"This is no alarm. An example: {found['body']}"
    return (
        found | with_sentences(f"{origin.device}: {title}", body, origin.page) | {"event": "test"}
    )


def with_sentences(title: str, body: str, link: str) -> dict[str, Any]:
    """The fields for people. Names and words in them stay text in every service."""
    title, body = (
        _MARKUP.sub(_ZERO_WIDTH_SPACE, _CONTROLS.sub(" ", each)) for each in (title, body)
    )
    rest = f"{body} {link}".strip()
    text = f"{title}. {rest}" if rest else title
    return {"text": text, "title": title, "body": body, "link": link}


def to_environment(message: Mapping[str, Any]) -> dict[str, str]:
    """The message as environment variables of a program, such as GOSSIPFL_RULE."""
    return {
        f"GOSSIPFL_{name.upper()}": _CONTROLS.sub(" ", value)
        if isinstance(value, str)
        else json.dumps(value)
        for name, value in message.items()
    }


def _word_alarm(change: Change, now_s: float) -> tuple[str, str]:
    """Title and body."""
    alarm = f"alarm “{change.rule}”"
    fault = change.fault
    is_unusual = _UNUSUAL.fullmatch(change.rule) is not None
    if change.step is Step.QUIET:
        row = day_and_hour(min(change.row_s, now_s), now_s)
        return f"{alarm} continues, but no new rows have arrived since {row}", _CHECKS[Silent.ROWS]
    if change.step is Step.ENDED:
        if change.cause in (UNRULED, REMOVED, RESTING):
            return f"{alarm} has ended, {change.cause}", ""
        if change.lasting:
            return _word_lasting(change.lasting, now_s)
        named = f"It {'was' if fault.is_sure else 'looked like'} {fault.word}." if fault else ""
        return "no longer unusual" if is_unusual else f"{alarm} has ended", named
    state = "unusual" if is_unusual else alarm
    sentences = [_word_reading(change, now_s)]
    if change.is_further:
        state = "also unusual"
    elif fault and fault.is_sure and is_unusual:
        state = fault.word
    elif fault and fault.word.casefold() != change.rule.casefold():
        sentences.append(f"{'Recognised as' if fault.is_sure else 'Looks like'} {fault.word}.")
    title = f"{state} since {day_and_hour(change.since_s, now_s)}"
    if change.is_retained:
        title = f"{title} or earlier"
        age = "its age is unknown"
        if (stated_s := change.stated_s) is not None:
            length = _length(max(0.0, now_s - stated_s))
            age = f"it is dated {day_and_hour(stated_s, now_s)}, {length} ago"
        sentences.append(f"This is no new reading: the broker has kept it, and {age}.")
    return title, " ".join(filter(None, sentences))


def _word_lasting(changes: Sequence[LastingChange], now_s: float) -> tuple[str, str]:
    """Changes that the node treats alike are followed by one sentence about that."""
    title = ""
    sentences = []
    for is_frozen in dict.fromkeys(each.way == FROZEN for each in changes):
        alike = [each for each in changes if (each.way == FROZEN) == is_frozen]
        for each in alike:
            text = f"{describe_change(each.column, each.way)} since {since(each.since_s, now_s)}"
            sentences += [f"Also, {text}."] if title else []
            title = title or text
        sentences.append(describe_sequel(alike[0].way))
    return title, " ".join([*sentences, _LASTING])


def _word_reading(change: Change, now_s: float) -> str:
    """Such as "air is 8.6 °C, expected 6.4 °C."."""
    if change.measured is not None:
        reading, unit = like_limit(change.measured, change.unit, change.limit_scale)
        change = evolve(change, measured=reading, unit=unit)
    measured, expected = compared(change.measured, change.expected)
    if not change.column:
        return ""
    unit = f" {change.unit}".rstrip()
    is_increase = change.total is not None
    is_limit = bool(measured) and change.expected is None and not _UNUSUAL.fullmatch(change.rule)
    finding = finding_of(change.column, change.measured, change.expected)
    if finding and not (change.is_stuck or is_limit or change.column in change.rule):
        numbers = f": {measured}{unit}, expected {expected}{unit}" if unit and expected else ""
        return f"{finding[0].upper()}{finding[1:]}{numbers}."
    if change.is_stuck:
        stuck = describe_stuck(measured and measured + unit, is_increase=is_increase)
        return f"{change.column} {stuck}."
    if not measured:
        return "" if change.column in change.rule else f"Mostly in {change.column}."
    if change.due_s is not None and change.due_s > now_s:
        due = f"is expected to reach the limit in {_roughly(change.due_s - now_s)}"
        return f"{change.column} is {measured}{unit}, and {due}."
    found = f"added {measured}{unit} in one row" if is_increase else f"is {measured}{unit}"
    return f"{change.column} {found}{expected and f', expected {expected}{unit}'}."


def _facts(change: Change) -> dict[str, Any]:
    """Those that are known."""
    found: dict[str, Any] = {"column": change.column, "unit": change.unit}
    numbers = {"value": change.measured, "expected": change.expected}
    if change.total is not None and change.measured is not None:
        off = math.nan if change.expected is None else change.measured - change.expected
        numbers = {"value": change.total, "expected": change.total - off}
        numbers |= {"increase": change.measured, "expected_increase": change.expected}
    for name, number in numbers.items():
        found[name] = "" if _known(number) is None else float(f"{number:.7g}")
    if change.due_s is not None:
        found["due_s"] = round(change.due_s)
    if change.is_retained:
        found |= {"is_retained": True, "stated_s": round(change.stated_s or 0) or ""}
    if change.lasting:
        found |= {"column": change.lasting[0].column, "way": change.lasting[0].way}
    if change.fault:
        found |= {"word": change.fault.word, "is_sure": change.fault.is_sure}
    return {name: value for name, value in found.items() if value != ""}


def _facts_of_record(record: AlarmRecord) -> dict[str, Any]:
    """Those that are known at the end of an alarm."""
    found = {
        "column": record.column,
        "unit": record.unit,
        "value": record.value,
        "extreme": record.extreme,
        "extreme_s": record.extreme_s and round(record.extreme_s),
        "crossings": record.crossings,
        "gaps": [[round(since_s), round(until_s)] for since_s, until_s in record.gaps],
    }
    return {name: value for name, value in found.items() if value not in (None, "", [])}


def _word_silence(change: SilenceChange, now_s: float) -> tuple[str, str]:
    silence = change.silence
    source = Silent.SENSOR if silence.column else silence.source
    if change.step is Step.BEGAN:
        return describe_silence(silence, now_s), "" if silence.why else _CHECKS[source]
    return _ENDS[source].format(column=name_sensors(silence.column) or "the sensor"), ""


def _known(number: float | None) -> float | None:
    return float(number) if number is not None and math.isfinite(number) else None


def _roughly(seconds: float) -> str:
    """Such as "about 3 days"."""
    return f"about {describe_duration(max(1.0, seconds), (WORDS[0], *SYMBOLS[1:]))}"


def _length(seconds: float) -> str:
    """Such as "2 h 5 min"."""
    if seconds < 90:
        return f"{seconds:.0f} s"
    hours, minutes = divmod(round(seconds / 60), 60)
    parts = (
        [(hours // 24, "d"), (hours % 24, "h")] if hours >= 48 else [(hours, "h"), (minutes, "min")]
    )
    return " ".join(f"{count} {unit}" for count, unit in parts if count)
