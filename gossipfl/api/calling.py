"""Takes the calls of a `Node` object to the node: directly, if that runs in this process."""

import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from queue import SimpleQueue
from typing import TYPE_CHECKING, Any, Final

import trio

from gossipfl.api.batches import split_questions, split_requests
from gossipfl.errors import StateError
from gossipfl.jobs.calls.client import call_by_socket, encode, in_turn, is_busy, unless_refused
from gossipfl.jobs.calls.limits import BATCH_MAX, BURST_S, PUBLISH, THREADS_BURST_S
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
    if own is not None and name == "predict":
        return _ask_requests(own, as_json(document))
    send = partial(_call_other, state) if own is None else partial(_send_json, own)
    if not isinstance(document, list):
        return unless_refused(in_turn(partial(send, name, encode(document))))
    replies = []
    for body in [*split_requests(document)]:  # a request without JSON stops all of them
        replies += unless_refused(in_turn(partial(send, name, body)))
    return replies


def ask_here(own: OwnNode, rows: Any, options: "Options") -> Any:
    """`Node.ask` in this thread. None if it needs `call`.  rows: from `as_rows`."""
    calls = own[0].present_calls()
    is_batch = isinstance(rows, list)
    if calls is None or (is_batch and len(rows) > BATCH_MAX):
        return None
    batch = rows if is_batch else [rows]
    replies: Any = calls.answer_rows(batch, options, THREADS_BURST_S)
    if not isinstance(replies, list):
        replies = replies and _after_pause(partial(calls.answer_rows, batch, options))
    if is_batch or replies is None:
        return replies
    return unless_refused(replies[0]) if "error" in replies[0] else replies[0]


def find_published(own: OwnNode, task: Any, machine: Any) -> "Published | None":
    """The answerer of `Node.model`, unless the node cannot answer calls with that model."""

    def find() -> "Published | None":
        calls = own[0].present_calls()
        if calls is None or not (task or calls.is_first_usual):
            return None
        return calls.find_published(task, machine, calls.clock())

    if (published := find()) is not None:
        return published
    _call_own(own, PUBLISH, {"task": task or "", "machine": machine or ""})
    return find()


def _ask_requests(own: OwnNode, document: Any) -> Any:
    if not isinstance(document, list):
        return _ask_batch(own, document)
    return [reply for batch in split_questions(document) for reply in _ask_batch(own, batch)]


def _ask_batch(own: OwnNode, document: Any) -> Any:
    calls = own[0].present_calls()
    reply = None if calls is None else calls.answer_requests(document, THREADS_BURST_S)
    if calls is not None and is_busy(reply):
        reply = _after_pause(partial(calls.answer_requests, document))
    return unless_refused(reply or in_turn(partial(_call_own, own, "predict", document)))


def _after_pause(answer: Callable[[float], Any]) -> Any:
    """At the limit of requests.  answer: takes the seconds of a burst. Raises StateError."""
    time.sleep(BUSY_S)
    return unless_refused(in_turn(partial(answer, BURST_S)))


def _send_json(own: OwnNode, name: str, body: str) -> Any:
    """The size of their JSON limits the lessons of one call, as by every other way."""
    return _call_own(own, name, body.encode())


def _call_own(own: OwnNode, name: str, body: object) -> Any:
    listeners, token = own
    replies = SimpleQueue[object]()
    try:
        token.run_sync_soon(listeners.start_call, name, body, replies.put)
    except trio.RunFinishedError:
        raise StateError("this node has just stopped: start it again") from None
    return replies.get()


def _call_other(state: Path, name: str, body: str) -> Any:
    try:
        return call_by_socket(state, name, body)
    except StateError:
        if is_locked(state):
            raise
        raise StateError(f"no node runs in {state}: call `start()` first") from None
