"""Collect the cells of one column, block by block."""

import math
from collections.abc import Sequence
from typing import Any, Final

import numpy as np
from attrs import define, field, frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.cells.content import is_plain
from gossipfl.data.cells.counts import describe_choice, to_seconds
from gossipfl.data.cells.day_first import DayFirst
from gossipfl.data.cells.moments import read_parts
from gossipfl.data.cells.numbers import (
    FIRST_CELLS,
    FLOAT32_MAX,
    OFFSET_MIN,
    OTHER_MARK,
    Decimal,
    NumberParser,
    find_decimal,
    find_offset,
    unsure_mark,
)
from gossipfl.data.cells.times import (
    UNKNOWN,
    is_open_clock,
    parse_times,
    parse_uniform,
    shown_order,
)
from gossipfl.data.cells.wallclock import are_daily
from gossipfl.data.cells.words import clean_text, is_missing
from gossipfl.data.readers.text.grids import Grid
from gossipfl.data.table import Column

WORDS_MAX: Final = 2**20
# The first cells of a column show whether its unit is usual.
UNIT_CELLS: Final = 100


@frozen(eq=False)
class PlainColumn:
    """A column of a block, with its `plain_numbers` for this decimal mark."""

    grid: Grid
    place: int
    decimal: Decimal
    values: Float64Array
    is_odd: Mask

    def texts(self, most: int | None = None) -> list[str]:
        """The first cells."""
        return self.grid.texts(self.place, slice(most))

    def completed(self, parser: NumberParser) -> Float64Array:
        """The numbers of all cells."""
        odd = np.count_nonzero(self.is_odd)
        if parser.decimal != self.decimal or odd == len(self.is_odd):
            return parser.parse(self.texts())
        if not parser.bare:
            parser.find_bare(self.texts(FIRST_CELLS))
        if odd:
            rows = np.flatnonzero(self.is_odd)
            self.values[rows] = parser.parse(self.grid.texts(self.place, rows))
        return self.values


@define(eq=False)
class Numbers:
    """Numbers minus their offset.

    lane: column of the common matrix that contains them, or None if they are stored separately.
    exact: whether they are stored in float64, without an offset.
    whole: whether 1.512 is 1512, until a mark has shown how thousands are separated.
    """

    lane: int | None
    parser: NumberParser
    offset: float | None = None
    exact: bool = False
    whole: bool = False
    is_new: bool = True
    is_unit_usual: bool = False
    blocks: list[NDArray[Any]] = field(factory=list)

    def is_direct(self, decimal: Decimal) -> bool:
        """Whether further plain numbers with this mark go into the matrix as they are."""
        is_unchanged = self.offset == 0 and self.parser.decimal == decimal and not self.whole
        return is_unchanged and self.lane is not None

    def put(self, cells: Any, lane: NDArray[np.float32] | None) -> None:
        """cells: numbers f64[n], texts, or `PlainColumn`."""
        if isinstance(cells, np.ndarray):
            block = cells
        elif isinstance(cells, PlainColumn):
            may_have_commas = cells.decimal == "," or np.count_nonzero(cells.is_odd)
            if self.whole or (self.is_new and may_have_commas):
                self._find_decimal(cells.texts(None if self.whole else FIRST_CELLS))
            block = cells.completed(self.parser)
        else:
            self._find_decimal(cells)
            block = self.parser.parse(cells)
        # Most blocks need neither an offset nor a limit.
        is_small = np.count_nonzero(np.abs(block) <= OFFSET_MIN) == len(block) > 0
        if self.offset is None and (is_small or np.isfinite(block).any()):
            self.is_unit_usual = bool(self.parser.unit) and _have_units(cells, block)
            self.offset = 0.0 if is_small else find_offset(block)
        if self.offset or not is_small:
            block = np.where(np.abs(block) <= FLOAT32_MAX, block - (self.offset or 0.0), math.nan)
        if lane is None:
            self.blocks.append(block.astype(np.float64 if self.exact else np.float32))  # a copy
        else:
            lane[:] = block

    def _find_decimal(self, cells: Sequence[str]) -> None:
        parser = self.parser
        if self.whole:
            mark = unsure_mark(cells)
            if mark is not None:
                parser.decimal = OTHER_MARK[mark]
                self.whole = False
        elif self.is_new and (parser.decimal == "," or "," in "".join(cells[:FIRST_CELLS])):
            parser.decimal = find_decimal(cells[:FIRST_CELLS]) or parser.decimal
        self.is_new = False

    def column(
        self, name: str, where: str, matrix: NDArray[np.float32], day_first: DayFirst
    ) -> Column:
        if self.lane is None:
            values = np.concatenate(self.blocks) if self.blocks else np.empty(0, np.float32)
        else:
            values = matrix[:, self.lane]
        parser = self.parser
        return Column(
            name=name,
            kind="numbers",
            values=values,
            offset=self.offset or 0.0,
            unit=parser.unit,
            is_unit_rare=bool(parser.unit) and not self.is_unit_usual,
            odd=parser.odd,
            example=parser.example,
        )


def _have_units(cells: Sequence[str] | PlainColumn, numbers: NDArray[Any]) -> bool:
    """Whether most of the first numbers are written with a unit."""
    cells = cells.texts() if isinstance(cells, PlainColumn) else cells
    places = np.flatnonzero(np.isfinite(numbers))[:UNIT_CELLS]
    bare = sum(is_plain(str(cells[place]).replace(",", "")) for place in places)
    return 2 * bare < len(places)


@define(eq=False)
class Words:
    """Distinct words in the order of their first use, and the index of each row's word."""

    blocks: list[NDArray[np.int32]] = field(factory=list)
    index: dict[str, int] = field(factory=dict)

    def put(self, cells: Any) -> None:
        # An array of texts would take as much memory for each cell as for the longest one.
        cells = cells.tolist() if isinstance(cells, np.ndarray) else cells
        codes = {word: self._code(word) for word in sorted(set(cells))}
        self.blocks.append(np.fromiter(map(codes.__getitem__, cells), np.int32, len(cells)))

    def _code(self, word: str) -> int:
        word = clean_text(word)
        if is_missing(word):
            return -1
        if len(self.index) >= WORDS_MAX:
            return self.index.get(word, -1)
        return self.index.setdefault(word, len(self.index))

    def column(
        self, name: str, where: str, matrix: NDArray[np.float32], day_first: DayFirst
    ) -> Column:
        values = np.concatenate(self.blocks) if self.blocks else np.empty(0, np.int32)
        return Column(name=name, kind="words", values=values, words=tuple(self.index))


@define(eq=False)
class Counts:
    """Numbers in full precision, which are converted to seconds at the end."""

    parser: NumberParser
    blocks: list[NDArray[np.float64]] = field(factory=list)
    note: str = ""

    def put(self, cells: Any) -> None:
        if isinstance(cells, PlainColumn):
            cells = cells.completed(self.parser)
        # A copy, because a view would keep all other columns of its block in memory.
        is_parsed = isinstance(cells, np.ndarray)
        self.blocks.append(cells.copy() if is_parsed else self.parser.parse(cells))

    def column(
        self, name: str, where: str, matrix: NDArray[np.float32], day_first: DayFirst
    ) -> Column:
        counts = np.concatenate(self.blocks) if self.blocks else np.empty(0)
        counts[~np.isfinite(counts)] = math.nan
        self.note = describe_choice(name, counts)
        values, utc, count_s = to_seconds(name, counts)
        return Column(name=name, kind="times", values=values, utc=utc, count_s=count_s)


@define(eq=False)
class Times:
    """Seconds, if a block is unambiguous. Others are converted when the whole column is known."""

    blocks: list[NDArray[np.float64] | list[str]] = field(factory=list)
    utc: bool = False
    zone_s: float = 0.0

    def put(self, cells: Any) -> None:
        cells = cells.tolist() if isinstance(cells, np.ndarray) else list(cells)
        if cells and (last := read_parts(cells[-1])) is not None:
            self.zone_s = last.zone_s or 0.0
        found = parse_uniform(cells)
        self.blocks.append(cells if found is None else found[0])
        self.utc = self.utc or (found is not None and found[1])

    def column(
        self, name: str, where: str, matrix: NDArray[np.float32], day_first: DayFirst
    ) -> Column:
        texts = [cell for block in self.blocks if isinstance(block, list) for cell in block]
        (seconds, utc) = parse_times(texts, where, day_first)
        parts = []
        start = 0
        shown, example, is_open = shown_order(texts, seconds)
        for block in self.blocks:
            if isinstance(block, list):
                parts.append(seconds[start : start + len(block)])
                start += len(block)
            else:
                parts.append(block)
        values = np.concatenate(parts) if parts else np.empty(0)
        if texts and all(map(is_open_clock, texts[:: 1 + len(texts) // 200])):
            example = texts[0].strip()
        return Column(
            name=name,
            kind="times",
            zone_s=self.zone_s,
            values=values,
            utc=utc or self.utc,
            daily=are_daily(values),
            day_first=next((each for each in (shown, *day_first) if each is not None), None),
            open_date=is_open and day_first == UNKNOWN,
            example=example,
        )


Collector = Numbers | Words | Counts | Times
