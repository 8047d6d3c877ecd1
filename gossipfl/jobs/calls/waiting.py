"""Remembers the ids that wait for a result, and decides which lot a request belongs to."""

from collections import OrderedDict
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from gossipfl.common.time_units import HOUR_S
from gossipfl.data.results.matching import Key, Result
from gossipfl.jobs.calls.lessons import give_values
from gossipfl.jobs.calls.limits import WAITING_MAX, WAITING_READINGS_MAX
from gossipfl.jobs.calls.repeats import Known, sought_keys
from gossipfl.sources.lessons.results.lot_index import LotIndex
from gossipfl.sources.lessons.results.store import NAMELESS

# Training rows are told apart by their times, so those of requests differ at least by this.
APART_S: Final = 1e-5
# After this long without a request, an id is another lot, as with numbers that begin anew each day.
LOT_PAUSE_S: Final = 12 * HOUR_S
BEFORE: Final = "before"
Lots = Mapping[str, list[Result]]


class WaitingIds:
    """Each request is a `Result` without values. Beyond the limits, the oldest are forgotten.

    The questions with one id form a lot until its result comes, and lessons while they have one
    result. A long pause or a restart ends both. Only a lot's newest question stays in memory.

    earlier_s: requests up to this time are from before the node's start. Times never go back.
    piled: the further readings and the ended lots that `take_unsaved` would free.
    """

    def __init__(self, stored: Iterable[Result], lots: LotIndex, last_s: float = 0.0) -> None:
        """lots, last_s: see `ResultStore.read_lots`."""
        self.piled = 0
        self._lots = lots  # without those whose id was used again
        self._waiting = OrderedDict[str, Result]()
        self._unsaved: dict[str, list[Result]] = {}
        self._ended: list[Key] = []  # a request of each lot that no longer waits
        self._call_s: float | None = None
        self._readings = 0
        self._last_s = last_s
        for request in stored:
            self._restore(request)
        self.earlier_s = self._last_s

    def _restore(self, request: Result) -> None:
        self._last_s = max(self._last_s, request.since_s)
        is_replaced = self._waiting.get(request.id, request).lot_s > request.lot_s
        learnt_s = self._lots.get(request.id)
        is_learnt = learnt_s is not None and learnt_s >= request.lot_s
        if is_replaced or is_learnt:
            self._ended.append(request.key)
        else:
            self._put(request)
            self._unsaved.clear()

    def find_stored(self, names: Iterable[str]) -> dict[str, float]:
        """`Result.lot_s` of those ids that have lessons in their present meaning."""
        return {name: lot_s for name in names if (lot_s := self._lots.get(name)) is not None}

    def find_waiting(self, names: Iterable[str]) -> list[Result]:
        """The newest request of those ids that wait."""
        return [*filter(None, map(self._waiting.get, names))]

    def is_new(self, name: str) -> bool:
        """Whether `add` would need no lessons, and give the id no new meaning."""
        newest = self._waiting.get(name)
        return self._is_open(newest) if newest else self._lots.get(name) is None

    def _is_open(self, newest: Result) -> bool:
        """Whether further questions join its lot: it is from this run, and has had no result."""
        return newest.since_s > self.earlier_s and not newest.given_s

    def _continues(self, request: Result, last: Result) -> bool:
        """Whether neither a restart nor a long pause lies between them."""
        pause_s = request.since_s - max(last.since_s, last.given_s)
        if request.time_s and last.time_s:
            pause_s = abs(request.time_s - last.time_s)
        return last.since_s > self.earlier_s and pause_s <= LOT_PAUSE_S

    def add(self, question: Result, known: Known) -> float | None:
        """Returns the `Result.lot_s` that its id had, if that gets a new meaning."""
        question = self._stamp(question._replace(was_asked=True), question.since_s)
        newest = self._waiting.get(question.id)
        if newest and self._is_open(newest) and self._continues(question, newest):
            self._put(question._replace(until_s=newest.lot_s))
            return None
        learnt_s = self._lots.get(question.id)
        repeated = _find(known, sought_keys(question, learnt_s))
        if repeated is None or repeated.lot_s != learnt_s:
            self._put(question)
            return newest.lot_s if newest else learnt_s
        # The id can mean another lot by now, so only the rows that return get the next result.
        if newest or not self._continues(question, repeated):
            self._put(_as_request(repeated))
        return None

    def _stamp(self, request: Result, now_s: float) -> Result:
        """Gives it a time and a lot of its own. Without an id, it gets one that no caller has."""
        time_s = self._last_s = max(now_s, self._last_s) + APART_S
        name = request.id or f"{NAMELESS}{time_s}"
        return request._replace(since_s=time_s, until_s=time_s, id=name)

    def begin_call(self) -> None:
        self._call_s = None

    def take(self, request: Result) -> Result:
        """The request of a lesson with its own readings. With an id, `place` has to follow."""
        # A private node recognises the lessons of one call by their times. So a pause precedes
        # each call, also if the clock is behind.
        self._call_s = self._call_s or max(request.since_s, self._last_s + 2 * APART_S)
        return self._stamp(request, self._call_s)

    def place(self, lesson: Result, known: Known, taken: LotIndex) -> Result:
        """Puts it into its lot, and adds it to `known`. A repeated one replaces its row.

        taken: the one lot that its call has for each id, and by (id, BEFORE) the lot before that.
        """
        name = lesson.id
        newest = self._waiting.get(name)
        last_s = newest.lot_s if newest else self._lots.get(name)
        keys = sought_keys(lesson, last_s)
        last = known.get(name)
        in_lot_before = sought_keys(lesson, taken.get((name, BEFORE)))[:-1]
        if former := _find(known, in_lot_before + keys):
            former = former._replace(was_asked=former.was_asked and bool(former.values))
            (lesson,) = give_values([former], lesson.values, lesson.given_s, lesson.spellings[1])
        elif taken_s := taken.get(name):
            lesson = lesson._replace(until_s=taken_s)
        elif last and last.values == lesson.values and self._continues(lesson, last):
            lesson = lesson._replace(until_s=last.lot_s)
        # An earlier lot gets no further rows.
        if not taken.get(name) and (former is None or lesson.lot_s >= (last_s or 0.0)):
            taken.put(name, lesson.lot_s)
            taken.put((name, BEFORE), last_s)
        known.update(dict.fromkeys(keys, lesson))
        return lesson

    def settle(self, lesson: Result) -> None:
        """It is stored, so its lot no longer waits."""
        name = lesson.id
        is_named = name and not name.startswith(NAMELESS)
        if is_named and self._waiting.get(name, lesson).lot_s <= lesson.lot_s:
            self._lots.put(name, max(lesson.lot_s, self._lots.get(name) or lesson.lot_s))
            self._drop(name)

    def note_dropped(self, keys: Iterable[Key]) -> None:
        """These lessons have left the store, and no others of their lots are meant any more."""
        for _, lot_s, name in keys:
            if self._lots.get(name) == lot_s:
                self._lots.put(name, None)

    def reopen(self, withdrawn: Sequence[Result], learnt: Lots) -> None:
        """Their requests wait again, so that their ids do not fall back to earlier lots.

        Only those of the ids in `learnt` do. A stretch can have so many that they would displace
        all that wait, and lessons whose ids have a new meaning.
        """
        gone = {lesson.key for lesson in withdrawn}
        for lot in learnt.values():
            for lesson in lot:
                if lesson.key in gone and self._lots.get(lesson.id) == lesson.lot_s:
                    self._put(_as_request(lesson))
            if all(lesson.key in gone for lesson in lot):
                self.note_dropped([lot[0].key])

    def take_unsaved(self) -> tuple[list[Result], list[Key]]:
        """The requests that are new since the last call, and the lots that have ended."""
        unsaved = [request for lot in self._unsaved.values() for request in lot]
        ended = self._ended
        self._unsaved = {}
        self._ended = []
        self.piled = 0
        return unsaved, ended

    def _put(self, request: Result) -> None:
        name = request.id
        if self._waiting.get(name, request).lot_s != request.lot_s:
            self._drop(name)
        learnt_s = self._lots.get(name)
        if learnt_s is not None and learnt_s < request.lot_s:
            self._lots.put(name, None)
        if former := self._waiting.pop(name, None):
            self._readings -= former.size
            self.piled += former.size
        self._waiting[name] = request
        self._unsaved.setdefault(name, []).append(request)
        self._readings += request.size
        while len(self._waiting) > WAITING_MAX or self._readings > WAITING_READINGS_MAX:
            self._drop(next(iter(self._waiting)))

    def _drop(self, name: str) -> None:
        if newest := self._waiting.pop(name, None):
            self._readings -= newest.size
            self._unsaved.pop(name, None)
            self._ended.append(newest.key)
            self.piled += 1


def _find(known: Known, keys: Iterable[object]) -> Result | None:
    return next((known[key] for key in keys if key in known), None)


def _as_request(lesson: Result) -> Result:
    return lesson._replace(values=(), spellings=lesson.spellings[:1])
