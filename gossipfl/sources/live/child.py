"""Runs a program whose standard output is a source, and leaves none of its processes behind."""

import atexit
import os
import shlex
import signal
import subprocess
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from typing import ClassVar, Final

import trio
from attrs import frozen

from gossipfl.common.addresses import Address
from gossipfl.common.systems import refuse_on_windows
from gossipfl.errors import ConfigError, PeerError, Unreachable

COMPLAINT_BYTES: Final = 8192
# Seconds for which a program can run on after it has closed its output.
LAST_S: Final = 2.0
# Returns the next bytes, or b"" at the end.
Receive = Callable[[], Awaitable[bytes]]
# The process groups that run. Python ends without waiting for the threads that read some of them.
_GROUPS: Final[set[int]] = set()


@frozen
class Ended:
    """status: None if it had to be killed.

    complaints: the last bytes of its standard error. They can have passwords, so never show them.
    """

    status: int | None
    complaints: bytes

    def explain(self, failures: Mapping[bytes, str], otherwise: str) -> str:
        """failures: what the program prints -> the sentence for it."""
        return next((failures[each] for each in failures if each in self.complaints), otherwise)


async def run_child(
    command: Sequence[str], read: Callable[[Receive], Awaitable[None]], *, stdin: bytes = b""
) -> Ended:
    """Until `read` returns. There is no shell, and the program gets no GOSSIPFL_ variable.

    stdin: at most what a pipe holds.
    Raises OSError if it cannot be started, and the PeerError of `read`.
    """
    refuse_on_windows(f"reading from the program {command[0]}")
    process = await trio.lowlevel.open_process(
        command,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        env={x: y for x, y in os.environ.items() if not x.startswith("GOSSIPFL_")},
        start_new_session=True,  # or Ctrl-C would end it first, which looks like a fault
    )
    _GROUPS.add(process.pid)
    try:
        return await _attend(process, read, stdin)
    finally:
        _kill(process.pid)
        with trio.move_on_after(LAST_S, shield=True):
            await process.wait()


async def _attend(
    process: trio.Process, read: Callable[[Receive], Awaitable[None]], stdin: bytes
) -> Ended:
    given = process.stdin
    output = process.stdout
    errors = process.stderr
    assert given is not None
    assert output is not None
    assert errors is not None
    complaints = bytearray()
    failure = None

    async def listen() -> None:
        async for content in errors:
            complaints.extend(content)
            del complaints[:-COMPLAINT_BYTES]
        await process.wait()

    async def receive() -> bytes:
        return bytes(await output.receive_some())

    async with given, output, errors, trio.open_nursery() as nursery:
        nursery.start_soon(listen)
        with suppress(trio.BrokenResourceError):
            await given.send_all(stdin)
        await given.aclose()
        try:
            await read(receive)
        except PeerError as error:
            failure = error
        nursery.cancel_scope.deadline = trio.current_time() + (0 if failure else LAST_S)
    if failure is not None:
        raise failure
    return Ended(process.poll(), bytes(complaints))


def _kill(group: int) -> None:
    """A reader has nothing to save, and some ignore SIGTERM while their device hangs."""
    _GROUPS.discard(group)
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(group, signal.SIGKILL)


if hasattr(os, "fork"):  # the end of a forked child must not end the programs of its parent
    os.register_at_fork(after_in_child=_GROUPS.clear)


@atexit.register
def _kill_all() -> None:
    for group in [*_GROUPS]:
        _kill(group)


class Command:
    """The program that an address `command://PROGRAM?args=...` names."""

    options: ClassVar = {"args": "Arguments of the program, with quotes as in a shell."}

    def __init__(self, address: Address) -> None:
        """Starts nothing. Raises ConfigError."""
        program = address.host + address.path
        if not program or address.port or address.user or "\0" in str(address):
            raise ConfigError(
                "name a program, as in command://sensors or 'command:///opt/read.py?args=--fast'"
            )
        try:
            self.words = [program, *shlex.split(address.option("args") or "")]
        except ValueError:
            raise ConfigError(f"{address.place}: a quote in args= is not closed") from None

    async def run(self, read: Callable[[Receive], Awaitable[None]]) -> None:
        """Returns if the program has ended without an error. Raises PeerError."""
        try:
            ended = await run_child(self.words, read)
        except OSError as error:
            has_blank = " " in self.words[0] and not os.path.exists(self.words[0])  # noqa: ASYNC240
            remedy = "check its path, its first line, and that it is executable"
            remedy = "give its arguments as ?args=" if has_blank else remedy
            raise Unreachable(f"it cannot be started: {error.strerror}; {remedy}") from None
        if ended.status != 0:
            how = "closed its output" if ended.status is None else f"ended with {ended.status}"
            raise Unreachable(f"the program has {how}; run it in a terminal to see why")
