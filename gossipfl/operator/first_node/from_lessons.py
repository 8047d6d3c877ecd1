"""Defines a model from the first lessons, and again as they multiply."""

import json
from collections import Counter
from collections.abc import Sequence
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import Final

from attrs import evolve, frozen

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.files import read_present, write_private
from gossipfl.common.limits import LESSONS_MIN
from gossipfl.config import NodeConfig
from gossipfl.data.cells.content import is_plain
from gossipfl.data.cells.times import read_clock
from gossipfl.data.cells.words import find_name
from gossipfl.data.quality.sizes import widened
from gossipfl.data.readers.typed.lists import ListRows
from gossipfl.data.readers.typed.rows import InMemory
from gossipfl.data.results.matching import Cell, Result
from gossipfl.data.transforms.pieces import even_knots, usual_pieces
from gossipfl.errors import DataError, StateError, TooFewRows
from gossipfl.node.device import Device
from gossipfl.node.offering import Offering
from gossipfl.operator.definitions.first_file import with_models
from gossipfl.operator.definitions.task_list import Task
from gossipfl.sources.lessons.calls.places import lessons_path
from gossipfl.sources.lessons.calls.rows import (
    NUMBERS_SHARE,
    ROWS_MAX,
    SOURCE,
    LessonRows,
    as_table,
    further_inputs,
    headings_of,
)
from gossipfl.sources.lessons.results.store import ResultStore, open_lessons, read_lessons

# Scales are measured again when the lessons have grown by this factor, until there are this many.
GROWTH: Final = 3
SETTLED_LESSONS: Final = 1000
# A failed definition is tried again when lessons with the usual label have added this share.
RETRY_SHARE: Final = 0.05
# Lessons for the first definition under secure aggregation, whose scales cannot be measured again.
PROTECTED_LESSONS_MIN: Final = 60
# Fewer lessons do not show where the pieces of a column belong.
KNOTS_LESSONS: Final = 30
# With other members, only a scale that is too narrow by this factor is worth a definition.
NARROW: Final = 1.5
# A file in the state directory.
MEASURED: Final = "measured-lessons.json"
MEASURED_BYTES_MAX: Final = 2**20


@frozen
class _Failure:
    """An attempt to define a model. A healthy machine can teach "ok" for months before one works.

    terms: what it depended on besides the lessons.  count, changes: those of the store.
    label: the most frequent one of the lessons.
    """

    reason: str
    terms: object
    count: int
    changes: int
    label: Cell

    def repeats(self, terms: object, count: int, store: ResultStore) -> bool:
        """Whether the store has only got a few more lessons with the usual label."""
        is_similar = self.count <= count < self.count + max(1, int(RETRY_SHARE * self.count))
        if terms != self.terms or not is_similar:
            return False
        return store.has_only_label(self.label, self.changes)


class LessonModels:
    """`propose` blocks, and raises ConfigError, DataError or StateError.

    measured: the number of lessons that gave the present scales. 0 if other rows did.
    """

    def __init__(self, device: Device) -> None:
        self._device = device
        self._definitions = device.definitions
        self._cluster = device.credentials.cluster_id.hex()
        self._path = device.home.path / MEASURED
        self.measured = 0
        self._options = ""
        self._failure: _Failure | None = None
        with suppress(ValueError, TypeError, StateError):
            cluster, count, options = json.loads(read_present(self._path, MEASURED_BYTES_MAX))
            if cluster == self._cluster:
                self.measured = int(count)
                self._options = options

    async def are_wanted(self, task: Task, offering: Offering) -> bool:
        """Not if sensors report the target too."""
        if self._device.config.has_only_calls or self.measured:
            return True
        if task.manifest is not None or not task.options.get("target"):
            return False
        outline = await offering.outline(self._device.run_blocking)
        names = [x.name for own in (outline, *outline.machines.values()) for x in own.columns]
        return not any(find_name(target, names) for target in task.options["target"])

    def _read(self, task: Task, machine: str, newest: int) -> tuple[list[Result], int]:
        return read_lessons(self._path_of(task, machine), newest)

    def _path_of(self, task: Task, machine: str) -> Path:
        return lessons_path(self._device.config.state, machine, task.options["target"])

    def _find_fullest(self, task: Task) -> tuple[str, int]:
        """The machine with the most lessons, and their number."""
        counts = {name: self._read(task, name, 0)[1] for name in self._device.config.machines}
        fullest = max(counts, key=counts.__getitem__)
        return fullest, counts[fullest]

    def propose(self, task: Task, classes: Sequence[str]) -> Task:
        """The task with a new manifest if one is due, and otherwise as it is.

        classes: those of other devices. Raises TooFewRows while the first one has to wait.
        """
        definitions = self._definitions
        present = task.manifest
        if present is None:
            due = PROTECTED_LESSONS_MIN if definitions.joined.protection.measures else LESSONS_MIN
        elif self._may_renew(task):
            due = GROWTH * self.measured
        else:
            definitions.lessons_due = None
            return task
        definitions.lessons_due = due
        machine, count = self._find_fullest(task)
        if count < due:
            if present is None:
                raise TooFewRows(f"a first model needs {due} lessons in all")
            return task
        terms = _encode(task), machine, tuple(classes)
        with closing(open_lessons(self._path_of(task, machine), writes=False)) as store:
            if self._failure is not None and self._failure.repeats(terms, count, store):
                raise TooFewRows(self._failure.reason)
            changes = store.count_changes()
        lessons, count = self._read(task, machine, ROWS_MAX)
        if present is not None:  # a failure is not repeated with each lesson
            self._note(task, count)
        try:
            fresh = self._derive(task, machine, lessons, classes)
        except TooFewRows as error:
            self._failure = _Failure(str(error), terms, count, changes, _usual_label(lessons))
            raise
        self._failure = None
        self._note(task, count)
        if isinstance(present, Manifest) and not definitions.is_alone:
            fresh = _with_wider_targets(present, fresh)
        if isinstance(present, Manifest) and fresh.schema.can_have_history:
            fresh = evolve(fresh, schema=fresh.schema.with_history(present.schema.history_s))
        return evolve(task, manifest=fresh)

    def _may_renew(self, task: Task) -> bool:
        """Not after the operator has chosen or released anything, or under a protection."""
        definitions = self._definitions
        is_protected = task.manifest is not None and task.manifest.protection.measures
        is_decided = self._options != _encode(task) or definitions.releases or task.released
        agent = self._device.agent
        if is_protected or is_decided or (agent and agent.context.progress.release):
            return False
        return definitions.grows and 0 < self.measured < SETTLED_LESSONS

    def _note(self, task: Task, count: int) -> None:
        self.measured = count
        self._options = _encode(task)
        self._definitions.lessons_due = GROWTH * count
        write_private(self._path, json.dumps([self._cluster, count, self._options]).encode())

    def _derive(
        self, task: Task, machine: str, lessons: Sequence[Result], classes: Sequence[str]
    ) -> Manifest:
        """As from a file with these rows, except that numbers are never classes."""
        config = self._device.config.machines[machine]
        targets = task.options["target"]
        rows = LessonRows(config.format, targets).reserve(lessons).convert(lessons)
        headings = headings_of(rows)
        kept = further_inputs(as_table(rows), targets)
        predict = _choose_prediction(lessons)
        if isinstance(task.manifest, Manifest):
            kept = [name for name in task.manifest.schema.row_columns if find_name(name, headings)]
            predict = "class" if task.manifest.schema.classes else "value"
        options = {"column": tuple(kept), **task.options}
        if predict is not None:
            options.setdefault("predict", predict)
        options["without"] = tuple(
            x for x in task.options.get("without", ()) if find_name(x, headings)
        )
        disclosed = tuple((name, name) for name, _ in config.columns if find_name(name, headings))
        columns = {heading: [row.get(heading) for row in rows] for heading in headings}
        units = tuple((name, "s") for name in _find_clocks(lessons) if name in headings)
        newest_s = max((lesson.given_s for lesson in lessons), default=0.0)
        data = InMemory.of(ListRows(SOURCE, columns, newest_s))
        try:
            sample = NodeConfig(data=data, columns=disclosed, decimal=".", unit=units)
            (made,) = with_models(
                self._definitions.joined.cluster, [Task(options)], sample, classes
            )
            if isinstance(made.manifest, Manifest) and made.manifest.continual:
                from gossipfl.operator.first_node.hidden_scales import hide_scales, rows_of_file

                (made,) = hide_scales([made], [task], partial(rows_of_file, sample))
        except DataError as error:
            raise TooFewRows(str(error)) from None
        assert isinstance(made.manifest, Manifest)
        return made.manifest if len(lessons) >= KNOTS_LESSONS else _with_even_knots(made.manifest)


def _find_clocks(lessons: Sequence[Result]) -> list[str]:
    """Readings such as "7:30". Their inputs get the unit, so that an export can state it."""
    cells = (pair for lesson in lessons for pair in lesson.readings[-1].items())
    return sorted({key for key, cell in cells if isinstance(cell, str) and read_clock(cell)})


def _usual_label(lessons: Sequence[Result]) -> Cell:
    counts = Counter(lesson.values[0] for lesson in lessons)
    return max(counts, key=counts.__getitem__, default=None)


def _encode(task: Task) -> str:
    return json.dumps(task.options, sort_keys=True)


def _choose_prediction(lessons: Sequence[Result]) -> str | None:
    """None leaves numbers that came as texts, as from `csv.DictReader`, to the rule for files."""
    texts = [cell for lesson in lessons if isinstance(cell := lesson.values[0], str)]
    if not texts:
        return "value"
    return None if sum(map(is_plain, texts)) >= NUMBERS_SHARE * len(texts) else "class"


def _with_even_knots(manifest: Manifest) -> Manifest:
    schema = manifest.schema
    if not schema.knots:
        return manifest
    numbers = {name for name, rule in schema.named_rules.items() if rule.kind == "number"}
    even = even_knots(usual_pieces(schema.width))
    knots = [even if name in numbers else () for name in schema.row_names]
    return evolve(manifest, schema=evolve(schema, knots=knots))


def _with_wider_targets(present: Manifest, fresh: Manifest) -> Manifest:
    """The model continues, with the columns and the knowledge of other members."""
    scales = []
    for scale, (mean, deviation) in zip(
        present.schema.target_scale, fresh.schema.target_scale, strict=False
    ):
        wider = widened(scale, (mean - 2 * deviation, mean + 2 * deviation))
        scales.append(wider if wider[1] > NARROW * scale[1] else scale)
    if not scales or tuple(scales) == present.schema.target_scale:
        return present
    return evolve(present, schema=evolve(present.schema, target_scale=scales))
