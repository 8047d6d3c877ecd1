"""Turns the messages of a broker into calls of a sink. It has no I/O."""

import re
import time
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any, Final

import attrs
from attrs import define, field

from gossipfl.data.records.documents.identities import Identities
from gossipfl.data.records.documents.layouts import is_bad_quality
from gossipfl.data.records.documents.leaves import TOO_MANY, Leaves, Rules, flatten, joined
from gossipfl.data.records.documents.loading import TOO_DEEP
from gossipfl.data.records.keys import why_no_reading
from gossipfl.data.records.values import LeftOut, Quantity, read_value, sample_of
from gossipfl.sources.live.driver import Sink
from gossipfl.sources.mqtt.availability import Availabilities
from gossipfl.sources.mqtt.columns import BAD_QUALITY, COLUMNS_MAX, Column, Columns
from gossipfl.sources.mqtt.families.router import Router
from gossipfl.sources.mqtt.payloads import (
    BINARY,
    TOO_LONG,
    read_binary,
    read_payload,
    read_status,
    read_text,
)
from gossipfl.sources.mqtt.route import (
    COMMAND,
    Availability,
    Description,
    Route,
    dotted,
    skipped,
)
from gossipfl.sources.mqtt.templates import JsonPath
from gossipfl.sources.mqtt.texts import Opener
from gossipfl.sources.mqtt.topics import TOPIC_MAX, beginnings, compile_filter, is_topic
from gossipfl.sources.mqtt.wills import Wills
from gossipfl.sources.mqtt.wishes import Wishes

# Topics whose route is remembered. Beyond it, routes are found again.
TOPICS_MAX: Final = 50_000
# Topics with a status or descriptions that are subscribed to one by one.
RELATED_MAX: Final = 2000
# Seconds for which a message still counts as a reading when its columns are renamed.
RECENT_S: Final = 60.0
NO_VALUES: Final = "a message without readings"
REPLACED: Final = "its message has no value for it"
_LIMITS: Final = (TOO_DEEP, TOO_MANY, TOO_LONG)
_SKIPPED_MAX: Final = 100
_DOUBTS_MAX: Final = 20
# Where `read_status` looks.
_USUAL_PATHS: Final = ((), ("state",), ("status",), ("value",), ("online",))
# After this many texts in a row, binary data is noise on a line, and the topic stays one of text.
_TEXTS_SURE: Final = 100
_PLAIN: Final = re.compile(r"-?\d+(?:\.\d+)?|[A-Za-z]{1,12}")
_FAILURE: Final = re.compile(r"(?i)(?<!no[ _])(?:\berr|error|fail|fault\b|time[d ]*out|exception)")
_FINE: Final = re.compile(r"(?i)(?:no\b|no_|none|ok|false|0|$)")
# Last levels that add nothing to a name.
_OWN_LEVEL: Final = re.compile(r"/(?:value|state)$")


@define(eq=False)
class _Topic:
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


class Decoder:
    """Names depend only on topics and keys, so they are the same before and after descriptions.

    related: topics to subscribe to beside the filter. The list only grows.
    """

    def __init__(self, sink: Sink, pattern: str = "#", wishes: Wishes | None = None) -> None:
        """pattern: the filter of the topics with readings."""
        self.sink, self._filter, self.wishes = sink, compile_filter(pattern), wishes or Wishes()
        self._columns, self._router = Columns(sink, self.wishes.keeps), Router()
        self._wills = Wills(self._columns)
        # An unused topic costs only its key. Its text is `Route.status`.
        self._topics: dict[str, _Topic | str] = {}
        self._places: dict[str, tuple[str, ...]] = {}
        self._described: dict[str, list[Column]] = {}
        self._availability = Availabilities(self._columns.set_online)
        self._commands: set[str] = set()
        self._said: set[str] = set()
        self._doubts: set[str] = set()
        self.related: dict[str, None] = {}
        self.is_heard = False

    def take(self, topic: str, payload: bytes, retained: bool, now_s: float = 0.0) -> None:
        """One message. Retained values reach the sink with `settle`."""
        self.advance(now_s)
        if topic in self._availability:
            self._availability.take(topic, payload)
        known = self._topics.get(topic)
        if known is None:
            known = self._route(topic, payload, retained, now_s)
        scope = known if isinstance(known, str) else known.route.status
        is_online = read_status(payload, is_certain=False) if scope else None
        if is_online is not None:
            self._availability.set_online(scope, is_online)
        elif scope:
            own = () if isinstance(known, str) else known.columns.values()
            self._wills.take(topic, scope, payload, retained, own)
        if isinstance(known, _Topic) and (is_online is None or (is_online and payload[:1] == b"{")):
            self._take_values(known, payload, retained, now_s)

    def advance(self, now_s: float) -> None:
        """Time has passed, perhaps without a message."""
        self._columns.advance(now_s)

    def note_command(self, topic: str) -> None:
        """The messages in this topic are no readings."""
        self._commands.add(topic)

    def settle(self) -> None:
        """The broker has sent what it retains."""
        self._columns.settle()

    def reconnected(self) -> None:
        """Descriptions stay, because a broker can lose them when it restarts."""
        self._columns.forget_values()
        self._availability.forget_states()

    def say_once(self, limit: str, sentence: str) -> None:
        if limit not in self._said and len(self._said) < 100:
            self._said.add(limit)
            self.sink.warn(sentence)

    def _route(self, topic: str, payload: bytes, retained: bool, now_s: float) -> _Topic | str:
        """Topics with a status or descriptions are handled here, and not remembered."""
        is_inside = bool(self._filter.fullmatch(topic))
        self.is_heard |= is_inside
        if len(topic) > TOPIC_MAX:
            reason = f"a topic of more than {TOPIC_MAX} characters"
            self.sink.leave_out(topic[:TOPIC_MAX], reason)
            self.say_once(reason, f"{topic[:60]}... is left out: {reason}; shorten it")
            return ""
        if self._availability.has_only_status(topic):
            return ""
        route = self._find_route(topic)
        if not route.has_values:
            is_online = read_status(payload, is_certain=True) if route.status else None
            if is_online is not None:
                if is_online and not retained:
                    self._router.note_start(topic, self._columns.is_down(route.status), now_s)
                self._availability.set_online(route.status, is_online)
            if route.descriptions is not None:
                self._take_descriptions(topic, route, payload)
            return ""
        if len(self._topics) >= TOPICS_MAX:
            self._topics = {key: each for key, each in self._topics.items() if _is_used(each)}
            self.say_once("topics", f"more than {TOPICS_MAX} topics; give a narrower filter")
        known: _Topic | str = route.status
        if is_inside and route.reason:
            self.sink.leave_out(route.name, route.reason, _sample(payload))
        elif is_inside and self._wants(route, self._places.get(topic, ())):
            known = _Topic(topic, route)
            self._relate(route.related)
        self._topics[topic] = known
        return known

    def _find_route(self, topic: str) -> Route:
        bridges = self._router.bridges
        route = self._router.route(topic)
        if bridges != self._router.bridges:  # earlier topics can belong to the new one
            base = topic.rpartition("/bridge/")[0] + "/"
            for earlier in [each for each in self._topics if each.startswith(base)]:
                for column in self._forget(earlier):
                    column.is_decided = False
        if topic in self._commands:
            route = skipped([topic], COMMAND)
        if self.wishes.keeps(topic) and route.reason:
            return Route(name=dotted(topic.split("/")))
        return route

    def _forget(self, topic: str) -> list[Column]:
        """Its route is found again with its next message. Returns the columns that it has had."""
        known = self._topics.pop(topic, None)
        columns = known.columns.values() if isinstance(known, _Topic) else ()
        return [column for column in columns if column.owner in (topic, _OWN_LEVEL.sub("", topic))]

    def _wants(self, route: Route, places: Sequence[str]) -> bool:
        return not route.name or self.sink.wants(route.name, places)

    def _relate(self, topics: Sequence[str], *, again: bool = False) -> None:
        """again: its retained message may have passed unread. A subscription repeats it."""
        for topic in topics:
            if is_topic(topic) and (again or not self._filter.fullmatch(topic)):
                if len(self.related) < RELATED_MAX:
                    self.related[topic] = None
                elif topic not in self.related:
                    sentence = "some devices lack their status and units; use the filter #"
                    self.say_once("related", f"more than {RELATED_MAX} subscriptions: {sentence}")

    def _take_values(self, topic: _Topic, payload: bytes, retained: bool, now_s: float) -> None:
        route, wishes = topic.route, self.wishes
        if not payload and "" not in topic.columns:
            return  # it clears a retained message
        if wishes.layout is None:
            document = read_payload(payload, route.name, wishes.decimal)
            if document is BINARY or topic.texts < 0:
                document = self._after_binary(topic, document, payload)
            elif not payload.endswith(b"\0"):
                topic.texts += 1
        else:
            document = read_binary(payload, wishes.layout)
        is_old = retained
        if route.is_repeated is not None:
            is_old = route.is_repeated(document, retained, now_s) or retained
        if route.shape is not None and not isinstance(document, LeftOut):
            document = route.shape(document)
        if isinstance(document, str):
            if topic.text.endswith("/quality") and self._take_quality(topic.text, document):
                return
            if topic.parents and read_value(document)[0] is None:
                document = None  # `nan` or `unavailable` in place of an object
        if topic.is_bad:
            document = Quantity(None, "", is_bad=True)
        leaves = self._flatten(topic, document, is_old, now_s)
        if not leaves and not topic.columns:
            leaves = {"": LeftOut(NO_VALUES)}
        self._take_leaves(topic, leaves, is_old, payload)
        if not is_old and route.name and not topic.columns.keys() <= leaves.keys():
            for parent in _replaced(topic, leaves, document):
                for key, column in topic.columns.items():
                    if column.value is not None and key not in leaves and _is_below(key, parent):
                        self._columns.end(column, REPLACED)
            for key, column in topic.columns.items():
                if column.trait.valid_s and key not in leaves:
                    self._columns.refresh(column)

    def _after_binary(self, topic: _Topic, document: object, payload: bytes) -> object:
        """Some raw numbers look like digits or words. None looks like a JSON object."""
        if 0 <= topic.texts < _TEXTS_SURE:
            topic.texts = -1
            if topic.columns:
                self.sink.leave_out(topic.route.name or topic.text, BINARY.reason, _sample(payload))
        return document if payload.startswith(b"{") and isinstance(document, dict) else BINARY

    def _flatten(self, topic: _Topic, document: object, is_old: bool, now_s: float) -> Leaves:
        """If the document shows that names need an id, the last one is read again with that."""
        if isinstance(document, str) and _PLAIN.fullmatch(document):
            return {"": document}
        rules = topic.rules = topic.rules or self._rules(topic)
        leaves, renamed = flatten(document, rules=rules), rules.identities.renamed
        if renamed:
            for key in [a for a in topic.columns if any(_is_below(a, b) for b in renamed)]:
                self._columns.retire(topic.columns.pop(key))
            if topic.latest is not None:
                former, was_old, then_s = topic.latest
                was_old = was_old or now_s - then_s > RECENT_S
                self._take_leaves(topic, flatten(former, rules=rules), was_old, b"")
            leaves = flatten(document, rules=rules)
            renamed.clear()
        topic.latest = (document, is_old, now_s) if rules.identities.is_watching else None
        return leaves

    def _rules(self, topic: _Topic) -> Rules:
        route, wishes = topic.route, self.wishes
        is_family = bool(route.owner)

        def say(sentence: str) -> None:
            self.say_once(topic.text + sentence, f"{topic.text} {sentence}")

        def keeps(key: str) -> bool:
            return wishes.keeps(joined(route.name, key))

        identities = Identities(
            route.name, wishes.is_id, say, learns=wishes.learns, is_named=is_family
        )
        opener = Opener(route.name, wishes.decimal, keeps, partial(self._say_comma, topic.text))
        return Rules(identities, opener, keeps, has_units=not is_family)

    def _say_comma(self, topic: str, text: str) -> None:
        self.say_once(
            "comma",
            f"{topic} sends {text}, which is read as one number. Add ?decimal=point if these are "
            "two, or ?decimal=comma if it is right",
        )

    def _take_quality(self, topic: str, word: str) -> bool:
        """Whether X/quality describes X/value. Alone, it can be the quality of the air."""
        described = self._topics.get(topic.removesuffix("quality") + "value")
        if not isinstance(described, _Topic):
            return False
        described.is_bad = is_bad_quality(read_value(word)[0] if word == "false" else word)
        for column in described.columns.values() if described.is_bad else ():
            self._columns.end(column, BAD_QUALITY)
        own = self._topics[topic]
        while isinstance(own, _Topic) and own.columns:
            self._columns.retire(own.columns.popitem()[1])
        return True

    def _take_leaves(self, topic: _Topic, leaves: Leaves, is_old: bool, payload: bytes) -> None:
        route, columns = topic.route, self._columns
        for key, raw in leaves.items():
            if key in topic.parents and _ends_all(raw) and (key or not isinstance(raw, str)):
                for below, each in topic.columns.items():
                    if not is_old and below and _is_below(below, key):
                        columns.end(each, BAD_QUALITY if type(raw) is Quantity else REPLACED)
                if key not in topic.columns:
                    continue
            column = topic.columns.get(key) or self._add_column(topic, key, raw, payload)
            if column is None:
                continue
            if not column.is_decided:
                columns.decide(column, route.describe, raw, leaves)
            if column.trait.reset is not None:
                cycle = column.trait.reset.render(read_text(payload) or "") or column.sensor.cycle
                column.sensor = attrs.evolve(column.sensor, cycle=cycle)
            is_doubtful = route.repeats_offline or topic.text in self._availability
            if is_old or (is_doubtful and columns.is_offline(column)):
                columns.hold(column, raw)
            else:
                columns.put(column, raw)

    def _add_column(self, topic: _Topic, key: str, raw: object, payload: bytes) -> Column | None:
        if isinstance(raw, LeftOut):
            if key not in topic.skipped and len(topic.skipped) < _SKIPPED_MAX:
                topic.skipped |= {key}
                name = joined(topic.route.name, key) or topic.text
                self.sink.leave_out(name, raw.reason, sample_of(raw) or _sample(payload))
                if raw in _LIMITS:
                    self.say_once(raw.reason, f"{name} is left out: {raw.reason}; send less in it")
            return None
        # X/unit describes X/value too, but the values of X and X/value do not share a column.
        base = _OWN_LEVEL.sub("", topic.text)
        twins = {base, f"{base}/value", f"{base}/state"} - {topic.text}
        has_twin = any(_is_used(self._topics.get(each)) for each in twins)
        column = self._column(topic.text, topic.route, key, f"{topic.text}/" if has_twin else "")
        if column is not None:
            topic.columns[key] = column
            topic.parents.update(key[: dot.start()] for dot in re.finditer(r"^(?=.)|\.", key))
        return column

    def _column(self, topic: str, route: Route, key: str, owner: str = "") -> Column | None:
        """If another topic has its short name, it has all levels of its own topic in the name."""
        owner = route.owner or owner or _OWN_LEVEL.sub("", topic)
        name = joined(route.name, key) or "value"
        column = self._columns.find(name, owner)
        full = joined(topic.replace("/", "."), key)
        if full == name and column is not None and column.owner != owner and owner.endswith("/"):
            full += "_2"
        if column is not None and column.owner != owner and full != name:
            self.say_once(name, f"two topics give the name {name}, so that of {topic} is {full}")
            column = self._columns.find(full, owner)
        if column is None:
            remedy = "give a narrower filter, or select some with ?only=NAMES"
            self.say_once("columns", f"more than {COLUMNS_MAX} different values; {remedy}")
            return None
        self._columns.watch(column, beginnings(topic) if route.scopes is None else route.scopes)
        return column

    def _take_descriptions(self, origin: str, route: Route, payload: bytes) -> None:
        """They replace the earlier ones from the same topic. An empty message removes those."""
        assert route.descriptions is not None
        former, described = self._described.pop(origin, []), []
        for description in route.descriptions(read_text(payload) or ""):
            column = self._describe(origin, description)
            described += [column] if column is not None else []
        for column in set(former).difference(described):
            self._columns.tell(column, origin, None, exists=False)
        if described and len(self._described) < 2 * COLUMNS_MAX:
            self._described[origin] = described

    def _describe(self, origin: str, description: Description) -> Column | None:
        topic, trait = description.topic, description.trait
        if not is_topic(topic) and not trait.reason and self._filter.fullmatch(topic):
            self._say_unsupported(topic[:TOPIC_MAX], "+ or # in state_topic, so it is not applied")
        if not is_topic(topic) or not self._filter.fullmatch(topic):
            return None
        route = self._find_route(topic)
        if route.reason or not route.has_values or not self._wants(route, trait.places):
            return None
        if trait.reason == COMMAND and len(self._commands) < COLUMNS_MAX:
            self._commands.add(topic)
            for column in self._forget(topic):
                self._columns.end(column)
            return None
        example = _example(description.path)
        keys = list(flatten(route.shape(example) if route.shape else example, route.name))
        found = self._column(topic, route, keys[0]) if len(keys) == 1 else None
        for doubt in description.doubts:
            self._say_unsupported(topic if found is None else found.sensor.name, doubt)
        if found is None:
            return None
        if trait.places and not _is_used(self._topics.get(topic)):
            self._places[topic] = trait.places
            if self._topics.pop(topic, None) is not None:
                self._relate([topic], again=True)
        scopes = list(filter(None, map(self._watch, description.availability)))
        if found.own is None:
            self._columns.decide(found, route.describe, None, ())
        trait = attrs.evolve(
            trait, scopes=tuple(self._availability.combine(description.mode, scopes))
        )
        self._columns.tell(found, origin, trait, exists=description.exists)
        return found

    def _say_unsupported(self, name: str, doubt: str) -> None:
        """Once for each doubt, because one bridge can describe hundreds of entities alike."""
        if len(self._doubts) < _DOUBTS_MAX and doubt not in self._doubts:
            self._doubts.add(doubt)
            self.sink.warn(
                f"the discovery message of {name} has what is not supported: {doubt}; see "
                "docs/reference/sensors.md"
            )

    def _watch(self, entry: Availability) -> str:
        """The scope whose status a topic reports from now on, or ""."""
        topic, route = entry.topic, self._find_route(entry.topic)
        is_certain, words = not route.has_values, (entry.online, entry.offline)
        usual = [
            read_status(each.encode(errors="replace"), is_certain=is_certain) for each in words
        ]
        is_usual = entry.template.tree is None and entry.template.path in _USUAL_PATHS
        if route.status and is_usual and usual == [True, False]:
            self._relate([topic])
            return route.status
        if not self._availability.scope_of(entry):
            if not self._availability.add(entry):
                self._say_unsupported(topic, "too many availability topics, so some are not read")
            for column in self._forget(topic) if self._availability.has_only_status(topic) else ():
                self._columns.end(column)
            self._relate([topic], again=True)
        return self._availability.scope_of(entry)


def _is_used(known: _Topic | str | None) -> bool:
    return isinstance(known, _Topic) and bool(known.columns)


def _replaced(topic: _Topic, leaves: Leaves, document: object) -> Iterator[str]:
    """The keys below which a message ends all values that it lacks. Others can come in turns."""
    if not isinstance(document, dict | list) or not (document or topic.route.shape):
        yield ""
        return
    for key, raw in leaves.items():
        parent = key.rpartition(".")[0]
        if key and (key in topic.parents or (parent in topic.columns and parent not in leaves)):
            yield key if key in topic.parents else parent  # a value for an object, or the reverse
        elif type(raw) in (str, bool) and _is_failure(key.rpartition(".")[2], str(raw)):
            values = {a: read_value(b)[0] for a, b in leaves.items() if _is_below(a, parent)}
            numbers = [a for a, b in values.items() if type(b) is float and "code" not in a.lower()]
            if all(why_no_reading(each, values[each], time.time()) for each in numbers):
                yield parent


def _is_failure(key: str, text: str) -> bool:
    if key in ("alive", "online", "connected"):
        return text.lower() == "false"
    return bool(_FAILURE.search(f"{key} {text[:100]}")) and not _FINE.match(text)


def _ends_all(raw: object) -> bool:
    """Whether a leaf in place of an object shows that its values are missing."""
    if isinstance(raw, Quantity):
        return raw.is_bad
    return raw is None or (isinstance(raw, str) and not isinstance(read_value(raw)[0], float))


def _is_below(key: str, parent: str) -> bool:
    return not parent or key == parent or key.startswith(f"{parent}.")


def _sample(payload: bytes) -> str:
    text = read_text(payload[:400])
    return sample_of(text if text is not None and " ".join(text.split()).isprintable() else payload)


def _example(path: JsonPath) -> Any:
    """A document with one number at this path, to find the name that a route gives it."""
    document: Any = 1.0
    for step in reversed(path):
        document = {step: document} if isinstance(step, str) else [*[[]] * step, document]
    return document
