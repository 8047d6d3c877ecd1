"""Leaves out what a power cut has torn in a logger's file.

The file then ends in the middle of a line, often followed by NUL bytes where the file system had
no data yet. After the restart, the logger appends its next row to that.
"""

import itertools
import re
from collections import deque
from collections.abc import Iterable, Iterator
from typing import Final

# Number of lines that show how the last cell of a line is written.
LINES_MIN = 50
LINES_MAX = 256
# Lines that are searched at a time. They are few, because a line can have megabytes.
STEP: Final = 32
# Up to a gap after which a row begins or the file ends. NUL bytes that pad a cell are followed by
# its end.
_TORN: Final = re.compile(r'.*\0\0(?=[^\0,;\t|"\s]|"[^,;\t|\s]|\Z)')
_NUMBER: Final = re.compile(r"[-+]?(\d*)(?:[.,](\d*))?")


class IntactLines:
    """The lines of a text without torn parts. Iterate once.

    is_cut: whether the last line was left out, because its last cell is incomplete.
    """

    def __init__(self, lines: Iterator[str], separator: str | None) -> None:
        """separator: of cells, if the last line can be incomplete."""
        self.is_cut = False
        self._lines = lines
        self._separator = separator

    def __iter__(self) -> Iterator[str]:
        return itertools.chain.from_iterable(self._blocks())

    def _blocks(self) -> Iterator[list[str]]:
        earlier = deque[str](maxlen=LINES_MAX)
        while lines := list(itertools.islice(self._lines, STEP)):
            if "\0" in "".join(lines):
                lines[:] = map(_after_gap, lines)
            if self._separator is not None:
                earlier += lines
                if not lines[-1].endswith("\n") and _is_cut(earlier, self._separator):
                    self.is_cut = True
                    del lines[-1]
            yield lines


def _after_gap(line: str) -> str:
    torn = _TORN.match(line)
    return line if torn is None else line[torn.end() :]


def _is_cut(lines: Iterable[str], separator: str) -> bool:
    """Whether the last cell of the last line is only the beginning of one like those above.

    Many complete files lack the last line end, so that alone is no sign.
    """
    *above, last = (line.strip("\n ").rpartition(separator)[2].strip('" ') for line in lines)
    above = [cell for cell in above[1:] if cell]  # the first line can be the header
    if len(above) < LINES_MIN or not last or last in above:
        return False
    numbers = [found for cell in above if (found := _NUMBER.fullmatch(cell))]
    number = _NUMBER.fullmatch(last)
    if number is None or len(numbers) < LINES_MIN:
        return any(cell.startswith(last) for cell in above)
    decimals = min(len(each[2] or "") for each in numbers)
    if decimals or number[2]:
        return len(number[2] or "") < decimals
    return len(number[1]) < min(len(each[1]) for each in numbers)
