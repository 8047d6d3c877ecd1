"""Converts all cells that are empty or only a number, such as -21.5 or 1e-3, at once.

The results are those of `float`, bit for bit. `NumberParser` reads the cells that remain.
"""

import math
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.cells.numbers import FLOAT32_MAX, Decimal
from gossipfl.data.cells.text_array import ZERO, Bytes, TextArray, are_digits, byte_set

# float64 holds whole numbers of this many digits exactly. One division by a power of ten then
# gives the correctly rounded number (Clinger, 1990).
DIGITS_MAX: Final = 15
LENGTH_MAX: Final = 32
# The arrays for this number of cells fit into the processor's cache.
STEP: Final = 2**14
_POWERS: Final = np.array([10**exponent for exponent in range(DIGITS_MAX + 1)], np.float64)
_IS_NUMERAL: Final = {mark: byte_set(b"0123456789+-eE" + mark.encode()) for mark in ".,"}


def plain_numbers(cells: TextArray, decimal: Decimal) -> tuple[Float64Array, Mask]:
    """The numbers, with NaN for all other cells, and which of those are not empty.

    Both arrays have the shape of `cells`.
    """
    shape = cells.starts.shape
    cells = cells.reshape(-1)
    values = np.empty(len(cells))
    is_odd = np.empty(len(cells), np.bool_)
    for start in range(0, len(cells), STEP):
        part = slice(start, start + STEP)
        values[part], is_odd[part] = _convert(cells[part].stripped(), decimal)
    return values.reshape(shape), is_odd.reshape(shape)


def _convert(cells: TextArray, decimal: Decimal) -> tuple[Float64Array, Mask]:
    lengths = np.minimum(cells.lengths, LENGTH_MAX + 1).astype(np.uint8)
    values = _short_numbers(cells, lengths, decimal)
    is_odd = np.isnan(values) & (lengths > 0)
    if is_odd.any():
        places = np.flatnonzero(is_odd & (lengths <= LENGTH_MAX) & are_digits(cells.last_byte()))
        found = _long_numbers(cells[places], decimal)
        values[places] = found
        is_odd[places] = np.isnan(found)
    return values, is_odd


def _short_numbers(cells: TextArray, lengths: Bytes, decimal: Decimal) -> Float64Array:
    """Numbers without an exponent and with few digits, or NaN."""
    whole = np.zeros(len(cells))  # all digits, without the mark
    digits = np.zeros(len(cells), np.uint8)
    marks = np.zeros(len(cells), np.uint8)
    decimals = np.zeros(len(cells), np.uint8)
    longest = (lengths * (lengths <= DIGITS_MAX + 2)).max()  # with a sign and a mark
    for place in range(longest):
        codes = cells.byte(place) * (lengths > place)
        is_digit = are_digits(codes).view(np.uint8)
        whole *= 9 * is_digit + 1
        whole += (codes - ZERO) * is_digit
        digits += is_digit
        decimals += is_digit * marks
        marks += codes == ord(decimal)
    first = cells.byte(0)
    is_negative = first == ord("-")
    has_sign = is_negative | (first == ord("+"))
    has_nothing_else = digits + marks + has_sign == lengths
    is_number = has_nothing_else & (marks <= 1) & (digits > 0) & (digits <= DIGITS_MAX)
    whole /= _POWERS.take(decimals, mode="clip")
    whole *= 1 - 2 * is_negative.view(np.int8)
    whole[~is_number] = math.nan
    return whole


def _long_numbers(cells: TextArray, decimal: Decimal) -> Float64Array:
    """Numbers with an exponent or with many digits, or NaN."""
    values = np.full(len(cells), math.nan)
    lengths = cells.lengths
    width = int(lengths.max(initial=1))
    codes = cells.padded(width)
    is_numeral = _IS_NUMERAL[decimal].take(codes)
    places: slice | Mask = slice(None)
    if np.count_nonzero(is_numeral) < lengths.sum():
        places = np.count_nonzero(is_numeral, axis=1) == lengths
    if decimal != ".":
        codes[codes == ord(decimal)] = ord(".")
    try:
        with np.errstate(over="ignore", under="ignore"):
            values[places] = codes.view(f"S{width}")[places, 0].astype(np.float64)
    except ValueError:  # a cell such as 1-2
        return values
    values[np.abs(values) > FLOAT32_MAX] = math.nan
    return values
