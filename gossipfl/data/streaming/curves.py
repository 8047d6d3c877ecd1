"""The readings of one machine over time, for pages and for recognising faults."""

from collections.abc import Mapping, Sequence
from contextlib import nullcontext, suppress
from typing import Final

import numpy as np
from attrs import Factory, evolve, frozen
from numpy.typing import NDArray

from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.cells.units import unit_of_name
from gossipfl.data.cells.words import Names
from gossipfl.data.cleaning.increases import with_increases
from gossipfl.data.cleaning.timeline import order
from gossipfl.data.dataset import Dataset, moments_of_rows
from gossipfl.data.format import FileFormat
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.preprocessing.examples import without_sentinels
from gossipfl.data.preprocessing.features import numbers_of
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.table import Table
from gossipfl.errors import DataError

# The copy of a lesson has its time in whole microseconds.
ROUNDING_S: Final = 2e-6


@frozen(kw_only=True, eq=False)
class Curves:
    """Rows in the order of time. They never leave the device, except to its own page.

    names, units, kinds: of each column, as the cluster knows it. A name does not have its unit.
    times: f64[n], Unix times, strictly ascending. Rows are missing where the logger paused.
    values: f32[n, columns], NaN if missing. A total has its increase since the previous row, and
        a switch the share of the time in which it was on.
    """

    names: tuple[str, ...] = ()
    units: tuple[str, ...] = ()
    kinds: tuple[ColumnKind, ...] = ()
    times: NDArray[np.float64] = Factory(lambda: np.zeros(0))
    values: NDArray[np.float32] = Factory(lambda: np.zeros((0, 0), np.float32))

    def between(self, since_s: float, until_s: float) -> Curves:
        """The rows from one Unix time to another, both included."""
        part = slice(self.times.searchsorted(since_s), self.times.searchsorted(until_s, "right"))
        return evolve(self, times=self.times[part], values=self.values[part])

    def updated(self, newer: Curves) -> Curves:
        """The rows and columns of both. Where both have a reading, that of `newer` counts."""
        if not len(self.times) or not len(newer.times):
            return newer if len(newer.times) else self
        columns = {
            name: (unit, kind)
            for each in (self, newer)
            for name, unit, kind in zip(each.names, each.units, each.kinds, strict=True)
        }
        names = [*columns]
        times = np.union1d(self.times, newer.times)
        values = np.full((len(times), len(names)), np.nan, np.float32)
        values[times.searchsorted(self.times), : len(self.names)] = self.values
        places = np.array([names.index(name) for name in newer.names])
        cells = np.ix_(times.searchsorted(newer.times), places)
        values[cells] = np.where(np.isnan(newer.values), values[cells], newer.values)
        units, kinds = zip(*columns.values(), strict=True)
        return Curves(names=tuple(names), units=units, kinds=kinds, times=times, values=values)


@frozen
class Wanted:
    """A column to read.  own: its name in the file.  unit: if neither rule nor name has it."""

    own: str
    kind: ColumnKind
    rule: ColumnRule = Factory(ColumnRule)
    unit: str = ""


def wanted_columns(schema: Schema, given: FileFormat) -> dict[str, Wanted]:
    """The inputs of a model that are numbers or switches, by the cluster's name."""
    own = given.own_names(schema)
    units = dict(zip(schema.target, schema.units, strict=True))
    return {
        name: Wanted(own.get(name, name), schema.kind_of(name), rule, units.get(name, ""))
        for name, rule in schema.named_rules.items()
        if rule.kind in ("number", "flag") and own.get(name, name)
    }


def curves_of(table: Table, wanted: Mapping[str, Wanted], given: FileFormat) -> Curves:
    """The wanted columns, NaN for those that the table lacks. Empty if its rows have no dates.

    Raises DataError.
    """
    known = Names(table.names)
    own = {name: known.find(each.own) or "" for name, each in wanted.items()}
    totals = [own[name] for name, each in wanted.items() if each.kind == "total" and own[name]]
    timeline = with_increases(order(without_sentinels(table, None, given)), totals)
    times = timeline.unix_times(given.zone)
    if times is None or not any(own.values()):
        return Curves()
    values = np.full((len(times), len(wanted)), np.nan, np.float32)
    for place, (name, each) in enumerate(wanted.items()):
        column = timeline.table.find(own[name]) if own[name] else None
        if column is not None:
            rule = evolve(each.rule, kind="number") if column.kind == "numbers" else each.rule
            # Without a model, a sensor with texts is wanted too. It must not hide the others.
            with suppress(DataError) if column.kind == "words" else nullcontext():
                values[:, place] = numbers_of(column, name, rule, given, table.source)
    values[np.isinf(values)] = np.nan
    is_last = np.append(np.diff(times) > 0, True)  # of rows with the same time
    short = [without_unit(name) for name in wanted]
    return Curves(
        names=tuple(a if short.count(a) == 1 else b for a, b in zip(short, wanted, strict=True)),
        units=tuple(each.rule.unit or each.unit or unit_of_name(n) for n, each in wanted.items()),
        kinds=tuple(each.kind for each in wanted.values()),
        times=times[is_last],
        values=values[is_last],
    )


def with_targets(curves: Curves, schema: Schema, parts: Sequence[Dataset]) -> Curves:
    """The curves after one for each target that is a number.  parts: labelled rows with stamps."""
    names = [without_unit(name) for name in schema.target]
    is_plain = schema.values == len(names) and not schema.classes
    if not is_plain or not len(curves.times) or set(names) & set(curves.names):
        return curves
    targets = np.full((len(curves.times), len(names)), np.nan, np.float32)
    for rows in parts:
        moments = moments_of_rows(rows)
        places = curves.times.searchsorted(moments - ROUNDING_S)
        is_shown = (moments + ROUNDING_S >= curves.times[0]) & (places < len(curves.times))
        targets[places[is_shown]] = rows.targets[is_shown]
    return evolve(
        curves,
        names=(*names, *curves.names),
        units=(*schema.units, *curves.units),
        kinds=(*map(schema.kind_of, schema.target), *curves.kinds),
        values=np.hstack([targets, curves.values]),
    )
