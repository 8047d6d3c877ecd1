"""WebSocket links deliver the bytes that the other end sent, or raise a PeerError."""

import pytest
import trio
from hypothesis import given
from hypothesis import strategies as st

from gossipfl.errors import PeerError, RemoteProtocolError, Unreachable
from gossipfl.transports.base import Traffic
from gossipfl.transports.tcp import send_all
from gossipfl.transports.web.server import PING_S, keep_in_use
from gossipfl.transports.web.websocket import SWITCHED, WebSocketLink
from tests.transports.web.pipe import PipeEnd, pipe

REQUEST = (
    b"GET /mesh HTTP/1.1\r\nHost: seed\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
    b"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"
)
IDLE_TIMEOUT_S = 50.0


def link_over(stream: PipeEnd, *, dialled: bool) -> WebSocketLink:
    return WebSocketLink(stream, "peer", "", Traffic(), dialled=dialled)


async def linked(room: int = 65536) -> tuple[WebSocketLink, WebSocketLink]:
    """The client's and the server's end of a link."""
    here, there = pipe(room)
    ours, theirs = link_over(here, dialled=True), link_over(there, dialled=False)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(theirs.accept)
        assert await ours.request("seed.example", "/mesh") == SWITCHED
    return ours, theirs


@pytest.mark.smoke
@pytest.mark.parametrize("room", [1, 100, 10**6])
async def test_frames_both_ways_through_narrow_and_wide_streams(room, rng) -> None:
    ours, theirs = await linked(room)
    sizes = (1, 125, 126, 3000, 2, 20000) if room > 1 else (1, 125, 126, 500, 2)
    frames = [rng.bytes(size) for size in sizes]

    async def send(link: WebSocketLink) -> None:
        for frame in frames:
            await link.send(frame)

    async def receive(link: WebSocketLink) -> None:
        assert [await link.receive() for _ in frames] == frames

    async with trio.open_nursery() as nursery:
        for link in (ours, theirs):
            nursery.start_soon(send, link)
            nursery.start_soon(receive, link)
    assert ours.traffic.sent_bytes == theirs.traffic.received_bytes
    assert theirs.traffic.sent_bytes == ours.traffic.received_bytes


async def test_a_cancelled_send_continues_with_the_next_one(autojump_clock) -> None:
    ours, theirs = await linked(room=1000)
    with trio.move_on_after(1) as patience:
        await ours.send(bytes(5000))
    assert patience.cancelled_caught
    async with trio.open_nursery() as nursery:
        nursery.start_soon(ours.send, b"next")
        assert [await theirs.receive(), await theirs.receive()] == [bytes(5000), b"next"]


async def test_idle_links_are_kept_open_by_pings(autojump_clock) -> None:
    """Web servers close a connection after a minute without data in one of the directions."""
    ours, theirs = await linked()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(keep_in_use, theirs)
        nursery.start_soon(ours.receive)
        nursery.start_soon(theirs.receive)
        for _ in range(10):
            before = ours.traffic.received_bytes, theirs.traffic.received_bytes
            await trio.sleep(IDLE_TIMEOUT_S)
            assert ours.traffic.received_bytes > before[0]
            assert theirs.traffic.received_bytes > before[1]
        nursery.cancel_scope.cancel()


async def test_links_in_use_are_not_pinged(autojump_clock) -> None:
    ours, theirs = await linked()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(keep_in_use, theirs)
        nursery.start_soon(ours.receive)
        sent = theirs.traffic.sent_bytes
        await trio.sleep(PING_S / 2)
        await theirs.send(b"frame")
        sent = theirs.traffic.sent_bytes
        await trio.sleep(PING_S)
        assert theirs.traffic.sent_bytes == sent
        nursery.cancel_scope.cancel()


async def test_a_closed_link_raises_an_error_at_both_ends() -> None:
    ours, theirs = await linked()
    await theirs.aclose()
    with pytest.raises(Unreachable, match="closed the link"):
        await ours.receive()
    with pytest.raises(Unreachable, match="closed the link"):
        await ours.send(b"x")


async def accept(request: bytes) -> tuple[PipeEnd, bytes]:
    """Returns the client's end and the server's response, or raises the server's error."""
    client, server = pipe()
    client.write(request)
    try:
        await link_over(server, dialled=False).accept()
    except RemoteProtocolError as error:
        error.add_note(str(client._arrived[:12], "latin-1"))
        raise
    return client, await client.read(4096)


@pytest.mark.parametrize(
    ("request_", "status"),
    [
        (REQUEST + b"Origin: https://page.example\r\n\r\n", "403"),
        (b"GET / HTTP/1.1\r\nHost: seed\r\n\r\n", "400"),
        (b"POST / HTTP/1.1\r\nHost: seed\r\n\r\n", "400"),
        (b"\0\x30" + bytes(48) + b"\r\n\r\n", "400"),
        (REQUEST.replace(b"Host: seed", b"Host: \xff.\xfe") + b"\r\n", "400"),
        (REQUEST + b"X: " + bytes(20000).replace(b"\0", b"x"), "400"),
    ],
    ids=["browser", "page", "post", "frame", "host", "long"],
)
async def test_other_requests_are_refused(request_: bytes, status: str) -> None:
    with pytest.raises(RemoteProtocolError) as refused:
        await accept(request_)
    assert refused.value.__notes__ == [f"HTTP/1.1 {status}"]


@given(st.binary(max_size=300), st.sampled_from(["client", "server", "accepted"]))
def test_random_bytes_raise_only_peer_errors(noise: bytes, kind: str) -> None:
    async def use(other: PipeEnd, link: WebSocketLink) -> None:
        other.write(noise)
        if kind == "client":
            await link.request("seed", "/")
        elif kind == "server":
            await link.accept()
        while True:
            await link.receive()

    async def hang_up(other: PipeEnd) -> None:
        await trio.testing.wait_all_tasks_blocked()
        await other.aclose()

    async def run() -> None:
        if kind == "accepted":
            other, link = await accepted()
        else:
            other, ours = pipe()
            link = link_over(ours, dialled=kind == "client")
        async with trio.open_nursery() as nursery:
            nursery.start_soon(hang_up, other)
            with pytest.raises(PeerError):
                await use(other, link)

    trio.run(run)


def client_frame(opcode: int, payload: bytes, *, is_last: bool = True) -> bytes:
    """A frame masked with zeros. Clients must mask their frames."""
    length = len(payload)
    size = bytes([128 + length]) if length < 126 else b"\xfe" + length.to_bytes(2, "big")
    return bytes([128 * is_last + opcode]) + size + bytes(4) + payload


CONTINUED, TEXT, BINARY, PING = 0, 1, 2, 9


async def accepted(room: int = 10**6) -> tuple[PipeEnd, WebSocketLink]:
    """The raw stream of a client, and the link that the server accepted."""
    client, server = pipe(room)
    link = link_over(server, dialled=False)
    client.write(REQUEST + b"\r\n")
    await link.accept()
    await client.read(4096)
    return client, link


async def test_frames_can_arrive_in_pieces() -> None:
    client, link = await accepted()
    pieces = client_frame(BINARY, b"one ", is_last=False) + client_frame(CONTINUED, b"frame")
    client.write(pieces + client_frame(BINARY, b"next"))
    assert [await link.receive(), await link.receive()] == [b"one frame", b"next"]


@pytest.mark.parametrize(
    "sent",
    [
        client_frame(BINARY, b""),
        client_frame(TEXT, b"hello"),
        client_frame(BINARY, bytes(65535), is_last=False) + client_frame(CONTINUED, b"x"),
        b"\x82\x05hello",
        b"\xff" * 20,
    ],
    ids=["empty", "text", "long", "unmasked", "noise"],
)
async def test_invalid_frames_end_the_link(sent: bytes) -> None:
    client, link = await accepted()
    client.write(client_frame(BINARY, b"good") + sent)
    assert await link.receive() == b"good"
    for _ in range(2):  # the link remains unusable; it does not search for a frame in the rest
        with pytest.raises(RemoteProtocolError, match="peer sent"):
            await link.receive()


@pytest.mark.long
async def test_a_peer_that_sends_pings_and_does_not_read_is_dropped() -> None:
    client, link = await accepted(room=1000)
    ping = client_frame(PING, bytes(125))
    with pytest.RaisesGroup(pytest.RaisesExc(RemoteProtocolError, match="does not read")):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(send_all, client, 100 * ping)
            await link.receive()
