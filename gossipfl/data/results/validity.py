"""Finds the lines and messages that the laboratory itself calls invalid, or comments out."""

import re
from collections.abc import Iterable, Iterator
from typing import Final

from gossipfl.common.vocabulary.answers import marks_invalid
from gossipfl.data.readers.text.remarks import is_comment
from gossipfl.data.table import Column

_NUMBERED: Final = re.compile(r"# ?\w")


def find_invalid(columns: Iterable[Column]) -> Iterator[tuple[Column, str]]:
    """Each text that marks its lines as invalid, with its column."""
    for column in columns:
        yield from ((column, word) for word in column.words if marks_invalid(column.name, word))


def is_invalid_message(document: object) -> bool:
    """Whether a JSON object has what would mark a line as invalid."""
    if not isinstance(document, dict):
        return False
    plain = {key: value for key, value in document.items() if isinstance(value, str | int)}
    return any(marks_invalid(str(key), str(value)) for key, value in plain.items())


def find_commented(first: Column) -> list[str]:
    """The texts of the first column that begin with a comment mark.

    If all do, the mark belongs to ids such as #7, and only a further one makes a comment.
    """
    marked = [word for word in first.words if is_comment(word)]
    if len(marked) < len(first.words):
        return marked
    return [word for word in marked if not _NUMBERED.match(word)]
