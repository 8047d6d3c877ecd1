"""Finds the lines of a log that have only the target, for the time of an earlier row."""

from typing import TYPE_CHECKING, Final

import numpy as np

from gossipfl.common.arrays import Mask
from gossipfl.data.cleaning.timeline import filled, join_clock
from gossipfl.data.readers.selection import Selection
from gossipfl.data.table import Column, Table, count_rows

if TYPE_CHECKING:
    from gossipfl.data.results.matching import Result

_SUMMER_TIME_S: Final = 3600.0
# If more rows than this share repeat a time, the log has several machines or sensors in turns.
_REPEATED_MAX: Final = 0.1


def fold_late_lines(table: Table, selection: Selection) -> tuple[Table, list["Result"]]:
    """The table with the values of such lines in their rows, and the lines, with written times."""
    names = selection.late_targets
    target = table.find(names[0]) if names else None
    if target is None or selection.every_row or (selection.names or ()).count(target.name) > 1:
        return table, []
    targets = [column for column in map(table.find, names) if column is not None]
    is_bare = _find_bare(table, targets)
    _, clock = join_clock(table) if is_bare.any() else (table, None)
    if clock is None or clock.daily or clock.missing.all() or len(targets) < len(names):
        return table, []
    times = filled(clock.values)
    newest = np.maximum.accumulate(np.where(is_bare, -np.inf, times))
    is_bare &= ~clock.missing
    # Failed sensors keep the order of time. Before there is a model, lines with the newest time
    # can be those of sensors that write a line each.
    is_late = is_bare & (times <= newest)
    if not (is_late if selection.names else is_bare & (times < newest)).any():
        return table, []
    steps = np.diff(times[~is_bare])
    if (steps < -_SUMMER_TIME_S).any() or (steps <= 0).sum() > _REPEATED_MAX * len(steps):
        return table, []
    from gossipfl.data.results.matching import (  # few logs have any
        Result,
        find_owners,
        with_results,
    )

    late = [column.take(is_late) for column in targets]
    units = tuple(column.measured_in for column in targets)
    results = [
        Result(time_s, time_s, tuple(column.cell(row) for column in late), units=units)
        for row, time_s in enumerate(times[is_late].tolist())
    ]
    owners = find_owners(np.maximum.accumulate(times[~is_late]), results)
    folded = with_results(table.take(~is_late), [column.name for column in late], results, owners)
    note = f"{count_rows(len(results))} with only {target.name} taken as results for earlier rows"
    return folded.replaced(folded.columns, note), results


def _find_bare(table: Table, targets: list[Column]) -> Mask:
    """The rows with a target and no other number."""
    is_bare: Mask = ~np.all([column.missing for column in targets], axis=0)
    for column in table.columns:
        if column.kind == "numbers" and column not in targets and is_bare.any():
            is_bare &= column.missing
    return is_bare
