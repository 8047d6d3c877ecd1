"""Remembers the readings of requests with an id, until their result comes."""

from collections import OrderedDict
from collections.abc import Iterable, Sequence
from http import HTTPStatus
from typing import Final

from gossipfl.data.preprocessing.named_rows import MOMENT, Row
from gossipfl.data.results.matching import Key, Result
from gossipfl.jobs.calls.limits import WAITING_MAX, WAITING_READINGS_MAX, Refusal

# Training rows are told apart by their times, so those of requests differ at least by this.
APART_S: Final = 1e-5
# The newest requests with one id that get its result.
LOT_MAX: Final = 100
# Release 0.8 has stored this for an id that was asked with different readings.
_AMBIGUOUS: Final[tuple[Row, ...]] = ({},)
# Begins the id of a lesson that came without one.
_NAMELESS: Final = "\t"
# Begins the ids that the page makes for its Undo. The owner never sees them.
_OF_PAGE: Final = "gossipfl-page-"
Lot = list[Result]


class WaitingIds:
    """Each request is a `Result` without values. Beyond the limits, the oldest are forgotten.

    The requests with one id form a lot, until its result comes. That can still be corrected.
    """

    def __init__(self, stored: Iterable[Result], learnt: Iterable[Result]) -> None:
        learnt = [*learnt]
        self._learnt = _newest_lots(learnt)
        self._waiting = OrderedDict[str, Lot]()
        self._unsaved: dict[Key, Result] = {}
        self._superseded: set[tuple[str, float]] = set()  # learnt lots whose id was used again
        self._taken: dict[str, Lot] = {}  # in the present call
        self._readings = 0
        self._last_s = max((result.since_s for result in learnt), default=0.0)
        for request in stored:
            self._put(request)
            self._last_s = max(self._last_s, request.since_s)
        for lot in self._learnt.values():
            self.settle(lot[0])
        self._unsaved.clear()

    def add(self, name: str, rows: Sequence[Row], now_s: float, spelling: str = "") -> bool:
        """Returns whether the id has lost its former meaning. Once learnt, it can get a new one."""
        lot = self._meaning(name)
        if _find_equal(lot, rows) is not None:
            return False
        request = self.make_request(rows, now_s, spelling)._replace(id=name)
        is_open = name in self._waiting
        self._put(request._replace(until_s=lot[0].lot_s) if is_open else request)
        return bool(lot) and not is_open

    def make_request(self, rows: Sequence[Row], now_s: float, spelling: str) -> Result:
        """One with a time of its own. It does not wait, and no caller has its id."""
        time_s = self._last_s = max(now_s, self._last_s) + APART_S
        spellings = (spelling,) if spelling else ()
        return Result(
            time_s, time_s, (), id=f"{_NAMELESS}{time_s}", readings=tuple(rows), spellings=spellings
        )

    def begin_call(self) -> None:
        """The lessons of one call that share an id form a lot."""
        self._taken = {}

    def take(
        self, name: str | int | None, rows: Sequence[Row], now_s: float, spelling: str
    ) -> Result:
        """The request of a lesson with its own readings. With an id, a repeated one counts once."""
        request = self.make_request(rows, now_s, spelling)
        if name is None:
            return request
        name = str(name)
        lot = self._taken.setdefault(name, [])
        if len(lot) == LOT_MAX:
            lot.clear()
        lot_s = lot[0].lot_s if lot else request.lot_s
        repeated = _find_equal(self._meaning(name) + lot, rows)
        lot.append(repeated or request._replace(id=name, until_s=lot_s))
        return lot[-1]

    def find_nameless(self, since_s: float, until_s: float) -> list[Result]:
        """The lessons that were given in this stretch without an id, or on the page."""
        prefixes = _NAMELESS, _OF_PAGE
        nameless = (lot[0] for name, lot in self._learnt.items() if name.startswith(prefixes))
        return [lesson for lesson in nameless if since_s <= lesson.since_s <= until_s]

    def _meaning(self, name: str) -> Lot:
        return self._waiting.get(name) or self.find_learnt(name)

    def find_learnt(self, name: str) -> Lot:
        """The results that an id has in its present meaning."""
        lot = self._learnt.get(name, [])
        return [] if not lot or (name, lot[0].lot_s) in self._superseded else lot

    def find(self, name: str) -> Lot:
        """Raises Refusal."""
        lot = self._meaning(name)
        if not lot:
            reason = f"none of the last {WAITING_MAX:,} requests that the node keeps has it"
            raise Refusal("id", f"{reason}: ask again with its readings", HTTPStatus.NOT_FOUND)
        if lot[0].readings == _AMBIGUOUS:
            reason = "it was asked with different readings: ask again with a new id"
            raise Refusal("id", reason, HTTPStatus.CONFLICT)
        return [*lot]

    def note_learnt(self, learnt: Iterable[Result]) -> None:
        """Replace the results so far."""
        self._learnt = _newest_lots(learnt)
        if self._superseded:
            self._superseded &= {(name, lot[0].lot_s) for name, lot in self._learnt.items()}

    def settle(self, result: Result) -> None:
        """The lot of this result no longer waits."""
        lot = self._waiting.get(result.id)
        if lot is not None and lot[0].lot_s <= result.lot_s:
            self._drop(result.id)

    def reopen(self, withdrawn: Iterable[Result]) -> None:
        """Their requests wait again, so that their ids do not fall back to earlier lots."""
        for result in withdrawn:
            if not result.id.startswith(_NAMELESS):
                self._put(result._replace(values=(), spellings=result.spellings[:1]))

    def take_unsaved(self) -> list[Result]:
        """The requests that are new or changed since the last call."""
        unsaved = [*self._unsaved.values()]
        self._unsaved = {}
        return unsaved

    def _put(self, request: Result) -> None:
        name = request.id
        if name in self._waiting and self._waiting[name][0].lot_s != request.lot_s:
            self._drop(name)
        former = self._learnt.get(name)
        if former is not None and former[0].lot_s < request.lot_s:
            self._superseded.add((name, former[0].lot_s))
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


def _newest_lots(results: Iterable[Result]) -> dict[str, Lot]:
    lots: dict[str, Lot] = {}
    for result in results:
        lot = lots.get(result.id)
        if lot is None or lot[0].lot_s < result.lot_s:
            lots[result.id] = [result]
        elif lot[0].lot_s == result.lot_s:
            lot.append(result)
    return lots


def _find_equal(lot: Lot, rows: Sequence[Row]) -> Result | None:
    wanted = _without_times(rows) if lot else None
    return next((request for request in lot if _without_times(request.readings) == wanted), None)


def _without_times(rows: Sequence[Row]) -> list[Row]:
    return [{**row, MOMENT: None} for row in rows]
