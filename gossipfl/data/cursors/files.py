"""Lists the data files of a folder, and recognises a file after it has grown or was renamed."""

import os
import re
import zlib
from collections.abc import Container
from contextlib import suppress
from pathlib import Path
from typing import Final

from attrs import field, frozen

from gossipfl.common.time_units import DAY_S
from gossipfl.data.readers.endings import SUFFIXES, is_text
from gossipfl.errors import DataError

# Seconds without a change after which a file is complete, even if its last line has no end.
STILL_S: Final = 5.0
# Bytes at the start and at the end of the read part, which are compared to recognise the file.
MARK_BYTES: Final = 512
# Bytes at the end of a rewritten file that are searched for rows read before.
SEARCHED_BYTES: Final = 4 * 2**20
# A file up to this size is compared as a whole before each read. A larger one only if it has not
# just grown.
COMPARED_BYTES: Final = 4 * 2**20
# Number of files that are read for the predictions of a day.
NEWEST_MAX: Final = 24
# The whole name of a log, then a number or a date. In log-2.csv, the number can be a machine's.
_ROTATED: Final = re.compile(r"(.+?)[.-]\d[\d_-]*(?:\.(?:gz|bz2|xz|zst|zip))?")


def is_still(changed_ns: int, now_s: float) -> bool:
    """Whether a file is complete at a Unix time.

    Change times in the future also count, because the clock may not be set yet.
    """
    return not -DAY_S <= now_s - changed_ns / 1e9 <= STILL_S


@frozen
class Stamp:
    """Size, change time and inode of a file."""

    size: int
    changed_ns: int
    inode: int

    @classmethod
    def of(cls, status: os.stat_result) -> Stamp:
        return cls(status.st_size, status.st_mtime_ns, status.st_ino)


@frozen
class Mark:
    """Size, inode, and the first and last bytes of the read part of a file.

    real_path: where the file was, without symbolic links, or "" if that is unknown.
    """

    size: int = 0
    inode: int = 0
    head: bytes = b""
    tail: bytes = b""
    real_path: str = field(default="", eq=False)

    @classmethod
    def of(cls, path: Path, size: int) -> Mark:
        """Raises OSError if the file cannot be read."""
        with path.open("rb") as file:
            head = file.read(min(size, MARK_BYTES))
            file.seek(max(0, size - MARK_BYTES))
            tail = file.read(min(size, MARK_BYTES))
            return cls(size, os.fstat(file.fileno()).st_ino, head, tail, os.path.realpath(path))

    def encode(self) -> tuple[int, int, bytes, bytes]:
        """The arguments that restore it after a restart."""
        return self.size, self.inode, self.head, self.tail

    def fits(self, path: Path) -> bool:
        """Whether the file at this path still begins with the read part. Raises OSError."""
        found = Mark.of(path, self.size)
        if self.tail == b"\n" and len(found.tail) == min(self.size, MARK_BYTES):
            return found.head.startswith(self.head) and found.tail.endswith(self.tail)
        return (found.head, found.tail) == (self.head, self.tail)

    def without_readings(self) -> Mark:
        """Of a CSV file whose rows begin with a time. It keeps the header and the first time."""
        header, end, rows = self.head.partition(b"\n")
        return Mark(self.size, self.inode, header + end + rows.partition(b",")[0], b"\n")

    def is_at(self, path: Path) -> bool:
        """The same, and False for a file that cannot be read."""
        with suppress(OSError):
            return self.fits(path)
        return False

    def places(self, path: Path) -> list[Path]:
        """The path, and its former and present targets. A rotated file is beside one of them."""
        targets = dict.fromkeys([self.real_path, os.path.realpath(path)])
        known = "", str(path.absolute())
        return [path, *(Path(target) for target in targets if target not in known)]

    def find_moved(self, path: Path) -> Path | None:
        """The new path of the file, if it was renamed, was copied and emptied, or lost its link."""
        for place in self.places(path):
            if place != path and self.is_at(place):
                return place
            for relative in relatives(place, place.stem, self.inode):
                if self.is_at(relative):
                    return relative
        return None

    def after_rewritten_row(self, path: Path) -> Mark | None:
        """The mark in a CSV file whose last read row has the same time, but other cells now."""
        with suppress(OSError, ValueError), path.open("rb") as file:
            to_last_time = self.tail[: self.tail.index(b",", self.tail.rindex(b"\n", 0, -1))]
            file.seek(self.size - len(self.tail))
            if file.read(len(to_last_time)) == to_last_time:
                return Mark.of(path, file.tell() + len(file.readline(SEARCHED_BYTES)))
        return None

    def is_repeated_in(self, path: Path) -> bool:
        """Whether a file was rewritten with rows that were read before. Raises OSError.

        A log that begins again is short at first.
        """
        size = path.stat().st_size
        if size < self.size / 2:
            return False
        with path.open("rb") as file:
            if self.head.startswith(file.read(len(self.head))):
                return True
            file.seek(max(0, size - SEARCHED_BYTES))
            return self.tail in file.read(SEARCHED_BYTES)


@frozen
class Checksum:
    """The CRC-32 of the first bytes of a file. It shows edits between the two ends of a `Mark`."""

    size: int = 0
    value: int = 0

    def extended(self, path: Path, size: int) -> Checksum:
        """That of a longer part. Raises OSError."""
        value = self.value
        with path.open("rb") as file:
            file.seek(self.size)
            for start in range(self.size, size, 2**16):
                value = zlib.crc32(file.read(min(2**16, size - start)), value)
        return Checksum(size, value)

    def shows_edit(self, path: Path, inode: int) -> bool:
        """Whether these bytes have changed.  inode: of the file that was read. Raises OSError."""
        status = path.stat()
        has_grown = status.st_ino == inode and status.st_size > self.size
        if has_grown and self.size > COMPARED_BYTES:
            return False
        return Checksum().extended(path, self.size) != self


def relatives(path: Path, prefix: str, inode: int = 0) -> list[Path]:
    """Other files in its folder with this inode or start of their name, such as log.csv.1."""
    try:
        with os.scandir(path.parent) as entries:
            near = (e for e in entries if e.inode() == inode or e.name.startswith(prefix))
            return [Path(each) for each in near if each.name != path.name and each.is_file()]
    except OSError:  # the file is readable, but not its folder
        return []


def rotated_logs(folder: Path) -> dict[str, list[Path]]:
    """Files such as log.csv.1 and log.csv-20260131.gz by the name of their log, newest first."""
    found = []
    with suppress(OSError), os.scandir(folder) as entries:
        for entry in entries:
            if (match := _ROTATED.fullmatch(entry.name)) and entry.is_file():
                found.append((-entry.stat().st_mtime_ns, entry.name, match[1]))
    logs: dict[str, list[Path]] = {}
    for _, name, log in sorted(found):
        if Path(log).suffix and is_text(Path(log)):
            logs.setdefault(log, []).append(folder / name)
    return logs


def size_of(path: Path) -> int | None:
    """None if the file is missing."""
    with suppress(OSError):
        return path.stat().st_size
    return None


def scan(folder: Path) -> dict[str, Stamp]:
    """The data files by name, without hidden ones, which are still written. Raises OSError."""
    with os.scandir(folder) as entries:
        data = (e for e in entries if e.name.lower().endswith(SUFFIXES) and e.name[0] != ".")
        return {each.name: Stamp.of(each.stat()) for each in data if each.is_file()}


def data_files(data: Path) -> list[tuple[Path, Stamp]]:
    """The file itself, or those in a folder, the newest last. Raises DataError."""
    try:
        if not data.is_dir():
            return [(data, Stamp.of(data.stat()))]
        found = [(data / name, stamp) for name, stamp in scan(data).items()]
    except OSError as error:
        raise DataError(f"cannot read {data}: {error.strerror}") from None
    if not found:
        raise DataError(f"{data}: no file to read; put one in ({', '.join(SUFFIXES)})")
    return sorted(found, key=lambda each: (each[1].changed_ns, each[0].name))


def newest_files(data: Path, without: Container[str] = ()) -> list[tuple[Path, Stamp]]:
    """The file itself, or those in a folder that changed in the day before its last change.

    At most NEWEST_MAX files, the newest last.  without: names to skip. Raises DataError.
    """
    found = data_files(data)
    found = [each for each in found if each[0].name not in without] or found
    first_ns = found[-1][1].changed_ns - int(DAY_S) * 10**9
    return [each for each in found[-NEWEST_MAX:] if each[1].changed_ns >= first_ns]
