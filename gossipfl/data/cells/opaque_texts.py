"""Opaque names, under which the texts of an input column leave their device.

A name such as `hidden-5c1e0b74455a-9f2d1e0b7a41` is a key and the keyed hash of one text. So a
model finds the input of a text that it is asked with, and a reader of the name can only test a
guess. A rule can have plain texts and opaque names side by side. A node of release 0.11 treats an
opaque name as one more text.
"""

import hashlib
import re
from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import Final, NamedTuple

from gossipfl.common.vocabulary.names import name_key
from gossipfl.data.cells.words import unquoted

# Of the key and of the hash.
PART_BYTES: Final = 6
_PREFIX: Final = "hidden-"
_OPAQUE: Final = re.compile(_PREFIX + "[0-9a-f]{12}-[0-9a-f]{12}")
_CACHED_RULES: Final = 256
_CACHED_TEXTS: Final = 4096


def text_key_of(cluster_key: bytes) -> str:
    """The key for the texts of a cluster. It reveals nothing about the secret of the links."""
    return _hash(b"", cluster_key, person=b"texts")


def opaque_name(text: str, key: str) -> str:
    """It is equal for texts that differ only in case, blanks or surrounding quotes."""
    content = _spelling(text).encode(errors="replace")
    return f"{_PREFIX}{key}-{_hash(content, key.encode())}"


def _hash(content: bytes, key: bytes, person: bytes = b"") -> str:
    return hashlib.blake2b(content, key=key, person=person, digest_size=PART_BYTES).hexdigest()


def is_opaque(text: str) -> bool:
    return text.startswith(_PREFIX) and _OPAQUE.fullmatch(text) is not None


def _key_in(name: str) -> str:
    return name.split("-")[1]


def _spelling(text: str) -> str:
    return name_key(unquoted(text))  # models up to release 0.4.0 have the quotes of a log


class _Index(NamedTuple):
    """The places of plain texts by their spelling, those of opaque names, and the keys in these."""

    plain: Mapping[str, int]
    opaque: Mapping[str, int]
    keys: frozenset[str]


@lru_cache(_CACHED_RULES)
def _index_of(values: tuple[str, ...]) -> _Index:
    plain = {_spelling(value): place for place, value in enumerate(values) if not is_opaque(value)}
    opaque = {value: place for place, value in enumerate(values) if is_opaque(value)}
    return _Index(plain, opaque, frozenset(map(_key_in, opaque)))


@lru_cache(_CACHED_TEXTS)
def find_text(text: str, values: tuple[str, ...]) -> int:
    """The place of the value that stands for the same text, or -1. Both can be opaque.

    If a text is there in both forms, the plain one counts. Nodes of release 0.11 find only that.
    """
    index = _index_of(values)
    if is_opaque(text):
        for spelling, place in index.plain.items():
            if opaque_name(spelling, _key_in(text)) == text:
                return place
        return index.opaque.get(text, -1)
    if (spelling := _spelling(text)) in index.plain:
        return index.plain[spelling]
    names = (opaque_name(text, key) for key in index.keys)
    return min((index.opaque[name] for name in names if name in index.opaque), default=-1)


def known_form(text: str, values: tuple[str, ...]) -> str:
    """The value that stands for the same text, or else the text."""
    place = find_text(text, values)
    return text if place < 0 else values[place]


def spelled_out(values: tuple[str, ...], texts: Iterable[str]) -> tuple[str, ...]:
    """The values in their order, with each of these texts instead of its opaque name."""
    if not any(map(is_opaque, values)):
        return values
    spelled = [*values]
    for text in texts:
        place = find_text(text, values)
        if place >= 0 and is_opaque(spelled[place]):
            spelled[place] = text
    return tuple(spelled)


def hidden_among(texts: Iterable[str], categories: Iterable[tuple[str, ...]]) -> tuple[str, ...]:
    """Those that these categories have only under an opaque name, in one spelling each."""
    texts = tuple(texts)
    spelled = (text for own in categories for text in spelled_out(own, texts) if text not in own)
    return tuple(dict.fromkeys(spelled))
