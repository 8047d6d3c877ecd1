"""Decides which columns of a fleet's joined rows are inputs, by the rows of each device.

Joined rows hide what a node sees: the totals of several devices do not only rise, and their
constants differ.
"""

from collections.abc import Collection, Iterable, Sequence
from typing import Final

from attrs import evolve

from gossipfl.data.cells.words import find_name
from gossipfl.data.cleaning.meters import only_rises
from gossipfl.data.cleaning.survey import TOTAL, Finding, survey
from gossipfl.data.table import Table

# Fewer rows do not show that a column is constant, or that it has too many texts.
ROWS_MIN: Final = 20


def as_devices_find(
    findings: Sequence[Finding], devices: Iterable[Table], increases: Collection[str]
) -> tuple[Finding, ...]:
    """The findings of the joined rows, without the inputs that the devices leave out.

    devices: the rows of each, in order. They are read only while a column is undecided.
    increases: totals whose increases are used, so that they stay inputs.
    """
    undecided = {
        each.name: list[Finding]()
        for each in findings
        if each.is_input and each.name not in increases
    }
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
    has_input = any(each.is_input or each.reason == TOTAL for each in decided)
    return decided if has_input else tuple(findings)


def _decided(joined: Finding, of_devices: Sequence[Finding]) -> Finding:
    """A total or a row number shows on one device, if it falls on no other."""
    deciding = [each for each in of_devices if _counts(each)] or of_devices
    if not deciding or any(each.is_input for each in deciding):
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
