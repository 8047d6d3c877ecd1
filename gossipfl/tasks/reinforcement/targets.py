"""What the value of a step's action should be.

Two actions often differ by 1 % of their values, which is less than the error of a small network.
These techniques enlarge that difference, or remove noise from it:

- Reward centring (arXiv:2405.09999) subtracts a constant from all values. Each node has its own,
  so nodes with different returns can share one model.
- Rewards are scaled, so that one learning rate suits all sizes.
- Advantage learning (arXiv:1512.04860) lowers the targets of actions that are not the best.
- A state at a time limit gets the mean value (arXiv:1712.00378). 0 would be noise for a model
  that cannot see the time.
- A multi-step return ends at a random action, as in Watkins's Q(lambda), unless episodes can end
  early. Then the safe states have nearly equal optimal values, and the network's errors would
  steer to the edge of the safe region.

The targets move with the model, so earlier gradients would mislead a control variate.
"""

from collections.abc import Callable
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.tasks.reinforcement.replay import TERMINAL, Replay

AHEAD: Final = 8
DISCOUNT_MIN = 0.5
DISCOUNT_MAX = 0.99
# A target loses this share of the distance between its action's value and the best one.
GAP: Final = 0.7
# Rewards count in units of this quantile of their sizes, and are limited to REWARD_MAX units.
USUAL = 0.9
REWARD_MAX = 1000.0
# Sums of SUMMED rewards get the deviation SPREAD, unless a usual reward would exceed SCALE_MAX.
SUMMED = 50
SPREAD = 8.0
SCALE_MAX = 9.0


class Targets:
    """Returns of up to AHEAD steps, from `count` random steps of the memory.

    discount: 0 chooses it from the steps.
    is_table: whether the observation is one discrete value.
    """

    def __init__(
        self, replay: Replay, rng: np.random.Generator, count: int, discount: float, is_table: bool
    ) -> None:
        steps = replay.steps
        known = np.flatnonzero(steps["action"] >= 0)
        is_terminal = steps["action"] == TERMINAL
        is_final = is_terminal & replay.has_ends
        # If episodes can end early, returns include random actions, which adds a safety margin.
        # A table of values is exact, and needs none.
        has_margin = replay.has_ends and not is_table
        if not discount:
            lasting = 1 - is_final.sum() / len(known) if has_margin else DISCOUNT_MAX
            discount = float(np.clip(lasting, DISCOUNT_MIN, DISCOUNT_MAX))
        rewards = np.zeros(len(steps))
        rewards[known] = _scaled(steps["reward"][known], 1 - discount + is_final[known + 1])
        first: IndexArray = rng.choice(known, count)
        last = first
        goes_on = np.ones(count, np.bool_)
        self._returns = np.zeros(count)
        self._factors = np.ones(count)
        continues = (steps["action"] >= 0) & (has_margin | ~steps["is_random"])
        for _ in range(AHEAD):
            self._returns += goes_on * self._factors * rewards[last]
            self._factors[goes_on] *= discount
            last = last + goes_on
            goes_on &= continues[last]
        self._factors *= ~is_final[last]
        self._is_at_time_limit = (is_terminal & ~is_final)[last]
        self._first = steps.take(first)
        self._last = steps.take(last)
        self.inputs = np.ascontiguousarray(self._first["inputs"])
        self.actions = self._first["action"]

    def values(
        self, rows: IndexArray, model: Callable[[Float32Array], Float32Array]
    ) -> Float64Array:
        """The targets of some steps, for a model that maps f32[n, inputs] to f32[n, actions]."""
        first = self._first.take(rows)
        last = self._last.take(rows)
        factors = self._factors[rows]
        now, later = (model(np.ascontiguousarray(each["inputs"])) for each in (first, last))
        own = now[np.arange(len(rows)), first["action"]]
        gaps = np.where(first["allowed"], now, -np.inf).max(1) - own
        worth = np.where(last["allowed"], later, -np.inf).max(1)
        # Any constant is right at a time limit, and the mean adds no noise.
        worth[self._is_at_time_limit[rows]] = worth.mean()
        found: Float64Array = self._returns[rows] + factors * worth - GAP * gaps
        # Reward centring: subtract from all values the constant that makes the mean error 0.
        found -= (1 - factors) * (found - own).mean() / (1 - factors).mean()
        return found


def _scaled(rewards: Float32Array, ending: Float64Array) -> Float64Array:
    """The rewards at a scale that suits small networks.

    ending: the share of the future that each step loses by the discount, plus 1 if it terminates.
    """
    sizes = np.abs(rewards[rewards != 0])
    usual = np.quantile(sizes.astype(np.float64), USUAL) if len(sizes) else 1.0
    found: Float64Array = np.clip(rewards.astype(np.float64) / usual, -REWARD_MAX, REWARD_MAX)
    centred = found - ending * found.mean() / ending.mean()
    spread = np.add.reduceat(centred, np.arange(0, len(found), SUMMED)).std()
    return found * SPREAD / max(float(spread), SPREAD / SCALE_MAX)
