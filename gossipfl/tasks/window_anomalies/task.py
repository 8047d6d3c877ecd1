"""The task of anomaly detection on fast signals."""

from collections.abc import Sequence
from itertools import chain
from pathlib import Path
from types import MappingProxyType
from typing import TYPE_CHECKING, Final

import attrs
import numpy as np

from gossipfl.cluster.trained import TaskState, TrainedModel, UsableModel
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError
from gossipfl.tasks.sensitivity import Sensitivity
from gossipfl.tasks.task import Task
from gossipfl.tasks.window_anomalies.builder import WindowBuilder
from gossipfl.tasks.window_anomalies.fitting import fit_profile, recordings_of
from gossipfl.tasks.window_anomalies.profile import Scorer, decode_profile

if TYPE_CHECKING:
    from gossipfl.tasks.answers import Answers
    from gossipfl.tasks.exports import Wrapper
    from gossipfl.tasks.outcome import Outcome
    from gossipfl.tasks.output import Output, PredictionWriter
    from gossipfl.tasks.reports import Assessment, Line, Note
    from gossipfl.tasks.trial import Trial

# The autoencoder keeps this many directions in which normal windows vary.
UNITS: Final = 8
# With fewer windows, `train` advises to record more.
WINDOWS_ADVISED: Final = 100


class WindowAnomalies(Task):
    """Scores how unusual each window is. The model is an autoencoder of the window's features."""

    name = "window_anomalies"
    is_supervised = False
    tuned_training = MappingProxyType(
        {"optimizer": "adamw", "learning_rate": 0.01, "batch_size": 16, "local_steps": 10}
    )

    def __init__(self, schema: Schema) -> None:
        super().__init__(schema)
        front = schema.front_end
        if not (front and front.form == "small" and schema.outputs == front.inputs):
            raise ConfigError("windows are judged by the features of the small front end")
        if schema.classes or schema.windowing.horizon or schema.independent:
            raise ConfigError("judged windows have no classes, horizon or privacy")
        self._front = front

    @property
    def builder(self) -> WindowBuilder:
        return WindowBuilder(self.schema)

    @property
    def default_units(self) -> int:
        return UNITS

    @property
    def purpose(self) -> str:
        return f"judges windows of {' and '.join(self.schema.channel_names)}"

    def describe(self) -> str:
        return f"Judges windows of {self._front.rows:,} rows by {self._front.inputs} features"

    def naive_guess(self, train: Dataset, held: Dataset, reference: object) -> None:
        return None

    def finish(
        self,
        model: TrainedModel,
        readings: Dataset,
        held: Dataset | None,
        data: Path | Arrays,
        given: FileFormat,
        sensitivity: Sensitivity,
    ) -> "tuple[TrainedModel, Assessment | None]":
        profile = fit_profile(model, readings.features, recordings_of(readings))
        return attrs.evolve(model, state=profile), None

    def describe_outcome(
        self, outcome: "Outcome", kept: str, test: "Sequence[Line]"
    ) -> "list[Line]":
        profile = Scorer.of(outcome.model).profile
        lines = [
            f"learnt what is normal from {profile.windows:,} windows; the thresholds are from "
            "parts that were held back in turn"
        ]
        if profile.windows < WINDOWS_ADVISED:
            lines.append(
                "so few windows show only large faults; record more, in all ways in which the "
                "machine runs"
            )
        return [*lines, *test]

    def decode_state(self, content: bytes) -> TaskState:
        return decode_profile(content, self._front)

    def evaluate(
        self,
        model: UsableModel,
        data: Path | Arrays,
        given: FileFormat,
        events: str | None = None,
        note: "Note" = lambda _: None,
    ) -> "Assessment":
        from gossipfl.tasks.window_anomalies import evaluation

        labelled = evaluation.read_labelled(self.schema, data, given, events, note)
        return evaluation.assess_windows(evaluation.evaluate_windows(model, *labelled))

    def writer(self, model: UsableModel, output: "Output") -> "PredictionWriter":
        from gossipfl.tasks.window_anomalies.results import ScoreWriter

        return ScoreWriter(model, output)

    def predict_file(
        self, model: UsableModel, path: Path, given: FileFormat, output: "Output"
    ) -> None:
        if not output.whole:
            return super().predict_file(model, path, given, output)
        from gossipfl.tasks.predictions import PredictedBatch
        from gossipfl.tasks.window_anomalies.results import whole_recordings

        batches = (
            PredictedBatch(
                np.zeros(1, np.int64), None, each, [""], each, {"file": [output.named(name)]}
            )
            for name, each in whole_recordings(model, path, given, output.note)
        )
        return self.writer(model, output).write(chain([next(batches)], batches), keys=["file"])

    def wrapper(self, model: UsableModel) -> "Wrapper":
        from gossipfl.tasks.window_anomalies.export import score_wrapper

        return score_wrapper(model)

    @staticmethod
    def answers() -> "type[Answers]":
        from gossipfl.tasks.window_anomalies.results import WindowAnswers

        return WindowAnswers

    @staticmethod
    def trial() -> "type[Trial]":
        from gossipfl.tasks.window_anomalies.evaluation import WindowTrial

        return WindowTrial
