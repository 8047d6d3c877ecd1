"""Records in files that survive a reset at any moment.

There are two slots, each a file with a head, the records of a checkpoint, the record COMPLETE, and
a journal of further records. A checkpoint is written to a third file, synced, and renamed over the
older slot. The newer slot stays unchanged, because some filesystems rename in two steps. The
journal ends at the first wrong checksum: a record that a reset has cut off was never confirmed to
the gateway.

Records of the kind COUNTER are in the journals of both slots. So no damage to one file can make the
device repeat a counter.
"""

import os
import struct
from binascii import crc32

TYPE_CHECKING = False  # type checkers assume True; boards lack these modules
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from typing import IO

COUNTER = 2
COMPLETE = 0xFE
# Bytes of the journal after which a checkpoint is due.
JOURNAL_MAX = 16_384
_MAGIC = b"GFM1"
_HEAD_BYTES = 8
_RECORD_HEAD_BYTES = 5
_CRC_BYTES = 4
_NEXT = "next"


class StoreError(Exception):
    """The filesystem does not store the state."""


class Store:
    """directory: a folder that contains nothing else.

    intact: both slots can be appended to. Otherwise newer records may be lost.
    """

    def __init__(self, directory: str) -> None:
        self.intact = False
        self._directory = directory
        self._slot = 0
        self._generation = 0
        self._journal_bytes = 0
        try:
            os.mkdir(directory)
        except OSError:
            pass  # it exists, or the next write reports the error

    def _path(self, name: int | str) -> str:
        return f"{self._directory}/{name}"

    def records(self) -> Iterator[tuple[int, bytes]]:
        """Records of the newest checkpoint and its journal, in order: (kind, content).

        Before them come the counters of the other slot. Read all of them before writing anything.
        """
        generations = self._whole_generation(0), self._whole_generation(1)
        self._generation = max(generations)
        self._slot = generations.index(self._generation)
        if not self._generation:
            return
        self.intact = min(generations) > 0
        if self.intact:
            for kind, content in self._journal(1 - self._slot):
                if kind == COUNTER:
                    yield kind, content
        yield from self._journal(self._slot)

    def _journal(self, slot: int) -> Iterator[tuple[int, bytes]]:
        with open(self._path(slot), "rb") as file:
            complete, place = 0, _HEAD_BYTES
            for kind, content in _read(file):
                place += _RECORD_HEAD_BYTES + len(content) + _CRC_BYTES
                if kind == COMPLETE:
                    complete = place
                else:
                    yield kind, content
            self._journal_bytes = place - complete
            # Loading stops at a record that was cut off, so later ones would be lost.
            self.intact = self.intact and place == file.seek(0, 2)

    def _whole_generation(self, slot: int) -> int:
        """The generation of a slot with a complete checkpoint, otherwise 0."""
        try:
            with open(self._path(slot), "rb") as file:
                head = file.read(_HEAD_BYTES)
                file.seek(0)
                if any(kind == COMPLETE for kind, _ in _read(file)):
                    generation: int = struct.unpack_from("<I", head, 4)[0]
                    return generation
        except OSError:
            pass
        return 0

    def append(self, kind: int, content: bytes) -> bool:
        """Appends a record to the journal. Returns False if a checkpoint is due instead."""
        record = _encode(kind, content)
        self._journal_bytes += len(record)
        if not self.intact or self._journal_bytes > JOURNAL_MAX:
            return False
        self.intact = False  # stays so if writing fails
        try:
            for slot in (self._slot, 1 - self._slot)[: 2 if kind == COUNTER else 1]:
                with open(self._path(slot), "ab") as file:
                    file.write(record)
                    file.flush()
        except OSError:
            return False
        self.intact = True
        return True

    def checkpoint(self, records: Iterable[tuple[int, bytes]]) -> None:
        """Writes the whole state to the older slot. Raises StoreError."""
        slot = 1 - self._slot
        try:
            with open(self._path(_NEXT), "wb") as file:
                file.write(_MAGIC + struct.pack("<I", self._generation + 1))
                for kind, content in records:
                    file.write(_encode(kind, content))
                file.write(_encode(COMPLETE, b""))
                file.flush()
            os.rename(self._path(_NEXT), self._path(slot))
        except OSError as error:
            raise StoreError(f"{self._directory}: nothing can be stored: {error}")
        self._slot = slot
        self._generation += 1
        self._journal_bytes = 0
        self.intact = True


def _encode(kind: int, content: bytes) -> bytes:
    record = struct.pack("<BI", kind, len(content)) + content
    return record + struct.pack("<I", crc32(record))


def _read(file: IO[bytes]) -> Iterator[tuple[int, bytes]]:
    """Records up to the first incomplete one."""
    end = file.seek(0, 2)
    file.seek(0)
    if file.read(_HEAD_BYTES)[: len(_MAGIC)] != _MAGIC:
        return
    place = _HEAD_BYTES
    while place + _RECORD_HEAD_BYTES + _CRC_BYTES <= end:
        head = file.read(_RECORD_HEAD_BYTES)
        kind, length = struct.unpack("<BI", head)
        place += _RECORD_HEAD_BYTES + length + _CRC_BYTES
        if place > end:
            return
        content, crc = file.read(length), file.read(_CRC_BYTES)
        if struct.pack("<I", crc32(content, crc32(head))) != crc:
            return
        yield kind, content
