"""Chooses the columns whose readings are forecast, to find what is anomalous without labels."""

import shlex
from collections.abc import Collection, Mapping, Sequence
from typing import Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.listing import first_names
from gossipfl.common.vocabulary.conditions import names_events
from gossipfl.common.vocabulary.ids import names_property
from gossipfl.data.cleaning.increases import is_total
from gossipfl.data.cleaning.meters import RESTART_SHARE
from gossipfl.data.cleaning.survey import TOTAL, Finding, is_flag, used_words
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.schema import Schema
from gossipfl.data.table import Column, count_rows
from gossipfl.errors import DataError, TooFewRows
from gossipfl.tasks.anomaly_detection.features import changing
from gossipfl.tasks.anomaly_detection.readings import scored_names

# Smallest number of rows from which a file shows what is normal.
ROWS_MIN: Final = 100
# Numbers with fewer values are states, such as 0 and 1 for a pump. Nothing announces their changes.
VALUES_MIN: Final = 6
# They are coarse readings, such as 20, 21 and 22 °C, if their smallest step is below this share of
# their size, and they change in this share of the rows.
FINE_STEP: Final = 0.2
CHANGES_MIN: Final = 0.02
# With fewer swings, the file shows less than three days of a daily rhythm.
SWINGS_MIN: Final = 6
# Readings that wander spend more than this share of the time in the middle third of their range.
BETWEEN_MIN: Final = 0.03
# A column that restarts more often is a cycle, and the file shows its range.
RESTARTS_MAX: Final = 3
NAMED_MAX: Final = 20


@attrs.frozen
class ScoredColumns:
    """names: of the columns to score.  totals: those of which the increase is scored.

    unused: columns that are neither scored nor inputs, because they mark anomalies, or
        rise by the same number in each row.
    wander: whether most of the others rise or fall so slowly that the file does not show their
        whole range.
    steady: those of `names` that do not.
    constant: numbers and switches that never change. They are not forecast, but have limits.
    """

    names: tuple[str, ...]
    totals: tuple[str, ...]
    unused: tuple[str, ...]
    wander: bool = False
    steady: tuple[str, ...] = ()
    constant: tuple[str, ...] = ()


def find_scored(
    findings: Sequence[Finding],
    totals: Collection[str],
    without: Collection[str],
    source: str,
    kinds: Mapping[str, ColumnKind],
) -> ScoredColumns:
    """The columns to score in a new file.

    totals: columns that the user calls so.  without: columns that the user leaves out.
    kinds: those that the user has named.
    Raises DataError if there is none, and TooFewRows.
    """
    rows = len(findings[0].column) if findings else 0
    events = tuple(f.name for f in findings if f.name and says_events(f.column))
    left = [f for f in findings if f.name and f.name not in {*without, *events}]
    # Without times, the survey does not look for totals. Nor does it know those that restart.
    rising = {f.name for f in left if f.reason == TOTAL or (f.is_input and _rises(f))}
    levels = {name for name in rising if kinds.get(name) in ("level", "amount")}
    rising -= levels
    counters = {f.name for f in left if f.name in rising and _counts(f.column)} - {*totals}
    rising = rising - counters | {*totals}
    left = [f for f in left if f.name not in counters]
    names = tuple(
        f.name
        for f in left
        if f.name in rising | levels or (f.is_input and _varies(f, kinds.get(f.name)))
    )
    constant = tuple(f.name for f in left if f.name not in names and _is_constant_reading(f))
    # A model needs a target, although only the limits of a constant say something.
    names = names or tuple(f.name for f in left if f.name in constant and f.column.kind != "words")
    # Without measurements, a few different numbers are counts or the like, and no states.
    few = [f for f in left if f.is_input and f.kind == "number" and f.column.kind == "numbers"]
    names = names or tuple(f.name for f in few if f.name not in kinds and not _is_switch(f.column))
    if not names:
        reasons = "; ".join(f"{f.name!r} {_unscored(f)}" for f in findings if f.name)
        remedy = "add one with measurements"
        if few:
            option = shlex.quote(f"{few[0].name}=level")
            remedy += f", or score the states as numbers with --kind {option}"
        raise DataError(f"{source}: no column of numbers to score ({reasons[:300]}); {remedy}")
    if rows < ROWS_MIN:
        raise TooFewRows(
            f"{source}: {count_rows(rows)}, too few to show what is normal; record {ROWS_MIN} or "
            "more, in all ways of operation"
        )
    totals = tuple(name for name in names if name in rising)
    slow = {f.name: wanders(f.column.values) for f in left if f.name in {*names} - rising}
    wander = 2 * sum(slow.values()) > len(slow)
    steady = tuple(name for name in names if not slow.get(name))
    return ScoredColumns(names, totals, (*events, *counters), wander, steady, constant)


def scored_sentence(schema: Schema) -> str:
    """Says of which columns the levels are scored, and of which only the changes."""
    changes = [name for name, is_set in zip(schema.target, changing(schema), strict=True) if is_set]
    levels = [name for name in scored_names(schema) if name not in changes]
    parts = (
        ("the levels", [name for name in levels if name not in schema.increases]),
        ("the increase from row to row", [name for name in levels if name in schema.increases]),
        ("only the changes from row to row", changes),
    )
    return "scores " + "; ".join(
        f"{what} of {first_names(names, NAMED_MAX)}" for what, names in parts if names
    )


def unscored_hints(
    findings: Sequence[Finding],
    schema: Schema,
    kinds: Mapping[str, ColumnKind],
    without: Collection[str],
) -> list[str]:
    """A sentence that names the columns in which no fault is found, if there are any.

    without: columns that the user has left out, which need no mention.
    """

    def reason(finding: Finding) -> str:
        if finding.name in schema.row_columns:
            return "only tells the state of the machine"
        if kinds.get(finding.name) == "diagnostic":
            return "describes the logger"
        return "marks events" if says_events(finding.column) else finding.reason or "left out"

    scored = {"", *scored_names(schema), *without}
    found = [
        f"{f.name} ({reason(f)})" for f in findings if f.name not in scored and f.kind != "time"
    ]
    return [f"not scored: {first_names(found, NAMED_MAX)}"] if found else []


def _unscored(finding: Finding) -> str:
    """Why a column is not scored, as the rest of a sentence that begins with its name."""
    reason = finding.reason or "has states"
    return f"is {reason}" if reason.startswith(("a ", "always", "empty", "missing")) else reason


def _is_switch(column: Column) -> bool:
    return not column.offset and bool(np.isin(column.values[~column.missing], (0, 1)).all())


def _is_constant_reading(finding: Finding) -> bool:
    column = finding.column
    if finding.kind != "constant" or names_property(column.name):
        return False
    return column.kind == "numbers" or (column.kind == "words" and is_flag(used_words(column)))


def says_events(column: Column) -> bool:
    """Whether a column has one of two values for each row, and a name such as "anomaly"."""
    if not names_events(column.name):
        return False
    if column.kind == "words":
        return len(used_words(column)) <= 2
    return column.kind == "numbers" and np.unique(column.values[~column.missing]).size <= 2


def _rises(finding: Finding) -> bool:
    """Whether a column only rises, apart from the restarts of a counter."""
    column = finding.column
    if is_total(column):
        return True
    if column.kind == "words":
        return False
    return is_total(attrs.evolve(column, kind="numbers", values=np.cumsum(_steps(column))))


def _counts(column: Column) -> bool:
    """Whether a rising column is a time such as an uptime, or adds the same number in each row."""
    if column.kind == "times":
        return True
    steps = _steps(column)
    return bool(np.ptp(steps) <= 1e-3 * np.abs(steps).max())


def _steps(column: Column) -> NDArray[np.float64]:
    """The changes from each reading to the next, without those of a few restarts."""
    readings = column.numbers()[~column.missing]
    steps = np.diff(readings)
    is_restart = (readings[1:] >= 0) & (readings[1:] < RESTART_SHARE * readings[:-1])
    return steps[~is_restart] if is_restart.sum() <= RESTARTS_MAX else steps


def wanders(values: NDArray[np.floating]) -> bool:
    """Whether readings move through their range so slowly that they may not have shown all of it.

    Those of a machine that is seldom switched do not: they jump from one end to the other.
    """
    known = values[~np.isnan(values)]
    low, high = np.quantile(known, [0.01, 0.99])
    is_between = np.abs(known - (low + high) / 2) < (high - low) / 6
    return bool(is_between.mean() > BETWEEN_MIN) and count_swings(known) < SWINGS_MIN


def count_swings(values: NDArray[np.floating]) -> int:
    """How often readings change between their lowest and their highest third."""
    low, high = np.quantile(values, [0.3, 0.7])
    if low == high:  # most are the same, such as 0
        return int(np.count_nonzero(np.diff(values == low)))
    sides = (values >= high).astype(np.int64) - (values <= low)
    return int(np.count_nonzero(np.diff(sides[sides != 0])))


def _varies(finding: Finding, kind: ColumnKind | None) -> bool:
    """Whether a column has measurements, and not states.  kind: what the user says."""
    column = finding.column
    if finding.kind != "number" or column.kind == "words":
        return False
    if kind is not None:
        return kind != "state"
    readings = column.values[~column.missing][:100_000]
    values = np.unique(readings).astype(np.float64) + column.offset
    if not 2 <= values.size < VALUES_MIN:
        return values.size >= VALUES_MIN
    is_fine = np.diff(values).min() < FINE_STEP * np.abs(values).max()
    return bool(is_fine and (np.diff(readings) != 0).mean() >= CHANGES_MIN)
