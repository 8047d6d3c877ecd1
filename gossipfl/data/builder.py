"""Builds the examples of a schema from files, for training and for predictions."""

import copy
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, Self

import attrs
import numpy as np

from gossipfl.common.arrays import IndexArray, Mask
from gossipfl.data.cleaning.increases import with_increases
from gossipfl.data.cleaning.series import find_unread, order_series, split_series
from gossipfl.data.cleaning.timeline import Timeline, order_all
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.known_format import Doubt
from gossipfl.data.preprocessing.arrays import Arrays, read_arrays
from gossipfl.data.preprocessing.blanks import blank_targets
from gossipfl.data.preprocessing.examples import (
    WHOLE_ROWS,
    Examples,
    as_dataset,
    check_columns,
    cut_windows,
    mostly_there,
    other_steps,
    read_values,
    without_sentinels,
)
from gossipfl.data.preprocessing.features import Features, make_features, with_notes_on_texts
from gossipfl.data.preprocessing.inputs import (
    Cut,
    Inputs,
    Observed,
    Values,
    cut_examples,
    has_totals,
    of_examples,
    row_by_row,
    without_readings,
)
from gossipfl.data.preprocessing.labels import has_words
from gossipfl.data.preprocessing.running_means import RunningMeans
from gossipfl.data.preprocessing.stretches import beside_signal, signal_timeline
from gossipfl.data.quality.checks.stuck import Runs
from gossipfl.data.readers.endings import is_npz
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.npz_source import read_npz, read_npz_inputs
from gossipfl.data.readers.selection import Selection
from gossipfl.data.recordings.folder import has_recordings
from gossipfl.data.resampling.settings import Resampling
from gossipfl.data.schema import Schema
from gossipfl.data.table import Table, count_rows
from gossipfl.data.transforms.history import STEPS
from gossipfl.data.transforms.statistics import Scale
from gossipfl.data.windows import Targets
from gossipfl.errors import TooFewRows

Rows = IndexArray
# Number of old rows that remain in memory. New ones are compared with them, for example to
# recognise -9999 as a code.
CONTEXT_ROWS: Final = 200


class ExampleBuilder:
    """The examples of supervised learning: rows or windows, with values from columns as targets.

    A task with other examples overrides the methods up to `selection`. All methods raise
    DataError, which names file, line, column and remedy.
    """

    # Whether the row in which a meter restarts has no increase, see `with_increases`.
    exact_increases = False
    # Whether a long log would give other examples if it were read in parts.
    needs_whole_log = False
    _scale: Scale | None = None
    _keeps_blanks = False
    _has_labels = False
    _divides_devices = False
    _means: RunningMeans | None = None

    def __init__(self, schema: Schema) -> None:
        self.schema = schema

    def resampling(self, given: FileFormat) -> Resampling | None:
        """How a log of changes becomes rows. None: the model has learnt from latest readings."""
        return self._by_kinds(given, self.schema.target) if self.schema.kinds else None

    def kept_rows(
        self, timeline: Timeline, given: FileFormat, *, to_learn: bool = False
    ) -> tuple[Timeline, Mask]:
        """The rows that become examples, and which rows these are.

        to_learn: whether a sample of a long log is enough.
        """
        return timeline, np.ones(len(timeline.table), np.bool_)

    def targets(self, table: Table, given: FileFormat) -> tuple[Targets, Mask, list[str]]:
        """The target of each row, whether it is known, and notes for the user."""
        values, notes = read_values(table, self.schema, given)
        return values, np.asarray(~np.isnan(values).any(axis=1)), notes

    def unknown_labels(
        self, table: Table, given: FileFormat, among: Mask | None = None
    ) -> Counter[str]:
        """The number of rows with each target that the model cannot learn.  among: or all rows."""
        return Counter()

    def completed(self, windows: Dataset) -> Dataset:
        """Windows of a fast signal with the targets that follow from their features, if any do."""
        return windows

    def examples(
        self,
        timeline: Timeline,
        given: FileFormat,
        *,
        needs_target: bool = True,
        first_row: int = 0,
    ) -> Examples:
        """Training examples from rows that are in order.

        needs_target: refuse rows that all lack a target. Otherwise their dataset is not labelled.
        first_row: examples that end before it are not needed, and may be left out.
        """
        targets = given.own(self.schema.target, self.schema)
        if not (self._keeps_blanks and all(map(timeline.table.find, targets))):
            return self._usable_examples(timeline, given, needs_target, first_row)
        usable = None
        if self._has_labels:
            with suppress(TooFewRows):
                usable = self._usable_examples(timeline, given, True, first_row)
        else:
            usable = self._usable_examples(timeline, given, needs_target, first_row)
            if not usable.dataset.is_labelled:
                return usable
        self._has_labels = True
        return self._with_blanks(usable, timeline, given)

    def keeping_blanks(self, *, has_labels: bool = False) -> Self:
        """A builder for one source, whose examples include blank ones if the schema is private.

        has_labels: otherwise that begins with the first table that has a usable row.
        """
        builder = copy.copy(self)
        builder._keeps_blanks = self.schema.independent and not self.schema.is_signal
        builder._has_labels = has_labels
        return builder

    def _with_blanks(
        self, usable: Examples | None, timeline: Timeline, given: FileFormat
    ) -> Examples:
        """An example for each row or window. All but the usable ones are blank."""
        schema = self.schema
        table = timeline.table
        if usable is not None and len(usable.rows) == len(table):
            return usable
        features = make_features(timeline, schema, given, self._scale).values
        every = np.ones(len(table), np.bool_)
        rows, values, _ = cut_windows(timeline, features, np.empty((len(table), 0)), every, schema)
        targets = blank_targets(schema, len(rows))
        if usable is None:
            dataset = as_dataset(table, schema, values, targets, ())
            dataset = attrs.evolve(dataset, unknown=self.unknown_labels(table, given))
            return Examples(dataset, timeline, rows)
        lasts = usable.rows
        if schema.windowing == WHOLE_ROWS:  # its timeline has only the rows with a target
            lasts = np.flatnonzero(self.targets(table, given)[1])[lasts]
        targets[np.searchsorted(rows, lasts)] = usable.dataset.targets
        dataset = attrs.evolve(usable.dataset, features=values, targets=targets)
        return Examples(dataset, timeline, rows)

    def _usable_examples(
        self, timeline: Timeline, given: FileFormat, needs_target: bool, first_row: int
    ) -> Examples:
        schema = self.schema
        check_columns(timeline.table, schema, given, needs_target=needs_target)
        changed = self.with_increases(timeline, given)
        targets, known, notes = self.targets(changed.table, given)
        if not known.any():
            if needs_target:
                where = f"{changed.table.source}, column {schema.target[0]!r}"
                raise TooFewRows(f"{where}: empty in all rows; record what it says")
            targets = np.empty((len(known), 0))
            known = np.ones_like(known)
        unknown = self.unknown_labels(changed.table, given)
        history = None
        if schema.history_s:  # rows without a target move the means too
            every = self._make_features(changed, given, self._scale)
            history = every.values[known, schema.present_width :]
        if schema.windowing == WHOLE_ROWS and not known.all():
            unlabelled = len(known) - int(known.sum()) - unknown.total()
            if unlabelled:
                names = ", ".join(schema.target)
                notes.append(f"{count_rows(unlabelled)} without {names} left out")
            first_row = int(known[:first_row].sum())
            timeline = timeline.take(known)
            changed = changed.take(known)
            targets = targets[known]
            known = known[known]
        features = make_features(changed, schema, given, self._scale)
        if history is not None:
            features.values[:, schema.present_width :] = history
        notes += [*other_steps(timeline, schema, first_row), *features.notes]
        if schema.windowing == WHOLE_ROWS:
            rows = np.arange(len(timeline.table))
            values = features.values
            kept = mostly_there(timeline, features, schema)
            if not kept.all():
                left_out = count_rows(len(kept) - int(kept.sum()))
                notes.append(f"{left_out} with most inputs missing left out")
                rows = rows[kept]
                values = values[kept]
                targets = targets[kept]
            values = schema.features_of(values)
        else:
            rows, values, targets = cut_windows(timeline, features.values, targets, known, schema)
        dataset = as_dataset(timeline.table, schema, values, targets, notes)
        if timeline.groups is not None:
            stretches = np.searchsorted(timeline.starts, rows, "right").astype(np.int64)
            dataset = attrs.evolve(dataset, recordings=stretches, groups=timeline.groups[rows])
        blank = features.blank_columns(schema, given)
        return Examples(attrs.evolve(dataset, unknown=unknown, blank=blank), timeline, rows)

    def following(self, means: RunningMeans | None) -> Self:
        """A builder for the log of one machine, whose dated rows continue from these means."""
        builder = copy.copy(self)
        builder._means = means
        return builder

    def _make_features(
        self, timeline: Timeline, given: FileFormat, scale: Scale | None
    ) -> Features:
        features = make_features(timeline, self.schema, given, scale)
        if self.schema.history_s:
            self._add_history(features, timeline, given)
        return features

    def _add_history(
        self, features: Features, timeline: Timeline, given: FileFormat, places: Rows | None = None
    ) -> None:
        """places: see `order_all`, if the features are of a table that is not in order."""
        means = self._means
        seconds = None if means is None else timeline.unix_times(given.zone)
        if means is None or seconds is None:
            means = RunningMeans(self.schema)
            seconds = timeline.elapsed
        if seconds is not None:
            seconds = seconds if places is None else np.append(seconds, np.nan)[places]
            means.fill(features.values, seconds, features.gaps)

    def cut(
        self, timeline: Timeline, given: FileFormat, scale: Scale | None, most: int | None = None
    ) -> Cut:
        """Examples for predictions, from rows that are in order and have the increases of totals.

        scale: of each input of a row, as the model knows it.
        most: the largest number of examples. The last one is always there.
        """
        features = self._make_features(timeline, given, scale)
        features = with_notes_on_texts(features, self.schema, given)
        return cut_examples(timeline, features, self.schema, most)

    def cut_lazily(
        self, timeline: Timeline, given: FileFormat, scale: Scale | None, most: int
    ) -> tuple[IndexArray, Values, Observed | None, Mapping[str, Mask]]:
        """Like `cut`, for callers that use few examples at a time. The last are `Inputs.gaps`."""
        rows, features, observed = self.cut(timeline, given, scale, most)
        gaps = self._gaps_at(rows, features)
        return (
            rows,
            features.values,
            observed,
            {x: gaps[x] for x in gaps if x not in features.absent},
        )

    def _gaps_at(self, rows: IndexArray, features: Features) -> Mapping[str, Mask]:
        if not self.schema.has_readings_as_inputs:
            return {}
        return {name: flags[rows] for name, flags in features.gaps.items()}

    def needs_zone(self, *, utc: bool) -> bool:
        """Whether local time is an input, or divides rows.  utc: whether files have times in it."""
        schema = self.schema
        has_hours = bool(schema.kinds) and schema.grid is not None and utc
        return has_hours or any(rule.kind == "clock" for rule in schema.recipe)

    def first_needed(self, timeline: Timeline) -> int:
        """The first row that the examples of later rows need. Windows keep their stride from it."""
        windowing = self.schema.windowing.scaled(timeline.speed)
        rows = len(timeline.table)
        start = int(timeline.starts[-1])
        following = start + windowing.stride * windowing.count(rows - start)
        # The first row of a window is compared with the rows before it if a total is used.
        kept = 0 if self.schema.increases else rows - following
        missing = max(0, CONTEXT_ROWS - kept)
        first = following - windowing.stride * -(-missing // windowing.stride)
        return first if first >= start else max(0, min(start, rows - CONTEXT_ROWS))

    def needed_lines(self, lines: Rows, needed: Rows) -> Mask:
        """Which lines of a file have to stay in memory for the rows in the `needed` ones."""
        return np.isin(lines, needed)

    def selection(self, given: FileFormat) -> Selection:
        """The columns that training needs."""
        schema = self.schema
        own = given.own_names(self.schema)
        targets = tuple(given.own(schema.target, schema))
        texts = (name for name, rule in schema.named_rules.items() if rule.kind == "category")
        names = (*filter(None, given.own(schema.row_columns, schema)), *targets)
        return Selection(
            names=None if isinstance(schema.columns, int) else names,
            words=tuple(own.get(name, name) for name in texts),
            apart=targets,
            target=targets[0],
            exact=tuple(given.own(schema.increases, schema)),
            resampling=self.resampling(given),
            optional=beside_signal(schema),
            keeps_rows=not schema.kinds,
            has_sparse_rows=schema.has_sparse_rows,
        )

    def input_selection(self, given: FileFormat) -> Selection:
        """The columns that predictions need."""
        selection = attrs.evolve(self.selection(given), apart=())
        if selection.names is None:
            return selection
        # The target column can be missing, unless the model uses its past as an input.
        names = selection.names[: -len(self.schema.target)]
        # The cells of a few rows do not show that a column has words: `none` alone is a missing
        # number, and `01` is 1.
        texts = [name for name, rule in self.schema.named_rules.items() if has_words(rule.values)]
        return attrs.evolve(selection, names=names, words=tuple(given.own(texts, self.schema)))

    def estimating(self, scale: Scale | None) -> Self:
        """A builder that fills gaps as predictions do, if this `row_scale` has an imputer."""
        if scale is None or scale.imputer is None:
            return self
        builder = copy.copy(self)
        builder._scale = scale
        return builder

    def arranged(self, table: Table, given: FileFormat, *, to_learn: bool = False) -> Timeline:
        """The kept rows in order, without numbers that stand for missing readings."""
        timeline = self._ordered(without_sentinels(table, self.schema, given), given)[0]
        return self.kept_rows(timeline, given, to_learn=to_learn)[0]

    def read(self, path: Path | Arrays, given: FileFormat = PLAIN) -> Dataset:
        """Training examples from a file, or from arrays of a program."""
        if isinstance(path, Arrays):
            return read_arrays(path.at_rate(given.rate), schema=self.schema, scale=self._scale)
        if is_npz(path):
            return read_npz(path, schema=self.schema, given=given, scale=self._scale)
        if has_recordings(path, self.schema):
            from gossipfl.data.recordings.examples import read_recordings

            windows = read_recordings(path, self.schema, given)
            return self.completed(windows)
        return self.read_examples(path, given).dataset

    def read_examples(
        self,
        path: Path,
        given: FileFormat = PLAIN,
        *,
        beside: Sequence[str] = (),
        needs_target: bool = True,
        to_learn: bool = False,
        is_followed: bool = False,
    ) -> Examples:
        """The same with their rows. Not for NPZ files.  beside: additional columns to read.

        is_followed: whether it is the log of a node, whose rows have to stay in the order of time.
        """
        with file_errors(path):
            selection = self.selection(given)
            if selection.names is not None:
                selection = attrs.evolve(selection, names=(*selection.names, *beside))
            builder = self if is_followed else self._for_devices()
            table = builder._load(path, selection, given)
            timeline = builder.arranged(table, given, to_learn=to_learn)
            del table  # it can be much longer
            return self.with_stuck(self.examples(timeline, given, needs_target=needs_target), given)

    def read_logs(self, path: Path, given: FileFormat) -> list[Timeline]:
        """All rows of each device that a file or a folder has, also those without a target."""
        with file_errors(path):
            builder = self._for_devices(joins_rows=True)
            table = builder._load(path, self.selection(given), given)
            return split_series(builder.arranged(table, given))

    def with_stuck(self, examples: Examples, given: FileFormat) -> Examples:
        """The examples of a whole file, with `Dataset.stuck`."""
        if not self.schema.has_readings_as_inputs:
            return examples
        runs = Runs(self.schema)
        runs.read(examples.timeline, given)
        return attrs.evolve(examples, dataset=attrs.evolve(examples.dataset, stuck=runs.spans()))

    def load_inputs(self, path: Path, given: FileFormat, *, every_row: bool = False) -> Table:
        """The rows of a file for predictions. Not for NPZ files."""
        selection = attrs.evolve(self.input_selection(given), every_row=every_row)
        return self._load(path, selection, given)

    def _load(self, path: Path, selection: Selection, given: FileFormat) -> Table:
        from gossipfl.data.sources import load  # arrays need no readers of tables

        table, _ = load(path, selection, given, self.schema.grid)
        step_s = self.schema.step_s or self.schema.history_s / STEPS
        if self._divides_devices and (unread := find_unread(table, step_s)):
            selection = attrs.evolve(selection, optional=unread)
            table, _ = load(path, selection, given, self.schema.grid)
        return table

    def _for_devices(self, *, joins_rows: bool = False) -> Self:
        """A builder for whole files, whose windows and means never have rows of two devices."""
        schema = self.schema
        joins_rows |= schema.windowing != WHOLE_ROWS or bool(schema.history_s)
        is_series = joins_rows and schema.has_readings_as_inputs
        builder = copy.copy(self)
        # Resampling has merged the devices by then.
        builder._divides_devices = is_series and not (schema.kinds or schema.grid)
        return builder

    def read_inputs(self, path: Path, given: FileFormat, scale: Scale | None) -> Inputs:
        """The examples of a file for predictions, in its order; see `inputs`."""
        schema = self.schema
        if is_npz(path):
            values = read_npz_inputs(path, schema=schema, scale=scale, given=given)
            return of_examples(str(path), values)
        if has_recordings(path, schema):
            from gossipfl.data.recordings.examples import read_recording_inputs

            return read_recording_inputs(path, schema, given)
        with file_errors(path):
            # Without windows and a grid, a model was trained on single rows.
            every_row = schema.windowing.length == 1 and schema.grid is None
            builder = self._for_devices()
            table = builder.load_inputs(path, given, every_row=every_row)
            return builder.inputs(table, given, scale)

    def inputs(self, table: Table, given: FileFormat, scale: Scale | None) -> Inputs:
        """An example for each row of the table, or for each row at which a window ends."""
        schema = self.schema
        table = without_sentinels(table, self.schema, given)
        notes = [note for note in table.notes if "left out" in note or isinstance(note, Doubt)]
        if schema.windowing.length == 1:
            features = row_by_row(table, schema, given, scale)
            if schema.history_s:
                ordered, places = self._ordered(table, given)
                self._add_history(features, ordered, given, places)
            values = schema.features_of(features.values)
            empty = features.empty_rows(schema) & ~has_totals(table, schema, given)
            notes += (*features.notes, *without_readings(int(empty.sum())))
            rows = np.arange(len(table))
            skipped = empty if empty.any() else None
            blank = () if empty.all() else features.blank_columns(schema, given)
            return Inputs(
                table, rows, values, tuple(notes), empty=skipped, blank=blank, gaps=features.gaps
            )
        ordered, places = self._ordered(table, given)
        timeline, kept = self.kept_rows(ordered, given)
        places = np.append(np.where(kept, np.cumsum(kept) - 1, -1), -1)[places]
        told = table if schema.is_signal else ordered.table
        notes += [*timeline.table.notes[len(told.notes) :], *other_steps(timeline, schema)]
        changed = self.with_increases(timeline, given)
        lasts, features, observed = self.cut(changed, given, scale)
        notes += features.notes
        examples = np.full(len(timeline.table) + 1, -1)  # the last one is for rows without a place
        examples[lasts] = np.arange(len(lasts))
        ends = np.flatnonzero(examples[places] >= 0)
        if not ends.size:
            notes.append(f"no prediction, because one takes {schema.windowing.length} rows")
        found = examples[places[ends]]
        observed = observed and observed.take(found)
        values = features.values[found]
        blank = features.blank_columns(schema, given) if ends.size else ()
        gaps = self._gaps_at(lasts[found], features)
        return Inputs(
            table, ends, values, tuple(notes), places[ends], observed, blank=blank, gaps=gaps
        )

    def _ordered(self, table: Table, given: FileFormat) -> tuple[Timeline, IndexArray]:
        schema = self.schema
        if self._divides_devices:
            return order_series(table, tuple(given.own(schema.target, schema)))
        return signal_timeline(table, schema, given) if schema.is_signal else order_all(table)

    def with_increases(self, timeline: Timeline, given: FileFormat) -> Timeline:
        """The rows with the increases of the schema's totals. Raises DataError."""
        names = given.own(self.schema.increases, self.schema)
        return with_increases(timeline, names, exact=self.exact_increases)

    def _by_kinds(self, given: FileFormat, labels: Sequence[str] = ()) -> Resampling:
        schema = self.schema
        names = (*schema.row_columns, *schema.target)
        texts = [name for name, rule in schema.named_rules.items() if rule.kind == "category"]
        return Resampling(
            kinds=tuple(zip(given.own(names, schema), map(schema.kind_of, names), strict=True)),
            labels=tuple(given.own([*texts, *labels], schema)),
            zone=given.zone,
            has_future=len(schema.row_columns) > 1,
        )
