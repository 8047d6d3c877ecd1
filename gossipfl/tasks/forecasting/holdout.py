"""Holds back the later days of a device, and scores forecasts of them."""

from typing import Final, Self

import attrs
import numpy as np
from attrs import frozen

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float64Array
from gossipfl.data.dataset import Dataset, Targets
from gossipfl.data.datasets.devices import DeviceRows
from gossipfl.data.format import FileFormat
from gossipfl.data.schema import Schema
from gossipfl.errors import TooFewRows
from gossipfl.tasks.forecasting.evaluation import measure_forecasts
from gossipfl.tasks.forecasting.examples import DAYS_MIN, LEADS, make_pairs
from gossipfl.tasks.forecasting.forecasts import Backtest, backtest, intervals_of
from gossipfl.tasks.forecasting.limits import possible_values
from gossipfl.tasks.forecasting.outlook import is_blended, usable_origins
from gossipfl.tasks.forecasting.past_errors import on_new_node
from gossipfl.tasks.forecasting.readings import timeline_series
from gossipfl.tasks.forecasting.series import Series
from gossipfl.tasks.holdout import LAST_QUARTER, Holdout, Stretch

# The readings of a new device. They are enough for each kind of baseline.
FEW_DAYS: Final = DAYS_MIN


@frozen(eq=False)
class ForecastHoldout(Holdout):
    """A row is a step. Each forecast knows all readings before it, but no model learns later ones.

    first: the first slot of `series` that is held back.
    """

    is_series = True
    few = f"up to {FEW_DAYS} days of readings"
    series: Series
    first: int

    @classmethod
    def of(
        cls, device: DeviceRows, schema: Schema, given: FileFormat, stretch: Stretch = LAST_QUARTER
    ) -> Self:
        assert device.examples is not None
        series = timeline_series(device.copy_timeline(), schema, given)
        measured = series.measured_before
        first = int(np.searchsorted(measured, stretch.begin * measured[-1]))
        if stretch.end < 1:
            series = series.part(0, int(np.searchsorted(measured, stretch.end * measured[-1])))
        else:
            first = min(first, series.newest + 1 - schema.ahead)
        rule = f"{stretch.name} in time"
        if not _can_test(series, first, schema):
            raise TooFewRows(f"{device.name}: too few rows to hold some back")
        # No reading has more examples, so the earlier ones contain no later reading.
        count = min(LEADS, schema.ahead) * int(measured[-1] - measured[first])
        examples = device.examples
        later = examples.newest(count)
        if count >= len(examples):
            return cls.at(series, first, schema, later, rule)
        earlier = examples.take(np.arange(len(examples) - count))
        return cls(schema, earlier, later, rule, series, first)

    @classmethod
    def at(cls, series: Series, first: int, schema: Schema, later: Dataset, rule: str) -> Self:
        """The holdout from this slot on. Raises TooFewRows."""
        _, inputs, targets = make_pairs(series.part(0, first), schema, later.source)
        earlier = attrs.evolve(later, features=inputs, targets=targets)
        return cls(schema, earlier, later, rule, series, first)

    def shortened(self, rows: int, *, is_by_class: bool = False) -> Self:
        """Raises TooFewRows."""
        rows = min(rows, self.first)
        series = self.series.part(self.first - rows, len(self.series))
        if not _can_test(series, rows, self.schema):
            raise TooFewRows(f"{self.later.source}: too few readings before the test rows")
        return self.at(series, rows, self.schema, self.later, self.rule)

    def as_new(self) -> Self:
        return self.shortened(FEW_DAYS * self.series.per_day)

    @property
    def rows(self) -> int:
        return int(self.series.measured_before[self.first])

    def finish(self, model: TrainedModel, held: Dataset | None) -> TrainedModel:
        if held is None:
            return model
        return measure_forecasts(model, self.series.part(0, self.first), held)[0]

    def on_node(self, model: TrainedModel, rounds: int) -> TrainedModel:
        return on_new_node(model, rounds)

    def losses(self, model: TrainedModel) -> Float64Array:
        past = backtest(model, self.series, self.schema.ahead, self.first)
        limits = possible_values(self.series.values, self.schema.units[0])
        return self._by_step(past, np.clip(past.values(intervals_of(model).share), *limits))

    def fixed_losses(self, known: Targets, loss: str | None) -> Float64Array:
        """For the mean of the device's earlier readings. The targets are only differences."""
        past = self._baseline()
        return self._by_step(past, np.nanmean(self.series.values[: self.first], keepdims=True))

    def simple_losses(self, manifest: Manifest) -> Float64Array:
        past = self._baseline()
        return self._by_step(past, past.seasonal)

    @classmethod
    def name_simple(cls, *, is_share: bool) -> tuple[str, str]:
        return "seasonal", "the seasonal baseline"

    def _baseline(self) -> Backtest:
        blended = is_blended(self.schema)
        return backtest(None, self.series, self.schema.ahead, self.first, blended=blended)

    def _by_step(self, past: Backtest, values: Float64Array) -> Float64Array:
        """For each step, the mean squared error of all its forecasts.

        So a reading counts once, although many forecasts contain it.
        """
        is_known = np.isfinite(past.truth)
        slots = past.origins[:, None] + np.arange(self.schema.ahead)
        steps = np.unique(slots[is_known], return_inverse=True)[1]
        squares = np.square(past.truth - values)[is_known]
        return np.asarray(np.bincount(steps, squares) / np.bincount(steps))


def _can_test(series: Series, first: int, schema: Schema) -> bool:
    """Whether forecasts can begin before this slot, and one can lie wholly after it."""
    origins = usable_origins(series, blended=is_blended(schema))
    is_tested = (origins >= first - 1) & (origins + schema.ahead <= series.newest)
    return bool((origins < first).any() and is_tested.any())
