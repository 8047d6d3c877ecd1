"""Sends the messages about alarms to a web server or a notification service of the owner."""

import json
import re
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from pathlib import Path
from typing import Any, Final, Protocol

import trio

from gossipfl.errors import ConfigError, Unreachable
from gossipfl.fleet.alarm_rules.services import encode
from gossipfl.monitoring.alarms.link import address_key
from gossipfl.runtime.lasting_work import LastingWork
from gossipfl.runtime.observer import Observer
from gossipfl.transports.web.client import WebClient
from gossipfl.transports.web.posting import parse_url, post

# Messages that wait while the server cannot be reached. The oldest are dropped.
WAITING_MAX: Final = 1000
# Of many waiting messages, only every so many sent ones are noted, because each note stores all.
NOTED: Final = 20
# Seconds that one attempt may take, and those before the next one: at first, and at most.
POST_S: Final = 20.0
PAUSE_S: Final = 5.0
PAUSE_MAX_S: Final = 600.0
# Seconds after which a message is given up. Until then, the owner can correct the server.
KEPT_S: Final = 86_400.0
OUTAGE_ADVICE: Final = (
    "`gossipfl alarm test` checks the address. The node repeats a message for a day. "
    "This problem lasts until one arrives, or the node restarts."
)
# Unix time and JSON text.
Message = tuple[float, bytes]
_OF_APPRISE: Final = re.compile(r"(?!https?:)[a-z0-9]{1,32}://", re.IGNORECASE)
_REMEDIES: Final = {
    400: "it may need another format: use its address for Apprise",
    401: "check the token or the password in the address",
    403: "check the token or the password in the address",
    404: "check the path in the address",
    405: "let it accept the method POST",
    429: "it limits the number of messages",
}


class Service(Protocol):
    """name: the part of its address that is no secret."""

    name: str

    async def send(self, message: Mapping[str, Any]) -> str:
        """One attempt. Returns why it failed, without secrets, or ""."""


class WebService:
    """A server that gets JSON documents."""

    def __init__(self, url: str, authority: Path | None) -> None:
        """Raises ConfigError if the address or the authorities are invalid."""
        self._url = parse_url(url)
        self._client = WebClient(authority)
        self.name = self._url.host

    async def send(self, message: Mapping[str, Any]) -> str:
        place = self._url.place
        document, headers = encode(message, place.host, place.target)
        try:
            with trio.fail_after(POST_S):
                status = await post(self._client, self._url, document, headers)
        except trio.TooSlowError:
            return f"no answer within {POST_S:g} s"
        except (Unreachable, ConfigError) as error:
            return str(error)
        if 300 <= status < 400:
            return f"it redirects (status {status}): use the address that it redirects to"
        remedy = f": {_REMEDIES[status]}" if status in _REMEDIES else ""
        return "" if 200 <= status < 300 else f"it answers with status {status}{remedy}"


class Hook:
    """Sends messages to one service in their order, each until it is accepted.

    name: for events.  key: tells addresses apart in the store, without their secrets.
    receivers: the names of those that have this address.
    waiting: the messages that have not been sent, the oldest first.
    """

    def __init__(self, url: str, authority: Path | None) -> None:
        """Raises ConfigError if the address or the authorities are invalid."""
        self.service: Service
        if _OF_APPRISE.match(url):
            from gossipfl.monitoring.alarms.apprise_service import AppriseService

            self.service = AppriseService(url)
        else:
            self.service = WebService(url, authority)
        self.name, self.key = self.service.name, address_key(url)
        self.receivers: set[str] = set()
        self.waiting: deque[Message] = deque(maxlen=WAITING_MAX)
        self._has_messages = trio.Event()

    def put(self, messages: Iterable[Message]) -> None:
        """Send these after all others."""
        self.waiting.extend(messages)
        self._has_messages.set()

    async def run(
        self,
        observer: Observer,
        clock: Callable[[], float],
        note_sent: Callable[[], None],
        work: LastingWork | None = None,
    ) -> None:
        """Send until cancelled.

        clock: Unix time.  note_sent: called when fewer messages wait than before.
        work: lets an attempt outlive this call. The next call then takes its result.
        """
        try:
            await self._send_all(observer, clock, note_sent, work)
        finally:
            if self.waiting:  # the last note can list messages that have been sent since
                note_sent()

    async def _send_all(
        self,
        observer: Observer,
        clock: Callable[[], float],
        note_sent: Callable[[], None],
        work: LastingWork | None,
    ) -> None:
        pause_s = PAUSE_S
        reported = ""
        outage = f"alarm address {self.key}"
        while True:
            while not self.waiting:
                self._has_messages = trio.Event()
                await self._has_messages.wait()
            message = time_s, document = self.waiting[0]
            send = partial(self.service.send, json.loads(document))
            if work is None:
                reason = await send()
            else:
                reason = await work.complete(f"alarm address {self.key}", send, document)
            observer.outages.pop(outage, None)
            if reason:
                problem = f"{self.name} did not get the last message about an alarm: {reason}."
                observer.outages[outage] = problem, OUTAGE_ADVICE
            if reason and reason != reported:  # once for each reason, not for each attempt
                observer.emit("alarm.unsent", host=self.name, reason=reason)
            reported = reason
            if reason and clock() - time_s < KEPT_S:
                await trio.sleep(pause_s)
                pause_s = min(2 * pause_s, PAUSE_MAX_S)
                continue
            if not reason:
                observer.emit("alarm.sent", host=self.name)
            pause_s = PAUSE_S
            if self.waiting and self.waiting[0] is message:  # else it was dropped for newer ones
                self.waiting.popleft()
            if len(self.waiting) % NOTED == 0:
                note_sent()
