"""Finds the lines and messages that the laboratory itself calls invalid, or comments out."""

import re
from collections.abc import Callable, Iterable, Iterator
from functools import lru_cache
from typing import Final

from gossipfl.common.vocabulary.names import any_word, name_words
from gossipfl.data.readers.text.remarks import is_comment
from gossipfl.data.table import Column

_STATUS: Final = any_word(r"\w*status|state|flag|qualifier|qc|validity|validation|approval")
# A rejected lot has a true result, and one that a model needs most. So has one that has "failed".
_OF_PRODUCT: Final = any_word(r"lot|batch|charge\w*|product|part|order|spec")
_INVALID: Final = any_word(
    "reject(?:ed)?|invalid(?:ated)?|not valid|cancell?ed|void(?:ed)?|withdrawn|retracted|deleted"
    "|discarded|superseded|ung(?:ü|ue?)ltig|storniert|verworfen|abgelehnt"
)
_IS_VALID: Final = any_word("(?:is )?valid|g(?:ü|ue?)ltig")
_YES: Final = any_word("yes|y|true|1|x|ja")
_NO: Final = any_word("no|n|false|0|nein")
_NUMBERED: Final = re.compile(r"# ?\w")
_TEXT_MAX: Final = 100


def find_invalid(columns: Iterable[Column]) -> Iterator[tuple[Column, str]]:
    """Each text that marks its lines as invalid, with its column."""
    for column in columns:
        if (marks := _marks_under(column.name)) is not None:
            yield from ((column, word) for word in column.words if marks(name_words(word)))


def is_invalid_message(document: object) -> bool:
    """Whether a JSON object has what would mark a line as invalid."""
    if not isinstance(document, dict):
        return False
    for key, value in document.items():
        marks = _marks_under(str(key)[:_TEXT_MAX])
        is_plain = isinstance(value, str | int)
        if marks is not None and is_plain and marks(name_words(str(value)[:_TEXT_MAX])):
            return True
    return False


@lru_cache(maxsize=1024)
def _marks_under(name: str) -> Callable[[str], object] | None:
    """What recognises the marks under this heading, or None if it has none."""
    heading = name_words(name)
    if _IS_VALID.fullmatch(heading):
        return _NO.fullmatch
    if _INVALID.fullmatch(heading.removeprefix("is ")):
        return _YES.fullmatch
    if _STATUS.search(heading) and not _OF_PRODUCT.search(heading):
        return _INVALID.match
    return None


def find_commented(first: Column) -> list[str]:
    """The texts of the first column that begin with a comment mark.

    If all do, the mark belongs to ids such as #7, and only a further one makes a comment.
    """
    marked = [word for word in first.words if is_comment(word)]
    if len(marked) < len(first.words):
        return marked
    return [word for word in marked if not _NUMBERED.match(word)]
