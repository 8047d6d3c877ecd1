"""Splits MJPEG, which is multipart/x-mixed-replace (RFC 2046) or bare JPEGs, into pictures."""

import re
from collections.abc import Awaitable, Callable, Iterator
from typing import Final

import trio

from gossipfl.errors import RemoteProtocolError, Unreachable
from gossipfl.sources.cameras.frames import (
    FRAME_BYTES_MAX,
    NO_FRAME,
    PATIENCE_S,
    TOO_LARGE,
    Newest,
)

HEAD_BYTES_MAX: Final = 8192
_HEAD_END: Final = re.compile(rb"\r?\n\r?\n")
_LENGTH: Final = re.compile(rb"(?im)^content-length: *([0-9]{1,12})\s*$")
START: Final = b"\xff\xd8\xff"
_END: Final = b"\xff\xd9"
# Stuffed bytes, padding and restart markers are part of the compressed data.
_MARKER: Final = re.compile(rb"\xff[\xc0-\xcf\xd8-\xfe]")
# A photo with this segment is followed by its previews, which are no frames (CIPA DC-007).
_MULTI_PICTURE: Final = re.compile(rb"(?s)\xff\xe2..MPF\0")


class Parts:
    """Cameras put more or fewer dashes before their boundary, or omit the first one."""

    def __init__(self, boundary: bytes) -> None:
        self._mark = b"--" + boundary.lstrip(b"-")
        self._buffer = bytearray()
        self._searched = 0
        self._is_in_body = False
        self._length = 0

    def feed(self, content: bytes) -> Iterator[bytes]:
        """The parts that it completes. Raises RemoteProtocolError."""
        self._buffer += content
        while self._is_in_body or self._read_head():
            end = self._length or self._buffer.find(self._mark, self._searched)
            if max(end, self._searched) > FRAME_BYTES_MAX:
                raise RemoteProtocolError(TOO_LARGE)
            if not 0 <= end <= len(self._buffer):
                self._searched = max(0, len(self._buffer) - len(self._mark))
                return
            part = bytes(self._buffer[:end])
            del self._buffer[:end]
            self._is_in_body = False
            self._searched = 0
            yield part

    def _read_head(self) -> bool:
        if self._buffer.startswith((b"\r", b"\n")):
            self._buffer = self._buffer.lstrip(b"\r\n")
        found = _HEAD_END.search(self._buffer, 0, HEAD_BYTES_MAX)
        if found is None:
            if len(self._buffer) > HEAD_BYTES_MAX:
                raise RemoteProtocolError("the stream is no valid MJPEG; use a snapshot address")
            return False
        length = _LENGTH.search(self._buffer[: found.start()])
        self._length = int(length[1]) if length else 0
        self._is_in_body = True
        del self._buffer[: found.end()]
        return True


async def offer_parts(
    read: Callable[[], Awaitable[bytes | bytearray]], boundary: bytes, newest: Newest
) -> None:
    """Until `read` returns nothing. Raises PeerError."""
    parts = Parts(boundary)
    with trio.move_on_after(PATIENCE_S) as patience:
        while content := await read():
            for part in parts.feed(bytes(content)):
                newest.offer(part)
                patience.relative_deadline = PATIENCE_S
        return
    raise Unreachable(NO_FRAME)


class Jpegs:
    """Finds the pictures in a stream that has no known boundary, by JPEG's own markers (ITU T.81).

    Segments are skipped by their length, because one can hold a thumbnail with its own end.
    """

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._searched = 0  # 0 between pictures

    def feed(self, content: bytes) -> Iterator[bytes]:
        """The pictures that it completes. Raises RemoteProtocolError."""
        self._buffer += content
        while self._searched or self._find_start():
            if self._searched > FRAME_BYTES_MAX:
                raise RemoteProtocolError(TOO_LARGE)
            marker = _MARKER.search(self._buffer, self._searched)
            if marker is None:
                self._searched = max(self._searched, len(self._buffer) - 1)
                return
            start, end = marker.span()
            if marker[0] == _END:
                yield self._take(end)
            elif START.startswith(marker[0]):
                self._take(start)  # the picture before was torn
            elif end + 2 <= len(self._buffer):
                self._searched = end + int.from_bytes(self._buffer[end : end + 2], "big")
            else:
                return

    def _find_start(self) -> bool:
        start = self._buffer.find(START)
        if start < 0:
            del self._buffer[: 1 - len(START)]
            return False
        del self._buffer[:start]
        self._searched = 2
        return True

    def _take(self, count: int) -> bytes:
        taken = bytes(self._buffer[:count])
        del self._buffer[:count]
        self._searched = 0
        return taken


async def offer_jpegs(
    read: Callable[[], Awaitable[bytes]], newest: Newest, patience: trio.CancelScope
) -> None:
    """Offers a snapshot at its end, or each picture once a second one shows that it is a stream.

    patience: is extended by each picture of a stream. Raises PeerError.
    """
    jpegs = Jpegs()
    snapshot = bytearray()
    first = b""
    is_stream = False
    while content := await read():
        if not is_stream:
            snapshot += content
        for picture in jpegs.feed(content):
            is_stream = is_stream or bool(first and not _MULTI_PICTURE.search(first))
            first = first or picture
            if is_stream:
                snapshot.clear()
                newest.offer(picture)
                patience.relative_deadline = PATIENCE_S
        if len(snapshot) > FRAME_BYTES_MAX:
            raise RemoteProtocolError(TOO_LARGE)
    if not is_stream:
        newest.offer(bytes(snapshot) if snapshot.startswith(START) else first)
