"""Joins the files of results in a folder with its logs, for commands that read it once."""

from collections import Counter, defaultdict
from collections.abc import Sequence
from pathlib import Path

import numpy as np
from attrs import evolve

from gossipfl.data.cells.words import find_name
from gossipfl.data.cleaning.log_clock import clock_of_log
from gossipfl.data.cleaning.timeline import join_clock, order_all
from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import Doubt
from gossipfl.data.readers.selection import Selection
from gossipfl.data.results.lines import names_in
from gossipfl.data.results.matching import Result, find_owners, find_rows, with_results
from gossipfl.data.results.reader import RESULT, ResultFile, combine, result_columns
from gossipfl.data.table import Table
from gossipfl.errors import DataError, DoubtfulResults, UnclearResults

Logs = dict[Path, Table]


def join_result_tables(tables: Logs, selection: Selection, given: FileFormat) -> Logs:
    """The logs among the tables of a folder, with the results of the others.

    Without known targets, a table of results has one column beside its times.
    Raises UnclearResults if the logs have no target without them.
    """
    targets = selection.late_targets
    largest = _find_log([*tables.values()], selection)
    singles = (names for names in map(_readings, tables.values()) if len(names) == 1)
    others = [table for table in tables.values() if table is not largest]
    # Of the targets of several tasks, a laboratory can have only some.
    present = [name for name in targets if any(table.find(name) is not None for table in others)]
    names = present or targets[:1] or next(singles, [])
    inputs = _inputs(largest, names)
    if not names or not inputs:
        return tables
    logs = dict(tables)
    files = []
    for path, table in tables.items():
        has_input = any(table.find(name) is not None for name in inputs)
        if has_input or not result_columns(table.header or table.names, names):
            continue
        file = ResultFile(path, names, given)
        if file.is_for(inputs, [largest]):
            del logs[path]
            files.append(file)
    if not files:
        return tables
    logs, matched, notes, refusals = _join_files(logs, files, names, given)
    if not (targets or matched):
        return tables
    questions = [note for note in notes if isinstance(note, Doubt)]
    # Predictions do not read the target.
    is_needed = any(result_columns(tables[file.path].names, names) for file in files)
    if questions and is_needed and not any(_has_values(log, names[0]) for log in logs.values()):
        raise UnclearResults(refusals[0]) if refusals else DoubtfulResults(questions[0])
    path, first = next(iter(logs.items()))
    return logs | {path: first.replaced(first.columns, *notes)} if is_needed else logs


def _find_log(tables: list[Table], selection: Selection) -> Table:
    """The longest of the kind with the most times. A laboratory's file can have more cells."""
    targets = selection.late_targets
    if not targets:
        return max(tables, key=lambda table: len(table) * len(table.columns))
    known = selection.layout.inputs if selection.layout else ()
    times = Counter[tuple[str, ...]]()
    for table in tables:
        _, clock = join_clock(table)
        times[table.names] += 0 if clock is None else len(np.unique(clock.values))

    def rank(table: Table) -> tuple[int, ...]:
        has_known = any(table.find(name) is not None for name in known)
        has_inputs = bool(_inputs(table, [*targets, RESULT]))
        lacks_target = not result_columns(table.names, targets[:1])
        return has_known, has_inputs, times[table.names], lacks_target, len(table)

    return max(tables, key=rank)


def _join_files(
    logs: Logs, files: list[ResultFile], targets: Sequence[str], given: FileFormat
) -> tuple[Logs, int, list[str], list[str]]:
    """The logs with the results, the number of those that have a row, and notes.

    The last list repeats the notes that are questions about whole files.
    """
    clock = clock_of_log(max(logs.values(), key=len))
    by_machine = defaultdict[tuple[str, ...], Logs](dict)
    for path, log in logs.items():
        constants = [column.words[0] for column in log.columns if len(column.words) == 1]
        by_machine[*given.machine_names, *constants, *names_in(path)][path] = log
    joined = dict(logs)
    notes: list[str] = []
    refusals: list[str] = []
    read: set[float] = set()
    matched: set[float] = set()
    for machines, own in by_machine.items():
        readings = {}
        for file in files:
            try:
                reading = file.read(clock, machines, None)
            except DataError as error:
                notes.append(Doubt(error))
                refusals.append(str(error))
            else:
                readings[file.path.name] = reading
                notes += [reading.summary, *map(Doubt, reading.questions)]
        results, questions = combine(readings)
        notes += map(Doubt, questions)
        read.update(result.since_s for result in results)
        for path, log in own.items():
            joined[path], times = _join(log, targets, results, given)
            matched.update(times)
    if unmatched := len(read - matched):
        notes.append(f"{unmatched} results without a row left out")
    return joined, len(matched), notes, refusals


def _join(
    log: Table, targets: Sequence[str], results: Sequence[Result], given: FileFormat
) -> tuple[Table, list[float]]:
    """The log with these results, and the times of those that have a row."""
    timeline, places = order_all(log)
    times = timeline.unix_times(given.zone)
    if times is None or not results:
        return log, []
    firsts, ends = find_rows(times, results)
    owners = np.append(find_owners(times, results), -1)[places]
    header = (*log.header, *(name for name in targets if not find_name(name, log.header)))
    log = evolve(with_results(log, targets, results, owners), header=header)
    return log, [results[place].since_s for place in np.flatnonzero(ends > firsts).tolist()]


def _readings(table: Table) -> list[str]:
    return [column.name for column in table.columns if column.name and column.kind != "times"]


def _inputs(log: Table, targets: Sequence[str]) -> list[str]:
    """Those with numbers, if there are any. A laboratory can repeat a text, such as the product."""
    names = [name for name in _readings(log) if not find_name(name, targets)]
    return [name for name in names if log.column(name).kind == "numbers"] or names


def _has_values(log: Table, name: str) -> bool:
    column = log.find(name)
    return column is not None and not column.missing.all()
