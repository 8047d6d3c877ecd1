"""The maintenance windows of a machine.

They have a file of their own, because all jobs read their rows before they open a database. Past
windows stay, because each start reads the rows again.
"""

import json
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossipfl.common.files import read_present, write_private
from gossipfl.common.json_records import from_json
from gossipfl.common.machine_names import own_name
from gossipfl.errors import StateError

WINDOWS_MAX: Final = 1000
_BYTES_MAX: Final = 64 * WINDOWS_MAX
# Unix times of the start and the end of each, in ascending order and without overlaps.
Windows = tuple[tuple[float, float], ...]


class MaintenanceFile:
    def __init__(self, state: Path, machine: str) -> None:
        """machine: its key in the settings."""
        self._path = state / own_name("maintenance", machine)

    def load(self) -> Windows:
        """Raises StateError if the file is damaged."""
        if not (content := read_present(self._path, _BYTES_MAX)):
            return ()
        try:
            return from_json(Windows, json.loads(content))
        except ValueError, RecursionError:
            raise StateError(
                f"{self._path} is damaged, so rows of earlier maintenance are learnt: restore it "
                "from a backup, or delete it"
            ) from None

    def windows(self) -> Windows:
        """The same without errors, which the alarms report."""
        with suppress(StateError):
            return self.load()
        return ()

    def save(self, windows: Sequence[tuple[float, float]]) -> None:
        """They survive a power cut afterwards. Raises StateError."""
        write_private(self._path, json.dumps(windows[-WINDOWS_MAX:]).encode())
