"""Counts the rows of a machine whose answer its siblings have changed."""

import attrs

from gossipfl.common.arrays import Mask
from gossipfl.learning.own.gain import counted_gain
from gossipfl.learning.verdicts import Gain, Helped


@attrs.define
class Tally:
    """rows: all that were judged.  early, spared: see `Helped`.

    pending: the spared rows since midnight. Showing them would disclose their time.
    """

    rows: int = 0
    early: int = 0
    spared: int = 0
    pending: int = 0

    def add(self, is_spared: Mask, *, is_learning: bool) -> None:
        """Count rows bool[n] that are judged for the first time."""
        self.rows += len(is_spared)
        if is_learning:
            self.early += len(is_spared)
        else:
            self.pending += int(is_spared.sum())

    def end_day(self) -> None:
        self.spared += self.pending
        self.pending = 0

    def gain(self) -> Gain:
        return counted_gain(self.rows, Helped(self.early, self.spared))
