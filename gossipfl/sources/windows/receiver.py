"""Receives the rows of a stream in a thread, so that computing never makes the sender wait."""

import threading
import time
from collections import deque
from collections.abc import Callable, Iterator
from typing import Final

from attrs import frozen

from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.cells.words import Names
from gossipfl.data.format import FileFormat
from gossipfl.data.recordings.units import stream_changes
from gossipfl.data.recordings.wav import MARKS
from gossipfl.data.records.lines.samples import NO_TEXT, advise_sender, kept_places
from gossipfl.data.schema import Schema
from gossipfl.errors import DataError, Unreachable
from gossipfl.sources.standard_input import Start
from gossipfl.sources.windows import ports
from gossipfl.sources.windows.address import RAW_EXAMPLE, StreamAddress
from gossipfl.sources.windows.lines import LineDecoder
from gossipfl.sources.windows.pace import FIRST_S, Pace
from gossipfl.sources.windows.pcm import Block, Decoder, Gap, RawDecoder, WavDecoder
from gossipfl.sources.windows.problems import Problem, Problems

# Limits of the queue: seconds of the signal, numbers, and entries.
QUEUE_S = 30.0
QUEUE_NUMBERS = 2**22
QUEUE_ENTRIES = 10_000
RETRY_S: Final = 2.0
# Seconds without any byte, and with bytes but no row, until that is a problem.
STOPPED_S = 10.0
SENSELESS_S = 2.0
# Seconds for which a loss is reported.
LOSS_S: Final = 60.0
NOTHING: Final = "sends nothing", "Check the sensor, and the program that reads it."


@frozen(eq=False)
class Received:
    """at_s: Unix time at which the last row arrived."""

    item: Block | Gap
    at_s: float
    numbers: int = 0
    seconds: float = 0.0


class Receiver:
    """If the queue is full, it is dropped. Only a file that is played back has to wait instead.

    failure: why the input cannot be read any further, if it has not just ended.
    retries: whether any other stream than standard input is opened again after a failure.
    """

    retries = True
    slow_advice = "Use --front-end small, a larger --stride or a lower rate."

    def __init__(
        self,
        address: StreamAddress,
        schema: Schema,
        given: FileFormat,
        problems: Problems,
        clocks: tuple[Callable[[], float], Callable[[], float]] = (time.monotonic, time.time),
    ) -> None:
        """clocks: one that is never set, and Unix time."""
        self._address = address
        self._schema = schema
        self._given = given
        self._problems = problems
        self._now, self._wall = clocks
        self.pace = Pace()
        self.failure = ""
        self.stop = threading.Event()
        self._queue = deque[Received]()
        self.has_bytes = False
        self._numbers = 0
        self._seconds = 0.0
        self._has_ended = False
        self._changed = threading.Condition()
        self._is_explained = False
        self._dropped_s = self._bytes_s = self._rows_s = self._now()

    def run(self, start: Start | None = None) -> None:
        """Until the input ends, or `stop` is set.  start: of standard input, if it was read."""
        try:
            while not self.stop.is_set():
                try:
                    self.read(ports.read_stream(self._address, self.stop, self.pace, start))
                except (Unreachable, DataError) as error:
                    if self._address.is_input or not self.retries:
                        raise
                    self._say(f"cannot be read: {error}", "It is tried again every 2 s.")
                if self._address.is_input:
                    return
                self._put(Received(Gap(), self._wall()))
                self.stop.wait(RETRY_S)
        except (Unreachable, DataError) as error:
            self.failure = str(error)
        finally:
            self.end()

    def end(self) -> None:
        """No more rows follow."""
        with self._changed:
            self._has_ended = True
            self._changed.notify_all()

    def read(self, chunks: ports.Chunks) -> None:
        """Take the bytes of one connection. Raises DataError."""
        decoder: Decoder | None = None
        self.pace.restart()
        self._bytes_s = self._rows_s = self._now()
        first = b""
        for chunk in chunks:
            if isinstance(chunk, Gap):
                self._put(Received(chunk, self._wall()))
            elif chunk is None:
                if self._now() - self._bytes_s >= STOPPED_S:
                    self._say(*NOTHING)
            elif decoder is not None:
                self._take(decoder, chunk)
            elif len(first := first + chunk) >= 4:
                decoder = self._decoder(first)
                self._take(decoder, first)
        # A file can lack its last line break, but a live sender was interrupted in that line.
        if decoder is not None and (self.pace.is_replay or not isinstance(decoder, LineDecoder)):
            self._take(decoder, b"")

    def _decoder(self, first: bytes) -> Decoder:
        address = self._address
        is_lossy = address.port is not None
        if first[:4] in MARKS:  # arecord writes a header unless it is told not to
            return WavDecoder()
        if first.startswith(
            (b"fLaC", b"OggS", b"ID3\3", b"ID3\4", b"FORM\0", b".snd", b"riff", b"caff")
        ):
            raise DataError("is audio, but no WAV; put `ffmpeg -i - -f wav -` into the pipe")
        if address.pcm is not None:
            find = Names(address.names).find
            schema = self._schema
            wanted = [find(name) or "" for name in self._given.own(schema.row_columns, schema)]
            places = [*map(address.names.index, wanted)] if all(wanted) else []
            places = places or kept_places(address.names)
            own = [address.names[at] for at in places] or [*map(without_unit, schema.row_columns)]
            has_units = address.pcm.encoding == "float" and len(own) == len(schema.row_columns)
            changes = stream_changes(own, schema.row_columns, self._given) if has_units else []
            return RawDecoder(address.pcm, is_lossy=is_lossy, places=places, changes=changes)
        return LineDecoder(self._schema, self._given, address.names, address.rate_hz, is_lossy)

    def _take(self, decoder: Decoder, content: bytes) -> None:
        now_s = self._now()
        wall_s = self._wall()
        # A long line arrives in parts.
        if now_s - self._bytes_s > SENSELESS_S or (
            isinstance(decoder, LineDecoder) and decoder.is_in_line
        ):
            self._rows_s = now_s
        self._bytes_s = now_s
        self.has_bytes = True
        items = list(decoder.feed(content))
        blocks = [each for each in items if isinstance(each, Block)]
        if blocks:
            self._rows_s = now_s
            self._is_explained = False
            self._problems.set("input", None)
            stated_hz = blocks[-1].rate_hz
            rows = sum(len(each.rows) for each in blocks)
            rate_hz = stated_hz or self.pace.measured_hz or self._schema.rate_hz
            if not blocks[-1].is_whole and self.pace.is_after_pause(
                rows, now_s, rate_hz, is_stated=bool(stated_hz)
            ):
                # If this program was stopped, the rows of a full pipe are from before the pause.
                items = [Gap("pauses"), *items, *[Gap()] * (len(content) > ports.PIPE_BYTES)]
            if blocks[-1].is_whole:  # each line is a burst, which says nothing about time
                rate_hz = 0.0
            for item in items:
                size = item.rows.shape if isinstance(item, Block) else (0, 0)
                self._put(Received(item, wall_s, size[0] * size[1], size[0] / (rate_hz or 1e9)))
        elif items:
            self._put(Received(items[0], wall_s))
        if isinstance(decoder, LineDecoder) and not blocks:
            is_over = now_s - self._rows_s >= SENSELESS_S
            is_over |= decoder.is_wide and not decoder.has_rows
            if is_over or (decoder.unread and self.pace.is_replay):
                self._explain(decoder.unread, is_wide=decoder.is_wide)

    def _explain(self, unread: str, *, is_wide: bool) -> None:
        """Says why text brings no rows."""
        is_serial = self._address.port is not None
        scheme = "serial://PORT" if is_serial else "stdin://"
        scheme = "mqtt://HOST/TOPIC" if self._address.topic else scheme
        scheme = "command://PROGRAM" if self._address.program else scheme
        if unread in ("", NO_TEXT):
            baud = "Set the device's rate, such as ?baud=115200. " * is_serial
            text = "sends neither lines of text nor WAV"
            advice = f"{baud}Describe raw samples as in '{scheme}{RAW_EXAMPLE}'."
        else:
            text = f"sends lines that {unread}"
            naming = f"Name the values as in '{scheme}?names=time,x,y,z,label'; - skips one."
            advice = advise_sender(unread) or naming
            if is_wide:
                advice = "Send one row or one whole window in each line."
        if not self._is_explained:  # each line would be another wording
            self._say(text, advice)
        self._is_explained = True

    def _problem(self, text: str, advice: str) -> Problem:
        return Problem(text, advice, self._wall())

    def _say(self, text: str, advice: str) -> None:
        self._problems.set("input", self._problem(text, advice), replaces=True)
        self._is_explained = False

    def _is_full(self) -> bool:
        is_large = self._numbers > QUEUE_NUMBERS or len(self._queue) > QUEUE_ENTRIES
        return is_large or self._seconds > QUEUE_S

    def _put(self, received: Received) -> None:
        with self._changed:
            while self._is_full() and self.pace.is_replay and not self.stop.is_set():
                self._changed.wait(ports.WAIT_S)
            if self._is_full():
                self._queue = deque([Received(Gap(), received.at_s)])
                self._dropped_s = self._now()
                self._numbers = 0
                self._seconds = 0.0
                text = "is faster than this device computes, so parts of it are dropped"
                self._problems.set("slow", self._problem(text, self.slow_advice))
            elif self._now() - self._dropped_s > LOSS_S:
                self._problems.set("slow", None)
            self._queue.append(received)
            self._numbers += received.numbers
            self._seconds += received.seconds
            self._changed.notify_all()

    def wait_for_rate(self) -> None:
        """Returns when the rate has been measured, or cannot be."""
        pace = self.pace
        with self._changed:
            self._changed.wait_for(
                lambda: pace.measured_hz or pace.is_replay or self._has_ended or self._is_full(),
                3 * FIRST_S,
            )

    def __iter__(self) -> Iterator[Received]:
        """Waits for each. Ends with the input."""
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._queue or self._has_ended)
                if not self._queue:
                    return
                found = self._queue.popleft()
                self._numbers -= found.numbers
                self._seconds -= found.seconds
                self._changed.notify_all()
            yield found
