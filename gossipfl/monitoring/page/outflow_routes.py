"""The routes about what leaves a device. See `Disclosing` for both functions."""

from collections.abc import Awaitable, Callable

from gossipfl.common.json_records import to_json
from gossipfl.monitoring.page.messages import Request, Response, Routes, as_json
from gossipfl.monitoring.page.steering_routes import report


def outflow_routes(
    describe: Callable[[], Awaitable[object]], change: Callable[[str, str | None], Awaitable[str]]
) -> Routes:
    """A table for `PageServer.serve`. The query of a change has `name`, and `key` to release it."""

    async def show(_: Request) -> Response:
        return as_json(to_json(await describe()))

    async def disclose(request: Request) -> Response:
        return await report(change(request.query.get("name", ""), request.query.get("key")))

    return {("GET", "/outflow"): show, ("POST", "/disclose"): disclose}
