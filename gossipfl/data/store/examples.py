"""Makes training examples of the rows that a logger adds to a text file."""

import contextlib
import copy
import math
from pathlib import Path
from typing import Final, NoReturn

import attrs
import numpy as np

from gossipfl.common.arrays import Mask
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cells.zones import unix_time
from gossipfl.data.cleaning.log_clock import clock_of_log
from gossipfl.data.cleaning.timeline import Timeline, join_clock
from gossipfl.data.cleaning.wide import lengthen
from gossipfl.data.cursors.cursor import Cursor, Query, Rows
from gossipfl.data.cursors.files import Checksum, size_of
from gossipfl.data.cursors.rotated import rotated
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.known_format import KnownFormat
from gossipfl.data.preprocessing.examples import Examples
from gossipfl.data.preprocessing.features import with_own_texts
from gossipfl.data.quality.checks.stuck import Runs
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.sample import most_rows
from gossipfl.data.readers.text.appended import size_of_lines
from gossipfl.data.recipe import Grid
from gossipfl.data.resampling.changes import Roles, find_roles, needed_changes, widen
from gossipfl.data.resampling.pace import counted_as_learnt
from gossipfl.data.resampling.scattered import as_changes, needs_changes
from gossipfl.data.results.late_lines import fold_late_lines
from gossipfl.data.sampling.origin import Arrival, Rewrite, arrival_of
from gossipfl.data.store.report import FileReport
from gossipfl.data.table import Table, joined
from gossipfl.errors import DataError, TooFewRows


@attrs.frozen(eq=False)
class Context:
    """Rows that were read earlier.

    from_s: time of the first row that is needed. In logs of changes, earlier ones provide the
    values at that time.
    newest_s: time of the last row.
    """

    table: Table | None = None
    from_s: float = -math.inf
    newest_s: float = -math.inf

    def is_continued_by(self, table: Table) -> bool:
        """Whether all rows of another file are newer."""
        if self.table is None:
            return False
        _, clock = join_clock(table)
        return clock is not None and bool(np.nanmin(clock.values) > self.newest_s)


NO_CONTEXT: Final = Context()
LATE_LINES_MAX: Final = 10_000
# Bytes whose examples are made at a time.
PART_BYTES: Final = 6 * 2**20
# A row is in many windows, so a part of a long log has about this many inputs at most.
PART_INPUTS: Final = 3_000_000
PART_ROWS_MIN: Final = 10_000


class GrowingFile:
    """Reads a text file, and later the new rows, also after it was rotated or rewritten.

    path: the name that is followed.  has_more: whether `read_on` should be called again soon.
    timed: whether rows have times, by which they are recognised.
    labelled: whether any row has had a target.
    format: the settings, with what the files so far have shown.
    report: on the rows so far.
    has_gap: whether a file was replaced whose last rows could not be looked for.
    may_repeat_times: False if the rows of `read` had no times, or each was later than the last.
    """

    def __init__(
        self,
        path: Path,
        builder: ExampleBuilder,
        given: FileFormat = PLAIN,
        runs: Runs | None = None,
        *,
        reports_edits: bool = False,
    ) -> None:
        """runs: of all files of the device.  reports_edits: whether it sets `Arrival.rewrite`."""
        self.cursor = Cursor(path)
        self.path = path
        self.timed = self.labelled = self.has_more = self.has_gap = False
        self.may_repeat_times = True
        self.report = FileReport()
        schema = builder.schema
        self._builder = builder
        self._schema = schema
        self.format = given
        self._runs = Runs(schema) if runs is None else runs
        self._selection = builder.selection(given)
        self._context = self._before = NO_CONTEXT
        self._grid: Grid | None = schema.grid
        self._newest_s = -math.inf
        self._part_bytes = PART_BYTES
        self._place = 0
        self._rate_hz = given.rate
        # A logger writes to its renamed file until it opens the new one. This reader stays there.
        self._former: GrowingFile | None = None
        self._former_size: int | None = None
        self._reports_edits = reports_edits
        self._checksum = Checksum()
        self._rewrite: Rewrite | None = None  # of the next examples

    def read(self, size: int, *, in_parts: bool = False) -> Arrival:
        """All examples in the first `size` bytes. Raises DataError.

        in_parts: a long log gives those of its first lines, and sets `has_more`.
        """
        # Lines are counted, because under privacy no cell may decide where a part ends.
        lines = most_rows(len(self._schema.row_columns))
        with file_errors(self.path):
            is_long = in_parts and size_of_lines(self.path, lines, size) < size
            lines = min(lines, max(PART_ROWS_MIN, PART_INPUTS // self._schema.inputs))
            first = size_of_lines(self.path, lines, size) if is_long else size
        if first < size:
            with contextlib.suppress(DataError):  # all rows decide
                arrival = self._read_start(first, size)
                if not self.cursor.is_log:
                    self.has_more = self.cursor.mark.size < size
                    self._part_bytes = min(first, PART_BYTES)
                    return arrival
        return self._read_start(size, size)

    def _read_start(self, first: int, size: int) -> Arrival:
        with file_errors(self.path):
            rows = self._taken(self.cursor.read_start(self._query(), first, size))
            _, clock = join_clock(rows.table) if len(rows.table) else (None, None)
            self.may_repeat_times = clock is not None and not (np.diff(clock.values) > 0).all()
            self._extend_checksum()
            examples = self._extend(rows.table, 0)
            self._note(examples.timeline)
            return arrival_of(examples, self._schema.windowing)

    def read_on(self) -> Arrival | None:
        """Examples with new complete rows, or None.

        Raises DataError if rows are invalid, which count as read even then, or if old rows were
        rewritten in a file without times, unless it reports edits.
        """
        with file_errors(self.path):
            if self.has_late_rows() and (late := self._read_late()) is not None:
                self.has_more = True
                return late
            if not self.cursor.mark.fits(self.path):
                with rotated(self.cursor.mark, self.path) as found:
                    if found is not None and (rest := self._read_new(found)) is not None:
                        self.has_more = True
                        return rest
                is_repeated = self.cursor.mark.is_repeated_in(self.path)
                if self.labelled and not self.timed and is_repeated and not self._can_replace:
                    self._refuse_rewritten()
                self.has_gap |= found is None and not is_repeated
                self._leave(found if found and found.exists() else None)  # an unpacked one is gone
                self._rewrite = "edited" if is_repeated else "replaced"
            elif self._can_replace and self._checksum.shows_edit(self.path, self.cursor.mark.inode):
                self._leave(None)
                self._rewrite = "edited"
            arrival = self._read_new(self.path)
            if arrival is not None and self._can_replace:
                arrival = attrs.evolve(arrival, rewrite=self._rewrite)
                self._rewrite = None
            return arrival

    @property
    def _can_replace(self) -> bool:
        """A rewritten log of changes gives only its later rows; see `_fresh`."""
        return self._reports_edits and self._grid is None

    def _extend_checksum(self) -> None:
        if self._reports_edits:
            self._checksum = self._checksum.extended(self.cursor.path, self.cursor.mark.size)

    def _leave(self, renamed: Path | None) -> None:
        """Begin again at `path`, and follow the former file under its new name."""
        self._former = self._former_size = None
        if renamed is not None:
            self._former = former = copy.copy(self)
            self._former_size = self.cursor.mark.size
            former.path = renamed
        self.restart(self.path)

    def has_late_rows(self) -> bool:
        """Whether the rotated file has changed, so that `read_on` should be called."""
        return self._former is not None and size_of(self._former.path) != self._former_size

    def read_rest(self) -> Arrival | None:
        """Instead of `read_on`, if the file has disappeared. Raises DataError."""
        with file_errors(self.path), rotated(self.cursor.mark, self.path) as found:
            return None if found is None else self._read_new(found)

    def has_rest(self) -> bool:
        """Whether `read_rest` would find unread bytes."""
        with rotated(self.cursor.mark, self.path) as found:
            return found is not None and (size_of(found) or 0) > self.cursor.mark.size

    def _read_late(self) -> Arrival | None:
        """New rows of the rotated file. After a DataError, it is not followed any more."""
        former = self._former
        self._former = None
        assert former is not None
        is_next = former._context is self._context  # the new file has no rows yet
        former._place, former.format = self._place, self.format
        former.report = self.report if is_next else FileReport()
        size = size_of(former.path)
        if former.cursor.mark.is_at(former.path):
            late = former._read_new(former.path)
            self._former = former
            self._former_size = None if former.has_more else size
        else:  # it has been compressed, or rotated again
            late = former.read_rest()
        self._place = former._place
        if is_next:
            self._context = former._context
            self._newest_s = former._newest_s
            self._carry_context()
        return late

    def restart(self, path: Path) -> None:
        """Read a file from its start next time, because it has replaced the former one."""
        self.cursor = Cursor(path)
        self.path = path
        self._rate_hz = self.format.rate
        self._checksum = Checksum()
        self.report.unknown.clear()
        self.report.late_lines = []
        self._carry_context()

    def _carry_context(self) -> None:
        before = self._context.table
        if before is not None:  # its lines come before those of the new file
            before = attrs.evolve(before, lines=before.lines - before.lines.max() - 1)
        self._before = Context(before, self._context.from_s, self._newest_s)

    def unload(self) -> None:
        """Release the newest rows from memory. They are read again if the file grows."""
        self._context = self._before = NO_CONTEXT
        self.cursor.reader = self._former = None

    def _refuse_rewritten(self) -> NoReturn:
        """The present content counts as read, and later rows as new."""
        self.cursor.path = self.path
        self.cursor.seek(self.path.stat().st_size)
        self.unload()
        raise DataError(
            f"{self.path}: older rows have changed, and without times new rows cannot be "
            "recognised; only append rows, or add a column with times"
        )

    def _read_new(self, path: Path) -> Arrival | None:
        """path: where the file is now."""
        size = self.cursor.mark.size
        self.cursor.path = path
        try:
            rows = self._taken(self.cursor.read(self._query(), self._part_bytes))
            self._extend_checksum()
            first_line = rows.first_line
            examples = self._extend(rows.table, first_line) if len(rows.table) else None
        except TooFewRows:
            examples = None
        end = self.cursor.mark.size
        self.has_more = end - size > self._part_bytes // 2 and end < (size_of(path) or 0)
        if examples is None:
            return None
        fresh = self._fresh(examples.timeline, first_line)
        start = self._place - int((~fresh).sum())
        self._note(examples.timeline)
        self._place = start + len(fresh)
        return arrival_of(examples, self._schema.windowing, fresh, start).fresh()

    def _query(self) -> Query:
        return Query(self._selection, self.format, self._needs_changes)

    def _needs_changes(self, table: Table) -> bool:
        selection = self._selection
        if self._schema.grid is None:
            table, _ = fold_late_lines(table, selection)
        return needs_changes(table, selection, self._schema.grid)

    def _taken(self, rows: Rows) -> Rows:
        """Note what the rows show, and give scattered readings a row each."""
        self.format = self.format.after(rows.table.known)
        rows = attrs.evolve(rows, table=counted_as_learnt(rows.table, self._schema))
        if rows.is_log:
            rows = attrs.evolve(rows, table=as_changes(rows.table, self._selection.names))
        if rows.is_start and len(rows.table):
            self._context = self._before if self._before.is_continued_by(rows.table) else NO_CONTEXT
        return rows

    def _fresh(self, timeline: Timeline, first_line: int) -> Mask:
        """Which rows are new, if the lines from this one on are."""
        if self._grid is not None and timeline.times is not None:
            # If a log of changes now begins later, its first rows lack earlier values.
            return np.asarray(timeline.times > self._newest_s)
        return np.asarray(timeline.table.lines >= first_line)

    def _extend(self, new: Table, first_line: int) -> Examples:
        """Examples of the context and the rows after it. The newest rows become the next context.

        first_line: of those that have not been read before. Raises DataError.
        """
        known = self._context.table
        from_s = self._context.from_s
        table = new if known is None else joined(new.source, [known, new])
        if self._can_replace:
            table = self._without_late_lines(table, first_line)
        if self._reports_edits:
            self.report.clock = clock_of_log(table)
        roles = find_roles(table.header, self._selection.target, self._selection.names)
        rows = lengthen(table, self._selection.target, self._selection.names)
        try:
            if roles is not None:
                totals = self._selection.exact
                how = self._selection.resampling
                rows, self._grid = widen(table, roles, self._grid, from_s, totals=totals, how=how)
            given = attrs.evolve(self.format, rate=self._rate_hz)
            timeline = self._builder.arranged(rows, given, to_learn=True)
        except TooFewRows:
            self._context = Context(table, from_s)
            raise
        self._keep_context(table, roles, timeline)
        self.format = with_own_texts(self.format, timeline.table, self._schema)
        self.format = self.format.after(KnownFormat(codes=timeline.table.known.codes))
        if timeline.speed != 1:  # a few new rows may not show their rate
            self._rate_hz = timeline.speed * self._schema.rate_hz
        self.report.newest_s = timeline.newest_s(self.format.zone)
        if self.report.oldest_s is None:
            self.report.oldest_s = timeline.oldest_s(self.format.zone)
        fresh = self._fresh(timeline, first_line)
        self._runs.read(timeline, self.format, fresh)
        unknown = self._builder.unknown_labels(timeline.table, self.format, fresh)
        self.report.unknown += unknown
        # Rows without a target only matter until there are some with one.
        needed = self.labelled
        first = int(np.append(fresh, True).argmax())
        examples = self._builder.examples(
            timeline, self.format, needs_target=needed, first_row=first
        )
        self.labelled = examples.dataset.is_labelled
        return examples

    def _without_late_lines(self, table: Table, first_line: int) -> Table:
        """Results for new rows go into their cells, and those for earlier rows into the report."""
        table, results = fold_late_lines(table, self._selection)
        _, clock = join_clock(table) if results else (table, None)
        if clock is None:
            return table
        new_s = np.nanmin(clock.values[table.lines >= first_line], initial=math.inf)
        lines = [*self.report.late_lines]
        for result in results:
            if result.since_s < new_s:
                time_s = (
                    result.since_s if clock.utc else unix_time(result.since_s, self.format.zone)
                )
                lines.append(result._replace(since_s=time_s, until_s=time_s))
        self.report.late_lines = lines[-LATE_LINES_MAX:]
        return table

    def _keep_context(self, table: Table, roles: Roles | None, timeline: Timeline) -> None:
        first = self._builder.first_needed(timeline)
        from_s = -math.inf
        if roles is None:
            needed = self._builder.needed_lines(table.lines, timeline.table.lines[first:])
        else:
            assert timeline.times is not None
            from_s = float(timeline.times[first])
            # Means and increases in the first row begin one row earlier.
            earlier = self._grid.step_s if self._grid else 0.0
            needed = needed_changes(table, roles, from_s - earlier)
        columns = tuple(column.take(needed).trimmed() for column in table.columns)
        rows = attrs.evolve(table, columns=columns, lines=table.lines[needed], notes=())
        self._context = Context(rows, from_s)

    def _note(self, timeline: Timeline) -> None:
        self.timed = timeline.identifies_rows
        if timeline.times is not None and len(timeline.times):
            self._newest_s = max(self._newest_s, float(timeline.times[-1]))
