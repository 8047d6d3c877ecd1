"""A cache of the layouts of recent files, for the other files of their folders.

Guessing the layout of a daily file takes longer than reading it. Training, alarms and the
proposal of a model each read a folder, so the cache belongs to the process.
"""

from collections import deque
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Final

from attrs import frozen

from gossipfl.data.format import FileFormat
from gossipfl.data.readers.text.builder import Wanted
from gossipfl.data.readers.text.layout import Cells, Layout, split
from gossipfl.data.readers.text.precedents import find_mark

SIBLINGS_MAX: Final = 16
CHARACTERS_MAX: Final = 20_000  # of one entry
# About this number of rows confirm the decimal mark and the kinds of the columns.
SAMPLE_ROWS: Final = 12
_WITHOUT_NUMBERS: Final = str.maketrans("", "", "0123456789-")


@frozen(kw_only=True)
class Sibling:
    """A file whose layout was guessed.

    request: all settings on which the guess depends.  heading: the lines above the first row.
    shapes: see `_shapes`, of its first rows.
    """

    path: Path
    request: object
    layout: Layout
    wanted: Sequence[Wanted]
    heading: Sequence[str]
    shapes: frozenset[str]

    def sample(self, head: Sequence[str], given: FileFormat) -> list[Cells]:
        """Some rows of a text that begins with these lines, or [] if it is written otherwise."""
        layout = self.layout
        lines = head[len(self.heading) :]
        has_heading = head[: len(self.heading)] == self.heading
        if not (has_heading and _shapes(lines, layout) <= self.shapes):
            return []
        # Marks of thousands can be in any row.
        step = 1 if given.known.whole else 1 + len(lines) // SAMPLE_ROWS
        rows = list(split(lines[::step], layout.separator))
        if any(len(row) != layout.width for row in rows):
            return []
        cells = [cell.strip() for row in rows for cell in row]
        decimal, is_sure, _ = find_mark(cells, layout.separator, given)
        return rows if is_sure and decimal == layout.decimal else []


_recent: deque[Sibling] = deque(maxlen=SIBLINGS_MAX)


def find_siblings(path: Path, request: object) -> list[Sibling]:
    """The other files of its folder that were read with this request, the latest first."""
    recent = _recent.copy()  # other threads add to it
    folder = path.parent
    alike = (sibling for sibling in recent if sibling.request == request)
    return [sibling for sibling in alike if sibling.path != path and sibling.path.parent == folder]


def note_sibling(
    path: Path, request: object, head: Sequence[str], layout: Layout, wanted: Sequence[Wanted]
) -> None:
    """Keeps a layout that leaves nothing in doubt."""
    if layout.notes or layout.edges or not (layout.is_sure and layout.header):
        return
    heading = head[: layout.first - 1]
    shapes = _shapes(head[layout.first - 1 :], layout)
    if sum(map(len, [*heading, *shapes])) <= CHARACTERS_MAX:
        sibling = Sibling(
            path=path, request=request, layout=layout, wanted=wanted, heading=heading, shapes=shapes
        )
        _recent.appendleft(sibling)


def _shapes(lines: Iterable[str], layout: Layout) -> frozenset[str]:
    """Each cell without its digits, after its place and the width of its line.

    Whole lines would hardly recur in a log of many sensors, each with its own gaps.
    """
    distinct = set("".join(lines).translate(_WITHOUT_NUMBERS).splitlines())
    rows = (line.split(layout.separator) for line in distinct)
    cells = {(place, len(row), cell) for row in rows for place, cell in enumerate(row)}
    return frozenset(f"{place}/{width} {cell}" for place, width, cell in cells)
