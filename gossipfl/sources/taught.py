"""What a source knows about the lessons of its machine."""

from collections import Counter
from typing import TYPE_CHECKING, NamedTuple

from attrs import Factory

from gossipfl.common.records import define

if TYPE_CHECKING:
    from gossipfl.data.results.matching import Key


class Lack(NamedTuple):
    """Why a stored lesson waits for another definition.  label: its class, if that is new."""

    reason: str
    label: str = ""


@define(eq=False)
class Taught:
    """called_s: Unix time of the last call that has brought a row, since the job began.

    novel: number of lessons since then with a column or a text that the model lacks.
    """

    called_s: float | None = None
    novel: int = 0
    waiting: "dict[Key, Lack]" = Factory(dict)

    @property
    def unknown(self) -> Counter[str]:
        """See `Folder.unknown`."""
        return Counter(lack.label for lack in [*self.waiting.values()] if lack.label)
