"""Decides without any loss or row whether a shared model still learns."""

from collections import deque
from typing import Final

import numpy as np

from gossipfl.common.arrays import Vector
from gossipfl.learning.plateau import NEGLIGIBLE, Plateau

# Without a loss, a model learns while its distance from the start grows by this share.
DISTANCE_GAIN: Final = 0.1
# A move is unusual if it is longer than this number of moves before the model has settled.
USUAL_MOVES: Final = 60
# It is a jump if it is longer by this factor, or follows another unusual one.
JUMP: Final = 2.0


class Movement:
    """Follows a model f32[d] from round to round.

    is_unusual, has_jumped: of the latest move of a model that has settled.
    """

    def __init__(self, origin: Vector) -> None:
        self.is_unusual = False
        self.has_jumped = False
        self._origin = self._latest = origin.copy()
        self._distances = Plateau(DISTANCE_GAIN)
        self._moves: deque[float] = deque(maxlen=USUAL_MOVES)

    @property
    def has_settled(self) -> bool:
        """Whether it only wanders, or stands still."""
        return self._distances.is_reached

    def note(self, model: Vector) -> None:
        length = float(np.linalg.norm(model))
        move = float(np.linalg.norm(model - self._latest))
        self._latest = model.copy()
        longest = max([NEGLIGIBLE * length, *self._moves])
        was_unusual = self.is_unusual
        self.is_unusual = self.has_settled and move > longest
        self.has_jumped = self.is_unusual and (was_unusual or move > JUMP * longest)
        if not self.has_settled:
            self._moves.append(move)
        self._distances.note(-float(np.linalg.norm(model - self._origin)), length)
