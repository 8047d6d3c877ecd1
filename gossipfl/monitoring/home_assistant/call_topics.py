"""Takes the calls `predict` and `learn` from the broker, and publishes a reply to each."""

import json
import math
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import suppress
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


class CallTopics:
    """Those of one session.  topics: the name of the call for each."""

    def __init__(
        self,
        session: BrokerSession,
        node: ShownNode,
        call: Callable[[str, bytes], Awaitable[object]],
    ) -> None:
        self.topics = {f"{node.id.topics.prefix}/{name}": name for name in node.calls}
        self._session = session
        self._call = call
        self._arrived, self._waiting = trio.open_memory_channel[Published](math.inf)
        self._waiting_bytes = 0
        self._dropped = Counter[str]()
        self._skipped = 0

    def take(self, message: Published) -> None:
        """A retained message was answered before, and could undo a later correction."""
        if message.retained or not message.payload:
            return
        if self._waiting_bytes > WAITING_BYTES_MAX:
            self._dropped[message.topic] += 1
            return
        self._waiting_bytes += max(MESSAGE_BYTES, len(message.payload))
        self._arrived.send_nowait(message)

    async def run(self) -> None:
        """Reply in the order of arrival, until the session ends."""
        with suppress(Unreachable):
            async for message in self._waiting:
                reply = await self._call(self.topics[message.topic], message.payload)
                await self._reply(message.topic, reply)
                self._waiting_bytes -= max(MESSAGE_BYTES, len(message.payload))
                await self.report_losses()

    async def report_losses(self) -> None:
        """Say how many messages were too many or too long. Raises Unreachable."""
        for topic in self.topics:
            if count := self._dropped.pop(topic, 0):
                reason = f"{count} messages were dropped, because too many wait: send them again"
                await self._reply(topic, Refusal("", reason, HTTPStatus.TOO_MANY_REQUESTS).reply())
        if self._session.skipped > self._skipped:
            self._skipped = self._session.skipped
            reason = "a message was too long to be read: split it"
            for topic in self.topics:  # its topic was not read either
                refusal = Refusal("", reason, HTTPStatus.REQUEST_ENTITY_TOO_LARGE)
                await self._reply(topic, refusal.reply())

    async def _reply(self, topic: str, reply: object) -> None:
        await self._session.post(publish(f"{topic}/reply", json.dumps(reply).encode()))
