"""Evaluates the forecasts of simulated nodes."""

from collections.abc import Iterator, Sequence
from statistics import fmean
from typing import Any

import attrs

from gossipfl.answers.trained import TrainedModel
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.tasks.forecasting.builder import read_series
from gossipfl.tasks.forecasting.evaluation import (
    evaluate_forecasts,
    measure_forecasts,
    split_newest,
)
from gossipfl.tasks.forecasting.forecasts import joined_reports
from gossipfl.tasks.forecasting.holdout import ForecastHoldout
from gossipfl.tasks.forecasting.past_errors import on_new_node
from gossipfl.tasks.forecasting.readings import timeline_series
from gossipfl.tasks.forecasting.series import Series
from gossipfl.tasks.task import table_file
from gossipfl.tasks.trial import Found, Trial


class ForecastTrial(Trial):
    """As in `train`, the newest rows calibrate the model. Without a test file, they test it too."""

    key = "forecasts"
    holdout = ForecastHoldout
    reserve = staticmethod(split_newest)

    def usable(self, model: TrainedModel) -> TrainedModel:
        return model if self.rounds is None else on_new_node(model, self.rounds)

    def __call__(self, model: TrainedModel) -> dict[str, Any]:
        measured = [measure_forecasts(model, *each) for each in self._held(model.manifest.schema)]
        report = joined_reports([each for _, each in measured if each is not None])
        if self.test is not None:
            model = measured[0][0] if len(measured) == 1 else model
            history = None if self.devices else table_file(self.data)
            report = evaluate_forecasts(model, table_file(self.test), self.given, history=history)
        if report is None:
            return {"problem": "too few rows are held back to compare forecasts with; add --test"}
        return attrs.asdict(report) | {"unit": model.manifest.schema.units[0]}

    def _held(self, schema: Schema) -> Iterator[tuple[Series, Dataset]]:
        """Each series, and its examples that no node has learnt."""
        for device, newest in self.devices:
            if newest is not None:
                yield timeline_series(device.copy_timeline(), schema, self.given), newest
        if not self.devices and self.newest is not None:
            yield read_series(table_file(self.data), schema, self.given), self.newest

    @staticmethod
    def lines(found: Found, schema: Schema) -> list[str]:
        return [
            f"{schema.target[0]}: root mean squared error {_error(found)} of the median node, "
            f"worst node {_error(found['worst'])}; the usual day gives "
            f"{_error(found, 'usual_error')}",
            f"the {found['level']:g} % range held {found['held']:.0%} of "
            f"{found['samples']:,} values",
        ]

    @staticmethod
    def cells(runs: Sequence[Found]) -> dict[str, str]:
        return {"error": _error({**runs[0], "error": fmean(each["error"] for each in runs)})}


def _error(found: Found, key: str = "error") -> str:
    return f"{found[key]:.4g} {found['unit']}".rstrip()
