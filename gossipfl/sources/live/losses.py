"""Counts what a recording has lost, although a model or the owner could have used it."""

from contextlib import suppress
from typing import Final, NamedTuple, Self

import msgpack

from gossipfl.fleet.words import moment

# Name of the note with the losses of all runs.
LOSSES: Final = "losses"


class Losses(NamedTuple):
    """results: the results and labels whose rows are deleted.  rows: those that no disk took.

    until_s: Unix time of the newest row that was deleted with them. 0 without any loss.
    """

    results: int = 0
    rows: int = 0
    until_s: float = 0.0

    @classmethod
    def decode(cls, content: bytes) -> Self:
        with suppress(ValueError, TypeError):  # there is no note, or it is damaged
            results, rows, until_s = msgpack.unpackb(content)
            return cls(int(results), int(rows), float(until_s))
        return cls()

    def encode(self) -> bytes:
        return bytes(msgpack.packb(self))

    def plus(self, results: int, rows: int, until_s: float) -> Losses:
        if not (results or rows):
            return self
        return Losses(self.results + results, self.rows + rows, max(self.until_s, until_s))

    def describe(self) -> str:
        parts = []
        if self.rows:
            parts.append(f"{self.rows:,} rows that the disk refused")
        if self.results:
            parts.append(f"the rows of {self.results:,} results or labels")
        advice = (
            "Keep free space on the disk" if self.rows else "A larger --recording-mb keeps more"
        )
        lost = " and ".join(parts)
        return f"the recording has dropped {lost}, up to {moment(self.until_s, 0)}. {advice}"
