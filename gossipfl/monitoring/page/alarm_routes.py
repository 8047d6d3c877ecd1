"""The route that acknowledges and snoozes alarms, and sets maintenance windows."""

from collections.abc import Awaitable, Callable

from gossipfl.fleet.delivery.orders import Order, parse_order
from gossipfl.monitoring.page.messages import Request, Response, Routes
from gossipfl.monitoring.page.steering_routes import report

# Returns one sentence about what was done, and raises GossipFLError otherwise.
Obey = Callable[[Order], Awaitable[str]]


def alarm_routes(obey: Obey) -> Routes:
    """The query has `name`, the machine, and the keys of `parse_order`."""

    async def carry_out(given: dict[str, str]) -> str:
        return await obey(parse_order(given.pop("name", ""), given))

    async def handle(request: Request) -> Response:
        return await report(carry_out({**request.query}))

    return {("POST", "/alarm"): handle}
