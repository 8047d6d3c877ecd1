"""The task of regression."""

from pkgutil import resolve_name
from typing import Final

from gossipfl.data.schema import Schema
from gossipfl.tasks.task import Task, lazy

OWN_SENSOR: Final = "gossipfl.tasks.regression.own_sensor.task:OwnSensor"


class Regression(Task):
    """Predicts `Schema.values` numbers, or with a binary loss the probability of each label."""

    fitter = lazy("gossipfl.tasks.regression.seasonal_baseline:ValueFitter")

    def __new__(cls, schema: Schema) -> Regression:
        """Chips that forecast their sensor learn a regression with examples of their own."""
        kind: type[Regression] = resolve_name(OWN_SENSOR) if schema.chip_forecast else cls
        return super().__new__(kind)
