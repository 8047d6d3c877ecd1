"""Devices on serial lines, including USB adapters: 8 data bits, no parity, no flow control.

The lines are opened with termios, which does not block the event loop and needs no library.
"""

import os
from typing import Final

import trio

from gossipfl.common.systems import IS_WINDOWS
from gossipfl.errors import ConfigError, Unreachable
from gossipfl.microcontrollers.gateway.wires import FrameHandler, ReceivedFrame, Wire
from gossipfl.protocol.devices.frames import FRAME_MAX
from gossipfl.protocol.devices.framing import Deframer, enframe
from gossipfl.runtime.terminals import ABSENT, raw_settings, speed_of

if not IS_WINDOWS:
    import fcntl
    import termios

BAUD: Final = 115_200
READ_BYTES: Final = 4096
POLL_S: Final = 1.0


class Uart(Wire):
    """line: path of the serial port, with an optional speed in baud: /dev/ttyUSB0,921600."""

    def __init__(self, line: str) -> None:
        """Raises ConfigError if the speed is not supported."""
        self._path, _, baud = line.partition(",")
        self._speed = speed_of(baud or str(BAUD))
        self.name = f"uart {self._path}"
        # Bytes of two replies at once would mix.
        self._sending = trio.Lock()

    async def serve(
        self, handle: FrameHandler, *, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED
    ) -> None:
        line = self._open()
        deframer = Deframer(FRAME_MAX)

        async def reply(frame: bytes) -> None:
            async with self._sending:
                await self._write(line, enframe(frame))

        try:
            task_status.started(self.name)
            while True:
                for frame in deframer.feed(await self._read(line)):
                    handle(ReceivedFrame(frame, self.name, reply))
        finally:
            # Wakes tasks that wait for this file number, before another file gets the same number.
            trio.lowlevel.notify_closing(line)
            os.close(line)

    async def wait_to_serve(self, pause_s: float) -> None:
        """Waits until the adapter is plugged in, without a time limit."""
        while True:
            await trio.sleep(pause_s)
            if self._is_plugged_in():
                return
            pause_s = POLL_S

    def _is_plugged_in(self) -> bool:
        return os.path.exists(self._path)

    def _open(self) -> int:
        try:
            line = os.open(self._path, os.O_RDWR | os.O_NOCTTY | os.O_NONBLOCK | os.O_CLOEXEC)
        except OSError as error:
            if error.errno in ABSENT:
                raise Unreachable(
                    f"{self._path} is not plugged in; the gateway opens it as soon as it appears"
                ) from None
            is_denied = isinstance(error, PermissionError)
            advice = "; add your user to the group dialout" if is_denied else ""
            raise ConfigError(f"cannot open {self.name}: {error.strerror}{advice}") from None
        try:
            # Exclusive, because a second reader would take some of the bytes.
            fcntl.ioctl(line, termios.TIOCEXCL)
            termios.tcsetattr(
                line,
                termios.TCSANOW,
                raw_settings(termios.tcgetattr(line), self._speed, termios.CS8),
            )
        except OSError, termios.error:
            os.close(line)
            raise ConfigError(
                f"{self.name} is not a serial port; name one such as /dev/ttyUSB0"
            ) from None
        return line

    async def _read(self, line: int) -> bytes:
        try:
            await trio.lowlevel.wait_readable(line)
            content = os.read(line, READ_BYTES)
        except BlockingIOError:
            return b""
        except OSError as error:
            raise Unreachable(f"{self.name}: {error.strerror}") from None
        if not content:
            raise Unreachable(f"{self.name} was unplugged")
        return content

    async def _write(self, line: int, content: bytes) -> None:
        try:
            while content:
                await trio.lowlevel.wait_writable(line)
                content = content[os.write(line, content) :]
        except OSError, trio.ClosedResourceError:
            raise Unreachable(f"{self.name} was unplugged") from None
