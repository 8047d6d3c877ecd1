"""Texts with a fixed meaning in all files: missing readings, switches, and spellings of names."""

import re
import unicodedata
from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache
from typing import Final

from gossipfl.data.cells.spreadsheets import without_marks

# Each rule compares its name with those of all sensors, of which there are about 2,000 at most.
_CACHED_NAMES: Final = 2500
# In lower case. "none" and "na" are not included, because they are also labels.
MISSING: Final = frozenset(
    {
        *("", "-", "--", "---", "?", "nan", "-nan", "n/a", "#n/a", "#na", "null", "<null>"),
        *("unavailable", "unknown", "undefined", "missing", "no data", "nodata", "not available"),
        *("#div/0!", "#value!", "#ref!", "#num!", "#null!", "#name?"),
    }
)
# These are also missing in a column of numbers.
MISSING_NUMBERS: Final = MISSING | {"none", "na", "nil", "n.a.", "k.a.", "inf", "-inf", "+inf"}
# (off, on)
FLAG_PAIRS: Final = (("off", "on"), ("false", "true"), ("no", "yes"), ("closed", "open"))
FLAGS: Final = {word: float(side) for pair in FLAG_PAIRS for side, word in enumerate(pair)}

UNIT_LENGTH: Final = 80
_SPACE: Final = re.compile(r"\s+")
# Displays show dashes. Spreadsheets show errors in the user's language, such as #WERT!
_NO_READING: Final = re.compile(r"[-–—.*_?/ ]+|#\S+[!?]|#n/?\w{1,2}")
# Escape sequences of terminals, other control characters, and marks that reverse the direction of
# text.
_CONTROLS: Final = re.compile(
    r"\x1b\[[0-?]*[ -/]*[@-~]|\x1b\][^\x07\x1b]*(?:\x07|\x1b\\)?"
    r"|(?!\s)[\x00-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\ufeff]"
)
_BRACKETS: Final = re.compile(r"\s*[\[(][^\])]*[\])]\s*$")
# Units that are written without brackets, as in "Temp, °C".
_BEHIND: Final = re.compile(r"\s*[,/]?\s*(°\s?[CF]|[℃℉]|%(?:\s?rh)?)\s*$", re.IGNORECASE)
# Units that are a word of the name, as in "consumption_kWh" or "PowerW". Single letters are also
# the names of phases and channels, so they count only after the name of their quantity.
_BARE: Final = re.compile(
    r"\b(?:in )?((?:k ?|kilo ?)?(?:w ?h|watt ?hours?)|k ?w|(?:kilo ?)?watts?|[hk]pa|mbar|psi"
    r"|ppm|ppb|km ?h|kph|mph|m3(?: ?h)?|lit(?:er|re)s?|volts?|amps?|celsius|fahrenheit|deg ?[cf]"
    r"|percent|pct|lux|rad|dbm)\b"
)
_AFTER_QUANTITY: Final = (
    re.compile(r"(?:power|leistung|load|demand|pv|solar|grid|consumption)\b.*?\b(?:in )?(w)$"),
    re.compile(r"(?:temp|temperature?)\b.*?\b(?:in )?([cf])$"),
    re.compile(r"(?:pressure|druck)\b.*?\b(?:in )?(bar|pa)$"),
    re.compile(r"(?:voltage|spannung|battery)\b.*?\b(?:in )?(v|m ?v)$"),
    re.compile(r"(?:current|strom)\b.*?\b(?:in )?(m ?a)$"),
    re.compile(r"(?:rain|rainfall|precip|precipitation|regen)\b.*?\b(?:in )?(mm)$"),
)
# A price per kWh is no energy.
_PER: Final = re.compile(r"\b(?:per|pro|price|preis|cost|rate|tariff|eur|usd|gbp|ct|cents?|co2)\b")
# Between two words, but not within kWh, mV or hPa.
_CAMEL: Final = re.compile(r"(?<=[A-Za-z][a-z])(?=[A-Z])(?!(?<=[km])W)")
_GAPS: Final = re.compile(r"(?<=\w)[\s_.-]+(?=\w)|_")


def clean_text(text: str) -> str:
    """The text without surrounding blanks and marks for spreadsheets, with each accented letter as
    one character.

    Line ends, tabs and control characters become blanks, because they would break tables and
    terminals.
    """
    text = without_marks(text.strip())
    if text.isascii() and text.isprintable():
        return text
    text = unicodedata.normalize("NFC", text)
    return text if text.isprintable() else _SPACE.sub(" ", _CONTROLS.sub("", text)).strip()


def name_key(text: str) -> str:
    """A key that is equal for names that differ only in case, blanks or the encoding of accents."""
    return _SPACE.sub(" ", unicodedata.normalize("NFKC", text)).strip().casefold()


def unquoted(text: str) -> str:
    """The text without a pair of double quotes around it."""
    return text[1:-1] if len(text) > 1 and text[0] == text[-1] == '"' else text


@lru_cache(maxsize=_CACHED_NAMES)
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


def distinct_names(names: Sequence[str]) -> tuple[str, ...]:
    """The names, with a number in each that came before: "power (W)", "power 2 (W)"."""
    taken = set(names)
    if len(taken) == len(names):
        return tuple(names)
    counts = dict[str, int]()
    found = []
    for name in names:
        own = name
        rest = without_unit(name)
        is_again = bool(name) and name in counts
        counts.setdefault(name, 1)
        while is_again and own in taken:
            counts[name] += 1
            own = f"{rest} {counts[name]}{name[len(rest) :]}"
        taken.add(own)
        found.append(own)
    return tuple(found)


@lru_cache(maxsize=_CACHED_NAMES)
def name_words(name: str) -> str:
    """The words of a name in lower case, with one blank between them.

    "sensor.BatteryLevel [%]" becomes "sensor battery level".
    """
    return " ".join(re.findall(r"[^\W_]+", name_key(_CAMEL.sub(" ", without_unit(name)))))


def any_word(pattern: str) -> re.Pattern[str]:
    """Finds one of these words, or beginnings of words, in the result of `name_words`."""
    return re.compile(rf"\b(?:{pattern})\b")


@lru_cache(4096)
def split_bare_unit(name: str) -> tuple[str, str]:
    """The words of a name without a unit that is one of them, and that unit in lower case or ""."""
    words = name_words(name[-UNIT_LENGTH:])
    if _PER.search(words.removesuffix(" per half hour")):
        return words, ""
    for pattern in (_BARE, *_AFTER_QUANTITY):
        found = pattern.search(words)
        if found:
            before = words[: found.start(1)].removesuffix("in ")
            return f"{before}{words[found.end() :]}".strip(), found[1].replace(" ", "")
    return words, ""


def _measured(name: str) -> str:
    """A key that is equal for names that differ only in their unit, or "" without a unit."""
    words, unit = split_bare_unit(name)
    return words if (unit or split_unit(name)[1]) and len(name) <= UNIT_LENGTH else ""


def is_missing(text: str) -> bool:
    """Whether a cell means that there is no reading."""
    text = text.strip().lower()
    return text in MISSING or _NO_READING.fullmatch(text) is not None


# From the strictest comparison to the loosest.
_LIKENESSES: Final[tuple[Callable[[str], str], ...]] = (
    name_key,
    lambda name: name_key(without_unit(name)),
    lambda name: _GAPS.sub(" ", name_key(without_unit(name))),
    _measured,
)


@lru_cache(maxsize=_CACHED_NAMES)
def _keys_of(name: str) -> tuple[str, ...]:
    return tuple(likeness(name) for likeness in _LIKENESSES)


class Names:
    """Finds names in a file, also with a different spelling."""

    def __init__(self, names: Iterable[str]) -> None:
        self._names = {name: None for name in names if name}
        self._alike: tuple[dict[str, str], ...] | None = None

    def find(self, name: str) -> str | None:
        """The file's spelling of `name`, or None.

        Names match if they are equal. Otherwise there must be exactly one that differs only in
        case, blanks, the encoding of accents, or its unit.
        """
        if name in self._names:
            return name
        if self._alike is None:
            self._alike = self._by_keys()
        for key, known in zip(_keys_of(name), self._alike, strict=True):
            found = known.get(key)
            if found:
                return found
        return None

    def _by_keys(self) -> tuple[dict[str, str], ...]:
        """For each likeness: key -> name, or "" if several names have the same key."""
        tables = tuple({"": ""} for _ in _LIKENESSES)
        for name in self._names:
            for key, found in zip(_keys_of(name), tables, strict=True):
                found[key] = "" if key in found else name
        return tables


def find_name(name: str, names: Iterable[str]) -> str | None:
    """The entry of `names` that matches `name`; see `Names`."""
    return Names(names).find(name)
