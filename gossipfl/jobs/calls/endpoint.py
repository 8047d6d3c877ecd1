"""Serves the calls for one job and one machine."""

import math
from collections.abc import Sequence
from contextlib import suppress
from http import HTTPStatus
from itertools import groupby
from typing import Any, Final

import trio

from gossipfl.common.listing import join_names
from gossipfl.data.cells.units import unit_of_name
from gossipfl.data.cells.words import Names
from gossipfl.data.preprocessing.labels import label_text
from gossipfl.data.preprocessing.named_rows import MOMENT, Row
from gossipfl.data.results.matching import Cell, Key, Result
from gossipfl.errors import DataError, StateError
from gossipfl.fleet.vitals import Trouble
from gossipfl.fleet.words import moment, stretch
from gossipfl.jobs.calls.answerer import Answerer, check_task
from gossipfl.jobs.calls.lessons import (
    all_readings,
    give_values,
    has_readings,
    name_values,
    read_cell,
    read_lesson,
    write_no_answer,
    write_receipt,
    write_withdrawal,
)
from gossipfl.jobs.calls.limits import Document, Refusal
from gossipfl.jobs.calls.reading import UNFIT, Reader
from gossipfl.jobs.calls.requests import has_local_time, is_withdrawal, read_question, read_truth
from gossipfl.jobs.calls.waiting import WaitingIds
from gossipfl.jobs.running import RunningJob
from gossipfl.jobs.training.late_results import LateResults
from gossipfl.sources.calls.examples import readings_needed
from gossipfl.sources.calls.spelling import write_spelling
from gossipfl.sources.result_values import check_value
from gossipfl.sources.results.store import ResultStore

# Seconds after which the model is taken again, even without a round.
FRESH_S: Final = 1.0
# Seconds by which a caller's clock can be ahead.
AHEAD_S: Final = 60.0
# A first answer waits for this many rounds, if they take at most these seconds.
FIRST_ROUNDS: Final = 30
FIRST_ROUNDS_S: Final = 4.0
UNTRAINED: Final = "the model has learnt nothing yet: ask again soon"
UNAVAILABLE: Final = HTTPStatus.SERVICE_UNAVAILABLE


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
        self._late = job.late_results_of(machine)
        self._answerer: Answerer | None = None
        self._saving = trio.Lock()
        self._version: object = None
        self._until_s = -math.inf
        self._ready_s = math.inf
        self._waiting: WaitingIds | None = None
        self._store: ResultStore | None = None

    @property
    def time_zone(self) -> str | None:
        """See `LateResults.time_zone`."""
        return None if self._late is None else self._late.time_zone

    @property
    def _has_learnt(self) -> bool:
        has_rounds = bool(self._answering.rounds) or self._model.has_fetched
        return has_rounds and not self._awaits_private_step()

    def _awaits_private_step(self) -> bool:
        """Rounds and exchanges go on before the first batch, with the random first weights."""
        manifest = self._manifest
        if not manifest.has_batches or manifest.start or self._answering.fixed is not None:
            return False
        return bool((self._model.mixer.replica.parameters == manifest.initial()).all())

    def _is_ready(self) -> bool:
        """A program without a file asks right after its lessons, when the model is still poor."""
        if not self._has_learnt:
            return False
        now_s = trio.current_time()
        is_new = self._model.rounds < FIRST_ROUNDS and not self._answering.is_former
        is_quick = FIRST_ROUNDS * self._model.progress.interval_s <= FIRST_ROUNDS_S
        waits = is_new and is_quick and not (self._source.has_log or self._model.has_fetched)
        self._ready_s = min(self._ready_s, now_s + FIRST_ROUNDS_S if waits else now_s)
        return now_s >= self._ready_s

    def answerer(self) -> Answerer:
        """That of the present model."""
        version = self._answering.rounds, self._answering.fixed
        now_s = trio.current_time()
        if self._answerer is not None and version == self._version and now_s < self._until_s:
            return self._answerer
        if not self._has_learnt:
            raise Refusal("", UNTRAINED, UNAVAILABLE)
        try:
            model = self._answering.snapshot().answering(self._manifest)
        except StateError as error:
            raise Refusal("", str(error), UNAVAILABLE) from None
        schema = model.manifest.schema
        given = self._source.own_format
        reader = None if self._answerer is None else self._answerer.reader
        if reader is None or (reader.schema, reader.given) != (schema, given):
            reader = Reader(schema, given)
        self._answerer = Answerer(model, reader, (self._context.config.sure or 0) / 100)
        self._version = version
        self._until_s = now_s + FRESH_S
        return self._answerer

    async def predict(self, requests: Sequence[Any], *, is_quick: bool = False) -> list[Document]:
        """is_quick: answer in the event loop, because a thread would take longer than the model."""
        warnings = self._check_concerns()
        if self._late is not None and not self._is_ready():
            return await self._keep_ids(requests)
        answerer = self.answerer()
        now_s = self._context.environment.wall_clock()
        if is_quick:
            answers = answerer.answer(requests, now_s)
        else:
            answers = await self._context.run_blocking(answerer.answer, requests, now_s)
        is_reused = False
        if not self._source.has_log:
            self._source.taught.called_s = now_s
        for request, (reply, example) in zip(requests, answers, strict=True):
            if example is not None and warnings:
                reply["warnings"] = warnings
            if example is not None and "id" in reply and self._late is not None:
                waiting = self._waiting or await self._open_waiting()
                rows = self._rows_to_keep(request, example.rows)
                is_reused |= waiting.add(str(reply["id"]), rows, now_s, answerer.reader.spelling)
        if is_reused:  # after a power cut, its result would go to the former readings
            await self.save()
        return [reply for reply, _ in answers]

    async def _keep_ids(self, requests: Sequence[Any]) -> list[Document]:
        """In place of answers, before the model's first round."""
        waiting = self._waiting or await self._open_waiting()
        now_s = self._context.environment.wall_clock()
        reader = self._present_reader()
        replies = []
        for request in requests:
            try:
                question = read_question(request, reader.zone)
                rows = self._rows_to_keep(request, reader.check(question, now_s))
                spelling = reader.spelling
                if question.id is not None and waiting.add(str(question.id), rows, now_s, spelling):
                    await self.save()
                if self._source.has_log:
                    raise Refusal("", UNTRAINED, UNAVAILABLE)
                replies.append(write_no_answer(question, self._source.own_targets[0], 0, UNTRAINED))
            except Refusal as refusal:
                replies.append(refusal.reply(request))
        return replies

    def _present_reader(self) -> Reader:
        if (given := self._source.own_format) != self._reader.given:
            self._reader = Reader(self._manifest.schema, given)
        return self._reader

    def _rows_to_keep(self, request: Document, inputs: list[Row]) -> list[Row]:
        """With the readings that the model lacks, unless a file says which columns there are."""
        if not self._source.is_live or len(inputs) > 1:
            return inputs
        given = self._reader.given
        with suppress(Refusal):  # the model's own inputs are valid
            question = read_question(
                {key: request[key] for key in request if key != "value"}, given.zone
            )
            return [all_readings(question, self._source.own_targets, given)]
        return inputs

    def _check_concerns(self) -> list[str]:
        concerns = self._context.concerns.of(self._context.machine)
        for concern in concerns:
            if concern.withholds:
                reason = f"the node has a question. {concern.problem} {concern.advice}"
                raise Refusal("", reason, UNAVAILABLE)
        return [concern.problem for concern in concerns if concern.trouble is Trouble.DOUBT]

    async def learn(self, requests: Sequence[Any]) -> list[Document]:
        """Returns when the results are on the disk."""
        if self._late is None:
            reason = "this model takes its targets only from its data, and not from later results"
            raise Refusal("task", reason, HTTPStatus.CONFLICT)
        waiting = self._waiting or await self._open_waiting()
        replies = []
        for withdraws, group in groupby(requests, is_withdrawal):
            serve = self._withdraw if withdraws else self._learn
            try:
                replies += await serve([*group], self._late, waiting)
            except StateError as error:
                raise Refusal("", f"nothing was stored: {error}", UNAVAILABLE) from None
        return replies

    async def _learn(
        self, requests: Sequence[Any], late: LateResults, waiting: WaitingIds
    ) -> list[Document]:
        replies: dict[int, Document] = {}
        lots: dict[int, list[Result]] = {}
        waiting.begin_call()
        for place, request in enumerate(requests):
            try:
                lots[place] = self._read_results(request, waiting)
            except Refusal as refusal:
                replies[place] = refusal.reply(request)
        joined = await late.learn([result for lot in lots.values() for result in lot])
        waiting.note_learnt(await late.find_stored(has_id=True))
        for place, lot in lots.items():
            request = requests[place]
            if not (rows := sum(joined.rows[result.key] for result in lot)):
                reason = joined.unfit.get(lot[0].key, joined.reason)
                replies[place] = _unmatched(lot[0], reason).reply(request)
                continue
            waiting.settle(lot[0])
            replies[place] = write_receipt(request, rows)
            for result in lot:
                if lack := joined.waiting.get(result.key):
                    replies[place]["note"] = f"it is stored, and waits: {lack.reason}"
                if result.id:
                    self._note_lesson(result, is_waiting=lack is not None)
        return [replies[place] for place in range(len(requests))]

    async def _withdraw(
        self, requests: Sequence[Any], late: LateResults, waiting: WaitingIds
    ) -> list[Document]:
        timed = await late.find_stored(has_id=False)
        gone: dict[Key, Result] = {}
        replies = []
        for request in requests:
            try:
                meant = self._find_meant(request, waiting, timed)
            except Refusal as refusal:
                replies.append(refusal.reply(request))
            else:
                own = {result.key: result for result in meant if result.key not in gone}
                gone |= own
                replies.append(write_withdrawal(request, len(own)))
            await trio.lowlevel.checkpoint()  # each looks at all stored results
        await late.withdraw([*gone.values()])
        waiting.note_learnt(await late.find_stored(has_id=True))
        waiting.reopen(result for result in gone.values() if result.id)
        await self.save()
        return replies

    def _find_meant(self, request: Any, waiting: WaitingIds, timed: list[Result]) -> list[Result]:
        """The results that a request withdraws. With a value, only those that have it."""
        truth = read_truth(request, self._source.format.zone)
        if truth.id is not None:
            meant = waiting.find_learnt(str(truth.id))
        else:
            later = (result for result in timed if result.since_s >= truth.since_s)
            meant = [result for result in later if result.until_s <= truth.until_s]
            meant += waiting.find_nameless(truth.since_s, truth.until_s)
        if truth.value is None:
            return meant
        values = self._read_values(truth.value, may_be_new=True)
        return [result for result in meant if result.values == values]

    def _note_lesson(self, lesson: Result, *, is_waiting: bool) -> None:
        taught = self._source.taught
        taught.called_s = lesson.given_s
        has_more = len(lesson.readings[-1].keys() - {MOMENT}) > len(self._reader.inputs)
        taught.novel += is_waiting or has_more
        assert self._late is not None
        if self._context.definitions is not None:
            self._context.definitions.note_lessons(self._late.count)

    def _read_results(self, request: Any, waiting: WaitingIds) -> list[Result]:
        now_s = self._context.environment.wall_clock()
        if has_readings(request):
            reader = self._present_reader()
            question, value = read_lesson(request, self._source.own_targets, reader.zone)
            rows = self._rows_to_keep(request, reader.check(question, now_s))
            asked = waiting.take(question.id, rows, now_s, reader.spelling)
            return self._as_lessons([asked], value, "readings")
        truth = read_truth(request, self._source.format.zone)
        if truth.id is not None:
            return self._as_lessons(waiting.find(str(truth.id)), truth.value, "id")
        if not self._source.has_log:
            raise Refusal("time", "this node has no log: give the readings, or an id", UNFIT)
        if has_local_time(request) and (
            doubt := self._source.clock.zone_question(self._source.format)
        ):
            raise Refusal("time" if "time" in request else "since", doubt, UNFIT)
        values = self._read_values(truth.value)
        is_stretch = truth.since_s < truth.until_s
        if is_stretch and truth.until_s > max(now_s, self._source.newest_s or 0) + AHEAD_S:
            raise Refusal("until", "is in the future: check the date and the time zone", UNFIT)
        return [Result(truth.since_s, truth.until_s, values, now_s)]

    def _as_lessons(self, lot: list[Result], value: object, field: str) -> list[Result]:
        """field: the part of the request that has brought the readings."""
        source = self._source
        values = self._read_values(value, may_be_new=True)
        needed = readings_needed(source.schema) if source.has_log else 0
        newest = lot[-1]
        lot = [asked for asked in lot if len(_given_names(asked)) >= needed]
        if not lot:
            given = Names(_given_names(newest))
            missing = [name for name in self._reader.inputs if given.find(name) is None]
            raise Refusal(field, f"training needs more inputs: give {join_names(missing)}", UNFIT)
        names = [*source.written_targets]
        if isinstance(value, dict):  # its keys can state other units
            keys = zip(name_values(value, source.own_targets), names, strict=True)
            names = [key if unit_of_name(key) else name for key, name in keys]
        spelling = write_spelling(source.own_format, names)
        return give_values(lot, values, self._context.environment.wall_clock(), spelling)

    def _read_values(self, value: object, *, may_be_new: bool = False) -> tuple[Cell, ...]:
        """may_be_new: whether to take a class that the model lacks."""
        classes = self._manifest.schema.classes
        cells: list[Cell] = []
        for place, cell in enumerate(name_values(value, self._source.own_targets).values()):
            given = read_cell(cell)
            if isinstance(cell, bool) and given not in classes:
                if not (classes or self._manifest.loss == "binary"):
                    raise Refusal("value", "must be a number, not true or false", UNFIT)
                given = float(cell)
            try:
                cells.append(check_value(given, self._source, place))
            except DataError as error:
                if not (classes and may_be_new):
                    raise Refusal("value", str(error), UNFIT) from None
                cells.append(given if isinstance(given, str) else label_text(given))
        return tuple(cells)

    async def _open_waiting(self) -> WaitingIds:
        assert self._late is not None
        stored: dict[Key, Result] = {}
        for path in (self._late.path, self._late.lessons_path):  # the first is of release 0.8
            store = ResultStore(path.with_name(f"{path.name}.ids"))
            with suppress(StateError):  # the results of these ids are then refused
                stored |= (await self._context.run_blocking(store.read))[0]
        self._store = store
        learnt = await self._late.find_stored(has_id=True)
        self._waiting = self._waiting or WaitingIds(stored.values(), learnt)
        return self._waiting

    async def save(self) -> None:
        """Store the ids that wait."""
        async with self._saving:
            if self._waiting and self._store and (unsaved := self._waiting.take_unsaved()):
                with trio.CancelScope(shield=True), suppress(StateError):  # the journal reports it
                    await self._context.run_blocking(self._store.append, unsaved)


def _given_names(asked: Result) -> list[str]:
    return [key for key, cell in asked.readings[-1].items() if key != MOMENT and cell is not None]


def _unmatched(result: Result, reason: str) -> Refusal:
    if result.id:
        return Refusal("id", f"its readings cannot teach: {reason}", UNFIT)
    field = "since"
    when = stretch(result.since_s, result.until_s, result.given_s)
    if result.since_s == result.until_s:
        field = "time"
        when = f"at {moment(result.since_s, result.given_s)}"
    advice = reason or "check the date and the time zone, or repeat it when the row is written"
    return Refusal(field, f"the node has no usable readings {when}: {advice}", HTTPStatus.NOT_FOUND)
