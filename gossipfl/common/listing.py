"""Lists of names, and texts from outside, in sentences."""

from collections.abc import Sequence
from typing import Final

# Names in a list. Further ones are a number.
NAMES_MAX: Final = 3


def join(parts: Sequence[str]) -> str:
    """Such as "attic, bath and shed"."""
    return " and ".join(filter(None, (", ".join(parts[:-1]), *parts[-1:])))


def join_names(names: Sequence[str]) -> str:
    """The names, or the first ones and the number of others."""
    if len(names) > NAMES_MAX:
        names = [*names[: NAMES_MAX - 1], f"{len(names) - NAMES_MAX + 1} others"]
    return join(names)


def first_names(names: Sequence[str], most: int) -> str:
    """Such as "attic, bath and 3 more"."""
    return ", ".join(names[:most]) + (f" and {len(names) - most} more" if len(names) > most else "")


def count_of(count: int, noun: str) -> str:
    """Such as "1 row" and "1,200 rows"."""
    return f"{count:,} {noun}" if count == 1 else f"{count:,} {noun}s"


def escaped(text: str) -> str:
    """The text with escape sequences for all characters that could control a terminal."""
    return "".join(each if each.isprintable() else repr(each)[1:-1] for each in text)


def shortened(text: str, kept: int) -> str:
    """The first `kept` characters, and an ellipsis if there are more."""
    return text if len(text) <= kept else f"{text[:kept]}…"
