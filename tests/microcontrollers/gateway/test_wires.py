"""Frames and replies over a pseudo-terminal and over UDP on loopback."""

import os
import termios
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest
import trio
import trio.lowlevel

from gossipfl.errors import ConfigError, Unreachable
from gossipfl.microcontrollers.gateway.uart import Uart
from gossipfl.microcontrollers.gateway.udp import Udp
from gossipfl.microcontrollers.gateway.wires import WIRE_BYTES_MAX, ReceivedFrame, Wire, frames_in
from gossipfl.protocol.devices.framing import enframe

FRAME, OTHER = bytes(range(40)), b"\0" * 300


@asynccontextmanager
async def served(wire: Wire) -> AsyncIterator[trio.MemoryReceiveChannel[ReceivedFrame]]:
    """Yields a channel with the frames that the wire receives."""
    send, receive = trio.open_memory_channel[ReceivedFrame](10)
    async with trio.open_nursery() as nursery:
        await nursery.start(wire.serve, send.send_nowait)
        yield receive
        nursery.cancel_scope.cancel()


def pty() -> tuple[int, str]:
    """A pseudo-terminal: the file of our end, and the path of the other end."""
    ours, line = os.openpty()
    path = os.ttyname(line)
    os.close(line)
    return ours, path


async def test_frames_and_replies_pass_over_a_serial_line() -> None:
    ours, path = pty()
    async with served(Uart(f"{path},57600")) as frames:
        content = b"noise\0" + enframe(FRAME) + enframe(OTHER)
        for i in range(0, len(content), 7):
            os.write(ours, content[i : i + 7])
            await trio.lowlevel.checkpoint()
        first, second = await frames.receive(), await frames.receive()
        assert (first.frame, second.frame) == (FRAME, OTHER)
        assert first.origin == f"uart {path}"
        async with trio.open_nursery() as nursery:
            nursery.start_soon(first.reply, OTHER)
            nursery.start_soon(second.reply, FRAME)
        replies = b""
        while len(replies) < len(enframe(OTHER) + enframe(FRAME)):
            replies += os.read(ours, 4096)
        assert replies in (enframe(OTHER) + enframe(FRAME), enframe(FRAME) + enframe(OTHER))
        settings = termios.tcgetattr(ours)
        assert settings[4:6] == [termios.B57600, termios.B57600]
    os.close(ours)


async def test_serial_settings_of_other_programs_change_no_byte() -> None:
    """Frames with all 256 byte values pass in both directions."""
    ours, path = pty()
    line = os.open(path, os.O_RDWR | os.O_NOCTTY)
    left = termios.tcgetattr(line)
    left[0] |= termios.IGNCR | termios.INLCR | termios.ISTRIP | termios.IXON | termios.IXOFF
    left[1] |= termios.OPOST | termios.ONLCR | termios.OCRNL
    left[3] |= termios.ICANON | termios.ECHO | termios.ISIG
    termios.tcsetattr(line, termios.TCSANOW, left)
    os.close(line)
    frame = bytes(range(256)) + b"\x01\x0d\x0a\x02"
    async with served(Uart(path)) as frames:
        os.write(ours, enframe(frame))
        with trio.fail_after(5):
            received = await frames.receive()
        assert received.frame == frame
        await received.reply(frame)
        assert os.read(ours, 4096) == enframe(frame)
    os.close(ours)


async def test_an_unplugged_serial_line_is_reported() -> None:
    ours, path = pty()
    wire = Uart(path)
    with pytest.RaisesGroup(Unreachable):
        async with served(wire):
            os.close(ours)
            await trio.sleep_forever()
    with pytest.raises(Unreachable, match="not plugged in"):
        await wire.serve(lambda received: None)


@pytest.mark.parametrize("line", ["/dev/ttyX,12", "/dev/ttyX,0", "/dev/ttyX,fast", "/dev/ttyX,-1"])
def test_unsupported_speeds_are_rejected(line: str) -> None:
    with pytest.raises(ConfigError, match="not a speed"):
        Uart(line)


@pytest.mark.parametrize("path", ["/dev/null", "/dev/null/line"])
async def test_files_that_are_not_serial_ports_are_rejected(path: str) -> None:
    with pytest.raises(ConfigError, match=path):
        await Uart(path).serve(lambda received: None)


async def test_frames_and_replies_pass_over_udp() -> None:
    wire = Udp("127.0.0.1:0")
    async with served(wire) as frames:
        port = int(wire.name.rpartition(":")[2])
        with trio.socket.socket(type=trio.socket.SOCK_DGRAM) as device:
            await device.connect(("127.0.0.1", port))
            for datagram in (b"", b"noise", b"\xff" * 9000, enframe(FRAME)):
                await device.send(datagram)
            received = await frames.receive()
            assert received.frame == FRAME
            assert received.origin == "udp {}:{}".format(*device.getsockname())
            await received.reply(OTHER)
            assert await device.recv(4096) == enframe(OTHER)
        assert wire.name == f"udp 127.0.0.1:{port}"
        with pytest.raises(ConfigError, match="cannot listen"):
            await Udp(f"127.0.0.1:{port}").serve(lambda received: None)


async def test_a_reply_that_found_a_closed_port_does_not_end_the_wire(monkeypatch) -> None:
    """Windows reports it when the socket receives."""
    errors = [ConnectionResetError()]
    with trio.socket.socket() as sample:
        receive = type(sample).recvfrom

    async def fail_at_first(self: trio.socket.SocketType, size: int):
        if errors:
            raise errors.pop()
        return await receive(self, size)

    monkeypatch.setattr(type(sample), "recvfrom", fail_at_first)
    wire = Udp("127.0.0.1:0")
    async with served(wire) as frames:
        with trio.socket.socket(type=trio.socket.SOCK_DGRAM) as device:
            await device.sendto(enframe(FRAME), ("127.0.0.1", int(wire.name.rpartition(":")[2])))
        assert (await frames.receive()).frame == FRAME
    assert not errors


async def test_an_address_of_another_machine_cannot_be_used() -> None:
    with pytest.raises(ConfigError, match="cannot listen"):
        await Udp("192.0.2.1:0").serve(lambda received: None)


def test_incomplete_or_overlong_datagrams_contain_no_frame() -> None:
    assert frames_in(enframe(FRAME)) == (FRAME,)
    assert frames_in(enframe(FRAME)[:-1]) == ()
    assert frames_in(bytes(WIRE_BYTES_MAX) + enframe(FRAME)) == ()
    assert len(enframe(b"\1" * 2026)) <= WIRE_BYTES_MAX
