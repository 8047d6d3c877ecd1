"""Calls a running node from a program's thread, through its status socket."""

import json
import time
from collections.abc import Callable
from http import HTTPStatus
from pathlib import Path
from typing import Any, Final

from gossipfl.common.limits import CALL_BYTES_MAX
from gossipfl.errors import DataError, StateError
from gossipfl.jobs.calls.limits import Document, status_of
from gossipfl.jobs.calls.values import simplify, without_form
from gossipfl.runtime.blocking_client import ask_blocking
from gossipfl.runtime.status_socket import WORK_S

# Seconds between attempts while the node is at its limits.
RETRY_S: Final = 0.05
_BUSY: Final = HTTPStatus.TOO_MANY_REQUESTS


def encode(document: object) -> str:
    """JSON, also of times, durations, UUIDs, records and NumPy's numbers. Raises DataError."""
    try:
        body = _ENCODER.encode(document)
    except (TypeError, ValueError, RecursionError) as error:
        raise without_form(error) from None
    if len(body) > CALL_BYTES_MAX:
        raise DataError(f"a request has at most {CALL_BYTES_MAX} bytes of JSON: send less")
    return body


_ENCODER: Final = json.JSONEncoder(separators=(",", ":"), default=simplify)


def call_node(state: Path, name: str, document: object) -> Any:
    """See `Calls.call`. It blocks. Raises DataError, and StateError if no node answers."""
    body = encode(document)
    return in_turn(lambda: call_by_socket(state, name, body))


def call_by_socket(state: Path, name: str, body: str, origin: str = "") -> Any:
    """One attempt of `call_node`.  body: from `encode`."""
    answer = ask_blocking(state / "status.sock", "call", True, name=name, body=body, origin=origin)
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
        if not is_busy(reply) or time.monotonic() >= end_s:
            return reply
        time.sleep(RETRY_S)


def is_busy(reply: object) -> bool:
    return isinstance(reply, dict) and reply.get("status") == _BUSY


def unless_refused(reply: Document | list[Document]) -> Any:
    """The reply. Raises StateError if it may succeed later, and DataError for other refusals."""
    if isinstance(reply, dict) and "error" in reply:
        may_pass = status_of(reply) in (429, 503)
        raise (StateError if may_pass else DataError)(reply["error"])
    return reply
