"""Says what a result on validation rows shows, and when there are too few rows to say."""

import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Final, Literal

from gossipfl.common.listing import first_names

# With fewer rows, chance alone often moves an accuracy by ten points.
ROWS_MIN: Final = 30
# The same for the rows of one class, whose share only has to show whether a model knows the class.
CLASS_ROWS_MIN: Final = 10
SHOWN_MAX: Final = 6
USEFUL_ROUNDS: Final = 50  # until then, a bad model is normal
# The usual reasons for quick and for slow rounds.
IMPROVES: Final = "the model improves"
CONVERGED: Final = "the model no longer improves"

Basis = Literal["validation", "newest", "last", "recent"]
"""The rows behind a figure. No model had learnt from them when it answered.

validation: held-out rows that lie between training rows.  newest: a held-out block of the newest.
last: all new rows since some moment.  recent: a sample of these.
"""
_PHRASES: Final[dict[Basis, str]] = {
    "validation": "{} validation {}",
    "newest": "the newest {} test {}",
    "last": "the last {} {}",
    "recent": "{} recent {}",
}

Hits = Mapping[str, tuple[int, int]]
"""For each class, the number of its rows with a correct prediction, and of all its rows."""


def is_useless(loss: float | None, constant_loss: float | None, rounds: int) -> bool:
    """Whether a constant prediction would be as good on validation rows, after enough rounds."""
    if loss is None or constant_loss is None or rounds < USEFUL_ROUNDS:
        return False
    return 0 < constant_loss <= loss  # a loss of 0 for constants: the target never varies


def beats_largest_class(hits: Sequence[tuple[int, int]]) -> bool:
    """Whether a model is right more often, by two standard deviations.  hits: see `Hits`.

    It is then useful, even if it is so sure of its wrong answers that `is_useless` holds.
    """
    right = sum(count for count, _ in hits)
    sizes = [size for _, size in hits]
    return right > max(sizes, default=0) + math.sqrt(sum(sizes))


def name_rows(rows: int, basis: Basis) -> str:
    """Such as "145 validation rows" or "the last 145 rows"."""
    return _PHRASES[basis].format(f"{rows:,}", "row" if rows == 1 else "rows")


def count_validation_rows(rows: int | None, basis: Basis = "validation") -> str:
    """`name_rows`, with a warning if they are too few.  rows: None if their number is unknown."""
    return "validation rows" if rows is None else name_rows(rows, basis) + doubt(rows)


def doubt(rows: int) -> str:
    """What to add to a number of rows if they are too few for an accuracy."""
    return "" if rows >= ROWS_MIN else ", too few to be reliable"


def lowest_share(hits: Iterable[tuple[int, int]]) -> float | None:
    """The share of correct predictions that is the lowest of all classes with enough rows."""
    return min((right / rows for right, rows in hits if rows >= CLASS_ROWS_MIN), default=None)


def describe_classes(hits: Hits, noun: str = "rows") -> str:
    """Such as "clogged 0 % of 14 rows, ok 99 % of 131; classes with too few rows: off".

    The worst class comes first.
    "" if each row has several classes or none, and if no class has enough rows.
    """
    judged = {name: pair for name, pair in hits.items() if pair[1] >= CLASS_ROWS_MIN}
    ordered = sorted(judged, key=lambda name: judged[name][0] / judged[name][1])
    if not ordered:
        return ""
    shares = [_share(name, *judged[name]) for name in ordered]
    shares[0] += f" {noun}"
    text = first_names(shares, SHOWN_MAX)
    if few := [name for name in hits if name not in judged]:
        text += f"; classes with too few {noun}: {first_names(few, SHOWN_MAX)}"
    return text


def _share(name: str, right: int, rows: int) -> str:
    """Rounded down, so that only a class without an error has 100 %."""
    return f"{name} {100 * right // rows} % of {rows:,}"
