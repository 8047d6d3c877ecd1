"""One connection to Home Assistant: login, requests with their answers, events and pings.

https://developers.home-assistant.io/docs/api/websocket
"""

import json
import re
from collections import deque
from collections.abc import Callable
from typing import Any, Final, NoReturn

import trio
from attrs import define, field
from wsproto import ConnectionType, WSConnection, events
from wsproto.utilities import ProtocolError

from gossipfl.errors import RemoteProtocolError, Unreachable
from gossipfl.transports.tcp import GONE, Stream, reason_of, send_all
from gossipfl.transports.web.address import WebAddress
from gossipfl.transports.web.websocket import SWITCHED, USER_AGENT

Message = dict[str, Any]

# The states of 5,000 entities take about 3 MB. Some entities carry whole programme guides.
MESSAGE_CHARACTERS_MAX: Final = 32 * 2**20
# Seconds of silence before a ping, and further seconds until the connection counts as dead.
PING_S: Final = 20.0
PONG_S: Final = 20.0
# Errors of an `Answer` beside Home Assistant's own codes.
TOO_LARGE: Final = "too_large"
TIMEOUT: Final = "timeout"
NOT_HOME_ASSISTANT: Final = (
    "the server is not Home Assistant; check host, port and path, as in homeassistant://HOST:8123"
)
_CLOSED: Final = "Home Assistant closed the connection; it may be restarting"
_READ_BYTES: Final = 65_536
_START_CHARACTERS: Final = 64
_RESULT: Final = re.compile(r'\{\s*"id":\s*([0-9]{1,15}),\s*"type":\s*"result"')


@define
class Answer:
    """error: "" after success."""

    arrived: trio.Event = field(factory=trio.Event)
    result: Any = None
    error: str = TIMEOUT

    async def within(self, seconds: float) -> Answer:
        with trio.move_on_after(seconds):
            await self.arrived.wait()
        return self


class Connection:
    """Call `upgrade` and `log_in`. Then `receive` has to run while requests are sent.

    All methods raise PeerError.
    """

    def __init__(self, stream: Stream) -> None:
        self._stream = stream
        self._socket = WSConnection(ConnectionType.CLIENT)
        self._sending = trio.StrictFIFOLock()
        self._events = deque[events.Event]()
        self._last_id = 0
        self._waiting: dict[int, Answer] = {}
        self._heard_s = trio.current_time()

    async def upgrade(self, place: WebAddress) -> int | None:
        """Request the WebSocket. Returns the HTTP status, or None if the answer is not HTTP."""
        await self._send(events.Request(place.authority, place.target, extra_headers=[USER_AGENT]))
        try:
            answer = await self._next_event()
        except Unreachable, RemoteProtocolError:
            return None
        return answer.status_code if isinstance(answer, events.RejectConnection) else SWITCHED

    async def log_in(self, token: str) -> bool:
        """Whether the token is accepted. Only a server that greets like Home Assistant gets it."""
        if (await self._next_message()).get("type") != "auth_required":
            raise RemoteProtocolError(NOT_HOME_ASSISTANT)
        await self._send(events.TextMessage(json.dumps({"type": "auth", "access_token": token})))
        verdict = (await self._next_message()).get("type")
        if verdict not in ("auth_ok", "auth_invalid"):
            raise RemoteProtocolError(NOT_HOME_ASSISTANT)
        return bool(verdict == "auth_ok")

    async def request(self, kind: str, **arguments: object) -> Answer:
        """Send a request, without waiting for its answer."""
        # Ids have to arrive in ascending order. The lock of `_send` is first in, first out.
        self._last_id += 1
        answer = Answer()
        if kind != "ping":
            self._waiting[self._last_id] = answer
        text = json.dumps({"id": self._last_id, "type": kind, **arguments})
        await self._send(events.TextMessage(text))
        return answer

    async def receive(self, on_event: Callable[[Message], None]) -> NoReturn:
        """Deliver answers and events until the connection fails."""
        while True:
            message = await self._next_message()
            kind = message.get("type")
            number = message.get("id")
            if kind == "event":
                on_event(as_mapping(message.get("event")))
            elif kind == "result" and isinstance(number, int) and number in self._waiting:
                answer = self._waiting.pop(number)
                code = str(as_mapping(message.get("error")).get("code") or "error")[:40]
                answer.result = message.get("result")
                answer.error = "" if message.get("success") is True else code
                answer.arrived.set()
                del answer
            del message  # it can be large, and the next one can take long

    async def keep_alive(self) -> NoReturn:
        """Send pings while nothing arrives. Raises Unreachable when they stay unanswered."""
        while True:
            heard_s = self._heard_s
            await trio.sleep_until(heard_s + PING_S)
            if self._heard_s == heard_s:
                with trio.move_on_after(PONG_S):
                    await self.request("ping")
                    await trio.sleep_forever()
                if self._heard_s == heard_s:
                    raise Unreachable(
                        "Home Assistant no longer answers; check that it runs, and the network"
                    )

    async def _send(self, event: events.Event) -> None:
        async with self._sending:
            try:
                await send_all(self._stream, self._socket.send(event))
            except (*GONE, ProtocolError):
                raise Unreachable(_CLOSED) from None

    async def _next_message(self) -> Message:
        """A message above the limit is skipped, and fails only the request that it answers."""
        parts = list[str]()
        size = 0
        while True:
            match event := await self._next_event():
                case events.TextMessage():
                    size += len(event.data)
                    parts.append(event.data)
                    if size > MESSAGE_CHARACTERS_MAX:
                        parts = ["".join(parts[:_START_CHARACTERS])[:_START_CHARACTERS]]
                    if event.message_finished:
                        break
                case events.Ping():
                    await self._send(event.response())
                case events.Pong():
                    pass
                case events.CloseConnection():
                    raise Unreachable(_CLOSED)
                case _:
                    raise RemoteProtocolError(NOT_HOME_ASSISTANT)
        if size > MESSAGE_CHARACTERS_MAX:
            found = _RESULT.match(parts[0])
            failed = {"type": "result", "error": {"code": TOO_LARGE}}
            return failed | {"id": int(found[1])} if found else {}
        try:
            return as_mapping(json.loads("".join(parts)))
        except ValueError, RecursionError:
            raise RemoteProtocolError(NOT_HOME_ASSISTANT) from None

    async def _next_event(self) -> events.Event:
        while not self._events:
            try:
                data = await self._stream.read(_READ_BYTES)
                if not data:
                    raise Unreachable(_CLOSED)
                self._heard_s = trio.current_time()
                self._socket.receive_data(data)
                self._events.extend(self._socket.events())
            except GONE as error:
                raise Unreachable(f"the connection is lost: {reason_of(error)}") from None
            except ProtocolError, UnicodeError:
                raise RemoteProtocolError(NOT_HOME_ASSISTANT) from None
        return self._events.popleft()


def as_mapping(value: object) -> Message:
    """A JSON object as it is, and anything else as an empty one."""
    return value if isinstance(value, dict) else {}


def as_mappings(value: object) -> list[Message]:
    """The objects in a JSON list."""
    return [each for each in value if isinstance(each, dict)] if isinstance(value, list) else []


def as_text(value: object) -> str:
    """A JSON string, cut to Home Assistant's limit for ids and states, or else ""."""
    return value[:255] if isinstance(value, str) else ""
