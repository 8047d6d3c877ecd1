"""Decodes the bytes of a stream of binary samples: WAV, or raw PCM."""

import re
from collections.abc import Iterator, Sequence
from typing import Final, Protocol

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array
from gossipfl.data.recordings.units import Change
from gossipfl.data.recordings.wav import MARKS, SampleFormat, is_wav, parse_header
from gossipfl.data.recordings.windows import SAMPLE_MAX

_HEADER: Final = re.compile(b"(?:%s)....WAVE" % b"|".join(MARKS), re.DOTALL)
_TAGS: Final = (b"LIST", b"ID3", b"TAG", b"CUE ", b"JUNK", b"BEXT", b"IXML", b"SMPL", b"GUAN")
# Rows in which the borders of samples are checked at a time.
PIECE_ROWS: Final = 128
# Samples that are read at wrong borders are noise, and at least this many times rougher.
ROUGHER: Final = 4


@frozen(eq=False)
class Block:
    """Successive rows f32[n, channels] of a stream.

    rate_hz: as a header or the user states it, or 0.
    labels: of each row, if the stream has any. "" is none.
    is_audio: whether samples end at -1 and 1.
    is_whole: they are one window, so their arrival says nothing about their rate.
    """

    rows: Float32Array
    rate_hz: float = 0.0
    labels: Sequence[str] = ()
    is_audio: bool = False
    is_whole: bool = False


@frozen
class Gap:
    """The next rows do not continue the former ones.

    cause: such as "damaged lines". Empty if nothing was lost.
    is_end: a whole recording ends here.
    """

    cause: str = ""
    is_end: bool = False


class Decoder(Protocol):
    def feed(self, content: bytes) -> Iterator[Block | Gap]:
        """content: b"" at the end. Raises DataError if the rest cannot be read."""


def _decoded(
    form: SampleFormat, content: bytes, places: Sequence[int] = (), changes: Sequence[Change] = ()
) -> Iterator[Block | Gap]:
    rows = form.decode(content)
    rows = rows[:, places] if places else rows
    if len(changes) == rows.shape[1]:
        factors, offsets = np.array(changes, np.float32).T
        rows = np.where(np.abs(rows) < SAMPLE_MAX, rows, np.nan) * factors + offsets
    if not (np.abs(rows) < SAMPLE_MAX).all():
        yield Gap("samples that are no numbers")
    elif len(rows):
        yield Block(rows, form.rate_hz, is_audio=form.encoding != "float")


class WavDecoder:
    """A header can lack the length, and another one can follow at any place.

    arecord writes one after 2 GB, and so does a loop that restarts it.
    """

    def __init__(self) -> None:
        self._rest = b""
        self._form: SampleFormat | None = None
        self._left: int | None = None  # bytes that the header announces
        self._is_tag = self._has_trailer = False

    @property
    def format(self) -> SampleFormat | None:
        """According to the latest header."""
        return self._form

    def feed(self, content: bytes) -> Iterator[Block | Gap]:
        self._rest += content
        while True:
            if self._form is None or is_wav(self._rest):
                if (header := parse_header(self._rest)) is None:
                    return
                if self._form is not None:
                    yield Gap(is_end=self._left == 0)
                self._form = header.format
                self._left = header.length
                self._is_tag = False
                self._rest = self._rest[header.start :]
                self._has_trailer = header.has_trailer
            following = _HEADER.search(self._rest)
            end = following.start() if following else len(self._rest)
            if content and not following:  # the last bytes can begin a header
                ends = {at: self._rest[at : at + 4] for at in range(max(0, end - 11), end)}
                begun = (at for at, x in ends.items() if any(m.startswith(x) for m in MARKS))
                end = next(begun, end)
            yield from self._samples(self._form, end, is_last=bool(following) or not content)
            if following is None:
                break
        if not content and self._left == 0:
            yield Gap(is_end=True)

    def _is_chunk(self, name: bytes) -> bool:
        return self._has_trailer and name[:4].replace(b" ", b"").isalnum()

    def _samples(self, form: SampleFormat, end: int, *, is_last: bool) -> Iterator[Block | Gap]:
        while end > 0 and not self._is_tag:
            if self._left == 0:
                if end < 5 and not is_last:
                    return
                name = self._rest[:5].removeprefix(b"\0").upper()
                self._is_tag = end < 5 or name.startswith(_TAGS) or self._is_chunk(name)
                # Python's `wave` announces only the first samples that it writes to a pipe.
                self._left = 0 if self._is_tag else None
                continue
            size = end if self._left is None else min(end, self._left)
            if size != self._left and not is_last:
                size -= size % form.row_bytes
            if not size:
                return
            yield from _decoded(form, self._rest[:size])
            self._rest = self._rest[size:]
            end = end - size
            self._left = None if self._left is None else self._left - size
        self._rest = self._rest[end:]


class RawDecoder:
    """Samples of a stated format."""

    def __init__(
        self,
        form: SampleFormat,
        *,
        is_lossy: bool,
        places: Sequence[int] = (),
        changes: Sequence[Change] = (),
    ) -> None:
        """is_lossy: bytes can be lost, and the first one can be from the middle of a sample.

        places: of the channels to keep, or () for all.  changes: to their units, if any.
        """
        self._places = [*places]
        self._changes = changes
        self._form = form
        self._rest = b""
        self._aligns = is_lossy and form.sample_bytes > 1
        self._held = b""  # bytes are lost in it if the next piece has other borders

    def feed(self, content: bytes) -> Iterator[Block | Gap]:
        form = self._form
        rest = self._rest + content
        if not self._aligns:
            self._rest = rest[len(rest) - len(rest) % form.row_bytes :]
            yield from _decoded(form, rest, self._places, self._changes)
            return
        size = PIECE_ROWS * form.row_bytes
        at = 0
        while len(rest) - at >= size + form.sample_bytes:
            pieces = [rest[at + shift : at + shift + size] for shift in range(form.sample_bytes)]
            roughness = [_roughness(form.decode(each)) for each in pieces]
            shift = int(np.argmin(roughness))
            if roughness[0] > ROUGHER * roughness[shift]:
                yield Gap("lost bytes")
                at = at + shift + size
                self._held = b""
            else:
                yield from _decoded(form, self._held, self._places, self._changes)
                self._held, at = pieces[0], at + size
        self._rest = rest[at:]


def _roughness(rows: Float32Array) -> float:
    rows = np.clip(np.nan_to_num(rows, nan=SAMPLE_MAX), -SAMPLE_MAX, SAMPLE_MAX)
    return float(np.abs(np.diff(rows, axis=0)).mean())
