"""Limits that the learning code keeps, and that commands name without loading it."""

from typing import Final

# With fewer rows, a node does not publish its moments: the mean of one reading would be the
# reading.
COUNT_MIN: Final = 10
# Number of private steps of a node. More steps need more noise each.
STEPS: Final = 50
# Linear pieces of one feature.
PIECES_MAX: Final = 64
# The JSON of one call that a program makes to a node; see `jobs/calls/`.
CALL_BYTES_MAX: Final = 256 * 1024
# Labelled rows for a first model. Its input statistics need ten training rows.
LESSONS_MIN: Final = 12
# Rows after which a machine has shown which sensors it has.
SETTLED_ROWS: Final = 30
