"""Gives a reader the columns that an earlier one has parsed from the same bytes.

This only happens within `parsing_once`. A checksum recognises the bytes, because a rewritten file
can keep its size and its time. Of a log that has grown meanwhile, only the new lines are parsed.
"""

import zlib
from collections.abc import Callable, Hashable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, Protocol

import attrs
import numpy as np

from gossipfl.common.arrays import IndexArray
from gossipfl.data.cells.day_first import DayFirst
from gossipfl.data.cells.numbers import Decimal, NumberParser
from gossipfl.data.cells.words import find_name
from gossipfl.data.format import FileFormat
from gossipfl.data.readers.shared_parses import SharedParses, present_parses
from gossipfl.data.readers.text.appended import read_appended
from gossipfl.data.readers.text.builder import Wanted
from gossipfl.data.readers.text.encoding import CHUNK, TextFile, scan_file
from gossipfl.data.readers.text.layout import HEAD_LINES, Cells, Layout
from gossipfl.data.readers.text.sections import HeaderChanged
from gossipfl.data.records.cells import Reader
from gossipfl.data.table import Column, joined_column
from gossipfl.errors import DataError

# A file is found by its first bytes, because an unpacked copy has another path each time.
KEY_BYTES: Final = 2**16
# A file that has grown by more than this share is parsed again as a whole.
GROWTH_MAX: Final = 0.1


@attrs.frozen(eq=False)
class Parsed:
    """The wanted columns as they are written, before any setting changes them.

    lines: the number of each row's line.  next_line: that of the line after the last one.
    """

    columns: Sequence[Column]
    lines: IndexArray
    notes: Sequence[str]
    next_line: int


# Parses the whole file for these columns.
Parse = Callable[[Sequence[Wanted]], Parsed]


class Parser(Protocol):
    """The parts of a `LineReader` that decide which columns it parses."""

    @property
    def layout(self) -> Layout: ...

    @property
    def wanted(self) -> Sequence[Wanted]: ...

    @property
    def records(self) -> Reader | None: ...

    @property
    def heading(self) -> tuple[str, ...]: ...

    @property
    def given(self) -> FileFormat: ...

    def parse_after(
        self, earlier: Parsed, wanted: Sequence[Wanted], lines: list[str]
    ) -> Parsed: ...


@attrs.frozen(eq=False)
class KeptFile:
    """checksum: of the bytes of `file`.  reader: has parsed them.  wanted: for each column."""

    file: TextFile
    checksum: int
    reader: Parser
    wanted: Sequence[Wanted]
    parsed: Parsed

    @property
    def memory_bytes(self) -> int:
        columns = self.parsed.columns
        sizes = (each.values.nbytes + sum(map(len, each.words)) for each in columns)
        return sum(sizes) + self.parsed.lines.nbytes

    def find(self, wanted: Wanted, order: DayFirst) -> Column | None:
        """The column that parsing would give with this order of day and month, if it is here."""
        earlier = self.reader.given.date_order
        for own, column in zip(self.wanted, self.parsed.columns, strict=True):
            if own.place != wanted.place or own.kind != wanted.kind:
                continue
            if _gives(own, column, wanted) and _has_order(own, column, earlier, order):
                return column
        return None


def parse_once(
    file: TextFile,
    reader: Parser,
    parse: Parse,
    plan_later: Callable[[bool], Sequence[Wanted]],
) -> Parsed:
    """What `parse(reader.wanted)` returns. Raises what that raises.

    plan_later: what later readers probably want. It gets `SharedParses.wants_all`.
    """
    parses = present_parses()
    if parses is None or not isinstance(reader.records, Hashable):  # others have a state
        return parse(reader.wanted)
    kept = _find(parses, file)
    if kept is None or not _can_complete(kept, reader):
        others = plan_later(parses.wants_all)
        kept, is_unchanged = _parse(file, reader, [*reader.wanted, *others], parse)
        is_shared = is_unchanged and _keep(parses, kept)
        return _copy(kept, reader) if is_shared or others else kept.parsed
    if lacking := _lacking(kept, reader):
        fresh, is_unchanged = _parse(file, reader, lacking, parse)
        if not (is_unchanged and _has_same_rows(kept, fresh)):
            return parse(reader.wanted)
        kept = _with_columns(kept, fresh)
        _keep(parses, kept)
    return _copy(kept, reader)


def other_forms(
    wanted: Sequence[Wanted], sample: Sequence[Cells], decimal: Decimal, target: str | None
) -> list[Wanted]:
    """Columns of numbers as a model can need them: totals in float64, and classes as words."""
    forms = []
    for each in wanted:
        if each.kind != "numbers" or each.exact:
            continue
        values = NumberParser(decimal).parse([row[each.place] for row in sample])
        values = values[~np.isnan(values)]
        steps = np.diff(values)
        if steps.any() and (steps >= 0).all():
            forms.append(attrs.evolve(each, exact=True, apart=True))
        if find_name(target or "", [each.name]) and (values == np.floor(values)).all():
            forms.append(attrs.evolve(each, kind="words"))
    return forms


def _parse(
    file: TextFile,
    reader: Parser,
    wanted: Sequence[Wanted],
    parse: Parse,
) -> tuple[KeptFile, bool]:
    """These columns, and whether the bytes have stayed the same meanwhile."""
    checksum = checksum_of(file.path, file.size)
    kept = KeptFile(file, checksum, reader, wanted, parse(wanted))
    return kept, checksum_of(file.path, file.size) == checksum


def _lacking(kept: KeptFile, reader: Parser) -> list[Wanted]:
    order = reader.given.date_order
    return [each for each in reader.wanted if kept.find(each, order) is None]


def _can_complete(kept: KeptFile, reader: Parser) -> bool:
    """Whether the reader finds the same rows, so that it only has to add what is lacking."""
    own = kept.reader
    if (own.records, own.heading) != (reader.records, reader.heading):
        return False
    if _without_remarks(own.layout) != _without_remarks(reader.layout):
        return False
    lacks_times = any(each.kind == "times" for each in _lacking(kept, reader))
    return own.given.date_order == reader.given.date_order or not lacks_times


def is_parsed(path: Path, encoding: str | None, size: int) -> bool:
    """Whether the first `size` bytes need no parsing. Raises DataError and OSError."""
    parses = present_parses()
    if parses is None or parses.find(_key(path, size)) is None:
        return False
    return _find(parses, scan_file(path, encoding, size)) is not None


def parsed_names(file: TextFile, records: Reader) -> tuple[str, ...] | None:
    """The names in all records of a file, if they are known."""
    parses = present_parses()
    kept = None if parses is None else _find(parses, file)
    return None if kept is None or kept.reader.records != records else kept.reader.layout.names


def _find(parses: SharedParses, file: TextFile) -> KeptFile | None:
    """The columns of exactly these bytes."""
    kept = parses.find(_key(file.path, file.size))
    if not isinstance(kept, KeptFile) or kept.file.encoding != file.encoding:
        return None
    size = kept.file.size
    if not size <= file.size <= size * (1 + GROWTH_MAX):
        return None
    if checksum_of(file.path, size) != kept.checksum:
        return None
    if size == file.size:
        return attrs.evolve(kept, file=file)  # an earlier unpacked copy is gone
    with suppress(DataError, HeaderChanged):  # parsing the whole file decides
        if (grown := _grown(kept, file)) is not None:
            _keep(parses, grown)
            return grown
    return None


def _keep(parses: SharedParses, kept: KeptFile) -> bool:
    """Whether it is kept. The first rows of a file, which some readers take, do not replace all."""
    key = _key(kept.file.path, kept.file.size)
    former = parses.find(key)
    is_start = isinstance(former, KeptFile) and former.file.size > kept.file.size
    return not is_start and parses.keep(key, kept)


def _key(path: Path, size: int) -> int:
    return checksum_of(path, min(size, KEY_BYTES))


def checksum_of(path: Path, size: int, start: int = 0, checksum: int = 0) -> int:
    """Of the first `size` bytes.  checksum: that of the first `start` bytes."""
    with path.open("rb") as handle:
        handle.seek(start)
        for place in range(start, size, CHUNK):
            checksum = zlib.crc32(handle.read(min(CHUNK, size - place)), checksum)
    return checksum


def _without_remarks(layout: Layout) -> Layout:
    return attrs.evolve(layout, notes=(), is_sure=True)


def _gives(own: Wanted, column: Column, wanted: Wanted) -> bool:
    """Whether a column of the wanted place and kind is also parsed in the wanted way."""
    if own.name != wanted.name:
        return False
    if own.kind == "words":
        return True
    if own.kind != "numbers":
        return own.is_reading == wanted.is_reading
    # On and off are odd cells, unless the column can switch.
    has_no_switches = not own.can_switch and not column.odd
    switches_alike = own.can_switch == wanted.can_switch or has_no_switches
    return switches_alike and (own.exact, own.whole) == (wanted.exact, wanted.whole)


def _has_order(own: Wanted, column: Column, earlier: DayFirst, order: DayFirst) -> bool:
    """Later readers know the order of day and month that the file itself has shown."""
    if own.kind != "times" or earlier == order:
        return True
    return order == (earlier.option, column.day_first) and not column.open_date


def _has_same_rows(kept: KeptFile, fresh: KeptFile) -> bool:
    return kept.checksum == fresh.checksum and np.array_equal(kept.parsed.lines, fresh.parsed.lines)


def _with_columns(kept: KeptFile, fresh: KeptFile) -> KeptFile:
    wanted = (*kept.wanted, *fresh.wanted)
    columns = (*kept.parsed.columns, *fresh.parsed.columns)
    notes = (*dict.fromkeys((*kept.parsed.notes, *fresh.parsed.notes)),)
    parsed = attrs.evolve(kept.parsed, columns=columns, notes=notes)
    return attrs.evolve(kept, wanted=wanted, parsed=parsed)


def _grown(kept: KeptFile, file: TextFile) -> KeptFile | None:
    """With the appended rows. None unless they continue the others plainly."""
    old = kept.parsed
    start = kept.file.size
    if not (kept.file.ended and file.ended) or len(old.lines) < HEAD_LINES or old.notes:
        return None
    checksum = checksum_of(file.path, file.size, start, kept.checksum)
    lines, end = read_appended(file.path, start, file.encoding, file.size)
    if end != file.size or _has_new_names(kept.reader, lines):
        return None
    new = kept.reader.parse_after(old, kept.wanted, lines)
    pairs = list(zip(old.columns, new.columns, strict=True))
    if new.notes or not all(_is_continued(*pair) for pair in pairs):
        return None
    columns = [*map(joined_column, pairs)]
    parsed = Parsed(columns, np.append(old.lines, new.lines), (), new.next_line)
    return attrs.evolve(kept, file=file, checksum=checksum, parsed=parsed)


def _has_new_names(reader: Parser, lines: Sequence[str]) -> bool:
    if reader.records is None:
        return False
    known = set(reader.layout.names)
    records = reader.records([*reader.heading, *lines], 1)
    return not all(known.issuperset(record) for _, record in records)


def _is_continued(old: Column, new: Column) -> bool:
    if new.missing.all() and not new.odd:
        return old.kind != "times"
    forms = [(x.unit, bool(x.offset), x.utc, x.daily, x.is_duration) for x in (old, new)]
    has_same_dates = old.day_first == new.day_first and not (old.open_date or new.open_date)
    return forms[0] == forms[1] and has_same_dates and not new.odd


def _copy(kept: KeptFile, reader: Parser) -> Parsed:
    """Readers change their columns in place. As from `Builder`, inputs lie in one matrix."""
    parsed = kept.parsed
    found = (kept.find(each, reader.given.date_order) for each in reader.wanted)
    columns = [column for column in found if column is not None]
    is_beside = [each.kind == "numbers" and not each.apart for each in reader.wanted]
    matrix = np.empty((len(parsed.lines), sum(is_beside)), np.float32)
    lanes = iter(matrix.T)
    copies = []
    for column, is_lane in zip(columns, is_beside, strict=True):
        values = next(lanes) if is_lane else np.empty_like(column.values)
        values[:] = column.values
        copies.append(attrs.evolve(column, values=values))
    # A note on one column begins with its name.
    others = {each.name for each in parsed.columns} - {each.name for each in columns}
    starts = tuple(f"{name}: " for name in others)
    notes = [note for note in parsed.notes if not note.startswith(starts)]
    return Parsed(copies, parsed.lines.copy(), notes, parsed.next_line)
