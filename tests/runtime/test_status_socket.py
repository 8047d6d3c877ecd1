"""A running node answers queries on its socket, and no client can block it or make it fail."""

import errno
import json
import os
import socket
import tempfile
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import trio
from hypothesis import given
from hypothesis import strategies as st

from gossipfl.common.arrays import decode_vector, encode_vector
from gossipfl.errors import StateError
from gossipfl.runtime import status_socket as status
from gossipfl.runtime.blocking_client import ask_blocking
from gossipfl.runtime.observer import Event, Observer
from gossipfl.runtime.state import fallback_sockets
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.status_socket import _look_up, ask, serve_status, start_status

QUERIES = {"status": lambda: {"rounds": 3}, "model": lambda: {"average": "x" * 600_000}}


@pytest.fixture
def path(tmp_path) -> Path:
    return tmp_path / "status.sock"


@pytest.fixture
async def serving(path, nursery) -> Path:
    await nursery.start(serve_status, path, QUERIES)
    return path


@asynccontextmanager
async def stream_to(path: Path) -> AsyncIterator[trio.SocketStream]:
    async with await trio.open_unix_socket(str(path)) as stream:
        yield stream


async def answer_to(path: Path, request: bytes) -> dict[str, Any]:
    async with stream_to(path) as stream:
        await stream.send_all(request)
        data = b""
        while not data.endswith(b"\n"):
            part = await stream.receive_some()
            assert part, "closed without an answer"
            data += part
    return json.loads(data)


async def test_a_program_asks_again_on_the_same_connection(path, nursery):
    tasks = []
    queries = {"status": lambda: tasks.append(trio.lowlevel.current_task()) or {}}
    await nursery.start(serve_status, path, queries)
    for _ in range(3):
        await trio.to_thread.run_sync(ask_blocking, path, "status")
    assert len(tasks) == 3
    assert len({*tasks}) == 1


async def test_a_program_asks_a_restarted_node_exactly_once(path):
    answers = []
    for run in range(2):
        async with trio.open_nursery() as nursery:
            queries = {"status": lambda run=run: answers.append(run) or {"run": run}}
            await nursery.start(serve_status, path, queries)
            assert await trio.to_thread.run_sync(ask_blocking, path, "status") == {"run": run}
            nursery.cancel_scope.cancel()
    assert answers == [0, 1]


async def test_a_request_in_the_last_moment_of_an_idle_connection_is_not_carried_out(
    path, nursery, monkeypatch, mock_clock
):
    """It would get no answer, so the program would send it again."""
    read_line, calls = status._read_line, []

    async def read_late(*arguments):
        line = await read_line(*arguments)
        mock_clock.jump(status.TIMEOUT_S)
        return line

    monkeypatch.setattr(status, "_read_line", read_late)
    await nursery.start(serve_status, path, {"status": lambda: calls.append(1) or {}})
    async with stream_to(path) as stream:
        await stream.send_all(b'{"get": "status", "again": true}\n')
        assert await stream.receive_some() == b""
    assert not calls


async def test_the_node_closes_a_connection_that_has_not_asked_for_more(serving):
    async with stream_to(serving) as stream:
        await stream.send_all(b'{"get": "status"}\n')
        assert b"".join([part async for part in stream]) == b'{"rounds": 3}\n'


async def test_queries_are_answered(serving):
    assert await ask(serving, "status") == {"rounds": 3}
    assert len((await ask(serving, "model"))["average"]) == 600_000


async def test_many_clients_can_query_at_the_same_time(serving):
    sizes = list[int]()

    async def query() -> None:
        sizes.append(len((await ask(serving, "model"))["average"]))

    async with trio.open_nursery() as nursery:
        for _ in range(30):
            nursery.start_soon(query)
    assert sizes == [600_000] * 30


@pytest.mark.parametrize(
    "request_line",
    [
        b"\n",
        b"junk\n",
        b"\xff\xfe\n",
        b"null\n",
        b"[]\n",
        b"{}\n",
        b'{"get": "keys"}\n',
        b'{"get": ["status"]}\n',
        b'{"get": {}}\n',
        b"[" * 1023 + b"\n",
        b"5" * 1023 + b"\n",
    ],
)
async def test_invalid_requests_get_the_list_of_queries(serving, request_line):
    assert await answer_to(serving, request_line) == {"error": "ask one of: model, status"}
    assert await ask(serving, "status") == {"rounds": 3}


@given(st.binary(max_size=status.REQUEST_BYTES_MAX))
def test_no_request_is_fatal(request_line):
    _, query = _look_up(request_line, QUERIES)
    assert set(query()) & {"error", "rounds", "average"}


async def test_errors_of_a_query_are_not_reported_as_invalid_requests():
    def fails() -> dict[str, Any]:
        raise KeyError("a bug")

    request, query = _look_up(b'{"get": "it"}', {"it": fails})
    with pytest.raises(KeyError, match="a bug"):
        await status.call_query(query, request)


async def test_the_length_of_requests_is_limited(serving):
    async with stream_to(serving) as stream:
        with trio.fail_after(30), pytest.raises(trio.BrokenResourceError):
            await stream.send_all(b"x" * 50_000_000)
    assert await ask(serving, "status") == {"rounds": 3}


async def test_clients_that_disconnect_early_cause_no_error(serving):
    for _ in range(5):
        async with stream_to(serving) as stream:
            await stream.send_all(b'{"get": "model"}\n')
    assert await ask(serving, "status") == {"rounds": 3}


async def test_silent_clients_do_not_delay_others(serving):
    async with stream_to(serving), stream_to(serving) as half:
        await half.send_all(b'{"get"')
        assert await ask(serving, "status") == {"rounds": 3}


async def test_silent_clients_are_disconnected(serving, monkeypatch):
    monkeypatch.setattr(status, "TIMEOUT_S", 0.01)
    async with stream_to(serving) as stream:
        with trio.fail_after(30):
            assert await stream.receive_some() == b""


async def test_a_socket_left_by_a_killed_node_is_replaced(path, nursery):
    with socket.socket(socket.AF_UNIX) as left:
        left.bind(str(path))
    with pytest.raises(StateError, match="no node runs"):
        await ask(path, "status")
    await nursery.start(serve_status, path, QUERIES)
    assert await ask(path, "status") == {"rounds": 3}


async def test_the_socket_is_removed_when_the_node_stops(path):
    async with trio.open_nursery() as nursery:
        await nursery.start(serve_status, path, QUERIES)
        assert path.is_socket()
        nursery.cancel_scope.cancel()
    assert not path.exists()


async def test_a_node_stops_although_its_directory_was_deleted(path, tmp_path):
    folder = tmp_path / "state"
    folder.mkdir()
    async with trio.open_nursery() as nursery:
        await nursery.start(serve_status, folder / "status.sock", QUERIES)
        (folder / "status.sock").unlink()
        folder.rmdir()
        nursery.cancel_scope.cancel()
    assert nursery.cancel_scope.cancelled_caught
    assert not folder.exists()


@pytest.mark.parametrize("name", ["x" * 101, "ä" * 51])
async def test_a_path_that_is_too_long_for_a_socket_is_reported(tmp_path, name):
    with pytest.raises(StateError, match="too long for a socket; choose a shorter --state"):
        await serve_status(tmp_path / name, QUERIES)
    with pytest.raises(StateError, match="no node runs"):
        await ask(tmp_path / name, "status")


async def test_a_path_that_cannot_have_a_socket_is_reported(tmp_path):
    for path in (tmp_path, tmp_path / "none" / "status.sock"):
        with pytest.raises(
            StateError, match=r"cannot create a socket at .*; choose another --state"
        ):
            await serve_status(path, QUERIES)


@pytest.fixture
def run(monkeypatch) -> Iterator[Path]:
    """The directory of fallback sockets, with a short path because paths of sockets are limited."""
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as run:
        monkeypatch.setattr(fallback_sockets, "DIRECTORIES", (f"{run}/missing", run))
        monkeypatch.delenv("XDG_RUNTIME_DIR", raising=False)
        yield Path(run)


@pytest.fixture
def refused(path, run, monkeypatch) -> Path:
    """The usual path, on a read-only disk."""
    bind = socket.socket.bind

    def refuse(self: socket.socket, address: str) -> None:
        if address == str(path):
            raise OSError(errno.EROFS, os.strerror(errno.EROFS))
        bind(self, address)

    monkeypatch.setattr(socket.socket, "bind", refuse)
    return path


async def test_a_node_on_a_read_only_disk_uses_a_fallback_socket(refused, run, nursery):
    events = list[Event]()
    await start_status(nursery, refused, QUERIES, Observer(events.append))
    (found,) = run.glob("*/*.sock")
    assert [(event["event"], event["socket"]) for event in events] == [("status.moved", str(found))]
    assert await ask(refused, "status") == {"rounds": 3}
    with pytest.raises(StateError, match="no node runs"):
        await ask(refused.with_name("other.sock"), "status")


async def test_a_path_that_is_too_long_needs_a_fallback_socket(tmp_path, run, nursery, monkeypatch):
    usual = tmp_path / ("x" * 100)
    await start_status(nursery, usual, QUERIES, Observer())
    assert await ask(usual, "status") == {"rounds": 3}
    monkeypatch.setattr(fallback_sockets, "DIRECTORIES", ())
    with pytest.raises(StateError, match="choose a shorter --state"):
        await start_status(nursery, usual, QUERIES, Observer())


@pytest.mark.parametrize("fault", ["open", "link", "foreign"])
async def test_folders_of_other_users_are_not_used(
    refused, run, tmp_path, nursery, monkeypatch, fault
):
    folder = run / f"gossipfl-{os.geteuid()}"
    if fault == "link":
        folder.symlink_to(tmp_path)
    else:
        folder.mkdir(mode=0o755 if fault == "open" else 0o700)
    if fault == "foreign":
        found = os.stat_result([*folder.lstat()[:4], os.geteuid() + 1, *folder.lstat()[5:]])
        monkeypatch.setattr(Path, "lstat", lambda path: found)
    events = list[Event]()
    await start_status(nursery, refused, QUERIES, Observer(events.append))
    assert [event["event"] for event in events] == ["status.unavailable"]


async def test_a_fallback_socket_left_by_a_killed_node_is_removed(path, run, nursery):
    (left,) = fallback_sockets.fallback_sockets(path, make=True)
    left.touch()
    await start_status(nursery, path, QUERIES, Observer())
    assert not await trio.Path(left).exists()


async def test_a_missing_node_is_reported_with_a_remedy(path):
    with pytest.raises(
        StateError, match=r"no node runs in .* Start one with `gossipfl node --state"
    ):
        await ask(path, "status")


async def test_a_node_that_is_still_starting_is_told_from_a_missing_one(path):
    home = Home(path.parent)
    home.lock()
    try:
        with pytest.raises(StateError, match="is starting"):
            await ask(path, "status")
    finally:
        home.unlock()
    with pytest.raises(StateError, match="Start one with"):
        await ask(path, "status")


@pytest.mark.parametrize("reply", [b"", b"junk\n", b'{"half": '])
async def test_another_program_on_the_socket_is_not_a_node(path, nursery, reply):
    async def answer(stream: trio.SocketStream) -> None:
        async with stream:
            await stream.receive_some()
            await stream.send_all(reply)

    with trio.socket.socket(socket.AF_UNIX) as listening:
        await listening.bind(str(path))
        listening.listen()
        nursery.start_soon(trio.serve_listeners, answer, [trio.SocketListener(listening)])
        with pytest.raises(StateError, match="no node runs"):
            await ask(path, "status")
        nursery.cancel_scope.cancel()


async def test_a_node_that_does_not_answer_in_time_is_reported(path, monkeypatch):
    monkeypatch.setattr(status, "TIMEOUT_S", 0.05)
    with socket.socket(socket.AF_UNIX) as listening:
        listening.bind(str(path))
        listening.listen()
        with pytest.raises(StateError, match="does not answer within"):
            await ask(path, "status")


@given(st.lists(st.floats(width=32)))
def test_vectors_keep_their_bits_as_text(values):
    vector = np.array(values, np.float32)
    assert decode_vector(encode_vector(vector)).tobytes() == vector.tobytes()
