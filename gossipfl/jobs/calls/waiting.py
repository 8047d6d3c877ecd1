"""Remembers the readings of requests with an id, until their result comes."""

from collections import OrderedDict
from collections.abc import Iterable, Mapping, Sequence
from http import HTTPStatus
from typing import Final, NamedTuple

from gossipfl.common.time_units import HOUR_S
from gossipfl.data.preprocessing.named_rows import MOMENT, Row
from gossipfl.data.results.lesson_time import NO_DATE
from gossipfl.data.results.matching import Key, Result
from gossipfl.jobs.calls.limits import WAITING_MAX, WAITING_READINGS_MAX, Refusal
from gossipfl.sources.lessons.results.lot_index import LotIndex
from gossipfl.sources.lessons.results.store import NAMELESS

# Training rows are told apart by their times, so those of requests differ at least by this.
APART_S: Final = 1e-5
# The newest requests with one id that get its result.
LOT_MAX: Final = 100
# After this long without a request, an id is another lot, as with numbers that begin anew each day.
LOT_PAUSE_S: Final = 12 * HOUR_S
# In files of release 0.8, this marks an id that was asked with different readings.
_AMBIGUOUS: Final[tuple[Row, ...]] = ({},)
Lot = list[Result]
# The stored lessons of the ids of one call; see `WaitingIds.find_stored`.
Learnt = Mapping[str, Lot]


class Asked(NamedTuple):
    """The checked readings of a call.  time_s, as_given, date_s: see `Result`."""

    rows: Sequence[Row]
    now_s: float
    spelling: str = ""
    time_s: float | None = None
    as_given: tuple[int, ...] = ()
    date_s: float = NO_DATE


class Reuse(NamedTuple):
    """An id has lost its former meaning.  is_of_earlier_run: that was from before a restart."""

    is_of_earlier_run: bool


class WaitingIds:
    """Each request is a `Result` without values. Beyond the limits, the oldest are forgotten.

    The requests with one id form a lot, until its result comes, a long pause, or a restart. That
    result can still be corrected.

    earlier_s: requests up to this time are from before the node's start. Times never go back.
    """

    def __init__(self, stored: Iterable[Result], lots: LotIndex, last_s: float = 0.0) -> None:
        """lots, last_s: see `ResultStore.read_lots`."""
        self._lots = lots  # without those whose id was used again
        self._waiting = OrderedDict[str, Lot]()
        self._unsaved: dict[Key, Result] = {}
        self._saved: set[Key] = set()
        self._ended: list[Key] = []  # saved ones that no longer wait
        self._taken: dict[str, Lot] = {}  # in the present call
        self._call_s: float | None = None
        self._readings = 0
        self._last_s = last_s
        for request in stored:
            self._restore(request)
        self._unsaved.clear()
        self.earlier_s = self._last_s

    def _restore(self, request: Result) -> None:
        self._last_s = max(self._last_s, request.since_s)
        lot = self._waiting.get(request.id)
        is_replaced = lot is not None and lot[0].lot_s > request.lot_s
        learnt_s = self._lots.get(request.id)
        is_learnt = learnt_s is not None and learnt_s >= request.lot_s
        if is_replaced or is_learnt:
            self._ended.append(request.key)
        else:
            self._saved.add(request.key)
            self._put(request)

    def find_stored(self, names: Iterable[str]) -> dict[str, float]:
        """`Result.lot_s` of those ids that have lessons. The methods below need these."""
        return {name: lot_s for name in names if (lot_s := self._lots.get(name)) is not None}

    def is_new(self, name: str) -> bool:
        """Whether `add` would need no lessons, and give the id no new meaning."""
        lot = self._waiting.get(name)
        return self._is_open(lot) if lot else self._lots.get(name) is None

    def _is_open(self, lot: Lot) -> bool:
        """Whether further requests join it: it is from this run, and has had no result."""
        return lot[0].lot_s > max(self.earlier_s, self._lots.get(lot[0].id) or 0.0)

    def add(self, name: str, asked: Asked, learnt: Learnt) -> Reuse | None:
        """Once an id is learnt, or after a pause or a restart, it can get a new meaning."""
        lot = self._waiting.get(name, [])
        if lot and self._is_open(lot) and not _is_after_pause(asked, lot[-1]):
            # Equal readings count once, even at other times, or they would displace other rows.
            if _find_equal(lot, asked.rows) is None:
                self._put(self._make_request(asked)._replace(id=name, until_s=lot[0].lot_s))
            return None
        lessons = self.find_learnt(name, learnt)
        repeated = _find_repeated(lessons, asked)
        if repeated is not None:
            self._repeat(repeated)
            return None
        self._put(self._make_request(asked, name))
        former = lot or lessons
        return Reuse(former[0].lot_s <= self.earlier_s) if former else None

    def _repeat(self, lesson: Result) -> None:
        """It counts once. Only those of its lot that are asked again get the next result."""
        if all(request.key != lesson.key for request in self._waiting.get(lesson.id, [])):
            self._put(_as_request(lesson))

    def _make_request(self, asked: Asked, name: str = "") -> Result:
        """One with a time of its own. It does not wait.  name: default: one that no caller has."""
        time_s = self._last_s = max(asked.now_s, self._last_s) + APART_S
        return Result(
            time_s,
            time_s,
            (),
            id=name or f"{NAMELESS}{time_s}",
            readings=tuple(asked.rows),
            spellings=(asked.spelling,) if asked.spelling else (),
            time_s=asked.time_s,
            as_given=asked.as_given,
            date_s=asked.date_s,
        )

    def begin_call(self) -> None:
        """The lessons of one call that share an id form a lot."""
        self._taken = {}
        self._call_s = None

    def take(self, name: str | int | None, asked: Asked, learnt: Learnt) -> Result:
        """The request of a lesson with its own readings. With an id, a repeated one counts once."""
        # A private node recognises the lessons of one call by their times. So a pause precedes
        # each call, also if the clock is behind.
        self._call_s = self._call_s or max(asked.now_s, self._last_s + 2 * APART_S)
        request = self._make_request(asked._replace(now_s=self._call_s))
        if name is None:
            return request
        name = str(name)
        lot = self._taken.setdefault(name, [])
        if len(lot) == LOT_MAX:
            lot.clear()
        known = [*self._waiting.get(name, ()), *self.find_learnt(name, learnt), *lot]
        # Equal readings of another time join their lot, so that a repetition finds both rows.
        # After a long pause they do not, because a correction would overwrite the old results.
        may_join = not lot and 0 < len(known) < LOT_MAX and not _is_after_pause(asked, known[-1])
        equal = _find_equal(known, asked.rows) if may_join else None
        lot_s = (lot[0] if lot else equal or request).lot_s
        lot.append(_find_repeated(known, asked) or request._replace(id=name, until_s=lot_s))
        return lot[-1]

    def find_learnt(self, name: str, learnt: Learnt) -> Lot:
        """The lessons that an id has in its present meaning."""
        lot = learnt.get(name, [])
        return lot if lot and lot[0].lot_s == self._lots.get(name) else []

    def find(self, name: str, learnt: Learnt) -> Lot:
        """The requests that get the result for an id. Raises Refusal."""
        lot = self._waiting.get(name) or self.find_learnt(name, learnt)
        if not lot:
            reason = "none of the requests that the node still keeps has it"
            raise Refusal("id", f"{reason}: ask again with its readings", HTTPStatus.NOT_FOUND)
        if lot[0].readings == _AMBIGUOUS:
            reason = "it was asked with different readings: ask again with a new id"
            raise Refusal("id", reason, HTTPStatus.CONFLICT)
        return [*lot]

    def settle(self, lesson: Result) -> None:
        """It is stored, so its lot no longer waits."""
        name = lesson.id
        if not name or name.startswith(NAMELESS):
            return
        lot = self._waiting.get(name)
        if lot is None or lot[0].lot_s <= lesson.lot_s:
            self._lots.put(name, max(lesson.lot_s, self._lots.get(name) or lesson.lot_s))
            if lot is not None:
                self._drop(name)

    def note_dropped(self, keys: Iterable[Key]) -> None:
        """These lessons have left the store, and no others of their lots are meant any more."""
        for _, lot_s, name in keys:
            if self._lots.get(name) == lot_s:
                self._lots.remove(name)

    def reopen(self, withdrawn: Sequence[Result], learnt: Learnt) -> None:
        """Their requests wait again, so that their ids do not fall back to earlier lots.

        Only those of the ids in `learnt` do. A stretch can have so many that they would displace
        all that wait, and lessons whose ids have a new meaning.
        """
        gone = {lesson.key for lesson in withdrawn}
        for lot in learnt.values():
            if all(lesson.key in gone for lesson in lot):
                self.note_dropped([lot[0].key])
        for lesson in withdrawn:
            lot = learnt.get(lesson.id, [])
            is_named = lot and lot[0].lot_s == lesson.lot_s
            if is_named and _find_equal(self._waiting.get(lesson.id, []), lesson.readings) is None:
                self._put(_as_request(lesson))

    def take_unsaved(self) -> tuple[list[Result], list[Key]]:
        """The requests that are new since the last call, and those that have ended."""
        unsaved = [*self._unsaved.values()]
        ended = self._ended
        self._saved.update(self._unsaved)
        self._unsaved = {}
        self._ended = []
        return unsaved, ended

    def _put(self, request: Result) -> None:
        name = request.id
        if name in self._waiting and self._waiting[name][0].lot_s != request.lot_s:
            self._drop(name)
        learnt_s = self._lots.get(name)
        if learnt_s is not None and learnt_s < request.lot_s:
            self._lots.remove(name)
        lot = self._waiting.setdefault(name, [])
        lot.append(request)
        self._waiting.move_to_end(name)
        self._unsaved[request.key] = request
        self._readings += sum(map(len, request.readings))
        if len(lot) > LOT_MAX:
            self._forget(lot.pop(0))
        while len(self._waiting) > WAITING_MAX or self._readings > WAITING_READINGS_MAX:
            self._drop(next(iter(self._waiting)))

    def _drop(self, name: str) -> None:
        for request in self._waiting.pop(name):
            self._forget(request)

    def _forget(self, request: Result) -> None:
        self._readings -= sum(map(len, request.readings))
        self._unsaved.pop(request.key, None)
        if request.key in self._saved:
            self._saved.remove(request.key)
            self._ended.append(request.key)


def _is_after_pause(asked: Asked, last: Result) -> bool:
    if asked.time_s and last.time_s:
        return asked.time_s - last.time_s > LOT_PAUSE_S
    return asked.now_s - last.since_s > LOT_PAUSE_S


def _find_repeated(lot: Lot, asked: Asked) -> Result | None:
    """Equal readings are no repetition if both state a time, and these times differ."""
    if asked.time_s is not None:
        lot = [request for request in lot if request.time_s in (None, asked.time_s)]
    return _find_equal(lot, asked.rows)


def _as_request(lesson: Result) -> Result:
    return lesson._replace(values=(), spellings=lesson.spellings[:1])


def _find_equal(lot: Lot, rows: Sequence[Row]) -> Result | None:
    wanted = _without_times(rows) if lot else None
    return next((request for request in lot if _without_times(request.readings) == wanted), None)


def _without_times(rows: Sequence[Row]) -> list[Row]:
    return [{**row, MOMENT: None} for row in rows]
