"""Reads rows one by one, as a sensor writes them to a pipe."""

import itertools
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cells.content import is_reading
from gossipfl.data.cells.numbers import unsure_mark
from gossipfl.data.cleaning.gaps import RecentReadings, remove_settled
from gossipfl.data.cleaning.increases import RecentTotals
from gossipfl.data.cleaning.measures import remembered, with_units
from gossipfl.data.cleaning.timeline import Timeline, join_clock
from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import Doubt, doubts
from gossipfl.data.preprocessing.features import Features, make_features
from gossipfl.data.preprocessing.inputs import has_totals
from gossipfl.data.preprocessing.stretches import beside_signal
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.builder import Builder, Wanted
from gossipfl.data.readers.text.layout import Cells, is_blank
from gossipfl.data.readers.text.precedents import (
    contradictions,
    find_mark,
    open_orders,
    other_orders,
)
from gossipfl.data.readers.text.reader import plan, with_whole
from gossipfl.data.readers.text.row_filter import find_filter
from gossipfl.data.readers.text.unit_line import clear_units_in, units_in, with_stated_units
from gossipfl.data.schema import Schema
from gossipfl.data.streaming.stream_header import Header, find_header
from gossipfl.data.table import Table, joined
from gossipfl.data.transforms.statistics import Scale

START: Final = np.zeros(1, np.int64)
# Largest number of notes on one stream.
NOTES_MAX: Final = 100
Report = Callable[[Iterable[str]], None]


def stream_rows(
    lines: Iterator[str],
    name: str,
    schema: Schema,
    given: FileFormat,
    scale: Scale | None,
    ready: int = 0,
    report: Callable[[str], None] = lambda _: None,
    *,
    exact_increases: bool = False,
    on_empty: Callable[[Table], None] = lambda _: None,
    on_gaps: Callable[[Mapping[str, Mask]], None] = lambda _: None,
) -> Iterator[tuple[Table, Float32Array]]:
    """Each row as soon as it arrives: a table that has only this row, and f32[width].

    name: of the stream, for messages.
    scale: of each input of a row, as the model knows it.
    ready: number of lines that are already available; the layout is derived from them.
    report: is called with notes on guesses, and on rows that differ from earlier files.
    exact_increases: see `ExampleBuilder`.
    on_empty: is called with a row without any reading, before it is yielded.
    on_gaps: is called with `Features.gaps` of each row, before it is yielded.
    Raises DataError if the header lacks columns.
    """
    names = tuple(filter(None, given.own(schema.row_columns, schema)))
    header, lines = find_header(lines, ready, name, names, given, schema.target[0])
    rows = _Rows(name, names, schema, given, scale, header, _once(report), exact_increases)
    for number, line in enumerate(itertools.chain(header.waiting, lines), header.number + 1):
        cells = rows.find_cells(number, line)
        row = None if cells is None else rows.read([number], [cells])
        if row is not None:
            has_total = has_totals(row, schema, given)[0]
            row, features = rows.complete(row)
            if features.empty_rows(schema)[0] and not has_total:
                on_empty(row)
            on_gaps(features.gaps)
            yield row, features.values[0]


def stream_windows(
    lines: Iterator[str],
    name: str,
    builder: ExampleBuilder,
    given: FileFormat,
    scale: Scale | None,
    ready: int = 0,
    report: Callable[[str], None] = lambda _: None,
) -> Iterator[tuple[Table, Float32Array]]:
    """The last row and the inputs f32[inputs] of each window of a fast signal, as in a file.

    Rows are parsed together when they complete a window. See `stream_rows`.
    """
    schema = builder.schema
    tell = _once(report)
    names = tuple(filter(None, given.own(schema.row_columns, schema)))
    header, lines = find_header(lines, ready, name, names, given, schema.target[0])
    rows = _Rows(name, names, schema, given, scale, header, tell)
    numbered = enumerate(itertools.chain(header.waiting, lines), header.number + 1)
    found = ((n, cells) for n, line in numbered if (cells := rows.find_cells(n, line)) is not None)
    kept = list[Table]()
    wanted = schema.windowing.length
    answered = 0
    while block := dict(itertools.islice(found, wanted)):
        if (new := rows.read([*block], [*block.values()])) is None:
            continue
        table = joined(name, [*kept, new])
        timeline = builder.arranged(table, given)
        if timeline.speed != 1:  # later rows may not show their rate
            given = attrs.evolve(given, rate=timeline.speed * schema.rate_hz)
        ends, features, _ = builder.cut(timeline, given, scale)
        tell((*timeline.table.notes, *features.notes))
        for end, values in zip(ends.tolist(), features.values, strict=True):
            if (line := timeline.table.lines[end]) > answered:
                answered = line
                yield timeline.table.take(slice(end, end + 1)), values
        needed = timeline.table.lines[builder.first_needed(timeline) :]
        kept = [table.take(np.isin(table.lines, needed))]
        windowing = schema.windowing.scaled(timeline.speed)
        stretch = len(timeline.table) - int(timeline.starts[-1])
        wanted = windowing.count(stretch) * windowing.stride + windowing.rows - stretch


class _Rows:
    """Reads one row after the other, and remembers what earlier ones have shown."""

    def __init__(
        self,
        name: str,
        names: tuple[str, ...],
        schema: Schema,
        given: FileFormat,
        scale: Scale | None,
        header: Header,
        report: Report,
        exact_increases: bool = False,
    ) -> None:
        """names: those of the inputs in the stream.  For the others, see `stream_rows`."""
        # Rows are read one by one. The caller forms windows.
        single = attrs.evolve(schema.windowing, length=1)
        self._schema = attrs.evolve(schema.without_extractor(), windowing=single)
        self._name, self._names, self._given = name, names, given
        self._scale = scale
        self._header = header
        self._report = report
        report(doubts(header.layout.notes))
        self._wanted: Sequence[Wanted] | None = None
        self._recent = RecentReadings(given.known.codes)
        self._totals = RecentTotals(given.own(schema.increases, schema), exact=exact_increases)
        self._has_numbers = not schema.recipe or any(r.kind == "number" for r in schema.recipe)
        self._has_mark = header.records is not None or (
            header.sure and header.layout.is_sure and given.known.decimal is None
        )

    def find_cells(self, number: int, line: str) -> Cells | None:
        """The cells of a line, or None if it has no readings."""
        renamed = self._header.renamed(line)
        if renamed is not None:
            self._header = renamed
            self._wanted = None
            return None
        cells = self._header.cells(line, number)
        if cells is None:
            if not is_blank(line) and self._header.records is None:
                self._report([Doubt(f"line {number} has other columns, and is left out")])
            return None
        names = self._header.layout.names
        if self._given.where and not find_filter(names, self._given, self._name).keeps(cells):
            return None
        if not self._has_numbers or any(map(is_reading, cells)):
            return cells
        is_below_header = self._wanted is None
        units = (units_in if is_below_header else clear_units_in)(cells, names)
        if units:
            layout = attrs.evolve(self._header.layout, units=units)
            self._header = attrs.evolve(self._header, layout=layout)
        return None if units or is_below_header else cells

    def read(self, lines: Sequence[int], rows: Sequence[Cells]) -> Table | None:
        """The rows with these line numbers, or None if they have no reading."""
        if not self._has_mark:
            self._find_mark(lines[0], rows[0])
        if self._wanted is None:
            self._wanted = self._plan(rows)
        layout = self._header.layout
        given = self._given
        builder = Builder(self._name, layout, self._wanted, len(rows), given.date_order)
        builder.add_rows(lines, rows)
        read, numbers, _ = builder.finish(ended=True)
        orders = other_orders(read, given)
        if orders:
            given = self._given = attrs.evolve(given, day_first=not given.known.day_first)
        self._report((*orders, *open_orders(read)))
        if not len(numbers):
            return None
        places = (each.place for each in self._wanted)
        read, overruled = with_stated_units(read, places, layout, given)
        self._report(overruled)
        measured = with_units(read, given)
        self._report(remembered(read, measured, given))
        return Table(source=self._name, columns=measured, lines=numbers, header=layout.names)

    def complete(self, row: Table) -> tuple[Table, Features]:
        """The row with what earlier ones say about it, and its inputs."""
        given = self._given
        unsettled = remove_settled(row.columns, given.codes(row.names))
        if not self._schema.independent:
            self._recent.mark(unsettled)
        row, clock = join_clock(self._totals.convert(row))
        times = None if clock is None else clock.values
        timeline = Timeline(row, times, clock is not None and clock.utc, START)
        features = make_features(timeline, self._schema, given, self._scale)
        self._report(features.notes)
        return row, features

    def _plan(self, rows: Sequence[Cells]) -> Sequence[Wanted]:
        """What to read from each row, from the cells of the first ones."""
        header = self._header
        names = self._names
        schema = self._schema
        given = self._given
        texts = [c for c, rule in schema.named_rules.items() if rule.kind in ("flag", "category")]
        exact = tuple(given.own(schema.increases, schema))
        selection = Selection(names=names if schema.row_columns else None, exact=exact)
        selection = attrs.evolve(selection, optional=beside_signal(schema))
        found = (header.cells(each, 0) for each in header.waiting if header.sure)
        first = max([each for each in found if each is not None], rows, key=len)
        wanted = plan(header.layout, first, selection, given.own(texts, schema), self._name)
        wanted = [w for w in wanted if w.name not in schema.target or w.name in names]
        return with_whole(wanted, given.known.whole if given.decimal is None else ())

    def _find_mark(self, number: int, cells: Cells) -> None:
        """Take the decimal mark of a row, and note whether it holds for all later rows."""
        layout = self._header.layout
        given = self._given
        decimal, is_sure, guess = find_mark(cells, layout.separator, given)
        if layout.is_sure and not is_sure:
            return
        named = zip(layout.names, cells, strict=False)
        # In columns of whole numbers, 1.234 is known to be 1234.
        if unsure_mark(cell for name, cell in named if name not in given.known.whole):
            self._report(guess)
        layout = attrs.evolve(layout, decimal=decimal, is_sure=is_sure)
        notes = contradictions([(number, cells)], layout, given)
        self._report(notes)
        self._header = attrs.evolve(self._header, layout=layout)
        self._has_mark = bool(notes) or (is_sure and given.known.decimal is None)


def _once(report: Callable[[str], None]) -> Report:
    """Reports notes that differ only in numbers once."""
    said = set[str]()

    def report_new(notes: Iterable[str]) -> None:
        for note in notes:
            subject = re.sub(r"\d[\d.,]*", "", note)  # the same for each value and line
            if subject not in said and len(said) < NOTES_MAX:
                said.add(subject)
                report(note)

    return report_new
