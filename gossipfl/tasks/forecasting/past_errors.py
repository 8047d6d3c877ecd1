"""Compares a node's forecasts with what was measured later, so that it knows how wrong they are."""

import math
from collections.abc import Iterable
from typing import Any, Final

import numpy as np
from attrs import define, evolve, field, frozen

from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float64Array, pack_floats, unpack_floats
from gossipfl.data.schema import Schema
from gossipfl.tasks.forecasting.forecasts import (
    SHARE,
    Backtest,
    Forecast,
    best_share,
    counted,
    first_share,
    with_operators,
)
from gossipfl.tasks.forecasting.intervals import BINS, Intervals
from gossipfl.tasks.forecasting.series import Series

# Hours between two forecasts that are remembered.
EVERY_H: Final = 6
OPEN_MAX: Final = 16
# Rounds after which a model counts as learnt. Before, less of it is used.
LEARNT_ROUNDS: Final = 100
# Number of the values of `encode`. The predictor stores others behind them.
PARTS: Final = 4
# Limits are stored as f32.
ROUNDING: Final = 1e-6
# Weight of earlier forecasts after each later one. So the last weeks count.
FADING: Final = 0.99


@frozen(eq=False)
class Open:
    """A forecast whose hours are not over.

    first: its first slot, as in `Series`.
    rows: f64[6, steps]: seasonal baseline, spread, the model's difference, low, high and baseline.
    day_spread: see `Backtest`.
    """

    first: int
    rows: Float64Array
    day_spread: float


@define(eq=False)
class PastErrors:
    """sums: of squared errors of the forecasts, of squared errors of the seasonal baseline, of
    readings within the interval, of readings, of forecasts; two that say how much the model helps;
    and of squared errors of the baseline.
    first_share: see `first_share`.
    """

    step_counts: Float64Array = field(factory=lambda: np.zeros(BINS))
    day_counts: Float64Array = field(factory=lambda: np.zeros(BINS))
    sums: Float64Array = field(factory=lambda: np.zeros(8))
    open: list[Open] = field(factory=list)
    first_share: float = SHARE

    @property
    def share(self) -> float:
        """The share of the model's difference to use."""
        count, helped, size = self.sums[4:7].tolist()
        return best_share(helped, size, count * EVERY_H / 240, self.first_share)

    @property
    def beside_usual(self) -> float | None:
        """The error relative to that of the seasonal baseline. None if it is not known."""
        squares, seasonal = self.sums[:2].tolist()
        return math.sqrt(squares / seasonal) if seasonal else None

    def intervals(self, schema: Schema, rounds: int) -> Intervals:
        """The intervals of the next forecast, by a model after this number of rounds.

        Raises StateError if nothing is known about errors.
        """
        share = self.share * min(1.0, rounds / LEARNT_ROUNDS)
        squares, plain = self.sums[[0, 7]].tolist()
        size = math.sqrt(squares / plain) if squares and plain else 1.0
        return with_operators(self.step_counts, self.day_counts, schema, share, size)

    def add(self, found: Forecast, first: int, per_day: int) -> None:
        """Remember a forecast, unless the last one is too new.  first: its first slot."""
        if self.open and first < self.open[-1].first + EVERY_H * per_day / 24:
            return
        rows = np.stack(
            [found.usual, found.spread, found.difference, found.low, found.high, found.base]
        )
        self.open = [*self.open[1 - OPEN_MAX :], Open(first, rows, found.day_spread)]

    def compare(self, series: Series) -> None:
        """Compare the forecasts whose hours are over."""
        end = series.first + series.newest + 1
        waiting = []
        for each in self.open:
            if each.first + each.rows.shape[1] > end:
                waiting.append(each)
            elif each.first >= series.first:
                start = each.first - series.first
                truth = series.values[start : start + each.rows.shape[1]]
                self._count(each, truth, series.per_day)
        self.open = waiting

    def _count(self, one: Open, truth: Float64Array, per_day: int) -> None:
        known = np.isfinite(truth)
        if not known.any():
            return
        seasonal, spread, difference, low, high, base = one.rows
        rows = truth[None], seasonal[None], spread[None], difference[None]
        past = Backtest(*rows, np.array([one.day_spread]), base[None])
        step_counts, day_counts = past.counts(self.share, per_day)
        apart = truth - past.values(self.share)[0]
        moved = difference[known]
        wanted = (truth - base)[known]
        counts = counted(truth, spread)
        rounding = ROUNDING * np.abs(truth)
        inside = (truth >= low - rounding) & (truth <= high + rounding)
        self.sums = FADING * self.sums + [
            *(np.square(apart[known]).sum(), np.square(truth - seasonal)[known].sum()),
            *(inside[counts].sum(), counts.sum(), 1),
            *((moved * wanted).sum(), np.square(moved).sum(), np.square(wanted).sum()),
        ]
        self.step_counts = FADING * self.step_counts + step_counts
        if len(truth) >= per_day:
            self.day_counts = FADING * self.day_counts + day_counts

    def encode(self) -> tuple[Any, ...]:
        """Plain values, for the next start."""
        waiting = [(each.first, pack_floats(each.rows), each.day_spread) for each in self.open]
        return (
            pack_floats(self.step_counts),
            pack_floats(self.day_counts),
            pack_floats(self.sums),
            waiting,
        )


def on_new_node(model: TrainedModel, rounds: int) -> TrainedModel:
    """The model as a node uses it after these rounds, until its first forecast is over."""
    schema = model.manifest.schema
    if not schema.errors:
        return model
    errors = PastErrors(first_share=first_share(schema))
    return evolve(model, state=errors.intervals(schema, rounds))


def restore(stored: Any, schema: Schema) -> PastErrors:
    """The reverse of `encode`. What a later release has stored is ignored."""
    first = first_share(schema)
    try:
        step_counts, day_counts, sums, waiting = stored[:PARTS]
        if len(sums) == 7 * 4:  # of a release whose baseline was the seasonal baseline
            sums += sums[4:8]
            waiting = [(at, rows + rows[: len(rows) // 5], day) for at, rows, day in waiting]
        counts = _unpack(step_counts, BINS), _unpack(day_counts, BINS)
        return PastErrors(*counts, _unpack(sums, 8), _open(waiting, schema.ahead), first)
    except ValueError, TypeError, OverflowError, KeyError:
        return PastErrors(first_share=first)


def _open(waiting: Iterable[Any], steps: int) -> list[Open]:
    found = []
    for first, rows, day_spread in waiting:
        if not (math.isfinite(day_spread) and day_spread >= 0):
            raise ValueError("a spread is not negative")
        found.append(Open(int(first), _unpack(rows, 6 * steps).reshape(6, steps), day_spread))
    return found[-OPEN_MAX:]


def _unpack(packed: bytes, count: int) -> Float64Array:
    return unpack_floats(packed, count).astype(np.float64)
