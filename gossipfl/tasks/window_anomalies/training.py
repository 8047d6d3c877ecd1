"""Trains a model that judges windows on one machine, and reports on it."""

from collections.abc import Sequence
from pathlib import Path
from types import MappingProxyType
from typing import Final

import attrs

from gossipfl.answers.trained import TrainedModel
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.tasks.fitter import Fitter
from gossipfl.tasks.outcome import Outcome, Reporter
from gossipfl.tasks.reports import Assessment, Line
from gossipfl.tasks.sensitivity import Sensitivity
from gossipfl.tasks.window_anomalies.fitting import recordings_of
from gossipfl.tasks.window_anomalies.scorers import fit_scorer, scorer_of
from gossipfl.tasks.window_anomalies.subjects import subject_of

# The autoencoder keeps this many directions in which normal windows vary.
UNITS: Final = 8
# With fewer windows, `train` advises to record more.
WINDOWS_ADVISED: Final = 100


class WindowFitter(Fitter):
    """Measures the normal profile after the autoencoder is trained."""

    tuned_training = MappingProxyType(
        {"optimizer": "adamw", "learning_rate": 0.01, "batch_size": 16, "local_steps": 10}
    )

    @property
    def default_units(self) -> int:
        return UNITS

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
    ) -> tuple[TrainedModel, Assessment | None]:
        profile = fit_scorer(model, readings.features, recordings_of(readings)).profile
        return attrs.evolve(model, state=profile), None


class WindowReporter(Reporter):
    @property
    def purpose(self) -> str:
        return f"judges {subject_of(self.schema).by_channels}"

    def describe(self) -> str:
        extractor = self.schema.extractor
        if extractor is None:
            return "Judges pictures"
        return f"Judges windows of {extractor.rows:,} rows by {extractor.inputs} features"

    def describe_outcome(self, outcome: Outcome, kept: str, test: Sequence[Line]) -> list[Line]:
        profile = scorer_of(outcome.model).profile
        lines = [
            f"learnt what is normal from {profile.windows:,} {self.schema.noun}; the thresholds "
            "are from parts that were held back in turn"
        ]
        if profile.windows < WINDOWS_ADVISED:
            subject = subject_of(self.schema)
            lines.append(f"so few {subject.noun} show only large faults; {subject.advice}")
        return [*lines, *test]
