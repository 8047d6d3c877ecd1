"""Joins the rows of several devices into one table, and finds its inputs as the devices would."""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Final

import numpy as np
from attrs import evolve

from gossipfl.common.listing import first_names
from gossipfl.common.vocabulary.names import name_key
from gossipfl.data.cells.units import conversion, stated_unit
from gossipfl.data.cells.words import FLAGS, find_name
from gossipfl.data.cleaning.measures import SAME
from gossipfl.data.cleaning.meters import only_rises
from gossipfl.data.cleaning.survey import MANY_TEXTS, TOTAL, Finding, survey
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.examples import without_sentinels
from gossipfl.data.preprocessing.labels import labels_of
from gossipfl.data.readers.device_formats import DividedFormat, FleetFormat, MachineFiles
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.selection import Selection
from gossipfl.data.recipe import CATEGORIES_MAX, Grid
from gossipfl.data.schema_inference.columns import with_cluster_names
from gossipfl.data.sources import load
from gossipfl.data.table import Column, Table, joined
from gossipfl.errors import DataError

PARTIAL: Final = "not in all files"
# Fewer rows do not show that a column is constant, or that it has too many texts.
ROWS_MIN: Final = 20


def load_fleet(
    fleet: FleetFormat,
    targets: Sequence[str],
    selection_for: Callable[[FileFormat], Selection],
    grid: Grid | None,
) -> tuple[Table, Grid | None, list[str], list[Table]]:
    """The table, its grid, the inputs that only some devices have, and the rows of each device.

    All have the cluster's names, labels and units. Raises DataError.
    """
    has_labels = len(targets) == 1 and any(each.format.labels for each in fleet.devices)
    tables = []
    for device in fleet.devices:
        table, found = _load(device, selection_for(device.format), grid)
        table = table.replaced(_with_factor(x, device.format, fleet) for x in table.columns)
        grid = grid or found
        if has_labels and (target := table.find(targets[0])) is not None:
            table = _with_labels(table, target, dict(device.format.labels))
        tables.append(table)
    tables = _with_one_clock([each for each in tables if len(each)] or tables)
    texts = (x.name for table in tables for x in table.columns if x.kind == "words")
    for name in dict.fromkeys(texts):
        if not find_name(name, targets):
            tables = _with_one_kind(tables, name)
    firsts: dict[str, Column] = {}
    for column in (column for table in tables for column in table.columns):
        known = find_name(column.name, firsts)
        # The kind of an empty column is a guess.
        if column.name and (known is None or firsts[known].missing.all()):
            firsts[known or column.name] = column
    partial = [name for name in firsts if any(_lacks(table, name) for table in tables)]
    inputs = [x for x in partial if firsts[x].kind != "times" and not find_name(x, targets)]
    filled = [name for name in partial if find_name(name, targets)]
    filled += inputs if fleet.is_unequal else ()
    tables = [_completed(table, [firsts[name] for name in filled]) for table in tables]
    _check_labels(tables, targets)
    whole = joined(first_names([each.source for each in tables], 2), tables)
    if not fleet.is_unequal:
        return whole, grid, [], tables
    notes = (f"{name}: {PARTIAL}; the other devices do without it" for name in inputs)
    return whole.replaced(whole.columns, *notes), grid, inputs, tables


def divide(
    whole: Table, given: DividedFormat, selection: Selection, grid: Grid | None
) -> Iterator[Table]:
    """The rows of each device.  whole: those of all, as they are written."""
    if given.device_column is None:
        for file in given.device_files:
            with suppress(DataError), file_errors(file):  # reading the devices reports it
                yield load(file, selection, given, grid)[0]
    elif (column := whole.find(given.device_column)) is not None:
        names, places = labels_of(column)
        for place in range(len(names)):
            yield whole.take(np.flatnonzero(places == place))


def _load(
    device: MachineFiles, selection: Selection, grid: Grid | None
) -> tuple[Table, Grid | None]:
    given = device.format
    assert device.path is not None
    with file_errors(device.path):
        table, grid = load(device.path, selection, given, grid)
    if len(table) and (given.unit or given.missing):
        table = without_sentinels(table, None, given, guess=False)
    table, _ = with_cluster_names(table, given)
    units = {table.find(name): stated_unit(unit.rpartition(":")[2]) for name, unit in given.unit}
    return table.replaced(_in_unit(each, units.get(each, "")) for each in table.columns), grid


def _in_unit(column: Column, unit: str) -> Column:
    change = conversion(column.measured_in, unit) if column.kind == "numbers" else None
    if change is None or change == SAME:
        return column
    factor, shift = change
    values = (column.numbers() * factor + shift).astype(column.values.dtype)
    return evolve(column, values=values, offset=0.0, unit=unit)


def _with_factor(column: Column, own: FileFormat, common: FileFormat) -> Column:
    """With the device's factor. The proposal applies the common one."""
    factor = own.factor_of(column.name) / common.factor_of(column.name)
    if column.kind != "numbers" or factor == 1:
        return column
    return evolve(column, values=column.values * factor, offset=column.offset * factor)


def _with_labels(table: Table, target: Column, meant: dict[str, str]) -> Table:
    """With the cluster's words as labels, and without the rows whose label is left out."""
    labels, places = labels_of(target)
    labels = tuple(meant.get(label, label) for label in labels)
    words = tuple(dict.fromkeys(filter(None, labels)))
    codes = np.array([*(words.index(label) if label else -1 for label in labels), -1], np.int32)
    column = Column(name=target.name, kind="words", values=codes[places], words=words)
    table = table.replaced(column if each is target else each for each in table.columns)
    return table.take(np.flatnonzero((column.values >= 0) | (places < 0)))


def _check_labels(tables: Sequence[Table], targets: Sequence[str]) -> None:
    """Raises DataError for words on one device and numbers on another."""
    for name in targets:
        sources = {column.kind: x.source for x in tables if (column := x.find(name)) is not None}
        if {"words", "numbers"} <= sources.keys():
            raise DataError(
                f"the column {name!r} has words in {sources['words']}, and numbers in "
                f"{sources['numbers']}. Put that device's saved.toml beside its file as "
                "DEVICE.toml, with a line such as labels = { 0 = 'idle', 1 = 'running' }"
            )


def _with_one_clock(tables: Sequence[Table]) -> list[Table]:
    """Each node finds its own column of times, whatever its name."""
    clocks = [[x for x in table.columns if x.kind == "times"] for table in tables]
    if any(len(each) != 1 for each in clocks):
        return list(tables)
    name = clocks[0][0].name
    return [
        table.replaced(evolve(x, name=name) if x is own else x for x in table.columns)
        for table, (own,) in zip(tables, clocks, strict=True)
    ]


def _with_one_kind(tables: list[Table], name: str) -> list[Table]:
    """An input can have words on some devices, and numbers on others."""
    columns = [x for table in tables if (x := table.find(name)) is not None]
    numbers = [x for x in columns if x.kind == "numbers" and not x.missing.all()]
    texts = [each for each in columns if each.kind == "words"]
    changed = {}
    if numbers and all(name_key(word) in FLAGS for each in texts for word in each.words):
        for column in texts:
            meant = np.array([*(FLAGS[name_key(x)] for x in column.words), np.nan], np.float32)
            changed[column] = Column(name=column.name, kind="numbers", values=meant[column.values])
    else:
        for column in numbers:
            words, places = labels_of(column)
            if len(words) <= CATEGORIES_MAX:
                codes = places.astype(np.int32)
                changed[column] = Column(name=column.name, kind="words", values=codes, words=words)
    return [table.replaced(changed.get(x, x) for x in table.columns) for table in tables]


def _lacks(table: Table, name: str) -> bool:
    column = table.find(name)
    return column is None or bool(column.missing.all())


def _completed(table: Table, columns: Sequence[Column]) -> Table:
    """With missing readings in those of these columns that it lacks."""
    lacking = [each for each in columns if _lacks(table, each.name)]
    empty = [table.find(each.name) for each in lacking]
    blanks = (column.blank(len(table)) for column in lacking)
    return table.replaced((*(each for each in table.columns if each not in empty), *blanks))


def as_devices_find(
    findings: Sequence[Finding],
    devices: Iterable[Table],
    increases: Collection[str],
    without: Collection[str],
) -> tuple[Finding, ...]:
    """The findings of the joined rows, without the inputs that the devices leave out.

    Joined rows hide what a node sees: the totals of several devices do not only rise, and their
    constants differ.
    devices: the rows of each, in order. They are read only while a column is undecided.
    increases: totals whose increases are used, so that they stay inputs.  without: the user's.
    """
    settled = *increases, *without
    inputs = (each.name for each in findings if each.is_input)
    undecided = {name: list[Finding]() for name in inputs if not find_name(name, settled)}
    kept = set[str]()
    for table in devices:
        first = table.columns[:1]  # only this one can enumerate the rows
        rest = (column for column in table.columns[1:] if column.name not in kept)
        for own in survey(table.replaced((*first, *rest)), ()):
            name = find_name(own.name, undecided)
            if name is None:
                continue
            if own.is_input and not _may_count(own):
                del undecided[name]
                kept.add(own.name)
            elif own.is_input or len(table) >= ROWS_MIN or _counts(own):
                undecided[name].append(own)
        if not undecided:
            break
    decided = tuple(_decided(each, undecided.get(each.name, ())) for each in findings)
    offered = (each for each in decided if not find_name(each.name, without))
    has_input = any(each.is_input or each.reason == TOTAL for each in offered)
    return decided if has_input else tuple(findings)


def _decided(joined: Finding, of_devices: Sequence[Finding]) -> Finding:
    """A total or a row number shows on one device, if it falls on no other."""
    deciding = [each for each in of_devices if _counts(each)] or of_devices
    if not deciding or any(each.reason in ("", MANY_TEXTS) for each in deciding):
        return joined
    own = deciding[0]
    # --use-column needs the kind that all rows have together.
    kind = own.kind if own.kind in ("counter", "constant") else joined.kind
    return evolve(joined, kind=kind, reason=own.reason)


def _counts(finding: Finding) -> bool:
    return finding.kind == "counter" or finding.reason == TOTAL


def _may_count(finding: Finding) -> bool:
    """A short log, or that of a machine that seldom runs, does not show that it has a total."""
    column = finding.column
    return column.kind == "numbers" and only_rises(column.numbers()[~column.missing])
