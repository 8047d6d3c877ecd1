"""Texts with a fixed meaning in all files: missing readings, switches, and spellings of names."""

import re
import unicodedata
from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache
from typing import Final

from gossipfl.common.vocabulary.names import (
    CACHED_NAMES,
    UNIT_LENGTH,
    name_key,
    split_unit,
    without_unit,
)
from gossipfl.common.vocabulary.quantities import split_bare_unit
from gossipfl.data.cells.spreadsheets import without_marks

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

_SPACE: Final = re.compile(r"\s+")
# Displays show dashes. Spreadsheets show errors in the user's language, such as #WERT!
_NO_READING: Final = re.compile(r"[-–—.*_?/ ]+|#\S+[!?]|#n/?\w{1,2}")
# Escape sequences of terminals, other control characters, and marks that reverse the direction of
# text.
_CONTROLS: Final = re.compile(
    r"\x1b\[[0-?]*[ -/]*[@-~]|\x1b\][^\x07\x1b]*(?:\x07|\x1b\\)?"
    r"|(?!\s)[\x00-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\ufeff]"
)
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


def unquoted(text: str) -> str:
    """The text without a pair of double quotes around it."""
    return text[1:-1] if len(text) > 1 and text[0] == text[-1] == '"' else text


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


@lru_cache(maxsize=CACHED_NAMES)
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
