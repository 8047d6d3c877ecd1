"""Turns the messages of a broker into calls of a sink. It has no I/O."""

from collections.abc import Collection, Iterable
from typing import Final

from gossipfl.sources.live.driver import Inherited, Sink
from gossipfl.sources.mqtt.availability import Availabilities
from gossipfl.sources.mqtt.columns import OFFLINE_MAX, Column, Columns
from gossipfl.sources.mqtt.describer import Describer
from gossipfl.sources.mqtt.directory import Directory, Topic
from gossipfl.sources.mqtt.inherited import Inheritance
from gossipfl.sources.mqtt.payloads import read_status
from gossipfl.sources.mqtt.topics import TOPIC_MAX
from gossipfl.sources.mqtt.values import Values, sample_payload
from gossipfl.sources.mqtt.wishes import Wishes

_WORDS: Final = {
    **dict.fromkeys((b"1", b"true", b"connected", b"available"), True),
    **dict.fromkeys((b"0", b"false", b"disconnected", b"unavailable", b"not connected"), False),
}


class Decoder:
    """Turns MQTT messages into readings, availability and descriptions of devices.

    Columns are named only by topics and keys, so a later description does not rename them.

    related: topics to subscribe to beside the filter. The list only grows.
    """

    def __init__(self, sink: Sink, pattern: str = "#", wishes: Wishes | None = None) -> None:
        """pattern: the filter of the topics with readings."""
        self.sink = sink
        self.wishes = wishes or Wishes()
        self._directory = Directory(sink, pattern, self.wishes)
        self._columns, self.related = self._directory.columns, self._directory.related
        self._wills = Wills(self._columns)
        self._availability = Availabilities(self._columns.set_online)
        self._values = Values(self._directory, self._availability)
        self._describer = Describer(self._directory, self._availability)
        self.is_heard = False

    def inherit(self, values: Iterable[Inherited]) -> None:
        """Call it before the first message."""
        self._columns.inheritance = Inheritance(values)
        self._directory.relate(self._columns.inheritance.related)

    def take(self, topic: str, payload: bytes, retained: bool, now_s: float = 0.0) -> None:
        """One message. Retained values reach the sink with `settle`."""
        self.advance(now_s)
        if topic in self._availability:
            self._availability.take(topic, payload)
        known = self._directory.topics.get(topic)
        if known is None:
            known = self._route(topic, payload, retained, now_s)
        scope = known if isinstance(known, str) else known.route.status
        is_online = read_status(payload, is_certain=False) if scope else None
        if is_online is not None:
            self._availability.set_online(scope, is_online)
        elif scope:
            own = () if isinstance(known, str) else known.columns.values()
            self._wills.take(topic, scope, payload, retained, own)
        if isinstance(known, Topic) and (is_online is None or (is_online and payload[:1] == b"{")):
            self._values.take(known, payload, retained, now_s)

    def knows(self, topic: str) -> bool:
        """Whether its route is remembered. Those with a status or descriptions never are."""
        return topic in self._directory.topics

    def advance(self, now_s: float) -> None:
        """Time has passed, perhaps without a message."""
        self._columns.advance(now_s)

    def note_command(self, topic: str) -> None:
        """The messages in this topic are no readings."""
        self._directory.commands.add(topic)

    def settle(self) -> None:
        """The broker has sent what it retains."""
        self._columns.settle()

    def reconnected(self) -> None:
        """Descriptions stay, because a broker can lose them when it restarts."""
        self._columns.forget_values()
        self._availability.forget_states()

    def say_once(self, limit: str, sentence: str) -> None:
        self._directory.say_once(limit, sentence)

    def _route(self, topic: str, payload: bytes, retained: bool, now_s: float) -> Topic | str:
        """The topic if it is read. Otherwise the device that it tells the availability of, or "".

        Topics with a status or descriptions are handled here, and not remembered.
        """
        directory = self._directory
        is_inside = bool(directory.filter.fullmatch(topic))
        self.is_heard |= is_inside
        if len(topic) > TOPIC_MAX:
            reason = f"a topic of more than {TOPIC_MAX} characters"
            self.sink.leave_out(topic[:TOPIC_MAX], reason)
            self.say_once(reason, f"{topic[:60]}... is left out: {reason}; shorten it")
            return ""
        if self._availability.has_only_status(topic):
            return ""
        route = directory.find_route(topic)
        if not route.has_values:
            is_online = read_status(payload, is_certain=True) if route.status else None
            if is_online is not None:
                if is_online and not retained:
                    directory.router.note_start(topic, self._columns.is_down(route.status), now_s)
                self._availability.set_online(route.status, is_online)
            if route.descriptions is not None:
                self._describer.take(topic, route, payload, retained)
            return ""
        known: Topic | str = route.status
        if is_inside and route.reason:
            self.sink.leave_out(route.name, route.reason, sample_payload(payload))
        elif is_inside and directory.wants(topic, route, directory.places.get(topic, ())):
            known = Topic(topic, route)
            directory.relate(route.related)
        directory.remember(topic, known)
        return known


class Wills:
    """Finds last wills that look like readings, such as `0` in `X/status`.

    Treats a topic as a last will until it behaves like a reading: it has another value, repeats
    its will, or its device has reported in between. From then on it is always a reading.
    """

    def __init__(self, columns: Columns) -> None:
        self._columns = columns
        # Topic -> whether it has last said "online". None: it is a reading.
        self._said: dict[str, bool | None] = {}

    def take(
        self, topic: str, scope: str, payload: bytes, retained: bool, own: Collection[Column]
    ) -> None:
        """own: the columns of the topic."""
        said = self._said
        before = said.get(topic)
        if before is None and (topic in said or len(said) >= OFFLINE_MAX):
            return
        word = payload[:20].strip(b'" \r\n\0').lower()
        # In `X/connected`, 2 means that the hardware is connected too.
        now = True if word == b"2" and topic.endswith("connected") else _WORDS.get(word)
        if before is None and word in (b"0", b"false"):
            return  # 0 is also the code for "no fault"
        is_reading = before is False and (not now or self._columns.has_readings(scope, own))
        said[topic] = None if is_reading and not retained else now
        if said[topic] is False or before is False:
            self._columns.set_online(scope, said[topic] is not False)
