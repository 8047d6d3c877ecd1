"""Parses the lines of a pipe into tables as they arrive, by the rules for a file."""

import itertools
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.common.vocabulary.ids import names_source
from gossipfl.data.cells.content import is_reading
from gossipfl.data.cells.numbers import unsure_mark
from gossipfl.data.cells.words import find_name
from gossipfl.data.cleaning.measures import remembered, with_units
from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import Doubt, doubts
from gossipfl.data.preprocessing.stretches import beside_signal
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.builder import Builder, Wanted
from gossipfl.data.readers.text.header import TITLES_MAX, find_layout
from gossipfl.data.readers.text.layout import HEAD_LINES, Cells, Layout, is_blank, split, split_line
from gossipfl.data.readers.text.precedents import (
    contradictions,
    find_mark,
    open_orders,
    other_orders,
)
from gossipfl.data.readers.text.reader import plan, with_whole
from gossipfl.data.readers.text.records import all_names, find_reader
from gossipfl.data.readers.text.row_filter import find_filter
from gossipfl.data.readers.text.sections import names_in
from gossipfl.data.readers.text.unit_line import (
    clear_units_in,
    units_in,
    units_in_heading,
    with_stated_units,
)
from gossipfl.data.records.cells import Reader
from gossipfl.data.resampling.changes import find_roles
from gossipfl.data.schema import Schema
from gossipfl.data.table import Table, missing_columns
from gossipfl.errors import DataError

# A header and two rows.
SURE_LINES: Final = 3
# Largest number of notes on one pipe.
NOTES_MAX: Final = 100


class PipeReader:
    """Remembers what earlier lines have shown. Its methods wait for lines, and raise DataError.

    given: the format, with the order of dates that these lines have.
    device_columns: those that keep running means apart, although they are no inputs.
    """

    def __init__(
        self,
        lines: Iterator[str],
        name: str,
        schema: Schema,
        given: FileFormat,
        ready: int,
        note: Callable[[str], None],
    ) -> None:
        """See `stream_rows`."""
        self.given = given
        self.device_columns: tuple[str, ...] = ()
        self._name = name
        self._schema = schema
        self._note = note
        self._noted = set[str]()
        self._names = tuple(filter(None, given.own(schema.row_columns, schema)))
        self._wanted: Sequence[Wanted] | None = None
        self._records: Reader | None = None
        self._has_numbers = not schema.recipe or any(r.kind == "number" for r in schema.recipe)
        skipped = len([*itertools.islice(lines, max((given.header or 0) - 1, 0))])
        head = [*itertools.islice(lines, min(max(ready - skipped, 0), HEAD_LINES))]
        is_sure = sum(not is_blank(line) for line in head) >= SURE_LINES
        if not is_sure:
            layout, self._records = self._await_header(head, lines)
        elif records := self._find_records(head, is_sure=True):
            layout = Layout(",", self._names, 1)
            self._records = records
        else:
            layout = self._find_layout(head)
            self._refuse_changes(layout.names)
        self._layout = attrs.evolve(layout, units=units_in_heading(head, layout))
        self.report(doubts(layout.notes))
        self._has_mark = self._records is not None or (
            is_sure and layout.is_sure and given.known.decimal is None
        )
        waiting = head[layout.first - 1 :]
        self._sample = waiting if is_sure else []
        numbered = enumerate(itertools.chain(waiting, lines), skipped + layout.first)
        rows = ((number, self._find_row(number, line)) for number, line in numbered)
        self._rows = ((number, cells) for number, cells in rows if cells is not None)

    def report(self, notes: Iterable[str]) -> None:
        """Reports notes that differ only in numbers once."""
        for note in notes:
            subject = re.sub(r"\d[\d.,]*", "", note)  # the same for each value and line
            if subject not in self._noted and len(self._noted) < NOTES_MAX:
                self._noted.add(subject)
                self._note(note)

    def read(self, count: int) -> Table | None:
        """The next rows, at most this many, or None at the end of the pipe."""
        while block := dict(itertools.islice(self._rows, count)):
            if (table := self._parse([*block], [*block.values()])) is not None:
                return table
        return None

    def _find_records(self, head: Sequence[str], *, is_sure: bool) -> Reader | None:
        """The reader, if each line names its values."""
        records = find_reader(head, self._names, live=True)
        names = () if records is None else all_names((x for _, x in records(head, 1)), self._name)
        self._refuse_changes(names)
        # A header such as "Time, GMT+01:00" looks like a pair.
        return records if is_sure or (names and self._has_input(names)) else None

    def _find_layout(self, head: Sequence[str]) -> Layout:
        """head: without the lines above the one that --header names."""
        given = attrs.evolve(self.given, header=self.given.header and 1)
        return find_layout(head, self._name, (self._schema.target[0], *self._names), given)

    def _await_header(self, head: list[str], lines: Iterator[str]) -> tuple[Layout, Reader | None]:
        """Tries each line alone, until one names an input.  head: gets the lines that it reads."""
        first: Layout | None = None
        refused: DataError | None = None
        for above in range(TITLES_MAX):
            if above == len(head):
                head += itertools.islice(lines, 1)
            line = head[above] if above < len(head) else ""
            if is_blank(line) or line.strip().startswith("sep="):
                continue
            records = self._find_records([line], is_sure=False)
            if records is not None:
                return Layout(",", self._names, above + 1), records
            if first is not None:
                cells = split_line(line, first.separator)
                if len(cells) == first.width and any(map(is_reading, cells)):
                    break  # readings below these names, and not another title
            try:
                layout = self._find_layout([line])
            except DataError as error:  # a title, or the first of many readings
                if refused is not None:
                    raise refused from None
                refused = error
                continue
            # If the line is a row, its names are known from earlier files.
            if layout.first == 1 or self._has_input(layout.names):
                return attrs.evolve(layout, header=above + 1, first=above + layout.first), None
            if first is None or first.width == 1:  # such as a greeting
                first = layout
        if first is None:
            raise refused or DataError(f"{self._name}: empty; its first line must name the columns")
        table = Table(source=self._name, columns=(), lines=np.arange(0), header=first.names)
        raise missing_columns(table, self._names, renamed=self.given.columns)

    def _has_input(self, names: Sequence[str]) -> bool:
        return not self._names or any(find_name(name, names) for name in self._names)

    def _refuse_changes(self, names: Sequence[str]) -> None:
        """The single rows of a log of changes are not complete examples."""
        if find_roles(names, None, self._names) is not None:
            raise DataError(
                f"{self._name}: each row has one value only; write them to a file, and predict "
                "from that"
            )

    def _find_row(self, number: int, line: str) -> Cells | None:
        """The cells of a line, or None if it has no readings."""
        if is_blank(line) or self._take_header(line):
            return None
        cells = self._split(line)
        if cells is None:
            if self._records is None:
                self.report([Doubt(f"line {number} has other columns, and is left out")])
            return None
        names = self._layout.names
        if self.given.where and not find_filter(names, self.given, self._name).keeps(cells):
            return None
        if not self._has_numbers or any(map(is_reading, cells)):
            return cells
        is_below_header = self._wanted is None
        units = (units_in if is_below_header else clear_units_in)(cells, names)
        if units:
            self._layout = attrs.evolve(self._layout, units=units)
        return None if units or is_below_header else cells

    def _take_header(self, line: str) -> bool:
        """Whether the line names the columns again."""
        layout = self._layout
        if self._records is not None or not any(name and name in line for name in layout.names):
            return False
        names = names_in(split_line(line, layout.separator), layout.names)
        if names:
            stated = dict(zip(layout.names, layout.units, strict=False))
            units = tuple(stated.get(name, "") for name in names)
            self._layout = attrs.evolve(layout, names=names, least=len(names), units=units)
            self._wanted = None
            self._sample = []
        return bool(names)

    def _split(self, line: str) -> Cells | None:
        """None if the line is not a row."""
        layout = self._layout
        if self._records is None:
            return layout.fit(next(split(layout.cut([line]), layout.separator), []))
        _, record = next(self._records([line], 1), (1, {}))
        cells = [record.get(find_name(name, record) or "", "") for name in layout.names]
        return cells if record else None

    def _parse(self, lines: Sequence[int], rows: Sequence[Cells]) -> Table | None:
        """The rows with these line numbers, or None if they have no reading."""
        if not self._has_mark:
            self._find_mark(lines[0], rows[0])
        if self._wanted is None:
            self._wanted = self._plan(rows)
        layout = self._layout
        given = self.given
        builder = Builder(self._name, layout, self._wanted, len(rows), given.date_order)
        builder.add_rows(lines, rows)
        read, numbers, _ = builder.finish(ended=True)
        orders = other_orders(read, given)
        if orders:
            given = self.given = attrs.evolve(given, day_first=not given.known.day_first)
        self.report((*orders, *open_orders(read)))
        if not len(numbers):
            return None
        places = (each.place for each in self._wanted)
        read, overruled = with_stated_units(read, places, layout, given)
        measured = with_units(read, given)
        self.report((*overruled, *remembered(read, measured, given)))
        return Table(source=self._name, columns=measured, lines=numbers, header=layout.names)

    def _plan(self, rows: Sequence[Cells]) -> Sequence[Wanted]:
        """What to read from each row, from the cells of the first ones."""
        names = self._names
        schema = self._schema
        given = self.given
        texts = [c for c, rule in schema.named_rules.items() if rule.kind in ("flag", "category")]
        exact = tuple(given.own(schema.increases, schema))
        selection = Selection(names=names if schema.row_columns else None, exact=exact)
        if schema.history_s:
            further = (x for x in self._layout.names if not find_name(x, (*names, *schema.target)))
            self.device_columns = tuple(filter(names_source, further))
        selection = attrs.evolve(selection, optional=(*beside_signal(schema), *self.device_columns))
        words = [*given.own(texts, schema), *self.device_columns]
        first = max([*filter(None, map(self._split, self._sample))], rows, key=len)
        wanted = plan(self._layout, first, selection, words, self._name)
        wanted = [w for w in wanted if w.name not in schema.target or w.name in names]
        return with_whole(wanted, given.known.whole if given.decimal is None else ())

    def _find_mark(self, number: int, cells: Cells) -> None:
        """Take the decimal mark of a row, and note whether it holds for all later rows."""
        layout = self._layout
        given = self.given
        decimal, is_sure, guess = find_mark(cells, layout.separator, given)
        if layout.is_sure and not is_sure:
            return
        named = zip(layout.names, cells, strict=False)
        # In columns of whole numbers, 1.234 is known to be 1234.
        if unsure_mark(cell for name, cell in named if name not in given.known.whole):
            self.report(guess)
        self._layout = attrs.evolve(layout, decimal=decimal, is_sure=is_sure)
        notes = contradictions([(number, cells)], self._layout, given)
        self.report(notes)
        self._has_mark = bool(notes) or (is_sure and given.known.decimal is None)
