"""Compares a model that scores rows with a file that says which rows are anomalous."""

from pathlib import Path

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.answers.trained import UsableModel
from gossipfl.common.listing import count_of
from gossipfl.common.vocabulary.names import name_key
from gossipfl.data.cells.words import FLAGS
from gossipfl.data.format import FileFormat
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.sources import load
from gossipfl.data.table import Column, Table, missing_columns
from gossipfl.errors import DataError, TooFewRows
from gossipfl.tasks.anomaly_detection.builder import NextRowBuilder
from gossipfl.tasks.anomaly_detection.columns import says_events
from gossipfl.tasks.anomaly_detection.detectors.events import EventReport, compare_events
from gossipfl.tasks.anomaly_detection.scoring import score_inputs
from gossipfl.tasks.reports import Assessment


def evaluate_events(
    model: UsableModel,
    path: Path,
    given: FileFormat,
    name: str | None = None,
    *,
    needs_events: bool = True,
) -> EventReport:
    """The report on a model for a file with known events.

    name: of the column that says which rows are anomalous. Default: a column such as "anomaly".
    needs_events: refuse a file without such a column. Otherwise all its rows count as normal.
    Raises DataError.
    """
    schema = model.manifest.schema
    builder = NextRowBuilder(schema)
    with file_errors(path):
        selection = attrs.evolve(builder.input_selection(given), names=None)
        table, _ = load(path, selection, given, schema.grid)
        has_events = needs_events or any(map(says_events, table.columns))
        flags = _flags(_find_events(table, name)) if has_events else np.zeros(len(table), np.bool_)
        inputs = builder.inputs(table, given, model.row_scale)
    scored = score_inputs(model, inputs)
    if not len(scored.rows):
        raise TooFewRows(f"{path}: no row has the {schema.windowing.length} before it; add rows")
    return compare_events(scored.scores.is_anomaly, flags[scored.rows])


def assess_events(report: EventReport) -> Assessment:
    """Two lines: the events that were found, and the false alarms."""
    share = report.unusual / report.normal if report.normal else 0
    lines = [
        f"found {report.found} of {count_of(report.events, 'event')}",
        f"{count_of(report.false, 'false alarm')}, on {share:.1%} of the "
        f"{report.normal:,} rows outside of events",
    ]
    return Assessment(report, attrs.asdict(report), lines)


def _find_events(table: Table, name: str | None) -> Column:
    if name is not None:
        column = table.find(name)
        if column is None:
            raise missing_columns(table, [name], "name one of them in --events")
        return column
    found = next((column for column in table.columns if says_events(column)), None)
    if found is None:
        raise DataError(
            f"{table.source}: no column says which rows are unusual; name it with --events, or see "
            "what `gossipfl predict` finds"
        )
    return found


def _flags(column: Column) -> NDArray[np.bool_]:
    """Whether each row is an anomaly: not 0, on or yes, or another text than most rows have."""
    if column.kind != "words":
        return np.asarray(np.nan_to_num(column.values + column.offset) != 0)
    meant = [FLAGS.get(name_key(word)) for word in column.words]
    if None in meant:
        used, counts = np.unique(column.values[~column.missing], return_counts=True)
        commonest = int(used[counts.argmax()]) if len(used) else -1
        meant = [float(code != commonest) for code in range(len(column.words))]
    return np.array([*meant, 0.0], np.float64)[column.values] > 0
