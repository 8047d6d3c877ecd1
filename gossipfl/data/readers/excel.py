"""Reads the sheets of Excel workbooks.

The optional dependency openpyxl reads their list, the styles and the shared texts. Its objects for
cells would take most of the time, so the rows are taken from the XML here.
"""

import datetime
import warnings
import zipfile
from collections.abc import Callable, Iterator
from functools import cache, partial
from pathlib import Path
from typing import IO, Any, Final
from xml.etree.ElementTree import Element, TreeBuilder, XMLParser

from gossipfl.data.readers.shown import clock_text, date_text, formatted
from gossipfl.data.readers.text.layout import Cells

_MAIN: Final = "{http://schemas.openxmlformats.org/spreadsheetml/2006/main}"
_ROWS, _VALUE, _INLINE, _RUN, _TEXT = (_MAIN + tag for tag in ("sheetData", "v", "is", "r", "t"))
# The elements of so few bytes stay in the processor's cache.
_CHUNK: Final = 2**14
# Far more than Excel's own limit. The rows before a higher number would take hours.
_ROWS_MAX: Final = 2**25
# Dates before it are times whose first day is 0, such as the sum of two durations.
_DATES_FROM: Final = datetime.datetime(1910, 1, 1)


def read_sheets(path: Path, size_max: int) -> Iterator[tuple[str, Iterator[Cells]]]:
    """(name, rows) of each visible sheet.

    Raises OverflowError if they are too large, and many errors for damaged workbooks.
    """
    import openpyxl

    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # about styles and drawings, which are not read
        with zipfile.ZipFile(path) as archive:
            # openpyxl reads no more than these sizes.
            if sum(member.file_size for member in archive.infolist()) > size_max:
                raise OverflowError
        book = openpyxl.load_workbook(path, read_only=True, data_only=True, keep_links=False)
        try:
            for sheet in book.worksheets:
                if sheet.sheet_state == "visible":
                    yield sheet.title, _Sheet(sheet).rows()
        finally:
            book.close()


class _Sheet:
    """Turns the cells of a sheet of openpyxl into the texts that Excel shows."""

    def __init__(self, sheet: Any) -> None:
        from openpyxl.utils import column_index_from_string

        self._sheet = sheet
        self._column: Callable[[str], int] = cache(column_index_from_string)
        self._writer = cache(self._find_writer)

    def rows(self) -> Iterator[Cells]:
        """All rows from the first one on. Those that the file leaves out are empty."""
        count = 0
        number = 0
        with self._sheet._get_source() as source:
            for row in _row_elements(source):
                number = int(float(row.get("r", number + 1)))
                if number > _ROWS_MAX:
                    raise OverflowError
                while count < number:
                    count += 1
                    yield self._cells(row) if count == number else []

    def _cells(self, row: Element) -> Cells:
        cells: Cells = []
        column = 0
        for cell in row:
            address = cell.get("r")
            column = self._column(address.rstrip("0123456789")) if address else column + 1
            kind = cell.get("t", "n")
            value = _inline_text(cell) if kind == "inlineStr" else cell.findtext(_VALUE)
            text = self._writer(kind, cell.get("s"))(value) if value else ""
            if column == len(cells) + 1:
                cells.append(text)
            else:
                cells += [""] * (column - len(cells))
                cells[column - 1] = text
        return cells

    def _find_writer(self, kind: str, style: str | None) -> Callable[[str], str]:
        """What turns the values of cells with this type and style into texts."""
        from openpyxl.cell.read_only import ReadOnlyCell
        from openpyxl.styles.numbers import is_date_format, is_timedelta_format
        from openpyxl.utils.datetime import from_excel, from_ISO8601

        sheet = self._sheet
        if kind == "s":
            texts = sheet._shared_strings
            return lambda value: _one_line(texts[int(value)])
        if kind == "b":
            return lambda value: "true" if int(value) else "false"
        if kind == "e":  # such as #DIV/0!
            return lambda _: ""
        if kind not in ("n", "d"):
            return _one_line
        code = ReadOnlyCell(sheet, 1, 1, None, style_id=int(style or 0)).number_format
        if kind == "d":
            return lambda value: _time_text(from_ISO8601(value), code)
        if not is_date_format(code):
            return lambda value: formatted(_number(value), code)
        to_time = partial(from_excel, epoch=sheet.parent.epoch, timedelta=is_timedelta_format(code))
        return partial(_days_text, to_time, code)


def _row_elements(source: IO[bytes]) -> Iterator[Element]:
    """The rows in the XML of a sheet. `iterparse` would report each cell too, which is slow."""
    builder = TreeBuilder()
    top = builder.start("file", {})  # the parser shows its own root only at the end
    parser = XMLParser(target=builder)
    while chunk := source.read(_CHUNK):
        parser.feed(chunk)
        for sheet in top:
            for part in sheet:
                complete = len(part) - (part is sheet[-1])  # the last element can still be open
                if part.tag == _ROWS:
                    yield from part[:complete]
                del part[:complete]
            del sheet[:-1]
    parser.close()
    yield from top.iterfind(f"*/{_ROWS}/*")


def _inline_text(cell: Element) -> str:
    """Parts with their own fonts are joined."""
    inline = cell.find(_INLINE)
    parts = () if inline is None else (inline, *inline.findall(_RUN))
    return "".join(part.findtext(_TEXT, "") for part in parts)


def _one_line(text: str) -> str:
    return " ".join(text.split())


def _number(text: str) -> float:
    """Whole numbers keep all their digits."""
    return float(text) if "." in text or "E" in text or "e" in text else int(text)


def _days_text(to_time: Callable[[float], Any], code: str, text: str) -> str:
    """Excel stores times as numbers of days. Those beyond the year 9999 are missing."""
    days = _number(text)
    try:
        value = to_time(days)
    except OverflowError, ValueError:
        return ""
    return _time_text(value, code)


def _time_text(value: Any, code: str) -> str:
    """code: the format of its cell."""
    if isinstance(value, datetime.datetime):
        if value >= _DATES_FROM or set("dy") & set(code.lower()):
            return date_text(value)
        value = value.time()
    if isinstance(value, datetime.time):
        value = datetime.datetime.combine(datetime.date.min, value) - datetime.datetime.min
    if isinstance(value, datetime.timedelta):
        return clock_text(value.total_seconds(), code)
    return str(value)
