"""HTTP/1.1 on one connection, with limits for bytes and time."""

import math
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import lru_cache
from http import HTTPStatus
from typing import Final
from urllib.parse import parse_qsl, unquote

import h11
import trio
from attrs import evolve

from gossipfl.answers.trained import TRAINED_BYTES_MAX
from gossipfl.common.limits import CALL_BYTES_MAX
from gossipfl.common.systems import streams
from gossipfl.monitoring.page.messages import (
    CALLS,
    Handler,
    Headers,
    Request,
    Response,
    Stream,
    say,
)

HEAD_BYTES_MAX: Final = 8192
# The largest body is a model file. Only requests that the guard accepts can have one.
BODY_BYTES_MAX: Final = TRAINED_BYTES_MAX
PARAMETERS_MAX: Final = 8
# Seconds for the head of a request, from the end of the one before, and for each part of its body.
REQUEST_S: Final = 20.0
# Seconds in which a browser has to take one part of an answer.
SEND_S: Final = 20.0
# Seconds for the rest of a request that was refused.
LINGER_S: Final = 1.0
# Heads of calls that a connection remembers, and the size of each. Their lengths differ.
HEADS_MAX: Final = 32
REPEATED_BYTES_MAX: Final = 1024
_HEAD_END: Final = b"\r\n\r\n"
_READ_BYTES: Final = 16384
_GONE: Final = (trio.BrokenResourceError, trio.ClosedResourceError)
# No other site may show, read or guess the type of what is sent. Home Assistant shows the page in a
# frame, but from its own address. Nothing is loaded from elsewhere, no script or style stands in a
# page, and scripts cannot make HTML from text.
_SAFE: Final = (
    (
        "Content-Security-Policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
        "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'self'; "
        "require-trusted-types-for 'script'; trusted-types 'none'",
    ),
    ("X-Content-Type-Options", "nosniff"),
    ("Cross-Origin-Resource-Policy", "same-origin"),
    ("Referrer-Policy", "no-referrer"),
)


class _Refused(Exception):
    """The request is not answered as it is. args: the answer."""


class Connection:
    """Answers the requests of one connection, one after the other.

    refuse: returns the answer to a request that is refused. It is called before the body arrives.
    waits_since_s: trio time since which no request has been accepted; None during an answer.
    answered: the request that is being answered, or None.
    """

    def __init__(
        self,
        stream: trio.abc.HalfCloseableStream,
        refuse: Callable[[Request], Awaitable[Response | None]],
        handler: Handler,
    ) -> None:
        self._stream = stream
        self._refuse = refuse
        self._handler = handler
        self._http = _new_parser()
        self._patience = trio.CancelScope()  # one for each request would slow calls by a tenth
        self._unparsed = b""
        self._wants_body = True  # of the answer, also if it refuses the request
        # A program repeats the head of its calls. To parse that takes longer than a prediction.
        self._accepted: dict[bytes, Request] = {}
        self.waits_since_s: float | None = trio.current_time()
        self.answered: Request | None = None

    async def run(self) -> None:
        """Until the browser closes the connection, breaks the protocol or is too slow."""
        try:
            with self._patience:
                while await self._answer_one():
                    pass
        except* _GONE:  # `except*`, because of the nursery of streams
            pass

    async def _answer_one(self) -> bool:
        """Returns whether the connection can carry another request."""
        self.waits_since_s = trio.current_time()
        self.answered = None
        self._wants_body = True
        try:
            self._patience.deadline = self.waits_since_s + REQUEST_S
            request = await self._receive()
        except h11.RemoteProtocolError as error:
            if self._http.our_state in (h11.IDLE, h11.SEND_RESPONSE):
                status = HTTPStatus(error.error_status_hint)
                await self._respond_last(say(status, "this is no valid request"))
            return False
        except _Refused as error:
            await self._respond_last(*error.args)
            return False
        if request is None:
            return False
        self._patience.deadline = math.inf
        self.answered = request
        answer = await self._handler(request)
        if isinstance(answer, Response) and self._http.their_state is h11.DONE:
            body = answer.body if self._wants_body else b""
            head = _written_head(answer.status, answer.kind, answer.headers, len(answer.body))
            if rest := self._write_at_once(head + body):
                await self._write(rest)
            return True
        if isinstance(answer, Response):
            await self._respond(answer)
        else:
            await self._stream_answer(answer)
        return bool(self._http.our_state is self._http.their_state is h11.DONE)

    async def _receive(self) -> Request | None:
        if self._unparsed:  # requests that arrive together must not hold the loop
            await trio.lowlevel.checkpoint()
        received = self._unparsed or await self._read()
        head, end, rest = received.partition(_HEAD_END)
        if end and head in self._accepted:
            return await self._receive_body(self._accepted[head], rest)
        self._http = _new_parser()
        self._http.receive_data(received)
        request = await self._parse_request()
        self._unparsed = self._http.trailing_data[0]
        if end and request and self._http.their_state is h11.DONE and _can_repeat(head, request):
            if len(self._accepted) >= HEADS_MAX:
                self._accepted.clear()
            self._accepted[head] = evolve(request, body=b"")
        return request

    async def _receive_body(self, known: Request, received: bytes) -> Request | None:
        """After a head that h11 and `refuse` have accepted on this connection, byte for byte."""
        self.waits_since_s = None
        length = int(known.headers["content-length"])
        body = bytearray(received)
        while len(body) < length:
            self._patience.deadline = trio.current_time() + REQUEST_S
            if not (part := await self._read()):
                return None
            body += part
        self._unparsed = bytes(body[length:])
        return Request(known.method, known.path, known.query, known.headers, bytes(body[:length]))

    async def _parse_request(self) -> Request | None:
        head = await self._next_event()
        if not isinstance(head, h11.Request):
            return None  # the browser has closed the connection
        self._wants_body = head.method != b"HEAD"
        request = _parse(head)
        body = bytearray()
        if refused := await self._refuse(request):
            raise _Refused(refused)
        most = CALL_BYTES_MAX if request.path in CALLS else BODY_BYTES_MAX
        _check_size(int(request.headers.get("content-length", 0)), most)
        self.waits_since_s = None
        while isinstance(event := await self._next_event(), h11.Data):
            self._patience.deadline = trio.current_time() + REQUEST_S
            body += event.data
            _check_size(len(body), most)
        return Request(request.method, request.path, request.query, request.headers, bytes(body))

    async def _next_event(self) -> object:
        while (event := self._http.next_event()) is h11.NEED_DATA:
            if self._http.they_are_waiting_for_100_continue:
                await self._send(h11.InformationalResponse(status_code=100, headers=[]))
            self._http.receive_data(await self._read())
        return event

    async def _read(self) -> bytes:
        return bytes(await self._stream.receive_some(_READ_BYTES))

    async def _respond(self, answer: Response) -> None:
        head = _head(answer, ("Content-Length", str(len(answer.body))))
        body = [h11.Data(data=answer.body)] if self._wants_body else []
        await self._send(head, *body, h11.EndOfMessage())

    async def _respond_last(self, answer: Response) -> None:
        self._patience.deadline = math.inf
        await self._respond(evolve(answer, headers=(*answer.headers, ("Connection", "close"))))
        await self._stream.send_eof()
        # Closing a connection with unread bytes would reset it before the browser has the answer.
        with trio.move_on_after(LINGER_S):
            while await self._stream.receive_some(_READ_BYTES):
                pass

    async def _stream_answer(self, answer: Stream) -> None:
        await self._send(_head(answer))
        if self._wants_body:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._wait_for_end, nursery.cancel_scope)
                await answer.write(lambda data: self._send(h11.Data(data=data)))
                nursery.cancel_scope.cancel()
        await self._send(h11.EndOfMessage())

    async def _wait_for_end(self, scope: trio.CancelScope) -> None:
        """Ends a stream as soon as the browser leaves. Browsers send nothing meanwhile."""
        with suppress(*_GONE):
            await self._stream.receive_some(1)
        scope.cancel()

    async def _send(self, *events: h11.Event) -> None:
        if data := b"".join(self._http.send(event) or b"" for event in events):
            await self._write(data)

    def _write_at_once(self, data: bytes) -> bytes:
        """Returns what has to wait. A deadline and a turn of the loop take as long as an answer."""
        if not isinstance(self._stream, trio.SocketStream):
            return data
        try:
            return data[streams.send(self._stream.socket.fileno(), data) :]
        except OSError:  # `_write` waits, or reports it
            return data

    async def _write(self, data: bytes) -> None:
        former_s = self._patience.deadline
        self._patience.deadline = min(former_s, trio.current_time() + SEND_S)
        await self._stream.send_all(data)
        self._patience.deadline = former_s


def _new_parser() -> h11.Connection:
    """Each request has its own, since most answers do not pass through it."""
    return h11.Connection(h11.SERVER, max_incomplete_event_size=HEAD_BYTES_MAX)


def _can_repeat(head: bytes, request: Request) -> bool:
    """Whether it is a call, and the head alone says where it ends."""
    headers = request.headers
    # h11 can also end a head at bare line feeds.
    has_usual_lines = len(head) <= REPEATED_BYTES_MAX and head.count(b"\n") == head.count(b"\r\n")
    has_length = "content-length" in headers and "transfer-encoding" not in headers
    is_call = request.path in CALLS and request.method != "HEAD"
    return is_call and has_usual_lines and has_length and "expect" not in headers


def _head(answer: Response | Stream, *more: tuple[str, str]) -> h11.Response:
    headers = [("Content-Type", answer.kind), *answer.headers, *more, *_SAFE]
    return h11.Response(status_code=answer.status, reason=answer.status.phrase, headers=headers)


@lru_cache(maxsize=64)
def _written_head(status: HTTPStatus, kind: str, headers: Headers, length: int) -> bytes:
    """For a connection that stays open. To check and write it takes as long as a prediction."""
    head = _head(Response(b"", kind, status, headers), ("Content-Length", str(length)))
    return _new_parser().send(head) or b""


def _check_size(size: int, most: int) -> None:
    if size > most:
        limit = f"a request has at most {most} bytes"
        raise _Refused(say(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, limit))


def _parse(head: h11.Request) -> Request:
    """Invalid bytes become replacement characters, which match no route."""
    parts = head.target.decode("ascii", "replace").partition("?")
    try:
        query = dict(parse_qsl(parts[2], max_num_fields=PARAMETERS_MAX)) if parts[2] else {}
    except ValueError:  # too many
        query = {}
    return Request(
        method=head.method.decode("ascii", "replace"),
        path=unquote(parts[0]),
        query=query,
        headers={name.decode("latin-1"): value.decode("latin-1") for name, value in head.headers},
    )
