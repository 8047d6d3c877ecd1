"""The bytes of a Modbus connection: a TCP stream or a serial port."""

import errno
import os
import socket
from contextlib import suppress
from typing import Final

import trio

from gossipfl.common.systems import IS_WINDOWS, refuse_on_windows
from gossipfl.common.systems.forks import withhold
from gossipfl.errors import Unreachable
from gossipfl.sources.modbus.settings import Line

if not IS_WINDOWS:
    import termios

CONNECT_S: Final = 10.0
READ_BYTES: Final = 1024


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
