"""Holds back the later days of a device, and scores forecasts of them."""

from typing import Self

import attrs
import numpy as np
from attrs import frozen

from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float64Array
from gossipfl.data.dataset import Dataset
from gossipfl.data.datasets.devices import DeviceRows
from gossipfl.data.format import FileFormat
from gossipfl.data.schema import Schema
from gossipfl.errors import TooFewRows
from gossipfl.tasks.forecasting.evaluation import measure_forecasts
from gossipfl.tasks.forecasting.examples import LEADS, make_pairs
from gossipfl.tasks.forecasting.forecasts import backtest, intervals_of
from gossipfl.tasks.forecasting.limits import possible_values
from gossipfl.tasks.forecasting.outlook import is_blended, usable_origins
from gossipfl.tasks.forecasting.past_errors import on_new_node
from gossipfl.tasks.forecasting.readings import timeline_series
from gossipfl.tasks.forecasting.series import Series
from gossipfl.tasks.holdout import BY_TIME, LATER, Holdout


@frozen(eq=False)
class ForecastHoldout(Holdout):
    """A row is a step. Each forecast knows all readings before it, but no model learns later ones.

    first: the first slot of `series` that is held back.
    """

    is_series = True
    series: Series
    first: int

    @classmethod
    def of(cls, device: DeviceRows, schema: Schema, given: FileFormat) -> Self:
        assert device.examples is not None
        series = timeline_series(device.copy_timeline(), schema, given)
        measured = series.measured_before
        first = int(np.searchsorted(measured, (1 - LATER) * measured[-1]))
        first = min(first, series.newest + 1 - schema.ahead)
        origins = usable_origins(series, blended=is_blended(schema))
        if not (origins < first).any():
            raise TooFewRows(f"{device.name}: too few rows to hold some back")
        # No reading has more examples, so the earlier ones contain no later reading.
        count = min(LEADS, schema.ahead) * int(measured[-1] - measured[first])
        examples = device.examples
        later = examples.newest(count)
        if count >= len(examples):
            return cls.at(series, first, schema, later)
        earlier = examples.take(np.arange(len(examples) - count))
        return cls(schema, earlier, later, BY_TIME, series, first)

    @classmethod
    def at(cls, series: Series, first: int, schema: Schema, later: Dataset) -> Self:
        """The holdout from this slot on. Raises TooFewRows."""
        _, inputs, targets = make_pairs(series.part(0, first), schema, later.source)
        earlier = attrs.evolve(later, features=inputs, targets=targets)
        return cls(schema, earlier, later, BY_TIME, series, first)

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
        """For each step, the mean squared error of all its forecasts.

        So a reading counts once, although many forecasts contain it.
        """
        past = backtest(model, self.series, self.schema.ahead, self.first)
        limits = possible_values(self.series.values, self.schema.units[0])
        values = np.clip(past.values(intervals_of(model).share), *limits)
        is_known = np.isfinite(past.truth)
        slots = past.origins[:, None] + np.arange(self.schema.ahead)
        steps = np.unique(slots[is_known], return_inverse=True)[1]
        squares = np.square(past.truth - values)[is_known]
        return np.asarray(np.bincount(steps, squares) / np.bincount(steps))
