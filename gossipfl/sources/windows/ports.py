"""Reads the bytes of standard input, a serial port, an MQTT topic or a program, in a thread."""

import os
import queue
import threading
import time
from collections.abc import Awaitable, Callable, Iterator
from functools import partial
from typing import TYPE_CHECKING, Final

import trio

from gossipfl.common.systems.streams import enlarge_pipe, is_readable
from gossipfl.errors import PeerError, Unreachable
from gossipfl.sources.live.child import Receive
from gossipfl.sources.serial.driver import UNPLUGGED
from gossipfl.sources.serial.port import DAMAGED, Marks, Settings, find_port, is_same_port, opened
from gossipfl.sources.standard_input import Start, read_start
from gossipfl.sources.windows.address import StreamAddress
from gossipfl.sources.windows.pace import Pace
from gossipfl.sources.windows.pcm import Gap

if TYPE_CHECKING:
    from gossipfl.protocol.devices.mqtt import Published

READ_BYTES: Final = 2**20
MESSAGES_MAX: Final = 1000
# Queued reads of up to 64 kB. Beyond this number, the program's output is not read.
PIECES_MAX: Final = 64
WAIT_S: Final = 0.5
# Bytes that a pipe holds at least when its writer has to wait, and so can lose samples.
PIPE_BYTES: Final = 60 * 1024
# A file is played back if it brings this many bytes in the first seconds.
FIRST_S = 0.3
FIRST_BYTES = 2**19
# Bytes, a gap, or None after a wait without any.
Chunks = Iterator[bytes | Gap | None]
Waiting = queue.SimpleQueue[bytes | Gap | PeerError]


def has_input(seconds: float) -> bool:
    """Waits this long for the first bytes of standard input, or for its end."""
    try:
        return is_readable(0, seconds)
    except OSError:
        return True


def begin_input() -> Start:
    """The first bytes of standard input. Waits for them."""
    enlarge_pipe(0, READ_BYTES)
    return read_start(FIRST_S, FIRST_BYTES)


def read_stream(
    address: StreamAddress, stop: threading.Event, pace: Pace, start: Start | None = None
) -> Chunks:
    """The bytes of one connection, until they end or `stop` is set. Raises Unreachable.

    start: of standard input, if it was read.
    """
    if address.is_input:
        return _read_input(stop, pace, start)
    if address.port is not None:
        return read_port(address.path, address.port, stop)
    return _read_topic(address, stop) if address.program is None else _read_program(address, stop)


def _read_input(stop: threading.Event, pace: Pace, start: Start | None) -> Chunks:
    while start is None and not has_input(WAIT_S):
        if stop.is_set():
            return
        yield None
    start = start or begin_input()
    pace.is_replay = start.ended or len(start.content) >= FIRST_BYTES
    if len(start.content) > PIPE_BYTES and not pace.is_replay:
        # The pipe was full while this program started.
        yield from (start.content[:PIPE_BYTES], Gap(), start.content[PIPE_BYTES:], Gap())
    elif start.content:
        yield start.content
    while not (start.ended or stop.is_set()) and (content := _read(0)) != b"":
        yield content


def _read_topic(address: StreamAddress, stop: threading.Event) -> Chunks:
    """Each message ends a line, unless it has raw samples."""
    waiting = Waiting()

    def take(message: "Published") -> None:
        content = message.payload
        count = waiting.qsize()
        if address.pcm is None:
            is_json = content.lstrip().startswith((b"{", b"["))
            content = (b" ".join(content.splitlines()) if is_json else content) + b"\n"
        if content and not message.retained and count <= MESSAGES_MAX:
            waiting.put(content if count < MESSAGES_MAX else Gap("lost lines"))

    assert address.topic is not None
    return _read_queue(waiting, partial(address.topic.pass_on, take), stop)


def _read_program(address: StreamAddress, stop: threading.Event) -> Chunks:
    waiting = Waiting()

    async def read(receive: Receive) -> None:
        while content := await receive():
            waiting.put(content)
            while waiting.qsize() > PIECES_MAX:  # noqa: ASYNC110
                await trio.sleep(0.01)

    async def run() -> None:
        assert address.program is not None
        await address.program.run(read)
        raise Unreachable("the program has ended; let it write its signal without an end")

    return _read_queue(waiting, run, stop)


def _read_queue(
    waiting: Waiting, fill: Callable[[], Awaitable[object]], stop: threading.Event
) -> Chunks:
    """fill: runs in a thread of its own, until it raises PeerError or the reader leaves."""
    has_left = threading.Event()

    async def receive() -> None:
        try:
            await fill()
        except PeerError as error:
            waiting.put(error)

    async def run() -> None:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(receive)
            await trio.to_thread.run_sync(has_left.wait)
            nursery.cancel_scope.cancel()

    threading.Thread(target=trio.run, args=(run,), daemon=True).start()
    try:
        while not stop.is_set():
            try:
                found = waiting.get(timeout=WAIT_S)
            except queue.Empty:
                found = None
            if isinstance(found, PeerError):
                raise Unreachable(str(found))
            yield found
    finally:
        has_left.set()


def read_port(pattern: str, settings: Settings, stop: threading.Event) -> Chunks:
    """The bytes of one connection. Raises Unreachable."""
    path = find_port(pattern)
    marks = Marks()
    with opened(path, settings) as port:
        while not stop.is_set():
            content = _read(port)
            if content == b"" or (content is None and not is_same_port(path, port)):
                raise Unreachable(UNPLUGGED)
            if content is None:
                yield None
                continue
            *damaged, last = marks.split(content)
            for run in damaged:
                yield from (run + DAMAGED, Gap("damaged bytes"))
            yield last or None
            time.sleep(0.01)  # otherwise each byte would be a read


def _read(descriptor: int) -> bytes | None:
    """b"" at the end."""
    try:
        is_ready = is_readable(descriptor, WAIT_S)
        return os.read(descriptor, READ_BYTES) if is_ready else None
    except BlockingIOError:
        return None
    except OSError:
        return b""
