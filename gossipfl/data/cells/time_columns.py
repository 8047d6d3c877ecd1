"""Parses the dates and times of a whole column into their parts.

One cell is parsed with the patterns. All cells that are written like it have their numbers in the
same places, where NumPy reads them at once.
"""

from collections.abc import Sequence
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Mask
from gossipfl.data.cells.moments import Parts, Span, find_fields, read_parts
from gossipfl.data.cells.text_array import CELLS_MIN, PADDING, ZERO, Bytes, TextArray, are_digits

# An array of `Parts`, which are all zero for cells that are no times.
Moments = NDArray[np.void]
_MOMENT: Final = np.dtype(
    [
        ("seconds", np.float64),
        ("zone_s", np.float32),
        ("date", np.int16, 3),
        ("is_time", np.bool_),
        ("has_date", np.bool_),
        ("has_zone", np.bool_),
        ("is_named", np.bool_),
        ("is_dotted", np.bool_),
    ]
)
STEP: Final = 2**14
# 3/4/2025 7:00 AM has 16 forms, and the names of days and months make more.
FORMS_MAX: Final = 256


def read_moments(cells: Sequence[str]) -> Moments:
    """`read_parts` of each cell."""
    moments = np.zeros(len(cells), _MOMENT)
    for start in range(0, len(cells), STEP):
        part = cells[start : start + STEP]
        found = moments[start : start + STEP]
        if len(part) >= CELLS_MIN:
            _read_forms(part, found)
        others = np.flatnonzero(~found["is_time"])
        texts = [part[place] for place in others.tolist()]
        known = {text: _fields(read_parts(text)) for text in set(texts)}
        found[others] = np.array([known[text] for text in texts], _MOMENT)
    return moments


def _fields(parts: Parts | None) -> tuple[object, ...]:
    """The fields of a moment."""
    if parts is None:
        return 0.0, 0.0, (0, 0, 0), False, False, False, False, False
    has_date = parts.date is not None
    has_zone = parts.zone_s is not None
    flags = True, has_date, has_zone, parts.named, parts.divider.startswith(".")
    return parts.seconds, parts.zone_s or 0.0, parts.date or (0, 0, 0), *flags


def _read_forms(cells: Sequence[str], out: Moments) -> None:
    """Fills in the cells with frequent forms."""
    texts = TextArray.of(cells).stripped()
    lengths = texts.lengths
    width = min(int(lengths.max(initial=1)), PADDING)
    codes = texts.padded(width)
    # The form of a cell is its text with zeros for all digits.
    forms = (codes - (codes - ZERO) * are_digits(codes)).view(f"S{width}")[:, 0]
    left = np.flatnonzero((lengths > 0) & (lengths <= width) & (texts.last_byte() > 0))
    for _ in range(FORMS_MAX):
        if len(left) < CELLS_MIN:
            return
        example = cells[left[0]].strip(" ")
        is_alike = forms[left] == forms[left[0]]
        spans = find_fields(example) if example.isascii() else None
        parts = read_parts(example)
        if spans is not None and parts is not None:
            is_alike &= _have_same_zone(codes[left], max(end for _, end in spans))
            places = left[is_alike]
            out[places] = _read_like(codes[places], example, spans, parts)
        left = left[~is_alike]


def _have_same_zone(codes: Bytes, start: int) -> Mask:
    """Which cells end like the first one, from this place on."""
    return np.asarray((codes[:, start:] == codes[0, start:]).all(axis=1))


def _read_like(codes: Bytes, example: str, spans: Sequence[Span], parts: Parts) -> Moments:
    """The moments of cells u8[n, width] with the form of an example."""
    moments = np.full(len(codes), np.array(_fields(parts), _MOMENT))
    *date, hour, minute, second, fraction, half = spans
    hours = _number(codes, hour)
    if letter := example[slice(*half)]:
        hours = hours % 12 + 12 * (letter in "pP")
    whole = 3600 * hours + 60 * _number(codes, minute) + _number(codes, second)
    moments["seconds"] = whole + _number(codes, fraction) / 10 ** (fraction[1] - fraction[0])
    if parts.date is not None:
        first, middle, last = date
        is_month_first = not example[first[0]].isdecimal()  # Mar 3, 2025
        moments["date"][:, 0] = _number(codes, middle if is_month_first else first)
        moments["date"][:, 2] = _number(codes, last)
        if not parts.named:
            numbers = _number(codes, middle)
            moments["date"][:, 1] = numbers
            moments["is_time"] = (numbers >= 1) & (numbers <= 31)
    return moments


def _number(codes: Bytes, span: Span) -> NDArray[np.int32]:
    """The whole number at this place of each cell. It has up to 9 digits."""
    number = np.zeros(len(codes), np.int32)
    for place in range(*span):
        number *= 10
        number += codes[:, place] - ZERO
    return number
