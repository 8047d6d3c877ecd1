"""The routes that show a fleet: the page, its live changes, journals, metrics, and its health."""

from collections.abc import Awaitable, Callable, Mapping
from http import HTTPStatus
from typing import Final

import attrs
import trio

from gossipfl.errors import GossipFLError
from gossipfl.fleet.delivery.orders import parse_order
from gossipfl.fleet.fleet import Fleet, Labelling, Steering
from gossipfl.fleet.metrics import CONTENT_TYPE, write_metrics
from gossipfl.fleet.timeline import Timeline
from gossipfl.fleet.view import PROBLEMS
from gossipfl.monitoring.page.feed import Feed
from gossipfl.monitoring.page.messages import (
    CHANGING,
    JSON,
    Handler,
    Headers,
    Request,
    Response,
    Routes,
    Send,
    Stream,
    as_json,
    say,
)
from gossipfl.monitoring.page.sentence import describe_fleet
from gossipfl.monitoring.page.static_files import HTML, read_static_files
from gossipfl.monitoring.page.steering_routes import Change, change_route, report, steering_routes
from gossipfl.monitoring.page.timeline_routes import timeline_routes

# Seconds between two updates of a browser.
UPDATE_S: Final = 1.0
# Seconds after which a browser gets an update without a change. Proxies close idle connections,
# most after 60 s.
IDLE_S: Final = 15.0
# The newest notes of a device that a browser gets.
NOTES_MAX: Final = 200
# Otherwise nginx would collect changes before it passes them on.
_LIVE: Final[Headers] = (*CHANGING, ("X-Accel-Buffering", "no"))
# Larger than all Unix times and numbers of labels, and exact as a float.
_NUMBER_MAX: Final = 1e11
_Query = Mapping[str, str]


class FleetRoutes:
    """The table of `PageServer.serve`. Other tables can be added to it."""

    def __init__(
        self,
        fleet: Fleet,
        token: str,
        steering: Steering | None = None,
        accept: Change | None = None,
        update_s: float = UPDATE_S,
        *,
        labelling: Labelling | None = None,
        obey: Change | None = None,
        timeline: Timeline | None = None,
        **tables: Routes | None,
    ) -> None:
        """token: the server's. steering: what the page can change.

        accept: calls the latest unusual event of the only device normal.
        update_s: the least time between two updates of a browser.
        labelling: takes what people say about the machines.
        obey: acknowledges and snoozes alarms.
        timeline: the errors of a whole fleet over time.
        tables: further routes, by the name under which the page asks for them; see server.js.
        """
        self._fleet = fleet
        self._update_s = update_s
        self._offers: dict[str, Routes | None] = {
            "steering": steering_routes(steering) if steering else None,
            "normal": {("POST", "/normal"): change_route(accept)} if accept else None,
            "labels": _label_routes(labelling) if labelling else None,
            "alarms": _alarm_routes(obey) if obey else None,
            "timeline": timeline_routes(fleet, timeline) if timeline else None,
            **tables,
        }
        self._token = token if any(method == "POST" for method, _ in self.routes()) else ""

    def routes(self) -> Routes:
        """The handlers by method and path."""
        return {
            ("GET", "/"): self._show_page,
            ("GET", "/events"): self._follow,
            ("GET", "/fleet"): self._show_fleet,
            ("GET", "/notes"): self._show_notes,
            ("GET", "/healthz"): self._check_health,
            ("GET", "/metrics"): self._show_metrics,
            **read_static_files().routes(),
            **{key: each for table in self._offers.values() for key, each in (table or {}).items()},
        }

    async def _show_page(self, _: Request) -> Response:
        view = self._fleet.view()
        files = read_static_files()
        offers = [name for name, table in self._offers.items() if table]
        page = files.make_page(token=self._token, view=view, offers=offers)
        return Response(page, HTML, headers=CHANGING)

    async def _show_fleet(self, _: Request) -> Response:
        """What `/events` sends first, for browsers behind a proxy that holds events back."""
        return Response(Feed().encode(self._fleet.view()).encode(), JSON, headers=CHANGING)

    async def _follow(self, _: Request) -> Stream:
        return Stream(self._send_changes, "text/event-stream", _LIVE)

    async def _send_changes(self, send: Send) -> None:
        feed = Feed()
        while True:
            # Waiting begins before the view is read, so that no change is missed.
            async with trio.open_nursery() as nursery:
                await nursery.start(self._wait_for_change)
                nursery.start_soon(trio.sleep, self._update_s)
                await send(f"data: {feed.encode(self._fleet.view())}\n\n".encode())

    async def _wait_for_change(self, task_status: trio.TaskStatus[None]) -> None:
        task_status.started()
        with trio.move_on_after(IDLE_S):
            await self._fleet.changed()

    async def _show_notes(self, request: Request) -> Response:
        notes = self._fleet.notes(request.query.get("name", ""))[-NOTES_MAX:]
        return as_json([attrs.asdict(note) for note in notes])

    async def _show_metrics(self, _: Request) -> Response:
        return Response(write_metrics(self._fleet.view()).encode(), CONTENT_TYPE)

    async def _check_health(self, _: Request) -> Response:
        """Programs that watch services expect 200 or 503."""
        view = self._fleet.view()
        is_well = view.devices and not any(
            each.condition in PROBLEMS or each.hides_alarms for each in view.devices
        )
        status = HTTPStatus.OK if is_well else HTTPStatus.SERVICE_UNAVAILABLE
        return say(status, describe_fleet(view), *CHANGING)


def _alarm_routes(obey: Change) -> Routes:
    """The route that acknowledges and snoozes alarms, and sets maintenance windows.

    The query has `name`, the machine, and the keys of `parse_order`.
    """

    async def carry_out(given: dict[str, str]) -> str:
        return await obey(parse_order(given.pop("name", ""), given))

    async def handle(request: Request) -> Response:
        return await report(carry_out({**request.query}))

    return {("POST", "/alarm"): handle}


def _label_routes(labelling: Labelling) -> Routes:
    """The routes that list, give, correct and withdraw labels. The query has `name`, the machine.

    A table for `PageServer.serve`. `since` and `until` are Unix times.
    """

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
