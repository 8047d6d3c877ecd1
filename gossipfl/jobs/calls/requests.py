"""Checks the JSON of requests, as far as that needs no model. All functions raise Refusal."""

import json
import math
from collections.abc import Collection
from datetime import UTC, datetime, tzinfo
from http import HTTPStatus
from typing import Any, Final, NamedTuple

import numpy as np

from gossipfl.common.limits import CALL_BYTES_MAX
from gossipfl.common.local_time import timestamp
from gossipfl.common.suggestion import suggest
from gossipfl.data.cells.times import parse_single
from gossipfl.data.cleaning.timeline import order_all
from gossipfl.data.records.documents.layouts import time_key
from gossipfl.data.sampling.origin import DATED_FROM_S
from gossipfl.data.table import Column, Table
from gossipfl.errors import DataError
from gossipfl.jobs.calls.limits import BATCH_MAX, EXPLAINED_MAX, TEXT_MAX, Document, Refusal, is_id
from gossipfl.jobs.calls.nested import flatten_row

QUESTION_KEYS: Final = ("readings", "id", "explain", "range", "time", "machine", "task")
TRUTH_KEYS: Final = (
    "value",
    "readings",
    "id",
    "time",
    "since",
    "until",
    "withdraw",
    "machine",
    "task",
)
USUAL_LEVEL: Final = 90
# Larger numbers are no Unix times in seconds. JavaScript counts milliseconds.
_SECONDS_MAX: Final = 2.0**33
_DATE_LENGTH: Final = len("2027-01-12")
_TIME_FORMS: Final = "write a time such as 2027-01-12T21:17+01:00, or seconds since 1970"
_TOO_LARGE: Final = HTTPStatus.REQUEST_ENTITY_TOO_LARGE


class Question(NamedTuple):
    """rows: readings by name, the newest last.  level: of the interval, in percent.

    unusual, opened, parts, left_out: see `FlatRow`.  written_s: `time_s`, if the zone were UTC.
    """

    rows: list[Document]
    id: str | int | None
    explains: bool
    level: float
    time_s: float | None
    written_s: float | None
    unusual: Document
    opened: tuple[str, ...]
    parts: tuple[str, ...]
    left_out: tuple[str, ...]

    def name_ignored(self, unused: list[str]) -> list[str]:
        """These readings and the members that are none. Wholly unused objects go by their keys."""
        parts = {*self.parts}
        if not parts.issubset(unused):
            return [*unused, *self.left_out]
        return [*(name for name in unused if name not in parts), *self.opened]


class Truth(NamedTuple):
    """It has an id, or else Unix times, which are equal for a moment."""

    value: object
    id: str | int | None
    since_s: float = 0.0
    until_s: float = 0.0


def decode(body: bytes) -> object:
    if len(body) > CALL_BYTES_MAX:
        raise Refusal("", f"a request has at most {CALL_BYTES_MAX} bytes: send less", _TOO_LARGE)
    try:
        return json.loads(body)
    except (ValueError, RecursionError) as error:
        reason = f"the request is not valid JSON: {error!s:.100}"
        if b":" in body and b'"' not in body:
            reason += ". If your shell has removed the double quotes, send the request from a file"
        raise Refusal("", reason) from None


def split_batch(document: object) -> list[Any]:
    """The requests of a document, which is one or a list of them."""
    if not isinstance(document, list):
        return [document]
    if len(document) > BATCH_MAX:
        raise Refusal("", f"a batch has at most {BATCH_MAX} requests: split it", _TOO_LARGE)
    if sum(map(wants_reasons, document)) > EXPLAINED_MAX:
        raise Refusal("explain", f"at most {EXPLAINED_MAX} requests of a batch can", _TOO_LARGE)
    return document


def wants_reasons(request: object) -> bool:
    return isinstance(request, dict) and request.get("explain") is True


def read_address(request: object) -> tuple[str, str]:
    """The task and the machine, or "" for the usual task and the only machine."""
    fields = _as_object(request)
    for key in ("task", "machine"):
        name = fields.get(key, "")
        if not isinstance(name, str) or len(name) > TEXT_MAX:
            raise Refusal(key, f"must be a text of at most {TEXT_MAX} characters")
    return fields.get("task", ""), fields.get("machine", "")


def read_question(request: object, zone: tzinfo | None) -> Question:
    """zone: of times without an offset; None for the system's."""
    fields = _as_object(request)
    rows = _as_rows(fields.get("readings"))
    _check_keys(fields, QUESTION_KEYS)
    explains = fields.get("explain", False)
    if not isinstance(explains, bool):
        raise Refusal("explain", "must be true or false")
    level = fields.get("range", USUAL_LEVEL)
    if not is_level(level):
        raise Refusal("range", "must be a percentage from 50 to 99")
    time_s = read_time(fields, "time", zone) if "time" in fields else None
    written_s = read_written_time(fields, "time") if "time" in fields else None
    return _flatten(rows, _read_id(fields), explains, level, time_s, written_s)


def read_readings(readings: object, time_s: float | None = None) -> Question:
    """That of a request with only these "readings"."""
    return _flatten(_as_rows(readings), None, False, USUAL_LEVEL, time_s, None)


def _as_rows(readings: Any) -> list[Document]:
    if isinstance(readings, dict):
        return [readings]
    if isinstance(readings, list) and readings and all(isinstance(row, dict) for row in readings):
        return _in_order(readings)
    raise Refusal("readings", 'give them by name, as in {"readings": {"flow": 8.2}}')


def _in_order(rows: list[Document]) -> list[Document]:
    """The rows of a window by their times, if all have one."""
    key = time_key(rows[0]) if len(rows) > 1 else None
    if key is None:
        return rows
    try:
        times = np.array([read_time(row, key, UTC) for row in rows])
    except KeyError, Refusal:  # it is a reading, such as the seconds in an oven
        return rows
    if (np.diff(times) >= 0).all():
        return rows
    # Local times go back when summer time ends, and `order_all` knows that.
    is_utc = not has_local_time({"time": rows[0][key]})
    clock = Column(name=key, kind="times", values=times, utc=is_utc)
    _, places = order_all(Table(source="", columns=(clock,), lines=np.arange(len(rows))))
    return [rows[place] for place in np.argsort(places, kind="stable")]


def _flatten(
    rows: list[Document],
    name: str | int | None,
    explains: bool,
    level: float,
    time_s: float | None,
    written_s: float | None,
) -> Question:
    flat = [*map(flatten_row, rows)]
    _, unusual, opened, parts, left_out = flat[-1]
    rows = [row.readings for row in flat]
    return Question(
        rows, name, explains, level, time_s, written_s, unusual, opened, parts, left_out
    )


def is_level(level: Any) -> bool:
    """Whether it is a valid "range"."""
    return type(level) in (int, float) and 50 <= level <= 99


def is_withdrawal(request: object) -> bool:
    return isinstance(request, dict) and request.get("withdraw") is True


def has_local_time(request: Document) -> bool:
    """Whether a request that `read_truth` has accepted has a time without an offset."""
    times = (request.get(key) for key in ("time", "since", "until"))
    return any(isinstance(text, str) and not _parse_time(text).tzinfo for text in times)


def read_truth(request: object, zone: tzinfo | None) -> Truth:
    fields = _as_object(request)
    _check_keys(fields, TRUTH_KEYS)
    if not isinstance(fields.get("withdraw", False), bool):
        raise Refusal("withdraw", "must be true or false")
    value = fields.get("value")
    if value is None and not is_withdrawal(fields):
        raise Refusal("value", "give the true value or class")
    given = [key for key in ("id", "time", "since", "until") if key in fields]
    if given == ["id"]:
        return Truth(value, _read_id(fields))
    if given not in (["time"], ["since", "until"]):
        raise Refusal(
            given[-1] if given else "id", "give either readings, or id, or time, or since and until"
        )
    since_s = read_time(fields, given[0], zone)
    until_s = read_time(fields, given[-1], zone)
    if until_s < since_s:
        raise Refusal("until", "is before since")
    return Truth(value, None, since_s, until_s)


def read_time(fields: Document, key: str, zone: tzinfo | None) -> float:
    """A Unix time. A day alone is refused, because it would mean the row at midnight."""
    value = fields[key]
    time_s = math.nan
    try:
        if type(value) in (int, float):
            time_s = float(value) if value < _SECONDS_MAX else value / 1000
        elif isinstance(value, str) and len(value) > _DATE_LENGTH:
            moment = _parse_time(value)
            time_s = timestamp(moment, zone)
    except DataError as error:
        raise Refusal(key, f"{error}: {_TIME_FORMS}") from None
    except ValueError, OverflowError, OSError:
        pass
    if not DATED_FROM_S <= time_s < _SECONDS_MAX:
        raise Refusal(key, _TIME_FORMS)
    return time_s


def _parse_time(text: str) -> datetime:
    """Raises ValueError, and DataError for a date with two meanings."""
    try:
        return datetime.fromisoformat(text)
    except ValueError:
        if len(text) > TEXT_MAX:
            raise
    seconds, is_utc = parse_single(text)
    return datetime.fromtimestamp(seconds, UTC).replace(tzinfo=UTC if is_utc else None)


def read_written_time(fields: Document, key: str) -> float:
    """Like `read_time`, which has accepted it, but no setting changes the result."""
    value = fields[key]
    if isinstance(value, str):
        return timestamp(_parse_time(value), UTC)
    return read_time(fields, key, UTC)


def _read_id(fields: Document) -> str | int | None:
    if "id" in fields and not is_id(fields["id"]):
        raise Refusal("id", f"must be a whole number, or a text of 1 to {TEXT_MAX} characters")
    return fields.get("id")


def _as_object(request: object) -> Document:
    if not isinstance(request, dict):
        raise Refusal("", "a request is a JSON object, and a batch is a list of them")
    return request


def _check_keys(fields: Document, known: Collection[str]) -> None:
    for key in fields:
        if key not in known:
            raise Refusal(key[:TEXT_MAX], f"there is no such key; {suggest(key[:TEXT_MAX], known)}")
