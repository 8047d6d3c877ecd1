"""A pump with a log, and a model that forecasts that its readings stay as they are."""

from pathlib import Path
from typing import Final

import numpy as np

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.format import FileFormat
from gossipfl.data.schema import Schema
from gossipfl.data.windows import Windowing
from gossipfl.tasks.anomaly_detection.online.events import Event
from gossipfl.tasks.anomaly_detection.online.normal_rows import Forecasts
from gossipfl.tasks.anomaly_detection.online.predictor import AnomalyPredictor
from gossipfl.tasks.live.predictions import Prediction
from gossipfl.tasks.registry import task_of
from tests.tasks.live.predictors import open_predictor

NOW_S: Final = 1_800_000_000.0
MANIFEST: Final = Manifest(
    cluster="pumps",
    schema=Schema(
        columns=("flow", "pressure"),
        target=("flow", "pressure"),
        values=2,
        windowing=Windowing(length=2, stride=1, horizon=1),
        anomalies="levels",
    ),
    layers=(),
    standardise="none",
)
# Each output is the newest reading of its column. Inputs are two rows with two columns each.
STAYS: Final = np.array([0, 0, 1, 0, 0, 0, 0, 1, 0, 0], np.float32)
UTC: Final = FileFormat(time_zone="UTC")


class Pump:
    """stored, rows: what an earlier run has kept."""

    def __init__(
        self, folder: Path, stored: object = None, rows: object = None, *, is_early: bool = False
    ) -> None:
        self.log = folder / "pump.csv"
        kept = {"anomalies": stored, "predictions": rows}
        self.rows = open_predictor(self.log, MANIFEST, UTC, kept, is_early=is_early)
        self.condition = self.rows.condition
        self.now_s = NOW_S
        self._rng = np.random.default_rng(3)

    def write(self, rows: int, pressure: float = 2.0, flow: float = 10.0) -> None:
        """Append rows, one a minute. The readings vary a little."""
        with self.log.open("a") as file:
            if not file.tell():
                file.write("time,flow,pressure\n")
            for _ in range(rows):
                self.now_s += 60
                noise = self._rng.normal(0, 0.02, 2)
                time = np.datetime64(int(self.now_s), "s")
                file.write(f"{time}Z,{flow + noise[0]:.3f},{pressure + noise[1]:.3f}\n")

    def normal(self) -> Forecasts:
        """All rows of the log so far."""
        found = task_of(MANIFEST.schema).builder.read_examples(self.log, given=UTC).dataset
        return Forecasts(found.features, found.targets)

    def look(self, model: np.ndarray = STAYS, rounds: int = 99) -> Prediction:
        self.rows.update(model, None, 1.0, rounds, self.now_s)
        (found,) = self.rows.describe(self.now_s)
        return found


def model(parameters: np.ndarray = STAYS) -> TrainedModel:
    return TrainedModel(MANIFEST, parameters, None)


def reported(rows: AnomalyPredictor) -> list[Event | None]:
    """The events that have been reported since the last call. None for accepted ones."""
    found, rows.effects.events = rows.effects.events, []
    known = {round(each.since_s): each for each in rows.condition.events.known}
    return [known.get(fields["since_s"]) for name, fields in found if name == "anomaly.seen"]
