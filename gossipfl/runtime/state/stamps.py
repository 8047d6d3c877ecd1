"""Stamps distinguish a directory from an older copy that was restored in its place.

Counters and nonces must never be used twice, but an older copy would use some of them again. A
stamp is a small file that is rewritten regularly. The program remembers its content and its change
time, which no program can set. A restored directory differs in one of them. Images of whole disks
are not detected.
"""

import secrets
from pathlib import Path
from typing import Final

from gossipfl.common.files import read_bytes, write_private
from gossipfl.common.systems import system
from gossipfl.errors import StateError

FILE: Final = "stamp"
STAMP_BYTES: Final = 16

Stamp = tuple[bytes, int]


def read_stamp(directory: Path) -> Stamp | None:
    path = directory / FILE
    try:
        return read_bytes(path), system.changed_ns(path)
    except StateError, OSError:
        return None


def write_stamp(directory: Path, content: bytes = b"") -> Stamp | None:
    """Writes a new stamp, by default a random one, and returns it. Raises StateError."""
    write_private(directory / FILE, content or secrets.token_bytes(STAMP_BYTES))
    return read_stamp(directory)
