"""Loads data files of all formats as tables."""

import re
from collections.abc import Iterator, Sequence
from functools import reduce
from pathlib import Path
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.common.arrays import Float64Array
from gossipfl.common.paths import natural_order
from gossipfl.data.cleaning.timeline import order_all
from gossipfl.data.cleaning.wide import lengthen
from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import Doubt
from gossipfl.data.readers.common_format import with_common_format
from gossipfl.data.readers.endings import EXPORTS, SUFFIXES
from gossipfl.data.readers.faults import find_fault
from gossipfl.data.readers.one_file import load_one
from gossipfl.data.readers.recorded import is_recorded, with_all_columns
from gossipfl.data.readers.renamed_columns import advise_renaming
from gossipfl.data.readers.sample import sampled
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.together import group_files, read_together
from gossipfl.data.recipe import Grid
from gossipfl.data.resampling.changes import find_roles, widen
from gossipfl.data.resampling.scattered import (
    as_changes,
    is_scattered,
    latest_readings,
    needs_changes,
)
from gossipfl.data.results.late_lines import fold_late_lines
from gossipfl.data.table import Table, joined
from gossipfl.errors import DataError, TooFewRows

# Tables in a folder that has no others. Those with the ending of the largest one are read.
TEXTS: Final = (".txt", ".log", ".dat")
# Up to this number, the files of a folder are read one by one.
FEW_FILES: Final = 8
_ABOUT: Final = re.compile(r"(?i)\.|readme|licen[cs]e|notes?\.")


def load(
    path: Path, selection: Selection, given: FileFormat, grid: Grid | None
) -> tuple[Table, Grid | None]:
    """A file, or all files of a folder, as one table.

    Logs of changes get one row for each time.
    """
    table, grid = merged(load_written(path, selection, given), selection, grid)
    if given.before_s is not None:
        table = table.take(row_times(table, given) < given.before_s)
    return table, grid


def row_times(table: Table, given: FileFormat) -> Float64Array:
    """f64[n]: Unix time of each row, or NaN if it has no date."""
    timeline, places = order_all(table)
    times = timeline.unix_times(given.zone)
    return np.full(len(table), np.nan) if times is None else np.append(times, np.nan)[places]


def load_written(path: Path, selection: Selection, given: FileFormat) -> Table:
    """The rows of a file or a folder as they are written. Raises DataError."""
    if not path.is_dir():
        return load_one(path, selection, given)
    endings = {each: each.suffix.lower() for each in sorted(path.iterdir(), key=natural_order)}
    for wanted in (SUFFIXES, EXPORTS):
        if files := [each for each, ending in endings.items() if ending in wanted]:
            return load_files(path, files, selection, given)
    for each in (*path.glob("*.mat"), *path.glob("*/*.mat"))[:1]:
        if fault := find_fault(each):  # it has the remedy
            raise DataError(fault)
    texts = [x for x, ending in endings.items() if ending in TEXTS and not _ABOUT.match(x.name)]
    if texts := [each for each in texts if each.is_file()]:
        if len(texts) > 1 and path / "labels.txt" in texts:
            raise DataError(
                f"{path}: labels.txt names none of the files; replace it by labels.csv with the "
                "columns file and label, and start_row and end_row for parts of files"
            )
        usual = endings[max(texts, key=lambda each: each.stat().st_size)]
        return load_files(path, [x for x in texts if endings[x] == usual], selection, given)
    raise DataError(f"{path}: no file to read; put one in ({', '.join(SUFFIXES)})")


def load_files(
    folder: Path, files: Sequence[Path], selection: Selection, given: FileFormat
) -> Table:
    """The rows of some files of a folder as they are written. Raises DataError."""
    faults = {file: fault for file in files if (fault := find_fault(file))}
    if not (files := [file for file in files if file not in faults]):
        raise DataError(next(iter(faults.values())))
    given = with_common_format(files, selection, evolve(given, is_of_folder=True))
    tables = sampled(_load_each(files, selection, given), selection, given)
    if not tables:
        return load_one(files[0], selection, given)
    files = [Path(table.source) for table in tables]
    given = reduce(FileFormat.after, (table.known for table in tables), given)
    has_days = any(is_recorded(file.name) for file in files)
    if not has_days and len({table.names for table in tables}) > 1:
        from gossipfl.data.results.tables import join_result_tables  # few folders have results

        by_path = dict(zip(files, tables, strict=True))
        logs = join_result_tables(by_path, selection, given)
        tables = [*logs.values()]
        files = [*logs]
    if len(files) > 1 and has_days:
        tables = with_all_columns(tables, given.zone)
    elif selection.layout is not None:
        tables = selection.layout.align(tables, [each.stat().st_mtime for each in files])
    table = joined(str(folder), tables)
    left_out = (Doubt(f"left out {fault}") for fault in faults.values())
    return table.replaced(table.columns, *left_out, *advise_renaming(tables))


def _load_each(files: Sequence[Path], selection: Selection, given: FileFormat) -> Iterator[Table]:
    """Leaves out files without rows, such as the one that a logger has just begun."""
    for group in group_files(files) if len(files) > FEW_FILES else [[file] for file in files]:
        if len(group) > 1 and (tables := read_together(group, selection, given)):
            given = given.after(tables[0].known)
            yield from tables
            continue
        for file in group:
            try:
                table = load_one(file, selection, given)
            except TooFewRows:
                continue
            given = given.after(table.known)
            if len(table) or is_recorded(file.name):  # a day's header names its sensors
                yield evolve(table, source=str(file))


def merged(table: Table, selection: Selection, grid: Grid | None) -> tuple[Table, Grid | None]:
    """A table with one row for each time, and the grid of a log of changes."""
    if grid is None:
        table, _ = fold_late_lines(table, selection)
    table = lengthen(table, selection.target, selection.inputs)
    if needs_changes(table, selection, grid):
        if selection.every_row:
            return latest_readings(table), None
        table = as_changes(table, selection.names)
    roles = find_roles(table.header, selection.target, selection.inputs)
    if roles is None:
        return table, None
    is_known = selection.names is not None
    return widen(
        table, roles, grid, is_known=is_known, totals=selection.exact, how=selection.resampling
    )


def is_log(table: Table, selection: Selection, grid: Grid | None) -> bool:
    """Whether each row has the new value of one sensor, so that earlier rows belong to it."""
    return (
        grid is not None
        or is_scattered(fold_late_lines(table, selection)[0], selection, grid)
        or find_roles(table.header, selection.target, selection.names) is not None
    )
