"""Forecasts a computer's sensor with the model of the chips."""

from collections.abc import Mapping, Sequence

import numpy as np
from attrs import evolve

from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.data.store.recent import Recent
from gossipfl.tasks.live.predictor import Setup
from gossipfl.tasks.live.rows import RowPredictor
from gossipfl.tasks.live.targets import Targets
from gossipfl.tasks.regression.own_sensor.builder import Present
from gossipfl.tasks.regression.own_sensor.steps import LIMIT, history_s


class SensorPredictor(RowPredictor):
    """Its examples have two more columns than the model: the reading and the typical change."""

    def __init__(self, setup: Setup, targets: Targets) -> None:
        super().__init__(setup, targets)
        assert self._schema.chip_forecast is not None
        self._forecast = self._schema.chip_forecast

    def _predict(
        self, files: Sequence[str], model: TrainedModel, now_s: float, *, is_again: bool = False
    ) -> None:
        super()._predict(files[-1:], model, now_s, is_again=is_again)  # which reads all of them

    def _read_rows(self, name: str, model: TrainedModel) -> Recent:
        recent = self._rows.history(None, history_s(self._forecast))
        present = recent.observed
        assert isinstance(present, Present)
        values = np.column_stack([recent.values[:], present.readings, present.typical])
        return evolve(recent, values=values.astype(np.float32))

    def _answer(
        self, model: TrainedModel, examples: Float32Array, gaps: Mapping[str, Mask]
    ) -> tuple[Float64Array, Float64Array]:
        changes, shares = super()._answer(model, np.ascontiguousarray(examples[:, :-2]), gaps)
        later = examples[:, -2:-1] + changes.clip(-LIMIT, LIMIT) * examples[:, -1:]
        return later.clip(self._forecast.low, self._forecast.high), shares
