"""Reads a text file into a table."""

import itertools
import operator
from collections.abc import Collection, Iterable, Iterator, Sequence
from pathlib import Path
from typing import Final

import attrs

from gossipfl.common.arrays import IndexArray
from gossipfl.common.vocabulary.times import names_duration
from gossipfl.data.cells.numbers import OTHER_MARK, could_group, is_grouped, unsure_mark
from gossipfl.data.cells.words import Names, distinct_names
from gossipfl.data.cleaning.date_parts import part_names
from gossipfl.data.cleaning.identifiers import are_codes
from gossipfl.data.cleaning.measures import remembered, with_units
from gossipfl.data.cleaning.recent import most_recent
from gossipfl.data.cleaning.wide import is_wide
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.known_format import NAMES_MAX, Doubt, KnownFormat
from gossipfl.data.readers.sample import START_LINES, most_rows, sampled
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.blocks import in_blocks
from gossipfl.data.readers.text.builder import Builder, Kind, Wanted
from gossipfl.data.readers.text.documents import read_document
from gossipfl.data.readers.text.encoding import TextFile, scan_file
from gossipfl.data.readers.text.header import find_layout
from gossipfl.data.readers.text.kinds import ODD_SHARE, find_kinds
from gossipfl.data.readers.text.label_files import with_label_file
from gossipfl.data.readers.text.layout import HEAD_LINES, Layout, head_lines, split
from gossipfl.data.readers.text.messages import MessageReader, find_messages
from gossipfl.data.readers.text.monitor import MonitorRows, find_monitor_rows
from gossipfl.data.readers.text.objects import read_objects
from gossipfl.data.readers.text.preamble import stated_rate
from gossipfl.data.readers.text.precedents import open_orders, other_orders, shown_format
from gossipfl.data.readers.text.record_blocks import NewName, add_objects, add_records
from gossipfl.data.readers.text.records import (
    all_names,
    find_reader,
    read_json_lines,
)
from gossipfl.data.readers.text.remarks import is_remark
from gossipfl.data.readers.text.row_filter import find_filter
from gossipfl.data.readers.text.screening import is_row
from gossipfl.data.readers.text.sections import HeaderChanged, SectionReader, has_other_header
from gossipfl.data.readers.text.torn import IntactLines
from gossipfl.data.readers.text.unit_line import units_in_heading, with_stated_units
from gossipfl.data.records.cells import CaptureReader, Numbered, Reader
from gossipfl.data.resampling.changes import find_roles
from gossipfl.data.resampling.scattered import HEADER
from gossipfl.data.table import Column, Table, joined
from gossipfl.errors import DataError

# About the number of characters in the first lines that show how a file is written.
HEAD_CHARS: Final = 8 * 2**20
THOUSANDS: Final = "a mark before three digits separates thousands; --decimal says otherwise"


def fit_selection(selection: Selection, header: Collection[str]) -> Selection:
    """The selection for a file. Rows that have to be rearranged need all columns."""
    roles = find_roles(header, selection.target, selection.inputs)
    if roles is not None:
        return attrs.evolve(selection, names=None, words=(roles.name, roles.value))
    if is_wide(header, selection.target, selection.inputs):
        return attrs.evolve(selection, names=None)
    return selection


@attrs.frozen
class _Text:
    """A file with a known layout.

    sample: its first rows.  heading: for records, the lines above the first one.
    has_first_names: whether the names of its records are only those of the first lines.
    """

    file: TextFile
    layout: Layout
    sample: Sequence[list[str]]
    records: Reader | None = None
    heading: tuple[str, ...] = ()
    has_first_names: bool = False

    @property
    def rows(self) -> int:
        lengths = [sum(map(len, cells)) + len(cells) for cells in self.sample]
        mean = sum(lengths) / len(lengths) if lengths else self.file.size
        return int(1.1 * self.file.size / max(mean, 1)) + 16


@attrs.frozen(kw_only=True)
class LineReader:
    """Reads lines with the layout of the first ones.

    line: number of the next line, from 1.
    rows: number of rows read so far.
    heading: lines that are needed to read any other line of the file.
    written_s: when the file was last changed, or 0.
    """

    source: str
    layout: Layout
    wanted: Sequence[Wanted]
    records: Reader | None
    given: FileFormat
    heading: tuple[str, ...] = ()
    line: int = 1
    rows: int = 0
    written_s: float = 0.0

    def read(
        self,
        lines: Iterator[str],
        rows: int,
        *,
        quoted: bool,
        ended: bool = True,
        wants_new_names: bool = False,
    ) -> tuple[Table, LineReader]:
        """A table of about `rows` lines, and the reader for the following ones. Raises DataError.

        quoted: whether there can be quotes.  ended: whether the last line has a line end.
        wants_new_names: see `add_records`.
        """
        layout = self.layout
        builder = Builder(self.source, layout, self.wanted, rows, self.given.date_order, self.rows)
        intact = IntactLines(lines, None if ended or self.records else layout.separator)
        lines = iter(intact)
        if self.records is not None:
            heading = self.heading if self.line > 1 else ()
            first = self.line - len(heading)
            numbers = itertools.count(first)  # advances with each line that is read
            pairs = zip(itertools.chain(heading, lines), numbers, strict=False)
            texts = map(operator.itemgetter(0), pairs)
            if self.records is read_json_lines:
                entries = read_objects(texts, first)
                add_objects(builder, entries, layout.names, wants_new_names=wants_new_names)
            else:
                records = self._records(texts, first, builder)
                add_records(builder, records, layout.names, wants_new_names=wants_new_names)
            line = next(numbers)
        else:
            cut = iter(layout.cut(lines))
            line = _read_lines(builder, cut, layout, self.line, quoted)
        if intact.is_cut:
            builder.note_broken(line, 0)
            line += 1
        table = self.table(*builder.finish(ended=ended))
        orders = (c.day_first for c in table.columns if c.day_first is not None)
        given = attrs.evolve(self.given, day_first=next(orders, self.given.day_first))
        rows = self.rows + len(table)
        return table, attrs.evolve(self, given=given, line=line, rows=rows)

    def _records(self, lines: Iterable[str], first: int, builder: Builder) -> Numbered:
        """The builder counts the messages below the heading."""

        def on_message(number: int) -> None:
            if number >= first + len(self.heading):
                builder.note_remark(number)

        assert self.records is not None
        if isinstance(self.records, CaptureReader):
            return self.records.read(lines, first, on_message)
        return self.records(lines, first)

    def read_appended(self, lines: Sequence[str]) -> tuple[Table, LineReader]:
        """The same for complete lines that are in memory."""
        return self.read(iter(lines), len(lines), quoted=any('"' in line for line in lines))

    def table(self, read: Sequence[Column], lines: IndexArray, notes: Iterable[str] = ()) -> Table:
        """The table of these columns, with what settings and earlier files add."""
        if self.written_s:
            read = [most_recent(column, self.written_s) for column in read]
        places = (wanted.place for wanted in self.wanted)
        read, overruled = with_stated_units(read, places, self.layout, self.given)
        columns = with_units(read, self.given)
        assumed = (*overruled, *remembered(read, columns, self.given))
        names = self.layout.names if self.records is None else ()
        if isinstance(self.records, SectionReader):
            names = self.records.header
        return Table(
            source=self.source,
            columns=columns,
            lines=lines,
            header=self.layout.names,
            rate_hz=self.layout.rate_hz,
            notes=(*notes, *assumed, *open_orders(columns), *other_orders(columns, self.given)),
            known=shown_format(self.layout, columns, self.source, names, self.given),
        )


def read_text(path: Path, selection: Selection, given: FileFormat = PLAIN) -> Table:
    """All rows of the selected columns.

    Raises DataError, which names file, line and remedy, and OSError.
    """
    table, reader = begin_text(path, selection, given)
    if reader.layout.where and not len(table):
        file = scan_file(path, given.encoding)
        sample = _open(file, _read_head(file, given), selection, given, selection.likely).sample
        raise reader.layout.where.no_rows(str(path), sample)
    return with_label_file(path, table)


def begin_text(
    path: Path,
    selection: Selection,
    given: FileFormat = PLAIN,
    likely: Collection[str] = (),
    size: int | None = None,
) -> tuple[Table, LineReader]:
    """The rows in the first bytes of a file, and the reader for the following lines.

    likely: names in the header, beside those of the selection.  size: in bytes, or None for all.
    """
    file = scan_file(path, given.encoding, size)
    head = _read_head(file, given)
    text = _open(file, head, selection, given, [*likely, *selection.likely])
    try:
        return _begin(text, selection, given)
    except NewName:
        assert text.records is not None
        text = _of_records(file, head, text.records, _all_names(file, text.records))
        return _begin(text, selection, given)


def _begin(text: _Text, selection: Selection, given: FileFormat) -> tuple[Table, LineReader]:
    layout = attrs.evolve(text.layout, every_row=selection.every_row)
    text = attrs.evolve(text, layout=layout)
    selection = fit_selection(selection, layout.names)
    # Programs that write 1002 as 1.002 do not separate cells by commas.
    may_group = given.decimal is None and text.layout.separator != ","
    can_group = may_group and given.known.decimal is None
    known_whole = given.known.whole if may_group else ()
    words = set(selection.words)
    whole = set[str]()
    found = _marked(text, known_whole)
    while True:
        if found and not text.layout.is_sure:
            text = _with_other_mark(text, _grouped(found, known_whole))
        else:
            whole |= found
        try:
            table, reader = _read(text, selection, words, given, whole)
        except HeaderChanged:
            text = _in_sections(text)
            continue
        numbers = [c for c in table.columns if can_group and c.kind == "numbers" and not c.offset]
        found = {column.name for column in numbers if is_grouped(column.values)} - whole
        if found:
            continue
        wrong = find_odd(table.columns) - words
        if not wrong or selection.names is not None:
            notes = _grouped(whole, known_whole)
            if text.layout.decimal == "." or not text.layout.is_sure:
                whole |= {column.name for column in numbers if could_group(column.values)}
            known = table.known.then(KnownFormat(whole=tuple(sorted(whole))[:NAMES_MAX]))
            table = attrs.evolve(table, notes=(*table.notes, *notes), known=known)
            wanted = with_whole(reader.wanted, whole.union(known_whole))
            return table, attrs.evolve(reader, wanted=wanted)
        words |= wrong


def _marked(text: _Text, names: Collection[str]) -> set[str]:
    """Which of these columns have marks before three digits in the first rows."""
    places = [(place, name) for place, name in enumerate(text.layout.names) if name in names]
    return {name for place, name in places if unsure_mark(row[place] for row in text.sample)}


def _grouped(names: Collection[str], known: Collection[str]) -> tuple[str, ...]:
    """Notes on columns with marks of thousands.  known: those that earlier files have shown."""
    notes = {name: f"{name}: {THOUSANDS}" for name in sorted(names)}
    return tuple(note if name in known else Doubt(note) for name, note in notes.items())


def _with_other_mark(text: _Text, notes: tuple[str, ...]) -> _Text:
    """The text if columns show that the supposed decimal mark separates thousands."""
    layout = text.layout
    mark = OTHER_MARK[layout.decimal]
    return attrs.evolve(text, layout=attrs.evolve(layout, decimal=mark, is_sure=True, notes=notes))


def find_odd(columns: Iterable[Column]) -> set[str]:
    """The names of columns that begin with numbers and continue with words."""
    return {
        column.name
        for column in columns
        if column.odd > ODD_SHARE * (len(column) - column.missing.sum() + column.odd)
    }


def _read_head(file: TextFile, given: FileFormat) -> list[str]:
    count = head_lines(given.header)
    with file.open() as handle:
        lines = itertools.islice(handle, count)
        head = next(in_blocks(lines, 1, len, HEAD_CHARS), [])
    if not file.ended and len(head) < count and len(head) > 2:
        head = head[:-1]
    return head


def _open(
    file: TextFile,
    head: list[str],
    selection: Selection,
    given: FileFormat,
    likely: Collection[str],
) -> _Text:
    """Guesses the layout from the first lines."""
    path = file.path
    wanted = [name for name in (*likely, *selection.readings) if name]
    messages = None if given.where else find_messages(head, wanted, keeps_rows=selection.keeps_rows)
    if messages is not None:
        return _of_messages(file, messages, is_new=selection.names is None)
    named = (name for name, _ in (*given.where, *given.missing, *given.unit))
    wanted += (*selection.mentioned, *named)
    reader = find_reader(head, wanted, is_table=bool(given.separator or given.header))
    if reader is None:
        if monitor := find_monitor_rows(head, str(path), likely, given, is_new=selection.is_new):
            return _of_monitor(file, head, monitor)
        layout = find_layout(head, str(path), likely, given, is_new=selection.is_new)
        layout = attrs.evolve(layout, rate_hz=stated_rate(head[: layout.first - 1]))
        layout = attrs.evolve(layout, units=units_in_heading(head, layout))
        if has_other_header(head, layout):
            return _in_sections(_Text(file, layout, ()))
        first = filter(
            None, map(layout.fit, split(layout.cut(head[layout.first - 1 :]), layout.separator))
        )
        sample = [row for row in first if is_row(row, layout.names) and not is_remark(row, layout)]
        return _Text(file, layout, sample)
    if not (reader is read_document or given.where):
        # Most logs have all their names in the first lines, and are then parsed only once.
        first_names = all_names((record for _, record in reader(head, 1)), str(path))
        if first_names:
            return attrs.evolve(_of_records(file, head, reader, first_names), has_first_names=True)
    return _of_records(file, head, reader, _all_names(file, reader))


def _all_names(file: TextFile, reader: Reader) -> tuple[str, ...]:
    with file.open() as handle:
        records = read_objects(handle, 1) if reader is read_json_lines else reader(handle, 1)
        return all_names((record[1] for record in records), str(file.path))


def _of_records(
    file: TextFile, head: Sequence[str], reader: Reader, names: tuple[str, ...]
) -> _Text:
    path = file.path
    if not names:
        raise DataError(f"{path}: no line has values with names; write a table with a header")
    # A document can only be read as a whole.
    records = list(reader(head, 1)) or list(_records(file, reader, HEAD_LINES))
    rows = [[record.get(name, "") for name in names] for _, record in records]
    heading = tuple(head[: records[0][0] - 1]) if records else ()
    return _Text(file, Layout(",", names, 1), rows, reader, heading)


def _of_monitor(file: TextFile, head: Sequence[str], reader: MonitorRows) -> _Text:
    names = reader.names
    sample = [[record[name] for name in names] for _, record in reader(head, 1) if record]
    layout = attrs.evolve(reader.layout, names=names, first=1, least=0, holds=())
    return _Text(file, layout, sample, reader)


def _of_messages(file: TextFile, reader: MessageReader, *, is_new: bool) -> _Text:
    """is_new: whether the columns are still to be chosen."""
    with file.open() as handle:
        notes = reader.survey(handle) if is_new else ()
    sample = [[*record.values()] for _, record in _records(file, reader, HEAD_LINES) if record]
    return _Text(file, Layout(",", HEADER, 1, notes=notes), sample, reader)


def _records(file: TextFile, reader: Reader, most: int | None = None) -> Numbered:
    with file.open() as handle:
        yield from itertools.islice(reader(handle, 1), most)


def _in_sections(text: _Text) -> _Text:
    """The same file, with a header that can change between rows."""
    reader = SectionReader(text.layout)
    names = reader.merge(_all_names(text.file, reader))
    records = _records(text.file, reader, HEAD_LINES)
    sample = [[record.get(name, "") for name in names] for _, record in records]
    layout = attrs.evolve(text.layout, names=names, first=1, least=0, edges=(), holds=())
    layout = attrs.evolve(layout, units=tuple(map(reader.steady_unit, names)))
    return _Text(text.file, layout, sample, reader)


def _read(
    text: _Text,
    selection: Selection,
    words: Collection[str],
    given: FileFormat,
    whole: Collection[str],
) -> tuple[Table, LineReader]:
    source = str(text.file.path)
    file = text.file
    layout = text.layout
    layout = attrs.evolve(layout, where=find_filter(layout.names, given, source))
    sample = [*filter(layout.where.keeps, text.sample)] or text.sample
    former = given.former_names(layout.names)
    present = attrs.evolve(layout, names=tuple(former.get(name, name) for name in layout.names))
    wanted = plan(present, sample, selection, words, source)
    reader = LineReader(
        source=source,
        layout=layout,
        wanted=with_whole(wanted, whole),
        records=text.records,
        given=given,
        heading=text.heading,
        written_s=text.file.path.stat().st_mtime,
    )
    table, reader = _read_rows(text, reader, selection)
    doubts = [file.doubt] if file.doubt else []
    doubts += [Doubt(f"a file has no column {own}, so {x} is read") for x, own in former.items()]
    written = "" if text.records else layout.describe(file.encoding)
    notes = (*layout.notes, *doubts, *table.notes)
    return attrs.evolve(table, notes=notes, written=written), reader


def _read_rows(text: _Text, reader: LineReader, selection: Selection) -> tuple[Table, LineReader]:
    """All rows, or the sample that `FileFormat.sample` asks for."""
    file = text.file
    most = most_rows(len(reader.wanted))

    def read(lines: Iterator[str], rows: int) -> Table:
        nonlocal reader
        table, reader = reader.read(
            lines, rows, quoted=file.quoted, ended=file.ended, wants_new_names=text.has_first_names
        )
        return table

    def read_parts(lines: Iterator[str]) -> Iterator[Table]:
        yield read(itertools.islice(lines, most), min(most, text.rows))
        for first in lines:
            yield read(itertools.chain([first], itertools.islice(lines, most // 4)), most // 4 + 1)

    with file.open() as lines:
        # A document can only be read as a whole.
        if not reader.given.sample or text.records is read_document:
            return read(lines, text.rows), reader
        if reader.given.sample == "start":
            return read(itertools.islice(lines, START_LINES), START_LINES), reader
        first, *later = sampled(read_parts(lines), selection, reader.given)
    return joined(first.source, [first, *later]) if later else first, reader


def with_whole(wanted: Sequence[Wanted], names: Collection[str]) -> list[Wanted]:
    """names: columns of whole numbers, in which 1.512 is 1512."""
    return [attrs.evolve(each, whole=each.name in names) for each in wanted]


def plan(
    layout: Layout,
    sample: Sequence[list[str]],
    selection: Selection,
    words: Collection[str],
    source: str,
) -> list[Wanted]:
    """What to read from each row.

    sample: first rows.  words: names of columns that are read as words, whatever they contain.
    """
    kinds = find_kinds(layout, sample, find_readings(layout.names, selection), source)
    if selection.names is None:  # otherwise the agreed recipe defines the kind of a column
        for place in range(len(kinds)):
            if are_codes([row[place] for row in sample]):
                kinds[place] = "words"
    return choose(layout.names, kinds, selection, words)


def find_readings(header: Sequence[str], selection: Selection) -> set[str | None]:
    """The names of the columns that an option or a model names as readings."""
    find = Names(distinct_names(header)).find
    return {*map(find, (*selection.readings, *(selection.names or ())))}


def choose(
    header: Sequence[str], known_kinds: Sequence[Kind], selection: Selection, words: Collection[str]
) -> list[Wanted]:
    """Like `plan`, if the kind of each column is known."""
    names = distinct_names(header)
    known_names = Names(names)
    parts = set[str]()
    readings = find_readings(header, selection)
    chosen = dict(enumerate(names))
    if selection.names is not None:
        places = {name: place for place, name in chosen.items()}
        chosen = {places[each]: each for each in map(known_names.find, selection.names) if each}
        parts = set(part_names(names).values())
        if selection.resampling is not None and selection.resampling.for_forecast:
            parts |= set(filter(names_duration, names))
        parts |= {*filter(None, map(known_names.find, selection.optional))}
        parts -= set(chosen.values())
        for place, name in enumerate(names):
            if name in parts or known_kinds[place] in ("times", "counts"):
                chosen[place] = name
    exact = set(map(known_names.find, selection.exact))
    apart = {*map(known_names.find, selection.apart), *parts, *exact}
    switches = set(map(known_names.find, selection.switches))
    forced = set(map(known_names.find, words))
    kinds = {p: "words" if n in forced else known_kinds[p] for p, n in chosen.items()}
    return [
        Wanted(
            place,
            name,
            kinds[place],
            name in apart,
            exact=name in exact,
            is_reading=name in readings,
            can_switch=name in switches,
        )
        for place, name in chosen.items()
    ]


def _read_lines(
    builder: Builder, handle: Iterator[str], layout: Layout, number: int, quoted: bool
) -> int:
    """Read rows from this line number on. Returns the number after the last line."""
    while number < layout.first:
        next(handle, None)
        number += 1
    for lines in in_blocks(handle, layout.width, len):
        builder.add_lines(lines, handle, number, quoted=quoted)
        number += len(lines)
    return number
