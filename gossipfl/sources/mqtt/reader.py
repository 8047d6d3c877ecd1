"""Reads one session with a broker: its subscriptions, its retained messages, and its faults."""

import time
from collections import OrderedDict
from typing import Final

import trio

from gossipfl.errors import Unreachable, Untrusted
from gossipfl.protocol.devices.mqtt import Published
from gossipfl.runtime.mqtt.session import BrokerSession
from gossipfl.sources.live.driver import Backlog
from gossipfl.sources.mqtt import discovery
from gossipfl.sources.mqtt.decoder import Decoder
from gossipfl.sources.mqtt.requests import Requests
from gossipfl.sources.mqtt.topics import compile_filter

# The list of devices of a large Zigbee network takes megabytes.
PACKET_BYTES_MAX: Final = 4 * 2**20
# Seconds without a retained message after which the broker has sent all, and at most.
SETTLE_S = 0.2
SETTLE_MAX_S = 10.0
# Seconds after each SETTLE_S in which waiting messages of new topics are decoded.
CATCH_UP_S: Final = 0.25
# Seconds after which a filter without any message is reported.
SILENT_S: Final = 5.0
SUBSCRIBE_S: Final = 15.0
# The rate is reported if decoding takes more than this share of a span of seconds.
BUSY_SHARE = 0.5
BUSY_S = 10.0
_TOO_FAST: Final = Backlog(
    "messages arrive about as fast as this device can read them, and the broker drops those that "
    "wait too long; give a narrower filter"
)
# More new topics than this within a span of seconds are a flood.
FLOOD = 1000
FLOOD_S = 10.0
# Beyond these numbers of messages and of their bytes, the oldest are decoded at once.
WAITING_MAX: Final = 50_000
BYTES_MAX: Final = 8 * 2**20


class Reader:
    def __init__(
        self, session: BrokerSession, decoder: Decoder, pattern: str, requests: Requests
    ) -> None:
        self._requests = requests
        self._session = session
        self._decoder = decoder
        self._pattern = pattern
        self._retained = 0
        self._busy_s = 0.0
        self._subscribed = 0
        self._newcomers = Newcomers(decoder)

    async def subscribe(self) -> None:
        """Raises PeerError."""
        remedy = "permit it in the broker's ACL, or name permitted topics: mqtt://HOST/TOPIC/#"
        try:
            with trio.fail_after(SUBSCRIBE_S):
                is_granted = await self._session.subscribe_first(self._pattern, self.take)
        except trio.TooSlowError, Unreachable:
            sentence = f"the broker does not confirm the subscription to {self._pattern}"
            raise Unreachable(f"{sentence}; {remedy}") from None
        if not is_granted:
            raise Untrusted(f"the broker refuses the subscription to {self._pattern}; {remedy}")

    def take(self, message: Published) -> None:
        now_s = time.monotonic()
        self._retained += message.retained
        self._requests.note(message.topic, is_answer=not message.retained)
        self._newcomers.take(message.topic, message.payload, message.retained, now_s)
        self._busy_s += time.monotonic() - now_s

    async def watch(self, may_subscribe: bool) -> None:
        """Subscribes to related topics, ends the retained messages, and reports faults."""
        decoder = self._decoder
        session = self._session
        began_s = settled_s = measured_s = trio.current_time()
        try:
            for pattern in (*discovery.FILTERS, *self._requests.related) if may_subscribe else ():
                if not compile_filter(self._pattern).fullmatch(pattern):
                    await session.subscribe(pattern)
            while True:
                retained = self._retained
                await trio.sleep(SETTLE_S)
                self._catch_up()
                decoder.advance(time.monotonic())
                now_s = trio.current_time()
                is_new = may_subscribe and await self._relate()
                is_quiet = retained == self._retained and not is_new and not session.is_waiting
                if is_quiet or now_s - settled_s > SETTLE_MAX_S:
                    decoder.settle()
                    settled_s = now_s
                if now_s - measured_s >= BUSY_S:
                    if self._busy_s > BUSY_SHARE * (now_s - measured_s):
                        decoder.say_once("rate", _TOO_FAST)
                    self._busy_s = 0.0
                    measured_s = now_s
                self._report(now_s - began_s, is_limited=not may_subscribe or bool(session.refused))
        except Unreachable:
            pass  # `session.run` returns the reason

    def _catch_up(self) -> None:
        began_s = time.monotonic()
        while self._newcomers and (now_s := time.monotonic()) - began_s < CATCH_UP_S:
            self._newcomers.decode_oldest(now_s)
        self._busy_s += time.monotonic() - began_s

    async def _relate(self) -> bool:
        """Whether there are new topics to subscribe to."""
        related = self._decoder.related
        new = list(related)[self._subscribed :] if len(related) > self._subscribed else []
        self._subscribed += len(new)
        for topic in new:
            await self._session.subscribe(topic)
        return bool(new)

    def _report(self, age_s: float, *, is_limited: bool) -> None:
        say_once = self._decoder.say_once
        pattern = self._pattern
        if is_limited:
            say_once(
                "refused",
                "the broker refuses topics beside the filter, so units and offline devices can be "
                "missed; permit homeassistant/# and the devices' status topics in its ACL",
            )
        if self._session.skipped:
            size = f"{PACKET_BYTES_MAX >> 20} MB"
            say_once("packet", f"a message of more than {size} is skipped; give a narrower filter")
        for sentence, applies in self._decoder.wishes.sentences():
            if not applies:
                self._decoder.sink.withdraw(sentence)
            elif age_s >= SILENT_S and self._decoder.is_heard:
                self._decoder.sink.warn(sentence)
        if age_s >= SILENT_S and not self._decoder.is_heard:
            remedy = "name the topics that its ACL permits: mqtt://HOST/TOPIC/#"
            if pattern != "#":
                remedy = "check the spelling and the case, and the broker's ACL"
                remedy += "" if pattern.endswith("#") else f"; topics below it need {pattern}/#"
            say_once(
                "silent",
                f"nothing has arrived for {pattern} yet. If sensors have reported, {remedy}",
            )


class Newcomers:
    """Lets the messages of known topics overtake a flood of new ones, which are slow to decode.

    The messages of one topic keep their order. Those that wait end with the connection.
    """

    def __init__(self, decoder: Decoder) -> None:
        self._decoder = decoder
        self._waiting = OrderedDict[str, bytes]()
        self._count = 0
        self._since_s = 0.0
        self._bytes = 0

    def __len__(self) -> int:
        return len(self._waiting)

    def take(self, topic: str, payload: bytes, retained: bool, now_s: float) -> None:
        """A topic that sends again is a sensor at work, so it waits no longer."""
        if topic in self._waiting:
            self._decode(topic, now_s)
        elif not retained and not self._decoder.knows(topic) and self._is_flood(now_s):
            self._waiting[topic] = payload
            self._bytes += len(topic) + len(payload)
            while len(self._waiting) > WAITING_MAX or self._bytes > BYTES_MAX:
                self.decode_oldest(now_s)
            return
        self._decoder.take(topic, payload, retained, now_s)

    def decode_oldest(self, now_s: float) -> None:
        self._decode(next(iter(self._waiting)), now_s)

    def _decode(self, topic: str, now_s: float) -> None:
        payload = self._waiting.pop(topic)
        self._bytes -= len(topic) + len(payload)
        self._decoder.take(topic, payload, False, now_s)

    def _is_flood(self, now_s: float) -> bool:
        if now_s - self._since_s > FLOOD_S:
            self._count = 0
            self._since_s = now_s
        self._count += 1
        return bool(self._waiting) or self._count > FLOOD
