"""The CSV files in which a node without other data has a copy of its newest lessons."""

import os
import re
import threading
from collections.abc import Iterable
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from gossipfl.common.files import write_private
from gossipfl.config import CALLS_FOLDER
from gossipfl.errors import StateError

LOCAL_ENDING: Final = ".local.csv"
SHARED_ENDING: Final = ".csv"
# Held while a copy changes. The two models of a node have threads of their own.
CHANGING: Final = threading.Lock()
# A quoted cell can have line breaks, so a row begins with its time.
_ROW_START: Final = re.compile(rb"(?<=\n)(?=\d{4}-\d\d-\d\dT[\d:.]{15}\+00:00)")


def write_time(time_s: float) -> str:
    """The first cell of a lesson's row."""
    return datetime.fromtimestamp(time_s, UTC).isoformat(timespec="microseconds")


def remove_from_copies(store: Path, times_s: Iterable[float]) -> None:
    """Also from a copy that no model uses at present. It blocks, and raises nothing.

    store: the file of the lessons.  times_s: the `since_s` of the withdrawn ones.
    """
    times = {write_time(time_s).encode() for time_s in times_s}
    for ending in LOCAL_ENDING, SHARED_ENDING:
        path = store.parent / CALLS_FOLDER / f"{store.stem}{ending}"
        with CHANGING, suppress(OSError):
            header, *rows = _ROW_START.split(path.read_bytes())
            kept = [row for row in rows if row.partition(b",")[0].rstrip() not in times]
            if len(kept) < len(rows):
                try:
                    write_private(path, [header, *kept])
                except StateError:  # the disk is full. Each start makes the copy again.
                    os.truncate(path, len(header))
