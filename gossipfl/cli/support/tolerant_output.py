"""Output of programs that run for months and must outlast the programs that read it."""

import io
import os
import sys
import threading
from contextlib import suppress
from pathlib import Path
from typing import Final, TextIO

from gossipfl.common.systems.streams import Output

# Bytes that wait in memory. The event log of a node has the rest.
WAITING_MAX: Final = 65_536
# Milliseconds that a write waits for a busy reader. After that, writes do not wait until the reader
# has read something.
PATIENCE_MS: Final = 100


class TolerantOutput(io.RawIOBase):
    """Writes to a file descriptor, and neither fails nor blocks.

    The reader of a pipe can end or be suspended, and the disk below a log can be full. Text then
    waits in memory until a later write succeeds.
    """

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor
        self._waiting = bytearray()
        self._output = Output(descriptor)
        self._patience_ms = PATIENCE_MS
        # Reentrant, because a signal handler can print as well.
        self._lock = threading.RLock()

    def fileno(self) -> int:
        return self._descriptor

    def isatty(self) -> bool:
        return os.isatty(self._descriptor)

    def writable(self) -> bool:
        return True

    def write(self, text: bytes | memoryview) -> int:  # type: ignore[override]
        with self._lock:
            self._waiting += text
            with suppress(OSError):
                self._write_waiting()
            if (excess := len(self._waiting) - WAITING_MAX) > 0:
                # Up to the end of a line, so that the next one is complete.
                del self._waiting[: self._waiting.find(b"\n", excess) + 1 or excess]
        return len(text)

    def _write_waiting(self) -> None:
        while self._waiting:
            if not self._output.is_writable(self._patience_ms):
                self._patience_ms = 0
                return
            del self._waiting[: self._output.write(self._waiting)]
            self._patience_ms = PATIENCE_MS


def tolerate_lost_readers(*, events: bool = False) -> None:
    """Makes standard error a `TolerantOutput`.

    events: standard output too, because it is a log of events.
    """
    sys.stderr = _tolerant(sys.stderr)
    if events:
        sys.stdout = _tolerant(sys.stdout)


def _tolerant(stream: TextIO | None) -> TextIO:
    if stream is None:  # the program was started with a closed descriptor
        return Path(os.devnull).open("w")
    try:
        output = TolerantOutput(stream.fileno())
    except io.UnsupportedOperation:  # in tests
        return stream
    # Only streams that are read need a buffer, as the type requires it.
    return io.TextIOWrapper(  # type: ignore[type-var]
        output, stream.encoding, stream.errors, line_buffering=True
    )
