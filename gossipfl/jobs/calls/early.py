"""Serves the calls for one machine while its device has no model: it stores lessons and ids."""

from collections.abc import Sequence
from contextlib import suppress
from http import HTTPStatus
from typing import Any, Final, NoReturn

import trio

from gossipfl.data.preprocessing.named_rows import Row
from gossipfl.data.results.matching import Result
from gossipfl.errors import StateError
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
from gossipfl.jobs.calls.limits import Document, Refusal, lessons_needed
from gossipfl.jobs.calls.reading import UNFIT
from gossipfl.jobs.calls.requests import Question, is_withdrawal, read_question, read_truth
from gossipfl.jobs.calls.waiting import WaitingIds
from gossipfl.jobs.running import RunningJob
from gossipfl.sources.calls.places import lessons_path
from gossipfl.sources.calls.spelling import write_spelling
from gossipfl.sources.results.lesson_store import read_lessons
from gossipfl.sources.results.store import ResultStore

UNAVAILABLE: Final = HTTPStatus.SERVICE_UNAVAILABLE
NO_MODEL: Final = "this device has no model yet: `gossipfl status` says why"
# Seconds in which a definition comes from a neighbour, or from enough lessons.
DEFINITION_S: Final = 10.0


class EarlyEndpoint:
    """It has the methods of `Endpoint`, which takes over its files."""

    time_zone = None

    def __init__(self, job: RunningJob, machine: str) -> None:
        """Raises Refusal unless the cluster is going to predict a target."""
        context = self._context = job.context.of_machine(machine)
        if context.definitions is None or not (wanted := context.definitions.targets()):
            raise Refusal("", NO_MODEL, UNAVAILABLE)
        self._definitions = context.definitions
        self._given = context.config.format
        self._targets = [dict(self._given.columns).get(name) or name for name in wanted[0]]
        self._path = lessons_path(context.config.state, context.machine, wanted[0])
        self._ids = ResultStore(self._path.with_name(f"{self._path.name}.ids"))
        self._is_definer = self._definitions.definer == context.own_key
        self._expected_s = trio.current_time() + DEFINITION_S
        self._waiting: WaitingIds | None = None
        self._lessons: dict[float, Result] = {}
        self._saving = trio.Lock()

    def answerer(self) -> NoReturn:
        raise Refusal("", NO_MODEL, UNAVAILABLE)

    async def predict(self, requests: Sequence[Any], *, is_quick: bool = False) -> list[Document]:
        """A node with other data refuses, as it does whenever it cannot answer."""
        waiting = await self._open()
        missing, note = self._describe_wait()
        replies = []
        is_reused = False
        for request in requests:
            try:
                question = read_question(request, self._given.zone)
                if question.id is not None:
                    is_reused |= waiting.add(str(question.id), *self._read_rows(question))
                if not self._context.config.has_only_calls:
                    raise Refusal("", note, UNAVAILABLE)
                replies.append(write_no_answer(question, self._targets[0], missing, note))
            except Refusal as refusal:
                replies.append(refusal.reply(request))
        if is_reused:
            await self.save()
        return replies

    def _describe_wait(self) -> tuple[int | None, str]:
        definitions = self._definitions
        if definitions.obstacle:
            return None, f"this device has no model yet: {definitions.obstacle}"
        lessons = self._lessons.values()
        protection = definitions.joined.protection
        needed = definitions.lessons_for_scales or lessons_needed(protection)
        if self._is_definer and definitions.newest is None:
            missing = needed - len(lessons)
            if missing > 0:
                count = "1 more lesson" if missing == 1 else f"{missing} more lessons"
                if definitions.lessons_for_scales:
                    count += f". {definitions.next_step}"
                elif protection.privacy:
                    count += " at least. Under privacy, the number grows with the columns"
                return missing, f"this device has no model yet: it needs {count}"
            values = {lesson.values[0] for lesson in lessons}
            if len(values) == 1:
                kind = "class" if isinstance(values.pop(), str) else "value"
                return 1, f"this device has no model yet: it needs a lesson with another {kind}"
        is_near = definitions.newest is not None or trio.current_time() < self._expected_s
        note = f"this device has no model yet. {definitions.next_step}"
        if definitions.newest is None and definitions.definer and not self._is_definer:
            note += (
                " Lessons here are stored, but only the first device's rows define the model. "
                f"If it has none, give {needed} lessons to `learn` there."
            )
        return 0 if is_near else None, note

    async def learn(self, requests: Sequence[Any]) -> list[Document]:
        waiting = await self._open()
        waiting.begin_call()
        lessons: list[Result] = []
        replies = []
        for request in requests:
            try:
                if is_withdrawal(request):
                    replies.append(await self._withdraw(request, waiting))
                    continue
                lot = self._read(request, waiting)
                _check_kind(lot[0], next(iter(self._lessons.values() or lessons), lot[0]))
                lessons += lot
                replies.append(write_receipt(request, len(lot)))
            except Refusal as refusal:
                replies.append(refusal.reply(request))
        if lessons:
            await self._store(lessons, waiting)
        return replies

    async def _withdraw(self, request: Any, waiting: WaitingIds) -> Document:
        truth = read_truth(request, self._given.zone)
        if truth.id is None:
            lot = waiting.find_nameless(truth.since_s, truth.until_s)
        else:
            lot = waiting.find_learnt(str(truth.id))
        if truth.value is not None:
            values = tuple(map(read_cell, name_values(truth.value, self._targets).values()))
            lot = [lesson for lesson in lot if lesson.values == values]
        if lot:
            await self._store([lesson.withdrawal for lesson in lot], waiting)
            waiting.reopen(lot)
            await self.save()
        return write_withdrawal(request, len(lot))

    async def _store(self, lessons: Sequence[Result], waiting: WaitingIds) -> None:
        run = self._context.run_blocking
        try:
            if await run(ResultStore(self._path).append, lessons):
                self._lessons = {x.since_s: x for x in await run(read_lessons, self._path)}
        except StateError as error:
            raise Refusal("", f"nothing was stored: {error}", UNAVAILABLE) from None
        if self._describe_wait()[0]:
            self._expected_s = trio.current_time() + DEFINITION_S
        self._lessons.update({lesson.since_s: lesson for lesson in lessons})
        self._lessons = {key: lesson for key, lesson in self._lessons.items() if lesson.values}
        waiting.note_learnt(self._lessons.values())
        for lesson in lessons:
            waiting.settle(lesson)
        self._definitions.note_lessons(len(self._lessons))

    def _read(self, request: Any, waiting: WaitingIds) -> list[Result]:
        if has_readings(request):
            question, value = read_lesson(request, self._targets, self._given.zone)
            lot = [waiting.take(question.id, *self._read_rows(question))]
        else:
            truth = read_truth(request, self._given.zone)
            if truth.id is None:
                raise Refusal("", f"{NO_MODEL}. Until then, give readings or an id", UNAVAILABLE)
            value = truth.value
            lot = waiting.find(str(truth.id))
        named = name_values(value, self._targets)
        spelling = write_spelling(self._given, [*named])
        values = tuple(map(read_cell, named.values()))
        return give_values(lot, values, self._context.environment.wall_clock(), spelling)

    def _read_rows(self, question: Question) -> tuple[list[Row], float, str]:
        if len(question.rows) > 1:
            raise Refusal("readings", f"{NO_MODEL}. Until then, give one row", UNAVAILABLE)
        row = all_readings(question, self._targets, self._given)
        return [row], self._context.environment.wall_clock(), write_spelling(self._given)

    async def _open(self) -> WaitingIds:
        async with self._saving:
            if self._waiting is None:
                try:
                    lessons = await self._context.run_blocking(read_lessons, self._path)
                    stored, _ = await self._context.run_blocking(self._ids.read)
                except StateError as error:
                    raise Refusal("", str(error), UNAVAILABLE) from None
                self._lessons = {lesson.since_s: lesson for lesson in lessons}
                self._waiting = WaitingIds(stored.values(), lessons)
            return self._waiting

    async def save(self) -> None:
        async with self._saving:
            if self._waiting and (unsaved := self._waiting.take_unsaved()):
                with trio.CancelScope(shield=True), suppress(StateError):  # the journal reports it
                    await self._context.run_blocking(self._ids.append, unsaved)


def _check_kind(lesson: Result, first: Result) -> None:
    """One text among numbers would make each of them a class."""
    is_class = isinstance(first.values[0], str)
    if isinstance(lesson.values[0], str) != is_class:
        kind = "a class" if is_class else "a number"
        raise Refusal("value", f"must be {kind}, as in the first lesson", UNFIT)
