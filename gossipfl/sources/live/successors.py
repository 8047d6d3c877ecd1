"""Which sensor continues which column. Only the `Table` applies it, so all else sees no change."""

from contextlib import suppress
from typing import Final

import msgpack
from attrs import Factory, evolve, frozen

# Name of their note in the recording.
SUCCESSORS: Final = "successors"
# Of each list. The oldest answers are dropped, but no column.
ENTRIES_MAX: Final = 500
# Added to the name of a sensor whose column another one has taken over.
FORMER: Final = "_former"

# A column, and the name of a sensor.
Pair = tuple[str, str]


@frozen
class Successors:
    """columns: the whole name of a sensor, with prefix and machine -> the column that it continues.

    asked, denied: the pairs that the owner has been asked about, and those with the answer no.
    """

    columns: dict[str, str] = Factory(dict)
    asked: tuple[Pair, ...] = ()
    denied: tuple[Pair, ...] = ()

    @classmethod
    def decode(cls, stored: bytes) -> Successors:
        """Damaged bytes count as none. Then the node asks again."""
        with suppress(ValueError, TypeError):
            lists = [[(str(a), str(b)) for a, b in each] for each in msgpack.unpackb(stored)[:3]]
            columns, asked, denied = lists
            return cls(dict(columns), tuple(asked), tuple(denied))
        return cls()

    def encode(self) -> bytes:
        answers = self.asked[-ENTRIES_MAX:], self.denied[-ENTRIES_MAX:]
        return bytes(msgpack.packb(([*self.columns.items()], *answers)))

    def column_of(self, sensor: str, usual: str) -> str:
        """sensor: its whole name.  usual: that of the column which it would begin."""
        if sensor in self.columns:
            return self.columns[sensor]
        return usual + FORMER * (usual in self.columns.values())

    def continuing(self, column: str, sensor: str) -> Successors:
        """With this sensor in place of any earlier one."""
        others = {name: own for name, own in self.columns.items() if own != column}
        return evolve(self, columns=others | {sensor: column})
