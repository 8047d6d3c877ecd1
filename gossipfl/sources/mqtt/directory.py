"""What is known of each topic of a broker: its route, and the columns of its values."""

import re
from collections.abc import Sequence
from typing import Final

from attrs import define, evolve, field

from gossipfl.data.records.documents.leaves import Rules, joined
from gossipfl.sources.live.driver import Sink, TopicName
from gossipfl.sources.mqtt.columns import COLUMNS_MAX, Column, Columns
from gossipfl.sources.mqtt.families.router import Router
from gossipfl.sources.mqtt.route import (
    COMMAND,
    Route,
    dotted,
    skipped,
)
from gossipfl.sources.mqtt.topics import TOPIC_MAX, beginnings, compile_filter, is_topic
from gossipfl.sources.mqtt.wishes import Wishes

# Topics whose route is remembered. Beyond it, routes are found again.
TOPICS_MAX: Final = 50_000
# Decoded topics that can gather without a sensor of the node. Each takes 4 to 7 kB.
UNNEEDED_MAX: Final = 1000
# Topics with a status or descriptions that are subscribed to one by one.
RELATED_MAX: Final = 2000
# Topics of one column that can name it.
SHARED_MAX: Final = 4
# Last levels that add nothing to a name.
OWN_LEVEL: Final = re.compile(r"/(?:value|state)$")


@define(eq=False)
class Topic:
    """One whose values are used.

    rules: made with the first message that is more than a number.
    parents: the keys that have had keys below them.
    skipped: the keys that are known to be left out.
    latest: its last document, whether that was old, and its time.
    is_bad: the topic beside it reports a bad quality.
    texts: the number of its payloads that were text, or -1 if it is binary.
    """

    text: str
    route: Route
    rules: Rules | None = None
    columns: dict[str, Column] = field(factory=dict)
    parents: set[str] = field(factory=set)
    skipped: frozenset[str] = frozenset()
    latest: tuple[object, bool, float] | None = None
    is_bad: bool = False
    texts: int = 0


class Directory:
    """topics: an unused one costs only its key. Its text is `Route.status`.

    places: the names of its device and area, for each topic that has been described.
    commands: the topics whose messages are no readings.  related: see `Decoder`.
    """

    def __init__(self, sink: Sink, pattern: str, wishes: Wishes) -> None:
        self.sink = sink
        self.filter = compile_filter(pattern)
        self.wishes = wishes
        self.columns, self.router = Columns(sink, wishes.keeps), Router()
        self.topics: dict[str, Topic | str] = {}
        self.places: dict[str, tuple[str, ...]] = {}
        # By topic and key: the columns whose template edits a text.
        self.edited: dict[str, dict[str, Column]] = {}
        self.commands: set[str] = set()
        self.related: dict[str, None] = {}
        self._said: set[str] = set()
        self._decoded = 0  # new topics since `_forget_unneeded`

    def say_once(self, limit: str, sentence: str) -> None:
        if limit not in self._said and len(self._said) < 100:
            self._said.add(limit)
            self.sink.warn(sentence)

    def find_route(self, topic: str) -> Route:
        bridges = self.router.bridges
        route = self.router.route(topic)
        if bridges != self.router.bridges:  # earlier topics can belong to the new one
            base = topic.rpartition("/bridge/")[0] + "/"
            for earlier in [each for each in self.topics if each.startswith(base)]:
                for column in self.forget(earlier):
                    column.is_decided = False
        if topic in self.commands:
            route = skipped([topic], COMMAND)
        if self.wishes.keeps(topic) and route.reason:
            return Route(name=dotted(topic.split("/")))
        return route

    def forget(self, topic: str) -> list[Column]:
        """Its route is found again with its next message. Returns the columns that it has had."""
        known = self.topics.pop(topic, None)
        columns = known.columns.values() if isinstance(known, Topic) else ()
        return [column for column in columns if column.owner in (topic, OWN_LEVEL.sub("", topic))]

    def remember(self, topic: str, known: Topic | str) -> None:
        """Makes room first, so that topics which pass, such as those of beacons, leave nothing."""
        self._decoded += isinstance(known, Topic)
        is_full = len(self.topics) >= TOPICS_MAX
        if is_full:
            self.say_once("topics", f"more than {TOPICS_MAX} topics; give a narrower filter")
        if is_full or self._decoded > UNNEEDED_MAX:
            self._forget_unneeded(also_skipped=is_full)
        self.topics[topic] = known

    def _forget_unneeded(self, *, also_skipped: bool) -> None:
        """also_skipped: whether to forget the topics that are not decoded, which cost little."""
        self._decoded = 0
        spared = set[Column]()
        for topic, known in [*self.topics.items()]:
            columns = known.columns.values() if isinstance(known, Topic) else ()
            if any(map(self.columns.is_needed, columns)):
                spared.update(columns)
            elif also_skipped or isinstance(known, Topic):
                del self.topics[topic]
        self.columns.forget_unneeded(spared)

    def wants(self, topic: str, route: Route, places: Sequence[str]) -> bool:
        return not route.name or self.sink.wants(route.name, (*places, TopicName(topic)))

    def relate(self, topics: Sequence[str], *, again: bool = False) -> None:
        """again: its retained message may have passed unread. A subscription repeats it."""
        for topic in topics:
            if is_topic(topic) and (again or not self.filter.fullmatch(topic)):
                if len(self.related) < RELATED_MAX:
                    self.related[topic] = None
                elif topic not in self.related:
                    sentence = "some devices lack their status and units; use the filter #"
                    self.say_once("related", f"more than {RELATED_MAX} subscriptions: {sentence}")

    def column(self, topic: str, route: Route, key: str, owner: str = "") -> Column | None:
        """If another topic has its short name, it has all levels of its own topic in the name."""
        owner = route.owner or owner or OWN_LEVEL.sub("", topic)
        name = joined(route.name, key) or "value"
        column = self.columns.find(name, owner)
        full = joined(topic.replace("/", "."), key)
        if full == name and column is not None and column.owner != owner and owner.endswith("/"):
            full += "_2"
        if column is not None and column.owner != owner and full != name:
            self.say_once(name, f"two topics give the name {name}, so that of {topic} is {full}")
            column = self.columns.find(full, owner)
        if column is None:
            remedy = "give a narrower filter, or select some with ?only=NAMES"
            self.say_once("columns", f"more than {COLUMNS_MAX} different values; {remedy}")
            return None
        column.related = route.related
        topics = dict.fromkeys((*column.sensor.topics, joined(topic, key)[: 2 * TOPIC_MAX]))
        column.sensor = evolve(column.sensor, topics=tuple(topics)[:SHARED_MAX])
        self.columns.watch(column, beginnings(topic) if route.scopes is None else route.scopes)
        return column


def is_used(known: Topic | str | None) -> bool:
    return isinstance(known, Topic) and bool(known.columns)
