"""The replay memory: a node's newest steps, which never leave it."""

from collections.abc import Sequence
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Mask

STEPS_MAX: Final = 50_000
BYTES_MAX: Final = 16_000_000
# Nodes write their state about 100 times a day, often to a flash card.
STORED_BYTES_MAX: Final = 500_000
AGE_MAX: Final = 2**32 - 1
# Instead of an action: no step from this state is known, or the episode has terminated in it.
CUT = -1
TERMINAL = -2

Step = tuple[Float32Array, Mask, int, float, bool, int]
"""The inputs of a state, its allowed actions, the action taken, the reward for it, whether it was
random and not the best one, and the number of earlier steps in the episode.
"""


class Replay:
    """Steps in the order of time. Each run of steps ends with a state that is CUT or TERMINAL.

    has_ends: whether an episode has ever terminated before the longest one's length. Otherwise
        termination is a time limit, which no action changes.
    has_outcomes: whether that has happened, or rewards have ever differed.
    """

    def __init__(self, inputs: int, actions: int) -> None:
        self._actions = actions
        self.has_ends = False
        self.has_outcomes = False
        state = ("inputs", "<f4", (inputs,)), ("allowed", "?", (actions,))
        step = ("action", "<i2"), ("reward", "<f4"), ("is_random", "?"), ("age", "<u4")
        self.steps: NDArray[Any] = np.zeros(0, [*state, *step])

    def add(self, steps: Sequence[Step]) -> None:
        kept = min(STEPS_MAX, BYTES_MAX // self.steps.itemsize)
        # As bytes, because NumPy copies records field by field.
        parts = self.steps.view(np.uint8), np.array(steps, self.steps.dtype).view(np.uint8)
        self.steps = np.concatenate(parts).view(self.steps.dtype)[-kept:]
        actions = self.steps["action"]
        ages = self.steps["age"]
        self.has_ends |= bool((ages[actions == TERMINAL] < ages.max()).any())
        self.has_outcomes |= self.has_ends or bool(np.ptp(self.steps["reward"][actions >= 0]))

    def encode(self) -> bytes:
        """The newest steps."""
        return self.steps[-(STORED_BYTES_MAX // self.steps.itemsize) :].view(np.uint8).tobytes()

    def restore(self, raw: bytes) -> None:
        """The reverse of `encode`. Raises ValueError, and then changes nothing."""
        steps = np.frombuffer(raw, self.steps.dtype)
        is_finite = np.isfinite(steps["inputs"]).all() and np.isfinite(steps["reward"]).all()
        actions = steps["action"]
        are_possible = (actions < self._actions).all() and steps["allowed"].any(1).all()
        if not (is_finite and are_possible) or (actions[-1:] >= 0).any():
            raise ValueError("impossible steps")
        self.steps = steps
