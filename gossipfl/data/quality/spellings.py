"""The rule that tells another spelling from a real difference.

A device lacks something that the cluster has, and has something of the same kind that the cluster
lacks. The two may be one thing if every device is expected to have it, or if they look alike. The
owner is then asked. `checks/units.py` applies this to ranges, after a conversion.
"""

import math
import re
from collections.abc import Callable, Iterable, Sequence
from typing import Final, Literal

from attrs import frozen

from gossipfl.common.vocabulary.names import name_words
from gossipfl.data.cells.opaque_texts import find_text
from gossipfl.data.cells.units import conversion
from gossipfl.data.preprocessing.labels import label_key

# Likeness of two names, 0 to 1, from which on they look alike.
NEAR: Final = 0.8
# Letters that an abbreviation needs.
ABBREVIATION_MIN: Final = 3
# Distances between two ranges: up to which they look alike, if nothing is known, and at most.
ALIKE: Final = 1.0
UNKNOWN: Final = 1.5
FAR: Final = 3.0
# Added for a name that does not look alike, for a prefix such as kilo, and for each other place.
OTHER_NAME: Final = 2.0
OTHER_PREFIX: Final = 0.3
OTHER_PLACE: Final = 0.01


@frozen(kw_only=True, eq=False)
class Thing:
    """A column of the cluster or of a device.

    kind: "either" are numbers that can stand for words.
    mean, deviation: NaN if they are not known.  place: among the columns.
    is_expected: whether all devices have it so far.
    """

    name: str
    kind: Literal["numbers", "words", "either"]
    unit: str = ""
    mean: float = math.nan
    deviation: float = math.nan
    words: tuple[str, ...] = ()
    place: int = 0
    is_expected: bool = False


@frozen
class Pair:
    """lacking: the cluster's.  further: the device's.  looks_alike: by name or by readings."""

    lacking: Thing
    further: Thing
    looks_alike: bool

    @property
    def is_question(self) -> bool:
        return self.looks_alike or self.lacking.is_expected


def pair_columns(lacking: Sequence[Thing], further: Sequence[Thing]) -> list[Pair]:
    """The likeliest partner of each lacking column that has one."""
    return [pair_of(*each) for each in cheapest(lacking, further, _cost)]


def pair_of(lacking: Thing, further: Thing) -> Pair:
    is_alike = names_are_alike(lacking.name, further.name) or _distance(lacking, further) < ALIKE
    return Pair(lacking, further, is_alike)


def cheapest[A, B](
    first: Iterable[A], second: Sequence[B], cost: Callable[[A, B], float]
) -> list[tuple[A, B]]:
    """Pairs in which nothing occurs twice, the cheapest first. An infinite cost forbids a pair."""
    costs = [(cost(a, b), a, b) for a in first for b in second]
    pairs: list[tuple[A, B]] = []
    for value, a, b in sorted(costs, key=lambda each: each[0]):
        if value < math.inf and not any(a == x or b == y for x, y in pairs):
            pairs.append((a, b))
    return pairs


def can_be_same(lacking: Thing, further: Thing) -> bool:
    has_kind = lacking.kind == further.kind or "either" in (lacking.kind, further.kind)
    return has_kind and conversion(further.unit, lacking.unit) is not None


def _cost(lacking: Thing, further: Thing) -> float:
    if not can_be_same(lacking, further):
        return math.inf
    cost = _distance(lacking, further) + OTHER_PLACE * abs(lacking.place - further.place)
    if not names_are_alike(lacking.name, further.name):
        cost += OTHER_NAME
    # What may be missing anyway must not take the partner of what may not.
    return cost if lacking.is_expected or cost < OTHER_NAME + ALIKE else cost + FAR


def _distance(lacking: Thing, further: Thing) -> float:
    """Between their readings, from 0 to FAR."""
    if lacking.words and further.words:
        shared = {*map(label_key, lacking.words)} & {*map(label_key, further.words)}
        is_hidden = any(find_text(word, lacking.words) >= 0 for word in further.words)
        return 0.0 if shared or is_hidden else UNKNOWN
    if not (lacking.deviation > 0 and further.deviation > 0):
        return UNKNOWN
    factor, shift = conversion(further.unit, lacking.unit) or (1.0, 0.0)
    mean = further.mean * factor + shift
    deviation = further.deviation * factor

    def after(times: float) -> float:
        apart = abs(times * mean - lacking.mean) / math.hypot(times * deviation, lacking.deviation)
        return apart + abs(math.log(times * deviation / lacking.deviation))

    size = math.hypot(lacking.mean, lacking.deviation) / math.hypot(mean, deviation)
    prefixed = OTHER_PREFIX + min(after(1000), after(0.001))
    return min(after(1), prefixed, ALIKE + 2 * after(size), FAR)


def names_are_alike(first: str, second: str) -> bool:
    """Whether one can be a misspelling or an abbreviation of the other. Numbers must agree."""
    own = name_words(first)
    other = name_words(second)
    numbers = [re.findall(r"\d+", each) for each in (own, other)]
    if not (own and other) or (all(numbers) and numbers[0] != numbers[1]):
        return False
    is_part = abbreviates(own, other) or abbreviates(other, own)
    from difflib import SequenceMatcher  # a device with the cluster's names does without it

    return is_part or SequenceMatcher(None, own, other).ratio() >= NEAR


def abbreviates(short: str, full: str) -> bool:
    """Whether each word of a name is in the other, or begins a word of it, as "temp" does."""
    words = full.split()

    def is_there(word: str) -> bool:
        can_be_cut = word.isalpha() and len(word) >= ABBREVIATION_MIN
        return any(other.startswith(word) for other in words) if can_be_cut else word in words

    return all(map(is_there, short.split()))
