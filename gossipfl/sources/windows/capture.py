"""Records the rows of a stream with the times that its rate gives them."""

import csv
import io
import struct
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import BinaryIO, Final, NamedTuple, Protocol, TextIO, cast

import numpy as np

from gossipfl.data.cells.content import is_plain
from gossipfl.data.recordings.captures import channel_names
from gossipfl.data.recordings.wav import CHANNELS_MAX, MARKS, SampleFormat
from gossipfl.data.records.lines.samples import (
    NO_TEXT,
    VECTOR_MAX,
    SampleLines,
    advise_sender,
    kept_places,
)
from gossipfl.errors import DataError
from gossipfl.sources.windows.address import RAW_EXAMPLE, StreamAddress
from gossipfl.sources.windows.pace import FIRST_S, LATER_S, Pace
from gossipfl.sources.windows.pcm import Gap, RawDecoder, WavDecoder

# Seconds and lines for which rows wait, until their rate and their usual form are known.
WAITING_S = FIRST_S + LATER_S + 1
WAITING_LINES = 200_000
# Damaged lines from which a stream without usual ones is refused at once.
DAMAGED_MAX = 100
WAV_ENDINGS: Final = (".wav", ".wave")
_UNSET: Final = 0xFFFFFFFF
_HEADER: Final = struct.Struct("<4sI4s4sIHHIIHH4sI")


class _Form(NamedTuple):
    names: tuple[str, ...]
    are_numbers: tuple[bool, ...]


class LineCapture:
    """rows: number of those written.  skipped: rows that are damaged, or of an unusual form.

    columns, left_out: names of the values that are written, and of the others.
    is_wide: the values have no names, and are more than a row usually has.
    """

    def __init__(
        self,
        address: StreamAddress,
        file: TextIO | Rows,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._address = address
        self._clock = clock
        self._writer = CsvRows(file) if isinstance(file, io.TextIOBase) else cast(Rows, file)
        self.pace, self.rate_hz, self.rows, self.skipped = Pace(), address.rate_hz, 0, 0
        self._lines = SampleLines(is_lossy=address.port is not None)
        self._waiting: list[tuple[float, _Form, list[str]]] = []  # with the pause before each
        self._headers: dict[int, tuple[str, ...]] = {}  # by their number of names
        self._form: _Form | None = None
        self._places: list[int] = []
        self._first_s = 0.0
        self._last_s = 0.0
        self._steps = -1
        self.columns, self.left_out = list[str](), dict[str, None]()
        self._damaged = 0
        self._fault = ""
        self._is_stated = bool(address.rate_hz)
        self.is_wide = False
        self._raw: RawDecoder | WavDecoder | None = None
        if address.pcm is not None:
            places = kept_places(address.names)
            self._raw = RawDecoder(address.pcm, is_lossy=address.port is not None, places=places)
        self._format: SampleFormat | None = address.pcm

    @property
    def has_rows(self) -> bool:
        """Whether any have arrived."""
        return bool(self.rows or self._waiting)

    def _parse(self, content: bytes) -> Iterator[tuple[_Form, list[str]]]:
        lines = [*self._lines.feed(content)]
        if not lines and b"\0" in self._lines.rest:
            self._damaged += 1
        for text, values in lines:
            if values is None:
                self._damaged += bool(text)
                if text not in ("", NO_TEXT):
                    self._fault = f"lines that {text}. {advise_sender(text)}"
                continue
            names, rows, rate_hz, beside, _ = values
            if rate_hz and not self._address.rate_hz:
                if self._is_stated and rate_hz != self.rate_hz:
                    raise DataError(
                        f"{self._address.place} has changed from {self.rate_hz:g} to {rate_hz:g} "
                        "Hz; record each rate into a file of its own"
                    )
                self.rate_hz = rate_hz
                self._is_stated = True
            if len(self.left_out) < 100:
                self.left_out |= dict.fromkeys(beside)
            for row in rows:
                form = _Form(names, tuple(map(is_plain, cells := [x.strip() for x in row])))
                if any(form.are_numbers):
                    yield form, cells
                elif (
                    not names
                    and " " not in text.replace(", ", ",")
                    and all(map(str.isidentifier, cells))
                ):
                    self._headers[len(cells)] = tuple(cells)

    def _samples(self, raw: RawDecoder, content: bytes) -> Iterator[tuple[_Form, list[str]]]:
        address = self._address
        if address.topic and address.pcm and len(content) % address.pcm.row_bytes:
            raise DataError(
                f"{address.place}: a message has {len(content):,} bytes, which are no whole rows "
                f"of {address.pcm.row_bytes}; check pcm= and channels=, or send lines or JSON"
            )
        for block in raw.feed(content):
            if isinstance(block, Gap) and address.port is not None:
                self.skipped += 1
                continue
            # The bytes of a small integer are a denormal float.
            if isinstance(block, Gap) or (np.abs(block.rows[block.rows != 0]) < 1e-37).any():
                raise DataError(
                    f"{address.place}: some values are no floats; check pcm=, or skip a field "
                    "such as a counter with -, as in names=-,x,y,z"
                )
            form = _Form((), (True,) * block.rows.shape[1])
            yield from ((form, cells) for cells in block.rows.astype(str).tolist())

    def _sound(self, wav: WavDecoder, content: bytes) -> Iterator[tuple[_Form, list[str]]]:
        try:
            blocks = [each for each in wav.feed(content) if not isinstance(each, Gap)]
        except DataError as error:
            raise DataError(f"{self._address.place} {error}") from None
        for block in blocks:
            if self._is_stated and block.rate_hz != self.rate_hz:
                raise DataError(
                    f"{self._address.place} has {block.rate_hz:g} Hz, not {self.rate_hz:g}; leave "
                    "out rate=, or record each rate into a file of its own"
                )
            self.rate_hz = block.rate_hz
            self._is_stated = True
            self._format = wav.format
            rows = block.rows
            form = _Form(channel_names(rows.shape[1]), (True,) * rows.shape[1])
            yield from ((form, cells) for cells in rows.astype(str).tolist())

    def _check_text(self) -> None:
        if self._form is None and self._damaged > len(self._waiting):
            self._waiting = []
            self._damaged = 0
            address = self._address
            baud = "Set the device's rate, such as ?baud=115200. " * (address.port is not None)
            binary = (
                f"bytes that are no text. {baud}Describe raw samples with '{RAW_EXAMPLE}', or "
                "structs whose fields have one size with '?pcm=f32le&rate=1000&names=-,x,y,z', "
                "where - skips a field. Send other structs as lines or JSON."
            )
            raise DataError(f"{address.place} sends {(self._fault or binary).rstrip('.')}")

    def take(self, content: bytes) -> None:
        """content: b"" at the end. Raises DataError."""
        if not (self._first_s or self._damaged) and content[:4] in MARKS and b"WAVE" in content:
            self._raw = WavDecoder()
        if isinstance(self._raw, WavDecoder):
            found = [*self._sound(self._raw, content)]
        else:
            found = [*(self._samples(self._raw, content) if self._raw else self._parse(content))]
        if self._damaged >= DAMAGED_MAX:
            self._check_text()
        if not found:
            return
        now_s = self._clock()
        is_stated = self._is_stated
        is_late = self.pace.is_after_pause(len(found), now_s, self.rate_hz, is_stated=is_stated)
        pause_s = now_s - self._last_s if is_late else 0.0
        self._waiting += [(0.0 if at else pause_s, *each) for at, each in enumerate(found)]
        self._first_s = self._first_s or now_s
        self._last_s = now_s
        if self._form or now_s - self._first_s >= WAITING_S or len(self._waiting) > WAITING_LINES:
            self.flush()

    def flush(self) -> None:
        """Writes the rows that wait. Raises DataError."""
        self._check_text()
        waiting = self._waiting
        self._waiting = []
        if waiting and self._form is None:
            self._begin(Counter(form for _, form, _ in waiting).most_common(1)[0][0])
        if self._form is not None:
            self.skipped, self._damaged = self.skipped + self._damaged, 0
        for pause_s, form, cells in waiting:
            self._steps += round(pause_s * self.rate_hz)
            if form != self._form:
                self.skipped += 1
                continue
            self._steps, self.rows = self._steps + 1, self.rows + 1
            time_s = round(self._steps / self.rate_hz, 9)
            self._writer.write(time_s, [cells[place] for place in self._places])

    def _begin(self, form: _Form) -> None:
        measured_hz = 0.0 if self.pace.is_replay else float(f"{self.pace.measured_hz:.3g}")
        self.rate_hz = self.rate_hz or measured_hz
        count = len(form.are_numbers)
        if not self.rate_hz:
            raise DataError(
                f"{self._address.place}: the rate could not be measured. Record a live signal for "
                "at least 3 s, or add ?rate=HZ to the address"
            )
        given = self._address.names
        if isinstance(self._raw, RawDecoder):
            given = tuple(given[place] for place in kept_places(given))
        names = given or form.names or self._headers.get(count)
        self.is_wide = not (names or self._raw) and count > VECTOR_MAX
        names = names or tuple(
            f"column{at}" if is_value else "label"
            for at, is_value in enumerate(form.are_numbers, 1)
        )
        if len(names) != count:
            raise DataError(
                f"{self._address.place}: rows have {count} values, but names= has {len(names)}; "
                "name each of them, and skip one with -"
            )
        self._form = form
        # A counter is no channel, and the rate gives the time.
        self._places = kept_places(names)
        self.columns = [names[place] for place in self._places]
        unnamed = "" if given else "a value without a name"
        others = (unnamed if name == "-" else name for name in names if name not in self.columns)
        self.left_out |= dict.fromkeys(filter(None, others))
        self._writer.begin(self.columns, self.rate_hz, self._format)


class Rows(Protocol):
    """Where the rows of a recorded stream go: into a CSV or a WAV file.

    Its methods raise DataError and OSError.
    """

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
