"""Decides from the noisy losses of single rounds whether a model still improves."""

import math
from collections import deque
from itertools import pairwise
from typing import Final

# Losses are averaged over a window of this many rounds.
WINDOW_ROUNDS: Final = 20
# A model improves while its lowest mean has fallen by a share within this many windows.
WINDOWS: Final = 5
GAIN_MIN: Final = 0.01
# The loss on a few separable rows falls towards 0 without end. So changes below this share of an
# untrained model's loss do not count.
NEGLIGIBLE: Final = 0.001
# Nor do changes within this many standard errors of a window's mean, up to NOISE_MAX of an
# untrained model's loss. Without that limit, a very noisy loss would hide real progress.
NOISE_ERRORS: Final = 3.0
NOISE_MAX: Final = 0.005
# The loss of a quiet node wanders as its neighbours change. So only a fall by this share of an
# untrained model's loss ends its plateau.
WAKING_FALL: Final = 0.02
# A loss has jumped if it exceeds all those of the plateau by this share.
JUMP: Final = 0.25

# The lowest mean of a plateau, its highest loss, and the largest change that does not count.
Level = tuple[float, float, float]


class Plateau:
    """Follows one series of losses, which can be negative.

    is_reached: whether the model no longer improves.
    has_jumped: whether the latest loss was far above the plateau.
    stays_high: whether the one before it was too. Then it is no noise, and there is more to learn.
    """

    def __init__(self, gain_min: float = GAIN_MIN) -> None:
        self.is_reached = False
        self.has_jumped = False
        self.stays_high = False
        self._gain_min = gain_min
        self._window: list[float] = []
        self._lows: deque[float] = deque(maxlen=WINDOWS + 1)
        self._highest = -math.inf
        self._negligible = 0.0

    @property
    def ends_window(self) -> bool:
        """Whether the latest loss has completed a window."""
        return not self._window

    def snapshot(self) -> Level:
        """Only a plateau that is reached has a level."""
        return self._lows[-1], self._highest, self._negligible

    def restore(self, level: Level) -> None:
        lowest, self._highest, self._negligible = level
        self._lows.extend([lowest] * (WINDOWS + 1))
        self.is_reached = True

    def is_far_above(self, loss: float) -> bool:
        return self.is_reached and self._exceeds(loss, self._highest, JUMP)

    def note(self, loss: float, untrained_loss: float = 0.0, *, has_learnt: bool = False) -> None:
        """Add the finite loss of a round. The first one stands in for a lower untrained loss.

        has_learnt: whether WAKING_FALL applies.
        """
        if not self._lows and not self._window:
            self._negligible = NEGLIGIBLE * max(abs(loss), untrained_loss)
        had_jumped = self.has_jumped
        self.has_jumped = self.is_far_above(loss)
        self.stays_high = had_jumped and self.has_jumped
        if self.stays_high or not self.has_jumped:
            self._highest = max(self._highest, loss)
        self._window.append(loss)
        if len(self._window) == WINDOW_ROUNDS:
            waking_fall = WAKING_FALL / NEGLIGIBLE * self._negligible
            self._end_window(waking_fall if has_learnt else self._noise())

    def _end_window(self, fall_min: float) -> None:
        lows = self._lows
        mean = sum(self._window) / WINDOW_ROUNDS
        lows.append(min([mean, *lows]))
        has_fallen = self._exceeds(lows[0], lows[-1], self._gain_min)
        improves = has_fallen and lows[0] - lows[-1] > fall_min
        self.is_reached = len(lows) > WINDOWS and not improves
        if not self.is_reached:
            self._highest = max(self._window)
        self._window = []

    def _noise(self) -> float:
        """The largest fall that counts as noise. Successive differences leave out most trend."""
        steps = [later - earlier for earlier, later in pairwise(self._window)]
        error = math.hypot(*steps) / math.sqrt(2 * len(steps) * WINDOW_ROUNDS)
        return min(NOISE_ERRORS * error, NOISE_MAX / NEGLIGIBLE * self._negligible)

    def _exceeds(self, loss: float, other: float, share: float) -> bool:
        return loss - other > max(share * abs(other), self._negligible)
