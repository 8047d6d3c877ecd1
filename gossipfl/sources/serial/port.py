"""Finds a serial port, and opens it for reading without disturbing the device or another reader."""

import errno
import glob
import os
import re
import stat
import struct
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from attrs import frozen

from gossipfl.common.systems import IS_WINDOWS
from gossipfl.common.systems.forks import withhold
from gossipfl.errors import Unreachable
from gossipfl.runtime.terminals import ABSENT, raw_settings

if not IS_WINDOWS:
    import fcntl
    import grp
    import termios

STABLE_NAMES: Final = "/dev/serial/by-id/*"
OTHER_NAMES: Final = ("/dev/ttyUSB*", "/dev/ttyACM*", "/dev/ttyAMA*", "/dev/cu.usb*")
NAMED_MAX: Final = 6
PARITIES: Final = ("none", "even", "odd")
# Stands for a damaged byte in text, where it makes the line noise.
DAMAGED: Final = b"\xff"
_MARKED: Final = re.compile(rb"\xff(\xff|\0.|\0?\Z)", re.DOTALL)


@frozen(kw_only=True)
class Settings:
    """speed: a constant of termios.  dtr: whether the lines DTR and RTS stay on.

    is_binary: whether each byte is part of a value, and not of a text.
    """

    speed: int
    bits: int
    parity: str
    dtr: bool
    is_binary: bool = False


def find_port(pattern: str) -> str:
    """The one port that a path with * matches. Raises Unreachable."""
    found = [pattern] if os.path.exists(pattern) else _matches(pattern)
    if len({os.path.realpath(each) for each in found}) > 1:
        raise Unreachable(f"several ports match; name one of {_listed(found)}")
    if found:
        return found[0]
    present = _matches(STABLE_NAMES)
    known = {os.path.realpath(each) for each in present}
    present += [each for names in OTHER_NAMES for each in _matches(names) if each not in known]
    if present:
        raise Unreachable(f"no such port; plug the device in, or name one of {_listed(present)}")
    raise Unreachable("no such port, and no adapter is plugged in; check the cable and the name")


def _matches(pattern: str) -> list[str]:
    return sorted(filter(os.path.exists, glob.glob(pattern)))


def _listed(paths: list[str]) -> str:
    return ", ".join(paths[:NAMED_MAX]) + (", ..." if len(paths) > NAMED_MAX else "")


def stable_name(path: str) -> str | None:
    """The name that stays when a numbered port is plugged in again, if this is not such a name."""
    if not re.fullmatch(r"/dev/tty(?:USB|ACM)\d+", path):
        return None
    return next((each for each in _matches(STABLE_NAMES) if os.path.realpath(each) == path), None)


def is_same_port(path: str, port: int) -> bool:
    """False after an adapter has reappeared. Some drivers never fail a read of the old port."""
    try:
        return os.path.samestat(os.stat(path), os.fstat(port))
    except OSError:
        return False


@contextmanager
def opened(path: str, settings: Settings) -> Iterator[int]:
    """Raises Unreachable."""
    # The program that makes a pseudo-terminal often keeps both of its ends open.
    is_real = not os.path.realpath(path).startswith("/dev/pts/")
    if is_real and (holder := _holder(path)):
        raise _in_use(holder)
    try:
        if not stat.S_ISCHR(os.stat(path).st_mode):
            raise Unreachable("this is no serial port; give a file without serial://")
        port = os.open(path, os.O_RDONLY | os.O_NOCTTY | os.O_NONBLOCK | os.O_CLOEXEC)
    except OSError as error:
        raise _refusal(path, error) from None
    with withhold(open(port, "rb", buffering=0)):  # which closes it
        try:
            fcntl.flock(port, fcntl.LOCK_EX | fcntl.LOCK_NB)
            _configure(port, settings, is_real=is_real)
        except BlockingIOError:
            raise _in_use(_holder(path)) from None
        except OSError, termios.error:
            raise Unreachable(
                "this is no serial port, or it does not support these settings; "
                "name one such as /dev/ttyUSB0"
            ) from None
        yield port


def _configure(port: int, settings: Settings, *, is_real: bool) -> None:
    """Without HUPCL, DTR stays on after closing, so opening the port again resets no Arduino."""
    sizes = {7: termios.CS7, 8: termios.CS8}
    parities = {"none": 0, "even": termios.PARENB, "odd": termios.PARENB | termios.PARODD}
    control = sizes[settings.bits] | parities[settings.parity] if is_real else termios.CS8
    # Each reader has to remove the marks; see `Marks`. All other flags are cleared.
    marks = termios.INPCK | termios.PARMRK | (termios.ISTRIP if settings.bits == 7 else 0)
    found = termios.tcgetattr(port)
    termios.tcsetattr(port, termios.TCSANOW, raw_settings(found, settings.speed, control, marks))
    # The call also succeeds if the adapter has taken only some of the settings.
    if termios.tcgetattr(port)[2] & (termios.CSIZE | termios.PARENB | termios.PARODD) != control:
        raise termios.error
    if settings.is_binary:  # The former flags have changed the bytes that wait.
        termios.tcflush(port, termios.TCIFLUSH)
    if is_real:
        fcntl.ioctl(port, termios.TIOCEXCL)
    if not settings.dtr:
        with suppress(OSError):  # Not each port has these lines.
            lines = struct.pack("i", termios.TIOCM_DTR | termios.TIOCM_RTS)
            fcntl.ioctl(port, termios.TIOCMBIC, lines)


def port_group(path: str) -> str | None:
    """The group that may read a port, or None if there is no port or no such group."""
    try:
        found = os.stat(path)
        is_shared = found.st_gid != 0 and found.st_mode & stat.S_IRGRP
        return grp.getgrgid(found.st_gid).gr_name if is_shared else None
    except OSError, KeyError:
        return None


def _refusal(path: str, error: OSError) -> Unreachable:
    if error.errno == errno.EBUSY:
        return _in_use(_holder(path))
    if error.errno in ABSENT:
        return Unreachable("the device is unplugged; plug it in")
    if error.errno == errno.EPERM:
        return Unreachable(
            "this service or container may not use the port; "
            "allow it in the unit, or pass it to the container with --device"
        )
    if error.errno == errno.EACCES:
        return Unreachable(
            f"no permission; run `sudo usermod -aG {port_group(path) or 'dialout'} $USER`, "
            "and log in again"
        )
    return Unreachable(f"cannot open the port ({error.strerror}); plug the device in again")


def _in_use(holder: str | None) -> Unreachable:
    return Unreachable(
        f"the port is in use by {holder or 'another program'}; "
        "end that, because two readers would each get a part of the bytes"
    )


def _holder(path: str) -> str | None:
    """A process that has the port open. Serial monitors often take no lock."""
    real = os.path.realpath(path)
    for link in glob.iglob("/proc/[0-9]*/fd/*"):
        with suppress(OSError):
            if os.readlink(link) == real:
                process = Path(link).parents[1]
                return f"{(process / 'comm').read_text().strip()} (process {process.name})"
    return None


class Marks:
    """Removes the marks that the kernel adds to the bytes of a port; see PARMRK in termios(3).

    A byte with a parity or framing error, and a break, arrive behind 0xFF 0x00. So that this is
    unambiguous, each valid 0xFF arrives twice.
    Of one connection. A mark can be split between two reads.
    """

    def __init__(self) -> None:
        self._rest = b""

    def split(self, content: bytes) -> list[bytes]:
        """The bytes as they were sent, in one or more runs. A damaged byte is between each two."""
        *parts, last = _MARKED.split(self._rest + content)
        runs = [bytearray()]
        self._rest = b""
        for plain, mark in zip(parts[::2], parts[1::2], strict=True):
            runs[-1] += plain
            if mark == b"\xff":
                runs[-1] += mark
            elif len(mark) < 2:
                self._rest = b"\xff" + mark
            else:
                runs.append(bytearray())
        runs[-1] += last
        return [*map(bytes, runs)]
