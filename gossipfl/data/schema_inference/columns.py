"""Finds the targets and the inputs among the columns of a new file."""

from collections.abc import Mapping, Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.data.cells.positions import name_at
from gossipfl.data.cells.units import measures_time, stated_unit, unit_of_name
from gossipfl.data.cells.words import find_name
from gossipfl.data.cleaning.identifiers import is_personal
from gossipfl.data.cleaning.left_out import as_chosen
from gossipfl.data.cleaning.survey import FIXED_POSITION, LOCAL, TOTAL, Finding
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.examples import WHOLE_ROWS
from gossipfl.data.preprocessing.labels import labels_of, meant_labels, one_spelling
from gossipfl.data.resampling.inference import is_numbered
from gossipfl.data.schema import infer_classes
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.schema_inference.empty_labels import only_faults, with_empty_class
from gossipfl.data.table import Column, Table, count_rows, missing_columns
from gossipfl.data.windows import Windowing
from gossipfl.errors import DataError

# Window length that is proposed if the file contains only the target.
FORECAST_WINDOW: Final = 24
FORECAST_ROWS: Final = 20


def with_empty_labels(
    timeline: Timeline, targets: Sequence[str], choices: Choices
) -> tuple[Timeline, Choices, str]:
    """The rows with the class for empty labels, the choices with its spelling, and a note if it was
    not chosen but seems to be needed. Raises DataError if there is a single class without it.
    """
    table = timeline.table
    name = next(iter(targets), "")
    column = table.find(name) if len(targets) == 1 else None
    if column is None or choices.predict == "value":
        return timeline, attrs.evolve(choices, empty_class=""), ""
    is_named = choices.empty_class and name not in choices.fills  # a word, not a number
    if not (choices.predict or is_named or column.kind == "words" or is_numbered(column)):
        return timeline, attrs.evolve(choices, empty_class=""), ""
    chosen = choices.empty_class
    label, note = only_faults(table, name) if chosen is None else (chosen, "")
    if label:
        table, label = with_empty_class(table, name, label)
    elif note and len(one_spelling(*labels_of(column))) == 1:
        raise DataError(f"{table.source}: {note}")
    return attrs.evolve(timeline, table=table), attrs.evolve(choices, empty_class=label), note


def rows_with_targets(timeline: Timeline, targets: Sequence[str], windowing: Windowing) -> Timeline:
    """The rows with a target, or all rows if they are parts of windows."""
    if windowing != WHOLE_ROWS or not targets:
        return timeline
    known = ~np.logical_or.reduce([timeline.table.column(name).missing for name in targets])
    if known.all() or not known.any():
        return timeline
    left_out = len(known) - int(known.sum())
    kept = timeline.take(known)
    note = f"{count_rows(left_out)} without {', '.join(targets)} left out"
    return attrs.evolve(kept, table=kept.table.replaced(kept.table.columns, note))


def with_cluster_names(table: Table, given: FileFormat) -> tuple[Table, FileFormat]:
    """The columns under the cluster's names for them, without those that are left out."""
    table = as_chosen(table, given)
    names = {}
    for name, own in given.columns:
        if own:
            names[spelling(own, table, "name one of them in --columns")] = name
    columns = [attrs.evolve(c, name=names.get(c.name, c.name)) for c in table.columns]
    return table.replaced(columns), attrs.evolve(given, columns=())


def spelling(name: str, table: Table, remedy: str) -> str:
    """The file's spelling of a column's name. Raises DataError."""
    found = find_name(name, table.names) or name_at(name, table.header)
    if found is None:
        raise missing_columns(table, [name], remedy)
    return found


def target_units(columns: Sequence[Column], targets: Sequence[str]) -> tuple[str, ...]:
    """Units that only the cells have. Another export can begin with kW instead of W."""
    found = {column.name: stated_unit(column.measured_in) for column in columns}
    named = {name: unit_of_name(name) for name in targets}
    units = tuple(
        found[name] if not unit else unit if measures_time(unit) else ""
        for name, unit in named.items()
    )
    return units if any(units) else ()


def choose_inputs(
    findings: Sequence[Finding], past: Sequence[str], choices: Choices, table: Table
) -> list[Finding]:
    wanted = {spelling(name, table, "name one of them in --use-column") for name in choices.columns}
    wanted |= set(past)
    without = {spelling(name, table, "name one of them in --without") for name in choices.without}
    targets = {f.name for f in findings if f.reason == "to be predicted"} - set(past)

    def suits(finding: Finding) -> bool:
        usable = finding.kind not in ("time", "text", "empty")
        is_kept = choices.keeps_local and finding.reason in LOCAL
        return (finding.name in wanted and usable) or finding.is_input or is_kept

    left = [f for f in findings if f.name and f.name not in without | targets]
    chosen = [finding for finding in left if suits(finding)]
    if not chosen:  # better than no input
        chosen = [finding for finding in left if finding.reason in (TOTAL, FIXED_POSITION)]
    if not chosen and len(table) < FORECAST_ROWS:  # a constant sensor can change later
        chosen = [f for f in left if f.kind == "constant" and not is_personal(f.column)]
    return chosen


def nothing_to_learn(
    findings: Sequence[Finding], rows: int, source: str, *, forecast: bool
) -> DataError:
    """forecast: whether the target is a value, so that its past could be an input."""
    reasons = "; ".join(f"{f.name!r} {f.reason}" for f in findings if f.reason)
    remedies = []
    if forecast and rows >= FORECAST_ROWS:
        window = min(FORECAST_WINDOW, rows // 10)
        remedies.append(f"--window {window} --horizon 1 forecasts it from its own past")
    if any(finding.kind == "time" for finding in findings):
        remedies.append("--clock day learns from the time of day")
        remedies.append("for a drift, add a column with the hours since the start")
    remedy = "; ".join(remedies) or "add a column with readings"
    return DataError(f"{source}: no column to learn from ({reasons[:300]}); {remedy}")


def find_classes(
    columns: Sequence[Column],
    findings: Sequence[Finding],
    choices: Choices,
    source: str,
    meant: Mapping[str, str],
) -> tuple[str, ...]:
    """The classes of the target columns, or () for values.  meant: the pairs of --labels."""
    names = {column.name for column in columns}
    for finding in findings:
        if finding.name in names and finding.kind == "time":  # and no duration
            raise DataError(
                f"{source}, column {finding.name!r}: a time; name another one to predict"
            )
    if len(columns) != 1:
        if any(column.kind == "words" for column in columns):
            raise DataError(f"{source}: several targets must be numbers; predict classes singly")
        return ()
    (column,) = columns
    predict = choices.predict
    if predict is None:
        predict = "class" if column.kind == "words" or is_numbered(column) else "value"
    if predict == "value":
        if column.kind == "words":
            raise DataError(
                f"{source}, column {column.name!r}: has words such as {column.words[0][:30]!r}; "
                "leave out --ahead and --predict value, which need numbers"
            )
        return ()
    labels = {*meant_labels(column, meant), *choices.more_classes}
    where = f"{source}, column {column.name!r}"
    if len(labels) == 1 and column.kind == "numbers":
        raise DataError(
            f"{where}: the target is always {labels.pop()}; "
            "choose another target, or a file in which it changes"
        )
    return infer_classes(labels, where)
