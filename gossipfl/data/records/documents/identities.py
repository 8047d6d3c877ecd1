"""Keeps the things that one stream of documents reports in separate columns.

A record is any JSON object. Its *label* is made of the values of its ids, and is part of the names
of its columns. An id in a name keeps a column from matching that of another machine. So it is added
from the start only where nothing else names the record, and elsewhere when a second thing appears.
"""

import re
from collections import Counter
from collections.abc import Callable, Sequence
from functools import lru_cache
from hashlib import sha256
from typing import Any, Final

from attrs import define, field

from gossipfl.common.vocabulary.ids import (
    names_any_stream,
    names_header,
    names_item,
    names_sender,
)
from gossipfl.common.vocabulary.layouts import key_of_quantity, key_of_value
from gossipfl.common.vocabulary.privacy import names_secret
from gossipfl.data.records.documents.layouts import UNITS, time_key, value_key
from gossipfl.data.records.documents.turns import (
    PROBATION,
    UNIQUE,
    Rank,
    Turns,
    rank_of,
    readings_of,
    words_of,
)

Record = dict[str, Any]
# A key, or that of an object which describes the record and a key in it.
KeyPath = tuple[str, ...]
# The name of an object and the stem of its probes' keys -> serial number -> its first key.
Homes = dict[tuple[str, str], dict[str, str]]

DEVICES_MAX: Final = 256
LABEL_MAX: Final = 100
# For one stream: places, labels that are watched, keys of a place, and watched keys of a place.
_PLACES_MAX = 1024
_WATCHES_MAX = 1024
_KNOWN_MAX = 1024
_WATCHED_MAX = 16
_IN_A_LIST: Final = -1
_SERIALS: Final = ("Id", "id", "ID", "address", "Address", "rom", "serial")
_NUMBERED: Final = re.compile(r"[-_ ]\d{1,2}$|(?<=[a-z])\d{1,2}$")


@define
class _Watch:
    """The latest record with one label, and its values of the watched keys."""

    values: list[object]
    record: Record
    count: int = 1
    turns: dict[KeyPath, Turns] = field(factory=dict)


@define
class _Place:
    """The records at one place of the documents.

    ids: the keys whose values are the label.
    watched: those that can become ids, the likeliest first.
    is_chosen: the user has named an id, so further ones are only reported.
    """

    name: str
    known: set[str] = field(factory=set)
    ids: list[KeyPath] = field(factory=list)
    watched: dict[KeyPath, Rank] = field(factory=dict)
    watches: dict[str, _Watch] = field(factory=dict)
    labels: set[str] = field(factory=set)
    is_chosen: bool = False


class Identities:
    """renamed: the beginnings of names that have got a further id. The caller empties it."""

    def __init__(
        self,
        name: str,
        chosen: Callable[[str], bool] | None = None,
        say: Callable[[str], None] = lambda _: None,
        *,
        learns: bool = True,
        is_named: bool = False,
        homes: Homes | None = None,
    ) -> None:
        """name: of the stream.  say: takes the rest of a sentence that begins with that name.

        chosen: whether the user has named a key, which has dots if it is nested.
        learns: whether the records are compared with earlier ones.
        is_named: the stream is known to be of one device, so only its lists and parts have ids.
        homes: those of an earlier run, or of another stream of the same device.
        """
        self._parts = {each for each in name.lower().split(".") if not each.isdecimal()}
        self._is_common = learns and not is_named and names_any_stream(words_of(name))
        self._chosen = chosen
        self._say = say
        self._learns = learns
        self._is_named = is_named
        self._places: dict[tuple[str, int], _Place] = {}
        self.homes: Homes = homes or {}
        self._watches = 0
        self.renamed: list[str] = []

    @property
    def is_watching(self) -> bool:
        """Whether a later document can rename the columns of this one."""
        return self._watches > 0

    def label(self, name: str, record: Record, depth: int) -> tuple[str, Record] | None:
        """The label of an object at `name`, and its other keys. None beyond the limit.

        depth: tells an object from a wrapper in it, which has the same name.
        """
        place = self._place(name, record, depth)
        if place.watched:
            self._watch(place, self._label(place, record), record)
        if not place.ids:
            return "", record
        label = self._label(place, record)
        if label not in place.labels:
            if len(place.labels) >= DEVICES_MAX:
                self._say(
                    f"has more than {DEVICES_MAX} ids, and further ones are left out. "
                    "Add ?id=none if they number the messages"
                )
                return None
            place.labels.add(label)
        return label, _without(record, place.ids)

    def labels(self, name: str, records: Sequence[Record]) -> list[tuple[str, Record]]:
        """The same for a list. Records that neither an id nor a time tells apart count from 1."""
        for record in records:
            place = self._place(name, record, _IN_A_LIST)
        labels = self._separate(place, records)
        if place.watched:
            count = len(place.ids)
            for label, record in zip(labels, records, strict=True):
                if len(place.ids) == count:
                    self._watch(place, label, record)
            labels = labels if len(place.ids) == count else self._separate(place, records)
        return [(a, _without(b, place.ids)) for a, b in zip(labels, records, strict=True)]

    def with_former_keys(self, name: str, record: Record) -> Record:
        """Firmware numbers its probes, and numbers them anew if one fails. Each keeps its key."""
        groups: dict[str, dict[str, str]] = {}
        for key, inner in record.items():
            if type(inner) is dict and (own := next((k for k in _SERIALS if k in inner), None)):
                stem = _NUMBERED.sub("", key)
                if stem != key and self._chosen is not None and self._chosen(own):
                    groups.setdefault("", {})[key] = stem
                elif self._learns and as_label(inner[own]):
                    groups.setdefault(stem or "#", {})[key] = as_label(inner[own])
        if not groups:
            return record
        moved: dict[str, str] = {}
        gone: Record = {}
        for key, stem in groups.pop("", {}).items():
            label, rest = self.label(f"{name}.{stem}".strip("."), record[key], 1) or ("", {})
            record = record | {key: rest}
            moved[key] = f"{stem}.{label}" if label else key
        for stem, serials in groups.items():
            if len(set(serials.values())) == len(serials) and len(self.homes) < _PLACES_MAX:
                homes = self.homes.setdefault((name, stem), {})
                if found := self._moves(stem, homes, serials):
                    moved |= found
                    gone |= {
                        key: None for each, key in homes.items() if each not in serials.values()
                    }
        return gone | {moved.get(a, a): b for a, b in record.items()} if moved else record

    def probe_of(self, leaf: str) -> tuple[str, ...]:
        """The entry of `homes` for a value: object, stem, serial number and key. Or nothing."""
        for (name, stem), homes in self.homes.items():
            for serial, key in homes.items():
                if leaf.startswith(f"{name}.{key}.".removeprefix(".")):
                    return name, stem, serial, key
        return ()

    def is_probe(self, leaf: str) -> bool:
        """Whether a leaf stands in place of a whole probe."""
        return self.probe_of(f"{leaf}.") != self.probe_of(leaf)

    def _moves(self, stem: str, homes: dict[str, str], serials: dict[str, str]) -> dict[str, str]:
        """homes: serial number -> its first key.  serials: key -> serial number, in one record."""
        for key, serial in serials.items():
            if serial not in homes and len(homes) < DEVICES_MAX:
                is_taken = key in homes.values()
                if not is_taken or key != stem:
                    homes[serial] = f"{stem}.{serial}" if is_taken else key
        moves = {key: homes[each] for key, each in serials.items() if homes.get(each, key) != key}
        if moves:
            self._say(
                f"has renumbered or replaced a {stem}. Each keeps the column that it had first. "
                "Add ?id=KEY with the key of their ids, such as ?id=Id, to name them by that"
            )
        return moves

    def _place(self, name: str, record: Record, depth: int) -> _Place:
        place = self._places.get((name, depth))
        if place is None:
            place = _Place(name)
            if len(self._places) < _PLACES_MAX:
                self._places[name, depth] = place
        if not place.known.issuperset(record) and len(place.known) < _KNOWN_MAX:
            self._classify_keys(place, record, depth == _IN_A_LIST)
        return place

    def _classify_keys(self, place: _Place, record: Record, is_list: bool) -> None:
        """Decides which of the new keys at a place are ids, and which are watched."""
        facts = {path: value for path, value in _facts(record) if path[0] not in place.known}
        place.known.update(key for key, value in record.items() if value is not None)
        ranked_facts = facts if is_list or self._learns else {}  # nothing else needs ranks
        ranks = {
            path: Rank.CERTAIN if path[0] == "tags" and path[1:] else rank_of(path[-1], value)
            for path, value in ranked_facts.items()
        }
        is_value = value_key(record) is not None
        ids = [each for each in facts if self._is_chosen(place.name, each)]
        place.is_chosen |= bool(ids)
        if not place.is_chosen and (is_list or (self._is_common and not place.name)):
            is_timed = not is_list or time_key(record) is not None
            ids = [
                path
                for path, rank in ranks.items()
                if rank is Rank.CERTAIN
                and (
                    path[0] == "tags"
                    or names_sender(path[-1])
                    or (is_list and names_item(path[-1]))
                )
                and not (is_timed and path[-1].lower() == "id" and _is_serial(facts[path], is_list))
                and not (is_value and key_of_quantity([words_of(path[-1])], "object"))
            ]
            ids = sorted(ids, key=lambda each: (each[-1] != "model", each))
            if is_list and not is_value and ids[1:]:
                ids = [each for each in ids if words_of(each[-1]) != "name"]
        if is_value or (is_list and not ids and not place.ids) or "plugin" in record:
            texts = {words_of(key): key for key, value in record.items() if _names(key, value)}
            own = key_of_quantity(texts, "object")
            if own and (texts[own],) not in ids + place.ids:
                ids.append((texts[own],))
        if is_list and not ids and not place.ids:
            ids = _name_of_value(record, ranks)
        place.ids += ids
        if is_list or (self._learns and (place.name or not self._is_named)):
            found = {a: b for a, b in ranks.items() if b is not None and a not in place.ids}
            found |= place.watched
            ranked = sorted(found, key=lambda path: (found[path], len(path), path))
            place.watched = {path: found[path] for path in ranked[:_WATCHED_MAX]}

    def _is_chosen(self, name: str, path: KeyPath) -> bool:
        return self._chosen is not None and self._chosen(".".join((name, *path)))

    def _label(self, place: _Place, record: Record) -> str:
        texts = (_shown(path[-1], as_label(_at(record, path))) for path in place.ids)
        return ".".join(each for each in texts if each and each.lower() not in self._parts)

    def _separate(self, place: _Place, records: Sequence[Record]) -> list[str]:
        """Labels that differ for all records of one time. Adds the ids that this needs."""
        times = [as_label(each.get(time_key(each) or ""), float) for each in records]
        while True:
            labels = [self._label(place, each) for each in records]
            count = len(set(zip(labels, times, strict=True)))
            if count == len(records):
                break
            gains = {
                path: len(
                    {*zip(labels, times, (as_label(_at(r, path)) for r in records), strict=True)}
                )
                for path, rank in place.watched.items()
                if rank is not Rank.NUMBER
            }
            best = max(gains, key=gains.__getitem__, default=None)
            if best is None or gains[best] == count:
                break
            self._adopt(place, best)
        shared = Counter(zip(labels, times, strict=True))
        seen = Counter[tuple[str, str]]()
        for at, pair in enumerate(zip(labels, times, strict=True)):
            if shared[pair] > 1 or pair == ("", ""):
                seen[pair] += 1
                labels[at] = f"{pair[0]}.{seen[pair]}".lstrip(".")
        return labels

    def _watch(self, place: _Place, label: str, record: Record) -> None:
        """Compares a record with the last one that has had the same columns."""
        watch = place.watches.get(label)
        values = [_at(record, path) for path in place.watched]
        if watch is None:
            if self._learns and self._watches < _WATCHES_MAX:
                self._watches += 1
                place.watches[label] = _Watch(values, record)
            return
        watch.count += 1
        if values != watch.values:
            self._compare(place, watch, record)
        watch.values, watch.record = values, record
        if watch.count == PROBATION:
            place.watched = {a: b for a, b in place.watched.items() if b is not Rank.NUMBER}

    def _compare(self, place: _Place, watch: _Watch, record: Record) -> None:
        before = readings_of(watch.record)
        now = readings_of(record)
        has_new_unit = any(record.get(key) != watch.record.get(key) for key in UNITS)
        doubted: list[KeyPath] = []
        for path, rank in list(place.watched.items()):
            value = _at(record, path)
            last = _at(watch.record, path)
            if path not in watch.turns and last is not None:
                watch.turns[path] = Turns(".".join(path), rank, as_label(last))
            turns = watch.turns.get(path)
            if turns is None or value is None or as_label(value) == turns.last:
                continue
            verdict = turns.change(as_label(value), watch.count, before, now)
            if verdict == "never":
                del place.watched[path], watch.turns[path]
            elif (verdict == "id" or (has_new_unit and rank <= Rank.TEXT)) and not place.is_chosen:
                self._adopt(place, path)
                return
            elif verdict is not None and turns.has_returned:
                doubted.append(path)
        if doubted:
            # `id=` ends the learning here, so it must name all keys that take turns.
            others = [a for a, b in watch.turns.items() if b.streak > 1 and b.rank <= Rank.TEXT]
            paths = [each for each in place.watched if each in doubted or each in others]
            keys = [".".join(each) for each in (*place.ids, *paths)]
            self._say(
                f"has values of {' and '.join(keys[len(place.ids) :])} that take turns. If they "
                f"name different things, these share their columns: add ?id={','.join(keys)}. "
                "Otherwise add ?id=none"
            )

    def _adopt(self, place: _Place, path: KeyPath) -> None:
        place.ids.append(path)
        del place.watched[path]
        if place.watches:
            self._watches -= len(place.watches)
            place.watches = {}
            place.labels = set()
            self.renamed.append(place.name)
            keys = ",".join(".".join(each) for each in place.ids)
            self._say(
                f"carries several things, so names now include the value of the field '{keys}'. "
                f"Add ?id={keys} to have that from the start, or ?id=none if it is one device"
            )


@lru_cache(1024)
def _shown(key: str, text: str) -> str:
    """A passkey can tell stations apart, but is in no name. A `key` names a quantity."""
    is_secret = text and key.lower() != "key" and names_secret(key)
    return sha256(text.encode(errors="replace")).hexdigest()[:4] if is_secret else text


def _facts(record: Record) -> list[tuple[KeyPath, object]]:
    """Its plain values, and those of objects that only describe it."""
    found: list[tuple[KeyPath, object]] = []
    for key, value in record.items():
        if type(value) in (str, int):
            found.append(((key,), value))
        elif type(value) is dict and (names_header(words_of(key)) or _is_text(value)):
            found += [((key, a), b) for a, b in value.items() if type(b) in (str, int)]
    return found


def _name_of_value(record: Record, ranks: dict[KeyPath, Rank | None]) -> list[KeyPath]:
    """The key that names the only value in an element of a list, whatever it is called."""
    if value_key(record) is None and (len(record) != 2 or not key_of_value(record, "object")):
        return []
    # In a batch, any word can be a state of that time.
    allowed = (Rank.LIKELY,) if time_key(record) else (Rank.LIKELY, Rank.TEXT)
    names = [a for rank in allowed for a, b in ranks.items() if b is rank]
    names = [each for each in names if not key_of_value(each[:1], "object")]
    return [each for each in names if each != (value_key(record),)][:1]


def _is_text(record: Record) -> bool:
    return all(type(each) is str for each in record.values()) and not readings_of(record)


def _is_serial(value: object, is_list: bool) -> bool:
    """Whether the `id` of a message, or of a record with a time, can be its number."""
    return bool(UNIQUE.fullmatch(str(value))) or (is_list and type(value) is int and value > 255)


def _names(key: str, value: object) -> bool:
    return bool(as_label(value)) and (type(value) is str or key != "n")


def _at(record: Record, path: KeyPath) -> object:
    value = record.get(path[0])
    if len(path) == 1:
        return value
    return value.get(path[1]) if type(value) is dict else None


def _without(record: Record, ids: Sequence[KeyPath]) -> Record:
    rest = dict(record) if ids else record
    for key, *inner in ids:
        if not inner:
            rest.pop(key, None)
        elif type(rest.get(key)) is dict:
            rest[key] = {a: b for a, b in rest[key].items() if a != inner[0]}
    return rest


def as_label(value: object, *also: type) -> str:
    return str(value)[:LABEL_MAX] if type(value) in (str, int, *also) else ""
