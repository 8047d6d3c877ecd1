"""Serves the calls for one job and one machine, with or without a model.

It reads the requests, keeps their ids, and writes the replies. What depends on the model is up to
its stage: `WithoutModel` until the first definition, and then `WithModel`.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from itertools import groupby
from typing import Any, Final

from gossipfl.data.preprocessing.named_rows import Row
from gossipfl.data.results.matching import Key, Result
from gossipfl.errors import StateError
from gossipfl.jobs.calls.by_time import TimedLessons
from gossipfl.jobs.calls.lessons import (
    Remarks,
    Wait,
    describe_misnamed,
    find_ignored,
    find_lot,
    has_readings,
    mark_question,
    note_overflows,
    read_lesson,
    refuse_unmatched,
    write_no_answer,
    write_receipt,
    write_withdrawal,
)
from gossipfl.jobs.calls.limits import UNAVAILABLE, Document, Refusal
from gossipfl.jobs.calls.provisional import Provisional
from gossipfl.jobs.calls.published import Published
from gossipfl.jobs.calls.reading import Reader
from gossipfl.jobs.calls.recent import RecentLessons, read_key
from gossipfl.jobs.calls.requests import (
    Question,
    is_withdrawal,
    read_question,
    read_truth,
)
from gossipfl.jobs.calls.stored_ids import StoredIds, refuse_for_disk
from gossipfl.jobs.calls.times import FoundTime, find_time
from gossipfl.jobs.calls.waiting import Lots, WaitingIds
from gossipfl.jobs.calls.with_model import WithModel
from gossipfl.jobs.calls.without_model import WithoutModel
from gossipfl.jobs.running import RunningJob
from gossipfl.sources.taught import OF_PAGE

LEFT_OUT: Final = "See `gossipfl status`, and withdraw the lessons that are wrong"
PREPARING: Final = "the model is being made. This can take a minute"
LOT_WAITS: Final = "no such result: its last lot has none yet. Withdraw an earlier lot by its time"
NO_TARGET: Final = (
    "this device does not know its target until it is admitted: give the value apart from the "
    "readings, or start the node with the target's name"
)


class Endpoint:
    """Its methods raise Refusal if no request can be served."""

    def __init__(self, job: RunningJob, machine: str) -> None:
        context = self._context = job.context.of_machine(machine)
        self._job = job
        has_model = job.context.job.has_model
        stage = WithModel(job, machine) if has_model else WithoutModel(job, machine)
        self._stage: WithModel | WithoutModel = stage
        self._ids: StoredIds | None = None
        self._provisional: Provisional | None = None
        if stage.lessons is not None:
            self._ids = StoredIds(context, stage.lessons)
            self._provisional = Provisional(context, stage.lessons, has_classes=stage.has_classes)

    async def describe(self) -> Document:
        """The inputs and targets of the model that answers."""
        answerer = self._stage.answerer()
        description: Document = await self._context.run_blocking(lambda: answerer.description)
        return description | {"time_zone": self._stage.time_zone}

    async def describe_teaching(self) -> Document:
        """Like `describe`, but also without a model, and with all else that the page's form needs.

        `note` says why questions get no answer yet.
        """
        stage = self._stage
        await stage.prepare()
        recent = await self._read_recent()
        wait = stage.find_wait()
        model = stage.describe_plainly() if wait else await self.describe()
        if wait and wait.lessons_missing == 0:  # with 0, the node would hold this reply back
            wait = Wait(None, PREPARING)
        definitions = self._context.definitions
        adds = self._context.adds_novelties and bool(definitions and definitions.may_add_columns)
        return recent.complete(model, has_model=wait is None, adds_readings=adds) | {
            "explains": wait is None and all(x["importance"] is not None for x in model["inputs"]),
            "time_zone": stage.time_zone,
            "has_log": stage.has_log,
            "takes_lessons": self._ids is not None and not stage.is_unnamed,
            "takes_new_readings": stage.takes_new_readings,
            "lessons_missing": wait.lessons_missing if wait else None,
            "note": wait.note if wait else "",
            "count": recent.count,
            "lessons": recent.describe(),
        }

    async def _read_recent(self) -> RecentLessons:
        try:
            recent: RecentLessons = await self._context.run_blocking(
                RecentLessons, self._stage.stores
            )
        except StateError as error:
            raise Refusal("", str(error), UNAVAILABLE) from None
        return recent

    def publish(self) -> Published | None:
        """None unless `predict` would answer now."""
        published = None
        with suppress(Refusal):
            published = self._stage.publish()
        if published is not None:
            reader = published.answerer.reader
            environment = self._context.environment
            jump = environment.start.find_jump(environment.wall_clock())
            published.offer_ids = partial(self._offer_ids, reader, jump)
        return published

    def _offer_ids(
        self, reader: Reader, jump: tuple[int, int], requests: list[Document], now_s: float
    ) -> bool:
        """See `Published.offer_ids`. Any thread can call this."""
        if self._ids is None:
            return True
        return self._ids.offer(requests, partial(self._read_offered, reader, jump, now_s))

    def _read_offered(
        self, reader: Reader, jump: tuple[int, int], now_s: float, request: Document
    ) -> Result:
        question = read_question(request, reader.zone)
        read_inputs = partial(reader.check, question, now_s)
        try:
            return self._to_keep(question, read_inputs, reader.spelling, now_s, jump)
        except Refusal:  # it has been answered, so the model's own inputs are valid
            found = find_time(question, now_s, reader.zone)
            return _make_request(question, found, read_inputs(), reader.spelling, now_s)

    async def predict(
        self, requests: Sequence[Any], *, is_quick: bool = False, may_teach: bool = True
    ) -> list[Document]:
        """is_quick: answer in the event loop, because a thread would take longer than the model.

        may_teach: other callers move no running means.
        """
        stage = self._stage
        warnings = stage.check_concerns()
        if stage.find_wait() is not None:
            await stage.prepare()
            if (wait := stage.find_wait()) is not None:  # now with the stored lessons
                return await self._keep_ids(requests, wait)
        answerer = stage.answerer()
        now_s = self._context.environment.wall_clock()
        answer = partial(answerer.answer, requests, now_s, moves=may_teach)
        answers = answer() if is_quick else await self._context.run_blocking(answer)
        stage.note_question(now_s)
        reader = answerer.reader
        replies = []
        named = []
        for reply, question in answers:
            replies.append(reply)
            if question is not None and warnings:
                reply["warnings"] = warnings
            if question is not None and question.id is not None:
                try:
                    inputs = reader.check(question, now_s)
                    asked = self._to_keep(question, inputs.copy, reader.spelling, now_s)
                    named.append((reply, asked))
                except Refusal as refusal:
                    replies[-1] = refusal.reply(reply)
        if named and self._ids is not None:
            await self._ids.add(named)
        return replies

    async def _keep_ids(self, requests: Sequence[Any], wait: Wait) -> list[Document]:
        """In place of answers. A node with a log refuses, as it does whenever it cannot answer."""
        assert self._ids is not None
        assert self._provisional is not None
        stage = self._stage
        now_s = self._context.environment.wall_clock()
        target = "" if stage.is_unnamed else stage.targets[0]
        replies = []
        named = []
        unanswered = []
        for request in requests:
            asked = None
            try:
                question = read_question(request, stage.given.zone)
                inputs = stage.read_inputs(question, now_s)
                if question.id is not None:
                    asked = self._to_keep(question, inputs.copy, stage.spelling, now_s)
            except Refusal as refusal:
                replies.append(refusal.reply(request))
                continue
            if stage.has_log:
                reply = Refusal("", wait.note, UNAVAILABLE).reply(request)
            else:
                reply = write_no_answer(question, target, wait)
            replies.append(reply)
            unanswered.append((reply, question))
            if asked is not None:
                named.append((reply, asked))
        await self._provisional.complete(unanswered)
        await self._ids.add(named)
        return replies

    def _to_keep(
        self,
        question: Question,
        read_inputs: Callable[[], list[Row]],
        spelling: str,
        now_s: float,
        jump: tuple[int, int] | None = None,
    ) -> Result:
        """read_inputs: gives the readings that the model takes, if those are needed.

        jump: see `NodeStart.find_jump`. Default: the present one.
        """
        stage = self._stage
        found = find_time(question, now_s, stage.given.zone)
        rows = stage.rows_to_store(question, found, read_inputs)
        jump = jump or self._context.environment.start.find_jump(now_s)
        as_given = mark_question(question, rows[-1], stage.targets, stage.given.zone, jump)
        return _make_request(question, found, rows, spelling, now_s)._replace(as_given=as_given)

    async def learn(self, requests: Sequence[Any], origin: str = "") -> list[Document]:
        """Returns when the results are on the disk.  origin: see `Calls.call`."""
        if self._ids is None:
            reason = "this model takes its targets only from its data, and not from later results"
            raise Refusal("task", reason, HTTPStatus.CONFLICT)
        replies = []
        for withdraws, group in groupby(requests, is_withdrawal):
            serve = self._withdraw if withdraws else partial(self._learn, origin=origin)
            try:
                replies += await serve([*group], self._ids)
            except StateError as error:
                raise refuse_for_disk(error) from None
        if len(replies) == 1:
            await self._remark_for_owner(replies[0])
        return replies

    async def _remark_for_owner(self, reply: Document) -> None:
        """A lesson from the page was typed by a person, who can still undo it."""
        name = str(reply.get("id"))
        if not name.startswith(OF_PAGE) or not reply.get("rows") or "note" in reply:
            return
        with suppress(Refusal):  # the lesson is stored in any case
            recent = await self._read_recent()
            if remark := recent.remark_on(name, has_classes=self._stage.has_classes):
                reply["note"] = remark

    async def undo(self, request: Document) -> Document:
        """Withdraw one lesson of `describe_teaching`. To repeat that is no error."""
        key = read_key(request)
        if self._ids is None:
            return {"withdrawn": 0}
        try:
            return {"withdrawn": await self._undo(key, self._ids)}
        except StateError as error:
            raise refuse_for_disk(error) from None

    async def _undo(self, key: Key, ids: StoredIds) -> int:
        stage = self._stage
        waiting = await ids.open()
        await stage.prepare()
        gone: list[Result] = []
        for store in stage.stores:
            found = await self._context.run_blocking(store.find, [key])
            gone += found.values()
        if gone:
            learnt = await ids.recall({"id": result.id} for result in gone)
            await stage.withdraw(gone)
            waiting.reopen(gone, learnt)
            await ids.save()
            await self._job.forget(gone)
        return len(gone)

    async def _learn(self, requests: Sequence[Any], ids: StoredIds, origin: str) -> list[Document]:
        stage = self._stage
        waiting = await ids.open()
        asked = await ids.recall_waiting(requests)
        results = {at: x for at, x in enumerate(requests) if not has_readings(x, stage.targets)}
        known = {**await ids.recall(results.values()), **asked}
        corrections = () if stage.has_log else requests
        timed = await ids.recall_timed(corrections, stage.zone)
        await stage.prepare(requests)
        followed = self._find_followed(results)
        replies: dict[int, Document] = {}
        lots: dict[int, list[Result]] = {}
        remarks: dict[int, Remarks] = {}
        waiting.begin_call()
        for place, request in enumerate(requests):
            if place in followed:
                continue
            try:
                lots[place], remarks[place] = self._read_results(request, waiting, known, timed)
            except Refusal as refusal:
                replies[place] = refusal.reply(request)
        named = [lots[at] for at in lots if at not in results and "id" in requests[at]]
        placed = await ids.place([lot[0] for lot in named], asked, origin)
        for lot, lesson in zip(named, placed, strict=True):
            lot[0] = lesson
        joined = await stage.learn([result for lot in lots.values() for result in lot])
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
                lack = joined.waiting.get(result.key)
                if lack and lack.label and result.id.startswith(OF_PAGE):
                    continue  # the form counts down for a new class; a note would go stale
                if lack:
                    replies[place]["note"] = f"it is stored, and waits: {lack.reason}"
                elif reason := joined.left_out.get(result.since_s, ""):
                    replies[place]["note"] = f"it is stored, but left out: {reason}. {LEFT_OUT}"
        for place, last in followed.items():
            replies[place] = {**replies[last]}
            if "rows" in replies[last] and requests[place]["value"] != requests[last]["value"]:
                replies[place]["overruled"] = True
        in_order = [replies[place] for place in range(len(requests))]
        note_overflows(in_order, joined.overflows)
        for overflow in joined.overflows:
            waiting.note_dropped(overflow.keys)
        return in_order

    def _find_followed(self, results: dict[int, Any]) -> dict[int, int]:
        """Maps each result to the last valid one for its id, so a large lot is read only once."""
        names = {}
        for place, request in results.items():
            with suppress(Refusal):
                if "id" in request:
                    self._stage.read_values(read_truth(request, self._stage.zone).value)
                    names[place] = str(request["id"])
        lasts = {name: place for place, name in names.items()}
        return {place: lasts[name] for place, name in names.items() if place != lasts[name]}

    def _read_results(
        self, request: Any, waiting: WaitingIds, lots: Lots, timed: TimedLessons
    ) -> tuple[list[Result], Remarks]:
        stage = self._stage
        if stage.is_unnamed and isinstance(request.get("value", {}), dict):
            raise Refusal("value", NO_TARGET, UNAVAILABLE)
        targets = stage.targets
        if not has_readings(request, targets):
            return self._find_results(request, lots, timed), ([], "")
        now_s = self._context.environment.wall_clock()
        question, value = read_lesson(request, targets, stage.given.zone)
        inputs = stage.read_inputs(question, now_s)
        asked = self._to_keep(question, inputs.copy, stage.spelling, now_s)
        lot = stage.make_lessons([waiting.take(asked)], value, "readings")
        ignored = find_ignored(question, asked.readings[-1], targets, stage.given)
        try:
            note = describe_misnamed(question, stage.reader(), targets)
        except Refusal:  # no model knows any names yet
            note = ""
        return lot, (ignored, note)

    def _find_results(self, request: Any, lots: Lots, timed: TimedLessons) -> list[Result]:
        stage = self._stage
        truth = read_truth(request, stage.zone)
        if truth.id is not None:
            return stage.make_lessons(find_lot(str(truth.id), lots), truth.value, "id")
        if stage.has_log:
            return [stage.make_timed(request, truth)]
        return stage.make_lessons(timed.find_stated(truth), truth.value, "time")

    async def _withdraw(self, requests: Sequence[Any], ids: StoredIds) -> list[Document]:
        stage = self._stage
        waiting = await ids.open()
        learnt = await ids.recall(requests)
        timed = await ids.recall_timed(requests, stage.zone)
        await stage.prepare()
        gone: dict[Key, Result] = {}
        replies = []
        for request in requests:
            try:
                truth = read_truth(request, stage.zone)
                if truth.id is not None:
                    stored = learnt.get(str(truth.id), [])
                    if not stored and waiting.find_waiting([str(truth.id)]):
                        raise Refusal("id", LOT_WAITS, HTTPStatus.NOT_FOUND)
                else:
                    find = stage.stores[-1].find_within
                    stored = await self._context.run_blocking(find, truth.since_s, truth.until_s)
                    stored += timed.find(truth)
                meant = self._with_value(stored, truth.value)
            except Refusal as refusal:
                replies.append(refusal.reply(request))
            else:
                own = {result.key: result for result in meant if result.key not in gone}
                gone |= own
                has_others = bool(stored) and not meant
                replies.append(write_withdrawal(request, len(own), has_others=has_others))
        await stage.withdraw([*gone.values()])
        waiting.reopen([*gone.values()], learnt)
        await ids.save()
        if gone:
            await self._job.forget([*gone.values()])
        return replies

    def _with_value(self, results: list[Result], value: object) -> list[Result]:
        """A withdrawal with a value means only the results that have it."""
        if value is None:
            return results
        values = self._stage.read_values(value)
        return [result for result in results if result.values == values]

    async def save(self) -> None:
        """Store the ids that wait, and the running means."""
        if isinstance(self._stage, WithModel):
            self._stage.save_means()
        if self._ids is not None:
            await self._ids.save()

    def refuse_offers(self) -> None:
        """From now on, no other thread adds an id."""
        if self._ids is not None:
            self._ids.refuse_offers()

    def close(self) -> None:
        self._stage.close()


def _make_request(
    question: Question, found: FoundTime, rows: list[Row], spelling: str, now_s: float
) -> Result:
    name = "" if question.id is None else str(question.id)
    request = Result(now_s, now_s, (), id=name, readings=(*rows,), time_s=found.time_s)
    return request._replace(spellings=(spelling,) if spelling else (), date_s=found.date_s)
