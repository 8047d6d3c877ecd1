"""Is it a coordinate of a geographic position?

Its numbers alone do not show it: a northing that jitters by metres looks like a precise frequency.
"""

from typing import Final

from gossipfl.common.vocabulary.names import has_word

COORDINATES: Final = (
    r"(?:lat|latitude|lon|lng|longitude|northing|easting|utm|ecef|coord|coordinate)[si]?\d*"
    r"|long$|breitengrad|l(?:ä|ae)ngengrad|hochwert|rechtswert"
)

is_coordinate: Final = has_word(COORDINATES)
