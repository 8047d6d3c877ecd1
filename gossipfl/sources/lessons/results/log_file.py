"""Reads the write-ahead log of a store, which has the newest lessons after a kill or a power cut.

SQLite takes the first damaged frame for the end of the log, and discards the rest without an error.
Each frame continues the checksum that the previous one states, so the later ones can be verified.
"""

from pathlib import Path
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gossipfl.sources.lessons.results.pages import PAGE_BYTES

_HEADER_BYTES: Final = 32
_FRAME_WORDS: Final = 6 + PAGE_BYTES // 4
# The words of a frame. The header of the log has its salts and checksum two words later.
_NUMBER: Final = 0
_COMMIT: Final = 1
_SALTS: Final = slice(2, 4)
_CHECKSUM: Final = slice(4, 6)
_PAGE: Final = slice(6, None)
_MAGIC_OF_BIG_ENDIAN: Final = 0x377F0683

Words = NDArray[np.uint32]


class Log(NamedTuple):
    """pages: the newest sound content of each.  doubtful: the pages of the other frames."""

    pages: dict[int, bytes]
    doubtful: list[bytes]
    is_damaged: bool


def log_path(path: Path) -> Path:
    return path.with_name(f"{path.name}-wal")


def read_log(path: Path) -> Log:
    """What was committed to the log of this database. Raises OSError."""
    try:
        content = log_path(path).read_bytes()
    except FileNotFoundError:
        content = b""
    count = (len(content) - _HEADER_BYTES) // (4 * _FRAME_WORDS)
    if count < 1:
        return Log({}, [], False)
    header = np.frombuffer(content, ">u4", _HEADER_BYTES // 4)
    frames = np.frombuffer(content, ">u4", count * _FRAME_WORDS, _HEADER_BYTES).reshape(count, -1)
    order = ">u4" if header[0] == _MAGIC_OF_BIG_ENDIAN else "<u4"
    of_header = _add_up(np.zeros((1, 2), np.uint32), header[None, :6].view(order))
    has_header = bool(header[0]) and (of_header == header[6:]).all()
    if has_header and header[2] != PAGE_BYTES:  # another program has rebuilt the file
        return Log({}, [], False)
    before = np.vstack([header[6:], frames[:-1, _CHECKSUM]])
    sums = _add_up(before, frames[:, :2].view(order))
    sums = _add_up(sums, frames[:, _PAGE].view(order))
    is_sound = (sums == frames[:, _CHECKSUM]).all(axis=1) & (frames[:, _NUMBER] > 0)
    salts = header[4:6] if has_header else frames[is_sound.argmax(), _SALTS]
    # A log is reused from its beginning. The frames of its earlier uses differ in both salts.
    has_salt = frames[:, _SALTS] == salts
    is_sound &= has_salt.all(axis=1)
    commits = np.flatnonzero(has_salt.any(axis=1) & (frames[:, _COMMIT] > 0))
    end = commits[-1] + 1 if len(commits) else 0
    last_start = commits[-2] + 1 if len(commits) > 1 else 0
    if not is_sound[last_start:end].all():
        # A power cut can leave gaps in the last commit. Its other pages must not replace earlier
        # ones, because rows can have moved from them into a gap.
        is_sound[last_start:end] = False
    pages = {int(x[_NUMBER]): x[_PAGE].tobytes() for x in frames[:end][is_sound[:end]]}
    doubtful = [frame[_PAGE].tobytes() for frame in frames[:end][~is_sound[:end]]]
    return Log(pages, doubtful, bool(doubtful or (end and not has_header)))


def _add_up(start: Words, words: Words) -> Words:
    """u32[n, 2]: SQLite's checksum of each row of words, continued from a row of `start`."""
    first = start[:, 0].astype(np.uint32)
    second = start[:, 1].astype(np.uint32)
    for place in range(0, words.shape[1], 2):
        first += words[:, place] + second
        second += words[:, place + 1] + first
    return np.column_stack([first, second])
