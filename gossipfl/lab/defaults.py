"""Defaults that commands show in their help, without loading the experiments."""

from typing import Final

# Of each node in a comparison.
ROUNDS: Final = 600
# Of a replayed machine. From this age on, it no longer says that it is unsure.
HISTORY_DAYS: Final = 7.0
