"""Takes the calls of a `Node` object to the node: directly, if that runs in this process."""

import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from queue import SimpleQueue
from typing import TYPE_CHECKING, Any, Final
from uuid import uuid4

import trio

from gossipfl.api.batches import measure_lesson, split_lessons, split_questions, split_requests
from gossipfl.errors import StateError
from gossipfl.jobs.calls.client import call_by_socket, encode, in_turn, is_busy, unless_refused
from gossipfl.jobs.calls.limits import BURST_S, PUBLISH, THREADS_BURST_S
from gossipfl.jobs.calls.values import as_json
from gossipfl.node.listeners import Listeners
from gossipfl.runtime.state.home import is_locked

if TYPE_CHECKING:
    from gossipfl.jobs.calls.published import Published
    from gossipfl.jobs.calls.service import Options

# Seconds for which `ask` pauses at the limit of requests. The next ones then pass without a pause.
BUSY_S: Final = 0.02
# Those of a node in this process, and the way into its loop.
OwnNode = tuple[Listeners, trio.lowlevel.TrioToken]


def call(state: Path, own: OwnNode | None, name: str, document: object) -> Any:
    """The reply to a request, or to a list of any length. Raises DataError and StateError."""
    if own is None:
        send = partial(_call_other, state, name)
        if isinstance(document, list):
            return _join_replies(send, split_requests(document))
        return send(encode(document))
    document = as_json(document)  # a copy, because the node keeps parts of it
    if name == "predict":
        if isinstance(document, list):
            return _join_replies(partial(_ask_own, own), split_questions(document))
        return _ask_own(own, document)
    if isinstance(document, list):
        return _join_replies(partial(_call_own, own, name), split_lessons(document))
    measure_lesson(document)
    return _call_own(own, name, document)


def ask_here(own: OwnNode, rows: Any, options: "Options") -> Any:
    """`Node.ask` in this thread. None if it needs `call`.  rows: from `as_rows`."""
    calls = own[0].present_calls()
    if calls is None:
        return None
    batch = rows if type(rows) is list else [rows]
    replies: Any = calls.answer_rows(batch, options, THREADS_BURST_S)
    if type(replies) is not list:
        replies = replies and _after_pause(partial(calls.answer_rows, batch, options))
    if batch is rows or replies is None:
        return replies
    (reply,) = replies
    return unless_refused(reply) if "error" in reply else reply


def find_published(own: OwnNode, task: Any, machine: Any) -> "Published | None":
    """The answerer of `Node.model`, unless the node cannot answer calls with that model."""

    def find() -> "Published | None":
        calls = own[0].present_calls()
        if calls is None or not (task or calls.is_first_usual):
            return None
        return calls.find_published(task, machine, calls.clock())

    if (published := find()) is not None:
        return published
    _send_own(own, PUBLISH, {"task": task or "", "machine": machine or ""})
    return find()


def _join_replies(send: Callable[[Any, str], Any], batches: list[Any]) -> list[Any]:
    origin = uuid4().hex if len(batches) > 1 else ""
    return [reply for batch in batches for reply in send(batch, origin)]


def _ask_own(own: OwnNode, document: Any, origin: str = "") -> Any:
    calls = own[0].present_calls()
    reply = None if calls is None else calls.answer_requests(document, THREADS_BURST_S)
    if calls is not None and is_busy(reply):
        reply = _after_pause(partial(calls.answer_requests, document))
    return unless_refused(reply) if reply else _call_own(own, "predict", document, origin)


def _after_pause(answer: Callable[[float], Any]) -> Any:
    """At the limit of requests.  answer: takes the seconds of a burst. Raises StateError."""
    time.sleep(BUSY_S)
    return unless_refused(in_turn(partial(answer, BURST_S)))


def _call_own(own: OwnNode, name: str, document: object, origin: str = "") -> Any:
    return unless_refused(in_turn(partial(_send_own, own, name, document, origin)))


def _send_own(own: OwnNode, name: str, document: object, origin: str = "") -> Any:
    listeners, token = own
    replies = SimpleQueue[object]()
    try:
        token.run_sync_soon(listeners.start_call, name, document, replies.put, origin)
    except trio.RunFinishedError:
        raise StateError("this node has just stopped: start it again") from None
    return replies.get()


def _call_other(state: Path, name: str, body: str, origin: str = "") -> Any:
    try:
        reply = in_turn(partial(call_by_socket, state, name, body, origin))
    except StateError:
        if is_locked(state):
            raise
        raise StateError(f"no node runs in {state}: call `start()` first") from None
    return unless_refused(reply)
