"""Serves routes on one address."""

import secrets
import socket
from collections.abc import Callable
from functools import cache, partial
from http import HTTPStatus
from pathlib import Path
from typing import Final

import trio

from gossipfl.common.systems.connections import user_of, web_server_users
from gossipfl.common.systems.forks import withhold
from gossipfl.errors import ConfigError
from gossipfl.monitoring.page.connection import Connection
from gossipfl.monitoring.page.guards import (
    HEALTH,
    Guard,
    Turns,
    UserOf,
    read_password,
    source_of,
)
from gossipfl.monitoring.page.messages import CALLS, Request, Response, Routes, Stream, say
from gossipfl.runtime.gate import Gate
from gossipfl.transports.address import format_address, is_loopback, parse_address
from gossipfl.transports.tcp import listen

ADDRESS: Final = "127.0.0.1:7480"
# Connections at a time. A browser opens up to 6, and keeps one for live changes.
CONNECTIONS_MAX: Final = 64
# Seconds that a wrong password takes, so that guessing is slow.
GUESS_S: Final = 1.0
# The routes that need no particular agent.
LASTING: Final = (*CALLS, "/model", "/teaching", "/undo")
NoteGuess = Callable[[str], None]
_INTERRUPTED: Final = say(
    HTTPStatus.SERVICE_UNAVAILABLE, "the node is stopping, or loading a new model: try again"
)


class PageServer:
    """A small web server.

    token: the text that must accompany requests which change something, see `Guard`.
    """

    def __init__(
        self, address: str, password_file: Path | None = None, *, is_proxied: bool = False
    ) -> None:
        """Raises ConfigError if the address is invalid, or needs a password.

        is_proxied: the owner publishes the page through a web server, which may therefore read it.
        """
        self._host, self._port = parse_address(address)
        if password_file is None and not is_loopback(self._host):
            raise ConfigError(
                f"--page {address}: other machines can reach this address, so it needs a "
                f"--page-password-file; or use 127.0.0.1:{self._port}"
            )
        password = None if password_file is None else read_password(password_file)
        self.token = secrets.token_urlsafe()
        self._guard = Guard(self.token, password, web_server_users() if is_proxied else ())
        self._routes: Routes = {}
        self._note_guess: NoteGuess = lambda _: None
        self._turns = Turns()
        self._shown = trio.Event()
        self._changes = Gate()
        self._open: dict[Connection, trio.CancelScope] = {}

    async def serve(
        self,
        routes: Routes,
        note_guess: NoteGuess = lambda _: None,
        *,
        task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED,
    ) -> None:
        """Answers requests until cancelled. `task_status` gets the address of the page.

        note_guess: gets the source of each wrong password.
        Raises ConfigError if the address cannot be used.
        """
        self.show(routes, note_guess)
        listeners = await listen(self._host, self._port, "--page")
        host, self._port = listeners[0].socket.getsockname()[:2]
        task_status.started(page_url(host, self._port))
        await trio.serve_listeners(self._accept, listeners)

    def show(self, routes: Routes, note_guess: NoteGuess) -> None:
        """Serve these routes from now on."""
        self._routes = routes
        self._note_guess = note_guess
        self._shown.set()
        self._changes.open()

    async def pause(self, patience_s: float) -> None:
        """Let the present requests that change something end. Further ones wait for `show`."""
        await self._changes.close(patience_s)

    def withdraw(self) -> None:
        """End the answers and streams of the present routes, except for calls and changes.

        Further requests wait for `show`.
        """
        if self._shown.is_set():
            self._shown = trio.Event()
        self._routes = {key: each for key, each in self._routes.items() if key[1] in LASTING}
        for connection, scope in self._open.items():
            request = connection.answered
            if request and request.path not in LASTING and not _is_change(request):
                scope.cancel()

    async def _accept(self, stream: trio.SocketStream) -> None:
        async with withhold(stream):
            if len(self._open) >= CONNECTIONS_MAX and not self._make_room():
                return
            user = cache(partial(user_of, stream.socket))  # the system takes milliseconds to say it
            refuse = partial(self._refuse, stream, user)
            connection = Connection(stream, refuse, partial(self._respond, user))
            with trio.CancelScope() as scope:
                self._open[connection] = scope
                try:
                    await connection.run()
                finally:
                    del self._open[connection]

    def _make_room(self) -> bool:
        """Ends the connection that has waited longest for a request; returns whether there is one.

        So silent clients cannot keep others out.
        """
        waiting = {
            connection.waits_since_s: scope
            for connection, scope in self._open.items()
            if connection.waits_since_s is not None and not scope.cancel_called
        }
        if waiting:
            waiting[min(waiting)].cancel()
        return bool(waiting)

    async def _refuse(
        self, stream: trio.SocketStream, user: UserOf, request: Request
    ) -> Response | None:
        if "authorization" not in request.headers:
            return self._guard.refuse(request, user)
        try:
            source = source_of(stream.socket.getpeername()[0])
        except OSError:  # it has gone
            source = ""
        async with self._turns.take(source):
            refused = self._guard.refuse(request, user)
            if refused and refused.status is HTTPStatus.UNAUTHORIZED:
                self._note_guess(source)
                await trio.sleep(GUESS_S)
        return refused

    async def _respond(self, user: UserOf, request: Request) -> Response | Stream:
        if _is_change(request) and request.path not in LASTING:
            return await self._changes.serve(partial(self._route, request), _INTERRUPTED)
        answer = await self._route(request)
        if request.path == HEALTH and not self._guard.may_read(user):
            # The sentence about a problem can quote readings.
            return say(answer.status, answer.status.phrase, *answer.headers)
        return answer

    async def _route(self, request: Request) -> Response | Stream:
        while not self._shown.is_set() and request.path not in LASTING:
            await self._shown.wait()
        method = "GET" if request.method == "HEAD" else request.method
        if handler := self._routes.get((method, request.path)):
            return await handler(request)
        methods = [known for known, path in self._routes if path == request.path]
        if methods:
            allowed = ("Allow", ", ".join(methods))
            return say(HTTPStatus.METHOD_NOT_ALLOWED, "use another method", allowed)
        return say(HTTPStatus.NOT_FOUND, "there is no such page")


def _is_change(request: Request) -> bool:
    return request.method not in ("GET", "HEAD")


def page_url(host: str, port: int) -> str:
    """The address of the page. A server on all addresses is found by the name of its computer."""
    if host in ("0.0.0.0", "::"):
        host = socket.gethostname()
    return f"http://{format_address(host, port)}/"
