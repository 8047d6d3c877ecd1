"""What a private node notes of each lesson, to recognise it when it is taught again."""

import hashlib
import math
from typing import Final, NamedTuple

from gossipfl.data.preprocessing.named_rows import MOMENT
from gossipfl.data.results.matching import Result

# The usual steps of readings within one unit. Tenths of a degree Fahrenheit are 18ths in Celsius.
GRIDS: Final = (1, 2, 4, 10, 16, 18, 100, 1000)
# Readings with more steps than this together, or more than three decimals, hardly recur by chance.
COARSE_MAX: Final = 1000


class Mark(NamedTuple):
    """readings, named: hashes of the readings, and of these with the id.

    time: the stated one in Unix milliseconds, or 0.
    """

    readings: int
    named: int
    time: int
    is_fine: int


def mark_of(lesson: Result) -> Mark:
    """It does not depend on the lesson's value, or on the model."""
    row = lesson.readings[-1]
    cells = [row[name] for name in sorted(row, key=str.casefold) if name != MOMENT]
    numbers = [cell for cell in cells if isinstance(cell, int | float) and math.isfinite(cell)]
    texts = [cell for cell in cells if isinstance(cell, str)]
    readings = _hash(f"{[f'{number + 0.0:.7g}' for number in numbers]} {texts}")
    return Mark(
        readings=readings,
        named=_hash(f"{readings} {lesson.id}"),
        time=0 if lesson.time_s is None else max(1, round(1000 * lesson.time_s)),
        is_fine=math.prod(map(_steps_of, numbers)) > COARSE_MAX,
    )


def _steps_of(number: float) -> int:
    for steps in GRIDS:
        if math.isclose(number * steps, round(number * steps), rel_tol=1e-7):
            return steps
    return 10 * GRIDS[-1]


def _hash(text: str) -> int:
    return int.from_bytes(hashlib.blake2b(text.encode(errors="replace"), digest_size=8).digest())
