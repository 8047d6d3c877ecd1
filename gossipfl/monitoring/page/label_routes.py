"""The routes that list, give, correct and withdraw labels. The query has `name`, the machine."""

from collections.abc import Awaitable, Callable, Mapping
from http import HTTPStatus
from typing import Final

import attrs

from gossipfl.errors import GossipFLError
from gossipfl.fleet.fleet import Labelling
from gossipfl.monitoring.page.messages import (
    CHANGING,
    Handler,
    Request,
    Response,
    Routes,
    as_json,
    say,
)
from gossipfl.monitoring.page.steering_routes import report

# Larger than all Unix times and numbers of labels, and exact as a float.
_NUMBER_MAX: Final = 1e11
_Query = Mapping[str, str]


def label_routes(labelling: Labelling) -> Routes:
    """A table for `PageServer.serve`. `since` and `until` are Unix times."""

    async def show(request: Request) -> Response:
        try:
            labels = await labelling.labels(request.query.get("name", ""))
        except GossipFLError as error:
            return say(HTTPStatus.CONFLICT, str(error), *CHANGING)
        return as_json([attrs.asdict(each) for each in labels])

    def give(name: str, query: _Query) -> Awaitable[str]:
        return labelling.label(name, query.get("word", ""), *_stretch(query))

    def correct(name: str, query: _Query) -> Awaitable[str]:
        return labelling.correct(name, _label_number(query), query.get("word"), *_stretch(query))

    def withdraw(name: str, query: _Query) -> Awaitable[str]:
        return labelling.withdraw(name, _label_number(query))

    return {
        ("GET", "/labels"): show,
        ("POST", "/label"): _handler(give),
        ("POST", "/correct"): _handler(correct),
        ("POST", "/withdraw"): _handler(withdraw),
    }


def _handler(begin: Callable[[str, _Query], Awaitable[str]]) -> Handler:
    async def handle(request: Request) -> Response:
        try:
            change = begin(request.query.get("name", ""), request.query)
        except ValueError:
            rule = "since and until must be Unix times, and number that of a label in /labels"
            return say(HTTPStatus.BAD_REQUEST, rule)
        return await report(change)

    return handle


def _stretch(query: _Query) -> tuple[float | None, float | None]:
    since = query.get("since")
    until = query.get("until")
    return _bounded(float(since)) if since else None, _bounded(float(until)) if until else None


def _label_number(query: _Query) -> int:
    return int(_bounded(int(query.get("number", ""))))


def _bounded(number: float) -> float:
    """Raises ValueError, also for NaN."""
    if not 0 <= number < _NUMBER_MAX:
        raise ValueError(number)
    return number
