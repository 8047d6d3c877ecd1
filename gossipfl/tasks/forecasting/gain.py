"""Compares a node's forecasts with the cluster's network and without it, on later readings.

Only forecasts count that were made before their readings existed, and each step is scored once.
"""

from typing import Any, Final

import numpy as np
from attrs import define, field

from gossipfl.common.arrays import Float64Array, pack_floats, unpack_floats
from gossipfl.learning.own.gain import node_gain
from gossipfl.learning.verdicts import Gain
from gossipfl.tasks.forecasting.forecasts import Forecast
from gossipfl.tasks.forecasting.series import Series

# Two weeks of hours.
STEPS_MAX: Final = 336


def _no_steps() -> Float64Array:
    return np.zeros((2, 0))


@define(eq=False)
class RecentGain:
    """Scores one forecast at a time, so that each step counts once. Forecasts are made before
    their readings exist, so the network cannot have learnt these.

    errors: f64[2, n], of the newest steps with the network and without it.
    waiting: f64[2, steps], the values of the forecast that is not over yet.
    first: its first slot, as in `Series`.
    scored: the number of steps since the node's start.
    """

    errors: Float64Array = field(factory=_no_steps)
    waiting: Float64Array = field(factory=_no_steps)
    first: int = 0
    scored: int = 0

    def add(self, found: Forecast, first: int) -> None:
        """Remember a forecast, unless another one waits.  first: its first slot."""
        if not self.waiting.size or first <= self.first:  # a clock can have been set back
            self.waiting = np.stack([found.values, found.alone])
            self.first = first

    def compare(self, series: Series) -> None:
        """Score the waiting forecast if its steps are over."""
        start = self.first - series.first
        end = start + self.waiting.shape[1]
        if not self.waiting.size or end > series.newest + 1:
            return
        if start >= 0:
            truth = series.values[start:end]
            errors = (self.waiting - truth)[:, np.isfinite(truth)]
            self.errors = np.hstack([self.errors, errors])[:, -STEPS_MAX:]
            self.scored += errors.shape[1]
        self.waiting = _no_steps()

    def gain(self, unit: str) -> Gain:
        together, alone = np.square(self.errors)
        window = max(1, self.scored / STEPS_MAX)
        return node_gain(together, alone, is_share=False, unit=unit, basis="last", window=window)

    def encode(self) -> tuple[bytes, bytes, int]:
        """Plain values, for the next start."""
        return pack_floats(self.errors), pack_floats(self.waiting), self.first


def restore_gain(stored: Any) -> RecentGain:
    """The reverse of `encode`. Anything else gives an empty one."""
    try:
        errors, waiting, first = stored
        return RecentGain(_unpack(errors), _unpack(waiting), int(first))
    except ValueError, TypeError, OverflowError:
        return RecentGain()


def _unpack(packed: bytes) -> Float64Array:
    values = unpack_floats(packed).astype(np.float64).reshape(2, len(packed) // 8)
    if not np.isfinite(values).all():
        raise ValueError("errors are finite")
    return values
