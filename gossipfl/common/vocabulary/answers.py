"""Does a word mean yes or no?"""

from typing import Final

from gossipfl.common.vocabulary.names import name_key

_ANSWERS: Final = {"1": True, "yes": True, "true": True, "0": False, "no": False, "false": False}
# As classes, single letters are more likely names.
_MARKS: Final = {
    **dict.fromkeys(("1.0", "y", "x", "ja"), True),
    **dict.fromkeys(("0.0", "n", "nein"), False),
}


def answer_of(label: str) -> bool | None:
    """For a class whose target is a question, such as `fault`. None for other classes."""
    return _ANSWERS.get(name_key(label))


def flag_of(cell: str) -> bool | None:
    """For a cell with which somebody has marked a line. None for other cells."""
    return _MARKS.get(name_key(cell), answer_of(cell))
