"""Names the columns of a table without a header by their positions.

A name such as "column 2 of 6" includes the width. So a model notices if a later file has a column
more or less, which would shift all others.
"""

import re
from collections.abc import Sequence
from typing import Final

_NAME: Final = re.compile(r"column (\d{1,7}) of (\d{1,7})")
_GIVEN: Final = re.compile(r"first|last|(?:column ?)?([1-9]\d{0,6})", re.IGNORECASE)


def position_names(width: int) -> list[str]:
    return [f"column {number} of {width}" for number in range(1, width + 1)]


def width_in(name: str) -> int:
    """The width in one of these names, or 0 for other names."""
    found = _NAME.fullmatch(name)
    return int(found[2]) if found else 0


def is_position(text: str) -> bool:
    """Whether a user names a column as first, last, or by its number from 1."""
    return bool(_GIVEN.fullmatch(text))


def name_at(text: str, header: Sequence[str]) -> str | None:
    """The name at a position that a user has given, or None. Only for tables without names."""
    found = _GIVEN.fullmatch(text)
    if not found or not any(map(width_in, header)):
        return None
    number = int(found[1] or (1 if text.lower() == "first" else len(header)))
    return header[number - 1] if number <= len(header) else None
