"""Reads tables that people write, such as maintenance logs, lists of registers, and edges.

Encodings, separators and quotes are those of a logger's file. But the cells stay text, so no
column of readings shows where the header is. The caller recognises its names instead.
"""

import io
from collections.abc import Callable, Sequence
from typing import Final

from gossipfl.common.encodings import narrow_encoding, unicode_form
from gossipfl.data.readers.text.header import TITLES_MAX, Row, find_rows

# A single known name can also be a cell of a title or of a row.
NAMES_MIN: Final = 2


def read_rows(
    content: bytes, count_names: Callable[[Sequence[str]], int], encoding: str | None = None
) -> list[Row]:
    """Return the rows from the header on, or from the first row if the table has no header.

    Titles and empty lines are left out. Raises csv.Error for a cell of many megabytes.

    count_names: returns the number of different columns that the cells of a line name.
    """

    def most_names(rows: Sequence[Row]) -> int:
        count = max((count_names(row.cells) for row in rows[:TITLES_MAX]), default=0)
        return count if count >= NAMES_MIN else 0

    # People add lines with different editors, so each line can have its own encoding.
    encoding = encoding or unicode_form(content)
    parts = [content] if encoding else content.splitlines(keepends=True)
    texts = (part.decode(encoding or narrow_encoding(part) or "utf-8", "replace") for part in parts)
    text = "".join(texts).removeprefix("\ufeff")
    rows = find_rows(list(io.StringIO(text, newline=None)), most_names)
    top = list(enumerate(rows[:TITLES_MAX]))
    if most := most_names(rows):
        starts = (place for place, row in top if count_names(row.cells) == most)
    else:  # a title has only one cell
        starts = (place for place, row in top if any(row.cells[1:]))
    return rows[next(starts, 0) :]
