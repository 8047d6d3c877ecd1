"""One Modbus connection with one request at a time. All addresses of a line share it."""

import errno
import math
import os
import socket
from collections import deque
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Final
from weakref import WeakValueDictionary

import trio
from attrs import evolve

from gossipfl.common.systems import IS_WINDOWS, refuse_on_windows
from gossipfl.common.systems.forks import withhold
from gossipfl.errors import PeerError, Unreachable
from gossipfl.sources.modbus import frames
from gossipfl.sources.modbus.registers import Span
from gossipfl.sources.modbus.settings import Line, Settings

if not IS_WINDOWS:
    import termios

# Late answers lengthen the timeout up to this.
PATIENCE_MAX_S: Final = 30.0
# After this number of requests without any answer, the connection may be dead without notice.
SILENCES_MAX: Final = 3
# The pause after an answer doubles within these limits while requests fail that follow one closely.
PAUSE_MIN_S = 0.125
PAUSE_MAX_S = 1.0
BUSY: Final = (5, 6)
_NUMBER_MAX: Final = 0xFFFF
_links: Final = trio.lowlevel.RunVar["WeakValueDictionary[tuple[str, int], Link]"]("modbus")
CONNECT_S: Final = 10.0
READ_BYTES: Final = 1024


class Refused(PeerError):
    """The device answered with an exception."""

    def __init__(self, code: int) -> None:
        super().__init__(f"exception {code}")
        self.code = code


class Silent(PeerError):
    """No valid answer came in time. The message is the remedy."""


class _Closed(Unreachable):
    """The other side has closed the connection."""


def link_for(line: Line) -> Link:
    """Raises Unreachable if another address uses the line with other settings."""
    links = _links.get(WeakValueDictionary())
    _links.set(links)
    place = (line.host or os.path.realpath(line.device), line.port)
    link = links.setdefault(place, Link(line))
    if evolve(link.line, device=line.device) != line:
        raise Unreachable("another address uses this line with other settings; make them equal")
    return link


class Link:
    def __init__(self, line: Line) -> None:
        self.line = line
        self._wire: trio.abc.Stream | None = None
        self._turn = trio.Lock()
        self._users = self._number = self._silences = 0
        self._buffer = bytearray()
        self._last_s = -math.inf
        self._patience_s = self._pause_s = 0.0
        self._answerer: int | None = None  # the unit that answered the last request, if one did
        self._hurried: Span | None = None  # was not answered directly after another answer
        self._was_used = False
        self._numbers_work = not line.rtu  # some TCP devices answer each request with number 0
        self._overdue: deque[int] = deque(maxlen=8)  # numbers of unanswered requests
        self._owing: dict[int, float] = {}  # unit -> time of its first unanswered request

    @asynccontextmanager
    async def used(self) -> AsyncIterator[None]:
        """The last user closes the connection."""
        self._users += 1
        try:
            yield
        finally:
            self._users -= 1
            if not self._users:
                await self._close()

    async def release(self) -> None:
        """Close the connection until the next request."""
        async with self._turn:
            await self._close()

    async def read(self, span: Span, settings: Settings) -> list[int]:
        """Raises Refused, Silent and Unreachable."""
        async with self._turn:
            may_be_idle = self._was_used
            try:
                answer = await self._read(span, settings)
            except _Closed:
                if not may_be_idle:
                    raise
                # Many devices close idle connections, and some close after each answer.
                answer = await self._read(span, settings)
        if isinstance(answer, int):
            raise Refused(answer)
        return answer

    async def _read(self, span: Span, settings: Settings) -> list[int] | int:
        if self._wire is None:
            self._wire = await open_wire(self.line)
            await trio.sleep(settings.delay_s)
        is_owing = span.unit_id in self._owing
        since_s = self._owing.setdefault(span.unit_id, trio.current_time())
        try:
            number, answer = await self._exchange(span, settings)
            if is_owing and not number:
                # Without a number, this can be the late answer to an earlier request. So it is
                # dropped with all that follow it, and the request is repeated.
                late_s = 1.5 * (trio.current_time() - since_s)
                if await self._discard(min(late_s, 3 * self._timeout_s(settings))):
                    self._be_patient(settings)
                _, answer = await self._exchange(span, settings)
        except OSError, trio.BrokenResourceError:
            await self._close()
            raise _Closed(
                "the adapter was unplugged; plug it in again"
                if self.line.device
                else "the device closed the connection. Check that it allows this computer, and "
                "that no other program uses its only connection; some devices need delay=2"
            ) from None
        del self._owing[span.unit_id]
        return answer

    async def _exchange(self, span: Span, settings: Settings) -> tuple[int, list[int] | int]:
        assert self._wire is not None
        is_turn = self._answerer not in (None, span.unit_id)
        pause_s = max(settings.pause_s, self._pause_s, settings.turn_s * is_turn)
        is_hurried = self._answerer is not None and trio.current_time() < self._last_s + PAUSE_MAX_S
        await trio.sleep_until(self._last_s + pause_s)
        if not self._numbers_work:
            await self._discard(0.001)
        self._number = self._number % _NUMBER_MAX + 1
        has_bytes = False
        # The longest frame takes 2.4 s at 1200 baud.
        transfer_s = 11 * (13 + 2 * span.count) / self.line.baud if self.line.device else 0
        request = frames.request_for(span, self._number, self.line)
        with trio.move_on_after(self._timeout_s(settings) + transfer_s * (1 + self.line.ascii)):
            await self._wire.send_all(request)
            while True:
                self._buffer += await self._receive()
                is_echo = self.line.rtu and request.startswith(self._buffer)
                found, is_late = self._find(span, settings)
                has_bytes |= not (is_late or is_echo)
                if found is not None:
                    self._last_s = trio.current_time()
                    self._silences = 0
                    self._was_used = True
                    self._numbers_work = bool(found[0])
                    self._adapt(span == self._hurried or (is_hurried and found[1] in BUSY))
                    self._answerer = span.unit_id
                    self._hurried = None
                    return found
        self._last_s = trio.current_time()
        self._answerer = None
        self._hurried = span if is_hurried else None
        self._overdue.append(self._number)
        self._silences += 1
        if not self.line.device and self._silences >= SILENCES_MAX:
            await self._close()
        raise Silent(self._remedy(has_bytes))

    def _adapt(self, was_too_soon: bool) -> None:
        """The pause shrinks slowly, because a frame can also be lost by chance."""
        longer_s = min(max(2 * self._pause_s, PAUSE_MIN_S), PAUSE_MAX_S)
        self._pause_s = longer_s if was_too_soon else 0.999 * self._pause_s

    def _find(
        self, span: Span, settings: Settings
    ) -> tuple[tuple[int, list[int] | int] | None, bool]:
        """The number and content of the answer if it is complete, and whether a late one came."""
        is_late = False
        for frame in frames.take_frames(self._buffer, span, self.line):
            if frame.number in (0, self._number):
                if (answer := frames.answer_in(frame, span)) is not None:
                    return (frame.number, answer), is_late
            elif frame.number in self._overdue:
                self._overdue.remove(frame.number)
                self._be_patient(settings)
                is_late = True
                self._silences = 0
        return None, is_late

    async def _receive(self) -> bytes:
        assert self._wire is not None
        if received := await self._wire.receive_some(READ_BYTES):
            return bytes(received)
        raise trio.BrokenResourceError

    def _timeout_s(self, settings: Settings) -> float:
        return max(settings.timeout_s, self._patience_s)

    def _be_patient(self, settings: Settings) -> None:
        self._patience_s = min(2 * self._timeout_s(settings), PATIENCE_MAX_S)

    async def _discard(self, quiet_s: float) -> bool:
        """Drops input until there is none for `quiet_s`, and says whether there was any."""
        self._buffer.clear()
        has_bytes = False
        # The first limit is for endless noise.
        with trio.move_on_after(1 + 4 * quiet_s), trio.move_on_after(quiet_s) as quiet:
            while True:
                await self._receive()
                has_bytes = True
                quiet.deadline = trio.current_time() + quiet_s
        return has_bytes

    async def _close(self) -> None:
        wire = self._wire
        self._wire = None
        self._buffer.clear()
        self._was_used = False
        self._silences = 0
        if wire is not None:
            await trio.aclose_forcefully(wire)

    def _remedy(self, has_bytes: bool) -> str:
        if self.line.device:
            noise = "; bytes arrive, but they are no answer, so check the framing too"
            return "check the unit id, baud, parity, and the wires A and B" + noise * has_bytes
        other = f"try framing={'tcp' if self.line.rtu else 'rtu'}"
        if has_bytes:
            return f"bytes arrive, but they do not fit the request; check the unit id, or {other}"
        return f"check the unit id; for a slow device add timeout=20; for a gateway {other}"


async def open_wire(line: Line) -> trio.abc.Stream:
    """Raises Unreachable."""
    if line.device:
        return SerialPort(line)
    try:
        with trio.fail_after(CONNECT_S):
            return withhold(await trio.open_tcp_stream(line.host, line.port))
    except socket.gaierror, UnicodeError:
        raise Unreachable("the host name is not known; check it, or use the IP address") from None
    except OSError, trio.TooSlowError:
        raise Unreachable(
            f"no connection to port {line.port}. Check that the device is on, that Modbus TCP is "
            "enabled, and that no other program uses its only connection"
        ) from None


class SerialPort(trio.abc.Stream):
    """pyserial sets the port up, and trio waits for its bytes."""

    def __init__(self, line: Line) -> None:
        refuse_on_windows("Modbus on a serial port")
        import serial

        try:
            self._port = serial.Serial(
                line.device, line.baud, stopbits=line.stop_bits, exclusive=True
            )
        except (OSError, ValueError, termios.error) as error:
            raise Unreachable(_explain(getattr(error, "errno", None))) from None
        withhold(self._port)
        # Virtual ports, such as those of socat, have no parity and can refuse it.
        with suppress(OSError, termios.error):
            self._port.parity = line.parity.upper()
            self._port.bytesize = line.data_bits

    async def send_all(self, data: bytes | bytearray | memoryview) -> None:
        while data:
            await trio.lowlevel.wait_writable(self._port)
            data = data[os.write(self._port.fileno(), data) :]

    async def wait_send_all_might_not_block(self) -> None:
        await trio.lowlevel.wait_writable(self._port)

    async def receive_some(self, max_bytes: int | None = None) -> bytes:
        # As pyserial sets it up, a port without input reads as ended. So the wait comes first.
        await trio.lowlevel.wait_readable(self._port)
        return os.read(self._port.fileno(), max_bytes or READ_BYTES)

    async def aclose(self) -> None:
        trio.lowlevel.notify_closing(self._port)
        self._port.close()


def _explain(number: int | None) -> str:
    if number in (errno.ENOENT, errno.ENODEV, errno.ENXIO):
        return "the adapter is not plugged in; `ls /dev/serial/by-id` lists those that are"
    if number in (errno.EACCES, errno.EPERM):
        return "no permission for the port; add your user to the group dialout, and log in again"
    if number in (errno.EBUSY, errno.EAGAIN):
        return "another program uses the port; end it, because a line has only one client"
    return "this is no serial port, or it lacks these settings; check path and baud"
