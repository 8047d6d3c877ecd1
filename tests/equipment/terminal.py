"""A terminal for programs under test. They print other things there than into a pipe."""

import os
import re
import threading
from contextlib import suppress
from pathlib import Path

SIZE = 50, 160
# Colours, and moves of the cursor.
CONTROL = re.compile(r"\x1b\[[0-?]*[ -/]*[@-~]|\r")


class Terminal:
    """`streams` are arguments of `Popen`. Leave the `with` block when the program has started.

    log: gets all that the terminal shows.
    """

    def __init__(self, log: Path) -> None:
        import termios  # Windows has none

        self._keyboard, self._device = os.openpty()
        termios.tcsetwinsize(self._device, SIZE)
        self.streams = dict.fromkeys(("stdin", "stdout", "stderr"), self._device)
        self._log = log
        log.write_bytes(b"")
        self._copying = threading.Thread(target=self._copy, daemon=True)
        self._copying.start()

    def __enter__(self) -> Terminal:
        return self

    def __exit__(self, *_: object) -> None:
        os.close(self._device)

    def _copy(self) -> None:
        # On Linux, the read fails when the last program has closed the terminal.
        with self._log.open("ab", buffering=0) as log, suppress(OSError):
            while shown := os.read(self._keyboard, 65_536):
                log.write(shown)
        os.close(self._keyboard)

    @property
    def has_ended(self) -> bool:
        """Whether its programs have ended, and the log is complete."""
        return not self._copying.is_alive()

    def type(self, line: str) -> None:
        os.write(self._keyboard, f"{line}\n".encode())


def read_shown(log: Path) -> str:
    return CONTROL.sub("", log.read_bytes().decode(errors="replace"))
