"""TcpTransport over real loopback sockets."""

import socket
import sys
from collections.abc import Callable
from functools import partial

import pytest
import trio

from gossipfl.errors import ConfigError, RemoteProtocolError, Unreachable
from gossipfl.transports.address import format_address, parse_address
from gossipfl.transports.base import PACKET_BYTES, Link
from gossipfl.transports.tcp import StreamLink, TcpTransport, listen, refuse_used_port
from gossipfl.transports.tcp_costs import delay_acknowledgements

# Longer than the system waits for an answer, after which it acknowledges each packet at once.
PAUSE_S = 0.3


async def echo(link) -> None:
    while True:
        await link.send(await link.receive())


async def hang(link) -> None:
    await trio.sleep_forever()


async def until(condition: Callable[[], bool]) -> None:
    with trio.fail_after(60):
        while not condition():
            await trio.lowlevel.checkpoint()


@pytest.fixture
def loopback() -> TcpTransport:
    return TcpTransport("127.0.0.1:0")


@pytest.mark.parametrize("host", ["127.0.0.1", "[::1]", "localhost", ""])
async def test_frames_there_and_back(host: str, nursery) -> None:
    address = await nursery.start(TcpTransport(f"{host}:0").serve, echo)
    dialled = [f"127.0.0.1:{parse_address(address)[1]}"] if not host else [address]
    if not host and socket.has_ipv6:
        dialled.append(f"[::1]:{parse_address(address)[1]}")
    for target in dialled:
        async with await TcpTransport().dial(target) as link:
            assert link.peer == target
            await link.send(b"hello")
            assert await link.receive() == b"hello"
            assert (link.traffic.sent_bytes, link.traffic.received_bytes) == (7, 7)


async def test_random_frames_both_ways_at_once(loopback, nursery, rng) -> None:
    sizes = rng.integers(1, 400, size=300)
    sizes[::50] = 65535
    frames = [rng.bytes(int(size)) for size in sizes]

    async def send_all(link) -> None:
        for frame in frames:
            await link.send(frame)

    async def both_ways(link) -> None:
        async with trio.open_nursery() as inner:
            inner.start_soon(send_all, link)
            assert [await link.receive() for _ in frames] == frames

    address = await nursery.start(loopback.serve, both_ways)
    with trio.fail_after(60):
        async with await loopback.dial(address) as link:
            await both_ways(link)
            assert link.traffic.received_frames == link.traffic.sent_frames == 300


async def test_the_server_knows_its_peer_and_sends_small_frames_at_once(loopback, nursery) -> None:
    peers = []

    async def note(link) -> None:
        peers.append(link.peer)
        no_delay = link._stream.socket.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)
        await link.send(bytes([no_delay]))

    address = await nursery.start(loopback.serve, note)
    async with await loopback.dial(address) as link:
        assert await link.receive() == b"\x01"
        assert peers == [format_address(*link._stream.socket.getsockname())]
        with pytest.raises(Unreachable, match="closed the link"):
            await link.receive()  # note() returned, so the server closed it


async def test_failing_links_do_not_affect_the_server(loopback, nursery) -> None:
    async def fail(link) -> None:
        request = await link.receive()
        if request == b"deadline":
            with trio.fail_after(0.001):
                await trio.sleep_forever()
        if request == b"nursery":
            async with trio.open_nursery() as inner:
                inner.start_soon(trio.sleep_forever)
                raise RemoteProtocolError("illegal, in a group")
        if request == b"protocol":
            raise RemoteProtocolError("illegal")
        await link.send(b"fine")

    address = await nursery.start(loopback.serve, fail)
    for request in (b"deadline", b"nursery", b"protocol"):
        async with await loopback.dial(address) as link:
            await link.send(request)
            with pytest.raises(Unreachable):
                await link.receive()
    stream = await trio.open_tcp_stream(*parse_address(address))
    await stream.send_all(b"\x00\x00")  # an invalid frame, as from an unrelated program
    assert await stream.receive_some() == b""
    await stream.aclose()
    async with await loopback.dial(address) as link:
        await link.send(b"anything")
        assert await link.receive() == b"fine"


async def test_a_bug_in_on_link_is_not_hidden(loopback) -> None:
    async def buggy(link) -> None:
        raise KeyError("bug")

    with pytest.RaisesGroup(KeyError, flatten_subgroups=True):
        async with trio.open_nursery() as nursery:
            address = await nursery.start(loopback.serve, buggy)
            async with await loopback.dial(address):
                await trio.sleep_forever()


async def test_links_above_the_limit_are_closed_at_once(nursery) -> None:
    ended = trio.Event()

    async def echo_until_the_end(link) -> None:
        try:
            await echo(link)
        finally:
            ended.set()

    transport = TcpTransport("127.0.0.1:0", links_max=2)
    address = await nursery.start(transport.serve, echo_until_the_end)
    first, second = await transport.dial(address), await transport.dial(address)
    for link in (first, second):
        await link.send(b"x")
        await link.receive()
    async with await transport.dial(address) as third:
        with pytest.raises(Unreachable):
            await third.receive()
    await first.aclose()
    await until(ended.is_set)
    async with await transport.dial(address) as fourth:
        await fourth.send(b"room again")
        assert await fourth.receive() == b"room again"
    await second.aclose()


async def test_cancelled_server_closes_its_links_and_frees_its_port(loopback) -> None:
    async with trio.open_nursery() as nursery:
        address = await nursery.start(loopback.serve, echo)
        link = await loopback.dial(address)
        await link.send(b"accepted")
        await link.receive()
        nursery.cancel_scope.cancel()
    with pytest.raises(Unreachable):
        await link.receive()
    await link.aclose()
    with pytest.raises(Unreachable, match=r"127.0.0.1:\d+ does not answer: .*refused"):
        await loopback.dial(address)


@pytest.mark.long
@pytest.mark.skipif(sys.platform != "linux", reason="other systems have no such option")
async def test_a_request_and_its_answer_take_three_packets(loopback, nursery) -> None:
    """Whichever end asks: the answer also acknowledges the request."""
    near, far = trio.open_memory_channel[Link](1)
    address = await nursery.start(loopback.serve, partial(_lend, near))
    async with await loopback.dial(address) as one:
        other = await far.receive()
        packets = []
        for asking, answering in 5 * [(one, other), (other, one)]:
            before = _packets(one) + _packets(other)
            await asking.send(b"request")
            await answering.receive()
            await answering.send(b"answer")
            await asking.receive()
            await trio.sleep(PAUSE_S)
            packets.append(_packets(one) + _packets(other) - before)
    assert min(packets) == 3


@pytest.mark.skipif(sys.platform != "linux", reason="other systems have no such option")
async def test_frames_that_answer_each_other_take_one_packet_each(loopback, nursery) -> None:
    """As in a handshake. Linux acknowledges by itself if an answer takes 40 ms."""
    near, far = trio.open_memory_channel[Link](1)
    address = await nursery.start(loopback.serve, partial(_lend, near))
    packets = []
    for _ in range(10):
        async with await loopback.dial(address) as one:
            other = await far.receive()
            before = _packets(one) + _packets(other)
            for sender, receiver in 2 * [(one, other), (other, one)]:
                await sender.send(b"frame")
                await receiver.receive()
            packets.append(_packets(one) + _packets(other) - before)
    assert min(packets) == 4


async def test_collected_frames_leave_together_at_the_end_or_before_a_wait() -> None:
    stream = _Written()
    link = StreamLink(stream, "peer")
    async with link.collecting():
        await link.send(b"a")
        await link.send(b"b")
        await link.receive()
        await link.send(b"c")
        await link.send(b"d")
        assert stream.packets == [b"\0\1a\0\1b"]
    await link.send(b"e")
    assert stream.packets[1:] == [b"\0\1c\0\1d", b"\0\1e"]


async def test_a_link_collects_no_more_than_a_packet_holds() -> None:
    stream = _Written()
    link = StreamLink(stream, "peer")
    async with link.collecting():
        await link.send(bytes(PACKET_BYTES))
        assert len(stream.packets) == 1


class _Written:
    """A stream that notes each write. Its peer answers once it has got something."""

    def __init__(self) -> None:
        self.packets: list[bytes] = []

    def write(self, data: bytearray) -> int:
        self.packets.append(bytes(data))
        return len(data)

    async def read(self, most: int) -> bytes:
        return b"\0\1!" if self.packets else b""


async def _lend(near: trio.MemorySendChannel[Link], link: Link) -> None:
    await near.send(link)
    await trio.sleep_forever()


def _packets(link: Link) -> int:
    """The number of packets that this end has sent."""
    info = link._stream.socket.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 140)
    return int.from_bytes(info[136:], sys.byteorder)


async def test_closing_our_end_wakes_our_receiver(loopback, nursery) -> None:
    address = await nursery.start(loopback.serve, hang)
    link = await loopback.dial(address)

    async def expect_unreachable() -> None:
        with pytest.raises(Unreachable):
            await link.receive()

    async with trio.open_nursery() as inner:
        inner.start_soon(expect_unreachable)
        await trio.testing.wait_all_tasks_blocked()
        await link.aclose()
    with pytest.raises(Unreachable):
        await link.send(b"x")


async def test_a_port_in_use_is_named_with_a_remedy(loopback, nursery) -> None:
    address = await nursery.start(loopback.serve, hang)
    port = parse_address(address)[1]
    with pytest.raises(ConfigError, match=rf"port {port} on .* is in use.*--listen 127.0.0.1:0"):
        await TcpTransport(address).serve(hang)
    with pytest.raises(ConfigError, match="is in use"):  # known before a node compiles its code
        refuse_used_port(address)
    refuse_used_port("127.0.0.1:0")


@pytest.mark.parametrize(
    ("address", "hint"),
    [
        ("192.0.2.77:0", "not an address of this device"),
        ("no-such-host.invalid:0", "cannot listen"),
    ],
)
async def test_other_listening_faults(address: str, hint: str) -> None:
    with pytest.raises(ConfigError, match=hint):
        await TcpTransport(address).serve(hang)


async def test_invalid_addresses_are_refused() -> None:
    for address in (":7400", "127.0.0.1:0", "nonsense"):
        with pytest.raises(ConfigError, match="HOST:PORT"):
            await TcpTransport().dial(address)
    with pytest.raises(Unreachable, match="does not answer"):
        await TcpTransport().dial("no-such-host.invalid:7400")


async def test_a_cancelled_start_leaves_the_port_free(monkeypatch) -> None:
    opened, open_listeners = [], trio.open_tcp_listeners

    async def open_and_cancel(port, *, host):
        await trio.lowlevel.checkpoint()
        opened.extend(await open_listeners(port, host="127.0.0.1"))
        scope.cancel()
        return opened

    monkeypatch.setattr(trio, "open_tcp_listeners", open_and_cancel)
    with trio.CancelScope() as scope:
        await listen("", 0)
    assert [each.socket.fileno() for each in opened] == [-1]


async def test_only_linux_is_asked_to_delay_acknowledgements(monkeypatch) -> None:
    """Python 3.14 has TCP_QUICKACK on Windows too, where it takes other values."""
    monkeypatch.setattr("gossipfl.transports.tcp_costs.IS_LINUX", False)
    refusing = trio.socket.socket()
    refusing.close()  # so that each option fails
    delay_acknowledgements(refusing, sends_waiting=True)
