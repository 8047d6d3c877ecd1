"""Makes the manifest of a private task from a first node's files, sensors or lessons."""

import json
import time
from collections.abc import Sequence
from functools import partial, reduce
from itertools import compress
from pathlib import Path
from typing import Final, NamedTuple

import numpy as np
from attrs import evolve

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.measured_rows import note_measured
from gossipfl.cluster.privacy.repeated_lessons import LessonHistory
from gossipfl.cluster.privacy.terms import parse_privacy
from gossipfl.cluster.privacy.used_rows import PrivacyRecords
from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.common.listing import first_names
from gossipfl.common.time_units import DAY_S
from gossipfl.common.vocabulary.kinds import names_diagnostic
from gossipfl.common.vocabulary.names import without_unit
from gossipfl.config import NodeConfig
from gossipfl.data.cells.positions import name_at
from gossipfl.data.cells.units import quantity_of
from gossipfl.data.cells.words import find_name
from gossipfl.data.cleaning.survey import TRANSPORT
from gossipfl.data.readers.sample import may_be_sample
from gossipfl.data.recordings.folder import has_recordings
from gossipfl.data.resampling.inference import presume_kind
from gossipfl.data.results.marks import mark_of
from gossipfl.data.results.matching import Result
from gossipfl.data.sampling.days import NEEDS_TIMES, NO_DAY, days_of_times
from gossipfl.data.schema import infer_classes
from gossipfl.data.schema_inference.outline import ColumnOutline, Outline
from gossipfl.data.schema_inference.outline_proposal import OutlineProposer
from gossipfl.errors import DataError, TooFewRows
from gossipfl.node.offering import Offering
from gossipfl.operator.definitions.deriving import derive
from gossipfl.operator.definitions.merge import Needs
from gossipfl.operator.definitions.proposing import spell_column
from gossipfl.operator.definitions.stated_ranges import with_scales
from gossipfl.operator.definitions.task_list import Task
from gossipfl.operator.first_node.hidden_scales import SHORT_WIDENING, with_noised_scales
from gossipfl.operator.first_node.private import rows
from gossipfl.operator.first_node.private.mechanisms import Mechanisms, Notes
from gossipfl.operator.first_node.private.rows import Cells, Form
from gossipfl.operator.first_node.private.survey import (
    TargetSurvey,
    find_header,
    find_inputs,
    spelt_once,
)
from gossipfl.operator.first_node.published import NAMED_MAX
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.privacy_ledger import settle_doubt
from gossipfl.sources.lessons.calls.places import lessons_path
from gossipfl.sources.lessons.calls.rows import ROWS_MAX
from gossipfl.sources.lessons.results.store import read_lessons
from gossipfl.tasks.draft_options import Declared, read_specs, unnamed
from gossipfl.tasks.manifests import SCALED
from gossipfl.tasks.private_layers import with_hidden_layer
from gossipfl.tasks.reading import read

# The file of `Notes` in the state directory.
NOTES: Final = "noised-survey.json"
LEFT_OUT: Final = (
    "the shared model leaves out {}: texts, meters, identifiers and columns with few readings. "
    "`gossipfl cluster define` adds one with --use-column and --range or --categories"
)
# Fewer recordings would spend their budget on a count that can hardly show two classes.
RECORDINGS_MIN: Final = 40
HIDES_CLASSES: Final = "noise hides the classes"
NAME_CLASSES: Final = "name each class, as in --labels fall=fall"


class _Machine(NamedTuple):
    """columns: the target first.  counts: bool[n], the rows that make the public number."""

    columns: list[Cells]
    times: Float64Array
    counts: Mask


class PrivateModel:
    """One attempt. It blocks, and raises TooFewRows, ConfigError, DataError or StateError.

    notes: for the owner, after `make`.
    """

    def __init__(
        self, task: Task, config: NodeConfig, offering: Offering, records: PrivacyRecords
    ) -> None:
        self.notes: list[str] = []
        self._options = task.options
        self._config = config
        self._offering = offering
        self._records = records
        self._spec, _ = read_specs(task.options)
        self._privacy = parse_privacy(task.options["privacy"])
        self._targets = self._spec.target
        machines = config.machines.values()
        self._disclosed = [name for x in machines for name, own in x.columns if own]
        self._disclosed += self._spec.choices().columns
        self._named = [label for x in machines for _, label in x.labels if label]
        states = Declared.of(task.options).states
        self._named += states.get(find_name(self._targets[0], states) or "", ())
        notes = Notes(config.state / NOTES, json.dumps([self._targets, self._named]))
        self._mechanisms = Mechanisms(records, self._privacy, self._targets, notes)
        self._share_of_day = 1.0  # that the rows of live sensors cover
        self._may_be_sample = False

    def make(self, cluster: str) -> Manifest:
        machines = () if self._config.has_only_calls else self._config.machines
        parts = [part for name in machines if (part := self._read_machine(name))]
        with self._records.book.lock:
            settle_doubt(Home(self._config.state), self._records.book, self._privacy.budget)
            columns = self._choose_rows(parts) if parts else self._choose_lessons()
            manifest = self._measure(cluster, columns)
        self._mechanisms.notes.clear()
        count = int(self._mechanisms.count / self._share_of_day)
        return with_hidden_layer(manifest, count, self._options.keys())

    def count_classes(self, plain: Manifest) -> Manifest:
        """For signals, pictures and arrays: this model without its rare classes."""
        mechanisms = self._mechanisms
        mechanisms.remedy = NAME_CLASSES
        schema = plain.schema
        machine = next(iter(self._config.machines.values()))
        assert isinstance(machine.data, Path)
        examples = read(machine.data, schema=schema, given=machine.format)
        labels = examples.class_indices
        if examples.recordings is not None and has_recordings(machine.data, schema):
            labels = labels[np.unique(examples.recordings, return_index=True)[1]]
        classes = {*self._named, schema.empty_class} - {""}
        with self._records.book.lock:
            settle_doubt(Home(self._config.state), self._records.book, self._privacy.budget)
            labels = labels[mechanisms.open(np.full(len(labels), np.nan), time.time())]
            self._note_reading(np.full(len(examples), np.nan))
            if len(classes) < 2 or len(labels) >= RECORDINGS_MIN:
                mechanisms.require(0, RECORDINGS_MIN, HIDES_CLASSES)
                classes.update(*mechanisms.words([[schema.classes[x] for x in labels]], 0))
            if len(classes) < 2:
                mechanisms.give_up(HIDES_CLASSES)
        mechanisms.notes.clear()
        schema = evolve(schema, classes=infer_classes({*spelt_once(sorted(classes))}, "--labels"))
        return derive(plain.cluster, Needs(schema), self._options, like=machine.data)

    def _read_machine(self, machine: str) -> _Machine | None:
        """None if it lacks the target."""
        # In a sample, one day more would displace the rows of others.
        timeline = self._offering.read_private(machine, is_whole=self._privacy.has_days)
        if timeline is None:
            return None
        table = timeline.table
        self._may_be_sample |= may_be_sample(table)
        times = rows.times_of(timeline)
        lacks_dates = timeline.is_counted or (days_of_times(times) == NO_DAY).all()
        if self._privacy.has_days and lacks_dates:
            raise DataError(NEEDS_TIMES.format(source=table.source))
        units = [(column.name, column.measured_in) for column in table.columns]
        named = (name_at(name, table.header) or name for name in self._targets)
        targets = tuple(spell_column(name, units, [machine]) for name in named)
        if not all(map(table.find, targets)):
            return None
        self._targets = targets
        target = table.column(targets[0])
        labels = rows.cells_of(target, has_texts=True)
        labels = labels.relabelled(dict(self._config.machines[machine].labels))
        others = rows.cells_of_table(timeline, self._disclosed)
        columns = [labels, *(column for column in others if column.name != target.name)]
        if not np.isfinite(times).any():
            inputs = [x for x in columns[1:] if not find_name(x.name, self._spec.without)]
            is_new = ~rows.find_repeated(labels, inputs, table.lines)
            columns = [column.only(is_new) for column in columns]
        counts = np.ones(len(times), np.bool_)
        if self._offering.has_only_results(machine):  # they count like lessons
            counts = ~labels.have(Form.MISSING)
        return _Machine(columns, times, counts)

    def _choose_rows(self, parts: Sequence[_Machine]) -> list[Cells]:
        columns = reduce(rows.in_common, (part.columns for part in parts))
        times = np.concatenate([part.times for part in parts])
        kept = np.arange(len(times)) % self._spec.windowing().length == 0  # a window is one unit
        kept &= np.concatenate([part.counts for part in parts])
        kept[kept] = self._mechanisms.open(times[kept], time.time())
        self._note_reading(times[kept])
        if self._offering.row_s:
            columns = [evolve(x, name=without_unit(x.name)) if x.unit else x for x in columns]
            if not self._privacy.has_days:
                self._share_of_day = min(float(np.ptp(times)) / DAY_S, 1.0) or 1.0
        is_log = bool(np.isfinite(times).any())
        useful = [column for column in columns if not (is_log and self._is_useless(column))]
        if len(useful) > len(self._targets):
            self._note_left_out([column.name for column in columns if column not in useful])
            columns = useful
        return [column.take(kept) for column in columns]

    def _note_reading(self, times: Float64Array) -> None:
        if not self._privacy.has_days:
            rows_max = self._config.rows_max // len(self._config.machines)
            if self._may_be_sample:  # then the log can have more rows than training keeps
                rows_max = 0
            note = partial(note_measured, self._records.rows, times, rows_max)
            self._mechanisms.before_reading.append(note)

    def _is_useless(self, column: Cells) -> bool:
        """Whether the name or the protocol shows a meter, or something about the logger."""
        if find_name(column.name, (*self._targets, *self._disclosed)):
            return False
        reported = self._offering.reported_kind(column.name)
        kind = reported or presume_kind(column.name, column.unit, 0, 0)
        is_of_logger = names_diagnostic(column.name, quantity_of(column.unit), np.inf)
        if self._offering.row_s and is_of_logger and not reported:
            return True
        return kind in ("total", "diagnostic") or column.name in TRANSPORT

    def _choose_lessons(self) -> list[Cells]:
        mechanisms = self._mechanisms
        # With a limit, the lessons of one day would displace those of another.
        limit = None if self._privacy.has_days else ROWS_MAX
        parts = []
        are_new = []
        for name, machine in self._config.machines.items():
            path = lessons_path(self._config.state, name, self._targets)
            stored, _ = read_lessons(path, limit)
            parts.append((machine.format, stored))
            are_new.append(self._are_new(name, path.name, stored))
        is_new = np.concatenate(are_new)
        lessons = rows.Lessons(parts, self._targets)
        kept = mechanisms.open(lessons.times, time.time())
        self._note_reading(np.array([x.since_s for _, stored in parts for x in stored])[kept])
        if not (self._config.has_only_calls or len(kept)):
            raise TooFewRows(f"no rows have a column {self._targets[0]!r} so far")
        headers = [x if new else "" for x, new in zip(lessons.headers(), is_new, strict=True)]
        headers = [*compress(headers, kept)]
        header = mechanisms.notes.once("header", lambda: find_header(mechanisms, headers))
        return [column.only(is_new).take(kept) for column in lessons.cells(header)]

    def _are_new(self, machine: str, store: str, lessons: Sequence[Result]) -> Mask:
        marks = {lesson.since_s: mark_of(lesson) for lesson in lessons}
        neighbours = self._config.machines.keys() - {machine}
        history = LessonHistory.read(self._records, store, marks, neighbours)
        self._mechanisms.before_reading.append(partial(history.keep, self._records.rows))
        repeated = history.find_copies() if self._privacy.has_days else history.find_repeated()
        return ~np.isin([lesson.since_s for lesson in lessons], repeated)

    def _measure(self, cluster: str, columns: Sequence[Cells]) -> Manifest:
        mechanisms = self._mechanisms
        targets, others = self._divide(columns)
        survey = TargetSurvey(
            mechanisms, targets[0], inputs=len(others), predict=self._predict, named=self._named
        )
        classes, empty = survey.find()
        if not empty:  # a row without a label is blank
            others = [column.only(~targets[0].have(Form.MISSING)) for column in others]
        values = [] if classes else targets
        inputs = find_inputs(mechanisms, others, self._disclosed, len(values))
        forms = {column.name: column.form for column in inputs}
        self._note_left_out([column.name for column in others if column.name not in forms])
        outputs = [ColumnOutline(name=x.name, unit=x.unit, words=tuple(classes)) for x in targets]
        manifest = self._derive(cluster, [*inputs, *outputs], empty)
        scaled = [*(column for column in others if forms.get(column.name) == "number"), *values]
        measured = mechanisms.scales([column.numbers for column in scaled])
        widening = SHORT_WIDENING if self._share_of_day < 1 else 1.0
        scales = {}
        for column, (mean, deviation) in zip(scaled, measured, strict=True):
            scales[column.name] = mean, widening * deviation
        return evolve(manifest, schema=with_noised_scales(manifest.schema, scales))

    @property
    def _predict(self) -> str | None:
        if len(self._targets) > 1 or self._offering.gives_values():
            return "value"
        return self._spec.choices().predict or ("class" if self._named else None)

    def _divide(self, columns: Sequence[Cells]) -> tuple[list[Cells], list[Cells]]:
        """The targets, and the columns that the options allow as inputs."""
        by_name = {column.name: column for column in columns}
        targets = [by_name[own] for name in self._targets if (own := find_name(name, by_name))]
        without = (*self._spec.without, *unnamed(self._options, [*by_name]))
        others = [x for x in columns if x not in targets and not find_name(x.name, without)]
        if not (targets and others):
            raise TooFewRows(f"no rows have {self._targets[0]} and a column to learn it from")
        return targets, others

    def _derive(self, cluster: str, columns: Sequence[ColumnOutline], empty: str) -> Manifest:
        """Its scales are placeholders."""
        outline = Outline(columns=tuple(columns), step_s=self._offering.row_s)
        choices = evolve(self._spec.choices(), empty_class=empty)
        schema = OutlineProposer(outline, self._targets, self._spec.windowing(), choices).schema()
        if schema.width <= SCALED:
            schema = with_scales(schema, {column.name: column for column in columns})
        return derive(cluster, Needs(schema), self._options)

    def _note_left_out(self, names: Sequence[str]) -> None:
        if names:
            self.notes.append(LEFT_OUT.format(first_names(names, NAMED_MAX)))
