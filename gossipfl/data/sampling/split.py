"""Decides which rows of a node are held back for validation.

Each row stays on its side permanently: in any file that contains it, however long the file becomes,
and after restarts. An example is held back if all its rows are, and used for training if none is.
The inputs of a window do not show the labels of its earlier rows, so there only the rows count that
it adds to the window before it.
Of the rows of a first start, a supervised task holds back the newest; see `block.py`.
"""

import hashlib
from collections import defaultdict
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import IndexArray, Mask
from gossipfl.data.dataset import STRETCH, draw_validation
from gossipfl.data.row_keys import Keys, mixed
from gossipfl.data.sampling.block import Block, ends_with_extremes, ends_with_newest
from gossipfl.data.sampling.known_rows import ROWS_MAX, KnownRows
from gossipfl.data.sampling.origin import Arrival, Origin, Places
from gossipfl.data.windows import Windowing

SEED_BYTES: Final = 8
BLOCK: Final = 65_536
# Recordings of a class that are trained on before one is held back.
TRAINED_FIRST: Final = 2


@attrs.frozen(eq=False)
class Split:
    """Training and validation examples, as ascending numbers.

    new: examples with at least one new row. Some of them may be on neither side.
    keys, held_back: of their rows, to be remembered.
    first_unknown: the first example after all those with a row that was read before.
    """

    kept: IndexArray
    held: IndexArray
    new: IndexArray
    keys: Keys
    held_back: Mask
    first_unknown: int = 0


@attrs.frozen(eq=False)
class Correction:
    """What a rewritten file changes about its split.

    is_back: bool[n], the examples that count as new in any case. Without times, no others do.
    was_known, was_held: bool[n], those that take the place of any example, and of a held one.
    is_whole: whether no others count as new with times either.
    was_blank: bool[n], those that take the place of a blank one.
    """

    is_back: Mask
    was_known: Mask
    was_held: Mask
    is_whole: bool = False
    was_blank: Mask | np.bool_ = np.False_


class Splitter:
    """Chooses the rows to hold back, and remembers them."""

    def __init__(
        self,
        share: float,
        seed: bytes,
        known: KnownRows,
        *,
        blind: bool = False,
        is_supervised: bool = False,
    ) -> None:
        """share: of the rows to hold back.  seed: random seed of this node.

        blind: choose without regard to classes. Otherwise one row could change the side of many
        others, which private training does not allow.
        """
        self.known = known
        self._share = share
        self._seed = seed
        self._blind = blind
        self._is_supervised = is_supervised
        self._block = Block(share)
        # Class -> its number of recordings in this run, and of those that are held back.
        self._wholes = defaultdict[int, list[int]](lambda: [0, 0])

    def rng(self, purpose: str) -> np.random.Generator:
        """A random generator that is the same for equal purposes in each run of this node."""
        return np.random.default_rng(list(self._digest(purpose)))

    def split(
        self,
        arrival: Arrival,
        name: str,
        block_share: float | None = None,
        correction: Correction | None = None,
    ) -> Split:
        """Divides the examples of a file. If all rows are known, all parts are empty.

        block_share: at a first start, the part of a dated file that is among the newest rows.
        """
        if arrival.whole is not None:
            return self._whole(arrival, np.array([arrival.whole], np.uint64))
        drawn = None
        origin = arrival.origin
        if origin is None or origin.start is None:
            drawn = self._draw(arrival, self.rng(f"file {name}"), block_share)
        if origin is None:
            assert drawn is not None
            every = np.arange(len(arrival))
            return Split(*drawn, every, np.empty(0, np.uint64), np.empty(0, np.bool_))
        return self._by_rows(origin, drawn, name, correction)

    def split_row(self, origin: Origin, name: str) -> tuple[bool, bool]:
        """Whether the only row of a series' part is held back, and was known. It is remembered."""
        assert origin.keys is not None
        is_drawn = bool(self._held_in_series(origin, name)[0])
        return self.known.note_row(origin.keys[0], is_held_back=is_drawn)

    def _held_in_series(self, origin: Origin, name: str) -> Mask:
        assert origin.start is not None
        seed = int.from_bytes(self._digest(f"file {name}"), "little")
        places = origin.start + np.arange(len(origin.lines))
        rows = self._deciding(origin).windowing.rows
        return held_stretches(
            places, origin.windowing, rows, self._share, seed, is_supervised=self._is_supervised
        )

    def _deciding(self, origin: Origin) -> Origin:
        """The same examples, with only the rows that decide their side."""
        windowing = origin.windowing
        has_own_label = self._is_supervised and windowing.label == "last" and not windowing.horizon
        if not has_own_label or windowing.reach == 1:
            return origin
        return attrs.evolve(origin, windowing=attrs.evolve(windowing, length=windowing.stride))

    def _draw(
        self, arrival: Arrival, rng: np.random.Generator, block_share: float | None
    ) -> tuple[IndexArray, IndexArray]:
        rows = arrival.dataset
        if self._blind:
            rows = attrs.evolve(rows, targets=np.zeros((len(rows), 1), np.float32))
        # Examples without rows are not remembered, so they need the same choice at each start.
        elif block_share is not None and arrival.origin is not None and rows.recordings is None:
            has_times = arrival.times is not None
            share = block_share if has_times else self._share
            if (has_times or ends_with_newest(rows)) and not ends_with_extremes(rows, share):
                return self._block.draw(rows, share, rng)
        return draw_validation(rows, self._share, rng)

    def _whole(self, arrival: Arrival, key: Keys) -> Split:
        """Holds back the share of each class's recordings. Chance could take its only one."""
        rows = arrival.dataset
        memory = self.known.find(key)
        counts = self._wholes[int(rows.targets[0]) if rows.classification else 0]
        if memory.known[0]:
            is_held = bool(memory.held_back[0])
        elif self._blind:
            is_held = self.rng(f"recording {key[0]}").random() < self._share
        else:
            is_held = counts[0] >= TRAINED_FIRST and counts[1] < self._share * (counts[0] + 1)
        if not memory.counted[0]:
            counts[:] = counts[0] + 1, counts[1] + is_held
        every = np.arange(len(rows))
        kept, held = (every[:0], every) if is_held else (every, every[:0])
        first_unknown = len(rows) if memory.known[0] else 0
        return Split(kept, held, every, key, np.array([is_held]), first_unknown)

    def rename(self, former: str, name: str) -> None:
        """Remember rows without times under the file's new name."""
        for first in range(0, ROWS_MAX, BLOCK):
            lines = np.arange(first, first + BLOCK)
            memories = self.known.find(self._line_keys(lines, former))
            if not memories.known.any():
                return
            keys = self._line_keys(lines[memories.known], name)
            self.known.note(keys, memories.held_back[memories.known])

    def _by_rows(
        self,
        origin: Origin,
        drawn: tuple[IndexArray, IndexArray] | None,
        name: str,
        correction: Correction | None,
    ) -> Split:
        # Without times, keys consist of file name and line number.
        keys = self._line_keys(origin.lines, name) if origin.keys is None else origin.keys
        memories = self.known.find(keys)
        deciding = self._deciding(origin)
        own = self._held_in_series(origin, name) if drawn is None else deciding.cover(drawn[1])
        held_back = own
        if correction is not None:  # a corrected row stays on its side
            held_back = held_back & ~deciding.cover(np.flatnonzero(correction.was_known))
            held_back |= deciding.cover(np.flatnonzero(correction.was_held))
        held_back = np.where(memories.known, memories.held_back, held_back)
        inside = deciding.share(held_back)
        to_train = inside == 0
        to_judge = inside == deciding.windowing.rows
        if drawn is not None and deciding is origin:
            # The new choice applies to examples of which no row is remembered with another side.
            changed = origin.share(held_back != own) > 0
            for side, examples in ((to_train, drawn[0]), (to_judge, drawn[1])):
                is_drawn = np.zeros(len(side), np.bool_)
                is_drawn[examples] = True
                side &= changed | is_drawn
        # Without times, equal rows can be different readings.
        repeated = memories.counted if origin.keys is not None else np.zeros(len(keys), np.bool_)
        is_new = origin.share(origin.fresh & ~repeated) > 0
        if correction is not None:
            adds_others = origin.keys is not None and not correction.is_whole
            is_new = correction.is_back | (is_new & adds_others)
        kept = np.flatnonzero(to_train & is_new)
        held = np.flatnonzero(to_judge & is_new)
        # A log without times that begins again has new rows in known lines.
        has_new_lines = origin.keys is None and drawn is None and correction is None
        known = np.flatnonzero(memories.known[origin.lasts] & (not has_new_lines))
        first_unknown = int(known.max(initial=-1)) + 1
        return Split(kept, held, np.flatnonzero(is_new), keys, held_back, first_unknown)

    def _line_keys(self, lines: Places, name: str) -> Keys:
        file = int.from_bytes(self._digest(f"rows {name}"), "little")
        return mixed(lines.astype(np.uint64) + np.uint64(file))

    def _digest(self, purpose: str) -> bytes:
        return hashlib.blake2b(self._seed + purpose.encode(), digest_size=SEED_BYTES).digest()


def held_stretches(
    places: Places, windowing: Windowing, rows: int, share: float, seed: int, *, is_supervised: bool
) -> Mask:
    """The rows of a series to hold back, by their positions only.

    So it does not matter how many rows arrive at a time.

    One random stretch in each of several equal parts of the series, long enough for whole windows.
    rows: the number that an example needs on its side.
    """
    if not share:
        return np.zeros(len(places), np.bool_)
    moved: Places | int = 1
    if windowing.rows > 1:
        moved = windowing.reach * windowing.stride
        # The first parts are shorter, so that a young log gets test rows too. Anomaly detection
        # would take its thresholds from these few rows.
        is_young = (places < STRETCH * moved / share) & is_supervised
        moved = np.where(is_young, moved, moved * STRETCH)
    length = moved + rows - 1
    every = np.maximum(moved / share, length)
    part = np.floor_divide(places, every)
    drawn = mixed(part.astype(np.int64).view(np.uint64) ^ np.uint64(seed))
    start = part * every + (drawn >> 11) * (2.0**-53 * (every - length))
    return np.asarray((places >= start) & (places < start + length))
