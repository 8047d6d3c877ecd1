"""Cuts a signal into the windows of a schema, at the schema's rate and with its channels."""

from collections.abc import Callable, Iterator
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, IndexArray
from gossipfl.common.listing import count_of, first_names
from gossipfl.data.preprocessing.arrays import is_from_windows
from gossipfl.data.readers.endings import is_audio
from gossipfl.data.recordings.recording import BLOCK, Recording
from gossipfl.data.schema import Schema
from gossipfl.data.signals.resampler import Resampler
from gossipfl.errors import DataError

# Larger samples are damaged floats. Their squares would overflow.
SAMPLE_MAX: Final = 1e15
# A sound has faded if the end of its clip has less than this share of the clip's deviation.
FADED: Final = 0.5


class WindowCutter:
    """Makes windows f32[n, readings] from blocks of rows. `Schema.features_of` takes them.

    Window k begins `k * stride / rate_hz` seconds after the first row.
    Raises DataError, without the name of the source, if rate or channels cannot be adapted.
    """

    def __init__(self, schema: Schema, rate_hz: float, channels: int) -> None:
        """rate_hz: of the blocks. If it or the schema's is 0, the rows stay as they are."""
        self.length, self.channels = window_shape(schema)
        self.stride = schema.windowing.stride if schema.windowing.length > 1 else self.length
        self.rate_hz = schema.rate_hz or rate_hz
        if channels != self.channels and self.channels != 1 and (channels, self.channels) != (1, 2):
            raise DataError(
                f"has {count_of(channels, 'channel')}, but the model takes "
                f"{self.channels}; record as many, or train a model on recordings like this one"
            )
        is_known = rate_hz and schema.rate_hz
        self._resampler = Resampler(*((rate_hz, schema.rate_hz) if is_known else (1, 1)))
        self._offsets = np.array(schema.offsets or [0], np.float32)
        self._rows = np.empty((0, self.channels), np.float32)
        self._skipped = 0  # rows before the next window, if windows have gaps
        self._last = self._rows  # the newest window
        self.count = 0  # windows so far

    def push(self, block: Float32Array) -> Float32Array:
        """The windows that are complete with f32[n, channels]. Raises DataError for NaN."""
        if not (np.abs(block) < SAMPLE_MAX).all():
            raise DataError("has samples that are no finite numbers")
        if block.shape[1] > self.channels:
            block = block @ np.full((block.shape[1], 1), 1 / block.shape[1], np.float32)
        return self._cut(self._resampler.push(block))

    def finish(self, *, pads: bool = True) -> Float32Array:
        """The windows that the end of the signal completes. A short signal is padded to one."""
        last = self._resampler.finish()
        windows = self._cut(self._rows[:0] if last is None else last)
        if self.count or not pads or not len(self._rows):
            return windows
        self.count = 1
        self._last = self._rows[:0]
        return padded(self._rows, self.length).reshape(1, -1)

    def firsts(self, windows: Float32Array) -> IndexArray:
        """i64[n]: the first row of each of the newest windows."""
        return self.stride * np.arange(self.count - len(windows), self.count)

    def rest(self) -> Iterator[tuple[IndexArray, Float32Array]]:
        """After `finish`: a window that ends with the signal, and its first row, if a quarter of
        a window or more is not yet in any window.
        """
        unheard = len(self._rows) - (self.length - self.stride)
        if len(self._last) and self.stride <= self.length <= 4 * unheard:
            window = np.concatenate([self._last[unheard:], self._rows[-unheard:]])
            yield np.array([(self.count - 1) * self.stride + unheard]), window.reshape(1, -1)

    def _cut(self, block: Float32Array) -> Float32Array:
        block = np.broadcast_to(block, (len(block), self.channels)) - self._offsets
        skipped = min(self._skipped, len(block))
        rows = np.concatenate([self._rows, block[skipped:]])
        firsts = range(0, len(rows) - self.length + 1, self.stride)
        windows = np.empty((len(firsts), self.length, self.channels), np.float32)
        for window, first in zip(windows, firsts, strict=True):
            window[:] = rows[first : first + self.length]
        self._last = windows[-1].copy() if firsts else self._last
        used = len(firsts) * self.stride
        self._rows = rows[used:]
        self.count = self.count + len(firsts)
        self._skipped += max(0, used - len(rows)) - skipped
        return windows.reshape(len(firsts), self.length * self.channels)


def window_shape(schema: Schema) -> tuple[int, int]:
    """(rows, channels) of an example. Raises DataError if the schema has no windows."""
    if len(schema.shape) != 2 or schema.windowing.horizon:
        raise DataError("is a recording, but the model was made for the rows of a table")
    return schema.shape[0], schema.shape[1]


def padded(rows: Float32Array, length: int) -> Float32Array:
    """f32[length, channels] from fewer rows.

    Silence follows a sound that has faded, such as a word. A lasting one, such as a motor's, is
    repeated instead, because silence would change its level and look like a fault.
    """
    end = rows[-max(2, len(rows) // 10) :]
    if end.std(0).sum() > FADED * rows.std(0).sum():
        return rows[np.arange(length) % len(rows)]
    return np.concatenate([rows, np.tile(end.mean(0), (length - len(rows), 1))])


def _check_like_arrays(recording: Recording, schema: Schema) -> None:
    """Arrays say nothing about their channels and units, so none are adapted."""
    (rows, channels) = schema.shape
    extractor = schema.extractor
    is_sound = is_audio(recording.path)
    if recording.channels != channels and not is_sound:
        names = f" ({first_names(recording.names, 8)})" if recording.names else ""
        raise DataError(
            f"has {count_of(recording.channels, 'channel')}{names}, but the "
            f"model takes windows of {rows} rows x {channels}; save one signal with only these "
            "columns, in the order of training, or windows as X in an NPZ file"
        )
    if (
        is_sound
        and recording.is_audio
        and extractor
        and (least := min(x for _, x in extractor.scale)) > 1
    ):
        raise DataError(
            f"is read as -1 to 1, but the model has learnt from readings with a deviation of "
            f"{least:,.0f}; train on 16-bit samples divided by 32768, or give an array"
        )


def timed_windows(
    recording: Recording, schema: Schema, watch: Callable[[Float32Array], None] = lambda _: None
) -> Iterator[tuple[IndexArray, Float32Array]]:
    """The first rows i64[n] and the windows f32[n, readings] of a recording, a few at a time.

    watch: is called with each block as it is in the file. Raises DataError.
    """
    try:
        if is_from_windows(schema):
            _check_like_arrays(recording, schema)
        cutter = WindowCutter(schema, recording.rate_hz, recording.channels)
        # Overlap and a higher rate multiply the numbers of a block.
        rate = cutter.rate_hz / recording.rate_hz if recording.rate_hz else 1
        step = max(1, int(4 * BLOCK * cutter.stride / (schema.readings * rate)))

        def timed(windows: Float32Array) -> Iterator[tuple[IndexArray, Float32Array]]:
            if len(windows):
                yield cutter.firsts(windows), windows

        for block in recording.blocks():
            for first in range(0, len(block), step):
                yield from timed(cutter.push(block[first : first + step]))
            watch(block)
        yield from timed(cutter.finish())
        yield from cutter.rest()
        if not cutter.count:
            raise DataError("has no samples")
    except DataError as error:
        name = f"{recording.path}: "
        raise DataError(name + str(error).removeprefix(name)) from None
