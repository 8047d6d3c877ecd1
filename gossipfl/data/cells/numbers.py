"""Parses numbers with decimal commas, thousands separators and units."""

import contextlib
import math
import re
import unicodedata
from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Any, Final, Literal

import numpy as np
from attrs import define, field
from numpy.typing import NDArray

from gossipfl.data.cells.units import conversion, find_unit, stated_unit
from gossipfl.data.cells.words import FLAGS, MISSING_NUMBERS, is_missing

Decimal = Literal[".", ","]
FLOAT32_MAX: Final = float(np.finfo(np.float32).max)
# float32 would lose the differences between larger readings, so these are stored minus an offset.
OFFSET_MIN: Final = 2.0**16
# Number of distinct special cells in a block up to which a lookup table is used. Beyond it, each
# cell is parsed.
SPECIALS_MAX: Final = 8
# This number of cells at the start of a block show how its numbers are written.
FIRST_CELLS: Final = 1000
# Longer cells are not numbers and are not matched against the patterns.
LENGTH_MAX: Final = 400

OTHER_MARK: Final[dict[Decimal, Decimal]] = {".": ",", ",": "."}
# Numbers with only one reading: "2,5", "0,125", "1 234,567" and "1.234.567", but not "1,234".
_SURE: Final = {
    mark: re.compile(
        rf"[-+−]?(?:\d+[{mark}](?:\d{{1,2}}|\d{{4,}})|0[{mark}]\d+|\d{{4,}}[{mark}]\d+"
        rf"|\d{{1,3}}(?:[{other}' ]\d{{2,3}})+[{mark}]\d+|\d{{1,3}}(?:[{other}]\d{{3}}){{2,}})"
    )
    for mark, other in OTHER_MARK.items()
}
# The most frequent of them. Most files then need none of the long patterns.
_USUAL: Final = re.compile(r"-?\d+\.(?:\d{1,2}|\d{4,})")
_MAY_SHOW_POINT: Final = re.compile(r"\.|,\d+,")
# Thousands are separated by blanks, apostrophes or the other mark. In India 12,34,567 is a number.
_GROUPS: Final = {
    mark: re.compile(
        rf"[-+]?[1-9]\d{{0,2}}(?:([ '{other}])\d{{3}}(?:\1\d{{3}})*|(?:{other}\d\d)+{other}\d{{3}})"
        rf"(?:[{mark}]\d*)?"
    )
    for mark, other in OTHER_MARK.items()
}
_UNSURE: Final = re.compile(r"\s*[-+−]?[1-9]\d{0,2}([.,])\d{3}\s*")
_MISSING_AS_WRITTEN: Final = {
    spelling(word): math.nan
    for word in MISSING_NUMBERS
    for spelling in (str.lower, str.upper, str.title, str.capitalize)
}
_WITH_UNIT: Final = re.compile(
    r"(?P<sign>[-+]?)\s*(?P<money>[$£¥€₹₩₺₽]|(?:[A-Z]{3}|Rs\.?|Fr\.?|kr\.?)(?=[\s\d]))?\s*"
    r"(?P<number>[-+]?[\d.,'\s]*\d(?:[eE][-+]?\d+)?)\s*(?P<unit>[^\d\s.,+-][^\d]{0,11}|m3)?"
)
# Degrees, minutes and seconds: 52°30'12"N
_ANGLE: Final = re.compile(
    r"([-+]?\d{1,3}(?:[.,]\d+)?)\s?°(?:\s?(\d{1,2}(?:[.,]\d+)?)\s?['′]?)?"
    r"(?:\s?(\d{1,2}(?:[.,]\d+)?)\s?(?:[\"″]|['′]{2})?)?\s?([NESW]?)"
)


_BARE: Final = re.compile(r"\s*[-+]?(?=.*[1-9])[\d.,' ]*\d\s*")
# Displays write 1.5k for 1500.
_MULTIPLES: Final = {"k": 1e3, "M": 1e6}
_HEXADECIMAL: Final = re.compile(r"0[xX][\da-fA-F]{1,16}")
_DURATION: Final = re.compile(
    r"(?:(\d+)\s*d(?:ays?)?,?\s*)?(?:(\d+)\s*(?:h|hrs?|hours?|std\.?),?\s*)?"
    r"(?:(\d+)\s*m(?:in(?:ute)?s?\.?)?,?\s*)?(?:(\d+)\s*s(?:ec(?:ond)?s?\.?)?)?",
    re.IGNORECASE,
)
_DIGITS = {word: str(int(side)) for word, side in FLAGS.items()}


def find_decimal(cells: Iterable[str]) -> Decimal | None:
    """The decimal mark that these cells use, or None if they are ambiguous."""
    found: Counter[Decimal] = Counter()
    counts = Counter(cells)
    joined = "\n".join(counts)
    is_unopposed = {".": "," not in joined, ",": not _MAY_SHOW_POINT.search(joined)}
    for cell, count in counts.items():
        if any(is_unopposed[mark] for mark in found):
            break
        text = _tidied(cell) if len(cell) <= LENGTH_MAX else ""
        has_mark = "." in text or "," in text
        if _USUAL.fullmatch(text):
            found["."] += count
        elif has_mark and (match := _WITH_UNIT.fullmatch(text)):
            for mark in OTHER_MARK:
                if _SURE[mark].fullmatch(match["number"]):
                    found[mark] += count
    return found.most_common(1)[0][0] if found else None


def unsure_mark(cells: Iterable[str]) -> Decimal | None:
    """The mark in the first cell such as 1,234, which can be 1234 or 1.234."""
    found = (_UNSURE.fullmatch(cell) for cell in cells if len(cell) <= LENGTH_MAX)
    match = next(filter(None, found), None)
    return None if match is None else ("." if match[1] == "." else ",")


def is_grouped(values: NDArray[np.floating[Any]]) -> bool:
    """Whether marks of thousands were taken for decimal marks: 284, 997 and 1.002.

    Such a column has whole numbers from 100 to 999, none above them, and otherwise only numbers
    with three decimals.
    """
    largest = np.nanmax(np.abs(values), initial=0.0)
    if not 100 <= largest < 1000:
        return False
    sizes = np.abs(values[np.isfinite(values)]).astype(np.float64)
    whole = sizes == np.floor(sizes)
    others = sizes[~whole]
    if not others.size or others.min() < 1 or np.unique(sizes[whole & (sizes >= 100)]).size < 3:
        return False
    rest = np.abs(1000 * others - np.round(1000 * others))
    finest = np.abs(100 * others - np.round(100 * others)) > 0.05
    return bool(rest.max() < 0.1 and finest.mean() > 0.7)


def could_group(values: NDArray[np.floating[Any]]) -> bool:
    """Whether the next larger numbers of a column could be the first ones with a mark."""
    largest = np.nanmax(np.abs(values), initial=0.0)
    present = values[np.isfinite(values)]
    return 100 <= largest < 1000 and bool((present == np.floor(present)).all())


def find_offset(values: NDArray[np.float64]) -> float:
    """The number to subtract so that float32 preserves differences between readings. Usually 0."""
    present = values[np.abs(values) <= FLOAT32_MAX]
    if not (np.abs(present) > OFFSET_MIN).any():
        return 0.0
    middle = float(np.median(present))
    return float(round(middle)) if abs(middle) > OFFSET_MIN else 0.0


def parse_plain(text: str, decimal: Decimal) -> float:
    """A number without a unit, or NaN for a missing one. Raises ValueError for other texts."""
    if is_missing(text) or text.strip().lower() in MISSING_NUMBERS:
        return math.nan
    # With decimal commas, a point separates thousands. Python would also accept 1_000.
    if "_" in text or (decimal == "," and "." in text):
        return _rewritten(text, decimal)
    try:
        value = float(text)
    except ValueError:
        return _rewritten(text, decimal)
    return value if abs(value) <= FLOAT32_MAX else math.nan


def _tidied(text: str) -> str:
    """The text with a leading minus sign: accounting programs write -5 as (5), others as 5-."""
    text = text.strip()
    if not text.isascii():
        text = unicodedata.normalize("NFKC", text).replace("\u2212", "-").replace("’", "'")
    if text[:1] == "(" and text[-1:] == ")":
        return f"-{text[1:-1].strip()}"
    return f"-{text[:-1].strip()}" if text[-1:] == "-" and text[:-1] else text


def _rewritten(text: str, decimal: Decimal) -> float:
    text = _tidied(text)
    if "_" in text:
        raise ValueError(text)
    if _GROUPS[decimal].fullmatch(text):
        text = re.sub(f"[ '{OTHER_MARK[decimal]}]", "", text)
    value = float(text.replace(",", "."))
    return value if abs(value) <= FLOAT32_MAX else math.nan


def _angle(text: str) -> float:
    """Degrees of a latitude or longitude, negative in the south and west.

    Raises ValueError for other texts.
    """
    match = _ANGLE.fullmatch(text)
    if match is None or not (match[2] or match[4]):
        raise ValueError(text)
    degrees, *parts = (float((part or "0").replace(",", ".")) for part in match.groups()[:3])
    size = abs(degrees) + parts[0] / 60 + parts[1] / 3600
    return -size if match[4] in ("S", "W") or text[0] == "-" else size


def _duration(text: str) -> float:
    """Seconds of a duration such as 1h 10min.

    Raises ValueError for texts without two such parts.
    """
    match = _DURATION.fullmatch(text)
    if match is None or sum(part is not None for part in match.groups()) < 2:
        raise ValueError(text)
    return sum(
        int(part or 0) * s for part, s in zip(match.groups(), (86_400, 3600, 60, 1), strict=True)
    )


@define
class NumberParser:
    """Parses the cells of one column, block by block.

    decimal: decimal mark of this column.
    unit: unit of the first cell that has one. Other units are converted to it.
    odd: number of cells that are not numbers and count as missing; `example` is the first.
    bare: a cell that is only a number, and not 0.
    """

    decimal: Decimal = "."
    unit: str = ""
    odd: int = 0
    example: str = ""
    bare: str = ""
    # Values of cells that `float` rejects or misinterprets.
    _meant: dict[str, float] = field(factory=_MISSING_AS_WRITTEN.copy)
    _odd_words: set[str] = field(factory=set)

    def parse(self, cells: Sequence[str]) -> NDArray[np.float64]:
        """f64[n], with NaN for cells without a number."""
        self.find_bare(cells)
        return self._parse(cells)

    def find_bare(self, cells: Sequence[str]) -> None:
        self.bare = self.bare or next(filter(_BARE.fullmatch, cells[:FIRST_CELLS]), "")

    def _parse(self, cells: Sequence[str]) -> NDArray[np.float64]:
        text = "\n".join(cells)
        if "_" in text or (self.decimal == "," and "." in text):
            return self._parse_singly(cells)
        plain = text.replace(",", ".").split("\n") if self.decimal == "," and cells else cells
        if len(plain) != len(cells):  # a cell contains a line end
            return self._parse_singly(cells)
        for _ in range(SPECIALS_MAX):
            try:
                # Much faster than a loop, as long as few distinct cells are special.
                numbers = map(float, map(self._meant.get, cells, plain, strict=False))
                values = np.fromiter(numbers, np.float64, len(cells))
            except ValueError:
                self._learn_next(cells, plain)
            else:
                self.odd += sum(map(cells.count, self._odd_words))
                values[np.abs(values) > FLOAT32_MAX] = math.nan
                return values
        return self._parse_singly(cells)

    def _learn_next(self, cells: Sequence[str], plain: Sequence[str]) -> None:
        """Add the first cell that `float` rejects to the lookup table."""
        for cell, text in zip(cells, plain, strict=True):
            if cell not in self._meant:
                try:
                    float(text)
                except ValueError:
                    self._meant[cell] = self._read(cell)
                    return

    def _parse_singly(self, cells: Sequence[str]) -> NDArray[np.float64]:
        known = {cell: self._read(cell) for cell in dict.fromkeys(cells)}
        self.odd += sum(cell in self._odd_words for cell in cells)
        return np.array([known[cell] for cell in cells], np.float64)

    def _read(self, cell: str) -> float:
        """The value of a cell. Cells that are not numbers are counted and give NaN."""
        if len(cell) <= LENGTH_MAX:
            with contextlib.suppress(ValueError):
                return parse_plain(cell, self.decimal)
            with contextlib.suppress(ValueError):
                return self._with_unit(cell)
        self._odd_words.add(cell)
        self.example = self.example or cell
        return math.nan

    def _with_unit(self, cell: str) -> float:
        # A reading such as >400 gives the sensor's limit.
        text = _tidied(cell.strip(" \t;<>≤≥≈~"))
        if text.isalpha():  # each form below has a digit
            raise ValueError(cell)
        if _HEXADECIMAL.fullmatch(text):
            return float(int(text, 16))
        with contextlib.suppress(ValueError):
            return self._converted(_duration(text), "s", cell)
        match = _WITH_UNIT.fullmatch(text)
        if match is None or "°" in text[:-1]:
            with contextlib.suppress(ValueError):
                return _angle(text)
        if match is None:
            raise ValueError(cell)
        value = parse_plain(match["sign"] + match["number"], self.decimal)
        text = (match["unit"] or match["money"] or "").strip()
        if text in _MULTIPLES:
            return value * _MULTIPLES[text]
        unit = find_unit(text) or text
        return self._converted(value, unit, cell) if unit else value

    def _converted(self, value: float, unit: str, cell: str) -> float:
        """The value in the column's unit. Raises ValueError for a unit of another quantity."""
        self.unit = self.unit or unit
        if unit == "m" and self.unit in ("s", "min", "h"):
            unit = "min"
        change = conversion(stated_unit(unit) or unit, stated_unit(self.unit) or self.unit)
        if change is None:
            raise ValueError(cell)
        return value * change[0] + change[1]


class SwitchParser(NumberParser):
    """Takes on, true, yes and open for 1, and their opposites for 0."""

    def parse(self, cells: Sequence[str]) -> NDArray[np.float64]:
        return super().parse([_DIGITS.get(cell.strip().lower(), cell) for cell in cells])
