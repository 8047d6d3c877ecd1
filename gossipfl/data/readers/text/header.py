"""Finds the table in a text: its separator, its header and its first row."""

import csv
import itertools
import re
from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Final

from attrs import evolve, frozen

from gossipfl.common.vocabulary.names import without_unit
from gossipfl.common.vocabulary.times import names_date, names_seconds, names_time
from gossipfl.data.cells.content import (
    Content,
    column_content,
    content_of,
    is_plain,
    is_reading,
    is_row_below,
    sample_cells,
)
from gossipfl.data.cells.numbers import Decimal
from gossipfl.data.cells.positions import width_in
from gossipfl.data.cells.units import find_unit
from gossipfl.data.cells.words import Names, clean_text, is_missing
from gossipfl.data.cleaning.wide import is_wide
from gossipfl.data.format import SEPARATORS, FileFormat
from gossipfl.data.known_format import Header
from gossipfl.data.readers.text.fixed import cut_fixed, find_edges
from gossipfl.data.readers.text.headless import (
    counts_columns,
    number_columns,
    propose_header,
    takes_positions,
)
from gossipfl.data.readers.text.layout import (
    HEAD_LINES,
    Cells,
    Layout,
    is_blank,
    notes_on_twins,
    split_line,
)
from gossipfl.data.readers.text.precedents import contradictions, find_mark, known_header
from gossipfl.data.readers.text.remarks import has_mostly_readings, is_comment
from gossipfl.data.records.boot_lines import is_boot_line
from gossipfl.errors import DataError, TooFewRows

TITLES_MAX: Final = 60
# This many column names are enough to identify the header.
WANTED_MAX: Final = 64
# In shorter files, rows without any reading can be most of the lines.
TITLED_ROWS: Final = 10
CELLS_LOOKED_AT: Final = 5000
LAST_ROWS: Final = 10
# This many rows of readings are a table, even if more lines have another width.
AMONG_MESSAGES_MIN: Final = 10
_SEPARATORS: Final = "\t|;,"
_RULE: Final = re.compile(r"[-=+|: \t]*[-=]{2}[-=+|: \t]*[\r\n]*")
# dd.MM.yyyy HH:mm
_TEMPLATE: Final = re.compile(
    r"[djtma]{1,4}([-./ ])[mj]{1,4}\1[yja]{2,4}(?:[T ]h.*)?", re.IGNORECASE
)
_WITH_COMMA: Final = re.compile(r"\s*[-+]?\d+(?:,\d+)?\s*")
# A comment with a setting or a number, such as "# fs = 2 kHz".
_REMARK: Final = re.compile(r"(?:#|//|%).*(?:=|: |\s\d+(?!\S))")
# A comment mark before a word or a date.
_COMMENTED: Final = re.compile(r"(?:#+|//|%)(?:\s+[^\W\d]|\s*\d+[-./]\d+[-./]\d)")
_BELOW_SECOND: Final = re.compile(r"[(\[][muµμn]s[)\]]")
_MARK: Final = re.compile(r"^(?:#+|//|%)\s*")


@frozen
class Row:
    """The cells of a line, or of several lines if a quoted cell contains line ends."""

    line: int  # number of the first line, from 1
    text: str
    cells: Cells


def find_layout(
    lines: Sequence[str],
    source: str,
    wanted: Collection[str],
    given: FileFormat,
    *,
    is_new: bool = False,
) -> Layout:
    """The layout of a text that begins with these lines.

    wanted: names of columns that are probably there, the target first.
    is_new: see `takes_positions`. Raises DataError if a header is needed, and no line is one.
    """
    wanted = tuple(itertools.islice(dict.fromkeys(wanted), WANTED_MAX))
    find = partial(_find_layout, source=source, wanted=wanted, given=given, is_new=is_new)
    if given.header is not None or not any(map(is_comment, lines)):
        return find(lines)
    # A comment mark can also precede the header, so comments are dropped only beside another one.
    plain = None
    with suppress(DataError):
        plain = find(_without_comments(lines))
    if plain is None or not _has_clear_header(plain, wanted):
        return find(lines)
    with suppress(DataError):
        marked = find(lines)
        is_alike = marked.separator == plain.separator and marked.holds == plain.holds
        if is_alike and _count_readings(marked, wanted) > _count_readings(plain, wanted):
            return marked
    return plain


def find_rows(lines: Sequence[str], rate: Callable[[Sequence[Row]], int]) -> list[Row]:
    """Split the lines of a table of words, in which blanks do not separate cells.

    rate: scores the first rows that a separator gives. The rows' widths decide a tie.
    """
    stated, numbered = _filled_lines(lines)
    numbered = [(n, line) for n, line in numbered if not _RULE.fullmatch(line)]
    head = numbered[:HEAD_LINES]
    if not head:
        return []
    tried = [(separator, _rows(head, separator)) for separator in stated or _SEPARATORS]
    scores = [(rate(rows), _fitness(rows, ()), len(rows[0].cells)) for _, rows in tried]
    separator, _ = tried[scores.index(max(scores))]
    rows = (
        evolve(row, cells=list(map(str.strip, row.cells))) for row in _rows(numbered, separator)
    )
    return [row for row in rows if any(row.cells)]


def _filled_lines(lines: Sequence[str]) -> tuple[str, list[tuple[int, str]]]:
    """The separator that Excel's line "sep=;" states or "", and the other lines with content."""
    stated = re.match(r"\s*sep=(.)\s*$", lines[0]) if lines else None
    numbered = [(n, line) for n, line in enumerate(lines, 1) if not is_blank(line)]
    if stated:
        return stated[1], [(n, line) for n, line in numbered if n > 1]
    return "", numbered


def _without_comments(lines: Sequence[str]) -> list[str]:
    """With blank lines in their place. Below the header, a row can begin with an id such as #7."""
    kept = []
    is_above = True
    for line in lines:
        is_above = is_above and (is_comment(line) or is_blank(line))
        kept.append("" if is_above or _COMMENTED.match(line) else line)
    return kept


def _has_clear_header(layout: Layout, wanted: Collection[str]) -> bool:
    """Whether a line above readings has names, and not just their units."""
    clocks = [x for x, held in zip(layout.names, layout.holds, strict=False) if held == "time"]
    is_named = any(names_time(name) or names_date(name) for name in clocks)
    is_named |= _matches(layout.names, wanted) > 0
    return layout.header > 0 and is_named and any(layout.holds)


def _count_readings(layout: Layout, wanted: Collection[str]) -> int:
    """The number of wanted names above other columns than times."""
    names = [x for x, held in zip(layout.names, layout.holds, strict=False) if held != "time"]
    return _matches(names, wanted)


def _find_layout(
    lines: Sequence[str], source: str, wanted: Collection[str], given: FileFormat, *, is_new: bool
) -> Layout:
    stated, numbered = _filled_lines(lines)
    numbered = [(n, line) for n, line in numbered if not is_boot_line(line)]
    if given.header is not None and numbered:
        numbered = [(n, line) for n, line in numbered if n >= given.header]
        if not numbered:
            raise TooFewRows(f"{source}: found no names in line {given.header}; check --header")
    if not numbered:
        raise TooFewRows(f"{source}: empty; its first line must name the columns")
    ruled = numbered  # dashes below the header show where cells end
    numbered = [(n, line) for n, line in numbered if not _RULE.fullmatch(line)] or numbered
    # A dash for each column, as the shells of databases print it, is below the names.
    underlined = {n - 1: len(line.split()) for n, line in ruled if _RULE.fullmatch(line)}
    if given.separator is not None:
        choice = [SEPARATORS[given.separator]]
    else:
        choice = [stated] if stated else [*_SEPARATORS, " "]
        if _has_one_column([line for _, line in numbered], wanted):
            choice = ["\t"]
        elif not stated and _end_in_semicolons([line for _, line in numbered]):
            choice.remove(";")
    finder = partial(_Finder, source, wanted, given, underlined, is_new)
    for known in reversed(given.known.headers):
        if layout := _as_before(known, numbered, choice, finder):
            return layout
    # Separators that no line has give equal rows, so one of them stands for all.
    absent = [x for x in choice if x != " " and not any(x in line for _, line in numbered)]
    choice = [each for each in choice if each not in absent[1:]]
    # If several fit, the others are parts of cells: decimal commas, and blanks within times.
    tried = [(separator, _rows(numbered, separator)) for separator in choice]
    separator, rows = _best(tried, wanted)
    start, edges = find_edges(ruled) if separator == " " else (0, ())
    if edges and not _are_readings_and_messages(rows):
        table = [(n, line) for n, line in numbered if n >= start]
        texts = cut_fixed((line for _, line in table), edges)
        fixed = _rows([(n, text) for (n, _), text in zip(table, texts, strict=True)], "\t")
        if _fitness(fixed, wanted) > _fitness(rows, wanted):
            return evolve(finder("\t", fixed, len(edges) + 1).find(), edges=edges)
    return finder(separator, rows, _commonest_width(rows)).find()


def _as_before(
    known: Header,
    numbered: Sequence[tuple[int, str]],
    choice: Sequence[str],
    finder: Callable[[str, list[Row], int], _Finder],
) -> Layout | None:
    """The layout if separator and names of an earlier file fit, which spares trying all others."""
    separator = known.separator
    width = len(known.names)
    if separator not in choice or width < 2:
        return None
    _, last_line = numbered[-1]
    if any(preferred in last_line for preferred in choice[: choice.index(separator)]):
        return None
    rows = _rows(numbered, separator)
    if _commonest_width(rows) != width:
        return None
    with suppress(DataError):  # another separator may fit
        layout = finder(separator, rows, width).find()
        widths = {len(row.cells) for row in rows if row.line > layout.header}
        may_be_aligned = separator == " " and widths != {width}
        if layout.names == known.names and not may_be_aligned:
            return layout
    return None


def _end_in_semicolons(lines: Sequence[str]) -> bool:
    """Whether semicolons end lines with commas between their cells."""
    ended = (line.count(",") > 1 and line.partition(";")[2].isspace() for line in lines)
    return sum(ended) > 0.9 * len(lines)


def _has_one_column(lines: Sequence[str], wanted: Collection[str]) -> bool:
    """Whether the commas below a name without one are decimal marks."""
    head = lines[0].strip()
    rows = lines[1:]
    if any(mark in without_unit(head) for mark in ",;\t|"):
        return False
    is_decimal = any("," in row for row in rows) and all(map(_WITH_COMMA.fullmatch, rows))
    return is_decimal and _matches(head.split(), wanted) <= _matches([head], wanted)


def _rows(numbered: Sequence[tuple[int, str]], separator: str) -> list[Row]:
    lines = [line for _, line in numbered]
    if separator != " ":
        reader = csv.reader(lines, delimiter=separator, skipinitialspace=True, strict=True)
        rows = []
        start = 0
        try:
            for cells in reader:
                rows.append(Row(numbered[start][0], lines[start], _stripped(cells)))
                start = reader.line_num
            return rows
        except csv.Error:
            pass  # a stray quote must not join all following lines, so read them one by one
    cut = (split_line(line, separator) for line in lines)
    return [Row(n, line, _stripped(cells)) for (n, line), cells in zip(numbered, cut, strict=True)]


def _stripped(cells: Cells) -> Cells:
    return [cell.strip(" \r\n\0") for cell in cells]


def _best(tried: Sequence[tuple[str, list[Row]]], wanted: Collection[str]) -> tuple[str, list[Row]]:
    """The separator that fits best, and its rows.

    Titles and comments can happen to have as many blanks or commas as the rows. So an earlier
    separator wins if it cuts the last rows into more readings.
    """
    fits = [_fitness(rows, wanted) for _, rows in tried]
    best = fits.index(max(fits))
    rivals = [i for i in range(best) if fits[i][0] == fits[best][0] and fits[i][1] > 1]
    if rivals:
        best = max([best, *rivals], key=lambda place: _digits_read(tried[place][1]))
    if tried[best][0] == " " and 0 in rivals:  # tabs are blanks as well, but names can have blanks
        later = len(tried[0][1]) // 3
        if _differ_only_in_messages(tried[0][1][later:], tried[best][1][later:]):
            best = 0
    return tried[best]


def _differ_only_in_messages(by_tabs: Sequence[Row], by_blanks: Sequence[Row]) -> bool:
    if len(by_tabs) != len(by_blanks):
        return False
    others = [row for own, row in zip(by_tabs, by_blanks, strict=True) if own != row]
    if others and len(by_tabs) - len(others) < AMONG_MESSAGES_MIN:
        return False
    return all("\t" not in row.text and _is_sentence(row.cells) for row in others)


def _are_readings_and_messages(rows: Sequence[Row]) -> bool:
    """Equal messages would pass for aligned cells."""
    later = [row.cells for row in rows[len(rows) // 3 :]]
    readings = [cells for cells in later if not _is_sentence(cells)]
    is_mixed = AMONG_MESSAGES_MIN <= len(readings) < len(later)
    is_regular = len(set(map(len, readings))) == 1
    return is_mixed and is_regular and all(is_reading(cells[0]) for cells in readings)


def _is_sentence(cells: Cells) -> bool:
    return not any(map(is_reading, cells[:1])) and not has_mostly_readings(cells)


def _without_sentences(body: list[Cells]) -> list[Cells]:
    """Messages can be as wide as the rows, and would make columns of words of all columns."""
    rows = [cells for cells in body if is_reading(cells[0])]
    is_mixed = AMONG_MESSAGES_MIN <= len(rows) < len(body)
    if is_mixed and rows == list(filter(has_mostly_readings, body)):
        return rows
    return body


def _digits_read(rows: Sequence[Row]) -> int:
    """The number of digits in those cells of the last rows that are numbers or times."""
    width = _commonest_width(rows)
    last = [row for row in rows[-LAST_ROWS:] if len(row.cells) == width > 1]
    cells = (cell for row in last for cell in sample_cells(row.cells))
    return sum(sum(map(str.isdigit, c)) for c in cells if content_of(c, ".") or content_of(c, ","))


def _fitness(rows: Sequence[Row], wanted: Collection[str]) -> tuple[int, int]:
    """How well a separator fits: number of wanted names, and number of rows with equal width."""
    widths = Counter(len(row.cells) for row in rows if len(row.cells) > 1)
    if len(rows) == 1 and (not widths or all(cell[:1] in "([" for cell in rows[0].cells[1:])):
        return _matches([" ".join(rows[0].cells)], wanted), 0
    if not any(len(row.cells) > 1 for row in rows[1:]) and len(rows) > 1:
        return 0, 0  # a single column, whose name can contain any character
    width, count = max(widths.items(), key=lambda item: (item[1], item[0]))
    named = 0
    if wanted and (count > 1 or len(rows) == 1):  # otherwise only the header has this separator
        heads = (row.cells for row in rows[:TITLES_MAX] if len(row.cells) >= width - 1)
        named = max(_matches(cells, wanted) for cells in heads)
    return named, count


def _matches(cells: Sequence[str], wanted: Collection[str]) -> int:
    """The number of wanted names among the cells. Readings do not count."""
    names = Names(_names([cell for cell in cells if not is_plain(cell)]))
    return sum(names.find(name) is not None for name in wanted)


def _names(cells: Sequence[str]) -> list[str]:
    """Cells as column names. A comment mark before the first one is removed."""
    names = [clean_text(cell) for cell in cells]
    return [_MARK.sub("", names[0]), *names[1:]] if names else names


def _commonest_width(rows: Sequence[Row]) -> int:
    """The most frequent width of the later rows, which contain no titles."""
    later = rows[len(rows) // 3 :]
    widths = Counter(len(row.cells) for row in later).most_common()
    frequent = [width for width, count in widths if count >= AMONG_MESSAGES_MIN]
    if len(frequent) > 1:  # a board can print more messages than rows
        for width in frequent:
            last = [row.cells for row in later if len(row.cells) == width][-LAST_ROWS:]
            if 2 * sum(map(has_mostly_readings, last)) > len(last):
                return width
    return widths[0][0]


@frozen
class _Head:
    """Column names, and the position of their last line."""

    names: list[str]
    place: int
    lines: int = 1
    notes: tuple[str, ...] = ()


@frozen
class _Finder:
    """Finds the header among rows with a known separator.

    underlined: number of a line -> the groups of dashes in the next one.
    """

    source: str
    wanted: Collection[str]
    given: FileFormat
    underlined: Mapping[int, int]
    is_new: bool
    separator: str
    rows: list[Row]
    width: int

    def find(self) -> Layout:
        body = [row.cells for row in self.rows[len(self.rows) // 3 :]]
        if len(self.rows) < 4:
            body = [row.cells for row in self.rows[1:]]
        elif len(self.rows) < TITLED_ROWS and any(map(is_reading, self.rows[-1].cells)):
            body = [cells for cells in body if any(map(is_reading, cells))]
        body = [cells for cells in body if len(cells) == self.width]
        cells = [cell for row in body[:CELLS_LOOKED_AT] for cell in row][:CELLS_LOOKED_AT]
        decimal, is_sure, notes = find_mark(cells, self.separator, self.given)
        holds = [column_content(column, decimal) for column in zip(*body, strict=False)]
        if len(holds) > 1 and not any(holds[:2]):
            columns = zip(*_without_sentences(body), strict=False)
            holds = [column_content(column, decimal) for column in columns]
        head = self._head(holds, decimal)
        names = self._fitted(head, body, holds)
        if any(map(width_in, names)):
            dated = f", and column {names.index('time') + 1} is the time" if "time" in names else ""
            notes += (f"no line names the columns, so they are numbered{dated}",)
            notes += head.notes
        elif head.place < 0:
            notes += ("no line names the columns, so they have the names of earlier files",)
        notes += notes_on_twins(names)
        behind = self.rows[head.place + 1 :]
        whole = [row for row in behind if len(row.cells) >= self.width]
        first = next((row.line for row in whole if is_row_below(row.cells, holds, decimal)), None)
        if first is None:
            first = behind[0].line if behind else self.rows[head.place].line + 1
        # Many programs leave out empty cells at the end of a row, especially of long ones.
        least = min(self.width, len(names))
        layout = Layout(
            self.separator,
            tuple(names),
            first,
            decimal,
            notes,
            least,
            is_sure=is_sure,
            holds=tuple(holds),
            header=self.rows[head.place].line if head.place >= 0 else 0,
        )
        rows = ((row.line, row.cells) for row in behind)
        return evolve(layout, notes=(*notes, *contradictions(rows, layout, self.given)))

    def _head(self, holds: Sequence[Content], decimal: Decimal) -> _Head:
        """The column names, from one line, or from several if they are distinct only together."""
        if self.given.header is not None:
            return _Head(_names(self.rows[0].cells), 0)
        top, table = self._top(holds, decimal)
        by_position = takes_positions(self.wanted, is_new=self.is_new)
        if by_position and counts_columns(self.rows[0].cells):
            return self._numbered(holds, 0)
        if not top or len(self.rows) == 1:
            first = self.rows[0].cells
            known = known_header(first, self.separator, self.source, self.given)
            if known is not None:
                return _Head(list(known.names), -1)
        heads = self._candidates(top, holds, decimal)
        if by_position and {*holds} == {"number"}:
            heads = [head for head in heads if not _REMARK.match(self.rows[head.place].text)]
        if not heads and top and self._may_name_decimals(top[-1]):
            return self._below_short_header(top[-1], holds)
        if not heads and by_position:
            return self._numbered(holds, -1)
        if not heads:
            raise self._headless(holds)
        heads = [
            evolve(head, names=_grouped(head, [each for each in top if each.place < head.place]))
            for head in heads
        ]
        joined = [_joined(heads[i:]) for i in range(len(heads) - 1)]
        joined += [_joined([a, b]) for i, a in enumerate(heads) for b in heads[i + 1 :]]

        def suits(head: _Head) -> tuple[int, ...]:
            names = [name for name in head.names if name]
            good = set(sample_cells(names))
            units = {name for name in good if _is_unit(name.strip("[]()"))}
            if 2 * len(units) > len(good):  # and not a column that is called Watt
                good -= units
            if not is_wide(names, None):
                good = {name for name in good if not content_of(name, decimal)}
            return (
                _matches(head.names, self.wanted),
                head.place >= table,
                len(set(names)) == len(names),
                len(head.names) == self.width,
                len(good),
                -head.lines,
                self.underlined.get(self.rows[head.place].line) == self.width > 1,
                head.place > 1 and holds[:1] == ["number"] and names_seconds(head.names[0]),
                -head.place,
            )

        return _with_time_unit(max([*heads, *joined[:TITLES_MAX]], key=suits), top)

    def _may_name_decimals(self, head: _Head) -> bool:
        """Whether decimal commas without quotes can explain that the rows have more cells."""
        if self.separator != "," or self._has_values(head.place, "."):
            return False
        return len(head.names) < self.width <= 2 * len(head.names)

    def _below_short_header(self, head: _Head, holds: Sequence[Content]) -> _Head:
        """Numbered columns if the line can be a title. Otherwise it raises DataError."""
        mismatch = self._describe_mismatch(head.place, len(head.names))
        is_known = any(known.names == tuple(head.names) for known in self.given.known.headers)
        if is_known or not takes_positions(self.wanted, is_new=self.is_new):
            raise DataError(mismatch)
        return evolve(self._numbered(holds, -1), notes=(mismatch,))

    def _top(self, holds: Sequence[Content], decimal: Decimal) -> tuple[list[_Head], int]:
        """The lines above the first row, and the position at which the table can begin."""
        top: list[_Head] = []
        table = 0
        start = self._after_settings(holds, decimal)
        for place, row in enumerate(self.rows[start:TITLES_MAX], start):
            if len(row.cells) >= self.width:
                # If all columns have words, the first line is the header.
                wordy = not any(holds) and (
                    any(len(head.names) >= self.width for head in top)
                    or self._has_values(place, decimal)
                )
                # Above the names, some inverters write serial numbers without a time.
                dated = [
                    cell for cell, held in zip(row.cells, holds, strict=False) if held == "time"
                ]
                if wordy or (is_row_below(row.cells, holds, decimal) and (any(dated) or not dated)):
                    break
            top.append(_Head(_names(row.cells), place))
            # A line with readings above it belongs to another table, or to the titles.
            if place and self._has_values(place - 1, decimal):
                table = place
        return top, table

    def _after_settings(self, holds: Sequence[Content], decimal: Decimal) -> int:
        """The position after the last setting that looks like a row, or 0.

        Measuring instruments write a value for each channel, as in "Samples,1000,1000". Such lines
        begin with a word, and the names follow them.
        """
        start = named = 0
        # LabVIEW can leave the column of times empty.
        is_empty = self.rows[0].text.startswith("LabVIEW") and not self.rows[-1].cells[0]
        has_numbers = holds[:1] == ["number"] or is_empty
        for place, row in enumerate(self.rows[:TITLES_MAX] if has_numbers else ()):
            is_wide_enough = len(row.cells) >= self.width
            if is_wide_enough and is_row_below(row.cells, holds, decimal):
                if is_missing(row.cells[0]) or content_of(row.cells[0], decimal):
                    break
                start = place + 1
            elif is_wide_enough and all(row.cells[:2]) and not self._has_values(place, decimal):
                named = start
        return named

    def _numbered(self, holds: Sequence[Content], place: int) -> _Head:
        rows = [row.cells for row in self.rows[place + 1 :] if len(row.cells) == self.width]
        rows = rows or [self.rows[-1].cells]
        if not any(row[-1] for row in rows) and self.width > 1:  # a separator ends each line
            rows = [row[:-1] for row in rows]
        return _Head(number_columns(rows, holds, self.wanted, self.source), place)

    def _has_values(self, place: int, decimal: Decimal) -> bool:
        return any(content_of(cell, decimal) for cell in sample_cells(self.rows[place].cells))

    def _candidates(
        self, top: Sequence[_Head], holds: Sequence[Content], decimal: Decimal
    ) -> list[_Head]:
        """Lines that can be the header."""
        heads = [head for head in top if len(head.names) >= self.width - 1]
        heads += self._separated_otherwise(top)
        if self.wanted:  # another table can have these names as well
            heads += [
                _Head(_names(row.cells), place)
                for place, row in enumerate(self.rows[:TITLES_MAX])
                if (not top or place > top[-1].place)
                and not is_row_below(row.cells, holds, decimal)
                and _matches(row.cells, self.wanted)
            ]
        return heads

    def _separated_otherwise(self, heads: Sequence[_Head]) -> list[_Head]:
        """Headers whose separator differs from that of the rows."""
        found = []
        for head in (head for head in heads if len(head.names) < self.width):
            line = _MARK.sub("", self.rows[head.place].text)
            for separator in (",", ";", "\t", "|", " "):
                names = _names(split_line(line, separator))
                if separator != self.separator and len(names) == self.width > 1:
                    found.append(evolve(head, names=names))
        return found

    def _fitted(self, head: _Head, body: Sequence[Cells], holds: Sequence[Content]) -> list[str]:
        """One name per column.

        Rows can begin with a name of their own, or end with a separator.
        """
        names = head.names
        width = self.width
        while len(names) > width and not names[-1]:
            names = names[:-1]
        if len(names) >= width or not any(any(row[len(names) :]) for row in body):
            return names + [""] * (width - len(names))
        firsts = [row[0] for row in body]
        if len(names) == width - 1:
            # 07:00:00,250 is split by commas, and 2025-03-03 07:00 by blanks
            parted = holds[1] == "time" or all(re.fullmatch(r"\d{3}", row[1]) for row in body)
            if holds[0] == "time" and parted:
                return [names[0], "", *names[1:]]
            if holds[0] != "time" and len(set(firsts)) == len(firsts) and _rises(firsts):
                return ["", *names]  # R writes row names, but no header for them
        raise DataError(self._describe_mismatch(head.place, len(names)))

    def _describe_mismatch(self, place: int, names: int) -> str:
        row = self.rows[place]
        return (
            f"{self.source}, line {row.line}: {names} names for rows of {self.width} cells; name "
            "every column, and put numbers with decimal commas into quotes"
        )

    def _headless(self, holds: Sequence[Content]) -> DataError:
        rows = [row.cells for row in self.rows if len(row.cells) == self.width]
        if rows and any(re.search(r"(?i)\.(wav|flac|ogg|mp3|aiff?)$", cell) for cell in rows[0]):
            return DataError(
                f"{self.source} lists recordings; copy it into the folder that has them, and "
                "name that folder"
            )
        header = propose_header(rows, holds, self.separator, self.wanted)
        remedy = ""
        if self.is_new:
            remedy = "name columns by position, as in --target 2 or --target last, or "
        return DataError(
            f"{self.source}, line {self.rows[0].line}: no line names the columns, this one looks "
            f"like a reading; {remedy}put a first line "
            f"{f'such as {header}' if header else f'with {self.width} names'}"
        )


def _with_time_unit(head: _Head, top: Sequence[_Head]) -> _Head:
    """PicoScope writes "(us)" below "Time". Without it, the rate would be a guess."""
    unit = next((x.names[0] for x in top if x.place == head.place + 1 and x.names), "")
    if _BELOW_SECOND.fullmatch(unit) and head.names and head.names[0].lower() == "time":
        return evolve(head, names=[f"{head.names[0]} {unit}", *head.names[1:]])
    return head


def _is_unit(text: str) -> bool:
    """Whether a text says how a column is written, and not what it has."""
    return bool(find_unit(text) or _TEMPLATE.fullmatch(text))


def _joined(heads: Sequence[_Head]) -> _Head:
    """Names in several lines, joined per column."""
    columns = zip(*(head.names for head in heads), strict=False)
    names = [" ".join(filter(None, column)) for column in columns]
    return _Head(names, heads[-1].place, len(heads))


def _grouped(head: _Head, above: Sequence[_Head]) -> list[str]:
    """Repeated names with the group above them, which can span several columns."""
    counts = Counter(filter(None, head.names))
    if not any(count > 1 for count in counts.values()):
        return head.names
    for each in reversed(above):
        names = []
        group = ""
        spans = False
        for place, name in enumerate(head.names):
            own = next(iter(each.names[place : place + 1]), "")
            group = own or group
            spans = spans or (counts[name] > 1 and not own)
            names.append(f"{group} {name}".strip() if counts[name] > 1 else name)
        if spans and max(Counter(filter(None, names)).values()) == 1:
            return names
    return head.names


def _rises(cells: Sequence[str]) -> bool:
    """Whether the cells are words, or numbers that only count rows."""
    try:
        numbers = list(map(int, cells))
    except ValueError:
        return not any(cell.replace(".", "").isdecimal() for cell in cells)
    return all(later > one for one, later in itertools.pairwise(numbers))
