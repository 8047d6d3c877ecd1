"""The drivers of `stdin://`, `command://` and `python://`."""

import os
import re
import time
from contextlib import suppress
from functools import partial
from typing import ClassVar, Final

import trio

from gossipfl.common.addresses import Address
from gossipfl.data.cells.times import parse_times
from gossipfl.data.recordings.wav import MARKS, is_wav
from gossipfl.data.records.lines.framing import Sieve, is_overlong
from gossipfl.data.records.lines.logs import EPOCH
from gossipfl.data.records.lines.reader import OPTIONS, LineReader
from gossipfl.errors import ConfigError, DataError, Unreachable
from gossipfl.sources.live.child import Command, Receive
from gossipfl.sources.live.driver import Details, Driver, Sink, number_of
from gossipfl.sources.live.rows import CLOCK_SET_S
from gossipfl.sources.program.inbox import find_inbox

READ_BYTES: Final = 16_384
# Age from which a line is no reading. A time without a zone can be of any zone.
OLD_S = 900.0
OLD_WITHOUT_ZONE_S = 13 * 3600.0
STANDARD_INPUT: Final = 0
EVERY_S: Final = 10.0
# Bytes that show whether a stream is WAV.
WAV_BYTES: Final = 12
_FOR_SIGNALS: Final = (
    "a fast signal needs a model of windows, from `gossipfl node --data RECORDING.wav "
    "--anomalies`, or a front end, as in 'stdin://?front_end=bands'"
)
_BINARY: Final = (
    "bytes that are no text are left out. Describe raw samples as in "
    f"'stdin://?pcm=s16le&rate=16000'; {_FOR_SIGNALS}"
)


class InputDriver(Driver):
    options: ClassVar = {**OPTIONS, "time": "ignore takes lines whose own time is long ago."}

    def __init__(self, address: Address) -> None:
        super().__init__(address)
        has_place = address.scheme == "stdin" and (address.host or address.path)
        if has_place or address.option("time") not in (None, "ignore"):
            raise ConfigError("write - or stdin://, with options as in stdin://?time=ignore")
        self._reader = LineReader(address, lossy=False, is_old=self._is_old, clock=time.time)
        self._has_old_lines = False
        self._details = self._reader.details

    def details(self) -> Details | None:
        return self._details()

    async def run(self, sink: Sink) -> None:
        sink.connected()
        if os.isatty(STANDARD_INPUT):
            sink.warn("reading from the keyboard; type lines such as air:3.1, or use a pipe")
        await self._read_all(sink, _read)
        sink.warn("the input has ended, so no more readings come from it")

    async def _read_all(self, sink: Sink, receive: Receive) -> None:
        content = await receive()
        while 0 < len(content) < WAV_BYTES and content[:4] in MARKS and (more := await receive()):
            content += more
        if content:
            sink.connected()
        await (self._read_sound if is_wav(content) else self._read_lines)(content, sink, receive)

    async def _read_sound(self, content: bytes, sink: Sink, receive: Receive) -> None:
        """Without `explores`, it only empties the pipe, whose writer would otherwise block."""
        if self.explores:
            from gossipfl.sources.windows.address import StreamAddress
            from gossipfl.sources.windows.survey import Survey

            survey = Survey(StreamAddress(place="standard input"), sink)
            self._details = survey.details
            try:
                while content:
                    survey.take(content)
                    content = await receive()
                survey.take(b"")
            except DataError as error:
                sink.warn(str(error))
        else:
            sink.warn(f"this is sound, which is left out; {_FOR_SIGNALS}")
        while content:
            content = await receive()

    async def _read_lines(self, content: bytes, sink: Sink, receive: Receive) -> None:
        framer = self._reader.framer()
        sieve = Sieve()
        while True:
            for line in sieve.sift(framer.feed(content) if content else framer.flush()):
                self._reader.read(line, sink)
            if is_overlong(framer.rest):  # Its end may never come.
                self._reader.read(framer.rest, sink)
            (sink.warn if sieve.is_binary else sink.withdraw)(_BINARY)
            if self._has_old_lines:
                sink.warn(
                    "lines whose own time is long ago are left out; give a log as a file, or "
                    "write stdin://?time=ignore to take them as new readings"
                )
            if not content:
                return
            content = await receive()

    def _is_old(self, text: str) -> bool:
        if self.address.option("time"):
            return False
        if re.fullmatch(EPOCH, text):
            time_s = float(text[:10])
            has_zone = True
        else:
            try:
                (time_s,), has_zone = parse_times([text], "")
            except DataError:  # Day and month can be either way round.
                return False
        # Earlier times are times of day, or of a clock that is not set.
        limit_s = time.time() - (OLD_S if has_zone else OLD_WITHOUT_ZONE_S)
        is_old = bool(CLOCK_SET_S < time_s < limit_s)
        self._has_old_lines |= is_old
        return is_old


async def _read() -> bytes:
    """b"" at the end. The pipe stays in blocking mode, because other processes share it."""
    while True:
        await trio.lowlevel.checkpoint()
        try:
            with suppress(PermissionError):  # of a file, which is always readable
                await trio.lowlevel.wait_readable(STANDARD_INPUT)
            return os.read(STANDARD_INPUT, READ_BYTES)
        except BlockingIOError:
            continue
        except trio.BusyResourceError:
            raise Unreachable("standard input is given twice; give it once") from None
        except OSError:
            return b""


class CommandDriver(InputDriver):
    options: ClassVar = {
        **InputDriver.options,
        **Command.options,
        "every": f"Seconds from the program's end to its next start. Default: {EVERY_S:g}.",
    }
    silence_remedy = "check the sensor, and that the program flushes each line"

    def __init__(self, address: Address) -> None:
        super().__init__(address)
        self._command = Command(address)
        self._every_s = number_of(address, "every", EVERY_S, 0.1, 86_400)

    async def run(self, sink: Sink) -> None:
        while True:
            await self._command.run(partial(self._read_all, sink))
            sink.connected()
            await trio.sleep(self._every_s)


class PythonDriver(Driver):
    def __init__(self, address: Address) -> None:
        super().__init__(address)
        self._inbox = find_inbox(address)

    async def run(self, sink: Sink) -> None:
        sink.connected()
        await self._inbox.deliver(sink)
