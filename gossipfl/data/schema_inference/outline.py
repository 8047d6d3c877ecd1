"""Describes the columns of a table, so that an operator can define a model without its rows.

An outline holds only what may leave an unprotected device. See `vocabulary/privacy.py` for texts,
and `cleaning/left_out.py` for columns. Offers and requests are made from outlines, after
`cluster/hiding.py` has given their texts opaque names.
"""

from collections.abc import Iterable, Mapping
from decimal import ROUND_CEILING, ROUND_FLOOR, Context
from typing import Final, Literal

import numpy as np
from attrs import evolve, field, frozen
from numpy.typing import NDArray

from gossipfl.common.vocabulary.names import without_unit
from gossipfl.common.vocabulary.privacy import is_coordinate
from gossipfl.data.cells.units import conversion, find_unit, unit_of_name
from gossipfl.data.cells.words import find_name
from gossipfl.data.cleaning.identifiers import has_identifiers, is_personal
from gossipfl.data.cleaning.survey import Finding, is_flag, survey, used_words
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.preprocessing.labels import labels_of, one_spelling
from gossipfl.data.recipe import CATEGORIES_MAX
from gossipfl.data.resampling.inference import infer_kinds, is_numbered
from gossipfl.data.resampling.pace import main_step
from gossipfl.data.table import Column

Form = Literal["number", "switch", "words", "text", "counter", "empty"]
WORD_MAX: Final = 60
# (low, high) of most readings.
Range = tuple[float, float]
DIGITS: Final = 2
# Share of the readings that lies beyond each end.
OUTSIDE: Final = 0.01
# Far below the limit of float32, also in another unit.
END_MAX: Final = 1e18


@frozen(kw_only=True)
class ColumnOutline:
    """One column.

    name: without a unit in brackets.  form: of its cells. "empty" ones have had no reading.
    words: the names or numbers of its states. A "text" has too many, or they stay on the device.
    share: of the rows since its first reading that have one.
    known_s: seconds since the first reading, or since a sensor without any was announced.
    silent_s: seconds from the last reading to the newest row.
    bounds: the coarse range of its numbers.  rises: that of their increases from row to row.
    has_range: false if these two are not known.
    is_disclosed: see `Column`. It is not sent.
    """

    name: str
    unit: str = ""
    kind: ColumnKind = "level"
    form: Form = "number"
    words: tuple[str, ...] = ()
    share: float = 1.0
    known_s: float = 0.0
    silent_s: float = 0.0
    bounds: Range = (0.0, 0.0)
    rises: Range = (0.0, 0.0)
    has_range: bool = True
    is_disclosed: bool = field(default=False, eq=False)

    @property
    def used_range(self) -> Range:
        """The range of what a model gets of this column."""
        return self.rises if self.kind == "total" else self.bounds


@frozen(kw_only=True)
class Outline:
    """step_s: usual seconds between two rows.  span_s: from the first row to the newest one.

    Both are 0 for rows without times.
    machines: of a device with several, the outline of each. Then it has no columns of its own.
    is_behind: another machine of its device has more than twice its rows.
    machine: its name, if its device has several.
    is_bare: see `bare`. Any other figures are then from the operator, or from sums.
    hides_keys: whether lessons can have further columns, which privacy keeps on the device.
    """

    columns: tuple[ColumnOutline, ...] = ()
    rows: int = 0
    step_s: float = 0.0
    span_s: float = 0.0
    machines: Mapping[str, Outline] = field(factory=dict)
    is_behind: bool = False
    machine: str = ""
    is_bare: bool = False
    hides_keys: bool = False


def bare(outline: Outline) -> Outline:
    """Only the names, units and kinds of the columns, and the seconds between two rows."""
    columns = (
        ColumnOutline(name=x.name, unit=x.unit, kind=x.kind, form=x.form, has_range=False)
        for x in sorted(outline.columns, key=lambda each: each.name)
    )
    machines = {name: bare(each) for name, each in outline.machines.items()}
    return Outline(columns=tuple(columns), step_s=outline.step_s, machines=machines, is_bare=True)


def with_names(outline: Outline, headings: Iterable[str]) -> Outline:
    """With a bare column for each heading that it lacks."""
    columns = {column.name: column for column in outline.columns}
    for heading in headings:
        unit = find_unit(unit_of_name(heading))
        name = without_unit(heading) if unit else heading
        if not find_name(name, columns):
            columns[name] = ColumnOutline(name=name, unit=unit, has_range=False)
    return evolve(outline, columns=tuple(columns.values()))


def with_range(column: ColumnOutline, unit: str, bounds: Range, rises: Range) -> ColumnOutline:
    """A bare column with ranges that are given in this unit, or in its own for ""."""
    return evolve(
        column,
        bounds=converted(bounds, unit, column.unit),
        rises=converted(rises, unit, column.unit, is_difference=True),
        has_range=True,
    )


def outline_of(timeline: Timeline, kinds: Mapping[str, ColumnKind]) -> Outline:
    """The outline of rows in the order of time.  kinds: those that a protocol has reported."""
    table = timeline.table
    times = timeline.elapsed
    seconds = np.zeros(len(table)) if times is None else times
    inferred = infer_kinds(table, times, kinds)
    columns = tuple(
        _outline(each, inferred[each.name], seconds, is_reported=each.name in kinds)
        for each in survey(table, ())
        if each.name in inferred and each.kind != "time"
    )
    has_step = times is not None and len(table) > 1
    return Outline(
        columns=columns,
        rows=len(table),
        step_s=float(main_step(seconds)) if has_step else 0.0,
        span_s=float(np.ptp(seconds)) if has_step else 0.0,
    )


def _outline(
    finding: Finding, kind: ColumnKind, seconds: np.ndarray, *, is_reported: bool
) -> ColumnOutline:
    column = finding.column
    name, unit = name_and_unit(column)
    present = np.flatnonzero(~column.missing)
    if not present.size:
        return ColumnOutline(name=name, unit=unit, kind=kind, form="empty", share=0.0)
    if kind == "amount" and not is_reported and _may_be_meter(column):
        kind = "total"
    form, words = _form(finding, kind, is_reported=is_reported)
    values = column.numbers()[present] if form == "number" else np.zeros(1)
    low, high = coarse_range(values)
    if is_coordinate(name):  # near 0, two digits of a degree would show the street
        low, high = float(np.floor(low)), float(np.ceil(high))
    return ColumnOutline(
        name=name,
        unit=unit,
        kind=kind,
        form=form,
        words=words,
        share=round(present.size / int(len(column) - present[0]), 2),
        known_s=float(seconds[-1] - seconds[present[0]]),
        silent_s=float(seconds[-1] - seconds[present[-1]]),
        bounds=(low, high),
        # Any column of numbers has them, because the operator can correct its kind.
        rises=coarse_range(np.maximum(np.diff(values, prepend=values[0]), 0)),
        is_disclosed=column.is_disclosed,
    )


def name_and_unit(column: Column) -> tuple[str, str]:
    """As in its outline. Brackets can also hold a phase, which tells two columns apart."""
    unit = find_unit(column.measured_in)
    return without_unit(column.name) if unit else column.name, unit


def is_word(text: object, most: int) -> bool:
    """Whether this is text that can be shown on one line, of at most `most` characters."""
    return isinstance(text, str) and 0 < len(text) <= most and text.isprintable()


def _may_be_meter(column: Column) -> bool:
    """In its first hour, a meter can rise too seldom for `infer_kind`. Amounts also fall."""
    values = column.numbers()[~column.missing]
    return bool(values[0] > 0 and (np.diff(values) >= 0).all())


def _form(finding: Finding, kind: ColumnKind, *, is_reported: bool) -> tuple[Form, tuple[str, ...]]:
    """A column that has not changed yet keeps its form, because it can change tomorrow."""
    column = finding.column
    if finding.kind in ("counter", "text") or has_identifiers(column) or is_personal(column):
        return "text" if column.kind == "words" else "counter", ()
    # A recorded switch is the share of a row in which it was on, so its numbers are no states.
    if column.kind != "words" and (kind != "state" or is_reported or not is_numbered(column)):
        return "number", ()
    words = tuple(sorted(one_spelling(*labels_of(column))))
    is_long = len(words) > CATEGORIES_MAX or not all(is_word(each, WORD_MAX) for each in words)
    if column.kind != "words":
        return "number", () if is_long else words
    if is_long:
        return "text", ()
    return "switch" if is_flag(used_words(column)) else "words", words


def coarse_range(values: NDArray[np.float64]) -> Range:
    """The `usual_range`, rounded outwards to DIGITS significant digits."""
    low, high = usual_range(values)
    return _rounded(low, ROUND_FLOOR), _rounded(high, ROUND_CEILING)


def usual_range(values: NDArray[np.float64]) -> Range:
    """The range of most values."""
    values = np.clip(values, -END_MAX, END_MAX)
    ends = OUTSIDE, 1 - OUTSIDE
    low, high = np.quantile(values, ends, method="nearest").tolist()
    if low == high:  # a machine that runs rarely
        low, high = np.quantile(np.unique(values), ends, method="nearest").tolist()
    return low, high


def _rounded(value: float, direction: str) -> float:
    return float(Context(prec=DIGITS, rounding=direction).create_decimal(f"{value:.6g}"))


def converted(found: Range, given: str, wanted: str, *, is_difference: bool = False) -> Range:
    """The range in another unit of the same quantity."""
    factor, shift = conversion(given, wanted) or (1.0, 0.0)
    shift = 0.0 if is_difference else shift
    return found[0] * factor + shift, found[1] * factor + shift
