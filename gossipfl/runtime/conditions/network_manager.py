"""Asks NetworkManager over D-Bus whether the network connection is metered."""

import socket
import struct
from typing import Final

from gossipfl.common.systems import IS_LINUX

TIMEOUT_S: Final = 2.0
# Signals for all clients can arrive before a reply.
READS_MAX: Final = 16
READ_BYTES: Final = 4096
# NM_METERED_YES and NM_METERED_GUESS_YES.
_METERED: Final = (1, 3)
_NAME: Final = "org.freedesktop.NetworkManager"
_QUESTION_SERIAL: Final = 2
# jeepney raises these for a wrong address and for bytes that are no message.
_FAULTS: Final = (OSError, RuntimeError, ValueError, LookupError, AssertionError, struct.error)


def read_metered(bus: str = "SYSTEM") -> bool | None:
    """Return None if NetworkManager does not answer. `bus` can also be a D-Bus address."""
    if not IS_LINUX:
        return None
    from jeepney.bus import get_bus  # only Linux has the package
    from jeepney.io.blocking import prep_socket

    try:
        # `open_dbus_connection` would wait for the bus's greeting without a timeout.
        with prep_socket(get_bus(bus), timeout=TIMEOUT_S) as stream:
            stream.settimeout(TIMEOUT_S)
            return _ask(stream)
    except _FAULTS:
        return None


def _ask(stream: socket.socket) -> bool | None:
    from jeepney import DBusAddress, HeaderFields, MessageFlag, Parser, Properties, message_bus

    manager = DBusAddress("/org/freedesktop/NetworkManager", _NAME, _NAME)
    question = Properties(manager).get("Metered")
    question.header.flags |= MessageFlag.no_auto_start
    stream.sendall(message_bus.Hello().serialise(1) + question.serialise(_QUESTION_SERIAL))
    parser = Parser()
    for _ in range(READS_MAX):
        for reply in parser.feed(stream.recv(READ_BYTES)):
            if reply.header.fields.get(HeaderFields.reply_serial) == _QUESTION_SERIAL:
                match reply.body:
                    case [("u", value)]:
                        return value in _METERED
                return None
    return None
