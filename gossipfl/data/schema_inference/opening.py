"""Opens a new file, for which no schema exists yet."""

from pathlib import Path

from gossipfl.data.cleaning.date_parts import DATE, ORDINAL, part_names
from gossipfl.data.cleaning.survey import Finding, survey
from gossipfl.data.cleaning.timeline import Timeline, order, with_durations
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.preprocessing.examples import without_rare_units, without_sentinels
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.layout import Layout
from gossipfl.data.readers.selection import Selection
from gossipfl.data.recipe import Grid
from gossipfl.data.resampling.expiry import HOLD_S
from gossipfl.data.resampling.settings import Resampling
from gossipfl.data.schema_inference.choices import NO_CHOICES, Choices
from gossipfl.data.sources import load
from gossipfl.data.table import Column, Table


def open_file(
    path: Path,
    given: FileFormat = PLAIN,
    choices: Choices = NO_CHOICES,
    layout: Layout | None = None,
    words: tuple[str, ...] = (),
    targets: tuple[str, ...] = (),
    *,
    independent: bool = False,
) -> Table:
    """All rows in order. Raises DataError.  layout, words, targets: see `Selection`.

    The targets lead to the header and the rows that a proposal for them finds.
    independent: see `Schema`. The targets then only find the header.
    """
    target = None if independent else next(iter(targets), None)
    with file_errors(path):
        how = Resampling(kinds=tuple(choices.all_kinds.items()), zone=given.zone)
        selection = Selection(
            resampling=how, is_new=True, layout=layout, words=words, target=target, targets=targets
        )
        table, _ = load(path, selection, given, grid_of(choices))
        return arrange(table, given, independent=independent).table


def arrange(table: Table, given: FileFormat, *, independent: bool = False) -> Timeline:
    """All rows in order, without the codes for missing readings. Units stay as they are."""
    return order(without_codes(table, given, independent=independent))


def without_codes(table: Table, given: FileFormat, *, independent: bool = False) -> Table:
    """The rows of `arrange` in their given order."""
    codes = FileFormat(columns=given.columns, missing=given.missing)
    table = without_rare_units(table) if independent else table
    return without_sentinels(with_durations(table), None, codes, guess=not independent)


def survey_file(path: Path, given: FileFormat = PLAIN) -> tuple[Finding, ...]:
    """Describes the columns of a file, before a target is chosen."""
    return survey(open_file(path, given), ())


def grid_of(choices: Choices) -> Grid | None:
    """The intervals that the user has chosen for rows."""
    return Grid(step_s=choices.every_s, hold_s=HOLD_S) if choices.every_s else None


def header_columns(table: Table) -> list[Column]:
    """All named columns but those with the times of the rows, whatever their readings are.

    A private cluster may know a table's header and its times without noise.
    """
    parts = part_names(table.names)
    has_date = any(set(date) <= parts.keys() for date in (DATE, ORDINAL))
    of_date = {name for part, name in parts.items() if has_date and part != "hour"}
    named = (column for column in table.columns if column.name and column.name not in of_date)
    return [column for column in named if not _is_clock(column)]


def _is_clock(column: Column) -> bool:
    """The time of a rare event is a reading."""
    return column.kind == "times" and not column.is_duration and bool(column.missing.mean() < 0.5)
