"""Suggests the correct spelling of a name."""

import re
from collections.abc import Iterable


def find_closest(given: str, known: Iterable[str], likeness: float = 0.6) -> str | None:
    """The most similar known name.  likeness: the least share of equal letters, from 0 to 1."""
    from difflib import get_close_matches  # only mistakes need it

    return next(iter(get_close_matches(given, list(known), 1, likeness)), None)


def suggest(given: str, known: Iterable[str]) -> str:
    """The most similar known name, or all of them, as the end of an error message."""
    names = {name.lower().replace("-", "_"): name for name in known}
    near = find_closest(given.lower().replace("-", "_"), names)
    return f"did you mean '{names[near]}'?" if near else f"known: {', '.join(names.values())}"


def is_misspelt(given: str, known: Iterable[str]) -> bool:
    """Whether it is a known name but for a few letters. A further word makes it another name."""
    own, *others = (re.findall(r"[^\W_]+", name.casefold()) for name in (given, *known))
    names = [" ".join(words) for words in others if len(words) == len(own)]
    return find_closest(" ".join(own), names, 0.75) is not None
