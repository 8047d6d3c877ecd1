"""Serves the calls for one machine while its device has no model: it stores lessons and ids."""

from collections.abc import Sequence
from contextlib import suppress
from http import HTTPStatus
from typing import Any, Final

import trio

from gossipfl.common.limits import LESSONS_MIN
from gossipfl.data.preprocessing.named_rows import Row
from gossipfl.data.results.matching import Cell, Key, Result
from gossipfl.errors import StateError
from gossipfl.jobs.calls.answerer import Answerer
from gossipfl.jobs.calls.by_time import TimedLessons
from gossipfl.jobs.calls.early_results import EarlyResults
from gossipfl.jobs.calls.lessons import (
    Remarks,
    all_readings,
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
    write_no_answer,
    write_receipt,
    write_withdrawal,
)
from gossipfl.jobs.calls.limits import Document, Refusal
from gossipfl.jobs.calls.present import PresentAnswerer
from gossipfl.jobs.calls.provisional import Provisional
from gossipfl.jobs.calls.published import Published
from gossipfl.jobs.calls.reading import UNFIT
from gossipfl.jobs.calls.requests import Question, Truth, is_withdrawal, read_question, read_truth
from gossipfl.jobs.calls.stored_ids import StoredIds, refuse_for_disk
from gossipfl.jobs.calls.waiting import Asked, Learnt, WaitingIds
from gossipfl.jobs.running import RunningJob
from gossipfl.sources.lessons.calls.copies import remove_from_copies
from gossipfl.sources.lessons.calls.places import UNNAMED, lessons_path
from gossipfl.sources.lessons.calls.spelling import write_spelling
from gossipfl.sources.lessons.results.store import Overflow, open_lessons

UNAVAILABLE: Final = HTTPStatus.SERVICE_UNAVAILABLE
NO_MODEL: Final = "this device has no model yet: `gossipfl status` says why"
NO_TARGET: Final = (
    "this device does not know its target until it is admitted: give the value apart from the "
    "readings, or start the node with the target's name"
)
# Seconds in which a definition comes from a neighbour, or from enough lessons.
DEFINITION_S: Final = 10.0


class EarlyEndpoint:
    """It has the methods of `Endpoint`, which takes over its store."""

    time_zone = None

    def __init__(self, job: RunningJob, machine: str) -> None:
        """Raises Refusal unless the cluster is going to predict a target."""
        context = self._context = job.context.of_machine(machine)
        wanted = [] if context.definitions is None else context.definitions.targets()
        self._is_unnamed = not (context.has_cluster or context.config.task_options)
        if self._is_unnamed:
            wanted = [UNNAMED]
        if context.definitions is None or context.own_data is None or not wanted:
            raise Refusal("", NO_MODEL, UNAVAILABLE)
        self._job = job
        self._present = PresentAnswerer(job, machine)
        self._definitions = context.definitions
        self._given = context.config.format
        self._targets = [dict(self._given.columns).get(name) or name for name in wanted[0]]
        self._lessons = open_lessons(lessons_path(context.config.state, context.machine, wanted[0]))
        self._ids = StoredIds(context, self._lessons)
        self._timed = EarlyResults(context, wanted[0])
        self._provisional = Provisional(context, self._lessons)
        self._is_definer = self._definitions.definer == context.own_key
        self._expected_s = trio.current_time() + DEFINITION_S
        self._labels: list[Cell] | None = None  # see `ResultStore.read_first_labels`

    def answerer(self) -> Answerer:
        """That of the local model."""
        if self._job.answering.fixed is None:
            raise Refusal("", NO_MODEL, UNAVAILABLE)
        return self._present.get()

    def publish(self) -> Published | None:
        """That of the local model, if there is one."""
        if self._job.answering.fixed is None:
            return None
        try:
            return self._present.publish([], None)
        except Refusal:
            return None

    async def predict(self, requests: Sequence[Any], *, is_quick: bool = False) -> list[Document]:
        """A node with other data refuses, as it does whenever it cannot answer."""
        await self._open()
        missing, note = self._describe_wait()
        replies = []
        named = []
        unanswered = []
        answers = await self._answer(requests, is_quick=is_quick)
        for place, request in enumerate(requests):
            try:
                question = read_question(request, self._given.zone)
                asked = None if question.id is None else self._read_rows(question)
            except Refusal as refusal:
                replies.append(refusal.reply(request))
                continue
            if answers:
                replies.append(answers[place])
            elif self._context.config.has_only_calls:
                target = "" if self._is_unnamed else self._targets[0]
                replies.append(write_no_answer(question, target, missing, note))
            else:
                replies.append(Refusal("", note, UNAVAILABLE).reply(request))
            if not answers:
                unanswered.append((replies[-1], question))
            if asked is not None:
                named.append((replies[-1], asked))
        await self._provisional.complete(unanswered)
        await self._ids.add(named)
        return replies

    async def _answer(self, requests: Sequence[Any], *, is_quick: bool) -> list[Document]:
        """The replies of the local model, or none without one."""
        if self._job.answering.fixed is None:
            return []
        arguments = requests, self._context.environment.wall_clock()
        answer = self._present.get().answer
        if is_quick:
            return [reply for reply, _ in answer(*arguments)]
        return [reply for reply, _ in await self._context.run_blocking(answer, *arguments)]

    def _describe_wait(self) -> tuple[int | None, str]:
        definitions = self._definitions
        if definitions.obstacle:
            return None, f"this device has no model yet: {definitions.obstacle}"
        is_expected = self._context.has_cluster and trio.current_time() < self._expected_s
        is_near = definitions.newest is not None or is_expected
        is_plain = not definitions.joined.protection.measures
        learns_here = self._job.local is not None or (self._is_definer and is_plain)
        counts_lessons = learns_here and not self._timed.labels
        if counts_lessons and definitions.newest is None and (self._is_definer or not is_near):
            missing = LESSONS_MIN - self._lessons.tally.kept
            if missing > 0:
                count = "1 more lesson" if missing == 1 else f"{missing} more lessons"
                return missing, f"this device has no model yet: it needs {count}"
            if self._labels is not None and len(self._labels) == 1:
                kind = "class" if isinstance(self._labels[0], str) else "value"
                return 1, f"this device has no model yet: it needs a lesson with another {kind}"
        return 0 if is_near else None, f"this device has no model yet. {definitions.next_step}"

    async def learn(self, requests: Sequence[Any]) -> list[Document]:
        await self._open()
        try:
            return await self._learn(requests, await self._ids.open())
        except StateError as error:
            raise refuse_for_disk(error) from None

    async def _learn(self, requests: Sequence[Any], waiting: WaitingIds) -> list[Document]:
        learnt = await self._ids.recall(requests)
        waiting.begin_call()
        truths = [*map(self._read_stretch, requests)]
        times = await self._timed.read_times([*filter(None, truths)])
        has_log = not self._context.config.has_only_calls
        of_lessons = [*filter(is_withdrawal, requests)] if has_log else requests
        stored = await self._ids.recall_timed(of_lessons, self._given.zone)
        gone: set[Key] = set()
        lessons: list[Result] = []
        timed: list[Result] = []
        replies = []
        for request, truth in zip(requests, truths, strict=True):
            try:
                if is_withdrawal(request):
                    replies.append(await self._withdraw(request, waiting, stored, gone))
                    continue
                if self._is_unnamed and not _has_plain_value(request):
                    raise Refusal("value", NO_TARGET, UNAVAILABLE)
                if truth is not None and has_log:
                    result, rows = self._timed.match(truth, self._read_values(truth.value), times)
                    self._check_kind([*lessons[:1], *timed[:1], result])
                    timed.append(result)
                    replies.append(write_receipt(request, rows))
                    continue
                lot, remarks = self._read(request, waiting, learnt, stored)
                self._check_kind([*lessons[:1], *timed[:1], lot[0]])
                lessons += lot
                replies.append(write_receipt(request, len(lot), *remarks))
            except Refusal as refusal:
                replies.append(refusal.reply(request))
        if timed:
            await self._store_timed(timed)
        overflow = await self._store(lessons) if lessons else None
        for lesson in lessons:
            waiting.settle(lesson)
        if overflow is not None:
            waiting.note_dropped(overflow.keys)
            note_overflows(replies, [overflow])
            self._context.observer.emit("data.warning", warning=overflow.note)
        return replies

    def _read_stretch(self, request: Any) -> Truth | None:
        """None unless it is a valid result for a time or a stretch."""
        if not (is_withdrawal(request) or has_readings(request, self._targets)):
            with suppress(Refusal):
                truth = read_truth(request, self._given.zone)
                return truth if truth.id is None else None
        return None

    def _read_values(self, value: object) -> tuple[Cell, ...]:
        return tuple(map(read_cell, name_values(value, self._targets).values()))

    @property
    def _is_private(self) -> bool:
        protections = self._definitions.joined.protection, self._definitions.promised
        return any(each and each.privacy for each in protections)

    def _check_kind(self, results: Sequence[Result]) -> None:
        """One text among numbers would make each of them a class. The last result is new."""
        if self._is_private:  # the first lesson must not decide which others count
            return
        first, *_ = self._labels or self._timed.labels or results[0].values
        is_class = isinstance(first, str)
        if isinstance(results[-1].values[0], str) != is_class:
            kind = "a class" if is_class else "a number"
            raise Refusal("value", f"must be {kind}, as in the first lesson", UNFIT)

    async def _store_timed(self, results: Sequence[Result]) -> None:
        await self._context.run_blocking(self._timed.append, results)
        self._definitions.note_lessons(self._timed.store.tally.kept)
        await self._job.follow_results()

    async def _withdraw(
        self, request: Any, waiting: WaitingIds, stored: TimedLessons, gone: set[Key]
    ) -> Document:
        """gone: the lessons that this call has withdrawn. It gets those of this request."""
        truth = read_truth(request, self._given.zone)
        learnt = await self._ids.recall([request])
        timed: list[Result] = []
        if truth.id is None:
            stretch = truth.since_s, truth.until_s
            lot = [lesson for lesson in stored.find(truth) if lesson.key not in gone]
            timed = await self._context.run_blocking(self._timed.store.find_within, *stretch)
        else:
            lot = waiting.find_learnt(str(truth.id), learnt)
        has_any = bool(lot or timed)
        if truth.value is not None:
            values = self._read_values(truth.value)
            lot = [lesson for lesson in lot if lesson.values == values]
            timed = [result for result in timed if result.values == values]
        if timed:
            await self._store_timed([result.withdrawal for result in timed])
        if lot:
            await self._store([lesson.withdrawal for lesson in lot])
            gone.update(lesson.key for lesson in lot)
            waiting.reopen(lot, learnt)
            await self.save()
        return write_withdrawal(request, len(lot) + len(timed), has_others=has_any)

    async def _store(self, lessons: Sequence[Result]) -> Overflow | None:
        if self._describe_wait()[0]:
            self._expected_s = trio.current_time() + DEFINITION_S
        overflow: Overflow | None = await self._context.run_blocking(self._append, lessons)
        self._definitions.note_lessons(self._lessons.tally.kept)
        await self._job.follow_results()
        return overflow

    def _append(self, lessons: Sequence[Result]) -> Overflow | None:
        store = self._lessons
        labels = self._labels or []
        has_classes = isinstance(next(iter(labels or lessons[0].values), None), str)
        store.keeps_rare = has_classes and not self._is_private
        count = store.tally.kept
        overflow = store.append(lessons)
        if withdrawn := [lesson.since_s for lesson in lessons if not lesson.values]:
            remove_from_copies(store.path, withdrawn)
        if store.tally.kept == count + len(lessons):
            self._labels = [*dict.fromkeys([*labels, *(x.values[0] for x in lessons)])][:2]
        else:  # some were corrected or removed
            self._labels = store.read_first_labels()
        return overflow

    def _read(
        self, request: Any, waiting: WaitingIds, learnt: Learnt, stored: TimedLessons
    ) -> tuple[list[Result], Remarks]:
        ignored = []
        note = ""
        if has_readings(request, self._targets):
            question, value = read_lesson(request, self._targets, self._given.zone)
            lot = [waiting.take(question.id, self._read_rows(question), learnt)]
            ignored = find_ignored(question, lot[0].readings[-1], self._targets, self._given)
            with suppress(Refusal):  # there is no local model yet
                note = describe_misnamed(question, self.answerer().reader, self._targets)
        else:
            truth = read_truth(request, self._given.zone)
            value = truth.value
            if truth.id is None:
                lot = stored.find_stated(truth)
            else:
                lot = waiting.find(str(truth.id), learnt)
        named = name_values(value, self._targets)
        spelling = write_spelling(self._given, [*named])
        values = tuple(map(read_cell, named.values()))
        now_s = self._context.environment.wall_clock()
        return give_values(lot, values, now_s, spelling), (ignored, note)

    def _read_rows(self, question: Question) -> Asked:
        if len(question.rows) > 1:
            raise Refusal("readings", f"{NO_MODEL}. Until then, give one row", UNAVAILABLE)
        now_s = self._context.environment.wall_clock()
        inputs: Row = {}
        if question.parts:
            with suppress(Refusal):  # no local model can read it
                inputs = self.answerer().reader.check(question, now_s)[-1]
        row = all_readings(question, self._targets, self._given, inputs)
        time_s, _ = find_time(question, self._given.zone)
        jump = self._context.environment.start.find_jump(now_s)
        as_given = mark_question(question, self._targets, self._given.zone, jump)
        return Asked([row], now_s, write_spelling(self._given), time_s, as_given)

    async def _open(self) -> None:
        if self._labels is not None:
            return
        try:
            labels, warnings = await self._context.run_blocking(self._read_store)
        except StateError as error:
            raise Refusal("", str(error), UNAVAILABLE) from None
        if self._labels is None:  # another call can have been quicker
            self._labels = labels
        for warning in warnings:
            self._context.observer.emit("data.warning", warning=warning)

    def _read_store(self) -> tuple[list[Cell], list[str]]:
        self._timed.read_labels()
        self._lessons.count()
        return self._lessons.read_first_labels(), self._lessons.take_warnings()

    async def save(self) -> None:
        await self._ids.save()

    def close(self) -> None:
        self._lessons.close()
        self._timed.store.close()


def _has_plain_value(request: object) -> bool:
    return isinstance(request, dict) and not isinstance(request.get("value", {}), dict)
