"""Recognises the messages that a board prints between its rows, such as "baseline saved"."""

import re
from collections.abc import Sequence
from typing import Final

from gossipfl.data.cells.content import Content, content_of, is_reading, sample_cells
from gossipfl.data.cells.words import is_missing
from gossipfl.data.readers.text.layout import Cells, Layout
from gossipfl.data.records.boot_lines import is_boot_line

# A word, or a line of signs such as "-----".
_TEXT: Final = re.compile(r"[^\W\d_]{2}|^\s*[-=*.#_]{3}")
_COMMENT: Final = re.compile(r"#|//|%\s")


def is_comment(text: str) -> bool:
    """Whether a line begins with a comment mark. Spreadsheets write gaps such as #N/A."""
    return _COMMENT.match(text) is not None and not is_missing(text.strip())


def is_remark(cells: Cells, layout: Layout) -> bool:
    """Whether a line is a message. Torn rows and rows with unquoted separators are none."""
    holds = layout.holds
    if holds[:1] == ("time",) and cells and is_comment(cells[0]):
        return True
    if "number" not in holds or not cells:
        return False
    if is_boot_line(layout.separator.join(cells[:3])):
        return True
    is_as_wide = len(cells) == layout.width
    if is_as_wide and not (holds[0] and _is_text(cells[0], layout)):
        return False
    texts = [_is_text(cell, layout) for cell in cells]
    contents = [content_of(cell.strip(), layout.decimal) for cell in cells]
    numbers = contents.count("number")
    if not any(texts) or 2 * numbers > holds.count("number"):
        return False
    if is_as_wide:
        return _replaces_readings(cells, contents, layout)
    if _is_separated_otherwise(cells, layout):
        return False
    is_misplaced = any(is_text and held for is_text, held in zip(texts, holds, strict=False))
    return is_misplaced or not numbers


def has_mostly_readings(cells: Cells) -> bool:
    sample = sample_cells(cells)
    readings = [cell for cell in sample if content_of(cell, ".") or content_of(cell, ",")]
    return 2 * len(readings) > len(sample)


def has_text(cell: str) -> bool:
    return _TEXT.search(cell) is not None


def _is_text(cell: str, layout: Layout) -> bool:
    if not has_text(cell):
        return False
    cell = cell.strip()
    is_gap = is_missing(cell) and any(map(str.isalpha, cell))
    return not (is_gap or content_of(cell, layout.decimal))


def _replaces_readings(cells: Cells, contents: Sequence[Content], layout: Layout) -> bool:
    """For a line as wide as a row. Sensors that fail write rows such as "ERR,ERR,idle"."""
    if "time" in contents:
        return False
    pairs = zip(cells, layout.holds, strict=False)
    words = {cell.strip() for cell, held in pairs if held and _is_text(cell, layout)}
    reading_columns = sum(map(bool, layout.holds))
    return len(words) > max(1, reading_columns / 2)


def _is_separated_otherwise(cells: Cells, layout: Layout) -> bool:
    line = layout.separator.join(cells)
    rows = (line.split(separator) for separator in ",;\t|")
    return any(len(row) == layout.width > 1 and any(map(is_reading, row)) for row in rows)
