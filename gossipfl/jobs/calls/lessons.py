"""Reads requests that bring their own readings, with or without a model. All can raise Refusal."""

import math
import re
from collections.abc import Callable, Collection, Mapping, Sequence
from datetime import tzinfo
from functools import lru_cache
from http import HTTPStatus
from typing import Any, Final, NamedTuple
from zoneinfo import ZoneInfo

from gossipfl.common.listing import first_names
from gossipfl.data.cells.times import read_clock
from gossipfl.data.cells.words import Names, find_name, is_missing
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.conversion import NUMBER_MAX
from gossipfl.data.preprocessing.named_rows import MOMENT, Row
from gossipfl.data.records.documents.layouts import time_key
from gossipfl.data.results.marks import AsGiven, as_meant, mark_given, mark_unchanged, with_hashes
from gossipfl.data.results.matching import Cell, Result
from gossipfl.fleet.words import moment, stretch
from gossipfl.jobs.calls.limits import AHEAD_S, READINGS_MAX, TEXT_MAX, UNFIT, Document, Refusal
from gossipfl.jobs.calls.reading import Reader
from gossipfl.jobs.calls.requests import Question, Truth, read_question, read_written_time
from gossipfl.jobs.calls.times import FoundTime, find_clock
from gossipfl.sources.lessons.calls.rows import is_date
from gossipfl.sources.lessons.results.store import Overflow

# Sets of names whose meaning is remembered.
NAME_SETS_MAX: Final = 16
_DIGIT: Final = re.compile(r"\d")
# A `datetime.time` in JSON. As a result it is a number, while "7:30" can name a class.
_TIME_OBJECT: Final = re.compile(r"\d\d:\d\d:\d\d\.\d{6}")

Remarks = tuple[list[str], str]
"""For a receipt: the names of the readings that are not stored, and a note or ""."""


class Wait(NamedTuple):
    """Why a question gets no answer yet.

    lessons_missing: until a model. 0 if that is about to come, None if lessons do not decide.
    """

    lessons_missing: int | None
    note: str


def has_readings(request: object, targets: Sequence[str]) -> bool:
    """A value with more keys than there are targets is a whole row."""
    if not isinstance(request, dict):
        return False
    value = request.get("value")
    is_row = isinstance(value, dict) and len(value) > len(targets) and "since" not in request
    return is_row or "readings" in request


def read_lesson(
    request: Document, targets: Sequence[str], zone: tzinfo | None
) -> tuple[Question, object]:
    """The readings and the value, which can be among them."""
    fields = {key: request[key] for key in request if key != "value"}
    if "readings" not in request:
        return read_lesson(fields | {"readings": request["value"]}, targets, zone)
    question = read_question(fields, zone)
    value = request.get("value")
    if value is None:
        row = question.rows[-1]
        value = {key: row[key] for key in map(Names(row).find, targets) if key is not None}
        if not value:
            raise Refusal("value", "give the true value or class")
    return question, value


def name_values(value: object, targets: Sequence[str]) -> dict[str, Any]:
    """The value of each target, by the caller's name for it."""
    named = value if isinstance(value, dict) else {targets[0]: value}
    keys = [find_name(target, named) for target in targets]
    if None in keys or len(named) > len(keys):
        raise Refusal("value", f"give an object with {' and '.join(targets)}", UNFIT)
    return {key: named[key] for key in filter(None, keys)}


def read_cell(value: object) -> float | str:
    """That of a target. True and false are classes."""
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, str) and _TIME_OBJECT.fullmatch(value):
        value = read_clock(value)
    if isinstance(value, int | float) and abs(value) <= NUMBER_MAX:
        return float(value)
    if isinstance(value, str) and len(value) <= TEXT_MAX and value.strip() and value.isprintable():
        return value
    raise Refusal("value", "must be a number or a class", UNFIT)


def all_readings(
    question: Question,
    found: FoundTime,
    targets: Sequence[str],
    given: FileFormat,
    inputs: Collection[str] = (),
) -> Row:
    """The numbers, switches and short texts of its newest row, since a later model can use any.

    inputs: its keys that the present model takes.
    """
    readings = question.rows[-1]
    if len(readings) > READINGS_MAX:
        raise Refusal("readings", f"a row has at most {READINGS_MAX} of them", UNFIT)
    names = _choose_names((*readings,), (*targets, *given.left_out))
    row = _take_readings(question, names, found.key)
    if question.parts:
        row = _without_attachments(row, {*question.parts}, inputs)
    if all(cell is None for cell in row.values()):
        raise Refusal(
            "readings", "a lesson needs one that is a number, a switch or a short text", UNFIT
        )
    return row if found.taken_s is None else {**row, MOMENT: found.taken_s}


def with_numbers(row: Row, question: Question, read_inputs: Callable[[], list[Row]]) -> Row:
    """The row with texts such as "68 °F" as the numbers that the model has read in them."""
    cells = ((key, row.get(key)) for key in question.unusual)
    texts = [key for key, cell in cells if type(cell) is str and _DIGIT.search(cell)]
    # The next model can have another unit for a time of day.
    texts = [key for key in texts if read_clock(str(row[key])) is None]
    if not texts:
        return row
    inputs = read_inputs()[-1]
    return {**row, **{key: inputs[key] for key in texts if type(inputs.get(key)) is float}}


def mark_question(
    question: Question,
    stored: Row,
    targets: Sequence[str],
    zone: ZoneInfo | None,
    jump: tuple[int, int],
) -> AsGiven:
    """Its newest row before any setting applies.  jump: see `NodeStart.find_jump`."""
    readings = question.rows[-1]
    key = time_key(readings)
    # A Unix time can come as a text. `as_meant` remembers texts, so it gets no long one.
    if key is not None and isinstance(readings[key], str) and len(readings[key]) <= TEXT_MAX:
        timed = {**readings, key: as_meant(readings[key])}
        if find_clock(timed, zone) is not None:
            readings = timed
    clock = key and find_clock(readings, zone)
    written_s = question.written_s
    if written_s is None and clock is not None:
        written_s = read_written_time(readings, clock)
    names = _choose_names((*readings,), (*targets,))
    row = _take_readings(question, names, clock)
    if {**row, MOMENT: None} == {**stored, MOMENT: None}:
        return mark_unchanged(written_s, jump)
    return mark_given(row, written_s, jump)


def _without_attachments(row: Row, parts: set[str], inputs: Collection[str]) -> Row:
    """Objects beside plain readings become no new inputs.

    Programs attach notes in this way, and then ask without them, or with arrays of the plain ones.
    """
    plain = (cell for key, cell in row.items() if key not in parts)
    if all(cell is None or is_date(cell) for cell in plain):
        return row
    return {key: cell for key, cell in row.items() if key not in parts or key in inputs}


@lru_cache(maxsize=NAME_SETS_MAX)
def _choose_names(keys: tuple[str, ...], unwanted: tuple[str, ...]) -> list[str]:
    left_out = {*map(Names(keys).find, unwanted)}
    return [x for x in keys if 0 < len(x) <= TEXT_MAX and x.isprintable() and x not in left_out]


def find_ignored(
    question: Question, kept: Row, targets: Sequence[str], given: FileFormat
) -> list[str]:
    """The names of the readings that a lesson has lost, without those that the owner leaves out."""
    readings = question.rows[-1]
    lost = [key for key, value in readings.items() if kept.get(key) is None and _has_content(value)]
    if lost:
        meant = _find_meant(question, targets, given)
        lost = [key[:TEXT_MAX] for key in lost if key not in meant]
    return question.name_ignored(lost)


def describe_misnamed(question: Question, reader: Reader, targets: Sequence[str]) -> str:
    """A note if a lesson lacks inputs and has other names, or else ""."""
    absent, others = reader.find_misnamed(question.rows[-1])
    if not absent:
        return ""
    meant = {*question.parts, *_find_meant(question, targets, reader.given)}
    unknown = [key[:TEXT_MAX] for key in others if key not in meant]
    if not unknown:
        return ""
    return (
        f"it is learnt without {first_names(absent, 8)}, and the model does not know "
        f"{first_names(unknown, 8)}. If a name is wrong, withdraw the lesson"
    )


def _find_meant(question: Question, targets: Sequence[str], given: FileFormat) -> set[str | None]:
    """The keys that are meant to be no inputs."""
    clock = find_clock(question.rows[-1], given.zone)
    return {clock, *map(Names(question.rows[-1]).find, (*targets, *given.left_out))}


def _has_content(value: object) -> bool:
    if isinstance(value, str):
        return not is_missing(value)
    return value is not None and not (isinstance(value, float) and math.isnan(value))


def _take_readings(question: Question, names: Sequence[str], clock: str | None) -> Row:
    readings = question.rows[-1]
    row = {**readings} if len(names) == len(readings) else {key: readings[key] for key in names}
    for key, value in question.unusual.items():
        if key in row:
            row[key] = _reading(value)
    row.pop(clock or "", None)
    return row


def _reading(value: object) -> Cell:
    if isinstance(value, str):
        return value if len(value) <= TEXT_MAX and value.isprintable() else None
    if isinstance(value, int | float) and abs(value) <= NUMBER_MAX:
        return float(value)
    return None


def find_lot(name: str, lots: Mapping[str, list[Result]]) -> list[Result]:
    """The requests that get the result for an id."""
    if name not in lots:
        reason = "none of the requests that the node still keeps has it"
        raise Refusal("id", f"{reason}: ask again with its readings", HTTPStatus.NOT_FOUND)
    if lots[name][0].readings == ({},):  # the mark of release 0.8
        reason = "it was asked with different readings: ask again with a new id"
        raise Refusal("id", reason, HTTPStatus.CONFLICT)
    return lots[name]


def give_values(
    lot: Sequence[Result], values: tuple[Cell, ...], now_s: float, spelling: str
) -> list[Result]:
    """The lessons of these requests.  spelling: of the values."""
    lessons = []
    for asked in map(with_hashes, lot):
        spellings = next(iter(asked.spellings), spelling), spelling
        lessons.append(asked._replace(values=values, given_s=now_s, spellings=spellings))
    return lessons


def write_receipt(
    request: Document, rows: int, ignored: Sequence[str] = (), note: str = ""
) -> Document:
    receipt = {key: request[key] for key in request if key not in ("value", "readings")}
    receipt["rows"] = rows
    if ignored:
        receipt["ignored"] = [*ignored]
    if note:
        receipt["note"] = note
    return receipt


def note_overflows(replies: Sequence[Document], overflows: Sequence[Overflow]) -> None:
    """The last receipt of a call says what has left a full store for it."""
    receipts = [reply for reply in replies if reply.get("rows")]
    for overflow in overflows if receipts else ():
        reply = receipts[-1]
        reply["dropped"] = reply.get("dropped", 0) + len(overflow.keys)
        reply["note"] = ". ".join(filter(None, (reply.get("note"), overflow.note)))


def write_withdrawal(request: Document, count: int, *, has_others: bool) -> Document:
    """has_others: whether its id or time has results, but none with its value."""
    if count:
        return write_receipt(request, 0) | {"withdrawn": count}
    if has_others:
        reason = "the stored result has another value: give that one, or none"
        return Refusal("value", reason, HTTPStatus.NOT_FOUND).reply(request)
    field = next(key for key in ("id", "time", "since") if key in request)
    reason = (
        "no such result is stored: give the id or the exact time that it had, or a stretch "
        "around that. A lesson without an id and a time is found by the moment of its call. "
        "Delete results of a log or of the data folder in their file"
    )
    return Refusal(field, reason, HTTPStatus.NOT_FOUND).reply(request)


def write_no_answer(question: Question, target: str, wait: Wait) -> Document:
    reply: Document = {} if question.id is None else {"id": question.id}
    reply |= {"target": target, "value": None, "class": None, "missing": [], "outside": []}
    return reply | {"provisional": None, "lessons_missing": wait.lessons_missing, "note": wait.note}


def check_ended(truth: Truth, now_s: float) -> None:
    is_stretch = truth.since_s < truth.until_s
    if is_stretch and truth.until_s > now_s + AHEAD_S:
        raise Refusal("until", "is in the future: check the date and the time zone", UNFIT)


def refuse_unmatched(result: Result, reason: str) -> Refusal:
    if result.id:
        return Refusal("id", f"its readings cannot teach: {reason}", UNFIT)
    field = "since"
    when = stretch(result.since_s, result.until_s, result.given_s)
    if result.since_s == result.until_s:
        field = "time"
        when = f"at {moment(result.since_s, result.given_s)}"
    advice = reason or "check the date and the time zone, or repeat it when the row is written"
    return Refusal(field, f"the node has no usable readings {when}: {advice}", HTTPStatus.NOT_FOUND)
