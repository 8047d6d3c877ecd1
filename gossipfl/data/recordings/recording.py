"""Opens the file of one recording, whatever its format."""

import os
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from pathlib import Path
from typing import Final

import attrs

from gossipfl.common.arrays import Float32Array
from gossipfl.data.readers.endings import OTHER_AUDIO
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.recordings.wav import (
    CHANNELS_MAX,
    HEADER_BYTES_MAX,
    CompressedWav,
    WavHeader,
    is_wav,
    parse_header,
)
from gossipfl.errors import DataError

# Numbers that are read at a time.
BLOCK: Final = 2**18


@attrs.frozen(kw_only=True, eq=False)
class Recording:
    """A signal with one or more channels.

    rate_hz: rows a second, or 0 if the file has no rate.
    rows: their number. Compressed files can have a few more or less.
    blocks: reads all rows as f32[n, channels], a part at a time. Raises DataError.
    names: of the channels, if the file has any.
    columns: of a capture, the same, or else names by position.
    doubts: a column of a capture -> why it is no channel, or probably should not be one.
    origin: of the rate of a capture.
    is_audio: whether its samples end at -1 and 1.
    notes: remarks for the user.
    blocks_from: like `blocks` from a row on, if the format allows that while the file grows.
    seek: the same for other formats that need not be read from the start.
    """

    path: Path
    rate_hz: float
    channels: int
    rows: int
    blocks: Callable[[], Iterator[Float32Array]]
    names: tuple[str, ...] = ()
    columns: tuple[str, ...] = ()
    doubts: Mapping[str, str] = attrs.field(factory=dict)
    origin: str = ""
    is_audio: bool = True
    notes: tuple[str, ...] = ()
    blocks_from: Callable[[int], Iterator[Float32Array]] | None = None
    seek: Callable[[int], Iterator[Float32Array]] | None = None


def open_audio(path: Path) -> Recording:
    """Reads the header. The content decides on the format, not the name. Raises DataError."""
    with file_errors(path), path.open("rb") as file:
        data, size = file.read(4096), os.fstat(file.fileno()).st_size
        if not data.strip(b"\0"):
            raise DataError(f"{path}: is empty; delete it")
        if data.lstrip().startswith((b"<", b"{", b"version https://git-lfs")):
            raise DataError(f"{path}: is a web page or other text; download the recording again")
        if not is_wav(data):
            return _open_other(path)
        try:
            while (header := parse_header(data)) is None:
                more = file.read(len(data)) if len(data) <= HEADER_BYTES_MAX else b""
                if not more:
                    raise DataError("ends before its first sample")
                data += more
        except CompressedWav:
            return _open_other(path)
        except DataError as error:
            raise DataError(f"{path}: {error}; record it again, or delete it") from None
    return _open_wav(path, header, size)


def _open_wav(path: Path, header: WavHeader, size: int) -> Recording:
    form = header.format
    there = size - header.start
    notes: tuple[str, ...] = ()
    length = there if header.length is None else header.length
    if length > there + 64:  # some writers count the header too
        notes = ("cut off before the end that the header names",)
    elif header.end <= header.start + length < size - 1 and not _has_chunk(path, header):
        length = there  # the recorder lost power after it last updated the header
    rows = min(length, there) // form.row_bytes
    blocks = partial(_wav_blocks, path, header, rows)
    return Recording(
        path=path,
        rate_hz=form.rate_hz,
        channels=form.channels,
        rows=rows,
        blocks=blocks,
        is_audio=form.encoding != "float",
        notes=notes,
        blocks_from=blocks,
    )


def _has_chunk(path: Path, header: WavHeader) -> bool:
    """Whether a tag follows the samples, although the header does not count it."""
    with file_errors(path), path.open("rb") as file:
        file.seek(header.start + (header.length or 0))
        name = file.read(5).removeprefix(b"\0")
    return name.upper().startswith((b"LIST", b"ID3", b"TAG", b"CUE ", b"APET", b"GUAN", b"JUNK"))


def _wav_blocks(path: Path, header: WavHeader, rows: int, start: int = 0) -> Iterator[Float32Array]:
    form = header.format
    step = BLOCK // form.channels
    with file_errors(path), path.open("rb") as file:
        file.seek(header.start + start * form.row_bytes)
        for first in range(start, rows, step):
            yield form.decode(file.read(min(step, rows - first) * form.row_bytes))


def _open_other(path: Path) -> Recording:
    convert = f"convert it: ffmpeg -i {path.name!r} {path.stem + '.pcm.wav'!r}"
    try:
        import soundfile
    except ImportError, OSError:  # OSError: without libsndfile
        remedy = convert if path.suffix.lower() in OTHER_AUDIO else ""
        remedy = remedy or "pip install 'gossipfl[audio]', or convert it to WAV"
        raise DataError(f"{path}: is no uncompressed WAV file; {remedy}") from None

    def blocks(start: int = 0) -> Iterator[Float32Array]:
        try:
            with soundfile.SoundFile(os.fsencode(path)) as file:
                if start:
                    file.seek(start)
                while len(block := file.read(BLOCK // file.channels, "float32", always_2d=True)):
                    yield block
        except soundfile.SoundFileError:
            raise DataError(f"{path}: is damaged; {convert}") from None

    try:
        found = soundfile.info(os.fsencode(path))
    except soundfile.SoundFileError:
        fault = "" if path.suffix.lower() in OTHER_AUDIO else "is damaged, or "
        raise DataError(f"{path}: {fault}its format cannot be read; {convert}") from None
    if found.channels > CHANNELS_MAX:
        raise DataError(f"{path}: has more than {CHANNELS_MAX} channels; save fewer")
    rate_hz = float(found.samplerate)
    return Recording(
        path=path,
        rate_hz=rate_hz,
        channels=found.channels,
        rows=found.frames,
        blocks=blocks,
        seek=blocks,
    )
