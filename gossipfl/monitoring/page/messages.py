"""What routes receive and return."""

import json
from collections.abc import Awaitable, Callable, Mapping
from http import HTTPStatus
from typing import Final

from attrs import Factory, frozen

TEXT: Final = "text/plain; charset=utf-8"
JSON: Final = "application/json"
Headers = tuple[tuple[str, str], ...]
CHANGING: Final[Headers] = (("Cache-Control", "no-store"),)
# The paths to which programs post JSON. They cannot know the token of the page.
CALLS: Final = ("/predict", "/learn")
Send = Callable[[bytes], Awaitable[None]]


@frozen
class Request:
    """A complete request.

    path: without the query. query: the last value of each parameter.
    headers: names are in lower case.
    """

    method: str
    path: str
    query: Mapping[str, str] = Factory(dict)
    headers: Mapping[str, str] = Factory(dict)
    body: bytes = b""


@frozen
class Response:
    """An answer whose whole body is known. kind: its media type."""

    body: bytes = b""
    kind: str = TEXT
    status: HTTPStatus = HTTPStatus.OK
    headers: Headers = ()


@frozen
class Stream:
    """An answer that lasts until the browser leaves, or until `write` returns.

    write: gets a function that sends bytes.
    """

    write: Callable[[Send], Awaitable[None]]
    kind: str
    headers: Headers = ()
    status: HTTPStatus = HTTPStatus.OK


Handler = Callable[[Request], Awaitable[Response | Stream]]
# By method and path. A route for GET also answers HEAD.
Routes = Mapping[tuple[str, str], Handler]


def say(status: HTTPStatus, text: str, *headers: tuple[str, str]) -> Response:
    """One line of text."""
    return Response(f"{text}\n".encode(errors="replace"), TEXT, status, headers)


def as_json(content: object) -> Response:
    """An answer that browsers do not cache."""
    return Response(json.dumps(content, separators=(",", ":")).encode(), JSON, headers=CHANGING)
