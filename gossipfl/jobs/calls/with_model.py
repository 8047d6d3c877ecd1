"""Checks calls by the definition of a model, and passes their results to its training rows."""

import math
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from http import HTTPStatus
from typing import Any, Final, NamedTuple, Self

import trio

from gossipfl.common.listing import join_names
from gossipfl.data.cells.units import unit_of_name
from gossipfl.data.cells.words import Names
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.labels import label_text
from gossipfl.data.preprocessing.named_rows import MOMENT, Row
from gossipfl.data.results.matching import Cell, Result
from gossipfl.data.schema import Schema
from gossipfl.errors import DataError
from gossipfl.fleet.columns import warnings_of
from gossipfl.jobs.calls.answerer import Answerer, check_task
from gossipfl.jobs.calls.lessons import (
    Wait,
    all_readings,
    check_ended,
    give_values,
    name_values,
    read_cell,
    with_numbers,
)
from gossipfl.jobs.calls.limits import UNAVAILABLE, UNFIT, Document, Refusal
from gossipfl.jobs.calls.present import PresentAnswerer
from gossipfl.jobs.calls.published import Published
from gossipfl.jobs.calls.reading import Reader
from gossipfl.jobs.calls.recent import describe_reading
from gossipfl.jobs.calls.requests import (
    Question,
    Truth,
    has_local_time,
)
from gossipfl.jobs.calls.times import FoundTime, find_time
from gossipfl.jobs.running import RunningJob
from gossipfl.sources.lessons.calls.examples import lesson_readings_needed
from gossipfl.sources.lessons.calls.spelling import write_spelling
from gossipfl.sources.lessons.result_values import NEIGHBOURS, check_value
from gossipfl.sources.lessons.results.joining import Joined
from gossipfl.sources.lessons.results.store import ResultStore
from gossipfl.sources.source import Source
from gossipfl.sources.taught import OF_PAGE

# A first answer waits for this many rounds, if they take at most these seconds.
FIRST_ROUNDS: Final = 30
FIRST_ROUNDS_S: Final = 4.0
UNTRAINED: Final = "the model has learnt nothing yet: ask again soon"
UNFINISHED: Final = (
    "this device has not trained yet, and may have only a part of the cluster's model"
)


class _Naming(NamedTuple):
    """What a source says about its columns. It would be slow to ask it for each lesson."""

    schema: Schema
    own_targets: tuple[str, ...]
    own_format: FileFormat
    written_targets: tuple[str, ...]
    spelling: str
    readings_needed: float

    @classmethod
    def of(cls, source: Source) -> Self:
        given = source.own_format
        written = source.written_targets
        spelling = write_spelling(given, written)
        needed = lesson_readings_needed(source.schema) if source.has_log else 0
        return cls(source.schema, source.own_targets, given, written, spelling, needed)


class WithModel:
    """The stage of an `Endpoint` after the first definition. Its methods can raise Refusal.

    lessons: None if the model takes no results.
    targets, given: the device's own names for the targets, and the format of its readings.
    spelling: that format, as a lesson stores it.  zone: of results for times.
    has_log: whether the device has other rows than lessons.
    is_unnamed: whether the device does not know its target yet.
    time_zone: see `LateResults.time_zone`.
    """

    is_unnamed = False

    def __init__(self, job: RunningJob, machine: str) -> None:
        context = job.context.of_machine(machine)
        if context.job.manifest is not None:
            check_task(context.job.manifest.schema)
        if context.job.manifest is None or context.job.source is None:
            reason = "only a node with --data and a model of classes or values takes calls"
            raise Refusal("task", reason, HTTPStatus.CONFLICT)
        job.context.progress.is_asked = True
        self._answering = job.answering
        self._model = job.model
        self._context = context
        self._manifest = context.job.manifest
        self._source = context.job.source
        self._use(context.job.manifest.schema, self._source)
        self._late = job.late_results_of(machine)
        self._present = PresentAnswerer(job, machine)
        self._ready_s = math.inf
        self._recent: deque[list[Cell]] = deque(maxlen=NEIGHBOURS)
        self.lessons = None if self._late is None else self._late.lessons
        self.has_log = self._source.has_log
        self.has_classes = bool(self._manifest.schema.classes)
        self.zone = self._source.format.zone
        self.time_zone = None if self._late is None else self._late.time_zone

    def _use(self, schema: Schema, source: Source) -> None:
        self.given = source.own_format
        self._reader = Reader(schema, self.given)
        self._naming = _Naming.of(source)
        self.targets = self._naming.own_targets
        self.spelling = self._reader.spelling

    @property
    def stores(self) -> list[ResultStore]:
        """That of the lessons, and that of the results for times."""
        return [] if self._late is None else [self._late.lessons, self._late.timed]

    @property
    def takes_new_readings(self) -> bool:
        """Whether lessons keep the readings that the model lacks. See `rows_to_store`."""
        return self._source.is_live and self._reader.rows_needed == 1

    def describe_plainly(self) -> Document:
        """The part of `Answerer.description` that needs no trained model."""
        return {
            "targets": [*self.targets],
            "classes": [*self._naming.schema.classes],
            "rows": self._reader.rows_needed,
            "inputs": [*map(describe_reading, self._reader.inputs)],
        }

    async def prepare(self, results: Sequence[Any] = ()) -> None:
        """Lessons are checked by the local definition, so that they keep its further columns."""
        local = self._answering.local
        source = self._source if local is None or local.stands_alone else self._present.source
        source = source or self._source
        if (source.schema, source.own_format) != (self._reader.schema, self._reader.given):
            self._use(source.schema, source)

    @property
    def _has_learnt(self) -> bool:
        has_rounds = bool(self._answering.rounds) or self._model.has_fetched
        return has_rounds and not self._awaits_first_step()

    def _awaits_first_step(self) -> bool:
        """Rounds go on with the random first weights before a private batch, or with a question."""
        manifest = self._manifest
        context = self._context
        may_wait = manifest.has_batches or context.concerns.doubts_target(context.machine)
        if not may_wait or manifest.start or self._answering.fixed is not None:
            return False
        return bool((self._model.mixer.replica.parameters == manifest.initial()).all())

    def _is_ready(self) -> bool:
        """A program without a file asks right after its lessons, when the model is still poor."""
        if not self._has_learnt:
            return False
        now_s = trio.current_time()
        if now_s >= self._ready_s:
            return True
        is_new = self._answering.rounds < FIRST_ROUNDS and not self._answering.is_former
        is_quick = FIRST_ROUNDS * self._model.progress.interval_s <= FIRST_ROUNDS_S
        waits = is_new and is_quick and not (self._source.has_log or self._model.has_fetched)
        self._ready_s = min(self._ready_s, now_s + FIRST_ROUNDS_S if waits else now_s)
        return now_s >= self._ready_s

    def find_wait(self) -> Wait | None:
        """None if questions go to `answerer`."""
        return None if self._late is None or self._is_ready() else Wait(0, UNTRAINED)

    def answerer(self) -> Answerer:
        if not self._has_learnt:
            raise Refusal("", UNTRAINED, UNAVAILABLE)
        return self._present.get()

    def save_means(self) -> None:
        self._present.save_means()

    def publish(self) -> Published | None:
        warnings = self.check_concerns()
        if not self._has_learnt or self.find_wait() is not None:
            return None
        return self._present.publish(warnings, None if self.has_log else self._source.taught)

    def check_concerns(self) -> list[str]:
        """The warnings for each answer. An open question of the node can refuse all."""
        concerns = self._context.concerns.of(self._context.machine)
        for concern in concerns:
            if concern.withholds and self._answering.withholds(self._context.machine):
                reason = f"the node has a question. {concern.problem} {concern.advice}"
                raise Refusal("", reason, UNAVAILABLE)
        warnings = warnings_of(concerns)
        # Exchanges can precede the first round, and the first ones bring only a part of the model.
        if not self._answering.rounds and self._source.has_log:
            warnings = [*warnings, UNFINISHED]
        return warnings

    def note_question(self, now_s: float) -> None:
        if not self.has_log:
            self._source.taught.called_s = now_s

    def reader(self) -> Reader:
        return self._reader

    def read_inputs(self, question: Question, now_s: float) -> list[Row]:
        reader = self._reader
        try:
            return reader.check(question, now_s)
        except Refusal as refusal:
            if self._source.is_live and reader.schema.has_sparse_rows and len(question.rows) == 1:
                unnamed, _ = reader.find_misnamed(question.rows[0])
                if len(unnamed) == len(reader.inputs):  # a scan in a new room waits for its columns
                    found = find_time(question, now_s, self.given.zone)
                    return [all_readings(question, found, self.targets, self.given)]
            # The owner can give a switch a third state, such as "tilted".
            rule = reader.inputs.get(refusal.field.removeprefix("readings."))
            is_typed = str(question.id).startswith(OF_PAGE) and self.takes_new_readings
            if not (is_typed and rule and rule.kind == "flag"):
                raise
            return [{}]

    def rows_to_store(
        self, question: Question, found: FoundTime, read_inputs: Callable[[], list[Row]]
    ) -> list[Row]:
        """With the readings that the model lacks, unless a file says which columns there are."""
        if self._source.is_live and len(question.rows) == 1:
            inputs = read_inputs()[0] if question.parts else ()
            with suppress(Refusal):  # the model's own inputs are valid
                row = all_readings(question, found, self.targets, self.given, inputs)
                return [with_numbers(row, question, read_inputs)]
        return read_inputs()

    async def withdraw(self, results: Sequence[Result]) -> None:
        assert self._late is not None
        await self._late.withdraw(results)

    async def learn(self, results: Sequence[Result]) -> Joined:
        assert self._late is not None
        joined = await self._late.learn(results)
        for result in results:
            if result.id and joined.rows[result.key]:
                self._note_lesson(result, is_waiting=result.key in joined.waiting)
        return joined

    def _note_lesson(self, lesson: Result, *, is_waiting: bool) -> None:
        taught = self._source.taught
        taught.called_s = lesson.given_s
        has_more = len(lesson.readings[-1].keys() - {MOMENT}) > len(self._reader.inputs)
        is_typed = lesson.id.startswith(OF_PAGE)
        taught.novel += is_waiting or has_more
        taught.typed += is_typed
        if is_waiting or has_more or is_typed:
            self._model.progress.stir()
        assert self._late is not None
        if self._context.definitions is not None:
            self._context.definitions.note_lessons(self._late.count)

    def make_timed(self, request: Document, truth: Truth) -> Result:
        """The result for a time or a stretch of the log."""
        if has_local_time(request) and (
            doubt := self._source.clock.zone_question(self._source.format)
        ):
            raise Refusal("time" if "time" in request else "since", doubt, UNFIT)
        definitions = self._context.definitions
        grows = definitions is not None and definitions.grows
        values = self.read_values(truth.value, may_be_new=grows and truth.since_s < truth.until_s)
        now_s = self._context.environment.wall_clock()
        check_ended(truth, max(now_s, self._source.newest_s or 0))
        return Result(truth.since_s, truth.until_s, values, now_s)

    def make_lessons(self, lot: list[Result], value: object, field: str) -> list[Result]:
        """Give requests their value.  field: the part of the request that has brought them."""
        naming = self._naming
        values = self.read_values(value)
        needed = naming.readings_needed
        newest = lot[-1]
        lot = [asked for asked in lot if not needed or len(_given_names(asked)) >= needed]
        if not lot:
            given = Names(_given_names(newest))
            missing = [name for name in self._reader.inputs if given.find(name) is None]
            raise Refusal(field, f"training needs more inputs: give {join_names(missing)}", UNFIT)
        names = [*naming.written_targets]
        if isinstance(value, dict):  # its keys can state other units
            keys = zip(name_values(value, naming.own_targets), names, strict=True)
            names = [key if unit_of_name(key) else name for key, name in keys]
        spelling = naming.spelling
        if names != [*naming.written_targets]:
            spelling = write_spelling(naming.own_format, names)
        return give_values(lot, values, self._context.environment.wall_clock(), spelling)

    def read_values(self, value: object, *, may_be_new: bool = True) -> tuple[Cell, ...]:
        """may_be_new: whether to take a class that the model lacks."""
        classes = self._naming.schema.classes
        cells: list[Cell] = []
        for place, cell in enumerate(name_values(value, self._naming.own_targets).values()):
            given = read_cell(cell)
            if isinstance(cell, bool) and given not in classes:
                if not (classes or self._manifest.loss == "binary"):
                    raise Refusal("value", "must be a number, not true or false", UNFIT)
                given = float(cell)
            try:
                earlier = (each[place] for each in self._recent)
                cells.append(check_value(given, self._naming, place, others=earlier))
            except DataError as error:
                if not (classes and may_be_new):
                    raise Refusal("value", str(error), UNFIT) from None
                cells.append(given if isinstance(given, str) else label_text(given))
        self._recent.append(cells)
        return tuple(cells)

    def close(self) -> None:
        """The job closes the store too, but can do so before the last ids are saved."""
        if self.lessons is not None:
            self.lessons.close()


def _given_names(asked: Result) -> list[str]:
    return [key for key, cell in asked.readings[-1].items() if key != MOMENT and cell is not None]
