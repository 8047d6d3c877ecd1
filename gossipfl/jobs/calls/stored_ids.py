"""Connects the `WaitingIds` of one machine with its store of lessons."""

import threading
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from http import HTTPStatus
from typing import Any, Final
from zoneinfo import ZoneInfo

import trio

from gossipfl.errors import StateError
from gossipfl.jobs.calls.by_time import TimedLessons, read_stretches
from gossipfl.jobs.calls.limits import Document, Refusal, is_id
from gossipfl.jobs.calls.waiting import Asked, Learnt, WaitingIds
from gossipfl.jobs.context import JobContext
from gossipfl.sources.lessons.results.store import ResultStore

# Requests that other threads can queue. The node's thread then reads them all without a pause.
OFFERED_MAX: Final = 200
NEW_LOT: Final = (
    "this id was used before the node's restart. It begins a new lot, so its result goes only to "
    "the readings that are asked with it from now on"
)


class StoredIds:
    """Its methods raise StateError, unless they say otherwise."""

    def __init__(self, context: JobContext, store: ResultStore) -> None:
        self._run_blocking = context.run_blocking
        self._earlier = context.environment.earlier_requests
        self._store = store
        self._waiting: WaitingIds | None = None
        self._turn = trio.Lock()
        self._offered: list[tuple[Document, Callable[[Document], Asked]]] = []
        self._offering = threading.Lock()
        self._takes_offers = True

    def offer(self, requests: list[Document], read: Callable[[Document], Asked]) -> bool:
        """Like `add`, in any thread. Returns False, with no effect, if they need `add`.

        That is so for an id that gets a new meaning, which has to be on the disk before the reply.
        read: is called later, in the node's thread.
        """
        waiting = self._waiting
        if waiting is None:
            return False
        for request in requests:
            if not waiting.is_new(str(request["id"])):
                return False
        with self._offering:
            if not self._takes_offers or len(self._offered) >= OFFERED_MAX:
                return False
            self._offered += [(request, read) for request in requests]
        return True

    def refuse_offers(self) -> None:
        """Precedes the last `save`."""
        with self._offering:
            self._takes_offers = False

    def _take_offered(self, waiting: WaitingIds) -> None:
        with self._offering:
            offered = self._offered
            self._offered = []
        for request, read in offered:
            with suppress(Refusal):  # its result is then refused, and names the id
                waiting.add(str(request["id"]), read(request), {})

    async def open(self) -> WaitingIds:
        if self._waiting is None:
            async with self._turn:
                if self._waiting is None:
                    waiting: WaitingIds = await self._run_blocking(self._read)
                    path = self._store.path
                    waiting.earlier_s = self._earlier.setdefault(path, waiting.earlier_s)
                    self._waiting = waiting
        if self._offered:
            self._take_offered(self._waiting)
        return self._waiting

    def _read(self) -> WaitingIds:
        lots, last_s = self._store.read_lots()
        last_s = max(last_s, self._earlier.get(self._store.path, 0.0))
        return WaitingIds(self._store.read_requests(), lots, last_s)

    async def recall(self, requests: Iterable[Any]) -> Learnt:
        """The lessons that the ids of these requests have. New ids need no look at the disk."""
        waiting = await self.open()
        ids = (request.get("id") for request in requests if isinstance(request, dict))
        lots = waiting.find_stored(map(str, filter(is_id, ids)))
        learnt: Learnt = await self._run_blocking(self._store.find_lots, lots) if lots else {}
        return learnt

    async def add(self, questions: Sequence[tuple[Document, Asked]]) -> None:
        """Let questions wait under the ids of their replies, which can get a warning.

        It raises nothing, since the answers are right in any case.
        """
        if not questions:
            return
        try:
            waiting = await self.open()
        except StateError as error:
            for reply, _ in questions:
                _warn(reply, f"its id is not remembered: {error}")
            return
        learnt: Learnt = {}
        with suppress(StateError):  # their ids then begin new lots
            learnt = await self.recall(reply for reply, _ in questions)
        is_reused = False
        for reply, asked in questions:
            reuse = waiting.add(str(reply["id"]), asked, learnt)
            is_reused |= reuse is not None
            if reuse is not None and reuse.is_of_earlier_run:
                _warn(reply, NEW_LOT)
        if is_reused:  # after a power cut, its result would go to the former readings
            await self.save()

    async def recall_timed(self, requests: Iterable[Any], zone: ZoneInfo | None) -> TimedLessons:
        """The lessons that the times of these requests have."""
        stretches = read_stretches(requests, zone)
        if not stretches:
            return TimedLessons(self._store, (), zone)
        lessons: TimedLessons = await self._run_blocking(TimedLessons, self._store, stretches, zone)
        return lessons

    async def save(self) -> None:
        """Store the ids that wait. It raises nothing."""
        async with self._turn:
            if self._waiting is None:
                return
            self._take_offered(self._waiting)
            unsaved, ended = self._waiting.take_unsaved()
            if unsaved or ended:
                with trio.CancelScope(shield=True), suppress(StateError):  # the journal reports it
                    await self._run_blocking(self._store.save_requests, unsaved, ended)


def _warn(reply: Document, warning: str) -> None:
    reply["warnings"] = [*reply.get("warnings", ()), warning]


def refuse_for_disk(error: StateError) -> Refusal:
    return Refusal("", f"nothing was stored: {error}", HTTPStatus.SERVICE_UNAVAILABLE)
