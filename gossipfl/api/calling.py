"""Takes the calls of a `Node` object to the node: directly, if that runs in this process."""

from functools import partial
from pathlib import Path
from queue import SimpleQueue
from typing import Any

import trio

from gossipfl.api.batches import split_requests
from gossipfl.errors import StateError
from gossipfl.jobs.calls.client import call_by_socket, encode, in_turn, unless_refused
from gossipfl.node.listeners import Listeners
from gossipfl.runtime.state.home import is_locked

# Those of a node in this process, and the way into its loop.
OwnNode = tuple[Listeners, trio.lowlevel.TrioToken]


def call(state: Path, own: OwnNode | None, name: str, document: object) -> Any:
    """The reply to a request, or to a list of any length. Raises DataError and StateError."""
    send = partial(_call_other, state) if own is None else partial(_call_own, own)
    if not isinstance(document, list):
        return unless_refused(in_turn(partial(send, name, encode(document))))
    replies = []
    for body in [*split_requests(document)]:  # a request without JSON stops all of them
        replies += unless_refused(in_turn(partial(send, name, body)))
    return replies


def _call_own(own: OwnNode, name: str, body: str) -> Any:
    """JSON costs microseconds here, and gives the node the same requests by every way."""
    listeners, token = own
    replies = SimpleQueue[object]()
    try:
        token.run_sync_soon(listeners.start_call, name, body.encode(), replies.put)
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
