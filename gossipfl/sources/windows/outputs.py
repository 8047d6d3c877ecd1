"""Where the rows of a recorded stream go: into a CSV or a WAV file."""

import csv
import struct
from collections.abc import Sequence
from typing import BinaryIO, Final, Protocol, TextIO

from gossipfl.data.recordings.wav import CHANNELS_MAX, SampleFormat
from gossipfl.errors import DataError

WAV_ENDINGS: Final = (".wav", ".wave")
_UNSET: Final = 0xFFFFFFFF
_HEADER: Final = struct.Struct("<4sI4s4sIHHIIHH4sI")


class Rows(Protocol):
    """Its methods raise DataError and OSError."""

    def begin(self, columns: Sequence[str], rate_hz: float, form: SampleFormat | None) -> None:
        """form: of the samples as they arrive, or None for lines of text."""

    def write(self, time_s: float, cells: Sequence[str]) -> None: ...


class CsvRows:
    def __init__(self, file: TextIO) -> None:
        self._writer = csv.writer(file, lineterminator="\n")

    def begin(self, columns: Sequence[str], rate_hz: float, form: SampleFormat | None) -> None:
        self._writer.writerow(["time [s]", *columns])

    def write(self, time_s: float, cells: Sequence[str]) -> None:
        self._writer.writerow([time_s, *cells])


class WavRows:
    """Integers stay integers of 16 bits or more, and all other numbers become float32.

    The header has no length until `finish`, so the file is also valid after a power cut.
    """

    def __init__(self, file: BinaryIO) -> None:
        self._file = file
        self._size = 4
        self._is_float = True

    def begin(self, columns: Sequence[str], rate_hz: float, form: SampleFormat | None) -> None:
        if rate_hz % 1 or len(columns) > CHANNELS_MAX:
            raise DataError(
                f"a WAV file has a whole rate and up to {CHANNELS_MAX} channels, not {rate_hz:g} "
                f"Hz and {len(columns)}; record into a .csv file"
            )
        if form is not None and form.encoding != "float":
            self._size = min(max(2, form.sample_bytes), 4)
            self._is_float = False
        tag = 3 if self._is_float else 1
        rate = int(rate_hz)
        row = self._size * len(columns)
        fields = tag, len(columns), rate, min(rate * row, _UNSET), row, 8 * self._size
        header = _HEADER.pack(b"RIFF", _UNSET, b"WAVE", b"fmt ", 16, *fields, b"data", _UNSET)
        self._file.write(header)

    def write(self, time_s: float, cells: Sequence[str]) -> None:
        try:
            self._file.write(b"".join(self._sample(float(cell)) for cell in cells))
        except ValueError, OverflowError:
            raise DataError(
                f"a WAV file has only samples, not {','.join(cells)[:60]!r}; record into a .csv "
                "file, or skip a value with -, as in names=x,y,z,-"
            ) from None

    def _sample(self, value: float) -> bytes:
        if self._is_float:
            return struct.pack("<f", value)
        top = 1 << 8 * self._size - 1
        return min(round(value * top), top - 1).to_bytes(self._size, "little", signed=True)

    def finish(self) -> None:
        length = self._file.tell() - _HEADER.size
        if 0 < length < _UNSET - _HEADER.size:
            self._file.write(bytes(length % 2))
            for place, size in (4, self._file.tell() - 8), (_HEADER.size - 4, length):
                self._file.seek(place)
                self._file.write(struct.pack("<I", size))
