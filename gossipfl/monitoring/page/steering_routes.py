"""The routes that change a cluster. Each answers with one sentence about what was done."""

import tempfile
from collections.abc import Awaitable, Callable
from http import HTTPStatus
from pathlib import Path

import trio

from gossipfl.common.json_records import to_json
from gossipfl.errors import GossipFLError
from gossipfl.fleet.fleet import Steering
from gossipfl.monitoring.page.messages import Handler, Request, Response, Routes, as_json, say

# Returns one sentence about what was done, and raises GossipFLError otherwise.
Change = Callable[..., Awaitable[str]]


def change_route(change: Change, *keys: str) -> Handler:
    """keys: those of the query whose values are the arguments. A missing one is ""."""
    return lambda request: report(change(*(request.query.get(key, "") for key in keys)))


def steering_routes(steering: Steering) -> Routes:
    """A table for `PageServer.serve`. Devices and releases are named in the query."""

    async def publish(request: Request) -> Response:
        """The body is a model file."""
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder) / "the file"  # errors name it
            await trio.Path(path).write_bytes(request.body)
            return await report(steering.publish(str(path)), folder)

    return {
        ("POST", "/revoke"): change_route(steering.revoke, "name"),
        ("POST", "/renew"): change_route(steering.renew, "name"),
        ("POST", "/publish"): publish,
        ("POST", "/roll-back"): change_route(steering.roll_back, "name"),
    }


def outflow_routes(describe: Callable[[], Awaitable[object]], change: Change) -> Routes:
    """About what leaves a device. See `Disclosing` for both functions."""

    async def show(_: Request) -> Response:
        return as_json(to_json(await describe()))

    async def disclose(request: Request) -> Response:
        return await report(change(request.query.get("name", ""), request.query.get("key")))

    return {("GET", "/outflow"): show, ("POST", "/disclose"): disclose}


async def report(change: Awaitable[str], folder: str = "") -> Response:
    """The sentence of a change, or of its error.

    folder: left out of errors, because the user does not know it.
    """
    try:
        return say(HTTPStatus.OK, await change)
    except GossipFLError as error:
        return say(HTTPStatus.CONFLICT, str(error).removeprefix(f"{folder}/"))
