"""The regression of a cluster that `gossipfl device cluster` has created."""

from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

from gossipfl.answers.trained import UsableModel
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.tasks.conflicts import refuse
from gossipfl.tasks.live.targets import Targets
from gossipfl.tasks.regression.live import Live
from gossipfl.tasks.regression.own_sensor.builder import SensorBuilder
from gossipfl.tasks.regression.task import Regression

if TYPE_CHECKING:
    from gossipfl.cluster.manifest import Manifest
    from gossipfl.tasks.live.predictor import Predictor, Setup
    from gossipfl.tasks.reports import Note


class SensorLive(Live):
    """Shows the predicted reading. The errors on a computer's rows are in typical changes."""

    is_continuous = True
    has_units = False

    def find_targets(self, manifest: "Manifest") -> Targets:
        """Its name has the time ahead, because the forecast would pass for the present reading."""
        forecast = manifest.schema.chip_forecast
        assert forecast is not None
        return Targets(
            (f"{forecast.sensor} in {forecast.ahead_s / 60:g} min",), units=(forecast.unit,)
        )

    def open_predictor(self, setup: "Setup") -> "Predictor":
        from gossipfl.tasks.regression.own_sensor.predictor import SensorPredictor

        return SensorPredictor(setup, self.named_targets(setup.manifest))


class OwnSensor(Regression):
    """The model's output is a change in typical changes, and must not be shown as a reading."""

    is_supervised = False
    live = SensorLive

    @property
    def builder(self) -> SensorBuilder:
        return SensorBuilder(self.schema)

    def evaluate(
        self,
        model: UsableModel,
        data: Path | Arrays,
        given: FileFormat,
        events: str | None = None,
        note: "Note" = lambda _: None,
    ) -> NoReturn:
        refuse("chip forecast", "model commands")

    def wrapper(self, model: UsableModel) -> NoReturn:
        refuse("chip forecast", "model commands")
