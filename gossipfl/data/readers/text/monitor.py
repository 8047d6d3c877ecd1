"""Reads a table that was copied from a serial monitor, which writes the time before each line."""

import re
from collections.abc import Collection, Iterable, Sequence
from typing import Final

from attrs import frozen

from gossipfl.data.cells.words import find_name
from gossipfl.data.format import FileFormat
from gossipfl.data.readers.text.header import find_layout
from gossipfl.data.readers.text.layout import Layout, is_blank, split_line
from gossipfl.data.readers.text.remarks import is_remark
from gossipfl.data.readers.text.sections import names_in
from gossipfl.data.records.cells import CaptureReader, Numbered, OnMessage
from gossipfl.errors import DataError

# The Arduino IDE writes "12:00:00.639 -> ", and PlatformIO "12:00:00.639 > ".
_PREFIX: Final = re.compile(r"(\d\d:\d\d:\d\d\.\d{3}) -?> ?")


@frozen
class MonitorRows(CaptureReader):
    """layout: of the lines without their prefixes."""

    source: str
    layout: Layout

    @property
    def _time_name(self) -> str:
        return "monitor time" if find_name("time", self.layout.names) else "time"

    @property
    def names(self) -> tuple[str, ...]:
        names = self.layout.names
        if "time" in self.layout.holds:  # the board has its own clock
            return names
        if not self.layout.header:  # its columns keep their positions
            return *names, self._time_name
        return self._time_name, *names  # as the first clock, it counts instead of the uptime

    def read(self, lines: Iterable[str], first: int, on_message: OnMessage) -> Numbered:
        """Raises DataError if the header changes."""
        layout = self.layout
        names = self._time_name, *layout.names
        for number, line in enumerate(lines, first):
            time, text = _split_prefix(line)
            if number < layout.first or is_blank(text):
                continue
            cells = split_line(text, layout.separator)
            row = layout.fit(cells)
            if header := names_in(row or cells, layout.names):
                self._check_header(header, number)
            elif is_remark(row or cells, layout):
                on_message(number)
            elif row is None:
                yield number, {}
            else:
                yield number, dict(zip(names, [time, *row], strict=True))

    def _check_header(self, header: tuple[str, ...], number: int) -> None:
        if header != self.layout.names[: len(header)]:  # a restart can cut it off
            raise DataError(
                f"{self.source}, line {number}: the columns change here; "
                "put the lines from this one on into another file"
            )


def find_monitor_rows(
    lines: Sequence[str], source: str, wanted: Collection[str], given: FileFormat, *, is_new: bool
) -> MonitorRows | None:
    """The reader, if most lines have the prefix. See `find_layout`."""
    if 2 * sum(bool(_PREFIX.match(line)) for line in lines) <= len(lines):
        return None
    texts = [_split_prefix(line)[1] for line in lines]
    layout = find_layout(texts, source, wanted, given, is_new=is_new)
    has_distinct_names = len({*layout.names} - {""}) == layout.width
    # Between blanks, the prefix is two cells. Models count them in the numbers of their columns.
    is_counted = not layout.header and (layout.separator == " " or layout.width == 1)
    if layout.edges or is_counted or not has_distinct_names:
        return None
    return MonitorRows(source, layout)


def _split_prefix(line: str) -> tuple[str, str]:
    prefix = _PREFIX.match(line)
    return (prefix[1], line[prefix.end() :]) if prefix else ("", line)
