"""Holds many cells as ranges of one buffer, so that NumPy can work on all of them at once."""

from collections.abc import Sequence
from typing import Any, Final

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Mask

Bytes = NDArray[np.uint8]
Offsets = NDArray[np.intp]

# This number of bytes can be read from the start of any cell.
PADDING: Final = 64
# Python is faster than NumPy for fewer cells.
CELLS_MIN: Final = 16
LINE_END: Final = ord("\n")
ZERO: Final = np.uint8(ord("0"))
# Lone surrogates can come from JSON, and from the standard input.
_ERRORS: Final = "surrogatepass"


def encoded(text: str) -> Bytes:
    """The buffer for a text, in UTF-8."""
    return np.frombuffer(text.encode("utf-8", _ERRORS) + bytes(PADDING), np.uint8)


def byte_set(members: bytes) -> Mask:
    """bool[256], a lookup table for these bytes."""
    table = np.zeros(256, np.bool_)
    table[list(members)] = True
    return table


def are_digits(codes: Bytes) -> Mask:
    return codes - ZERO < 10  # smaller codes wrap around


@frozen(eq=False)
class TextArray:
    """An array of cells, with any shape.

    data: see `encoded`.  starts, ends: the range of each cell in it.
    """

    data: Bytes
    starts: Offsets
    ends: Offsets

    @classmethod
    def of(cls, cells: Sequence[str]) -> TextArray:
        data = encoded("\n".join([*cells, ""]))
        ends = np.flatnonzero(data == LINE_END)
        if len(ends) > len(cells):  # some cells contain line ends
            sizes = [len(cell.encode("utf-8", _ERRORS)) + 1 for cell in cells]
            ends = np.cumsum(sizes, dtype=np.intp) - 1
        return cls.between(data, ends)

    @classmethod
    def between(cls, data: Bytes, separators: Offsets) -> TextArray:
        """The cells that end at these places of the buffer."""
        starts = np.zeros_like(separators)
        np.add(separators[:-1], 1, out=starts[1:])
        return cls(data, starts, separators)

    def __len__(self) -> int:
        return len(self.starts)

    def __getitem__(self, index: Any) -> TextArray:
        """The cells that an index of NumPy selects."""
        return TextArray(self.data, self.starts[index], self.ends[index])

    @property
    def lengths(self) -> Offsets:
        """In bytes."""
        return self.ends - self.starts

    def reshape(self, *shape: int) -> TextArray:
        return TextArray(self.data, self.starts.reshape(shape), self.ends.reshape(shape))

    def transposed(self) -> TextArray:
        return TextArray(self.data, self.starts.T, self.ends.T)

    def byte(self, place: int) -> Bytes:
        """A byte of each cell. For shorter cells, it is one of the bytes that follow them."""
        return self.data[place:].take(self.starts)

    def last_byte(self) -> Bytes:
        """For empty cells, it is the byte before them."""
        return self.data.take(self.ends - 1)

    def padded(self, width: int) -> Bytes:
        """u8[n, width], the first bytes of each cell, followed by zeros.  width: up to PADDING."""
        codes = self._windows(width)
        codes *= _first_places(self.lengths, width)
        return codes

    def _windows(self, width: int) -> Bytes:
        """u8[n, width], the bytes from the start of each cell on."""
        count = len(self.data) - width + 1
        windows = np.ndarray(count, f"V{width}", self.data, strides=(1,))
        return windows[self.starts].view(np.uint8).reshape(-1, width)

    def without_leading_blanks(self) -> TextArray:
        """Up to PADDING blanks are removed from each cell."""
        starts = self.starts
        for _ in range(PADDING):
            is_blank = self.data.take(starts) == ord(" ")
            if not is_blank.any() or not (is_blank := is_blank & (starts < self.ends)).any():
                break
            starts = starts + is_blank
        return TextArray(self.data, starts, self.ends)

    def stripped(self) -> TextArray:
        """The same for blanks on both sides."""
        cells = self.without_leading_blanks()
        for _ in range(PADDING):
            is_blank = (cells.last_byte() == ord(" ")) & (cells.starts < cells.ends)
            if not is_blank.any():
                break
            cells = TextArray(self.data, cells.starts, cells.ends - is_blank)
        return cells

    def tolist(self) -> list[str]:
        """The cells of a flat array."""
        lengths = self.lengths
        if len(self) < CELLS_MIN or (width := int(lengths.max()) + 1) > PADDING:
            return self._decoded_singly()
        codes = self._windows(width)
        codes[np.arange(len(self)), lengths] = LINE_END
        joined = codes[_first_places(lengths + 1, width)]
        cells = str(joined[:-1].data, "utf-8", _ERRORS).split("\n")
        # Otherwise some cells contain line ends.
        return cells if len(cells) == len(self) else self._decoded_singly()

    def _decoded_singly(self) -> list[str]:
        ranges = zip(self.starts.tolist(), self.ends.tolist(), strict=True)
        return [str(self.data[start:end].data, "utf-8", _ERRORS) for start, end in ranges]


def _first_places(counts: Offsets, width: int) -> Mask:
    """bool[n, width], which is set in the first `count` places of each row."""
    return np.tri(width + 1, width, -1, np.bool_).take(counts, axis=0, mode="clip")
