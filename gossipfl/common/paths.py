"""Expands `~` in paths, and orders them."""

import os
import re
from pathlib import Path

from gossipfl.errors import ConfigError, GossipFLError, StateError


def expand(path: Path) -> Path:
    """The path with the home directory in place of `~`.

    Raises ConfigError if there is none, as for users without an account on the system.
    """
    try:
        return path.expanduser()
    except RuntimeError:
        raise ConfigError(
            f"{path}: this user has no home directory; set HOME, or name another directory"
        ) from None


def readable(path: Path, kind: type[GossipFLError] = StateError) -> Path:
    """The expanded path. Raises `kind` for a closed folder, where `Path.exists` sees nothing."""
    path = expand(path)
    try:
        os.scandir(os.path.join(path, os.curdir)).close()
    except PermissionError as error:
        raise kind(f"cannot read {path}: {error.strerror}; check its owner and rights") from None
    except OSError, ValueError:  # a file, or nothing
        pass
    return path


def last_name(path: str) -> str:
    """The part after the last separator of this system."""
    return os.path.basename(path)


def natural_order(path: str | Path) -> tuple[str, str]:
    """The key that sorts 8.csv before 10.csv."""
    padded = re.sub(r"\d+", lambda digits: digits[0].zfill(20), str(path))
    return padded, str(path)
