"""Recognises disks that are full, read-only or broken. A node continues in memory meanwhile."""

import errno
import os
import tempfile
from pathlib import Path
from typing import Final

# Errors that can end while the node runs, and their remedies.
REFUSALS: Final = {
    errno.ENOSPC: "free some space",
    errno.EDQUOT: "free some space",
    errno.EROFS: "mount it writable",
    errno.EIO: "replace the disk or card",
}
FULL: Final = f"{os.strerror(errno.ENOSPC)}: {REFUSALS[errno.ENOSPC]}"
# A full disk can still take a few bytes.
PROBE_BYTES: Final = 64 * 1024


def refusal(directory: Path) -> str:
    """Why the disk refuses writes at present, with a remedy.

    Empty if writing works, and also if only the access rights are missing.
    """
    try:
        with tempfile.TemporaryFile(dir=directory, buffering=0) as file:
            file.write(bytes(PROBE_BYTES))
    except OSError as error:
        remedy = REFUSALS.get(error.errno or 0)
        return f"{error.strerror}: {remedy}" if remedy else ""
    return ""
