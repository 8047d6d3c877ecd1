"""Reads compressed text files through a temporary text file."""

import bz2
import gzip
import lzma
import os
import tempfile
import zipfile
from collections.abc import Iterator
from compression import zstd
from contextlib import contextmanager
from pathlib import Path
from typing import IO, Any, Final

import attrs

from gossipfl.data.format import FileFormat
from gossipfl.data.readers.faults import check_text
from gossipfl.data.readers.npz_archive import DAMAGE
from gossipfl.data.readers.selection import Selection
from gossipfl.data.readers.text.encoding import FILE_BYTES_MAX
from gossipfl.data.readers.text.reader import read_text
from gossipfl.data.table import Table
from gossipfl.errors import DataError

_CHUNK: Final = 2**20
_OPENERS: Final[Any] = {".gz": gzip.open, ".bz2": bz2.open, ".xz": lzma.open, ".zst": zstd.open}


def read_packed(path: Path, selection: Selection, given: FileFormat) -> Table:
    """See `read_text`. Raises DataError and OSError."""
    with unpacked(path) as text:
        check_text(path, text)
        return read_copy(text, path, selection, given)


@contextmanager
def unpacked(path: Path, start: bytes = b"") -> Iterator[Path]:
    """A temporary file with the content. Raises DataError and OSError.

    start: unless the content begins like this, the file is empty.
    """
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as folder:
        text = Path(folder, "table")
        _unpack(path, text, start)
        os.utime(text, (0, path.stat().st_mtime))
        yield text


def read_copy(
    text: Path, path: Path, selection: Selection, given: FileFormat, note: str = ""
) -> Table:
    """The table in a text that was made from the file `path`.  note: first remark for the user."""
    os.utime(text, (0, path.stat().st_mtime))  # which tells the year of some dates
    try:
        table = read_text(text, selection, given)
    except DataError as error:
        raise type(error)(str(error).replace(str(text), str(path))) from None
    notes = (note, *table.notes) if note else table.notes
    return attrs.evolve(table, source=str(path), notes=notes)


def _unpack(path: Path, text: Path, start: bytes) -> None:
    """Raises DataError if the content is damaged or too large."""
    left = FILE_BYTES_MAX
    with text.open("wb") as result:
        try:
            with _OPENERS.get(path.suffix.lower(), _open_member)(path) as file:
                if file.read(len(start)) != start:
                    return
                left -= result.write(start)
                while chunk := file.read(_CHUNK):
                    left -= len(chunk)
                    if left < 0:
                        raise DataError(
                            f"{path}: above {FILE_BYTES_MAX >> 20} MiB when unpacked; "
                            "keep fewer rows"
                        )
                    result.write(chunk)
        except RuntimeError:  # an unusual method, or a password
            raise DataError(f"{path}: cannot be unpacked here; unpack it first") from None
        except (*DAMAGE, gzip.BadGzipFile):
            raise DataError(f"{path}: damaged or not complete; copy it again") from None


def _open_member(path: Path) -> IO[bytes]:
    """The only file in a ZIP archive. Raises DataError if there are several."""
    with zipfile.ZipFile(path) as archive:
        names = [each.filename for each in archive.infolist() if not each.is_dir()]
        names = [name for name in names if not name.startswith("__MACOSX/")]
        if len(names) != 1:
            raise DataError(f"{path}: an archive of {len(names)} files; unpack it into a folder")
        return archive.open(names[0])
