"""The one reader of files of results: for `train`, a node's folder, and `label --import`."""

from collections import Counter
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Final, NamedTuple

import numpy as np

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.common.listing import first_names, join_names
from gossipfl.common.local_time import local_time
from gossipfl.data.cells.units import stated_unit
from gossipfl.data.cells.words import MISSING_NUMBERS, find_name
from gossipfl.data.cleaning.log_clock import LogClock, clock_of_log
from gossipfl.data.format import FileFormat
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.one_file import load_one
from gossipfl.data.readers.selection import Selection
from gossipfl.data.resampling.inference import is_numbered
from gossipfl.data.results.lines import (
    check_one_quantity,
    choose_machine,
    choose_quantity,
    lines_with,
    machine_question,
)
from gossipfl.data.results.matching import PAUSE_STEPS, Result
from gossipfl.data.results.repeats import merge_repeats
from gossipfl.data.results.times import read_times
from gossipfl.data.results.validity import find_commented, find_invalid
from gossipfl.data.table import Column, Table, count_rows
from gossipfl.errors import DataError

# The column of a single target can have this name instead.
RESULT: Final = "result"
_BOUNDS: Final = tuple("<>≤≥")


class Reading(NamedTuple):
    """summary: the columns, machine, zone and lines that were used.

    questions: about lines that teach nothing until the owner corrects them.
    conflict: the one among them that is about lines which contradict each other, if any.
    disputed: the number of those lines.
    lines: the number of lines that each result is the mean of.
    cancelled: the lines that are marked as invalid. They can lack values.
    withdrawn: what these lines, and those that conflict, can have taught before.
    """

    results: list[Result]
    summary: str
    questions: list[str]
    conflict: str = ""
    disputed: int = 0
    lines: Sequence[int] = ()
    cancelled: Sequence[Result] = ()
    withdrawn: Sequence[Result] = ()


def result_columns(header: Sequence[str], targets: Sequence[str]) -> list[str]:
    """The name of each target in this header. Empty unless it has all."""
    names = [find_name(target, header) for target in targets]
    if names == [None]:
        names = [find_name(RESULT, header)]
    return [] if None in names else [*filter(None, names)]


class ResultFile:
    """A table that may have results.  names: of the targets' columns; empty if it lacks any."""

    def __init__(self, path: Path, targets: Sequence[str], given: FileFormat) -> None:
        """It blocks. Raises DataError."""
        self.path = path
        self._targets = targets
        self._given = given
        self._table = self._load(())
        self._written: Table | None = None
        self.names = result_columns(self._table.names, targets)

    def _load(self, words: tuple[str, ...]) -> Table:
        with file_errors(self.path):
            return load_one(self.path, Selection(target=self._targets[0], words=words), self._given)

    @property
    def is_plain(self) -> bool:
        """Whether it has one column beside those of the targets."""
        return len(self._table.columns) == len(self.names) + 1

    @property
    def names_target(self) -> bool:
        """Whether a heading is the name of the target, and not just `result`."""
        return find_name(self._targets[0], self.names) is not None

    def is_for(self, inputs: Sequence[str], logs: Iterable[Table]) -> bool:
        """Whether it has results for a log with these inputs, and is no log itself.

        logs: rows of the folder's other files. Most files are recognised without them.
        """
        table = self._table
        if not self.names or any(table.find(name) is not None for name in inputs):
            return False
        clock = clock_of_log(table)
        if len(table) and not clock.last_s:
            return False
        numbers = [each for each in table.columns if each.kind == "numbers" and each.name]
        if sum(column.name not in self.names for column in numbers) < len(inputs):
            return True
        # A log whose inputs were renamed has the target and the step of its predecessor.
        for log in logs:
            if any(log.find(name) is not None for name in inputs):
                target = log.find(self._targets[0])
                is_sparser = clock.step_s > PAUSE_STEPS * clock_of_log(log).step_s
                return target is None or bool(target.missing.all()) or is_sparser
        return False

    def read(self, log: LogClock, machines: Sequence[str], has_classes: bool | None) -> Reading:
        """Raises DataError with a question, if that concerns the whole file.

        machines: what the log's machine is called, the most reliable name first.
        has_classes: None leaves that to the cells.
        """
        if not len(self._table):
            return Reading([], f"{self.path}: has no results yet", [])
        if self._written is None:
            self._written = self._load(tuple(filter(None, self._table.names)))
        try:
            return self._read(self._written, log, machines, has_classes)
        except DataError as error:
            raise DataError(f"{self.path}: {error}") from None

    def _read(
        self, written: Table, log: LogClock, machines: Sequence[str], has_classes: bool | None
    ) -> Reading:
        table = self._table.take(np.isin(self._table.lines, written.lines))
        written = written.take(np.isin(written.lines, table.lines))
        times = read_times(table, written, log, self._given)
        others = [written.column(each.name) for each in table.columns if self._describes(each)]
        is_own, choices = self._choose_lines(others, times.unix, machines)
        is_used, omissions = self._keep_valid(written, is_own)
        is_cancelled = is_own & ~is_used & ~np.isnan(times.unix)
        questions = []
        for question, is_meant in times.ambiguous.items():
            if (rows := np.flatnonzero(is_meant & is_used)).size:
                questions.append(f"{self._where(table, rows.tolist())}: {question}")
                is_used[rows] = False
        columns = []
        for name in self.names:
            column = (written if has_classes else table).column(name)
            if has_classes is False or (has_classes is None and _has_numbers(column, is_used)):
                column = _as_numbers(column)
                is_inexact = _find_inexact(column, written.column(name)) & ~np.isnan(times.unix)
                if (rows := np.flatnonzero(is_inexact & is_used)).size:
                    questions.append(
                        f"{self._where(table, rows.tolist())}, column {name!r}: "
                        f"{written.column(name).cell(rows[0])!r:.40} is no exact number: write "
                        "the number to learn, or empty the cell"
                    )
                    is_used[rows] = False
            columns.append(column)
        is_empty = np.isnan(times.unix) | np.all([column.missing for column in columns], axis=0)
        lines = _make_results(columns, written, times.unix, is_used & ~is_empty)
        cancelled = _make_results(columns, written, times.unix, is_cancelled)
        if repeated := _find_cancelled_later(lines, cancelled):
            lines = {row: line for row, line in lines.items() if row not in repeated}
            omissions += f"; {count_rows(len(repeated))} left out where a later line cancels it"
        is_discrete = _are_classes(columns, is_used) if has_classes is None else has_classes
        results, conflicts, averaged = merge_repeats(lines, has_classes=is_discrete)
        disputed = [row for group in conflicts for row in group]
        conflict = ""
        if disputed:
            _check_one_machine(others, conflicts, len(lines))
            conflict = (
                f"{self._where(table, disputed)}: which value is right? Line "
                f"{table.lines[disputed[1]]} has the same time, and differs too much for a "
                "repeated measurement. Keep one, or their mean"
            )
            questions.append(conflict)
        taken = len(lines) - len(disputed)
        parts = [join_names([*map(repr, self.names)]), *choices, f"by {times.described}"]
        summary = f"{self.path}: took {taken:,} of {len(table):,} lines: {', '.join(parts)}"
        summary += self._span(np.array([result.since_s for result in results])) + omissions
        if averaged:
            summary += (
                f"; repeated measurements averaged for {averaged:,} of {len(results):,} times"
            )
        if empty := int((is_used & is_empty).sum()):
            summary += f"; {count_rows(empty)} without a time or a value left out"
        by_time = Counter(line.since_s for line in lines.values())
        counts = [by_time[result.since_s] for result in results]
        void = cancelled | {row: lines[row] for row in disputed}
        withdrawn = _find_withdrawn(void, results, has_classes=is_discrete)
        reading = Reading(results, summary, questions, conflict, len(disputed), counts)
        return reading._replace(cancelled=[*cancelled.values()], withdrawn=withdrawn)

    def _keep_valid(self, written: Table, is_own: Mask) -> tuple[Mask, str]:
        """These lines without the invalid ones, and the clauses of the summary about those."""
        is_used = is_own.copy()
        counts = Counter[str]()
        first = written.columns[0]
        is_commented = is_used & lines_with(first, find_commented(first))
        is_used &= ~is_commented
        counts["the line is a comment"] = int(is_commented.sum())
        for column, word in find_invalid(x for x in written.columns if x.name not in self.names):
            is_invalid = is_used & lines_with(column, [word])
            is_used &= ~is_invalid
            counts[f"{column.name!r} is {word!r:.40}"] += int(is_invalid.sum())
        if not counts.total():
            return is_used, ""
        return (
            is_used,
            f"; {count_rows(counts.total())} left out where {first_names([*+counts], 3)}",
        )

    def _describes(self, column: Column) -> bool:
        """Whether a column can name a machine or a quantity."""
        is_whole = column.kind == "numbers" and not np.nan_to_num(column.values % 1).any()
        return column.name not in ("", *self.names) and (column.kind == "words" or is_whole)

    def _choose_lines(
        self, others: list[Column], times: Float64Array, machines: Sequence[str]
    ) -> tuple[Mask, list[str]]:
        """Those of the target and the machine, and the conditions in words."""
        target = self._targets[0]
        quantity = None
        if not self.names_target:
            quantity = choose_quantity(others, target)
            if quantity is None:
                check_one_quantity(others, target)
        order = np.argsort(times, kind="stable")
        rest = [column for column in others if quantity is None or column is not quantity[0]]
        machine = choose_machine([column.take(order) for column in rest], machines)
        is_own = np.ones(len(times), np.bool_)
        if quantity is not None:
            is_own &= lines_with(*quantity)
        if machine is not None:
            is_own[order] &= lines_with(*machine)
        chosen = filter(None, (quantity, machine))
        return is_own, [f"where {column.name!r} is {words[0]}" for column, words in chosen]

    def _where(self, table: Table, rows: list[int]) -> str:
        more = f" and {len(rows) - 1:,} more" if len(rows) > 1 else ""
        return f"{self.path}, line {table.lines[rows[0]]}{more}"

    def _span(self, times: Float64Array) -> str:
        if not times.size:
            return ""
        first = local_time(float(times.min()), self._given.zone)
        last = local_time(float(times.max()), self._given.zone)
        return f", from {first:%d %b %Y %H:%M} to {last:%d %b %Y %H:%M %Z}"


def _find_cancelled_later(lines: dict[int, Result], cancelled: dict[int, Result]) -> set[int]:
    """An export that only grows repeats a line to cancel it."""
    last = {(line.key, line.values): row for row, line in cancelled.items()}
    return {row for row, line in lines.items() if last.get((line.key, line.values), -1) > row}


def _find_withdrawn(
    void: dict[int, Result], results: Sequence[Result], *, has_classes: bool
) -> list[Result]:
    """These lines and their means, apart from the times that have a valid result."""
    valid = {result.key for result in results}
    means = merge_repeats(void, has_classes=has_classes).results
    return [line for line in dict.fromkeys([*void.values(), *means]) if line.key not in valid]


def combine(readings: dict[str, Reading]) -> tuple[list[Result], list[str]]:
    """The results of several files, and a question.

    It leaves out those in which they conflict, and those that another file cancels.
    """
    files = {}
    for name, reading in readings.items():
        others = (other for other in readings.values() if other is not reading)
        cancelled = {(line.key, line.values) for other in others for line in other.cancelled}
        files[name] = [x for x in reading.results if (x.key, x.values) not in cancelled]
    names = [name for name, results in files.items() for _ in results]
    lines = dict(enumerate(result for results in files.values() for result in results))
    if len(files) < 2:
        return [*lines.values()], []
    firsts = np.array([x.values[0] for x in lines.values() if isinstance(x.values[0], float)])
    has_classes = is_numbered(Column(name="", kind="numbers", values=firsts))
    results, conflicts, _ = merge_repeats(lines, has_classes=has_classes)
    if not conflicts:
        return results, []
    question = (
        f"{join_names(sorted({names[key] for key in conflicts[0]}))}: which is right? Times with "
        f"different results: {len(conflicts):,}. Remove the wrong lines, or another machine's file"
    )
    return results, [question]


def _check_one_machine(others: list[Column], conflicts: list[list[int]], lines: int) -> None:
    """If most lines conflict, and a few texts tell them apart, the rest is as doubtful."""
    if 2 * sum(map(len, conflicts)) < lines:
        return
    for column in others:
        differs = all(len({*column.values[rows].tolist()}) > 1 for rows in conflicts)
        if differs and 2 * len(column.words) <= lines and not column.words[0].isdecimal():
            raise machine_question(column)


def _are_classes(columns: list[Column], among: Mask) -> bool:
    """Whether a model would take these values for classes. Their mean would be a further one."""
    column = columns[0].take(among)
    return len(columns) == 1 and (column.kind == "words" or is_numbered(column))


def _has_numbers(column: Column, among: Mask) -> bool:
    present = among & ~column.missing
    return bool(2 * np.isfinite(column.numbers()[present]).sum() > present.sum())


def _as_numbers(column: Column) -> Column:
    if column.kind != "words":
        return column
    return Column(name=column.name, kind="numbers", values=column.numbers())


def _find_inexact(numbers: Column, texts: Column) -> Mask:
    """The reader of logs takes "<0.5" for 0.5, and skips "n.d." in silence."""
    if texts.kind != "words":
        return np.zeros(len(texts), np.bool_)
    bounds = [word for word in texts.words if word.startswith(_BOUNDS)]
    gaps = [word for word in texts.words if word.lower() in MISSING_NUMBERS]
    is_written = ~texts.missing & ~lines_with(texts, gaps)
    return lines_with(texts, bounds) | (numbers.missing & is_written)


def _make_results(
    columns: list[Column], written: Table, times: Float64Array, is_used: Mask
) -> dict[int, Result]:
    """By their rows. The column `result` can have its units in a column `unit`."""
    usual = tuple(column.measured_in for column in columns)
    stated = written.find("unit") if find_name(RESULT, [columns[0].name]) else None
    results = {}
    for row in np.flatnonzero(is_used).tolist():
        line = slice(row, row + 1)  # `cell` looks at all rows of its column
        values = tuple(column.take(line).cell(0) for column in columns)
        unit = "" if stated is None else stated_unit(str(stated.take(line).cell(0) or ""))
        time_s = float(times[row])
        results[row] = Result(time_s, time_s, values, units=(unit,) if unit else usual)
    return results
