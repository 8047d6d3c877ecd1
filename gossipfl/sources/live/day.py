"""The text of one file of the recording, and how rows are merged into it."""

import csv
import io
import re
from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, datetime
from itertools import pairwise
from typing import Final

from attrs import Factory, define

from gossipfl.data.cells.spreadsheets import without_marks, write_rows
from gossipfl.data.readers.recorded import TIME
from gossipfl.sources.live.rows import time_text

# Unix time, and the text of each cell by the heading of its column.
Line = tuple[float, Mapping[str, str]]
# Without it, Excel shows °C as Â°C.
_MARK: Final = "\ufeff"
# Rows that are decoded at a time. As objects, they take twenty times their size.
PART_ROWS: Final = 1000
STEP_ROWS: Final = 20
_UNIT: Final = re.compile(r" \[[^\[\]]*\]$")


def day_name(time_s: float, *, is_part: bool = False) -> str:
    """The name of the first file of this day, or of a further one that begins at this time."""
    form = "day-%Y-%m-%d_%H%M%S.csv" if is_part else "day-%Y-%m-%d.csv"
    return datetime.fromtimestamp(time_s, UTC).strftime(form)


def split_heading(heading: str) -> tuple[str, str]:
    """The name, and the unit if there is one."""
    name = _UNIT.sub("", heading)
    return name, heading[len(name) + 2 : -1]


def encode_lines(headings: Sequence[str], lines: Iterable[Line]) -> bytes:
    """Rows without a header."""
    return _encode(
        [time_text(time_s), *(cells.get(each, "") for each in headings)] for time_s, cells in lines
    )


def _encode(rows: Iterable[Sequence[str]]) -> bytes:
    text = io.StringIO()
    write_rows(text, rows)
    return text.getvalue().encode(errors="replace")


def _read_time(text: str) -> float:
    """Raises ValueError."""
    if not text.endswith("Z"):
        raise ValueError(text)
    return datetime.fromisoformat(text).timestamp()


def whole_lines(content: bytes) -> bytes:
    """Without what a power cut leaves at the end: half a line, or blocks of zeros."""
    content = content.partition(b"\0")[0]
    return content[: content.rfind(b"\n") + 1]


def last_step_s(end: bytes) -> float | None:
    """Seconds between the last rows in the end of a file. None with too few, or edited ones."""
    lines = whole_lines(end).splitlines()[1:][-STEP_ROWS:]
    try:
        times = [_read_time(line.partition(b",")[0].decode()) for line in lines]
    except ValueError:
        return None
    # Steps without a reading have no row, so the shortest distance counts.
    return min((b - a for a, b in pairwise(times)), default=None)


def rows_under(header: bytes, content: bytes) -> bytes:
    """The rows of a file in the columns of another one, or b"" if the owner has edited either."""
    content = whole_lines(content)
    own = content[: content.find(b"\n") + 1]
    if own == header:
        return content[len(own) :]
    try:
        day = Day.decode(own)
        headings = Day.decode(header).headings
        rows = []
        places = [day.place(each) for each in headings]
        lines = content[len(own) :].splitlines(keepends=True)
        for start in range(0, len(lines), PART_ROWS):
            for time_s, row in Day.decode(own + b"".join(lines[start:][:PART_ROWS])).rows.items():
                cells = (row[place] if place < len(row) else "" for place in places)
                rows.append(_encode([[time_text(time_s), *cells]]))
    except ValueError:
        return b""
    return b"".join(rows)


@define
class Day:
    """rows: the cells in the order of `headings`, by Unix time. Empty last cells can be absent."""

    headings: list[str] = Factory(list)
    rows: dict[float, list[str]] = Factory(dict)

    @classmethod
    def decode(cls, content: bytes) -> Day:
        """Raises ValueError if another program has written the file."""
        text = whole_lines(content).decode().removeprefix(_MARK)
        try:
            header, *rows = list(csv.reader(io.StringIO(text))) or [[TIME]]
        except csv.Error as error:
            raise ValueError(error) from None
        if header[:1] != [TIME] or any(len(row) != len(header) for row in rows):
            raise ValueError(header)
        return cls(
            [*map(without_marks, header[1:])],
            {_read_time(row[0]): [*map(without_marks, row[1:])] for row in rows},
        )

    def encode(self) -> bytes:
        header = _MARK.encode() + _encode([[TIME, *self.headings]])
        return header + encode_lines(self.headings, self.lines())

    def lines(self) -> list[Line]:
        """In the order of their times."""
        rows = sorted(self.rows.items())
        return [(time_s, dict(zip(self.headings, row, strict=False))) for time_s, row in rows]

    def contains(self, earlier: Day) -> bool:
        """Whether `merge` can have made this of an earlier one."""
        pairs = zip(earlier.headings, self.headings, strict=False)
        if len(earlier.headings) > len(self.headings) or not all(b.startswith(a) for a, b in pairs):
            return False
        last_s = max(earlier.rows, default=None)
        return earlier.rows.keys() <= self.rows.keys() and all(
            cell in ("", own) or time_s == last_s
            for time_s, row in earlier.rows.items()
            for cell, own in zip(row, self.rows[time_s], strict=False)
        )

    def merge(self, headings: Sequence[str], lines: Iterable[Line], *, replaces: bool) -> None:
        """Add columns and rows. Cells that have a reading keep it.

        replaces: except in the last row, which can have been written before its end.
        """
        places = {heading: self.place(heading) for heading in headings}
        last_s = max(self.rows, default=None)
        for time_s, cells in lines:
            row = self.rows.setdefault(round(time_s, 3), [])
            row += [""] * (len(self.headings) - len(row))
            is_open = replaces and round(time_s, 3) == last_s
            for heading, cell in cells.items():
                if cell and (is_open or not row[places[heading]]):
                    row[places[heading]] = cell

    def erase(self, name: str, time_s: float) -> bool:
        """Empty the cell of a column in one row. Returns whether it had a reading."""
        row = self.rows.get(time_s, [])
        for place, heading in enumerate(self.headings[: len(row)]):
            if split_heading(heading)[0] == name and row[place]:
                row[place] = ""
                return True
        return False

    def place(self, heading: str) -> int:
        """The index of a column, which is added if it is new."""
        bare = _UNIT.sub("", heading)
        if heading not in self.headings and bare in self.headings:  # its unit has become known
            self.headings[self.headings.index(bare)] = heading
        if heading not in self.headings:
            self.headings.append(heading)
        return self.headings.index(heading)
