"""Parses rows of bare values, whose names come from a header line, an option or their position."""

import csv
import re
from collections.abc import Sequence
from typing import Final

from gossipfl.common.vocabulary.names import without_unit
from gossipfl.common.vocabulary.times import can_head_times
from gossipfl.data.cells.units import find_unit
from gossipfl.data.cells.words import distinct_names
from gossipfl.data.records.lines.logs import MOMENT
from gossipfl.data.records.lines.pairs import named
from gossipfl.data.records.lines.values import NUMBER, Field, NotUnderstood, is_unit, parse_value

COLUMNS_MAX: Final = 500
TOO_WIDE: Final = (
    f"a line has more than {COLUMNS_MAX} values; if it is a window of a signal, train on an NPZ "
    "file with X [n, rows, channels]"
)
# Successive rows of another width that replace the width of numbered columns.
ROWS_FOR_WIDTH: Final = 3
GREETING: Final = re.compile(
    r"(?i:\b(?:hello|welcome|ready|start\w*|init\w*|boot\w*|setup|done|test|version|found|fail\w*"
    r"|connect\w*|wait\w*|reading|calibrating|ok|not|is|the|v\d+\.\d+)\b)|[.!?]$"
)


class Miscounted(NotUnderstood):
    """A row does not fit `names=`. The message has both counts and the option that fits."""


class Columns:
    """names: given by the user, or empty."""

    def __init__(self, names: Sequence[str], decimal: str) -> None:
        self._given = tuple(names)
        self._decimal = decimal
        self._header: tuple[str, ...] = ()
        # A line of words is a header only if a row of the same form follows it.
        self._offered: tuple[str, ...] = ()
        self._offered_mark = ""
        self._width = 0
        self._others = (0, 0)
        self._skips_ids = False

    @property
    def only_name(self) -> str:
        """The name that the user has given to a single value, or ""."""
        return self._given[0] if len(self._given) == 1 else ""

    @property
    def is_named(self) -> bool:
        return bool(self._given or self._header)

    @property
    def has_offer(self) -> bool:
        return bool(self._offered)

    def offer_header(self, line: str, *, is_first: bool) -> bool:
        """Whether the line can be a header.  is_first: of a pipe, so no greeting."""
        mark, cells = self._split(line.lstrip("# "), 0)
        if not any(cells) or len(cells) > COLUMNS_MAX or any(map(_is_value, filter(None, cells))):
            return False
        if len(cells) == len(self._offered) and all(find_unit(c) or not c for c in cells[1:]):
            pairs = zip(self._offered, cells, strict=True)
            self._offered = tuple(f"{a} ({b})" if find_unit(b) else a for a, b in pairs)
            return True
        is_sentence = mark == " " and line[0].isupper() and all(map(str.islower, cells[1:]))
        is_doubtful = len(cells) == 1 or is_sentence or (len(cells) < 3 and mark == " ")
        # "Heating up, please hold" is no header. Nor are words between rows that have had none.
        has_phrase = any(" " in without_unit(cell) for cell in cells)
        is_late = bool(self._width or self._header) and set(cells).isdisjoint(self._header)
        is_doubtful |= (has_phrase and ", " in line) or (is_late and " " in line)
        is_tight = mark != " " and len(cells) > 1 and " " not in line
        if (GREETING.search(line) and not is_tight) or (is_doubtful and not is_first):
            return False
        self._offered = distinct_names(cells)
        self._offered_mark = mark
        return True

    def parse(self, line: str, *, had_time: bool) -> list[Field] | None:
        """None if the line is no row. Raises NotUnderstood.

        had_time: whether a time has been removed from its beginning.
        """
        line = line[1:-1] if line[:1] + line[-1:] in ("()", "[]", "<>") else line
        mark, cells = self._split(line, len(self._given or self._header or self._offered))
        if len(cells) > COLUMNS_MAX and _are_values(cells[:COLUMNS_MAX]):
            raise NotUnderstood(TOO_WIDE)
        if len(cells) > COLUMNS_MAX or not any(map(_is_value, filter(None, cells))):
            return None
        offered = self._offered
        self._offered = ()
        if offered and (mark == self._offered_mark or len(cells) == 1):
            if _aligned(offered, cells, had_time) is not None:
                self._header = offered
            else:
                self._offered = () if self._header else offered
        # A word before several numbers says what they are: "DATA,1,2"
        has_label = len(cells) > 2 and cells[0].isalpha() and not _are_values(cells[:1])
        has_label = has_label and all(map(_is_value, filter(None, cells[1:])))
        is_labelled = has_label and not self._header and len(cells) != len(self._given)
        label, cells = (cells[0], cells[1:]) if is_labelled else ("", cells)
        decimal = self._decimal or ("," if mark in ";\t" and re.search(r"\d,\d", line) else "")
        names = self._given or self._header
        if not names:
            return self._numbered(cells, decimal, label)
        # A torn line can have as many cells as there are names, and an id among them.
        pairs = None if self._skips_ids else _aligned(names, cells, had_time)
        if pairs is not None and (self._header or mark != " " or _are_values(cells[1:])):
            return [_field(name, cell, decimal) for name, cell in pairs if name and name != "-"]
        if not _are_values(cells):
            return None
        if self._given:
            return self._without_ids(cells, decimal, had_time)
        raise NotUnderstood(f"{len(cells)} values for {len(names)} names")

    def _without_ids(self, cells: list[str], decimal: str, had_time: bool) -> list[Field]:
        """The names are those of the readings, as in `28FF641E;21.5;28FF0B2C;4.2`."""
        names = self._given
        readings = [each for each in cells if not isinstance(_field("a", each, decimal).value, str)]
        pairs = _aligned(names, readings, had_time)
        if pairs is not None:
            self._skips_ids = True
            return [_field(name, cell, decimal) for name, cell in pairs if name and name != "-"]
        count = len(readings) - (readings[-1:] == [""])
        if not count:
            raise NotUnderstood("not understood")
        fitting = [*names, *(f"v{n + 1}" for n in range(len(names), count))][:count]
        counts = f"readings in the line: {count}, names: {len(names)}"
        raise Miscounted(f"{counts}; add ?names={','.join(fitting)}")

    def _numbered(self, cells: list[str], decimal: str, label: str) -> list[Field] | None:
        cells = [cell for cell in cells if not MOMENT.fullmatch(cell)]
        if len(cells) > 1 and not cells[-1]:
            cells.pop()
        if not cells or not _are_values(cells):
            return None
        fields = [named(f"column{n}", cell, decimal) for n, cell in enumerate(cells, 1)]
        if label:
            return [each._replace(name=f"{label}.{each.name}") for each in fields]
        width, count = self._others
        self._others = (len(cells), count + 1 if width == len(cells) else 1)
        if not self._width or self._others[1] >= ROWS_FOR_WIDTH:
            self._width = len(cells)
        if len(cells) != self._width:
            raise NotUnderstood(f"{len(cells)} values where other lines have {self._width}")
        return fields

    def _split(self, line: str, expected: int) -> tuple[str, list[str]]:
        """The separator and the cells.  expected: their number, or 0."""
        line = line if "\t" in line.rstrip() or " " not in line else line.rstrip()
        mark = next((each for each in "\t;|" if each in line), ",")
        # With blanks between them, "21,5 40,2" has decimal commas. A lone "21,5" can have one.
        is_one = (
            expected == 1 or self._decimal == "," or re.fullmatch(r"[-+\d]+,\d+ ?[^\d,]+", line)
        )
        is_spaced = re.fullmatch(r"[-+]?\d+(?:,\d+)?(?: +[-+]?\d+(?:,\d+)?)+", line)
        if mark == "," and ("," not in line or is_spaced or (is_one and ", " not in line)):
            # A unit stays with its number or name.
            cells = re.findall(r"(?:[-+] +)?\S+(?: [(\[]\S+)?", line)
            for place in range(len(cells) - 1, 0, -1):
                if cells[place - 1].startswith("deg") and is_unit(f"deg {cells[place]}"):
                    cells[place - 1 : place + 1] = [f"deg {cells[place]}"]
                elif is_unit(cells[place]) and re.fullmatch(NUMBER, cells[place - 1]):
                    cells[place - 1 : place + 1] = [" ".join(cells[place - 1 : place + 1])]
            return " ", cells
        line = line.strip("|") if mark == "|" else line
        cells = next(csv.reader([line], delimiter=mark, skipinitialspace=True))
        return mark, [cell.strip() for cell in cells]


def _aligned(
    names: Sequence[str], cells: list[str], had_time: bool
) -> list[tuple[str, str]] | None:
    """Each cell with its name, or None if their numbers differ."""
    if len(cells) == len(names) + 1 and not cells[-1]:
        cells = cells[:-1]
    if len(cells) > len(names):
        cells = [cell for cell in cells if not MOMENT.fullmatch(cell)]
    lacking = len(names) - len(cells)
    if had_time and lacking > 0 and all(map(can_head_times, names[:lacking])):
        names = names[lacking:]
    return list(zip(names, cells, strict=True)) if len(names) == len(cells) else None


def _field(name: str, cell: str, decimal: str) -> Field:
    try:
        return named(name, cell, decimal)
    except NotUnderstood:
        if re.fullmatch(r"[-+.,\d]+", cell):
            raise
        return Field(name, cell)


def _is_value(cell: str) -> bool:
    """Whether a cell is a number, a switch, a time or a failure, and so no name."""
    if re.match(rf"{NUMBER}$|[-+.]? *\d", cell):
        return True
    return cell.lower() in ("nan", "inf", "-inf", "ovf", "null", "on", "off", "true", "false")


def _are_values(cells: Sequence[str]) -> bool:
    return all(_is_value(cell) or _is_failure(cell) for cell in cells)


def _is_failure(cell: str) -> bool:
    try:
        return parse_value(cell)[0] is None
    except NotUnderstood:
        return False
