"""The routes for questions about replaced sensors. The query has `name`, `column` and `sensor`."""

from collections.abc import Awaitable, Callable

from gossipfl.monitoring.page.messages import Handler, Request, Response, Routes
from gossipfl.monitoring.page.steering_routes import report

# Takes machine, column and sensor. Returns a sentence, or raises GossipFLError.
Act = Callable[[str, str, str], Awaitable[str]]


def sensor_routes(replace: Act, deny: Act) -> Routes:
    """A table for `PageServer.serve`."""
    return {
        ("POST", "/replace-sensor"): _handler(replace),
        ("POST", "/deny-sensor"): _handler(deny),
    }


def _handler(act: Act) -> Handler:
    async def handle(request: Request) -> Response:
        name, column, sensor = (request.query.get(x, "") for x in ("name", "column", "sensor"))
        return await report(act(name, column, sensor))

    return handle
