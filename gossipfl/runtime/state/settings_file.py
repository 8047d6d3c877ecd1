"""Finds the files in a state directory that `gossipfl node --save` has written."""

import os
from pathlib import Path
from typing import Final

from gossipfl.common.files import read_start
from gossipfl.errors import ConfigError

NAME: Final = "saved.toml"
# Has the settings that can hold a secret, because owners copy the other file to other computers.
SECRETS: Final = "saved.secrets"
# A file without this line is the owner's own. It is neither read nor replaced.
MARK: Final = "# Written by `gossipfl node --save`."
START_BYTES: Final = 64 * 1024


def find_settings_file(state: Path, name: str = NAME) -> Path | None:
    """None if no settings are saved. Raises ConfigError if the file cannot be read."""
    path = state / name
    if not os.path.isfile(path):  # also if this user may not enter the directory
        return None
    return path if MARK.encode() in read_start(path, START_BYTES, ConfigError) else None
