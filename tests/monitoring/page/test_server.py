"""The page's server: routes, guards, and limits of bytes, connections and time."""

import os
import random
import re
import socket
import subprocess
import sys
from base64 import b64encode
from contextlib import ExitStack
from pathlib import Path

import pytest
import trio
from trio.testing import MockClock, memory_stream_pair, wait_all_tasks_blocked

from gossipfl.answers.trained import TRAINED_BYTES_MAX
from gossipfl.common.systems.connections import user_of
from gossipfl.errors import ConfigError
from gossipfl.monitoring.page import connection, server
from gossipfl.monitoring.page.connection import HEAD_BYTES_MAX, Connection
from gossipfl.monitoring.page.guards import Turns, names_this_machine, source_of
from gossipfl.monitoring.page.messages import Request, Response, Send, Stream
from gossipfl.monitoring.page.server import PageServer, page_url
from tests.monitoring.page.client import ask, exchange, read_answer, serving

pytestmark = pytest.mark.smoke


async def greet(request: Request) -> Response:
    return Response(f"hello {request.query.get('name', '')}".encode() + request.body)


async def count(request: Request) -> Stream:
    async def write(send: Send) -> None:
        for number in range(3):
            await send(f"{number}\n".encode())

    return Stream(write, "text/plain")


async def accept(_: Request) -> None:
    return None


ROUTES = {("GET", "/"): greet, ("POST", "/change"): greet, ("GET", "/count"): count}


async def test_a_route_answers_its_path_and_method() -> None:
    async with serving(ROUTES) as (_, port):
        answer = await ask(port, "/?name=a%20b")
        assert (answer.status, answer.text) == (200, "hello a b")
        assert (await ask(port, "/", "HEAD")).headers["content-length"] == "6"
        assert (await ask(port, "/count")).text == "0\n1\n2\n"
        assert (await ask(port, "/nothing")).status == 404
        missing = await ask(port, "/change")
        assert (missing.status, missing.headers["allow"]) == (405, "POST")


async def test_an_answer_that_is_larger_than_the_buffers_of_the_socket_arrives_whole() -> None:
    body = random.Random(0).randbytes(8 * 2**20).hex()

    async def send_much(_: Request) -> Response:
        return Response(body.encode())

    async with serving({("GET", "/"): send_much}) as (_, port):
        assert (await ask(port, "/")).text == body


async def test_other_tasks_run_between_requests_that_arrive_together() -> None:
    turns = []

    async def note(_: Request) -> Response:
        turns.append("answer")
        trio.lowlevel.current_trio_token().run_sync_soon(turns.append, "other")
        return Response(b"")

    head = b"GET / HTTP/1.1\r\nhost: localhost\r\n"
    async with serving({("GET", "/"): note}) as (_, port):
        stream = await trio.open_tcp_stream("127.0.0.1", port)
        async with stream:
            await stream.send_all(50 * (head + b"\r\n"))
            await stream.send_eof()
            assert b"".join([part async for part in stream]).count(b"200 OK") == 50
    assert "other" in turns[:10]


async def test_every_answer_forbids_scripts_and_parts_from_elsewhere() -> None:
    async with serving(ROUTES) as (_, port):
        for path in ("/", "/nothing", "/count"):
            headers = (await ask(port, path)).headers
            policy = headers["content-security-policy"]
            assert "default-src 'none'" in policy
            assert "unsafe" not in policy
            assert "frame-ancestors 'self'" in policy  # Home Assistant needs a frame
            assert headers["x-content-type-options"] == "nosniff"
            assert "access-control-allow-origin" not in headers


@pytest.mark.parametrize(
    ("host", "known"),
    [
        ("localhost", True),
        ("LOCALHOST:7480", True),
        ("127.0.0.1:1", True),
        ("[::1]:7480", True),
        ("[::1]", True),
        ("", False),
        ("evil.example", False),
        ("127.0.0.1.evil.example", False),
        ("localhost.evil.example:7480", False),
        ("192.168.1.4", False),
        ("[::1", True),
        ("user@localhost", False),
    ],
)
def test_only_names_of_this_machine_are_accepted(host: str, known: bool) -> None:
    assert names_this_machine(host) == known


@pytest.mark.parametrize("method", ["HEAD", "CONNECT", "OPTIONS"])
@pytest.mark.parametrize(
    "headers",
    [{"host": "evil.example"}, {"content_length": "999999999"}, {"transfer_encoding": "gzip"}],
)
async def test_the_server_outlasts_a_refused_request_of_any_method(method, headers) -> None:
    async with serving(ROUTES) as (_, port):
        assert (await ask(port, "/", method, **headers)).status >= 400
        assert (await ask(port)).status == 200


async def test_a_foreign_host_header_is_refused() -> None:
    async with serving(ROUTES) as (_, port):
        assert (await ask(port, host="evil.example")).status == 421


async def test_a_change_needs_the_token_of_the_page() -> None:
    async with serving(ROUTES) as (running, port):
        assert (await ask(port, "/change", "POST", b"x")).status == 403
        wrong = await ask(port, "/change", "POST", b"x", x_gossipfl_token="wrong é")
        assert wrong.status == 403
        right = await ask(port, "/change", "POST", b"x", x_gossipfl_token=running.token)
        assert (right.status, right.text) == (200, "hello x")


def basic(text: str) -> str:
    return f"Basic {b64encode(text.encode()).decode()}"


async def test_a_password_opens_the_page_under_any_name(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(server, "GUESS_S", 0.01)
    file = tmp_path / "password"
    file.write_text("correct horse é\n")
    sources = list[str]()
    async with serving(ROUTES, file, sources.append) as (_, port):
        refused = await ask(port)
        assert refused.status == 401
        assert refused.headers["www-authenticate"].startswith("Basic ")
        for wrong in ("Basic", "Basic ?", "Bearer x", basic("any:wrong"), basic("correct horse é")):
            assert (await ask(port, authorization=wrong)).status == 401
        assert sources == ["127.0.0.1"] * 5
        right = basic("any:correct horse é")
        assert (await ask(port, authorization=right, host="fleet.example")).status == 200
        assert (await ask(port, "/change", "POST", authorization=right)).status == 403


def test_a_server_on_all_addresses_is_found_by_the_name_of_the_computer() -> None:
    assert page_url("127.0.0.1", 7480) == "http://127.0.0.1:7480/"
    assert page_url("::1", 7480) == "http://[::1]:7480/"
    assert page_url("0.0.0.0", 7480) == f"http://{socket.gethostname()}:7480/"


def test_an_address_for_other_machines_needs_a_usable_password(tmp_path: Path) -> None:
    for address in (":7480", "0.0.0.0:7480", "192.0.2.1:7480", "[::]:7480", "attic:7480"):
        with pytest.raises(ConfigError, match="--page-password-file"):
            PageServer(address)
    for address in ("127.0.0.1:7480", "localhost:7480", "[::1]:7480"):
        PageServer(address)
    file = tmp_path / "password"
    with pytest.raises(ConfigError, match="No such file"):
        PageServer(":7480", file)
    for content in (b"", b"short\n", b"\xff" * 20):
        file.write_bytes(content)
        with pytest.raises(ConfigError, match="password file"):
            PageServer(":7480", file)
    file.write_text("long enough\n")
    PageServer(":7480", file)


@pytest.mark.parametrize(
    ("sent", "status"),
    [
        (b"nonsense\r\n\r\n", 400),
        (b"GET / HTTP/1.1\r\n\r\n", 400),  # no host
        (b"GET / HTTP/1.1\r\nHost: localhost\r\nHost: evil\r\n\r\n", 400),
        (b"GET /" + b"a" * 2 * HEAD_BYTES_MAX, 431),
        (b"POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: -1\r\n\r\n", 400),
    ],
)
async def test_bad_requests_are_answered_and_end_the_connection(sent: bytes, status: int) -> None:
    async with serving(ROUTES) as (_, port):
        assert read_answer(await exchange(port, sent)).status == status
        assert (await ask(port)).status == 200


async def test_a_body_is_limited_and_received_only_with_the_token() -> None:
    largest = bytes(TRAINED_BYTES_MAX)  # of a model file
    async with serving(ROUTES) as (running, port):
        for body, status in ((largest, 200), (largest + b"x", 413)):
            answer = await ask(port, "/change", "POST", body, x_gossipfl_token=running.token)
            assert answer.status == status
        waiting = b"POST /change HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n"
        assert read_answer(await exchange(port, waiting)).status == 403


@pytest.mark.long
def test_nodes_without_a_page_load_no_server() -> None:
    script = "import sys, gossipfl.node.device; sys.exit('gossipfl.monitoring.page' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", script], check=False).returncode == 0


ON_LINUX = pytest.mark.skipif(sys.platform != "linux", reason="only Linux names users")


@ON_LINUX
@pytest.mark.parametrize(
    ("host", "dialled"),
    [("127.0.0.1", "127.0.0.1"), ("::1", "::1"), ("127.0.0.1", "::ffff:127.0.0.1")],
)
def test_the_system_names_the_user_of_a_connection_while_it_is_open(
    host: str, dialled: str, tmp_path: Path
) -> None:
    with ExitStack() as stack:
        try:
            family = socket.AF_INET6 if ":" in host else socket.AF_INET
            listener = stack.enter_context(socket.create_server((host, 0), family=family))
            client = socket.create_connection((dialled, listener.getsockname()[1]))
        except OSError:
            pytest.skip("this computer has no IPv6")
        with client:
            accepted = stack.enter_context(listener.accept()[0])
            assert user_of(accepted) == os.geteuid()
            assert user_of(accepted, tables=tmp_path) is None
        assert user_of(accepted) is None


@ON_LINUX
@pytest.mark.parametrize("user", [os.geteuid() + 1, None], ids=["another", "unknown"])
async def test_other_users_of_the_computer_neither_read_nor_change(
    monkeypatch: pytest.MonkeyPatch, user: int | None
) -> None:
    async with serving(ROUTES) as (running, port):
        monkeypatch.setattr(server, "user_of", lambda _: user)
        for method, path in ("GET", "/"), ("POST", "/change"), ("POST", "/predict"):
            answer = await ask(port, path, method, x_gossipfl_token=running.token)
            assert answer.status == 403
            assert "--page-password-file" in answer.text


async def test_one_connection_carries_several_requests() -> None:
    one = b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"
    last = b"GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
    async with serving(ROUTES) as (_, port):
        assert (await exchange(port, one + one + last)).count(b"200") == 3


@pytest.mark.parametrize("part_bytes", [1, 7, 64, 10_000])
async def test_calls_that_repeat_their_head_get_their_own_bodies(part_bytes: int) -> None:
    head = b"POST /learn HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\n"
    bodies = [b"1111", b"2222", b"\r\n\r\n", b"4444"]
    other = b"GET / HTTP/1.1\r\nHost: a\r\n\r\n"
    sent = b"".join(head + body for body in bodies) + other + head + b"5555" + head + b"66"
    received = []

    async def note(request: Request) -> Response:
        received.append(request.body)
        return Response()

    near, far = memory_stream_pair()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(Connection(far, accept, note).run)
        for start in range(0, len(sent), part_bytes):
            await near.send_all(sent[start : start + part_bytes])
            await wait_all_tasks_blocked()
        await near.send_eof()
    assert received == [*bodies, b"", b"5555"]


async def test_a_slow_request_is_ended(mock_clock: MockClock) -> None:
    mock_clock.autojump_threshold = 0
    browser, ours = memory_stream_pair()
    await browser.send_all(b"GET / HT")
    await Connection(ours, accept, greet).run()
    assert trio.current_time() == pytest.approx(connection.REQUEST_S, abs=0.1)


async def test_no_bytes_end_the_program(mock_clock: MockClock) -> None:
    mock_clock.autojump_threshold = 0
    rng = random.Random(0)
    valid = b"POST /a?b=%20c HTTP/1.1\r\nHost: localhost\r\nContent-Length: 3\r\n\r\nabc"
    for _ in range(300):
        data = bytearray(valid * rng.randint(1, 2))
        for _ in range(rng.randint(1, 6)):
            place = rng.randrange(len(data))
            data[place : place + rng.randint(0, 3)] = rng.randbytes(rng.randint(0, 3))
        browser, ours = memory_stream_pair()
        await browser.send_all(data)
        if rng.random() < 0.5:
            await browser.send_eof()
        async with ours:
            await Connection(ours, accept, greet).run()
        answer = bytearray()
        while part := await browser.receive_some():
            answer += part
        assert re.match(rb"(HTTP/1.1 (200|4\d\d|501|505) |$)", answer), (data, answer)


async def test_a_stream_ends_when_the_browser_leaves() -> None:
    ended = trio.Event()

    async def forever(_: Request) -> Stream:
        async def write(send: Send) -> None:
            try:
                await send(b"x")
                await trio.sleep_forever()
            finally:
                ended.set()

        return Stream(write, "text/plain")

    async with serving({("GET", "/"): forever}) as (_, port):
        async with await trio.open_tcp_stream("127.0.0.1", port) as stream:
            await stream.send_all(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
            await stream.receive_some()
        with trio.fail_after(5):
            await ended.wait()


async def test_silent_connections_make_room_for_others(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(server, "CONNECTIONS_MAX", 2)
    async with serving(ROUTES) as (_, port):
        silent = [await trio.open_tcp_stream("127.0.0.1", port) for _ in range(2)]
        with trio.fail_after(connection.REQUEST_S / 2):
            assert (await ask(port)).status == 200
            assert await silent[0].receive_some() == b""
        for stream in silent:
            await stream.aclose()


async def test_connections_above_the_limit_are_closed_while_all_others_get_answers(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(server, "CONNECTIONS_MAX", 1)

    async def forever(_: Request) -> Stream:
        async def write(send: Send) -> None:
            await send(b"x")
            await trio.sleep_forever()

        return Stream(write, "text/plain")

    async with (
        serving({("GET", "/"): forever}) as (_, port),
        await trio.open_tcp_stream("127.0.0.1", port) as first,
    ):
        await first.send_all(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
        await first.receive_some()
        async with await trio.open_tcp_stream("127.0.0.1", port) as second:
            assert await second.receive_some() == b""


async def test_many_connections_guess_no_faster_than_one(autojump_clock: MockClock) -> None:
    turns = Turns()

    async def guess(source: str) -> None:
        async with turns.take(source):
            await trio.sleep(server.GUESS_S)

    async with trio.open_nursery() as nursery:
        for source in ["a"] * 20 + ["b"] * 5:
            nursery.start_soon(guess, source)
    assert trio.current_time() == pytest.approx(20 * server.GUESS_S)


@pytest.mark.parametrize(
    ("host", "source"),
    [
        ("192.168.1.9", "192.168.1.9"),
        ("::ffff:192.168.1.9", "192.168.1.9"),
        ("2001:db8::1:2:3:4", "2001:db8::/64"),
        ("fe80::1%eth0", "fe80::/64"),
    ],
)
def test_a_network_of_ipv6_is_one_source(host: str, source: str) -> None:
    assert source_of(host) == source
