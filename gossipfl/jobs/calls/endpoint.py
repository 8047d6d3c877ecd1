"""Serves the calls for one job and one machine."""

import math
from collections.abc import Sequence
from contextlib import suppress
from http import HTTPStatus
from itertools import groupby
from typing import Any, Final, NamedTuple, Self

import trio

from gossipfl.common.listing import join_names
from gossipfl.data.cells.units import unit_of_name
from gossipfl.data.cells.words import Names
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.labels import label_text
from gossipfl.data.preprocessing.named_rows import MOMENT, Row
from gossipfl.data.results.matching import Cell, Key, Result
from gossipfl.data.schema import Schema
from gossipfl.errors import DataError, StateError
from gossipfl.fleet.columns import warnings_of
from gossipfl.jobs.calls.answerer import Answerer, check_task
from gossipfl.jobs.calls.by_time import TimedLessons
from gossipfl.jobs.calls.lessons import (
    Remarks,
    all_readings,
    check_ended,
    describe_misnamed,
    find_ignored,
    find_time,
    give_values,
    has_readings,
    mark_question,
    name_values,
    note_overflows,
    read_cell,
    read_lesson,
    refuse_unmatched,
    write_no_answer,
    write_receipt,
    write_withdrawal,
)
from gossipfl.jobs.calls.limits import Document, Refusal
from gossipfl.jobs.calls.present import PresentAnswerer
from gossipfl.jobs.calls.provisional import Provisional
from gossipfl.jobs.calls.published import Published
from gossipfl.jobs.calls.reading import UNFIT, Reader
from gossipfl.jobs.calls.requests import (
    Question,
    has_local_time,
    is_withdrawal,
    read_question,
    read_truth,
)
from gossipfl.jobs.calls.stored_ids import StoredIds, refuse_for_disk
from gossipfl.jobs.calls.waiting import Asked, Learnt, WaitingIds
from gossipfl.jobs.running import RunningJob
from gossipfl.jobs.training.late_results import LateResults
from gossipfl.sources.lessons.calls.examples import readings_needed
from gossipfl.sources.lessons.calls.spelling import write_spelling
from gossipfl.sources.lessons.result_values import check_value
from gossipfl.sources.source import Source

# A first answer waits for this many rounds, if they take at most these seconds.
FIRST_ROUNDS: Final = 30
FIRST_ROUNDS_S: Final = 4.0
UNTRAINED: Final = "the model has learnt nothing yet: ask again soon"
UNFINISHED: Final = (
    "this device has not trained yet, and may have only a part of the cluster's model"
)
LEFT_OUT: Final = "See `gossipfl status`, and withdraw the lessons that are wrong"
UNAVAILABLE: Final = HTTPStatus.SERVICE_UNAVAILABLE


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
        needed = readings_needed(source.schema) if source.has_log else 0
        return cls(source.schema, source.own_targets, given, written, spelling, needed)


class Endpoint:
    """Its methods raise Refusal if no request can be served."""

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
        self._reader = Reader(context.job.manifest.schema, context.job.source.own_format)
        self._context = context
        self._manifest = context.job.manifest
        self._source = context.job.source
        self._naming = _Naming.of(self._source)
        self._late = job.late_results_of(machine)
        self._present = PresentAnswerer(job, machine)
        self._ready_s = math.inf
        self._ids = None if self._late is None else StoredIds(context, self._late.lessons)
        self._provisional: Provisional | None = None
        if self._late is not None:
            has_classes = bool(self._manifest.schema.classes)
            self._provisional = Provisional(context, self._late.lessons, has_classes=has_classes)

    @property
    def time_zone(self) -> str | None:
        """See `LateResults.time_zone`."""
        return None if self._late is None else self._late.time_zone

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

    def answerer(self) -> Answerer:
        """That of the present model."""
        if not self._has_learnt:
            raise Refusal("", UNTRAINED, UNAVAILABLE)
        return self._present.get()

    def publish(self) -> Published | None:
        """For calls that store nothing. None unless `predict` would answer now."""
        with suppress(Refusal):
            warnings = self._check_concerns()
            if self._has_learnt if self._ids is None else self._is_ready():
                taught = None if self._source.has_log else self._source.taught
                return self._present.publish(warnings, taught)
        return None

    async def predict(self, requests: Sequence[Any], *, is_quick: bool = False) -> list[Document]:
        """is_quick: answer in the event loop, because a thread would take longer than the model."""
        warnings = self._check_concerns()
        if self._ids is not None and not self._is_ready():
            return await self._keep_ids(requests, self._ids)
        answerer = self.answerer()
        now_s = self._context.environment.wall_clock()
        if is_quick:
            answers = answerer.answer(requests, now_s)
        else:
            answers = await self._context.run_blocking(answerer.answer, requests, now_s)
        if not self._source.has_log:
            self._source.taught.called_s = now_s
        named = []
        for request, (reply, example) in zip(requests, answers, strict=True):
            if example is not None and warnings:
                reply["warnings"] = warnings
            if example is not None and "id" in reply:
                fields = {key: request[key] for key in request if key != "value"}
                question = read_question(fields, answerer.reader.zone)
                named.append((reply, self._to_keep(question, example.rows, answerer.reader, now_s)))
        if named and self._ids is not None:
            await self._ids.add(named)
        return [reply for reply, _ in answers]

    async def _keep_ids(self, requests: Sequence[Any], ids: StoredIds) -> list[Document]:
        """In place of answers, before the model's first round."""
        now_s = self._context.environment.wall_clock()
        self._follow_format()
        reader = self._reader
        replies = []
        named = []
        unanswered = []
        for request in requests:
            try:
                question = read_question(request, reader.zone)
                asked = self._to_keep(question, reader.check(question, now_s), reader, now_s)
            except Refusal as refusal:
                replies.append(refusal.reply(request))
                continue
            if self._source.has_log:
                replies.append(Refusal("", UNTRAINED, UNAVAILABLE).reply(request))
            else:
                replies.append(write_no_answer(question, self._source.own_targets[0], 0, UNTRAINED))
            unanswered.append((replies[-1], question))
            if question.id is not None:
                named.append((replies[-1], asked))
        assert self._provisional is not None
        await self._provisional.complete(unanswered)
        await ids.add(named)
        return replies

    def _follow_format(self) -> None:
        """Lessons are checked by the local definition, so that they keep its further columns."""
        local = self._answering.local
        source = self._source if local is None or local.stands_alone else self._present.source
        source = source or self._source
        if (source.schema, source.own_format) != (self._reader.schema, self._reader.given):
            self._reader = Reader(source.schema, source.own_format)
            self._naming = _Naming.of(source)

    def _to_keep(self, question: Question, rows: list[Row], reader: Reader, now_s: float) -> Asked:
        """With the readings that the model lacks, unless a file says which columns there are."""
        targets = self._naming.own_targets
        if self._source.is_live and len(rows) == 1:
            with suppress(Refusal):  # the model's own inputs are valid
                rows = [all_readings(question, targets, self._reader.given, inputs=rows[0])]
        time_s, _ = find_time(question, reader.zone)
        jump = self._context.environment.start.find_jump(now_s)
        as_given = mark_question(question, targets, reader.zone, jump)
        return Asked(rows, now_s, reader.spelling, time_s, as_given)

    def _check_concerns(self) -> list[str]:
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

    async def learn(self, requests: Sequence[Any]) -> list[Document]:
        """Returns when the results are on the disk."""
        if self._late is None or self._ids is None:
            reason = "this model takes its targets only from its data, and not from later results"
            raise Refusal("task", reason, HTTPStatus.CONFLICT)
        replies = []
        for withdraws, group in groupby(requests, is_withdrawal):
            serve = self._withdraw if withdraws else self._learn
            try:
                replies += await serve([*group], self._late, self._ids)
            except StateError as error:
                raise refuse_for_disk(error) from None
        return replies

    async def _learn(
        self, requests: Sequence[Any], late: LateResults, ids: StoredIds
    ) -> list[Document]:
        waiting = await ids.open()
        learnt = await ids.recall(requests)
        corrections = () if self._source.has_log else requests
        timed = await ids.recall_timed(corrections, self._source.format.zone)
        self._follow_format()
        replies: dict[int, Document] = {}
        lots: dict[int, list[Result]] = {}
        remarks: dict[int, Remarks] = {}
        waiting.begin_call()
        for place, request in enumerate(requests):
            try:
                lots[place], remarks[place] = self._read_results(request, waiting, learnt, timed)
            except Refusal as refusal:
                replies[place] = refusal.reply(request)
        joined = await late.learn([result for lot in lots.values() for result in lot])
        for place, lot in lots.items():
            request = requests[place]
            if not (rows := sum(joined.rows[result.key] for result in lot)):
                reason = joined.unfit.get(lot[0].key, joined.reason)
                replies[place] = refuse_unmatched(lot[0], reason).reply(request)
                continue
            waiting.settle(lot[0])
            replies[place] = write_receipt(request, rows, *remarks[place])
            if lot[0].key in joined.overruled:
                replies[place]["overruled"] = True
            for result in lot:
                if lack := joined.waiting.get(result.key):
                    replies[place]["note"] = f"it is stored, and waits: {lack.reason}"
                elif reason := joined.left_out.get(result.since_s, ""):
                    replies[place]["note"] = f"it is stored, but left out: {reason}. {LEFT_OUT}"
                if result.id:
                    self._note_lesson(result, is_waiting=lack is not None)
        in_order = [replies[place] for place in range(len(requests))]
        note_overflows(in_order, joined.overflows)
        for overflow in joined.overflows:
            waiting.note_dropped(overflow.keys)
        return in_order

    async def _withdraw(
        self, requests: Sequence[Any], late: LateResults, ids: StoredIds
    ) -> list[Document]:
        waiting = await ids.open()
        learnt = await ids.recall(requests)
        timed = await ids.recall_timed(requests, self._source.format.zone)
        self._follow_format()
        gone: dict[Key, Result] = {}
        replies = []
        for request in requests:
            try:
                truth = read_truth(request, self._source.format.zone)
                if truth.id is not None:
                    stored = waiting.find_learnt(str(truth.id), learnt)
                else:
                    stored = await late.find_timed(truth.since_s, truth.until_s)
                    stored += timed.find(truth)
                meant = self._with_value(stored, truth.value)
            except Refusal as refusal:
                replies.append(refusal.reply(request))
            else:
                own = {result.key: result for result in meant if result.key not in gone}
                gone |= own
                has_others = bool(stored) and not meant
                replies.append(write_withdrawal(request, len(own), has_others=has_others))
        await late.withdraw([*gone.values()])
        waiting.reopen([*gone.values()], learnt)
        await ids.save()
        return replies

    def _with_value(self, results: list[Result], value: object) -> list[Result]:
        """A withdrawal with a value means only the results that have it."""
        if value is None:
            return results
        values = self._read_values(value, may_be_new=True)
        return [result for result in results if result.values == values]

    def _note_lesson(self, lesson: Result, *, is_waiting: bool) -> None:
        taught = self._source.taught
        taught.called_s = lesson.given_s
        has_more = len(lesson.readings[-1].keys() - {MOMENT}) > len(self._reader.inputs)
        if is_waiting or has_more:
            taught.novel += 1
            self._model.progress.stir()
        assert self._late is not None
        if self._context.definitions is not None:
            self._context.definitions.note_lessons(self._late.count)

    def _read_results(
        self, request: Any, waiting: WaitingIds, learnt: Learnt, timed: TimedLessons
    ) -> tuple[list[Result], Remarks]:
        now_s = self._context.environment.wall_clock()
        targets = self._naming.own_targets
        if not has_readings(request, targets):
            return self._find_results(request, waiting, learnt, timed), ([], "")
        reader = self._reader
        question, value = read_lesson(request, targets, reader.zone)
        asked = self._to_keep(question, reader.check(question, now_s), reader, now_s)
        lot = self._as_lessons([waiting.take(question.id, asked, learnt)], value, "readings")
        ignored = find_ignored(question, asked.rows[-1], targets, reader.given)
        return lot, (ignored, describe_misnamed(question, reader, targets))

    def _find_results(
        self, request: Any, waiting: WaitingIds, learnt: Learnt, timed: TimedLessons
    ) -> list[Result]:
        truth = read_truth(request, self._source.format.zone)
        if truth.id is not None:
            return self._as_lessons(waiting.find(str(truth.id), learnt), truth.value, "id")
        if not self._source.has_log:
            return self._as_lessons(timed.find_stated(truth), truth.value, "time")
        if has_local_time(request) and (
            doubt := self._source.clock.zone_question(self._source.format)
        ):
            raise Refusal("time" if "time" in request else "since", doubt, UNFIT)
        definitions = self._context.definitions
        grows = definitions is not None and definitions.grows
        values = self._read_values(truth.value, may_be_new=grows and truth.since_s < truth.until_s)
        now_s = self._context.environment.wall_clock()
        check_ended(truth, max(now_s, self._source.newest_s or 0))
        return [Result(truth.since_s, truth.until_s, values, now_s)]

    def _as_lessons(self, lot: list[Result], value: object, field: str) -> list[Result]:
        """field: the part of the request that has brought the readings."""
        naming = self._naming
        values = self._read_values(value, may_be_new=True)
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

    def _read_values(self, value: object, *, may_be_new: bool = False) -> tuple[Cell, ...]:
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
                cells.append(check_value(given, self._naming, place))
            except DataError as error:
                if not (classes and may_be_new):
                    raise Refusal("value", str(error), UNFIT) from None
                cells.append(given if isinstance(given, str) else label_text(given))
        return tuple(cells)

    async def save(self) -> None:
        """Store the ids that wait."""
        if self._ids is not None:
            await self._ids.save()

    def close(self) -> None:
        """The job closes the store too, but can do so before the last `save`."""
        if self._late is not None:
            self._late.lessons.close()


def _given_names(asked: Result) -> list[str]:
    return [key for key, cell in asked.readings[-1].items() if key != MOMENT and cell is not None]
