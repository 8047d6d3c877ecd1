"""Splits a name into its words and its unit."""

import re
import unicodedata
from collections.abc import Callable
from functools import cache, lru_cache
from typing import Final

# Each rule compares its name with those of all sensors, of which there are about 2,000 at most.
CACHED_NAMES: Final = 2500
UNIT_LENGTH: Final = 80
_SPACE: Final = re.compile(r"\s+")
_BRACKETS: Final = re.compile(r"\s*[\[(][^\])]*[\])]\s*$")
# Units that are written without brackets, as in "Temp, °C".
_BEHIND: Final = re.compile(r"\s*[,/]?\s*(°\s?[CF]|[℃℉]|%(?:\s?rh)?)\s*$", re.IGNORECASE)
# Between two words, but not within kWh, mV or hPa.
_CAMEL: Final = re.compile(r"(?<=[A-Za-z][a-z])(?=[A-Z])(?!(?<=[km])W)")
_SEPARATORS: Final = re.compile(r"[\s_.-]+")
# Persian, Indic scripts and emoji need these joiners. Python does not call them printable.
JOINERS: Final = {0x200C: None, 0x200D: None}

Question = Callable[[str], bool]


def name_key(text: str) -> str:
    """A key that is equal for names that differ only in case, blanks or the encoding of accents."""
    return _SPACE.sub(" ", unicodedata.normalize("NFKC", text)).strip().casefold()


def key_of(word: str) -> str:
    """Equal for words that differ only in case, blanks, hyphens or the encoding of letters."""
    return _SEPARATORS.sub("", unicodedata.normalize("NFKC", word).casefold().translate(JOINERS))


@lru_cache(maxsize=CACHED_NAMES)
def split_unit(name: str) -> tuple[str, str]:
    """A column's name and the unit at its end, or ""."""
    end = len(name)
    brackets = _BRACKETS.search(name, max(end - UNIT_LENGTH, 0))
    if brackets:
        end = brackets.start()
    behind = _BEHIND.search(name, max(end - UNIT_LENGTH, 0), end)
    if behind:
        return name[: behind.start()] or name, behind[1]
    return name[:end] or name, name[end:].strip(" \t[()]")


def without_unit(name: str) -> str:
    return split_unit(name)[0]


@lru_cache(maxsize=CACHED_NAMES)
def name_words(name: str) -> str:
    """The words of a name in lower case, with one blank between them.

    "sensor.BatteryLevel [%]" becomes "sensor battery level".
    """
    return " ".join(re.findall(r"[^\W_]+", name_key(_CAMEL.sub(" ", without_unit(name)))))


def all_words(name: str) -> str:
    """The same with the words in brackets, and without digits: "Meter2 (ID)" becomes "meter id"."""
    return name_words(re.sub(r"[\d\[(]|(?<=[a-zà-ÿ])(?=[A-Z])", " ", name))


def has_word(pattern: str, split: Callable[[str], str] = name_words) -> Question:
    """The question whether a name has one of these words. Blanks in the pattern part words."""
    return _question(rf"\b(?:{pattern})\b", split)


def ends_with(pattern: str) -> Question:
    """The question whether a name ends with one of these words, which then says what it is."""
    return _question(rf"\b(?:{pattern})$")


def is_only(pattern: str) -> Question:
    """The question whether a name is one of these words, and has no others."""
    return _question(rf"^(?:{pattern})$")


def is_bare(pattern: str) -> Question:
    """The same for a name without a unit. `Motor` can name a motor, and `Motor (A)` cannot."""
    is_word = is_only(pattern)
    return lambda name: is_word(name) and not split_unit(name)[1]


def has_part(pattern: str) -> Question:
    """The question whether these letters are in a name, also within a word."""
    return _question(pattern)


def _question(pattern: str, split: Callable[[str], str] = name_words) -> Question:
    # A process asks few of the questions, so it compiles a pattern when it first needs it.
    compiled = cache(lambda: re.compile(pattern))
    return lambda name: compiled().search(split(name)) is not None
