"""A running node answers queries on a local socket in a private directory.

The request is one JSON line, such as {"get": "status"} or {"get": "normal", "from_s": 1798193520},
and so is the response. With "again": true, the connection stays open for a further request.
"""

import json
import os
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import suppress
from inspect import CO_VARKEYWORDS, signature
from itertools import chain
from pathlib import Path
from typing import Any, Final

import trio

from gossipfl.common.json_records import from_json, to_json
from gossipfl.common.limits import CALL_BYTES_MAX
from gossipfl.common.systems import system
from gossipfl.common.systems.forks import withhold
from gossipfl.errors import DiskRefuses, StateError
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.disk import REFUSALS
from gossipfl.runtime.state.home import is_locked

Answer = dict[str, Any]
# Returns a dict or a record, or is awaited for one. Its parameters can be keys of the request.
Query = Callable[..., object]
# A call is JSON inside a text of JSON, which can double its length.
REQUEST_BYTES_MAX: Final = 4096 + 2 * CALL_BYTES_MAX
# Five vectors of the largest model have 4 MB each, and Base64 makes them a third longer.
ANSWER_BYTES_MAX: Final = 34 * 1024 * 1024
PART_BYTES: Final = 1024 * 1024
# Seconds after which a silent client is disconnected, and a silent node counts as missing.
TIMEOUT_S: Final = 5.0
# Seconds for a request that changes something. It has its effect even if the answer comes too late.
WORK_S: Final = 60.0
# Seconds between attempts to create the socket at its usual path.
RETRY_S: Final = 30.0
# A node that is starting has this query for all that it cannot answer yet. Its answer has this key.
STARTING: Final = "is_starting"
BACKLOG: Final = 128  # further local connections fail at once instead of waiting


async def serve_status(
    path: Path,
    queries: Mapping[str, Query],
    *,
    task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED,
) -> None:
    """Answers queries until cancelled.

    queries: functions that create the responses, by name.

    Raises StateError if the path can have no socket, and DiskRefuses if the disk refuses it for
    now.
    """
    listener, admit = await _listen(path)

    async def answer(stream: trio.SocketStream) -> None:
        withhold(stream)
        with trio.move_on_after(TIMEOUT_S) as patience, suppress(trio.BrokenResourceError):
            goes_on = await admit(stream)
            while goes_on and (request := await _read_line(stream, REQUEST_BYTES_MAX)):
                if patience.cancel_called:  # the client gets no answer, and so sends it again
                    return
                goes_on = await _answer_one(stream, request, queries, patience)

    with listener.socket:
        try:
            task_status.started()
            await trio.serve_listeners(answer, [listener])
        finally:
            with trio.CancelScope(shield=True), suppress(OSError):
                await trio.to_thread.run_sync(system.remove, path)


async def start_status(
    nursery: trio.Nursery, path: Path, queries: Mapping[str, Query], observer: Observer
) -> None:
    """Serves queries in the nursery.

    If the path is too long, and while the disk refuses a socket, the node listens on the paths of
    `fallback_sockets`, which `ask` also tries. Raises StateError if it can have no socket.
    """
    if _is_too_long(path) and await _start_fallbacks(nursery, path, queries, observer):
        return
    try:
        await nursery.start(serve_status, path, queries)
    except DiskRefuses as error:
        nursery.start_soon(_serve_later, path, queries)
        if not await _start_fallbacks(nursery, path, queries, observer):
            observer.emit("status.unavailable", reason=str(error))
    else:
        for left in _fallbacks(path):  # by a killed node
            with suppress(OSError):
                if not await _is_served(left):
                    await trio.Path(left).unlink()


async def _start_fallbacks(
    nursery: trio.Nursery, usual: Path, queries: Mapping[str, Query], observer: Observer
) -> bool:
    """Returns whether at least one fallback socket serves the queries."""
    started = []
    for fallback in _fallbacks(usual, make=True):
        if await _is_served(fallback):
            continue
        with suppress(StateError):
            await nursery.start(serve_status, fallback, queries)
            started.append(fallback)
    if started:
        observer.emit("status.moved", socket=str(started[0]))
    return bool(started)


def _fallbacks(usual: Path, *, make: bool = False) -> Iterator[Path]:
    """Looks for them only when they are needed, which a client seldom does."""
    from gossipfl.runtime.state.fallback_sockets import fallback_sockets

    yield from fallback_sockets(usual, make=make)


def _is_too_long(path: Path) -> bool:
    return len(os.fsencode(path)) > system.SOCKET_PATH_MAX


async def _is_served(path: Path) -> bool:
    """Containers with equal paths of their state directories can share a fallback folder."""
    try:
        async with await system.connect_locally(path):
            return True
    except OSError:
        return False


async def _serve_later(path: Path, queries: Mapping[str, Query]) -> None:
    while True:
        await trio.sleep(RETRY_S)
        with suppress(DiskRefuses):
            await serve_status(path, queries)


async def _listen(
    path: Path,
) -> tuple[trio.SocketListener, Callable[[trio.SocketStream], Awaitable[bool]]]:
    if _is_too_long(path):
        raise StateError(f"{path} is too long for a socket; choose a shorter --state")
    try:
        await trio.to_thread.run_sync(system.remove, path)  # left by a killed node
        return await system.listen_locally(path, BACKLOG)
    except OSError as error:
        kind = DiskRefuses if error.errno in REFUSALS else StateError
        raise kind(
            f"cannot create a socket at {path}: {error.strerror}; choose another --state"
        ) from None


async def _answer_one(
    stream: trio.SocketStream, line: bytes, queries: Mapping[str, Query], patience: trio.CancelScope
) -> bool:
    """Returns whether the client wants to ask again."""
    patience.deadline = trio.current_time() + WORK_S
    request, query = _look_up(line, queries)
    found = await call_query(query, request)
    answer = memoryview(json.dumps(found, default=to_json).encode() + b"\n")
    for start in range(0, len(answer), PART_BYTES):
        patience.deadline = trio.current_time() + TIMEOUT_S
        await stream.send_all(answer[start : start + PART_BYTES])
    return request.get("again") is True


def _look_up(line: bytes, queries: Mapping[str, Query]) -> tuple[Answer, Query]:
    try:
        request = json.loads(line)
        return request, queries.get(request["get"]) or queries[STARTING]
    except ValueError, KeyError, TypeError, RecursionError:  # JSON can be nested without limit
        return {}, lambda: {"error": f"ask one of: {', '.join(sorted(queries))}"}


async def call_query(query: Query, request: Mapping[str, object]) -> object:
    """Call a query with those keys of a request that it takes."""
    # `signature` is as slow as an answer, so the queries that serve calls take all keys.
    if not (hasattr(query, "__code__") and query.__code__.co_flags & CO_VARKEYWORDS):
        request = {name: request[name] for name in signature(query).parameters if name in request}
    found = query(**request)
    return await found if isinstance(found, Awaitable) else found


async def answer_with(query: Query) -> Answer:
    answer: Answer = to_json(await call_query(query, {}))
    return answer


def read_answer[T](kind: type[T], answer: object) -> T:
    """The record in an answer. Raises StateError."""
    try:
        return from_json(kind, answer)
    except ValueError as error:
        raise StateError(
            f"the running program is of another kind or version ({error}): check --state, or "
            "restart it"
        ) from None


async def ask(
    path: Path, what: str, starts: str = "node", works: bool = False, /, **more: float | str | None
) -> Answer:
    """Queries a running node. Raises StateError if none answers.

    starts: the `gossipfl` command that starts the queried program, for the error message.
    works: whether to wait for WORK_S.  more: further keys of the request.
    """
    is_busy = False
    wait_s = WORK_S if works else TIMEOUT_S
    for socket_path in socket_paths(path):
        with suppress(OSError, trio.BrokenResourceError, ValueError):
            try:
                answer = await _ask_at(socket_path, {"get": what, **more}, wait_s)
                if STARTING not in answer:
                    return answer
            except trio.TooSlowError:
                is_busy = True
    raise explain_silence(path, starts, wait_s if is_busy else None)


def socket_paths(path: Path) -> Iterator[Path]:
    """Where a client tries to reach a node, in this order."""
    return chain([path], _fallbacks(path))


def explain_silence(path: Path, starts: str, waited_s: float | None) -> StateError:
    """starts: see `ask`.  waited_s: the timeout, if a connection has reached it."""
    kind = starts.partition(" ")[0]
    if waited_s is not None:
        return StateError(
            f"the {kind} in {path.parent} runs, but does not answer within {waited_s:g} s: it is "
            "busy or suspended. Ask again"
        )
    if is_locked(path.parent):
        return StateError(
            f"the {kind} in {path.parent} is starting. Ask again in a minute: the first start "
            "takes that long"
        )
    from gossipfl.runtime.state.commands import describe_waiting, start_command

    if kind in ("node", "seed") and (waiting := describe_waiting(path.parent, kind)):
        return StateError(
            f"no {kind} runs in {path.parent} as a member: {waiting}. Otherwise start one with "
            f"{start_command(path.parent, starts)}"
        )
    return StateError(
        f"no {kind} runs in {path.parent}. Start one with {start_command(path.parent, starts)}, "
        "or name its directory with --state"
    )


async def _ask_at(path: Path, request: Answer, wait_s: float) -> Answer:
    with trio.fail_after(wait_s) as patience:
        async with await system.connect_locally(path) as stream:
            await stream.send_all(json.dumps(request).encode() + b"\n")
            line = await _read_line(stream, ANSWER_BYTES_MAX, patience)
        answer: Answer = json.loads(line)
        return answer


async def _read_line(
    stream: trio.SocketStream, limit_bytes: int, patience: trio.CancelScope | None = None
) -> bytes:
    """patience: renewed with each part, so that only silence ends it."""
    data = bytearray()
    while not data.endswith(b"\n") and len(data) <= limit_bytes:
        part = await stream.receive_some(65536)
        if not part:
            break
        data += part
        if patience is not None:
            patience.deadline = trio.current_time() + TIMEOUT_S
    return bytes(data)
