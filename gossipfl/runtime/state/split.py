"""Stores which rows are validation rows, so that a restart does not train on them."""

import contextlib
import os
import struct
from pathlib import Path
from typing import Final

import numpy as np

from gossipfl.common.files import keep_namesake, read_start, write_private
from gossipfl.common.inventory import note_written
from gossipfl.common.systems import system
from gossipfl.data.sampling.known_rows import ROWS_MAX, KnownRows
from gossipfl.errors import StateError

ROW_BYTES: Final = 8
# Longest file of a running node, as a multiple of the rows that are read from it.
LENGTH_MAX: Final = 2


class SplitFile:
    """The share of validation rows as float64, then 8 bytes for each known row.

    If the share changes, all rows are assigned again.
    """

    def __init__(self, path: Path, share: float) -> None:
        self._path = path
        self._share = struct.pack("<d", share)

    def has_other_share(self) -> bool:
        """Whether the stored rows were divided with another share. Raises StateError."""
        return self._path.exists() and read_start(self._path, ROW_BYTES, StateError) != self._share

    def load(self) -> KnownRows:
        """The newest stored rows. Raises StateError."""
        return KnownRows(np.frombuffer(self._shortened(), "<u8").astype(np.uint64, copy=False))

    def _shortened(self) -> bytes:
        """The newest rows, after older ones were removed from the file. Raises StateError."""
        try:
            with self._path.open("rb") as file:
                if file.read(ROW_BYTES) != self._share:
                    file.close()
                    keep_namesake(self._path)
                    self._path.unlink(missing_ok=True)
                    return b""
                size = self._path.stat().st_size
                rows = size // ROW_BYTES - 1
                file.seek(ROW_BYTES * (1 + max(0, rows - ROWS_MAX)))
                content = file.read(ROW_BYTES * min(rows, ROWS_MAX))
        except FileNotFoundError:
            return b""
        except OSError as error:
            raise StateError(f"cannot read {self._path}: {error.strerror}") from None
        if ROW_BYTES + len(content) < size:  # too long, or a power cut has left an incomplete row
            write_private(self._path, self._share + content)
        return content

    def save(self, known: KnownRows) -> None:
        """Appends the new rows.

        Raises StateError if that fails; the next call then tries again.
        """
        if not known.news:
            return
        size = 0
        note_written(self._path)
        try:
            descriptor = system.open_private(self._path, os.O_WRONLY | os.O_APPEND | os.O_CREAT)
            with os.fdopen(descriptor, "ab") as file:
                size = file.tell()
                file.write(b"" if size else self._share)
                file.writelines(rows.astype("<u8").tobytes() for rows in known.news)
                length = file.tell()
                file.flush()
                os.fsync(descriptor)
        except OSError as error:
            with contextlib.suppress(OSError):
                os.truncate(self._path, size)
            raise StateError(f"cannot write {self._path}: {error.strerror}") from None
        known.news.clear()
        if length > LENGTH_MAX * ROW_BYTES * ROWS_MAX:
            self._shortened()
