"""The status socket, the page and the MQTT session. They outlive agents, so callers only wait."""

import math
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

import trio

from gossipfl.config import NodeConfig
from gossipfl.runtime.gate import Gate
from gossipfl.runtime.lasting_work import LastingWork
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.service import running
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.status_socket import (
    STARTING,
    Query,
    call_query,
    start_status,
)

if TYPE_CHECKING:
    from gossipfl.jobs.calls.service import Calls
    from gossipfl.monitoring.home_assistant.publisher import HomeAssistant
    from gossipfl.monitoring.own_fleet import ShownNode
    from gossipfl.monitoring.own_page import OwnPage
    from gossipfl.node.agent import Agent

# Seconds in which requests can end before their agent does.
FINISH_S: Final = 10.0
# Seconds for which calls wait for a model that is about to come, and between two attempts.
MODEL_S: Final = 30.0
RETRY_S: Final = 0.2
UNAVAILABLE: Final[object] = {
    "error": "the node is stopping, or loading a new model: try again",
    "field": None,
    "status": 503,
}
_Deliver = Callable[[object], None]


class Listeners:
    """Each begins to listen with the first agent, and ends with `open`.

    Each starts only once. So only the node's stop may cancel the beginning of a block below.
    work: what agents have begun. It is here because listeners also outlive a `Device`.
    """

    def __init__(self, config: NodeConfig) -> None:
        """Raises ConfigError or StateError."""
        self.work = LastingWork()
        self._state = config.state
        self._page = open_page(config)
        self._home_assistant = open_home_assistant(config)
        self._nursery: trio.Nursery | None = None
        self.earlier_requests: dict[Path, float] = {}  # see `Environment`
        self._query_gate = Gate()
        self._call_gate = Gate()
        self._agent: Agent | None = None
        self._answers: Mapping[str, Query] = {}
        self._queries: dict[str, Query] = {}
        self._has_socket = False
        self._has_had_agent = False
        self._patient_until_s = math.inf

    @asynccontextmanager
    async def open(self) -> AsyncIterator[None]:
        """The other blocks belong inside this one. If it is nested, the outermost counts.

        It is no service, because a stop could end that before an agent that is still starting.
        """
        if self._nursery is not None:
            yield
            return
        try:
            async with running(self.work) as self._nursery:
                yield
        finally:
            self._nursery = None

    @asynccontextmanager
    async def showing(self, agent: "Agent") -> AsyncIterator[None]:
        """Page and MQTT belong to this agent during the block."""
        assert self._nursery is not None
        outlets = [each for each in (self._page, self._home_assistant) if each is not None]
        log = Home(self._state).events
        self._agent = agent
        try:
            async with running(
                *(partial(x.run, agent, log, self._nursery, self._call) for x in outlets)
            ):
                yield
        finally:
            self._agent = None  # or its rows would stay while the next one loads

    @asynccontextmanager
    async def showing_start(
        self, node: "ShownNode", answers: Mapping[str, Query]
    ) -> AsyncIterator[None]:
        """During the block, page and status socket serve a node that still reads its recording."""
        assert self._nursery is not None
        page = None
        if self._page is not None:
            log = Home(self._state).events
            page = partial(self._page.run, node, log, self._nursery, self._call)
        async with running(page), self.answering(answers, node.context.observer):
            yield

    @asynccontextmanager
    async def answering(
        self, answers: Mapping[str, Query], observer: Observer
    ) -> AsyncIterator[None]:
        """Requests are served during the block.  answers: for the status socket."""
        assert self._nursery is not None
        is_starting = STARTING in answers
        self._answers = answers
        self._queries.pop(STARTING, None)
        self._queries.update({name: self._query for name in answers})
        if not self._has_socket:
            socket = Home(self._state).status_socket
            await start_status(self._nursery, socket, self._queries, observer)
            self._has_socket = True
        self._query_gate.open()
        if not (is_starting and self._has_had_agent):  # then calls wait for the next one
            self._call_gate.open()
        self._has_had_agent |= not is_starting
        try:
            yield
        finally:
            with trio.CancelScope(shield=True):
                await self.pause(0.0)

    async def pause(self, patience_s: float = FINISH_S) -> None:
        """Let the present requests end. Further ones wait for the next `answering`."""
        await self._call_gate.close(patience_s)
        await self._query_gate.close(patience_s)
        if self._page is not None:
            await self._page.pause(patience_s)

    def present_calls(self) -> "Calls | None":
        """Those that would serve a call now, if there has been one. Any thread can ask."""
        # The gate comes first, because it is closed whenever one agent replaces another.
        agent = self._agent if self._call_gate.is_open else None
        return None if agent is None else agent.parts.calls.built

    def start_call(self, name: str, body: object, deliver: _Deliver, origin: str = "") -> None:
        """Serve a call of this process. `deliver` gets its reply, also if the node stops."""

        async def call() -> object:
            return await self._agent.call(name, body, origin) if self._agent else UNAVAILABLE

        async def serve() -> None:
            reply = UNAVAILABLE
            try:
                reply = await self._call(call)
            finally:
                deliver(reply)

        if self._nursery is None or self._nursery.cancel_scope.cancel_called:
            deliver(UNAVAILABLE)
        else:
            self._nursery.start_soon(serve)

    async def _query(self, /, **request: object) -> object:
        async def answer() -> object:
            query = self._answers.get(str(request["get"]))
            if query is None:
                return {STARTING: True}
            return await call_query(query, request)

        if request["get"] == "call":
            return await self._call(answer)
        return await self._query_gate.serve(answer, {STARTING: True})

    async def _call(self, call: Callable[[], Awaitable[object]]) -> object:
        """If a model does not come as expected, only the first calls wait for it."""
        while True:
            reply = await self._call_gate.serve(call, UNAVAILABLE)
            first = _first_reply(reply)
            if first.get("lessons_missing") != 0:
                if "outside" in first and "lessons_missing" not in first:  # a model has answered
                    self._patient_until_s = math.inf
                return reply
            self._patient_until_s = min(self._patient_until_s, trio.current_time() + MODEL_S)
            if trio.current_time() >= self._patient_until_s:
                return reply
            await trio.sleep(RETRY_S)


def _first_reply(reply: object) -> Mapping[str, object]:
    """Also of a batch, and inside the answer of the status socket."""
    if isinstance(reply, dict):
        reply = reply.get("reply", reply)
    if isinstance(reply, list) and reply:
        reply = reply[0]
    return reply if isinstance(reply, dict) else {}


def open_page(config: NodeConfig) -> "OwnPage | None":
    """The page of this node, if it has one. Raises ConfigError if it needs a password."""
    if config.page is None:
        return None
    from gossipfl.monitoring.own_page import OwnPage  # other nodes do not load a web server

    return OwnPage(config)


def open_home_assistant(config: NodeConfig) -> "HomeAssistant | None":
    """The connection to Home Assistant, if there is one. Raises ConfigError or StateError."""
    if config.mqtt is None:
        return None
    from gossipfl.monitoring.home_assistant.publisher import HomeAssistant

    return HomeAssistant(config)
