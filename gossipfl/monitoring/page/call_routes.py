"""The routes for programs: `/predict`, `/learn`, `/model`, and their description.

`/teaching` and `/undo` are only for the page. Both are posted, so they need its token, and the
rights of `/learn`.
"""

import json
from collections.abc import Awaitable, Callable
from http import HTTPStatus
from importlib.resources import files

from gossipfl.jobs.calls.limits import status_of
from gossipfl.monitoring.page.messages import CHANGING, JSON, Request, Response, Routes

# See `Calls.call`.
Call = Callable[[str, bytes], Awaitable[object]]


def call_routes(call: Call) -> Routes:
    """A table for `PageServer.serve`."""

    async def respond(name: str, body: bytes) -> Response:
        reply = await call(name, body)
        status = status_of(reply)
        headers = CHANGING
        if status in (HTTPStatus.TOO_MANY_REQUESTS, HTTPStatus.SERVICE_UNAVAILABLE):
            headers = (*headers, ("Retry-After", "1"))
        return Response(f"{json.dumps(reply)}\n".encode(), JSON, status, headers)

    return {
        ("POST", "/predict"): lambda request: respond("predict", request.body),
        ("POST", "/learn"): lambda request: respond("learn", request.body),
        ("POST", "/teaching"): lambda request: respond("teaching", request.body),
        ("POST", "/undo"): lambda request: respond("undo", request.body),
        ("GET", "/model"): lambda request: respond("describe", json.dumps(request.query).encode()),
        ("GET", "/openapi.json"): _show_description,
    }


async def _show_description(_: Request) -> Response:
    return Response((files("gossipfl.monitoring.page") / "static/openapi.json").read_bytes(), JSON)
