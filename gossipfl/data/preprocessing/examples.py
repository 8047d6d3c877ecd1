"""Makes training examples from a table."""

from collections.abc import Iterable
from typing import Any, Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array
from gossipfl.common.durations import describe_exactly
from gossipfl.common.suggestion import find_closest
from gossipfl.common.vocabulary.names import name_key
from gossipfl.data.cells.numbers import NumberParser, find_decimal
from gossipfl.data.cleaning.gaps import mark_sentinels, name_suspects, remove_codes, remove_settled
from gossipfl.data.cleaning.measures import change_to, remembered, with_units
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.dataset import Dataset, pieces
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.known_format import NAMES_MAX, KnownFormat, OtherStep
from gossipfl.data.preprocessing.features import Features, find_columns
from gossipfl.data.preprocessing.stretches import resampled
from gossipfl.data.resampling.pace import counted_as_learnt, main_step
from gossipfl.data.schema import Schema
from gossipfl.data.table import Column, Table, missing_columns
from gossipfl.data.windows import Targets, Windowing
from gossipfl.errors import DataError, TooFewRows

EXAMPLES_BYTES_MAX = 512 * 2**20
WHOLE_ROWS = Windowing()
STEP_RATIO: Final = 1.5
# Likeness of two names, 0 to 1, from which on one of them is probably a misspelling of the other.
MISSPELT: Final = 0.8


@attrs.frozen(eq=False)
class Examples:
    """Examples and their rows.

    timeline: the rows in order.  rows: i64[n], the last row of each example.
    """

    dataset: Dataset
    timeline: Timeline
    rows: NDArray[np.int64]

    @property
    def groups(self) -> NDArray[np.generic] | None:
        """[n]: the recording, person or machine of each window of a fast signal."""
        return None if self.timeline.groups is None else self.timeline.groups[self.rows]

    @property
    def dated(self) -> Dataset:
        """The dataset, whose `spans` have the time of each example's last row, if it has dates."""
        times = self.timeline.times
        if times is None or self.timeline.newest_s(None) is None:
            return self.dataset
        return attrs.evolve(self.dataset, spans=times[self.rows, None].repeat(2, 1))


def without_rare_units(table: Table) -> Table:
    """Under privacy, one cell such as "3 kW" must not decide the unit of all others."""
    return table.replaced(attrs.evolve(x, unit="") if x.is_unit_rare else x for x in table.columns)


def without_sentinels(
    table: Table, schema: Schema | None = None, given: FileFormat = PLAIN, *, guess: bool = True
) -> Table:
    """The table without numbers that stand for missing readings. Raises DataError if it is empty.

    New ones are recognised by comparison, unless `guess` is off, or the schema's rows are
    independent or a fast signal.
    """
    if not len(table):
        raise TooFewRows(f"{table.source}: no rows below the header; add at least one example")
    if schema is not None and schema.independent:
        table = without_rare_units(table)
    table = table if schema is None else counted_as_learnt(table, schema)
    columns = with_units(table.columns, given)
    table = table.replaced(columns, *remembered(table.columns, columns, given))
    notes = []
    codes = []
    unsettled = remove_settled(table.columns, given.codes(table.names))
    guess &= schema is None or not (schema.independent or schema.is_signal)
    for column in unsettled if guess else ():
        remove_codes(column, given.known.codes)
        note, found = mark_sentinels(column)
        notes += [note] if note else []
        notes += name_suspects(column)
        codes += [(column.name, code) for code in found]
    known = table.known.then(KnownFormat(codes=tuple(codes[:NAMES_MAX])))
    return attrs.evolve(table.replaced(table.columns, *notes), known=known)


def as_dataset(
    table: Table, schema: Schema, values: Float32Array, targets: NDArray[Any], notes: Iterable[str]
) -> Dataset:
    """Examples f32[n, inputs] of a table, with class indices [n] or values [n, k]."""
    return Dataset(
        features=np.ascontiguousarray(values),
        targets=targets.astype(np.int64) if targets.ndim == 1 else targets.astype(np.float32),
        columns=_names(schema, table),
        source=table.source,
        reach=1 if schema.windowing == WHOLE_ROWS else schema.windowing.reach,
        notes=(*table.notes, *notes),
        history_width=schema.history_width,
    )


def other_steps(timeline: Timeline, schema: Schema, first_row: int = 0) -> list[str]:
    """A remark if a row stands for another time than in the cluster.

    first_row: the rows before it do not count, because they can be of another file.
    """
    wanted = schema.step_s or (schema.grid.step_s if schema.grid else 0.0)
    has_time = schema.windowing.length > 1 or schema.windowing.horizon or schema.increases
    if not (has_time or schema.grid or schema.kinds):
        return []
    times = timeline.elapsed if wanted else None
    if times is None or len(times) < first_row + 2:
        return []
    own = main_step(times[first_row:])
    if not own or 1 / STEP_RATIO < own / wanted < STEP_RATIO:
        return []
    note = OtherStep(
        f"a row every {describe_exactly(own)}, but the model was made for one every "
        f"{describe_exactly(wanted)}, so it takes the time wrongly; record as often"
    )
    return [note]


def check_columns(table: Table, schema: Schema, given: FileFormat, *, needs_target: bool) -> None:
    """Raises DataError, which names all missing columns."""
    own = given.own_names(schema)
    inputs = list[str]()
    needed = (own.get(name, name) for name in schema.target if name not in schema.optional)
    targets = [name for name in needed if table.find(name) is None]
    if not isinstance(schema.columns, int):
        found = find_columns(table.names, schema, given)
        inputs = [own.get(name, name) for name, known in found.items() if known is None]
    if lacking := [*targets, *inputs] if needs_target else inputs:
        raise missing_columns(table, list(dict.fromkeys(lacking)), renamed=given.columns)
    for name in filter(None, targets):
        _refuse_misspelt(table, name, schema, given)


def _refuse_misspelt(table: Table, target: str, schema: Schema, given: FileFormat) -> None:
    """Raises DataError if a column that is no input has almost the name of the missing target."""
    inputs = filter(None, map(table.find, given.own(schema.row_columns, schema)))
    used = {name_key(column.name) for column in inputs}
    names = {name_key(name): name for name in table.header or table.names}
    names = {key: name for key, name in names.items() if key not in used}
    if near := find_closest(name_key(target), names, MISSPELT):
        raise DataError(
            f"{table.source}: no column {target!r}, but {names[near]!r}: say --columns "
            f'"{target}={names[near]}" if it has the answers, or "{target}=" if this device has '
            "none"
        )


def _names(schema: Schema, table: Table) -> tuple[str, ...]:
    """The column names; those of the file if the schema only has their number."""
    if not isinstance(schema.columns, int) or schema.extractor:
        return schema.names
    targets = {table.find(name) for name in schema.target}
    names = tuple(column.name for column in table.columns if column not in targets)
    return (
        attrs.evolve(schema, columns=names).names if len(names) == schema.columns else schema.names
    )


def read_values(
    table: Table, schema: Schema, given: FileFormat
) -> tuple[NDArray[np.float64], list[str]]:
    """The targets f64[n, k] with NaN for missing ones, and notes for the user."""
    found = [table.find(name) for name in given.own(schema.target, schema)]
    columns = [column for column in found if column is not None]
    if len(columns) < len(found):
        return np.full((len(table), 1), np.nan), []
    units = schema.target_units or ("",) * len(columns)
    values = []
    notes = []
    for column, name, unit in zip(columns, schema.target, units, strict=True):
        (factor, shift), doubts = change_to(column, name, unit, given, table.source)
        values.append(_values(column, table) * factor + shift)
        notes += doubts
    return np.stack(values, 1), list(notes)


def _values(column: Column, table: Table) -> NDArray[np.float64]:
    if column.kind != "words":
        return column.numbers()
    parser = NumberParser(find_decimal(column.words) or ".")
    numbers = np.append(parser.parse(column.words), np.nan)
    if parser.odd > len(column.words) / 2:
        row = int(np.flatnonzero(column.values >= 0)[0])
        word = column.words[column.values[row]]
        raise DataError(
            f"{table.where(row, column.name)}: {word[:40]!r} is not a number, but the cluster "
            "predicts values; name another column"
        )
    found: NDArray[np.float64] = numbers[column.values]
    return found


def readings_needed(schema: Schema) -> float:
    """The readings that a row of training needs: half of the expected ones, and not none.

    Other gaps are part of the data, such as the access points that a scan does not hear.
    """
    if isinstance(schema.columns, int):
        return schema.columns / 2
    rules = schema.named_rules
    can_be_empty = all(rules[name].is_fill_given for name in schema.required_columns)
    return 0.0 if can_be_empty else max(1, len(schema.expected_columns)) / 2


def mostly_there(timeline: Timeline, features: Features, schema: Schema) -> NDArray[np.bool_]:
    """Whether each row has the `readings_needed`. Rows on a time grid are all kept.

    Raises DataError if hardly any row remains.
    """
    width = schema.columns if isinstance(schema.columns, int) else len(schema.columns)
    # A clock is never missing, so it counts as half a reading.
    clocks = sum(rule.kind == "clock" for rule in schema.recipe)
    kept: NDArray[np.bool_] = width - clocks / 2 - features.missing >= readings_needed(schema)
    if schema.grid is not None or kept.all():
        return np.ones_like(kept)
    if kept.sum() < len(kept) / 2:
        gaps = [(column.name, column.missing) for column in timeline.table.columns]
        # The file can lack an input altogether.
        gaps += [pair for pair in features.gaps.items() if pair[0] not in schema.optional]
        name, missing = max(gaps, key=lambda pair: float(pair[1].mean()))
        share = missing.mean()
        raise DataError(
            f"{timeline.table.source}: most inputs are missing in most rows; {name!r} in "
            f"{share:.0%}: is its sensor connected?"
        )
    return kept


def windows_at(
    rows: Float32Array, firsts: NDArray[np.int64], schema: Schema, speed: float = 1
) -> Float32Array:
    """f32[k, inputs]: the features of the windows of f32[n, width] that begin with these rows.

    speed: see `Timeline`.
    """
    windowing = schema.windowing.scaled(speed)
    length = schema.windowing.length
    if schema.extractor is None and windowing.length == length:
        return windowing.cut_at(rows, firsts)
    found = np.empty((len(firsts), schema.inputs), np.float32)
    for each in pieces(len(firsts), schema.readings):  # all windows at once can be gigabytes
        windows = windowing.cut_at(rows, firsts[each])
        if windowing.length != length:
            windows = resampled(windows, length, schema.width)
        found[each] = schema.features_of(windows)
    return found


def cut_windows(
    timeline: Timeline,
    features: NDArray[np.float32],
    targets: Targets,
    known: NDArray[np.bool_],
    schema: Schema,
) -> tuple[NDArray[np.int64], NDArray[np.float32], Targets]:
    """(last rows, features, targets) of all windows that have a target and contain no pause."""
    windowing = schema.windowing.scaled(timeline.speed)
    source = timeline.table.source
    firsts = windowing.firsts(len(features), timeline.starts)
    if not firsts.size:
        longest = int(np.diff([*timeline.starts, len(features)]).max())
        pauses = ", the longest stretch without a pause" if timeline.starts.size > 1 else ""
        raise TooFewRows(
            f"{source}: {longest} rows{pauses}, but one example takes {windowing.rows}; "
            "record longer"
        )
    if 4 * firsts.size * schema.inputs > EXAMPLES_BYTES_MAX:
        raise DataError(
            f"{source}: its windows take above {EXAMPLES_BYTES_MAX >> 20} MiB; raise the stride"
        )
    if targets.ndim == 2 and windowing.label == "majority":  # values, or no targets at all
        windowing = attrs.evolve(windowing, label="last")
    found, labelled = windowing.labels(targets, known, firsts)
    firsts = firsts[labelled]
    if not firsts.size:
        raise TooFewRows(f"{source}: no window with a target; record {schema.target[0]!r} longer")
    values = windows_at(features, firsts, schema, timeline.speed)
    return firsts + windowing.length - 1, values, found[labelled]
