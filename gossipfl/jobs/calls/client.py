"""Calls a running node from a program's thread: in its process, or through its status socket."""

import dataclasses
import json
import time
from collections.abc import Callable
from datetime import date, timedelta
from datetime import time as time_of_day
from decimal import Decimal
from enum import Enum
from http import HTTPStatus
from pathlib import Path
from typing import Any, Final
from uuid import UUID

import numpy as np

from gossipfl.common.limits import CALL_BYTES_MAX
from gossipfl.errors import DataError, StateError
from gossipfl.jobs.calls.limits import Document, status_of
from gossipfl.runtime.blocking_client import ask_blocking
from gossipfl.runtime.status_socket import WORK_S

# Seconds between attempts while the node is at its limits.
RETRY_S: Final = 0.05
# pandas' missing values. Importing pandas would be slow.
_MISSING: Final = "NAType", "NaTType"


def encode(document: object) -> str:
    """JSON, also of times, durations, UUIDs, records and NumPy's numbers. Raises DataError."""
    try:
        body = _ENCODER.encode(document)
    except (TypeError, ValueError, RecursionError) as error:
        raise DataError(f"the request has no form in JSON: {error}") from None
    if len(body) > CALL_BYTES_MAX:
        raise DataError(f"a request has at most {CALL_BYTES_MAX} bytes of JSON: send less")
    return body


def as_mapping(value: Any) -> Any:
    """The fields of a record, such as a dataclass or a named tuple. None for other values."""
    if hasattr(value, "keys"):
        return value if type(value) is dict else dict(value)
    if isinstance(value, np.void) and value.dtype.names:
        return {name: value[name] for name in value.dtype.names}
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    for method in "_asdict", "model_dump":  # the second is Pydantic's
        if hasattr(value, method):
            return getattr(value, method)()
    return None


def _plain(value: Any) -> object:
    if type(value).__name__ in _MISSING:
        return None
    if isinstance(value, date | time_of_day | timedelta | np.datetime64 | np.timedelta64):
        return _plain_time(value)
    if isinstance(value, UUID):
        return str(value)
    if isinstance(value, Decimal):
        return float(value)
    if isinstance(value, Enum):
        return value.value
    if (fields := as_mapping(value)) is not None:
        return fields
    for method in "tolist", "to_list", "as_py":  # of NumPy, Polars and Arrow
        if hasattr(value, method):
            return getattr(value, method)()
    raise TypeError(f"it has a {type(value).__name__}")


def _plain_time(value: Any) -> str | float | None:
    """Moments become ISO 8601. Durations and times of day become seconds, as in a file."""
    if isinstance(value, date):
        return value.isoformat()
    if isinstance(value, timedelta):
        return value.total_seconds()
    if isinstance(value, time_of_day):
        return 3600 * value.hour + 60 * value.minute + value.second + value.microsecond / 1e6
    if np.isnat(value):
        return None
    if isinstance(value, np.timedelta64):
        return float(value / np.timedelta64(1, "s"))
    return str(value)  # `tolist` can give nanoseconds


_ENCODER: Final = json.JSONEncoder(separators=(",", ":"), default=_plain)


def call_node(state: Path, name: str, document: object) -> Any:
    """See `Calls.call`. It blocks. Raises DataError, and StateError if no node answers."""
    body = encode(document)
    return in_turn(lambda: call_by_socket(state, name, body))


def call_by_socket(state: Path, name: str, body: str) -> Any:
    """One attempt of `call_node`.  body: from `encode`."""
    answer = ask_blocking(state / "status.sock", "call", True, name=name, body=body)
    if "reply" in answer:
        return answer["reply"]
    if str(answer.get("error")).startswith("ask one of"):
        raise StateError(f"the program in {state} takes no calls: restart it as `gossipfl node`")
    raise StateError(str(answer.get("error")))


def in_turn(call: Callable[[], Any]) -> Any:
    """Repeats a call that the node refuses for its load. Such a call has had no effect."""
    end_s = time.monotonic() + WORK_S
    while True:
        reply = call()
        is_busy = isinstance(reply, dict) and reply.get("status") == HTTPStatus.TOO_MANY_REQUESTS
        if not is_busy or time.monotonic() >= end_s:
            return reply
        time.sleep(RETRY_S)


def unless_refused(reply: Document | list[Document]) -> Any:
    """The reply. Raises StateError if it may succeed later, and DataError for other refusals."""
    if isinstance(reply, dict) and "error" in reply:
        may_pass = status_of(reply) in (429, 503)
        raise (StateError if may_pass else DataError)(reply["error"])
    return reply
