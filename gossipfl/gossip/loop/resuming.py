"""Lets a quiet node stay quiet after a start, unless the cluster has learnt meanwhile."""

from typing import Final

import numpy as np

from gossipfl.gossip.loop.news import News
from gossipfl.learning import plateau
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.runtime.context import Context
from gossipfl.runtime.state.saved import Kept

# The name under which a quiet node stores its pace.
QUIET: Final = "quiet"
# A model is behind if a check moves it by this share of its length. In a large fleet, the models
# of two nodes differ by up to a third in any case.
BEHIND_SHARE: Final = 0.5


class Resuming:
    """Stores the pace, and checks it after a start with one window of quick rounds.

    rounds_left: of that check, or 0.
    awaits_link: whether the check has to be repeated with the first neighbour.
    """

    def __init__(self, context: Context, replica: Replica, news: News) -> None:
        self.rounds_left = 0
        self.awaits_link = False
        self._context = context
        self._replica = replica
        self._news = news
        self._origin = np.empty(0, np.float32)

    @property
    def _basis(self) -> tuple[int, float]:
        """A stored pace holds only for the same model, and if no further past is forgotten."""
        return self._replica.rounds, self._context.config.forget_before_s

    def store(self, losses: plateau.Plateau) -> None:
        state = self._basis, losses.snapshot(), self._news.snapshot()
        self._context.journal.put(Kept(QUIET, state, can_wait=True))

    def restore(self, losses: plateau.Plateau) -> bool:
        """Returns whether the node was quiet before this start."""
        stored = self._context.saved.kept.get(QUIET)
        if stored is None:
            return False
        basis, level, known = stored
        if basis != self._basis:
            return False
        losses.restore(level)
        self._news.restore(known)
        self._origin = self._replica.average.copy()
        self.awaits_link = True
        return True

    def begin_check(self) -> None:
        self.rounds_left = plateau.WINDOW_ROUNDS

    @property
    def is_behind(self) -> bool:
        distance = np.linalg.norm(self._replica.anchored - self._origin)
        return bool(distance > BEHIND_SHARE * np.linalg.norm(self._origin))
