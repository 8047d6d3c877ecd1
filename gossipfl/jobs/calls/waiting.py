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
# Stands for the readings of an id that was asked with different ones.
_AMBIGUOUS: Final[tuple[Row, ...]] = ({},)


class WaitingIds:
    """Each request is a `Result` without values. Beyond the limits, the oldest are forgotten.

    learnt: the results so far by their ids, which can still be corrected.
    """

    def __init__(self, stored: Iterable[Result], learnt: Iterable[Result]) -> None:
        self.learnt = {result.id: result for result in learnt}
        self._waiting = OrderedDict[str, Result]()
        self._unsaved: dict[str, Result] = {}
        self._superseded: set[Key] = set()  # results whose id was used again
        self._readings = 0
        self._last_s = max((result.since_s for result in self.learnt.values()), default=0.0)
        for request in stored:
            self._put(request)
            self._last_s = max(self._last_s, request.since_s)
        for result in self.learnt.values():
            self.settle(result)
        self._unsaved.clear()

    def add(self, name: str, rows: Sequence[Row], now_s: float, spelling: str = "") -> bool:
        """Returns whether the id has lost its former meaning. Once learnt, it can get a new one."""
        known = self._meaning(name)
        if known is not None and _without_times(known.readings) == _without_times(rows):
            return False
        if known is not None and name in self._waiting:
            self._put(known._replace(readings=_AMBIGUOUS))
            return known.readings != _AMBIGUOUS
        self._put(self.make_request(rows, now_s, spelling)._replace(id=name))
        return known is not None

    def make_request(self, rows: Sequence[Row], now_s: float, spelling: str) -> Result:
        """One with a time of its own. It does not wait, and no caller has its id."""
        time_s = self._last_s = max(now_s, self._last_s) + APART_S
        spellings = (spelling,) if spelling else ()
        return Result(
            time_s, time_s, (), id=f"\t{time_s}", readings=tuple(rows), spellings=spellings
        )

    def take(
        self, name: str | int | None, rows: Sequence[Row], now_s: float, spelling: str
    ) -> Result:
        """The request of a lesson with its own readings. With an id, a repeated one counts once."""
        request = self.make_request(rows, now_s, spelling)
        if name is None:
            return request
        known = self._meaning(str(name))
        if known is not None and _without_times(known.readings) == _without_times(rows):
            return known
        return request._replace(id=str(name))

    def _meaning(self, name: str) -> Result | None:
        request = self._waiting.get(name) or self.learnt.get(name)
        return None if request is None or request.key in self._superseded else request

    def find(self, name: str) -> Result:
        """Raises Refusal."""
        request = self._meaning(name)
        if request is None:
            reason = f"none of the last {WAITING_MAX:,} requests that the node keeps has it"
            raise Refusal("id", f"{reason}: ask again with its readings", HTTPStatus.NOT_FOUND)
        if request.readings == _AMBIGUOUS:
            reason = "it was asked with different readings: ask again with a new id"
            raise Refusal("id", reason, HTTPStatus.CONFLICT)
        return request

    def note_learnt(self, learnt: dict[str, Result]) -> None:
        """Replace `learnt`."""
        self.learnt = learnt
        if self._superseded:
            self._superseded &= {result.key for result in learnt.values()}

    def settle(self, result: Result) -> None:
        """The request of this result no longer waits."""
        request = self._waiting.get(result.id)
        if request is not None and request.since_s <= result.since_s:
            self._drop(result.id)

    def take_unsaved(self) -> list[Result]:
        """The requests that are new or changed since the last call."""
        unsaved = [*self._unsaved.values()]
        self._unsaved = {}
        return unsaved

    def _put(self, request: Result) -> None:
        if request.id in self._waiting:
            self._drop(request.id)
        former = self.learnt.get(request.id)
        if former is not None and former.since_s < request.since_s:
            self._superseded.add(former.key)
        self._waiting[request.id] = request
        self._unsaved[request.id] = request
        self._readings += sum(map(len, request.readings))
        while len(self._waiting) > WAITING_MAX or self._readings > WAITING_READINGS_MAX:
            self._drop(next(iter(self._waiting)))

    def _drop(self, name: str) -> None:
        self._readings -= sum(map(len, self._waiting.pop(name).readings))
        self._unsaved.pop(name, None)


def _without_times(rows: Sequence[Row]) -> list[Row]:
    return [{**row, MOMENT: None} for row in rows]
