"""The calls of a running node: finds the model that each is for, and limits their load."""

import math
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial
from http import HTTPStatus
from typing import Any, Final

import trio

from gossipfl.common.listing import first_names
from gossipfl.data.cells.words import find_name
from gossipfl.errors import ConfigError, DataError
from gossipfl.jobs.calls.endpoint import Endpoint
from gossipfl.jobs.calls.limits import (
    BATCH_MAX,
    BURST_S,
    GUEST_PREDICT,
    PUBLISH,
    QUEUED_MAX,
    RATE_MAX,
    Document,
    Refusal,
    is_id,
)
from gossipfl.jobs.calls.published import Published
from gossipfl.jobs.calls.requests import (
    decode,
    is_level,
    read_address,
    read_time,
    split_batch,
    wants_reasons,
)
from gossipfl.jobs.calls.values import as_json
from gossipfl.jobs.running import RunningJob
from gossipfl.runtime.locks import QuickLock
from gossipfl.runtime.status_socket import Answer, Query
from gossipfl.tasks.registry import task_of

# Seconds between two writes of the ids that wait.
SAVE_S: Final = 60.0
# Shorter pauses between long calls add up, because a timer costs as much as half an answer.
PAUSE_MIN_S: Final = 0.05
# The spellings of tasks and machines for which an answerer is published.
ADDRESSES_MAX: Final = 256
Address = tuple[str, str]  # task and machine, as given
# Of `Node.ask`, unchecked: range, explain, time, a list of ids or None, task and machine.
Options = tuple[Any, Any, Any, list[Any] | None, Any, Any]
Reply = Document | list[Document]
_BUSY: Final = HTTPStatus.TOO_MANY_REQUESTS


class Load:
    """Keeps callers from starving training and alarms. Its methods raise Refusal."""

    def __init__(self) -> None:
        self._paid_s = -math.inf  # when the rate has made up for all requests so far
        self._now_s = trio.lowlevel.current_clock().current_time
        self._turn = QuickLock()
        self._queued = 0
        self._free_s = -math.inf

    def admit(self, requests: int, burst_s: float = BURST_S) -> None:
        """Any thread can call this. It has no lock, because a lost count does no harm."""
        now_s = self._now_s()
        paid_s = self._paid_s if self._paid_s > now_s else now_s  # quicker than `max`
        paid_s += requests / RATE_MAX
        if paid_s > now_s + burst_s:
            raise Refusal("", f"more than {RATE_MAX:,} requests a second: wait a moment", _BUSY)
        self._paid_s = paid_s

    @asynccontextmanager
    async def turn(self) -> AsyncIterator[None]:
        """Long calls run one after the other, and for at most half of the time."""
        if self._queued >= QUEUED_MAX:
            raise Refusal("", f"{QUEUED_MAX} long calls are waiting: wait a moment", _BUSY)
        self._queued += 1
        try:
            async with self._turn:
                if self._free_s > trio.current_time() + PAUSE_MIN_S:
                    await trio.sleep_until(self._free_s)
                start_s = trio.current_time()
                yield
                self._free_s = max(self._free_s, start_s) + 2 * (trio.current_time() - start_s)
        finally:
            self._queued -= 1


class Calls:
    """find_machine: returns the name of the machine that a caller means, or raises ConfigError.

    is_first_usual: whether a call without a task goes to the first one.
    """

    def __init__(self, jobs: Sequence[RunningJob], find_machine: Callable[[str], str]) -> None:
        self._jobs = jobs
        self._usual = next((job for job in jobs if job.answering.own is not None), jobs[0])
        self.is_first_usual = self._usual is jobs[0]
        self._find_machine = find_machine
        self._endpoints: dict[tuple[RunningJob, str], Endpoint] = {}
        self._load = Load()
        self.clock = jobs[0].context.environment.wall_clock
        self._published: dict[Address, Published] = {}
        self._asked: set[Address] = set()  # since the last lesson
        self._was_asked = trio.Event()
        self._token = trio.lowlevel.current_trio_token()
        self._calls: dict[str, Callable[[list[Any]], Awaitable[list[Document]]]] = {
            "predict": self._predict,
            GUEST_PREDICT: partial(self._predict, may_teach=False),
            "learn": self._learn,
            "describe": partial(self._describe, Endpoint.describe),
            "teaching": partial(self._describe, Endpoint.describe_teaching),
            "undo": self._undo,
        }

    def find_published(self, task: Any, machine: Any, now_s: float) -> Published | None:
        """The present one, in any thread.  task, machine: None means the usual one."""
        address = "" if task is None else task, "" if machine is None else machine
        if type(address[0]) is not str or type(address[1]) is not str:
            return None
        published = self._published.get(address)
        if published is None or not published.is_present(now_s):
            return None
        self._asked.add(address)
        return published

    def answer_rows(self, rows: list[Any], options: Options, burst_s: float) -> Reply | None:
        """The replies of a published answerer to a program's readings, in any thread.

        A single reply is a refusal for the load. None if they need `call`. Raises DataError.
        """
        level, explains, when, names, task, machine = options
        now_s = self.clock()
        published = self.find_published(task, machine, now_s)
        if published is None or not is_level(level) or type(explains) is not bool:
            return None
        answerer = published.answerer
        times_s: Sequence[float] = ()
        stated = {}
        if when is not None:
            try:
                stated["time"] = as_json(when)
                times_s = [read_time(stated, "time", answerer.reader.zone)] * len(rows)
            except DataError:  # each row has its own, or gets a refusal
                return None
        if names is not None and not _are_ids_of_batch(names, rows):
            return None
        try:
            self._load.admit(1, burst_s)
        except Refusal as refusal:
            return refusal.reply()
        replies = answerer.answer_rows(rows, level, explains, now_s, times_s)
        if names is None:
            return published.complete(replies, now_s)
        requests = []
        for place, name in enumerate(names):
            replies[place] = {"id": name, **replies[place]}
            if "error" not in replies[place]:
                requests.append({"readings": as_json(rows[place]), "id": name, **stated})
        if requests and not published.offer_ids(requests, now_s):
            self._load.admit(-1, math.inf)  # `call` counts it
            return None
        if not self._was_asked.is_set():
            with suppress(trio.RunFinishedError):
                self._token.run_sync_soon(self._note_call, idempotent=True)
        return published.complete(replies, now_s)

    def answer_requests(self, document: Any, burst_s: float) -> Reply | None:
        """The same for the document of a "predict" without ids, for one task and one machine.

        Only the node's own process may pass a list.
        """
        requests = document if isinstance(document, list) else [document]
        try:
            addresses = {*map(read_address, requests)}
        except Refusal:
            return None
        if len(addresses) != 1 or any("id" in request for request in requests):
            return None
        now_s = self.clock()
        if (published := self.find_published(*addresses.pop(), now_s)) is None:
            return None
        try:
            self._load.admit(1, burst_s)
        except Refusal as refusal:
            return refusal.reply()
        answers = published.answerer.answer(requests, now_s)
        replies = published.complete([reply for reply, _ in answers], now_s)
        return replies if isinstance(document, list) else replies[0]

    async def call(self, name: str, body: object, origin: str = "") -> Reply:
        """The reply to "predict", "learn" or "describe". A refusal is a reply too.

        The page also calls "teaching" and "undo": see `Endpoint.describe_teaching`.
        body: bytes of JSON. The node's own process passes what they would give, and its list counts
            as one request for the load. The call PUBLISH takes a task and a machine.
        origin: a name that the batches of one long list share, so that they count as one call.
        """
        document = None
        try:
            document = decode(body) if isinstance(body, bytes) else body
            if name == PUBLISH:
                self._publish_asked(document)
                return {}
            is_long = isinstance(document, list) or wants_reasons(document)
            is_short = name == "predict" and not is_long
            if is_short and (reply := self.answer_requests(document, BURST_S)):
                return reply
            requests = split_batch(document)
            self._load.admit(len(requests) if isinstance(body, bytes) else 1)
            serve = partial(self._learn, origin=origin) if name == "learn" else self._calls[name]
            replies = await serve(requests)
        except Refusal as refusal:
            return refusal.reply(document)
        self._note_call()
        return replies if isinstance(document, list) else replies[0]

    def _note_call(self) -> None:
        self._was_asked.set()

    def _publish_asked(self, request: object) -> None:
        """Raises Refusal."""
        address = read_address(request)
        self._publish(address, self._endpoint_at(*address))
        if address in self._published:
            self._asked.add(address)

    def _publish(self, address: Address, endpoint: Endpoint) -> None:
        if len(self._published) >= ADDRESSES_MAX:
            self._published = {}
            self._asked = set()
        if (published := endpoint.publish()) is None:
            self._published.pop(address, None)
        else:
            self._published[address] = published

    def _publish_lessons(self) -> None:
        """Before their reply. A program that only teaches is spared the corrections."""
        asked = [*self._asked]  # other threads can add to it
        self._asked = set()
        self._published = {}
        for address in asked:
            with suppress(Refusal):
                self._publish(address, self._endpoint_at(*address))

    def queries(self) -> dict[str, Query]:
        """That of the status socket. Its answer has "reply"."""

        async def call(name: str = "", body: str = "", origin: str = "", **_: object) -> Answer:
            if str(name) not in self._calls:
                return {"error": f"call one of: {', '.join(self._calls)}"}
            return {"reply": await self.call(name, str(body).encode(errors="replace"), str(origin))}

        return {"call": call}

    async def run(self) -> None:
        """Store the ids that wait, until cancelled."""
        try:
            while True:
                await self._was_asked.wait()
                await trio.sleep(SAVE_S)
                await self._save()
        finally:
            self._published = {}
            for endpoint in self._endpoints.values():
                endpoint.refuse_offers()
            await self._save()
            for endpoint in self._endpoints.values():
                endpoint.close()

    async def _save(self) -> None:
        self._was_asked = trio.Event()
        with trio.CancelScope(shield=True):
            for endpoint in [*self._endpoints.values()]:
                await endpoint.save()

    async def _predict(self, requests: list[Any], *, may_teach: bool = True) -> list[Document]:
        predict = partial(Endpoint.predict, may_teach=may_teach)
        if len(requests) == 1 and not wants_reasons(requests[0]):
            try:
                endpoint = self._endpoint_at(*read_address(requests[0]))
                replies = await predict(endpoint, requests, is_quick=True)
            except Refusal as refusal:
                return [refusal.reply(requests[0])]
        else:
            replies = await self._in_turn(predict, requests)
        for request in requests[:1]:
            with suppress(Refusal):
                self._publish_asked(request)
        return replies

    async def _learn(self, requests: list[Any], origin: str = "") -> list[Document]:
        replies = await self._in_turn(partial(Endpoint.learn, origin=origin), requests)
        self._publish_lessons()
        return replies

    async def _undo(self, requests: list[Any]) -> list[Document]:
        async def undo(endpoint: Endpoint, own: Sequence[Any]) -> list[Document]:
            return [await endpoint.undo(request) for request in own]

        replies = await self._in_turn(undo, requests)
        self._publish_lessons()
        return replies

    async def _describe(
        self, describe: Callable[[Endpoint], Awaitable[Document]], requests: list[Any]
    ) -> list[Document]:
        async def serve(endpoint: Endpoint, own: Sequence[Any]) -> list[Document]:
            return [await describe(endpoint)] * len(own)

        return await self._in_turn(serve, requests)

    async def _in_turn(
        self,
        serve: Callable[[Endpoint, Sequence[Any]], Awaitable[list[Document]]],
        requests: list[Any],
    ) -> list[Document]:
        """Gives each endpoint its requests together."""
        replies: dict[int, Document] = {}
        places: dict[Endpoint, list[int]] = {}
        async with self._load.turn():
            for place, request in enumerate(requests):
                try:
                    places.setdefault(self._endpoint_at(*read_address(request)), []).append(place)
                except Refusal as refusal:
                    replies[place] = refusal.reply(request)
            for endpoint, own in places.items():
                part = [requests[place] for place in own]
                try:
                    served = await serve(endpoint, part)
                except Refusal as refusal:
                    served = [*map(refusal.reply, part)]
                replies.update(zip(own, served, strict=True))
        return [replies[place] for place in range(len(requests))]

    def _endpoint_at(self, task: str, given: str) -> Endpoint:
        job = self._find_job(task) if task else self._usual
        try:
            machine = self._find_machine(given)
        except ConfigError as error:
            reason = str(error).replace("--machine ", "")
            raise Refusal("machine", reason, HTTPStatus.NOT_FOUND) from None
        if (job, machine) not in self._endpoints:
            self._endpoints[job, machine] = Endpoint(job, machine)
        return self._endpoints[job, machine]

    def _find_job(self, task: str) -> RunningJob:
        """By the name of its task or of its target."""
        jobs = {job.context.task: job for job in self._jobs[1:]}
        for job in self._jobs:
            source = job.context.job.source
            if source is not None and task_of(source.schema).is_supervised:
                jobs = dict.fromkeys((*source.own_targets, *source.schema.target), job) | jobs
        first = self._jobs[0].context
        if first.definitions is not None and not first.job.has_model:
            jobs = dict.fromkeys(next(iter(first.definitions.targets()), ()), self._jobs[0]) | jobs
        if (name := find_name(task, jobs)) is None:
            known = first_names([*jobs], 8) or "none with a target"
            raise Refusal("task", f"this device runs {known}", HTTPStatus.NOT_FOUND)
        return jobs[name]


def _are_ids_of_batch(names: list[Any], rows: list[Any]) -> bool:
    """The node's thread reads the ids of a batch without a pause, so their number has a limit."""
    return len(names) == len(rows) <= BATCH_MAX and all(map(is_id, names))
