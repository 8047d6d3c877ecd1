"""The header and the samples of WAV files. Works on bytes, so also on a stream."""

import struct
from functools import cache
from typing import Final, Literal

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array
from gossipfl.data.windows import RATE_MAX_HZ
from gossipfl.errors import DataError

Encoding = Literal["signed", "unsigned", "float", "mu-law", "a-law"]
MARKS: Final = (b"RIFF", b"RIFX", b"RF64", b"BW64")
# Chunks before the samples can hold pictures.
HEADER_BYTES_MAX: Final = 16 * 2**20
CHANNELS_MAX: Final = 128
EXTENSIBLE: Final = 0xFFFE
ENCODINGS: Final[dict[int, Encoding]] = {1: "signed", 3: "float", 6: "a-law", 7: "mu-law"}
CODECS: Final = {2: "Microsoft ADPCM", 0x11: "IMA ADPCM", 0x31: "GSM", 0x50: "MP2", 0x55: "MP3"}
SIZES: Final = {
    "signed": (1, 2, 3, 4, 8),
    "unsigned": (1,),
    "float": (4, 8),
    "mu-law": (1,),
    "a-law": (1,),
}
# Lengths that programs write if they cannot seek back: ffmpeg, arecord, sox and GStreamer.
# Some round them down to whole rows.
UNSET: Final = (0, 0xFFFFFFFF, 0x80000000, 0x7FFFFFFF, 0x7FFFF000, 0x7FFF0000)


class CompressedWav(DataError):
    """A WAV file with another codec, such as ADPCM."""


@attrs.frozen(kw_only=True)
class SampleFormat:
    """Interleaved samples. A row has one sample of each channel. Raises DataError.

    unused_bits: at the upper end of each integer.
    """

    rate_hz: float
    channels: int
    encoding: Encoding
    sample_bytes: int
    is_big_endian: bool = False
    unused_bits: int = 0

    def __attrs_post_init__(self) -> None:
        if not (1 <= self.channels <= CHANNELS_MAX and 0 < self.rate_hz <= RATE_MAX_HZ):
            raise DataError(f"{self.channels} channels at {self.rate_hz:g} Hz cannot be right")
        if self.sample_bytes not in SIZES[self.encoding]:
            raise DataError(f"{self.encoding} samples of {self.sample_bytes} bytes cannot be read")

    @property
    def row_bytes(self) -> int:
        return self.channels * self.sample_bytes

    def decode(self, data: bytes) -> Float32Array:
        """f32[rows, channels] of the whole rows in `data`. Integers are scaled to -1 .. 1.

        Floats stay as they are, so they can be NaN or infinite.
        """
        size = self.sample_bytes
        order = ">" if self.is_big_endian else "<"
        raw: NDArray[np.uint8] = np.frombuffer(
            data, np.uint8, len(data) - len(data) % self.row_bytes
        )
        if size == 1:
            samples = _byte_values(self.encoding)[raw]
        elif self.encoding == "float":
            with np.errstate(over="ignore", invalid="ignore"):
                samples = raw.view(f"{order}f{size}").astype(np.float32)
        else:
            if size == 3:
                wide = np.zeros((len(raw) // 3, 4), np.uint8)
                first = int(not self.is_big_endian)
                wide[:, first : first + 3] = raw.reshape(-1, 3)
                raw = wide
                size = 4
            samples = (raw.view(f"{order}i{size}") << self.unused_bits).astype(np.float32)
            samples *= np.float32(2.0 ** (1 - 8 * size))
        return samples.reshape(-1, self.channels)


@attrs.frozen
class WavHeader:
    """start: bytes before the first sample.  length: bytes of all samples, or None if unset.

    end: length of the whole file according to the header.
    """

    format: SampleFormat
    start: int
    length: int | None
    end: int

    @property
    def has_trailer(self) -> bool:
        """Whether the header counts chunks that follow the samples."""
        return self.length is not None and self.end >= self.start + self.length + 8


def is_wav(data: bytes) -> bool:
    """Whether a WAV file begins with these bytes. It takes 12 to tell."""
    return data[:4] in MARKS and data[8:12] == b"WAVE"


def parse_header(data: bytes) -> WavHeader | None:
    """The header at the start of a file or a stream, or None if more bytes are needed.

    Raises DataError without the name of the source.
    """
    if len(data) < 12:
        return None
    if not is_wav(data):
        raise DataError("does not begin like a WAV file")
    order = ">" if data[:4] == b"RIFX" else "<"
    place = 12
    found = None
    long_length = None
    (total,) = struct.unpack_from(f"{order}I", data, 4)
    while place + 9 <= len(data) or data[place : place + 8][:-4] == b"data":
        # A chunk of odd length is followed by a zero, which some writers omit.
        place += data[place] == 0
        name, size = struct.unpack_from(f"{order}4sI", data, place)
        place += 8
        if name == b"data":
            if found is None:
                raise DataError("has no format before its samples")
            is_unset = any(0 <= each - size < found.row_bytes for each in UNSET)
            length = long_length or (None if is_unset else size)
            return WavHeader(found, place, length, total + 8)
        if not name.isascii() or min(name) < ord(" ") or place + size > HEADER_BYTES_MAX:
            raise DataError("has a damaged header")
        if place + size > len(data):
            return None
        if name == b"fmt ":
            found = _format(data[place : place + size], order)
        elif name == b"ds64" and size >= 16:
            total, long_length = struct.unpack_from("<QQ", data, place)
        place += size
    return None


def _format(chunk: bytes, order: str) -> SampleFormat:
    if len(chunk) < 16:
        raise DataError("has a damaged header")
    tag, channels, rate_hz, _, row_bytes, bits = struct.unpack_from(f"{order}HHIIHH", chunk)
    if tag == EXTENSIBLE and len(chunk) >= 28:
        # The tag is the first field of a GUID. In RIFX, sox writes it into the other half.
        tag = max(struct.unpack_from(f"{order}HH", chunk, 24))
    if tag not in ENCODINGS:
        raise CompressedWav(
            f"is compressed with {CODECS.get(tag, f'codec {tag:#x}')}; put "
            "`ffmpeg -i - -f wav -` into the pipe"
        )
    size = -(-bits // 8)
    # Firmware often has a wrong row length. It only counts for 24 bits in 4 bytes, as in
    # `arecord -f S24_LE`, which uses the lower three. Files that use the upper three say 32 bits.
    is_padded = size == 3 and row_bytes == 4 * channels
    return SampleFormat(
        rate_hz=float(rate_hz),
        channels=channels,
        encoding="unsigned" if tag == size == 1 else ENCODINGS[tag],
        sample_bytes=size + is_padded,
        unused_bits=8 * is_padded,
        is_big_endian=order == ">",
    )


@cache
def _byte_values(encoding: Encoding) -> Float32Array:
    """f32[256]: what each byte stands for. ITU-T G.711 defines the two laws."""
    codes = np.arange(256)
    if encoding in ("signed", "unsigned"):
        return (((codes ^ 128 if encoding == "signed" else codes) - 128) / 128).astype(np.float32)
    bits = codes ^ (0xFF if encoding == "mu-law" else 0x55)
    step = bits & 15
    power = bits >> 4 & 7
    if encoding == "mu-law":
        size = ((8 * step + 132) << power) - 132
    else:
        size = np.where(power, (8 * step + 132) << power, 16 * step + 8)
    samples: Float32Array = (np.where(codes & 128, size, -size) / 32768).astype(np.float32)
    return samples
