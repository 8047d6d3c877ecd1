"""Takes the calls `predict` and `learn` from the broker, and publishes a reply to each."""

import json
import math
from collections import Counter
from collections.abc import Awaitable, Callable
from http import HTTPStatus
from typing import Final

import trio

from gossipfl.errors import Unreachable
from gossipfl.jobs.calls.limits import Refusal
from gossipfl.monitoring.home_assistant.shown import ShownNode
from gossipfl.protocol.devices.mqtt import Published, publish
from gossipfl.runtime.mqtt.session import BrokerSession

# Bytes of the messages that wait. Each counts with at least the second number.
WAITING_BYTES_MAX: Final = 2 * 2**20
MESSAGE_BYTES: Final = 256
Call = Callable[[str, bytes], Awaitable[object]]


class CallTopics:
    """It outlives sessions, so the calls that wait are also served when the broker has gone.

    topics: the name of the call for each.
    """

    def __init__(self, warn: Callable[[str], None]) -> None:
        """warn: takes a sentence about calls that were lost."""
        self.topics: dict[str, str] = {}
        self._warn = warn
        self._session: BrokerSession | None = None
        self._arrived, self._waiting = trio.open_memory_channel[tuple[str, Published]](math.inf)
        self._waiting_bytes = 0
        self._unserved = 0
        self._dropped = Counter[str]()  # since the last reply about them
        self._unlogged = 0  # of the dropped ones
        self._unanswered = 0
        self._skipped = 0

    def begin_session(self, session: BrokerSession, node: ShownNode) -> None:
        self.topics = {f"{node.id.topics.prefix}/{name}": name for name in node.calls}
        self._session = session
        self._skipped = 0

    def take(self, message: Published) -> None:
        """A retained message was answered before, and could undo a later correction."""
        if message.retained or not message.payload:
            return
        if self._waiting_bytes > WAITING_BYTES_MAX:
            self._dropped[message.topic] += 1
            self._unlogged += 1
            return
        self._waiting_bytes += max(MESSAGE_BYTES, len(message.payload))
        self._unserved += 1
        self._arrived.send_nowait((self.topics[message.topic], message))

    async def run(self, call: Call) -> None:
        """Reply in the order of arrival, until cancelled."""
        try:
            async for name, message in self._waiting:
                reply = await call(name, message.payload)
                self._unserved -= 1
                self._waiting_bytes -= max(MESSAGE_BYTES, len(message.payload))
                if not await self._reply(message.topic, reply):
                    self._unanswered += 1
                await self.report_losses()
                if not self._unserved:
                    self._log_losses()
        finally:
            self._log_losses()

    async def report_losses(self) -> None:
        """Tell the callers how many messages were too many or too long."""
        for topic in self.topics:
            if count := self._dropped.pop(topic, 0):
                reason = f"{count} messages were dropped, because too many wait: send them again"
                await self._reply(topic, Refusal("", reason, HTTPStatus.TOO_MANY_REQUESTS).reply())
        if self._session is not None and self._session.skipped > self._skipped:
            self._skipped = self._session.skipped
            reason = "a message was too long to be read: split it"
            for topic in self.topics:  # its topic was not read either
                refusal = Refusal("", reason, HTTPStatus.REQUEST_ENTITY_TOO_LARGE)
                await self._reply(topic, refusal.reply())

    def _log_losses(self) -> None:
        """Many senders read no replies."""
        losses = (
            (self._unlogged, "were dropped, because too many waited: send them again"),
            (self._unserved, "were dropped, because the node stops: send them again"),
            (self._unanswered, "were served, but got no reply, because the broker had gone"),
        )
        for count, fate in losses:
            if count:
                self._warn(f"{count:,} calls by MQTT {fate}")
        self._unlogged = 0
        self._unanswered = 0

    async def _reply(self, topic: str, reply: object) -> bool:
        """Returns whether a session has taken it."""
        assert self._session is not None
        try:
            await self._session.post(publish(f"{topic}/reply", json.dumps(reply).encode()))
        except Unreachable:
            return False
        return True
