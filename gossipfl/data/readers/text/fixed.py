"""Tables with aligned cells, which are separated by blanks and can contain blanks."""

import itertools
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

import numpy as np

from gossipfl.common.arrays import Mask, stretches
from gossipfl.data.cells.moments import is_time

ROWS_MIN: Final = 4
TITLES_MAX: Final = 20
LENGTH_MAX: Final = 4096
FOOTER_MAX: Final = 3
_NUMBER: Final = re.compile(r"[-+]?\d[\d.,]*")


def cut_fixed(lines: Iterable[str], edges: Sequence[int]) -> Iterator[str]:
    """The lines with tabs between their cells.  edges: start of each cell but the first."""
    places = [0, *edges, None]
    slices = [slice(start, end) for start, end in itertools.pairwise(places)]
    for line in lines:
        text = line.strip("\r\n\0").expandtabs()
        yield "\t".join(text[each].strip() for each in slices) + "\n"


def find_edges(numbered: Sequence[tuple[int, str]]) -> tuple[int, tuple[int, ...]]:
    """(line number of the header, start of each cell but the first).

    There are no edges if no blank column separates the cells.
    numbered: the first lines that are not blank, with their line numbers.
    """
    lines = [line.strip("\r\n\0").expandtabs() for _, line in _without_footer(numbered)]
    longest = max(map(len, lines), default=0)
    if len(lines) < ROWS_MIN or longest > LENGTH_MAX or any('"' in line for line in lines):
        return 0, ()
    inked = np.array([[char != " " for char in line.ljust(longest)] for line in lines])
    # The positions with text in any line from this one on. Titles above the table have text
    # everywhere.
    below = np.logical_or.accumulate(inked[::-1])[::-1]
    found: list[tuple[bool, int, int, tuple[int, ...]]] = []
    for head in range(min(TITLES_MAX, len(lines) - ROWS_MIN + 1)):
        edges = _columns(lines[head], below[head + 1], lines[head + 1], stretches(below[head]))
        cells = next(iter(cut_fixed([lines[head]], edges))).rstrip("\n").split("\t")
        if any(_NUMBER.fullmatch(cell) or is_time(cell) for cell in cells):
            break  # readings are below the header
        if edges and all(cells[1:]):
            # Titles have single blanks between words.
            found.append(("  " in lines[head].strip(), len(edges), -head, edges))
    if not found:
        return 0, ()
    *_, place, edges = max(found)
    return numbered[-place][0], edges


def _without_footer(numbered: Sequence[tuple[int, str]]) -> Sequence[tuple[int, str]]:
    """The lines without a footer: databases write a blank line and the number of rows below a
    table.
    """
    for place in range(max(1, len(numbered) - FOOTER_MAX), len(numbered)):
        if numbered[place][0] > numbered[place - 1][0] + 1:
            return numbered[:place]
    return numbered


def _columns(
    header: str, body: Mask, first: str, runs: Sequence[tuple[int, int]]
) -> tuple[int, ...]:
    """Combines stretches that have a header and readings only together.

    first: the line below the header.
    """
    whole: list[tuple[int, int]] = []
    pending = False  # whether the previous stretch lacks readings or, if it is the first, a header
    for start, end in runs:
        named = bool(header[start:end].strip())
        filled = bool(body[start:end].any())
        near = bool(whole) and start - whole[-1][1] == 1
        if near and (pending or not named or not filled):
            whole[-1] = whole[-1][0], end
            pending = pending and not filled
        else:
            whole.append((start, end))
            pending = not filled or (not named and not whole[1:] and is_time(first[start:end]))
    return tuple(start for start, _ in whole[1:])
