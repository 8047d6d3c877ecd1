"""Remarks on what a model can learn from a file, but what is probably not meant."""

from collections.abc import Iterator, Mapping, Sequence
from shlex import quote
from typing import Final

import numpy as np

from gossipfl.common.listing import first_names
from gossipfl.common.vocabulary.ids import names_source
from gossipfl.data.cells.zones import utc_offsets
from gossipfl.data.cleaning.increases import is_total
from gossipfl.data.cleaning.series import find_device_column
from gossipfl.data.cleaning.survey import TOTAL, Finding
from gossipfl.data.cleaning.timeline import Timeline, join_clock, order_all
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import FileFormat
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.known_format import Doubt
from gossipfl.data.resampling.inference import is_cycle
from gossipfl.data.schema import Schema
from gossipfl.data.table import Column, Table

# Share of a class from which accuracy alone means little.
FREQUENT_SHARE: Final = 0.9
# Smallest correlation of an input that follows from the target, up to rounding.
CORRELATION: Final = 0.998
ROWS_MIN: Final = 30
# With fewer rows, as in a calibration, a network fits them all and is arbitrary between them.
CURVE_ROWS_MIN: Final = 10
ROWS_LOOKED_AT: Final = 20_000
# A column that falls in a larger share of its rows is a sawtooth, and no meter.
RESTARTS_SHARE: Final = 0.05
DROPPED_MAX: Final = 20


def rising_targets(timeline: Timeline, schema: Schema) -> Iterator[str]:
    """A sentence for each target that is probably a total."""
    for column in timeline.table.columns if timeline.times is not None else ():
        if column.name in schema.target and is_total(column):
            yield (
                f"{column.name} only rises, as totals do: --increase {quote(column.name)} predicts "
                "what is added per row"
            )


def restarting_totals(
    table: Table, kinds: Mapping[str, ColumnKind], findings: Sequence[Finding], schema: Schema
) -> Iterator[str]:
    """A sentence for each total that stays an input, as the wear of a tool should."""
    inputs = {finding.name for finding in findings if finding.is_input}
    for column in table.columns:
        name = column.name
        is_meter = kinds.get(name) == "total" and column.kind == "numbers"
        if not (is_meter and name in inputs and name in schema.row_columns):
            continue
        restarts_seldom = (np.diff(column.numbers()) < 0).mean() <= RESTARTS_SHARE
        if restarts_seldom and schema.kind_of(name) != "total" and not is_cycle(column.numbers()):
            yield (
                f"{name} seems to be a total, and is an input as it is: --increase {quote(name)} "
                f"uses what is added per row, and --without {quote(name)} leaves it out"
            )


def dropped_columns(findings: Sequence[Finding], schema: Schema) -> Iterator[str]:
    """A sentence that names the columns which the model does not read, if there are any.

    Times are no inputs anyway, and the owner knows those of `--without`.
    """
    read = {*schema.row_columns, *schema.target}
    unread = [each for each in findings if each.name and each.reason and each.name not in read]
    # Totals and mostly missing columns come first, because the model may need them.
    named = [each for each in unread if each.is_unusable]
    named += [each for each in unread if not each.is_unusable and each.kind != "time"]
    dropped = [f"{each.name}: {each.reason}" for each in named]
    if dropped and schema.row_columns:
        others = len(dropped) - DROPPED_MAX
        more = [f"and {others:,} more, which `gossipfl data show` lists"] if others > 0 else []
        yield f"the model leaves out {'; '.join([*dropped[:DROPPED_MAX], *more])}"


def find_hints(
    timeline: Timeline, findings: Sequence[Finding], schema: Schema, *, is_one_source: bool
) -> Iterator[str]:
    """Sentences that say what to do instead.  is_one_source: whether rows have to be of one."""
    columns = {finding.name: finding.column for finding in findings}
    targets = [columns[name] for name in schema.target if name in columns]
    in_windows = schema.windowing.length > 1 or schema.windowing.horizon
    for finding in findings:
        if finding.reason == TOTAL and finding.name in schema.row_columns:
            yield (
                f"{finding.name} only rises, so a model learns little from it: --increase "
                f"{quote(finding.name)} uses what is added per row"
            )
    if is_one_source or in_windows:
        yield from _mixed_devices(timeline.table, schema, is_one_source=is_one_source)
    if schema.classes:
        yield from _rare_classes(targets[0])
    elif not (in_windows or is_one_source) and len(timeline.table) < CURVE_ROWS_MIN:
        yield (
            f"{len(timeline.table)} rows are too few for a curve, so values between them are "
            "guesses: unless more rows follow, fit a line with --linear --standardise example"
        )
    if len(targets) == 1 and not schema.windowing.horizon:
        for name in filter(columns.__contains__, schema.row_columns):
            if _reveals(targets[0], columns[name], has_classes=bool(schema.classes)):
                yield (
                    f"{name} reveals {targets[0].name}: if it is not known earlier, leave it out "
                    f"with --without {quote(name)}"
                )


def classes_without_windows(windows: Dataset, schema: Schema) -> Iterator[str]:
    """A sentence if all recordings of some classes are shorter than a window."""
    there = {*np.unique(windows.targets).tolist()} if schema.classes else set()
    if lacking := [name for place, name in enumerate(schema.classes) if place not in there]:
        yield Doubt(
            f"{first_names(lacking, 5)} never lasts {schema.windowing.length} rows, and is not "
            "learnt: choose a shorter --window, or record it longer"
        )


def _mixed_devices(table: Table, schema: Schema, *, is_one_source: bool) -> Iterator[str]:
    # An anomaly model also predicts the number of a device.
    readings = tuple(name for name in schema.target if not names_source(name))
    column = find_device_column(table, *order_all(table), readings)
    if column is not None:
        whose = "the model mixes" if is_one_source or schema.grid else "the windows of a node mix"
        yield (
            f"rows have different {column.name}, and {whose} them: keep one with --where "
            f"{quote(f'{column.name}=NAME')}, or give each columns of its own"
        )


def _rare_classes(target: Column) -> Iterator[str]:
    counts = np.unique(target.values[~target.missing], return_counts=True)[1]
    share = counts.max() / counts.sum()
    if share >= FREQUENT_SHARE:
        yield (
            f"{share:.1%} of the rows have the same {target.name}, so accuracy says little: "
            "`gossipfl evaluate` shows how many others are recognised, and --class-weights "
            "balanced lets them count as much"
        )


def zone_hints(table: Table, schema: Schema, given: FileFormat) -> list[str]:
    """A sentence if the model uses the local time, and the file was written in another zone."""
    clock = join_clock(table)[1]
    if clock is None or not clock.zone_s or all(rule.kind != "clock" for rule in schema.recipe):
        return []
    used_s = float(utc_offsets(clock.values[~clock.missing][-1:], given.zone)[0])
    if used_s == clock.zone_s:
        return []
    return [
        f"times are written in UTC{clock.zone_s / 3600:+g}, but --clock counts in "
        f"UTC{used_s / 3600:+g}, so summer time can shift the daily rhythm: name the zone of the "
        "machine, as in --time-zone Europe/Berlin"
    ]


def _reveals(target: Column, column: Column, *, has_classes: bool) -> bool:
    """Whether the target follows almost exactly from an input, as consumption does from cost."""
    target, column = (each.take(slice(ROWS_LOOKED_AT)) for each in (target, column))
    known = ~(target.missing | column.missing)
    if known.sum() < ROWS_MIN:
        return False
    both = np.stack([target.values[known], column.values[known]]).astype(np.float64)
    if has_classes:  # each class has a value of its own, and no class has two
        pairs = np.unique(both, axis=1).shape[1]
        return pairs > 1 and all(len(np.unique(each)) == pairs for each in both)
    if target.kind != "numbers" or column.kind != "numbers" or not both.std(1).all():
        return False
    return bool(abs(np.corrcoef(both[0], both[1])[0, 1]) > CORRELATION)
