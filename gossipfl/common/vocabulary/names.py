"""Splits a name into its words and its unit."""

import re
import unicodedata
from functools import lru_cache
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


def name_key(text: str) -> str:
    """A key that is equal for names that differ only in case, blanks or the encoding of accents."""
    return _SPACE.sub(" ", unicodedata.normalize("NFKC", text)).strip().casefold()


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


def word_set(name: str) -> frozenset[str]:
    """The words of a name without their digits: "Temp1_max" has "temp" and "max"."""
    return frozenset(re.findall(r"[^\W\d]+", name_words(name)))


def any_word(pattern: str) -> re.Pattern[str]:
    """Finds one of these words, or beginnings of words, in the result of `name_words`."""
    return re.compile(rf"\b(?:{pattern})\b")
