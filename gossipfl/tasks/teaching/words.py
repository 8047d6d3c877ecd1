"""The spelling of the words with which people name faults."""

import re
import unicodedata
from collections import Counter
from collections.abc import Iterable
from typing import Final

from gossipfl.common.suggestion import find_closest
from gossipfl.common.vocabulary.conditions import means_normal
from gossipfl.common.vocabulary.names import JOINERS, key_of
from gossipfl.errors import ConfigError
from gossipfl.tasks.teaching.labels import NORMAL

WORD_MAX: Final = 40
# Keys of what a machine is without a word.
_RESERVED: Final = frozenset(("unusual", "unknown", "unavailable"))
# Least similarity of a misspelt word, as `difflib` measures it.
NEAR: Final = 0.8


def clean_word(text: str) -> str:
    """The word in NFC with single blanks, or NORMAL for one such as "ok". Raises ConfigError."""
    word = unicodedata.normalize("NFC", " ".join(text.split()))
    if len(word) > WORD_MAX:
        raise ConfigError(f"a word has at most {WORD_MAX} characters, not {len(word)}: shorten it")
    if not word.translate(JOINERS).isprintable():
        raise ConfigError(f"the word {word!a} has invisible characters: type it again")
    if not any(map(str.isalnum, word)):
        raise ConfigError("a word needs a letter or a digit, as in 'iced evaporator'")
    if key_of(word) in _RESERVED:
        raise ConfigError(
            f"“{word}” is what a machine shows without a word: name the fault, as in 'odd noise'"
        )
    return NORMAL if means_normal(word) else word


def is_word(text: object) -> bool:
    """Whether `clean_word` can return this."""
    try:
        return isinstance(text, str) and clean_word(text) == text
    except ConfigError:
        return False


def spellings(words: Iterable[str]) -> dict[str, str]:
    """The most used spelling for each key, the most used word first. The order given is ignored."""
    counts = Counter(words)
    totals: Counter[str] = Counter()
    found: dict[str, str] = {}
    for word in sorted(counts, key=lambda each: (-counts[each], each)):
        totals[key := key_of(word)] += counts[word]
        found.setdefault(key, word)
    return {key: found[key] for key in sorted(found, key=lambda each: (-totals[each], each))}


def near_word(word: str, known: Iterable[str]) -> str | None:
    """Another word that was probably meant. Words with different numbers are different."""
    key = key_of(word)
    digits = re.findall(r"\d+", key)
    keys = {key_of(each): each for each in known}
    others = [each for each in keys if each != key and re.findall(r"\d+", each) == digits]
    near = find_closest(key, others, NEAR)
    return None if near is None else keys[near]


def assigned_name(text: str) -> str:
    """The NAME of a text NAME=VALUE, or "" for other texts."""
    return text.rpartition("=")[0].strip()
