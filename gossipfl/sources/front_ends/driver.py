"""The driver of an address with `front_end=`: it reads a stream, and reports each window."""

import threading
import time
from collections.abc import Iterable, Iterator, Mapping
from typing import ClassVar, Final

import numpy as np
import trio
from attrs import evolve

from gossipfl.common.addresses import BROKERS, RTSP, STREAMS, Address
from gossipfl.common.arrays import Float32Array
from gossipfl.data.cells.machines import front_end_column
from gossipfl.data.format import FileFormat
from gossipfl.data.recordings.levels import Levels
from gossipfl.data.records.lines.samples import kept_places
from gossipfl.data.schema import COLUMNS_MAX, Schema
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError, DataError, Unreachable
from gossipfl.sources.front_ends.front_end import FRONT_ENDS, Window
from gossipfl.sources.live.driver import COMMON_OPTIONS, Driver, Sensor, Sink, Value, number_of
from gossipfl.sources.windows.address import StreamAddress, parse_stream
from gossipfl.sources.windows.pcm import Gap
from gossipfl.sources.windows.problems import Problems
from gossipfl.sources.windows.receiver import QUEUE_NUMBERS, Received, Receiver

WINDOW_S = 1.0
WINDOW_MIN_S = 0.1
WINDOW_MAX_S = 60.0
ROWS_MIN: Final = 16
# Seconds between two looks at the problems of the stream.
LOOK_S: Final = 0.5
Readings = Mapping[Sensor, Value]


class FrontEndDriver(Driver):
    options: ClassVar = {
        "front_end": "The front end that turns windows of a fast signal into readings.",
        "window": f"Seconds of each window. Default: {WINDOW_S:g}.",
    }
    silence_remedy = "check the sensor, and that its stream has no gaps within each window"

    def __init__(self, address: Address) -> None:
        super().__init__(evolve(address, options=()))  # `parse_stream` checks them
        name = address.front_end or ""
        self.address = address
        if address.scheme not in (*STREAMS, *BROKERS, *RTSP):
            raise ConfigError(
                f"{address.place}: a front end reads stdin://, alsa://, serial://, command://, "
                "mqtt:// or rtsp://"
            )
        kind = FRONT_ENDS.find(name)
        others = [*self.options, *kind.options, *COMMON_OPTIONS]
        self._stream = self.open_stream(others)
        if self._stream.topic is not None:
            self.secret_variable = self._stream.topic.secret_variable
        self._window_s = number_of(address, "window", WINDOW_S, WINDOW_MIN_S, WINDOW_MAX_S)
        self._name, self._front_end = name.rpartition("/")[2], kind(address)
        names = self._stream.names
        self._channels = tuple(names[at] for at in kept_places(names) if names[at] != "label")
        count = len(self._channels) or 1
        rows = round(self._stream.rate_hz * self._window_s) or COLUMNS_MAX
        windowing = Windowing(length=max(2, min(rows, COLUMNS_MAX // count)))
        # What the receiver looks for in lines of text.
        self._expected = Schema(columns=self._channels or 1, target="label", windowing=windowing)
        self._sensors: list[Sensor] = []

    def open_stream(self, others: list[str]) -> StreamAddress:
        """Starts nothing.  others: options that the stream does not read. Raises ConfigError."""
        return parse_stream(self.address, FileFormat(), others)

    async def run(self, sink: Sink) -> None:
        problems = Problems()
        told = set[str]()
        receiver = Receiver(self._stream, self._expected, FileFormat(), problems)
        receiver.retries = False
        receiver.slow_advice = "Use a lower rate or fewer channels."
        threading.Thread(target=receiver.run, daemon=True).start()
        try:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(_watch, receiver, problems, told, sink)
                failure = await self._report(self._readings(receiver, problems), sink)
                nursery.cancel_scope.cancel()
        finally:
            receiver.stop.set()
        failure = failure or receiver.failure
        if not self._stream.is_input:
            _warn(Problems(), told, sink)
            raise Unreachable(failure)
        _warn(problems, told, sink)
        sink.warn(failure or "the input has ended, so no more readings come from it")

    async def _report(self, windows: Iterator[Readings | None], sink: Sink) -> str:
        """Until the stream ends. Returns why its signal cannot be used, or ""."""
        try:
            while True:
                done = await trio.to_thread.run_sync(_first, windows, abandon_on_cancel=True)
                if not done:
                    return ""
                sink.connected()
                if done[0] is None:
                    for sensor in self._sensors:
                        sink.miss(sensor, "its signal is silent")
                    continue
                self._sensors = [*map(self.column_of, done[0])]
                for sensor, value in zip(self._sensors, done[0].values(), strict=True):
                    sink.put(sensor, value)
        except DataError as error:
            return str(error)

    def column_of(self, sensor: Sensor) -> Sensor:
        name = front_end_column(self._name, self._front_end.version, sensor.name)
        summary = sensor.summary or ("mean" if sensor.kind in (None, "level") else "")
        return evolve(sensor, name=name, summary=summary)

    def _readings(self, received: Receiver, problems: Problems) -> Iterator[Readings | None]:
        """Of each window, or None for a silent one. Raises DataError."""
        for samples, rate_hz, is_audio in cut(received, self._window_s):
            levels = Levels(is_audio=is_audio)
            count = samples.shape[1]
            levels.add(samples)
            problems.set_levels(levels.fault, time.time())
            names = self._channels or tuple(f"ch{at + 1}" * (count > 1) for at in range(count))
            if len(names) != count:
                raise DataError(f"the signal has {count} channels; name each of them in names=")
            window = Window(samples, rate_hz, names)
            yield None if levels.fault == "silent" else self._front_end.read(window)


def cut(
    received: Iterable[Received], window_s: float
) -> Iterator[tuple[Float32Array, float, bool]]:
    """The samples of each window, their rate, and whether they are audio. Raises DataError."""
    parts = list[Float32Array]()
    count = 0
    form = (0.0, 0)
    for block in (each.item for each in received):
        if isinstance(block, Gap) or form != (block.rate_hz, block.rows.shape[1]):
            parts = []
            count = 0
        if isinstance(block, Gap):
            continue
        form = rate_hz, channels = block.rate_hz, block.rows.shape[1]
        if not rate_hz:
            raise DataError("the signal does not state its rate; add rate=HZ to the address")
        length = round(window_s * rate_hz)
        most = QUEUE_NUMBERS // channels
        if not ROWS_MIN <= length <= most:
            raise DataError(
                f"a window has {ROWS_MIN} to {most:,} samples, not {length:,}; change window="
            )
        parts.append(block.rows)
        count += len(block.rows)
        if count >= length:
            rows = np.concatenate(parts)
            count = count % length
            for first in range(0, len(rows) - count, length):
                yield rows[first : first + length], rate_hz, block.is_audio
            parts = [rows[len(rows) - count :]]


def _first(windows: Iterator[Readings | None]) -> list[Readings | None]:
    return next(([each] for each in windows), [])


async def _watch(receiver: Receiver, problems: Problems, told: set[str], sink: Sink) -> None:
    while True:
        await trio.sleep(LOOK_S)
        if receiver.has_bytes:  # the first window can take a minute
            sink.connected()
        _warn(problems, told, sink)


def _warn(problems: Problems, told: set[str], sink: Sink) -> None:
    """Makes the sink's warnings those of the stream.  told: the sink's, which is updated."""
    present = {f"it {x.text}; {x.advice[0].lower()}{x.advice[1:]}" for x in problems.present}
    for sentence in told - present:
        sink.withdraw(sentence)
    for sentence in present - told:
        sink.warn(sentence)
    told.clear()
    told |= present
