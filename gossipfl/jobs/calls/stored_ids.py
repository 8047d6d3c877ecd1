"""Connects the `WaitingIds` of one machine with its store of lessons."""

import threading
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import lru_cache
from http import HTTPStatus
from typing import Any, Final
from zoneinfo import ZoneInfo

import trio

from gossipfl.data.results.matching import Key, Result
from gossipfl.errors import StateError
from gossipfl.jobs.calls.by_time import TimedLessons, read_stretches
from gossipfl.jobs.calls.limits import WAITING_READINGS_MAX, Document, Refusal, is_id
from gossipfl.jobs.calls.repeats import Known, Repeats, by_keys, row_keys
from gossipfl.jobs.calls.waiting import BEFORE, Lots, WaitingIds
from gossipfl.jobs.context import JobContext
from gossipfl.runtime.locks import QuickLock
from gossipfl.sources.lessons.results.lot_index import LotIndex
from gossipfl.sources.lessons.results.store import ResultStore

# Requests that other threads can queue. The node's thread then reads them all without a pause.
OFFERED_MAX: Final = 200
# Saves that have failed, and are tried again.
UNWRITTEN_MAX: Final = 4
NEW_LOT: Final = (
    "this id was used before the node's restart. It begins a new lot, so its result goes only to "
    "the readings that are asked with it from now on"
)
# The lots of the newest long calls. They outlast a new definition, which a first batch can cause.
_lots_of_call: Final = lru_cache(maxsize=16)(lambda _path, _origin: LotIndex())


class StoredIds:
    """Its methods raise StateError, unless they say otherwise."""

    def __init__(self, context: JobContext, store: ResultStore) -> None:
        self._run_blocking = context.run_blocking
        self._earlier = context.environment.earlier_requests
        self._store = store
        self._waiting: WaitingIds | None = None
        self._repeats = Repeats(store)
        self._unwritten = deque[tuple[list[Result], list[Key]]](maxlen=UNWRITTEN_MAX)
        self._turn = QuickLock()
        self._offered: list[tuple[Document, Callable[[Document], Result]]] = []
        self._offering = threading.Lock()
        self._takes_offers = True

    def offer(self, requests: list[Document], read: Callable[[Document], Result]) -> bool:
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
                waiting.add(read(request), {})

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

    async def recall(self, requests: Iterable[Any]) -> Lots:
        """The lessons that the ids of these requests have. New ids need no look at the disk."""
        lots = (await self.open()).find_stored(_ids_of(requests))
        return _by_id(await self._run_blocking(self._store.find_lots, lots) if lots else [])

    async def recall_waiting(self, requests: Iterable[Any]) -> Lots:
        """The questions that wait under the ids of these requests. Repeated ones count once."""
        rows = (await self.open()).find_waiting(_ids_of(requests))
        if lots := {x.id: x.lot_s for x in rows if x.since_s != x.lot_s or x.given_s}:
            await self._save()
            rows = await self._run_blocking(self._store.find_lots, lots, "requests") + rows
        distinct: Known = {}
        for row in rows:
            distinct.setdefault(row_keys(row)[-1], row)
        return _by_id(distinct.values())

    async def _recall_repeated(self, requests: Sequence[Result], lots: dict[str, float]) -> Known:
        if not requests:
            return {}
        async with self._turn:
            known: Known = await self._run_blocking(self._repeats.find, requests, lots)
        return known

    async def place(self, lessons: Sequence[Result], asked: Lots, origin: str) -> list[Result]:
        """See `WaitingIds.place`.  asked: a lesson can complete one that is from this run."""
        waiting = await self.open()
        rows = (row for name in {x.id for x in lessons} for row in asked.get(name, ()))
        known = by_keys(row for row in rows if row.since_s > waiting.earlier_s)
        taken = _lots_of_call(self._store.path, origin) if origin else LotIndex()
        if before := {x.id: lot_s for x in lessons if (lot_s := taken.get((x.id, BEFORE)))}:
            known |= await self._recall_repeated(lessons, before)
        known |= await self._recall_repeated(lessons, waiting.find_stored(x.id for x in lessons))
        return [waiting.place(lesson, known, taken) for lesson in lessons]

    async def add(self, questions: Sequence[tuple[Document, Result]]) -> None:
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
        known: Known = {}
        with suppress(StateError):  # their ids then begin new lots
            returning = [asked for _, asked in questions if not waiting.is_new(asked.id)]
            lots = waiting.find_stored(asked.id for asked in returning)
            known = await self._recall_repeated(returning, lots)
        is_reused = False  # after a power cut, its result would go to the former readings
        for reply, asked in questions:
            former_s = waiting.add(asked, known)
            is_reused |= former_s is not None
            if former_s is not None and former_s <= waiting.earlier_s:
                _warn(reply, NEW_LOT)
        if is_reused or waiting.piled > WAITING_READINGS_MAX:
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
        with suppress(StateError):  # the journal reports it
            await self._save()

    async def _save(self) -> None:
        async with self._turn:
            if self._waiting is None:
                return
            self._take_offered(self._waiting)
            if any(changes := self._waiting.take_unsaved()):
                self._unwritten.append(changes)
            with trio.CancelScope(shield=True):
                while self._unwritten:
                    await self._run_blocking(self._store.save_requests, *self._unwritten[0])
                    self._unwritten.popleft()


def _ids_of(requests: Iterable[Any]) -> set[str]:
    ids = (request.get("id") for request in requests if isinstance(request, dict))
    return {*map(str, filter(is_id, ids))}


def _by_id(rows: Iterable[Result]) -> Lots:
    lots: dict[str, list[Result]] = {}
    for row in rows:
        lots.setdefault(row.id, []).append(row)
    return lots


def _warn(reply: Document, warning: str) -> None:
    reply["warnings"] = [*reply.get("warnings", ()), warning]


def refuse_for_disk(error: StateError) -> Refusal:
    return Refusal("", f"nothing was stored: {error}", HTTPStatus.SERVICE_UNAVAILABLE)
