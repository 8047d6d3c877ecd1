"""Secrets in the non-volatile storage (NVS) of ESP32 chips.

It consists of pages of 4096 bytes with entries of 32 bytes, each with a CRC. Deleted entries remain
readable until the chip erases their page, so they are reported too.
"""

import zlib
from collections.abc import Iterator
from typing import Final

from gossipfl.common.vocabulary.privacy import may_name_secret

PAGE_BYTES: Final = 4096
_ENTRY_BYTES: Final = 32
_FIRST_ENTRY: Final = 64
# Versions 2 and 1 of the format.
_VERSIONS: Final = (0xFE, 0xFF)
_SPAN_MAX: Final = 126
_STRING: Final = 0x21
_BLOBS: Final = (0x41, 0x42)


def find_in_page(page: bytes) -> Iterator[tuple[int, str]]:
    """(offset, name) of the secrets that a page stores in clear. Nothing for other data."""
    if page[8] not in _VERSIONS or not _has_crc(page[4:28], page[28:32]):
        return
    place = _FIRST_ENTRY
    while place < PAGE_BYTES:
        entry = page[place : place + _ENTRY_BYTES]
        kind = entry[1]
        span = entry[2]
        if not 1 <= span <= _SPAN_MAX or not _has_crc(entry[:4] + entry[8:], entry[4:8]):
            place += _ENTRY_BYTES
            continue
        name = entry[8:24].partition(b"\0")[0].decode("ascii", "replace")
        if kind == _STRING or kind in _BLOBS:
            size = int.from_bytes(entry[24:26], "little")
            value = page[place + _ENTRY_BYTES :][:size]
            if may_name_secret(name) and value.strip(b"\0\xff"):
                yield place, name
        place += span * _ENTRY_BYTES


def _has_crc(content: bytes, crc: bytes) -> bool:
    return zlib.crc32(content, 0xFFFFFFFF) == int.from_bytes(crc, "little")
