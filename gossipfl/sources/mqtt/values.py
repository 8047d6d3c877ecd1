"""Turns the payload of a topic into the values of its columns."""

import re
import time
from collections.abc import Iterator
from functools import partial
from typing import Final

import attrs

from gossipfl.common.vocabulary.answers import reports_failure
from gossipfl.data.records.documents.identities import Identities
from gossipfl.data.records.documents.layouts import is_bad_quality
from gossipfl.data.records.documents.leaves import TOO_MANY, Leaves, Rules, flatten, joined
from gossipfl.data.records.documents.loading import TOO_DEEP
from gossipfl.data.records.keys import why_no_reading
from gossipfl.data.records.values import LeftOut, Quantity, read_value, sample_of
from gossipfl.data.results.validity import is_invalid_message
from gossipfl.sources.live.tracks import DATED_MIN_S
from gossipfl.sources.mqtt.availability import Availabilities
from gossipfl.sources.mqtt.columns import BAD_QUALITY, Column
from gossipfl.sources.mqtt.directory import OWN_LEVEL, Directory, Topic, is_used
from gossipfl.sources.mqtt.payloads import (
    BINARY,
    TOO_LONG,
    is_of_sample,
    read_binary,
    read_payload,
    read_text,
    stated_time,
)
from gossipfl.sources.mqtt.texts import Opener

# Seconds for which a message still counts as a reading when its columns are renamed.
RECENT_S: Final = 60.0
# Seconds within which a stated time is the present.
PROMPT_S: Final = 2.0
NO_VALUES: Final = "a message without readings"
REPLACED: Final = "its message has no value for it"
_LIMITS: Final = (TOO_DEEP, TOO_MANY, TOO_LONG)
_SKIPPED_MAX: Final = 100
# After this many texts in a row, binary data is noise on a line, and the topic stays one of text.
_TEXTS_SURE: Final = 100
_PLAIN: Final = re.compile(r"-?\d+(?:\.\d+)?|[A-Za-z]{1,12}")


class Values:
    def __init__(self, directory: Directory, availability: Availabilities) -> None:
        self._directory = directory
        self._availability = availability
        self._sink = directory.sink
        self._columns = directory.columns
        self._wishes = directory.wishes

    def take(self, topic: Topic, payload: bytes, retained: bool, now_s: float) -> None:
        route = topic.route
        wishes = self._wishes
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
        stated_s = stated_time(document) if is_old or not route.owner else None
        is_sample = stated_s is not None and is_of_sample(document)
        is_invalid = stated_s is not None and is_invalid_message(document)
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
        if topic.text in self._directory.edited and not topic.is_bad:
            leaves = self._with_texts(topic, leaves, payload)
        if not leaves and not topic.columns:
            leaves = {"": LeftOut(NO_VALUES)}
        self._take_leaves(
            topic, leaves, is_old, payload, stated_s, is_sample=is_sample, is_invalid=is_invalid
        )
        if not is_old and route.name and not topic.columns.keys() <= leaves.keys():
            for parent in _replaced(topic, leaves, document):
                for key, column in topic.columns.items():
                    if column.value is not None and key not in leaves and _is_below(key, parent):
                        self._columns.end(column, REPLACED)
            for key, column in topic.columns.items():
                if column.trait.valid_s and key not in leaves:
                    self._columns.refresh(column)

    def _with_texts(self, topic: Topic, leaves: Leaves, payload: bytes) -> Leaves:
        """Columns whose template edits a text get all of it, and not the parts from `unpack`."""
        whole = read_text(payload) or ""
        leaves = dict(leaves)
        for key, column in self._directory.edited[topic.text].items():
            formula = column.trait.formula
            text = formula.pick(whole) if formula and formula.edits_text else None
            if isinstance(text, str):
                leaves[key] = text
                column.is_decided = True  # the text says nothing about its part
        return leaves

    def _after_binary(self, topic: Topic, document: object, payload: bytes) -> object:
        """Some raw numbers look like digits or words. None looks like a JSON object."""
        if 0 <= topic.texts < _TEXTS_SURE:
            topic.texts = -1
            if topic.columns:
                self._sink.leave_out(
                    topic.route.name or topic.text, BINARY.reason, sample_payload(payload)
                )
        return document if payload.startswith(b"{") and isinstance(document, dict) else BINARY

    def _flatten(self, topic: Topic, document: object, is_old: bool, now_s: float) -> Leaves:
        """If the document shows that names need an id, the last one is read again with that."""
        if isinstance(document, str) and _PLAIN.fullmatch(document):
            return {"": document}
        rules = topic.rules = topic.rules or self._rules(topic)
        leaves = flatten(document, rules=rules)
        renamed = rules.identities.renamed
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

    def _rules(self, topic: Topic) -> Rules:
        route = topic.route
        wishes = self._wishes
        is_family = bool(route.owner)

        def say(sentence: str) -> None:
            self._directory.say_once(topic.text + sentence, f"{topic.text} {sentence}")

        def keeps(key: str) -> bool:
            return wishes.keeps(joined(route.name, key))

        homes = self._columns.inheritance.homes.get(route.name)
        identities = Identities(
            route.name, wishes.is_id, say, learns=wishes.learns, is_named=is_family, homes=homes
        )
        opener = Opener(route.name, wishes.decimal, keeps, partial(self._say_comma, topic.text))
        return Rules(identities, opener, keeps, has_units=not is_family)

    def _say_comma(self, topic: str, text: str) -> None:
        self._directory.say_once(
            "comma",
            f"{topic} sends {text}, which is read as one number. Add ?decimal=point if these are "
            "two, or ?decimal=comma if it is right",
        )

    def _take_quality(self, topic: str, word: str) -> bool:
        """Whether X/quality describes X/value. Alone, it can be the quality of the air."""
        described = self._directory.topics.get(topic.removesuffix("quality") + "value")
        if not isinstance(described, Topic):
            return False
        described.is_bad = is_bad_quality(read_value(word)[0] if word == "false" else word)
        for column in described.columns.values() if described.is_bad else ():
            self._columns.end(column, BAD_QUALITY)
        own = self._directory.topics[topic]
        while isinstance(own, Topic) and own.columns:
            self._columns.retire(own.columns.popitem()[1])
        return True

    def _take_leaves(
        self,
        topic: Topic,
        leaves: Leaves,
        is_old: bool,
        payload: bytes,
        stated_s: float | None = None,
        *,
        is_sample: bool = False,
        is_invalid: bool = False,
    ) -> None:
        route = topic.route
        columns = self._columns
        # Devices of known families send present values, whatever their clocks say.
        is_earlier = DATED_MIN_S < (stated_s or 0) < time.time() - PROMPT_S and not route.owner
        measured_s = stated_s if is_earlier else None
        for key, raw in leaves.items():
            if key in topic.parents and _ends_all(raw) and (key or not isinstance(raw, str)):
                for below, each in topic.columns.items():
                    if not is_old and below and _is_below(below, key):
                        columns.end(each, BAD_QUALITY if type(raw) is Quantity else REPLACED)
                if key not in topic.columns:
                    continue
            elif raw is None and topic.rules and topic.rules.identities.is_probe(key):
                columns.inheritance.end_below(joined(route.name, key), REPLACED)
                continue
            column = topic.columns.get(key) or self._add_column(topic, key, raw, payload)
            if column is None:
                continue
            if not column.is_decided:
                columns.decide(column, route.describe, raw, leaves)
            if column.trait.reset is not None:
                cycle = column.trait.reset.render(read_text(payload) or "") or column.sensor.cycle
                column.sensor = attrs.evolve(column.sensor, cycle=cycle)
            if (column.sensor.measured_s, column.sensor.is_invalid) != (measured_s, is_invalid):
                column.sensor = attrs.evolve(
                    column.sensor, measured_s=measured_s, is_sample=is_sample, is_invalid=is_invalid
                )
            is_doubtful = route.repeats_offline or topic.text in self._availability
            if is_old or (is_doubtful and columns.is_offline(column)):
                columns.hold(column, raw, stated_s)
            else:
                columns.put(column, raw)

    def _add_column(self, topic: Topic, key: str, raw: object, payload: bytes) -> Column | None:
        if isinstance(raw, LeftOut):
            if key not in topic.skipped and len(topic.skipped) < _SKIPPED_MAX:
                topic.skipped |= {key}
                name = joined(topic.route.name, key) or topic.text
                self._sink.leave_out(name, raw.reason, sample_of(raw) or sample_payload(payload))
                if raw in _LIMITS:
                    sentence = f"{name} is left out: {raw.reason}; send less in it"
                    self._directory.say_once(raw.reason, sentence)
            return None
        # X/unit describes X/value too, but the values of X and X/value do not share a column.
        base = OWN_LEVEL.sub("", topic.text)
        twins = {base, f"{base}/value", f"{base}/state"} - {topic.text}
        has_twin = any(is_used(self._directory.topics.get(each)) for each in twins)
        column = self._directory.column(
            topic.text, topic.route, key, f"{topic.text}/" if has_twin else ""
        )
        if column is not None:
            topic.columns[key] = column
            if topic.rules and (probe := topic.rules.identities.probe_of(key)):
                column.probe = (topic.route.name, *probe)
                self._columns.inheritance.homes[topic.route.name] = topic.rules.identities.homes
            topic.parents.update(key[: dot.start()] for dot in re.finditer(r"^(?=.)|\.", key))
        return column


def _replaced(topic: Topic, leaves: Leaves, document: object) -> Iterator[str]:
    """The keys below which a message ends all values that it lacks. Others can come in turns."""
    if not isinstance(document, dict | list) or not (document or topic.route.shape):
        yield ""
        return
    for key, raw in leaves.items():
        parent = key.rpartition(".")[0]
        if key and (key in topic.parents or (parent in topic.columns and parent not in leaves)):
            yield key if key in topic.parents else parent  # a value for an object, or the reverse
        elif type(raw) in (str, bool) and reports_failure(key.rpartition(".")[2], str(raw)):
            values = {a: read_value(b)[0] for a, b in leaves.items() if _is_below(a, parent)}
            numbers = [a for a, b in values.items() if type(b) is float and "code" not in a.lower()]
            if all(why_no_reading(each, values[each], time.time()) for each in numbers):
                yield parent


def _ends_all(raw: object) -> bool:
    """Whether a leaf in place of an object shows that its values are missing."""
    if isinstance(raw, Quantity):
        return raw.is_bad
    return raw is None or (isinstance(raw, str) and not isinstance(read_value(raw)[0], float))


def _is_below(key: str, parent: str) -> bool:
    return not parent or key == parent or key.startswith(f"{parent}.")


def sample_payload(payload: bytes) -> str:
    text = read_text(payload[:400])
    return sample_of(text if text is not None and " ".join(text.split()).isprintable() else payload)
