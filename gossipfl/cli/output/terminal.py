"""Consoles and tables for text that comes from files and from other devices."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any, Final

from rich.console import Console, ConsoleOptions, RenderResult
from rich.measure import Measurement, measure_renderables
from rich.table import Column, Table

# Spaces between two columns.
_GAP: Final = 2
_UNLIMITED: Final = 10_000


def make_console(**options: Any) -> Console:
    """A console that prints every string as it is, also `flow [l/min]` and `:warning:`.

    Styles need `Text` or the argument `style`.  options: those of `Console`.
    """
    return Console(markup=False, emoji=False, **options)


def make_table(left: Sequence[str], right: Sequence[str] = (), **options: Any) -> Table:
    """A table without lines.  left, right: headings by their side.  options: of all columns."""
    words = (Column(each, **options) for each in left)
    numbers = (Column(each, justify="right", **options) for each in right)
    return UncutTable(*words, *numbers)


class UncutTable(Table):
    """A table without lines that loses no character on a narrow terminal.

    Cells wrap between words, down to `min_width`, unless their column has `no_wrap`. Columns that
    still do not fit continue below, beside a copy of the first one.
    """

    def __init__(self, *columns: Column | str) -> None:
        super().__init__(*columns, box=None, pad_edge=False)

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        sizes = [_measure(console, column) for column in self.columns]
        if sum(size.maximum + _GAP for size in sizes) - _GAP <= options.max_width:
            yield from super().__rich_console__(console, options)
            return
        for number, places in enumerate(_split(sizes, options.max_width)):
            widths = _fit([sizes[place] for place in places], options.max_width)
            columns = (
                replace(
                    self.columns[place], width=width, min_width=None, no_wrap=False, overflow="fold"
                )
                for place, width in zip(places, widths, strict=True)
            )
            part = Table(*columns, box=None, pad_edge=False)
            part.rows = self.rows
            if number:
                yield ""
            yield part


def _measure(console: Console, column: Column) -> Measurement:
    options = console.options.update_width(_UNLIMITED)
    word, line = measure_renderables(console, options, [column.header, *column.cells])
    word = max(word, column.min_width or 0)
    return Measurement(line if column.no_wrap else word, line)


def _split(sizes: Sequence[Measurement], room: int) -> Iterator[list[int]]:
    """The places of the columns in each part of a table, without empty columns."""
    places = [0]
    for place in range(1, len(sizes)):
        if not sizes[place].maximum:
            continue
        needed = sum(sizes[each].minimum + _GAP for each in (*places, place))
        if needed > room and len(places) > 1:
            yield places
            places = [0]
        places.append(place)
    yield places


def _fit(sizes: Sequence[Measurement], room: int) -> list[int]:
    """Narrows the widest column that can wrap. If none can, the longest word is broken."""
    widths = [size.maximum for size in sizes]
    places = range(len(sizes))
    for _ in range(sum(widths) + _GAP * len(widths) - room):
        wrapping = [place for place in places if widths[place] > sizes[place].minimum]
        widest = max(wrapping or places, key=lambda place: widths[place])
        widths[widest] -= 1
    return [max(1, width) for width in widths]
