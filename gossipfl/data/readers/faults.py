"""Errors for files that cannot be read or contain no table."""

import contextlib
import csv
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from gossipfl.common.files import read_start
from gossipfl.data.readers.endings import is_npz, is_text
from gossipfl.errors import DataError

# First bytes of other file types that users often pass.
_OTHERS: Final = {
    b"PK\x03\x04": "a workbook or an archive; let its name end in .xlsx, .ods or .zip",
    b"\xd0\xcf\x11\xe0": "an old workbook; save the sheet as CSV",
    b"SQLite format 3": "a database; export the table as CSV",
    b"\x1f\x8b": "compressed; let its name end in .gz",
    b"%PDF": "a document; export the table as CSV",
    b"PAR1\x15": "a Parquet file; let its name end in .parquet",
    b"\x93NUMPY": "a single array; save X and y with numpy.savez",
    b"\x89HDF": "an HDF5 file; export the table as CSV",
    b"MATLAB": (
        "a MATLAB file; save a table with writetable, or a signal with SciPy: "
        "scipy.io.wavfile.write('a.wav', RATE, scipy.io.loadmat('a.mat')['VARIABLE'])"
    ),
    b"RIFF": "probably a recording; let its name end in .wav",
    b"7z\xbc\xaf": "compressed; unpack it first",
    b"Rar!": "compressed; unpack it first",
    b"\x89PNG": "a picture",
    b"\xff\xd8\xff": "a picture",
    b"GIF8": "a picture",
}
# In lower case, after blanks and byte-order marks.
_MARKUP: Final = {
    b"<!doctype html": "a web page, perhaps the error of a download; get the table itself",
    b"<html": "a web page, perhaps the error of a download; get the table itself",
    b"<?xml": "XML; export the table as CSV",
}
START_BYTES: Final = 4096


@contextlib.contextmanager
def file_errors(path: Path) -> Iterator[None]:
    """Converts errors while a file is read to a DataError that names the cause in one line."""
    try:
        if is_text(path) and path.is_file():
            check_text(path, path)
        yield
    except OSError as error:
        raise unreadable(path, error) from None
    except (UnicodeError, csv.Error) as error:
        raise DataError(f"{path}: not a text that can be read ({error})") from None


def find_fault(path: Path) -> str:
    """Why a file of a folder cannot be the table that its name says, or "" if it can."""
    try:
        if is_text(path):
            check_text(path, path)
        elif path.suffix.lower() == ".parquet":
            with path.open("rb") as file:
                file.seek(max(0, path.stat().st_size - 4))
                return "" if file.read() == b"PAR1" else f"{path}: damaged or not a Parquet file"
        elif is_npz(path) and not read_start(path, 2, DataError).startswith(b"PK"):
            return f"{path}: not an NPZ file"
    except DataError as error:
        return str(error)
    except OSError:
        pass  # its reader reports it
    return ""


def unreadable(path: Path, error: OSError) -> DataError:
    return DataError(f"cannot read {path}: {error.strerror or 'damaged'}; check path and rights")


def check_text(path: Path, text: Path) -> None:
    """Raises DataError, which names `path`, if `text` is not text or has no table."""
    with text.open("rb") as file:
        start = file.read(START_BYTES)
    if start.startswith(b"SQLite format 3") and _is_recorder(text):
        raise DataError(
            f"{path}: the database of Home Assistant; "
            f"`gossipfl data homeassistant {shlex.quote(str(path))}` lists "
            "its entities, and makes a table of them. Or read live from homeassistant://HOST"
        )
    for mark, what in _OTHERS.items():
        if start.startswith(mark):
            raise DataError(f"{path}: {what}")
    ending = path.suffix.lower()
    if ending in (".ts", ".arff") and b"\n@data" in read_start(text, 2**20, DataError).lower():
        raise DataError(
            f"{path}: series in the format of aeon or Weka; convert them in Python: "
            f"X, y = aeon.datasets.load_from_{ending[1:]}_file({str(path)!r}); "
            "numpy.savez('a.npz', X=X, y=y). Series of unequal length go to gossipfl.train((X, y))"
        )
    letters = start[:200].replace(b"\0", b"").lstrip(b"\xef\xbb\xbf\xff\xfe \t\r\n").lower()
    for mark, what in _MARKUP.items():
        if letters.startswith(mark):
            raise DataError(f"{path}: {what}")
    # UTF-16 contains zeros, and some loggers write zeros behind the end. Other control characters
    # are rare in text.
    controls = sum(start.count(byte) for byte in range(32) if byte not in b"\0\t\n\v\f\r\x1b")
    if controls > 0.05 * len(start):
        raise DataError(f"{path}: binary data, not a text; export the table as CSV")


def _is_recorder(database: Path) -> bool:
    """Whether it has the name of Home Assistant's database, or its tables in the first pages."""
    with database.open("rb") as file:
        return "assistant" in database.name or b"CREATE TABLE states_meta" in file.read(2**20)
