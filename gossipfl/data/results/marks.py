"""What a private node notes of each lesson, to recognise it when it is taught again.

Settings change the stored form of a lesson. So each lesson also keeps hashes of its readings as
they came in. A cluster can become private later, so all nodes store these.
"""

import hashlib
import math
import struct
from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import Final, NamedTuple

from gossipfl.common.vocabulary.names import name_key
from gossipfl.data.cells.numbers import NumberParser, find_decimal
from gossipfl.data.cells.words import FLAGS, MISSING_NUMBERS, is_missing, unquoted
from gossipfl.data.preprocessing.conversion import NUMBER_MAX
from gossipfl.data.preprocessing.named_rows import MOMENT
from gossipfl.data.quality.copies import COARSE_MAX, GRIDS
from gossipfl.data.results.matching import Cell, Result

# The number of fields that a mark has in a `privacy.rows` of release 0.10. They come first.
FORMER_FIELDS: Final = 4
# Texts whose meaning is remembered.
WORDS_KEPT: Final = 256
NAME_SETS_KEPT: Final = 16
_HASHES: Final = 2**64
# A copy takes half as long as a new one.
_EMPTY_HASH: Final = hashlib.blake2b(digest_size=8)


class AsGiven(NamedTuple):
    """A lesson before any setting applies. 0 stands for an unknown value.

    given, given_bag: hashes of the readings in the order of their names, and in any order.
    names: a hash of these names.
    written: the stated time in Unix milliseconds. One without an offset is read as UTC.
    clock_at_start, true_start: see `NodeStart.find_jump`.
    given_meant: like `given`, after `as_meant`. Marks of release 0.10 hash texts as they are.
    """

    given: int
    given_bag: int
    names: int
    is_given_fine: int
    written: int = 0
    clock_at_start: int = 0
    true_start: int = 0
    given_meant: int = 0


# readings, bag, meant: like `given`, `given_bag` and `given_meant`, of the stored readings.
# named: `readings` with the id.
# time: the stated one in Unix milliseconds.  whole: like `given_bag`, with the lesson's values.
FIELDS: Final = (
    *("readings", "named", "time", "is_fine"),
    *("bag", "meant", "whole", "id", *AsGiven._fields),
)
# One u64 for each of FIELDS. A tuple would take three times the memory.
Mark = bytes
_MARK: Final = struct.Struct(f"={len(FIELDS)}Q")


def mark_given(
    row: Mapping[str, Cell], written_s: float | None = None, jump: tuple[int, int] = (0, 0)
) -> AsGiven:
    """row: without its targets and its time."""
    names, numbers, texts = _sort_cells(row)
    spelled = _spell_numbers(numbers)
    given = meant = _hash(f"{spelled} {texts}")
    if [*map(as_meant, texts)] != texts:
        _, numbers, texts = _sort_cells({name: as_meant(cell) for name, cell in row.items()})
        spelled = _spell_numbers(numbers)
        meant = _hash(f"{spelled} {texts}")
    return AsGiven(
        given,
        _hash_texts([*spelled, *texts]),
        _hash_names(names),
        int(_are_fine(numbers)),
        _milliseconds(written_s),
        *jump,
        meant,
    )


def mark_unchanged(written_s: float | None, jump: tuple[int, int]) -> AsGiven:
    """For a request that is stored as given. Most get no result, so `with_hashes` does the rest."""
    return AsGiven(0, 0, 0, 0, _milliseconds(written_s), *jump)


def with_hashes(request: Result) -> Result:
    """Adds the hashes that `mark_unchanged` has left out. Call it before the readings change."""
    if not request.as_given or request.as_given[0]:
        return request
    given = AsGiven(*request.as_given)
    jump = given.clock_at_start, given.true_start
    marks = mark_given(request.readings[-1], jump=jump)._replace(written=given.written)
    return request._replace(as_given=marks)


def mark_of(lesson: Result) -> Mark:
    """It does not depend on the model. Only `whole` depends on the lesson's values."""
    row = lesson.readings[-1]
    if lesson.as_given:
        given = AsGiven(*lesson.as_given[: len(AsGiven._fields)])
        _, numbers, texts = _sort_cells(row)
        # A bag takes a hash for each reading, and each start marks all lessons.
        stored = given if _hash_in_order(numbers, texts) == given.given else mark_given(row)
    else:
        given = stored = mark_given(row)
    return _MARK.pack(
        stored.given,
        _hash(f"{stored.given} {lesson.id}"),
        _milliseconds(lesson.time_s),
        stored.is_given_fine,
        stored.given_bag,
        stored.given_meant,
        (given.given_bag + _hash_bag(map(as_meant, lesson.values))) % _HASHES,
        _hash(lesson.id),
        *given,
    )


def as_meant(cell: Cell) -> Cell:
    """The number that a model can read in a text, None for a missing reading, or else the cell."""
    return _read_text(cell) if isinstance(cell, str) else cell


@lru_cache(maxsize=WORDS_KEPT)
def _read_text(text: str) -> Cell:
    try:
        number = float(unquoted(text))
    except ValueError:
        return _read_word(text)
    return number if abs(number) <= NUMBER_MAX else None


def _read_word(text: str) -> Cell:
    """Stored lessons are read like a file, which can have decimal commas and units."""
    word = name_key(text)
    if word in MISSING_NUMBERS or is_missing(text):
        return None
    if word in FLAGS:
        return FLAGS[word]
    number = float(NumberParser(find_decimal([text]) or ".").parse([text])[0])
    return number if math.isfinite(number) else text


def _sort_cells(row: Mapping[str, Cell]) -> tuple[tuple[str, ...], list[float], list[str]]:
    """The names, the numbers and the texts, each in the order of the names."""
    names = _sort_names(tuple(row))
    numbers = []
    texts = []
    for cell in map(row.__getitem__, names):
        if isinstance(cell, str):
            texts.append(cell)
        elif cell is not None and math.isfinite(cell):
            numbers.append(cell)
    return names, numbers, texts


@lru_cache(maxsize=NAME_SETS_KEPT)
def _sort_names(names: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(sorted((name for name in names if name != MOMENT), key=str.casefold))


@lru_cache(maxsize=NAME_SETS_KEPT)
def _hash_names(names: tuple[str, ...]) -> int:
    return _hash(" ".join(names))


def _spell_numbers(numbers: Iterable[float]) -> list[str]:
    return [f"{number + 0.0:.7g}" for number in numbers]


def _hash_in_order(numbers: Iterable[float], texts: list[str]) -> int:
    return _hash(f"{_spell_numbers(numbers)} {texts}")


def _milliseconds(time_s: float | None) -> int:
    return 0 if time_s is None else max(1, round(1000 * time_s))


def _hash_bag(cells: Iterable[Cell]) -> int:
    """The hash of two bags together is the sum of theirs."""
    return _hash_texts([_spell(cell) for cell in cells if cell is not None])


def _hash_texts(texts: Iterable[str]) -> int:
    return sum(map(_hash, texts)) % _HASHES


def _spell(cell: float | str) -> str:
    return cell if isinstance(cell, str) else f"{cell + 0.0:.7g}"


def _are_fine(numbers: Iterable[float]) -> bool:
    steps = 1
    for number in numbers:
        steps *= _steps_of(number)
        if steps > COARSE_MAX:
            return True
    return False


def _steps_of(number: float) -> int:
    for steps in GRIDS:
        if math.isclose(number * steps, round(number * steps), rel_tol=1e-7):
            return steps
    return 10 * GRIDS[-1]


def _hash(text: str) -> int:
    hashed = _EMPTY_HASH.copy()
    hashed.update(text.encode("utf-8", "replace"))
    return int.from_bytes(hashed.digest())
