"""Finds the name of a machine in the names of sensors, so that columns match across machines."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import Final

from attrs import frozen

from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.cells.words import Names

_WORD: Final = re.compile(r"[^\W_]+")
_TOKEN: Final = re.compile(r"[^\W\d_]+|\d+")
_GAP: Final = r"[\W_]"
# A word also ends within `Room2Air`, and begins within `tempRoom2`.
_BEGIN: Final = r"(?:(?<![^\W_])|(?<=[a-z])(?=[A-Z]))"
_END: Final = r"(?:(?![^\W_])|(?<=[a-z\d])(?=[A-Z][a-z]))"
_SEPARATORS: Final = "._-/: "
# Channels, phases and numbered chips are parts of one machine.
_PART: Final = re.compile(
    r"(?i:(?:ch|channel|l|phase|probe|dc|pv|switch|relay|emeter|isa|pci|in)?[ _-]?\d+)"
    r"|[A-Z]+\d\w*-\d+"
)
# The column of a sensor that has no other name than its machine's.
UNNAMED: Final = "value"
_FRONT_END: Final = re.compile(r"([a-z][a-z0-9_+-]*)@v(\d+)\.")
_SWAYS: Final = {"scene": 4.0}
# The SHA-256 hash of the network with which a version of a front end computes its readings.
_WEIGHTS: Final = {("scene", 1): "46d2c063b18125884c48937afa4c49e18128869e52e8db96df48bf0a4d7ff697"}


def front_end_column(front_end: str, version: int, reading: str) -> str:
    """The name of a front end's reading, such as `bands@v1.level`."""
    return f"{front_end}@v{version}.{reading}"


def front_end_of(column: str) -> tuple[str, int] | None:
    """The name and version of the front end that computes a column, if one does."""
    found = _FRONT_END.search(column)
    return (found[1], int(found[2][:9])) if found else None


def sway_of(column: str) -> float:
    """How far light and weather move the readings of a camera's column. 0 for other columns.

    A history of hours or days has not shown all of it, so it cannot be learnt from the rows.
    """
    return _SWAYS.get((front_end_of(column) or ("", 0))[0], 0.0)


def weights_of(columns: Iterable[str]) -> str:
    """The hash of the network that computes some of these columns, or ""."""
    used = {front_end_of(each) for each in columns if "@v" in each}
    return next((weights for each, weights in _WEIGHTS.items() if each in used), "")


@lru_cache(256)
def _pattern(machine: str, *, any_number: bool = False) -> re.Pattern[str]:
    """`room2` is also written `Room 2` and `room_2`."""
    pattern = ""
    before = ""
    for token in _TOKEN.findall(machine):
        if before:
            pattern += _GAP + ("+" if before.isdigit() and token.isdigit() else "*")
        pattern += r"\d+" if any_number and token.isdigit() else re.escape(token)
        before = token
    return re.compile(f"{_BEGIN}(?i:{pattern or '(?!)'}){_END}")


def belongs(name: str, machine: str, places: Iterable[str] = ()) -> bool:
    """Whether a sensor's name or one of its places has the machine's name as whole words."""
    return any(map(_pattern(machine).search, (name, *places)))


def is_of_sibling(name: str, machine: str) -> bool:
    """Whether a name has that of the machine only with another number."""
    return bool(_pattern(machine, any_number=True).search(name)) and not belongs(name, machine)


def without_machine(name: str, machine: str) -> str:
    """`room2_air.temperature` becomes `air.temperature`, and `hall.room2_air` `hall.air`."""
    first, *others = _pattern(machine).split(name)
    for other in others:
        left = first.rstrip(_SEPARATORS)
        right = other.lstrip(_SEPARATORS)
        gaps = first[len(left) :] + other[: len(other) - len(right)]
        first = left + (("." if "." in gaps else gaps[:1]) if left and right else "") + right
    return first or UNNAMED


def shared_machine(names: Sequence[str]) -> str | None:
    """The words up to a number that all names have, or else the word with which all begin.

    A single name shows no machine. Nor does a shared last word, such as `temperature`.
    """
    words = [_WORD.findall(without_unit(name)) for name in names]
    if len(words) < 2 or not all(words):
        return None
    first = words[0]
    for end, word in enumerate(first, 1):
        for start in range(end - word.isdigit() if word[-1].isdigit() else 0):
            found = " ".join(first[start:end])
            if all(belongs(name, found) for name in names):
                return found
    is_first = all(len(each) > 1 and each[0].casefold() == first[0].casefold() for each in words)
    return first[0] if is_first else None


def machines_in(names: Iterable[str]) -> list[str]:
    """Words that seem to be machines, because names differ only in them. The likeliest first."""
    alike: dict[tuple[str, ...], set[str]] = defaultdict(set)
    for name in (each for each in names if not front_end_of(each)):  # its channels are alike too
        words = re.findall(r"[^\W_]+(?:[ _-]\d+(?![^\W_]))?", name)
        for place, word in enumerate(words[:-1]):
            if not _PART.fullmatch(word):
                alike[(*words[:place], "", *words[place + 1 :])].add(word)
    votes = Counter(tuple(sorted(each)) for each in alike.values() if len(each) > 1)
    numbered = [each for each in votes if all(word[-1].isdigit() for word in each)]
    likely = numbered or [each for each, count in votes.items() if count > 1]
    if not likely:
        return []
    first = max(likely, key=lambda each: votes[each] * len(each))
    best = set(first)
    return sorted(best.union(*(each for each in likely if best & set(each))))


@frozen
class Match:
    """found: the cluster's name -> the own one.

    missing: the cluster's names that have none.
    machine: what was removed from own names, if anything.
    rivals: the machines whose columns fit, if there are several, so that none was chosen.
    """

    found: dict[str, str]
    missing: tuple[str, ...]
    machine: str | None = None
    rivals: tuple[str, ...] = ()


def match_columns(wanted: Sequence[str], own: Sequence[str]) -> Match:
    """Finds the cluster's columns among own ones, which may have a machine's name and units.

    It never chooses between two machines, and does not take `outdoor_temperature` for
    `temperature`: a machine has a number, or is in several names, or in all that are left.
    """
    found = _matched({name: name for name in wanted}, {name: name for name in own})
    chosen = None
    rivals = list[str]()
    if len(found) < len(wanted):
        free = [name for name in own if name not in found.values()]
        # The cluster can have been created from a file whose columns name another machine. Only a
        # number shows that: `air.temperature` and `air.humidity` must not match `water...`.
        lacking = [name for name in wanted if name not in found]
        theirs = _numbered_machine(lacking)
        # If some of that machine's columns are here, the others are missing, and not elsewhere.
        is_named = theirs and not any(belongs(name, theirs) for name in found)
        rest = {name: without_machine(name, theirs) if is_named else name for name in lacking}
        fits = {"": _matched(rest, {name: name for name in free})}
        for machine in _candidates(rest.values(), free):
            its = {name: without_machine(name, machine) for name in free if belongs(name, machine)}
            if machine[-1].isdigit() or len(its) >= min(2, len(free)):
                fits[machine] = _matched(rest, its)
        best = max(fits, key=lambda machine: len(fits[machine]))
        others = {machine: each for machine, each in fits.items() if each and each != fits[best]}
        rivals = [
            machine
            for machine, each in others.items()
            if is_of_sibling(machine, best) or len(each) == len(fits[best])
        ]
        if rivals:
            rivals = sorted(filter(None, (best, *rivals)))
        else:
            found = found | fits[best]
            chosen = best or None
    found = {name: its for name, its in found.items() if front_end_of(name) == front_end_of(its)}
    missing = tuple(name for name in wanted if name not in found)
    found = {name: found[name] for name in wanted if name in found}
    return Match(found, missing, chosen, tuple(rivals))


def _numbered_machine(names: Sequence[str]) -> str:
    """The machine with a number that all these names have, or ""."""
    names = [_FRONT_END.sub("", each) for each in names]  # a version is no machine's number
    found = shared_machine(names)
    if len(names) == 1:  # `temp1` and `l1_voltage` have no machine
        words = _WORD.findall(without_unit(names[0]))[:-1]
        found = next((x for x in words if x[-1].isdigit() and not _PART.fullmatch(x)), None)
    return found if found and found[-1].isdigit() else ""


def _matched(wanted: dict[str, str], own: dict[str, str]) -> dict[str, str]:
    """Both map a name to the form in which it is compared."""
    counts = Counter(own.values())
    back = {short: name for name, short in own.items() if counts[short] == 1}
    names = Names(back)
    pairs = {name: names.find(short) for name, short in wanted.items()}
    uses = Counter(pairs.values())
    return {
        name: back[short]
        for name, short in pairs.items()
        if short is not None and (uses[short] == 1 or short == wanted[name])
    }


def _candidates(wanted: Iterable[str], own: Iterable[str]) -> list[str]:
    """The words that an own name has in one place beyond a wanted one."""
    keys = {tuple(_WORD.findall(without_unit(name).casefold())) for name in wanted}
    found: dict[str, None] = {}
    for name in own:
        words = _WORD.findall(without_unit(name).casefold())
        for start in range(len(words)):
            for end in range(start + 1, min(start + 3, len(words)) + 1):
                # `air_setpoint` is not `air`, but `air_room2` is.
                is_machine = end < len(words) or words[-1][-1].isdigit()
                if is_machine and (*words[:start], *words[end:]) in keys:
                    found[" ".join(words[start:end])] = None
    return list(found)
