"""Recognises the columns of a geographic position by their names.

Its numbers alone do not show it: a northing that jitters by metres looks like a precise frequency.
"""

from typing import Final

from gossipfl.common.vocabulary.names import any_word, name_words

_NAMES: Final = any_word(
    r"(?:lat|latitude|lon|lng|longitude|northing|easting|utm|ecef|coord|coordinate)[si]?\d*"
    r"|long$|breitengrad|l(?:ä|ae)ngengrad|hochwert|rechtswert"
)


def is_coordinate(name: str) -> bool:
    return bool(_NAMES.search(name_words(name)))
